//! What the operator of an agent tells its model in every conversation: the tool definitions and the system prompt.
//!
//! The words of the tool definitions are no caller's data, so lessons keep them. The words of a system prompt become
//! [references](crate::sanitize::reference), unless they are [labels](crate::sanitize::labels). Nothing here is written to disk, since each
//! conversation brings it again.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use folklore_api::is_script_tool;
use folklore_store::{
    redact::{Classes, redact},
    run::Step,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{
    documentation::{describes_search, reads_documentation},
    lists::{choices, lists, offers},
    marker::{self, Fingerprint},
    numbered_labels::NumberedLabels,
    reference, render,
    scan::{Syntax, credential_patterns, scan},
    span::{PrivacyReason, Span},
    text::head,
    word_ranges::{proper_names, word_ranges},
    words::{pieces, segments},
};

/// The bytes that are read of one system prompt, and of one conversation's tool definitions.
const MAX_TEXT_BYTES: usize = 256 * 1024;
/// The bytes that are remembered of a bank's system prompts, and of its tool definitions.
const MAX_KEPT_BYTES: usize = 1024 * 1024;
/// The bytes that are read of an agent's name. A valid name is shorter.
const MAX_NAME_BYTES: usize = 200;
const MAX_SECRETS: usize = 1_024;
/// A definition that has stayed the same for this many conversations replaces the earlier ones.
const SETTLED_CONVERSATIONS: u32 = 100;

/// The system prompt, the tool definitions and the agent's name of a conversation.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "OperatorText")]
pub struct PromptAndTools {
    /// The text of the system prompt.
    prompt: String,
    /// The definition of each tool, as JSON.
    tools: Vec<String>,
    /// The schema of the model's answer, as JSON.
    #[serde(skip_serializing_if = "Option::is_none")]
    answer_schema: Option<String>,
    /// The name of the agent, if the caller has given one.
    #[serde(skip_serializing_if = "Option::is_none")]
    agent_name: Option<String>,
}

impl PromptAndTools {
    /// Keeps as much as the daemon reads. `None` if there is nothing.
    pub fn new<'t>(prompt: &str, tools: impl Iterator<Item = &'t str>) -> Option<Self> {
        let tools: Vec<String> = within_limit(tools).map(str::to_owned).collect();
        let is_empty = prompt.is_empty() && tools.is_empty();
        let prompt = head(prompt, MAX_TEXT_BYTES).to_owned();
        if is_empty { None } else { Some(Self { prompt, tools, ..Self::default() }) }
    }

    /// Adds the schema of the model's answer to what [`Self::new`] has returned.
    pub fn with_answer_schema(text: Option<Self>, schema: Option<&str>) -> Option<Self> {
        match schema.filter(|schema| schema.len() <= MAX_TEXT_BYTES) {
            Some(schema) => Some(Self { answer_schema: Some(schema.to_owned()), ..text.unwrap_or_default() }),
            None => text,
        }
    }

    /// Adds the agent's name, unless it is blank, to what [`Self::new`] has returned.
    pub fn with_agent_name(text: Option<Self>, name: Option<&str>) -> Option<Self> {
        match name.map(str::trim).filter(|name| !name.is_empty()) {
            Some(name) => {
                Some(Self { agent_name: Some(head(name, MAX_NAME_BYTES).into()), ..text.unwrap_or_default() })
            }
            None => text,
        }
    }

    pub fn agent_name(&self) -> Option<&str> {
        self.agent_name.as_deref()
    }

    /// Removes what the patterns match, before the text goes to another machine.
    pub fn redact(&mut self) {
        let optional = self.answer_schema.iter_mut().chain(&mut self.agent_name);
        for text in self.tools.iter_mut().chain(optional).chain([&mut self.prompt]) {
            *text = redact(text, Classes::ALL).text.into_owned();
        }
    }

    pub fn has_tools(&self) -> bool {
        !self.tools.is_empty()
    }

    pub fn prompt(&self) -> &str {
        &self.prompt
    }

    /// The JSON that says what the model may answer.
    pub fn schemas(&self) -> impl Iterator<Item = &str> {
        self.answer_schema.iter().chain(&self.tools).map(String::as_str)
    }

    /// The script tool is left out, because an agent stays the same when it gains that.
    pub fn tool_names(&self) -> Vec<String> {
        let definitions = within_limit(self.tools.iter().map(String::as_str));
        let parsed = definitions.filter_map(|definition| serde_json::from_str::<Json>(definition).ok());
        let name_of = |json: Json| {
            let name = tool_field(&json, "name")?;
            let description = tool_field(&json, "description").unwrap_or_default();
            if is_script_tool(name, description) { None } else { Some(name.to_owned()) }
        };
        parsed.filter_map(name_of).collect()
    }

    /// The definition of each tool by its name, as compact JSON without an API's wrapper.
    pub fn tool_definitions(&self) -> BTreeMap<String, String> {
        let mut definitions = BTreeMap::new();
        for text in within_limit(self.tools.iter().map(String::as_str)) {
            let Ok(json) = serde_json::from_str::<Json>(text) else { continue };
            if let Some(name) = tool_field(&json, "name") {
                definitions.insert(name.to_owned(), json.get("function").unwrap_or(&json).to_string());
            }
        }
        definitions
    }

    pub fn bytes(&self) -> usize {
        self.prompt.len() + self.schemas().map(str::len).sum::<usize>()
    }
}

fn tool_field<'j>(definition: &'j Json, key: &str) -> Option<&'j str> {
    [definition, &definition["function"], &definition["custom"]].into_iter().find_map(|it| it[key].as_str())
}

fn within_limit<'t>(texts: impl Iterator<Item = &'t str>) -> impl Iterator<Item = &'t str> {
    let mut bytes = 0;
    texts.take_while(move |text| {
        bytes += text.len();
        bytes <= MAX_TEXT_BYTES
    })
}

/// The [`PromptAndTools`] of a bank's recent conversations.
#[derive(Debug, Clone, Default)]
pub struct Operator {
    tools: BTreeMap<String, Tool>,
    /// The number of conversations that had each sentence.
    sentences: BTreeMap<String, u32>,
    sentence_bytes: usize,
    /// The words of `sentences`, in lower case.
    prompt_words: HashSet<String>,
    /// The items of each list in the system prompts.
    lists: BTreeSet<Vec<String>>,
    /// The answers that the system prompts offer.
    labels: BTreeMap<Fingerprint, String>,
    numbered_labels: NumberedLabels,
    /// The credentials that the system prompts state, the latest last, and the prompts that were searched for them.
    secrets: Vec<String>,
    scanned: BTreeSet<Fingerprint>,
}

#[derive(Debug, Clone, Default)]
struct Tool {
    latest: String,
    /// The conversations in a row that had `latest`.
    repeats: u32,
    /// What all its recent definitions have. A part that varies, such as a list of accounts, is a caller's.
    common: ToolWords,
    searches_documentation: bool,
}

/// All in lower case.
#[derive(Debug, Clone, Default)]
struct ToolWords {
    words: BTreeSet<String>,
    /// The words that are written as proper names, or as the values of an argument.
    names: BTreeSet<String>,
}

impl ToolWords {
    fn of(definition: &Json) -> Self {
        let mut words = Self::default();
        words.read("", definition);
        words
    }

    fn read(&mut self, key: &str, value: &Json) {
        match value {
            Json::Object(fields) => {
                for (key, value) in fields {
                    self.words.extend(lower_words(key));
                    self.read(key, value);
                }
            }
            Json::Array(items) => items.iter().for_each(|item| self.read(key, item)),
            Json::String(text) => {
                self.words.extend(lower_words(text));
                if ["enum", "const"].contains(&key) {
                    self.names.extend(lower_words(text));
                } else {
                    self.names.extend(proper_names(text).into_iter().map(|name| text[name].to_lowercase()));
                }
            }
            Json::Number(number) => self.words.extend(lower_words(&number.to_string())),
            Json::Bool(_) | Json::Null => {}
        }
    }
}

fn lower_words(text: &str) -> impl Iterator<Item = String> {
    word_ranges(text).map(|range| &text[range]).chain(pieces(text)).map(str::to_lowercase)
}

impl Operator {
    /// Notes the text of one more conversation.
    pub fn note(&mut self, text: &PromptAndTools) {
        if self.tools.values().map(|tool| tool.latest.len()).sum::<usize>() > MAX_KEPT_BYTES {
            self.tools.clear();
        }
        for definition in within_limit(text.tools.iter().map(String::as_str)) {
            self.note_tool(definition);
        }
        if self.is_full() {
            self.forget_rare_sentences();
        }
        let prompt = head(&text.prompt, MAX_TEXT_BYTES);
        for sentence in reference::sentences(prompt) {
            self.note_sentence(sentence, 1);
        }
        if self.lists.iter().flatten().map(String::len).sum::<usize>() > MAX_KEPT_BYTES {
            self.lists.clear();
        }
        self.lists.extend(lists(prompt).into_iter().map(|items| items.into_iter().map(String::from).collect()));
        if self.labels.values().map(String::len).sum::<usize>() > MAX_KEPT_BYTES {
            self.labels.clear();
        }
        let offers = offers(prompt);
        self.labels.extend(choices(&offers).into_iter().map(|label| (Fingerprint::of(label), label.to_owned())));
        self.numbered_labels.note(prompt, &offers);
    }

    /// Notes the credentials in a system prompt, for [`Self::mask_secrets`].
    pub fn note_secrets(&mut self, text: &PromptAndTools) {
        let prompt = head(&text.prompt, MAX_TEXT_BYTES);
        if !self.scanned.insert(Fingerprint::of(prompt)) {
            return;
        }
        let spans = scan(prompt, Syntax::Prose, false).into_iter().chain(credential_patterns(prompt));
        let values = spans.filter(|span| span.reason == PrivacyReason::Credential).map(|span| span.value(prompt));
        for value in values.filter(|value| !value.is_empty()) {
            self.secrets.retain(|known| known != value);
            self.secrets.push(value.to_owned());
        }
        if self.secrets.len().max(self.scanned.len()) > MAX_SECRETS {
            self.secrets.drain(..self.secrets.len().saturating_sub(MAX_SECRETS));
            self.scanned.clear();
        }
    }

    /// Masks the system prompts' credentials, which an agent repeats without the words that gave them away.
    pub fn mask_secrets(&self, text: &mut String) {
        for secret in self.secrets.iter().filter(|secret| !self.has_label(secret)) {
            *text = render::replace_value(text, secret, &Fingerprint::of(secret).credential_marker());
        }
    }

    /// Whether the next [`Self::note`] evicts sentences of earlier system prompts.
    pub fn is_full(&self) -> bool {
        self.sentence_bytes > MAX_KEPT_BYTES
    }

    pub(super) fn has_labels(&self) -> bool {
        !self.labels.is_empty()
    }

    pub(super) fn labels(&self) -> impl Iterator<Item = &str> {
        self.labels.values().map(String::as_str)
    }

    pub(super) fn numbered_labels(&self) -> &NumberedLabels {
        &self.numbered_labels
    }

    pub(super) fn has_label(&self, value: &str) -> bool {
        self.labels.get(&Fingerprint::of(value)).is_some_and(|label| label == value)
    }

    /// Puts back the labels that masking took for credentials, as in "a lost password is `passcode_forgotten`".
    /// A label with a digit comes back only if it was masked for its shape.
    pub fn restore_labels(&self, text: &str) -> String {
        let markers: Vec<Span> = marker::spans(text).collect();
        render::replace(text, &markers, |span| {
            let marker = span.value(text);
            let label = match self.labels.get(&Fingerprint::of(marker)) {
                Some(label) => Some(label.as_str()),
                None if marker::is_credential(marker) => None,
                None => self.numbered_labels.get(marker),
            };
            label.unwrap_or(marker).to_owned()
        })
    }

    pub(super) fn lists(&self) -> impl Iterator<Item = &[String]> {
        self.lists.iter().map(Vec::as_slice)
    }

    pub(super) fn sentences(&self) -> impl Iterator<Item = &str> {
        self.sentences.keys().map(String::as_str)
    }

    /// Whether the tool's name says so, or all its recent definitions do.
    pub(super) fn reads_documentation(&self, step: &Step) -> bool {
        reads_documentation(step, |tool| self.tools.get(tool).is_some_and(|tool| tool.searches_documentation))
    }

    fn note_tool(&mut self, definition: &str) {
        let Ok(json) = serde_json::from_str::<Json>(definition) else { return };
        let field = |key: &str| tool_field(&json, key);
        let Some(name) = field("name") else { return };
        let tool = self.tools.entry(name.to_owned()).or_default();
        let searches_documentation = field("description").is_some_and(describes_search);
        if tool.latest == definition {
            tool.repeats = tool.repeats.saturating_add(1);
        } else {
            tool.repeats = 1;
        }
        if tool.latest.is_empty() || tool.repeats == SETTLED_CONVERSATIONS {
            tool.common = ToolWords::of(&json);
            tool.searches_documentation = searches_documentation;
        } else if tool.repeats == 1 {
            tool.searches_documentation &= searches_documentation;
            let new = ToolWords::of(&json);
            tool.common.words.retain(|word| new.words.contains(word));
            tool.common.names.retain(|word| new.names.contains(word));
        }
        definition.clone_into(&mut tool.latest);
    }

    fn note_sentence(&mut self, sentence: &str, conversations: u32) {
        if let Some(count) = self.sentences.get_mut(sentence) {
            *count = count.saturating_add(conversations);
            return;
        }
        self.sentences.insert(sentence.to_owned(), conversations);
        self.sentence_bytes += sentence.len();
        self.prompt_words.extend(word_ranges(sentence).map(|range| sentence[range].to_lowercase()));
    }

    /// Keeps the most frequent sentences in half of the room. Their counts are halved, so that old ones go in the end.
    fn forget_rare_sentences(&mut self) {
        let mut sentences = Vec::from_iter(std::mem::take(&mut self.sentences));
        sentences.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        self.sentence_bytes = 0;
        self.prompt_words.clear();
        for (sentence, count) in sentences {
            if self.sentence_bytes < MAX_KEPT_BYTES / 2 {
                self.note_sentence(&sentence, count / 2);
            }
        }
    }

    /// Whether a tool definition has a word, which is in lower case.
    pub(super) fn defines(&self, word: &str) -> bool {
        self.tools.values().any(|tool| tool.common.words.contains(word))
    }

    /// Whether a tool definition has a word, which is in lower case, as a name.
    pub(super) fn defines_name(&self, word: &str) -> bool {
        self.tools.values().any(|tool| tool.common.names.contains(word))
    }

    /// Whether the tool definitions have all words of a value.
    pub(super) fn defines_all(&self, value: &str) -> bool {
        !self.tools.is_empty() && segments(value).all(|word| self.defines(&word.to_lowercase()))
    }

    /// Whether a system prompt had a word, which is in lower case.
    pub(super) fn has_prompted(&self, word: &str) -> bool {
        self.prompt_words.contains(word)
    }

    /// Divides a span of `text` into references for the words that a system prompt has, and spans for the others.
    pub(super) fn with_references(&self, text: &str, span: Span) -> Vec<Span> {
        if span.reason != PrivacyReason::Unfamiliar || self.sentences.is_empty() {
            return vec![span];
        }
        let value = span.value(text);
        let words: Vec<_> = word_ranges(value).collect();
        let mut spans = Vec::new();
        let mut unreferenced = 0;
        let mut at = 0;
        let part = |start: usize, end: usize, name: &str| {
            Span::new(span.range.start + start..span.range.start + end, name, span.reason)
        };
        while at < words.len() {
            let start = words[at].start;
            let runs = words[at..].iter().take(reference::MAX_WORDS);
            let found = runs.map_while(|last| self.reference_to(&value[start..last.end])).enumerate().last();
            let Some((more, kind)) = found else {
                at += 1;
                continue;
            };
            if unreferenced < at {
                spans.push(part(words[unreferenced].start, words[at - 1].end, &span.name));
            }
            spans.push(part(start, words[at + more].end, &kind));
            at += more + 1;
            unreferenced = at;
        }
        if spans.is_empty() {
            return vec![span];
        }
        if let Some((first, last)) = words.get(unreferenced).zip(words.last()) {
            spans.push(part(first.start, last.end, &span.name));
        }
        spans
    }

    /// The sentence that most conversations had is the likeliest to be in the reader's prompt.
    fn reference_to(&self, words: &str) -> Option<String> {
        if !word_ranges(words).all(|word| self.has_prompted(&words[word].to_lowercase())) {
            return None;
        }
        let found = self.sentences.iter().filter_map(|(it, count)| Some((*count, reference::kind_for(words, it)?)));
        found.max().map(|(_, kind)| kind)
    }
}
