//! [`Memory`], the handle through which the API's routes reach the services.

use std::{sync::Arc, time::Duration};

use folklore_api::{self as api, ApiError, ApiResult, Ticket};
use folklore_banks::{Banks, View};
use folklore_config::Home;
use folklore_event_handlers::Conversations;
use folklore_ingest::Ingest;
use folklore_model_jobs::{Induction, run};
use folklore_sharing::Joining;
use folklore_store::storage::bank::BankInfo;
use folklore_writer::Loader;
use tokio_util::sync::CancellationToken;

use crate::services::{MemoryParts, Services, Shared};

/// Poll count and interval for shutdown.
const SHUTDOWN_POLLS: u32 = 500;
const SHUTDOWN_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The facade over a node's services. Cheap to clone.
#[derive(Clone)]
pub struct Memory(Arc<Services>);

impl Memory {
    /// Builds the services from running components.
    pub fn new(parts: MemoryParts) -> Self {
        Self(Arc::new(Services::new(Arc::new(Shared::new(parts)), View::default())))
    }

    /// The same memory, seen through `view`.
    pub fn restricted(&self, view: View) -> Self {
        if view == self.0.banks.view {
            self.clone()
        } else {
            Self(Arc::new(Services::new(self.0.shared.clone(), view)))
        }
    }

    pub fn services(&self) -> &Services {
        &self.0
    }

    /// Saves the address book now. After a key rotation, peers cannot reach this node until it has dialled them.
    pub async fn save_peers(&self) -> ApiResult<()> {
        self.blocking(|s| Ok(s.banks.engine.remember_peers_blocking()??)).await
    }

    /// Waits up to five seconds until this is the last handle and no blocking task is running, so the store can close.
    pub async fn alone(&self) {
        for _ in 0..SHUTDOWN_POLLS {
            if Arc::strong_count(&self.0) == 1 && Arc::strong_count(&self.0.shared) == 1 && self.0.pool.is_idle() {
                return;
            }
            tokio::time::sleep(SHUTDOWN_POLL_INTERVAL).await;
        }
        tracing::warn!("requests are still running at shutdown");
    }

    /// Joins the bank of a ticket and keeps dialling its addresses. Blocks.
    pub fn join_ticket(&self, ticket: &Ticket) -> ApiResult<api::BankJoinResponse> {
        self.0.joining.join_ticket(ticket)
    }

    /// Resolves a bank name, id or id prefix; `None` gives the default bank. Blocks.
    pub fn bank(&self, name: Option<&str>) -> ApiResult<BankInfo> {
        self.0.banks.resolve(name)
    }

    pub fn banks(&self) -> &Banks {
        &self.0.banks
    }

    pub fn teacher(&self) -> &folklore_ingest::Teacher {
        &self.0.teacher
    }

    pub fn joining(&self) -> &Joining {
        &self.0.joining
    }

    pub fn mailboxes(&self) -> &Arc<folklore_sharing::Mailboxes> {
        &self.0.teams.mailboxes
    }

    pub fn ingest(&self) -> &Ingest {
        &self.0.ingest
    }

    pub fn home(&self) -> &Home {
        &self.0.banks.home
    }

    /// Recalls without side effects: nothing is counted, recorded in a run or hinted to peers.
    pub async fn search(&self, request: api::RecallRequest) -> ApiResult<api::RecallResponse> {
        if request.run.is_some() {
            return Err(ApiError::bad_request("a search takes no run: use /v1/recall"));
        }
        self.restricted(View { read_only: true, ..self.0.banks.view }).0.recall.recall(request).await
    }

    /// Processes the queue of model jobs until `stop` is cancelled. Interrupted jobs stay queued.
    pub async fn run_jobs(self, induction: Arc<Induction>, conversations: Arc<Conversations>, stop: CancellationToken) {
        let jobs = &self.0.jobs;
        let loader = Loader::new(
            jobs.lesson_writer.clone(),
            conversations.learner.clone(),
            jobs.banks.clone(),
            jobs.remote.clone(),
            jobs.pool.clone(),
        );
        run(induction, loader, jobs.pool.clone(), stop).await;
    }

    /// Calls `work` on a blocking thread.
    pub async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Services) -> ApiResult<T> + Send + 'static,
    ) -> ApiResult<T> {
        self.0.pool.run(&self.0, work).await
    }
}
