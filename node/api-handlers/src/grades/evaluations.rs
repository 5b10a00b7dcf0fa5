//! Turns OpenTelemetry evaluations into grades, and keeps them until their run is found.
//!
//! An evaluation may come before its trace, or to another node, and its exporter does not send it again.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_api::{self as api, ApiError, ApiResult, ErrorCode, Grade, TimeMs};
use folklore_banks::{RunQuery, View};
use folklore_config::private_files::{self as files, FileError};
use folklore_events::{DropCause, Losses, digest};
use folklore_formats::{
    brief,
    otlp::{Evaluation, Export},
    outcomes::MAX_CORRECTION_BYTES,
};
use folklore_pacing::{activity, timing};
use folklore_privacy::redacted;
use folklore_protocol::BankId;
use folklore_run_log::{EvaluatorVerdict, Verdicts};
use folklore_scope::Environment;
use folklore_store::{
    integrity,
    run::{clean, elide},
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::{sync::Notify, time::Instant};

use super::{Grades, Submission, sending::Undelivered};

pub(crate) const EVALUATIONS_DIR: &str = "hooks/evaluations";
const MAX_QUEUED: usize = 16_384;
/// The shortest wait before an attempt. An SDK sends its batches of spans every 5 s.
const MIN_DELAY: Duration = Duration::from_secs(6);
/// A longer wait is this fraction of the evaluation's age, up to [`MAX_DELAY`].
const AGE_PER_DELAY: u32 = 4;
const MAX_DELAY: Duration = Duration::from_secs(1800);
/// How long it waits for its own trace alone. Some servers repeat their response ids, so the trace is the safer name.
const PREFER_TRACE: Duration = Duration::from_secs(20);
/// How long an evaluation waits for a trace that no member has.
const KEEP_UNMATCHED: Duration = Duration::from_secs(3600);
/// How long it waits while a member does not answer, or cannot store it.
const KEEP_UNDELIVERED: Duration = Duration::from_secs(7 * 24 * 3600);

/// What one request has said about one run.
#[derive(Serialize, Deserialize)]
struct Queued {
    run: String,
    bank: BankId,
    /// Its exporter's. `None` for production.
    #[serde(skip_serializing_if = "Option::is_none")]
    environment: Option<String>,
    received_ms: u64,
    submission: Submission,
    /// The name of the graded response and its submission, in case `run` is the trace of the grader.
    #[serde(skip_serializing_if = "Option::is_none")]
    by_response: Option<(String, Submission)>,
}

impl Queued {
    fn age(&self) -> Duration {
        Duration::from_millis(TimeMs::now().0.saturating_sub(self.received_ms))
    }
}

/// A directory with a file for each [`Queued`].
pub(crate) struct EvaluationQueue {
    dir: PathBuf,
    /// The time of each file's next attempt, and its name.
    schedule: Mutex<BTreeSet<(Instant, String)>>,
    changed: Notify,
}

impl EvaluationQueue {
    pub fn open(home: &Path) -> Self {
        let dir = home.join(EVALUATIONS_DIR);
        let queue = Self { dir, schedule: Mutex::default(), changed: Notify::new() };
        match files::list(&queue.dir) {
            Ok(names) => names.into_iter().for_each(|name| queue.schedule(name, timing::interval(MIN_DELAY))),
            Err(error) => tracing::warn!(%error, "cannot list the evaluations that wait"),
        }
        queue
    }

    fn is_full(&self) -> bool {
        self.schedule.lock().len() >= MAX_QUEUED
    }

    fn push(&self, queued: &Queued) -> Result<(), FileError> {
        let json = serde_json::json!(queued).to_string();
        let name = format!("{}-{}.json", queued.received_ms, digest(&[&json]));
        files::replace_json(&self.dir.join(&name), queued)?;
        self.schedule(name, timing::interval(MIN_DELAY));
        Ok(())
    }

    fn schedule(&self, name: String, delay: Duration) {
        self.schedule.lock().insert((Instant::now() + delay, name));
        self.changed.notify_one();
    }

    /// Waits until a file is due, and takes it off the schedule.
    async fn next_due(&self) -> String {
        loop {
            let first = self.schedule.lock().first().cloned();
            let Some((due, name)) = first else {
                self.changed.notified().await;
                continue;
            };
            if tokio::time::timeout_at(due, self.changed.notified()).await.is_err() {
                self.schedule.lock().remove(&(due, name.clone()));
                return name;
            }
        }
    }

    /// `None` if the file is missing or damaged.
    fn read(&self, name: &str) -> Result<Option<Queued>, FileError> {
        let path = self.dir.join(name);
        let Some(bytes) = files::read(&path)? else { return Ok(None) };
        let report = |error: &serde_json::Error| tracing::warn!(?path, %error, "dropping a damaged evaluation");
        Ok(integrity::decode(&path, &bytes).inspect_err(report).ok())
    }
}

impl Grades {
    /// Durably queues the evaluations of a request, and counts in `export` those that are refused. Blocks.
    pub fn receive_evaluations(&self, export: &mut Export, pass_mark: Option<f64>) -> ApiResult<()> {
        let mut by_run: BTreeMap<_, Vec<(Evaluation, bool)>> = BTreeMap::new();
        let mut received = std::mem::take(&mut export.evaluations).into_iter().peekable();
        while let Some(evaluation) = received.next() {
            let response = received.next_if(|next| is_copy_by_response(&evaluation, next)).map(|copy| copy.run);
            if let Err(error) = self.conversations.check_takes_evaluations() {
                export.reject(1, error.message);
                continue;
            }
            let names = (evaluation.run.clone(), response);
            match evaluation.has_passed(pass_mark) {
                Some(has_passed) => by_run.entry(names).or_default().push((evaluation, has_passed)),
                None => export.reject(1, undecided(&evaluation)),
            }
        }
        let bank = self.memory.bank(None)?.id;
        for ((run, response), evaluations) in by_run {
            if self.queue().is_full() {
                export
                    .reject(evaluations.len() as u64, format!("{MAX_QUEUED} evaluations already wait for their runs"));
                continue;
            }
            let by_response = response.map(|name| (name.clone(), to_submission(&name, &evaluations)));
            let submission = to_submission(&run, &evaluations);
            let environment = self.memory.banks().view.environment.name().map(String::from);
            let queued = Queued { run, bank, environment, received_ms: TimeMs::now().0, submission, by_response };
            // Exporters retry on this error.
            self.queue().push(&queued).map_err(|error| ApiError::unavailable(error.to_string()))?;
        }
        Ok(())
    }

    /// Never returns.
    pub(super) async fn deliver_evaluations(&self) {
        loop {
            let name = self.queue().next_due().await;
            let retry = self.deliver_file(name.clone()).await.unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot deliver an evaluation yet");
                Some(MAX_DELAY)
            });
            if let Some(delay) = retry {
                self.queue().schedule(name, delay);
            }
        }
    }

    /// Deletes the file, or returns the wait before its next attempt.
    async fn deliver_file(&self, name: String) -> ApiResult<Option<Duration>> {
        let path = self.queue().dir.join(&name);
        if let Some(queued) = self.blocking(move |this| Ok(this.queue().read(&name)?)).await?
            && let Err(error) = self.deliver_queued(&queued).await
        {
            if let Some(delay) = retry_delay(error.code, queued.age()) {
                return Ok(Some(delay));
            }
            tracing::warn!(%error, trace = queued.run, "dropping an evaluation");
            self.blocking(|this| {
                Losses::new(this.memory.banks().home.dir()).add_dropped(DropCause::Grade, 1);
                Ok(())
            })
            .await?;
        }
        self.blocking(move |_| Ok(files::remove(&path)?)).await?;
        Ok(None)
    }

    async fn deliver_queued(&self, queued: &Queued) -> ApiResult<()> {
        let environment = queued.environment.as_deref().map(Environment::named).unwrap_or_default();
        let query = |name: &str| RunQuery::new(name, None, environment);
        let grades = self.seen_through(View { bank: Some(queued.bank), environment, ..self.memory.banks().view });
        let mut delivered = grades.deliver(query(&queued.run), queued.submission.clone()).await?;
        if matches!(delivered, Err(Undelivered::Missing(_)))
            && queued.age() >= timing::interval(PREFER_TRACE)
            && let Some((response, submission)) = &queued.by_response
        {
            match grades.deliver(query(response), submission.clone()).await? {
                Err(Undelivered::Missing(_)) => {}
                by_response => delivered = by_response,
            }
        }
        let graded = delivered.map_err(|undelivered| undelivered.into_error(&queued.run, environment))?;
        activity::note();
        for none in graded.ended.response.no_lesson.iter().filter(|none| api::is_about_correction(&none.reason)) {
            tracing::warn!(trace = queued.run, "{}", none.reason);
        }
        Ok(())
    }

    fn queue(&self) -> &EvaluationQueue {
        &self.memory.services().shared.evaluations
    }
}

/// Whether `next` is the same event under its second name; see [`Export::evaluations`].
fn is_copy_by_response(evaluation: &Evaluation, next: &Evaluation) -> bool {
    let names_response = |it: &Evaluation| it.run.starts_with("response-");
    let is_same_event = next.time_ns == evaluation.time_ns && next.name == evaluation.name;
    is_same_event && names_response(next) && !names_response(evaluation)
}

fn undecided(evaluation: &Evaluation) -> String {
    format!(
        "the evaluation '{}' is no grade: label it pass or fail, or send its score with a Folklore-Pass-Mark header",
        brief(&redacted(&evaluation.name))
    )
}

/// The explanations of the failures become the correction.
fn to_submission(run: &str, evaluations: &[(Evaluation, bool)]) -> Submission {
    let mut verdicts = Verdicts::default();
    let mut explanations = Vec::new();
    let mut expected = None;
    for (evaluation, has_passed) in evaluations {
        // The traces of a chat's turns form one run, and each has its own verdicts.
        let criterion = digest(&[run, &evaluation.name]);
        verdicts.add(EvaluatorVerdict { criterion, at_ns: evaluation.time_ns, has_passed: *has_passed });
        if !has_passed && !evaluation.expected.trim().is_empty() {
            expected = Some(stored_text(&evaluation.expected));
        }
        if !has_passed && !evaluation.explanation.trim().is_empty() {
            explanations.push(evaluation.explanation.as_str());
        }
    }
    let mut grade = Grade { expected, ..verdicts.outcome().into() };
    if !explanations.is_empty() {
        grade.correction = Some(stored_text(&explanations.join("\n\n")));
    }
    Submission { verdicts, ..grade.into() }
}

/// Redacts and shortens a grader's text. The first cut bounds the work, and leaves a margin so that redaction sees the
/// whole of a secret that the second cut divides.
fn stored_text(text: &str) -> String {
    let bounded = elide(text, 4 * MAX_CORRECTION_BYTES);
    elide(&redacted(&clean(&bounded)), MAX_CORRECTION_BYTES)
}

/// `None` if the evaluation is given up.
fn retry_delay(error: ErrorCode, age: Duration) -> Option<Duration> {
    let patience = match error {
        ErrorCode::Refused => return None,
        ErrorCode::NotFound => KEEP_UNMATCHED,
        _ => KEEP_UNDELIVERED,
    };
    (age < patience).then(|| (age / AGE_PER_DELAY).clamp(timing::interval(MIN_DELAY), MAX_DELAY))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_evaluation_is_not_retried() {
        assert_eq!(retry_delay(ErrorCode::Refused, Duration::ZERO), None);
    }

    #[test]
    fn an_evaluation_waits_longer_for_a_member_than_for_a_trace_that_no_member_has() {
        let minutes = |count: u64| Duration::from_secs(60 * count);
        assert_eq!(retry_delay(ErrorCode::NotFound, minutes(8)), Some(minutes(2)));
        assert_eq!(retry_delay(ErrorCode::NotFound, minutes(600)), None);
        assert_eq!(retry_delay(ErrorCode::Unavailable, minutes(600)), Some(MAX_DELAY));
        assert_eq!(retry_delay(ErrorCode::Unavailable, KEEP_UNDELIVERED), None);
    }
}
