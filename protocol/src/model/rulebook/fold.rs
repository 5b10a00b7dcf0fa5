//! Works out each version's status from the revisions, in five passes that each read only the earlier ones' results.
//!
//! 1. **End**: a request ends a version if a curator has made it, or else all of the version's authors.
//! 2. **Lose**: a loss passes to what writers have built on the version, and an erasure to its copies.
//! 3. **Close**: a person's decision closes the versions before it, and marks those that the person had seen.
//! 4. **Overrule**: a writer's version on a closed one is concurrent with that decision, unless it is marked as seen.
//!    An undone version on one that is not closed is abandoned.
//! 5. **Replace**: every version that is no dead end replaces its ancestors.
//!
//! Each pass only adds to a set until nothing changes, so neither the order of revisions nor a cycle matters. A
//! version depends only on its *family*, the versions that edges connect it with, so a change folds only that again.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use super::{
    graph::{Author, Demand, Graph, Index, Origin, Request, Version, Walk},
    revision::{Change, Loss, Maker, Revision, RevisionKey, Signed},
    rights::{Authority, Rights},
    status::VersionEnd,
};
use crate::model::{
    lesson::LessonId,
    record::{Record, RecordId},
};

/// The records that teach each version.
pub(super) type Teachings = BTreeMap<LessonId, BTreeMap<RecordId, Record>>;

#[derive(Debug, Clone, Default)]
pub(super) struct Fold {
    pub graph: Graph,
    /// The revisions of people.
    decisions: Vec<Arc<(Revision, Rights)>>,
    /// The versions whose families must go through the passes again.
    unsettled: Vec<Index>,
    /// The versions that may have changed since the last [`Self::settle`].
    touched: Vec<Index>,
    /// Whether a shortcut has marked a version in a way that may change what is void.
    is_disturbed: bool,
}

/// The two sides of a rollback.
pub(super) struct Partition {
    pub kept: Vec<Index>,
    pub undone: Vec<Index>,
}

impl Fold {
    pub fn of(revisions: &BTreeMap<RevisionKey, Signed>, teachings: &Teachings, authority: &Authority<'_>) -> Self {
        let mut fold = Self::default();
        for (key, signed) in revisions {
            if let Some(rights) = authority.rights(signed) {
                fold.insert(*key, &signed.revision, rights, teachings, authority);
            }
        }
        fold.run_passes(&Vec::from_iter(0..fold.graph.versions.len()), authority);
        fold.touched.clear();
        fold
    }

    /// A revision that makes no version void takes a shortcut, whose cost does not grow with its rule's history.
    pub fn add_revision(
        &mut self,
        key: RevisionKey,
        signed: &Signed,
        teachings: &Teachings,
        authority: &Authority<'_>,
    ) {
        let Some(rights) = authority.rights(signed) else { return };
        let revision = &signed.revision;
        self.is_disturbed = !revision.changes.iter().all(|change| self.is_plain(change));
        let new = self.insert(key, revision, rights, teachings, authority);
        let changed = Vec::from_iter(revision.changes.iter().map(|change| self.graph.intern(change.version())));
        if !self.is_disturbed {
            changed.iter().for_each(|index| self.end(*index, authority));
            self.is_disturbed |= changed.iter().any(|index| self.graph.versions[*index].status.is_void());
            self.decide(revision, rights, authority);
            new.clone().for_each(|index| self.see_if_approved(index, authority));
            changed.iter().for_each(|index| self.replace_ancestors(*index));
        }
        if self.is_disturbed {
            self.unsettled.extend(revision.versions().filter_map(|id| self.graph.index(&id)));
        }
        self.touched.extend(new.chain(changed));
    }

    pub fn add_teaching(&mut self, id: &LessonId, record: &Record, authority: &Authority<'_>) {
        let Some((index, (member, rank))) = self.graph.index(id).zip(authority.member(record)) else { return };
        let version = &mut self.graph.versions[index];
        let is_new_author = version.authors.iter().all(|author| author.member != member);
        if is_new_author || !version.requests.is_empty() || version.is_undone {
            self.unsettled.push(index);
        }
        let author = version.author_mut(member);
        author.rank = author.rank.max(rank);
    }

    /// `authority` has the approval already.
    pub fn add_approval(&mut self, id: &LessonId, authority: &Authority<'_>) {
        let Some(index) = self.graph.index(id) else { return };
        // A person's proposal begins to overrule writers, and its removal to end the rule.
        self.is_disturbed = !self.graph.versions[index].decisions.is_empty();
        self.see_if_approved(index, authority);
        if self.is_disturbed {
            self.unsettled.push(index);
        }
    }

    /// Completes what has been added. Returns the versions that may have changed.
    pub fn settle(&mut self, authority: &Authority<'_>) -> BTreeSet<LessonId> {
        let mut touched = std::mem::take(&mut self.touched);
        if !self.unsettled.is_empty() {
            let unsettled = std::mem::take(&mut self.unsettled);
            let family = self.family(unsettled);
            let before = Vec::from_iter(family.iter().map(|index| self.graph.versions[*index].reset()));
            self.run_passes(&family, authority);
            self.touched.clear();
            let changed =
                family.into_iter().zip(before).filter(|(it, status)| self.graph.versions[*it].status != *status);
            touched.extend(changed.map(|(index, _)| index));
        }
        self.graph.ids(touched)
    }

    /// `starts`, and all versions whose status may depend on theirs.
    fn family(&self, starts: Vec<Index>) -> Vec<Index> {
        self.graph.reach(starts, |version| {
            let seen = version.decisions.iter().flat_map(|decision| &self.decisions[*decision].0.seen);
            let relatives = version.sources().chain(version.children.iter().chain(&version.followers).copied());
            relatives.chain(seen.filter_map(|id| self.graph.index(id)))
        })
    }

    /// `family` has no results yet. Where a decision also names other versions, it repeats what it has done to those.
    fn run_passes(&mut self, family: &[Index], authority: &Authority<'_>) {
        family.iter().for_each(|index| self.end(*index, authority));
        self.spread(family, Self::lose);
        let decisions = family.iter().flat_map(|index| &self.graph.versions[*index].decisions).copied();
        for decision in BTreeSet::from_iter(decisions) {
            let (revision, rights) = &*Arc::clone(&self.decisions[decision]);
            self.decide(revision, *rights, authority);
        }
        family.iter().for_each(|index| self.see_if_approved(*index, authority));
        self.spread(family, Self::overrule);
        self.spread(family, Self::abandon);
        family.iter().for_each(|index| self.replace_ancestors(*index));
    }

    /// Whether a change writes an unknown version or is the first to end one, and touches nothing void or closed.
    fn is_plain(&self, change: &Change) -> bool {
        let is_open = |id| self.graph.get(id).is_none_or(|it| !it.status.is_void() && !it.status.refuses_writers());
        match change {
            Change::Write { version, parents, follows, .. } => {
                self.graph.index(version).is_none() && parents.iter().all(is_open) && follows.is_empty()
            }
            Change::Remove { version } => {
                is_open(version) && self.graph.get(version).is_none_or(|it| it.requests.is_empty())
            }
            _ => false,
        }
    }

    /// Adds a revision to the graph, and decides nothing. Returns the versions that are new there.
    fn insert(
        &mut self,
        key: RevisionKey,
        revision: &Revision,
        rights: Rights,
        teachings: &Teachings,
        authority: &Authority<'_>,
    ) -> Range<Index> {
        let first_new = self.graph.versions.len();
        revision.changes.iter().for_each(|change| self.graph.add(change, revision.maker, rights, key));
        if revision.maker == Maker::Person {
            for id in revision.changes.iter().map(Change::version).chain(revision.seen.iter().copied()) {
                let index = self.graph.intern(id);
                self.graph.versions[index].decisions.push(self.decisions.len());
            }
            self.decisions.push(Arc::new((revision.clone(), rights)));
        }
        self.add_teachers(first_new, teachings, authority);
        first_new..self.graph.versions.len()
    }

    /// Without this, a member could claim to have written another's lesson, and then take it back.
    fn add_teachers(&mut self, first: Index, teachings: &Teachings, authority: &Authority<'_>) {
        for version in &mut self.graph.versions[first..] {
            let records = teachings.get(&version.id).into_iter().flat_map(BTreeMap::values);
            for (member, rank) in records.filter_map(|record| authority.member(record)) {
                let author = version.author_mut(member);
                author.rank = author.rank.max(rank);
            }
        }
    }

    fn end(&mut self, index: Index, authority: &Authority<'_>) {
        let version = &self.graph.versions[index];
        if version.requests.is_empty() {
            return;
        }
        let waits =
            |request: &Request| request.demand == Demand::End(VersionEnd::Retired) && request.rights.needs_approval;
        let granted = |is_wanted: &dyn Fn(&Request) -> bool| {
            // A person may end on one machine what they have written on another.
            let is_own = |author: &Author, request: &Request| {
                let member = &request.rights.member;
                *member == author.member || authority.roster.share_name(member, &author.member)
            };
            // An author who has given the version up in another way does not keep it in use.
            let consents = version.open_requests().filter(|it| is_wanted(it) || !waits(it));
            let consents = consents.filter(|it| it.demand != Demand::Undo);
            let is_unanimous = version.authors.iter().all(|author| consents.clone().any(|it| is_own(author, it)));
            let counts = |request: &&Request| {
                request.rights.is_curator || (is_unanimous && version.authors.iter().any(|it| is_own(it, request)))
            };
            Vec::from_iter(version.open_requests().filter(|request| is_wanted(request)).filter(counts))
        };
        let is_proposal = version.authors.iter().any(|author| author.needs_approval)
            && authority.approval.approvals_of(&version.id).is_none();
        let endings = granted(&|request| !waits(request)).into_iter().filter_map(|request| match request.demand {
            // Otherwise a member could end any rule without approval, by proposing a version and removing that.
            Demand::End(VersionEnd::Removed) if is_proposal && request.rights.needs_approval => {
                Some((VersionEnd::Rejected, request.revision))
            }
            Demand::End(ending) => Some((ending, request.revision)),
            _ => None,
        });
        let (ending, ended_by) = endings.max().unzip();
        let is_erased = !granted(&|request| request.demand == Demand::Erase).is_empty();
        let is_retirement_proposed = ending.is_none() && !granted(&waits).is_empty();

        let version = &mut self.graph.versions[index];
        version.ended_by = ended_by;
        version.status.ending = ending;
        // A copy may have been erased with its original.
        version.status.is_erased |= is_erased;
        version.status.is_retirement_proposed = is_retirement_proposed;
    }

    /// Applies `update` to a family, and again to the children and followers of each version that it has changed.
    fn spread(&mut self, family: &[Index], update: fn(&mut Self, Index) -> bool) {
        let mut pending = family.to_vec();
        while let Some(index) = pending.pop() {
            if update(self, index) {
                let version = &self.graph.versions[index];
                pending.extend(version.children.iter().chain(&version.followers));
            }
        }
    }

    /// A version stays while one of its authors has written it from sound runs. A person's version ends the line.
    fn lose(&mut self, index: Index) -> bool {
        let versions = &self.graph.versions;
        let version = &versions[index];
        let requested = |is_wanted: &dyn Fn(&Rights) -> bool| {
            let requests = version.open_requests().filter(|request| is_wanted(&request.rights));
            requests.filter_map(|it| if let Demand::Lose(loss) = it.demand { Some(loss) } else { None }).max()
        };
        let loss_for = |author: &Author| {
            let sources = if author.origin == Origin::Person { &[][..] } else { &author.parents };
            let inherited = sources.iter().filter_map(|parent| versions[*parent].status.loss).max();
            inherited.max(requested(&|rights| rights.member == author.member))
        };
        let by_curator = requested(&|rights| rights.is_curator).filter(|loss| *loss == Loss::Erased);
        let loss = version.authors.iter().map(loss_for).min().flatten().max(by_curator);
        let copies_erased = |author: &Author| {
            author.origin == Origin::Copy && author.parents.iter().any(|it| versions[*it].status.is_erased)
        };
        let is_erased = version.status.is_erased
            || loss == Some(Loss::Erased)
            || (!version.authors.is_empty() && version.authors.iter().all(copies_erased));

        let status = &mut self.graph.versions[index].status;
        let before = *status;
        status.loss = loss;
        status.is_erased = is_erased;
        *status != before
    }

    fn decide(&mut self, revision: &Revision, rights: Rights, authority: &Authority<'_>) {
        if revision.maker != Maker::Person {
            return;
        }
        let mut seen = Vec::new();
        let mut closed = Vec::new();
        for change in &revision.changes {
            let index = self.graph.intern(change.version());
            let version = &self.graph.versions[index];
            let is_released = !rights.needs_approval || authority.approval.approvals_of(&version.id).is_some();
            match change {
                Change::Write { .. } | Change::Restore { .. }
                    if rights.may_replace && is_released && !version.status.is_void() =>
                {
                    seen.push(index);
                    closed.extend(change.parents().iter().filter_map(|id| self.graph.index(id)));
                }
                Change::Remove { .. } if version.status.ending == Some(VersionEnd::Removed) => {
                    seen.push(index);
                    closed.push(index);
                }
                _ => {}
            }
        }
        let partition = self.partition(revision, rights);
        if rights.may_replace && (!seen.is_empty() || partition.is_some()) {
            seen.extend(revision.seen.iter().filter_map(|id| self.graph.index(id)));
        }
        self.see(seen);
        self.close(closed);
        for index in partition.into_iter().flat_map(|it| it.undone) {
            self.undo(index);
        }
    }

    /// `None` unless the revision is a rollback that counts.
    pub fn partition(&self, revision: &Revision, rights: Rights) -> Option<Partition> {
        let mut originals = revision.seen.clone();
        let mut ended = Vec::new();
        for change in &revision.changes {
            match change {
                Change::Restore { original, .. } => originals.push(*original),
                Change::Undo { version } => ended.push(*version),
                _ => {}
            }
        }
        let is_rollback = !ended.is_empty() || originals.len() > revision.seen.len();
        if !is_rollback || revision.maker != Maker::Person || !rights.may_replace || rights.needs_approval {
            return None;
        }
        let indexes = |ids: Vec<LessonId>| ids.into_iter().filter_map(|id| self.graph.index(&id));
        let mut walk = Walk::new(&self.graph);
        let kept = walk.visit(indexes(originals), Version::replaced_parents);
        let mut undone = walk.visit(indexes(ended), Version::replaced_parents);
        undone.retain(|index| !self.graph.versions[*index].is_taught_since(&rights));
        Some(Partition { kept, undone })
    }

    /// Holds whatever becomes of the restored versions, so that an undone change cannot return with their loss.
    fn undo(&mut self, index: Index) {
        let version = &mut self.graph.versions[index];
        version.is_undone = true;
        if version.status.ending < Some(VersionEnd::Undone) {
            version.status.ending = Some(VersionEnd::Undone);
            version.status.is_retirement_proposed = false;
            version.ended_by = None;
        }
    }

    fn see_if_approved(&mut self, index: Index, authority: &Authority<'_>) {
        if authority.approval.approvals_of(&self.graph.versions[index].id).is_some() {
            self.see(vec![index]);
        }
    }

    fn see(&mut self, mut pending: Vec<Index>) {
        while let Some(index) = pending.pop() {
            let version = &mut self.graph.versions[index];
            if !version.is_seen {
                version.is_seen = true;
                self.is_disturbed |= version.status.is_overruled;
                pending.extend(version.replaced_parents());
            }
        }
    }

    fn close(&mut self, mut pending: Vec<Index>) {
        while let Some(index) = pending.pop() {
            let version = &self.graph.versions[index];
            if version.status.is_closed {
                continue;
            }
            let mut dependants = version.children.iter().chain(&version.followers);
            let may_change = |it: &Version| !it.is_seen || it.status.is_abandoned;
            self.is_disturbed |= dependants.any(|it| may_change(&self.graph.versions[*it]));
            pending.extend(version.replaced_parents());
            self.graph.versions[index].status.is_closed = true;
            self.touched.push(index);
        }
    }

    fn overrule(&mut self, index: Index) -> bool {
        let versions = &self.graph.versions;
        let version = &versions[index];
        let is_concurrent = |author: &Author| {
            author.origin == Origin::Writer
                && (author.parents.iter().any(|it| versions[*it].status.refuses_writers())
                    || author.follows.iter().any(|it| versions[*it].status.refuses_followers()))
        };
        let is_new = !version.status.is_overruled
            && !version.is_seen
            && !version.is_undone
            && !version.authors.is_empty()
            && version.authors.iter().all(is_concurrent);
        self.graph.versions[index].status.is_overruled |= is_new;
        is_new
    }

    /// A rollback closes the versions that it keeps, unless its copy is void.
    fn abandon(&mut self, index: Index) -> bool {
        let versions = &self.graph.versions;
        let version = &versions[index];
        let is_open = |it: &Version| it.status.is_abandoned || !(it.status.is_closed || it.is_undone);
        let is_new = version.is_undone
            && !version.status.is_abandoned
            && version.replaced_parents().any(|parent| is_open(&versions[parent]));
        self.graph.versions[index].status.is_abandoned |= is_new;
        is_new
    }

    fn replace_ancestors(&mut self, index: Index) {
        let version = &self.graph.versions[index];
        if version.status.is_dead_end() {
            return;
        }
        let mut pending = Vec::from_iter(version.replaced_parents());
        while let Some(index) = pending.pop() {
            let version = &mut self.graph.versions[index];
            if !version.status.is_replaced {
                version.status.is_replaced = true;
                self.touched.push(index);
                pending.extend(version.replaced_parents());
            }
        }
    }
}
