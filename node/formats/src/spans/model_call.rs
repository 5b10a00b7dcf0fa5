//! Reads a span as a call of a model.

use serde_json::Value;

use super::{
    evaluation::RESPONSE_ID,
    span::Span,
    turn::{Key, Turn, key},
};
use crate::usage::{CallSpan, Tier, TokenUsage, UsageByModel};

/// The attributes that name a span's model.
pub(super) const MODELS: [&str; 3] = ["gen_ai.response.model", "gen_ai.request.model", "llm.model_name"];
/// The attributes that name the tier which has served a call.
const TIERS: [&str; 3] =
    ["openai.response.service_tier", "gen_ai.openai.response.service_tier", "gen_ai.response.service_tier"];
/// The operations and the kinds of span that are one call of a model.
const CALLS: [&str; 6] = ["chat", "text_completion", "generate_content", "call_llm", "LLM", "completion"];
/// Parts of the operations and the kinds whose tokens are no model's turn.
const OTHER_WORK: [&str; 3] = ["embed", "rerank", "retriev"];

/// The span's key and its call. `None` unless it is a call that got a reply, or adds up such calls.
pub(super) fn of(span: &Span, turns: &[(u64, Turn)]) -> Option<(Key, CallSpan)> {
    let kinds = [
        "gen_ai.operation.name",
        "openinference.span.kind",
        "traceloop.span.kind",
        "llm.request.type",
        "ai.operationId",
    ];
    let kinds: Vec<&str> = kinds.iter().filter_map(|name| span.get(&[name])?.as_str()).collect();
    let is_other_work = |kind: &&str| OTHER_WORK.iter().any(|part| kind.to_ascii_lowercase().contains(part));
    if kinds.iter().any(is_other_work) || matches!(turns, [(_, Turn::Execution(_))]) {
        return None;
    }
    let is_call = |kind: &&str| CALLS.contains(kind) || kind.ends_with(".doGenerate") || kind.ends_with(".doStream");
    let is_named_call = kinds.iter().any(is_call);
    let tokens = match TokenUsage::of_attributes(|names| count(span.get(names)?)) {
        Some(tokens) => tokens,
        None if is_named_call && span.error.is_none() => estimate(turns),
        None => return None,
    };
    // The spans of some files have no ids.
    let own_key = span.key().unwrap_or_else(|| key(&[&span.name, &span.start.to_string()]));
    let response = span.text(&[RESPONSE_ID, "ai.response.id"]);
    let tokens = UsageByModel::from(tokens).or_model(&span.text(&MODELS)).or_model(&span.text(&["ai.model.id"]));
    let call = CallSpan {
        id: key(&[&span.trace_id.to_ascii_lowercase(), &own_key.to_string()]),
        name: key(&[&span.name]),
        response: (!response.is_empty()).then(|| key(&[&response])),
        start: span.start,
        end: span.end,
        tokens: with_tier(tokens, span),
        is_total: !kinds.is_empty() && !is_named_call,
    };
    Some((own_key, call))
}

/// The Vercel AI SDK has the tier in a JSON text with each provider's own fields.
fn with_tier(tokens: UsageByModel, span: &Span) -> UsageByModel {
    let mut tokens = tokens.or_tier(&Tier::of_names([span.text(&TIERS).as_str()]));
    let metadata: Value = serde_json::from_str(&span.text(&["ai.response.providerMetadata"])).unwrap_or_default();
    for provider in metadata.as_object().into_iter().flat_map(|providers| providers.values()) {
        tokens = tokens.or_tier_of(provider).or_tier_of(&provider["usage"]).or_tier_of(&provider["usageMetadata"]);
    }
    tokens
}

/// Some exporters write numbers as text or with a decimal point.
fn count(value: &Value) -> Option<u64> {
    match value {
        Value::String(text) => text.parse().ok(),
        number => crate::value::integer(number)?.try_into().ok(),
    }
}

/// The model's reply is what follows the last prompt or result.
fn estimate(turns: &[(u64, Turn)]) -> TokenUsage {
    let mut read_bytes = 0;
    let mut written_bytes = 0;
    for (_, turn) in turns {
        let (written, read) = match turn {
            Turn::User(text) => (0, Some(text)),
            Turn::Assistant(text) | Turn::Thought(text) => (text.len(), None),
            Turn::Call(call) | Turn::Result(call) | Turn::Execution(call) => {
                (call.action.len(), call.observation.as_ref())
            }
        };
        written_bytes += written;
        if let Some(text) = read {
            read_bytes += std::mem::take(&mut written_bytes) + text.len();
        }
    }
    TokenUsage::estimate(read_bytes as u64, written_bytes as u64)
}
