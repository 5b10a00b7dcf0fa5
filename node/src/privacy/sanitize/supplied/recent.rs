//! Remembers supplied values across conversations, for a lesson that is taught without an episode.

use std::collections::VecDeque;

use folklore_fixes::failure;
use folklore_store::run::{Step, elide};

use super::Supplied;
use crate::privacy::sanitize::{
    marker::Fingerprint,
    names::mentions_credential,
    scan::{self, Syntax},
    span::Reason,
    steps::reads_manual,
};

const MAX_RECENT: usize = 256;
const MAX_RECENT_STEPS: usize = 32;
const MAX_RECENT_STEP_BYTES: usize = 8 * 1024;

/// What the latest steps of all conversations show about values. A lesson may name no episode, or one that starts later.
#[derive(Debug, Default, Clone)]
pub(crate) struct RecentValues {
    secrets: VecDeque<RecentValue>,
    /// Steps that may show a value to be harmless. They are read only when a lesson is taught, which is rare.
    steps: VecDeque<Step>,
    /// Whether the latest failure was about a credential.
    is_wary: bool,
}

#[derive(Debug, Clone)]
struct RecentValue {
    fingerprint: Fingerprint,
    name: String,
    is_credential: bool,
}

impl RecentValues {
    pub fn note(&mut self, step: &Step) {
        let mut supplied = Supplied::default();
        if step.is_call() {
            supplied.note(&step.action, Syntax::Command, false, Reason::LongNumber);
        } else {
            supplied.note(&step.observation, Syntax::Prose, false, Reason::LongNumber);
        }
        for (fingerprint, name) in supplied.values.names {
            let earlier = self.secrets.iter().position(|known| known.fingerprint == fingerprint);
            let was_credential = earlier.and_then(|at| self.secrets.remove(at)).is_some_and(|it| it.is_credential);
            let is_credential = was_credential || self.is_wary || supplied.values.credentials.contains(&fingerprint);
            self.secrets.push_front(RecentValue { fingerprint, name, is_credential });
        }
        self.secrets.truncate(MAX_RECENT);
        if let Some(error) = failure(&step.action, &step.observation) {
            self.is_wary = mentions_credential(error.line());
        }
        let has_public_id = scan::public_ids(&step.action).next().is_some();
        if has_public_id || step.status().has_exit_code() || reads_manual(&step.action) {
            let action = elide(&step.action, MAX_RECENT_STEP_BYTES);
            let observation = elide(&step.observation, MAX_RECENT_STEP_BYTES);
            self.steps.push_front(Step { think: String::new(), action, observation });
            self.steps.truncate(MAX_RECENT_STEPS);
        }
    }

    pub fn add_to(&self, supplied: &mut Supplied) {
        for step in &self.steps {
            supplied.learn_harmless(step);
        }
        for value in self.secrets.iter().filter(|value| !supplied.context.proposed.contains(&value.fingerprint)) {
            supplied.values.names.entry(value.fingerprint).or_insert_with(|| value.name.clone());
            if value.is_credential {
                supplied.values.credentials.insert(value.fingerprint);
            }
        }
    }
}
