//! The vocabulary that tells an ordinary word from one that could be a password.

use std::{borrow::Cow, sync::LazyLock};

use foldhash::HashSet;

/// English function words. None is a value.
const FUNCTION_WORDS: &str = "a about above after again against all already also an and another are as at be because \
    been before being below between both but by can cannot comes could did do does during each either else even every \
    for from given goes had has have here how if in inside instead into is it its itself just lives may might more \
    most must no none nor not now of off on one only or other our out over own per please rather shall should since \
    so some still such than that the their them then there these they this those through to too under unless until up \
    us used via was we were what when whenever where whether which while who whose why will with within without would \
    yes yet you your argument flag option parameter value variable";
/// The same in German, French, Spanish, Portuguese, Italian and Dutch.
const FOREIGN_FUNCTION_WORDS: &str = "\
    aber aus bei bitte das dem den der des die ein eine einen für immer ist kann mit muss nicht niemals oder sich und \
    von werden wird wir zum avec dans de doit du est et jamais la le les par pas pour sur toujours un une con cuando \
    debe del desde el en es los nunca para por que siempre una com deve do não sempre che della deve il altijd het \
    moet niet van voor";

const PREFIXES: [&str; 8] = ["", "no", "non", "un", "re", "pre", "lib", "py"];
/// Endings, each with what it replaces.
const ENDINGS: [(&str, &str); 12] = [
    ("", ""),
    ("s", ""),
    ("es", ""),
    ("ies", "y"),
    ("ed", ""),
    ("ed", "e"),
    ("ied", "y"),
    ("ing", ""),
    ("ing", "e"),
    ("er", ""),
    ("er", "e"),
    ("ly", ""),
];
/// A word of at most this many letters is an abbreviation, and too short to be a secret.
const MAX_ABBREVIATION: usize = 4;

const TECHNICAL_WORDS: &str = include_str!("common_words.txt");
/// Words of ordinary sentences. None says anything about a person, and none is a likely password.
const EVERYDAY_WORDS: &str = include_str!("everyday_words.txt");

static COMMON: LazyLock<HashSet<&str>> = LazyLock::new(|| {
    let lists = [TECHNICAL_WORDS, EVERYDAY_WORDS, FUNCTION_WORDS, FOREIGN_FUNCTION_WORDS];
    lists.into_iter().flat_map(|it| it.split_whitespace()).collect()
});

/// For each letter, the letters that follow it in some technical or function word, as bits.
static PAIRS: LazyLock<[u32; 26]> = LazyLock::new(|| {
    let mut pairs = [0; 26];
    for (first, second) in [TECHNICAL_WORDS, FUNCTION_WORDS, FOREIGN_FUNCTION_WORDS].into_iter().flat_map(letter_pairs)
    {
        pairs[first] |= 1 << second;
    }
    pairs
});

fn letter_pairs(word: &str) -> impl Iterator<Item = (usize, usize)> {
    let index = |letter: u8| usize::from(letter.to_ascii_lowercase() - b'a');
    let pairs = word.as_bytes().windows(2).filter(|pair| pair.iter().all(u8::is_ascii_alphabetic));
    pairs.map(move |pair| (index(pair[0]), index(pair[1])))
}

/// Whether `word` is in a space-separated list, ignoring ASCII case.
pub fn among(word: &str, list: &str) -> bool {
    const CASE_BIT: u8 = b'a' ^ b'A';
    // With iterators, an unoptimised build makes several calls for each byte.
    let word = word.as_bytes();
    let list = list.as_bytes();
    let [first, ..] = word else { return list.split(|byte| *byte == b' ').any(<[u8]>::is_empty) };
    let mut start = 0;
    let mut end = word.len();
    while end <= list.len() {
        // The first letter rules out nearly every position, so the processor predicts this branch.
        if list[start] | CASE_BIT == *first | CASE_BIT
            && (start == 0 || list[start - 1] == b' ')
            && (end == list.len() || list[end] == b' ')
            && list[start..end].eq_ignore_ascii_case(word)
        {
            return !word.contains(&b' ');
        }
        start += 1;
        end += 1;
    }
    false
}

const FILTER_BITS: usize = 4_096;

/// A list like those of [`among`], for frequent look-ups. A Bloom filter rejects most words without a search.
pub struct WordList {
    words: &'static str,
    filter: [u64; FILTER_BITS / 64],
}

impl WordList {
    pub const fn new(words: &'static str) -> Self {
        let mut filter = [0; FILTER_BITS / 64];
        let mut rest = words.as_bytes();
        while !rest.is_empty() {
            let mut end = 0;
            while end < rest.len() && rest[end] != b' ' {
                end += 1;
            }
            let hash = filter_hash(rest.split_at(end).0);
            filter[hash / 64] |= 1 << (hash % 64);
            rest = if end < rest.len() { rest.split_at(end + 1).1 } else { &[] };
        }
        Self { words, filter }
    }

    pub fn contains(&self, word: &str) -> bool {
        let hash = filter_hash(word.as_bytes());
        self.filter[hash / 64] & (1 << (hash % 64)) != 0 && among(word, self.words)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &'static str> {
        self.words.split(' ')
    }
}

/// A number below [`FILTER_BITS`] that does not depend on the case of `word`.
const fn filter_hash(word: &[u8]) -> usize {
    let (Some(first), Some(last)) = (word.first(), word.last()) else { return 0 };
    let middle = word[word.len() / 2];
    let sample = [first.to_ascii_lowercase(), middle.to_ascii_lowercase(), last.to_ascii_lowercase(), word.len() as u8];
    // Fibonacci hashing.
    (u32::from_le_bytes(sample).wrapping_mul(0x9e37_79b9) >> (u32::BITS - FILTER_BITS.ilog2())) as usize
}

/// Most words are in lower case already, and need no copy.
pub(super) fn lower(word: &str) -> Cow<'_, str> {
    let is_lower = word.bytes().all(|byte| byte.is_ascii() && !byte.is_ascii_uppercase());
    if is_lower { word.into() } else { word.to_lowercase().into() }
}

pub fn is_function_word(word: &str) -> bool {
    static WORDS: LazyLock<HashSet<&str>> =
        LazyLock::new(|| FUNCTION_WORDS.split(' ').chain(FOREIGN_FUNCTION_WORDS.split(' ')).collect());
    word.len() <= 10 && WORDS.contains(&*lower(word))
}

pub(super) fn is_english_function_word(word: &str) -> bool {
    static WORDS: LazyLock<HashSet<&str>> = LazyLock::new(|| FUNCTION_WORDS.split(' ').collect());
    WORDS.contains(&*lower(word))
}

/// Whether the vocabulary has a word in lower case in this very form.
pub(super) fn is_headword(word: &str) -> bool {
    COMMON.contains(word)
}

/// Whether a run of letters is an abbreviation, a common word, a regular form of one, or two of them joined.
pub(super) fn is_common(word: &str) -> bool {
    let word = lower(word);
    let is_compound = || {
        let mut halves = (3..word.len().min(16)).filter_map(|at| word.split_at_checked(at));
        halves.any(|(head, tail)| tail.len() > 2 && COMMON.contains(head) && is_listed(tail))
    };
    word.len() <= MAX_ABBREVIATION || is_listed(&word) || is_compound()
}

/// Whether a word in lower case, or its stem, is in the vocabulary.
pub fn is_listed(word: &str) -> bool {
    let has = |stem: &str, replaced: &str| match replaced {
        "" => COMMON.contains(stem),
        _ => COMMON.contains([stem, replaced].concat().as_str()),
    };
    PREFIXES.iter().filter_map(|prefix| word.strip_prefix(prefix)).any(|word| {
        ENDINGS.iter().any(|(ending, replaced)| word.strip_suffix(ending).is_some_and(|stem| has(stem, replaced)))
    })
}

/// The number of adjacent letters that no common word has. About two in five pairs of random letters are such.
pub(super) fn odd_pairs(word: &str) -> usize {
    letter_pairs(word).filter(|(first, second)| PAIRS[*first] & (1 << second) == 0).count()
}

pub(super) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit())
}

/// The runs of letters and digits.
pub(super) fn segments(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric()).filter(|segment| !segment.is_empty())
}

/// The runs of letters and of digits in `text`, with camelCase split.
pub fn pieces(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = text;
    std::iter::from_fn(move || {
        rest = rest.trim_start_matches(|c: char| !c.is_alphanumeric());
        // Most pieces are a whole word in lower case.
        if !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_lowercase()) {
            return Some(std::mem::take(&mut rest));
        }
        let mut chars = rest.char_indices().peekable();
        let (_, mut previous) = chars.next()?;
        let mut end = rest.len();
        while let Some((at, c)) = chars.next() {
            let starts_word = c.is_uppercase()
                && (previous.is_lowercase() || chars.peek().is_some_and(|(_, next)| next.is_lowercase()));
            if !c.is_alphanumeric() || c.is_numeric() != previous.is_numeric() || starts_word {
                end = at;
                break;
            }
            previous = c;
        }
        let (piece, tail) = rest.split_at(end);
        rest = tail;
        Some(piece)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_entry_is_among_a_list() {
        for word in ["key", "TOKEN", "pin"] {
            assert!(among(word, "key token pin"), "{word}");
        }
        for word in ["", "ken", "pins", "key token"] {
            assert!(!among(word, "key token pin"), "{word}");
        }
    }

    #[test]
    fn a_word_list_contains_the_same_words_as_its_text() {
        let list = WordList::new(FUNCTION_WORDS);
        let words = FUNCTION_WORDS.split(' ').chain(TECHNICAL_WORDS.split_whitespace()).chain(["", "a about"]);
        for word in words.flat_map(|word| [word.to_owned(), word.to_uppercase()]) {
            assert_eq!(list.contains(&word), among(&word, FUNCTION_WORDS), "{word}");
        }
    }
}
