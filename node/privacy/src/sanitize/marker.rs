//! The stand-in for a private value in a conversation on disk, such as `redacted_048291375566`.
//!
//! Its digits are 39 bits of the value's hash. Equal values therefore stay equal and changed ones look changed, and a
//! value is recognised if a lesson repeats it. Error signatures skip a marker as they skip any id. Markers never
//! leave the node: in a lesson they become placeholders.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::span::{PrivacyReason, Span};

const WORD: &str = "redacted";
const DIGITS: usize = 12;

/// A short hash of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Fingerprint(u64);

impl Fingerprint {
    /// Equal for a value and its marker.
    pub fn of(value: &str) -> Self {
        if is_marker(value)
            && let Ok(number) = value[WORD.len() + 1..].parse()
        {
            return Self(number);
        }
        let [a, b, c, d, e, ..] = *blake3::hash(value.as_bytes()).as_bytes();
        Self(u64::from_le_bytes([a, b, c, d, e, 0, 0, 0]) >> 1)
    }

    /// The marker of a value that was given as a credential.
    pub fn credential_marker(self) -> String {
        format!("{WORD}_{:0DIGITS$}", self.0)
    }

    /// The marker of any other value. The learning rules read it as an id of one task, which no lesson should repeat.
    pub fn id_marker(self) -> String {
        format!("{WORD}-{:0DIGITS$}", self.0)
    }
}

/// The markers that may stand for `value`.
pub fn markers_of(value: &str) -> [String; 2] {
    let fingerprint = Fingerprint::of(value);
    [fingerprint.id_marker(), fingerprint.credential_marker()]
}

pub(super) fn is_marker(text: &str) -> bool {
    text.starts_with(WORD) && find(text).next() == Some(0..text.len()) && text.len() == WORD.len() + 1 + DIGITS
}

/// Whether `text` is the marker of a value that was given as a credential.
pub(super) fn is_credential(text: &str) -> bool {
    is_marker(text) && text[WORD.len()..].starts_with('_')
}

/// The markers in `text` of values that are no credentials.
pub fn id_markers(text: &str) -> impl Iterator<Item = &str> {
    find(text).map(|range| &text[range]).filter(|marker| !is_credential(marker))
}

/// A span for each marker that [`find`] finds.
pub(super) fn spans(text: &str) -> impl Iterator<Item = Span> {
    find(text).map(|range| Span::new(range, "", PrivacyReason::Opaque))
}

/// The markers in `text`, including those that truncation has cut short.
pub fn find(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices(WORD).filter_map(|(at, _)| {
        let rest = text[at + WORD.len()..].strip_prefix(['-', '_'])?;
        let digits = rest.bytes().take(DIGITS).take_while(u8::is_ascii_digit).count();
        let is_truncated = digits > 0 && rest[digits..].trim_start().starts_with('…');
        (digits == DIGITS || is_truncated).then(|| at..at + WORD.len() + 1 + digits)
    })
}
