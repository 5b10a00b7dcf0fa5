//! Keeps the rules and the playbook that all runs of an agent get, for the runs that begin while the daemon is away.
//!
//! The daemon tells the gateway at once when any lesson changes. No text is then given until the daemon has confirmed
//! its lessons, so an outage cannot bring back a removed one. The texts are only in memory.

use std::{
    collections::{BTreeSet, HashMap},
    time::Instant,
};

use parking_lot::Mutex;

use super::{
    call::Call,
    history::{Mark, hash},
};
use crate::{
    conversations::{
        Reply,
        receipts::{Leading, text_id},
    },
    interfaces::hooks::Context,
};

const MAX_AGENTS: usize = 512;

/// The agent that has made a call.
pub(super) struct Agent {
    key: (String, Mark),
    /// The hash of its whole system prompt, of which `key` covers only the start.
    prompt: Mark,
}

impl Agent {
    pub fn of(call: &Call<'_>, project: &str) -> Self {
        Self { key: (project.to_owned(), call.agent_hash()), prompt: hash("system", [&*call.request.system_text()]) }
    }
}

struct Briefing {
    text: Context,
    lessons: Vec<String>,
    /// `None` once different system prompts have got this text, as those with a date or a task in them do.
    prompt: Option<Mark>,
    is_confirmed: bool,
    stored: Instant,
}

#[derive(Default)]
struct State {
    briefings: HashMap<(String, Mark), Briefing>,
    /// The latest revision of the daemon's lessons that the gateway has heard of.
    revision: u64,
}

#[derive(Default)]
pub(super) struct StandbyBriefings(Mutex<State>);

impl StandbyBriefings {
    /// Replaces the agent's text by the leading part of `reply`, if that is a first briefing.
    pub fn keep(&self, agent: Agent, reply: &Reply) {
        let Some(standby) = &reply.standby else { return };
        let mut state = self.0.lock();
        let earlier = state.briefings.remove(&agent.key);
        let Some(text) = reply.leading_text() else { return };
        let is_shared = earlier.is_some_and(|it| *it.text.text == *text && it.prompt != Some(agent.prompt));
        if state.briefings.len() >= MAX_AGENTS {
            let oldest = state.briefings.values().map(|it| it.stored).min();
            state.briefings.retain(|_, it| Some(it.stored) != oldest);
        }
        let leading = Some(Leading { bytes: text.len(), is_own_part: false });
        let briefing = Briefing {
            text: Context { id: Some(text_id(text)), text: text.into(), leading },
            lessons: standby.lessons.clone(),
            prompt: if is_shared { None } else { Some(agent.prompt) },
            is_confirmed: standby.revision >= state.revision,
            stored: Instant::now(),
        };
        state.briefings.insert(agent.key, briefing);
    }

    pub fn get(&self, agent: &Agent) -> Option<Context> {
        let state = self.0.lock();
        let briefing = state.briefings.get(&agent.key)?;
        let is_same_agent = briefing.prompt.is_none_or(|prompt| prompt == agent.prompt);
        (briefing.is_confirmed && is_same_agent).then(|| briefing.text.clone())
    }

    /// Withholds all texts, because the daemon's lessons have changed. Returns the lessons to [confirm](Self::confirm).
    pub fn suspend(&self, revision: u64) -> Vec<String> {
        let mut state = self.0.lock();
        state.revision = revision;
        let mut lessons = BTreeSet::new();
        for briefing in state.briefings.values_mut() {
            briefing.is_confirmed = false;
            lessons.extend(briefing.lessons.iter().cloned());
        }
        lessons.into_iter().collect()
    }

    /// Releases the suspended texts that have only `current` lessons, and drops the others.
    pub fn confirm(&self, current: &BTreeSet<String>) {
        self.0.lock().briefings.retain(|_, briefing| {
            briefing.is_confirmed |= briefing.lessons.iter().all(|lesson| current.contains(lesson));
            briefing.is_confirmed
        });
    }
}
