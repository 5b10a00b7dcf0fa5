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
    revision::{Parts, RevisionKey, Signed},
    rights::Authority,
};
pub use self::{
    queries::{Decided, Rollback},
    revision::{Change, Loss, Maker, Revision, RuleId},
    status::{Ending, Status},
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
    Decision(Record),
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
    /// The roster of the last update. `None` if the fold cannot be extended.
    roster: Option<Arc<Roster>>,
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
        } else if Decision::of(record).is_some() && self.decisions.insert(record.id(), record.clone()).is_none() {
            self.arrivals.push(Arrival::Decision(record.clone()));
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
        if self.revisions.remove(&key).is_some() {
            self.roster = None;
        }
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
    /// A rewrite, an edit, a removal or an approval that overrules nothing is folded in by itself. Anything else takes
    /// time linear in the number of revisions.
    pub fn update(&mut self, roster: &Arc<Roster>) -> BTreeSet<LessonId> {
        let arrivals = std::mem::take(&mut self.arrivals);
        if self.teachings.is_empty() {
            return BTreeSet::new();
        }
        let is_same_roster = self.roster.as_ref().is_some_and(|known| Arc::ptr_eq(known, roster));
        if is_same_roster && arrivals.is_empty() {
            return BTreeSet::new();
        }
        let curators = Curators::new(roster);
        let is_extended = is_same_roster && arrivals.iter().all(|arrival| self.extend(arrival, roster, &curators));
        let touched = std::mem::take(&mut self.fold.touched);
        let mut changed = self.fold.graph.ids(touched);
        if !is_extended {
            changed.extend(self.fold_again(roster, &curators));
        }
        changed
    }

    /// Returns false if the whole fold must be made again.
    fn extend(&mut self, arrival: &Arrival, roster: &Roster, curators: &Curators<'_>) -> bool {
        if let Arrival::Decision(record) = arrival {
            self.approval.add(curators, record);
        }
        let authority = Authority { roster, curators, approval: &self.approval, is_public: self.is_public };
        match arrival {
            Arrival::Revision(key) => self.fold.extend(*key, &self.revisions[key], &self.teachings, &authority),
            Arrival::Teaching(id, record) => self.fold.teach(id, record, &authority),
            Arrival::Decision(record) => match Decision::of(record) {
                Some(Decision::Accept(id)) => self.fold.approve(&id, &authority),
                _ => false,
            },
        }
    }

    /// Returns the versions that have changed.
    fn fold_again(&mut self, roster: &Arc<Roster>, curators: &Curators<'_>) -> Vec<LessonId> {
        self.approval = ApprovalPolicy::default();
        self.decisions.values().for_each(|record| self.approval.add(curators, record));
        let authority = Authority { roster, curators, approval: &self.approval, is_public: self.is_public };
        let before = std::mem::replace(&mut self.fold, Fold::of(&self.revisions, &self.teachings, &authority));
        self.roster = Some(Arc::clone(roster));
        let state = |fold: &Fold, id| {
            let version = fold.graph.get(id)?;
            Some((version.status, version.authors.len(), version.replaced_parents().count(), version.is_written()))
        };
        self.teachings.keys().filter(|id| state(&before, id) != state(&self.fold, id)).copied().collect()
    }
}
