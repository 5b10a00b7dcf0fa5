//! The file of a run in the evidence, and how a queued job refers to it.

use std::path::Path;

use folklore_protocol::LessonId;
use serde::{Deserialize, Serialize};

use super::{case::CapturedRun, input::JobInput, short_hash, source::Inquiry};
use crate::{
    config::private_files::{self as files, FileError},
    integrity,
};

/// The directory in a home.
pub(crate) const DIR: &str = "episodes/attempts";

/// The contents of a file that is named `TASK-SOURCE.json`, or of a line among imported cases.
#[derive(Serialize, Deserialize)]
pub(super) struct KeptRun {
    run: CapturedRun,
    graded_ms: u64,
    /// Release 0.1.4 kept a guess's lessons here.
    #[serde(default, skip_serializing)]
    guess: Option<Vec<LessonId>>,
}

impl KeptRun {
    pub fn of(run: CapturedRun) -> Self {
        Self { graded_ms: run.input.grade.graded_ms, run, guess: None }
    }

    pub fn into_case(self) -> CapturedRun {
        let Self { mut run, graded_ms, guess } = self;
        run.input.grade.graded_ms = graded_ms;
        let source = &mut run.input.source;
        source.replaces_induction = true;
        if let Some(given) = guess {
            source.inquiry = Some(Inquiry::Guess { given });
        }
        run
    }
}

/// `None` for a file that is gone or damaged. `doctor` reports the damage.
pub(super) fn read(path: &Path) -> Result<Option<CapturedRun>, FileError> {
    let Some(bytes) = files::read(path)? else { return Ok(None) };
    let kept = integrity::decode(path, &bytes)
        .inspect_err(|error| tracing::warn!(path = %path.display(), %error, "leaving out a damaged run"));
    Ok(kept.ok().map(KeptRun::into_case))
}

/// A hash that the attempts at one task share.
pub(super) fn task_of(run: &CapturedRun) -> String {
    let JobInput { source, transcript, .. } = &run.input;
    // A first prompt may be just a greeting, which many tasks share.
    let task = run.task_key.clone().unwrap_or_else(|| transcript.opening_prompts().join("\0"));
    // Runs without any prompt have nothing in common.
    let task = if task.is_empty() { &run.identity } else { &task };
    // Attempts may hand over to different agents later.
    let work = source.work.first().map_or("", String::as_str);
    short_hash(&format!("{} {work} {}\0{}\0{task}", source.bank, source.agent, source.projects.join(" ")))
}

pub(super) fn file_name(run: &CapturedRun) -> String {
    format!("{}-{}.json", task_of(run), run.input.source.id())
}

/// Names one grade of a kept run. It has none of the run's text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Reference {
    /// A name in [`DIR`].
    pub kept_file: String,
    pub graded_ms: u64,
}
