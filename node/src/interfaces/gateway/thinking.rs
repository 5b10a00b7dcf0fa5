//! Removes thinking blocks that the provider refuses.
//!
//! Anthropic signs a thinking block together with all earlier messages, and so with the text that a gateway added. If
//! that text is lost, because another daemon has the receipt or the lesson was erased, the block is refused for good.
//! The conversation can go on only without it.

use axum::body::Bytes;
use serde_json::{Value, value::RawValue};

use super::{
    bedrock,
    history::{Mark, mark_of_signature},
    splice::{elements, field, fields, replace},
};

/// Whether the body of a response with status 400 blames a thinking block.
pub(super) fn is_refusal(error: &str) -> bool {
    error.contains("thinking") && (error.contains("block") || error.contains("signature"))
}

/// The request without the thinking of the reply that has the signature `last`, and of all replies before it.
/// `None` if it has no such reply.
pub(super) fn remove_through(body: &[u8], last: Mark) -> Option<Bytes> {
    let list = field(serde_json::from_slice(body).ok()?, "messages")?;
    let messages: Vec<Message<'_>> = elements(list)?.into_iter().map(Message::read).collect();
    let signed = messages.iter().rposition(|message| message.signatures.contains(&last))?;
    // A reply may go on in further messages.
    let end = signed + messages[signed..].iter().take_while(|message| message.content.is_some()).count();
    let mut kept: Vec<Vec<u8>> = messages[..end].iter().filter_map(Message::without_thinking).collect();
    kept.extend(messages[end..].iter().map(|message| message.source.to_vec()));
    Some(replace(body, list, &list_of(&kept)).into())
}

#[derive(Default)]
struct Message<'a> {
    source: &'a [u8],
    /// `None` unless the model wrote the message.
    content: Option<&'a RawValue>,
    /// One for each thinking block.
    signatures: Vec<Mark>,
    other_blocks: Vec<Vec<u8>>,
}

impl<'a> Message<'a> {
    fn read(raw: &'a RawValue) -> Self {
        let mut message = Self { source: raw.get().as_bytes(), ..Self::default() };
        let fields = fields(raw).unwrap_or_default();
        if fields.get("role").is_some_and(|role| role.get() == "\"assistant\"") {
            message.content = fields.get("content").copied();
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
