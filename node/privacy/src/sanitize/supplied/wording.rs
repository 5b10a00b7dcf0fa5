//! Keeps the words of a model's lesson that only stand where a password would, as in "copy the phrase verbatim".
//!
//! A model can reveal only a secret that it has read. An agent that teaches a lesson knows more than its recorded
//! steps, so this does not apply to it.

use std::sync::Arc;

use folklore_fixes::tags::{TRACKED_TAG, Tags};
use folklore_protocol::LessonDraft;
use folklore_store::run::Run;

use super::Supplied;
use crate::sanitize::{
    judgement::WordJudgement,
    marker::Fingerprint,
    names::{mentions_credential, mentions_login},
    placeholder,
    scan::{Syntax, scan},
    shape::is_wording,
    span::PrivacyReason,
    strictness::Strictness,
    words::{is_listed, segments},
};

impl Supplied {
    /// For a lesson whose writer has read nothing but these runs.
    pub fn induced_from<'r>(mut self, runs: impl IntoIterator<Item = &'r Run>) -> Self {
        let mut texts = Vec::new();
        for Run { task, steps, outcome, injected, .. } in runs {
            texts.push(task);
            texts.extend(steps.iter().flat_map(|step| [&step.think, &step.action, &step.observation]));
            texts.extend(outcome.reason.iter().chain(&outcome.missing_answers).chain(injected));
            texts.extend(outcome.expected.iter().flatten());
        }
        self.set_writers_input(texts.into_iter().map(String::as_str));
        self
    }

    /// Gives all the texts that the lesson's writer has read.
    pub fn set_writers_input<'t>(&mut self, texts: impl IntoIterator<Item = &'t str>) {
        let input = Vec::from_iter(texts).join("\n");
        // A placeholder leaves no fingerprint, so nothing can be shown to differ from its secret.
        let hides_secret = input.lines().any(|line| placeholder::occurs_in(line) && mentions_credential(line));
        if !input.is_empty() && !hides_secret {
            self.context_mut().writers_input = Some(Arc::from(input.to_lowercase()));
        }
    }

    /// Gives what the lesson's writer says about the words of the correction.
    pub fn set_judgement(&mut self, judgement: WordJudgement) {
        Arc::make_mut(&mut self.context_mut().vocabulary_sources).judgement = judgement;
    }

    /// The words of a draft that would count as credentials, and are none.
    pub(super) fn false_credentials(&self, draft: &LessonDraft, is_wary: bool) -> Vec<String> {
        // A lesson that has waited lost its credentials then, while its run was known.
        let was_checked = self.context.strictness == Strictness::Approved && draft.tags.has(TRACKED_TAG);
        let operator = &self.context.caller.operator;
        if !was_checked && self.context.writers_input.is_none() && !operator.has_labels() {
            return Vec::new();
        }
        let mut words = Vec::new();
        for text in [&draft.content, &draft.title, &draft.applies_when, &draft.not_when, &draft.task] {
            let spans = [scan(text, Syntax::Prose, is_wary), self.repetitions(text)].concat();
            for span in spans.iter().filter(|span| span.reason == PrivacyReason::Credential) {
                let value = span.value(text);
                let is_cut = text[span.range.end..].trim_start().starts_with('…');
                if is_cut || !is_wording(value) || self.context.commanded.contains(&Fingerprint::of(value)) {
                    continue;
                }
                if was_checked || operator.has_label(value) || self.is_writers_own(value, &draft.content) {
                    words.push(value.to_owned());
                }
            }
        }
        words
    }

    fn is_writers_own(&self, value: &str, lesson: &str) -> bool {
        let Some(input) = &self.context.writers_input else { return false };
        let lower = value.to_lowercase();
        if !self.repetitions(value).is_empty() || !self.repetitions(&lower).is_empty() {
            return false;
        }
        let was_read = input.contains(&lower) || segments(&lower).any(|word| !is_listed(word) && input.contains(word));
        // "Phrase" means a passphrase only if the lesson or its run mentions a login.
        let is_about_language = || lesson.contains("phrase") && !mentions_login(lesson) && !mentions_login(input);
        !was_read || is_about_language()
    }
}
