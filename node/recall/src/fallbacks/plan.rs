//! Works out which versions a node uses in one bank, from the bank's records and the node's holds.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_privacy::is_automatic;
use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_store::catalogue::VersionOverride;

use crate::{
    Approvals, Library,
    decisions::Decisions,
    fallback_cache::{HeldVersion, Plan},
    proposals::Freeze,
    results::may_be_persons_word,
};

/// Whether a version lets an earlier one take its place, from least to most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Hold {
    /// It is harmless, cleared for all sites, or a person's word.
    None,
    /// This node has released it, but another may hold it.
    Elsewhere,
    Here,
}

pub(super) struct Planner<'a> {
    pub library: &'a Library,
    pub approvals: &'a Approvals,
    pub bank: BankId,
    pub decisions: Arc<Decisions>,
    pub freeze: Option<Freeze>,
    /// The replacements that are held, or were.
    pub suspects: BTreeSet<LessonId>,
}

impl Planner<'_> {
    pub fn plan(&self) -> Plan {
        let catalogue = &self.library.catalogue;
        let is_current = |id: &LessonId| catalogue.is_current_by_records(&self.bank, id);
        let current = Vec::from_iter(self.suspects.iter().copied().filter(is_current));
        let mut plan = Plan::default();
        for id in &current {
            let hold = self.hold_for_danger(id);
            if hold != Hold::None {
                let earlier = self.add_fallbacks(id, &mut plan);
                if hold == Hold::Here {
                    plan.held.push(HeldVersion { id: *id, earlier });
                }
            }
        }
        self.add_proposals(&mut plan);
        for held in plan.held.iter_mut().chain(&mut plan.proposed).filter(|it| self.suspects.contains(&it.id)) {
            let proposed = self.displaced_by(&held.id, &plan.overrides);
            held.earlier.extend(proposed.iter().filter(|old| self.hold(old) != Hold::Here));
        }
        for id in &current {
            self.apply_if_released(id, &mut plan);
        }
        plan.held.sort_by_cached_key(|held| Reverse(catalogue.position(&held.id)));
        plan
    }

    /// Withdrawn proposals count too, because a claim that names one as a successor outlasts it.
    fn add_proposals(&self, plan: &mut Plan) {
        let Some(freeze) = &self.freeze else { return };
        let catalogue = &self.library.catalogue;
        let mut taught = Vec::from_iter(freeze.since.taught.iter().copied());
        taught.sort_by_cached_key(|id| Reverse(catalogue.position(id)));
        let mut replaced = BTreeSet::new();
        for id in &taught {
            if !replaced.contains(id) {
                replaced.extend(catalogue.earlier_versions(&self.bank, id));
            }
        }
        for id in taught.into_iter().filter(|id| freeze.is_proposed(id) && !replaced.contains(id)) {
            let earlier = self.add_fallbacks(&id, plan);
            if catalogue.is_current_by_records(&self.bank, &id) {
                plan.overrides.insert(id, VersionOverride::Pending);
                plan.waiting.push(id);
            }
            plan.proposed.push(HeldVersion { id, earlier });
        }
    }

    /// Returns the fallbacks of a version that some site holds.
    fn add_fallbacks(&self, id: &LessonId, plan: &mut Plan) -> BTreeSet<LessonId> {
        let catalogue = &self.library.catalogue;
        let mut earlier = BTreeSet::new();
        // No version before a harmless one can be needed, so a long history is not examined.
        let mut outdated = BTreeSet::new();
        for old in catalogue.earlier_versions(&self.bank, id) {
            if outdated.contains(&old) || self.is_proposed(&old) {
                continue;
            }
            match catalogue.later_versions(&self.bank, &old).iter().map(|later| self.hold(later)).min() {
                Some(Hold::Here) if self.hold(&old) != Hold::Here => {
                    plan.overrides.insert(old, VersionOverride::Fallback);
                    plan.overrides.insert(*id, VersionOverride::Pending);
                    earlier.insert(old);
                }
                Some(Hold::Here | Hold::Elsewhere) => {
                    plan.overrides.insert(old, VersionOverride::Shared);
                }
                Some(Hold::None) | None => outdated.extend(catalogue.earlier_versions(&self.bank, &old)),
            }
        }
        // A fallback that is a released proposal takes the place of those that it names.
        let proposed = earlier.iter().flat_map(|fallback| catalogue.unclaimed_proposals(&self.bank, fallback));
        plan.overrides.extend(proposed.map(|old| (old, VersionOverride::Replaced)));
        earlier
    }

    /// Lets a proposal that agents can be given take the place of the lessons that it names.
    fn apply_if_released(&self, id: &LessonId, plan: &mut Plan) {
        let catalogue = &self.library.catalogue;
        let Some(lesson) = self.lesson(id).filter(|lesson| self.approvals.holds_for_danger(lesson).is_none()) else {
            return;
        };
        let Some(assessment) = catalogue.assess_as_recorded(&self.bank, id) else { return };
        let unclaimed = self.displaced_by(id, &plan.overrides);
        if unclaimed.is_empty() || !assessment.injectable(false) {
            return;
        }
        if !self.is_proposed(id) {
            plan.overrides.extend(unclaimed.into_iter().map(|old| (old, VersionOverride::Replaced)));
        }
        if assessment.standing.authors.contains(&self.library.me) && self.approvals.is_cleared(&lesson) {
            plan.cleared.push(*id);
        }
    }

    /// The lessons that a proposal has yet to replace, with their fallbacks.
    fn displaced_by(&self, id: &LessonId, overrides: &BTreeMap<LessonId, VersionOverride>) -> Vec<LessonId> {
        let proposed = self.library.catalogue.unclaimed_proposals(&self.bank, id);
        let earlier = proposed.iter().flat_map(|old| self.library.catalogue.earlier_versions(&self.bank, old));
        let fallbacks = earlier.filter(|old| overrides.get(old) == Some(&VersionOverride::Fallback));
        fallbacks.chain(proposed.iter().copied()).collect()
    }

    fn is_proposed(&self, id: &LessonId) -> bool {
        self.freeze.as_ref().is_some_and(|freeze| freeze.is_proposed(id))
    }

    fn hold(&self, id: &LessonId) -> Hold {
        if self.is_proposed(id) { Hold::Here } else { self.hold_for_danger(id) }
    }

    fn hold_for_danger(&self, id: &LessonId) -> Hold {
        let Some(assessment) = self.library.catalogue.assess_as_recorded(&self.bank, id) else { return Hold::None };
        let standing = &assessment.standing;
        let Some(lesson) = self.lesson(id) else {
            // A member rejects another's replacement by erasing its text here. That does not end the hold.
            let was_released = self.approvals.has_approved(id) || self.decisions.verdicts.clear(id);
            let was_held = self.suspects.contains(id) && !was_released;
            return if was_held && standing.evidence.iter().all(is_automatic) { Hold::Here } else { Hold::None };
        };
        if may_be_persons_word(&lesson, standing) || self.approvals.inherent_danger(&lesson).is_none() {
            Hold::None
        } else if self.approvals.holds_for_danger(&lesson).is_some() {
            Hold::Here
        } else if self.approvals.is_cleared(&lesson) {
            Hold::None
        } else {
            Hold::Elsewhere
        }
    }

    fn lesson(&self, id: &LessonId) -> Option<Lesson> {
        self.library.catalogue.lesson(id).ok()?
    }
}
