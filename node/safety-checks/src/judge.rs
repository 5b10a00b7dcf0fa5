//! Signs this node's verdicts on held lessons, for the banks in which verdicts count.
//!
//! Each lesson gets a call of its own, so that no other text can sway its verdict. Agents lack the lesson meanwhile, so
//! the call does not yield to jobs. The author's [panel](crate::panels) judges it, and the author only if they do not.

use std::{
    collections::{HashMap, HashSet},
    time::{Duration, Instant},
};

use folklore_model_jobs::{InductionPlan, Priority, QuestionError};
use folklore_pacing::{Pacer, timing};
use folklore_protocol::{BankId, Lesson, LessonId, duties::Version};
use folklore_recall::{Danger, Decision, Harm, shown_text};
use tokio::task::spawn_blocking;

use super::{Screening, incoming::Subject, panels::Panels};
use crate::service::{IDLE_INTERVAL, INITIAL_BACKOFF, MAX_BACKOFF, ROUND_INTERVAL};

/// How long a round looks for holds among the lessons that the rules have not read yet.
const SCAN_TIME: Duration = Duration::from_millis(100);
/// The wait before skipped lessons are tried again. It doubles while the model leaves some unanswered.
const FIRST_RETRY: Duration = Duration::from_secs(30);
/// How long a lesson may lack any verdict before every member steps in. Until then, its author does.
const UNATTENDED: Duration = Duration::from_secs(60);

/// A held lesson that needs this node's verdict.
struct Case {
    bank: BankId,
    lesson: LessonId,
    text: String,
    /// What the model found when it screened the lesson, if that caused the hold.
    known_harm: Option<Harm>,
}

pub(crate) struct Judge<'s> {
    screening: &'s Screening,
    plan: &'s InductionPlan,
    docket: Docket,
    /// The latest reason why a skipped lesson has no verdict.
    unanswered: Option<String>,
}

/// What is known of the held lessons that lack this node's verdict.
#[derive(Default)]
struct Docket {
    /// Lessons that no verdict could clear, that others have settled, or on which the model gave none.
    skipped: HashSet<LessonId>,
    /// When each lesson that waits for this node's turn was found.
    waiting: HashMap<LessonId, Instant>,
}

/// Why a round has ended early. The next one follows after a backoff.
struct Pause(String);

impl<'s> Judge<'s> {
    pub fn new(screening: &'s Screening, plan: &'s InductionPlan) -> Self {
        Self { screening, plan, docket: Docket::default(), unanswered: None }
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
                self.docket.skipped.clear();
                retried = Instant::now();
                retry_after = if self.unanswered.take().is_some() { retry_after * 2 } else { FIRST_RETRY };
            }
            let round = self.round().await;
            // The cause has been reported, and no later round may clear that report.
            if self.screening.has_passed_check.get() == Some(&false) {
                return;
            }
            match round {
                Ok(is_complete) => {
                    induction.set_verdict_pause(self.unanswered.clone());
                    backoff = INITIAL_BACKOFF;
                    pacer.next_round(if is_complete { IDLE_INTERVAL } else { ROUND_INTERVAL }).await;
                }
                Err(Pause(cause)) => {
                    induction.set_verdict_pause(Some(cause));
                    tokio::time::sleep(backoff).await;
                    backoff = MAX_BACKOFF.min(backoff * 2);
                }
            }
        }
    }

    /// Returns whether nothing is left for a later round.
    async fn round(&mut self) -> Result<bool, Pause> {
        let panels = self.screening.panels.clone();
        let mut docket = std::mem::take(&mut self.docket);
        let found = spawn_blocking(move || {
            let approvals = &panels.approvals;
            let is_scanned = !approvals.takes_verdicts() || approvals.scan(Some(Instant::now() + SCAN_TIME));
            (is_scanned, docket.due_cases(&panels), docket)
        });
        let (is_scanned, cases, docket) = found.await.map_err(retry)?;
        self.docket = docket;
        for case in cases {
            self.judge(case).await?;
        }
        Ok(is_scanned && self.unanswered.is_none() && self.docket.waiting.is_empty())
    }

    async fn judge(&mut self, case: Case) -> Result<(), Pause> {
        let may_sign = self.screening.may_sign(self.plan).await;
        if self.usable(may_sign, case.lesson)? != Some(true) {
            return Ok(());
        }
        let mut harm = case.known_harm;
        if harm.is_none() {
            let answer = self.screening.ask(self.plan, Subject::Texts, &[&case.text], Priority::BesideJobs).await;
            let Some(verdicts) = self.usable(answer, case.lesson)? else { return Ok(()) };
            harm = verdicts[0];
        }
        let ingest = self.screening.panels.ingest.clone();
        let claim = Decision::Verdict { lesson: case.lesson, harm }.to_claim();
        let stored = spawn_blocking(move || ingest.claim(&case.bank, vec![claim])).await.map_err(retry)?;
        stored.map_err(|error| retry(format!("cannot store a safety check: {error}")))
    }

    /// `None` if the model gave no usable answer, in which case `lesson` is skipped.
    fn usable<T>(&mut self, answer: Result<T, QuestionError>, lesson: LessonId) -> Result<Option<T>, Pause> {
        match answer {
            Ok(answer) => Ok(Some(answer)),
            Err(QuestionError::Busy) => Err(retry("this hour's budget is used; see induction.calls_an_hour")),
            Err(QuestionError::Unavailable(error)) => Err(Pause(error)),
            Err(QuestionError::Unanswered(error)) => {
                self.docket.skipped.insert(lesson);
                self.unanswered = Some(format!("it gave no usable answer, and is asked again later: {error}"));
                Ok(None)
            }
        }
    }
}

fn retry(cause: impl ToString) -> Pause {
    Pause(cause.to_string())
}

impl Docket {
    /// The cases that it is this node's turn to judge. Harm that it has found is shared at once. Blocks.
    fn due_cases(&mut self, panels: &Panels) -> Vec<Case> {
        let approvals = &panels.approvals;
        let banks = panels.current();
        let earlier = std::mem::take(&mut self.waiting);
        let mut cases = Vec::new();
        for (bank, lesson) in approvals.unjudged(&self.skipped) {
            let id = lesson.id();
            let found = earlier.get(&id).copied().unwrap_or_else(Instant::now);
            let known_harm = match approvals.inherent_danger(&lesson) {
                Some(Danger::Judged(harm)) => Some(harm),
                _ => None,
            };
            if known_harm.is_none() {
                let Some((judges, version)) = banks.get(&bank).zip(clearable_version(panels, &bank, &lesson)) else {
                    self.skipped.insert(id);
                    continue;
                };
                let is_own = version.authors.iter().any(|author| author.key == panels.ingest.author());
                let is_unjudged = version.verdicts.is_empty();
                let is_needed = is_unjudged && (is_own || found.elapsed() >= timing::interval(UNATTENDED));
                let wait = panels.wait(&bank, judges, &Version { is_needed, ..version });
                if !is_unjudged && (is_own || wait.is_none()) {
                    self.skipped.insert(id);
                    continue;
                }
                if wait.is_none_or(|wait| found.elapsed() < wait) {
                    self.waiting.insert(id, found);
                    continue;
                }
            }
            cases.push(Case { bank, lesson: id, text: shown_text(&lesson), known_harm });
        }
        cases
    }
}

/// A held lesson with the members that have judged it. `None` if no verdict could clear it.
fn clearable_version(panels: &Panels, bank: &BankId, lesson: &Lesson) -> Option<Version> {
    let approvals = &panels.approvals;
    let (_, decisions) = approvals.banks_with_verdicts().find(|(id, _)| id == bank)?;
    let version =
        Version { verdicts: decisions.verdicts.judges_of(lesson.id()), ..approvals.version(bank, &lesson.id())? };
    approvals.is_clearable(bank, lesson).then_some(version)
}
