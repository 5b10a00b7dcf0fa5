//! The graph of a bank's versions, with what each revision asks for them.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    revision::{Change, Loss, Maker, RevisionKey, RuleId},
    rights::Rights,
    status::{Status, VersionEnd},
};
use crate::model::{identity::AuthorId, lesson::LessonId};

/// A position in [`Graph::versions`]. It depends on the order of arrival, and never leaves the rulebook.
pub(super) type Index = usize;

/// Where a version's text comes from. The greatest of a member's claims counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    /// The member has taught the lesson without a revision, so nothing is known about it.
    Taught,
    Writer,
    /// It has its parent's text.
    Copy,
    Person,
}

/// One member's authorship of a version. Members who arrive at the same text apart are all its authors.
#[derive(Debug, Clone)]
pub(super) struct Author {
    pub member: AuthorId,
    pub origin: Origin,
    pub parents: Vec<Index>,
    pub follows: Vec<Index>,
    pub may_replace: bool,
    pub needs_approval: bool,
    /// Of its latest teaching, which takes back the member's earlier requests.
    pub rank: (usize, u64),
}

/// What a request to end a version asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Demand {
    End(VersionEnd),
    Lose(Loss),
    Erase,
    /// It concerns a whole stretch of history, so the fold reads it from its revision.
    Undo,
}

#[derive(Debug, Clone)]
pub(super) struct Request {
    pub demand: Demand,
    pub rights: Rights,
    pub revision: RevisionKey,
}

#[derive(Debug, Clone)]
pub(super) struct Version {
    pub id: LessonId,
    /// The least that any author names.
    pub rule: Option<RuleId>,
    pub authors: Vec<Author>,
    pub children: Vec<Index>,
    pub followers: Vec<Index>,
    pub requests: Vec<Request>,
    /// The people's revisions that change it or have seen it, by their position in the fold.
    pub decisions: Vec<usize>,
    pub status: Status,
    /// A person has decided with this version before them, so it is not concurrent with people's decisions.
    pub is_seen: bool,
    /// A rollback has ended it. Unlike [`Self::is_seen`], this says nothing about its ancestors.
    pub is_undone: bool,
    /// The revision behind `status.ending`, unless that is a rollback.
    pub ended_by: Option<RevisionKey>,
}

impl Version {
    pub fn is_written(&self) -> bool {
        self.rule.is_some()
    }

    pub fn writers(&self) -> BTreeSet<AuthorId> {
        self.authors.iter().filter(|author| author.origin != Origin::Taught).map(|author| author.member).collect()
    }

    /// Forgets what the fold has worked out. Returns the status that it had.
    pub fn reset(&mut self) -> Status {
        self.is_seen = false;
        self.is_undone = false;
        self.ended_by = None;
        std::mem::take(&mut self.status)
    }

    pub fn parents(&self) -> impl Iterator<Item = Index> {
        self.authors.iter().flat_map(|author| &author.parents).copied()
    }

    /// Its parents, and the versions that it follows.
    pub fn sources(&self) -> impl Iterator<Item = Index> {
        self.authors.iter().flat_map(|author| author.parents.iter().chain(&author.follows)).copied()
    }

    /// The parents that it takes the place of. A decision passes only to these, because any member can name others.
    pub fn replaced_parents(&self) -> impl Iterator<Item = Index> {
        self.authors.iter().filter(|author| author.may_replace).flat_map(|author| &author.parents).copied()
    }

    /// The requests that their own authors have not taken back.
    pub fn open_requests(&self) -> impl Iterator<Item = &Request> + Clone {
        self.requests.iter().filter(|request| !self.is_taught_since(&request.rights))
    }

    /// Whether a revision's author has taught the version again after it.
    pub fn is_taught_since(&self, rights: &Rights) -> bool {
        self.authors.iter().any(|author| author.member == rights.member && author.rank > rights.rank)
    }

    /// Returns a member's authorship, which is at least a teaching.
    pub fn author_mut(&mut self, member: AuthorId) -> &mut Author {
        let position = self.authors.iter().position(|author| author.member == member).unwrap_or_else(|| {
            let (parents, follows) = Default::default();
            self.authors.push(Author {
                member,
                origin: Origin::Taught,
                parents,
                follows,
                may_replace: false,
                needs_approval: false,
                rank: (0, 0),
            });
            self.authors.len() - 1
        });
        &mut self.authors[position]
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct Graph {
    pub versions: Vec<Version>,
    indexes: BTreeMap<LessonId, Index>,
}

impl Graph {
    pub fn index(&self, id: &LessonId) -> Option<Index> {
        self.indexes.get(id).copied()
    }

    pub fn get(&self, id: &LessonId) -> Option<&Version> {
        self.index(id).map(|index| &self.versions[index])
    }

    /// Ascending by id.
    pub fn iter(&self) -> impl Iterator<Item = &Version> {
        self.indexes.values().map(|index| &self.versions[*index])
    }

    pub fn ids(&self, indexes: impl IntoIterator<Item = Index>) -> BTreeSet<LessonId> {
        indexes.into_iter().map(|index| self.versions[index].id).collect()
    }

    pub fn intern(&mut self, id: LessonId) -> Index {
        *self.indexes.entry(id).or_insert_with(|| {
            self.versions.push(Version {
                id,
                rule: None,
                authors: Vec::new(),
                children: Vec::new(),
                followers: Vec::new(),
                requests: Vec::new(),
                decisions: Vec::new(),
                status: Status::default(),
                is_seen: false,
                is_undone: false,
                ended_by: None,
            });
            self.versions.len() - 1
        })
    }

    /// Adds a change's edges or its request. It decides nothing.
    pub fn add(&mut self, change: &Change, maker: Maker, rights: Rights, revision: RevisionKey) {
        let index = self.intern(change.version());
        let demand = match (change, maker) {
            (Change::Write { rule, .. }, Maker::Person) => return self.write(change, *rule, Origin::Person, rights),
            (Change::Restore { rule, .. }, Maker::Person) => return self.write(change, *rule, Origin::Copy, rights),
            (Change::Write { rule, .. } | Change::Restore { rule, .. }, Maker::Writer) => {
                return self.write(change, *rule, Origin::Writer, rights);
            }
            (Change::Undo { .. }, _) => Demand::Undo,
            (Change::Remove { .. }, Maker::Writer) => Demand::End(VersionEnd::Retired),
            (Change::Remove { .. }, Maker::Person) => Demand::End(VersionEnd::Removed),
            (Change::Reject { .. }, _) => Demand::End(VersionEnd::Rejected),
            (Change::Lose { loss, .. }, _) => Demand::Lose(*loss),
            (Change::Erase { .. }, _) => Demand::Erase,
        };
        self.versions[index].requests.push(Request { demand, rights, revision });
    }

    fn write(&mut self, change: &Change, rule: RuleId, origin: Origin, rights: Rights) {
        let index = self.intern(change.version());
        let parents = Vec::from_iter(change.parents().iter().map(|id| self.intern(*id)));
        let follows = Vec::from_iter(change.follows().iter().map(|id| self.intern(*id)));
        parents.iter().for_each(|parent| self.versions[*parent].children.push(index));
        follows.iter().for_each(|lost| self.versions[*lost].followers.push(index));
        let version = &mut self.versions[index];
        version.rule = Some(version.rule.map_or(rule, |known| known.min(rule)));
        let author = version.author_mut(rights.member);
        author.origin = author.origin.max(origin);
        author.parents.extend(parents);
        author.follows.extend(follows);
        author.may_replace |= rights.may_replace;
        author.needs_approval |= rights.needs_approval;
    }

    /// `starts`, and all versions that `next` leads to from them.
    pub fn reach<'a, Next: IntoIterator<Item = Index>>(
        &'a self,
        starts: impl IntoIterator<Item = Index>,
        next: impl Fn(&'a Version) -> Next,
    ) -> Vec<Index> {
        Walk::new(self).visit(starts, next)
    }
}

/// A traversal that visits each version at most once.
pub(super) struct Walk<'a> {
    graph: &'a Graph,
    is_visited: Vec<bool>,
}

impl<'a> Walk<'a> {
    pub fn new(graph: &'a Graph) -> Self {
        Self { graph, is_visited: vec![false; graph.versions.len()] }
    }

    /// Like [`Graph::reach`], but stops at the versions that an earlier call has returned.
    pub fn visit<Next: IntoIterator<Item = Index>>(
        &mut self,
        starts: impl IntoIterator<Item = Index>,
        next: impl Fn(&'a Version) -> Next,
    ) -> Vec<Index> {
        let mut found = Vec::new();
        let mut pending = Vec::from_iter(starts);
        while let Some(index) = pending.pop() {
            if !std::mem::replace(&mut self.is_visited[index], true) {
                found.push(index);
                next(&self.graph.versions[index]).into_iter().for_each(|index| pending.push(index));
            }
        }
        found
    }
}
