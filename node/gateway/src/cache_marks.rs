//! Reads a client's cache marks, and decides whether the gateway may add one.
//!
//! Anthropic and Bedrock cache only up to a mark, and OpenAI only whole prompts without one. Writing a cache costs
//! extra, and other servers may refuse the field, so the gateway sets only a kind of mark that the client sets too.
//! The exception is OpenAI's newer models, which write the whole prompt anyway. A mark then costs nothing.

use serde_json::value::RawValue;

use super::{
    mark_syntax::{CacheMark, MarkKind},
    request::ModelRequest,
    splice::{field, fields, one_or_more},
};

/// The providers refuse or ignore further marks.
const MAX_MARKS: usize = 4;
/// The fields through which a request leads to marks. A schema or a call's arguments may only look like one.
const HOLDERS: [&str; 8] = ["system", "tools", "toolConfig", "function", "tool_calls", "content", "output", "source"];
const MAX_DEPTH: u8 = 5;
/// From this version on, GPT writes each prompt to its cache, and takes marks.
const FIRST_GPT_WITH_MARKS: (u32, u32) = (5, 6);

/// The marks in a request.
pub(crate) struct ClientMarks {
    /// Each with the index of its message. Those of the tools and the system prompt have 0.
    marks: Vec<(usize, CacheMark)>,
    /// How many the request may have. It is 0 if the gateway cannot see all of them.
    limit: usize,
    /// Whether the provider writes the prompt to its cache without any mark.
    is_cached_anyway: bool,
}

impl ClientMarks {
    pub fn of(request: &ModelRequest<'_>) -> Self {
        let mut found = Self { marks: Vec::new(), limit: MAX_MARKS, is_cached_anyway: is_cached_anyway(request) };
        for &kind in MarkKind::of(request.api).iter().filter(|kind| kind.may_be_in(request.body())) {
            for (name, value) in request.other_fields() {
                if name == kind.field() {
                    // The provider puts this one on the last block.
                    found.add(kind, usize::MAX, value);
                } else if HOLDERS.contains(&name.as_str()) {
                    found.search(kind, 0, value, MAX_DEPTH);
                }
            }
            for (at, message) in request.messages_where(|json| kind.may_be_in(json)) {
                found.search(kind, at, message, MAX_DEPTH);
            }
        }
        if request.is_too_long || request.is_in_message_thread {
            found.limit = 0;
        } else if found.marks.iter().any(|(_, mark)| mark.kind == MarkKind::Breakpoint) && !is_explicit(request) {
            // OpenAI's own mark on the latest message counts too.
            found.limit -= 1;
        }
        found
    }

    /// Whether the request is one that can take a mark, now or when the client has one to spare.
    pub fn allows_marks(&self) -> bool {
        !self.marks.is_empty() || self.is_cached_anyway
    }

    /// The mark for a part at the start of the message `at`, if the request allows marks and has one to spare.
    ///
    /// It is long only if a later one is, because Anthropic wants the longer marks first.
    pub fn spare(&self, at: usize) -> Option<CacheMark> {
        let kind = match self.marks.first() {
            Some((_, mark)) => mark.kind,
            None if self.is_cached_anyway => MarkKind::Breakpoint,
            None => return None,
        };
        let is_long = self.marks.iter().any(|(message, mark)| *message >= at && mark.is_long);
        (self.marks.len() < self.limit).then_some(CacheMark { kind, is_long, is_untried: self.marks.is_empty() })
    }

    fn search(&mut self, kind: MarkKind, at: usize, value: &RawValue, depth: u8) {
        let Some(depth) = depth.checked_sub(1) else { return };
        for (name, inner) in one_or_more(value).into_iter().filter_map(fields).flatten() {
            if name == kind.field() {
                self.add(kind, at, inner);
            } else if HOLDERS.contains(&name.as_str()) {
                self.search(kind, at, inner, depth);
            }
        }
    }

    fn add(&mut self, kind: MarkKind, at: usize, mark: &RawValue) {
        if let Some(mark) = fields(mark) {
            let is_long = mark.get("ttl").is_some_and(|ttl| ttl.get() == kind.long_lifetime());
            self.marks.push((at, CacheMark { kind, is_long, is_untried: false }));
        }
    }
}

fn cache_options<'a>(request: &ModelRequest<'a>) -> Option<&'a RawValue> {
    let found = request.other_fields().iter().find(|(name, _)| name == "prompt_cache_options");
    found.map(|(_, options)| *options).filter(|options| options.get() != "null")
}

/// Whether a request to OpenAI asks for no marks but its own.
fn is_explicit(request: &ModelRequest<'_>) -> bool {
    cache_options(request).and_then(|options| field(options, "mode")).is_some_and(|mode| mode.get() == "\"explicit\"")
}

/// A deployment's name may hide its model, but only those models take `prompt_cache_options`.
fn is_cached_anyway(request: &ModelRequest<'_>) -> bool {
    let is_new_gpt = gpt_version(&request.model).is_some_and(|version| version >= FIRST_GPT_WITH_MARKS);
    MarkKind::of(request.api).contains(&MarkKind::Breakpoint)
        && (is_new_gpt || cache_options(request).is_some())
        && !is_explicit(request)
}

/// The version in a name such as `gpt-5.6-sol` or `openai/gpt-6`. Azure's `gpt-35-turbo` has none.
fn gpt_version(model: &str) -> Option<(u32, u32)> {
    let version = model.rsplit('/').next()?.strip_prefix("gpt-")?.split('-').next()?;
    let (major, minor) = version.split_once('.').unwrap_or((version, "0"));
    (major.len() == 1).then_some((major.parse().ok()?, minor.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::api::Api;

    fn spare(api: Api, body: &Value) -> Option<(MarkKind, bool)> {
        let body = body.to_string();
        let request = ModelRequest::parse(api, "", body.as_bytes()).unwrap();
        ClientMarks::of(&request).spare(1).map(|mark| (mark.kind, mark.is_long))
    }

    fn user(content: Value) -> Value {
        json!([{"role": "user", "content": content}])
    }

    #[test]
    fn anthropics_marks_count_wherever_they_stand_and_the_longer_ones_stay_first() {
        let short = json!({"type": "text", "text": "a", "cache_control": {"type": "ephemeral"}});
        let long = json!({"type": "text", "text": "a", "cache_control": {"type": "ephemeral", "ttl": "1h"}});
        let result = json!({"type": "tool_result", "content": [short]});
        let plain = user(json!("Set cache_control."));
        let lookalike = json!({"input_schema": {"cache_control": {}}, "cache_control": null});
        for (body, is_long) in [
            (json!({"messages": plain}), None),
            (json!({"messages": plain, "tools": [lookalike]}), None),
            (json!({"messages": user(json!([{"type": "tool_use", "input": short}]))}), None),
            (json!({"messages": plain, "system": [short]}), Some(false)),
            (json!({"messages": plain, "system": [long]}), Some(false)),
            (json!({"messages": plain, "cache_control": long["cache_control"]}), Some(true)),
            (json!({"messages": user(json!([long, short])), "system": [long]}), Some(true)),
            (json!({"messages": user(json!([result, short])), "system": [short], "tools": [short]}), None),
            (json!({"messages": user(json!([short, short, short])), "cache_control": {"type": "ephemeral"}}), None),
            (json!({"messages": user(json!([short])), "thread": {}}), None),
        ] {
            assert_eq!(spare(Api::Messages, &body), is_long.map(|it| (MarkKind::CacheControl, it)), "{body}");
        }
    }

    #[test]
    fn each_api_gets_the_kind_of_mark_that_its_client_sets() {
        let point = json!({"cachePoint": {"type": "default", "ttl": "1h"}});
        let part = json!({"text": "a", "prompt_cache_breakpoint": {"mode": "explicit"}});
        let three = user(json!([part, part, part]));
        let routed = json!([{"role": "user", "content": "a", "cache_control": {"type": "ephemeral"}}]);
        for (api, body, expected) in [
            (Api::Chat, json!({"messages": routed}), Some((MarkKind::CacheControl, false))),
            (Api::Ollama, json!({"messages": routed}), None),
            (Api::Chat, json!({"messages": user(json!([part]))}), Some((MarkKind::Breakpoint, false))),
            (Api::Responses, json!({"input": three}), None),
            (
                Api::Responses,
                json!({"input": three, "prompt_cache_options": {"mode": "explicit"}}),
                Some((MarkKind::Breakpoint, false)),
            ),
            (Api::Converse, json!({"messages": user(json!([point]))}), Some((MarkKind::CachePoint, true))),
            (
                Api::Converse,
                json!({"messages": user(json!([point, point])), "system": [point], "toolConfig": {"tools": [point]}}),
                None,
            ),
        ] {
            assert_eq!(spare(api, &body), expected, "{body}");
        }
    }
}
