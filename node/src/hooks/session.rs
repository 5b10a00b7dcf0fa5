//! The state of one conversation, as a fold over journal entries.

use std::collections::{BTreeMap, VecDeque};

use folklore_protocol::{BankId, LessonId};
use folklore_store::run::{Run, Step};
use serde::{Deserialize, Serialize};

use super::{event::Origin, project, rating::Trial};

/// The number of recent steps that lessons are extracted from.
const WINDOW_STEPS: usize = 256;
/// The number of recent event ids that are remembered. It exceeds what the spool can replay.
const REMEMBERED_EVENTS: usize = 4_096;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Session {
    pub origin: Origin,
    pub began_ms: u64,
    pub touched_ms: u64,
    /// The first prompt.
    pub task: String,
    /// The number of steps ever recorded.
    pub steps: u32,
    /// The prompt that was answered with the project's lessons.
    pub briefed_by: Option<String>,
    /// By [`super::select::identity`].
    pub offers: BTreeMap<String, Offer>,
    /// The latest event whose reply announced new lessons, and those lessons.
    pub announced: (String, Vec<LessonId>),
    /// Prompts and steps recorded since the last extraction.
    pub unlearned: usize,
    window: VecDeque<Step>,
    recorded: VecDeque<String>,
    lost_replies: VecDeque<String>,
}

/// A lesson that was injected, or reported to the user as held.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Offer {
    pub lesson: LessonId,
    pub bank: BankId,
    /// The event whose reply carried it.
    pub event: String,
    /// `None` for a held lesson.
    pub trial: Option<Trial>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Entry {
    Snapshot(Box<Session>),
    Task { event: String, at_ms: u64, text: String },
    Step { event: String, at_ms: u64, n: u32, action: String, observation: String },
    Briefed { event: String },
    Offer { identity: String, offer: Offer },
    Announced { event: String, lessons: Vec<LessonId> },
    ReplyLost { event: String },
    Learned,
}

impl Session {
    pub fn new(origin: Origin, now_ms: u64) -> Self {
        Self { origin, began_ms: now_ms, touched_ms: now_ms, ..Self::default() }
    }

    pub fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Snapshot(session) => *self = *session,
            Entry::Task { event, at_ms, text } => {
                self.task = text;
                self.note(event, at_ms);
            }
            Entry::Step { event, at_ms, n, action, observation } => {
                self.steps = n;
                push_bounded(&mut self.window, Step { think: String::new(), action, observation }, WINDOW_STEPS);
                self.note(event, at_ms);
            }
            Entry::Briefed { event } => self.briefed_by = Some(event),
            Entry::Offer { identity, offer } => drop(self.offers.insert(identity, offer)),
            Entry::Announced { event, lessons } => self.announced = (event, lessons),
            Entry::ReplyLost { event } => {
                self.offers.retain(|_, offer| offer.event != event);
                self.briefed_by.take_if(|prompt| *prompt == event);
                push_bounded(&mut self.lost_replies, event, REMEMBERED_EVENTS);
            }
            Entry::Learned => self.unlearned = 0,
        }
    }

    fn note(&mut self, event: String, at_ms: u64) {
        self.touched_ms = at_ms;
        self.unlearned += 1;
        push_bounded(&mut self.recorded, event, REMEMBERED_EVENTS);
    }

    pub fn has_recorded(&self, event: &str) -> bool {
        self.recorded.iter().any(|id| id == event)
    }

    pub fn is_reply_lost(&self, event: &str) -> bool {
        self.lost_replies.iter().any(|id| id == event)
    }

    /// Whether extraction cannot wait for the end of the turn. Successive windows overlap by half.
    pub fn is_window_due(&self) -> bool {
        self.unlearned >= WINDOW_STEPS / 2
    }

    /// The recent steps as an unlabelled run.
    pub fn recent_run(&self) -> Run {
        Run {
            task_key: self.origin.session.clone(),
            task: self.task.clone(),
            domain: "coding".into(),
            agent: self.origin.agent.clone(),
            source: Run::recorded("hook", false),
            steps: self.window.iter().cloned().collect(),
            tags: vec![project::tag(&self.origin.project)],
            injected: self.offers.values().filter(|o| o.trial.is_some()).map(|o| o.lesson.to_string()).collect(),
            ..Run::default()
        }
    }
}

fn push_bounded<T>(queue: &mut VecDeque<T>, item: T, limit: usize) {
    queue.push_back(item);
    if queue.len() > limit {
        queue.pop_front();
    }
}
