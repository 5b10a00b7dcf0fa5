//! Finds the model's reply in the bytes of a response, whole or streamed, in any of the APIs.

use std::{collections::BTreeMap, io};

use folklore_formats::{
    turns::Reply,
    usage::{UsageByModel, UsageReader, reasoning_bytes},
};
use serde_json::{Value, json};

use super::{
    api::Api,
    bedrock, gemini,
    hosted::{self, Output},
    interactions, thinking,
};

/// A longer response, or a stream with a longer event, is not read.
const MAX_BUFFERED_BYTES: usize = 16 * 1024 * 1024;
/// The decoded bytes of a response that are read.
const MAX_TOTAL_BYTES: usize = 128 * 1024 * 1024;

/// Something in a response that the conversation's next request may depend on.
pub(crate) enum Finding {
    /// The signature of the first thinking block in a stream.
    Signature(String),
    /// The server generates the reply in the background.
    Queued { id: String },
    /// A later request can continue the reply by its `id`, if it has one.
    Reply { reply: Reply, id: Option<String>, output: Output },
}

/// How a response is divided into events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Framing {
    Whole,
    /// Server-sent events or JSON lines.
    Lines,
    /// The binary frames of Amazon's event streams.
    Frames,
}

impl Framing {
    pub fn of(content_type: &str) -> Self {
        if content_type.contains("amazon.eventstream") {
            Self::Frames
        } else if content_type.contains("event-stream") || content_type.contains("ndjson") {
            Self::Lines
        } else {
            Self::Whole
        }
    }
}

pub(crate) struct ReplyParser {
    api: Api,
    framing: Framing,
    /// The whole body, or the incomplete last event of a stream.
    buffer: Vec<u8>,
    total_bytes: usize,
    deltas: Deltas,
    usage: UsageReader,
    reasoning_bytes: usize,
    findings: Vec<Finding>,
    /// Whether the response has had its reply, or an error in its place.
    is_finished: bool,
    /// Whether a Chat Completions stream has had its last line.
    is_done: bool,
}

/// The parts of a streamed reply.
#[derive(Default)]
struct Deltas {
    /// By content block.
    texts: BTreeMap<u64, String>,
    /// By index.
    calls: BTreeMap<u64, PartialCall>,
    /// Finished output items, for servers whose last event does not repeat them, Anthropic's blocks as they
    /// began, or Gemini's parts.
    items: Vec<Value>,
    message_id: Option<String>,
    signature: Option<String>,
}

#[derive(Default)]
struct PartialCall {
    id: String,
    name: String,
    arguments: String,
}

impl ReplyParser {
    pub fn new(api: Api, framing: Framing) -> Self {
        Self {
            api,
            framing,
            buffer: Vec::new(),
            total_bytes: 0,
            deltas: Deltas::default(),
            usage: UsageReader::default(),
            reasoning_bytes: 0,
            findings: Vec::new(),
            is_finished: false,
            is_done: false,
        }
    }

    /// Takes the next bytes. Returns what a stream's complete events have shown.
    pub fn push(&mut self, bytes: &[u8]) -> io::Result<Vec<Finding>> {
        self.total_bytes += bytes.len();
        if self.buffer.len() + bytes.len() > MAX_BUFFERED_BYTES || self.total_bytes > MAX_TOTAL_BYTES {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        match self.framing {
            Framing::Whole => self.buffer.extend_from_slice(bytes),
            Framing::Lines => self.push_lines(bytes),
            Framing::Frames => {
                self.buffer.extend_from_slice(bytes);
                for event in bedrock::take_events(&mut self.buffer)? {
                    self.event(event);
                }
            }
        }
        Ok(std::mem::take(&mut self.findings))
    }

    fn push_lines(&mut self, bytes: &[u8]) {
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.buffer.extend_from_slice(piece);
            if piece.ends_with(b"\n") {
                let line = std::mem::take(&mut self.buffer);
                let data = line.strip_prefix(b"data:").unwrap_or(&line);
                if let Ok(event) = serde_json::from_slice(data) {
                    self.event(event);
                } else if self.api == Api::Chat && data.trim_ascii() == b"[DONE]" {
                    self.is_done = true;
                    // Some servers send no `finish_reason`.
                    if !self.is_finished {
                        self.answered(self.deltas.reply(), None);
                    }
                }
            }
        }
    }

    /// Parses a response that is not streamed, if all of it has arrived.
    pub fn flush(&mut self) -> Vec<Finding> {
        if self.framing == Framing::Whole
            && matches!(self.buffer.trim_ascii_end().last(), Some(b'}' | b']'))
            && let Ok(response) = serde_json::from_slice(&self.buffer)
        {
            self.buffer = Vec::new();
            self.usage.read(&response);
            self.whole(&response);
        }
        std::mem::take(&mut self.findings)
    }

    /// The tokens that the response has reported so far. A stream may report them after its reply.
    pub fn usage(&self) -> Option<&UsageByModel> {
        self.usage.usage()
    }

    /// Whether the response is a Chat Completions stream that has not had its last line.
    pub fn may_report_usage(&self) -> bool {
        self.api == Api::Chat && self.framing == Framing::Lines && !self.is_done
    }

    /// The size of the reasoning that the response has shown so far.
    pub fn reasoning_bytes(&self) -> usize {
        self.reasoning_bytes
    }

    fn answered(&mut self, reply: Reply, id: Option<&str>) {
        self.is_finished = true;
        let has_output = matches!(self.api, Api::Messages | Api::Responses);
        let output = if has_output { Output(self.deltas.items.clone()) } else { Output::default() };
        self.findings.push(Finding::Reply { reply, id: id.map(String::from), output });
    }

    fn queued(&mut self, response: &Value) {
        if let Some(id) = response["id"].as_str() {
            self.findings.push(Finding::Queued { id: id.to_owned() });
        }
    }

    fn signed(&mut self, signature: &Value) {
        let signature = signature.as_str().unwrap_or_default();
        if self.deltas.signature.is_none() && !signature.is_empty() {
            self.deltas.signature = Some(signature.to_owned());
            self.findings.push(Finding::Signature(signature.to_owned()));
        }
    }

    fn whole(&mut self, response: &Value) {
        // Some servers report an error with the status 200.
        if response["error"].is_object() {
            return;
        }
        // A stream's last event may repeat its reasoning, or be the only one to have it.
        let of_items = self.deltas.items.iter().map(reasoning_bytes).sum();
        self.reasoning_bytes = self.reasoning_bytes.max(reasoning_bytes(response)).max(of_items);
        let items: &[Value] = match self.api {
            Api::Chat => &[thinking::with_routed_block(response["choices"][0]["message"].clone())],
            Api::Ollama => std::slice::from_ref(&response["message"]),
            Api::Messages => {
                self.deltas.items = response["content"].as_array().cloned().unwrap_or_default();
                std::slice::from_ref(response)
            }
            Api::Converse => &[bedrock::message(&response["output"]["message"])],
            Api::Responses | Api::Interactions
                if response["status"] == "queued" || response["status"] == "in_progress" =>
            {
                return self.queued(response);
            }
            Api::Responses => {
                if let Some(output) = response["output"].as_array().filter(|it| !it.is_empty()) {
                    self.deltas.items.clone_from(output);
                }
                &self.deltas.items
            }
            Api::Interactions => {
                let steps = response["steps"].as_array().filter(|steps| !steps.is_empty());
                let reply = steps.map_or_else(|| self.deltas.reply(), |steps| interactions::reply(steps));
                return self.answered(reply, response["id"].as_str());
            }
            // Without `alt=sse`, a stream is one list of chunks.
            Api::Gemini => {
                for chunk in response.as_array().map_or(std::slice::from_ref(response), Vec::as_slice) {
                    gemini::extend(&mut self.deltas.items, &chunk["candidates"][0]["content"]);
                }
                return self.gemini_end();
            }
        };
        let id = if matches!(self.api, Api::Responses | Api::Messages) { response["id"].as_str() } else { None };
        self.answered(Reply::of(items), id);
    }

    fn gemini_end(&mut self) {
        let message = gemini::message(&json!({"role": "model", "parts": self.deltas.items}));
        self.answered(Reply::of(&[message]), None);
    }

    fn gemini_chunk(&mut self, candidate: &Value) {
        gemini::extend(&mut self.deltas.items, &candidate["content"]);
        if candidate["finishReason"].is_string() {
            self.gemini_end();
        }
    }

    fn interaction_event(&mut self, event: &Value) {
        let index = event["index"].as_u64().unwrap_or(0);
        let step = &event["step"];
        let delta = &event["delta"];
        match event["event_type"].as_str().unwrap_or_default() {
            "step.start" if step["type"] == "function_call" => {
                // Arguments that are streamed start as an empty object.
                let is_whole = step["arguments"].as_object().is_some_and(|fields| !fields.is_empty());
                let arguments = if is_whole { step["arguments"].to_string().into() } else { Value::Null };
                self.deltas.add_call(index, &step["id"], &step["name"], &arguments);
            }
            "step.start" if step["type"] == "model_output" => {
                for part in step["content"].as_array().into_iter().flatten() {
                    self.deltas.add_text(index, &part["text"]);
                }
            }
            "step.delta" if self.deltas.calls.contains_key(&index) => {
                self.deltas.add_call(index, &Value::Null, &Value::Null, &delta["arguments"]);
            }
            "step.delta" if delta["type"] == "text" => self.deltas.add_text(index, &delta["text"]),
            "interaction.completed" => self.whole(&event["interaction"]),
            _ => {}
        }
    }

    fn converse_event(&mut self, event: &Value) {
        let index = event["contentBlockIndex"].as_u64().unwrap_or(0);
        let delta = &event["delta"];
        if let Some(call) = event["start"].get("toolUse").or(delta.get("toolUse")) {
            self.deltas.add_call(index, &call["toolUseId"], &call["name"], &call["input"]);
        } else if let Some(reasoning) = delta.get("reasoningContent") {
            self.signed(bedrock::signature(reasoning));
        } else if let Some(text) = delta.get("text") {
            self.deltas.add_text(index, text);
        } else if event["stopReason"].is_string() {
            self.answered(self.deltas.reply(), None);
        }
    }

    fn ollama_chunk(&mut self, chunk: &Value) {
        self.deltas.add_text(0, &chunk["message"]["content"]);
        for call in chunk["message"]["tool_calls"].as_array().into_iter().flatten() {
            let arguments = call["function"]["arguments"].to_string().into();
            self.deltas.add_call(self.deltas.calls.len() as u64, &call["id"], &call["function"]["name"], &arguments);
        }
        if chunk["done"] == true {
            self.answered(self.deltas.reply(), None);
        }
    }

    fn event(&mut self, mut event: Value) {
        self.usage.read(&event);
        self.reasoning_bytes += reasoning_bytes(&event);
        if event["error"].is_object() {
            self.is_finished = true;
            return;
        }
        match self.api {
            Api::Gemini => return self.gemini_chunk(&event["candidates"][0]),
            Api::Interactions => return self.interaction_event(&event),
            Api::Converse => return self.converse_event(&event),
            Api::Ollama => return self.ollama_chunk(&event),
            Api::Chat | Api::Responses | Api::Messages => {}
        }
        let index = event["index"].as_u64().unwrap_or(0);
        let delta = &event["delta"];
        match event["type"].as_str().unwrap_or_default() {
            "response.output_item.done" => self.deltas.items.extend(event.get_mut("item").map(Value::take)),
            "response.completed" | "response.incomplete" => self.whole(&event["response"]),
            // The client may leave this stream, and fetch the reply later.
            "response.created" if event["response"]["background"] == true => self.queued(&event["response"]),
            "message_start" => self.message_start(&event["message"]),
            "content_block_start" => self.block_start(index, &event["content_block"]),
            "content_block_delta" if delta["type"] == "compaction_delta" => {
                let mut block = delta.clone();
                block["type"] = "compaction".into();
                self.deltas.items.push(block);
            }
            "content_block_delta" if delta["signature"].is_string() => self.signed(&delta["signature"]),
            "content_block_delta" if delta["partial_json"].is_string() => {
                self.deltas.add_call(index, &Value::Null, &Value::Null, &delta["partial_json"]);
            }
            "content_block_delta" => self.deltas.add_text(index, &delta["text"]),
            "message_delta" => self.message_end(),
            "message_stop" if !self.is_finished => self.message_end(),
            _ => self.chat_chunk(&event["choices"][0]),
        }
    }

    /// A message that resumes the model's program may begin with its calls.
    fn message_start(&mut self, message: &Value) {
        self.deltas.message_id = message["id"].as_str().map(String::from);
        for (block, index) in message["content"].as_array().into_iter().flatten().zip(0..) {
            self.block_start(index, block);
        }
    }

    fn block_start(&mut self, index: u64, block: &Value) {
        if block["type"] == "redacted_thinking" {
            self.signed(&block["data"]);
        } else if block["id"].is_string() {
            // The arguments of a program's call are not generated, so they may come at once.
            let has_input = block["input"].as_object().is_some_and(|fields| !fields.is_empty());
            let is_whole = has_input && hosted::program_call_id(block).is_some();
            let arguments = if is_whole { block["input"].to_string().into() } else { Value::Null };
            self.deltas.add_call(index, &block["id"], &block["name"], &arguments);
        }
        self.deltas.items.push(block.clone());
    }

    fn message_end(&mut self) {
        let id = self.deltas.message_id.clone();
        self.answered(self.deltas.reply(), id.as_deref());
    }

    /// Of several choices, the first is followed.
    fn chat_chunk(&mut self, choice: &Value) {
        if choice["index"].as_u64().unwrap_or(0) != 0 {
            return;
        }
        if let Some(signature) = thinking::routed_signature(&choice["delta"]) {
            self.signed(signature);
        }
        self.deltas.add_text(0, &choice["delta"]["content"]);
        for (call, position) in choice["delta"]["tool_calls"].as_array().into_iter().flatten().zip(0..) {
            let index = call["index"].as_u64().unwrap_or(position);
            let function = &call["function"];
            self.deltas.add_call(index, &call["id"], &function["name"], &function["arguments"]);
        }
        if choice["finish_reason"].as_str().is_some_and(|reason| !reason.is_empty()) {
            self.answered(self.deltas.reply(), None);
        }
    }
}

impl Deltas {
    fn add_text(&mut self, index: u64, text: &Value) {
        self.texts.entry(index).or_default().extend(text.as_str());
    }

    /// Some servers repeat the id and the name in every chunk.
    fn add_call(&mut self, index: u64, id: &Value, name: &Value, arguments: &Value) {
        let call = self.calls.entry(index).or_default();
        if call.id.is_empty() {
            call.id.extend(id.as_str());
        }
        if call.name.is_empty() {
            call.name.extend(name.as_str());
        }
        call.arguments.extend(arguments.as_str());
    }

    fn reply(&self) -> Reply {
        let call = |call: &PartialCall| {
            let arguments = if call.arguments.is_empty() { "{}" } else { &call.arguments };
            json!({"id": call.id, "name": call.name, "arguments": arguments})
        };
        let content: Vec<&String> = self.texts.values().collect();
        let calls: Vec<Value> = self.calls.values().map(call).collect();
        let mut reply = Reply::of(&[json!({"role": "assistant", "content": content, "tool_calls": calls})]);
        reply.signature.clone_from(&self.signature);
        reply
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Describes what is found in a response that arrives one byte at a time.
    fn findings(api: Api, framing: Framing, body: &str) -> Vec<String> {
        let mut parser = ReplyParser::new(api, framing);
        let mut findings = Vec::new();
        for byte in body.bytes() {
            findings.extend(parser.push(&[byte]).unwrap());
            findings.extend(parser.flush());
        }
        let describe = |finding| match finding {
            Finding::Signature(signature) => format!("signed {signature}"),
            Finding::Queued { id } => format!("queued {id}"),
            Finding::Reply { reply, id, .. } => {
                let actions = reply.calls.into_iter().map(|(_, action)| format!(" `{action}`"));
                let id = id.map(|id| format!(" as {id}"));
                [reply.text].into_iter().chain(actions).chain(id).collect()
            }
        };
        findings.into_iter().map(describe).collect()
    }

    #[test]
    fn a_whole_response_is_read_in_every_api() {
        let message = json!({"role": "assistant", "content": "Hello"});
        for (api, response, expected) in [
            (Api::Chat, json!({"id": "c1", "choices": [{"message": message}]}), "Hello"),
            (Api::Ollama, json!({"message": message}), "Hello"),
            (Api::Messages, json!({"role": "assistant", "content": [{"type": "text", "text": "Hello"}]}), "Hello"),
            (Api::Gemini, json!({"candidates": [{"content": {"parts": [{"text": "Hello"}]}}]}), "Hello"),
            (Api::Responses, json!({"id": "r1", "output": [message]}), "Hello as r1"),
            (Api::Responses, json!({"id": "r1", "status": "queued"}), "queued r1"),
        ] {
            assert_eq!(findings(api, Framing::Whole, &response.to_string()), [expected], "{response}");
        }
    }

    #[test]
    fn a_streamed_reply_is_reported_once_when_it_is_complete() {
        let chat_call = |arguments: &str| {
            let call = json!({"index": 0, "id": "1", "function": {"name": "bash", "arguments": arguments}});
            json!({"choices": [{"delta": {"tool_calls": [call]}}]})
        };
        let chat = vec![
            json!({"choices": [{"delta": {"content": "Look"}}]}),
            json!({"choices": [{"index": 1, "delta": {"content": "another choice"}}]}),
            chat_call(r#"{"command":"#),
            chat_call(r#""ls"}"#),
            json!({"choices": [{"finish_reason": "tool_calls"}]}),
        ];
        let messages = vec![
            json!({"type": "content_block_delta", "index": 0, "delta": {"signature": "s1"}}),
            json!({"type": "content_block_delta", "index": 1, "delta": {"text": "Look"}}),
            json!({"type": "content_block_start", "index": 2, "content_block": {"id": "1", "name": "bash"}}),
            json!({"type": "content_block_delta", "index": 2, "delta": {"partial_json": r#"{"command":"ls"}"#}}),
            json!({"type": "message_delta"}),
        ];
        let responses = vec![
            json!({"type": "response.output_item.done", "item": {"role": "assistant", "content": "Look"}}),
            json!({"type": "response.completed", "response": {"id": "r1", "output": []}}),
        ];
        let gemini = vec![
            json!({"candidates": [{"content": {"parts": [{"text": "hmm", "thought": true}, {"text": "Lo"}]}}]}),
            json!({"candidates": [{"content": {"parts": [{"text": "ok"}]}, "finishReason": "STOP"}]}),
        ];
        let ollama = vec![json!({"message": {"content": "Lo"}}), json!({"message": {"content": "ok"}, "done": true})];
        for (api, events, expected) in [
            (Api::Chat, chat, vec!["Look `ls`"]),
            (Api::Messages, messages, vec!["signed s1", "Look `ls`"]),
            (Api::Responses, responses, vec!["Look as r1"]),
            (Api::Gemini, gemini, vec!["Look"]),
            (Api::Ollama, ollama, vec!["Look"]),
        ] {
            let prefix = if api == Api::Ollama { "" } else { "data: " };
            let lines: Vec<String> = events.iter().map(|event| format!("{prefix}{event}\n\n")).collect();
            assert_eq!(findings(api, Framing::Lines, &lines.concat()), expected, "{api:?}");
        }
    }
}
