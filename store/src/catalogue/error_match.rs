//! Decides whether a lesson without an error signature tag answers an error.
//!
//! Similarity is not enough: all tracebacks resemble each other, and any lesson from the same repository shares their
//! file names. The lesson must quote the error line or describe it.

use std::{collections::BTreeSet, sync::LazyLock};

use folklore_fixes::ErrorSignature;
use folklore_protocol::LessonDraft;
use regex::Regex;

use crate::search::index::tokens::tokenize;

/// This many shared keywords identify an error, however long its message is.
const ENOUGH_KEYWORDS: usize = 6;

/// Words that do not distinguish one error from another.
static GENERIC_TERMS: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    terms(
        "a an and are as at be been bash but by can cannot could did do does err error exception failed fatal for from \
         has have in is it line named no not of on or sh such that the this to unable was while with you your",
    )
});
/// A name in quotes: the module, attribute or key that the error is about.
static QUOTED_NAME: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r#"\B['"`‘]([\w.@:-]+)['"`’]\B"#).expect("the pattern is valid"));
/// An error code such as `EADDRINUSE`, `ERR_REQUIRE_ESM`, `E0432` or `ORA-00942`.
pub(super) static ERROR_CODE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\b(?:E[A-Z_]{5,}|[A-Z]{1,4}-?[0-9]{3,5})\b").expect("the pattern is valid"));

/// Matches lessons against one error.
pub(super) struct ErrorMatcher<'a> {
    error: &'a ErrorSignature,
    /// The distinctive words of the error line.
    keywords: BTreeSet<String>,
    /// The names that a lesson about this error must mention.
    names: BTreeSet<String>,
    codes: BTreeSet<String>,
}

impl<'a> ErrorMatcher<'a> {
    pub fn new(error: &'a ErrorSignature) -> Self {
        let line = error.line();
        let words = line.split_whitespace().filter(|word| !word.contains(['/', '\\']));
        let mut keywords = distinctive(words);
        let codes = distinctive(ERROR_CODE.find_iter(line).map(|code| code.as_str()));
        keywords.extend(codes.iter().cloned());
        let quoted = QUOTED_NAME.find_iter(line).map(|name| name.as_str());
        // In `bash: jq: command not found`, the subject is the last field that is a single word.
        let fields = line.rsplit_once(": ").into_iter().flat_map(|(prefix, _)| prefix.split(": ").skip(1).last());
        let subject = fields.filter(|field| !field.contains([' ', '/', '\\']));
        Self { error, keywords, names: distinctive(quoted.take(2).last().into_iter().chain(subject)), codes }
    }

    /// Whether the lesson contains the error line, apart from paths, numbers and addresses.
    pub fn is_quoted_in(&self, lesson: &LessonDraft) -> bool {
        texts(lesson).iter().any(|text| self.error.occurs_in(text))
    }

    /// Whether the lesson is about this error in other words: it mentions the error's subject, has its code or a
    /// sentence with most of its keywords, and quotes no other error.
    ///
    /// For a lesson `extracted` from a run only the title counts, because its other fields repeat much of that run's
    /// vocabulary.
    pub fn is_described_by(&self, lesson: &LessonDraft, extracted: bool) -> bool {
        let texts = texts(lesson);
        let used = texts.iter().take(if extracted { 1 } else { texts.len() });
        let sentences: Vec<_> =
            used.flat_map(|text| text.lines()).flat_map(|line| line.split(". ")).map(terms).collect();
        let needed = (self.keywords.len() / 2 + 1).min(ENOUGH_KEYWORDS);
        let has_keywords = sentences.iter().any(|sentence| self.keywords.intersection(sentence).count() >= needed);
        let vocabulary: BTreeSet<String> = sentences.into_iter().flatten().collect();
        self.names.is_subset(&vocabulary)
            && (has_keywords || !self.codes.is_disjoint(&vocabulary))
            && !self.has_other_error(lesson)
    }

    /// Whether a line of the lesson states a different error.
    pub fn has_other_error(&self, lesson: &LessonDraft) -> bool {
        texts(lesson).into_iter().filter_map(ErrorSignature::of).any(|other| self.differs_from(&other))
    }

    /// Whether each error has keywords that the other lacks. A shortened or annotated quotation is the same error.
    fn differs_from(&self, other: &ErrorSignature) -> bool {
        let other = ErrorMatcher::new(other);
        let same_code = !self.codes.is_disjoint(&other.codes);
        !(same_code || other.keywords.is_subset(&self.keywords) || self.keywords.is_subset(&other.keywords))
    }
}

fn texts(lesson: &LessonDraft) -> [&str; 4] {
    [&lesson.title, &lesson.applies_when, &lesson.task, &lesson.content]
}

/// All index terms of `text`, including the parts of compound identifiers.
fn terms(text: &str) -> BTreeSet<String> {
    tokenize(text).into_iter().map(|token| token.term).collect()
}

/// One index term per word, without numbers and generic words.
fn distinctive<'t>(words: impl Iterator<Item = &'t str>) -> BTreeSet<String> {
    let terms = words.filter_map(|word| tokenize(word).into_iter().next()).map(|token| token.term);
    terms.filter(|term| term.starts_with(char::is_alphabetic) && !GENERIC_TERMS.contains(term)).collect()
}
