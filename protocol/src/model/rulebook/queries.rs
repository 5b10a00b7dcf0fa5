//! Reads a rulebook as of its last update.

use std::{cmp::Reverse, collections::BTreeSet};

use super::{
    Rulebook,
    fold::Partition,
    graph::{Demand, Index, Origin, Version},
    revision::{Change, Loss, RuleId, Signed},
    rights::Authority,
    status::Status,
};
use crate::model::{identity::AuthorId, lesson::LessonId, record::Record, roster::Curators};

/// The revision that has ended a version.
#[derive(Debug, Clone)]
pub struct Decided {
    /// Has its author and its time.
    pub record: Record,
    /// The body with its reason.
    pub reason: Option<LessonId>,
}

/// A person's going back.
#[derive(Debug, Clone)]
pub struct Rollback {
    /// Has its author and its time.
    pub record: Record,
    /// The versions that it has gone back to.
    pub originals: BTreeSet<LessonId>,
    /// The versions before and beside it that stay: the originals, the other parts of merges, and their ancestors.
    pub kept: BTreeSet<LessonId>,
    /// The versions that it has ended, and the concurrent ones that it overrules.
    pub undone: BTreeSet<LessonId>,
}

impl Rulebook {
    /// Whether no revision has arrived.
    pub fn is_empty(&self) -> bool {
        self.revisions.is_empty()
    }

    /// The number of whole revisions that have arrived, whether or not they count.
    pub fn len(&self) -> usize {
        self.revisions.len()
    }

    /// `None` for a lesson that no revision mentions.
    pub fn status(&self, id: &LessonId) -> Option<Status> {
        self.fold.graph.get(id).map(|version| version.status)
    }

    /// Every version, ascending.
    pub fn versions(&self) -> impl Iterator<Item = (LessonId, Status)> {
        self.fold.graph.iter().map(|version| (version.id, version.status))
    }

    /// Whether a revision has written a lesson. One that is only mentioned was taught without a revision.
    pub fn has_written(&self, id: &LessonId) -> bool {
        self.fold.graph.get(id).is_some_and(Version::is_written)
    }

    /// The rule that a version belongs to. A merge continues its first parent's.
    pub fn rule(&self, id: &LessonId) -> Option<RuleId> {
        self.fold.graph.get(id)?.rule
    }

    /// The current keys of the members whose revisions have written a version.
    pub fn writers(&self, id: &LessonId) -> BTreeSet<AuthorId> {
        self.fold.graph.get(id).map(Version::writers).unwrap_or_default()
    }

    /// Whether a person has written a version's text.
    pub fn is_persons(&self, id: &LessonId) -> bool {
        self.fold.graph.get(id).is_some_and(|it| it.authors.iter().any(|author| author.origin == Origin::Person))
    }

    /// The versions that a version was made from, whatever has become of it.
    pub fn parents(&self, id: &LessonId) -> BTreeSet<LessonId> {
        self.related(id, |version| version.parents().collect())
    }

    /// The versions that were made from a version, whatever has become of them.
    pub fn children(&self, id: &LessonId) -> BTreeSet<LessonId> {
        self.related(id, |version| version.children.clone())
    }

    /// The parents whose place a version takes now.
    pub fn replaced_by(&self, id: &LessonId) -> BTreeSet<LessonId> {
        self.related(id, |it| if it.status.is_dead_end() { Vec::new() } else { it.replaced_parents().collect() })
    }

    fn related(&self, id: &LessonId, indexes: impl Fn(&Version) -> Vec<Index>) -> BTreeSet<LessonId> {
        let graph = &self.fold.graph;
        graph.ids(graph.get(id).map(indexes).unwrap_or_default())
    }

    /// `ids`, and the later versions that a loss of them would take along: all that writers have built on them, and
    /// their restored copies.
    pub fn with_derived(&self, ids: &BTreeSet<LessonId>) -> BTreeSet<LessonId> {
        let graph = &self.fold.graph;
        let is_derived = |child: &Index| {
            graph.versions[*child].authors.iter().all(|author| matches!(author.origin, Origin::Writer | Origin::Copy))
        };
        let starts = ids.iter().filter_map(|id| graph.index(id));
        let derived = graph.reach(starts, |version| version.children.iter().copied().filter(is_derived));
        ids | &graph.ids(derived)
    }

    /// What a version follows if its runs have supported `ids`: the void ones, and what those were built on, as far as
    /// no person has decided about them yet. The nearest come first.
    pub fn to_follow(&self, ids: impl IntoIterator<Item = LessonId>) -> Vec<LessonId> {
        let graph = &self.fold.graph;
        let void = ids.into_iter().filter_map(|id| graph.index(&id)).filter(|it| graph.versions[*it].status.is_void());
        let bases = graph.reach(void, |it| it.parents().filter(|_| it.status.is_void()));
        let versions = bases.into_iter().map(|index| &graph.versions[index]);
        versions.filter(|it| !it.status.refuses_followers()).map(|it| it.id).collect()
    }

    /// The versions in force that were learned again from the runs of `ids`, or from those of their descendants.
    pub fn followers(&self, ids: &BTreeSet<LessonId>) -> BTreeSet<LessonId> {
        let graph = &self.fold.graph;
        let family = graph.reach(ids.iter().filter_map(|id| graph.index(id)), |it| it.children.iter().copied());
        let followers = family.into_iter().flat_map(|index| &graph.versions[index].followers).copied();
        graph.ids(followers.filter(|index| !graph.versions[*index].status.is_void()))
    }

    /// The records that show a node without the bank's history why a version, or one of its children, is void. The
    /// newest come first. There are none if no such version is void.
    pub fn proof_of_void(&self, id: &LessonId) -> Vec<Record> {
        let graph = &self.fold.graph;
        let Some(index) = graph.index(id) else { return Vec::new() };
        let is_void = |index: &Index| graph.versions[*index].status.is_void();
        let void = Vec::from_iter(graph.versions[index].children.iter().copied().chain([index]).filter(is_void));
        if void.is_empty() {
            return Vec::new();
        }
        // A version is void because of its sources, or because of a decision about one of their descendants.
        let causes = graph.reach(void, |it| it.sources().filter(|_| it.status.is_void()));
        let concerned = graph.ids(graph.reach(causes, |it| it.children.iter().copied()));
        let is_concerned = |it: &Signed| it.revision.changes.iter().any(|change| concerned.contains(&change.version()));
        let mut revisions = Vec::from_iter(self.revisions.iter().filter(|(_, signed)| is_concerned(signed)));
        revisions.sort_by_key(|(_, signed)| Reverse(signed.record.fields().at_ms));
        revisions.into_iter().flat_map(|(key, _)| self.parts.records(key)).cloned().collect()
    }

    /// The revision that has removed, rejected or retired a version.
    pub fn decision(&self, id: &LessonId) -> Option<Decided> {
        let Signed { revision, record } = self.revisions.get(&self.fold.graph.get(id)?.ended_by?)?;
        Some(Decided { record: record.clone(), reason: revision.reason })
    }

    /// Whether a member has signed any request to end a version, in force or not.
    pub fn has_requested_end(&self, id: &LessonId, member: &AuthorId) -> bool {
        self.fold.graph.get(id).is_some_and(|it| it.requests.iter().any(|request| request.rights.member == *member))
    }

    /// Whether a member has taken back a version for one of its runs, and has not asked for its erasure as such.
    pub fn has_only_lost(&self, id: &LessonId, member: &AuthorId) -> bool {
        let requests = self.fold.graph.get(id).into_iter().flat_map(|version| &version.requests);
        let own = Vec::from_iter(requests.filter(|it| it.rights.member == *member).map(|it| it.demand));
        own.contains(&Demand::Lose(Loss::Erased)) && !own.contains(&Demand::Erase)
    }

    /// The rollbacks that count.
    pub fn rollbacks(&self) -> Vec<Rollback> {
        let Some(roster) = &self.roster else { return Vec::new() };
        let curators = Curators::new(roster);
        let authority = Authority { roster, curators: &curators, approval: &self.approval, is_public: self.is_public };
        let goes_back = |change: &Change| matches!(change, Change::Restore { .. } | Change::Undo { .. });
        let candidates = self.revisions.values().filter(|signed| signed.revision.changes.iter().any(goes_back));
        let rollback = |signed: &Signed| {
            Some(self.rollback(signed, self.fold.partition(&signed.revision, authority.rights(signed)?)?))
        };
        candidates.filter_map(rollback).collect()
    }

    fn rollback(&self, Signed { revision, record }: &Signed, Partition { kept, undone }: Partition) -> Rollback {
        let graph = &self.fold.graph;
        let is_overruled = |index: &Index| graph.versions[*index].status.is_overruled;
        let overruled_children = |it: &Version| Vec::from_iter(it.children.iter().copied().filter(is_overruled));
        let branches = kept.iter().chain(&undone).flat_map(|index| overruled_children(&graph.versions[*index]));
        let undone = [graph.reach(branches, overruled_children), undone.clone()].concat();
        let ancestry = graph.ids(graph.reach(undone.iter().copied(), Version::replaced_parents));
        let undone = graph.ids(undone);
        let originals = revision.changes.iter().filter(|it| matches!(it, Change::Restore { .. }));
        Rollback {
            record: record.clone(),
            originals: originals.flat_map(Change::parents).copied().collect(),
            kept: &(&ancestry - &undone) | &graph.ids(kept),
            undone,
        }
    }
}
