//! Finds the values in a text that are not plainly harmless.
//!
//! Five passes propose values: by assignment, by position in a command or a table, by a statement in prose, and by look.
//! [`Scan::judge`] weighs the [`Role`] of a value's name against its [`Shape`]. Every pass looks at a bounded
//! neighbourhood, so a scan takes linear time.

mod assignments;
mod commands;
mod identifiers;
mod literals;
mod prose;
mod tables;

use std::{borrow::Cow, cmp::Reverse, ops::Range};

use folklore_store::redact::Allow;

pub(super) use self::{commands::tool_operands, identifiers::is_labelled_id, prose::mentions_credential};
use super::{
    marker,
    names::Role,
    shape::Shape,
    words::{among, is_listed, pieces},
};

/// The longest value that is read as one.
const MAX_VALUE_BYTES: usize = 512;
/// Quotations inside quotations that are read.
const MAX_DEPTH: usize = 3;
/// A shorter id of a commit is public without any context.
const MIN_ID_BYTES: usize = 10;

/// Why a value is private, the gravest reason first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    /// It is given as a credential.
    Credential,
    /// It looks generated or made hard to guess.
    Opaque,
    /// It is a long number, such as that of a card, an account or a phone.
    LongNumber,
    /// Nothing speaks against it, but neither its name nor its words show it to be harmless.
    Unfamiliar,
}

#[derive(Debug, Clone)]
pub(super) struct Value {
    pub range: Range<usize>,
    /// What it was given for; may be empty.
    pub name: String,
    pub reason: Reason,
}

/// How a text is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Syntax {
    /// A shell command, or a tool call with JSON arguments.
    Command,
    /// A prompt, an output or a lesson. Code in backticks is read as a command.
    Prose,
}

struct Scan<'t> {
    text: &'t str,
    /// Whether the text is known to be about a credential, which makes every unknown name suspect.
    is_wary: bool,
    found: Vec<Value>,
}

/// The private values of `text`, in order and disjoint.
pub(super) fn values(text: &str, syntax: Syntax, is_wary: bool) -> Vec<Value> {
    let (plain, offsets) = unescape(text);
    let mut scan = Scan { text: &plain, is_wary, found: Vec::new() };
    scan.assignments();
    scan.commands(syntax);
    scan.statements();
    scan.tables();
    scan.literals();
    let mut found = scan.found;
    found.retain(|value| !identifiers::is_public(&plain, value));
    found.retain(|value| !Allow::in_force().has(&plain[value.range.clone()]));
    if let Some(offsets) = offsets {
        found.iter_mut().for_each(|value| value.range = offsets[value.range.start]..offsets[value.range.end]);
    }
    disjoint(found)
}

/// The words of a command that look generated, but that it shows to be the ids of commits or the like.
pub(super) fn public_ids(command: &str) -> impl Iterator<Item = &str> {
    let words = command.split(|c: char| !c.is_ascii_alphanumeric());
    words.filter(move |word| {
        let start = word.as_ptr().addr() - command.as_ptr().addr();
        let value = Value { range: start..start + word.len(), name: String::new(), reason: Reason::Opaque };
        word.len() >= MIN_ID_BYTES
            && word.bytes().all(|b| b.is_ascii_hexdigit())
            && identifiers::is_public(command, &value)
    })
}

/// Sorts values and joins those that overlap.
pub(super) fn disjoint(mut values: Vec<Value>) -> Vec<Value> {
    values.sort_by_key(|value| (value.range.start, Reverse(value.range.end), value.name.is_empty(), value.reason));
    values.dedup_by(|next, kept| {
        let overlaps = next.range.start < kept.range.end;
        if overlaps
            && (kept.reason, next.reason) == (Reason::Unfamiliar, Reason::Credential)
            && next.range.end < kept.range.end
        {
            // A connection string is unfamiliar only because of the password in it.
            *kept = next.clone();
        } else if overlaps {
            kept.range.end = kept.range.end.max(next.range.end);
            kept.reason = kept.reason.min(next.reason);
        }
        overlaps
    });
    values
}

/// `text` with each of the sorted and disjoint `values` replaced.
pub(super) fn replace<'v>(
    text: &str,
    values: impl IntoIterator<Item = &'v Value>,
    with: impl Fn(&Value) -> String,
) -> String {
    let (mut out, mut from) = (String::with_capacity(text.len()), 0);
    for value in values {
        out.extend([&text[from..value.range.start], &with(value)]);
        from = value.range.end;
    }
    out + &text[from..]
}

/// Decodes the escapes of text that contains JSON strings, and gives the original offset of each byte.
pub(super) fn unescape(text: &str) -> (Cow<'_, str>, Option<Vec<usize>>) {
    if !text.contains('\\') || !text.contains("\\\"") && !text.contains("{\"") {
        return (text.into(), None);
    }
    let (mut plain, mut offsets) = (String::with_capacity(text.len()), Vec::with_capacity(text.len() + 1));
    let mut chars = text.char_indices().peekable();
    while let Some((at, c)) = chars.next() {
        let c = match chars.next_if(|(_, next)| c == '\\' && "nrt\"\\".contains(*next)) {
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

impl<'t> Scan<'t> {
    /// The range of `part`, which is a slice of the text.
    fn range_of(&self, part: &str) -> Range<usize> {
        let start = part.as_ptr().addr() - self.text.as_ptr().addr();
        start..start + part.len()
    }

    fn add(&mut self, value: &'t str, name: &str, reason: Reason) {
        self.found.push(Value { range: self.range_of(value), name: name.into(), reason });
    }

    /// Adds `value` unless it is plainly harmless for a name with this role.
    fn judge(&mut self, value: &'t str, name: &str, role: Role) {
        let role = if role == Role::Unknown && self.is_wary { Role::Ambiguous } else { role };
        // The other passes judge the parts of a script, a list of options or a connection string.
        let is_compound = value.starts_with(['-', '{', '[']) && value.contains([' ', '"'])
            || value.trim_end_matches('=').contains('=')
            || value.contains("[REDACTED:")
            || value.starts_with('-') && role != Role::Credential;
        let reason = match (role, Shape::of(value)) {
            (_, Shape::Inert | Shape::Location | Shape::Number(..=2)) => return,
            (Role::Credential, _) if is_mode(name, value) => return,
            (Role::Credential, _) => Reason::Credential,
            _ if is_compound => return,
            (_, Shape::Opaque) if marker::is_marker(value) || !value.contains([' ', '/', ':']) => Reason::Opaque,
            (Role::Ambiguous, Shape::Number(4..)) | (Role::Unknown, Shape::Number(6..)) => Reason::Unfamiliar,
            (Role::Ambiguous | Role::Unknown, Shape::Opaque) if value.matches(' ').count() < 4 => Reason::Unfamiliar,
            (Role::Ambiguous | Role::Unknown, Shape::Uncommon)
                if !is_qualified_name(value, role) && !is_constant(value) =>
            {
                Reason::Unfamiliar
            }
            _ => return,
        };
        // The password of `user:password` may be repeated without its user.
        let pair = value.split_once(':').filter(|(user, rest)| {
            reason == Reason::Credential && !user.is_empty() && rest.len() > 3 && !value.contains([' ', '['])
        });
        match pair {
            Some((user, password)) => [user, password].into_iter().for_each(|part| self.add(part, name, reason)),
            None => self.add(value, name, reason),
        }
    }
}

/// Whether a setting says how credentials are used, as `credentials: 'same-origin'` and `id-token: write` do.
fn is_mode(name: &str, value: &str) -> bool {
    let is_word = |word: &str| word.bytes().all(|b| b.is_ascii_lowercase()) && is_listed(word);
    pieces(name).last().is_some_and(|last| among(last, "credentials auth token"))
        && value.split('-').count() <= 2
        && value.split('-').all(is_word)
}

/// Whether a value is written as the member of an enumeration, such as `LOCAL_QUORUM`.
fn is_constant(value: &str) -> bool {
    value.contains('_')
        && value.bytes().all(|b| b.is_ascii_uppercase() || b == b'_')
        && pieces(value).any(|word| is_listed(&word.to_lowercase()))
}

/// Whether a value is a relative path or a name with several levels, such as a module or a host.
fn is_qualified_name(value: &str, role: Role) -> bool {
    let parts = || value.split(['.', '/', ':']).filter(|part| !part.is_empty());
    let common = parts().filter(|part| Shape::of(part) == Shape::Common).count();
    // Words that are joined by dots may be a passphrase.
    let has_common_part = if value.contains('/') { common > 0 } else { common * 2 >= parts().count() };
    let has_levels = value.contains('/') || role == Role::Unknown && (value.contains('.') || value.contains("::"));
    has_levels && has_common_part && !value.contains([' ', '@'])
}

/// The contents of the quotation that `text` starts with, and the rest. An unclosed one ends with its line or code span.
fn quotation(text: &str) -> Option<(&str, &str)> {
    let open = text.chars().next()?;
    let close = match open {
        '"' | '\'' | '`' => open,
        '“' | '„' => {
            if open == '“' {
                '”'
            } else {
                '“'
            }
        }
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
fn head(text: &str, bytes: usize) -> &str {
    (0..=bytes.min(text.len())).rev().find_map(|end| text.get(..end)).unwrap_or_default()
}

/// At most the last `bytes` of `text`.
fn tail(text: &str, bytes: usize) -> &str {
    (text.len().saturating_sub(bytes)..=text.len()).find_map(|start| text.get(start..)).unwrap_or_default()
}

/// A word without the punctuation of the sentence around it.
fn trim_punctuation(word: &str) -> &str {
    let word = word.trim_start_matches(['(', '*']).trim_end_matches(['.', ',', ';', ':', ')', '?', '…']);
    let word = word.strip_suffix("**").unwrap_or(word);
    if word.contains(['[', '{']) { word } else { word.trim_end_matches([']', '}']) }
}

fn is_variable_name(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_uppercase())
        && word.bytes().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit() || b == b'_')
}
