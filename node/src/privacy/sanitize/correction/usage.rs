//! The uses of a word that show it to be no name.

use std::collections::BTreeSet;

use super::{MAX_ACRONYM_BYTES, Side, stem};
use crate::privacy::sanitize::{
    sentence::{Article, Case, Sentence},
    words::{is_function_word, segments},
};

/// All are stems.
#[derive(Default)]
pub(super) struct Usage {
    /// The words that name a kind of thing, as in "a chargeback".
    kinds: BTreeSet<String>,
    /// The words that are used where a name cannot be.
    ordinary: BTreeSet<String>,
    /// The words that the conversation writes in capitals.
    capitals: BTreeSet<String>,
}

impl Usage {
    pub fn read(&mut self, sentence: &Sentence, side: Side) {
        let has_capitals = sentence.words[0].text.starts_with(char::is_uppercase);
        for (at, word) in sentence.words.iter().enumerate() {
            if word.article == Article::Generic {
                self.kinds.insert(stem(&word.lower));
            }
            if word.case == Case::Upper && side != Side::Grader {
                self.capitals.insert(stem(&word.lower));
            }
            let is_lower_case = word.case == Case::Lower;
            // An author who uses capitals would give a name one. The correction's own spelling is no evidence.
            let lacks_capital = is_lower_case && has_capitals && word.gap == " ";
            let is_ordinary_in_run = side != Side::Grader && (word.follows_article || lacks_capital);
            if is_ordinary_in_run || is_lower_case && excludes_name(sentence, at) {
                self.ordinary.extend(segments(&word.lower).map(stem));
            }
        }
    }

    pub fn is_kind(&self, lower: &str) -> bool {
        self.kinds.contains(&stem(lower))
    }

    pub fn is_in_capitals(&self, lower: &str) -> bool {
        self.capitals.contains(&stem(lower))
    }

    pub fn is_ordinary(&self, lower: &str) -> bool {
        segments(lower).all(|word| self.ordinary.contains(&stem(word)))
    }
}

/// Whether a word stands where no name can: as a noun with its article, a verb, a unit or a function.
pub(in crate::privacy::sanitize) fn excludes_name(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let follows_number = word.gap == " " && sentence.previous(at).is_some_and(|previous| previous.case == Case::Code);
    let is_unit = follows_number && word.text.len() <= MAX_ACRONYM_BYTES;
    is_unit || word.rest.starts_with('(') || owns_article(sentence, at) || is_verb(sentence, at)
}

/// As in "a lipid panel" and "the dock firmware", but not in "the brandvold refund" or "the fee brandvold was charged".
fn owns_article(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let next = sentence.next(at);
    let may_be_subject = !word.follows_article && next.is_some_and(|next| next.is("was has had"));
    match word.article {
        Article::None => false,
        Article::Generic => true,
        Article::Definite => !may_be_subject && next.is_none_or(|next| is_function_word(next.text)),
    }
}

/// As in "never waive fees", "and waive the fee" and "is waived".
fn is_verb(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let follows = |list: &str| word.gap == " " && sentence.previous(at).is_some_and(|previous| previous.is(list));
    let begins_clause = at == 0 || word.gap.contains([',', ';', ':']) || follows("and or then not");
    let has_object = sentence.next(at).is_some_and(|next| next.opens_noun_phrase || next.is("it them"));
    let is_participle = word.lower.ends_with("ed") && follows("is are be been was were have");
    // In "Should brandvold pay?", the subject comes second.
    let follows_modal = at > 1 && follows("must should can cannot will may");
    // The `t` is that of "don't".
    follows_modal || follows("always never t") || begins_clause && has_object || is_participle
}
