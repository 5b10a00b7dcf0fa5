//! Finds the values in a text that their context shows to be private.
//!
//! Five rules propose values: by assignment, by position in a command, by a statement in prose, by position in a table,
//! and by appearance. [`Scan::judge`] weighs the role of a value's name against its shape. Every rule reads a bounded
//! neighbourhood, so a scan takes linear time.
//!
//! The patterns of [`folklore_store::redact`] read assignments and commands too, but with the opposite bias. They apply
//! to all text, so they match only what is almost surely a secret. These rules pass only what is plainly harmless.

mod assignments;
mod commands;
mod identifiers;
mod judge;
mod literals;
mod prose;
mod tables;

use std::sync::LazyLock;

use folklore_store::{
    memo::Memo,
    redact::{self, Allow, Classes},
};

use self::judge::Scan;
pub(super) use self::{
    commands::tool_operands,
    identifiers::{is_labelled_id, public_ids},
};
use super::{
    span::{PrivacyReason, Span, disjoint},
    text::unescape_with_offsets,
    tool_form::is_given_as_tool,
};

/// The texts of about a hundred short runs.
const MAX_RECENT_TEXTS: usize = 1_024;
/// The result for a text with more values is not cached, which bounds the size of the cache.
const MAX_RECENT_SPANS: usize = 64;

/// How a text is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Syntax {
    /// A shell command, or a tool call with JSON arguments.
    Command,
    /// A prompt, an output or a lesson. Code in backticks is read as a command.
    Prose,
}

/// The private values of `text`, in order and disjoint.
///
/// `is_wary` says that the text is known to be about a credential, which makes every unknown name suspect.
pub(super) fn scan(text: &str, syntax: Syntax, is_wary: bool) -> Vec<Span> {
    let (plain, offsets) = unescape_with_offsets(text);
    let mut found = proposed_values(&plain, syntax, is_wary);
    found.retain(|span| !identifiers::is_public(&plain, span) && !Allow::in_force().has(span.value(&plain)));
    found.retain(|span| !is_given_as_tool(&plain, &span.range));
    if let Some(offsets) = offsets {
        for span in &mut found {
            span.range = offsets[span.range.start]..offsets[span.range.end];
        }
    }
    disjoint(found)
}

/// What the rules find in a text. A run's texts are scanned when they are recorded, and again for its receipts, its
/// precedents and its writer, so recent results are kept. They hold no value, and only a hash of their text.
fn proposed_values(text: &str, syntax: Syntax, is_wary: bool) -> Vec<Span> {
    type Key = (blake3::Hash, Syntax, bool);
    static RECENT: LazyLock<Memo<Key, Option<Vec<Span>>>> = LazyLock::new(|| Memo::new(MAX_RECENT_TEXTS));

    let mut fresh = None;
    let kept = RECENT.get_or_compute((blake3::hash(text.as_bytes()), syntax, is_wary), || {
        let found = fresh.insert(apply_rules(text, syntax, is_wary));
        if found.len() <= MAX_RECENT_SPANS { Some(found.clone()) } else { None }
    });
    fresh.or(kept).unwrap_or_else(|| apply_rules(text, syntax, is_wary))
}

fn apply_rules(text: &str, syntax: Syntax, is_wary: bool) -> Vec<Span> {
    let mut scan = Scan { text, is_wary, found: Vec::new() };
    scan.assignments();
    scan.commands(syntax == Syntax::Command);
    scan.statements();
    scan.tables();
    scan.literals();
    scan.found
}

/// The credentials that the patterns find in `text`, in order and disjoint. Each is named after its rule.
pub(super) fn credential_patterns(text: &str) -> Vec<Span> {
    let found = redact::scan(text, Classes::CREDENTIAL);
    found.into_iter().map(|span| Span::new(span.range, span.rule, PrivacyReason::Credential)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_scan_finds_what_the_rules_find() {
        let crowded = "password=Zq7vK2mXp9wL\n".repeat(MAX_RECENT_SPANS + 1);
        assert!(apply_rules(&crowded, Syntax::Prose, false).len() > MAX_RECENT_SPANS);
        let ranges = |spans: Vec<Span>| Vec::from_iter(spans.into_iter().map(|span| span.range));
        let ways = [(Syntax::Prose, false), (Syntax::Prose, true), (Syntax::Command, false), (Syntax::Command, true)];
        for text in ["mysql -u root -pwombat", "FOO=orchard ./deploy", &crowded] {
            for (syntax, is_wary) in ways.repeat(2) {
                let expected = ranges(apply_rules(text, syntax, is_wary));
                assert_eq!(ranges(proposed_values(text, syntax, is_wary)), expected, "{text}");
            }
        }
    }
}
