//! The grade service: takes a grade to its run, whichever route recorded the run and whichever node has it.
//!
//! `accepting` has the `candidates` for a name gathered, and chooses one. `local` finds and grades a run of this node.
//! For any other run, `sending` asks the bank's members, and `receiving` answers at the one that has it. If that member
//! may be out of reach, the grade waits in the `outbox`, from which `forwarding` delivers it. An OpenTelemetry exporter
//! waits for no answer, so all its `evaluations` are kept until their run is found.

mod accepting;
mod candidates;
mod envelope;
mod evaluations;
mod forwarding;
mod local;
mod namesakes;
mod outbox;
mod receiving;
mod refusal;
mod sending;
mod standby;
mod whole_run;

use std::sync::Arc;

use folklore_api::{ApiError, ApiResult, EndResponse, Grade, GradeRequest, Graded, InBank, NODE_REFUSED, NoLesson};
use folklore_banks::{GradeReceiver, RunQuery, View};
use folklore_event_handlers::Conversations;
use folklore_protocol::BankId;
use folklore_run_log::Verdicts;
use folklore_store::storage::runs::log::{Lease, RunError};
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

pub(crate) use self::outbox::Outbox;
pub(crate) use self::{
    evaluations::{EVALUATIONS_DIR, EvaluationQueue},
    outbox::OUTBOX_DIR,
};
use self::{receiving::Receiver, sending::Undelivered, whole_run::Settled};
use super::{Memory, run_names::Asker};

/// A grade on its way to its run.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Submission {
    grade: Grade,
    /// If the grade comes from evaluations, their verdicts. The run's earlier ones count too.
    #[serde(default, skip_serializing_if = "Verdicts::is_empty")]
    verdicts: Verdicts,
    /// Random. The run's site takes a grade only once, even if its confirmation was lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    id: Option<String>,
}

impl From<Grade> for Submission {
    fn from(grade: Grade) -> Self {
        Self { grade, verdicts: Verdicts::default(), id: None }
    }
}

#[derive(Clone)]
pub struct Grades {
    /// As the caller sees it.
    pub memory: Memory,
    pub conversations: Arc<Conversations>,
}

impl Grades {
    /// Succeeds once the node that has the run has stored the grade, or this node has stored it for a later delivery.
    pub async fn grade(mut self, request: GradeRequest) -> ApiResult<Graded> {
        let GradeRequest { run, bank, project, grade, .. } = request;
        let environment = self.memory.banks().view.environment;
        let grade = grade.checked()?;
        if bank.is_some() {
            self = self.blocking(move |this| Ok(this.within(this.memory.bank(bank.as_deref())?.id))).await?;
        }
        let lease = run.parse::<Lease>().ok();
        if let Some(lease) = lease.clone() {
            let grade = grade.clone();
            if let Some(ended) = self.blocking(move |this| this.end_leased(&lease, grade)).await? {
                return Ok(Graded { ended, site: None, waiting: false });
            }
        }
        let query = RunQuery::new(&run, project.as_deref(), environment);
        if lease.is_none() && !grade.is_plain_end() {
            let id = getrandom::u64().map_err(|error| ApiError::failed(error.to_string()))?;
            let submission = Submission { id: Some(format!("{id:016x}")), ..grade.into() };
            return self.accept(&run, query, submission).await;
        }
        self.deliver(query, grade.into()).await?.map_err(|undelivered| match lease {
            // An agent must not wait for other members when its own node has lost its run.
            Some(lease) => RunError::Unknown(lease.name).into(),
            None => undelivered.into_error(&run, environment),
        })
    }

    /// A run of this node comes before those of other members, unless one of them has continued it.
    async fn deliver(&self, query: RunQuery, submission: Submission) -> ApiResult<Result<Graded, Undelivered>> {
        let settled = self.settle(query, None).await?;
        self.deliver_settled(query, submission, settled).await
    }

    async fn deliver_settled(
        &self,
        query: RunQuery,
        submission: Submission,
        mut settled: Settled,
    ) -> ApiResult<Result<Graded, Undelivered>> {
        if let Some(holder) = self.find_later_part(query, &mut settled, submission.grade.teaches()).await? {
            return self.send(holder, &submission).await;
        }
        let warning = settled.warning;
        if let Some(found) = self.blocking(move |this| this.find(&query, Asker::Caller)).await? {
            let ended = self.blocking(move |this| this.apply(found, submission, warning)).await?;
            return Ok(Ok(Graded { ended, site: None, waiting: false }));
        }
        match self.deliver_elsewhere(query, &submission).await? {
            Err(Undelivered::Missing(_)) if settled.may_follow => Err(ApiError::unavailable(whole_run::STILL_QUEUED)),
            delivered => Ok(delivered),
        }
    }

    async fn deliver_elsewhere(
        &self,
        query: RunQuery,
        submission: &Submission,
    ) -> ApiResult<Result<Graded, Undelivered>> {
        let environment = self.memory.banks().view.environment;
        let mut found = self.find_holder(query).await?;
        if found.is_err() && !query.selects_recorded_runs(environment) {
            found = self.find_holder(query.for_recorded_runs(environment)).await?;
        }
        match found {
            Ok(holder) => self.send(holder, submission).await,
            Err(missing) => Ok(Err(Undelivered::Missing(missing))),
        }
    }

    /// Adds the warning about a graded run, and the one about a refused node. Blocks.
    fn add_warnings(&self, ended: &mut InBank<EndResponse>, about_run: Option<&str>) {
        let mut warnings = Vec::from_iter(about_run);
        let bank = ended.bank.as_ref().and_then(|label| label.bank.parse::<BankId>().ok());
        if bank.is_some_and(|bank| self.is_refused(&bank)) {
            warnings.push(NODE_REFUSED);
        }
        for warning in warnings {
            ended.response.no_lesson.push(NoLesson { run: ended.response.name.clone(), reason: warning.into() });
        }
    }

    /// Takes the grades of other members, and delivers those that wait here, until `stop`.
    pub async fn maintain(self, stop: CancellationToken) {
        let receiver: Arc<dyn GradeReceiver> = Arc::new(Receiver::new(self.clone()));
        self.memory.banks().engine.set_grade_receiver(&receiver);
        let tasks =
            futures::future::join3(self.forward_kept_grades(), self.deliver_evaluations(), self.watch_refusal());
        stop.run_until_cancelled(tasks).await;
        self.conversations.gateways.closed.cancel();
    }

    fn outbox(&self) -> &Outbox {
        &self.memory.services().grade_outbox
    }

    /// The service for the runs of one bank.
    fn within(&self, bank: BankId) -> Self {
        self.seen_through(View { bank: Some(bank), ..self.memory.banks().view })
    }

    fn seen_through(&self, view: View) -> Self {
        Self { memory: self.memory.restricted(view), conversations: self.conversations.clone() }
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> ApiResult<T> + Send + 'static,
    ) -> ApiResult<T> {
        let this = self.clone();
        self.memory.blocking(move |_| work(&this)).await
    }
}
