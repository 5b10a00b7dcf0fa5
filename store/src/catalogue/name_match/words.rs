//! The words and word pairs of a text, weighted by a prior of their rarity that needs no bank.

use std::{collections::BTreeMap, sync::LazyLock};

use regex::Regex;

use crate::search::{
    embed::BuiltinEmbedder,
    index::{
        lexical::{FUNCTION_SPECIFICITY, specificity},
        tokens::tokenize,
    },
};

/// A word that most texts have, a number, or a fragment of a script without spaces.
const COMMON: f32 = 0.35;
/// A word in the built-in embedder's vocabulary, which has the 30,000 most frequent words of prose and code.
pub(super) const KNOWN: f32 = 0.7;
/// Any other word, such as `pnpm`, and a long one, such as `errcheck`.
const RARE: f32 = 1.0;
const VERY_RARE: f32 = 1.3;
const VERY_RARE_BYTES: usize = 6;
/// The share of its weight that a directory's name keeps. Every path of a project has the same few.
const DIRECTORY_SHARE: f32 = 0.4;
/// At least one word in this many of an English text is a common one.
const ENGLISH_ONE_IN: usize = 5;

/// An identifier, a file name or a word. The `-W` of a compiler's warning is not part of its name.
static NAME: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?:(?-u:\B)-W)?\w+(?:[-.']\w+)*/?").expect("the pattern is valid"));
static PART: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"[A-Z]+[0-9]+|[A-Z]?[^\W_A-Z]+(?:'[a-z]+)?|[A-Z]+").expect("the pattern is valid"));

/// A word, or one part of an identifier.
#[derive(Debug, Clone)]
pub(super) struct Word {
    /// As in the lexical index.
    pub term: String,
    /// 0 for a function word.
    pub weight: f32,
    /// Whether it continues the identifier of the word before.
    is_joined: bool,
    is_directory: bool,
}

/// Two adjacent words.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pair {
    /// 1 for two content words, and less with function words.
    pub weight: f32,
    /// Whether both are parts of one identifier.
    pub is_joined: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Words {
    pub weights: BTreeMap<String, f32>,
    pub pairs: BTreeMap<(String, String), Pair>,
}

impl Words {
    pub fn new(text: &str) -> Self {
        let sequence = split(text);
        let mut words = Self::default();
        for word in &sequence {
            let known = words.weights.entry(word.term.clone()).or_default();
            *known = known.max(word.weight * if word.is_directory { DIRECTORY_SHARE } else { 1.0 });
        }
        for (first, second) in sequence.iter().zip(sequence.iter().skip(1)).filter(|(_, second)| !second.is_directory) {
            let weight = match (first.weight > 0.0, second.weight > 0.0) {
                (true, true) => 1.0,
                (false, false) => 0.3,
                _ => 0.5,
            };
            let key = (first.term.clone(), second.term.clone());
            words.pairs.entry(key).or_insert(Pair { weight, is_joined: false }).is_joined |= second.is_joined;
        }
        words
    }

    /// Without the words and pairs that `other` has.
    pub fn without(mut self, other: &Self) -> Self {
        self.weights.retain(|term, _| !other.weights.contains_key(term));
        self.pairs.retain(|pair, _| !other.pairs.contains_key(pair));
        self
    }

    /// Whether the text has all words of `phrase`, each next to its neighbour.
    pub fn has(&self, phrase: &[Word]) -> bool {
        let mut pairs = phrase.iter().zip(phrase.iter().skip(1));
        phrase.first().is_some_and(|first| self.weights.contains_key(&first.term))
            && pairs.all(|(first, second)| self.pairs.contains_key(&(first.term.clone(), second.term.clone())))
    }

    pub fn is_english(&self) -> bool {
        let is_common = |term: &&String| term.len() > 2 && specificity(term) < 1.0;
        ENGLISH_ONE_IN * self.weights.keys().filter(is_common).count() >= self.weights.len()
    }
}

/// The words of `text` in order. `LOG_LEVEL`, `logLevel` and "log level" give the same two.
pub(super) fn split(text: &str) -> Vec<Word> {
    let embedder = BuiltinEmbedder::new();
    let mut words = Vec::new();
    for name in NAME.find_iter(text).map(|name| name.as_str()) {
        let start = words.len();
        let is_directory = name.ends_with('/');
        for part in PART.find_iter(name.trim_start_matches("-W")).map(|part| part.as_str()) {
            let tokens = tokenize(part);
            // `python3` is followed by `python`. Only a script without spaces gives several words.
            let count = if part.is_ascii() { 1 } else { tokens.len() };
            for token in tokens.into_iter().take(count) {
                let weight = if count > 1 { COMMON } else { prior(&embedder, part, &token.term) };
                words.push(Word { term: token.term, weight, is_joined: words.len() > start, is_directory });
            }
        }
    }
    words
}

fn prior(embedder: &BuiltinEmbedder, word: &str, term: &str) -> f32 {
    let is_number = word.bytes().all(|byte| byte.is_ascii_digit());
    let is_known = |word: &str| embedder.tokens(word).is_ok_and(|pieces| pieces == 1);
    match specificity(term) {
        ..=FUNCTION_SPECIFICITY => 0.0,
        _ if word.len() < if is_number { 3 } else { 2 } => 0.0,
        common if common < 1.0 || is_number => COMMON,
        _ if is_known(word) || term.len() > 3 && is_known(term) => KNOWN,
        _ if word.len() < VERY_RARE_BYTES || !word.is_ascii() => RARE,
        _ => VERY_RARE,
    }
}
