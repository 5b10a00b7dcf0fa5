//! `folklore induce`: extract lessons from stored runs.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use folklore_api::{
    ApiError, ApiResult, Ask, InduceAnswerRequest, InduceAnswerResponse, InduceRequest, InduceResponse,
    MAX_INDUCED_ANSWER_BYTES, ModelRequest, PromptView, Scope,
};
use folklore_client as client;

use super::{
    Context, attempts,
    input::{read_text, scopes},
    words::{count, len, replaced},
};

/// Model overrides, for backends that use a model.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct ModelArgs {
    /// Model name, for backends that use one [default: the configured model]
    #[arg(long, value_name = "MODEL")]
    model: Option<String>,
    /// Base URL of the model service, such as vLLM, Ollama or llama.cpp [default: the configured URL, or the
    /// provider's]
    #[arg(long, value_name = "URL")]
    base_url: Option<String>,
    /// Do not have the model judge unlabelled runs
    #[arg(long)]
    no_judge: bool,
    /// Also split successes into procedures
    #[arg(long)]
    procedures: bool,
    /// Maximum bytes of run text per prompt; omissions are marked [default: 49152]
    #[arg(long, value_name = "BYTES")]
    prompt_bytes: Option<usize>,
}

impl From<ModelArgs> for ModelRequest {
    fn from(args: ModelArgs) -> Self {
        Self {
            model: args.model,
            base_url: args.base_url,
            judge: args.no_judge.then_some(false),
            procedures: args.procedures.then_some(true),
            prompt_bytes: args.prompt_bytes,
        }
    }
}

#[derive(Debug, Args)]
pub(super) struct InduceArgs {
    /// Run ids from 'folklore attempts', or one task to select all its runs
    #[arg(required = true, value_name = "RUN")]
    runs: Vec<String>,
    /// What to learn from the runs
    #[arg(long, value_name = "WHAT", default_value = "lessons")]
    ask: Ask,
    /// 'extractive', 'agent' (print the prompt for your own model), 'openai', 'gemini', 'anthropic', 'claude-code',
    /// 'codex' or 'gemini-cli' [default: the configured backend, or extractive]
    #[arg(long, value_name = "BACKEND")]
    backend: Option<String>,
    #[command(flatten)]
    model: ModelArgs,
    /// Print the prompt and its estimated token count without calling a model
    #[arg(long)]
    dry_run: bool,
    /// For a contrast, compare local runs only, or also those of connected peers
    #[arg(long, default_value = "network", value_parser = scopes())]
    scope: Scope,
    /// Read your own model's reply from this file ('-' for stdin). RUN must list the runs of its prompt
    #[arg(long, value_name = "FILE", conflicts_with_all = ["backend", "dry_run", "scope"])]
    #[arg(conflicts_with_all = ["model", "base_url", "no_judge", "procedures", "prompt_bytes"])]
    answer: Option<PathBuf>,
    /// Name of the model that answered
    #[arg(long, value_name = "NAME", requires = "answer")]
    by: Option<String>,
}

pub(super) async fn run(args: InduceArgs, context: &mut Context) -> ApiResult<u8> {
    if let Some(file) = &args.answer {
        let answer = read_answer(file, context)?;
        let request = InduceAnswerRequest { runs: args.runs, ask: args.ask, answer, by: args.by };
        let answer = context.client()?.post("induce/answer", &request).await?;
        context.show(&answer, answered)?;
        let response: InduceAnswerResponse = client::typed(&answer)?;
        let nothing = response.lessons.is_empty() && response.verdict.is_none() && !response.problems.is_empty();
        return Ok(if nothing { folklore_api::ErrorCode::Failed.exit_code() } else { 0 });
    }
    let InduceArgs { runs, ask, backend, model, dry_run, scope, .. } = args;
    let request = InduceRequest { runs, ask, backend, model: model.into(), dry_run, scope };
    context.post("induce", &request, text).await
}

fn read_answer(file: &PathBuf, context: &mut Context) -> ApiResult<String> {
    if file.as_os_str() == "-" {
        return read_text(&mut context.input, MAX_INDUCED_ANSWER_BYTES, "the answer");
    }
    let mut opened = std::fs::File::open(file)
        .map_err(|error| ApiError::not_found(format!("cannot read {}: {error}", file.display())))?;
    read_text(&mut opened, MAX_INDUCED_ANSWER_BYTES, "the answer")
}

fn text(response: &InduceResponse) -> String {
    let mut parts: Vec<String> = response.prompts.iter().map(prompt).collect();
    if parts.is_empty() || !response.lessons.is_empty() {
        parts.push(format!("{} new", count(len(&response.lessons), "lesson")));
        parts.extend(response.lessons.iter().map(|id| format!("  {id}")));
    }
    if !response.jobs.is_empty() {
        parts = vec![format!("{} queued: see 'folklore jobs' for progress", count(len(&response.jobs), "job"))];
        parts.extend(response.jobs.iter().map(|id| format!("  {id}")));
    }
    parts.extend(replaced(&response.replaced, len(&response.replaced)));
    parts.extend(response.no_lesson.iter().map(|none| format!("  no lesson from {}: {}", none.run, none.reason)));
    parts.extend(attempts::silent(&response.peers));
    parts.join("\n")
}

pub(super) fn prompt(prompt: &PromptView) -> String {
    let ask = prompt.ask.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default();
    let to = prompt.service.as_ref().map_or_else(
        || {
            format!(
                "For your own model; its answer goes to 'folklore induce {} --ask {ask} --answer -'.",
                prompt.runs.join(" ")
            )
        },
        |service| format!("It would go to {service}."),
    );
    format!("{to} About {} tokens.\n\n{}\n\n{}", prompt.estimated_tokens, prompt.system, prompt.user)
}

fn answered(response: &InduceAnswerResponse) -> String {
    let mut parts = vec![match response.verdict {
        Some(verdict) => format!("verdict: {verdict}"),
        None => format!("{} new", count(len(&response.lessons), "lesson")),
    }];
    parts.extend(response.lessons.iter().map(|id| format!("  {id}")));
    parts.extend(replaced(&response.replaced, len(&response.replaced)));
    if let Some(objection) = &response.objection {
        parts.push(format!("Say this to the model, and give its next answer:\n\n{objection}"));
    }
    parts.join("\n")
}
