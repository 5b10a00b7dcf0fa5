//! Finds the lessons that quote an error line, without a ranking by similarity.

use folklore_fixes::ErrorSignature;

use super::{Listed, QueryOptions, error_match::ErrorMatcher, excluded_tasks, index::Index, rescan::matching_rule};

/// A quotation has the line's rarest terms, so the keyword index alone finds it.
pub(super) fn quoting(index: &Index, error: &ErrorSignature, options: &QueryOptions) -> Vec<Listed> {
    let inner = index.read();
    let eligible = inner.without_recoveries(inner.eligible(options, &excluded_tasks(&options.exclude_tasks)));
    let matcher = ErrorMatcher::new(error);
    let read = |slot: u32| {
        let entry = inner.entries.get(slot as usize)?;
        let lesson = index.read_lesson(&entry.id)?;
        if !matcher.is_quoted_in(&lesson) || matching_rule(index, &inner, slot).is_some() {
            return None;
        }
        let (state, standing) = inner.best_view(&index.store, &entry, inner.only(options))?;
        Some(Listed { lesson, state, standing })
    };
    let slots = inner.ranker.nearest_by_rare_words(error.line(), options.k.max(1), Some(&eligible));
    slots.into_iter().filter_map(read).collect()
}
