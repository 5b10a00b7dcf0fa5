//! `folklore jobs` and `folklore learn`: manage the queue of the learning model.

use clap::{Args, Subcommand};
use folklore_api::{ApiResult, HELD_TASKS, JobRequest, JobResponse, JobState, JobSubject, JobView, JobsResponse};

use super::{
    Context,
    words::{count, table},
};

#[derive(Debug, Args)]
pub(super) struct JobsArgs {
    #[command(subcommand)]
    command: Option<JobsCommand>,
}

#[derive(Debug, Args)]
pub(super) struct LearnArgs {
    /// Do not wait for further runs to fill a batch
    #[arg(long, required = true)]
    now: bool,
}

#[derive(Debug, Subcommand)]
enum JobsCommand {
    /// List queued, running, paused and failed jobs
    List,
    /// Queue failed jobs again, resume jobs that their import's budget has paused, and try queued jobs now
    Retry(JobArgs),
    /// Remove jobs from the queue, keeping their runs
    Drop(JobArgs),
}

#[derive(Debug, Args)]
struct JobArgs {
    /// The job's id or its first 8 digits; 'all' for every job that failed or is paused. 'jobs retry attempts' is the
    /// same as 'folklore learn --now'
    #[arg(value_name = "ID")]
    id: String,
}

pub(super) async fn run(args: JobsArgs, context: &mut Context) -> ApiResult<u8> {
    let (route, id, effect) = match args.command.unwrap_or(JobsCommand::List) {
        JobsCommand::List => return context.get("jobs", text).await,
        JobsCommand::Retry(JobArgs { id }) if id == HELD_TASKS => return learn_now(context).await,
        JobsCommand::Retry(JobArgs { id }) => ("jobs/retry", id, "is queued again"),
        JobsCommand::Drop(JobArgs { id }) => ("jobs/drop", id, "is dropped"),
    };
    context.post(route, &JobRequest { id }, |response| changed(response, effect)).await
}

/// Hands the runs that are queued for a batch to the learning model.
pub(super) async fn learn_now(context: &mut Context) -> ApiResult<u8> {
    let text = |_: &JobResponse| "any queued runs go to the learning model now: see 'folklore jobs'".to_owned();
    context.post("jobs/retry", &JobRequest { id: HELD_TASKS.to_owned() }, text).await
}

fn changed(response: &JobResponse, effect: &str) -> String {
    if response.jobs.is_empty() {
        return "no job has failed or is paused".to_owned();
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
    parts.extend(load.describe_held().map(|held| format!("queued runs: {held}")));
    parts.extend(load.describe_replies().map(|held| format!("users' replies: {held}")));
    parts.extend(load.describe_screening().map(|pause| format!("safety checks are {pause}")));
    parts.extend(load.describe_verdicts());
    parts.extend(load.small_context.clone());
    if let Some(lessons) = waiting_lessons {
        parts.push(format!("{} pending review: see 'folklore review'", count(*lessons, "lesson")));
    }
    let row = |job: &JobView| {
        let state = match job.state {
            JobState::Waiting => "queued",
            JobState::Running => "running",
            JobState::Failed => "failed",
            JobState::Held => "paused",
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
