//! Keeps the values that a lesson's readers have already, because the project's tracked source has them.

use std::collections::BTreeSet;

use super::Supplied;
use crate::sanitize::{
    marker::{self, Fingerprint},
    names::mentions_credential,
    scan::{Syntax, credential_patterns, scan},
    span::PrivacyReason,
};

/// The values that are looked up for one lesson or note file.
const MAX_VALUES: usize = 128;
/// A longer line is generated, and shows too little about a value in it.
const MAX_LINE_BYTES: usize = 1_000;
/// The lines that are read for each value.
const MAX_LINES: usize = 16;

impl Supplied {
    /// Keeps those values of `text` that the source has, unless `text`, the work or the source gives them as
    /// credentials. `search` returns the source's lines that have one of some values.
    pub fn keep_tracked(&mut self, text: &str, search: impl FnOnce(&BTreeSet<&str>) -> String) {
        let doubtful = self.doubtful_values(text);
        if doubtful.is_empty() {
            return;
        }
        let found = search(&doubtful);
        for value in doubtful {
            let lines = found.lines().filter(|line| line.len() <= MAX_LINE_BYTES && has_word(line, value));
            let lines: Vec<&str> = lines.take(MAX_LINES).collect();
            if !lines.is_empty() && !lines.iter().any(|line| gives_as_credential(line, value)) {
                self.forget(value);
                self.context_mut().tracked.insert(value.to_owned());
            }
        }
    }

    /// The values that `text` would lose, although nothing calls them credentials.
    pub(super) fn doubtful_values<'t>(&self, text: &'t str) -> BTreeSet<&'t str> {
        let mut doubtful = BTreeSet::new();
        let mut credentials = BTreeSet::new();
        let is_wary = mentions_credential(text);
        for line in text.lines() {
            let is_about_credential = mentions_credential(line);
            for span in scan(line, Syntax::Prose, is_wary) {
                if span.reason == PrivacyReason::Credential
                    || span.reason == PrivacyReason::Opaque && is_about_credential
                {
                    credentials.insert(span.value(line));
                } else {
                    doubtful.insert(span.value(line));
                }
            }
            doubtful.extend(self.repetitions(line).iter().map(|span| span.value(line)));
        }
        let is_credential = |value: &str| {
            credentials.contains(value)
                || self.values.credentials.contains(&Fingerprint::of(value))
                || marker::find(value).next().is_some()
        };
        doubtful.into_iter().filter(|value| !is_credential(value)).take(MAX_VALUES).collect()
    }
}

fn has_word(line: &str, value: &str) -> bool {
    line.match_indices(value).any(|(at, _)| {
        !line[..at].ends_with(char::is_alphanumeric) && !line[at + value.len()..].starts_with(char::is_alphanumeric)
    })
}

fn gives_as_credential(line: &str, value: &str) -> bool {
    let mut spans = scan(line, Syntax::Prose, false).into_iter().chain(credential_patterns(line));
    spans.any(|span| span.reason == PrivacyReason::Credential && span.value(line).contains(value))
}
