//! The released [`MemoryApi`] on top of the services. Frozen: nothing in the daemon calls it.

#![allow(deprecated, reason = "this module implements the deprecated API")]

use tokio::sync::mpsc::Sender;

use super::{ImportOptions, Memory};
use crate::api::*;

/// Defines each method as a blocking call of the services.
macro_rules! blocking {
    ($($method:ident($($argument:ident: $type:ty),*) -> $response:ty = $call:expr;)*) => {$(
        async fn $method(&self, $($argument: $type),*) -> Answer<$response> {
            self.blocking($call).await
        }
    )*};
}

impl MemoryApi for Memory {
    blocking! {
        status() -> Status = |s| s.admin.status();
        doctor(q: DoctorRequest) -> DoctorResponse = move |s| s.admin.doctor(q, Vec::new());
        metrics() -> String = |s| s.admin.metrics();
        teach(q: TeachRequest) -> TeachResponse = move |s| s.lessons.commit(&s.banks.resolve(q.bank.as_deref())?, q);
        teach_superseding(q: SupersedeRequest) -> SupersedeResponse = move |s| s.lessons.teach(None, q);
        show(q: ShowRequest) -> ShowResponse = move |s| s.lessons.read(&q, None);
        list(q: ListRequest) -> ListResponse = move |s| s.lessons.list(q);
        rate(q: RateRequest) -> StandingResponse = move |s| Ok(s.lessons.rate(q.into())?.response);
        withdraw(q: WithdrawRequest) -> StandingResponse = move |s| Ok(s.lessons.withdraw(q.into())?.response);
        forget(q: ForgetRequest) -> ForgetResponse = move |s| Ok(s.lessons.forget(&DetailedForgetRequest { id: q.id, everywhere: false })?.forgotten);
        context(q: ContextRequest) -> ContextResponse = move |s| s.contexts.select(&q);
        begin(q: BeginRequest) -> BeginResponse = move |s| s.runs.begin(q, None);
        begin_idempotent(q: BeginRequest, key: String) -> BeginResponse = move |s| s.runs.begin(q, Some(&key));
        step(q: StepRequest) -> StepResponse = move |s| s.runs.step(q);
        end(q: EndRequest) -> EndResponse = move |s| Ok(s.runs.end(q)?.response);
        resume(q: ResumeRequest) -> ResumeResponse = move |s| s.runs.resume(&q);
        runs(q: RunsRequest) -> RunsResponse = move |s| Ok(s.runs.list(&q));
        drop_run(q: DropRunRequest) -> DropRunResponse = move |s| s.runs.drop_copy(&q.run);
        bank_list() -> BankListResponse = |s| Ok(s.banks.list()?.list);
        bank_create(name: String, public: bool) -> BankInfo =
            move |s| s.banks.create(&BankCreateRequest { name, public });
        peers() -> PeersResponse = |s| s.peers.list();
        block(peer: String, blocked: bool) -> BlockResponse = move |s| s.peers.block(&BlockRequest { peer, blocked });
        jobs() -> JobsResponse = |s| Ok(s.jobs.list());
        retry_jobs(q: JobRequest) -> JobResponse = move |s| s.jobs.retry(&q);
        drop_jobs(q: JobRequest) -> JobResponse = move |s| s.jobs.remove(&q);
        import_private(q: PrivateImportRequest) -> ImportResponse = move |s| Ok(s.importer.import_private(&q)?.totals);
    }

    async fn bank_invite(&self, bank: Option<String>) -> Answer<BankInviteResponse> {
        self.blocking(move |s| Ok(s.invitations.invite(&InviteRequest { bank, ..Default::default() })?.ticket)).await
    }

    async fn bank_join(&self, ticket: String) -> Answer<BankJoinResponse> {
        let request = JoinRequest { ticket, keep_mode: true, ..Default::default() };
        self.blocking(move |s| Ok(s.joining.join(&request)?.joined)).await
    }

    async fn recall(&self, request: RecallRequest) -> Answer<RecallResponse> {
        self.recall_detailed(request).await.map(Into::into)
    }

    async fn recall_detailed(&self, request: RecallRequest) -> Answer<DetailedRecall> {
        self.0.recall.answer(request.with_explicit_scope()).await
    }

    async fn sync(&self, request: SyncRequest) -> Answer<SyncResponse> {
        self.0.peers.sync(request).await
    }

    async fn induce(&self, request: InduceRequest) -> Answer<InduceResponse> {
        self.0.inducer.induce(request).await
    }

    async fn induce_answer(&self, request: InduceAnswerRequest) -> Answer<InduceAnswerResponse> {
        self.0.inducer.induce_answer(request).await
    }

    async fn attempts(&self, request: AttemptsRequest) -> Answer<AttemptsResponse> {
        self.0.attempts.list(request).await
    }

    async fn refine(&self, request: RefineRequest) -> Answer<RefineResponse> {
        self.0.attempts.refine(request).await
    }

    async fn import(&self, request: ImportRequest, events: Sender<ImportEvent>) -> Answer<ImportResponse> {
        Ok(self.import_with_notes(request, events).await?.totals)
    }

    async fn import_with_notes(&self, request: ImportRequest, events: Sender<ImportEvent>) -> Answer<ImportReport> {
        self.blocking(move |s| s.importer.import(&request, &ImportOptions::default(), Some(&events))).await
    }
}
