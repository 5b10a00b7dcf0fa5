//! Tells frequent English words from frequent names, with the built-in embedder.
//!
//! A frequent word is a single token of the embedder, and the vector of a frequent name is close to other names. The
//! vector of a rarer word is a sum of fragments, and does not tell a surname from a drug.

use std::{
    collections::{BTreeSet, HashMap},
    sync::LazyLock,
};

use folklore_store::search::{
    embed::{BuiltinEmbedder, Embedder},
    index::tokens::tokenize,
};

use crate::sanitize::words::{is_digits, is_headword, is_listed, pieces};

/// Points in the embedder's space around which given names and surnames lie.
const EXEMPLARS: &str = "john david peter michael kevin maria sarah anna emma jessica linda ahmed ali olga ivan hans \
    carlos pierre giovanni raj smith johnson wilson miller murphy harris garcia martinez patel singh schmidt larsen \
    rossi cohen nguyen wang liu kim sato";
/// The mean cosine to the nearest exemplars from which a token is a name. Many names below it are words too.
const MIN_NAME_SIMILARITY: f32 = 0.18;
/// The same for a token that looks like a form of a listed word, as Porter does.
const MIN_LISTED_NAME_SIMILARITY: f32 = 0.22;
const NEAREST_EXEMPLARS: usize = 5;
/// Without its ending, a name is too often some short token.
const MIN_STEM_BYTES: usize = 5;
const PREFIXES: [&str; 6] = ["", "un", "re", "non", "over", "pre"];
/// Endings, each with what it replaces.
const ENDINGS: [(&str, &str); 9] =
    [("", ""), ("s", ""), ("ies", "y"), ("ed", ""), ("ed", "e"), ("ing", ""), ("ing", "e"), ("ers", ""), ("able", "")];
const MIN_ROOT_BYTES: usize = 4;
/// Names often share a shorter ending with words.
const SHARED_ENDING_BYTES: usize = 6;
/// Few names are so long, so one frequent word with the same ending is enough. A shorter word needs two.
const LONG_WORD_BYTES: usize = 11;
const MAX_COMPARED_WORDS: usize = 8;

static EXEMPLAR_VECTORS: LazyLock<Vec<Vec<f32>>> = LazyLock::new(|| EXEMPLARS.split(' ').filter_map(vector).collect());

/// In ascending order of suspicion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum WordClass {
    Common,
    /// A technical term, a word of another language, or a rare name.
    Unknown,
    Name,
}

/// Classifies each distinct word of a run once.
#[derive(Debug, Default, Clone)]
pub(super) struct Lexicon(HashMap<String, WordClass>);

impl Lexicon {
    /// The class of the most suspect word of `text`.
    pub fn class(&mut self, text: &str) -> WordClass {
        let classes = pieces(text).map(|word| *self.0.entry(word.to_lowercase()).or_insert_with_key(|it| classify(it)));
        classes.max().unwrap_or(WordClass::Common)
    }
}

/// Whether a rare word in lower case is formed as English words are, and as few names are.
pub(super) fn has_english_form(word: &str) -> bool {
    word.is_ascii() && (has_frequent_root(word) || ends_like_frequent_words(word))
}

/// Whether a word in lower case is frequent, or is formed from frequent words.
pub(super) fn is_everyday_word(word: &str, class: WordClass) -> bool {
    let is_formed = || !is_headword(word) && (has_english_form(word) || is_compound(word));
    class == WordClass::Common || class == WordClass::Unknown && is_formed()
}

/// As "shortlist" is. Many surnames join two frequent words too, so both halves must be in the project's short list.
fn is_compound(word: &str) -> bool {
    let mut halves = (MIN_ROOT_BYTES..word.len()).filter_map(|at| word.split_at_checked(at));
    halves.any(|(head, tail)| tail.len() >= MIN_ROOT_BYTES && is_headword(head) && is_listed(tail))
}

/// As "rebook" and "refundable" have.
fn has_frequent_root(word: &str) -> bool {
    let is_frequent = |root: String| root.len() >= MIN_ROOT_BYTES && classify(&root) == WordClass::Common;
    PREFIXES.iter().filter_map(|prefix| word.strip_prefix(prefix)).any(|rest| {
        let mut roots =
            ENDINGS.iter().filter_map(|(ending, replaced)| Some(format!("{}{replaced}", rest.strip_suffix(ending)?)));
        roots.any(is_frequent)
    })
}

/// As "cardiology" ends like "biology" and "sociology", and like no frequent name.
fn ends_like_frequent_words(word: &str) -> bool {
    let Some(start) = word.len().checked_sub(SHARED_ENDING_BYTES) else { return false };
    let others = BuiltinEmbedder::new().words_ending_in(&word[start..]).unwrap_or_default();
    let needed = if word.len() >= LONG_WORD_BYTES { 1 } else { 2 };
    others.len() >= needed && others.iter().take(MAX_COMPARED_WORDS).all(|other| classify(other) == WordClass::Common)
}

fn classify(word: &str) -> WordClass {
    if is_digits(word) {
        return WordClass::Unknown;
    }
    if word.len() == 1 || is_headword(word) {
        return WordClass::Common;
    }
    if is_listed(word) {
        let is_name = vector(word).is_some_and(|vector| name_similarity(&vector) >= MIN_LISTED_NAME_SIMILARITY);
        return if is_name { WordClass::Name } else { WordClass::Common };
    }
    let stems = ["s", "es", "d", "ed", "ing"].into_iter().filter_map(|ending| word.strip_suffix(ending));
    let mut forms = [word].into_iter().chain(stems.filter(|stem| stem.len() >= MIN_STEM_BYTES));
    match forms.find_map(vector) {
        Some(vector) if name_similarity(&vector) >= MIN_NAME_SIMILARITY => WordClass::Name,
        // The embedder drops accents and the letters that it lacks, so its token may be another word.
        Some(_) if word.is_ascii() => WordClass::Common,
        _ => WordClass::Unknown,
    }
}

/// The unit vector of a word that is a single token.
fn vector(word: &str) -> Option<Vec<f32>> {
    let embedder = BuiltinEmbedder::new();
    if embedder.tokens(word).ok()? != 1 {
        return None;
    }
    embedder.embed(&[word]).ok()?.pop()?
}

fn name_similarity(vector: &[f32]) -> f32 {
    let mut cosines: Vec<f32> = EXEMPLAR_VECTORS.iter().map(|name| dot(name, vector)).collect();
    cosines.sort_by(|one, other| other.total_cmp(one));
    cosines.iter().take(NEAREST_EXEMPLARS).sum::<f32>() / NEAREST_EXEMPLARS as f32
}

fn dot(one: &[f32], other: &[f32]) -> f32 {
    one.iter().zip(other).map(|(a, b)| a * b).sum()
}

/// The stem of a word in lower case. Anything but a single word is its own stem.
pub(super) fn stem(word: &str) -> String {
    match &tokenize(word)[..] {
        [token] => token.term.clone(),
        _ => word.to_owned(),
    }
}

/// Whether `words` have `word` or its singular or plural.
pub(super) fn has_form_of(words: &BTreeSet<String>, word: &str) -> bool {
    [word, word.trim_end_matches('s'), &format!("{word}s")].iter().any(|form| words.contains(*form))
}
