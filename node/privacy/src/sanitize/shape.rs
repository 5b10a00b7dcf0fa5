//! Classifies a value by its appearance alone, without its name or context.

use super::{
    marker,
    word_ranges::is_capitalised,
    words::{WordList, among, is_common, is_digits, is_listed, lower, odd_pairs, pieces, segments},
};

pub(super) const LONG_WORD_LETTERS: usize = 12;
/// Fewer letters without a digit do not make a segment opaque.
pub(super) const MIN_RANDOM_LETTERS: usize = 14;

/// Numbers that are part of technical names, as in `Uint8Array`, `aes256` and `Http404`.
pub(super) const SIZES: WordList =
    WordList::new("8 16 32 64 86 128 192 224 256 384 401 403 404 500 512 1024 2048 4096 8601 25519");

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    /// Not a value of its own: a switch, a reference to a variable, or a placeholder.
    Inert,
    /// A number with this many significant digits, perhaps with a unit.
    Number(usize),
    /// A path or URL. Its parts are judged separately.
    Location,
    /// Common words, small numbers and versions.
    Common,
    /// Pronounceable, but not in the vocabulary: a project's name for something, or a password.
    Uncommon,
    /// Generated, or made hard to guess.
    Opaque,
}

impl Shape {
    pub fn of(value: &str) -> Self {
        Self::unless_words(value).unwrap_or_else(|| {
            if segments(value).all(is_plain) && !is_phrase(value) { Self::Common } else { Self::Uncommon }
        })
    }

    /// `None` for a common or an uncommon value. Telling those apart takes far longer.
    pub fn unless_words(value: &str) -> Option<Self> {
        let digits = value.trim_start_matches(['-', '+']).trim_end_matches(|c: char| c.is_ascii_alphabetic());
        let shape = if is_inert(value) {
            Self::Inert
        } else if marker::is_marker(value) {
            Self::Opaque
        } else if is_digits(digits) && value.len() <= digits.len() + 3 {
            let is_size =
                digits.parse::<u64>().is_ok_and(|n| n.trailing_zeros() >= 10 || n.wrapping_add(1).is_power_of_two());
            Self::Number(if is_size { 1 } else { digits.trim_end_matches('0').len() })
        } else if is_location(value) {
            Self::Location
        } else if is_decorated(value) || segments(value).any(|it| is_opaque(it) || is_random_letters(it, 8)) {
            Self::Opaque
        } else {
            return None;
        };
        Some(shape)
    }
}

/// Whether short or common words are strung together as in a passphrase.
fn is_phrase(value: &str) -> bool {
    let is_unlisted = |word: &&str| word.len() > 2 && is_letters(word) && !is_listed(&lower(word));
    value.split(' ').filter(|word| is_letters(word)).count() >= 3
        || segments(value).count() >= 3 && segments(value).filter(is_unlisted).count() >= 2
}

fn is_inert(value: &str) -> bool {
    const SWITCHES: WordList = WordList::new("true false yes no on off none null nil auto x xxx xxxx");
    let is_variable = |name: &str| {
        name.starts_with(['{', '('])
            || name.starts_with("env:")
            || pieces(name).next().is_some_and(is_common) && !is_opaque(name) && !has_password_symbols(name)
            || name.bytes().all(|b| b.is_ascii_uppercase() || b == b'_')
    };
    let is_enclosed = |(open, close): (&str, &str)| value.starts_with(open) && value.ends_with(close);
    !value.contains(char::is_alphanumeric)
        || SWITCHES.contains(value)
        || value.starts_with("[REDACTED") && value.find(']').is_none_or(|end| end + 1 == value.len())
        || value.strip_prefix('$').is_some_and(is_variable)
        || [("<", ">"), ("{{", "}}"), ("%", "%")].into_iter().any(is_enclosed)
        || pieces(value).next().is_some_and(|first| among(first, "your")) && segments(value).all(is_plain)
}

fn is_location(value: &str) -> bool {
    const EXTENSIONS: WordList = WordList::new(
        "json toml yaml yml ini cfg conf env txt pem crt key pub jks p12 pfx gpg asc xml sh py \
        js mjs cjs ts rs go rb sql db sock log csv md lock properties",
    );
    let has_extension = value.rsplit_once('.').is_some_and(|(_, extension)| EXTENSIONS.contains(extension));
    let is_rooted = ["/", "./", "../", "~/", ".\\", "C:\\"].iter().any(|root| value.starts_with(root));
    let is_path = (has_extension || is_rooted) && !value.contains([' ', '+', '=', '!', '#']);
    let is_dotfile = value.strip_prefix('.').is_some_and(|name| name.bytes().all(|b| b.is_ascii_lowercase()));
    value.contains("://") || is_dotfile || is_path && (has_extension || segments(value).next().is_none_or(is_plain))
}

/// Whether a value is only words, alone or joined as in a label.
pub(super) fn is_wording(value: &str) -> bool {
    value.chars().all(|c| c.is_alphabetic() || " _-".contains(c)) && Shape::of(value) != Shape::Opaque
}

fn is_letters(text: &str) -> bool {
    !text.is_empty() && text.chars().all(char::is_alphabetic)
}

/// Whether a segment is made of common words and of the numbers that versions and technical names have.
pub(super) fn is_plain(segment: &str) -> bool {
    let is_small = |number: &str| number.len() <= 2 || SIZES.contains(number);
    let has_word = pieces(segment).any(|piece| piece.len() > 3 && !is_digits(piece));
    let is_date = segment.len() == 8 && segment.starts_with("20");
    // Random text splits into many short pieces, each of which would pass as an abbreviation.
    let unlisted =
        pieces(segment).filter(|it| it.len() <= 4 && !is_digits(it) && (it.len() < 3 || !is_listed(&lower(it))));
    (segment.len() < 8 || unlisted.map(str::len).sum::<usize>() <= 4)
        && pieces(segment).all(|piece| match is_digits(piece) {
            true => is_small(piece) || !has_word && (piece.len() <= 5 || is_date),
            false => is_common(piece),
        })
}

/// Whether a segment looks generated or made hard to guess, and not like an identifier or an error code.
pub(super) fn is_opaque(segment: &str) -> bool {
    if segment.len() < 6 || !segment.is_ascii() || is_digits(segment) {
        return false;
    }
    if segment.bytes().all(|b| b.is_ascii_lowercase()) {
        return is_random_letters(segment, MIN_RANDOM_LETTERS);
    }
    let (numbers, words): (Vec<&str>, Vec<&str>) = pieces(segment).partition(|piece| is_digits(piece));
    let is_word = |word: &&&str| word.len() > 2 && (is_listed(&lower(word)) || word.len() > 3 && odd_pairs(word) == 0);
    let in_words: usize = words.iter().filter(is_word).map(|word| word.len()).sum();
    if numbers.is_empty() {
        return words.len() >= 4 && in_words * 2 < segment.len()
            || words.iter().any(|it| is_random_letters(it, MIN_RANDOM_LETTERS));
    }
    let odd_numbers = numbers.iter().filter(|number| !SIZES.contains(number));
    let longest = odd_numbers.clone().map(|number| number.len()).max().unwrap_or(0);
    let is_hex = segment.len() >= 7 && segment.bytes().all(|b| b.is_ascii_hexdigit());
    let is_mixed_case = segment.contains(char::is_uppercase) && segment.contains(char::is_lowercase);
    let is_capitalised = is_mixed_case && segment.starts_with(char::is_uppercase);
    let is_familiar = words.iter().all(|word| is_common(word));
    match (&words[..], &numbers[..]) {
        // An error code, a standard or a release: `TS2345`, `ed25519`, `ubuntu2204`.
        ([word], [number]) if segment.starts_with(word) && !is_capitalised => {
            let is_code = word.len() <= 6 && word.starts_with(char::is_uppercase);
            longest > 6 || longest > 2 && !is_code && (!is_familiar || longest > 5 || number.starts_with("123"))
        }
        ([unit], [_]) if unit.len() <= 3 && !segment.starts_with(unit) => false,
        // A timestamp.
        (["T"] | ["T", "Z"], _) => false,
        _ if is_hex => true,
        _ if is_capitalised && words.len() == 1 && words[0].len() <= 3 => false,
        _ if longest > 2 => {
            segment.len() >= 8 && (words.len() > 2 || words.iter().any(|word| word.len() > 2) || numbers.len() > 1)
        }
        // A long name with a number to tell it from its namesake, as taxonomies and generated code have.
        (_, [digit]) if digit.len() == 1 && segment.ends_with(digit) && is_long_name(&words, in_words, segment) => {
            false
        }
        // The major version of a library, as in `Jinja2Templates`.
        (_, ["2" | "3"]) if has_only_words_after_version(segment) => false,
        _ if longest > 0 && is_mixed_case && (!is_familiar || has_inner_number(segment)) => true,
        _ if longest > 0 && hides_letter(segment) && in_words * 4 < segment.len() * 3 => true,
        _ => {
            let min_len = if is_mixed_case { 7 } else { 8 };
            segment.len() >= min_len && words.len() + numbers.len() >= 4 && in_words * 2 < segment.len()
        }
    }
}

/// Whether a segment has four words or more, which are most of it. `in_words` counts the letters of real words.
fn is_long_name(words: &[&str], in_words: usize, segment: &str) -> bool {
    words.len() >= 4 && in_words * 3 >= segment.len() * 2
}

fn has_only_words_after_version(segment: &str) -> bool {
    let mut after = segment.split(['2', '3']).skip(1).flat_map(pieces);
    after.all(|word| word.len() > 2 && is_listed(&lower(word)))
}

/// Whether a digit stands between two words, as in `blocks4Days`, and not after an abbreviation, as in `EC2Instance`.
fn has_inner_number(segment: &str) -> bool {
    let is_inner = |it: &[u8]| it[0].is_ascii_lowercase() && it[1].is_ascii_digit() && it[2].is_ascii_alphabetic();
    segment.as_bytes().windows(3).any(is_inner)
}

/// Whether a digit stands for a letter inside a word, as in `r3plica`.
fn hides_letter(segment: &str) -> bool {
    segment
        .as_bytes()
        .windows(4)
        .any(|it| b"01345".contains(&it[1]) && [it[0], it[2], it[3]].iter().all(u8::is_ascii_lowercase))
}

fn is_random_letters(word: &str, min_len: usize) -> bool {
    is_unlike_english(word, min_len) && !may_be_foreign(word)
}

pub(super) fn is_unlike_english(word: &str, min_len: usize) -> bool {
    word.len() >= min_len && word.bytes().all(|b| b.is_ascii_alphabetic()) && odd_pairs(word) * 4 >= word.len()
}

/// Whether letters are written as a long German noun is, or form syllables, as few random ones do.
fn may_be_foreign(word: &str) -> bool {
    let lower = word.to_ascii_lowercase();
    let clusters: Vec<&str> = lower.split(['a', 'e', 'i', 'o', 'u']).collect();
    let has_vowels = (clusters.len() - 1) * 5 >= word.len();
    let is_speakable = |cluster: &&str| {
        let hard = cluster.chars().filter(|c| !"hlnrs".contains(*c)).count();
        hard <= 3 && !cluster.trim_end_matches('j').contains(['j', 'q', 'x', 'y'])
    };
    let has_rare_letters = lower.replace("qu", "").contains('q') || lower.matches(['j', 'x', 'y']).count() > 1;
    let is_long_noun = is_capitalised(word) && word.len() >= LONG_WORD_LETTERS && !has_rare_letters;
    has_vowels && pieces(word).count() == 1 && (is_long_noun || clusters.iter().all(is_speakable))
}

/// Whether a word has the capitals, digits and symbols that password rules demand, as `Blue-Heron-42` has.
pub(super) fn is_decorated(word: &str) -> bool {
    if !word.bytes().any(|b| b.is_ascii_digit()) {
        return false;
    }
    let is_capitalised = |it: &str| {
        it.len() > 2 && it.starts_with(char::is_uppercase) && it.bytes().skip(1).all(|b| b.is_ascii_lowercase())
    };
    let is_joined = word.contains(char::is_uppercase)
        && !word.contains([' ', '/', ':', '='])
        && segments(word).count() >= 2
        && pieces(word).all(|it| is_capitalised(it) || is_digits(it))
        && pieces(word).filter(|it| is_capitalised(it)).count() >= 2
        // A leading number makes a compound, such as "30-Tage-Frist".
        && pieces(word).enumerate().any(|(at, it)| is_digits(it) && (at > 0 || it.len() > 3));
    // A task or a package with its major version, as in `UsePythonVersion@0`.
    let is_versioned =
        word.split_once('@').is_some_and(|(name, it)| is_letters(name) && it.len() == 1 && is_digits(it));
    !is_versioned && (is_joined || has_password_symbols(word))
}

fn has_password_symbols(word: &str) -> bool {
    let has = |class: fn(&u8) -> bool| word.as_bytes().iter().any(class);
    // A leading symbol introduces a variable, a mention or a comment.
    let has_inner_symbol = || word.chars().skip(1).any(|c| "#$%&*@^".contains(c));
    word.len() >= 8
        && has(u8::is_ascii_lowercase)
        && has(u8::is_ascii_digit)
        && (has(u8::is_ascii_uppercase) && has_inner_symbol() || word.contains('!'))
        && !word.contains(['/', '.', '(', '[', '{', '=', ':', ' ', '\\', '<'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_64_bit_number_is_a_number() {
        assert!(matches!(Shape::of(&u64::MAX.to_string()), Shape::Number(20)));
    }
}
