//! Values that look generated but are public: commit ids, checksums, versions, status codes and random seeds.

use std::sync::LazyLock;

use regex::Regex;

use super::{Reason, Value, head, mentions_credential, tail};
use crate::sanitize::{
    shape::is_digits,
    words::{among, is_function_word, pieces},
};

/// Words before the id of a revision, or before a checksum.
const REVISIONS: &str = "commit commits revision rev ref sha checksum digest fingerprint checkout pick revert bisect \
    rebase migration upgrade downgrade pin pinned fixed landed merged introduced";
/// Words before a number that only makes a run repeatable.
const SEEDS: &str = "seed pythonhashseed epoch";
/// The digits of a seed of 128 bits.
const MAX_SEED_BYTES: usize = 39;
/// The lengths to which git shortens an id. So short a key is rare.
const SHORT_IDS: std::ops::RangeInclusive<usize> = 7..=9;
/// The bytes on each side of a value that are read as its context.
const CONTEXT_BYTES: usize = 80;
/// The words before a value that may name it.
const REACH: usize = 3;

/// Forms that say what they are.
static SELF_DESCRIBING: LazyLock<Regex> = LazyLock::new(|| {
    let forms = [
        // A checksum with its algorithm.
        r"sha(1|256|384|512)[-:][A-Za-z0-9+/]{27,}=*",
        // An advisory or a standard, with its year.
        r"[A-Z]+-(19|20)[0-9]{2}-[0-9]{1,7}|GHSA(-[a-z0-9]{4}){3}",
        // A time to the second, as in the name of a migration or in a version that is made from a commit.
        r"([0-9]+[-.])?20[0-9]{2}[01][0-9][0-3][0-9][0-2][0-9][0-5][0-9][0-5][0-9](-[0-9a-f]{12}|(_[a-z]+)*)",
        // The end of a tag that is made from a commit.
        r"([0-9]{1,4}|sha|main)-g?[0-9a-f]{7,8}",
        // A cloud resource with its kind.
        r"[a-z]{1,6}-0[0-9a-f]{16}",
        // A status code.
        r"0x[0-9A-Fa-f]{8}",
    ];
    Regex::new(&format!("^(?:{})$", forms.join("|"))).expect("the patterns are valid")
});

pub(super) fn is_public(text: &str, value: &Value) -> bool {
    let literal = &text[value.range.clone()];
    let before = tail(&text[..value.range.start], CONTEXT_BYTES).rsplit('\n').next().unwrap_or_default();
    // An exit code is no access code.
    if value.reason == Reason::Credential && !(before.ends_with("code ") && literal.starts_with("0x")) {
        return false;
    }
    if SELF_DESCRIBING.is_match(literal) {
        return true;
    }
    let digits = literal.trim_start_matches("0x");
    if !digits.bytes().all(|b| b.is_ascii_hexdigit()) {
        return false;
    }
    let names: Vec<&str> = pieces(before).filter(|word| !is_digits(word) && !is_function_word(word)).collect();
    let is_named = |list: &str, reach: usize| names.iter().rev().take(reach).any(|word| among(word, list));
    if is_digits(literal) || digits.len() < literal.len() {
        return literal.len() <= MAX_SEED_BYTES && is_named(SEEDS, 1);
    }
    // As in `actions/checkout@ID`.
    let is_pinned = before.ends_with('@') && before.rsplit(' ').next().is_some_and(|name| name.contains('/'));
    let is_short =
        SHORT_IDS.contains(&literal.len()) && !before.ends_with('=') && !literal.contains(char::is_uppercase);
    let after = head(&text[value.range.end..], CONTEXT_BYTES).split('\n').next().unwrap_or_default();
    let is_near_credential = mentions_credential(before) || mentions_credential(after) || is_named("key", REACH);
    is_named(REVISIONS, 1) || !is_near_credential && (is_named(REVISIONS, REACH) || is_pinned || is_short)
}
