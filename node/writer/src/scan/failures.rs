//! Finds the failed calls of a file's runs, and what each cost.

use std::collections::HashMap;

use folklore_fixes::{
    Analysis, Cause, CauseKind, Dismissal, EPISODE_STEPS, EpisodeEnd, EpisodeTracker, ToolKind, same_goal,
};
use folklore_privacy::{redacted, strip_injected, without_markers};
use folklore_stats::independent;
use folklore_store::run::{Step, one_line};
use folklore_workspace::fingerprint;
use serde::Serialize;

use super::{
    cost::Cost,
    examples::{Example, Examples, masked},
};

/// Further distinct errors of a file or a project are not counted.
pub(super) const MAX_ERRORS: usize = 16_384;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    Pitfall,
    LintRule,
    /// A compiler or a program rejected the task's own code.
    Code,
    /// A wrong path or a misused tool.
    Slip,
}

impl Kind {
    /// Whether a lesson can prevent an error of this kind.
    pub fn teaches(self) -> bool {
        matches!(self, Self::Pitfall | Self::LintRule)
    }
}

/// What is known about an error, apart from its occurrences. The texts are redacted.
pub(super) struct Description {
    pub text: String,
    pub example: String,
    pub kind: Kind,
    /// Whether a conversation shows how an agent got past the error.
    pub has_fix: bool,
    /// Whether an episode is worth a lesson even if no other conversation had the error.
    pub is_clear: bool,
    /// The occurrence that the statistics keep.
    pub stored: Option<Example>,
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
        let text = one_line(&without_markers(cause.general.as_ref().map_or(&cause.text, |general| &general.text)));
        let example = if kind == Kind::LintRule { text.clone() } else { one_line(&without_markers(&cause.line)) };
        Some(Self { text, example, kind, has_fix: false, is_clear: false, stored: None })
    }

    /// Adds what another file shows about the same error.
    pub fn merge(&mut self, other: Self) {
        self.kind = self.kind.min(other.kind);
        self.has_fix |= other.has_fix;
        self.is_clear |= other.is_clear;
        self.offer(other.stored);
    }

    fn offer(&mut self, example: Option<Example>) {
        match (&mut self.stored, example) {
            (Some(stored), Some(example)) => stored.keep_better(example),
            (None, example) => self.stored = example,
            (Some(_), None) => {}
        }
    }
}

pub(super) struct FailedCall {
    /// The position in its run's `calls`.
    pub call: usize,
    /// The hash of the error's tag.
    pub error: u64,
    /// The calls up to and including the next attempt at the same goal; 1 without such an attempt.
    pub steps: u64,
}

pub(super) struct RunFailures {
    pub conversation: u64,
    /// The id of its session, or a hash of a run without one.
    pub session: String,
    /// A hash for each tool call, which is the same in every copy of the conversation.
    pub calls: Vec<u64>,
    pub failures: Vec<FailedCall>,
    /// The estimated cost of reflecting on the run.
    pub cost: Cost,
}

#[derive(Default)]
pub(super) struct FileFailures {
    pub runs: Vec<RunFailures>,
    /// Tags and descriptions, by the hash of the tag.
    pub errors: HashMap<u64, (String, Description)>,
}

/// A failed call that has not been tried again.
struct OpenFailure {
    call: usize,
    /// The positions of its errors among the run's failures.
    failures: std::ops::Range<usize>,
    cause: Cause,
}

impl FileFailures {
    pub fn add(
        &mut self,
        conversation: u64,
        session: String,
        mut steps: Vec<Step>,
        cost: Cost,
        examples: &Examples<'_>,
    ) {
        steps.retain(Step::is_call);
        let calls = call_hashes(conversation, &steps);
        let mut tracker = EpisodeTracker::default();
        let mut failures: Vec<FailedCall> = Vec::new();
        let mut open: Vec<OpenFailure> = Vec::new();
        for at in 0..steps.len() {
            let analysis = analyse(&mut steps[at]);
            let progress = tracker.push(&analysis);
            open.retain(|OpenFailure { call, failures: range, cause }| {
                let has_episode = progress.episodes.iter().any(|episode| episode.failed_step == *call);
                let is_retry = has_episode || same_goal(&steps[*call].action, &steps[at].action);
                if is_retry {
                    for failure in &mut failures[range.clone()] {
                        failure.steps = (at - call) as u64;
                    }
                }
                if is_retry && !has_episode && is_working_variant(cause, &steps[*call..=at], &analysis) {
                    self.note_fix(cause, examples.of(cause, &steps[*call], &[&steps[at]]));
                }
                !is_retry && at - call < EPISODE_STEPS
            });
            for episode in &progress.episodes {
                // Only a quick fix is short enough to quote.
                let fix: Vec<&Step> = match episode.ending {
                    EpisodeEnd::QuickFix => episode.changes.iter().map(|step| &steps[*step]).collect(),
                    _ => Vec::new(),
                };
                // An output's further errors are described too, although they are not counted.
                let example = examples.of(&episode.cause, &steps[episode.failed_step], &fix);
                if let Some(error) = self.note_fix(&episode.cause, example) {
                    error.is_clear |= episode.ending != EpisodeEnd::Fix;
                }
            }
            let first = failures.len();
            for cause in independent(&progress.causes) {
                let Some(error) = self.note(cause) else { continue };
                failures.push(FailedCall { call: at, error, steps: 1 });
                if let Some((_, description)) = self.errors.get_mut(&error)
                    && matches!(cause.kind, CauseKind::Pitfall | CauseKind::LintRule)
                {
                    description.offer(examples.of(cause, &steps[at], &[]));
                }
            }
            if failures.len() > first
                && let Some(cause) = progress.causes.into_iter().next()
            {
                open.push(OpenFailure { call: at, failures: first..failures.len(), cause });
            }
        }
        self.runs.push(RunFailures { conversation, session, calls, failures, cost });
    }

    fn note_fix(&mut self, cause: &Cause, example: Option<Example>) -> Option<&mut Description> {
        let key = self.note(cause)?;
        let (_, error) = self.errors.get_mut(&key)?;
        error.has_fix = true;
        error.offer(example);
        Some(error)
    }

    fn note(&mut self, cause: &Cause) -> Option<u64> {
        let description = Description::of(cause)?;
        let key = fingerprint(cause.id());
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
    let mut previous = "";
    let mut repeats: HashMap<u64, u32> = HashMap::new();
    let mut hashes = Vec::new();
    for step in steps {
        let call = fingerprint((previous, &step.action, &step.observation));
        let earlier = repeats.entry(call).or_default();
        hashes.push(fingerprint((conversation, call, *earlier)));
        *earlier += 1;
        previous = &step.action;
    }
    hashes
}

/// Whether the last of `steps` is another form of the first, and worked although nothing was changed in between.
///
/// That is too little for an episode if the error does not say what was wrong with the first form.
fn is_working_variant(cause: &Cause, steps: &[Step], last: &Analysis) -> bool {
    let [failed, between @ .., retry] = steps else { return false };
    let changes = |step: &Step| matches!(ToolKind::of_action(&step.action), ToolKind::Edit | ToolKind::Execute);
    cause.kind == CauseKind::Pitfall
        && retry.action != failed.action
        && !between.iter().any(changes)
        && last.got_past(&failed.action)
}

/// Masks only the output of a failed call, since nothing is kept of the others.
fn analyse(step: &mut Step) -> Analysis {
    strip_injected(&mut step.observation);
    let analysis = Analysis::of(&step.action, &step.observation);
    if analysis.causes.is_empty() {
        return analysis;
    }
    let original = std::mem::take(&mut step.observation);
    // Masking is slow, and the statistics store nothing of slips and failing tests.
    let may_be_stored = analysis.causes.iter().any(|cause| Dismissal::of_kind(cause.kind).is_none());
    step.observation = if may_be_stored { masked(&step.action, &original).1 } else { redacted(&original) };
    if step.observation == original { analysis } else { Analysis::of(&step.action, &step.observation) }
}
