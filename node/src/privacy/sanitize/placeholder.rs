//! The stand-in for a private value in text that a model or a person reads, such as `[REDACTED:db-pw]`.
//!
//! The patterns of [`folklore_store::redact`] write the same form.

use std::{borrow::Cow, sync::LazyLock};

use regex::{NoExpand, Regex};

/// The kind of a value that has no usable name.
pub(crate) const UNNAMED: &str = "value";

pub(super) const START: &str = "[REDACTED:";

pub(crate) fn of_kind(kind: &str) -> String {
    format!("{START}{kind}]")
}

pub(crate) fn occurs_in(text: &str) -> bool {
    text.contains(START)
}

pub(crate) fn replace_all<'t>(text: &'t str, with: &str) -> Cow<'t, str> {
    // Shortening a text may have cut off the end of its last placeholder.
    static PLACEHOLDER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\[REDACTED:[\w-]*\]?").expect("the pattern is valid"));
    PLACEHOLDER.replace_all(text, NoExpand(with))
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
