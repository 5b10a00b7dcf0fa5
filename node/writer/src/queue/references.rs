//! Reads and writes the files of jobs' inputs, which refer to their runs and have none of their steps.
//!
//! A job gets steps of its own only when its run is about to lose them, so that a model's outage costs no lesson.

use std::{collections::BTreeMap, fs, path::Path};

use folklore_api::{ApiError, ApiResult, ErrorCode};
use folklore_config::private_files::{self as files, FileError};
use folklore_ingest::SourceId;
use folklore_run_log::{CaseSource, CaseSteps, StoredCase};
use folklore_store::integrity;
use serde::{Deserialize, Serialize};

use super::{Queue, conversation_in};
use crate::{input::JobInput, lesson_writer::short_hash};

/// Names one grade of a case that the evidence keeps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reference {
    /// The id of its file in the run log.
    pub log: String,
    pub source: SourceId,
    pub graded_ms: u64,
}

/// What the file of a job's input has.
#[derive(Deserialize)]
#[serde(untagged)]
enum InputFile {
    Kept(Reference),
    Case(Box<StoredCase>),
    /// The job has no run, or its own copy of the steps.
    Whole(Box<JobInput>),
}

impl InputFile {
    fn read(path: &Path) -> Result<Self, FileError> {
        files::at(path, || Ok(integrity::decode(path, &fs::read(path)?)?))
    }
}

/// Some kept runs, each with the hash of its conversation's name.
type KeptRuns<'a> = [(&'a str, Reference)];

impl Queue {
    pub(super) fn write_input(&self, id: &str, input: &JobInput) -> Result<(), FileError> {
        match self.cases.stored_form(input) {
            StoredCase { steps: CaseSteps::Owned(_), .. } => files::replace_json(&self.path(id), input),
            case => files::replace_json(&self.path(id), &case),
        }
    }

    pub(crate) fn read(&self, id: &str) -> ApiResult<JobInput> {
        read_twice(|| match InputFile::read(&self.path(id))? {
            InputFile::Whole(input) => Ok(Some(*input)),
            file => self.case_in(file)?.map_or(Ok(None), |case| self.cases.load(case)),
        })
    }

    /// Like [`Self::read`], but does not read the run's steps.
    pub(crate) fn outline(&self, id: &str) -> ApiResult<StoredCase> {
        read_twice(|| self.case_in(InputFile::read(&self.path(id))?))
    }

    fn case_in(&self, file: InputFile) -> ApiResult<Option<StoredCase>> {
        Ok(match file {
            // A restored backup must not name a file elsewhere.
            InputFile::Kept(reference) if reference.log.contains(['/', '\\']) => None,
            InputFile::Kept(Reference { log, source, graded_ms }) => {
                self.cases.kept(&log, source)?.map(|it| it.stored).filter(|it| it.grade.graded_ms == graded_ms)
            }
            InputFile::Case(case) => Some(*case),
            InputFile::Whole(input) => Some(self.cases.stored_form(&input)),
        })
    }

    /// Durably moves these cases into the jobs that refer to them, because the evidence is about to let them go.
    pub(crate) fn hand_over(&self, runs: &KeptRuns<'_>) -> ApiResult<()> {
        for id in self.ids_referring_to(runs) {
            // The job of a damaged case says so when it starts.
            if let Ok(case) = self.outline(&id) {
                files::replace_json(&self.path(&id), &case)?;
            }
        }
        Ok(())
    }

    /// Durably gives the jobs of a conversation their own steps.
    pub(crate) fn detach_from_conversation(&self, conversation: &str) -> ApiResult<()> {
        let name = short_hash(conversation);
        self.detach(|id| conversation_in(id) == name, |_| true)
    }

    /// Like [`Self::detach_from_conversation`], for the sources that `is_leaving`.
    pub(crate) fn detach_from(&self, is_leaving: impl Fn(&CaseSource) -> bool) -> ApiResult<()> {
        self.detach(|_| true, is_leaving)
    }

    fn detach(&self, may_be_leaving: impl Fn(&str) -> bool, is_leaving: impl Fn(&CaseSource) -> bool) -> ApiResult<()> {
        for (_, id) in self.input_jobs().into_iter().filter(|(_, id)| may_be_leaving(id)) {
            if let Ok(InputFile::Case(case)) = InputFile::read(&self.path(&id))
                && is_leaving(&case.source)
                && let Some(input) = self.cases.load(*case)?
            {
                files::replace_json(&self.path(&id), &input)?;
            }
        }
        Ok(())
    }

    pub(crate) fn drop_jobs_referring_to(&self, runs: &KeptRuns<'_>) -> ApiResult<()> {
        let ids = self.ids_referring_to(runs);
        if ids.is_empty() { Ok(()) } else { self.drop_inputs(|id| ids.iter().any(|it| it == id)).map(drop) }
    }

    fn ids_referring_to(&self, runs: &KeptRuns<'_>) -> Vec<String> {
        if runs.is_empty() {
            return Vec::new();
        }
        let mut by_conversation = BTreeMap::<&str, Vec<&Reference>>::new();
        for (conversation, reference) in runs {
            by_conversation.entry(conversation).or_default().push(reference);
        }
        let refers = |id: &String| {
            let Some(wanted) = by_conversation.get(conversation_in(id)) else { return false };
            matches!(InputFile::read(&self.path(id)), Ok(InputFile::Kept(it)) if wanted.contains(&&it))
        };
        self.input_jobs().into_iter().map(|(_, id)| id).filter(refers).collect()
    }
}

/// A job's file may get its case, or its steps, just after it was read, and the run may then lose them.
fn read_twice<T>(read: impl Fn() -> ApiResult<Option<T>>) -> ApiResult<T> {
    let lost = |cause: &str| ApiError::failed(format!("the conversation's digest is lost, so drop this job: {cause}"));
    if let Ok(Some(found)) = read() {
        return Ok(found);
    }
    match read() {
        Ok(found) => found.ok_or_else(|| lost("the run is missing or damaged")),
        // A bank that cannot be read now makes the job wait.
        Err(error) if error.code == ErrorCode::Unavailable => Err(error),
        Err(error) => Err(lost(&error.message)),
    }
}
