//! The stand-in for a private value in a conversation on disk, such as `redacted_048291375566`.
//!
//! Its digits are 39 bits of the value's hash. Equal values therefore stay equal and changed ones look changed, and a
//! value is recognised if a lesson repeats it. Error signatures skip a marker as they skip any id. Markers never
//! leave the node: in a lesson they become placeholders.

use std::ops::Range;

const WORD: &str = "redacted";
const DIGITS: usize = 12;

/// A short hash of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fingerprint(u64);

impl Fingerprint {
    /// Equal for a value and its marker.
    pub fn of(value: &str) -> Self {
        if let Some(number) = is_marker(value).then(|| value[WORD.len() + 1..].parse().ok()).flatten() {
            return Self(number);
        }
        let [a, b, c, d, e, ..] = *blake3::hash(value.as_bytes()).as_bytes();
        Self(u64::from_le_bytes([a, b, c, d, e, 0, 0, 0]) >> 1)
    }

    /// The rules take the form with a hyphen for one task's id, which no lesson should repeat.
    pub fn marker(self, is_id: bool) -> String {
        format!("{WORD}{}{:0DIGITS$}", if is_id { '-' } else { '_' }, self.0)
    }
}

pub(super) fn is_marker(text: &str) -> bool {
    text.starts_with(WORD) && find(text).next() == Some(0..text.len()) && text.len() == WORD.len() + 1 + DIGITS
}

/// Whether `text` is the marker of a value that was given as a credential.
pub(super) fn is_credential(text: &str) -> bool {
    is_marker(text) && text[WORD.len()..].starts_with('_')
}

/// Replaces markers by placeholders, for text that a model or a person will read.
pub(crate) fn without_markers(text: &str) -> String {
    let mut text = text.to_owned();
    for range in find(&text).collect::<Vec<_>>().into_iter().rev() {
        text.replace_range(range, "[REDACTED:value]");
    }
    text
}

/// The markers in `text`, also those whose end was cut off.
pub(super) fn find(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices(WORD).filter_map(|(at, _)| {
        let rest = text[at + WORD.len()..].strip_prefix(['-', '_'])?;
        let digits = rest.bytes().take(DIGITS).take_while(u8::is_ascii_digit).count();
        (digits == DIGITS || digits > 0 && rest[digits..].trim_start().starts_with('…'))
            .then(|| at..at + WORD.len() + 1 + digits)
    })
}
