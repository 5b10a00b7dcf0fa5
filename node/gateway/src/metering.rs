//! Measures one call of the model: its time, and its tokens as the provider reports them.

use std::time::Instant;

use folklore_api::{ModelTurn, TimeMs};
use folklore_events::{ReportedTurn, hash};
use folklore_formats::{
    turns::{Reply, Turn},
    usage::{TokenUsage, UsageByModel},
};

use super::call::Call;

/// One call, from the arrival of its request.
pub(crate) struct TurnMeter {
    id: u64,
    began: TimeMs,
    started: Instant,
    /// The text that the model reads, in case the provider counts nothing.
    input_bytes: usize,
    /// Likewise, the reasoning that it has shown.
    reasoning_bytes: usize,
    /// The model of the request, in case the response names none.
    model: String,
    /// What the provider has reported so far.
    usage: Option<UsageByModel>,
    /// Whether the daemon has been told of the call.
    is_reported: bool,
}

impl TurnMeter {
    pub fn start(call: &Call<'_>) -> Self {
        let began = TimeMs::now();
        let turns = (call.first..call.outline.marks.len()).filter_map(|at| call.turn(at));
        let tools: usize = call.request.tools.definitions().map(str::len).sum();
        Self {
            // A request that the client repeats is paid for again, so its id cannot follow from its content.
            id: getrandom::u64().unwrap_or(began.0),
            began,
            started: Instant::now(),
            input_bytes: call.request.system_text().len() + tools + turns.map(turn_bytes).sum::<usize>(),
            reasoning_bytes: 0,
            model: call.request.model.clone(),
            usage: None,
            is_reported: false,
        }
    }

    /// Counts text that the gateway has added to the request.
    pub fn add_input(&mut self, bytes: usize) {
        self.input_bytes += bytes;
    }

    pub fn set_reasoning_bytes(&mut self, bytes: usize) {
        self.reasoning_bytes = bytes;
    }

    /// Names the call after its response, by which a later poll can complete it.
    pub fn run_in_background(&mut self, response_id: &str) {
        self.id = background_id(response_id);
    }

    /// Takes the provider's latest counts. Returns the turn again if the daemon was told other ones.
    pub fn set_usage(&mut self, usage: &UsageByModel) -> Option<ReportedTurn> {
        if self.usage.as_ref() == Some(usage) {
            return None;
        }
        self.usage = Some(usage.clone());
        self.is_reported.then(|| self.report(usage.clone()))
    }

    pub fn answered(&mut self, reply: &Reply) -> ReportedTurn {
        let estimate =
            TokenUsage::estimate(self.input_bytes as u64, (reply_bytes(reply) + self.reasoning_bytes) as u64);
        self.report(self.usage.clone().unwrap_or(estimate.into()))
    }

    /// A call that has no reply counts only if the provider has reported tokens, as in a stream that broke off.
    pub fn interrupted(&mut self) -> Option<ReportedTurn> {
        let usage = self.usage.clone().filter(|_| !self.is_reported)?;
        Some(self.report(usage))
    }

    fn report(&mut self, tokens: UsageByModel) -> ReportedTurn {
        self.is_reported = true;
        let tokens = tokens.or_model(&self.model);
        let duration_ms = Some(self.started.elapsed().as_millis() as u64);
        ReportedTurn { id: self.id, turn: ModelTurn { after_step: 0, began: self.began, duration_ms, tokens } }
    }
}

/// Completes the turn of a background response, whose result has just been fetched.
pub(crate) fn polled_turn(response_id: &str, tokens: UsageByModel) -> ReportedTurn {
    let turn = ModelTurn { after_step: 0, began: TimeMs::now(), duration_ms: Some(0), tokens };
    ReportedTurn { id: background_id(response_id), turn }
}

fn background_id(response_id: &str) -> u64 {
    hash("turn", [response_id])
}

fn turn_bytes(turn: &Turn) -> usize {
    match turn {
        Turn::Prompt(text, _) => text.len(),
        Turn::Reply(reply) => reply_bytes(reply),
        Turn::Result(result, _) => result.output.len(),
    }
}

pub(crate) fn reply_bytes(reply: &Reply) -> usize {
    reply.text.len() + reply.calls.iter().map(|(_, action)| action.len()).sum::<usize>()
}
