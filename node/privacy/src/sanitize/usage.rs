//! The uses of a word that show it to be no name, or to be a password.

use super::{
    lexicon::is_everyday_word,
    names::mentions_login,
    sentence::{Article, Case, MAX_ACRONYM_BYTES, Sentence, Word},
    words::{is_function_word, is_listed, pieces},
};

/// The words before a value that can say that it is for a login.
const LOGIN_REACH: usize = 8;

/// Whether a word stands where no name can: as a noun with its article, a verb, a unit or a function.
pub(super) fn excludes_name(sentence: &Sentence, at: usize) -> bool {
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

/// Whether a word is one of several that are given as input, without an article: "enter purple walrus tango".
pub(super) fn is_in_entered_phrase(sentence: &Sentence, at: usize) -> bool {
    let takes_input = |word: &Word| word.is("enter type paste write using") && word.article == Article::None;
    let is_part = |word: &Word| word.case == Case::Lower && !word.is_grammatical() && !takes_input(word);
    let phrase = sentence.run_around(at, |_, word| is_part(word));
    is_part(&sentence.words[at]) && phrase.len() > 1 && sentence.previous(phrase.start).is_some_and(takes_input)
}

/// Whether a word has no part in its sentence's grammar, as a password has none.
pub(super) fn may_be_password(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let is_short = word.text.len() <= MAX_ACRONYM_BYTES && word.text.starts_with(char::is_uppercase);
    let is_verb = sentence.next(at).is_some_and(|next| next.opens_noun_phrase);
    let is_known = word.is_derived() || pieces(&word.lower).all(is_listed);
    at > 0 && word.article == Article::None && !is_short && !is_verb && !is_known
}

/// Whether a sentence gives a word as input, as in "log in with walrus" and "enter green walrus".
pub(super) fn is_stated_secret(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let follows_login = || {
        let before: Vec<&str> =
            sentence.words[at.saturating_sub(LOGIN_REACH)..at].iter().map(|word| word.text).collect();
        before.last() == Some(&"with") && mentions_login(&before.join(" "))
    };
    let is_entered = !is_everyday_word(&word.lower, word.class) && is_in_entered_phrase(sentence, at);
    (follows_login() || is_entered) && may_be_password(sentence, at)
}
