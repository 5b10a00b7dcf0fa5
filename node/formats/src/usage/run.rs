//! The calls of a model that a file or a trace reports for one run.

use serde_json::Value;

use super::UsageByModel;
use crate::{timestamp::epoch_ms, value::string};

/// Further calls are only added up.
const MAX_CALLS: usize = 16_384;
/// The latest calls that another report may repeat.
const MAX_REPEATED_CALLS: usize = 64;
/// Where a message keeps the provider's response: in itself, in LangChain, in mini-swe-agent, in OpenHands and in Strands.
const RESPONSES: [&str; 5] =
    ["", "/response_metadata", "/extra/response", "/tool_call_metadata/model_response", "/metadata"];
/// Where a response keeps its usage, if not as providers do: Gemini CLI and opencode, ATIF, and LangChain.
const REPORTS: [&str; 3] = ["tokens", "metrics", "token_usage"];

/// Stands for the id of a call.
pub fn call_id(text: &str) -> u64 {
    let hash = blake3::hash(text.as_bytes());
    u64::from_le_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
}

/// One call of a model.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ModelCall {
    /// The same in every report of the call.
    pub id: Option<u64>,
    /// The number of steps before it.
    pub after_step: u32,
    /// When it began, in Unix milliseconds.
    pub began_ms: Option<u64>,
    /// How long the model took.
    pub duration_ms: Option<u64>,
    /// The tokens that it used.
    pub tokens: UsageByModel,
    /// Whether it is an agent's span, which adds up the calls that were made meanwhile.
    pub is_total: bool,
}

/// What a file says about all calls of a run together.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct UsageTotal {
    /// The number of calls, if it is known.
    pub calls: Option<u32>,
    /// The tokens of all calls.
    pub tokens: UsageByModel,
}

/// What a file says about a run's calls of its model.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RunUsage {
    /// The calls that the file lists.
    pub calls: Vec<ModelCall>,
    /// It takes precedence over the sum of `calls`.
    pub total: Option<UsageTotal>,
    /// The first and the last time in the run.
    period_ms: Option<(u64, u64)>,
    /// The number of steps when the latest call was reported after its steps.
    reported_steps: usize,
}

impl RunUsage {
    pub(crate) fn of_calls(calls: Vec<ModelCall>) -> Self {
        let mut usage = Self::default();
        calls.into_iter().for_each(|call| usage.add(call));
        usage
    }

    /// Whether the file says nothing about them.
    pub fn is_empty(&self) -> bool {
        self.calls.is_empty() && self.total.is_none()
    }

    /// Zero if the file has no times.
    pub fn duration_ms(&self) -> u64 {
        self.period_ms.map_or(0, |(first, last)| last - first)
    }

    /// Notes the time of a line or a message. The calls that follow have that time, unless they have their own.
    pub(crate) fn note_time(&mut self, time: &Value) {
        if let Some(at_ms) = epoch_ms(time) {
            self.extend_period(at_ms);
        }
    }

    fn extend_period(&mut self, at_ms: u64) {
        let (first, last) = self.period_ms.unwrap_or((at_ms, at_ms));
        self.period_ms = Some((first.min(at_ms), last.max(at_ms)));
    }

    /// Adds the call that wrote a message, if the message has its usage. `steps` precede the message.
    pub(crate) fn add_message(&mut self, message: &Value, steps: usize) {
        for response in RESPONSES.iter().filter_map(|place| message.pointer(place)) {
            let Some(tokens) = usage_of(response) else { continue };
            for time in [&message["timestamp"], &response["created"], &response["time"]["created"]] {
                self.note_time(time);
            }
            let id = response["id"].as_str().unwrap_or_else(|| string(message, &["id"]));
            let after_step = steps.try_into().unwrap_or(u32::MAX);
            // Some servers give every response the same id, but the calls of a run differ in their input.
            let id = (!id.is_empty()).then(|| call_id(&format!("{id} {}", tokens.sum.input_tokens)));
            let tokens = tokens.or_stated_in(message).or_stated_in(&message["response_metadata"]);
            // LangChain's counts for Anthropic leave out the speed, which the provider's own have.
            let tokens = tokens.or_tier_of(&message["response_metadata"]["usage"]);
            return self.add(ModelCall { id, after_step, began_ms: self.latest_ms(), tokens, ..ModelCall::default() });
        }
    }

    /// Adds a call whose report follows its steps. `steps` includes those.
    pub(crate) fn add_finished(&mut self, id: Option<u64>, model: &str, report: &Value, steps: usize) {
        let Some(tokens) = UsageByModel::of_report(report).map(|usage| usage.or_model(model)) else { return };
        let after_step = std::mem::replace(&mut self.reported_steps, steps).try_into().unwrap_or(u32::MAX);
        self.add(ModelCall { id, after_step, began_ms: self.latest_ms(), tokens, ..ModelCall::default() });
    }

    fn latest_ms(&self) -> Option<u64> {
        self.period_ms.map(|(_, last)| last)
    }

    /// A call that is reported again keeps its place and its time, and takes the new counts.
    pub(crate) fn add(&mut self, call: ModelCall) {
        if let Some(began_ms) = call.began_ms {
            self.extend_period(began_ms);
            self.extend_period(began_ms.saturating_add(call.duration_ms.unwrap_or(0)));
        }
        let mut latest = self.calls.iter_mut().rev().take(MAX_REPEATED_CALLS);
        if let Some(known) = latest.find(|known| call.id.is_some() && known.id == call.id) {
            known.tokens = call.tokens;
        } else if self.calls.len() < MAX_CALLS {
            self.calls.push(call);
        } else if let Some(last) = self.calls.last_mut() {
            last.tokens += &call.tokens;
        }
    }

    /// Adds a report on several calls together.
    pub(crate) fn add_total(&mut self, report: &Value, calls: Option<u64>) {
        let Some(tokens) = UsageByModel::of_report(report) else { return };
        let total = self.total.get_or_insert_default();
        total.tokens += &tokens;
        if let Some(calls) = calls {
            total.calls = Some(total.calls.unwrap_or(0).saturating_add(calls.try_into().unwrap_or(u32::MAX)));
        }
    }
}

fn usage_of(response: &Value) -> Option<UsageByModel> {
    let elsewhere = || REPORTS.iter().find_map(|name| UsageByModel::of_report(&response[name]));
    Some(UsageByModel::of_response(response).or_else(elsewhere)?.or_stated_in(response))
}
