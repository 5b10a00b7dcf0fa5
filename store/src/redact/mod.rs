//! Replaces secrets with placeholders such as `[REDACTED:aws-access-key-id]` before text is hashed, stored or sent.
//!
//! [`Class::Credential`] (keys, tokens, passwords) is redacted before storage. [`Class::Identity`] (e-mail addresses,
//! home directories, private addresses, internal hosts) is redacted before text leaves the node. Lessons and finished
//! runs get both.
//!
//! The rules follow the token formats that providers publish. One automaton finds the keywords of all rules, and each
//! rule inspects a bounded window around its keyword, so scanning takes linear time. Regular expressions are compiled
//! on first use.
//!
//! Overlapping matches are merged and named after one rule, preferring credentials, then provider formats, then the
//! longer match, the earlier match and table order.
//!
//! Tested guarantees:
//!
//! - [`redact`] is deterministic and idempotent, and [`fires`] finds nothing of the same classes in its output.
//! - Text without secrets is returned borrowed and unchanged.
//! - A matched value is never retained, returned or logged.
//!
//! ```
//! use folklore_store::redact::{Classes, redact};
//!
//! let text = format!("export GITHUB_TOKEN=ghp_{}", "aB3dE5gH7jK9".repeat(3));
//! let redacted = redact(&text, Classes::CREDENTIAL);
//! assert_eq!(redacted.text, "export GITHUB_TOKEN=[REDACTED:github-token]");
//! assert_eq!((redacted.fired[0].rule, redacted.fired[0].count), ("github-token", 1));
//! ```

mod allow;
mod assignment;
mod authority;
mod contextual;
mod entropy;
mod generic;
mod haystack;
mod identity;
mod placeholder;
mod private_key;
mod rule;
mod scanner;
mod technical;
mod tokens;
mod truncate;

#[cfg(test)]
mod samples;
#[cfg(test)]
mod tests;

pub use allow::{Allow, AllowError, MAX_ALLOWED, MAX_ALLOWED_BYTES, MIN_ALLOWED_BYTES};
pub(crate) use haystack::floor;
pub use placeholder::{Span, is_all_redacted};
use scanner::{Match, Scanner};
use std::borrow::Cow;
use std::fmt;
use std::ops::ControlFlow;
pub(crate) use truncate::{begin_after, end_before};

/// Version of the rule set. Goes up whenever a text could be redacted differently than before, so that a bank can tell
/// which of its bodies were made under older rules.
pub const RULES_VERSION: u32 = 6;

/// What a rule protects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Class {
    /// Keys, tokens and passwords. They are never stored.
    Credential,
    /// E-mail addresses, home directories, private addresses and internal hosts. They never leave a node.
    Identity,
}

/// The set of classes to look for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Classes(u8);

impl Classes {
    /// Credentials only, for text that is stored but not shared.
    pub const CREDENTIAL: Self = Self(1);
    /// Identity data only.
    pub const IDENTITY: Self = Self(2);
    /// Both classes, for every lesson and for all text that leaves the node.
    pub const ALL: Self = Self(3);

    /// Whether `class` is in the set.
    pub const fn has(self, class: Class) -> bool {
        match class {
            Class::Credential => self.0 & Self::CREDENTIAL.0 != 0,
            Class::Identity => self.0 & Self::IDENTITY.0 != 0,
        }
    }
}

/// How often one rule matched. It never holds the matched value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fired {
    /// The kind, as in `[REDACTED:kind]`.
    pub rule: &'static str,
    /// The class of the rule.
    pub class: Class,
    /// Placeholders of this kind that were put in.
    pub count: usize,
}

/// A text after redaction, with a report of what fired.
#[derive(Clone, PartialEq, Eq)]
pub struct Redacted<'t> {
    /// The text; borrowed when nothing was found.
    pub text: Cow<'t, str>,
    /// What was replaced, in the order of the rule table; empty when nothing was found.
    pub fired: Vec<Fired>,
}

impl fmt::Debug for Redacted<'_> {
    /// Shows lengths and counts only: the text may still hold what the other class would take out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Redacted").field("text_bytes", &self.text.len()).field("fired", &self.fired).finish()
    }
}

/// The most scans of one text. A replacement rarely reveals another match, as when a password runs into a second secret,
/// so the second scan usually finds nothing. The bound limits the cost of text that is crafted to need many.
const ROUNDS: usize = 8;

/// Replaces every secret of `classes` in `text` by a placeholder that names its kind.
///
/// Never fails, never panics; time is linear in the length of the text.
///
/// Values of the allow list in force ([`Allow::install`]) stay.
pub fn redact(text: &str, classes: Classes) -> Redacted<'_> {
    redact_but(text, classes, Allow::in_force())
}

/// The secrets that [`redact`] would replace in `text`, in order and disjoint.
pub fn scan(text: &str, classes: Classes) -> Vec<Span> {
    let rules = &Scanner::get().rules;
    let mut spans = Vec::new();
    replace_in_rounds(text, classes, Allow::in_force(), |matches| {
        let found = matches.iter().map(|found| Span { range: found.range.clone(), rule: rules[found.rule].id });
        spans = placeholder::add_later_spans(std::mem::take(&mut spans), found);
    });
    spans
}

/// Replaces matches until there are none, and shows those of each round to `visit`.
fn replace_in_rounds<'t>(
    text: &'t str,
    classes: Classes,
    allow: &Allow,
    mut visit: impl FnMut(&[Match]),
) -> Cow<'t, str> {
    let scanner = Scanner::get();
    let mut text = Cow::Borrowed(text);
    for _ in 0..ROUNDS {
        let matches = scanner.matches(&text, classes, allow);
        if matches.is_empty() {
            break;
        }
        visit(&matches);
        let spans = matches.into_iter().map(|found| (found.range, scanner.rules[found.rule].id));
        text = Cow::Owned(placeholder::render(&text, spans));
    }
    text
}

fn redact_but<'t>(text: &'t str, classes: Classes, allow: &Allow) -> Redacted<'t> {
    let scanner = Scanner::get();
    let mut counts: Vec<usize> = Vec::new();
    let text = replace_in_rounds(text, classes, allow, |matches| {
        counts.resize(scanner.rules.len(), 0);
        for found in matches {
            counts[found.rule] += 1;
        }
    });
    let mut fired: Vec<Fired> = Vec::new();
    for (rule, count) in scanner.rules.iter().zip(counts) {
        match fired.iter_mut().find(|fired| fired.rule == rule.id) {
            _ if count == 0 => {}
            // Several rules of the table may be for one kind.
            Some(same) => same.count += count,
            None => fired.push(Fired { rule: rule.id, class: rule.class, count }),
        }
    }
    Redacted { text, fired }
}

/// The kind of a secret of `classes` that `text` holds, or `None` when [`redact`] would leave the text as it is. Stops
/// at the first; used to quarantine what other nodes send.
pub fn fires(text: &str, classes: Classes) -> Option<&'static str> {
    fires_but(text, classes, Allow::in_force())
}

fn fires_but(text: &str, classes: Classes, allow: &Allow) -> Option<&'static str> {
    let scanner = Scanner::get();
    let mut first = None;
    scanner.for_each_match(text, classes, allow, |found| {
        first = Some(scanner.rules[found.rule].id);
        ControlFlow::Break(())
    });
    first
}

/// The rule of this name.
pub(crate) fn rule_named(name: &str) -> Option<&'static str> {
    Scanner::get().rules.iter().map(|rule| rule.id).find(|id| *id == name)
}
