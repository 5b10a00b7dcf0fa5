//! Puts an author's later version of a lesson before the earlier one.
//!
//! Versions share a title and a task. Their order is the author's sequence number within a bank, never a clock.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use folklore_protocol::{AuthorId, BankId, Claim, Evidence, Lesson, LessonId, State};

use super::{
    Hit,
    claim_keys::author_prefix,
    index::Index,
    keys::{Key, is_recovery},
    rescan::matching_rule,
    search::{MAX_TOPIC_SLOTS, Search},
    state::Inner,
};
use crate::{search::recall::HitSource, storage::bank::Store};

/// The most recent lessons of one topic that are examined, besides those that are hits already.
const MAX_VERSIONS: usize = 16;
/// Bounds the disk reads for a lesson with very many authors.
const MAX_AUTHORS: usize = 8;

/// Whether the evidence is that of the `teach` command.
pub(super) fn is_taught_directly(evidence: &Evidence) -> bool {
    evidence.induced_by == "person"
}

struct Version {
    id: LessonId,
    source: HitSource,
    state: State,
    taught_directly: bool,
    /// The sequence number of each live `Taught` claim.
    seqs: BTreeMap<(BankId, AuthorId), u64>,
}

impl Version {
    fn stored(inner: &Inner, store: &Store, slot: u32, only: Option<&[u16]>) -> Option<Self> {
        let entry = inner.entries.get(slot as usize)?;
        let state = entry.best_view(only)?.state;
        let mut seqs = BTreeMap::new();
        let mut taught_directly = false;
        for view in
            entry.views().filter(|view| view.weight > 0.0 && only.is_none_or(|only| only.contains(&view.bank_number)))
        {
            let standing = inner.claim_summary(store, view.bank_number, &entry.id).standing?;
            taught_directly |= standing.evidence.iter().any(is_taught_directly);
            let claims = inner.claims_of(view.bank_number, &entry.id);
            for author in standing.authors.iter().take(MAX_AUTHORS) {
                let newest_first = claims.iter().rev().filter(|(prefix, ..)| *prefix == author_prefix(author));
                let mut records = newest_first.filter_map(|(.., id)| store.record(id).ok().flatten());
                let teaching = records.find(|r| r.author() == *author && matches!(r.claim(), Claim::Taught { .. }));
                if let Some(record) = teaching {
                    seqs.insert((record.bank(), *author), record.seq());
                }
            }
        }
        Some(Self { id: entry.id, source: HitSource::Slot(slot), state, taught_directly, seqs })
    }

    fn remote(search: &Search<'_>, position: usize, id: LessonId) -> Self {
        let judged = search.remote.judged(&id);
        let records = || judged.iter().flat_map(|it| &it.records).filter(|record| record.claim().body().is_some());
        let state = judged.map_or(State::Unproven, |it| it.assessment.state);
        let taught_directly =
            records().any(|r| matches!(r.claim(), Claim::Taught { evidence, .. } if is_taught_directly(evidence)));
        let seqs = records().map(|record| ((record.bank(), record.author()), record.seq())).collect();
        Self { id, source: HitSource::External(position), state, taught_directly, seqs }
    }

    /// The sequence number at which this version replaced `earlier`, if it did.
    ///
    /// A less trusted version must be undisputed and come from all authors of `earlier`. So co-signing a trusted lesson
    /// does not entitle an unknown author to replace it.
    fn replaces(&self, earlier: &Self) -> Option<u64> {
        let later = earlier.seqs.iter().filter_map(|(author, seq)| self.seqs.get(author).filter(|later| *later > seq));
        let later: Vec<u64> = later.copied().collect();
        let unanimous = later.len() == earlier.seqs.len() && self.state != State::Disputed;
        let is_as_trusted = self.state <= earlier.state;
        if unanimous || is_as_trusted { later.into_iter().max() } else { None }
    }
}

pub(super) fn has_later_version(index: &Index, bank: &BankId, lesson: &Lesson) -> bool {
    let inner = index.read();
    let Some(number) = inner.number(bank) else { return false };
    let own_seq = |slot| Version::stored(&inner, &index.store, slot, Some(&[number]))?.seqs.remove(&(*bank, index.me));
    let Some(seq) = inner.slot(&lesson.id()).and_then(own_seq) else { return false };
    let live = &inner.bank_states[usize::from(number)].live;
    let slots = inner.keys.slots(Key::topic(lesson)).rev().filter(|slot| live.contains(*slot)).take(MAX_TOPIC_SLOTS);
    most_recent(&inner, slots.collect(), Some(&[number])).into_iter().filter_map(own_seq).any(|other| other > seq)
}

/// Puts later versions before those they replace. A missing latest version is added if it reaches the minimum score and
/// was taught directly or, for a query that is not an error, is relevant.
pub(super) fn latest_first(search: &Search<'_>, hits: Vec<Hit>, best_bm25: f32) -> Vec<Hit> {
    let mut by_topic: BTreeMap<Key, Vec<Version>> = BTreeMap::new();
    let mut emitted: BTreeSet<LessonId> = hits.iter().flat_map(|hit| &hit.also).copied().collect();
    let mut ordered = Vec::new();
    for hit in &hits {
        let topic = Key::topic(&hit.lesson);
        let versions = &*by_topic.entry(topic).or_insert_with(|| versions_of(search, topic, &hits));
        let current = versions.iter().find(|version| version.id == hit.lesson.id());
        // Different fixes for one error are alternatives, ordered by support, unless a person wrote the later one.
        let candidates = versions.iter().filter(|version| version.taught_directly || !is_recovery(&hit.lesson));
        let mut later: Vec<_> = candidates.filter_map(|version| Some((version.replaces(current?)?, version))).collect();
        later.sort_by_key(|(seq, version)| Reverse((*seq, version.id)));
        for (age, (_, version)) in later.into_iter().enumerate() {
            if emitted.contains(&version.id) {
                continue;
            }
            let is_latest = age == 0;
            let found = match hits.iter().find(|hit| hit.lesson.id() == version.id) {
                Some(ranked) => Some(ranked.clone()),
                None if is_latest => unranked_hit(search, version, best_bm25),
                None => None,
            };
            if let Some(found) = found {
                emitted.insert(version.id);
                ordered.push(found);
            }
        }
        if emitted.insert(hit.lesson.id()) {
            ordered.push(hit.clone());
        }
    }
    ordered
}

/// The hit for a version that ranking did not return. Unless it was taught directly, it must be relevant by itself.
fn unranked_hit(search: &Search<'_>, version: &Version, best_bm25: f32) -> Option<Hit> {
    let scored = search.score(version.source, best_bm25)?;
    let hit = search.hit(&scored)?;
    let is_relevant = scored.relevant && search.query.output_error().is_none();
    let reaches_minimum = search.options.min_score.is_none_or(|min| hit.score >= min);
    (reaches_minimum && (version.taught_directly || is_relevant)).then_some(hit)
}

/// The eligible lessons of a topic; empty if there is only one.
fn versions_of(search: &Search<'_>, topic: Key, hits: &[Hit]) -> Vec<Version> {
    let inner = search.inner;
    let index = search.index;
    let remote = search.remote.offers.iter().enumerate().filter(|(_, offer)| Key::topic(&offer.lesson) == topic);
    let remote = remote.filter(|(_, offer)| search.admits_remote(&offer.lesson, search.options));
    let mut versions: Vec<Version> = remote.map(|(at, offer)| Version::remote(search, at, offer.lesson.id())).collect();
    if inner.keys.slots(topic).take(2).count() + versions.len() < 2 {
        return Vec::new();
    }
    let eligible = inner.eligible(search.options, &search.excluded_tasks);
    let slots = inner.keys.slots(topic).rev().filter(|slot| eligible.contains(*slot)).take(MAX_TOPIC_SLOTS).collect();
    let ranked = hits.iter().filter_map(|hit| inner.slot(&hit.lesson.id()));
    let mut examined: BTreeSet<u32> = ranked.filter(|slot| inner.keys.contains(topic, *slot)).collect();
    examined.extend(most_recent(inner, slots, search.only));
    let clean = examined.into_iter().filter(|slot| matching_rule(index, inner, *slot).is_none());
    versions.extend(clean.filter_map(|slot| Version::stored(inner, &index.store, slot, search.only)));
    versions
}

/// The [`MAX_VERSIONS`] slots with the highest sequence numbers, found without reading from disk.
fn most_recent(inner: &Inner, mut slots: Vec<u32>, only: Option<&[u16]>) -> Vec<u32> {
    let last_seq = |slot: u32| {
        let entry = inner.entries.get(slot as usize)?;
        inner.claims_of(entry.best_view(only)?.bank_number, &entry.id).into_iter().map(|(_, seq, _)| seq).max()
    };
    slots.sort_by_cached_key(|slot| Reverse(last_seq(*slot)));
    slots.truncate(MAX_VERSIONS);
    slots
}
