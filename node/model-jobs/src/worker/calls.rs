//! The model calls of one job. Each is fitted to the context window, and charged to the budget.

use std::time::Duration;

use folklore_config::induction::{DEFAULT_TIMEOUT_S, SELF_HOSTED_TIMEOUT_S};
use folklore_formats::usage::{TokenUsage, UsageByModel};
use folklore_models::{
    Cause,
    call::{CallError, Patience},
    chat::{ChatModel, MAX_ANSWER_TOKENS, Prompt, Reply, Schemas, estimate_tokens},
    headless::{ClientError, ClientModel},
};
use folklore_stats::{AgentKey, Billed, WriterCall};
use folklore_store::storage::jobs::JobId;

use super::{Induction, budget::Purpose, model::Model, work::Work};
use crate::render::PromptBudget;

/// The statuses with which a proxy stops waiting for the model. 524 is Cloudflare's.
const PROXY_TIMEOUTS: [u16; 3] = [408, 504, 524];
/// A prompt of this many tokens is not what makes a call slow, so a timeout does not shorten it further.
const MIN_ROOM_AFTER_TIMEOUT: u64 = 2_048;

#[derive(Debug, thiserror::Error)]
pub enum ModelError {
    #[error("the model budget is exhausted")]
    OverBudget,
    #[error(transparent)]
    Call(CallError),
    #[error(transparent)]
    Client(ClientError),
    #[error("the model did not answer within {0} s; raise induction.timeout_s, or lower induction.reasoning_effort")]
    TimedOut(u64),
    #[error(
        "{url} stopped waiting for the model (HTTP {status}); check that the model runs, and raise its proxy's timeout \
         or lower induction.reasoning_effort"
    )]
    ProxyTimedOut { url: String, status: u16 },
    #[error("the model gave no usable verdict, twice: {0}")]
    NoVerdict(String),
    #[error("the model gave no usable lesson, twice: {}", .0.join("; "))]
    NoLesson(Vec<String>),
    #[error(
        "the run cannot be shortened to fit the model's context window, or the account's tokens per minute; raise that limit"
    )]
    TooLong,
}

impl ModelError {
    pub(crate) fn cause(&self) -> Option<Cause> {
        match self {
            Self::Call(error) => error.cause(),
            Self::Client(ClientError::Failed { message, .. }) => Cause::of(message),
            _ => None,
        }
    }

    /// Whether no model worked on the request.
    fn reached_no_model(&self) -> bool {
        match self {
            Self::Call(error) => error.reached_nobody(),
            Self::Client(error) => !matches!(error, ClientError::BadOutput(..)),
            _ => false,
        }
    }
}

/// How the last try of a call has ended.
struct Attempt {
    answer: Result<String, ModelError>,
    /// For the statistics, which have only what a model has served.
    billed: Billed,
    /// The tokens for the budget, which also covers what a model may have served.
    charged: u64,
}

impl Attempt {
    fn served(answer: Result<String, ModelError>, usage: UsageByModel) -> Self {
        Self { answer, charged: usage.total(), billed: Billed::Served(usage) }
    }
}

pub struct ModelCalls<'a> {
    pub(crate) induction: &'a Induction,
    pub(super) model: &'a Model,
    pub work: &'a Work,
    /// `None` for a call outside the queue.
    pub(super) job: Option<JobId>,
    /// Whether the calls may use the part of the budget that is kept for corrections.
    pub(crate) is_correction: bool,
    /// The agent that the statistics charge with the calls.
    pub(super) agent: Option<AgentKey>,
}

impl ModelCalls<'_> {
    /// Sends the prompt that `fit` makes for a budget, and lowers that until the context window holds the prompt.
    pub(super) async fn ask_fitted(
        &self,
        mut fit: impl FnMut(PromptBudget) -> Option<(Prompt, Schemas)>,
        replies: &[Reply<'_>],
    ) -> Result<String, ModelError> {
        let history: u64 =
            replies.iter().flat_map(|reply| [reply.answered, reply.objection]).map(estimate_tokens).sum();
        let bytes = self.work.prompt_bytes as usize;
        let mut room = self.prompt_room();
        loop {
            let mut tried = room.min(self.preferred_room());
            let (prompt, schemas) = loop {
                match fit(PromptBudget { bytes, tokens: tried.saturating_sub(history) }) {
                    Some(fitted) => break fitted,
                    None if tried == room => return Err(ModelError::TooLong),
                    None => tried = tried.saturating_add(tried / 8 + 1).min(room),
                }
            };
            let tokens = prompt.tokens() + history;
            match self.call(&prompt, &schemas, replies, tokens).await {
                Err(error) if error.cause() == Some(Cause::Overflow) => {
                    room = self.prompt_room().min(tokens * 3 / 4);
                    tracing::info!(tokens, room, "the prompt exceeds the context window; shortening it");
                }
                Err(error @ (ModelError::TimedOut(_) | ModelError::ProxyTimedOut { .. })) => {
                    if let Some(job) = self.job {
                        let room = (tokens / 2).max(MIN_ROOM_AFTER_TIMEOUT);
                        self.induction.state().rooms_after_timeout.insert(job, room);
                    }
                    return Err(error);
                }
                answer => return answer,
            }
        }
    }

    fn purpose(&self) -> Purpose {
        match (self.work.is_outside_production, self.is_correction) {
            (true, _) => Purpose::OutsideProduction,
            (false, true) => Purpose::Correction,
            (false, false) => Purpose::Routine,
        }
    }

    /// The tokens available to a prompt.
    fn prompt_room(&self) -> u64 {
        self.context_window().map_or(u64::MAX, room_in_window)
    }

    /// The tokens that a prompt exceeds only if it cannot be shortened further.
    fn preferred_room(&self) -> u64 {
        let beside_answer = match (self.context_window(), self.long_answer_tokens()) {
            (Some(window), Some(answer)) => window.saturating_sub(answer).max(window / 4),
            _ => u64::MAX,
        };
        beside_answer.min(self.room_after_timeout().unwrap_or(u64::MAX))
    }

    pub(super) fn room_after_timeout(&self) -> Option<u64> {
        self.induction.state().rooms_after_timeout.get(&self.job?).copied()
    }

    /// The tokens that an answer needs, once one was cut off.
    fn long_answer_tokens(&self) -> Option<u64> {
        self.model.api().map(ChatModel::answer_limit).filter(|tokens| *tokens > MAX_ANSWER_TOKENS).map(u64::from)
    }

    pub(super) fn context_window(&self) -> Option<u64> {
        let learned = self.model.api().and_then(ChatModel::context_window);
        let windows = [self.induction.tuning.context_tokens(&self.work.target), learned];
        windows.into_iter().flatten().min()
    }

    /// One call within the budget. `tokens` is the estimated size of the prompt and the replies.
    pub(crate) async fn call(
        &self,
        prompt: &Prompt,
        schemas: &Schemas,
        replies: &[Reply<'_>],
        tokens: u64,
    ) -> Result<String, ModelError> {
        let limit = reservation(tokens);
        if !self.induction.state().budget.take_for(self.purpose(), self.work.import, limit) {
            return Err(ModelError::OverBudget);
        }
        self.induction.state().used.calls += 1;
        let call = WriterCall::begin(&self.induction.usage, self.work.bank, self.agent.clone(), tokens).await;
        let Attempt { answer, billed, charged } = match self.model {
            Model::Api(model) => self.call_api(model, prompt, schemas, replies, tokens, &call).await,
            Model::Client(client) => self.call_client(client, prompt, replies, tokens).await,
        };
        call.end(&billed).await;
        let mut state = self.induction.state();
        state.budget.settle_for(self.purpose(), self.work.import, limit, charged);
        if answer.as_ref().is_err_and(ModelError::reached_no_model) {
            state.budget.reached_nobody(self.work.import);
        }
        state.used.tokens += charged;
        state.call_error = answer.as_ref().err().map(ToString::to_string);
        drop(state);
        // Other jobs may be waiting for the tokens that were reserved.
        self.induction.wake.notify_one();
        answer
    }

    /// Tries before the last are charged here.
    async fn call_api(
        &self,
        model: &ChatModel,
        prompt: &Prompt,
        schemas: &Schemas,
        replies: &[Reply<'_>],
        tokens: u64,
        call: &WriterCall,
    ) -> Attempt {
        let patience = Patience { timeout: self.timeout(), ..Patience::BACKGROUND };
        let again = |error: &CallError| {
            // The scheduler limits how often a job may time out.
            if error.timed_out() || is_proxy_timeout(error) {
                return false;
            }
            let used = failed_call_charge(error, tokens);
            // A try that never reached the service is not charged to the import.
            let import = if error.reached_nobody() { None } else { self.work.import };
            let mut state = self.induction.state();
            let may_retry = state.budget.take_again_for(self.purpose(), import, reservation(tokens), used);
            if may_retry {
                state.used.calls += 1;
                state.used.tokens += used;
            }
            drop(state);
            if may_retry && matches!(billed_for(error), Billed::CutOff) {
                call.lost_try();
            }
            may_retry
        };
        let asked = model.ask_for(Some(schemas), prompt, replies, patience, &again).await;
        let failure = asked.answer.as_ref().err();
        let billed = failure.map_or(Billed::Nothing, billed_for);
        let charged = failure.map_or(0, |error| failed_call_charge(error, tokens));
        let answer = asked.answer.map_err(|error| match &error {
            CallError::Busy { url, status, .. } if is_proxy_timeout(&error) => {
                ModelError::ProxyTimedOut { url: url.clone(), status: *status }
            }
            _ if error.timed_out() => ModelError::TimedOut(patience.timeout.as_secs()),
            _ => ModelError::Call(error),
        });
        match asked.usage {
            Some(usage) => Attempt::served(answer, usage),
            None => Attempt { answer, billed, charged },
        }
    }

    async fn call_client(&self, client: &ClientModel, prompt: &Prompt, replies: &[Reply<'_>], tokens: u64) -> Attempt {
        let timeout = self.timeout();
        let cut_off = |error| Attempt { answer: Err(error), billed: Billed::CutOff, charged: reservation(tokens) };
        match client.ask(prompt, replies, timeout).await {
            Ok(answer) => {
                let usage = answer.usage.unwrap_or(TokenUsage::estimated(tokens, estimate_tokens(&answer.text)).into());
                let target = &self.work.target;
                Attempt::served(Ok(answer.text), usage.or_model(&target.model).or_model(&target.name()))
            }
            Err(ClientError::TimedOut(_)) => cut_off(ModelError::TimedOut(timeout.as_secs())),
            Err(error @ ClientError::BadOutput(..)) => cut_off(ModelError::Client(error)),
            Err(error) => Attempt { answer: Err(ModelError::Client(error)), billed: Billed::Nothing, charged: 0 },
        }
    }

    pub(crate) fn timeout(&self) -> Duration {
        let options = &self.induction.configured;
        let target = &self.work.target;
        Duration::from_secs(match options.timeout_s {
            Some(seconds) if options.provider == Some(target.provider) => seconds,
            _ if target.is_self_hosted() => SELF_HOSTED_TIMEOUT_S,
            _ if self.long_answer_tokens().is_some() => 2 * DEFAULT_TIMEOUT_S,
            _ => DEFAULT_TIMEOUT_S,
        })
    }
}

fn is_proxy_timeout(error: &CallError) -> bool {
    matches!(error, CallError::Busy { status, .. } if PROXY_TIMEOUTS.contains(status))
}

/// A quarter of a context window is left for the answer.
pub(super) fn room_in_window(tokens: u64) -> u64 {
    tokens / 4 * 3
}

/// The tokens of a call whose prompt has `tokens` and whose answer reaches the usual limit.
fn reservation(tokens: u64) -> u64 {
    tokens + u64::from(MAX_ANSWER_TOKENS)
}

/// What a call of a chat API has cost, if it has no usage.
fn billed_for(error: &CallError) -> Billed {
    match error {
        _ if error.reached_nobody() => Billed::Nothing,
        _ if is_proxy_timeout(error) => Billed::CutOff,
        CallError::Refused { .. } | CallError::Busy { .. } => Billed::Nothing,
        CallError::Unreachable { .. } | CallError::BadAnswer { .. } => Billed::CutOff,
    }
}

/// The tokens that the budget is charged for a failed call without usage. It assumes the worst.
fn failed_call_charge(error: &CallError, tokens: u64) -> u64 {
    match (billed_for(error), error) {
        (Billed::Nothing, _) => 0,
        // The service may finish and bill an answer that the worker has abandoned, or cannot read.
        (_, CallError::BadAnswer { .. }) => reservation(tokens),
        _ if error.timed_out() => reservation(tokens),
        _ => tokens,
    }
}
