//! One kept run: its private file, and what is known of it without reading that.

use std::{fs, path::Path, sync::Arc};

use folklore_protocol::Outcome;

use super::case_log::{self, Line};
use crate::{
    api::is_same_score,
    config::private_files::{self as files, FileError},
    learning::{
        ingest::SourceId,
        obstacle::{has_obstacle, tool_of},
        writer::{
            case::CapturedRun,
            grade::{CaseGrade, Rank},
            input::JobInput,
            kept_run::{KeptRun, Reference, file_name, read, task_of},
            ledger, short_hash,
            terms::Terms,
        },
    },
};

/// Where a case is within its file.
pub(super) enum Location {
    /// It has the file to itself.
    File,
    Line(Line),
    /// A dry run has it here, with its system prompt, and writes no file.
    Memory(Box<CapturedRun>, Arc<str>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::learning::writer) enum State {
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

pub(in crate::learning::writer) struct EvidenceEntry {
    pub id: SourceId,
    pub path: Arc<Path>,
    pub(super) location: Location,
    pub bytes: u64,
    /// The hash of its conversation's name, which its jobs' ids have too.
    pub conversation_hash: String,
    /// See [`task_of`].
    pub task: String,
    pub rank: Rank,
    pub graded_ms: u64,
    dated_ms: Option<u64>,
    pub import_stamp_ms: Option<u64>,
    pub is_corrected: bool,
    pub is_corrected_in_words: bool,
    /// It has failed, was corrected, or met an obstacle.
    pub is_failure: bool,
    pub terms: Terms,
    pub steps: usize,
    /// See [`Source::signals`](crate::learning::writer::Source::signals).
    pub signals: Vec<String>,
    pub state: State,
}

impl EvidenceEntry {
    pub(super) fn new(path: Arc<Path>, location: Location, run: &CapturedRun) -> Self {
        let JobInput { source, grade, transcript, .. } = &run.input;
        let queries = transcript.queries();
        let corrections = run.input.corrections().flat_map(|it| it.texts());
        let tools = transcript.steps.iter().filter_map(tool_of);
        let is_corrected = grade.correction.is_some();
        Self {
            id: source.id(),
            bytes: if let Location::Line(line) = &location { line.end - line.start } else { 0 },
            path,
            location,
            conversation_hash: short_hash(&source.conversation),
            task: task_of(run),
            rank: grade.rank(),
            graded_ms: grade.graded_ms,
            dated_ms: source.dated_ms,
            import_stamp_ms: source.import_stamp_ms,
            is_corrected,
            is_corrected_in_words: grade.is_corrected_in_words,
            is_failure: is_corrected || grade.outcome != Outcome::Success || has_obstacle(&transcript.steps),
            terms: Terms::of(queries.iter().map(String::as_str).chain(tools).chain(corrections)),
            steps: run.steps,
            signals: source.signals.clone(),
            state: State::Settled,
        }
    }

    /// The entry of a run that has the file at `path` to itself.
    pub fn of_file(path: &Path, run: &CapturedRun) -> Self {
        Self { bytes: fs::metadata(path).map_or(0, |file| file.len()), ..Self::new(path.into(), Location::File, run) }
    }

    /// Durably writes a run's file into `dir`.
    pub fn create(dir: &Path, run: &CapturedRun) -> Result<Self, FileError> {
        let path = dir.join(file_name(run));
        files::replace_json(&path, &KeptRun::of(run.clone()))?;
        Ok(Self::of_file(&path, run))
    }

    /// Durably replaces the file of a live run.
    pub(super) fn rewrite(&mut self, run: CapturedRun) -> Result<(), FileError> {
        files::replace_json(&self.path, &KeptRun::of(run))?;
        self.bytes = fs::metadata(&self.path).map_or(0, |file| file.len());
        Ok(())
    }

    /// `None` if it is gone or damaged.
    pub fn read(&self) -> Result<Option<CapturedRun>, FileError> {
        let with_instructions = |mut case: CapturedRun, instructions: String| {
            case.input.source.instructions = instructions;
            case
        };
        Ok(match &self.location {
            Location::File => read(&self.path)?,
            Location::Line(line) => case_log::read::<KeptRun>(&self.path, line)?
                .map(|(kept, instructions)| with_instructions(kept.into_case(), instructions)),
            Location::Memory(case, instructions) => Some(with_instructions((**case).clone(), instructions.to_string())),
        })
    }

    /// Its line, if it shares a file with other imported cases.
    pub(super) fn line(&self) -> Option<Line> {
        if let Location::Line(line) = &self.location { Some(line.clone()) } else { None }
    }

    /// Sorts cases by their dates, or else by their arrival. A date in the future counts as the arrival.
    pub fn order(&self) -> (u64, u64) {
        (self.dated_ms.map_or(self.graded_ms, |dated_ms| dated_ms.min(self.graded_ms)), self.graded_ms)
    }

    /// Where the ledger has its state.
    pub fn key(&self) -> ledger::Key {
        ledger::held(&self.reference().kept_file)
    }

    pub fn reference(&self) -> Reference {
        let kept_file = self.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Reference { kept_file, graded_ms: self.graded_ms }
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
