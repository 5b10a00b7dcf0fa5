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

use folklore_store::redact::{self, Allow, Classes};

use self::judge::Scan;
pub(super) use self::{
    commands::tool_operands,
    identifiers::{is_labelled_id, public_ids},
};
use super::{
    span::{Reason, Span, disjoint},
    text::unescape_with_offsets,
};

/// How a text is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
    let mut scan = Scan { text: &plain, is_wary, found: Vec::new() };
    scan.assignments();
    scan.commands(syntax == Syntax::Command);
    scan.statements();
    scan.tables();
    scan.literals();
    let mut found = scan.found;
    found.retain(|span| !identifiers::is_public(&plain, span) && !Allow::in_force().has(span.value(&plain)));
    if let Some(offsets) = offsets {
        for span in &mut found {
            span.range = offsets[span.range.start]..offsets[span.range.end];
        }
    }
    disjoint(found)
}

/// The credentials that the patterns find in `text`, in order and disjoint. Each is named after its rule.
pub(super) fn credential_patterns(text: &str) -> Vec<Span> {
    let found = redact::scan(text, Classes::CREDENTIAL);
    found.into_iter().map(|span| Span::new(span.range, span.rule, Reason::Credential)).collect()
}
