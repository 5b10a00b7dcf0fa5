//! Stores cases without their steps, and reads them again with the steps of their runs.

use std::sync::Arc;

use folklore_api::ApiResult;
use folklore_banks::{LoadError, archive};
use folklore_ingest::{Ingest, SourceId};
use folklore_model_jobs::Transcript;
use folklore_run_log::{CaseSource, CaseSteps, Excerpt, KeptCase, RunLog, RunSetup, StepsLocation, StoredCase};

use super::{
    case::{CapturedRun, mask, transcript_of},
    input::JobInput,
};
use crate::lesson_writer::short_hash;

/// The id of the file in the run log that has a run's case and its corrections.
pub(crate) fn log_id(run: &CapturedRun) -> String {
    match &run.input.location {
        Some(StepsLocation::Log(_)) => run.input.source.conversation.clone(),
        _ => stored_run_id(run),
    }
}

/// The id for a run that is no conversation. It starts with the hash of the name under which the run is erased.
pub(crate) fn stored_run_id(run: &CapturedRun) -> String {
    short_hash(&run.input.source.conversation) + &identity_suffix(run)
}

/// The part of that id that tells the runs of one name apart.
pub(crate) fn identity_suffix(CapturedRun { identity, input, .. }: &CapturedRun) -> String {
    format!("-{}", short_hash(&format!("{} {identity}", input.source.bank)))
}

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct CaseStore {
    pub log: Arc<RunLog>,
    pub ingest: Ingest,
}

impl CaseStore {
    /// An input has its own steps only if its run is not stored.
    pub fn stored_form(&self, input: &JobInput) -> StoredCase {
        let JobInput { source, grade, transcript, location, has_short_outputs, .. } = input;
        let is_in_bank = || source.run.is_some_and(|digest| self.ingest.store().run_outcome(&digest).is_some());
        let steps = match location {
            Some(StepsLocation::Bank) if !is_in_bank() => CaseSteps::Owned(transcript.clone()),
            None => CaseSteps::Owned(transcript.clone()),
            Some(location) => CaseSteps::Excerpt(Excerpt {
                location: location.clone(),
                earlier_steps: transcript.earlier_steps,
                steps: transcript.steps.len(),
                has_short_outputs: *has_short_outputs,
            }),
        };
        StoredCase { source: source.clone(), grade: grade.clone(), steps }
    }

    /// `None` if its run is gone.
    pub fn load(&self, StoredCase { source, grade, steps }: StoredCase) -> ApiResult<Option<JobInput>> {
        let excerpt = match steps {
            CaseSteps::Owned(transcript) => return Ok(Some(JobInput::new(source, grade, transcript))),
            CaseSteps::Excerpt(excerpt) => excerpt,
        };
        let Some(whole) = self.whole_transcript(&source, &excerpt.location)? else { return Ok(None) };
        let input = JobInput::new(source, grade, excerpt.cut_from(whole));
        Ok(Some(JobInput { location: Some(excerpt.location), has_short_outputs: excerpt.has_short_outputs, ..input }))
    }

    fn whole_transcript(&self, source: &CaseSource, location: &StepsLocation) -> ApiResult<Option<Transcript>> {
        if let StepsLocation::Log(position) = location {
            return Ok(self.log.transcript_at(&source.conversation, position)?);
        }
        let Some(digest) = &source.run else { return Ok(None) };
        let mut transcript = match archive::load(self.ingest.store(), digest) {
            Ok((run, _)) => transcript_of(&run),
            Err(LoadError::Missing(_)) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        mask(&mut transcript, self.ingest.library().strictness(&source.bank));
        Ok(Some(transcript))
    }

    /// The case of a source in the file `log`, without its steps. `None` if it is gone or damaged.
    pub fn kept(&self, log: &str, source: SourceId) -> ApiResult<Option<KeptCase>> {
        Ok(self.log.cases(log)?.into_iter().find(|case| case.source_id() == source))
    }

    /// Like [`Self::kept`], with its steps.
    pub fn read_kept(&self, log: &str, source: SourceId) -> ApiResult<Option<CapturedRun>> {
        let Some(KeptCase { identity, task_key, step_count, stored, .. }) = self.kept(log, source)? else {
            return Ok(None);
        };
        let setup = RunSetup::default();
        Ok(self.load(stored)?.map(|input| CapturedRun { identity, task_key, steps: step_count, input, setup }))
    }

    /// Durably puts a case in the place of its earlier version.
    pub fn replace(&self, log: &str, case: KeptCase) -> ApiResult<()> {
        let source = case.source_id();
        self.log.add_case(log, case)?;
        Ok(self.log.erase_case(log, source, 1)?)
    }

    /// Gives the cases in a conversation's file their own steps, because the file is about to lose its entries.
    pub fn detach_kept(&self, conversation: &str) -> ApiResult<()> {
        for mut case in self.log.cases(conversation)? {
            if matches!(case.stored.steps, CaseSteps::Excerpt(_))
                && let Some(input) = self.load(case.stored.clone())?
            {
                case.stored.steps = CaseSteps::Owned(input.transcript);
                self.replace(conversation, case)?;
            }
        }
        Ok(())
    }
}
