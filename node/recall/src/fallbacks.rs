//! Gives agents exactly one version of a lesson while its replacement is held. See `docs/concepts/rules.md`.
//!
//! A replacement that its author holds is only a *proposal*, and retires nothing. Any other replacement retires the
//! earlier version at every site, but holds differ between sites and change. So each node derives overrides for its
//! catalogue: an earlier version is a *fallback* while all later ones are held, and a released proposal counts at once.
//!
//! The catalogue says which versions there are. Only the choice among them is made here, because it needs this node's
//! findings of danger and its user's approvals, which are no records.

mod plan;

use std::collections::BTreeSet;

use folklore_fixes::tags::PROPOSES_PREFIX;
use folklore_protocol::{BankId, Basis, History, Lesson, LessonId};
use folklore_store::{catalogue::VersionOverride, lesson_class::LessonMark, storage::bank::BankInfo};

use self::plan::Planner;
use super::{
    Approvals, Library,
    decisions::has_decisions,
    fallback_cache::{Cached, HeldVersion, Plan},
    proposals::Proposal,
};

#[derive(Clone, Copy)]
pub struct Fallbacks<'a> {
    library: &'a Library,
    approvals: &'a Approvals,
}

impl<'a> Fallbacks<'a> {
    pub fn new(library: &'a Library, approvals: &'a Approvals) -> Self {
        Self { library, approvals }
    }

    /// Brings the catalogue's overrides up to date. Costs one comparison unless a record or a hold is new.
    pub fn refresh(self) {
        let Library { catalogue, store, fallbacks, .. } = self.library;
        let mut cached = fallbacks.0.lock();
        let inputs = Some((catalogue.revision(), self.approvals.findings().held_count()));
        if cached.inputs == inputs {
            return;
        }
        let reads = store.watch_reads();
        self.read_findings(&mut cached);
        let may_have_proposals = || store.banks().iter().any(|bank| self.library.has_approval_switch(bank));
        if !cached.suspects.is_empty() || may_have_proposals() || catalogue.has_tagged(&[LessonMark::Rule.tag()]) {
            for bank in store.banks() {
                let plan = self.plan(&bank, &mut cached).unwrap_or_default();
                catalogue.set_overrides(&bank.id, plan.overrides.clone());
                cached.plans.insert(bank.id, plan);
            }
        }
        if reads.check().is_ok() {
            cached.inputs = inputs;
        }
    }

    /// Like [`Self::refresh`], after this node's user has given or revoked an approval. That may write no record.
    pub fn refresh_after_approval(self) {
        self.library.fallbacks.0.lock().inputs = None;
        self.refresh();
    }

    /// The writers' replacements that this node holds in a bank, the latest first.
    pub fn held_versions(self, bank: &BankId) -> Vec<HeldVersion> {
        self.refresh();
        self.library.fallbacks.0.lock().plans.get(bank).map(|plan| plan.held.clone()).unwrap_or_default()
    }

    /// The changes that wait for a curator: new lessons and versions, the latest first, and then removals.
    pub fn proposals(self, bank: &BankId) -> Vec<Proposal> {
        self.refresh();
        let Library { catalogue, fallbacks, .. } = self.library;
        let proposed = fallbacks.0.lock().plans.get(bank).map(|plan| plan.proposed.clone()).unwrap_or_default();
        let is_current = |id: &LessonId| catalogue.teaches(bank, id) && catalogue.holds(id);
        let mut found = Vec::new();
        for HeldVersion { id, earlier } in proposed.into_iter().filter(|it| is_current(&it.id)) {
            let rivals = catalogue.rivals(bank, &id).into_iter().filter(|it| !earlier.contains(it)).collect();
            let replaces = earlier.into_iter().filter(is_current).collect();
            found.push(Proposal { id, replaces, rivals, is_removal: false });
        }
        let decisions =
            self.library.bank_info(bank).filter(has_decisions).and_then(|it| self.library.decisions(&it).ok());
        let mut removals = BTreeSet::from_iter(decisions.iter().flat_map(|it| &it.changes.removals).copied());
        catalogue.rulebook(bank, |rulebook| {
            removals.extend(rulebook.versions().filter(|(_, it)| it.is_retirement_proposed).map(|(id, _)| id));
        });
        for id in removals.into_iter().filter(is_current) {
            let is_kept = catalogue.assess(bank, &id).is_some_and(|it| it.standing.endorsed_by_curator);
            if !is_kept && !self.library.is_proposed(bank, &id) {
                found.push(Proposal { id, replaces: Vec::new(), rivals: Vec::new(), is_removal: true });
            }
        }
        found
    }

    /// The lessons of all banks that wait for a curator, and the held versions that have an earlier one in their place.
    /// A search would rank them before it.
    pub fn substituted(self) -> Vec<LessonId> {
        self.refresh();
        let mut ids = Vec::new();
        for (bank, plan) in &self.library.fallbacks.0.lock().plans {
            let is_current = |old: &LessonId| self.library.catalogue.teaches(bank, old);
            ids.extend(plan.held.iter().filter(|held| held.earlier.iter().any(is_current)).map(|held| held.id));
            ids.extend(&plan.waiting);
        }
        ids
    }

    /// This node's proposals that a verdict has cleared, and that no claim has made replacements yet.
    pub fn cleared_proposals(self) -> Vec<LessonId> {
        self.refresh();
        self.library.fallbacks.0.lock().plans.values().flat_map(|plan| &plan.cleared).copied().collect()
    }

    fn plan(self, bank: &BankInfo, cached: &mut Cached) -> Option<Plan> {
        if !self.library.has_fallbacks(&bank.id) {
            return None;
        }
        self.check_new_rules(cached);
        let Self { library, approvals } = self;
        let decisions = library.decisions(bank).ok()?;
        let suspects = cached.suspects.iter().chain(decisions.verdicts.harmful.keys()).copied().collect();
        let freeze = library.freeze(&bank.id).ok()?;
        Some(Planner { library, approvals, bank: bank.id, decisions, freeze, suspects }.plan())
    }

    /// A hold is otherwise found only when a search returns the lesson, which is too late for that search.
    fn check_new_rules(self, cached: &mut Cached) {
        let catalogue = &self.library.catalogue;
        let (ids, next) = catalogue.tagged_ids_from(LessonMark::Rule.tag(), cached.rules_read);
        let banks = catalogue.banks();
        let is_replaced =
            |id| banks.iter().any(|bank| catalogue.assess(&bank.id, id).is_some_and(|it| it.basis == Basis::Replaced));
        for id in ids.iter().filter(|id| !is_replaced(id)) {
            if let Ok(Some(rule)) = catalogue.lesson(id)
                && is_replacement(&rule)
                && self.approvals.inherent_danger(&rule).is_some()
            {
                cached.suspects.insert(*id);
            }
        }
        cached.rules_read = next;
    }

    fn read_findings(self, cached: &mut Cached) {
        let findings = self.approvals.findings();
        for id in findings.held_since(cached.findings_read) {
            cached.findings_read += 1;
            if self.library.catalogue.lesson(&id).ok().flatten().is_none_or(|lesson| is_replacement(&lesson)) {
                cached.suspects.insert(id);
            }
        }
    }
}

impl Library {
    /// Turning verdicts off again does not end fallbacks, because it brings back the holds that verdicts had cleared.
    pub fn has_fallbacks(&self, bank: &BankId) -> bool {
        let Some(info) = self.bank_info(bank).filter(has_decisions) else { return false };
        self.catalogue.query_only(bank).is_none()
            && (self.catalogue.rulebook(bank, |rulebook| !rulebook.is_empty())
                || self
                    .decisions(&info)
                    .is_ok_and(|it| it.verdicts.were_switched() || it.changes.approval.was_switched()))
    }

    /// Whether a lesson is replaced in its bank, and kept only because this node holds the replacement.
    pub fn is_fallback(&self, bank: &BankId, id: &LessonId) -> bool {
        self.catalogue.override_of(bank, id) == Some(VersionOverride::Fallback)
    }
}

fn is_replacement(lesson: &Lesson) -> bool {
    lesson.tags.iter().any(|tag| History::is_tag(tag) || tag.starts_with(PROPOSES_PREFIX))
}
