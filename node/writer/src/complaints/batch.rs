//! The runs whose replies share a call. A batch names their steps, so an erasure has nothing to find in it.

use std::ops::Range;

use folklore_api::{ApiError, ApiResult, Ask};
use folklore_banks::{LoadError, archive};
use folklore_events::parse_digest;
use folklore_ingest::Ingest;
use folklore_model_jobs::{InductionPlan, JobMaterial, Work};
use folklore_protocol::BankId;
use folklore_run_log::StepsLocation;
use folklore_scope::environment::environment_of;
use folklore_store::{
    run::{Run, digest_hex},
    storage::jobs::Job,
};
use serde::{Deserialize, Serialize};

use super::replies::{Reply, replies_in};
use crate::{
    case::{CapturedRun, mask, transcript_of},
    case_store::CaseStore,
    ledger::{self, Ledger},
};

/// So many replies make the instructions a few per cent of a prompt.
pub(super) const FULL_BATCH_REPLIES: usize = 80;
/// A job's bytes hold the names of this many runs.
const MAX_RUNS: usize = 40;

/// Where a run's steps are stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum StoredRun {
    /// `began_ms` tells it from a later conversation with the same id.
    Conversation { id: String, began_ms: u64 },
    /// A recorded or imported run, by its storage key in hex.
    Finished(String),
}

impl StoredRun {
    fn of(run: &CapturedRun) -> Option<Self> {
        let source = &run.input.source;
        match &run.input.location {
            Some(StepsLocation::Log(position)) => {
                Some(Self::Conversation { id: source.conversation.clone(), began_ms: position.began_ms })
            }
            _ => source.run.map(|digest| Self::Finished(digest_hex(&digest))),
        }
    }

    fn ledger_key(&self, bank: &BankId) -> ledger::Key {
        match self {
            Self::Conversation { id, began_ms } => ledger::replies_read(bank, &format!("{id} {began_ms}")),
            Self::Finished(digest) => ledger::replies_read(bank, digest),
        }
    }
}

/// The steps of a run whose replies the model has not read.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct UnreadSteps {
    pub run: StoredRun,
    steps: Range<usize>,
}

impl UnreadSteps {
    /// What `ledger` does not cover of a run, with the replies there. `None` if there are none.
    ///
    /// A team member's conversation and a corrected run have none, because the writer reads those whole.
    pub fn of(run: &CapturedRun, ingest: &Ingest, ledger: &Ledger<'_>) -> Option<(Self, Vec<Reply>)> {
        let source = &run.input.source;
        if !source.is_comparable() || run.input.grade.correction.is_some() {
            return None;
        }
        let mut replies = replies_in(&run.input.transcript);
        if replies.is_empty() || !ingest.library().is_fleet_bank(&source.bank) {
            return None;
        }
        let stored = StoredRun::of(run)?;
        let covered = ledger.get(&stored.ledger_key(&source.bank)) as usize;
        replies.retain(|reply| reply.step >= covered);
        let steps = replies.first()?.step..replies.last()?.step + 1;
        Some((Self { run: stored, steps }, replies))
    }

    pub fn cover(&self, bank: &BankId, ledger: &mut Ledger<'_>) {
        ledger.set(&self.run.ledger_key(bank), self.steps.end as u64);
    }

    /// Its replies as the writer would see them. Empty if the run has been erased or has expired.
    pub fn read(&self, bank: &BankId, cases: &CaseStore) -> ApiResult<Vec<Reply>> {
        let transcript = match &self.run {
            StoredRun::Conversation { id, began_ms } => {
                let read = cases.log.read(id, |session| (session.began_ms, session.transcript(&[])))?;
                match read {
                    Some((began, transcript)) if began == *began_ms => transcript,
                    _ => return Ok(Vec::new()),
                }
            }
            StoredRun::Finished(hex) => {
                let Some(run) = load_finished(hex, &cases.ingest)? else { return Ok(Vec::new()) };
                let mut transcript = transcript_of(&run);
                mask(&mut transcript, cases.ingest.library().strictness(bank));
                transcript
            }
        };
        let mut replies = replies_in(&transcript);
        replies.retain(|reply| self.steps.contains(&reply.step));
        Ok(replies)
    }
}

/// `None` if the run has been erased or has expired.
pub(super) fn load_finished(hex: &str, ingest: &Ingest) -> ApiResult<Option<Run>> {
    let digest = parse_digest(hex).ok_or_else(damaged)?;
    match archive::load(ingest.store(), &digest) {
        Ok((run, _)) => Ok(Some(run)),
        Err(LoadError::Missing(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Whose runs a batch has. Agents and environments share no call, because each is charged for its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Owner {
    pub bank: BankId,
    /// The project's tags, which also name the environment.
    pub projects: Vec<String>,
    /// The first of the agent's work tags.
    pub work: Option<String>,
    pub import_stamp_ms: Option<u64>,
}

impl Owner {
    pub fn of(run: &CapturedRun) -> Self {
        let source = &run.input.source;
        Self {
            bank: source.bank,
            projects: source.projects.clone(),
            work: source.work.first().cloned(),
            import_stamp_ms: source.import_stamp_ms,
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Batch {
    pub(super) owner: Owner,
    pub(super) runs: Vec<UnreadSteps>,
    pub(super) reply_count: usize,
}

impl Batch {
    pub(super) fn new(owner: Owner) -> Self {
        Self { owner, runs: Vec::new(), reply_count: 0 }
    }

    /// The batch that a [`JobMaterial::Replies`] has.
    pub fn decode(text: &str) -> ApiResult<Self> {
        serde_json::from_str(text).map_err(|_| damaged())
    }

    /// `None` for a job of another kind.
    pub fn of_job(job: &Job) -> Option<Self> {
        let JobMaterial::Replies(text) = Work::subject(&job.work)? else { return None };
        Self::decode(&text).ok()
    }

    pub(super) fn add(&mut self, steps: UnreadSteps, replies: &[Reply]) {
        self.runs.push(steps);
        self.reply_count += replies.len();
    }

    pub(super) fn is_full(&self) -> bool {
        self.reply_count >= FULL_BATCH_REPLIES || self.runs.len() >= MAX_RUNS
    }

    pub(super) fn to_job(&self, plan: &InductionPlan) -> Vec<u8> {
        let work = plan.work(self.owner.bank, Ask::Lessons, Vec::new());
        let subject = JobMaterial::Replies(serde_json::json!(self).to_string());
        Work { is_outside_production: environment_of(&self.owner.projects).is_some(), ..work }.to_bytes_about(&subject)
    }

    /// For the list of jobs.
    pub fn describe(&self) -> String {
        match self.reply_count {
            1 => "a user's reply".to_owned(),
            count => format!("{count} replies of users"),
        }
    }

    pub fn is_of_import(&self, stamp_ms: u64) -> bool {
        self.owner.import_stamp_ms == Some(stamp_ms)
    }
}

fn damaged() -> ApiError {
    ApiError::failed("the job's list of runs is damaged, so drop this job")
}
