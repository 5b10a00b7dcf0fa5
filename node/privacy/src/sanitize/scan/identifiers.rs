//! Values that look generated but are public: commit ids, checksums, versions, status codes and random seeds.

use std::sync::LazyLock;

use regex::Regex;

use crate::sanitize::{
    marker,
    names::{is_credential_word, mentions_credential},
    shape::{Shape, is_decorated},
    span::{PrivacyReason, Span},
    text::{head, range_in, tail},
    words::{among, is_digits, is_function_word, is_listed, pieces},
};

/// Words before the id of a revision, or before a checksum.
const REVISIONS: &str = "commit commits revision rev ref sha checksum digest fingerprint checkout pick revert bisect \
    rebase migration upgrade downgrade pin pinned fixed landed merged introduced";
/// Words before a number that only makes a run repeatable.
const SEEDS: &str = "seed pythonhashseed epoch";
/// Nouns that say by themselves what kind of public id follows.
const KINDS: &str = "commit revision sha md hash checksum digest fingerprint etag uuid guid arn trace span image version \
    build run job migration subscription tenant zone contract mac";
const CHECKSUMS: &str = "sha hash checksum digest fingerprint";
/// Things whose id gives access, or is about a person.
const PRIVATE_OWNERS: &str = "session access role login user customer client account member contact order invoice \
    payment transaction card license ticket";
/// Words between a label and its value. "With" is left out, because in "sign the commit with" a key follows.
const LINKS: &str = "is was be at s";
/// The hexadecimal digits of a seed of 64 bits. A longer one may be that of a key.
const MAX_HEX_SEED_BYTES: usize = 16;
const COMMIT_ID_BYTES: usize = 40;
/// The digits of a seed of 128 bits.
const MAX_SEED_BYTES: usize = 39;
/// The shortest id that [`public_ids`] reports. A shorter id of a commit is public without any context.
const MIN_ID_BYTES: usize = 10;
/// The lengths to which git shortens an id. Keys are rarely this short.
const SHORT_IDS: std::ops::RangeInclusive<usize> = 7..=9;
/// The bytes on each side of a value that are read as its context.
const CONTEXT_BYTES: usize = 80;
/// The words before a value that may name it.
const REACH: usize = 3;

/// Formats that identify a public value without any context.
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
        // The name that a controller gives to a replica.
        r"[a-z][a-z-]*-[0-9a-f]{9,10}-[a-z0-9]{5}",
        // A suite of ciphers.
        r"([A-Z0-9]{2,8}[-_])+SHA(256|384|512)",
        // The address of a contract. A key has 64 digits.
        r"0x[0-9A-Fa-f]{40}",
        // A status code.
        r"0x[0-9A-Fa-f]{8}",
    ];
    Regex::new(&format!("^(?:{})$", forms.join("|"))).expect("the patterns are valid")
});

/// Whether `before`, the text that leads up to a value, calls it the id or the checksum of a technical thing.
pub(super) fn is_labelled(before: &str) -> bool {
    let clause = tail(before, CONTEXT_BYTES).rsplit(['\n', ';']).next().unwrap_or_default();
    let clause = clause.rsplit(". ").next().unwrap_or_default();
    let mut words: Vec<String> = pieces(clause).filter(|word| !is_digits(word)).map(str::to_lowercase).collect();
    while words.pop_if(|word| among(word, LINKS)).is_some() {}
    let Some(label) = words.pop() else { return false };
    let owner = words.last().map_or("", String::as_str);
    if is_credential_word(owner) || among(owner, PRIVATE_OWNERS) {
        return false;
    }
    // As verbs, these are followed by anything.
    let is_verb = among(&label, "run build") && owner.is_empty();
    among(&label, KINDS) && !is_verb || label == "id" && is_listed(owner)
}

/// Whether `literal` looks like an id rather than a password, and `before` [labels](is_labelled) it as one.
pub(in crate::sanitize) fn is_labelled_id(before: &str, literal: &str) -> bool {
    let is_chosen = is_decorated(literal) || pieces(literal).count() == 2 && Shape::of(literal) == Shape::Opaque;
    // Ids are written in one case. Only a checksum looks like a key.
    let digits = literal.trim_start_matches("0x");
    let is_mixed_case = digits.contains(char::is_uppercase) && digits.contains(|c| ('g'..='z').contains(&c));
    let may_be_key = is_mixed_case && !pieces(tail(before, CONTEXT_BYTES)).any(|word| among(word, CHECKSUMS));
    literal.contains(|c: char| c.is_ascii_digit())
        && !may_be_key
        && !is_chosen
        && marker::find(literal).next().is_none()
        && is_labelled(before)
}

/// Whether a word is a repository at a commit, as in `actions/checkout@ID`.
pub(super) fn is_pinned(word: &str) -> bool {
    word.split_once('@').is_some_and(|(name, id)| name.contains('/') && id.len() == COMMIT_ID_BYTES)
}

/// The words of a command that look generated, but that it shows to be the ids of commits or the like.
pub(in crate::sanitize) fn public_ids(command: &str) -> impl Iterator<Item = &str> {
    command.split(|c: char| !c.is_ascii_alphanumeric()).filter(move |word| {
        word.len() >= MIN_ID_BYTES
            && word.bytes().all(|b| b.is_ascii_hexdigit())
            && is_public(command, &Span::new(range_in(command, word), "", PrivacyReason::Opaque))
    })
}

/// Whether the format of a span, or the words around it, show it to be a public id.
pub(super) fn is_public(text: &str, span: &Span) -> bool {
    let literal = span.value(text);
    let before = tail(&text[..span.range.start], CONTEXT_BYTES).rsplit('\n').next().unwrap_or_default();
    // After "code", a hexadecimal number is an exit status and not a credential.
    if span.reason == PrivacyReason::Credential && !(before.ends_with("code ") && literal.starts_with("0x")) {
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
    if is_unix_time(literal) && !is_named(PRIVATE_OWNERS, REACH) && !is_named("phone number iban", REACH) {
        return span.reason == PrivacyReason::LongNumber || is_named(SEEDS, 1);
    }
    if is_digits(literal) || digits.len() < literal.len() {
        return literal.len() <= MAX_SEED_BYTES && is_named(SEEDS, 1);
    }
    // As in `actions/checkout@ID`.
    let is_pinned = before.ends_with('@') && before.rsplit(' ').next().is_some_and(|name| name.contains('/'));
    let is_linked = ["/blob/", "/tree/", "/commit/"].iter().any(|path| before.ends_with(path));
    if (is_pinned || is_linked) && literal.len() == COMMIT_ID_BYTES
        || literal.len() <= MAX_HEX_SEED_BYTES && is_named(SEEDS, 1)
    {
        return true;
    }
    let is_short =
        SHORT_IDS.contains(&literal.len()) && !before.ends_with('=') && !literal.contains(char::is_uppercase);
    let after = head(&text[span.range.end..], CONTEXT_BYTES).split('\n').next().unwrap_or_default();
    let is_near_credential = mentions_credential(before) || mentions_credential(after) || is_named("key", REACH);
    let is_given_to_git = before.ends_with(' ') && is_named("git", REACH) && literal.len() <= COMMIT_ID_BYTES;
    let is_revision = is_named(REVISIONS, REACH) || is_given_to_git || is_pinned || is_short;
    is_named(REVISIONS, 1) || is_revision && !is_near_credential
}

/// Whether a number is a time of the years 2017 to 2030, in seconds or milliseconds.
fn is_unix_time(number: &str) -> bool {
    is_digits(number) && [10, 13].contains(&number.len()) && ("15".."19").contains(&&number[..2])
}
