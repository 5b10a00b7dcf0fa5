//! Keeps a reflection's answers, although they look generated or a customer has put one where a password would stand.
//!
//! After "the password renewal failed", `renewal` counts as a credential in every lesson. The writer reads that sentence
//! masked, so a word that it has from the operator reveals nothing of that customer. A lesson that itself gives the word
//! as a credential still loses it.

use std::collections::{BTreeMap, BTreeSet};

use folklore_fixes::tags::{TRACKED_TAG, Tags};
use folklore_protocol::{LessonDraft, MAX_TAGS};
use folklore_store::run::Step;

use super::Supplied;
use crate::sanitize::{
    labels::{Labels, answers_in},
    marker::{self, Fingerprint},
    names::{mentions_credential, mentions_login},
    sentence::tokens,
    shape::is_wording,
    span::is_within,
    words::{among, segments},
};

/// The different tasks that must have a word as their answer.
const MIN_TASKS: usize = 2;
/// A longer text is a sentence, which may repeat anything.
const MAX_ANSWER_WORDS: usize = 4;
/// Words after which a correction states the answer.
const ANSWER_CUES: &str = "answer category class correct expected intent label right";

/// A graded run, with its texts masked.
pub struct AnsweredCase<'a> {
    pub task: &'a str,
    pub steps: &'a [Step],
    pub has_passed: bool,
    pub expected: Option<&'a str>,
    pub corrections: Vec<&'a str>,
}

/// What the operator's side of a writer's prompt shows about words. All words are in lower case.
#[derive(Debug, Default, Clone)]
pub struct Answers {
    /// The words of all right answers.
    words: BTreeSet<String>,
    /// Those of each task whose run does not speak of credentials.
    by_task: BTreeMap<Fingerprint, BTreeSet<String>>,
    /// The words of the rules that the lesson replaces. The bank's readers have them already.
    replaced: BTreeSet<String>,
    /// The words of the agent's other rules, whose cases may be at another site.
    in_rules: BTreeSet<String>,
    /// What a grader or the system prompt gives as a credential.
    credentials: BTreeSet<Fingerprint>,
}

impl Answers {
    pub fn read_case(&mut self, case: &AnsweredCase<'_>) {
        let mut words = BTreeSet::from_iter(case.expected.into_iter().flat_map(short_answers));
        for correction in &case.corrections {
            self.read_credentials(correction);
            words.extend(stated_answers(correction));
        }
        let customers_texts = || case.steps.iter().map(|step| step.observation.as_str()).chain([case.task]);
        if case.has_passed
            && let Some(reply) = case.steps.last().and_then(Step::words)
        {
            let replied = short_answers(reply);
            // An agent may repeat whatever its customer or a tool has said.
            let said = BTreeSet::from_iter(customers_texts().flat_map(lower_words));
            words.extend(replied.difference(&said).cloned());
            self.words.extend(replied);
        }
        self.words.extend(words.iter().cloned());
        let agents_texts = case.steps.iter().flat_map(|step| [step.think.as_str(), step.action.as_str()]);
        let mut texts = customers_texts().chain(agents_texts).chain(case.corrections.iter().copied());
        if !words.is_empty() && !texts.any(is_about_credential) {
            self.by_task.entry(Fingerprint::of(case.task)).or_default().extend(words);
        }
    }

    /// Reads a masked text of the operator's.
    pub fn read_credentials(&mut self, text: &str) {
        self.credentials.extend(credential_markers(text).map(Fingerprint::of));
    }

    pub fn read_replaced_rule(&mut self, text: &str) {
        self.replaced.extend(lower_words(text));
    }

    pub fn read_other_rule(&mut self, text: &str) {
        self.in_rules.extend(lower_words(text));
    }

    /// Whether a value is the answer of several tasks. The other rules together count as one task.
    fn is_frequent(&self, value: &str) -> bool {
        let sources = self.by_task.values().chain([&self.in_rules]);
        sources.filter(|words| has_all(words, value)).count() >= MIN_TASKS
    }
}

impl Supplied {
    pub fn set_answers(&mut self, answers: Answers) {
        self.context_mut().answers = Some(answers);
    }

    /// Lets a reflection keep its answers. Follows [`Self::set_operator`]. `lesson` has all texts of the lesson.
    pub fn keep_answers(&mut self, lesson: &str) {
        let context = self.context.clone();
        let Some(answers) = &context.answers else { return };
        let operator = &context.caller.operator;
        let may_keep = |value: &str| {
            let fingerprint = Fingerprint::of(value);
            !answers.credentials.contains(&fingerprint) && !context.commanded.contains(&fingerprint)
        };
        let numbered = operator.numbered_labels().in_text(lesson);
        let mut labels = Labels::default();
        labels.extend(operator.labels().chain(numbered.iter().copied()));
        let labels = labels.find(lesson);

        let repetitions = self.repetitions(lesson);
        for value in BTreeSet::from_iter(repetitions.iter().map(|span| span.value(lesson))) {
            let mut places = repetitions.iter().filter(|span| span.value(lesson) == value);
            let is_label = places.all(|span| is_within(&span.range, &labels));
            let is_answer = is_wording(value) && (has_all(&answers.replaced, value) || answers.is_frequent(value));
            if self.is_credential(value) && may_keep(value) && (is_label || is_answer) {
                self.forget(value);
                self.context_mut().keeps_answer = true;
            }
        }

        // A person may have put a label into the rule that its shape alone does not show to be one.
        let is_published_label = |token: &&str| {
            token.contains(char::is_numeric)
                && !self.is_credential(token)
                && has_all(&answers.replaced, token)
                && lower_words(token).all(|word| operator.has_prompted(&word))
        };
        let published = Vec::from_iter(tokens(lesson).filter(is_published_label));
        for label in numbered.into_iter().chain(published).filter(|label| may_keep(label)) {
            self.forget(label);
            self.context_mut().tracked.insert(label.to_owned());
        }
    }

    /// Whether redaction has taken a word of a right answer from a text.
    pub fn has_lost_answer(&self, before: &str, after: &str) -> bool {
        let Some(answers) = &self.context.answers else { return false };
        let count = |text: &str, word: &str| lower_words(text).filter(|other| other == word).count();
        let mut used = lower_words(before).filter(|word| answers.words.contains(word));
        used.any(|word| count(after, &word) < count(before, &word))
    }

    /// Marks a redacted lesson that is about to wait, so that it keeps its answers when it is approved without its runs.
    pub fn mark_kept_answers(&self, lesson: &mut LessonDraft) {
        if self.context.keeps_answer && lesson.tags.len() < MAX_TAGS && !lesson.tags.has(TRACKED_TAG) {
            lesson.tags.push(TRACKED_TAG.into());
        }
    }

    fn is_credential(&self, value: &str) -> bool {
        self.values.credentials.contains(&Fingerprint::of(value))
    }
}

/// The words of a text that is only an answer, and those of its short fields and quotations.
fn short_answers(text: &str) -> BTreeSet<String> {
    let answers = answers_in(text).into_iter();
    answers.filter(|answer| tokens(answer).count() <= MAX_ANSWER_WORDS).flat_map(lower_words).collect()
}

/// A correction's only word, or the words that follow a cue, as in "the right answer is renewal".
fn stated_answers(correction: &str) -> BTreeSet<String> {
    if tokens(correction).count() == 1 {
        return lower_words(correction).collect();
    }
    let mut stated = BTreeSet::new();
    for sentence in correction.lines().flat_map(|line| line.split(". ")) {
        let words = Vec::from_iter(tokens(sentence));
        for at in (0..words.len()).filter(|at| among(words[*at], ANSWER_CUES)) {
            stated.extend(words[at + 1..].iter().take(MAX_ANSWER_WORDS).copied().flat_map(lower_words));
        }
    }
    stated
}

fn is_about_credential(text: &str) -> bool {
    mentions_credential(text) || mentions_login(text) || credential_markers(text).next().is_some()
}

fn credential_markers(text: &str) -> impl Iterator<Item = &str> {
    marker::find(text).map(|range| &text[range]).filter(|found| marker::is_credential(found))
}

fn has_all(words: &BTreeSet<String>, value: &str) -> bool {
    lower_words(value).all(|word| words.contains(&word))
}

fn lower_words(text: &str) -> impl Iterator<Item = String> {
    segments(text).map(str::to_lowercase)
}
