//! The hashes by which an index finds the phrases in a text, with a few lookups for each word.
//!
//! A hash covers only letters and digits, so it does not depend on where lines wrap. A phrase is indexed under its own
//! hash and under those of a few prefixes. A search extends a hash from the start of each word, and gives up at the
//! first prefix that no phrase has. The catalogue file stores these hashes, so a change here needs a new index version.

use folklore_protocol::LessonDraft;

use super::{is_too_general, is_word_letter, literal_part, normal_form, phrases};

/// The lengths of the indexed prefixes, in letters.
const PREFIXES: [usize; 4] = [8, 16, 32, 64];
/// Later letters of a phrase are not hashed.
const MAX_LETTERS: usize = 128;

/// The hash of a phrase or of a prefix. It is not collision resistant, so every hit must be checked against the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PhraseHash(pub u64);

impl PhraseHash {
    const EMPTY: Self = Self(0);

    /// The hashes under which a lesson is indexed.
    pub fn all(lesson: &LessonDraft) -> Vec<Self> {
        let mut hashes = Vec::new();
        for phrase in phrases(lesson).filter(|phrase| !is_too_general(phrase)) {
            let letters = Letters::of(&normal_form(literal_part(phrase)));
            let mut hash = Self::EMPTY;
            for (hashed, letter) in letters.0.iter().take(MAX_LETTERS).enumerate() {
                if PREFIXES.contains(&hashed) {
                    hashes.push(hash.as_prefix());
                }
                hash = hash.followed_by(letter.character);
            }
            hashes.push(hash);
        }
        hashes
    }

    /// One round of multiplicative hashing with the golden ratio.
    fn followed_by(self, character: char) -> Self {
        Self((self.0.rotate_left(26) ^ u64::from(character)).wrapping_mul(0x9e37_79b9_7f4a_7c15))
    }

    fn as_prefix(self) -> Self {
        self.followed_by('*')
    }
}

/// The letters and digits of a text.
pub(super) struct Letters(Vec<Letter>);

struct Letter {
    character: char,
    starts_word: bool,
}

impl Letters {
    pub fn of(text: &str) -> Self {
        let mut letters = Vec::with_capacity(text.len());
        let mut is_in_word = false;
        for character in text.chars() {
            let joins_word = is_word_letter(character);
            if character.is_alphanumeric() {
                letters.push(Letter { character, starts_word: !(is_in_word && joins_word) });
            }
            is_in_word = joins_word;
        }
        Self(letters)
    }

    /// The length and hash of each sequence of whole words that is indexed as a phrase.
    pub fn probe(&self, is_indexed: &impl Fn(PhraseHash) -> bool) -> Vec<(usize, PhraseHash)> {
        let mut found = Vec::new();
        for start in (0..self.0.len()).filter(|at| self.0[*at].starts_word) {
            let mut hash = PhraseHash::EMPTY;
            for (length, letter) in (1..=MAX_LETTERS).zip(&self.0[start..]) {
                hash = hash.followed_by(letter.character);
                let ends_word = self.0.get(start + length).is_none_or(|next| next.starts_word);
                if (ends_word || length == MAX_LETTERS) && is_indexed(hash) {
                    found.push((length, hash));
                }
                if PREFIXES.contains(&length) && !is_indexed(hash.as_prefix()) {
                    break;
                }
            }
        }
        found
    }
}
