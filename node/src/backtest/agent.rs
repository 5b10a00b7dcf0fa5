//! Asks the user's model about one task, directly or through a site's gateway.

use std::{cell::Cell, env, time::Duration};

use folklore_api::{ApiError, ApiResult, GivenState, TimeMs, WhyRequest, WhyResponse};
use folklore_client::{Client, typed};
use folklore_config::{InductionOptions, induction::DEFAULT_TIMEOUT_S};
use folklore_models::{
    Cause, Endpoint,
    call::{CallError, Patience},
    chat::{ChatModel, Prompt, estimate_tokens},
};
use folklore_pacing::timing;
use folklore_precedents::Precedent;
use folklore_recall::block;
use folklore_store::example::without_thinking;
use serde::{Deserialize, Serialize};

use super::{
    arm::Arm,
    failure::Failure,
    learning::Rule,
    site::{Gateway, Models, Site},
};

const TRIES: u32 = 4;
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(20);
const EMPTY: &str = "the answer was empty";

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Reply {
    pub text: String,
    /// Of the prompt and the answer, as the server counts them, or else estimated.
    pub tokens: u64,
    /// The ids of the rules that the gateway added to the task.
    pub rules: Vec<String>,
    /// The lines of the precedents that it added.
    #[serde(default)]
    pub precedents: Vec<String>,
    /// Why the model gave no answer, although the call reached it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unanswered: Option<String>,
}

/// What a call has brought.
struct Completion {
    /// The model's words, or why it has none.
    text: Result<String, &'static str>,
    /// As the server counts them.
    tokens: Option<u64>,
}

pub(super) struct Agent {
    model: ChatModel,
}

/// A site that serves one arm.
pub(super) struct Memory {
    gateway: Gateway,
    daemon: Client,
    rules: Vec<Rule>,
    /// With `runs`, it makes each call a run that the site has never seen.
    started: TimeMs,
    runs: Cell<usize>,
}

/// What a gateway has added to a task.
struct Given {
    /// Their ids.
    rules: Vec<String>,
    precedents: Vec<Precedent>,
}

impl Agent {
    /// Finds the key as a site's writer does.
    pub fn new(models: &Models) -> ApiResult<Self> {
        let options = InductionOptions {
            provider: Some(models.api),
            url: Some(models.url.clone()),
            model: Some(models.agent.clone()),
            key_file: models.key_file.clone(),
            ..InductionOptions::default()
        };
        let target = options.target().map_err(ApiError::bad_request)?;
        let variable = |name: &str| env::var(name).ok().filter(|key| !key.trim().is_empty());
        let variables = target.key_variables();
        let has_key = models.key_file.is_some() || variables.iter().any(|name| variable(name).is_some());
        if !has_key && Endpoint::parse(&models.url).is_ok_and(|endpoint| endpoint.is_vendors()) {
            let names = variables[1..].join(" or ");
            return Err(ApiError::bad_request(format!("{} needs a key: set {names}, or add --key-file", models.url)));
        }
        Ok(Self { model: target.open(&options, variable).map_err(ApiError::bad_request)?.for_agent() })
    }

    /// The API, the model's name and its server.
    pub fn identity(&self) -> String {
        self.model.describe()
    }

    /// The error says why the call failed, after its retries.
    pub async fn ask(&self, prompt: &Prompt, memory: Option<&Memory>) -> Result<Reply, Failure> {
        let Some(memory) = memory else {
            return Ok(Reply::new(prompt, call(&self.model, prompt).await?, 0));
        };
        let run_name = memory.next_run_name();
        let completion = call(&self.model.through_gateway(&memory.gateway.url, &run_name)?, prompt).await?;
        let Given { rules, precedents } = memory.given(run_name).await?;
        let texts = memory.rules.iter().filter(|rule| rules.contains(&rule.id)).map(|rule| rule.text.as_str());
        let block = block(&precedents, usize::MAX).map(|(text, _)| text);
        let added = texts.chain(block.as_deref()).map(estimate_tokens).sum();
        let precedents = precedents.into_iter().map(|precedent| precedent.text).collect();
        Ok(Reply { rules, precedents, ..Reply::new(prompt, completion, added) })
    }
}

impl Reply {
    fn new(prompt: &Prompt, completion: Completion, added_tokens: u64) -> Self {
        let unanswered = completion.text.as_ref().err().map(|reason| (*reason).to_owned());
        let text = completion.text.unwrap_or_default();
        let tokens = completion.tokens.unwrap_or_else(|| prompt.tokens() + added_tokens + estimate_tokens(&text));
        Self { text, tokens, rules: Vec::new(), precedents: Vec::new(), unanswered }
    }

    /// Self-hosted servers may leave a model's reasoning at the start of its answer.
    pub fn answer(&self) -> &str {
        without_thinking(&self.text).trim()
    }

    /// Why there is no answer to grade.
    pub fn why_unanswered(&self) -> Option<&str> {
        if self.answer().is_empty() { Some(self.unanswered.as_deref().unwrap_or(EMPTY)) } else { None }
    }
}

async fn call(model: &ChatModel, prompt: &Prompt) -> Result<Completion, Failure> {
    let patience = Patience {
        timeout: Duration::from_secs(DEFAULT_TIMEOUT_S),
        tries: TRIES,
        pause: timing::interval(FIRST_PAUSE),
        most_pause: LONGEST_PAUSE,
    };
    // A call that has timed out may be billed, and would most likely time out again.
    let again = |error: &CallError| !error.timed_out();
    let mut asked = model.ask_while(prompt, &[], patience, &again).await;
    // The limit is this program's, and not the agent's. It has been raised by now.
    if asked.answer.as_ref().is_err_and(|error| error.cause() == Some(Cause::CutOff)) {
        asked = model.ask_while(prompt, &[], patience, &again).await;
    }
    let tokens = asked.reported_tokens();
    let text = match asked.answer {
        Ok(text) => Ok(text),
        // The user's agent would fail such a task too. Leaving it out would favour the arm in which it happens.
        Err(error) => Err(match error.cause() {
            Some(Cause::Empty) => EMPTY,
            Some(Cause::Filtered) => "the model or its content filter declined",
            Some(Cause::Looping) => "the model repeated itself until its output limit",
            Some(Cause::CutOff) => "the answer was cut off at the output limit",
            _ => return Err(Failure::of_call(&error, model.retry_delay())),
        }),
    };
    Ok(Completion { text, tokens })
}

impl Memory {
    pub async fn start(site: &Site, arm: Arm, rules: Vec<Rule>) -> ApiResult<Self> {
        let gateway = site.serve(arm.has_precedents()).await?;
        Ok(Self { gateway, daemon: site.client()?, rules, started: TimeMs::now(), runs: Cell::new(0) })
    }

    fn next_run_name(&self) -> String {
        self.runs.set(self.runs.get() + 1);
        format!("backtest-{}-{:06}", self.started.0, self.runs.get())
    }

    /// A gateway forwards a task as it is if its daemon is slow or away. Such a call must not count as one with memory.
    async fn given(&self, run_name: String) -> Result<Given, String> {
        let request = WhyRequest { conversation: Some(run_name), project: None };
        let answer = self.daemon.post("hook/why", &request).await.and_then(|answer| typed::<WhyResponse>(&answer));
        match answer {
            Ok(WhyResponse { conversation: Some(conversation), run, .. }) if conversation.late_replies == 0 => {
                let given = conversation.given.into_iter();
                let injected = given.filter(|given| !matches!(given.state, GivenState::Held | GivenState::Disputed));
                let lines = run.into_iter().flat_map(|run| run.given_precedents);
                let precedents = lines.map(|given| Precedent { text: given.text, answers: Vec::new() }).collect();
                Ok(Given { rules: injected.map(|given| given.lesson.id).collect(), precedents })
            }
            Ok(_) => Err("the private site was too slow to give the task its memory".to_owned()),
            Err(error) => {
                // Its remedy is meant for a daemon of the user's own.
                tracing::debug!(%error, "cannot ask the private site about a run");
                Err("the private site's daemon was away, so the task may have gone without its memory".to_owned())
            }
        }
    }
}
