//! What a dialect reports of one hook call, before the project of each event is known.

use folklore_events::EventKind;

/// An event without its origin.
pub(crate) struct Report {
    pub kind: EventKind,
    pub call_id: Option<String>,
    pub subagent: Option<String>,
    /// What the assistant said before the event.
    pub said: Vec<String>,
    /// The working directory that a call's arguments set.
    pub directory: Option<String>,
}

impl Report {
    pub fn new(kind: EventKind, subagent: Option<String>) -> Self {
        Self { kind, call_id: None, subagent, directory: None, said: Vec::new() }
    }
}
