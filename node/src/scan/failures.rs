//! Finds the failed calls of a file's runs, and what each cost.

use std::collections::HashMap;

use folklore_fixes::{Analysis, Cause, CauseKind, EPISODE_STEPS, Ending, EpisodeTracker, same_goal};
use folklore_store::run::{Step, one_line};
use serde::Serialize;

use super::tally::Cost;
use crate::{
    install::fingerprint,
    sanitize::{redacted, strip_injected},
};

/// Further distinct errors of a file or a project are not counted.
pub(super) const MAX_ERRORS: usize = 16_384;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    Pitfall,
    LintRule,
    /// A compiler or a program rejected the task's own code.
    Code,
    /// A wrong path or a misused tool.
    Slip,
}

/// What is known about an error, apart from its occurrences. The texts are redacted.
pub(super) struct Description {
    pub text: String,
    pub example: String,
    pub kind: Kind,
    /// Whether an episode shows how an agent got past the error.
    pub has_episode: bool,
    /// Whether an episode is worth a lesson even if no other conversation had the error.
    pub is_clear: bool,
}

impl Description {
    /// `None` for a failing test, which is the work itself, and for a bare word such as `FAIL`.
    fn of(cause: &Cause) -> Option<Self> {
        let kind = match cause.kind {
            CauseKind::FailedCheck => return None,
            CauseKind::Slip if !cause.text.contains(' ') => return None,
            CauseKind::LintRule => Kind::LintRule,
            CauseKind::Code => Kind::Code,
            CauseKind::Slip => Kind::Slip,
            _ => Kind::Pitfall,
        };
        let text = one_line(cause.general.as_ref().map_or(&cause.text, |general| &general.text));
        let example = if kind == Kind::LintRule { text.clone() } else { one_line(&cause.line) };
        Some(Self { text, example, kind, has_episode: false, is_clear: false })
    }
}

pub(super) struct Failure {
    /// The position in its run's `calls`.
    pub call: usize,
    /// The hash of the error's tag.
    pub error: u64,
    /// The calls up to and including the next attempt at the same goal; 1 without such an attempt.
    pub steps: u64,
}

pub(super) struct RunFailures {
    pub conversation: u64,
    /// A hash for each tool call, which is the same in every copy of the conversation.
    pub calls: Vec<u64>,
    pub failures: Vec<Failure>,
    /// Of reflecting on it.
    pub cost: Cost,
}

#[derive(Default)]
pub(super) struct FileFailures {
    pub runs: Vec<RunFailures>,
    /// Tags and descriptions, by the hash of the tag.
    pub errors: HashMap<u64, (String, Description)>,
}

impl FileFailures {
    pub fn add(&mut self, conversation: u64, mut steps: Vec<Step>, cost: Cost) {
        steps.retain(|step| !step.action.is_empty() && !step.action.starts_with("respond:"));
        let calls = call_hashes(conversation, &steps);
        let (mut tracker, mut failures) = (EpisodeTracker::default(), Vec::<Failure>::new());
        // The failed calls that have not been tried again, each with its part of `failures`.
        let mut open: Vec<(usize, std::ops::Range<usize>)> = Vec::new();
        for at in 0..steps.len() {
            let progress = tracker.push(&analyse(&mut steps[at]));
            open.retain(|(failed, range)| {
                let is_retry = progress.episodes.iter().any(|episode| episode.failed_step == *failed)
                    || same_goal(&steps[*failed].action, &steps[at].action);
                if is_retry {
                    failures[range.clone()].iter_mut().for_each(|failure| failure.steps = (at - failed) as u64);
                }
                !is_retry && at - failed < EPISODE_STEPS
            });
            for episode in &progress.episodes {
                // An output's further errors are described too, although they are not counted.
                let key = self.note(&episode.cause);
                let Some((_, error)) = key.and_then(|key| self.errors.get_mut(&key)) else { continue };
                error.is_clear |= episode.ending != Ending::Fix;
                error.has_episode = true;
            }
            // Lint rules are independent of each other. Further error lines mostly follow from the first.
            let causes = progress.causes.iter().enumerate().filter(|(n, it)| *n == 0 || it.kind == CauseKind::LintRule);
            let first = failures.len();
            failures.extend(causes.filter_map(|(_, it)| Some(Failure { call: at, error: self.note(it)?, steps: 1 })));
            if failures.len() > first {
                open.push((at, first..failures.len()));
            }
        }
        self.runs.push(RunFailures { conversation, calls, failures, cost });
    }

    fn note(&mut self, cause: &Cause) -> Option<u64> {
        let (key, description) = (fingerprint(cause.id()), Description::of(cause)?);
        if let Some((_, known)) = self.errors.get_mut(&key) {
            known.kind = known.kind.min(description.kind);
        } else if self.errors.len() < MAX_ERRORS {
            self.errors.insert(key, (cause.id().to_owned(), description));
        }
        Some(key)
    }
}

/// Runs keep no call ids, so a call is known by its texts, the call before it, and how often both occurred earlier.
fn call_hashes(conversation: u64, steps: &[Step]) -> Vec<u64> {
    let (mut previous, mut occurrences) = ("", HashMap::<u64, u32>::new());
    let hashes = steps.iter().map(|step| {
        let call = fingerprint((std::mem::replace(&mut previous, &step.action), &step.action, &step.observation));
        fingerprint((conversation, call, *occurrences.entry(call).and_modify(|count| *count += 1).or_default()))
    });
    hashes.collect()
}

/// Redacts only the output of a failed call, since nothing is kept of the others.
fn analyse(step: &mut Step) -> Analysis {
    strip_injected(&mut step.observation);
    let analysis = Analysis::of(&step.action, &step.observation);
    if analysis.causes.is_empty() {
        return analysis;
    }
    let original = std::mem::take(&mut step.observation);
    step.observation = redacted(&original);
    if step.observation == original { analysis } else { Analysis::of(&step.action, &step.observation) }
}
