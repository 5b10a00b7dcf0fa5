//! Measures one call of the model: its time, and its tokens as the provider reports them.

use std::time::Instant;

use folklore_formats::turns::{Reply, Turn};
use serde_json::{Map, Value};

use super::{call::Call, history::hash};
use crate::{
    api::{ModelTurn, TimeMs, TokenUsage},
    conversations::receipts::ReportedTurn,
};

/// The fields under which a stream's events hold a response. Groq has one of its own.
const WRAPPERS: [&str; 4] = ["message", "response", "interaction", "x_groq"];
/// No report has as many fields, so this only bounds a stream that invents them.
const MAX_REPORT_FIELDS: usize = 64;

/// Collects the counts in a response. Every API's counts are cumulative, so a later one replaces an earlier one.
#[derive(Default)]
pub(super) struct UsageReader {
    report: Map<String, Value>,
    usage: Option<TokenUsage>,
}

impl UsageReader {
    /// Reads a whole response, or one event of a stream.
    pub fn read(&mut self, event: &Value) {
        // Without `alt=sse`, Gemini's stream is one list of chunks.
        if let Some(chunks) = event.as_array() {
            return chunks.iter().filter(|chunk| chunk.is_object()).for_each(|chunk| self.read(chunk));
        }
        let responses = WRAPPERS.iter().filter_map(|name| event.get(name)).chain([event]);
        for report in responses.flat_map(TokenUsage::reports_in).filter_map(Value::as_object) {
            for (name, count) in report.iter().filter(|(_, count)| !count.is_null()) {
                if self.report.len() < MAX_REPORT_FIELDS || self.report.contains_key(name) {
                    self.report.insert(name.clone(), count.clone());
                }
            }
            self.usage = TokenUsage::of_report(&Value::Object(self.report.clone()));
        }
    }

    pub fn usage(&self) -> Option<TokenUsage> {
        self.usage
    }
}

/// One call, from the arrival of its request.
pub(super) struct TurnMeter {
    id: u64,
    began: TimeMs,
    started: Instant,
    /// The text that the model reads, in case the provider counts nothing.
    input_bytes: usize,
    /// What the provider has reported so far.
    usage: Option<TokenUsage>,
    /// What the daemon was last told.
    told: Option<TokenUsage>,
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
            usage: None,
            told: None,
        }
    }

    /// Counts text that the gateway has added to the request.
    pub fn add_input(&mut self, bytes: usize) {
        self.input_bytes += bytes;
    }

    /// Names the call after its response, by which a later poll can complete it.
    pub fn run_in_background(&mut self, response_id: &str) {
        self.id = background_id(response_id);
    }

    /// Takes the provider's latest counts. Returns the turn again if the daemon was told other ones.
    pub fn set_usage(&mut self, usage: TokenUsage) -> Option<ReportedTurn> {
        self.usage = Some(usage);
        self.told.is_some_and(|told| told != usage).then(|| self.report(usage))
    }

    pub fn answered(&mut self, reply: &Reply) -> ReportedTurn {
        let estimate = TokenUsage::estimate(self.input_bytes as u64, reply_bytes(reply) as u64);
        self.report(self.usage.unwrap_or(estimate))
    }

    /// A call that has no reply counts only if the provider has reported tokens, as in a stream that broke off.
    pub fn interrupted(&mut self) -> Option<ReportedTurn> {
        let usage = self.usage.filter(|_| self.told.is_none())?;
        Some(self.report(usage))
    }

    fn report(&mut self, tokens: TokenUsage) -> ReportedTurn {
        self.told = Some(tokens);
        let duration_ms = Some(self.started.elapsed().as_millis() as u64);
        ReportedTurn { id: self.id, turn: ModelTurn { after_step: 0, began: self.began, duration_ms, tokens } }
    }
}

/// Completes the turn of a background response, whose result has just been fetched.
pub(super) fn polled_turn(response_id: &str, tokens: TokenUsage) -> ReportedTurn {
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

pub(super) fn reply_bytes(reply: &Reply) -> usize {
    reply.text.len() + reply.calls.iter().map(|(_, action)| action.len()).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_latest_count_of_each_kind_stands() {
        let start = json!({"input_tokens": 10, "cache_read_input_tokens": 90, "output_tokens": 1});
        let anthropic = vec![
            json!({"type": "message_start", "message": {"usage": start}}),
            json!({"type": "message_delta", "usage": {"input_tokens": null, "output_tokens": 4}}),
            json!({"type": "message_delta", "usage": {"output_tokens": 7}}),
        ];
        let gemini = vec![json!([
            {"usageMetadata": {"promptTokenCount": 100}},
            {"usageMetadata": {"promptTokenCount": 100, "cachedContentTokenCount": 90, "candidatesTokenCount": 7}},
        ])];
        let llama = vec![json!({"usage": null}), json!({"timings": {"prompt_n": 10, "cache_n": 90, "predicted_n": 7}})];
        for events in [anthropic, gemini, llama] {
            let mut reader = UsageReader::default();
            events.iter().for_each(|event| reader.read(event));
            assert_eq!(reader.usage(), Some(TokenUsage::reported(100, 90, 7)), "{events:?}");
        }
    }
}
