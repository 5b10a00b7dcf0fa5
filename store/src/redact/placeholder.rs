//! Writes and recognises placeholders such as `[REDACTED:github-token]`.

use std::ops::Range;

const OPEN: &str = "[REDACTED:";

/// The longest kind that a placeholder may name.
pub(super) const MAX_KIND_BYTES: usize = 64;

/// Replaces each range by a placeholder of its kind. The ranges must be sorted and disjoint.
pub(super) fn render(text: &str, spans: impl IntoIterator<Item = (Range<usize>, &'static str)>) -> String {
    let mut out = String::with_capacity(text.len());
    let mut copied = 0;
    for (range, kind) in spans {
        out.extend([&text[copied..range.start], OPEN, kind, "]"]);
        copied = range.end;
    }
    out + &text[copied..]
}

/// Whether a text has placeholders and no other letters or digits, so that it identifies nothing.
pub fn is_all_redacted(text: &str) -> bool {
    text.contains(OPEN) && gaps(text).all(|gap| !text[gap].contains(char::is_alphanumeric))
}

/// The ranges of `text` between placeholders, in order. Any well-formed kind counts, even one that no rule has.
pub(super) fn gaps(text: &str) -> impl Iterator<Item = Range<usize>> {
    let placeholders = text.match_indices(OPEN).filter_map(|(at, _)| {
        let rest = &text.as_bytes()[at + OPEN.len()..];
        let kind = rest.iter().take(MAX_KIND_BYTES).take_while(|byte| is_kind_byte(**byte)).count();
        (kind > 0 && rest.get(kind) == Some(&b']')).then_some(at..at + OPEN.len() + kind + 1)
    });
    let mut from = 0;
    placeholders.chain(std::iter::once(text.len()..text.len())).map(move |placeholder| {
        let gap = from..placeholder.start;
        from = placeholder.end;
        gap
    })
}

pub(super) fn is_kind_byte(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_skip_well_formed_placeholders_only() {
        let text = "a[REDACTED:x-1]b[REDACTED:]c[REDACTED:Y]d[REDACTED:z";
        let found: Vec<&str> = gaps(text).map(|gap| &text[gap]).collect();
        assert_eq!(found, ["a", "b[REDACTED:]c[REDACTED:Y]d[REDACTED:z"]);
    }

    #[test]
    fn a_kind_has_a_bounded_length() {
        let count = |bytes: usize| gaps(&format!("{OPEN}{}]", "a".repeat(bytes))).count();
        assert_eq!(count(MAX_KIND_BYTES), 2);
        assert_eq!(count(MAX_KIND_BYTES + 1), 1);
    }
}
