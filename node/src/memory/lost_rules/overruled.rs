//! Takes back what this site has brought back of a lost rule, if a person had removed or undone it at another site.

use std::collections::BTreeSet;

use folklore_protocol::{Claim, LessonId};

use super::{Losses, LostRules, announce, may_be_rule};
use crate::{
    api::ApiResult,
    learning::writer::was_removed,
    recall::rules::{Loss, evidence_in, restored_from, written_ms},
};

/// Stored in signed records, so never edit it.
const PUT_BACK_FOR_REMOVED: &str = "A person had removed the rule that it was put back for.";

impl LostRules<'_> {
    /// Any job of the writer may add a lost rule again, as a lesson that no record connects with the earlier versions.
    /// A person's decision about one of the two must hold for the other, and only the site of their common runs can
    /// tell that they are one rule. The grades behind the decision must be set aside by now. Safe to repeat.
    pub(super) fn end_repetitions(&self, losses: &Losses<'_>) -> ApiResult<()> {
        let bank = &losses.bank.id;
        let mut refused = losses.undone.clone();
        // The decision itself, or the loss, deals with these.
        let mut covered = &losses.undone | &losses.lost;
        for removal in self.review.lineage.removals(self.ingest.library())? {
            if !self.ingest.library().needs_approval(&removal.bank) {
                covered.extend(self.ingest.catalogue().later_versions(&removal.bank, &removal.lesson));
            }
            covered.extend(removal.ancestors);
            covered.insert(removal.lesson);
            refused.extend(removal.ended);
        }
        let runs = BTreeSet::from_iter(refused.iter().flat_map(|id| self.supporters(bank, id)));
        let mut pairs = BTreeSet::new();
        for run in self.lesson_writer.intake.set_aside_among(&runs) {
            let supported = self.ingest.sources().supported_by(&run);
            for other in supported.iter().filter(|id| !covered.contains(id)) {
                pairs.extend(supported.iter().filter(|id| refused.contains(id)).map(|ended| (*ended, *other)));
            }
        }
        let mut overruled = BTreeSet::new();
        for (ended, other) in pairs {
            let is_repetition =
                self.follows_loss(losses, &other, &ended)? || self.follows_loss(losses, &ended, &other)?;
            if is_repetition && may_be_rule(self.ingest, &other)? {
                overruled.insert(other);
            }
        }
        // They may rest on sound runs too, which the next round reads again.
        announce(self.ingest, &overruled, Loss::Overruled)
    }

    /// Whether `new` was written after `old` or one of its later versions was lost.
    fn follows_loss(&self, losses: &Losses<'_>, new: &LessonId, old: &LessonId) -> ApiResult<bool> {
        let catalogue = self.ingest.catalogue();
        let bank = self.ingest.shard_of(&losses.bank.id, old);
        let mut lost = BTreeSet::new();
        for id in catalogue.later_versions(&bank, old).iter().chain([old]) {
            if losses.lost.contains(id) && lost.insert(*id) {
                // A version is lost with its ancestor, long before an absent author announces that.
                lost.extend(catalogue.earlier_versions(&bank, id));
            }
        }
        let Some(new_ms) = written_ms(&losses.records(new)?) else { return Ok(false) };
        for id in lost.intersection(&losses.lost) {
            if losses.records(id)?.iter().any(|it| Loss::of(it.claim()).is_some() && it.fields().at_ms <= new_ms) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Withdraws what this node has put back for a lost rule before it heard of the rule's removal. Safe to repeat.
    pub(super) fn withdraw_copies_for_removed(&self, losses: &Losses<'_>) -> ApiResult<()> {
        let bank = &losses.bank.id;
        if self.ingest.check_may_write(bank).is_err() {
            return Ok(());
        }
        for id in losses.ended.difference(&losses.undone) {
            if self.lesson_writer.intake.was_relearned(id) && !self.ingest.library().is_proposed(bank, id) {
                self.withdraw_copies_before(losses, id)?;
            }
        }
        Ok(())
    }

    /// Withdraws the copies that this node has put back in place of `removed`, unless another lost rule needs them.
    fn withdraw_copies_before(&self, losses: &Losses<'_>, removed: &LessonId) -> ApiResult<()> {
        let catalogue = self.ingest.catalogue();
        let bank = self.ingest.shard_of(&losses.bank.id, removed);
        let mut earlier = catalogue.earlier_versions(&bank, removed);
        // A repetition of `removed` that another site has ended already is no other rule.
        let repetitions = losses.by_cause.get(&Loss::Overruled);
        for rule in losses.rules.iter().filter(|it| repetitions.is_none_or(|ids| !ids.contains(&it.latest))) {
            earlier.retain(|id| !rule.before.contains(id));
        }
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
