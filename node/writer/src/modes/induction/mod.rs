//! ReasoningBank's induction: lessons, a verdict or procedures from stored runs, without the current lessons.
//!
//! Its prompts and checks are in `induction`, which is public and also serves `induce` and dry runs.
//! When the model fails a job, the extractor learns what it can instead.

mod fetched;
mod questions;
mod traces;

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use folklore_api::{ApiError, ApiResult, Ask, ErrorCode};
use folklore_banks::{BankRun, Banks, BlockingPool, RemoteRuns, archive};
use folklore_ingest::{Ingest, JobOutput};
use folklore_model_jobs::{Checked, Completion, JobLoadError, LoadedJob, ModelCalls, ModelError, Work, trace};
use folklore_protocol::{Outcome, RunDigest};
use folklore_store::{
    run::{Run, RunStatus, digest_hex},
    storage::jobs::JobId,
};
use futures::future::BoxFuture;
use parking_lot::Mutex;

use self::{fetched::Fetched, traces::TraceProgress};

/// Loads the jobs, and remembers what the deferred ones need not fetch or pay for again.
pub(crate) struct Inductions {
    ingest: Ingest,
    banks: Arc<Banks>,
    remote: Arc<RemoteRuns>,
    pool: BlockingPool,
    fetched: Mutex<Fetched>,
    interrupted_traces: Mutex<BTreeMap<JobId, TraceProgress>>,
}

/// What a job asks for next. A run without a label gets its verdict first, and its lessons when the job runs again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Verdict,
    Lessons,
    /// A new label has made the job pointless.
    Nothing,
}

impl Stage {
    fn of(ask: Ask, runs: &[Run]) -> Self {
        let has = |status: RunStatus| runs.iter().any(|run| run.outcome.status == status);
        let is_unlabelled = runs.first().is_some_and(|run| run.outcome.status == RunStatus::Unknown);
        match ask {
            Ask::Judge | Ask::Lessons if is_unlabelled => Self::Verdict,
            Ask::Judge => Self::Nothing,
            Ask::Procedures if !runs.iter().any(trace::has_procedures) => Self::Nothing,
            Ask::Contrast if !has(RunStatus::Success) || !(has(RunStatus::Failure) || has(RunStatus::Partial)) => {
                Self::Nothing
            }
            _ if runs.iter().any(|run| trace::lacks_label(ask, run)) => Self::Nothing,
            _ => Self::Lessons,
        }
    }
}

struct InductionJob {
    mode: Arc<Inductions>,
    id: JobId,
    stage: Stage,
    runs: Vec<Run>,
    /// When the runs were fetched, if any came from a peer.
    fetched_at: Option<Instant>,
    output: JobOutput,
}

impl LoadedJob for InductionJob {
    fn has_question(&self) -> bool {
        self.stage != Stage::Nothing
    }

    fn ask<'a>(&'a mut self, calls: &'a ModelCalls<'_>) -> BoxFuture<'a, Result<(), ModelError>> {
        Box::pin(async move {
            let Checked { drafts, none, relearned, .. } = match &self.runs[..] {
                [run, ..] if self.stage == Stage::Verdict => {
                    self.output.judged = questions::verdict(calls, run).await?;
                    return Ok(());
                }
                [run] if trace::is_decomposition(calls.work.ask, &[run]) => {
                    self.mode.procedures(calls, self.id, run).await?
                }
                runs => self.mode.lessons(calls, runs, runs).await?,
            };
            if drafts.is_empty() {
                tracing::info!(job = %self.id, none, relearned, "no lesson");
            }
            self.output.drafts = drafts;
            Ok(())
        })
    }

    fn sets_pace(&self) -> bool {
        self.stage == Stage::Lessons
    }

    fn commit(&self, id: &JobId) -> ApiResult<Completion> {
        Ok(self.mode.ingest.complete_job(id, self.output.clone())?)
    }

    fn defer(self: Box<Self>) {
        if let Some(fetched_at) = self.fetched_at {
            self.mode.fetched.lock().keep(self.id, self.runs, fetched_at);
        }
    }

    fn give_up(&self, error: &ModelError) -> String {
        self.mode.fall_back(&self.output.work, &self.runs, &error.to_string())
    }
}

impl Inductions {
    pub fn new(ingest: Ingest, banks: Arc<Banks>, remote: Arc<RemoteRuns>, pool: BlockingPool) -> Self {
        Self { ingest, banks, remote, pool, fetched: Mutex::default(), interrupted_traces: Mutex::default() }
    }

    pub fn forget_old(&self) {
        self.fetched.lock().forget_old(Instant::now());
    }

    pub async fn load(self: &Arc<Self>, id: JobId, work: Work) -> Result<Box<dyn LoadedJob>, JobLoadError> {
        let cached = self.fetched.lock().take(&id);
        let (runs, fetched_at) = match cached {
            Some((runs, fetched_at)) => (runs, Some(fetched_at)),
            None => self.load_runs(&work).await.map_err(|error| match error.code {
                ErrorCode::Unavailable => JobLoadError::RunsUnavailable(error.message),
                _ => JobLoadError::Failed(error.message),
            })?,
        };
        let stage = Stage::of(work.ask, &runs);
        if stage == Stage::Verdict && work.ask == Ask::Lessons && !work.judge {
            let give_up =
                move |mode: &Self| Ok(mode.fall_back(&work, &runs, "the run has no outcome label and judging is off"));
            return Err(JobLoadError::Failed(self.pool.run(self, give_up).await?));
        }
        if stage == Stage::Nothing {
            tracing::info!(job = %id, ask = work.ask.as_str(), "job is obsolete after relabelling");
        }
        let outcomes = runs.iter().map(|run| Outcome::from(run.outcome.status)).collect();
        let output = JobOutput { work, drafts: Vec::new(), judged: None, outcomes };
        Ok(Box::new(InductionJob { mode: self.clone(), id, stage, runs, fetched_at, output }))
    }

    /// A job's runs in order, and the time if any came from a peer. Only an `Unavailable` error is worth retrying.
    async fn load_runs(self: &Arc<Self>, work: &Work) -> ApiResult<(Vec<Run>, Option<Instant>)> {
        let bank = work.bank;
        let digests = work.runs.clone();
        let mut runs = self.pool.run(self, move |this| this.stored_runs(&digests)).await?;
        let any_remote = runs.contains(&None);
        if any_remote {
            let bank = self.pool.run(self, move |this| this.banks.resolve(Some(&bank.to_string()))).await?;
            let missing = work.runs.iter().zip(&runs).filter(|(_, run)| run.is_none());
            let missing = missing.map(|(digest, _)| (*digest, Vec::new())).collect();
            for BankRun { digest, run, .. } in self.remote.fetch_runs(&bank, missing).await? {
                let slot = work.runs.iter().position(|wanted| *wanted == digest);
                if let Some(slot) = slot.and_then(|at| runs.get_mut(at)) {
                    *slot = Some(run);
                }
            }
        }
        let require = |(run, digest): (Option<Run>, &RunDigest)| {
            run.ok_or_else(|| {
                let id = digest_hex(digest);
                ApiError::unavailable(format!("run {id} is at another node, which is not serving it now"))
            })
        };
        let runs = runs.into_iter().zip(&work.runs).map(require).collect::<ApiResult<_>>()?;
        Ok((runs, any_remote.then(Instant::now)))
    }

    /// The run for each digest, or `None` if this node does not store it.
    fn stored_runs(&self, digests: &[RunDigest]) -> ApiResult<Vec<Option<Run>>> {
        let mut runs = Vec::new();
        for digest in digests {
            if self.banks.store.run_outcome(digest).is_some() {
                let (run, _) = archive::load(&self.banks.store, digest)?;
                runs.push(Some(run));
            } else {
                runs.push(None);
            }
        }
        Ok(runs)
    }

    /// Has the extractor learn from the runs of a job that has failed for `reason`. Returns the reason for the user.
    fn fall_back(&self, work: &Work, runs: &[Run], reason: &str) -> String {
        match self.extract(work, runs) {
            Ok(0) => reason.to_owned(),
            Ok(_) => format!("the rules were used instead: {reason}"),
            Err(error) => format!("{reason}; the rules failed too: {error}"),
        }
    }

    /// Returns the number of lessons.
    fn extract(&self, work: &Work, runs: &[Run]) -> ApiResult<usize> {
        let relabelled = |(digest, run): (_, &Run)| {
            self.banks.store.run_outcome(digest).is_some_and(|now| now != run.outcome.status.into())
        };
        // The standing instructions in the runs' prompts were dealt with when the job was queued, and its caller is not known now.
        let ingest = self.ingest.without_personal();
        let mut pipeline = ingest.pipeline(work.bank);
        if work.runs.iter().zip(runs).any(relabelled) {
            return Ok(0);
        }
        match work.ask {
            Ask::Lessons => pipeline.extract(runs),
            Ask::Contrast => pipeline.contrast(runs),
            Ask::Procedures | Ask::Judge => return Ok(0),
        }
        Ok(pipeline.finish()?.lesson_ids().len())
    }
}

#[cfg(test)]
mod tests {
    use folklore_store::run::RunOutcome;

    use super::*;

    #[test]
    fn a_jobs_stage_follows_the_labels_that_its_runs_have_now() {
        use RunStatus::{Failure, Success, Unknown};
        for (ask, labels, expected) in [
            (Ask::Lessons, &[Unknown][..], Stage::Verdict),
            (Ask::Lessons, &[Failure], Stage::Lessons),
            (Ask::Judge, &[Unknown], Stage::Verdict),
            (Ask::Judge, &[Success], Stage::Nothing),
            (Ask::Procedures, &[Success], Stage::Lessons),
            (Ask::Procedures, &[Failure], Stage::Nothing),
            (Ask::Contrast, &[Success, Failure], Stage::Lessons),
            (Ask::Contrast, &[Success, Success], Stage::Nothing),
            (Ask::Contrast, &[Success, Failure, Unknown], Stage::Nothing),
        ] {
            let run = |status: &RunStatus| Run {
                outcome: RunOutcome { status: *status, ..RunOutcome::default() },
                ..Run::default()
            };
            assert_eq!(Stage::of(ask, &Vec::from_iter(labels.iter().map(run))), expected, "{ask:?} {labels:?}");
        }
    }
}
