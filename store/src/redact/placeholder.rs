//! Writes and recognises placeholders such as `[REDACTED:github-token]`.

use std::ops::Range;

const OPEN: &str = "[REDACTED:";

/// The longest kind that a placeholder may name.
pub(super) const MAX_KIND_BYTES: usize = 64;

/// The place of a secret in a text.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Span {
    /// Its bytes.
    pub range: Range<usize>,
    /// The kind, as in `[REDACTED:kind]`.
    pub rule: &'static str,
}

/// Adds the spans that were found after `earlier` had been replaced, with their ranges in the original text.
///
/// No rule reads a placeholder, so each later span lies between two earlier ones.
pub(super) fn add_later_spans(earlier: Vec<Span>, later: impl Iterator<Item = Span>) -> Vec<Span> {
    let mut earlier = earlier.into_iter().peekable();
    let mut all = Vec::new();
    // The end of the last earlier span that was passed, in the original text and in the redacted one.
    let mut original_end = 0;
    let mut redacted_end = 0;
    for Span { range, rule } in later {
        while let Some(span) = earlier.next_if(|span| redacted_end + span.range.start - original_end <= range.start) {
            redacted_end += span.range.start - original_end + OPEN.len() + span.rule.len() + 1;
            original_end = span.range.end;
            all.push(span);
        }
        let start = original_end + range.start - redacted_end;
        all.push(Span { range: start..start + range.len(), rule });
    }
    all.extend(earlier);
    all
}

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
    // Most texts are searched for a character in less time than a search for a string takes to set up.
    let placeholders = text.match_indices('[').filter_map(|(at, _)| {
        let rest = text[at..].strip_prefix(OPEN)?.as_bytes();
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
    fn a_later_span_gets_its_range_in_the_original_text() {
        let span = |range| Span { range, rule: "x" };
        // `ab SECRET cd` became `ab [REDACTED:x] cd`.
        let all = add_later_spans(vec![span(3..9)], [span(0..2), span(16..18)].into_iter());
        assert_eq!(all, [span(0..2), span(3..9), span(10..12)]);
    }

    #[test]
    fn a_kind_has_a_bounded_length() {
        let count = |bytes: usize| gaps(&format!("{OPEN}{}]", "a".repeat(bytes))).count();
        assert_eq!(count(MAX_KIND_BYTES), 2);
        assert_eq!(count(MAX_KIND_BYTES + 1), 1);
    }
}
