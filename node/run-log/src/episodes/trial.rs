//! Follows an injected lesson through later steps to see whether its fix was applied, and with what result.

use std::sync::OnceLock;

use folklore_fixes::{Analysis, CauseKind, ToolKind, applies_fix, same_goal, tags::Tags};
use folklore_protocol::{Lesson, LessonDraft, Verdict};
use folklore_recall::{covered_error, triggers::has_phrase_in};
use folklore_store::catalogue::NameMatcher;
use serde::{Deserialize, Serialize};

use super::Episodes;

/// A result this many steps after the error is no longer attributed to the lesson.
const MAX_TRIAL_STEPS: u32 = 50;
/// The words of a lesson and of a command that are compared.
const MAX_ECHO_WORDS: usize = 200;

/// A finished tool call, parsed once for recording, rating and recall.
pub struct ToolCall<'a> {
    pub action: &'a str,
    pub observation: &'a str,
    pub analysis: Analysis,
    matcher: OnceLock<NameMatcher>,
}

impl<'a> ToolCall<'a> {
    pub fn new(action: &'a str, observation: &'a str) -> Self {
        Self { action, observation, analysis: Analysis::of(action, observation), matcher: OnceLock::new() }
    }

    fn matcher(&self) -> &NameMatcher {
        self.matcher.get_or_init(|| NameMatcher::new(self.action, self.observation, &self.analysis.causes))
    }

    /// The tag of the error that a lesson is about by its tag, by a quotation or by a phrase.
    fn named_error(&self, lesson: &LessonDraft) -> Option<String> {
        let by_phrase = || self.analysis.causes.iter().find(|cause| has_phrase_in(lesson, &cause.line));
        covered_error(lesson, self.analysis.as_failure()?).or_else(|| Some(by_phrase()?.exact_tag.clone()))
    }

    /// The tag of the error that a lesson describes without quoting it. It covers the same error about other files and
    /// symbols, unless the lesson names one.
    fn described_error(&self, lesson: &LessonDraft) -> Option<String> {
        let cause = self.matcher().closest_cause(lesson)?;
        let is_named = |name: &String| words(&lesson.content).any(|word| word == name);
        let general = cause.general.as_ref().filter(|general| !general.names.iter().any(is_named));
        Some(general.map_or(&cause.exact_tag, |general| &general.tag).clone())
    }

    /// Whether the call could not do its work. A linter, compiler or test that reports findings has done its work.
    pub(super) fn was_blocked(&self) -> bool {
        let is_finding = |kind| matches!(kind, CauseKind::LintRule | CauseKind::Code | CauseKind::FailedCheck);
        !self.analysis.succeeded && !self.analysis.causes.first().is_some_and(|cause| is_finding(cause.kind))
    }
}

/// The progress of an injected lesson towards a rating.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trial {
    /// The lesson's error has not occurred.
    Waiting,
    Failed(OpenFailure),
    Rated(Verdict),
}

/// An occurrence of the lesson's error that no later step has settled.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenFailure {
    step: u32,
    action: String,
    /// The tag of the error.
    error: String,
    /// The fix is known to have run, and nothing was edited since. If the error stays now, the fix has failed.
    applied: bool,
    /// The fix may have been applied. That is too vague to count against the lesson.
    #[serde(default)]
    echoed: bool,
}

impl Trial {
    /// The trial of a lesson that was given for the failure `call`. Only the lesson's own error counts in it.
    pub fn start(lesson: &LessonDraft, step: u32, call: &ToolCall<'_>) -> Self {
        let own = |errors: &Analysis| {
            call.named_error(lesson)
                .or_else(|| call.described_error(lesson))
                .or_else(|| Some(errors.error.as_ref()?.tag()))
        };
        let Some(error) = call.analysis.as_failure().and_then(own) else { return Self::Waiting };
        Self::Failed(OpenFailure { step, action: call.action.to_owned(), error, applied: false, echoed: false })
    }

    /// The state after `call`, which is step `n`, if it changes.
    pub(crate) fn advance(&self, lesson: &LessonDraft, n: u32, call: &ToolCall<'_>) -> Option<Self> {
        match self {
            Self::Rated(_) => None,
            Self::Failed(open) if n.saturating_sub(open.step) <= MAX_TRIAL_STEPS => open.advance(lesson, call),
            Self::Waiting | Self::Failed(_) => {
                let is_described =
                    || call.analysis.has_failed() && is_prose(lesson) && call.matcher().is_described_by(lesson);
                (call.named_error(lesson).is_some() || is_described()).then(|| Self::start(lesson, n, call))
            }
        }
    }
}

impl OpenFailure {
    /// The trial's state after `call`, if it changes.
    fn advance(&self, lesson: &LessonDraft, call: &ToolCall<'_>) -> Option<Trial> {
        let follows = follows(lesson, &self.action, call.action);
        let echoes = is_prose(lesson) && echoes(lesson, &self.action, call.action);
        if call.analysis.got_past(&self.action) {
            // Without the fix, something else cured the error, which says nothing about the lesson.
            let has_helped = self.applied || self.echoed || follows || echoes;
            return Some(if has_helped { Trial::Rated(Verdict::Helped) } else { Trial::Waiting });
        }
        // An edit may bring the error back, which then does not count against the fix.
        let still_applied = self.applied && ToolKind::of_action(call.action) != ToolKind::Edit;
        if call.analysis.tags.contains(&self.error) {
            let is_refuted = (follows || still_applied) && call.analysis.ends_with_retry(&self.action);
            return is_refuted.then_some(Trial::Rated(Verdict::Hurt));
        }
        let mut next = self.clone();
        if follows && call.analysis.passed() && !same_goal(&self.action, call.action) {
            next.applied = true;
        } else if (follows || echoes) && !call.was_blocked() || self.applied && !still_applied {
            next.applied = still_applied;
            next.echoed = true;
        }
        (next != *self).then_some(Trial::Failed(next))
    }
}

impl Episodes {
    /// Like [`Trial::advance`]. A lesson that helps at an error whose tag it lacks is bound to that error in the main
    /// one of `projects`, until it hurts there. It hurts only at its own error, not at one that it merely resembles.
    pub fn advance(
        &self,
        projects: &[String],
        trial: &Trial,
        lesson: &Lesson,
        n: u32,
        call: &ToolCall<'_>,
    ) -> Option<Trial> {
        let next = trial.advance(lesson, n, call)?;
        let (Trial::Failed(OpenFailure { error, .. }), Trial::Rated(verdict)) = (trial, &next) else {
            return Some(next);
        };
        let project = projects.first().map_or("", String::as_str);
        let is_bound = self.0.teacher.history().get(project, error).bound == Some(lesson.id());
        let names_error = call.named_error(lesson).as_ref() == Some(error);
        if *verdict == Verdict::Hurt && !is_bound && !names_error && !lesson.tags.contains(error) {
            return Some(Trial::Waiting);
        }
        if is_prose(lesson) {
            self.0.teacher.history().update(project, error, |seen| match verdict {
                Verdict::Helped => seen.bound = Some(lesson.id()),
                Verdict::Hurt => seen.bound = seen.bound.filter(|bound| *bound != lesson.id()),
            });
        }
        Some(next)
    }
}

/// Whether a lesson has no error tag, as when it comes from a person's notes.
fn is_prose(lesson: &LessonDraft) -> bool {
    lesson.tags.errors().next().is_none()
}

/// The words of a sentence or a command, without quotes and the punctuation around them.
fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| c.is_whitespace() || "`'\"()=,;\\".contains(c));
    words.map(|word| word.trim_end_matches(['.', ':'])).filter(|word| !word.is_empty())
}

/// Whether `action` runs or writes something that the lesson names and `failed` lacks. People seldom mark code, so that
/// is a word that looks like code or, in a command, any two adjacent words.
pub(super) fn echoes(lesson: &LessonDraft, failed: &str, action: &str) -> bool {
    let [advice, before, now] =
        [&lesson.content, failed, action].map(|text| Vec::from_iter(words(text).take(MAX_ECHO_WORDS)));
    let is_code = |word: &&&str| word.len() > 3 && (word.starts_with('-') || word.contains(['_', '.', '/', ':']));
    let mut code = advice.iter().filter(is_code).filter(|word| !before.contains(word));
    let is_new = |pair: &[&str]| now.windows(2).any(|it| it == pair) && before.windows(2).all(|it| it != pair);
    match ToolKind::of_action(action) {
        ToolKind::Execute => code.any(|word| now.contains(word)) || advice.windows(2).any(is_new),
        // The file that an edit names is no remedy, but what it writes may be.
        ToolKind::Edit => code.any(|word| action.contains(word) && applies_fix(&format!("`{word}`"), action)),
        _ => false,
    }
}

/// Whether `action` does what the lesson advises after the failure of `failed`.
pub(super) fn follows(lesson: &LessonDraft, failed: &str, action: &str) -> bool {
    if action == failed {
        return false;
    }
    if lesson.tags.fix().is_some() {
        return applies_fix(&lesson.content, action);
    }
    // Prose also quotes the command that fails, and code that one of several findings may need.
    let is_remedy = |(at, part): &(usize, &str)| at % 2 == 1 && !applies_fix(&format!("`{part}`"), failed);
    let mut remedies = lesson.content.split('`').enumerate().filter(is_remedy);
    ToolKind::of_action(action) != ToolKind::Edit && remedies.any(|(_, code)| applies_fix(&format!("`{code}`"), action))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::episodes::fixtures::*;

    fn call((action, observation): Call) -> ToolCall<'static> {
        ToolCall::new(action, observation)
    }

    /// The name of the state that `trial` is in after `calls`.
    fn state_after(mut trial: Trial, lesson: &LessonDraft, calls: &[Call]) -> &'static str {
        for (n, next) in (1..).zip(calls) {
            trial = trial.advance(lesson, n, &call(*next)).unwrap_or(trial);
        }
        match trial {
            Trial::Waiting => "waiting",
            Trial::Failed(OpenFailure { applied: true, .. }) => "applied",
            Trial::Failed(OpenFailure { echoed: true, .. }) => "echoed",
            Trial::Failed(_) => "failed",
            Trial::Rated(Verdict::Helped) => "helped",
            Trial::Rated(Verdict::Hurt) => "hurt",
        }
    }

    #[test]
    fn a_lesson_is_rated_by_the_retry_that_follows_its_fix() {
        let cases: [(&[Call], &str); 13] = [
            (&[FIX, PASS], "waiting"),
            (&[FAIL], "failed"),
            (&[FAIL, FAIL], "failed"),
            (&[FAIL, FIX], "applied"),
            (&[FAIL, FIX, PASS], "helped"),
            (&[FAIL, FIX, FAIL], "hurt"),
            (&[FAIL, FIX, PASS, FAIL, FIX, FAIL], "helped"),
            (&[FAIL, PASS], "waiting"),
            (&[FAIL, OTHER_FIX, PASS], "waiting"),
            (&[FAIL, OTHER_FIX, FAIL], "failed"),
            (&[FAIL, BLOCKED_FIX, FAIL], "failed"),
            (&[FAIL, FIX, EDIT, FAIL], "echoed"),
            (&[FAIL, FIX, EDIT, PASS], "helped"),
        ];
        for (calls, expected) in cases {
            assert_eq!(state_after(Trial::Waiting, &tagged_lesson(), calls), expected, "{calls:?}");
        }
    }

    #[test]
    fn a_command_that_only_echoes_prose_never_counts_against_it() {
        let lesson = prose_lesson("Run ./bootstrap.sh to get the yaml module.");
        let bootstrap = ("./bootstrap.sh", "done");
        for (calls, expected) in
            [([bootstrap, PASS], "helped"), ([bootstrap, FAIL], "echoed"), ([OTHER_FIX, PASS], "waiting")]
        {
            let trial = Trial::start(&lesson, 0, &call(FAIL));
            assert_eq!(state_after(trial, &lesson, &calls), expected, "{calls:?}");
        }
    }

    #[test]
    fn a_late_success_is_not_attributed_to_the_lesson() {
        let lesson = tagged_lesson();
        let applied = Trial::start(&lesson, 0, &call(FAIL)).advance(&lesson, 1, &call(FIX)).unwrap();
        assert_eq!(applied.advance(&lesson, MAX_TRIAL_STEPS, &call(PASS)), Some(Trial::Rated(Verdict::Helped)));
        assert_eq!(applied.advance(&lesson, MAX_TRIAL_STEPS + 1, &call(PASS)), None);
    }
}
