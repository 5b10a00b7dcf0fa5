//! The first thing that a mode decides: which runs it takes, and when.

use std::time::Duration;

use folklore_api::ApiResult;
use folklore_ingest::Ingest;
use folklore_model_jobs::Induction;
use folklore_pacing::timing;
use folklore_protocol::Lesson;
use folklore_run_log::{CaseSource, RunTools};
use folklore_store::run::Run;

use super::{
    case::CapturedRun,
    evidence::{Evidence, EvidenceEntry, Habit},
    input::JobInput,
};

pub(crate) trait RunSelection: Sync {
    /// The name of its *track*, if it has one. The evidence keeps a track's runs apart from all others, and its
    /// lessons are recognised by their class.
    fn track(&self) -> Option<&'static str> {
        None
    }

    /// Whether a fleet's site with these settings puts a run on its track, if the run's agent has this habit.
    fn claims(&self, _settings: &Induction, _run: &JobInput, _habit: Habit) -> bool {
        false
    }

    /// Adds what it needs to a run that it has claimed, before the run is kept.
    fn prepare(&self, _run: &mut JobInput, _tools: RunTools) {}

    /// Whether a site with these settings gives it the graded runs from `source`.
    fn takes(&self, settings: &Induction, source: &CaseSource) -> bool;

    /// Whether a queued job is its own. The settings may have changed while the job was waiting.
    fn reads(&self, settings: &Induction, input: &JobInput) -> bool {
        self.takes(settings, &input.source)
    }

    /// Whether the evidence keeps all its runs, with their system prompt. It always keeps scored attempts.
    fn keeps_all_runs(&self) -> bool {
        false
    }

    /// How long a kept run waits for others to share its call. `before` has its agent's other runs, oldest first.
    /// `None` if no call needs it.
    fn hold_ms(&self, _run: &EvidenceEntry, _before: &[EvidenceEntry]) -> Option<u64> {
        Some(0)
    }

    /// How long a job that could start should still wait for further runs.
    fn delay(&self, _evidence: &Evidence, _input: &JobInput) -> Duration {
        Duration::ZERO
    }

    /// Adds the other runs to a job's input, the most important first. Returns false if it cannot read the job.
    fn fill_window(&self, evidence: &Evidence, input: &mut JobInput) -> ApiResult<bool>;

    /// For each call about an import, the positions of its `cases`. `None` leaves that to the
    /// [reading plan](crate::reading_plan).
    fn plan_import(&self, _cases: &[&EvidenceEntry]) -> Option<Vec<Vec<usize>>> {
        None
    }

    /// Adds some imported cases to an input, as its new runs.
    fn fill_from_import<'e>(
        &self,
        evidence: &'e Evidence,
        input: &mut JobInput,
        cases: Vec<&'e EvidenceEntry>,
    ) -> ApiResult<()>;

    /// What the writer gets to revise a lesson. The sanitized `runs` have failed with it, and `first` is the first.
    fn revision(&self, ingest: &Ingest, lesson: &Lesson, first: CapturedRun, runs: &[Run]) -> CapturedRun;
}

/// Runs that end in quick succession, and so share one call.
pub(crate) struct Burst {
    /// A longer pause between two runs ends the burst.
    pub max_gap: Duration,
    pub max_length: Duration,
}

impl Burst {
    /// How long the job for the grade at `graded_ms` still waits for the rest of a burst, whose latest grade is given.
    pub fn rest(&self, graded_ms: u64, latest_ms: u64, now_ms: u64) -> Duration {
        // A clock that was set back must not hold up the job.
        let left = |span: Duration, since_ms: u64| {
            timing::interval(span).saturating_sub(Duration::from_millis(now_ms.abs_diff(since_ms)))
        };
        left(self.max_gap, latest_ms).min(left(self.max_length, graded_ms))
    }
}
