//! The stand-in for a private value in text that a model or a person reads, such as `[REDACTED:db-pw]`.
//!
//! The patterns of [`folklore_store::redact`] write the same form.

use std::{borrow::Cow, ops::Range, sync::LazyLock};

use regex::{Captures, NoExpand, Regex};

use super::names::hints_at_credential;

/// The kind of a value that has no usable name.
pub const UNNAMED: &str = "value";

pub(super) const START: &str = "[REDACTED:";

/// Shortening a text may have cut off the end of its last placeholder.
static PLACEHOLDER: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\[REDACTED:[\w-]*\]?").expect("the pattern is valid"));

pub fn of_kind(kind: &str) -> String {
    format!("{START}{kind}]")
}

pub fn occurs_in(text: &str) -> bool {
    text.contains(START)
}

pub fn replace_all<'t>(text: &'t str, with: &str) -> Cow<'t, str> {
    PLACEHOLDER.replace_all(text, NoExpand(with))
}

pub fn ranges(text: &str) -> Vec<Range<usize>> {
    PLACEHOLDER.find_iter(text).map(|found| found.range()).collect()
}

/// The placeholders of `text` that stand for anything but a credential.
pub fn holes(text: &str) -> impl Iterator<Item = &str> {
    PLACEHOLDER.find_iter(text).map(|found| found.as_str()).filter(|placeholder| !hints_at_credential(placeholder))
}

/// Replaces the [`holes`] of a quoted error by the ellipsis that stands for its other varying parts.
pub fn elide_holes(text: &str) -> Cow<'_, str> {
    PLACEHOLDER.replace_all(text, |found: &Captures<'_>| {
        if hints_at_credential(&found[0]) { &found[0] } else { "…" }.to_owned()
    })
}

#[cfg(test)]
mod tests {
    use folklore_store::redact::{Classes, redact};

    use super::*;

    #[test]
    fn every_form_of_a_placeholder_is_recognised() {
        let by_pattern = redact("cd /home/mkoenig/src", Classes::ALL).text;
        for (text, expected) in [
            (&*by_pattern, "cd /home/_/src"),
            (&of_kind("db-pw"), "_"),
            ("a [REDACTED:value-12] b", "a _ b"),
            ("log in with [REDACTED:pass…", "log in with _…"),
            ("the word REDACTED: [alone]", "the word REDACTED: [alone]"),
        ] {
            assert_eq!(replace_all(text, "_"), expected);
        }
    }
}
