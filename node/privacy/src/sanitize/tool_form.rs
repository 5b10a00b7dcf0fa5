//! Recognises a tool's name from a text alone, without the runs or the operator's definitions.

use std::{ops::Range, sync::LazyLock};

use regex::Regex;

use super::{
    shape::is_opaque,
    text::{head, tail},
    word_ranges::identifier_around,
    words::{is_digits, is_listed, pieces, segments},
};

/// A longer number is in no name by chance.
const MAX_DIGITS: usize = 4;
/// The bytes on each side of a name in which a text may call it a tool.
const CONTEXT_BYTES: usize = 24;

/// Whether underscores join words and short numbers, and a word is a common one. Some passwords have this form too.
pub(super) fn has_form_of_tool(name: &str) -> bool {
    let words = || segments(name).filter(|part| part.len() > 2 && part.chars().all(char::is_alphabetic));
    name.contains('_')
        && name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && words().count() > 1
        && words().any(|word| is_listed(&word.to_lowercase()))
        && !pieces(name).any(|piece| is_digits(piece) && piece.len() > MAX_DIGITS)
        && !segments(name).any(is_opaque)
}

/// Whether a part of a text is, or is in, a name that the text writes as a call or introduces as a tool.
pub(super) fn is_given_as_tool(text: &str, part: &Range<usize>) -> bool {
    // In "the password of the deploy tool: …", no tool follows.
    static BEFORE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"(?i)(?:\b(?:call|invoke|tool) |(?:(?:^|[\n"])tool|tool_?name)["']?: ?)["'`*]*$"#)
            .expect("the pattern is valid")
    });
    static AFTER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r#"^(?:\(| \{|["'`*]* tool\b)"#).expect("the pattern is valid"));
    let name = identifier_around(text, part);
    has_form_of_tool(&text[name.clone()])
        && (BEFORE.is_match(tail(&text[..name.start], CONTEXT_BYTES))
            || AFTER.is_match(head(&text[name.end..], CONTEXT_BYTES)))
}
