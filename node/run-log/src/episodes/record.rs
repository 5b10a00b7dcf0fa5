//! An episode as it is stored until a model has written its lesson.

use folklore_fixes::{Cause, EpisodeEnd};
use folklore_ingest::links;
use folklore_protocol::{BankId, LessonId};
use folklore_store::run::{Step, elide, one_line, shorten};
use serde::{Deserialize, Serialize};

use super::{StepContext, Watch};

/// Steps that are kept after the failure: the last ones, which hold the fix.
const MAX_CHANGES: usize = 8;
const MAX_ACTION_BYTES: usize = 1_200;
const MAX_FAILURE_BYTES: usize = 2_000;
const MAX_OUTPUT_BYTES: usize = 400;
const MAX_LINE_BYTES: usize = 160;
/// An id has this many hex digits for its conversation, followed by as many for the episode.
pub(super) const HALF_ID_CHARS: usize = 6;

/// Something that a model can write a lesson about. Its texts are as redacted as its conversation's.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Episode {
    pub id: String,
    pub conversation: String,
    pub agent: String,
    /// The project's tags, the main one first.
    pub projects: Vec<String>,
    /// The bank that gets the lesson.
    pub bank: BankId,
    pub at_ms: u64,
    /// `None` for something that the user said.
    pub error: Option<EpisodeError>,
    /// The failure, the changes and the success; or the last steps up to the user's words.
    pub steps: Vec<Step>,
    /// The hosts and URLs of the agent's recent commands and the user's recent turns.
    pub(crate) links: Vec<String>,
    /// The lesson that the answer replaces, and its bank.
    pub revises: Option<(LessonId, BankId)>,
    pub state: EpisodeState,
}

/// Whether an episode still waits for its lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EpisodeState {
    Open,
    /// A background author found nothing reusable.
    Declined,
    Answered(LessonId),
}

/// The stored form of a [`Cause`] and its episode.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct EpisodeError {
    /// The tag under which it is counted.
    pub id: String,
    /// As the tool printed it. It never goes into a lesson.
    pub line: String,
    pub exact: Wording,
    /// The error without `names`.
    pub(crate) general: Option<Wording>,
    pub(crate) names: Vec<String>,
    /// The program and subcommand that failed.
    pub(crate) subject: String,
    pub(crate) passing_tag: Option<String>,
    /// Whether it also occurred without the agent's changes.
    pub(crate) was_broken: bool,
    /// Whether no step showed what became of it, so that only the agent can say.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_unresolved: bool,
}

/// A normalised error and its tag.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Wording {
    pub(crate) tag: String,
    pub text: String,
}

impl Episode {
    pub(super) fn of_failure(
        step_context: &StepContext<'_>,
        watch: &Watch,
        found: &folklore_fixes::Episode,
        now_ms: u64,
    ) -> Self {
        let Cause { text, exact_tag, general, line, .. } = &found.cause;
        let error = EpisodeError {
            id: found.cause.id().to_owned(),
            line: shorten(&one_line(if text.ends_with(line) { text } else { line }), MAX_LINE_BYTES),
            exact: Wording { tag: exact_tag.clone(), text: text.clone() },
            general: general.as_ref().map(|it| Wording { tag: it.tag.clone(), text: it.text.clone() }),
            names: general.as_ref().map(|it| it.names.clone()).unwrap_or_default(),
            subject: found.subject.clone(),
            passing_tag: found.passing_tag.clone(),
            was_broken: found.ending == EpisodeEnd::AlreadyBroken,
            is_unresolved: found.ending == EpisodeEnd::Unknown,
        };
        let failed = watch.step(found.failed_step).map(|step| shortened(step, around(&step.observation, line)));
        let changes = found.changes[found.changes.len().saturating_sub(MAX_CHANGES)..].iter();
        let changes = changes.filter_map(|index| watch.step(*index));
        let changes = changes.map(|step| shortened(step, elide(&step.observation, MAX_OUTPUT_BYTES)));
        Self::new(step_context, watch, Some(error), failed.into_iter().chain(changes).collect(), now_ms)
    }

    /// The user's words are the last step of `watch`.
    pub(super) fn of_statement(step_context: &StepContext<'_>, watch: &Watch, now_ms: u64) -> Self {
        let recent = watch.recent().rev().take(MAX_CHANGES).enumerate();
        let limit = |age| if age == 0 { MAX_FAILURE_BYTES } else { MAX_OUTPUT_BYTES };
        let mut steps: Vec<_> =
            recent.map(|(age, step)| shortened(step, elide(&step.observation, limit(age)))).collect();
        steps.reverse();
        Self::new(step_context, watch, None, steps, now_ms)
    }

    fn new(
        step_context: &StepContext<'_>,
        watch: &Watch,
        error: Option<EpisodeError>,
        steps: Vec<Step>,
        at_ms: u64,
    ) -> Self {
        let key = format!("{} {at_ms} {}", watch.count(), error.as_ref().map_or("", |error| &error.id));
        Self {
            id: half_id(step_context.conversation) + &half_id(&key),
            conversation: step_context.conversation.to_owned(),
            agent: step_context.agent.to_owned(),
            projects: step_context.audience.projects.clone(),
            bank: step_context.bank,
            at_ms,
            error,
            steps,
            links: watch.recent().rev().flat_map(links::used_by).take(links::MAX_LINKS).collect(),
            revises: None,
            state: EpisodeState::Open,
        }
    }

    /// Whether it is about an error that no step was seen to get past.
    pub(crate) fn is_unresolved(&self) -> bool {
        self.error.as_ref().is_some_and(|error| error.is_unresolved)
    }

    /// The main project's tag, or empty without a project.
    pub fn project(&self) -> &str {
        self.projects.first().map_or("", String::as_str)
    }
}

pub(super) fn half_id(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..HALF_ID_CHARS].to_owned()
}

fn shortened(step: &Step, observation: String) -> Step {
    Step { think: String::new(), action: elide(&step.action, MAX_ACTION_BYTES), observation }
}

/// Shortens an output, but keeps the line that contains `error`.
fn around(output: &str, error: &str) -> String {
    let line_start = output.find(error).and_then(|at| output[..at].rfind('\n')).unwrap_or(0);
    let (before, rest) = output.split_at(if output.len() > MAX_FAILURE_BYTES { line_start } else { 0 });
    elide(before, MAX_OUTPUT_BYTES) + &elide(rest, MAX_FAILURE_BYTES)
}
