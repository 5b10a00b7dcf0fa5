//! Finds the earlier and later versions of a lesson, also of one whose text is gone.
//!
//! A bank's history has only the replacements in force. Erasure needs all that were ever written or proposed, in any
//! bank, because each of them may have copied the text.

mod removals;
mod restorations;
mod sequences;
mod unseen;

use std::collections::{BTreeMap, BTreeSet};

use folklore_fixes::tags::{PROPOSES_PREFIX, SUPERSEDES_PREFIX};
use folklore_protocol::{AuthorId, BankId, Claim, History, LessonId, Record};
use folklore_store::{
    catalogue::Catalogue,
    storage::bank::{BankInfo, Store},
};
use parking_lot::{Mutex, MutexGuard};

use self::sequences::Sequences;
pub(crate) use self::{removals::Removal, restorations::Restoration};
use crate::{
    api::ApiResult,
    banks::{service::Banks, shards::Shards, visibility::View},
    recall::{Library, proposals::proposal_tag, relearning_counts::RelearningCounts, rules::Loss},
    scope::exception_tag,
};

/// The replacements that claims name. Each record is read once.
#[derive(Default)]
pub(crate) struct Lineage(Mutex<Edges>);

#[derive(Default)]
struct Edges {
    /// The rules that were withdrawn with one of their runs.
    lost: BTreeSet<(BankId, LessonId, Loss)>,
    /// The ids in `lost`.
    lost_ids: BTreeSet<LessonId>,
    /// When a rule last went with an erased run, by the clock of the site that announced it.
    last_erased_ms: u64,
    /// The first record of each restoration, by its lesson, its author and its original.
    restorations: BTreeMap<(LessonId, AuthorId, Option<LessonId>), Record>,
    /// The lessons that a person has withdrawn or disputed, with the latest time of that.
    refused: BTreeMap<(BankId, LessonId), u64>,
    /// Where this node's latest withdrawal of a lesson for a person stands among its bank's records, by arrival.
    own_removals: BTreeMap<(BankId, LessonId), usize>,
    /// Likewise for the first record that names a lesson as a successor.
    arrivals: BTreeMap<(BankId, LessonId), usize>,
    /// Likewise for the latest request to erase a lesson.
    erasures: BTreeMap<(BankId, LessonId), usize>,
    /// Likewise for this node's latest endorsement of a lesson.
    own_endorsements: BTreeMap<(BankId, LessonId), usize>,
    withdrawals: usize,
    /// Only for private banks, since no others have restorations.
    sequences: Sequences,
    records_read: BTreeMap<BankId, usize>,
    successors: BTreeMap<LessonId, BTreeSet<LessonId>>,
    predecessors: BTreeMap<LessonId, BTreeSet<LessonId>>,
    relearning: RelearningCounts,
}

/// The lineage as of [`Lineage::read`]. It holds a lock.
pub(crate) struct Versions<'a> {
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
                if !bank.is_public() {
                    self.sequences.add(&record);
                }
                // Any member of a private bank may replace a rule, but a public bank's guests may not.
                if let Some((rule, loss)) = record.claim().lesson_id().zip(Loss::of(record.claim()))
                    && (!bank.is_public() || record.author() == me)
                {
                    self.lost.insert((bank.id, rule, loss));
                    self.lost_ids.insert(rule);
                    if loss == Loss::Erased {
                        self.last_erased_ms = self.last_erased_ms.max(record.fields().at_ms);
                    }
                }
                self.withdrawals += usize::from(matches!(record.claim(), Claim::Withdrawn { .. }));
                if let Some(lesson) = record.claim().lesson_id()
                    && restorations::is_restoration(&record)
                    && !bank.is_public()
                {
                    self.add_restoration(lesson, &record);
                }
                if let Some(lesson) = record.claim().lesson_id()
                    && removals::is_persons_refusal(record.claim())
                    && (!bank.is_public() || record.author() == me)
                {
                    let at_ms = self.refused.entry((bank.id, lesson)).or_default();
                    *at_ms = record.fields().at_ms.max(*at_ms);
                    if record.author() == me && matches!(record.claim(), Claim::Withdrawn { .. }) {
                        self.own_removals.insert((bank.id, lesson), position);
                    }
                }
                match record.claim() {
                    Claim::Withdrawn { lesson_id, .. } if record.claim().is_erasure() => {
                        self.erasures.insert((bank.id, *lesson_id), position);
                    }
                    Claim::Endorsed { lesson_id } if record.author() == me => {
                        self.own_endorsements.insert((bank.id, *lesson_id), position);
                    }
                    _ => {}
                }
                if let Some((old, new)) = record.claim().lesson_id().zip(record.claim().successor()) {
                    self.successors.entry(old).or_default().insert(new);
                    self.predecessors.entry(new).or_default().insert(old);
                    self.arrivals.entry((bank.id, new)).or_insert(position);
                }
            }
            self.records_read.insert(bank.id, read + new.len());
        }
        Ok(())
    }
}

impl Versions<'_> {
    /// The visible banks that this node has not left.
    pub fn banks(&self) -> Vec<BankInfo> {
        self.view.banks(self.store).into_iter().filter(|bank| !self.catalogue.has_left(&bank.id)).collect()
    }

    /// Grows with each replacement, withdrawal and restoration, and when a gap before a restoration is filled.
    pub fn revision(&self) -> usize {
        let Edges { withdrawals, restorations, sequences, .. } = &*self.edges;
        let without_gap = restorations.values().filter(|record| sequences.unbroken_through(record).is_some());
        withdrawals + restorations.len() + without_gap.count()
    }

    pub fn lost(&self) -> &BTreeSet<(BankId, LessonId, Loss)> {
        &self.edges.lost
    }

    pub fn relearning(&self) -> &RelearningCounts {
        &self.edges.relearning
    }

    pub fn is_lost(&self, id: &LessonId) -> bool {
        self.edges.lost_ids.contains(id)
    }

    /// The lessons that anyone has asked to erase, whether or not the request is in force.
    pub fn named_in_erasures(&self) -> impl Iterator<Item = LessonId> {
        self.edges.erasures.keys().map(|(_, id)| *id)
    }

    /// Whether this node has endorsed a lesson in `bank` after any request to erase `erased` had arrived there.
    pub fn is_endorsed_here_since(&self, bank: &BankId, id: &LessonId, erased: &LessonId) -> bool {
        let Some(endorsement) = self.edges.own_endorsements.get(&(*bank, *id)) else { return false };
        self.edges.erasures.get(&(*bank, *erased)).is_none_or(|request| request < endorsement)
    }

    /// Whether a claim or a tag links a lesson, whose own text may be gone, to another version.
    pub fn has_other_versions(&self, id: &LessonId) -> bool {
        self.edges.successors.contains_key(id)
            || self.edges.predecessors.contains_key(id)
            || successor_tags(id).iter().any(|tag| self.catalogue.has_tagged(&[tag]))
    }

    /// The rewordings, corrections, exceptions and merges that descend from a lesson. One that `is_end` is left out,
    /// with its own descendants.
    pub fn later(&self, id: &LessonId, is_end: impl Fn(&LessonId) -> ApiResult<bool>) -> ApiResult<BTreeSet<LessonId>> {
        self.walk(id, is_end, |old| Ok(self.with_tagged_successors(old, self.claimed_successors(old))))
    }

    /// Like [`Self::later`], but only by each successor's own tags.
    pub fn later_by_tags(
        &self,
        id: &LessonId,
        is_end: impl Fn(&LessonId) -> ApiResult<bool>,
    ) -> ApiResult<BTreeSet<LessonId>> {
        self.walk(id, is_end, |old| Ok(self.with_tagged_successors(old, Vec::new())))
    }

    /// Like [`Self::later`], but only by the word of each successor's own author. A person's node also declares
    /// lessons the successors of a removed rule that their writers have never read.
    pub fn rewrites(
        &self,
        library: &Library,
        id: &LessonId,
        is_end: impl Fn(&LessonId) -> ApiResult<bool>,
    ) -> ApiResult<BTreeSet<LessonId>> {
        let banks = self.banks();
        self.walk(id, is_end, |old| {
            let mut claimed = Vec::new();
            for new in self.claimed_successors(old) {
                for bank in &banks {
                    if restorations::is_claimed_by_author(library, &bank.id, old, &new)? {
                        claimed.push(new);
                    }
                }
            }
            Ok(self.with_tagged_successors(old, claimed))
        })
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
        self.walk(id, is_end, |new| {
            let mut next = Vec::from_iter(self.edges.predecessors.get(new).into_iter().flatten().copied());
            next.extend(named_in_tags(self.catalogue, new)?);
            Ok(next)
        })
    }

    /// Returns only lessons of the banks that the caller may see.
    fn walk(
        &self,
        start: &LessonId,
        is_end: impl Fn(&LessonId) -> ApiResult<bool>,
        neighbours: impl Fn(&LessonId) -> ApiResult<Vec<LessonId>>,
    ) -> ApiResult<BTreeSet<LessonId>> {
        let mut found = BTreeSet::new();
        let mut pending = vec![*start];
        while let Some(id) = pending.pop() {
            for next in neighbours(&id)? {
                if next != *start && !found.contains(&next) && !is_end(&next)? {
                    found.insert(next);
                    pending.push(next);
                }
            }
        }
        let Self { view, store, catalogue, .. } = self;
        let shards = view.bank.map(|bank| Shards::of(store, &bank));
        found.retain(|id| {
            let shard = shards.as_ref().map(|shards| shards.holding(catalogue, id));
            catalogue.standing(id, shard.as_ref()).is_some()
        });
        Ok(found)
    }
}

/// The tags with which a lesson names `old` as an earlier version.
fn successor_tags(old: &LessonId) -> [String; 3] {
    [History::tag(old), proposal_tag(old), exception_tag(old)]
}

fn named_in_tags(catalogue: &Catalogue, id: &LessonId) -> ApiResult<Vec<LessonId>> {
    let Some(lesson) = catalogue.lesson(id)? else { return Ok(Vec::new()) };
    let named =
        lesson.tags.iter().filter_map(|tag| tag.strip_prefix(SUPERSEDES_PREFIX).or(tag.strip_prefix(PROPOSES_PREFIX)));
    Ok(named.filter_map(|prefix| catalogue.find(prefix).ok()).collect())
}
