//! Remembers supplied values across conversations, for a lesson that is taught without an episode.

use std::collections::{BTreeMap, VecDeque};

use folklore_fixes::ErrorSignature;
use folklore_store::run::{Step, elide};
use serde::{Deserialize, Serialize};

use super::Supplied;
use crate::sanitize::{
    conversation::marked_credentials,
    marker::Fingerprint,
    names::mentions_credential,
    scan::{self, Syntax},
    shape::Shape,
    span::PrivacyReason,
    steps::reads_manual,
    text::head,
};

const MAX_CREDENTIALS: usize = 1_024;
/// The limit for each other [`ValueKind`].
const MAX_OTHER_VALUES: usize = 256;
const MAX_NAME_BYTES: usize = 64;
const MAX_RECENT_STEPS: usize = 32;
const MAX_RECENT_STEP_BYTES: usize = 8 * 1024;

/// What the latest steps of all conversations show about values. A lesson may name no episode, or one that starts later.
#[derive(Debug, Default, Clone)]
pub struct RecentValues {
    /// Oldest first. Each kind has its own limit, so that ids never evict a password.
    values: BTreeMap<ValueKind, VecDeque<RecentValue>>,
    /// Steps that may show a value to be harmless. They are read only when a lesson is taught, which is rare.
    steps: VecDeque<Step>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum ValueKind {
    Credential,
    AfterFailedLogin,
    Other,
}

/// A supplied value, without its text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentValue {
    fingerprint: Fingerprint,
    /// The name for its placeholder.
    name: String,
    kind: ValueKind,
    /// The key of the latest conversation that supplied it. `None` once that is erased.
    pub conversation: Option<u32>,
}

impl RecentValue {
    fn new(fingerprint: Fingerprint, name: &str, kind: ValueKind, conversation: u32) -> Self {
        // A name that looks generated may itself be a secret.
        let name = if Shape::of(name) == Shape::Opaque { "" } else { head(name, MAX_NAME_BYTES) };
        Self { fingerprint, name: name.to_owned(), kind, conversation: Some(conversation) }
    }

    /// The values that a step supplies. `previous_error` is the agent's latest error before that step.
    pub fn in_step(conversation: u32, step: &Step, previous_error: Option<&ErrorSignature>) -> Vec<Self> {
        let mut supplied = Supplied::default();
        if step.is_call() {
            supplied.note(&step.action, Syntax::Command, false, PrivacyReason::LongNumber);
        } else {
            supplied.note(&step.observation, Syntax::Prose, false, PrivacyReason::LongNumber);
        }
        let mut values = Vec::new();
        for (fingerprint, name) in &supplied.values.names {
            let kind = if supplied.values.credentials.contains(fingerprint) {
                ValueKind::Credential
            } else if previous_error.is_some_and(|error| mentions_credential(error.line())) {
                ValueKind::AfterFailedLogin
            } else {
                ValueKind::Other
            };
            values.push(Self::new(*fingerprint, name, kind, conversation));
        }
        values
    }

    /// The credentials in `text` that a pattern recognises only by their context.
    pub fn in_unredacted(conversation: u32, text: &str) -> Vec<Self> {
        let credentials = marked_credentials(text).into_iter();
        credentials.map(|fingerprint| Self::new(fingerprint, "", ValueKind::Credential, conversation)).collect()
    }

    pub fn is_credential(&self) -> bool {
        self.kind != ValueKind::Other
    }
}

impl RecentValues {
    /// Makes `value` the latest of its kind. Returns whether it is new.
    pub fn insert(&mut self, value: RecentValue) -> bool {
        let limit = if value.kind == ValueKind::Credential { MAX_CREDENTIALS } else { MAX_OTHER_VALUES };
        let values = self.values.entry(value.kind).or_default();
        let earlier = values.iter().rposition(|known| known.fingerprint == value.fingerprint);
        if let Some(at) = earlier {
            values.remove(at);
        } else if values.len() >= limit {
            values.pop_front();
        }
        values.push_back(value);
        earlier.is_none()
    }

    /// Credentials come first, and within each kind the oldest value.
    pub fn values(&self) -> impl Iterator<Item = &RecentValue> {
        self.values.values().flatten()
    }

    pub fn has_credential(&self, text: &str) -> bool {
        let fingerprint = Fingerprint::of(text);
        self.values().any(|value| value.kind == ValueKind::Credential && value.fingerprint == fingerprint)
    }

    /// Marks the values of a conversation as erased. Lessons still lose them.
    pub fn mark_erased(&mut self, conversation: u32) {
        for value in self.values.values_mut().flatten() {
            if value.conversation == Some(conversation) {
                value.conversation = None;
            }
        }
    }

    /// Keeps a step if it may show a value to be harmless.
    pub fn note_harmless(&mut self, step: &Step) {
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
        for value in self.values().filter(|value| !supplied.context.proposed.contains(&value.fingerprint)) {
            supplied.values.names.entry(value.fingerprint).or_insert_with(|| value.name.clone());
            if value.is_credential() {
                supplied.values.credentials.insert(value.fingerprint);
                supplied.values.suspected.remove(&value.fingerprint);
            }
        }
    }
}
