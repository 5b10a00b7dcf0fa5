//! Nominates the lessons that have a trigger phrase in a text, without reading any lesson.

use std::{cmp::Reverse, collections::BTreeSet};

use folklore_fixes::tags::TRIGGERS;
use folklore_protocol::LessonId;

use super::{QueryOptions, keys::Key, state::Inner};
use crate::phrases::Haystack;

/// See [`Catalogue::phrase_candidates`](super::Catalogue::phrase_candidates).
pub(super) fn stored(inner: &Inner, text: &Haystack, own_tags: &[String], options: &QueryOptions) -> Vec<LessonId> {
    if !inner.keys.has(Key::tag(TRIGGERS)) {
        return Vec::new();
    }
    let eligible = inner.eligible(options, &BTreeSet::new());
    let own_keys: Vec<Key> = own_tags.iter().map(|tag| Key::tag(tag)).chain([Key::global_phrases()]).collect();
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    for (letters, hash) in text.probe(|hash| inner.keys.has(Key::phrase(hash))) {
        for slot in inner.keys.slots(Key::phrase(hash)).filter(|slot| eligible.contains(*slot) && seen.insert(*slot)) {
            let is_foreign = !own_tags.is_empty() && !own_keys.iter().any(|key| inner.keys.contains(*key, slot));
            found.extend(inner.entries.id(slot).map(|id| (is_foreign, Reverse(letters), id)));
        }
    }
    found.sort_unstable();
    found.into_iter().map(|(.., id)| id).collect()
}
