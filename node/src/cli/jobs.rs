//! `folklore jobs`: manage the induction job queue.

use clap::{Args, Subcommand};

use super::{
    Context,
    words::{count, table},
};
use crate::api::{ApiResult, JobRequest, JobResponse, JobState, JobSubject, JobView, JobsResponse};

#[derive(Debug, Args)]
pub(super) struct JobsArgs {
    #[command(subcommand)]
    command: Option<JobsCommand>,
}

#[derive(Debug, Subcommand)]
enum JobsCommand {
    /// List waiting, running, held and failed jobs
    List,
    /// Requeue failed jobs, release held jobs from their import's budget, and retry waiting jobs now
    Retry(JobArgs),
    /// Remove jobs from the queue, keeping their runs
    Drop(JobArgs),
}

#[derive(Debug, Args)]
struct JobArgs {
    /// The job's id or its first 8 digits; 'all' for every job that failed or is held. Retrying 'attempts' has the
    /// writer read the graded runs that wait for further attempts or failures
    #[arg(value_name = "ID")]
    id: String,
}

pub(super) async fn run(args: JobsArgs, context: &mut Context) -> ApiResult<u8> {
    let (route, id, effect) = match args.command.unwrap_or(JobsCommand::List) {
        JobsCommand::List => return context.get("jobs", text).await,
        JobsCommand::Retry(JobArgs { id }) => ("jobs/retry", id, "waits again"),
        JobsCommand::Drop(JobArgs { id }) => ("jobs/drop", id, "is dropped"),
    };
    let is_for_tasks = id == crate::api::HELD_TASKS;
    let text = |response: &JobResponse| {
        if is_for_tasks { "no task waits for further attempts now".to_owned() } else { changed(response, effect) }
    };
    context.post(route, &JobRequest { id }, text).await
}

fn changed(response: &JobResponse, effect: &str) -> String {
    if response.jobs.is_empty() {
        return "no job has failed or is held".to_owned();
    }
    response.jobs.iter().map(|id| format!("{id} {effect}")).collect::<Vec<_>>().join("\n")
}

fn text(response: &JobsResponse) -> String {
    let JobsResponse { waiting_lessons, load, .. } = response;
    let mut parts = vec![format!("{} waiting, {} failed", count(response.waiting, "job"), response.failed)];
    let again = response.retry_in_s.map_or_else(String::new, |seconds| format!(" (again in {seconds} s)"));
    parts.extend(response.error.as_ref().map(|error| format!("{error}{again}")));
    parts.extend(load.describe_drops().map(|drops| format!("routine jobs: {drops}")));
    parts.extend(load.describe_overflow().map(|overflow| format!("corrections: {overflow}")));
    parts.extend(load.describe_held().map(|held| format!("held tasks: {held}")));
    parts.extend(load.describe_replies().map(|held| format!("users' replies: {held}")));
    parts.extend(load.describe_screening().map(|pause| format!("screening is {pause}")));
    parts.extend(load.describe_verdicts());
    parts.extend(load.small_context.clone());
    if let Some(lessons) = waiting_lessons {
        parts.push(format!("{} kept back for a person's decision: see 'folklore review'", count(*lessons, "lesson")));
    }
    let row = |job: &JobView| {
        let state = match job.state {
            JobState::Waiting => "waiting",
            JobState::Running => "running",
            JobState::Failed => "failed",
            JobState::Held => "held",
        };
        vec![
            job.id.clone(),
            state.to_owned(),
            job.ask.clone(),
            subject(job),
            job.queued.to_string(),
            job.reason.clone().unwrap_or_else(|| job.service.clone()),
        ]
    };
    if !response.jobs.is_empty() {
        parts.push(table(response.jobs.iter().map(row)));
    }
    parts.join("\n")
}

fn subject(job: &JobView) -> String {
    let short = |run: &str| run.get(..16).unwrap_or(run).to_owned();
    match (&job.subject, &job.runs[..]) {
        (Some(JobSubject { description, run: Some(run) }), _) => format!("{description} ({})", short(run)),
        (Some(JobSubject { description, run: None }), _) => description.clone(),
        (None, []) => String::new(),
        (None, [run]) => short(run),
        (None, runs) => count(runs.len() as u64, "run"),
    }
}
