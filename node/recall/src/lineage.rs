//! Finds the lessons that may have copied a lesson's text, or given it theirs, also if that text is gone.
//!
//! The catalogue cannot answer that, although it answers every other question about versions. Its history has only the
//! replacements that are in force in one bank. Erasure needs all that were ever claimed or proposed, in any bank, and
//! also those that were rejected, taken back or never permitted. Nothing here decides which version is current.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use folklore_api::ApiResult;
use folklore_banks::{Banks, Shards, View};
use folklore_protocol::{AuthorId, BankId, Claim, History, LessonId};
use folklore_scope::exception_tag;
use folklore_store::{
    catalogue::Catalogue,
    storage::bank::{BankInfo, Store},
};
use parking_lot::{Mutex, MutexGuard};

use crate::{Library, proposals::proposal_tag, relearning_progress::RelearningProgress, retraction::is_removal};

/// The replacements that claims name. Each record is read once.
#[derive(Default)]
pub struct Lineage(Mutex<Edges>);

#[derive(Default)]
struct Edges {
    /// The lessons that a person has withdrawn or disputed, with the latest time of that.
    refused: BTreeMap<(BankId, LessonId), u64>,
    /// The latest request to erase a lesson: where it stands among its bank's records by arrival, and its time.
    erasures: BTreeMap<(BankId, LessonId), (usize, u64)>,
    /// Where this node's latest endorsement of a lesson stands.
    own_endorsements: BTreeMap<(BankId, LessonId), usize>,
    withdrawals: usize,
    records_read: BTreeMap<BankId, usize>,
    successors: BTreeMap<LessonId, BTreeSet<LessonId>>,
    predecessors: BTreeMap<LessonId, BTreeSet<LessonId>>,
    relearning: RelearningProgress,
}

/// The lineage as of [`Lineage::read`]. It holds a lock.
pub struct Versions<'a> {
    store: &'a Store,
    catalogue: &'a Catalogue,
    view: View,
    edges: MutexGuard<'a, Edges>,
}

impl Lineage {
    pub fn read<'a>(&'a self, banks: &'a Banks) -> ApiResult<Versions<'a>> {
        self.read_through(banks.view, &banks.store, &banks.catalogue, banks.me)
    }

    /// Like [`Self::read`], for a caller that sees every bank.
    pub fn read_all<'a>(&'a self, library: &'a Library) -> ApiResult<Versions<'a>> {
        self.read_through(View::default(), &library.store, &library.catalogue, library.me)
    }

    fn read_through<'a>(
        &'a self,
        view: View,
        store: &'a Store,
        catalogue: &'a Catalogue,
        me: AuthorId,
    ) -> ApiResult<Versions<'a>> {
        let mut versions = Versions { store, catalogue, view, edges: self.0.lock() };
        let banks = versions.banks();
        versions.edges.catch_up(store, banks, me)?;
        Ok(versions)
    }
}

impl Edges {
    fn catch_up(&mut self, store: &Store, banks: Vec<BankInfo>, me: AuthorId) -> ApiResult<()> {
        for bank in banks {
            let read = self.records_read.get(&bank.id).copied().unwrap_or(0);
            let new = store.record_ids_after(&bank.id, read);
            for (id, position) in new.iter().zip(read..) {
                let Some(record) = store.record(id)? else { continue };
                self.relearning.add(&record);
                self.withdrawals += usize::from(matches!(record.claim(), Claim::Withdrawn { .. }));
                let at_ms = record.fields().at_ms;
                // Any member of a private bank may refuse a lesson, but a public bank's guests may not.
                if let Some(lesson) = record.claim().lesson_id()
                    && (is_removal(record.claim()) || matches!(record.claim(), Claim::Disputed { .. }))
                    && (!bank.is_public() || record.author() == me)
                {
                    let latest_ms = self.refused.entry((bank.id, lesson)).or_default();
                    *latest_ms = at_ms.max(*latest_ms);
                }
                match record.claim() {
                    Claim::Withdrawn { lesson_id, .. } if record.claim().is_erasure() => {
                        self.erasures.insert((bank.id, *lesson_id), (position, at_ms));
                    }
                    Claim::Endorsed { lesson_id } if record.author() == me => {
                        self.own_endorsements.insert((bank.id, *lesson_id), position);
                    }
                    _ => {}
                }
                if let Some((old, new)) = record.claim().lesson_id().zip(record.claim().successor()) {
                    self.successors.entry(old).or_default().insert(new);
                    self.predecessors.entry(new).or_default().insert(old);
                }
            }
            self.records_read.insert(bank.id, read + new.len());
        }
        Ok(())
    }
}

impl Versions<'_> {
    /// The visible banks that this node has not left.
    pub(crate) fn banks(&self) -> Vec<BankInfo> {
        self.view.banks(self.store).into_iter().filter(|bank| !self.catalogue.has_left(&bank.id)).collect()
    }

    /// Grows with each replacement, withdrawal and revision.
    pub fn revision(&self) -> usize {
        let revisions = self.banks().into_iter().map(|bank| self.catalogue.rulebook(&bank.id, |it| it.len()));
        self.edges.withdrawals + revisions.sum::<usize>()
    }

    pub fn relearning(&self) -> &RelearningProgress {
        &self.edges.relearning
    }

    /// Whether a lesson went with one of its runs.
    pub fn is_lost(&self, id: &LessonId) -> bool {
        self.banks().iter().any(|bank| self.catalogue.rule_status(&bank.id, id).is_some_and(|it| it.loss.is_some()))
    }

    /// The lessons that a person has withdrawn or disputed, in force or not, with the latest time of that.
    pub(crate) fn refused(&self) -> &BTreeMap<(BankId, LessonId), u64> {
        &self.edges.refused
    }

    /// When a rule last went with an erased run, by the clock of the site that erased it.
    pub fn last_loss_ms(&self) -> u64 {
        let is_lost =
            |(bank, id): &(BankId, LessonId)| self.catalogue.rule_status(bank, id).is_some_and(|it| it.loss.is_some());
        self.edges.erasures.iter().filter(|(key, _)| is_lost(key)).map(|(_, (_, at_ms))| *at_ms).max().unwrap_or(0)
    }

    /// The lessons that claims or its own tags name as replaced by a lesson, also if it is withdrawn.
    fn predecessors(&self, id: &LessonId) -> ApiResult<Vec<LessonId>> {
        let claimed = self.edges.predecessors.get(id).into_iter().flatten().copied();
        let tagged = self.catalogue.lesson(id)?.map(|lesson| self.catalogue.named_versions(&lesson));
        Ok(claimed.chain(tagged.unwrap_or_default()).collect())
    }

    /// The nearest first, in all banks. A withdrawn proposal's tags no longer count in a bank's history, but they do here.
    pub(crate) fn ancestors(&self, id: &LessonId) -> ApiResult<Vec<LessonId>> {
        walk(id, |_| Ok(false), |new| self.predecessors(new))
    }

    /// The lessons that anyone has asked to erase, whether or not the request is in force.
    pub(crate) fn named_in_erasures(&self) -> impl Iterator<Item = LessonId> {
        self.edges.erasures.keys().map(|(_, id)| *id)
    }

    /// Whether this node has endorsed a lesson in `bank` after any request to erase `erased` had arrived there.
    pub(crate) fn is_endorsed_here_since(&self, bank: &BankId, id: &LessonId, erased: &LessonId) -> bool {
        let Some(endorsement) = self.edges.own_endorsements.get(&(*bank, *id)) else { return false };
        self.edges.erasures.get(&(*bank, *erased)).is_none_or(|(request, _)| request < endorsement)
    }

    /// Whether a claim or a tag links a lesson, whose own text may be gone, to another version.
    pub(crate) fn has_other_versions(&self, id: &LessonId) -> bool {
        self.edges.successors.contains_key(id)
            || self.edges.predecessors.contains_key(id)
            || successor_tags(id).iter().any(|tag| self.catalogue.has_tagged(&[tag]))
    }

    /// The rewordings, corrections, exceptions and merges that descend from a lesson. One that `is_end` is left out,
    /// with its own descendants.
    pub fn later(&self, id: &LessonId, is_end: impl Fn(&LessonId) -> ApiResult<bool>) -> ApiResult<BTreeSet<LessonId>> {
        Ok(self.visible(walk(id, is_end, |old| Ok(self.with_tagged_successors(old, self.claimed_successors(old))))?))
    }

    /// Like [`Self::later`], but only by each successor's own tags.
    pub(crate) fn later_by_tags(
        &self,
        id: &LessonId,
        is_end: impl Fn(&LessonId) -> ApiResult<bool>,
    ) -> ApiResult<BTreeSet<LessonId>> {
        Ok(self.visible(walk(id, is_end, |old| Ok(self.with_tagged_successors(old, Vec::new())))?))
    }

    fn claimed_successors(&self, old: &LessonId) -> Vec<LessonId> {
        self.edges.successors.get(old).into_iter().flatten().copied().collect()
    }

    fn with_tagged_successors(&self, old: &LessonId, mut next: Vec<LessonId>) -> Vec<LessonId> {
        let catalogue = self.catalogue;
        let tagged: Vec<_> = successor_tags(old).iter().flat_map(|tag| catalogue.tagged_ids(&[tag])).collect();
        // A successor also inherits such tags. It descends from `old` only through the lesson that it replaces.
        let successors = |id: &LessonId| catalogue.tagged_ids(&[&History::tag(id)]);
        let indirect: BTreeSet<_> = next.iter().chain(&tagged).flat_map(successors).collect();
        next.extend(tagged.into_iter().filter(|id| !indirect.contains(id)));
        next
    }

    /// Like [`Self::later`], for the lessons that this one has replaced or proposes to replace.
    pub fn earlier(
        &self,
        id: &LessonId,
        is_end: impl Fn(&LessonId) -> ApiResult<bool>,
    ) -> ApiResult<BTreeSet<LessonId>> {
        Ok(self.visible(walk(id, is_end, |new| self.predecessors(new))?))
    }

    /// Those of `found` that are in a bank which the caller may see.
    fn visible(&self, mut found: Vec<LessonId>) -> BTreeSet<LessonId> {
        let Self { view, store, catalogue, .. } = self;
        let shards = view.bank.map(|bank| Shards::of(store, &bank));
        found.retain(|id| {
            let shard = shards.as_ref().map(|shards| shards.holding(catalogue, id));
            catalogue.standing(id, shard.as_ref()).is_some()
        });
        BTreeSet::from_iter(found)
    }
}

/// The lessons that `neighbours` leads to from `start`, the nearest first. It stops before each one that `is_end`.
fn walk(
    start: &LessonId,
    is_end: impl Fn(&LessonId) -> ApiResult<bool>,
    neighbours: impl Fn(&LessonId) -> ApiResult<Vec<LessonId>>,
) -> ApiResult<Vec<LessonId>> {
    let mut seen = BTreeSet::from([*start]);
    let mut found = Vec::new();
    let mut pending = VecDeque::from([*start]);
    while let Some(id) = pending.pop_front() {
        for next in neighbours(&id)? {
            if seen.insert(next) && !is_end(&next)? {
                found.push(next);
                pending.push_back(next);
            }
        }
    }
    Ok(found)
}

/// The tags with which a lesson names `old` as an earlier version.
fn successor_tags(old: &LessonId) -> [String; 3] {
    [History::tag(old), proposal_tag(old), exception_tag(old)]
}
