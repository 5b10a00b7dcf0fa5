//! Recognises by their form the words that no vocabulary lists: derived words, identifiers, algorithms and formulas.
//!
//! Such a term may still be a password. It is spared only where nothing but a neighbouring word speaks against it.

use super::{
    shape::{SIZES, is_opaque},
    words::{is_common, is_digits, is_function_word, is_listed, lower, odd_pairs, pieces, segments},
};

/// Endings that make abstract nouns, adjectives and adverbs. People choose concrete nouns as passwords.
const DERIVATIONS: [&str; 27] = [
    "tion", "sion", "ment", "ence", "ance", "ency", "ancy", "ity", "ness", "ship", "ism", "ison", "ure", "ery", "ory",
    "ive", "ous", "able", "ible", "less", "ful", "al", "ic", "ly", "ing", "ed", "ize",
];
const MIN_STEM_BYTES: usize = 4;
/// The most letters before and after the size in an algorithm's name.
const MAX_AFFIX_BYTES: usize = 6;

/// Whether a value is a word of the language, a name in source code, or a list of these.
pub(super) fn is_term(value: &str) -> bool {
    let is_single = |part: &str| is_word(part) || is_identifier(part) || is_algorithm(part) || is_api_version(part);
    value.split([',', ' ', ':', '/', '.']).filter(|part| !part.is_empty()).all(is_single)
}

fn is_word(word: &str) -> bool {
    if !word.bytes().all(|b| b.is_ascii_alphabetic()) || pieces(word).count() != 1 {
        return false;
    }
    let lower = lower(word);
    let singular = lower.strip_suffix('s').unwrap_or(&lower);
    let has_ending = |word: &str| {
        DERIVATIONS.iter().any(|ending| word.strip_suffix(ending).is_some_and(|stem| stem.len() >= MIN_STEM_BYTES))
    };
    is_listed(&lower) || (has_ending(&lower) || has_ending(singular)) && odd_pairs(word) <= 1
}

/// Whether several words are joined as in source code, and most of them are known.
fn is_identifier(name: &str) -> bool {
    if !name.bytes().all(|b| b.is_ascii_alphanumeric() || b"_-".contains(&b)) {
        return false;
    }
    let (numbers, words): (Vec<&str>, Vec<&str>) = pieces(name).partition(|piece| is_digits(piece));
    let known = words.iter().filter(|word| word.len() > 1 && is_word(word)).count();
    let unknown = words.iter().filter(|word| word.len() > 2 && !is_word(word)).count();
    let is_camel_case = name.starts_with(char::is_lowercase) && numbers.is_empty() && segments(name).count() == 1;
    let is_version =
        |number: &&str| number.len() == 1 && (unknown == 0 || !name.ends_with(*number)) || SIZES.contains(number);
    words.len() > 1
        && known > 0
        && unknown <= if is_camel_case { known + 1 } else { known.min(1) }
        && numbers.iter().all(is_version)
        && !segments(name).any(is_opaque)
}

/// Whether a name is built around a size in bits, as `secp256k1`, `aes256gcm` and `Ed25519` are.
pub(super) fn is_algorithm(name: &str) -> bool {
    if !name.bytes().all(|b| b.is_ascii_alphanumeric()) || !name.bytes().any(|b| b.is_ascii_digit()) {
        return false;
    }
    let parts: Vec<&str> = pieces(name).collect();
    let [family, size, variant @ ..] = &parts[..] else { return false };
    family.len() <= MAX_AFFIX_BYTES
        && !is_digits(family)
        && size.len() >= 3
        && SIZES.contains(size)
        && variant.len() <= 2
        && variant.iter().all(|part| part.len() <= if is_digits(part) { 1 } else { 3 })
}

/// Whether a name ends in the version of an API, as `v1beta1` does.
pub(super) fn is_api_version(name: &str) -> bool {
    let parts: Vec<&str> = pieces(name).collect();
    matches!(parts[..], [start, major, "alpha" | "beta", minor] if start.ends_with('v') && major.len() + minor.len() <= 3)
}

/// Whether a value is arithmetic or a call, as `spot*(1+r)` is.
pub(super) fn is_formula(value: &str) -> bool {
    let is_operand = |it: &str| is_digits(it) || pieces(it).filter(|piece| is_digits(piece)).all(|n| n.len() == 1);
    let has_operator = value.contains(['(', '*', '^', '+']);
    has_operator
        && value.chars().all(|c| c.is_alphanumeric() || "()[]{}*^+-/._,% ".contains(c))
        && segments(value).all(|segment| is_operand(segment) && !is_opaque(segment))
        && (value.contains('(') || segments(value).any(is_common))
}

/// Whether a value of several words reads as a sentence or a label, and not as a passphrase.
pub(super) fn is_sentence(value: &str) -> bool {
    if !value.contains(' ') {
        return false;
    }
    let words: Vec<&str> = segments(value).collect();
    let known = words.iter().filter(|word| is_digits(word) || word.len() == 1 || is_word(word)).count();
    let has_grammar = words.iter().any(|word| is_function_word(word));
    !words.iter().any(|word| is_opaque(word)) && (known == words.len() || has_grammar && known * 2 > words.len())
}
