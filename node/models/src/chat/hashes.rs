//! Keeps hashes of private text out of prompts, where a provider could test guesses against them.
//!
//! A conversation on disk has markers such as `redacted_048291375566` for secrets, and a hash where text was elided.

use std::sync::LazyLock;

use regex::{Captures, Regex};

/// A marker, also one whose end was cut off; the hash of an elision; or a placeholder.
static HASH: LazyLock<Regex> = LazyLock::new(|| {
    let pattern =
        r"redacted[-_](?<marker>[0-9]{4,12})|(?<elision>bytes elided), blake3 [0-9a-f]+|\[REDACTED:value-[0-9]+\]";
    Regex::new(pattern).expect("the pattern is valid")
});

/// Gives each marker a numbered placeholder, so that a model still sees which values are equal. Idempotent.
pub(super) fn numbered(text: &str) -> String {
    let mut seen: Vec<String> = Vec::new();
    let replace = |found: &Captures<'_>| {
        let Some(marker) = found.name("marker").map(|marker| marker.as_str()) else {
            return found.name("elision").map_or(&found[0], |elision| elision.as_str()).to_owned();
        };
        let number = seen.iter().position(|other| other == marker).unwrap_or_else(|| {
            seen.push(marker.to_owned());
            seen.len() - 1
        });
        format!("[REDACTED:value-{}]", number + 1)
    };
    HASH.replace_all(text, replace).into_owned()
}

/// The form in which a text equals a model's quotation of it, whatever the placeholders' numbers were.
pub fn without_hashes(text: &str) -> String {
    let replace = |found: &Captures<'_>| found.name("elision").map_or("[REDACTED:value]", |it| it.as_str()).to_owned();
    HASH.replace_all(text, replace).into_owned()
}
