//! Works out from a bank's records what each restoration has undone, and which rewrites it overrules.
//!
//! A writer that has seen a restoration replaces the restored copy. So a writer's version that branches off before the
//! copy was made without knowing of it, and loses. No clock decides that, and a missing record never adds a loser.

use std::collections::BTreeSet;

use folklore_protocol::{AuthorId, BankId, Claim, History, LessonId, Record};

use super::{Edges, Lineage, named_in_tags};
use crate::{
    api::ApiResult,
    recall::{
        Library,
        rules::{WENT_BACK, evidence_in, is_copy_of_unknown_version, is_writers, restored_from},
    },
};

/// A person's going back, for one lesson.
#[derive(Clone)]
pub(crate) struct Restoration {
    pub bank: BankId,
    /// The restored copy, or else the version that was withdrawn without one.
    pub lesson: LessonId,
    /// The version that `lesson` is a copy of.
    pub original: Option<LessonId>,
    pub author: AuthorId,
    pub at_ms: u64,
    pub is_own: bool,
    /// False while other copies of the same commit may be on their way. All that they could restore is then `kept`.
    pub is_complete: bool,
    /// False once its versions have gone with one of their runs. It then overrules nothing.
    is_in_force: bool,
    /// The versions that no writer may build on: all before the copy, and those that are `overruled`.
    pub closed: BTreeSet<LessonId>,
    /// The restored versions and their ancestors, also those of the other parts of a split merge.
    pub kept: BTreeSet<LessonId>,
    /// The closed versions that came after the restored ones.
    pub undone: BTreeSet<LessonId>,
    /// The writers' versions that were made meanwhile, and that the copy has not replaced.
    pub overruled: BTreeSet<LessonId>,
    /// What writers have built on the other parts of a merge, if this only ends that merge.
    pub spared: BTreeSet<LessonId>,
}

impl Restoration {
    /// Whether it only ends rewrites that earlier ones of `all` have overruled. A node does that by itself, with the
    /// same records as a person, and possibly long after the person's decision.
    pub fn only_overrules(&self, all: &[Self]) -> bool {
        let mut earlier = all.iter().filter(|it| it.bank == self.bank && it.at_ms < self.at_ms);
        let Some(original) = &self.original else { return earlier.any(|it| it.overruled.contains(&self.lesson)) };
        let causes = Vec::from_iter(earlier.filter(|it| !it.overruled.is_disjoint(&self.undone)));
        let was_undone = |id: &LessonId| causes.iter().any(|it| it.undone.contains(id));
        // A node brings back only a merge's other parts, and never a version of the lesson that was restored.
        let is_other_part = !was_undone(original) && causes.iter().any(|it| !it.closed.contains(original));
        is_other_part && self.undone.iter().all(was_undone)
    }

    fn sparing(&self, spared: BTreeSet<LessonId>) -> Self {
        Self {
            closed: &self.closed - &spared,
            undone: &self.undone - &spared,
            overruled: &self.overruled - &spared,
            spared,
            ..self.clone()
        }
    }
}

/// A node that ends an overruled merge decides nothing about the merge's other parts, so what writers have built on
/// those parts stays. A rewrite that has been withdrawn already still counts as overruled.
fn spare_rewrites_of_other_parts(all: &mut [Restoration]) {
    let withdrawn = BTreeSet::from_iter(all.iter().filter(|it| it.original.is_none()).map(|it| it.lesson));
    let mut by_time = Vec::from_iter(0..all.len());
    by_time.sort_by_key(|index| all[*index].at_ms);
    for index in by_time {
        let restoration = &all[index];
        let earlier = all.iter().filter(|it| it.bank == restoration.bank && it.at_ms < restoration.at_ms);
        let mut rewrites = &restoration.overruled - &withdrawn;
        rewrites.retain(|id| earlier.clone().all(|it| !it.overruled.contains(id)));
        if rewrites.is_empty() {
            continue;
        }
        let narrowed = restoration.sparing(rewrites);
        if narrowed.only_overrules(all) {
            all[index] = narrowed;
        }
    }
}

/// Whether a record teaches a restored copy, or withdraws a version because a person went back.
pub(super) fn is_restoration(record: &Record) -> bool {
    original_in(record).is_some() || matches!(record.claim(), Claim::Withdrawn { reason, .. } if reason == WENT_BACK)
}

fn original_in(record: &Record) -> Option<LessonId> {
    evidence_in(record).and_then(restored_from)
}

impl Lineage {
    /// The restorations that are in force in any bank.
    pub fn restorations(&self, library: &Library) -> ApiResult<Vec<Restoration>> {
        let mut found = self.restorations_with_lost(library)?;
        found.retain(|it| it.is_in_force);
        Ok(found)
    }

    /// Also those whose versions are lost. What they have undone must not be learned again.
    pub fn restorations_with_lost(&self, library: &Library) -> ApiResult<Vec<Restoration>> {
        let mut edges = self.0.lock();
        edges.catch_up(&library.store, library.store.banks(), library.me)?;
        let mut found = Vec::new();
        for ((lesson, ..), record) in &edges.restorations {
            found.extend(edges.restoration(library, *lesson, record)?);
        }
        spare_rewrites_of_other_parts(&mut found);
        Ok(found)
    }
}

impl Edges {
    /// A confirmation teaches a copy again with the same evidence, and is no further restoration.
    pub(super) fn add_restoration(&mut self, lesson: LessonId, record: &Record) {
        let key = (lesson, record.author(), original_in(record));
        if self.restorations.get(&key).is_none_or(|known| record.seq() < known.seq()) {
            self.restorations.insert(key, record.clone());
        }
    }

    fn restoration(&self, library: &Library, lesson: LessonId, record: &Record) -> ApiResult<Option<Restoration>> {
        let catalogue = &library.catalogue;
        let bank = record.bank();
        let original = original_in(record);
        let mut closed = BTreeSet::from_iter(catalogue.earlier_versions(&bank, &lesson));
        let is_current = catalogue.teaches(&bank, &lesson);
        let is_copy_lost = original.is_some() && self.is_lost_with_ancestor(library, &bank, lesson)?;
        // After the loss of a run, sites put earlier versions back. Those must not be overruled.
        let is_in_force = if original.is_some() {
            let has_version = is_current || !catalogue.current_versions(&bank, &lesson).is_empty();
            !is_copy_lost && (has_version || self.was_refused(library, bank, lesson))
        } else {
            closed.insert(lesson);
            !is_current && closed.is_disjoint(&self.lost_ids)
        };
        let is_lost = if original.is_some() {
            is_copy_lost || catalogue.later_versions(&bank, &lesson).iter().any(|id| self.lost_ids.contains(id))
        } else {
            !is_current
        };
        let is_admitted = catalogue.roster(&bank).is_some_and(|roster| roster.may_write(&record.author()));
        if !(is_in_force || is_lost) || !is_admitted || (original.is_some() && library.is_proposed(&bank, &lesson)) {
            return Ok(None);
        }
        let at_ms = record.fields().at_ms;
        let overruled = if is_in_force {
            self.close_branches(library, &bank, &mut closed)?
        } else {
            // The copies that sites put back branch off the versions before the original.
            let mut roots = &closed - &self.kept(library, &bank, at_ms, &closed, &closed);
            roots.extend(original);
            self.close_branches(library, &bank, &mut roots)?
        };
        closed.extend(&overruled);
        // An overruled merge has ancestors that are not closed.
        let mut family = closed.clone();
        family.extend(overruled.iter().flat_map(|id| catalogue.earlier_versions(&bank, id)));
        let mut kept = self.kept(library, &bank, at_ms, &closed, &family);
        let is_complete = self.has_all_copies(library, lesson, record)?;
        if !is_complete {
            kept.extend(family.difference(&closed));
            if original.is_none() {
                kept.extend(catalogue.earlier_versions(&bank, &lesson));
            }
        }
        let undone = &closed - &kept;
        let is_own = record.author() == library.me;
        Ok(Some(Restoration {
            bank,
            lesson,
            original,
            author: record.author(),
            at_ms,
            is_own,
            is_complete,
            is_in_force,
            closed,
            kept,
            undone,
            overruled,
            spared: BTreeSet::new(),
        }))
    }

    /// Whether all parts of a split merge have arrived. A commit teaches the copies before it retires any version.
    fn has_all_copies(&self, library: &Library, lesson: LessonId, record: &Record) -> ApiResult<bool> {
        if record.author() == library.me {
            return Ok(true);
        }
        let Some(last_seq) = self.sequences.unbroken_through(record) else { return Ok(false) };
        let Some(original) = original_in(record) else { return Ok(true) };
        let retires_original = |it: &Record| {
            it.author() == record.author() && it.claim().successor() == Some(lesson) && it.seq() <= last_seq
        };
        Ok(library.catalogue.claims(&record.bank(), &original)?.iter().any(retires_original))
    }

    /// Whether a copy is lost, or will be announced as lost once its author hears of an earlier version's loss.
    fn is_lost_with_ancestor(&self, library: &Library, bank: &BankId, copy: LessonId) -> ApiResult<bool> {
        if self.lost_ids.is_empty() {
            return Ok(false);
        }
        let mut seen = BTreeSet::new();
        let mut pending = vec![copy];
        while let Some(id) = pending.pop() {
            if self.lost_ids.contains(&id) && !library.is_lost_to_some_authors(bank, &id)? {
                return Ok(true);
            }
            if !seen.insert(id) {
                continue;
            }
            // A copy has no word of the versions that it has undone, and a person's version ends a line.
            let records = library.catalogue.claims(bank, &id)?;
            if let Some(original) = records.iter().find_map(original_in) {
                pending.push(original);
            } else if is_by_writer(&records) {
                pending.extend(self.predecessors.get(&id).into_iter().flatten().copied());
            }
        }
        Ok(false)
    }

    /// The versions of `family` that had been restored by `at_ms` as copies that are not `closed`, and their ancestors.
    ///
    /// The parts of a split merge are restored by other records of the same commit. An overruled merge is withdrawn
    /// like a split one, but after the restoration of one of its parts.
    fn kept(
        &self,
        library: &Library,
        bank: &BankId,
        at_ms: u64,
        closed: &BTreeSet<LessonId>,
        family: &BTreeSet<LessonId>,
    ) -> BTreeSet<LessonId> {
        let mut kept = BTreeSet::new();
        for ((copy, _, original), record) in &self.restorations {
            if let Some(original) = original
                && family.contains(original)
                && record.fields().at_ms <= at_ms
                && !closed.contains(copy)
            {
                kept.insert(*original);
                kept.extend(library.catalogue.earlier_versions(bank, original));
            }
        }
        kept
    }

    /// Adds the writers' versions that branch off the `closed` ones, and returns them. A person's version ends a branch.
    fn close_branches(
        &self,
        library: &Library,
        bank: &BankId,
        closed: &mut BTreeSet<LessonId>,
    ) -> ApiResult<BTreeSet<LessonId>> {
        let catalogue = &library.catalogue;
        let mut branches = BTreeSet::new();
        let mut pending = Vec::from_iter(closed.iter().copied());
        while let Some(old) = pending.pop() {
            let claimed = self.successors.get(&old).cloned().unwrap_or_default();
            for new in catalogue.tagged_ids(&[&History::tag(&old)]).iter().chain(&claimed) {
                if closed.contains(new) {
                    continue;
                }
                let is_branch = if claimed.contains(new) {
                    is_claimed_by_author(library, bank, &old, new)?
                } else {
                    library.is_proposed(bank, new) && bypasses_copy(library, bank, &old, new, closed)?
                };
                if is_branch && is_by_writer(&catalogue.claims(bank, new)?) {
                    closed.insert(*new);
                    branches.insert(*new);
                    pending.push(*new);
                }
            }
        }
        Ok(branches)
    }
}

/// Whether a `proposal` with a tag for the closed version `old` was built on that version. Tags are inherited, so it
/// may have the tag through the copy. A merge with another proposal is left to the curator, because ending it would
/// end that proposal too.
fn bypasses_copy(
    library: &Library,
    bank: &BankId,
    old: &LessonId,
    proposal: &LessonId,
    closed: &BTreeSet<LessonId>,
) -> ApiResult<bool> {
    let catalogue = &library.catalogue;
    let named = named_in_tags(catalogue, proposal)?;
    let is_known = |tag: &String| !History::is_tag(tag) || named.iter().any(|id| History::tag(id) == *tag);
    let knows_all = catalogue.lesson(proposal)?.is_some_and(|it| it.tags.iter().all(is_known));
    for other in named.iter().filter(|id| !closed.contains(id)) {
        let may_pass_on = catalogue.lesson(other)?.is_none_or(|it| it.tags.contains(&History::tag(old)));
        if !knows_all || may_pass_on || library.is_proposed(bank, other) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Any member can name a lesson as another's successor, and must not have it overruled that way.
pub(super) fn is_claimed_by_author(
    library: &Library,
    bank: &BankId,
    old: &LessonId,
    new: &LessonId,
) -> ApiResult<bool> {
    let teachings = library.catalogue.claims(bank, new)?;
    let is_by_author =
        |claim: &Record| teachings.iter().any(|it| it.author() == claim.author() && it.claim().body().is_some());
    Ok(library.catalogue.claims(bank, old)?.iter().any(|it| it.claim().successor() == Some(*new) && is_by_author(it)))
}

pub(super) fn is_by_writer(records: &[Record]) -> bool {
    let evidence = Vec::from_iter(records.iter().filter_map(evidence_in));
    !evidence.is_empty()
        && evidence.into_iter().all(|it| is_writers(it) && restored_from(it).is_none())
        && !is_copy_of_unknown_version(records)
}
