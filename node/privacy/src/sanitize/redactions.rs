//! Sanitizes lessons, evidence and runs before they are stored, and counts what was removed.

use std::{borrow::Cow, collections::BTreeMap};

use folklore_api as api;
use folklore_protocol::{
    Evidence, Lesson, LessonDraft, LessonError,
    canonical::{Lines, normalise},
};
use folklore_store::{
    lesson_class::Classified,
    redact::{Classes, redact},
    run::Run,
};

use super::{injected::strip_injected, personal_details, placeholder, routine, supplied::Supplied};

/// The name under which withheld values are counted and reported.
pub const SUPPLIED_VALUE: &str = "supplied-value";

/// Redacts text in place and counts the matches of each rule.
#[derive(Debug, Default)]
pub struct Redactions(BTreeMap<&'static str, u64>);

impl Redactions {
    /// Normalises, then redacts. The order matters: an invisible character could hide a secret from the rules.
    pub fn sanitize(&mut self, text: &mut String, lines: Lines) {
        // Normalising alone would drop the ESC of a colour code and leave `[31m`.
        if text.contains('\u{1b}') {
            *text = folklore_store::run::clean(text);
        }
        *text = normalise(text, lines);
        self.redact(text, Classes::ALL);
    }

    /// Redacts text that is already normalised.
    pub fn redact(&mut self, text: &mut String, classes: Classes) {
        let redacted = redact(text, classes);
        for fired in &redacted.fired {
            *self.0.entry(fired.rule).or_default() += fired.count as u64;
        }
        if let Cow::Owned(clean) = redacted.text {
            *text = clean;
        }
    }

    /// Sanitizes and validates a lesson. Placeholders can push a field over its size limit.
    pub fn lesson(&mut self, mut draft: LessonDraft) -> Result<Lesson, LessonError> {
        self.fields(&mut draft);
        Lesson::new(draft)
    }

    fn fields(&mut self, draft: &mut LessonDraft) {
        let LessonDraft { kind: _, title, applies_when, not_when, content, task, domain, tags } = draft;
        for text in [title, domain].into_iter().chain(tags) {
            self.sanitize(text, Lines::One);
        }
        for text in [applies_when, not_when, content, task] {
            self.sanitize(text, Lines::Many);
        }
    }

    /// Sanitizes a draft, and removes the `supplied` values and those that it supplies itself.
    ///
    /// Returns the removed values that are no credentials.
    pub fn withhold(&mut self, fields: &mut LessonDraft, evidence: &mut Evidence, supplied: &Supplied) -> Vec<String> {
        // Patterns go first, because they name the kind of a secret.
        self.fields(fields);
        if fields.class().is_routine() {
            let mut words = routine::in_words(fields);
            let before = words.content.clone();
            supplied.withhold(&mut words, evidence);
            // Code whose own words are harmless must not be read as prose.
            if placeholder::ranges(&words.content).len() == placeholder::ranges(&before).len() {
                fields.tags = words.tags;
                return Vec::new();
            }
        }
        let withheld = supplied.withhold(fields, evidence);
        if withheld.count > 0 {
            *self.0.entry(SUPPLIED_VALUE).or_default() += withheld.count;
        }
        withheld.words
    }

    /// Replaces the home addresses and the dates of birth in a lesson.
    pub fn remove_personal_details(&mut self, draft: &mut LessonDraft) {
        for kind in personal_details::remove(draft) {
            *self.0.entry(kind).or_default() += 1;
        }
    }

    /// Sanitizes the fields of evidence that a user supplies.
    pub fn evidence(&mut self, mut evidence: Evidence) -> Evidence {
        self.sanitize(&mut evidence.agent, Lines::One);
        self.sanitize(&mut evidence.judged_by, Lines::One);
        evidence.normalised()
    }

    /// Prepares a [tidy](Run::tidy) run for hashing and storage, keeping `step_bytes` of each text of a step.
    pub fn sanitize_run(&mut self, run: &mut Run, step_bytes: usize) {
        let steps = run.steps.iter_mut().flat_map(|step| [&mut step.think, &mut step.action, &mut step.observation]);
        steps.chain([&mut run.task]).for_each(strip_injected);
        self.redact_run(run);
        // A placeholder may be longer than the secret it replaces.
        run.tidy_to(step_bytes);
    }

    /// Redacts every text of a tidy run, without enforcing size limits afterwards.
    pub(crate) fn redact_run(&mut self, run: &mut Run) {
        let Run { task_key, task, domain, agent, attempt: _, source, steps, outcome, tags, injected } = run;
        let header = [task_key, task, domain, agent, source].into_iter().chain(tags).chain(injected);
        let steps = steps.iter_mut().flat_map(|step| [&mut step.think, &mut step.action, &mut step.observation]);
        let verdict = outcome.reason.iter_mut().chain(&mut outcome.judged_by).chain(&mut outcome.missing_answers);
        for text in header.chain(steps).chain(verdict).chain(outcome.expected.iter_mut().flatten()) {
            self.redact(text, Classes::ALL);
        }
    }

    /// Adds the counts of another thread.
    pub fn merge(&mut self, other: Self) {
        for (rule, count) in other.0 {
            *self.0.entry(rule).or_default() += count;
        }
    }

    pub fn report(self) -> Vec<api::Redacted> {
        self.0.into_iter().map(|(rule, count)| api::Redacted { rule: rule.into(), count }).collect()
    }
}

/// Redacts a run and returns the name of a rule that matched, if any did.
pub fn redact_run(run: &mut Run) -> Option<&'static str> {
    let mut redactions = Redactions::default();
    redactions.redact_run(run);
    redactions.0.into_keys().next()
}

/// A redacted copy for display. Stored text needs it too: a signed record is immutable, and its author may have used
/// other rules.
pub fn redacted(text: &str) -> String {
    redact(text, Classes::ALL).text.into_owned()
}
