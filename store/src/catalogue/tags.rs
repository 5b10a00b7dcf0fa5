//! Lookup of lessons by exact tag, ordered by how well each is supported.

use std::{cmp::Reverse, collections::BinaryHeap};

use folklore_protocol::{Standing, State};

use super::{Listed, QueryOptions, excluded_tasks, index::Index, keys::Key, rescan::matching_rule, state::Inner};

/// Candidates read from disk beyond the number requested. They are preselected by their in-memory record count, which
/// only approximates their support.
const EXTRA_CANDIDATES: usize = 16;

pub(super) fn tagged(index: &Index, inner: &Inner, tags: &[&str], options: &QueryOptions) -> Vec<Listed> {
    let mut slots = slots_with(inner, tags).peekable();
    if slots.peek().is_none() {
        return Vec::new();
    }
    let eligible = inner.eligible(options, &excluded_tasks(&options.exclude_tasks));
    let only = inner.only(options);
    let candidate = |slot: u32| {
        let entry = inner.entries.get(slot as usize)?;
        let view = entry.best_view(only)?;
        let claims = inner.unordered_claims(view.bank_number, Some(slot), &entry.id);
        let (count, last_seq) = claims.fold((0u32, 0), |(count, last), (_, seq, _)| (count + 1, seq.max(last)));
        let estimate = (view.state != State::Disputed, count, last_seq, entry.id);
        Some((estimate, slot))
    };
    // Only the first few are needed, so they are not all sorted.
    let mut candidates: BinaryHeap<_> = slots.filter(|slot| eligible.contains(*slot)).filter_map(candidate).collect();
    let best_first = std::iter::from_fn(|| candidates.pop()).map(|(_, slot)| slot);

    let k = options.k.max(1);
    let clean = best_first.filter(|slot| matching_rule(index, inner, *slot).is_none());
    let entries = clean.filter_map(|slot| inner.entries.get(slot as usize));
    let rated = entries.filter_map(|entry| Some((entry.id, inner.best_view(&index.store, &entry, only)?)));
    let mut rated: Vec<_> = rated.take(k.saturating_add(EXTRA_CANDIDATES)).collect();
    rated.sort_by_key(|(_, (state, standing))| Reverse(support(*state, standing)));
    let read = |(id, (state, standing))| Some(Listed { lesson: index.read_lesson(&id)?, state, standing });
    rated.into_iter().filter_map(read).take(k).collect()
}

/// The slots that carry all of `tags`, ascending, including those of forgotten lessons.
pub(super) fn slots_with<'a>(inner: &'a Inner, tags: &[&str]) -> impl Iterator<Item = u32> + use<'a> {
    inner.keys.slots_with_all(tags.iter().map(|tag| Key::tag(tag)).collect())
}

/// Sort key, larger is better. Votes are counted per principal and therefore outrank the self-reported number of runs.
pub(super) fn support(state: State, standing: &Standing) -> (bool, i64, u64) {
    let votes = i64::from(standing.taught_by) + i64::from(standing.helped) - i64::from(standing.hurt);
    let runs = standing.evidence.iter().map(|evidence| u64::from(evidence.attempts.max(1))).sum();
    (state != State::Disputed, votes, runs)
}
