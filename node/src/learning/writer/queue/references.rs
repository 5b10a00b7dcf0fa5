//! Lets a job refer to its run in the evidence, so that the run's text is in one file.
//!
//! Before the evidence expires or replaces a run, its jobs get a copy. When it erases a run, they are dropped.

use std::{collections::BTreeMap, fs, io, path::Path};

use serde::Deserialize;

use super::{Queue, conversation_in};
use crate::{
    api::ApiResult,
    config::private_files::{self as files, FileError},
    integrity,
    learning::writer::{
        case::CapturedRun,
        input::JobInput,
        kept_run::{self, Reference},
    },
};

/// What the file of a job's input has.
#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum InputFile {
    Reference(Reference),
    Copy(Box<JobInput>),
}

impl InputFile {
    pub fn read(path: &Path) -> Result<Self, FileError> {
        files::at(path, || Ok(integrity::decode(path, &fs::read(path)?)?))
    }

    pub fn resolve(self, home: &Path) -> Result<JobInput, FileError> {
        let reference = match self {
            Self::Copy(input) => return Ok(*input),
            Self::Reference(reference) => reference,
        };
        // A restored backup must not name a file elsewhere.
        let path = home.join(kept_run::DIR).join(Path::new(&reference.kept_file).file_name().unwrap_or_default());
        let input = kept_run::read(&path)?.map(|run| run.input).filter(|it| it.grade.graded_ms == reference.graded_ms);
        files::at(&path, || input.ok_or_else(|| io::Error::other("the run is missing or damaged")))
    }
}

/// Some kept runs, each with the hash of its conversation's name.
type KeptRuns<'a> = [(&'a str, Reference)];

impl Queue {
    /// `None` unless the evidence has this grade of the run under the name that it would get today.
    pub(super) fn reference_to(&self, run: &CapturedRun) -> Option<Reference> {
        let graded_ms = run.input.grade.graded_ms;
        if graded_ms == 0 {
            return None;
        }
        let kept_file = kept_run::file_name(run);
        self.home.join(kept_run::DIR).join(&kept_file).exists().then_some(Reference { kept_file, graded_ms })
    }

    /// Durably copies each of these runs into the jobs that refer to it.
    pub(in crate::learning::writer) fn copy_into_jobs(&self, runs: &KeptRuns<'_>) -> ApiResult<()> {
        for id in self.ids_referring_to(runs) {
            // The job of a damaged run says so when it starts.
            if let Ok(input) = self.read(&id) {
                files::replace_json(&self.path(&id), &input)?;
            }
        }
        Ok(())
    }

    pub(in crate::learning::writer) fn drop_jobs_referring_to(&self, runs: &KeptRuns<'_>) -> ApiResult<()> {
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
            matches!(InputFile::read(&self.path(id)), Ok(InputFile::Reference(it)) if wanted.contains(&&it))
        };
        self.input_jobs().into_iter().map(|(_, id)| id).filter(refers).collect()
    }
}

#[cfg(test)]
mod tests {
    use folklore_protocol::BankId;
    use folklore_store::run::Run;

    use super::*;
    use crate::learning::writer::kept_run::KeptRun;

    fn run(graded_ms: u64) -> CapturedRun {
        let mut run = CapturedRun::of_any_run(BankId([7; 32]), &Run { task: "Book it.".into(), ..Run::default() }, 1);
        run.input.grade.graded_ms = graded_ms;
        run
    }

    fn task_of_job(home: &Path, file: &impl serde::Serialize) -> Option<String> {
        let path = home.join("job.json");
        files::replace_json(&path, file).unwrap();
        InputFile::read(&path).unwrap().resolve(home).ok().map(|input| input.transcript.task)
    }

    #[test]
    fn a_reference_leads_to_the_grade_that_it_was_made_for() {
        let home = tempfile::tempdir().unwrap();
        let reference = Reference { kept_file: kept_run::file_name(&run(5)), graded_ms: 5 };
        let kept = home.path().join(kept_run::DIR).join(&reference.kept_file);
        assert_eq!(task_of_job(home.path(), &reference), None);
        files::replace_json(&kept, &KeptRun::of(run(5))).unwrap();
        assert_eq!(task_of_job(home.path(), &reference).as_deref(), Some("Book it."));
        files::replace_json(&kept, &KeptRun::of(run(6))).unwrap();
        assert_eq!(task_of_job(home.path(), &reference), None);
    }

    #[test]
    fn a_copy_needs_no_evidence() {
        let home = tempfile::tempdir().unwrap();
        assert_eq!(task_of_job(home.path(), &run(5).input).as_deref(), Some("Book it."));
    }
}
