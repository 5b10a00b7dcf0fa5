//! Recognises the words of an erasure request where they were masked before storage.
//!
//! A conversation's marker has a hash of its value, so the value can be put back for the search. A placeholder has none.

use std::{
    borrow::Cow,
    cell::Cell,
    collections::{BTreeSet, HashMap},
};

use folklore_privacy::{RecentValues, find as find_markers, markers_of, mask_prompt, placeholder, redacted};
use folklore_protocol::Lesson;
use folklore_store::{
    example::{Example, Hidden},
    run::clean,
};

use super::escapes;

/// The most words and punctuation marks of a value within a longer phrase. It keeps the number of parts linear.
const MAX_VALUE_TOKENS: usize = 32;

/// What storage puts in the place of a value.
#[derive(Clone, Copy)]
enum StandIn {
    Marker,
    Placeholder,
}

#[derive(Default)]
pub(super) struct Masks {
    /// The parts of the words by their markers. Any part may have been masked, because that depends on its context.
    values: HashMap<String, String>,
    /// The [`Hidden::values`] of an example whose only masked value is the whole of the words.
    example_hashes: Vec<u32>,
    /// `None` if the words have no value that is known to be masked.
    stand_in: Option<StandIn>,
    has_seen_marker: Cell<bool>,
    has_seen_placeholder: Cell<bool>,
}

impl Masks {
    pub fn of(words: &str, recent: &RecentValues) -> Self {
        let words = clean(words).trim().to_owned();
        let mut spellings = BTreeSet::from([words.to_lowercase(), words.to_uppercase(), words.clone()]);
        // An encoded name may have been taken for a key.
        spellings.extend(escapes::encodings(&words));
        let mut values = HashMap::new();
        for part in BTreeSet::from_iter(spellings.iter().flat_map(|spelling| parts(spelling))) {
            values.extend(markers_of(part).map(|marker| (marker, part.to_owned())));
        }
        let whole_markers = spellings.iter().flat_map(|spelling| markers_of(spelling));
        Self {
            values,
            example_hashes: whole_markers.map(|marker| Hidden::hash([marker.as_str()])).collect(),
            stand_in: stand_in(&words, recent),
            has_seen_marker: Cell::new(false),
            has_seen_placeholder: Cell::new(false),
        }
    }

    /// Puts parts of the words back in the place of their markers, and notes which stand-ins `text` has.
    pub fn restore<'t>(&self, text: &'t str) -> Cow<'t, str> {
        if self.stand_in.is_some() && placeholder::occurs_in(text) {
            self.has_seen_placeholder.set(true);
        }
        let mut restored = String::new();
        let mut copied = 0;
        for range in find_markers(text) {
            self.has_seen_marker.set(true);
            if let Some(value) = self.values.get(&text[range.clone()]) {
                restored.extend([&text[copied..range.start], value]);
                copied = range.end;
            }
        }
        if copied == 0 { Cow::Borrowed(text) } else { Cow::Owned(restored + &text[copied..]) }
    }

    /// Finds an example without its run, which may have expired or be at another site.
    pub fn is_in_example(&self, lesson: &Lesson) -> bool {
        placeholder::occurs_in(&lesson.content)
            && Example::of(lesson).is_some_and(|it| self.example_hashes.contains(&it.situation.hidden.values))
    }

    /// Whether a text that was searched in vain may have had the words before it was stored.
    pub fn may_hide_words(&self, has_matches: bool) -> bool {
        let has_seen_any = self.has_seen_marker.get() || self.has_seen_placeholder.get();
        match self.stand_in {
            None => false,
            // The value may have been written in another way, or within a longer one.
            Some(_) if !has_matches => has_seen_any,
            Some(StandIn::Marker) => false,
            Some(StandIn::Placeholder) => self.has_seen_placeholder.get(),
        }
    }
}

fn stand_in(words: &str, recent: &RecentValues) -> Option<StandIn> {
    if redacted(words) != words || recent.has_credential(words) {
        Some(StandIn::Placeholder)
    } else if mask_prompt(&mut words.to_owned()).is_empty() {
        None
    } else {
        Some(StandIn::Marker)
    }
}

/// `text`, and its substrings that split no run of ASCII letters and digits.
fn parts(text: &str) -> Vec<&str> {
    let is_word = |it: char| it.is_ascii_alphanumeric();
    let splits_word = |at: usize| text[..at].ends_with(is_word) && text[at..].starts_with(is_word);
    let bounds = Vec::from_iter((0..=text.len()).filter(|&at| text.is_char_boundary(at) && !splits_word(at)));
    let mut parts = vec![text];
    for (index, &start) in bounds.iter().enumerate() {
        parts.extend(bounds[index + 1..].iter().take(MAX_VALUE_TOKENS).map(|&end| &text[start..end]));
    }
    parts
}
