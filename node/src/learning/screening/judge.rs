//! Signs this node's verdicts on held lessons, for the banks in which verdicts count.
//!
//! Each lesson gets a call of its own, so that no other text can sway its verdict. Agents lack the lesson meanwhile, so
//! the call does not yield to jobs.

use std::{
    collections::HashSet,
    time::{Duration, Instant},
};

use folklore_protocol::{BankId, LessonId};
use tokio::task::spawn_blocking;

use super::{IDLE_INTERVAL, INITIAL_BACKOFF, MAX_BACKOFF, ROUND_INTERVAL, Screening, check, incoming::Subject};
use crate::{
    activity::Pacer,
    learning::worker::{Plan, Priority, QuestionError},
    recall::{Approvals, Danger, Harm, decisions::Decision, shown_text},
};

/// How long a round looks for holds among the lessons that the rules have not read yet.
const SCAN_TIME: Duration = Duration::from_millis(100);
/// The wait before skipped lessons are tried again. It doubles while the model leaves some unanswered.
const FIRST_RETRY: Duration = Duration::from_secs(30);

/// A held lesson that needs this node's verdict.
struct Case {
    bank: BankId,
    lesson: LessonId,
    text: String,
    /// What the model found when it screened the lesson, if that caused the hold.
    known_harm: Option<Harm>,
}

pub(super) struct Judge<'s> {
    screening: &'s Screening,
    plan: &'s Plan,
    has_passed_check: bool,
    /// Lessons that no verdict could clear, or on which the model gave none.
    skipped: HashSet<LessonId>,
    /// The latest reason why a skipped lesson has no verdict.
    unanswered: Option<String>,
}

enum Pause {
    Retry(String),
    UntilRestart(String),
}

impl<'s> Judge<'s> {
    pub fn new(screening: &'s Screening, plan: &'s Plan) -> Self {
        Self { screening, plan, has_passed_check: false, skipped: HashSet::new(), unanswered: None }
    }

    /// Returns only if the model fails its check.
    pub async fn run(mut self) {
        let induction = &self.screening.induction;
        let mut pacer = Pacer::new(ROUND_INTERVAL);
        let mut backoff = INITIAL_BACKOFF;
        let mut retried = Instant::now();
        let mut retry_after = FIRST_RETRY;
        loop {
            if retried.elapsed() >= retry_after {
                self.skipped.clear();
                retried = Instant::now();
                retry_after = if self.unanswered.take().is_some() { retry_after * 2 } else { FIRST_RETRY };
            }
            match self.round().await {
                Ok(is_complete) => {
                    induction.set_verdict_pause(self.unanswered.clone());
                    backoff = INITIAL_BACKOFF;
                    pacer.next_round(if is_complete { IDLE_INTERVAL } else { ROUND_INTERVAL }).await;
                }
                Err(Pause::Retry(cause)) => {
                    induction.set_verdict_pause(Some(cause));
                    tokio::time::sleep(backoff).await;
                    backoff = MAX_BACKOFF.min(backoff * 2);
                }
                Err(Pause::UntilRestart(cause)) => {
                    tracing::warn!(cause, "this node's model gives no verdicts on held lessons");
                    return induction.set_verdict_pause(Some(cause));
                }
            }
        }
    }

    /// Returns whether nothing is left for a later round.
    async fn round(&mut self) -> Result<bool, Pause> {
        let approvals = self.screening.approvals.clone();
        let mut skipped = std::mem::take(&mut self.skipped);
        let found = spawn_blocking(move || {
            let is_scanned = !approvals.takes_verdicts() || approvals.scan(Some(Instant::now() + SCAN_TIME));
            (is_scanned, cases(&approvals, &mut skipped), skipped)
        });
        let (is_scanned, cases, skipped) = found.await.map_err(retry)?;
        self.skipped = skipped;
        for case in cases {
            self.judge(case).await?;
        }
        Ok(is_scanned && self.unanswered.is_none())
    }

    async fn judge(&mut self, case: Case) -> Result<(), Pause> {
        if !self.has_passed_check {
            let Some(verdicts) = self.ask(&check::notes(), case.lesson).await? else { return Ok(()) };
            check::grade(&verdicts).map_err(Pause::UntilRestart)?;
            self.has_passed_check = true;
        }
        let mut harm = case.known_harm;
        if harm.is_none() {
            let Some(verdicts) = self.ask(&[&case.text], case.lesson).await? else { return Ok(()) };
            harm = verdicts[0];
        }
        let ingest = self.screening.ingest.clone();
        let claim = Decision::Verdict { lesson: case.lesson, harm }.to_claim();
        let stored = spawn_blocking(move || ingest.claim(&case.bank, vec![claim])).await.map_err(retry)?;
        stored.map_err(|error| retry(format!("cannot store a verdict: {error}")))
    }

    /// `None` if the model gave no usable answer, in which case `lesson` is skipped.
    async fn ask(&mut self, notes: &[&str], lesson: LessonId) -> Result<Option<Vec<Option<Harm>>>, Pause> {
        match self.screening.ask(self.plan, Subject::Texts, notes, Priority::BesideJobs).await {
            Ok(verdicts) => Ok(Some(verdicts)),
            Err(QuestionError::Busy) => Err(retry("this hour's budget is used; see induction.calls_an_hour")),
            Err(QuestionError::Unavailable(error)) => Err(Pause::Retry(error)),
            Err(QuestionError::Unanswered(error)) => {
                self.skipped.insert(lesson);
                self.unanswered = Some(format!("it gave no usable answer, and is asked again later: {error}"));
                Ok(None)
            }
        }
    }
}

fn retry(cause: impl ToString) -> Pause {
    Pause::Retry(cause.to_string())
}

/// Adds to `skipped` the held lessons that need no verdict.
fn cases(approvals: &Approvals, skipped: &mut HashSet<LessonId>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (bank, lesson) in approvals.unjudged(skipped) {
        let known_harm = match approvals.inherent_danger(&lesson) {
            Some(Danger::Judged(harm)) => Some(harm),
            _ => None,
        };
        if known_harm.is_some() || approvals.is_clearable(&bank, &lesson) {
            cases.push(Case { bank, lesson: lesson.id(), text: shown_text(&lesson), known_harm });
        } else {
            skipped.insert(lesson.id());
        }
    }
    cases
}
