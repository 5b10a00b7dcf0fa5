//! Lookup of lessons by exact tag, ordered by how well each is supported.

use std::cmp::Reverse;

use folklore_protocol::{Standing, State};

use super::{Listed, Wish, excluded_tasks, index::Index, keys::Key, rescan::matching_rule, state::Inner};

/// Candidates read from disk beyond the number requested. They are preselected by their in-memory record count, which
/// only approximates their support.
const EXTRA_CANDIDATES: usize = 16;

pub(super) fn tagged(index: &Index, inner: &Inner, tags: &[&str], options: &Wish) -> Vec<Listed> {
    let slots = slots_with(inner, tags);
    if slots.is_empty() {
        return Vec::new();
    }
    let eligible = inner.eligible(options, &excluded_tasks(&options.exclude_tasks));
    let only = inner.only(options);
    let candidate = |slot: u32| {
        let entry = inner.entries.get(slot as usize).filter(|_| eligible.contains(slot))?;
        let view = entry.best_view(only)?;
        let claims = inner.claims_of(view.bank_number, &entry.id);
        let last_seq = claims.iter().map(|(_, seq, _)| *seq).max();
        Some(((view.state != State::Disputed, claims.len(), last_seq, entry.id), slot, entry))
    };
    let mut candidates: Vec<_> = slots.into_iter().filter_map(candidate).collect();
    candidates.sort_unstable_by_key(|(estimate, ..)| Reverse(*estimate));

    let k = options.k.max(1);
    let clean = candidates.into_iter().filter(|(_, slot, _)| matching_rule(index, inner, *slot).is_none());
    let rated = clean.filter_map(|(.., entry)| Some((entry.id, inner.best_view(&index.store, &entry, only)?)));
    let mut rated: Vec<_> = rated.take(k.saturating_add(EXTRA_CANDIDATES)).collect();
    rated.sort_by_key(|(_, (state, standing))| Reverse(support(*state, standing)));
    let read = |(id, (state, standing))| Some(Listed { lesson: index.read_lesson(&id)?, state, standing });
    rated.into_iter().filter_map(read).take(k).collect()
}

/// The slots that carry all of `tags`, including those of forgotten lessons.
pub(super) fn slots_with(inner: &Inner, tags: &[&str]) -> Vec<u32> {
    let keys: Vec<Key> = tags.iter().map(|tag| Key::tag(tag)).collect();
    let Some((first, rest)) = keys.split_first() else { return Vec::new() };
    inner.keys.slots(*first).filter(|slot| rest.iter().all(|key| inner.keys.contains(*key, *slot))).collect()
}

/// Sort key, larger is better. Votes are counted per principal and therefore outrank the self-reported number of runs.
pub(super) fn support(state: State, standing: &Standing) -> (bool, i64, u64) {
    let votes = i64::from(standing.taught_by) + i64::from(standing.helped) - i64::from(standing.hurt);
    let runs = standing.evidence.iter().map(|evidence| u64::from(evidence.attempts.max(1))).sum();
    (state != State::Disputed, votes, runs)
}
