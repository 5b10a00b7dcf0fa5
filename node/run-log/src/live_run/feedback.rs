//! The feedback that a run gets while it is open.

use folklore_api::{ApiResult, Approver, TimeMs};
use folklore_events::rejection_in;
use folklore_protocol::BankId;
use folklore_store::run::Step;

use super::LiveRun;
use crate::session::LogEntry;

impl LiveRun<'_> {
    /// Keeps the rejection of a call whose step has passed [`Self::record`]. Call it before that step is stored, because
    /// a request that comes again after a crash is skipped once it is. The run goes on, and its outcome stays open.
    pub fn reject(&mut self, bank: &BankId, step: &Step, approver: Approver) -> ApiResult<()> {
        let ingest = &self.runs.ingest;
        let rejection = rejection_in(step, approver, ingest.library().strictness(bank), TimeMs(ingest.now_ms()));
        self.needs_sync = true;
        self.append(vec![LogEntry::Rejection(rejection)])?;
        self.runs.log.note_changed_feedback();
        Ok(())
    }
}
