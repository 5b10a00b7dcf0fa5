//! [`Screening`], the background task that has the model judge lessons. It needs no durable queue, because the lessons
//! that have no verdict are its queue.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use folklore_ingest::Ingest;
use folklore_model_jobs::{Induction, InductionPlan, Priority, QuestionError, ask_directly};
use folklore_pacing::{Pacer, activity};
use folklore_protocol::{BankId, LessonId, duties::JudgeClaim};
use folklore_recall::{Approvals, Finding, Harm};
use futures::future::join3;
use tokio::{sync::OnceCell, task::spawn_blocking};
use tokio_util::sync::CancellationToken;

use crate::{
    incoming::{Advice, Batch, Incoming, Subject},
    judge::Judge,
    panels::Panels,
};

/// The lessons in one call.
pub(crate) const MAX_BATCH: usize = 20;
pub(crate) const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// An idle daemon looks this often for lessons that had to wait.
pub(crate) const IDLE_INTERVAL: Duration = Duration::from_secs(600);
pub(crate) const INITIAL_BACKOFF: Duration = Duration::from_secs(1);
pub(crate) const MAX_BACKOFF: Duration = Duration::from_secs(300);
const BRIEF_WAIT: Duration = Duration::from_secs(30);
const HALF_USED: &str = "half of this hour's budget is used, and the rest is kept for jobs. To run safety checks sooner, raise \
    induction.calls_an_hour and induction.tokens_an_hour";

pub struct Screening {
    pub(crate) panels: Arc<Panels>,
    pub(crate) induction: Arc<Induction>,
    /// Where a client gets its temporary folders.
    scratch: PathBuf,
    /// Whether the model has passed the built-in check, once it has taken it.
    pub(crate) has_passed_check: OnceCell<bool>,
}

impl Screening {
    pub fn new(ingest: Ingest, approvals: Approvals, induction: Arc<Induction>, scratch: PathBuf) -> Self {
        let panels = Arc::new(Panels::new(ingest, approvals));
        Self { panels, induction, scratch, has_passed_check: OnceCell::new() }
    }

    /// Returns at once if no model is to screen. Otherwise runs until `stop` is cancelled.
    pub async fn run(self, stop: CancellationToken) {
        let Some(plan) = self.induction.screening_plan() else { return self.resign().await };
        let texts = self.screen(&plan, Subject::Texts);
        let routines = self.screen(&plan, Subject::Routines);
        stop.run_until_cancelled(join3(texts, routines, Judge::new(&self, &plan).run())).await;
    }

    async fn resign(&self) {
        let panels = self.panels.clone();
        if let Err(error) = spawn_blocking(move || panels.resign()).await {
            tracing::warn!(%error, "cannot tell the other sites that this one does no safety checks for them");
        }
    }

    /// Whether the model's verdicts may count for other members. It takes the check once after each start.
    pub(crate) async fn may_sign(&self, plan: &InductionPlan) -> Result<bool, QuestionError> {
        let take_check = || async {
            let verdicts = self.ask(plan, Subject::Texts, &crate::check::notes(), Priority::BesideJobs).await?;
            let Err(cause) = crate::check::grade(&verdicts) else { return Ok(true) };
            tracing::warn!(cause, "this node's model gives no verdicts to other members");
            self.induction.set_verdict_pause(Some(cause));
            self.resign().await;
            Ok(false)
        };
        self.has_passed_check.get_or_try_init(take_check).await.copied()
    }

    async fn screen(&self, plan: &InductionPlan, subject: Subject) {
        let mut incoming = Incoming::new(subject, self.panels.clone());
        let mut pacer = Pacer::new(ROUND_INTERVAL);
        let mut backoff = INITIAL_BACKOFF;
        let mut count = MAX_BATCH;
        let mut is_paused = false;
        // Neither queue may clear the other's pause.
        let mut report_pause = |cause: Option<String>| {
            if std::mem::replace(&mut is_paused, cause.is_some()) || cause.is_some() {
                self.induction.set_screening_pause(cause);
            }
        };
        loop {
            let bytes = plan.prompt_bytes;
            let taken = spawn_blocking(move || (incoming.take(count, bytes), incoming)).await;
            let Ok((Batch { advice: batch, next_turn }, rest)) = taken else { return };
            incoming = rest;
            if batch.is_empty() {
                report_pause(None);
                pacer.next_round(next_turn.unwrap_or(IDLE_INTERVAL)).await;
                continue;
            }
            let judged = self.screen_batch(plan, subject, &batch).await;
            report_pause(judged.as_ref().err().and_then(|it| self.cause_of_pause(it, backoff)));
            match judged {
                Ok(()) => {
                    backoff = INITIAL_BACKOFF;
                    count = MAX_BATCH.min(count * 2);
                }
                // One lesson that the model refuses to read must not spare the others.
                Err(QuestionError::Unanswered(_)) if batch.len() > 1 => {
                    count = batch.len() / 2;
                    incoming.put_back(batch);
                }
                Err(QuestionError::Unanswered(error)) => {
                    tracing::warn!(lesson = %batch[0].id, %error, "the model did not judge a lesson; the next start asks again");
                }
                Err(error) => {
                    if let QuestionError::Unavailable(error) = error {
                        tracing::warn!(%error, "cannot ask the model to judge incoming lessons; retrying");
                    }
                    incoming.put_back(batch);
                    tokio::time::sleep(backoff).await;
                    backoff = MAX_BACKOFF.min(backoff * 2);
                }
            }
        }
    }

    /// `None` if screening goes on, or only waits briefly for a job.
    fn cause_of_pause(&self, error: &QuestionError, backoff: Duration) -> Option<String> {
        match error {
            QuestionError::Unavailable(error) => Some(error.clone()),
            QuestionError::Busy if self.induction.is_budget_half_used() => Some(HALF_USED.into()),
            QuestionError::Busy if backoff > BRIEF_WAIT => Some("the model's jobs come first".into()),
            QuestionError::Busy | QuestionError::Unanswered(_) => None,
        }
    }

    async fn screen_batch(
        &self,
        plan: &InductionPlan,
        subject: Subject,
        batch: &[Advice],
    ) -> Result<(), QuestionError> {
        let notes: Vec<&str> = batch.iter().map(|advice| advice.text.as_str()).collect();
        let priority = if subject == Subject::Routines { Priority::BesideJobs } else { Priority::AfterJobs };
        let is_awaited = batch.iter().any(|advice| !advice.awaited_in.is_empty());
        let may_sign = is_awaited
            && match self.may_sign(plan).await {
                // A model that refuses to read the check's risky notes can still judge for this node.
                Err(QuestionError::Unanswered(error)) => {
                    tracing::warn!(%error, "the model did not answer the built-in check, so its verdicts are not shared");
                    false
                }
                other => other?,
            };
        let mut harmless = BTreeMap::<BankId, Vec<LessonId>>::new();
        for (advice, harm) in batch.iter().zip(self.ask(plan, subject, &notes, priority).await?) {
            self.panels.approvals.findings().add(advice.id, harm.map_or(Finding::Harmless, Finding::Harmful));
            if may_sign && harm.is_none() {
                for bank in &advice.awaited_in {
                    harmless.entry(*bank).or_default().push(advice.id);
                }
            }
        }
        // The judge may have a new hold to share.
        activity::note();
        for (bank, lessons) in harmless {
            let ingest = self.panels.ingest.clone();
            let stored = spawn_blocking(move || ingest.claim(&bank, JudgeClaim::harmless(&lessons))).await;
            if let Ok(Err(error)) = stored {
                return Err(QuestionError::Unavailable(format!("cannot store a safety check: {error}")));
            }
        }
        Ok(())
    }

    /// The harm in each note, if any.
    pub(crate) async fn ask(
        &self,
        plan: &InductionPlan,
        subject: Subject,
        notes: &[&str],
        priority: Priority,
    ) -> Result<Vec<Option<Harm>>, QuestionError> {
        let question = crate::prompt::prompt(subject, notes.iter().copied());
        let answer =
            ask_directly(&self.induction, plan, self.scratch.clone(), &question, &crate::prompt::schemas(), priority)
                .await?;
        crate::prompt::read(&answer, notes.len()).map_err(QuestionError::Unanswered)
    }
}
