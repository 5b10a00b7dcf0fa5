//! Takes back what this site has brought back of a lost rule, if a person had removed or undone it at another site.

use std::collections::BTreeSet;

use folklore_protocol::{Claim, LessonId};

use super::{Losses, LostRules, announce};
use crate::{
    api::Answer,
    learning::reflections::was_removed,
    recall::rules::{Loss, evidence_in, is_recovered, restored_from},
};

/// Stored in signed records, so never edit it.
const PUT_BACK_FOR_REMOVED: &str = "A person had removed the rule that it was put back for.";

impl LostRules<'_> {
    /// The grades behind the person's decision must be set aside by now. Safe to repeat.
    pub(super) fn end_overruled(&self, losses: &Losses<'_>) -> Answer<()> {
        let bank = &losses.bank.id;
        let intake = &self.reflections.intake;
        let late = Vec::from_iter(losses.ended.iter().filter(|id| intake.was_relearned(id)));
        if late.is_empty() || self.ingest.check_may_write(bank).is_err() {
            return Ok(());
        }
        for id in late.iter().filter(|id| !losses.undone.contains(id) && !self.ingest.library().is_proposed(bank, id)) {
            self.withdraw_copies_before(losses, id)?;
        }
        let runs = BTreeSet::from_iter(late.iter().flat_map(|id| self.supporters(bank, id)));
        let mut overruled = BTreeSet::new();
        for id in intake.set_aside_among(&runs).iter().flat_map(|run| self.ingest.sources().supported_by(run)) {
            if self.ingest.catalogue().lesson(&id)?.is_some_and(|rule| is_recovered(&rule)) {
                overruled.insert(id);
            }
        }
        // They may rest on sound runs too, which the next round reads again.
        announce(self.ingest, &overruled, Loss::Overruled)
    }

    /// Withdraws the copies that this node has put back in place of `removed`, unless another lost rule needs them.
    fn withdraw_copies_before(&self, losses: &Losses<'_>, removed: &LessonId) -> Answer<()> {
        let catalogue = self.ingest.catalogue();
        let bank = self.ingest.shard_of(&losses.bank.id, removed);
        let mut earlier = catalogue.earlier_versions(&bank, removed);
        earlier.retain(|id| losses.rules.iter().all(|rule| !rule.before.contains(id)));
        for old in &earlier {
            let Some(original) = catalogue.lesson(old)? else { continue };
            let own = losses.records(old)?.into_iter().filter(|it| it.author() == self.ingest.author());
            for copy in own.filter_map(|it| it.claim().successor()) {
                let restored = losses.records(&copy)?.iter().filter_map(evidence_in).find_map(restored_from);
                if catalogue.lesson(&copy)?.is_some_and(|it| it.content == original.content)
                    && restored != Some(*old)
                    && !earlier.contains(&copy)
                    && !was_removed(self.ingest, &bank, &copy)
                {
                    let withdrawal = Claim::Withdrawn { lesson_id: copy, reason: PUT_BACK_FOR_REMOVED.into() };
                    self.ingest.claim(&bank, vec![withdrawal])?;
                }
            }
        }
        Ok(())
    }
}
