//! Adds up what one scan found in a project. Nothing is stored here: `scan --learn` passes the totals on to the
//! daemon's statistics.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
};

use folklore_api::{KnownFix, MAX_SCANNED_SESSIONS, MAX_TOP_ERRORS, ScannedConversation, ScannedError, TimeMs};
use serde::Serialize;

use super::{
    cost::Cost,
    failures::{Description, FileFailures, Kind, MAX_ERRORS},
};

#[derive(Default)]
pub struct ProjectTotals {
    /// The sessions of each conversation.
    conversations: HashMap<u64, BTreeSet<String>>,
    pub calls: u64,
    cost: Cost,
    /// By the hash of the cause's id.
    errors: HashMap<u64, ErrorTotal>,
}

struct ErrorTotal {
    tag: String,
    description: Description,
    count: u64,
    steps: u64,
    /// The count in each conversation.
    conversations: BTreeMap<u64, u32>,
    /// When the latest transcript that has it was written.
    last_seen: TimeMs,
}

impl ErrorTotal {
    fn kind(&self) -> Kind {
        // If the error went away without an edit, the task's code was not at fault.
        if self.description.kind == Kind::Code && self.description.is_clear {
            Kind::Pitfall
        } else {
            self.description.kind
        }
    }
}

/// An error that occurred more than once.
#[derive(Serialize)]
pub struct RecurringError {
    /// Without the paths, numbers and names that differ between occurrences.
    pub error: String,
    /// One occurrence, as the tool printed it.
    pub example: String,
    pub tag: String,
    pub kind: Kind,
    pub count: u64,
    pub conversations: u64,
    pub steps: u64,
    /// Whether a conversation shows how to get past it, or `lesson` does.
    pub fix_known: bool,
    /// The lesson that agents are given for it already.
    pub lesson: Option<KnownFix>,
}

impl ProjectTotals {
    /// Adds the calls that are not yet among the `counted` ones.
    pub(super) fn add(&mut self, file: FileFailures, written: TimeMs, counted: &mut HashSet<u64>) {
        for (key, (tag, description)) in file.errors {
            if let Some(ErrorTotal { description: known, .. }) = self.errors.get_mut(&key) {
                known.merge(description);
            } else if self.errors.len() < MAX_ERRORS {
                let conversations = BTreeMap::new();
                let unseen = ErrorTotal { tag, description, count: 0, steps: 0, conversations, last_seen: TimeMs(0) };
                self.errors.insert(key, unseen);
            }
        }
        for run in file.runs {
            let is_new: Vec<bool> = run.calls.iter().map(|call| counted.insert(*call)).collect();
            self.calls += is_new.iter().filter(|is_new| **is_new).count() as u64;
            self.conversations.entry(run.conversation).or_default().insert(run.session);
            self.cost = [self.cost, run.cost].into_iter().sum();
            for failure in run.failures.iter().filter(|failure| is_new[failure.call]) {
                let Some(error) = self.errors.get_mut(&failure.error) else { continue };
                error.count += 1;
                error.steps += failure.steps;
                *error.conversations.entry(run.conversation).or_default() += 1;
                error.last_seen = error.last_seen.max(written);
            }
        }
    }

    /// Adds a session to its conversation, if that is one of this project. The session may be a mere copy of another.
    pub(super) fn add_session(&mut self, conversation: u64, session: &str) {
        if let Some(sessions) = self.conversations.get_mut(&conversation) {
            sessions.insert(session.to_owned());
        }
    }

    pub fn conversations(&self) -> u64 {
        self.conversations.len() as u64
    }

    /// The errors that occurred more than once, the most frequent first.
    fn ranked(&self) -> Vec<&ErrorTotal> {
        let mut recurring: Vec<_> = self.errors.values().filter(|error| error.count > 1).collect();
        recurring.sort_by_key(|it| (Reverse((it.count, it.conversations.len(), it.steps)), &it.tag));
        recurring
    }

    /// The most frequent first.
    pub fn recurring(&self) -> Vec<RecurringError> {
        let describe = |error: &ErrorTotal| RecurringError {
            error: error.description.text.clone(),
            example: error.description.example.clone(),
            tag: error.tag.clone(),
            kind: error.kind(),
            count: error.count,
            conversations: error.conversations.len() as u64,
            steps: error.steps,
            fix_known: error.description.has_fix,
            lesson: None,
        };
        self.ranked().into_iter().map(describe).collect()
    }

    /// The first of [`Self::recurring`] that a lesson can prevent, in the form that the statistics take.
    pub fn for_statistics(&self) -> Vec<ScannedError> {
        let conversation = |(id, count): (&u64, &u32)| {
            Some(ScannedConversation { sessions: self.conversations.get(id)?.iter().cloned().collect(), count: *count })
        };
        let describe = |error: &ErrorTotal| {
            let example = error.description.stored.clone()?;
            Some(ScannedError {
                tag: error.tag.clone(),
                example: example.texts,
                task_key: example.task_key,
                last_seen: error.last_seen,
                conversations: error.conversations.iter().filter_map(conversation).take(MAX_SCANNED_SESSIONS).collect(),
            })
        };
        let errors = self.ranked().into_iter().filter(|error| error.kind().teaches());
        errors.filter_map(describe).take(MAX_TOP_ERRORS).collect()
    }

    /// One call for each conversation that is not trivial, and more for a long one.
    pub fn author_cost(&self) -> Cost {
        self.cost
    }
}
