//! The released [`MemoryApi`] trait, and the types that only it uses. Frozen: a new operation gets a service method and
//! a route, and nothing here.
//!
//! `memory::compat` implements it with the services, and `http::compat` serves a library user's own implementation.

#![allow(deprecated, reason = "this module implements the deprecated API")]

use folklore_protocol::Verdict;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use super::*;

/// Response of `recall`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[deprecated(note = "use `DetailedRecall`")]
pub struct RecallResponse {
    /// The hits, best first.
    pub hits: Vec<Hit>,
    /// Why there are no hits. Null if there are any.
    #[schemars(with = "Option<schema::EmptyReason>")]
    pub reason: Option<EmptyReason>,
    /// The embedder used for the query. Null if none was available.
    pub embedder: Option<EmbedderInfo>,
    /// The peers queried.
    pub peers: AskedPeers,
    /// Human-readable detail, such as the best score below the threshold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// Query statistics, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explain: Option<RecallExplanation>,
}

impl From<RecallResponse> for DetailedRecall {
    fn from(RecallResponse { hits, reason, embedder, peers, note, explain }: RecallResponse) -> Self {
        let hits = hits.into_iter().map(DetailedHit::from).collect();
        Self { hits, reason, embedder, peers, note, explain, unanswered: Vec::new(), gives_examples: false }
    }
}

impl From<DetailedRecall> for RecallResponse {
    fn from(DetailedRecall { hits, reason, embedder, peers, note, explain, .. }: DetailedRecall) -> Self {
        Self { hits: hits.into_iter().map(|detailed| detailed.hit).collect(), reason, embedder, peers, note, explain }
    }
}

/// Request body of `forget`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[deprecated(note = "use `POST /v1/forget` of the HTTP API")]
pub struct ForgetRequest {
    /// Lesson id or prefix.
    pub id: String,
}

/// The core operations of the HTTP API, for library users. Every method returns only after its effect is durable.
///
/// Later operations and options are available only over HTTP.
#[deprecated(note = "use the HTTP API, which `daemon::run` serves")]
pub trait MemoryApi: Clone + Send + Sync + 'static {
    /// Reports the node's identity, banks, peers and health.
    fn status(&self) -> impl Future<Output = Answer<Status>> + Send;
    /// Stores one lesson.
    fn teach(&self, request: TeachRequest) -> impl Future<Output = Answer<TeachResponse>> + Send;
    /// Ranks lessons for a task.
    fn recall(&self, request: RecallRequest) -> impl Future<Output = Answer<RecallResponse>> + Send;
    /// Like [`recall`](Self::recall), with the bank and date of each hit if the implementation knows them.
    fn recall_detailed(&self, request: RecallRequest) -> impl Future<Output = Answer<DetailedRecall>> + Send {
        async move { self.recall(request).await.map(DetailedRecall::from) }
    }
    /// Like [`teach`](Self::teach), then retires the lesson that the new one replaces.
    fn teach_superseding(&self, request: SupersedeRequest) -> impl Future<Output = Answer<SupersedeResponse>> + Send {
        teach_superseding(self, request)
    }
    /// Renders the lessons that may be injected into a prompt. The default implementation refuses.
    fn context(&self, _request: ContextRequest) -> impl Future<Output = Answer<ContextResponse>> + Send {
        async { Err(ApiError::refused("this node does not support context requests")) }
    }
    /// Begins a run.
    fn begin(&self, request: BeginRequest) -> impl Future<Output = Answer<BeginResponse>> + Send;
    /// Like [`begin`](Self::begin), but repeating a request with the same `key` returns the run that it began. The
    /// default implementation ignores the key.
    fn begin_idempotent(
        &self,
        request: BeginRequest,
        _key: String,
    ) -> impl Future<Output = Answer<BeginResponse>> + Send {
        self.begin(request)
    }
    /// Records a step of a run, or marks one as started.
    fn step(&self, request: StepRequest) -> impl Future<Output = Answer<StepResponse>> + Send;
    /// Ends a run and learns from it.
    fn end(&self, request: EndRequest) -> impl Future<Output = Answer<EndResponse>> + Send;
    /// Takes a new lease on a run and returns its recorded steps.
    fn resume(&self, request: ResumeRequest) -> impl Future<Output = Answer<ResumeResponse>> + Send;
    /// Lists active runs.
    fn runs(&self, request: RunsRequest) -> impl Future<Output = Answer<RunsResponse>> + Send;
    /// Deletes the local replica of another node's run.
    fn drop_run(&self, request: DropRunRequest) -> impl Future<Output = Answer<DropRunResponse>> + Send;
    /// Returns a lesson and one page of its claims.
    fn show(&self, request: ShowRequest) -> impl Future<Output = Answer<ShowResponse>> + Send;
    /// Returns one page of lessons.
    fn list(&self, request: ListRequest) -> impl Future<Output = Answer<ListResponse>> + Send;
    /// Records that a lesson helped or hurt.
    fn rate(&self, request: RateRequest) -> impl Future<Output = Answer<StandingResponse>> + Send;
    /// Retracts a lesson that this node taught.
    fn withdraw(&self, request: WithdrawRequest) -> impl Future<Output = Answer<StandingResponse>> + Send;
    /// Permanently erases a lesson's text from this node.
    fn forget(&self, request: ForgetRequest) -> impl Future<Output = Answer<ForgetResponse>> + Send;
    /// Lists this node's banks.
    fn bank_list(&self) -> impl Future<Output = Answer<BankListResponse>> + Send;
    /// Creates a bank owned by this node. A `public` bank is discoverable through the DHT.
    fn bank_create(&self, name: String, public: bool) -> impl Future<Output = Answer<BankInfo>> + Send;
    /// Creates a ticket for the bank with this name or id, by default the home's own bank.
    fn bank_invite(&self, bank: Option<String>) -> impl Future<Output = Answer<BankInviteResponse>> + Send;
    /// Joins the bank of a ticket.
    fn bank_join(&self, ticket: String) -> impl Future<Output = Answer<BankJoinResponse>> + Send;
    /// Lists known peers.
    fn peers(&self) -> impl Future<Output = Answer<PeersResponse>> + Send;
    /// Reconciles with peers now.
    fn sync(&self, request: SyncRequest) -> impl Future<Output = Answer<SyncResponse>> + Send;
    /// Runs health checks.
    fn doctor(&self, request: DoctorRequest) -> impl Future<Output = Answer<DoctorResponse>> + Send;
    /// Returns metrics in the Prometheus text format.
    fn metrics(&self) -> impl Future<Output = Answer<String>> + Send;
    /// Blocks or unblocks a peer. A blocked peer is neither dialled nor accepted.
    fn block(&self, peer: String, blocked: bool) -> impl Future<Output = Answer<BlockResponse>> + Send;
    /// Extracts lessons from stored runs, or returns the prompt for doing so.
    fn induce(&self, request: InduceRequest) -> impl Future<Output = Answer<InduceResponse>> + Send;
    /// Accepts the reply of the caller's own model to a prompt from [`induce`](Self::induce).
    fn induce_answer(&self, request: InduceAnswerRequest) -> impl Future<Output = Answer<InduceAnswerResponse>> + Send;
    /// Lists the induction job queue.
    fn jobs(&self) -> impl Future<Output = Answer<JobsResponse>> + Send;
    /// Requeues failed or held jobs.
    fn retry_jobs(&self, request: JobRequest) -> impl Future<Output = Answer<JobResponse>> + Send;
    /// Removes jobs from the queue.
    fn drop_jobs(&self, request: JobRequest) -> impl Future<Output = Answer<JobResponse>> + Send;
    /// Lists local and remote runs of a task.
    fn attempts(&self, request: AttemptsRequest) -> impl Future<Output = Answer<AttemptsResponse>> + Send;
    /// Builds a prompt that asks an agent to review its own run.
    fn refine(&self, request: RefineRequest) -> impl Future<Output = Answer<RefineResponse>> + Send;
    /// Imports files. Sends [`ImportEvent::File`] once each file is durable and [`ImportEvent::Progress`] in between;
    /// the caller adds the final event. Closing `events` cancels the import without leaving partial writes, and
    /// repeating the request resumes it.
    fn import(
        &self,
        request: ImportRequest,
        events: mpsc::Sender<ImportEvent>,
    ) -> impl Future<Output = Answer<ImportResponse>> + Send;
    /// Like [`Self::import`], with notes on input that was passed over. The default implementation has none.
    fn import_with_notes(
        &self,
        request: ImportRequest,
        events: mpsc::Sender<ImportEvent>,
    ) -> impl Future<Output = Answer<ImportReport>> + Send {
        let import = self.import(request, events);
        async { Ok(ImportReport { totals: import.await?, notes: ImportNotes::default() }) }
    }
    /// Imports files whose runs no peer may list or fetch. The default implementation refuses.
    fn import_private(&self, _request: PrivateImportRequest) -> impl Future<Output = Answer<ImportResponse>> + Send {
        async { Err(ApiError::refused("this node does not support private imports")) }
    }
}

/// `Lessons::teach`, as far as the trait's other methods allow.
async fn teach_superseding(memory: &impl MemoryApi, request: SupersedeRequest) -> Answer<SupersedeResponse> {
    if !request.when.is_empty() || request.project.is_some() || request.decision || request.same_as.is_some() {
        return Err(ApiError::refused("this memory supports neither trigger phrases nor projects"));
    }
    let SupersedeRequest { mut lesson, supersedes, episode: None, .. } = request else {
        return Err(ApiError::not_found("this memory keeps no episodes: give a title instead"));
    };
    let Some(prefix) = supersedes else { return memory.teach(lesson).await.map(SupersedeResponse::of) };
    let old = memory.show(ShowRequest { limit: 0, ..ShowRequest::new(prefix) }).await?;
    if lesson.bank.is_none() {
        if let Some(bank) = memory.bank_list().await?.banks.iter().find(|bank| bank.public && bank.id == old.bank) {
            return Err(supersede::implicit_public_bank(&bank.name));
        }
        lesson.bank = Some(old.bank);
    }
    let (id, taught) = (old.lesson.id, memory.teach(lesson).await?);
    let effect = match supersede::successor(&taught, &id) {
        Some(new) => retire(memory, &id, new).await.map_err(|error| supersede::not_retired(&id, new, &error))?,
        None => SupersedeEffect::Unchanged,
    };
    Ok(SupersedeResponse { superseded: Some(SupersededLesson::new(id, effect)), ..SupersedeResponse::of(taught) })
}

async fn retire(memory: &impl MemoryApi, id: &str, successor: &str) -> Answer<SupersedeEffect> {
    match memory.withdraw(supersede::withdrawal(id, successor)).await {
        Ok(response) if response.standing.state == LessonState::Withdrawn => Ok(SupersedeEffect::Withdrawn),
        Err(error) if error.code != ErrorCode::Refused => Err(error),
        _ => {
            memory.rate(RateRequest { id: id.into(), verdict: Verdict::Hurt, run: None }).await?;
            Ok(SupersedeEffect::RatedHurt)
        }
    }
}
