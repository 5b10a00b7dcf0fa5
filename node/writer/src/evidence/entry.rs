//! One kept run: where its case is, and what is known of it without reading that.

use std::{path::Path, sync::Arc};

use folklore_api::{ApiResult, is_same_score};
use folklore_ingest::SourceId;
use folklore_model_jobs::{has_obstacle, tool_of};
use folklore_protocol::Outcome;
use folklore_run_log::{CaseGrade, CaseSource, CaseSummary, KeptCase, Rank};

use super::case_log::{self, CaseLine, Line};
use crate::{
    case::CapturedRun, case_store::CaseStore, input::JobInput, ledger, lesson_writer::short_hash, queue::Reference,
    support, terms::Terms,
};

/// Where a case is.
pub(super) enum Location {
    /// A live run's is in the run log.
    Log {
        cases: Arc<CaseStore>,
        id: String,
        state_key: ledger::Key,
    },
    /// An imported one shares a file with others.
    Line(Arc<Path>, Line),
    /// A dry run has it here, with its system prompt, and writes no file.
    Memory(Box<CapturedRun>, Arc<str>),
    Unwritten,
}

pub(crate) fn summary_of(run: &CapturedRun) -> CaseSummary {
    let JobInput { source, transcript, .. } = &run.input;
    let queries = transcript.queries();
    let corrections = run.input.corrections().flat_map(|it| it.texts());
    let tools = transcript.steps.iter().filter_map(tool_of);
    let texts = transcript.texts().into_iter().map(|(_, text)| text);
    let texts = texts.chain(source.tools.values().chain([&source.instructions]).map(String::as_str));
    CaseSummary {
        task: run.task_hash(),
        has_obstacle: has_obstacle(&transcript.steps),
        bytes: texts.map(|text| text.len() as u64).sum(),
        terms: Terms::of(queries.iter().map(String::as_str).chain(tools).chain(corrections)).into_hashes(),
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    /// The writer has read it, or need not. It serves for comparison.
    Settled,
    /// It waits for other runs to share a call with.
    Held {
        until_ms: u64,
    },
    Queued,
}

impl State {
    /// Its value in the ledger.
    pub fn encode(self) -> u64 {
        match self {
            Self::Settled => 0,
            Self::Held { until_ms } => until_ms,
            Self::Queued => u64::MAX,
        }
    }

    pub fn decode(value: u64, latest_ms: u64) -> Self {
        match value {
            0 => Self::Settled,
            u64::MAX => Self::Queued,
            until_ms => Self::Held { until_ms: until_ms.min(latest_ms) },
        }
    }

    pub fn held_until(self) -> Option<u64> {
        if let Self::Held { until_ms } = self { Some(until_ms) } else { None }
    }
}

pub(crate) struct EvidenceEntry {
    pub id: SourceId,
    pub(super) location: Location,
    pub bytes: u64,
    /// The hash of its conversation's name, which its jobs' ids have too.
    pub conversation_hash: String,
    /// See [`CapturedRun::task_hash`].
    pub task: String,
    pub rank: Rank,
    pub graded_ms: u64,
    dated_ms: Option<u64>,
    pub import_stamp_ms: Option<u64>,
    pub is_corrected: bool,
    pub is_corrected_in_words: bool,
    /// Its correction may take back what the run has taught. On a track, only one that follows another does that.
    pub may_take_back: bool,
    /// See [`CaseGrade::has_feedback`].
    pub has_feedback: bool,
    pub is_on_track: bool,
    /// It has failed, was corrected, or met an obstacle.
    pub is_failure: bool,
    pub terms: Terms,
    pub steps: usize,
    /// See `CaseSource::signals`.
    pub signals: Vec<String>,
    pub state: State,
}

impl EvidenceEntry {
    pub(super) fn new(location: Location, run: &CapturedRun) -> Self {
        Self::of_parts(location, &run.input.source, &run.input.grade, run.steps, summary_of(run))
    }

    /// The entry of a case in the file `log`.
    pub(super) fn of_kept(cases: &Arc<CaseStore>, log: String, case: KeptCase) -> Self {
        let location = Location::Log { cases: cases.clone(), id: log, state_key: ledger::held(&case.name) };
        Self::of_parts(location, &case.stored.source, &case.stored.grade, case.step_count, case.summary)
    }

    fn of_parts(
        location: Location,
        source: &CaseSource,
        grade: &CaseGrade,
        steps: usize,
        summary: CaseSummary,
    ) -> Self {
        let is_corrected = grade.correction.is_some();
        Self {
            id: source.id(),
            bytes: if let Location::Line(_, line) = &location { line.end - line.start } else { summary.bytes },
            location,
            conversation_hash: short_hash(&source.conversation),
            task: summary.task,
            rank: grade.rank(),
            graded_ms: grade.graded_ms,
            dated_ms: source.dated_ms,
            import_stamp_ms: source.import_stamp_ms,
            is_corrected,
            is_corrected_in_words: grade.is_corrected_in_words,
            may_take_back: support::may_take_back(source, grade),
            has_feedback: grade.has_feedback(),
            is_on_track: source.track.is_some(),
            is_failure: is_corrected || grade.outcome != Outcome::Success || summary.has_obstacle,
            terms: Terms::from_hashes(summary.terms),
            steps,
            signals: source.signals.clone(),
            state: State::Settled,
        }
    }

    /// `None` if it is gone or damaged.
    pub fn read(&self) -> ApiResult<Option<CapturedRun>> {
        let with_instructions = |mut case: CapturedRun, instructions: String| {
            case.input.source.instructions = instructions;
            case
        };
        Ok(match &self.location {
            Location::Log { cases, id, .. } => cases.read_kept(id, self.id)?,
            Location::Line(path, line) => case_log::read::<CaseLine>(path, line)?
                .map(|(kept, instructions)| with_instructions(kept.into_case(), instructions)),
            Location::Memory(case, instructions) => Some(with_instructions((**case).clone(), instructions.to_string())),
            Location::Unwritten => None,
        })
    }

    /// The fixed text of a live run's system prompt.
    pub(super) fn instructions(&self) -> ApiResult<String> {
        let Location::Log { cases, id, .. } = &self.location else { return Ok(String::new()) };
        Ok(cases.kept(id, self.id)?.map(|case| case.stored.source.instructions).unwrap_or_default())
    }

    /// Durably replaces that text.
    pub(super) fn set_instructions(&self, instructions: String) -> ApiResult<()> {
        let Location::Log { cases, id, .. } = &self.location else { return Ok(()) };
        let Some(mut case) = cases.kept(id, self.id)? else { return Ok(()) };
        case.stored.source.instructions = instructions;
        cases.replace(id, case)
    }

    /// The id of its file in the run log, if it is a live run.
    pub fn log_id(&self) -> Option<&str> {
        if let Location::Log { id, .. } = &self.location { Some(id) } else { None }
    }

    /// Its line, if it shares a file with other imported cases.
    pub(super) fn line(&self) -> Option<Line> {
        if let Location::Line(_, line) = &self.location { Some(line.clone()) } else { None }
    }

    pub fn is_in_file(&self, file: &Path) -> bool {
        matches!(&self.location, Location::Line(path, _) if **path == *file)
    }

    /// Sorts cases by their dates, or else by their arrival. A date in the future counts as the arrival.
    pub fn order(&self) -> (u64, u64) {
        (self.dated_ms.map_or(self.graded_ms, |dated_ms| dated_ms.min(self.graded_ms)), self.graded_ms)
    }

    /// Where the ledger has the state of a live run.
    pub fn key(&self) -> ledger::Key {
        if let Location::Log { state_key, .. } = &self.location { *state_key } else { ledger::Key::default() }
    }

    /// `None` unless it is a live run.
    pub fn reference(&self) -> Option<Reference> {
        Some(Reference { log: self.log_id()?.to_owned(), source: self.id, graded_ms: self.graded_ms })
    }

    pub fn is_graded(&self) -> bool {
        self.is_corrected || self.rank.outcome != Outcome::Unknown
    }

    /// Whether the same run now has another grade. Only a pass takes back the correction of a failure.
    pub fn is_regraded_by(&self, grade: &CaseGrade) -> bool {
        if self.is_corrected {
            return matches!(self.rank.outcome, Outcome::Failure | Outcome::Partial)
                && grade.outcome == Outcome::Success;
        }
        let has_new_score = grade.score.is_some() && !is_same_score(grade.score, self.rank.score);
        grade.outcome != Outcome::Unknown && (grade.outcome != self.rank.outcome || has_new_score)
    }
}
