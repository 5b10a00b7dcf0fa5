//! `POST /folklore/end`: waits until the daemon has the whole run, and then has it store the grade.

use std::time::Duration;

use axum::{
    Json,
    body::Body,
    response::{IntoResponse, Response},
};
use folklore_api::{ErrorCode, Grade, GradeRequest, Graded, is_about_correction, is_about_run};
use folklore_events::{GatewayCall, GatewayReply, RunTag};
use folklore_pacing::timing;
use tokio::time::{Instant, sleep, timeout_at};

use super::{body, error::GatewayError, labels::Labels, tracker::Tracker};

/// How long a grade waits for a daemon that restarts. The libraries wait 10 s for the reply.
const PATIENCE: Duration = Duration::from_secs(8);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// The response of `POST /folklore/end`.
#[derive(serde::Serialize)]
struct EndReply {
    run: String,
    conversations: usize,
    /// The model jobs for the correction, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    queued: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
    /// All of the grade is stored, and the warning is only about the run or its node.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    stored: bool,
    /// The other member that has the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    site: Option<String>,
    /// The run could not be reached, so the daemon keeps the grade and delivers it later.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    waiting: bool,
}

/// What the daemon has said about a grade.
struct Stored {
    conversations: usize,
    queued: u64,
    warnings: Vec<String>,
    site: Option<String>,
    waiting: bool,
}

impl Tracker {
    pub async fn grade(&self, labels: Labels, body: Body) -> Result<Response, GatewayError> {
        let run = labels.run.clone().ok_or(GatewayError::NoRun)?;
        let grade = body::grade(body, labels.outcome).await?;
        let is_corrected = grade.correction.is_some() || grade.expected.is_some();
        let settled = self.settle(&run, &labels, &grade).await?;
        let may_be_other_run = settled.is_elsewhere || (settled.is_ambiguous && grade.is_review());
        let own = if may_be_other_run { None } else { self.end_own_run(&labels, &grade).await? };
        let Stored { conversations, queued, warnings, site, waiting } = match own {
            Some(mut stored) => {
                stored.warnings.retain(|warning| !settled.warnings.contains(warning));
                if !grade.is_plain_end() {
                    stored.warnings.extend(settled.warnings);
                }
                stored
            }
            None => self.grade_other_run(&run, labels.project_selector(), grade).await?,
        };
        let queued = is_corrected.then_some(queued);
        let mut reply = EndReply { run, conversations, queued, warning: None, stored: false, site, waiting };
        if !warnings.is_empty() {
            let warning = warnings.join("; ");
            tracing::warn!("{warning}");
            reply.warning = Some(warning);
            reply.stored = warnings.iter().all(|warning| is_about_run(warning));
        }
        Ok(Json(reply).into_response())
    }

    /// Waits until neither this gateway nor another has unsent messages of the run.
    async fn settle(&self, run: &str, labels: &Labels, grade: &Grade) -> Result<GatewayReply, GatewayError> {
        let queue = &self.recorder.queue;
        let deadline = Instant::now() + timing::wait(PATIENCE);
        timeout_at(deadline, queue.await_run(RunTag::of_name(run))).await.map_err(|_| GatewayError::NotRecorded)??;
        let call =
            GatewayCall::Settle { run: run.into(), project: labels.project_selector(), teaches: grade.teaches() };
        loop {
            match queue.call(call.clone()).await {
                Some(settled) => return Ok(settled?),
                None if Instant::now() >= deadline => return Err(GatewayError::NotRecorded),
                None => sleep(RETRY_INTERVAL).await,
            }
        }
    }

    /// Ends a run that this caller has made through the site's gateways. `None` for any other run.
    async fn end_own_run(&self, labels: &Labels, grade: &Grade) -> Result<Option<Stored>, GatewayError> {
        let endings = self.end_run(labels, grade).await.map_err(|_| GatewayError::NotRecorded)?;
        if endings.is_empty() {
            return Ok(None);
        }
        let ended = futures::future::join_all(endings).await;
        let stored: Option<Vec<_>> = ended.into_iter().map(|reply| reply.ok().flatten()).collect();
        let replies = stored.ok_or(GatewayError::NotRecorded)?;
        // The grade is about the latest run of the name. Earlier ones may have expired.
        if let Some(Err(error)) = replies.last() {
            return Err(error.clone().into());
        }
        let stored: Vec<_> = replies.into_iter().flatten().collect();
        Ok(Some(Stored {
            conversations: stored.len(),
            queued: stored.iter().filter_map(|ended| ended.queued).sum(),
            warnings: Vec::from_iter(stored.into_iter().find_map(|ended| ended.warning)),
            site: None,
            waiting: false,
        }))
    }

    /// Has the daemon find a run of another caller, route or node.
    async fn grade_other_run(&self, run: &str, project: Option<String>, grade: Grade) -> Result<Stored, GatewayError> {
        let bank = self.recorder.settings.bank.clone();
        let request = GradeRequest { run: run.to_owned(), bank, project, environment: None, grade };
        let Graded { ended, site, waiting } =
            match self.recorder.relay.grade(&request).await.ok_or(GatewayError::NotRecorded)? {
                Err(error) if error.code == ErrorCode::NotFound => return Err(GatewayError::UnknownRun(request.run)),
                graded => graded?,
            };
        let reasons = ended.response.no_lesson.into_iter().map(|none| none.reason);
        let warnings = reasons.filter(|reason| is_about_correction(reason)).collect();
        let conversations = if waiting { 0 } else { 1 };
        Ok(Stored { conversations, queued: ended.response.queued, warnings, site, waiting })
    }
}
