//! A bank's rules as one versioned document.
//!
//! A signed [`Revision`] is a whole decision: a writer's answer, or a person's edit, removal, rollback or erasure. The
//! [`Status`] of every version is a pure function of the revisions, the roster and the approvals. So sites with equal
//! records have equal rules, and no site ever signs a record to repair a state.
//!
//! A change names the versions that it replaces, which shows what its maker knew. A writer who builds on a version that
//! a person has already decided about is overruled. Concurrent versions of two writers, or of two people, all stay
//! current until one version replaces them.

mod fold;
mod graph;
mod queries;
mod revision;
mod rights;
mod status;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use self::{
    fold::{Fold, Teachings},
    graph::{Graph, Version},
    revision::{Parts, RevisionKey, Signed},
    rights::Authority,
};
pub use self::{
    queries::{Decided, Rollback},
    revision::{Change, Loss, Maker, Revision, RuleId},
    status::{Status, VersionEnd},
};
use super::{
    approval::{ApprovalPolicy, Decision},
    lesson::LessonId,
    record::{Record, RecordId},
    roster::{Curators, Roster},
};

/// What has arrived since the last [update](Rulebook::update).
#[derive(Debug, Clone)]
enum Arrival {
    Revision(RevisionKey),
    Teaching(LessonId, Record),
    Approval(LessonId, Record),
}

/// The revisions of one bank, and their fold.
#[derive(Debug, Clone)]
pub struct Rulebook {
    is_public: bool,
    parts: Parts,
    revisions: BTreeMap<RevisionKey, Signed>,
    /// Has an entry for each version that a revision mentions.
    teachings: Teachings,
    decisions: BTreeMap<RecordId, Record>,
    arrivals: Vec<Arrival>,
    /// The roster of the last update.
    roster: Option<Arc<Roster>>,
    /// Whether a record has changed which revisions count, so that the next update must fold everything again.
    is_outdated: bool,
    approval: ApprovalPolicy,
    fold: Fold,
}

impl Rulebook {
    /// The rulebook of a bank without records.
    pub fn new(is_public: bool) -> Self {
        Self {
            is_public,
            parts: Parts::default(),
            revisions: BTreeMap::new(),
            teachings: Teachings::new(),
            decisions: BTreeMap::new(),
            arrivals: Vec::new(),
            roster: None,
            is_outdated: false,
            approval: ApprovalPolicy::default(),
            fold: Fold::default(),
        }
    }

    /// Takes any record of the bank, in any order and any number of times. It has an effect at the next update.
    ///
    /// Returns the versions that no earlier revision has mentioned. Their teachings were ignored until now, so the
    /// caller must add those again.
    #[must_use]
    pub fn add(&mut self, record: &Record) -> Vec<LessonId> {
        if let Some(id) = record.claim().lesson_id() {
            self.add_teaching(id, record);
        } else if let Some(key) = self.parts.add(record) {
            return self.add_revision(key);
        } else if let Some(decision) = Decision::of(record)
            && self.decisions.insert(record.id(), record.clone()).is_none()
        {
            match decision {
                Decision::Accept(id) => self.arrivals.push(Arrival::Approval(id, record.clone())),
                Decision::Switch(..) | Decision::Undo(_) => self.is_outdated = true,
            }
        }
        Vec::new()
    }

    fn add_teaching(&mut self, id: LessonId, record: &Record) {
        if record.claim().body().is_some()
            && let Some(teachings) = self.teachings.get_mut(&id)
            && teachings.insert(record.id(), record.clone()).is_none()
        {
            self.arrivals.push(Arrival::Teaching(id, record.clone()));
        }
    }

    fn add_revision(&mut self, key: RevisionKey) -> Vec<LessonId> {
        self.is_outdated |= self.revisions.remove(&key).is_some();
        let Some(signed) = self.parts.assemble(&key) else { return Vec::new() };
        let mut mentioned = Vec::new();
        for id in signed.revision.versions() {
            self.teachings.entry(id).or_insert_with(|| {
                mentioned.push(id);
                BTreeMap::new()
            });
        }
        self.revisions.insert(key, signed);
        self.arrivals.push(Arrival::Revision(key));
        mentioned
    }

    /// Folds what has been added, under the bank's present roster. Returns the versions that may have changed.
    ///
    /// A rewrite, an edit, a removal or an approval that overrules nothing is folded in by itself, and any other
    /// revision with the history of its rules. A new roster, an approval switch or an undo folds everything again.
    pub fn update(&mut self, roster: &Arc<Roster>) -> BTreeSet<LessonId> {
        let arrivals = std::mem::take(&mut self.arrivals);
        if self.teachings.is_empty() {
            return BTreeSet::new();
        }
        let is_extensible = !self.is_outdated && self.roster.as_ref().is_some_and(|known| Arc::ptr_eq(known, roster));
        if is_extensible && arrivals.is_empty() {
            return BTreeSet::new();
        }
        let curators = Curators::new(roster);
        if !is_extensible {
            return self.fold_again(roster, &curators);
        }
        for arrival in &arrivals {
            if let Arrival::Approval(_, record) = arrival {
                self.approval.add(&curators, record);
            }
        }
        let authority = Authority { roster, curators: &curators, approval: &self.approval, is_public: self.is_public };
        for arrival in arrivals {
            match arrival {
                Arrival::Revision(key) => {
                    self.fold.add_revision(key, &self.revisions[&key], &self.teachings, &authority)
                }
                Arrival::Teaching(id, record) => self.fold.add_teaching(&id, &record, &authority),
                Arrival::Approval(id, _) => self.fold.add_approval(&id, &authority),
            }
        }
        self.fold.settle(&authority)
    }

    /// Returns the versions that have changed.
    fn fold_again(&mut self, roster: &Arc<Roster>, curators: &Curators<'_>) -> BTreeSet<LessonId> {
        self.approval = ApprovalPolicy::default();
        self.decisions.values().for_each(|record| self.approval.add(curators, record));
        let authority = Authority { roster, curators, approval: &self.approval, is_public: self.is_public };
        let before = std::mem::replace(&mut self.fold, Fold::of(&self.revisions, &self.teachings, &authority));
        self.roster = Some(Arc::clone(roster));
        self.is_outdated = false;
        // All that the assessment of a lesson reads.
        let state = |graph: &Graph, version: &Version| {
            let requesters = BTreeSet::from_iter(version.requests.iter().map(|request| request.rights.member));
            (version.status, version.writers(), graph.ids(version.replaced_parents()), requesters)
        };
        let has_changed = |id: &&LessonId| match (before.graph.get(id), self.fold.graph.get(id)) {
            (Some(old), Some(new)) => state(&before.graph, old) != state(&self.fold.graph, new),
            (old, new) => old.is_some() || new.is_some(),
        };
        self.teachings.keys().filter(has_changed).copied().collect()
    }
}
