//! `folklore step`: record a step given as JSON on stdin.

use clap::Args;
use serde_json::{Map, Value};

use super::{
    Context,
    input::read_text,
    words::{removed, short_hash, with_lines},
};
use crate::{
    api::{Answer, ApiError, StepResponse, json},
    interfaces::http::MAX_STEP_BODY_BYTES,
};

/// Reads a step from stdin: {"n":1,"think":…,"action":…,"observation":…}. "started":true marks an action with side
/// effects before it runs. "settles":[N] resolves the action that was marked as started in step N.
#[derive(Debug, Args)]
pub(super) struct StepArgs {
    /// Run handle from 'begin' or 'resume', as RUN@LEASE
    run: String,
}

pub(super) async fn run(args: StepArgs, context: &mut Context) -> Answer<u8> {
    let client = context.client()?;
    let text = read_text(&mut context.input, MAX_STEP_BODY_BYTES - args.run.len().min(1024), "the step")?;
    let wrong = |why: String| ApiError::bad_request(format!("expected a step as a JSON object on stdin: {why}"));
    if text.trim().is_empty() {
        return Err(wrong("it is empty".into()));
    }
    // The daemon validates the fields, because it may be newer than this client.
    let mut step: Map<String, Value> = json::read(text.as_bytes()).map_err(|error| wrong(error.to_string()))?;
    step.insert("run".into(), Value::String(args.run));
    let answer = client.post("step", &step).await?;
    context.show(&answer, shown)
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
