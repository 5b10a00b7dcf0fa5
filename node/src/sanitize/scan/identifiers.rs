//! Values that look generated but are public: commit ids, checksums, status codes and random seeds.

use super::{Reason, Value, head, mentions_credential, tail};
use crate::sanitize::{
    shape::is_digits,
    words::{among, is_function_word, pieces},
};

/// Words before the id of a revision, or before a checksum.
const REVISIONS: &str = "commit commits revision rev ref sha checksum digest checkout pick revert bisect rebase \
    migration upgrade downgrade pin pinned";
/// Words before a number that only makes a run repeatable.
const SEEDS: &str = "seed pythonhashseed epoch";
const MAX_SEED_DIGITS: usize = 10;
/// The lengths to which git shortens an id. So short a key is rare.
const SHORT_IDS: std::ops::RangeInclusive<usize> = 7..=9;
/// The bytes on each side of a value that are read as its context.
const CONTEXT_BYTES: usize = 80;
/// The words before a value that may name it.
const REACH: usize = 3;

pub(super) fn is_public(text: &str, value: &Value) -> bool {
    let literal = &text[value.range.clone()];
    let is_hex = literal.len() >= *SHORT_IDS.start() && literal.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
    let is_status =
        literal.strip_prefix("0x").is_some_and(|code| code.len() == 8 && u32::from_str_radix(code, 16).is_ok());
    if is_status && (value.reason != Reason::Credential || text[..value.range.start].ends_with("code ")) {
        return true;
    }
    if value.reason == Reason::Credential || !is_hex && !is_digits(literal) {
        return false;
    }
    let before = tail(&text[..value.range.start], CONTEXT_BYTES).rsplit('\n').next().unwrap_or_default();
    let after = head(&text[value.range.end..], CONTEXT_BYTES).split('\n').next().unwrap_or_default();
    let names: Vec<&str> = pieces(before).filter(|word| !is_digits(word) && !is_function_word(word)).collect();
    let is_named = |list: &str, reach: usize| names.iter().rev().take(reach).any(|word| among(word, list));
    if is_digits(literal) {
        return literal.len() <= MAX_SEED_DIGITS && is_named(SEEDS, 1);
    }
    // As in `actions/checkout@ID`.
    let is_pinned = before.ends_with('@') && before.rsplit(' ').next().is_some_and(|name| name.contains('/'));
    let is_short = SHORT_IDS.contains(&literal.len()) && !before.ends_with('=');
    let is_near_credential = mentions_credential(before) || mentions_credential(after) || is_named("key", REACH);
    is_named(REVISIONS, 1) || !is_near_credential && (is_named(REVISIONS, REACH) || is_pinned || is_short)
}
