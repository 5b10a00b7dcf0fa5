//! A run in a list, with all that it can be filtered and sorted by without reading it.

use std::{
    cmp::Reverse,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

use folklore_api::{self as api, LessonUseKind, RunCost, RunOrder, RunSummary};
use folklore_protocol::{LessonId, Outcome, RunDigest};
use folklore_recall::Agents;
use folklore_scope::environment;
use folklore_stats::{EndedKind, EndedRun, LessonKey, RunFigures, Usage};
use folklore_store::{
    example::agent::{is_work_tag, may_be_same},
    run::digest_hex,
    storage::runs::log::RunInfo,
};

use crate::history::search::Readable;

/// A run, and where it can be read.
pub(super) enum Listed {
    Open {
        summary: Box<RunSummary>,
        project: String,
        figures: Box<RunFigures>,
        /// `None` for a conversation.
        recorded: Option<Box<RunInfo>>,
    },
    Conversation(Arc<EndedRun>),
    /// A stored run. It has its `RunInfo` if it is one of the latest recorded runs.
    Stored(Arc<EndedRun>, RunDigest, Option<Box<RunInfo>>),
}

impl Listed {
    pub fn id(&self) -> String {
        match self {
            Self::Open { summary, .. } => summary.id.clone(),
            Self::Conversation(row) | Self::Stored(row, _, Some(_)) => row.id.clone(),
            Self::Stored(_, digest, None) => digest_hex(digest),
        }
    }

    pub fn has_id(&self, id: &str, as_digest: Option<RunDigest>) -> bool {
        match self {
            Self::Open { summary, .. } => summary.id == id,
            Self::Conversation(row) => row.id == id,
            Self::Stored(row, digest, _) => row.id == id || Some(*digest) == as_digest,
        }
    }

    pub fn project(&self) -> &str {
        match self {
            Self::Open { project, .. } => project,
            Self::Conversation(row) | Self::Stored(row, ..) => &row.project,
        }
    }

    pub fn outcome(&self) -> Outcome {
        match self {
            Self::Open { .. } => Outcome::Unknown,
            Self::Conversation(row) | Self::Stored(row, ..) => row.outcome,
        }
    }

    pub fn score(&self) -> Option<f64> {
        match self {
            Self::Open { .. } => None,
            Self::Conversation(row) | Self::Stored(row, ..) => row.score,
        }
    }

    pub fn touched_ms(&self) -> u64 {
        match self {
            Self::Open { summary, .. } => summary.touched.0,
            Self::Conversation(row) | Self::Stored(row, ..) => row.at_ms,
        }
    }

    pub fn cost(&self) -> Option<RunCost> {
        match self {
            Self::Open { figures, .. } => figures.cost.clone(),
            Self::Conversation(row) | Self::Stored(row, ..) => row.cost.clone(),
        }
    }

    fn is_control(&self) -> bool {
        match self {
            Self::Open { summary, .. } => summary.control,
            Self::Conversation(row) | Self::Stored(row, ..) => row.is_control,
        }
    }

    fn has_error(&self, cause: &String) -> bool {
        match self {
            Self::Open { figures, .. } => figures.error_causes.contains(cause),
            Self::Conversation(row) | Self::Stored(row, ..) => row.error_causes.contains(cause),
        }
    }

    pub fn has_used(&self, lesson: &LessonId, kind: LessonUseKind) -> bool {
        let (Self::Conversation(row) | Self::Stored(row, ..)) = self else { return false };
        let keys = match kind {
            LessonUseKind::Given => &row.lessons.given,
            LessonUseKind::Called => &row.lessons.called,
            LessonUseKind::Failed => &row.lessons.failed,
        };
        keys.contains(&LessonKey::of(lesson))
    }

    /// The tag of its agent's kind of work.
    pub fn work(&self) -> &Option<String> {
        match self {
            Self::Open { figures, .. } => &figures.work,
            Self::Conversation(row) | Self::Stored(row, ..) => &row.work,
        }
    }

    /// `agent` is a name or a work tag.
    pub fn is_of_agent(&self, agent: &String, agents: &Agents) -> bool {
        let work = self.work();
        if is_work_tag(agent) {
            work.is_some() && may_be_same(work.as_slice(), std::slice::from_ref(agent))
        } else {
            agents.is_called_in(environment::split(self.project()).1, work.as_slice(), agent)
        }
    }

    pub fn is_readable(&self, readable: Readable) -> bool {
        let is_conversation = match self {
            Self::Open { recorded, .. } => recorded.is_none(),
            Self::Conversation(row) | Self::Stored(row, ..) => row.kind == EndedKind::Conversation,
        };
        if is_conversation { readable.conversations } else { readable.recorded_runs }
    }

    /// Whether it passes the filters that need none of its text, but for the agent.
    pub fn passes(&self, request: &api::RecentRunsRequest, readable: Readable) -> bool {
        let cost = self.cost().unwrap_or_default();
        request.outcome.is_none_or(|outcome| outcome == self.outcome())
            && request.project.as_deref().is_none_or(|project| project == self.project())
            && request.control.is_none_or(|control| control == self.is_control())
            && cost.turns >= request.min_turns
            && cost.tokens.total() >= request.min_tokens
            && cost.errors >= request.min_errors
            // A cause is a hash of the error's line, so a match would confirm a guess about the run's text.
            && request.error.as_ref().is_none_or(|cause| self.is_readable(readable) && self.has_error(cause))
    }

    /// Changes when the run goes on, or gets another outcome.
    pub fn version(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        match self {
            Self::Open { summary, .. } => (&summary.id, &summary.task).hash(&mut hasher),
            Self::Conversation(row) | Self::Stored(row, ..) => {
                (&row.id, row.at_ms, row.outcome as u8).hash(&mut hasher)
            }
        }
        hasher.finish()
    }
}

/// Whether a request filters or sorts by what only measuring a run can tell.
pub(super) fn needs_costs(request: &api::RecentRunsRequest) -> bool {
    let has_minimum = request.min_turns > 0 || request.min_tokens > 0 || request.min_errors > 0;
    has_minimum || request.error.is_some() || request.order != RunOrder::Latest
}

/// `runs` come with the latest first, and the sort is stable.
pub(super) fn sort(runs: &mut [Listed], order: RunOrder, usage: &Usage) {
    if order == RunOrder::Latest {
        return;
    }
    let figure = |cost: RunCost| match order {
        RunOrder::Latest => None,
        RunOrder::Turns => Some(cost.turns.into()),
        RunOrder::Tokens => Some(cost.tokens.total()),
        RunOrder::Errors => Some(cost.errors.into()),
        RunOrder::Duration => Some(cost.duration_ms),
        // No amount is negative, so their bits are in the same order.
        RunOrder::Dollars => usage.price_of(&cost)?.dollars.map(f64::to_bits),
    };
    runs.sort_by_cached_key(|run| Reverse(run.cost().and_then(figure)));
}
