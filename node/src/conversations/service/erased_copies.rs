//! Removes an erased lesson's text from the files outside the store, whichever site has erased it.

use folklore_protocol::{BankId, Disclosure, LessonId};

use super::Conversations;
use crate::api::ApiResult;

impl Conversations {
    /// Erases the lessons' texts in receipts, and their rewrites that wait in `review`. The work follows from the
    /// store, so none is lost in a crash.
    pub(crate) fn erase_copies(&self) -> ApiResult<()> {
        self.receipts.sweep_receipts()?;
        let is_erased = |bank: &BankId, id: &LessonId| {
            self.ingest.catalogue().assess(bank, id).is_some_and(|it| it.disclosure == Disclosure::Erased)
        };
        for lesson in self.ingest.waiting().all()? {
            let Some(placement) = &lesson.placement else { continue };
            if placement.replaces.is_some_and(|(id, bank)| is_erased(&bank, &id))
                || placement.merges.iter().any(|id| is_erased(&lesson.bank, id))
            {
                tracing::warn!(id = %lesson.id(), "deleting a waiting rewrite, because its lesson was erased");
                self.ingest.waiting().remove(&lesson.id())?;
            }
        }
        Ok(())
    }
}
