//! The lexical pieces that the rules share: JSON escapes, quotations, punctuation and bounded windows.

use std::{borrow::Cow, ops::Range};

/// The longest value that is read as one.
pub(super) const MAX_VALUE_BYTES: usize = 512;

/// Decodes the escapes of a text that contains JSON strings.
pub(super) fn unescape(text: &str) -> Cow<'_, str> {
    unescape_with_offsets(text).0
}

/// Like [`unescape`]. If it decodes the text, it also returns the original offset of each byte and of the end.
pub(super) fn unescape_with_offsets(text: &str) -> (Cow<'_, str>, Option<Vec<usize>>) {
    let has_json_escapes = text.contains('\\') && (text.contains("\\\"") || text.contains("{\""));
    if !has_json_escapes && !text.contains("\\u") {
        return (text.into(), None);
    }
    let mut plain = String::with_capacity(text.len());
    let mut offsets = Vec::with_capacity(text.len() + 1);
    let mut chars = text.char_indices().peekable();
    while let Some((at, c)) = chars.next() {
        if c == '\\'
            && let Some((letter, rest)) = escaped_letter(&text[at..])
        {
            while chars.next_if(|(next, _)| *next < text.len() - rest.len()).is_some() {}
            plain.push(letter);
            offsets.extend(at..at + letter.len_utf8());
            continue;
        }
        let c = match chars.next_if(|(_, next)| has_json_escapes && c == '\\' && "nrt\"\\".contains(*next)) {
            Some((_, 'n' | 'r')) => '\n',
            Some((_, 't')) => ' ',
            Some((_, escaped)) => escaped,
            None => c,
        };
        plain.push(c);
        offsets.extend(at..at + c.len_utf8());
    }
    offsets.push(text.len());
    (plain.into(), Some(offsets))
}

/// The character beyond ASCII whose escape starts `text`, and the rest. Undecoded, a name would look like a key.
fn escaped_letter(text: &str) -> Option<(char, &str)> {
    /// Each level of nesting doubles the backslashes.
    fn unit(text: &str) -> Option<(u16, &str)> {
        let digits = [r"\u", r"\\u", r"\\\\u"].into_iter().find_map(|start| text.strip_prefix(start))?;
        let (hex, rest) = digits.split_at_checked(4)?;
        Some((u16::from_str_radix(hex, 16).ok()?, rest))
    }
    let (first, rest) = unit(text).filter(|(code, _)| *code > 0x7f)?;
    if let Some(letter) = char::from_u32(first.into()) {
        return Some((letter, rest));
    }
    let (second, rest) = unit(rest)?;
    Some((char::decode_utf16([first, second]).next()?.ok()?, rest))
}

/// The range of `part`, which must be a slice of `text`.
pub(super) fn range_in(text: &str, part: &str) -> Range<usize> {
    let start = part.as_ptr().addr() - text.as_ptr().addr();
    start..start + part.len()
}

/// The contents of the quotation that `text` starts with, and the rest. An unclosed one ends with its line or code span.
pub(super) fn quotation(text: &str) -> Option<(&str, &str)> {
    let open = text.chars().next()?;
    let close = match open {
        '"' | '\'' | '`' => open,
        '“' => '”',
        '„' => '“',
        '‘' => '’',
        '«' => '»',
        '「' => '」',
        _ => return None,
    };
    let rest = &text[open.len_utf8()..];
    let line = head(rest, MAX_VALUE_BYTES).split('\n').next().unwrap_or_default();
    let is_closing = |at: &usize| !line[at + close.len_utf8()..].starts_with(|c: char| c.is_ascii_alphanumeric());
    Some(match line.match_indices(close).map(|(at, _)| at).find(is_closing) {
        Some(end) => (&rest[..end], &rest[end + close.len_utf8()..]),
        None => rest.split_at(line.find('`').unwrap_or(line.len())),
    })
}

/// At most the first `bytes` of `text`.
pub(super) fn head(text: &str, bytes: usize) -> &str {
    (0..=bytes.min(text.len())).rev().find_map(|end| text.get(..end)).unwrap_or_default()
}

/// At most the last `bytes` of `text`.
pub(super) fn tail(text: &str, bytes: usize) -> &str {
    (text.len().saturating_sub(bytes)..=text.len()).find_map(|start| text.get(start..)).unwrap_or_default()
}

/// A word without the punctuation of the sentence around it.
pub(super) fn trim_punctuation(word: &str) -> &str {
    let word = word.trim_start_matches(['(', '*']).trim_end_matches(['.', ',', ';', ':', ')', '?', '…']);
    let word = word.strip_suffix("**").unwrap_or(word);
    if word.contains(['[', '{']) { word } else { word.trim_end_matches([']', '}']) }
}

/// Whether a word is written as an environment variable is.
pub(super) fn is_variable_name(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_uppercase())
        && word.bytes().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit() || b == b'_')
}
