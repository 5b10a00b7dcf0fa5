//! The daemon's services as one caller may use them.

mod banks;
mod dashboard;

pub(super) mod data;

use std::{cmp::Reverse, sync::Arc};

use folklore_store::bank::ReadWatch;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{io::AsyncBufRead, sync::mpsc};

use super::{
    logins::Logins,
    policy::{Action, Grant},
    substitutions::Substitutions,
    tokens::Tokens,
};
use crate::{
    api::{self, Answer, ApiError, MemoryApi},
    hooks::{Event, Hooks, Reply},
    ingest::upload::{self, Upload, Uploads},
    memory::{ImportOptions, Memory, short_bank_id},
    recall::{ApproveRequest, HeldLesson, HeldLessons},
};

type Events = mpsc::Sender<api::ImportEvent>;

/// The services that a daemon offers beyond [`MemoryApi`].
#[derive(Clone)]
pub(super) struct Daemon {
    pub memory: Memory,
    pub hooks: Arc<Hooks>,
    pub tokens: Arc<Tokens>,
    pub logins: Arc<Logins>,
    pub uploads: Arc<Uploads>,
}

/// Checks each call against a token's grant. An operation that is not forwarded here cannot be reached.
#[derive(Clone)]
pub(crate) struct Authorized<M> {
    memory: M,
    grant: Arc<Grant>,
    /// Absent when a library user serves their own [`MemoryApi`].
    daemon: Option<Daemon>,
}

impl Authorized<Memory> {
    pub(super) fn new(grant: Arc<Grant>, daemon: Daemon) -> Self {
        Self { memory: daemon.memory.clone(), grant, daemon: Some(daemon) }
    }
}

impl<M: MemoryApi> Authorized<M> {
    /// Full access to a memory that is not part of a daemon.
    pub(crate) fn standalone(memory: M) -> Self {
        Self { memory, grant: Arc::new(Grant::local()), daemon: None }
    }

    pub(crate) fn require(&self, action: Action) -> Answer<()> {
        self.grant.require(action)
    }

    /// Whether the caller's rights come from the per-start token, and so hold only on the loopback listener.
    pub(crate) fn is_local(&self) -> bool {
        self.grant.is_local
    }

    pub(crate) async fn hook(&self, mut event: Event) -> Answer<Reply> {
        let view = self.grant.view();
        self.blocking(Action::RecordRuns, move |daemon| {
            // The hook service resolves names among all banks, so resolve them in the caller's view first.
            if view.bank.is_some() {
                event.confine_to(short_bank_id(&daemon.memory.bank(event.bank())?.id));
            } else if view.short_ids {
                daemon.memory.bank(event.bank())?;
            }
            daemon.hooks.handle(event)
        })
        .await
    }

    pub(crate) async fn lesson_request(&self, request: api::LessonRequest) -> Answer<api::LessonRequestResponse> {
        self.blocking(Action::RecordRuns, move |daemon| daemon.memory.lesson_request(&request)).await
    }

    pub(crate) async fn held_lessons(&self) -> Answer<HeldLessons> {
        self.read(Action::InspectNode, self.blocking(Action::InspectNode, |daemon| daemon.hooks.approvals().list()))
            .await
    }

    pub(crate) async fn approve(&self, request: ApproveRequest) -> Answer<HeldLesson> {
        self.blocking(Action::Approve, move |daemon| daemon.hooks.approvals().set(&request)).await
    }

    pub(crate) async fn token_create(&self, request: api::TokenCreateRequest) -> Answer<api::CreatedToken> {
        self.blocking(Action::ManageNode, move |daemon| {
            let bank = request.bank.map(|name| daemon.memory.bank(Some(&name))).transpose()?;
            let (bank, bank_id) = bank.map(|bank| (bank.name, bank.id)).unzip();
            let created = api::TimeMs(daemon.memory.ingest().now_ms());
            daemon.tokens.create(api::TokenInfo { name: request.name, scope: request.scope, bank, created }, bank_id)
        })
        .await
    }

    pub(crate) async fn token_list(&self) -> Answer<api::TokenList> {
        self.blocking(Action::ManageNode, |daemon| Ok(api::TokenList { tokens: daemon.tokens.list() })).await
    }

    pub(crate) async fn token_revoke(&self, request: api::TokenRevokeRequest) -> Answer<api::TokenInfo> {
        self.blocking(Action::ManageNode, move |daemon| daemon.tokens.revoke(&request.name)).await
    }

    /// Stages an upload, unless its bank is out of the caller's reach.
    pub(crate) async fn receive_upload(&self, mut body: impl AsyncBufRead + Unpin) -> Answer<Upload> {
        let manifest = upload::read_manifest(&mut body).await?;
        let bank = manifest.bank.clone();
        self.blocking(Action::WriteLessons, move |daemon| daemon.memory.bank(bank.as_deref()).map(drop)).await?;
        self.daemon()?.uploads.stage(manifest, body).await
    }

    /// Imports staged files, and reports them under the caller's names.
    pub(crate) async fn import_upload(&self, upload: Upload, events: Events) -> Answer<api::ImportReport> {
        self.require(Action::WriteLessons)?;
        let mut substitutions = self.substitutions();
        upload.directories().iter().for_each(|dir| substitutions.add(&format!("{}/", dir.display()), ""));
        let (substitutions, (sender, mut received)) = (&substitutions, mpsc::channel(1));
        // Ending this loop drops the receiver, which cancels the import.
        let forward = async move {
            while let Some(event) = received.recv().await {
                self.require(Action::WriteLessons)?;
                if events.send(substitutions.apply(Ok(event))?).await.is_err() {
                    break;
                }
            }
            Answer::Ok(())
        };
        let (imported, forwarded) = tokio::join!(self.import_shard(upload.request(), sender), forward);
        upload.remove().await;
        substitutions.apply(forwarded.and(imported))
    }

    /// Imports files that the daemon can read.
    pub(crate) async fn import_paths(
        &self,
        request: api::ShardedImportRequest,
        events: Events,
    ) -> Answer<api::ImportReport> {
        self.call(Action::ReadServerPath, self.import_shard(request, events)).await
    }

    async fn import_shard(&self, request: api::ShardedImportRequest, events: Events) -> Answer<api::ImportReport> {
        let api::ShardedImportRequest { request, shard } = request;
        if shard.is_none() {
            return self.memory.import_with_notes(request, events).await;
        }
        self.daemon()?.memory.import_with(request, ImportOptions { shard, ..Default::default() }, events).await
    }

    /// A recall that names no scope.
    pub(crate) async fn recall_unscoped(&self, request: api::RecallRequest) -> Answer<api::DetailedRecall> {
        match &self.daemon {
            Some(daemon) => self.read(self.recall_action(&request)?, daemon.memory.recall_with_holders(request)).await,
            None => self.recall_detailed(request).await,
        }
    }

    fn recall_action(&self, request: &api::RecallRequest) -> Answer<Action> {
        if request.explain {
            self.require(Action::Explain)?;
        }
        Ok(query_action(request.run.as_deref()))
    }

    /// Runs `work` only if the caller may perform `action`.
    async fn call<T: Serialize + DeserializeOwned>(
        &self,
        action: Action,
        work: impl Future<Output = Answer<T>>,
    ) -> Answer<T> {
        if action.only_reads() { self.read(action, work).await } else { self.run(action, work).await }
    }

    /// Like [`Self::call`], but fails if the database failed meanwhile, because queries skip what they cannot read.
    async fn read<T: Serialize + DeserializeOwned>(
        &self,
        action: Action,
        work: impl Future<Output = Answer<T>>,
    ) -> Answer<T> {
        let reads = self.daemon.as_ref().map(|daemon| daemon.memory.ingest().store().watch_reads());
        let complete = async move {
            let answer = work.await;
            reads.as_ref().map_or(Ok(()), ReadWatch::check)?;
            answer
        };
        self.run(action, complete).await
    }

    /// Like [`Self::call`], for work that must succeed while the database fails or that reports its own failures.
    async fn run<T: Serialize + DeserializeOwned>(
        &self,
        action: Action,
        work: impl Future<Output = Answer<T>>,
    ) -> Answer<T> {
        self.require(action)?;
        let answer = work.await;
        self.substitutions().apply(answer)
    }

    async fn blocking<T: Serialize + DeserializeOwned + Send + 'static>(
        &self,
        action: Action,
        work: impl FnOnce(&Daemon) -> Answer<T> + Send + 'static,
    ) -> Answer<T> {
        let daemon = self.daemon()?.clone();
        let task = async move {
            let result = tokio::task::spawn_blocking(move || work(&daemon)).await;
            result.map_err(|_| ApiError::failed("internal error; see the daemon's log"))?
        };
        self.call(action, task).await
    }

    fn daemon(&self) -> Answer<&Daemon> {
        self.daemon.as_ref().ok_or_else(|| ApiError::not_found("this server does not offer that operation"))
    }

    /// Shortens bank ids: with a full id, the caller could join the bank as a peer and outlive revocation.
    fn substitutions(&self) -> Substitutions {
        let mut substitutions = Substitutions::default();
        if let Some(daemon) = self.daemon.as_ref().filter(|_| self.grant.view().short_ids) {
            for bank in daemon.memory.ingest().store().banks() {
                substitutions.add(&bank.id.to_string(), &short_bank_id(&bank.id));
            }
        }
        substitutions
    }
}

/// A query that names a run records its results in that run.
fn query_action(run: Option<&str>) -> Action {
    if run.is_some() { Action::RecordRuns } else { Action::ReadBank }
}

impl<M: MemoryApi> MemoryApi for Authorized<M> {
    async fn recall(&self, request: api::RecallRequest) -> Answer<api::RecallResponse> {
        self.recall_detailed(request).await.map(Into::into)
    }

    async fn recall_detailed(&self, request: api::RecallRequest) -> Answer<api::DetailedRecall> {
        self.read(self.recall_action(&request)?, self.memory.recall_detailed(request)).await
    }

    async fn context(&self, request: api::ContextRequest) -> Answer<api::ContextResponse> {
        self.read(query_action(request.run.as_deref()), self.memory.context(request)).await
    }

    async fn induce(&self, request: api::InduceRequest) -> Answer<api::InduceResponse> {
        // Exhaustive, so that a new option must be classified here.
        let api::ModelRequest { model, base_url, judge: _, procedures: _, prompt_bytes: _ } = &request.model;
        let action = if model.is_some() || base_url.is_some() { Action::ChooseModel } else { Action::WriteLessons };
        self.call(action, self.memory.induce(request)).await
    }

    /// Includes the conversations that hooks record.
    async fn runs(&self, request: api::RunsRequest) -> Answer<api::RunsResponse> {
        let (all, bank) = (request.all, self.grant.view().bank);
        let mut runs = self.call(Action::ReadBank, self.memory.runs(request)).await?.runs;
        if self.daemon.is_some() {
            runs.extend(self.blocking(Action::ReadBank, move |daemon| daemon.hooks.runs(all, bank)).await?);
            runs.sort_by_key(|run| (run.outcome.is_some(), run.copy_of.is_some(), Reverse(run.touched.0)));
        }
        Ok(api::RunsResponse { runs })
    }

    async fn status(&self) -> Answer<api::Status> {
        self.run(Action::ReadBank, self.memory.status()).await
    }

    async fn show(&self, request: api::ShowRequest) -> Answer<api::ShowResponse> {
        self.call(Action::ReadBank, self.memory.show(request)).await
    }

    async fn list(&self, request: api::ListRequest) -> Answer<api::ListResponse> {
        self.call(Action::ReadBank, self.memory.list(request)).await
    }

    async fn bank_list(&self) -> Answer<api::BankListResponse> {
        self.run(Action::ReadBank, self.memory.bank_list()).await
    }

    async fn jobs(&self) -> Answer<api::JobsResponse> {
        self.call(Action::ReadBank, self.memory.jobs()).await
    }

    async fn attempts(&self, request: api::AttemptsRequest) -> Answer<api::AttemptsResponse> {
        self.call(Action::ReadBank, self.memory.attempts(request)).await
    }

    async fn teach(&self, request: api::TeachRequest) -> Answer<api::TeachResponse> {
        self.call(Action::WriteLessons, self.memory.teach(request)).await
    }

    async fn teach_superseding(&self, request: api::SupersedeRequest) -> Answer<api::SupersedeResponse> {
        self.call(Action::WriteLessons, self.memory.teach_superseding(request)).await
    }

    async fn rate(&self, request: api::RateRequest) -> Answer<api::StandingResponse> {
        self.call(Action::WriteLessons, self.memory.rate(request)).await
    }

    async fn withdraw(&self, request: api::WithdrawRequest) -> Answer<api::StandingResponse> {
        self.call(Action::WriteLessons, self.memory.withdraw(request)).await
    }

    async fn induce_answer(&self, request: api::InduceAnswerRequest) -> Answer<api::InduceAnswerResponse> {
        self.call(Action::WriteLessons, self.memory.induce_answer(request)).await
    }

    async fn begin(&self, request: api::BeginRequest) -> Answer<api::BeginResponse> {
        self.call(Action::RecordRuns, self.memory.begin(request)).await
    }

    async fn begin_idempotent(&self, request: api::BeginRequest, key: String) -> Answer<api::BeginResponse> {
        self.call(Action::RecordRuns, self.memory.begin_idempotent(request, key)).await
    }

    async fn step(&self, request: api::StepRequest) -> Answer<api::StepResponse> {
        self.call(Action::RecordRuns, self.memory.step(request)).await
    }

    async fn end(&self, request: api::EndRequest) -> Answer<api::EndResponse> {
        self.call(Action::RecordRuns, self.memory.end(request)).await
    }

    async fn resume(&self, request: api::ResumeRequest) -> Answer<api::ResumeResponse> {
        self.call(Action::RecordRuns, self.memory.resume(request)).await
    }

    async fn refine(&self, request: api::RefineRequest) -> Answer<api::RefineResponse> {
        self.read(Action::RecordRuns, self.memory.refine(request)).await
    }

    async fn drop_run(&self, request: api::DropRunRequest) -> Answer<api::DropRunResponse> {
        self.call(Action::RecordRuns, self.memory.drop_run(request)).await
    }

    async fn bank_invite(&self, bank: Option<String>) -> Answer<api::BankInviteResponse> {
        self.call(Action::Invite, self.memory.bank_invite(bank)).await
    }

    async fn peers(&self) -> Answer<api::PeersResponse> {
        self.call(Action::InspectNode, self.memory.peers()).await
    }

    async fn metrics(&self) -> Answer<String> {
        self.call(Action::InspectNode, self.memory.metrics()).await
    }

    async fn sync(&self, request: api::SyncRequest) -> Answer<api::SyncResponse> {
        self.call(Action::Sync, self.memory.sync(request)).await
    }

    async fn forget(&self, request: api::ForgetRequest) -> Answer<api::ForgetResponse> {
        self.call(Action::ManageNode, self.memory.forget(request)).await
    }

    async fn bank_create(&self, name: String, public: bool) -> Answer<api::BankInfo> {
        self.call(Action::ManageNode, self.memory.bank_create(name, public)).await
    }

    async fn doctor(&self, request: api::DoctorRequest) -> Answer<api::DoctorResponse> {
        let mut report = self.call(Action::ManageNode, self.memory.doctor(request)).await?;
        let problems = self.daemon.as_ref().map(|daemon| daemon.tokens.problems()).unwrap_or_default();
        report.ok &= problems.is_empty();
        report.checks.extend(problems);
        Ok(report)
    }

    async fn block(&self, peer: String, blocked: bool) -> Answer<api::BlockResponse> {
        self.call(Action::ManageNode, self.memory.block(peer, blocked)).await
    }

    async fn retry_jobs(&self, request: api::JobRequest) -> Answer<api::JobResponse> {
        self.call(Action::ManageJobs, self.memory.retry_jobs(request)).await
    }

    async fn drop_jobs(&self, request: api::JobRequest) -> Answer<api::JobResponse> {
        self.call(Action::ManageJobs, self.memory.drop_jobs(request)).await
    }

    async fn bank_join(&self, ticket: String) -> Answer<api::BankJoinResponse> {
        self.call(Action::JoinBank, self.memory.bank_join(ticket)).await
    }

    async fn import(&self, request: api::ImportRequest, events: Events) -> Answer<api::ImportResponse> {
        self.call(Action::ReadServerPath, self.memory.import(request, events)).await
    }

    async fn import_with_notes(&self, request: api::ImportRequest, events: Events) -> Answer<api::ImportReport> {
        self.call(Action::ReadServerPath, self.memory.import_with_notes(request, events)).await
    }

    async fn import_private(&self, request: api::PrivateImportRequest) -> Answer<api::ImportResponse> {
        self.call(Action::ReadServerPath, self.memory.import_private(request)).await
    }
}
