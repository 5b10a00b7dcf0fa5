//! The known private values, and the places where a text repeats them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{Bound, Range},
};

use crate::sanitize::{marker::Fingerprint, text::head, words::is_listed};

/// The most words, or parts between punctuation, of a value that is recognised when a lesson repeats it.
const MAX_PARTS: usize = 24;
/// A shorter value is replaced only where it is assigned: elsewhere the same letters mean something else.
pub(super) const MIN_REPEATED_BYTES: usize = 4;
/// A value of this length is also recognised inside a longer word.
const MIN_INFIX_BYTES: usize = 2 * MIN_REPEATED_BYTES;

#[derive(Debug, Default, Clone)]
pub(super) struct Values {
    /// The name that each value was given for.
    pub names: BTreeMap<Fingerprint, String>,
    /// The values that were given as credentials or after a failed login. Calling one an id does not make it harmless.
    pub credentials: BTreeSet<Fingerprint>,
    /// Those of the credentials that nothing but a failed login before them shows to be one.
    pub suspected: BTreeSet<Fingerprint>,
    /// The text of each value, unless only its marker was seen.
    pub texts: BTreeSet<String>,
}

impl Values {
    /// Counts values that were given after a failed login as credentials.
    pub fn suspect(&mut self, values: Vec<Fingerprint>) {
        for value in values {
            if self.credentials.insert(value) {
                self.suspected.insert(value);
            }
        }
    }

    /// The places where `text` repeats a value, whole or cut short, each with the whole value.
    ///
    /// The time depends on the length of `text`, and hardly on the number of values.
    pub fn find<'a>(&'a self, text: &'a str) -> Vec<(Range<usize>, &'a str)> {
        if self.names.is_empty() {
            return Vec::new();
        }
        let edges = value_edges(text);
        let mut found = Vec::new();
        for (n, &start) in edges.iter().enumerate().filter(|(_, at)| !text[**at..].starts_with(' ')) {
            for &end in edges[n + 1..].iter().take(MAX_PARTS).filter(|end| **end >= start + MIN_REPEATED_BYTES) {
                let part = &text[start..end];
                let is_cut = text[end..].trim_start().starts_with('…');
                let whole = if is_cut { self.completed(part) } else { part };
                // A value that is known only by its marker may be an ordinary word.
                if self.names.contains_key(&Fingerprint::of(whole)) && !is_vocabulary(part) {
                    found.push((start..end, whole));
                }
            }
        }
        for (at, _) in text.char_indices() {
            if let Some(known) = self.longest_at_start(&text[at..]) {
                found.push((at..at + known.len(), known));
            }
        }
        found
    }

    /// Only the values that one of `texts` repeats.
    pub fn repeated_in<'t>(&self, texts: impl Iterator<Item = &'t str>) -> Self {
        let mut repeated = Self::default();
        for (_, value) in texts.flat_map(|text| self.find(text)) {
            let fingerprint = Fingerprint::of(value);
            repeated.names.extend(self.names.get(&fingerprint).map(|name| (fingerprint, name.clone())));
            repeated.credentials.extend(self.credentials.get(&fingerprint));
            repeated.texts.extend(self.texts.get(value).cloned());
        }
        repeated
    }

    /// The first known value that begins with `start`, or else `start` itself.
    fn completed<'a>(&'a self, start: &'a str) -> &'a str {
        let next = self.texts.range::<str, _>((Bound::Included(start), Bound::Unbounded)).next();
        next.filter(|known| known.starts_with(start)).map_or(start, String::as_str)
    }

    /// The longest known value that `text` starts with, if it is long enough to count inside a word.
    fn longest_at_start(&self, mut text: &str) -> Option<&str> {
        while text.len() >= MIN_INFIX_BYTES {
            let before = self.texts.range::<str, _>((Bound::Unbounded, Bound::Included(text))).next_back()?;
            if before.len() >= MIN_INFIX_BYTES && text.starts_with(before.as_str()) {
                return Some(before);
            }
            // Any other value that `text` starts with sorts before this one, and so starts this one too.
            text = head(text, before.bytes().zip(text.bytes()).take_while(|(a, b)| a == b).count());
        }
        None
    }
}

/// The ascending offsets at which a value can start or end: all that are not inside a run of letters and digits.
fn value_edges(text: &str) -> Vec<usize> {
    let is_alphanumeric = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_alphanumeric);
    let is_inside = |at: usize| at > 0 && is_alphanumeric(at - 1) && is_alphanumeric(at);
    let mut edges: Vec<usize> = (0..=text.len()).filter(|at| text.is_char_boundary(*at) && !is_inside(*at)).collect();
    // In `-pVALUE`, the value starts after the option's letter.
    let attached = text.match_indices(" -").chain(text.match_indices("`-")).map(|(at, _)| at + 3);
    edges.extend(attached.filter(|at| is_inside(*at)));
    edges.sort_unstable();
    edges
}

/// Whether a value is one ordinary word, which a lesson may also use in its ordinary sense.
pub(super) fn is_vocabulary(value: &str) -> bool {
    is_listed(&value.to_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_value_is_found_inside_a_word_among_values_that_start_alike() {
        let mut values = Values::default();
        for text in ["walrustusk", "walrustusk1", "walrustuskA", "walrus"] {
            values.names.insert(Fingerprint::of(text), String::new());
            values.texts.insert(text.into());
        }
        let found = |text| values.find(text).into_iter().map(|(_, value)| value).collect::<Vec<_>>();
        assert_eq!(found("xwalrustuskz"), ["walrustusk"]);
        assert_eq!(found("xwalrustusk12"), ["walrustusk1"]);
        assert_eq!(found("xwalrusfin99"), [""; 0]);
    }
}
