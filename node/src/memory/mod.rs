//! The agent-facing API. [`Memory`] implements [`MemoryApi`] by delegating each call to a service.
//!
//! Each service is a struct in its own module and holds only the handles it needs; `services` wires them together.
//! Lessons and finished runs are written by the `ingest` module. A call succeeds only once its effect is durable, and
//! disk access runs on blocking threads.

mod admin;
mod attempts;
mod banks;
mod blocking;
mod context;
mod deliveries;
mod embedders;
mod episodes;
mod erase_run;
mod governance;
mod import;
mod induce;
mod invitations;
mod jobs;
mod joining;
mod lessons;
mod members;
mod peer_query;
mod peers;
mod recall;
mod remote_runs;
pub(crate) mod retention;
mod review;
pub(crate) mod rotation;
pub(crate) mod run_detail;
mod run_finder;
mod runs;
mod services;
mod views;
mod visibility;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_protocol::RunDigest;
use folklore_store::bank::BankInfo;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use self::services::{Services, Shared};
pub use self::{admin::Opening, services::Parts};
pub(crate) use self::{
    import::ImportOptions,
    visibility::{View, short_bank_id},
};
use crate::{
    api::{self, Answer, ApiError, MemoryApi, ticket::Ticket},
    config::home::Home,
    induction::Induction,
    ingest::Ingest,
};

/// Poll count and interval for shutdown.
const SHUTDOWN_POLLS: u32 = 500;
const SHUTDOWN_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The facade over a node's services. Cheap to clone.
#[derive(Clone)]
pub struct Memory(Arc<Services>);

impl Memory {
    /// Builds the services from running components.
    pub fn new(parts: Parts) -> Self {
        Self(Arc::new(Services::new(Arc::new(Shared::new(parts)), View::default())))
    }

    /// The same memory, seen through `view`.
    pub(crate) fn restricted(&self, view: View) -> Self {
        if view == self.0.banks.view {
            self.clone()
        } else {
            Self(Arc::new(Services::new(self.0.shared.clone(), view)))
        }
    }

    /// Saves the address book now. After a key rotation, peers cannot reach this node until it has dialled them.
    pub(crate) async fn save_peers(&self) -> Answer<()> {
        self.blocking(|s| Ok(s.engine.remember_peers_blocking()??)).await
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

    /// Adds a bank durably and opens it. Returns false if it already exists. Blocks.
    pub fn open_bank(&self, info: &BankInfo) -> Answer<bool> {
        self.0.banks.open_bank(info)
    }

    /// Joins the bank of a ticket and keeps dialling its addresses. Blocks.
    pub fn join_ticket(&self, ticket: &Ticket) -> Answer<api::BankJoinResponse> {
        self.0.joining.join_ticket(ticket)
    }

    /// Resolves a bank name, id or id prefix; `None` gives the default bank. Blocks.
    pub(crate) fn bank(&self, name: Option<&str>) -> Answer<BankInfo> {
        self.0.banks.resolve(name)
    }

    pub(crate) fn banks(&self) -> &banks::Banks {
        &self.0.banks
    }

    pub(crate) fn episodes(&self) -> &crate::episodes::Episodes {
        &self.0.episodes
    }

    pub(crate) fn lessons(&self) -> &lessons::Lessons {
        &self.0.lessons
    }

    pub(crate) fn joining(&self) -> &joining::Joining {
        &self.0.joining
    }

    pub(crate) fn invitations(&self) -> &invitations::Invitations {
        &self.0.invitations
    }

    pub(crate) fn governance(&self) -> &governance::Governance {
        &self.0.governance
    }

    pub(crate) fn review(&self) -> &review::Review {
        &self.0.review
    }

    /// The members of a bank; `None` gives the default bank. Blocks.
    pub(crate) fn members(&self, bank: Option<&str>) -> Answer<members::Members> {
        members::Members::of(&self.0.banks, self.bank(bank)?)
    }

    pub(crate) async fn health(&self) -> Answer<api::NetworkHealth> {
        let snapshot = self.0.engine.snapshot().await?;
        self.blocking(move |s| s.admin.health(&snapshot)).await
    }

    pub(crate) fn ingest(&self) -> &Ingest {
        &self.0.ingest
    }

    pub(crate) fn home(&self) -> &Home {
        &self.0.banks.home
    }

    /// Finds a visible finished run by its name or id. Blocks.
    pub(crate) fn finished_run(&self, text: &str) -> Answer<Option<RunDigest>> {
        erase_run::find(&self.0.attempts.finder, text)
    }

    /// Erases a finished run, and reports it as `name`. Blocks.
    pub(crate) fn erase_run(&self, name: String, digest: RunDigest) -> Answer<api::DroppedRun> {
        erase_run::erase(&self.0.attempts.finder, &self.0.episodes, name, digest)
    }

    /// Recalls without side effects: nothing is counted, recorded in a run or hinted to peers.
    pub(crate) async fn search(&self, request: api::RecallRequest) -> Answer<api::DetailedRecall> {
        if request.run.is_some() {
            return Err(ApiError::bad_request("a search takes no run: use /v1/recall"));
        }
        self.restricted(View { read_only: true, ..self.0.banks.view }).0.recall.recall(request).await
    }

    /// Like [`MemoryApi::recall_detailed`], but asks the holders of query-only banks in any scope.
    pub(crate) async fn recall_with_holders(&self, request: api::RecallRequest) -> Answer<api::DetailedRecall> {
        let network = request.scope == api::Scope::Network;
        let began = Instant::now();
        let answer = self.0.recall.deliver(request).await?;
        self.0.metrics.recalled(network || !answer.peers.asked.is_empty(), began.elapsed());
        Ok(answer)
    }

    /// Like [`MemoryApi::import`], with options for every run.
    pub(crate) async fn import_with(
        &self,
        request: api::ImportRequest,
        options: ImportOptions,
        events: mpsc::Sender<api::ImportEvent>,
    ) -> Answer<api::ImportReport> {
        self.blocking(move |s| {
            s.importer.import(s.banks.resolve(request.bank.as_deref())?.id, &request, &options, &events)
        })
        .await
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Services) -> Answer<T> + Send + 'static,
    ) -> Answer<T> {
        self.0.pool.run(&self.0, work).await
    }
}

// Defined here so that `induction` does not depend on `Memory`.
impl Induction {
    /// Processes the job queue until `stop` is cancelled. Interrupted jobs stay queued.
    pub async fn work(self: Arc<Self>, memory: Memory, stop: CancellationToken) {
        crate::induction::worker::run(self, memory.0.jobs.clone(), stop).await;
    }
}

impl MemoryApi for Memory {
    async fn status(&self) -> Answer<api::Status> {
        let snapshot = self.0.engine.snapshot().await?;
        self.blocking(move |s| Ok(s.admin.status(&snapshot))).await
    }

    async fn peers(&self) -> Answer<api::PeersResponse> {
        self.0.peers.list().await
    }

    async fn teach(&self, request: api::TeachRequest) -> Answer<api::TeachResponse> {
        self.blocking(move |s| s.lessons.teach(request)).await
    }

    async fn teach_superseding(&self, request: api::SupersedeRequest) -> Answer<api::SupersedeResponse> {
        if let Some(episode) = request.episode.clone() {
            return self.blocking(move |s| s.answer_episode(&episode, request)).await;
        }
        let (bank, mut request) =
            self.blocking(move |s| Ok((s.lessons.target_of(&request)?, s.with_tags(request)))).await?;
        // A concurrent join must not redirect the lesson. A public bank has to be named by the caller.
        if !bank.is_public() {
            request.lesson.bank = Some(bank.id.to_string());
        }
        let response = api::supersede::teach(self, request).await?;
        self.blocking(move |s| {
            if let Ok(id) = response.taught.id.parse() {
                s.episodes.enact_taught(&bank.id, &id)?;
            }
            let warning = s.engine.sharing_warning(s.ingest.catalogue(), &bank);
            Ok(api::SupersedeResponse {
                bank: Some(bank.id.to_string()),
                bank_name: Some(bank.name),
                warning,
                ..response
            })
        })
        .await
    }

    async fn recall(&self, request: api::RecallRequest) -> Answer<api::RecallResponse> {
        self.recall_detailed(request).await.map(Into::into)
    }

    async fn recall_detailed(&self, mut request: api::RecallRequest) -> Answer<api::DetailedRecall> {
        if request.scope == api::Scope::Local {
            request.deadline_ms = Some(0);
        }
        self.recall_with_holders(request).await
    }

    async fn context(&self, request: api::ContextRequest) -> Answer<api::ContextResponse> {
        let began = Instant::now();
        let response = self.blocking(move |s| s.contexts.select(&request)).await?;
        self.0.metrics.recalled(false, began.elapsed());
        Ok(response)
    }

    async fn begin(&self, request: api::BeginRequest) -> Answer<api::BeginResponse> {
        self.blocking(move |s| s.runs.begin(request, None)).await
    }

    async fn begin_idempotent(&self, request: api::BeginRequest, key: String) -> Answer<api::BeginResponse> {
        self.blocking(move |s| s.runs.begin(request, Some(&key))).await
    }

    async fn step(&self, request: api::StepRequest) -> Answer<api::StepResponse> {
        self.blocking(move |s| s.runs.step(request)).await
    }

    async fn end(&self, request: api::EndRequest) -> Answer<api::EndResponse> {
        self.blocking(move |s| s.runs.end(request)).await
    }

    async fn resume(&self, request: api::ResumeRequest) -> Answer<api::ResumeResponse> {
        self.blocking(move |s| s.runs.resume(&request)).await
    }

    async fn runs(&self, request: api::RunsRequest) -> Answer<api::RunsResponse> {
        self.blocking(move |s| Ok(s.runs.list(&request))).await
    }

    async fn drop_run(&self, request: api::DropRunRequest) -> Answer<api::DropRunResponse> {
        self.blocking(move |s| s.runs.drop_copy(&request)).await
    }

    async fn show(&self, request: api::ShowRequest) -> Answer<api::ShowResponse> {
        self.blocking(move |s| s.lessons.show(&request, None)).await
    }

    async fn list(&self, request: api::ListRequest) -> Answer<api::ListResponse> {
        self.blocking(move |s| s.lessons.list(request)).await
    }

    async fn rate(&self, request: api::RateRequest) -> Answer<api::StandingResponse> {
        self.blocking(move |s| Ok(s.lessons.rate(request.into())?.response)).await
    }

    async fn forget(&self, request: api::ForgetRequest) -> Answer<api::ForgetResponse> {
        self.blocking(move |s| s.lessons.forget(&request)).await
    }

    async fn withdraw(&self, request: api::WithdrawRequest) -> Answer<api::StandingResponse> {
        self.blocking(move |s| Ok(s.lessons.withdraw(request.into())?.response)).await
    }

    async fn bank_list(&self) -> Answer<api::BankListResponse> {
        let snapshot = self.0.engine.snapshot().await?;
        self.blocking(move |s| Ok(api::BankListResponse { banks: s.banks.list(&snapshot) })).await
    }

    async fn bank_create(&self, name: String, public: bool) -> Answer<api::BankInfo> {
        let id = self.blocking(move |s| s.banks.create(&name, public)).await?;
        let snapshot = self.0.engine.snapshot().await?;
        let named = move |bank: &api::BankInfo| bank.id == id.to_string();
        self.blocking(move |s| {
            let found = s.banks.list(&snapshot).into_iter().find(named);
            found.ok_or_else(|| ApiError::failed("the bank was made but is not open yet: see 'folklore bank list'"))
        })
        .await
    }

    async fn bank_invite(&self, bank: Option<String>) -> Answer<api::BankInviteResponse> {
        self.blocking(move |s| Ok(s.invitations.invite(&api::InviteRequest { bank, ..Default::default() })?.ticket))
            .await
    }

    async fn bank_join(&self, ticket: String) -> Answer<api::BankJoinResponse> {
        let request = api::JoinRequest { ticket, keep_mode: true, ..Default::default() };
        self.blocking(move |s| Ok(s.joining.join(&request)?.joined)).await
    }

    async fn sync(&self, request: api::SyncRequest) -> Answer<api::SyncResponse> {
        self.0.peers.sync(request).await
    }

    async fn doctor(&self, request: api::DoctorRequest) -> Answer<api::DoctorResponse> {
        let snapshot = self.0.engine.snapshot().await?;
        self.blocking(move |s| s.admin.doctor(request, &snapshot)).await
    }

    async fn metrics(&self) -> Answer<String> {
        let snapshot = self.0.engine.snapshot().await?;
        self.blocking(move |s| s.admin.metrics(&snapshot)).await
    }

    async fn block(&self, peer: String, blocked: bool) -> Answer<api::BlockResponse> {
        self.0.peers.block(&peer, blocked).await
    }

    async fn induce(&self, request: api::InduceRequest) -> Answer<api::InduceResponse> {
        self.0.inducer.induce(request).await
    }

    async fn induce_answer(&self, request: api::InduceAnswerRequest) -> Answer<api::InduceAnswerResponse> {
        self.0.inducer.induce_answer(request).await
    }

    async fn jobs(&self) -> Answer<api::JobsResponse> {
        self.blocking(|s| Ok(s.jobs.list())).await
    }

    async fn retry_jobs(&self, request: api::JobRequest) -> Answer<api::JobResponse> {
        self.blocking(move |s| s.jobs.retry(&request)).await
    }

    async fn drop_jobs(&self, request: api::JobRequest) -> Answer<api::JobResponse> {
        self.blocking(move |s| s.jobs.remove(&request)).await
    }

    async fn attempts(&self, request: api::AttemptsRequest) -> Answer<api::AttemptsResponse> {
        self.0.attempts.list(request).await
    }

    async fn refine(&self, request: api::RefineRequest) -> Answer<api::RefineResponse> {
        self.0.attempts.refine(request).await
    }

    async fn import_private(&self, request: api::PrivateImportRequest) -> Answer<api::ImportResponse> {
        let (events, mut progress) = mpsc::channel(1);
        let options = ImportOptions { private: true, tags: request.tags.clone(), shard: None };
        let import = self.import_with(request.to_import(), options, events);
        tokio::join!(import, async { while progress.recv().await.is_some() {} }).0.map(|report| report.totals)
    }

    async fn import(
        &self,
        request: api::ImportRequest,
        events: mpsc::Sender<api::ImportEvent>,
    ) -> Answer<api::ImportResponse> {
        Ok(self.import_with_notes(request, events).await?.totals)
    }

    async fn import_with_notes(
        &self,
        request: api::ImportRequest,
        events: mpsc::Sender<api::ImportEvent>,
    ) -> Answer<api::ImportReport> {
        self.import_with(request, ImportOptions::default(), events).await
    }
}
