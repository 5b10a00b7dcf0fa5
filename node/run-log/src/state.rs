//! The state that the entries of one run fold into.

use folklore_store::run_log::RunState;

use super::session::{LogEntry, Session};
use crate::episodes::Watch;

const CACHED_WATCHES: usize = 8;

#[derive(Default)]
pub struct LoggedRun {
    session: Session,
    /// By subagent, most recently used last. Derived from the session's steps.
    watches: Vec<(Option<String>, Watch)>,
    /// The latest step that was found to need no extraction.
    pub checked_step: Option<u32>,
}

impl RunState for LoggedRun {
    type Entry = LogEntry;

    fn apply(&mut self, entry: LogEntry) {
        self.session.apply(entry);
    }
}

impl LoggedRun {
    pub fn session(&self) -> &Session {
        &self.session
    }

    /// Whether the rules have seen the latest step.
    pub fn is_examined(&self) -> bool {
        self.session.unlearned == 0 || self.checked_step == Some(self.session.steps)
    }

    /// The session, and a watch that has seen an agent's recorded steps. Push a new step to it before appending that.
    pub fn watch(&mut self, subagent: Option<&str>) -> (&Session, &mut Watch) {
        let cached = self.watches.iter().position(|(id, _)| id.as_deref() == subagent);
        let watch =
            cached.map_or_else(|| Watch::after(&self.session.steps_of(subagent)), |at| self.watches.remove(at).1);
        self.watches.drain(..self.watches.len().saturating_sub(CACHED_WATCHES - 1));
        let at = self.watches.len();
        self.watches.push((subagent.map(String::from), watch));
        (&self.session, &mut self.watches[at].1)
    }
}
