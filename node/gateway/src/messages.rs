//! A request's messages, decoded and split into turns. The conversation's next request can continue from them.

use std::ops::{Deref, Range};

use folklore_api::without_surrogates;
use folklore_formats::turns::{self, Turn};
use serde_json::{Value, json, value::RawValue};

use super::{
    api::Api,
    bedrock,
    body::{MAX_VALUES, count_values},
    gemini,
    history::Outline,
    interactions,
    scan::Scanner,
    thinking,
};

/// The first message has the system prompt, in the APIs that keep that apart.
pub(crate) struct Messages {
    decoded: Vec<Value>,
    /// The offset in the body at which the list's elements begin. 0 if there is one message and no list.
    pub start: usize,
    /// One for each message after the first.
    pub sources: Vec<MessageJson>,
    /// How many of `decoded` the turns are up to date with.
    settled: usize,
    pub turns: Vec<Turn>,
    pub outline: Outline,
    /// Whether messages were left out at the end, because the request is too long.
    pub is_cut: bool,
}

/// The position and size of one message in a request's JSON.
pub(crate) struct MessageJson {
    /// Relative to [`Messages::start`].
    pub span: Range<usize>,
    /// The JSON values in the messages up to and including this one.
    values: usize,
    pub lists_tools: bool,
}

impl Default for Messages {
    fn default() -> Self {
        Self {
            decoded: vec![Value::Null],
            start: 0,
            sources: Vec::new(),
            settled: 0,
            turns: Vec::new(),
            outline: Outline::default(),
            is_cut: false,
        }
    }
}

impl Deref for Messages {
    type Target = [Value];

    fn deref(&self) -> &[Value] {
        &self.decoded
    }
}

impl Messages {
    pub fn value_count(&self) -> usize {
        self.sources.last().map_or(0, |source| source.values)
    }

    /// One of the messages as a slice of the request's `body`.
    pub fn raw<'a>(&self, body: &'a [u8], source: &MessageJson) -> Option<&'a RawValue> {
        serde_json::from_slice(&body[self.start..][source.span.clone()]).ok()
    }

    /// Keeps the messages with which `new` begins, byte for byte. They were read from `old`.
    pub fn keep_shared(&mut self, old: &[u8], new: &[u8]) {
        let mut shared = 0;
        let mut compared = 0;
        for MessageJson { span, .. } in &self.sources {
            let bytes = &old[compared..span.end];
            // A number might go on in the new list.
            if new.get(compared..span.end) != Some(bytes) || bytes.last().is_some_and(u8::is_ascii_digit) {
                break;
            }
            shared += 1;
            compared = span.end;
        }
        self.sources.truncate(shared);
        self.decoded.truncate(1 + shared);
        self.settled = self.decoded.len();
        self.is_cut = false;
    }

    /// Reads a list from after its opening bracket. It must begin with the messages that are here already.
    pub fn read_list(&mut self, api: Api, scanner: &mut Scanner<'_>) -> Option<()> {
        self.start = scanner.offset;
        scanner.offset += self.sources.last().map_or(0, |source| source.span.end);
        while !scanner.take(b']') {
            if scanner.offset > self.start && !scanner.take(b',') {
                return None;
            }
            self.read_one(api, scanner)?;
        }
        Some(())
    }

    pub fn read_one(&mut self, api: Api, scanner: &mut Scanner<'_>) -> Option<()> {
        let (raw, span) = scanner.value()?;
        let values = self.value_count() + 1 + count_values(raw.get().as_bytes());
        self.is_cut |= values > MAX_VALUES;
        if self.is_cut {
            return Some(());
        }
        let message = decode(raw)?;
        let lists_tools = api.tools_field().is_some_and(|name| message.get(name).is_some());
        self.sources.push(MessageJson { span: span.start - self.start..span.end - self.start, values, lists_tools });
        self.decoded.push(match message {
            Value::String(text) => json!({"role": "user", "content": text}),
            content if api == Api::Gemini => gemini::message(&content),
            step if api == Api::Interactions => interactions::message(&step),
            message if api == Api::Converse => bedrock::message(&message),
            message if api == Api::Chat => thinking::with_routed_block(message),
            message => message,
        });
        Some(())
    }

    /// Adds the system prompt, and brings the turns up to date.
    pub fn finish(&mut self, system: Value) {
        let system = if system.get("parts").is_some() { gemini::message(&system)["content"].take() } else { system };
        let first = json!({"role": "system", "content": system});
        if self.decoded[0] != first {
            self.decoded[0] = first;
            self.settled = 0;
        }
        if self.is_cut {
            // The last reply identifies the conversation, and is a turn only if something follows it.
            self.decoded.push(json!({"role": "tool", "content": ""}));
        }
        let kept = turns::update(&mut self.turns, &self.decoded, self.settled);
        self.outline.truncate(kept);
        self.outline.extend(&self.turns[kept..]);
    }
}

pub(crate) fn decode(raw: &RawValue) -> Option<Value> {
    serde_json::from_str(raw.get()).or_else(|_| serde_json::from_str(&without_surrogates(raw.get()))).ok()
}
