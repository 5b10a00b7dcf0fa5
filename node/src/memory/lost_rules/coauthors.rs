//! Brings a rule back to the site that has erased it, if a [coauthor](crate::recall::coauthors) keeps it in use.

use std::collections::BTreeSet;

use folklore_protocol::LessonId;

use super::{Losses, LostRules};
use crate::{
    api::ApiResult,
    learning::{ingest::Ingest, writer::LessonWriter},
    recall::coauthors::copy_request,
};

/// Notes which `lost` rules may return as copies: those of which no version is among the lessons `with_words`. Call it
/// before their texts are erased, because a coauthor may become known only after a partition.
pub(in crate::memory) fn allow_copies(
    ingest: &Ingest,
    lesson_writer: &LessonWriter,
    lost: &BTreeSet<LessonId>,
    with_words: &BTreeSet<LessonId>,
) -> ApiResult<()> {
    let catalogue = ingest.catalogue();
    for bank in ingest.store().banks() {
        let mut allowed = lost - with_words;
        allowed.retain(|id| catalogue.standing(id, Some(&bank.id)).is_some());
        for earlier in with_words.iter().flat_map(|id| catalogue.earlier_versions(&bank.id, id)) {
            allowed.remove(&earlier);
        }
        if !allowed.is_empty() {
            lesson_writer.intake.note_may_return(bank.id, allowed)?;
        }
    }
    Ok(())
}

impl LostRules<'_> {
    /// Asks for the copies that this site needs, and teaches those that others have asked for. Safe to repeat.
    pub(super) fn exchange_copies(&self, losses: &Losses<'_>) -> ApiResult<()> {
        let bank = &losses.bank.id;
        if self.ingest.check_may_write(bank).is_err() {
            return Ok(());
        }
        let me = self.ingest.author();
        for id in losses.coauthored.difference(&losses.lost).filter(|id| self.lesson_writer.intake.may_return(id)) {
            let request = copy_request(*id);
            if !losses.records(id)?.iter().any(|it| it.author() == me && *it.claim() == request) {
                self.ingest.claim(bank, vec![request])?;
            }
        }
        for (id, authors) in losses.needing_copies()? {
            if authors.contains(&me) {
                self.put_back(losses, &id)?;
            }
        }
        Ok(())
    }
}
