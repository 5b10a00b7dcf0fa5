//! Removes an erased lesson's text from the files outside the store, whichever site has erased it.

use folklore_api::ApiResult;
use folklore_events::StandbyFiles;
use folklore_ingest::WaitingLesson;
use folklore_protocol::{BankId, Disclosure, LessonId};

use super::Conversations;

impl Conversations {
    /// Deletes the standby briefings in this home that have a removed lesson. A stopped gateway cannot do so itself.
    pub(super) fn erase_standby_briefings(&self) -> ApiResult<()> {
        let is_removed = |id: LessonId| {
            let mut is_known = false;
            for bank in self.ingest.store().banks() {
                match self.ingest.catalogue().assess(&bank.id, &id) {
                    Some(standing) if standing.injectable(bank.is_public()) => return false,
                    Some(_) => is_known = true,
                    None => {}
                }
            }
            // An unknown lesson may be another daemon's.
            is_known
        };
        let is_gone = |id: LessonId| self.ingest.store().is_forgotten(&id) || is_removed(id);
        for files in StandbyFiles::all(&self.home)? {
            files.erase(|lesson| lesson.parse().is_ok_and(is_gone))?;
        }
        Ok(())
    }

    /// Erases the lessons' texts in receipts and standby briefings, and their rewrites that wait in `review`. The work
    /// follows from the store, so none is lost in a crash.
    pub fn erase_copies(&self) -> ApiResult<()> {
        self.receipts.sweep_receipts()?;
        self.erase_standby_briefings()?;
        let is_erased = |bank: &BankId, id: &LessonId| {
            self.ingest.catalogue().assess(bank, id).is_some_and(|it| it.disclosure == Disclosure::Erased)
        };
        let rewrites_erased = |lesson: &WaitingLesson| {
            let Some(placement) = &lesson.placement else { return false };
            let merged = placement.merges.iter().map(|id| (*id, lesson.bank));
            let mut replaced = placement.replaces.into_iter().chain(merged);
            if lesson.discarded_ms.is_some() {
                // The writer would go on reading it, also after an erasure on this node alone.
                return replaced.any(|(id, bank)| is_erased(&bank, &id) || self.ingest.store().is_forgotten(&id));
            }
            let is_doomed = replaced.any(|(id, bank)| is_erased(&bank, &id));
            if is_doomed {
                tracing::warn!(id = %lesson.id(), "deleting a waiting rewrite, because its lesson was erased");
            }
            is_doomed
        };
        Ok(self.ingest.waiting().erase_all(rewrites_erased)?)
    }
}
