//! Reads a model request in any of the APIs.

use std::{iter, slice, sync::OnceLock};

use folklore_formats::turns::MessagePosition;
use serde::{Deserialize, de::value::MapDeserializer};
use serde_json::{Value, value::RawValue};

use super::{
    api::{self, Api},
    body::{MAX_VALUES, count_values},
    mark_syntax::CacheMark,
    messages::{Messages, decode},
    scan::Scanner,
    splice::{Spot, elements, field, is_media, one_or_more, span},
    tools::Tools,
    traffic::Unread,
};

/// Where the APIs have the schema of a structured answer: a request's field, and the names that it may have within it.
const SCHEMA_PLACES: [(&str, &[&str]); 7] = [
    ("response_format", &[]),
    ("text", &["format"]),
    ("output_format", &[]),
    ("output_config", &["format"]),
    ("outputConfig", &["textFormat"]),
    ("generationConfig", GEMINI_SCHEMAS),
    ("generation_config", GEMINI_SCHEMAS),
];
const GEMINI_SCHEMAS: &[&str] = &["responseSchema", "responseJsonSchema", "response_schema", "response_json_schema"];

/// The parts of a request that identify its conversation.
pub(crate) struct ModelRequest<'a> {
    pub api: Api,
    pub model: String,
    pub messages: Messages,
    /// Whether it exceeds a limit. Its first messages can still tell which texts its conversation was given.
    pub is_too_long: bool,
    /// The id of the response or conversation whose history the server keeps.
    pub continues: Option<String>,
    /// The id of the server's conversation, which the response extends.
    pub thread: Option<String>,
    /// Whether it creates or continues one of Anthropic's message threads, which keep the system prompt and tools too.
    pub is_in_message_thread: bool,
    /// The name of the context cache that holds the start of the request.
    pub cache: Option<String>,
    /// Whether that cache is known to hold tools.
    pub has_cached_tools: bool,
    pub tools: Tools<'a>,
    body: &'a [u8],
    raw_system: Option<&'a RawValue>,
    /// Its fields other than the messages.
    other_fields: Vec<(String, &'a RawValue)>,
    /// Whether the messages are in a list, to which another can be added.
    is_list: bool,
    /// The spot in each part of each message after the first. A message is read once, however many parts get text.
    part_spots: Vec<OnceLock<Vec<Option<Spot>>>>,
}

#[derive(Deserialize)]
struct Envelope<'a> {
    #[serde(borrow, alias = "instructions", alias = "systemInstruction", alias = "system_instruction")]
    system: Option<&'a RawValue>,
    #[serde(borrow)]
    tools: Option<&'a RawValue>,
    #[serde(borrow)]
    functions: Option<&'a RawValue>,
    /// In Converse, this also has the tools.
    #[serde(borrow, alias = "toolConfig", alias = "tool_config")]
    tool_choice: Option<&'a RawValue>,
    /// In Interactions, this has the `tool_choice`.
    #[serde(borrow)]
    generation_config: Option<&'a RawValue>,
    #[serde(alias = "cachedContent")]
    cached_content: Option<String>,
    /// The request whose tokens Gemini is asked to count.
    #[serde(borrow, rename = "generateContentRequest")]
    counted: Option<&'a RawValue>,
    model: Option<String>,
    #[serde(alias = "previous_interaction_id")]
    previous_response_id: Option<String>,
    #[serde(default)]
    conversation: Value,
    #[serde(default)]
    thread: Value,
}

impl<'a> Envelope<'a> {
    /// `input` are the messages that list further tools.
    fn tools(&self, api: Api, input: &[&'a RawValue]) -> Tools<'a> {
        let mut lists = Vec::from_iter(self.tools.or(self.functions));
        lists.extend(input.iter().copied().filter_map(|item| field(item, api.tools_field()?)));
        if api == Api::Converse {
            lists.extend(self.tool_choice.and_then(|config| field(config, "tools")));
        }
        let choice = self.tool_choice.or_else(|| field(self.generation_config?, "tool_choice"));
        Tools::new(lists, &choice.and_then(decode).unwrap_or_default())
    }
}

/// The fields of a request's JSON object.
#[derive(Default)]
struct Fields<'a> {
    messages: Option<Messages>,
    is_list: bool,
    others: Vec<(String, &'a RawValue)>,
    /// The JSON values in `others`.
    values: usize,
}

impl<'a> Fields<'a> {
    /// `None` if it has stopped before the end, with the fields so far.
    fn read(&mut self, api: Api, mut scanner: Scanner<'a>, known: impl Fn(&[u8]) -> Messages) -> Option<()> {
        let mut separator = b'{';
        while self.values <= MAX_VALUES && scanner.take(separator) {
            separator = b',';
            let name = scanner.name()?;
            if name != api.messages_field() || scanner.rest().starts_with(b"null") {
                let (value, _) = scanner.value()?;
                self.values += 1 + count_values(value.get().as_bytes());
                self.others.push((name, value));
            } else if self.messages.is_some() {
                return None;
            } else if scanner.take(b'[') {
                self.is_list = true;
                self.messages.insert(known(&scanner.json[scanner.offset..])).read_list(api, &mut scanner)?;
            } else if name == "messages" {
                // Only the other APIs take a single message in place of a list.
                return None;
            } else {
                self.messages.insert(Messages::default()).read_one(api, &mut scanner)?;
            }
        }
        (scanner.take(b'}') && scanner.rest().is_empty()).then_some(())
    }

    fn envelope(&self) -> Result<Envelope<'a>, Unread> {
        if self.values > MAX_VALUES {
            return Err(Unread::TooLong);
        }
        let fields = self.others.iter().map(|(name, value)| (name.as_str(), *value));
        Envelope::deserialize(MapDeserializer::<_, serde_json::Error>::new(fields)).map_err(|_| Unread::Malformed)
    }
}

impl<'a> ModelRequest<'a> {
    #[cfg(test)]
    pub fn parse(api: Api, path: &str, body: &'a [u8]) -> Option<Self> {
        Self::read(api, path, body, true, |_| Messages::default()).ok()
    }

    /// `body` is only the request's start unless it `is_whole`. `known` gives the messages with which a list begins, as
    /// far as they have been read before.
    pub fn read(
        api: Api,
        path: &str,
        body: &'a [u8],
        is_whole: bool,
        known: impl Fn(&[u8]) -> Messages,
    ) -> Result<Self, Unread> {
        let mut fields = Fields::default();
        let mut is_valid = fields.read(api, Scanner { json: body, offset: 0 }, &known).is_some();
        let mut envelope = fields.envelope()?;
        if let Some(inner) = envelope.counted.map(|inner| span(body, inner)) {
            fields = Fields::default();
            is_valid &= fields.read(api, Scanner { json: &body[..inner.end], offset: inner.start }, &known).is_some();
            envelope = fields.envelope()?;
        }
        if is_whole && !is_valid {
            return Err(Unread::Malformed);
        }
        let mut messages = fields.messages.ok_or(Unread::Malformed)?;
        messages.is_cut |= !is_whole;
        messages.finish(envelope.system.and_then(decode).unwrap_or_default());
        let with_tools = messages.sources.iter().filter(|source| source.lists_tools);
        let with_tools: Vec<_> = with_tools.filter_map(|source| messages.raw(body, source)).collect();
        let tools = envelope.tools(api, &with_tools);
        let conversation = &envelope.conversation;
        let thread = conversation.as_str().or(conversation["id"].as_str()).map(String::from);
        let message_thread = if api == Api::Messages { &envelope.thread } else { &Value::Null };
        let previous_message = message_thread["previous_message_id"].as_str().map(String::from);
        Ok(Self {
            api,
            model: envelope.model.or_else(|| api::model_in(path).map(String::from)).unwrap_or_default(),
            is_too_long: messages.is_cut || fields.values + messages.value_count() > MAX_VALUES,
            continues: envelope.previous_response_id.or(previous_message).or(thread.clone()),
            thread,
            is_in_message_thread: message_thread.is_object(),
            cache: envelope.cached_content,
            has_cached_tools: false,
            tools,
            body,
            raw_system: envelope.system,
            other_fields: fields.others,
            is_list: fields.is_list,
            part_spots: vec![OnceLock::new(); messages.sources.len()],
            messages,
        })
    }

    /// The JSON of a message, counted from the one after the system prompt's.
    fn raw(&self, at: usize) -> Option<&'a RawValue> {
        self.messages.raw(self.body, self.messages.sources.get(at)?)
    }

    pub fn body(&self) -> &'a [u8] {
        self.body
    }

    pub fn other_fields(&self) -> &[(String, &'a RawValue)] {
        &self.other_fields
    }

    /// The messages whose JSON `is_wanted`, each with its index. No other is parsed.
    pub fn messages_where(&self, is_wanted: impl Fn(&[u8]) -> bool) -> Vec<(usize, &'a RawValue)> {
        let list = &self.body[self.messages.start..];
        let wanted = self.messages.sources.iter().enumerate().filter(|(_, it)| is_wanted(&list[it.span.clone()]));
        wanted.filter_map(|(at, _)| Some((at + 1, self.raw(at)?))).collect()
    }

    /// The schema of a structured answer, as JSON.
    pub fn answer_schema(&self) -> Option<&'a str> {
        let schema = SCHEMA_PLACES.iter().find_map(|(name, inner)| {
            let (_, value) = self.other_fields.iter().find(|(own, _)| own == name)?;
            let schema = if inner.is_empty() { *value } else { inner.iter().find_map(|name| field(value, name))? };
            Some(schema).filter(|schema| schema.get() != "null")
        });
        schema.map(RawValue::get)
    }

    /// The system prompt, as JSON.
    pub fn system_prompt(&self) -> String {
        self.system_contents().map(Value::to_string).collect()
    }

    /// The texts of the system prompt, each on lines of its own.
    pub fn system_text(&self) -> String {
        let parts = self.system_contents().flat_map(|it| it.as_array().map_or(slice::from_ref(it), Vec::as_slice));
        parts.filter_map(|part| part.as_str().or(part["text"].as_str())).collect::<Vec<_>>().join("\n")
    }

    /// The last message of the system prompt.
    pub fn system_place(&self) -> MessagePosition {
        MessagePosition::of_message(self.system_messages().count().saturating_sub(1))
    }

    fn system_messages(&self) -> impl Iterator<Item = &Value> {
        self.messages.iter().take_while(|message| message["role"] == "system" || message["role"] == "developer")
    }

    fn system_contents(&self) -> impl Iterator<Item = &Value> {
        self.system_messages().map(|message| &message["content"]).filter(|content| !content.is_null())
    }

    /// The hash of the media in the user's consecutive messages around `place`. `None` if they have none.
    pub fn attachments(&self, place: MessagePosition) -> Option<u32> {
        let is_users = |at: &usize| self.messages[*at]["role"] == "user";
        let first = (1..=place.message).rev().take_while(is_users).last().unwrap_or(place.message + 1);
        let mut hasher = blake3::Hasher::new();
        for message in (first..self.messages.len()).take_while(is_users).filter_map(|at| self.raw(at - 1)) {
            let parts = one_or_more(self.content_of(message).unwrap_or(message));
            // Ollama lists a message's images apart.
            let images = field(message, "images").and_then(elements).unwrap_or_default();
            for media in parts.into_iter().filter(|part| is_media(part)).chain(images) {
                hasher.update(media.get().as_bytes());
            }
        }
        let hash = hasher.finalize().as_bytes().first_chunk().copied().map(u32::from_le_bytes);
        if hasher.count() > 0 { hash } else { None }
    }

    /// The start that the client has written for the model's answer. Other APIs than Anthropic's also take a whole
    /// message there, which the model does not continue.
    pub fn prefill(&self) -> Option<&str> {
        let last = self.messages.last().filter(|message| message["role"] == "assistant")?;
        let text = with_parts(last).filter_map(|part| part["content"].as_str().or(part["text"].as_str())).last()?;
        let is_unfinished = !text.trim_end().ends_with(['.', '!', '?', '}', '。']);
        (is_unfinished || matches!(self.api, Api::Messages | Api::Converse)).then_some(text)
    }

    /// Whether a Chat Completions stream is to end with its token counts.
    pub fn asks_for_usage(&self) -> bool {
        let options = self.other_fields.iter().find(|(name, _)| self.api == Api::Chat && name == "stream_options");
        options.and_then(|(_, options)| field(options, "include_usage")).is_some_and(|flag| flag.get() == "true")
    }

    pub fn offers_tools(&self) -> bool {
        self.has_cached_tools || self.tools.are_offered()
    }

    /// Where text can be appended to `place`.
    pub fn spot(&self, place: MessagePosition) -> Option<Spot> {
        let Some(at) = place.message.checked_sub(1) else { return self.spot_in(self.raw_system?) };
        let Some(part) = place.part else {
            return self.spot_in(self.raw(at)?).or_else(|| self.spot_after_screenshot(at));
        };
        let spots = self.part_spots.get(at)?.get_or_init(|| {
            let parts = self.raw(at).and_then(|message| self.content_of(message)).map(one_or_more).unwrap_or_default();
            let spot = |(index, part): (usize, &&RawValue)| {
                let is_text = self.messages[place.message]["content"][index]["text"].is_string();
                let following = if is_text { &parts[index + 1..] } else { &[] };
                Spot::after_media(self.api, self.body, following).or_else(|| self.spot_in(part))
            };
            parts.iter().enumerate().map(spot).collect()
        });
        *spots.get(part)?
    }

    /// Like [`Self::spot`], for a prompt that may go on in messages that have only media.
    pub fn spot_of_prompt(&self, place: MessagePosition) -> Option<Spot> {
        let after_media = |(at, message): (usize, &Value)| {
            if message["role"] != "user" {
                return None;
            }
            let raw = self.raw(at)?;
            let parts = match self.content_of(raw) {
                Some(content) => elements(content)?,
                // In Interactions, the input may be a list of parts.
                None if self.is_list => vec![raw],
                None => return None,
            };
            Spot::after_media(self.api, self.body, &parts)
        };
        let following = self.messages[1..].iter().enumerate().skip(place.message);
        following.map_while(after_media).last().or_else(|| self.spot(place))
    }

    /// The first of the user's consecutive messages up to `place` that can take text at its start.
    pub fn start_of_prompt(&self, place: MessagePosition) -> Option<usize> {
        let first = (1..=place.message).rev().take_while(|at| self.messages[*at]["role"] == "user").last()?;
        (first..=place.message).find(|at| self.spot_before(*at, false, None).is_some())
    }

    /// Where text can go before all that a message has. Unless it `is_own_part`, it joins a text that comes first.
    pub fn spot_before(&self, message: usize, is_own_part: bool, mark: Option<CacheMark>) -> Option<Spot> {
        let raw = self.raw(message.checked_sub(1)?)?;
        let content = self.content_of(raw);
        if let Some(text) = content.filter(|content| is_own_part && content.get().starts_with('"')) {
            return Some(Spot::before_string(self.api, self.body, text, mark));
        }
        let parts = content.and_then(elements);
        let first = match &parts {
            Some(parts) => *parts.first()?,
            None => content.unwrap_or(raw),
        };
        // In Interactions, the input may be a list of parts.
        let is_in_list = parts.is_some() || (self.api == Api::Interactions && self.is_list && content.is_none());
        match Spot::at_start(self.body, first) {
            Some(spot) if !(is_own_part && is_in_list) => Some(spot),
            _ if is_in_list => Some(Spot::before_part(self.api, self.body, first, mark)),
            _ => None,
        }
    }

    /// A result of OpenAI's computer tool has no room for text. No message goes between the results of one reply.
    fn spot_after_screenshot(&self, at: usize) -> Option<Spot> {
        let kind = |at: usize| self.messages.get(at + 1).and_then(|item| item["type"].as_str()).unwrap_or_default();
        let is_last_result = kind(at) == "computer_call_output" && !kind(at + 1).ends_with("_output");
        if self.is_list && is_last_result { Some(Spot::after_item(self.body, self.raw(at)?)) } else { None }
    }

    fn spot_in(&self, value: &RawValue) -> Option<Spot> {
        Spot::in_value(self.api, self.body, value)
    }

    fn content_of<'m>(&self, message: &'m RawValue) -> Option<&'m RawValue> {
        field(message, if self.api == Api::Gemini { "parts" } else { "content" })
    }
}

/// A message or an item, and then its parts.
pub(crate) fn with_parts(message: &Value) -> impl Iterator<Item = &Value> {
    iter::once(message).chain(message["content"].as_array().into_iter().flatten())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_forced_call_is_no_offer_of_tools() {
        let (one, two) = (json!([{"name": "grade"}]), json!([{"name": "search"}, {"name": "finish"}]));
        for (tools, choice, expected) in [
            (&one, json!(null), true),
            (&json!([]), json!("auto"), false),
            (&one, json!("required"), false),
            (&two, json!({"type": "any"}), true),
            (&one, json!({"allowed_tools": {"mode": "any"}}), false),
            (&two, json!({"toolChoice": {"tool": {"name": "finish"}}}), false),
            (&two, json!({"type": "function", "function": {"name": "finish"}}), false),
            (&two, json!({"functionCallingConfig": {"mode": "NONE"}}), false),
        ] {
            let body = json!({"messages": [], "tools": tools, "tool_choice": choice}).to_string();
            assert_eq!(ModelRequest::parse(Api::Chat, "", body.as_bytes()).unwrap().offers_tools(), expected, "{body}");
        }
    }
}
