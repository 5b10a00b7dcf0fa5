//! Replaces the spans of a text. Every function takes spans that are sorted and disjoint.

use super::{
    marker::{self, Fingerprint},
    placeholder, reference,
    shape::Shape,
    span::{PrivacyReason, Span, disjoint},
    text::unescape,
    words::pieces,
};

/// The longest name in a placeholder.
const MAX_NAME_BYTES: usize = 32;

/// Replaces each span by its [marker], for a conversation on disk.
pub(super) fn markers(text: &str, spans: &[Span]) -> String {
    replace(text, spans, |span| {
        let fingerprint = Fingerprint::of(&unescape(span.value(text)));
        if span.reason == PrivacyReason::Credential { fingerprint.credential_marker() } else { fingerprint.id_marker() }
    })
}

/// Replaces each span by a placeholder with its name, such as `[REDACTED:db-pw]`, for a lesson.
pub(super) fn placeholders(text: &str, spans: &[Span]) -> String {
    replace(text, spans, |span| placeholder_for(&span.name))
}

/// Replaces markers by placeholders, for text that a model or a person will read.
pub fn without_markers(text: &str) -> String {
    placeholders(text, &marker::spans(text).collect::<Vec<_>>())
}

/// Replaces `value` wherever it is no part of a longer word, also as JSON spells it.
pub fn replace_value(text: &str, value: &str, with: &str) -> String {
    let quoted = serde_json::Value::from(value).to_string();
    let is_whole = |span: &Span| {
        let is_word = |it: char| it.is_ascii_alphanumeric() || it == '_';
        !text[..span.range.start].ends_with(is_word) && !text[span.range.end..].starts_with(is_word)
    };
    let found = [value, &quoted[1..quoted.len() - 1]].into_iter().flat_map(|spelling| text.match_indices(spelling));
    let spans =
        found.map(|(at, found)| Span::new(at..at + found.len(), "", PrivacyReason::Credential)).filter(is_whole);
    replace(text, &disjoint(spans.collect()), |_| with.to_owned())
}

/// Replaces each span by what `with` returns for it.
pub(super) fn replace(text: &str, spans: &[Span], mut with: impl FnMut(&Span) -> String) -> String {
    let mut out = String::with_capacity(text.len());
    let mut copied = 0;
    for span in spans {
        out.push_str(&text[copied..span.range.start]);
        out.push_str(&with(span));
        copied = span.range.end;
    }
    out + &text[copied..]
}

fn placeholder_for(name: &str) -> String {
    if reference::is_kind(name) {
        return placeholder::of_kind(name);
    }
    let words: Vec<&str> = pieces(name).filter(|word| word.is_ascii()).collect();
    let mut kind = words.join("-").to_lowercase();
    kind.truncate(MAX_NAME_BYTES);
    // A name that looks generated may itself be a secret.
    let is_usable = kind.len() >= 2 && Shape::of(name) != Shape::Opaque;
    placeholder::of_kind(if is_usable { kind.trim_end_matches('-') } else { placeholder::UNNAMED })
}
