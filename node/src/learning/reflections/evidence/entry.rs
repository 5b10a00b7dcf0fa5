//! One kept run: its private file, and what is known of it without reading that.

use std::{fs, path::Path, sync::Arc};

use folklore_protocol::{LessonId, Outcome};
use serde::{Deserialize, Serialize};

use super::case_log::{self, Line};
use crate::{
    api::is_same_score,
    config::private_files::{self as files, FileError},
    integrity,
    learning::{
        induction::obstacle::{has_obstacle, tool_of},
        ingest::SourceId,
        reflections::{
            case::GradedCase,
            digest::Digest,
            grade::{CaseGrade, Rank},
            ledger, short_hash,
            source::Inquiry,
            terms::Terms,
        },
    },
};

/// The contents of a file that is named `TASK-SOURCE.json`, or of a line among imported cases.
#[derive(Serialize, Deserialize)]
pub(super) struct KeptRun {
    run: GradedCase,
    graded_ms: u64,
    /// Release 0.1.4 kept a guess's lessons here.
    #[serde(default, skip_serializing)]
    guess: Option<Vec<LessonId>>,
}

impl KeptRun {
    pub fn of(run: GradedCase) -> Self {
        Self { graded_ms: run.digest.grade.graded_ms, run, guess: None }
    }

    pub fn into_case(self) -> GradedCase {
        let Self { mut run, graded_ms, guess } = self;
        run.digest.grade.graded_ms = graded_ms;
        let source = &mut run.digest.source;
        source.replaces_induction = true;
        if let Some(given) = guess {
            source.inquiry = Some(Inquiry::Guess { given });
        }
        run
    }
}

/// Where a case is within its file.
pub(super) enum Location {
    /// It has the file to itself.
    File,
    Line(Line),
    /// A dry run has it here, with its system prompt, and writes no file.
    Memory(Box<GradedCase>, Arc<str>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::learning::reflections) enum State {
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

pub(in crate::learning::reflections) struct Entry {
    pub id: SourceId,
    pub path: Arc<Path>,
    pub(super) location: Location,
    pub bytes: u64,
    /// See [`task_of`].
    pub task: String,
    pub rank: Rank,
    pub graded_ms: u64,
    dated_ms: Option<u64>,
    pub import_stamp_ms: Option<u64>,
    pub is_corrected: bool,
    pub(super) is_corrected_in_words: bool,
    /// It has failed, was corrected, or met an obstacle.
    pub is_failure: bool,
    pub terms: Terms,
    pub state: State,
}

impl Entry {
    pub(super) fn new(path: Arc<Path>, location: Location, run: &GradedCase) -> Self {
        let Digest { source, grade, transcript, .. } = &run.digest;
        let queries = transcript.queries();
        let corrections = run.digest.corrections().flat_map(|it| it.texts());
        let tools = transcript.steps.iter().filter_map(tool_of);
        let is_corrected = grade.correction.is_some();
        Self {
            id: source.id(),
            bytes: if let Location::Line(line) = &location { line.end - line.start } else { 0 },
            path,
            location,
            task: task_of(run),
            rank: grade.rank(),
            graded_ms: grade.graded_ms,
            dated_ms: source.dated_ms,
            import_stamp_ms: source.import_stamp_ms,
            is_corrected,
            is_corrected_in_words: grade.is_corrected_in_words,
            is_failure: is_corrected || grade.outcome != Outcome::Success || has_obstacle(&transcript.steps),
            terms: Terms::of(queries.iter().map(String::as_str).chain(tools).chain(corrections)),
            state: State::Settled,
        }
    }

    /// The entry of a run that has the file at `path` to itself.
    pub fn of_file(path: &Path, run: &GradedCase) -> Self {
        Self { bytes: fs::metadata(path).map_or(0, |file| file.len()), ..Self::new(path.into(), Location::File, run) }
    }

    /// Durably writes a run's file into `dir`.
    pub fn create(dir: &Path, run: &GradedCase) -> Result<Self, FileError> {
        let path = dir.join(format!("{}-{}.json", task_of(run), run.digest.source.id()));
        files::replace_json(&path, &KeptRun::of(run.clone()))?;
        Ok(Self::of_file(&path, run))
    }

    /// Durably replaces the file of a live run.
    pub(super) fn rewrite(&mut self, run: GradedCase) -> Result<(), FileError> {
        files::replace_json(&self.path, &KeptRun::of(run))?;
        self.bytes = fs::metadata(&self.path).map_or(0, |file| file.len());
        Ok(())
    }

    /// `None` if it is gone or damaged.
    pub fn read(&self) -> Result<Option<GradedCase>, FileError> {
        let with_instructions = |mut case: GradedCase, instructions: String| {
            case.digest.source.instructions = instructions;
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
        ledger::held(&self.path.file_name().unwrap_or_default().to_string_lossy())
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

/// `None` for a file that is gone or damaged. `doctor` reports the damage.
pub(super) fn read(path: &Path) -> Result<Option<GradedCase>, FileError> {
    let Some(bytes) = files::read(path)? else { return Ok(None) };
    let kept = integrity::decode(path, &bytes)
        .inspect_err(|error| tracing::warn!(path = %path.display(), %error, "leaving out a damaged run"));
    Ok(kept.ok().map(KeptRun::into_case))
}

/// A hash that the attempts at one task share.
pub(super) fn task_of(run: &GradedCase) -> String {
    let Digest { source, transcript, .. } = &run.digest;
    // A first prompt may be just a greeting, which many tasks share.
    let task = run.task_key.clone().unwrap_or_else(|| transcript.opening_prompts().join("\0"));
    // Runs without any prompt have nothing in common.
    let task = if task.is_empty() { &run.identity } else { &task };
    // Attempts may hand over to different agents later.
    let work = source.work.first().map_or("", String::as_str);
    short_hash(&format!("{} {work} {}\0{}\0{task}", source.bank, source.agent, source.projects.join(" ")))
}
