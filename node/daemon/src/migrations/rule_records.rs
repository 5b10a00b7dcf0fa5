//! Converts this node's claims about rules into revisions. Release 0.1.7 wrote only the claims, and so did
//! 0.1.8 if it died before their revision.
//!
//! It runs at every start. Such claims may come back from a peer after a restore, and an import, a move to a new team
//! and a removal by `tidy` also write only claims.
//!
//! Each site converts what it has signed itself, because no other site can speak for it. A version keeps its id, so it
//! keeps its results, and sites that convert apart build one graph. Until its author has converted it, a version counts
//! by its claims like any lesson. A converted decision lists the branches that are in use here as seen, so converting
//! changes no rule at this site.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ApiResult;
use folklore_fixes::tags::Tags;
use folklore_ingest::Ingest;
use folklore_privacy::is_automatic;
use folklore_protocol::{
    BankId, Claim, History, LessonId, Record,
    rulebook::{Change, Loss, Maker, Revision},
};
use folklore_recall::{WENT_BACK, evidence_in, is_removal, reason_for, restored_from};
use folklore_store::lesson_class::LessonMark;

/// The reason with which release 0.1.7 ended a rule that it had learned again after a person's decision.
const OVERRULED: &str = "A person overruled one of its runs. The rule is learned again from the other runs.";
/// Keeps a commit small.
const MAX_CHANGES: usize = 256;

pub(super) fn convert(ingest: &Ingest) -> ApiResult<()> {
    for bank in ingest.store().banks().iter().map(|bank| bank.id) {
        if ingest.check_may_write(&bank).is_ok() {
            let mut conversion = Conversion { ingest, bank, decisions: BTreeMap::new() };
            conversion.versions().iter().try_for_each(|id| conversion.read(*id))?;
            conversion.commit()?;
        }
    }
    Ok(())
}

struct Conversion<'a> {
    ingest: &'a Ingest,
    bank: BankId,
    /// A person's decision is the claims of one commit, which have one time. The writer's need none.
    decisions: BTreeMap<Option<u64>, Vec<Change>>,
}

impl Conversion<'_> {
    /// The versions of rules that this node has taught or withdrawn, also those whose text is gone.
    fn versions(&self) -> BTreeSet<LessonId> {
        let catalogue = self.ingest.catalogue();
        let mut known = catalogue.tagged_ids(&[LessonMark::Rule.tag()]);
        known.extend(catalogue.rulebook(&self.bank, |it| Vec::from_iter(it.versions().map(|(id, _)| id))));
        let mut earlier = BTreeSet::new();
        for id in known.iter().rev() {
            if earlier.insert(*id) {
                earlier.extend(catalogue.earlier_versions(&self.bank, id));
            }
        }
        // A plain lesson that a rule has replaced is no rule, but all that has replaced a rule is.
        let is_rule = |id: &LessonId| self.ingest.library().is_rule_version(&self.bank, id) || !catalogue.holds(id);
        let mut versions = BTreeSet::new();
        for id in known.iter().chain(&earlier).filter(|id| is_rule(id)) {
            if versions.insert(*id) {
                versions.extend(catalogue.later_versions(&self.bank, id));
            }
        }
        versions.retain(|id| catalogue.has_spoken(&self.bank, id, &self.ingest.author()));
        versions
    }

    fn read(&mut self, version: LessonId) -> ApiResult<()> {
        let catalogue = self.ingest.catalogue();
        let me = self.ingest.author();
        let mut own = catalogue.claims(&self.bank, &version)?;
        own.retain(|record| record.author() == me);
        let (is_written, is_ended) = catalogue
            .rulebook(&self.bank, |it| (it.writers(&version).contains(&me), it.has_requested_end(&version, &me)));
        // A held version that has replaced nothing yet is recorded when it is approved.
        if !is_written
            && catalogue.unclaimed_proposals(&self.bank, &version).is_empty()
            && let Some(teaching) = own.iter().find(|record| record.claim().body().is_some())
        {
            self.read_teaching(version, teaching)?;
        }
        for record in own.iter().rev().take_while(|record| !is_ended && record.claim().body().is_none()) {
            if let Some(change) = self.ending(version, record.claim()) {
                self.add(record, Maker::Person, change);
            }
        }
        Ok(())
    }

    fn read_teaching(&mut self, version: LessonId, teaching: &Record) -> ApiResult<()> {
        let library = self.ingest.library();
        let Some(evidence) = evidence_in(teaching) else { return Ok(()) };
        let named = self.named_predecessors(&version)?;
        if let Some(original) = restored_from(evidence) {
            let rule = self.ingest.catalogue().rule_id(&self.bank, &original);
            self.add(teaching, Maker::Person, Change::Restore { rule, version, original });
            for undone in named.into_iter().filter(|id| *id != original) {
                self.add(teaching, Maker::Person, Change::Undo { version: undone });
            }
            return Ok(());
        }
        // A version also has some tags of its parents.
        let indirect = named.iter().flat_map(|id| self.ingest.catalogue().earlier_versions(&self.bank, id));
        let parents = &named - &BTreeSet::from_iter(indirect);
        let maker = if is_automatic(evidence) { Maker::Writer } else { Maker::Person };
        self.add(teaching, maker, library.writing(&self.bank, version, Vec::from_iter(parents)));
        Ok(())
    }

    /// Any member can name a version as the successor of its own, and must not have it erased that way.
    fn named_predecessors(&self, version: &LessonId) -> ApiResult<BTreeSet<LessonId>> {
        let catalogue = self.ingest.catalogue();
        let lesson = catalogue.lesson(version)?;
        let is_own_claim =
            |it: &Record| it.author() == self.ingest.author() && it.claim().successor() == Some(*version);
        let mut named = BTreeSet::new();
        for old in catalogue.predecessors(&self.bank, version) {
            let is_tagged = lesson.as_ref().is_some_and(|it| it.tags.has(&History::tag(&old)));
            if is_tagged || catalogue.claims(&self.bank, &old)?.iter().any(is_own_claim) {
                named.insert(old);
            }
        }
        Ok(named)
    }

    /// What a withdrawal has meant. One that follows from grades keeps counting as a claim.
    fn ending(&self, version: LessonId, claim: &Claim) -> Option<Change> {
        let Claim::Withdrawn { reason, .. } = claim else { return None };
        let library = self.ingest.library();
        if let Some(loss) = [Loss::Erased, Loss::Undone].into_iter().find(|loss| reason_for(*loss) == *reason) {
            Some(Change::Lose { version, loss })
        } else if reason == WENT_BACK {
            Some(Change::Undo { version })
        } else if reason == OVERRULED || (is_removal(claim) && library.is_proposed(&self.bank, &version)) {
            Some(Change::Reject { version })
        } else {
            is_removal(claim).then_some(Change::Remove { version })
        }
    }

    fn add(&mut self, record: &Record, maker: Maker, change: Change) {
        let at_ms = (maker == Maker::Person).then(|| record.fields().at_ms);
        self.decisions.entry(at_ms).or_default().push(change);
    }

    fn commit(self) -> ApiResult<()> {
        let library = self.ingest.library();
        // What was seen is worked out first, because each revision changes what is in use until the next has arrived.
        let mut revisions = Vec::new();
        for (at_ms, changes) in self.decisions {
            for changes in changes.chunks(MAX_CHANGES) {
                let revision = match at_ms {
                    None => Revision::new(Maker::Writer, changes.to_vec()),
                    Some(_) => Revision {
                        seen: library.branches_beside(&self.bank, changes),
                        ..Revision::new(Maker::Person, changes.to_vec())
                    },
                };
                revisions.push((at_ms, revision));
            }
        }
        revisions
            .iter()
            .try_for_each(|(at_ms, revision)| self.ingest.revisions().revise_at(&self.bank, revision, *at_ms))
    }
}
