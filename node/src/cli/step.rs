//! `folklore step`: record a step given as JSON on stdin.

use clap::Args;
use folklore_api::{ApiError, ApiResult, ContextRequest, MeteredStepRequest, StepResponse};
use folklore_api_server::MAX_STEP_BODY_BYTES;
use folklore_client::typed;
use serde_json::{Map, Value};

use super::{
    Context,
    input::read_text,
    words::{removed, short_hash, with_lines},
};

/// Reads a step from stdin: {"n":1,"think":…,"action":…,"observation":…}. "started":true marks an action with side
/// effects before it runs. "settles":[N] resolves the action that was marked as started in step N. "usage":{…} is the
/// usage object of the model's response before the step, and may also come without a step. "rejected":true marks a call
/// that its approver did not allow.
#[derive(Debug, Args)]
pub(super) struct StepArgs {
    /// Run handle from 'begin' or 'resume', as RUN@LEASE
    run: String,
    /// Also print the lessons for this step, and count them as added to the run's prompt
    #[arg(long)]
    recall: bool,
}

pub(super) async fn run(args: StepArgs, context: &mut Context) -> ApiResult<u8> {
    let client = context.client()?;
    let text = read_text(&mut context.input, MAX_STEP_BODY_BYTES - args.run.len().min(1024), "the step")?;
    let wrong = |why: String| ApiError::bad_request(format!("expected a step as a JSON object on stdin: {why}"));
    if text.trim().is_empty() {
        return Err(wrong("it is empty".into()));
    }
    // The daemon validates the fields, because it may be newer than this client.
    let mut step: Map<String, Value> =
        folklore_formats::json::read(text.as_bytes()).map_err(|error| wrong(error.to_string()))?;
    step.insert("run".into(), Value::String(args.run));
    let answer = client.post("step", &step).await?;
    let done: StepResponse = typed(&answer)?;
    let request = serde_json::from_value::<MeteredStepRequest>(step.into());
    if request.as_ref().is_ok_and(MeteredStepRequest::has_only_usage) {
        return context.show(&answer, |done: &StepResponse| format!("recorded the usage; next {}", done.next));
    }
    if !args.recall || done.started || request.as_ref().is_ok_and(|it| it.step.rejected) {
        return context.show(&answer, shown);
    }
    let step = request.map_err(|error| wrong(error.to_string()))?.step;
    let found: Value = typed(&client.post("context", &ContextRequest::for_step(&step)).await?)?;
    let text = format!("{}\n{}", shown(&done), found["text"].as_str().unwrap_or_default());
    let mut report: Map<String, Value> = typed(&answer)?;
    report.insert("context".into(), found);
    context.show_own(&report, |_| text.trim_end().to_owned())
}

fn shown(done: &StepResponse) -> String {
    let n = done.n;
    let said = match (done.started, done.known) {
        (true, _) => format!("step {n} is marked as started"),
        (false, true) => format!("step {n} is recorded already"),
        (false, false) => format!("recorded step {n}"),
    };
    with_lines(format!("{said}; next {}, state {}", done.next, short_hash(&done.state)), removed(&done.redacted))
}
