//! When two lessons state one fact in different words, as happens when several agents meet the same pitfall.
//!
//! Words cannot prove that, and an amendment resembles the lesson that it amends. These tests therefore only nominate
//! lessons for an author or a reviewer, and order what is shown. None of them keeps a lesson from being stored.

use std::collections::BTreeSet;

use folklore_fixes::lesson_text::is_evidence;
use folklore_protocol::LessonDraft;

use crate::{
    phrases::{FILLER, MIN_CONTENT_SPECIFICITY, comparable, has_words, phrases},
    search::index::{lexical::specificity, tokens::tokenize},
};

/// The Jaccard similarity that [`shares_most_words`] requires.
const MIN_SHARED_PERCENT: usize = 80;
/// The share of the shorter text's terms that the longer one must have to be about the same fact.
const MIN_OVERLAP: f32 = 0.75;
/// The same for two lessons that one phrase brings up, and that name the same remedy.
const MIN_OVERLAP_WITH_TRIGGER: f32 = 0.5;
/// A near copy may use one word of its own, and one more for this many terms.
const TERMS_PER_SYNONYM: usize = 12;
/// Shorter texts say too little to be compared by their overlap.
const MIN_TERMS: usize = 5;
/// Two texts that keep this share of their words in order are edits of one text.
const EDIT_SIMILARITY: f32 = 0.7;
/// The share of terms from which two lessons with one trigger may be opposites.
const MIN_OVERLAP_OF_OPPOSITES: f32 = 0.6;
/// A text that keeps this share of another's characters at its two ends differs from it in one place.
const LOCAL_EDIT_SIMILARITY: f32 = 0.8;
/// The words of a lesson that are compared.
const MAX_WORDS: usize = 200;
/// A negation governs this many following words of its clause.
const NEGATION_REACH: usize = 3;
const SENTENCE_ENDS: [char; 3] = ['.', '!', '。'];
const NEGATIONS: [&str; 9] = ["not", "no", "never", "avoid", "without", "instead", "skip", "stop", "cannot"];

/// A lesson or a query, prepared for comparison.
pub struct Wording {
    /// In [`comparable`] form, as are the other texts.
    text: String,
    phrases: Vec<String>,
    words: Vec<String>,
    /// The stems of all but function words.
    terms: BTreeSet<String>,
    literals: Vec<String>,
    /// The command-line options as they are written, because `-d` is not `-D`.
    options: BTreeSet<String>,
}

impl Wording {
    /// A lesson's content and trigger phrases.
    pub fn of(lesson: &LessonDraft) -> Self {
        Self { phrases: phrases(lesson).map(comparable).collect(), ..Self::of_text(&lesson.content) }
    }

    /// A text without trigger phrases.
    pub fn of_text(content: &str) -> Self {
        let text = comparable(content);
        let words = text.split(' ').map(bare).filter(|word| !word.is_empty()).take(MAX_WORDS);
        let words = words.map(str::to_owned).collect();
        let options = content.split_whitespace().map(bare).filter(|word| word.len() > 1 && word.starts_with('-'));
        let options = options.map(str::to_owned).collect();
        Self { phrases: Vec::new(), words, terms: terms(content), literals: literals(content), options, text }
    }

    /// The share of the shorter text's terms that the other one has, from 0 to 1.
    pub fn overlap(&self, other: &Self) -> f32 {
        let shared = self.terms.intersection(&other.terms).count();
        shared as f32 / self.terms.len().min(other.terms.len()).max(1) as f32
    }

    /// Whether the two have the same words in the same order, apart from letter case and punctuation.
    pub fn is_same_text(&self, other: &Self) -> bool {
        self.text.split(' ').map(bare).eq(other.text.split(' ').map(bare)) && self.options == other.options
    }

    /// Whether the two are probably about one fact, so that an agent with little room needs only one.
    pub fn is_same_fact(&self, other: &Self) -> bool {
        if self.words == other.words {
            return self.options == other.options;
        }
        let overlap = self.overlap(other);
        if overlap < MIN_OVERLAP_WITH_TRIGGER || self.terms.len().min(other.terms.len()) < MIN_TERMS {
            return false;
        }
        let is_anchored = self.shares_trigger(other) && (self.names_remedy_of(other) || other.names_remedy_of(self));
        (is_anchored || overlap >= MIN_OVERLAP) && !self.amends(other)
    }

    /// Whether this says what `known` says and nothing else. It may move clauses and use an occasional synonym.
    pub fn is_near_copy_of(&self, known: &Self) -> bool {
        let added = self.terms.difference(&known.terms).count();
        let dropped = known.terms.difference(&self.terms).count();
        let synonyms = 1 + known.terms.len() / TERMS_PER_SYNONYM;
        let has_only_synonyms = added == 0 || (added <= synonyms && (1..=synonyms).contains(&dropped));
        has_only_synonyms
            && self.options.is_subset(&known.options)
            && self.literals.iter().all(|literal| known.has(literal))
            && self.is_same_fact(known)
            && !self.exchanges_word_of(known)
    }

    /// Whether the two come up together, and differ in a number, a negation or a word: they may be opposites.
    pub fn may_contradict(&self, other: &Self) -> bool {
        self.overlap(other) >= MIN_OVERLAP_OF_OPPOSITES
            && self.shares_trigger(other)
            && !self.text.starts_with(other.text.trim_end_matches(SENTENCE_ENDS))
            && !other.text.starts_with(self.text.trim_end_matches(SENTENCE_ENDS))
            && (self.amends(other) || self.is_local_edit_of(other))
    }

    /// Whether this seems to give the advice that `correction` took out of `old`, and none of the correction's.
    pub fn repeats_corrected(&self, old: &Self, correction: &Self) -> bool {
        let is_dropped = |literal: &&String| !has_words(&correction.text, literal);
        let names_dropped = old.remedies().filter(is_dropped).any(|literal| has_words(&self.text, literal));
        let has_own_remedy = self.remedies().any(|literal| !old.has(literal));
        self.shares_trigger(old) && !has_own_remedy && (names_dropped || self.is_near_copy_of(old))
    }

    /// Finds an added or dropped negation in any language, with or without spaces between its words.
    fn is_local_edit_of(&self, other: &Self) -> bool {
        let ours: Vec<char> = self.text.chars().collect();
        let theirs: Vec<char> = other.text.chars().collect();
        let start = ours.iter().zip(&theirs).take_while(|(one, two)| one == two).count();
        let end = ours[start..].iter().rev().zip(theirs[start..].iter().rev()).take_while(|(one, two)| one == two);
        (start + end.count()) as f32 >= LOCAL_EDIT_SIMILARITY * ours.len().max(theirs.len()) as f32
    }

    /// Whether a trigger phrase of one occurs in the text or the phrases of the other.
    pub fn shares_trigger(&self, other: &Self) -> bool {
        let is_in = |phrase: &String, wording: &Self| {
            wording.phrases.iter().chain([&wording.text]).any(|text| has_words(text, phrase))
        };
        self.phrases.iter().any(|phrase| is_in(phrase, other)) || other.phrases.iter().any(|phrase| is_in(phrase, self))
    }

    /// The literals other than those that bring the lesson up.
    fn remedies(&self) -> impl Iterator<Item = &String> {
        self.literals.iter().filter(|literal| !self.phrases.iter().any(|phrase| has_words(phrase, literal)))
    }

    fn has(&self, literal: &str) -> bool {
        self.phrases.iter().chain([&self.text]).any(|text| has_words(text, literal))
    }

    fn names_remedy_of(&self, other: &Self) -> bool {
        other.remedies().any(|literal| has_words(&self.text, literal))
    }

    /// Whether one word is followed by another term here than in `other`, as in "start redis" and "start postgres", or
    /// whether "before" has become "after".
    fn exchanges_word_of(&self, other: &Self) -> bool {
        let ours = self.pairs();
        let theirs = other.pairs();
        let only_theirs: Vec<_> = theirs.difference(&ours).collect();
        let reverses = |one: &str, two: &str| matches!((one, two), ("before", "after") | ("after", "before"));
        ours.difference(&theirs).any(|(word, term)| {
            only_theirs.iter().any(|(their_word, their_term)| {
                word == their_word || (term == their_term && reverses(word, their_word))
            })
        })
    }

    /// Each term with the word before it in its clause.
    fn pairs(&self) -> BTreeSet<(&str, String)> {
        let mut pairs = BTreeSet::new();
        let mut previous = None;
        for written in self.text.split(' ').take(MAX_WORDS).filter(|word| !FILLER.contains(word)) {
            let word = bare(written);
            pairs.extend(previous.zip(terms(word).pop_first()));
            previous = if ends_clause(written) { None } else { Some(word) };
        }
        pairs
    }

    /// Whether the two differ in a way that may change the meaning.
    fn amends(&self, other: &Self) -> bool {
        let has_other_number = |one: &Self, two: &Self| {
            one.literals.iter().any(|literal| literal.starts_with(|c: char| c.is_ascii_digit()) && !two.has(literal))
        };
        let differs_in_number = has_other_number(self, other) && has_other_number(other, self);
        differs_in_number || self.negates(other) || other.negates(self) || self.is_edit_of(other)
    }

    /// Whether this only denies a word that `other` only affirms, as "do not use yarn" does for "use yarn".
    fn negates(&self, other: &Self) -> bool {
        let (affirmed_here, denied_here) = self.polarity();
        let (affirmed_there, denied_there) = other.polarity();
        let mut only_denied = denied_here.difference(&affirmed_here);
        only_denied.any(|term| affirmed_there.contains(term) && !denied_there.contains(term))
    }

    /// The terms outside the reach of a negation, and those within it.
    fn polarity(&self) -> (BTreeSet<String>, BTreeSet<String>) {
        let mut affirmed = BTreeSet::new();
        let mut denied = BTreeSet::new();
        let mut reach = 0;
        for written in self.text.split(' ').take(MAX_WORDS) {
            let word = bare(written);
            if NEGATIONS.contains(&word) || word.ends_with("n't") {
                reach = NEGATION_REACH;
            } else if reach > 0 {
                denied.extend(terms(word));
                reach -= 1;
            } else {
                affirmed.extend(terms(word));
            }
            if ends_clause(written) {
                reach = 0;
            }
        }
        (affirmed, denied)
    }

    /// Whether the two are one sentence with words exchanged or swapped, as in "on Tuesdays" and "on Thursdays".
    fn is_edit_of(&self, other: &Self) -> bool {
        let kept = common_subsequence(&self.words, &other.words);
        if (2 * kept.len()) as f32 / ((self.words.len() + other.words.len()) as f32) < EDIT_SIMILARITY {
            return false;
        }
        // Function words matter here: "before" may have become "after".
        let changes_word = |words: &[String]| {
            let mut kept = kept.iter().peekable();
            let mut changed = words.iter().filter(|word| kept.next_if(|next| **next == *word).is_none());
            changed.any(|word| !FILLER.contains(&word.as_str()))
        };
        changes_word(&self.words) && changes_word(&other.words)
    }
}

/// Whether two lessons have nearly the same set of words. Numbers and evidence lines vary by run and are ignored.
pub(crate) fn shares_most_words(a: &LessonDraft, b: &LessonDraft) -> bool {
    let words = |lesson: &LessonDraft| -> BTreeSet<String> {
        let lines = lesson.content.lines().filter(|line| !is_evidence(line)).chain([lesson.title.as_str()]);
        let words = lines.flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && c != '_'));
        words.filter(|word| word.contains(char::is_alphabetic)).map(str::to_lowercase).collect()
    };
    let (a, b) = (words(a), words(b));
    let all = a.union(&b).count();
    all > 0 && 100 * a.intersection(&b).count() >= MIN_SHARED_PERCENT * all
}

fn terms(text: &str) -> BTreeSet<String> {
    let tokens = tokenize(text).into_iter().filter(|token| token.parts == 0);
    tokens.map(|token| token.term).filter(|term| specificity(term) >= MIN_CONTENT_SPECIFICITY).collect()
}

fn ends_clause(written: &str) -> bool {
    written.ends_with([',', '.', ';', ':'])
}

/// A word without the punctuation around it.
fn bare(word: &str) -> &str {
    word.trim_start_matches(['(', '\'', '"', '`']).trim_end_matches([',', '.', ';', ':', '!', '?', ')', '\'', '"', '`'])
}

/// The code in backticks, and outside it the words that look like an option, a path, an identifier or a number.
fn literals(content: &str) -> Vec<String> {
    let looks_like_code = |word: &&str| {
        let is_abbreviation = word.len() <= 3 && word.contains('.');
        let has_symbol = word.starts_with('-') || word.contains(['_', '/', '=', '.', ':']);
        word.contains(|c: char| c.is_ascii_digit()) || (has_symbol && word.len() > 2 && !is_abbreviation)
    };
    let mut found = Vec::new();
    for (position, part) in content.split('`').enumerate() {
        if position % 2 == 1 {
            found.extend(part.split("&&").map(comparable));
        } else {
            found.extend(part.split_whitespace().map(bare).filter(looks_like_code).map(comparable));
        }
    }
    found.retain(|literal| !literal.is_empty());
    found
}

/// A longest common subsequence of two lists of words.
fn common_subsequence<'a>(first: &'a [String], second: &[String]) -> Vec<&'a String> {
    // `lengths[i][j]` is the length for `first[i..]` and `second[j..]`.
    let mut lengths = vec![vec![0_u16; second.len() + 1]; first.len() + 1];
    for (i, one) in first.iter().enumerate().rev() {
        for (j, other) in second.iter().enumerate().rev() {
            lengths[i][j] =
                if one == other { lengths[i + 1][j + 1] + 1 } else { lengths[i + 1][j].max(lengths[i][j + 1]) };
        }
    }
    let mut common = Vec::new();
    let mut i = 0;
    let mut j = 0;
    while i < first.len() && j < second.len() {
        if first[i] == second[j] {
            common.push(&first[i]);
            i += 1;
            j += 1;
        } else if lengths[i + 1][j] >= lengths[i][j + 1] {
            i += 1;
        } else {
            j += 1;
        }
    }
    common
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wording(content: &str) -> Wording {
        Wording { phrases: vec![comparable("No module named 'shop_pb2'")], ..Wording::of_text(content) }
    }

    const KNOWN: &str = "Run `make proto` before the tests: the generated modules are missing in a fresh clone.";

    #[test]
    fn a_rearranged_lesson_is_a_near_copy() {
        for (known, copy) in [
            (KNOWN, "A fresh clone lacks the generated modules, so run `make proto` before the tests."),
            (KNOWN, "Please run `make proto` before the tests: the generated modules are missing in a fresh clone"),
            (KNOWN, "The generated modules are missing in a fresh clone. Run make proto."),
            (
                "Type check needs `pnpm build` first, because workspace packages resolve to dist.",
                "Workspace packages resolve to dist, so the type check needs `pnpm build` first.",
            ),
        ] {
            assert!(wording(copy).is_near_copy_of(&wording(known)), "{copy}");
        }
    }

    #[test]
    fn a_text_that_says_anything_else_is_no_copy() {
        for (known, other) in [
            (KNOWN, "`make proto` is broken in a fresh clone; copy the generated modules from the CI artifact."),
            (KNOWN, "`make proto` is broken: the generated modules are missing in a fresh clone."),
            (KNOWN, "In a fresh clone the generated modules are missing, so run `make proto` after the tests."),
            (
                "Integration tests need the database: start postgres with docker compose up before running them.",
                "Start redis with docker compose up before running the integration tests.",
            ),
            (
                "Install frontend dependencies with yarn, because the lockfile is checked in CI.",
                "The lockfile is checked in CI, so install frontend dependencies with pnpm.",
            ),
            (
                "Run the seed script before the migrations on a fresh staging database.",
                "On a fresh staging database, run the migrations before the seed script.",
            ),
            (
                "Delete merged feature branches with `git branch -d` after the release.",
                "Delete merged feature branches with `git branch -D` after the release.",
            ),
        ] {
            assert!(!wording(other).is_near_copy_of(&wording(known)), "{other}");
        }
    }

    #[test]
    fn a_free_wording_with_the_same_trigger_and_remedy_is_the_same_fact_but_no_copy() {
        for other in [
            "A fresh clone lacks the generated modules. `pip install grpcio-tools`, then `make proto`.",
            "The protobuf modules are generated and not checked in. Tests fail in a new checkout until you run make proto.",
        ] {
            assert!(wording(other).is_same_fact(&wording(KNOWN)), "{other}");
            assert!(!wording(other).is_near_copy_of(&wording(KNOWN)), "{other}");
        }
    }

    #[test]
    fn opposites_are_nominated_in_any_language_but_an_extension_is_not() {
        for (one, other, expected) in [
            (
                "Retry the charge when the gateway times out.",
                "Do not retry the charge when the gateway times out.",
                true,
            ),
            ("Send at most 200 invoices in one batch.", "Send at most 50 invoices in one batch.", true),
            ("Die Exporttests dürfen parallel laufen.", "Die Exporttests dürfen nicht parallel laufen.", true),
            ("订单模块的端到端测试可以并行运行。", "订单模块的端到端测试不可以并行运行。", true),
            (
                "Send the invoices in small batches.",
                "Send the invoices in small batches. Do not send credit notes.",
                false,
            ),
            (KNOWN, "Three network tests always fail offline.", false),
        ] {
            assert_eq!(wording(one).may_contradict(&wording(other)), expected, "{other}");
            assert_eq!(wording(other).may_contradict(&wording(one)), expected, "{other}");
        }
    }

    #[test]
    fn only_a_lesson_with_nothing_but_the_dropped_remedy_repeats_what_was_corrected() {
        let correction = wording("The Makefile is gone. Use `buf generate`.");
        for (other, expected) in [
            ("Every new worktree needs one `make proto`.", true),
            ("Use `buf generate` in place of `make proto`.", false),
            ("`make proto` needs `brew install protobuf` on a Mac.", false),
            ("Activate the virtual environment first.", false),
        ] {
            assert_eq!(wording(other).repeats_corrected(&wording(KNOWN), &correction), expected, "{other}");
        }
    }

    #[test]
    fn an_amendment_is_another_fact() {
        for (one, other) in [
            (KNOWN, "Run `make codegen` before the tests: the generated modules are missing in a fresh clone."),
            (KNOWN, "Run `make proto` after the tests: the generated modules are missing in a fresh clone."),
            (KNOWN, "Do not run `make proto` in a fresh clone: the tests have the generated modules."),
            ("Exports retry 3 times on a gateway timeout.", "On a gateway timeout, exports retry 5 times."),
            (
                "Ship the mobile release on Tuesdays, after review.",
                "Ship the mobile release on Thursdays, after review.",
            ),
            ("Install frontend packages with pnpm, not yarn.", "Install frontend packages with yarn, not pnpm."),
            (KNOWN, "Three network tests always fail offline, so deselect them with `-m 'not network'`."),
        ] {
            assert!(!wording(one).is_same_fact(&wording(other)), "{other}");
            assert!(!wording(other).is_same_fact(&wording(one)), "{other}");
        }
    }
}
