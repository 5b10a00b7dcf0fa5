//! Finds the lessons for a tool's error, whichever framework's wrapper they were learned with.

use std::cmp::Reverse;

use folklore_fixes::ToolError;

use super::{
    Listed, QueryOptions, excluded_tasks, index::Index, keys::Key, rescan::matching_rule, state::Inner, tags::support,
};

/// The lessons that are checked from each index.
const CANDIDATES: usize = 8;

/// Up to `options.k` stored lessons that may answer `error`, best supported first.
pub(super) fn for_tool_error(index: &Index, inner: &Inner, error: &ToolError, options: &QueryOptions) -> Vec<Listed> {
    let eligible = inner.eligible(options, &excluded_tasks(&options.exclude_tasks));
    // A fix quotes its tool and error, so the keyword index finds it. A model's lesson may have only the tag.
    let fixes = inner.keys.recoveries_among(&eligible);
    let mut slots = Vec::new();
    if !fixes.is_empty() {
        slots = inner.ranker.nearest_by_rare_words(&error.words(), CANDIDATES, Some(&fixes));
    }
    let tags = error.bare_tags();
    let tagged = tags.iter().flat_map(|tag| inner.keys.slots(Key::tag(tag)).rev());
    slots.extend(tagged.filter(|slot| eligible.contains(*slot)).take(CANDIDATES));
    slots.sort_unstable();
    slots.dedup();
    let read = |slot: u32| {
        let entry = inner.entries.get(slot as usize)?;
        let lesson = index.read_lesson(&entry.id)?;
        if !error.may_be_answered_by(&lesson.applies_when, &lesson.tags) || matching_rule(index, inner, slot).is_some()
        {
            return None;
        }
        let (state, standing) = inner.best_view(&index.store, &entry, inner.only(options))?;
        Some(Listed { lesson, state, standing })
    };
    let mut found: Vec<Listed> = slots.into_iter().filter_map(read).collect();
    found.sort_by_cached_key(|it| (Reverse(support(it.state, &it.standing)), it.lesson.id()));
    found.truncate(options.k.max(1));
    found
}
