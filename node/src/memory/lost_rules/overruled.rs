//! Takes back what this site has brought back of a lost rule, if a person had removed or undone it at another site.

use std::collections::BTreeSet;

use folklore_protocol::{Claim, LessonId};

use super::{Losses, LostRules, announce, may_be_rule};
use crate::{
    api::Answer,
    learning::reflections::was_removed,
    recall::{
        review::Removal,
        rules::{Loss, evidence_in, is_recovered, restored_from, written_ms},
    },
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

    /// Any job of the writer may add a lost rule again, since it sees the rule's runs without the rule. Ends what it has
    /// written that way from the cases of a removed rule. Those must be set aside by now. Safe to repeat.
    pub(super) fn end_repetitions(&self, losses: &Losses<'_>) -> Answer<()> {
        let bank = &losses.bank.id;
        let mut overruled = BTreeSet::new();
        for removal in self.review.lineage.removals(self.ingest.library())? {
            let Some(lost_ms) = self.first_loss_ms(losses, &removal)? else { continue };
            let runs = BTreeSet::from_iter(removal.ended.iter().flat_map(|id| self.supporters(bank, id)));
            for run in self.reflections.intake.set_aside_among(&runs) {
                for id in self.ingest.sources().supported_by(&run) {
                    if written_ms(&losses.records(&id)?) > Some(lost_ms) && may_be_rule(self.ingest, &id)? {
                        overruled.insert(id);
                    }
                }
            }
        }
        announce(self.ingest, &overruled, Loss::Overruled)
    }

    /// When a removed version, or one that was built on it, was first announced as lost.
    fn first_loss_ms(&self, losses: &Losses<'_>, removal: &Removal) -> Answer<Option<u64>> {
        let mut versions = self.ingest.catalogue().later_versions(&removal.bank, &removal.lesson);
        versions.push(removal.lesson);
        let mut times = Vec::new();
        for id in versions.iter().filter(|id| losses.lost.contains(id)) {
            let announcements = losses.records(id)?.into_iter().filter(|it| Loss::of(it.claim()).is_some());
            times.extend(announcements.map(|it| it.fields().at_ms));
        }
        Ok(times.into_iter().min())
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
