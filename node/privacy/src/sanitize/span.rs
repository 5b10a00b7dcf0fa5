//! What a scan finds: ranges of a text, each with the reason why it is private.

use std::{cmp::Reverse, ops::Range};

use folklore_store::redact::Class;

/// Why a value is private. The variants are in order of confidence, the most certain first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PrivacyReason {
    /// It is given as a credential.
    Credential,
    /// It looks generated or made hard to guess.
    Opaque,
    /// It is a long number, such as that of a card, an account or a phone.
    LongNumber,
    /// It shows no sign of being a secret, but neither its name nor its words show it to be harmless.
    Unfamiliar,
}

impl PrivacyReason {
    /// The class of data that the value probably belongs to. An unfamiliar value has none.
    pub fn class(self) -> Option<Class> {
        match self {
            Self::Credential | Self::Opaque => Some(Class::Credential),
            Self::LongNumber => Some(Class::Identity),
            Self::Unfamiliar => None,
        }
    }
}

/// The place of a private value in a text.
#[derive(Debug, Clone)]
pub(super) struct Span {
    pub range: Range<usize>,
    /// The variable, option or field that the value was given for. It may be empty.
    pub name: String,
    pub reason: PrivacyReason,
}

impl Span {
    pub fn new(range: Range<usize>, name: &str, reason: PrivacyReason) -> Self {
        Self { range, name: name.to_owned(), reason }
    }

    /// The value as it is written in `text`, the text that was scanned.
    pub fn value<'t>(&self, text: &'t str) -> &'t str {
        &text[self.range.clone()]
    }
}

/// Whether one of `ranges` has all of `part`.
pub(super) fn is_within(part: &Range<usize>, ranges: &[Range<usize>]) -> bool {
    ranges.iter().any(|range| range.start <= part.start && part.end <= range.end)
}

/// Sorts spans and joins those that overlap.
pub(super) fn disjoint(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort_by_key(|span| (span.range.start, Reverse(span.range.end), span.name.is_empty(), span.reason));
    spans.dedup_by(|next, kept| {
        if next.range.start >= kept.range.end {
            return false;
        }
        if kept.reason == PrivacyReason::Unfamiliar
            && next.reason == PrivacyReason::Credential
            && next.range.end < kept.range.end
        {
            // A connection string is unfamiliar only because of the password in it.
            *kept = next.clone();
        } else {
            kept.range.end = kept.range.end.max(next.range.end);
            kept.reason = kept.reason.min(next.reason);
        }
        true
    });
    spans
}
