//! Removes thinking blocks that the provider refuses.
//!
//! Anthropic signs a thinking block together with all earlier messages, and so with the text that a gateway added. If
//! that text is lost, because another daemon has the receipt or the lesson was erased, the block is refused for good.
//! The conversation can go on only without it.

use axum::body::Bytes;
use serde_json::{Value, json, value::RawValue};

use super::{
    bedrock,
    history::{Mark, mark_of_signature},
    splice::{elements, field, fields, replace},
};

/// The fields in which routers such as LiteLLM and OpenRouter keep signed thinking in a Chat Completions message.
const ROUTED_BLOCKS: [&str; 2] = ["thinking_blocks", "reasoning_details"];
/// The fields in which they repeat its text.
const ROUTED_TEXTS: [&str; 2] = ["reasoning_content", "reasoning"];

/// The first of Anthropic's signatures in a router's message, or in a streamed piece of one.
pub(crate) fn routed_signature(message: &Value) -> Option<&Value> {
    let blocks = ROUTED_BLOCKS.iter().filter_map(|name| message[name].as_array()).flatten();
    blocks
        .filter(|block| block["format"].as_str().is_none_or(|format| format.starts_with("anthropic")))
        .flat_map(|block| [&block["signature"], &block["data"]])
        .find(|signature| signature.as_str().is_some_and(|text| !text.is_empty()))
}

/// A router's message with its signature in a content block, where Anthropic has it.
pub(crate) fn with_routed_block(mut message: Value) -> Value {
    if message["role"] == "assistant"
        && let Some(signature) = routed_signature(&message)
    {
        let mut blocks = vec![json!({"type": "thinking", "signature": signature})];
        match message["content"].take() {
            Value::Array(parts) => blocks.extend(parts),
            Value::Null => {}
            text => blocks.push(text),
        }
        message["content"] = blocks.into();
    }
    message
}

/// Whether the body of a response with status 400 blames a thinking block.
pub(crate) fn is_refusal(error: &str) -> bool {
    error.contains("thinking") && (error.contains("block") || error.contains("signature"))
}

/// The request without the thinking of the reply that has the signature `last`, and of all replies before it.
/// `None` if it has no such reply.
pub(crate) fn remove_through(body: &[u8], last: Mark) -> Option<Bytes> {
    let list = field(serde_json::from_slice(body).ok()?, "messages")?;
    let messages: Vec<Message<'_>> = elements(list)?.into_iter().map(Message::read).collect();
    let signed = messages.iter().rposition(|message| message.signatures.contains(&last))?;
    // A reply may go on in further messages.
    let end = signed + messages[signed..].iter().take_while(|message| message.is_reply).count();
    let mut kept: Vec<Vec<u8>> = messages[..end].iter().filter_map(Message::without_thinking).collect();
    kept.extend(messages[end..].iter().map(|message| message.source.to_vec()));
    Some(replace(body, list, &list_of(&kept)).into())
}

#[derive(Default)]
struct Message<'a> {
    source: &'a [u8],
    is_reply: bool,
    /// The message without the thinking in a router's fields, if it has any.
    without_routed: Option<Vec<u8>>,
    /// `None` unless the model wrote the message.
    content: Option<&'a RawValue>,
    /// One for each thinking block.
    signatures: Vec<Mark>,
    other_blocks: Vec<Vec<u8>>,
}

impl<'a> Message<'a> {
    fn read(raw: &'a RawValue) -> Self {
        let mut message = Self { source: raw.get().as_bytes(), ..Self::default() };
        let mut fields = fields(raw).unwrap_or_default();
        if fields.get("role").is_some_and(|role| role.get() == "\"assistant\"") {
            message.content = fields.get("content").copied();
            message.is_reply = true;
            let decoded: Value = serde_json::from_str(raw.get()).unwrap_or_default();
            if let Some(signature) = routed_signature(&decoded).and_then(Value::as_str) {
                message.signatures.push(mark_of_signature(signature));
                for name in ROUTED_BLOCKS.into_iter().chain(ROUTED_TEXTS) {
                    fields.remove(name);
                }
                message.without_routed = serde_json::to_vec(&fields).ok();
            }
        }
        for block in message.content.and_then(elements).unwrap_or_default() {
            match signature_of(block) {
                Some(signature) => message.signatures.push(signature),
                None => message.other_blocks.push(block.get().into()),
            }
        }
        message
    }

    /// `None` if nothing is left, because an empty message would be refused too.
    fn without_thinking(&self) -> Option<Vec<u8>> {
        if let Some(rest) = &self.without_routed {
            // Some clients repeat the thinking in the content.
            return Message::read(serde_json::from_slice(rest).ok()?).without_thinking();
        }
        if self.signatures.is_empty() {
            return Some(self.source.to_vec());
        }
        if self.other_blocks.is_empty() {
            return None;
        }
        Some(replace(self.source, self.content?, &list_of(&self.other_blocks)))
    }
}

/// `None` if the block is not thinking.
fn signature_of(block: &RawValue) -> Option<Mark> {
    let block: Value = serde_json::from_str(block.get()).ok()?;
    let signature = match block["type"].as_str() {
        Some("thinking") => &block["signature"],
        Some("redacted_thinking") => &block["data"],
        _ => bedrock::signature(block.get("reasoningContent")?),
    };
    Some(mark_of_signature(signature.as_str().unwrap_or_default()))
}

fn list_of(elements: &[Vec<u8>]) -> Vec<u8> {
    [b"[".as_slice(), &elements.join(&b','), b"]"].concat()
}
