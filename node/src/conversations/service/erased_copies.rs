//! Removes an erased lesson's text from the files outside the store, whichever site has erased it.

use folklore_protocol::{BankId, Disclosure, LessonId};

use super::Conversations;
use crate::{api::ApiResult, learning::ingest::WaitingLesson};

impl Conversations {
    /// Erases the lessons' texts in receipts, and their rewrites that wait in `review`. The work follows from the
    /// store, so none is lost in a crash.
    pub(crate) fn erase_copies(&self) -> ApiResult<()> {
        self.receipts.sweep_receipts()?;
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
