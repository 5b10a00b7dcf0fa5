//! A model call outside the job queue. It is charged to the hourly budget.

use std::{path::PathBuf, sync::Arc};

use super::{
    Induction,
    calls::{ModelCalls, ModelError},
    model::Model,
    work::InductionPlan,
};
use folklore_api::Ask;
use folklore_models::{
    Cause,
    call::CallError,
    chat::{Prompt, Schemas},
    headless::ClientError,
};
use folklore_stats::usage::NO_BANK;

#[derive(Clone, Copy, PartialEq)]
pub enum Priority {
    /// Not while jobs are running, nor once half of the hour's budget is used. The other half is theirs.
    AfterJobs,
    BesideJobs,
}

#[derive(Debug)]
pub enum QuestionError {
    /// The call must yield to jobs, or the hour's budget is used.
    Busy,
    /// The service failed, whatever the question.
    Unavailable(String),
    /// The model gave no usable answer to this question.
    Unanswered(String),
}

/// A client gets its temporary folders in `scratch`.
pub async fn ask_directly(
    induction: &Arc<Induction>,
    plan: &InductionPlan,
    scratch: PathBuf,
    prompt: &Prompt,
    schemas: &Schemas,
    priority: Priority,
) -> Result<String, QuestionError> {
    if priority == Priority::AfterJobs && (induction.jobs.running() > 0 || induction.is_budget_half_used()) {
        return Err(QuestionError::Busy);
    }
    let model = Model::open(induction, &plan.target, scratch).map_err(QuestionError::Unavailable)?;
    // A call reads only the target and the import of its work.
    let work = plan.work(NO_BANK, Ask::Judge, Vec::new());
    let calls = ModelCalls {
        induction,
        model: &model,
        work: &work,
        job: None,
        agent: None,
        is_correction: priority == Priority::BesideJobs,
    };
    let answer = calls.call(prompt, schemas, &[], prompt.tokens()).await;
    let spender = induction.clone();
    if let Ok(Err(error)) = tokio::task::spawn_blocking(move || spender.keep_spending()).await {
        tracing::warn!(%error, "cannot save this hour's model usage");
    }
    answer.map_err(|error| match (&error, error.cause()) {
        (ModelError::OverBudget, _) => QuestionError::Busy,
        (_, Some(Cause::Account | Cause::Setting)) => QuestionError::Unavailable(error.to_string()),
        (_, Some(_))
        | (ModelError::Call(CallError::Refused { .. } | CallError::BadAnswer { .. }), _)
        | (ModelError::Client(ClientError::BadOutput(..)) | ModelError::TimedOut(_), _) => {
            QuestionError::Unanswered(error.to_string())
        }
        _ => QuestionError::Unavailable(error.to_string()),
    })
}
