//! Keeps the batches of live runs until they are worth a call.
//!
//! They are one setting of the store, which is written atomically with the ledger and the jobs. A crash therefore
//! neither loses a reply nor has it read twice.

use std::{sync::Arc, time::Duration};

use folklore_api::ApiResult;
use folklore_ingest::Ingest;
use folklore_model_jobs::InductionPlan;
use folklore_pacing::timing;
use folklore_protocol::BankId;
use folklore_store::storage::{bank::MAX_SETTING_BYTES, jobs::Settings};
use serde::{Deserialize, Serialize};

use super::batch::{Batch, Owner, UnreadSteps};
use crate::{case::CapturedRun, ledger::Ledger, queue::Queue};

const SETTING: &str = "complaints:waiting";
/// How long a batch waits for further runs.
const MAX_WAIT: Duration = Duration::from_secs(10 * 60);
/// Beyond this size, which takes many agents, the oldest batch is queued early.
const MAX_WAITING_BYTES: usize = MAX_SETTING_BYTES / 2;

#[derive(Serialize, Deserialize)]
struct OpenBatch {
    batch: Batch,
    due_ms: u64,
}

pub(crate) struct WaitingReplies {
    ingest: Ingest,
    queue: Arc<Queue>,
    /// `None` if reflection is off. Replies that wait already then stay until it is on again.
    plan: Option<InductionPlan>,
}

impl WaitingReplies {
    pub fn new(ingest: Ingest, queue: Arc<Queue>, plan: Option<InductionPlan>) -> Self {
        Self { ingest, queue, plan }
    }

    /// Durably adds the new replies of a run that is meant for `model` to its agent's batch.
    ///
    /// Batches go to the configured model, which must not get a run whose request has named another.
    pub fn add(&self, run: &CapturedRun, model: &InductionPlan) -> ApiResult<()> {
        let is_configured = self.plan.as_ref().is_some_and(|own| own.target == model.target);
        if !is_configured || run.input.source.import_stamp_ms.is_some() {
            return Ok(());
        }
        let _updating = self.queue.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        let Some((steps, replies)) = UnreadSteps::of(run, &self.ingest, &ledger) else { return Ok(()) };
        let owner = Owner::of(run);
        let bank = owner.bank;
        steps.cover(&bank, &mut ledger);

        let mut open = self.load();
        let at = open.iter().position(|it| it.batch.owner == owner).unwrap_or(open.len());
        if at == open.len() {
            let due_ms = self.ingest.now_ms() + timing::interval(MAX_WAIT).as_millis() as u64;
            open.push(OpenBatch { batch: Batch::new(owner), due_ms });
        }
        open[at].batch.add(steps, &replies);
        let mut due = Vec::from_iter(open.extract_if(.., |it| it.batch.is_full()));
        while encode(&open).len() > MAX_WAITING_BYTES {
            due.push(open.remove(0));
        }
        self.save(bank, &open, &due, ledger.into_settings())
    }

    pub fn reply_count(&self) -> u64 {
        self.load().iter().map(|it| it.batch.reply_count as u64).sum()
    }

    /// When the next batch has waited long enough.
    pub fn next_due_ms(&self) -> Option<u64> {
        self.plan.as_ref()?;
        self.load().iter().map(|it| it.due_ms).min()
    }

    /// Queues the batches that are due at `time_ms`.
    pub fn release(&self, time_ms: u64) -> ApiResult<()> {
        if self.next_due_ms().is_none_or(|due_ms| due_ms > time_ms) {
            return Ok(());
        }
        let _updating = self.queue.updating.lock();
        let (due, open): (Vec<OpenBatch>, Vec<OpenBatch>) =
            self.load().into_iter().partition(|it| it.due_ms <= time_ms);
        let Some(first) = due.first() else { return Ok(()) };
        self.save(first.batch.owner.bank, &open, &due, Settings::new())
    }

    fn load(&self) -> Vec<OpenBatch> {
        let Some(bytes) = self.ingest.store().setting(SETTING) else { return Vec::new() };
        let open = serde_json::from_slice::<Vec<OpenBatch>>(&bytes);
        open.inspect_err(|error| tracing::warn!(%error, "cannot read which replies wait for the model"))
            .unwrap_or_default()
    }

    /// Writes `settings`, the batches that stay `open` and the jobs of the `due` ones together.
    fn save(&self, bank: BankId, open: &[OpenBatch], due: &[OpenBatch], mut settings: Settings) -> ApiResult<()> {
        settings.push((SETTING.to_owned(), encode(open)));
        let jobs = match &self.plan {
            Some(plan) => Vec::from_iter(due.iter().map(|it| it.batch.to_job(plan))),
            None => Vec::new(),
        };
        // A queue that has no room counts the jobs as dropped, and `folklore jobs` reports that.
        if jobs.is_empty() || self.queue.queue_run_jobs(bank, jobs, settings.clone())? == 0 {
            self.queue.write(bank, &settings)?;
        }
        Ok(())
    }
}

fn encode(open: &[OpenBatch]) -> Vec<u8> {
    serde_json::json!(open).to_string().into_bytes()
}
