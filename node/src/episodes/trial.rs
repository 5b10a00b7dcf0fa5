//! Follows an injected lesson through later steps to see whether its fix was applied, and with what result.

use folklore_fixes::{Analysis, ToolKind, applies_fix, same_goal, tags::FIX_PREFIX};
use folklore_protocol::{LessonDraft, Verdict};
use serde::{Deserialize, Serialize};

use crate::recall::Errors;

/// A result this many steps after the error is no longer attributed to the lesson.
const MAX_TRIAL_STEPS: u32 = 50;

/// A finished tool call, parsed once for recording, rating and recall.
pub(crate) struct ToolCall<'a> {
    pub action: &'a str,
    pub observation: &'a str,
    pub analysis: Analysis,
    pub errors: Option<Errors>,
}

impl<'a> ToolCall<'a> {
    pub fn new(action: &'a str, observation: &'a str) -> Self {
        let analysis = Analysis::of(action, observation);
        Self { action, observation, errors: Errors::of(&analysis), analysis }
    }

    fn succeeded(&self) -> bool {
        let is_marked = ["<returncode>", "[still running]"].iter().any(|mark| self.observation.starts_with(mark));
        self.errors.is_none() && !is_marked
    }
}

/// The progress of an injected lesson towards a rating.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Trial {
    /// The lesson's error has not occurred.
    Waiting,
    /// `action` failed at `step` with the error that has the tag `error`.
    Failed {
        step: u32,
        action: String,
        error: String,
        applied: bool,
        /// The fix is a command of its own, and that command failed.
        #[serde(default)]
        fix_failed: bool,
    },
    Rated(Verdict),
}

impl Trial {
    /// The trial of a lesson that was given for the failure `call`. Only the lesson's own error counts in it.
    pub fn start(lesson: &LessonDraft, step: u32, call: &ToolCall<'_>) -> Self {
        // A lesson that only describes an error is about the main one.
        let error = call.errors.as_ref().and_then(|it| it.covered_by(lesson).or_else(|| Some(it.main.as_ref()?.tag())));
        let action = call.action.to_owned();
        error.map_or(Self::Waiting, |error| Self::Failed { step, action, error, applied: false, fix_failed: false })
    }

    /// The state after `call`, which is step `n`, if it changes.
    pub fn advance(&self, lesson: &LessonDraft, n: u32, call: &ToolCall<'_>) -> Option<Self> {
        match self {
            Self::Rated(_) => None,
            Self::Failed { step, action, error, applied, fix_failed } if n.saturating_sub(*step) <= MAX_TRIAL_STEPS => {
                // A bare retry applies nothing.
                let (is_retry, follows) = (same_goal(action, call.action), follows(lesson, action, call.action));
                let error_stays = call.errors.as_ref().is_some_and(|errors| errors.tags.contains(error));
                let next = |applied, fix_failed| Self::Failed {
                    step: *step,
                    action: action.clone(),
                    error: error.clone(),
                    applied,
                    fix_failed,
                };
                // Another error may only hide the first, so it leaves the trial open.
                if is_retry && (*applied || follows) && (error_stays || call.succeeded()) {
                    Some(Self::Rated(if error_stays { Verdict::Hurt } else { Verdict::Helped }))
                } else if is_retry && call.succeeded() {
                    // Something else cured the error, which counts against a fix that could not even be run.
                    Some(if *fix_failed { Self::Rated(Verdict::Hurt) } else { Self::Waiting })
                } else if follows && !applied && !is_retry {
                    Some(next(call.succeeded(), call.errors.is_some()))
                } else {
                    None
                }
            }
            _ => call.errors.as_ref()?.covered_by(lesson).map(|_| Self::start(lesson, n, call)),
        }
    }
}

/// Whether `action` does what the lesson advises after the failure of `failed`.
pub(super) fn follows(lesson: &LessonDraft, failed: &str, action: &str) -> bool {
    if action == failed || lesson.tags.iter().any(|tag| tag.starts_with(FIX_PREFIX)) {
        return action != failed && applies_fix(&lesson.content, action);
    }
    // Prose also quotes the command that fails, and code that one of several findings may need.
    let is_remedy = |(at, part): &(usize, &str)| at % 2 == 1 && !applies_fix(&format!("`{part}`"), failed);
    let mut remedies = lesson.content.split('`').enumerate().filter(is_remedy);
    ToolKind::of_action(action) != ToolKind::Edit && remedies.any(|(_, code)| applies_fix(&format!("`{code}`"), action))
}
