//! Decides what becomes of a grade for a name while its sender waits: it is delivered, kept for later, or refused.

use folklore_api::{ApiError, ApiResult, EndResponse, ErrorCode, GRADE_WAITS, Graded, InBank, NoLesson, TimeMs};
use folklore_banks::RunQuery;
use folklore_formats::brief;
use folklore_pacing::timing;
use folklore_privacy::redacted;
use folklore_protocol::Outcome;

use super::{
    Grades, Submission,
    candidates::{Candidate, Candidates, Inquiry},
    forwarding::{KEEP_WAITING_DAYS, MIN_RETRY_DELAY},
    outbox::{Address, KeptGrade},
    sending::Undelivered,
    whole_run::SHORT_SEARCH,
};

const BEHIND_EARLIER: &str = "an earlier grade for this name must be delivered first";

impl Grades {
    pub(super) async fn accept(&self, run: &str, query: RunQuery, submission: Submission) -> ApiResult<Graded> {
        let received_ms = TimeMs::now().0;
        let view = self.memory.banks().view;
        let address = Address::new(query, &view);
        // Until the gateways have sent the latest run, an earlier one would seem to be the only one.
        let settled = self.settle(query, None).await?;
        let candidates = self.candidates_now(query, submission.grade.teaches()).await?;
        if candidates.is_unclear_for(&submission.grade) {
            return Err(ApiError::new(ErrorCode::Conflict, candidates.refusal()));
        }
        let is_behind = self.must_queue(&address, u64::MAX, candidates.first());
        let detail = if is_behind {
            BEHIND_EARLIER.to_owned()
        } else {
            let delivered = match candidates.first() {
                Some(first) if candidates.are_several() => self.try_run(first, &candidates, submission.clone()).await?,
                _ => self.deliver_settled(query, submission.clone(), settled).await?,
            };
            match delivered {
                Ok(graded) => return Ok(graded),
                Err(Undelivered::Unconfirmed(error)) => error.message,
                Err(Undelivered::Missing(missing)) if !missing.have_all_answered() => {
                    format!("its run may be at a member that is down or cut off ({})", missing.silent_names())
                }
                Err(missing) => return Err(missing.into_error(run, view.environment)),
            }
        };

        let reply = waiting_reply(run, submission.grade.outcome, &detail);
        let run = run.to_owned();
        self.blocking(move |this| {
            this.check_may_send()?;
            let grade = KeptGrade::new(&run, address, received_ms, submission, detail);
            this.outbox().add(&grade, timing::interval(MIN_RETRY_DELAY))?;
            if is_behind {
                this.outbox().hasten(Some(&grade.address));
            }
            Ok(())
        })
        .await?;
        Ok(reply)
    }

    /// The candidates for a grade that has just come. Every member works for each question, so none is asked about a
    /// pass of a run that has just finished here.
    pub(super) async fn candidates_now(&self, query: RunQuery, teaches: bool) -> ApiResult<Candidates> {
        let inquiry = Inquiry { waited_ms: 0, is_thorough: teaches, timeout: timing::wait(SHORT_SEARCH) };
        self.candidates(query, inquiry).await
    }

    /// Whether a grade with this number in the outbox would overtake an earlier one for the same `run`.
    pub(super) fn must_queue(&self, address: &Address, number: u64, run: Option<&Candidate>) -> bool {
        let Some(ahead_ms) = self.outbox().latest_ahead_ms(address, number) else { return false };
        // The earlier grade has not found a run of this node, and cannot be for one that began after it.
        run.is_none_or(|run| run.site.is_some() && run.began_ms <= ahead_ms)
    }

    /// Like [`Self::try_run`], for a caller to whom every failure is alike.
    pub(super) async fn deliver_to(
        &self,
        run: &Candidate,
        among: &Candidates,
        submission: Submission,
    ) -> ApiResult<Graded> {
        let environment = self.memory.banks().view.environment;
        self.try_run(run, among, submission).await?.map_err(|undelivered| undelivered.into_error(&run.id, environment))
    }

    /// Grades a run by its id, and warns if other runs have its name.
    async fn try_run(
        &self,
        run: &Candidate,
        among: &Candidates,
        submission: Submission,
    ) -> ApiResult<Result<Graded, Undelivered>> {
        let query = RunQuery::new(&run.id, None, self.memory.banks().view.environment);
        // An id that a member has given must not lead to a run of this node which that member may not grade.
        let mut delivered = match run.site {
            Some(_) => self.deliver_elsewhere(query, &submission).await?,
            None => self.deliver(query, submission).await?,
        };
        if let Ok(graded) = &mut delivered
            && among.are_several()
        {
            let response = &mut graded.ended.response;
            response.no_lesson.push(NoLesson { run: response.name.clone(), reason: among.warning(&run.id) });
        }
        Ok(delivered)
    }

    /// The run's site would refuse the grade, so its sender is told now. Blocks.
    fn check_may_send(&self) -> ApiResult<()> {
        if self.searched_banks().iter().any(|bank| self.may_grade(&bank.id, &self.memory.banks().me)) {
            return Ok(());
        }
        Err(ApiError::refused("only a member that may write to the run's bank can grade it"))
    }
}

fn waiting_reply(run: &str, outcome: Outcome, detail: &str) -> Graded {
    let name = brief(&redacted(run));
    let reason = format!(
        "{GRADE_WAITS}: {detail}. Do not send it again. It expires if its run is not found in {KEEP_WAITING_DAYS} days"
    );
    let response = EndResponse {
        no_lesson: vec![NoLesson { run: name.clone(), reason }],
        name,
        outcome,
        digest: String::new(),
        steps: 0,
        state: String::new(),
        known: false,
        lessons: Vec::new(),
        replaced: Vec::new(),
        queued: 0,
        redacted: Vec::new(),
    };
    Graded { ended: InBank { response, bank: None }, site: None, waiting: true }
}
