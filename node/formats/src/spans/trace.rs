//! The turns of one trace, each once.
//!
//! Every model call repeats the conversation so far, a tool's span repeats its call, and an exporter repeats a batch
//! that was not acknowledged. A turn therefore has a key, and its reports are merged, in whatever order they come.

use std::collections::{BTreeMap, BTreeSet, btree_map};

use folklore_fixes::step::running_observation;
use folklore_store::run::Run;
use serde::{Deserialize, Serialize};

use super::{
    conventions,
    evaluation::{RESPONSE_ID, response_name},
    model_call, pairing,
    span::Span,
    tree::SpanTree,
    turn::{Call, Key, Turn, key},
};
use crate::{
    chat::Chat,
    parts::new_run,
    usage::{CallSpans, ModelCall},
};

/// The attributes that name an agent, in the conventions of OpenTelemetry, OpenInference and the Vercel AI SDK.
const AGENT_NAMES: [&str; 3] = ["gen_ai.agent.name", "agent.name", "ai.telemetry.functionId"];
/// What Pydantic AI, Strands and any-agent call every agent that its author has not named.
const DEFAULT_AGENT_NAMES: [&str; 3] = ["agent", "Strands Agents", "any_agent"];
const MAX_AGENT_NAME_CHARS: usize = 200;

/// What the spans of one trace have said so far.
#[derive(Default, Serialize, Deserialize)]
pub struct Trace {
    entries: BTreeMap<Key, TraceItem>,
    /// The number of reports so far, which orders the turns of one moment.
    reports: u64,
    has_root: bool,
    is_gen_ai: bool,
    /// The time and the name of the latest response that has an id.
    last_response: Option<(u64, String)>,
    /// The same for each span, because the latest may turn out to be an evaluator's.
    #[serde(default)]
    responses: BTreeMap<Key, (u64, String)>,
    #[serde(default)]
    tree: SpanTree,
    #[serde(default)]
    calls: CallSpans,
    /// The start of each span that names an agent, and that name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    agents: BTreeMap<Key, (u64, String)>,
    /// Where its model and its tools ran, such as `staging`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct TraceItem {
    /// The time and the number of its earliest report.
    position: (u64, u64),
    /// The span of that report. The files of older releases lack it.
    span: Option<Key>,
    turn: Turn,
}

impl TraceItem {
    fn is_from(&self, spans: &BTreeSet<Key>) -> bool {
        self.span.is_some_and(|span| spans.contains(&span))
    }
}

impl Trace {
    pub(crate) fn add(&mut self, span: &Span) {
        self.has_root |= span.is_root;
        self.tree.add(span);
        if !span.is_gen_ai() {
            return;
        }
        self.is_gen_ai = true;
        let agent: String = span.text(&AGENT_NAMES).trim().chars().take(MAX_AGENT_NAME_CHARS).collect();
        if !agent.is_empty() && !DEFAULT_AGENT_NAMES.contains(&agent.as_str()) {
            self.agents.extend(span.key().map(|key| (key, (span.start, agent))));
        }
        if self.environment.is_none() && !span.is_evaluator() {
            self.environment = span.environment().map(String::from);
        }
        let response = response_name(&span.text(&[RESPONSE_ID])).map(|name| (span.start, name));
        self.responses.extend(span.key().zip(response.clone()));
        self.last_response = self.last_response.take().max(response);
        let mut occurrences: BTreeMap<Key, usize> = BTreeMap::new();
        let turns = conventions::turns(span);
        if let Some((key, call)) = model_call::of(span, &turns) {
            self.calls.add(key, call);
        }
        for (time, turn) in turns {
            // Equal turns within one span are different turns, such as a retry.
            let identity = identity(&turn, span);
            let count = occurrences.entry(identity).or_default();
            *count += 1;
            let turn_key = key(&[&identity.to_string(), &count.to_string()]);
            self.insert(turn_key, TraceItem { position: (time, self.reports), span: span.key(), turn });
            self.reports += 1;
        }
    }

    /// Notes the parent of a span that says nothing else.
    pub(crate) fn link(&mut self, link: (Key, Key)) {
        self.tree.link(link);
    }

    /// Adds what other spans of the same trace have said.
    pub fn merge(&mut self, other: Self) {
        for (turn_key, TraceItem { position: (time, report), span, turn }) in other.entries {
            self.insert(turn_key, TraceItem { position: (time, self.reports + report), span, turn });
        }
        self.reports += other.reports;
        self.has_root |= other.has_root;
        self.is_gen_ai |= other.is_gen_ai;
        self.last_response = self.last_response.take().max(other.last_response);
        self.responses.extend(other.responses);
        self.tree.merge(other.tree);
        self.calls.merge(other.calls);
        self.agents.extend(other.agents);
        self.environment = self.environment.take().or(other.environment);
    }

    fn insert(&mut self, turn_key: Key, entry: TraceItem) {
        let known = match self.entries.entry(turn_key) {
            btree_map::Entry::Occupied(known) => known.into_mut(),
            btree_map::Entry::Vacant(place) => {
                place.insert(entry);
                return;
            }
        };
        if entry.position < known.position {
            known.position = entry.position;
            known.span = entry.span;
        }
        match (&mut known.turn, entry.turn) {
            (Turn::Call(call), Turn::Call(other)) | (Turn::Execution(call), Turn::Execution(other)) => {
                call.absorb(other);
            }
            _ => {}
        }
    }

    /// Whether its root span has come, which ends last.
    pub fn has_root(&self) -> bool {
        self.has_root
    }

    /// Stands for the id of its last response, by which an evaluation outside the trace refers to it.
    pub fn response_name(&self) -> Option<&str> {
        let evaluators = self.tree.evaluator_spans();
        let latest = if evaluators.is_empty() {
            self.last_response.as_ref()
        } else {
            self.responses.iter().filter(|(span, _)| !evaluators.contains(span)).map(|(_, response)| response).max()
        };
        latest.map(|(_, name)| name.as_str())
    }

    /// The agent that the most spans name. Of several, it is the one that began last, as after a handoff.
    pub fn agent_name(&self) -> Option<&str> {
        let evaluators = self.tree.evaluator_spans();
        let mut spans_and_start = BTreeMap::<&str, (usize, u64)>::new();
        for (_, (start, name)) in self.agents.iter().filter(|(span, _)| !evaluators.contains(span)) {
            let (spans, latest) = spans_and_start.entry(name).or_default();
            *spans += 1;
            *latest = (*latest).max(*start);
        }
        spans_and_start.into_iter().max_by_key(|(_, rank)| *rank).map(|(name, _)| name)
    }

    /// Whether any span was a model's, a tool's or an agent's.
    pub fn is_gen_ai(&self) -> bool {
        self.is_gen_ai
    }

    /// Whether its instrumentation has recorded a message or a tool's arguments. Many do so only if asked.
    pub fn has_content(&self) -> bool {
        self.turns().any(|turn| match turn {
            Turn::User(_) | Turn::Assistant(_) | Turn::Thought(_) => true,
            Turn::Call(call) | Turn::Result(call) | Turn::Execution(call) => call.has_arguments,
        })
    }

    /// Whether the result of any call is known.
    pub fn has_results(&self) -> bool {
        self.turns().any(|turn| {
            matches!(turn, Turn::Call(call) | Turn::Result(call) | Turn::Execution(call) if call.observation.is_some())
        })
    }

    /// The number of its messages, calls and tool spans.
    pub fn turn_count(&self) -> usize {
        self.entries.len()
    }

    /// The calls of the agent's model, each once and in the order in which they began.
    pub fn model_calls(&self) -> Vec<ModelCall> {
        let mut tools = BTreeSet::new();
        // By when each had happened. A call in a model's output follows that model's start.
        let [mut prompts, mut calls, mut executions] = [Vec::new(), Vec::new(), Vec::new()];
        for TraceItem { position: (time, _), span, turn } in self.agent_entries() {
            match turn {
                Turn::User(_) => prompts.push(*time),
                Turn::Call(call) => calls.push(time.saturating_add(call.is_output.into())),
                Turn::Execution(_) => {
                    executions.push(*time);
                    tools.extend(span);
                }
                _ => {}
            }
        }
        let times = [prompts, calls, executions].map(|mut times| {
            times.sort_unstable();
            times
        });
        let steps_before = |start: u64| {
            let [prompts, calls, executions] = times.each_ref().map(|times| times.partition_point(|at| *at <= start));
            // The first prompt is the task.
            prompts.saturating_sub(1) + calls.max(executions)
        };
        let spans = self.calls.distinct(self.tree.parents(), &tools, &self.tree.evaluator_spans());
        spans.into_iter().map(|span| span.to_call(steps_before(span.start))).collect()
    }

    pub(super) fn evaluator_spans(&self) -> BTreeSet<Key> {
        self.tree.evaluator_spans()
    }

    fn turns(&self) -> impl Iterator<Item = &Turn> {
        self.agent_entries().map(|entry| &entry.turn)
    }

    /// A judge's model calls are no part of the run that it grades.
    fn agent_entries(&self) -> impl Iterator<Item = &TraceItem> {
        let evaluators = self.tree.evaluator_spans();
        self.entries.values().filter(move |entry| !entry.is_from(&evaluators))
    }

    /// Drops the tool spans below each tool span whose result `is_enclosing`, for a caller that has those calls already.
    pub fn drop_nested_tools(&mut self, is_enclosing: impl Fn(&str) -> bool) {
        let mut enclosing = BTreeSet::new();
        for entry in self.entries.values() {
            if let Turn::Execution(call) = &entry.turn
                && call.observation.as_deref().is_some_and(&is_enclosing)
            {
                enclosing.extend(entry.span);
            }
        }
        let nested = &self.tree.with_descendants(enclosing.clone()) - &enclosing;
        self.entries.retain(|_, entry| !(matches!(entry.turn, Turn::Execution(_)) && entry.is_from(&nested)));
    }

    /// Passes every message and agent's name to `edit_message`, and every action with its observation to `edit_call`.
    /// It has no other text.
    pub fn edit_texts(&mut self, edit_message: impl Fn(&mut String), edit_call: impl Fn(&mut String, &mut String)) {
        self.agents.values_mut().for_each(|(_, name)| edit_message(name));
        for entry in self.entries.values_mut() {
            match &mut entry.turn {
                Turn::User(text) | Turn::Assistant(text) | Turn::Thought(text) => edit_message(text),
                Turn::Call(call) | Turn::Result(call) | Turn::Execution(call) => {
                    edit_call(&mut call.action, call.observation.as_mut().unwrap_or(&mut String::new()));
                }
            }
        }
    }

    /// What the traces of one conversation share, because each repeats its history: the id of the first call.
    pub fn conversation_key(&self) -> Option<u64> {
        let calls = self.agent_entries().filter_map(|entry| match &entry.turn {
            Turn::Call(call) => Some((entry.position, call)),
            _ => None,
        });
        let (_, first) = calls.min_by_key(|(position, _)| *position)?;
        first.id.filter(|_| first.is_unique)
    }

    /// An unlabelled run. If some calls have results, the others are marked as still running, so that they prove no fix.
    pub fn into_run(self) -> Run {
        let missing_result = if self.has_results() { running_observation("") } else { String::new() };
        let evaluators = self.tree.evaluator_spans();
        let mut entries: Vec<TraceItem> =
            self.entries.into_values().filter(|entry| !entry.is_from(&evaluators)).collect();
        entries.sort_by_key(|entry| entry.position);
        let mut chat = Chat::default();
        for turn in pairing::pair(entries.into_iter().map(|entry| entry.turn).collect()) {
            match turn {
                Turn::User(text) => chat.user(&text),
                Turn::Assistant(text) => chat.say(&text),
                Turn::Thought(text) => chat.think(&text),
                Turn::Call(call) | Turn::Execution(call) => {
                    chat.add_step(call.action, call.observation.unwrap_or_else(|| missing_result.clone()));
                }
                // Its call is in an earlier trace.
                Turn::Result(_) => {}
            }
        }
        let (task, steps) = chat.finish();
        new_run(task, steps)
    }
}

/// What all reports of a turn share.
fn identity(turn: &Turn, span: &Span) -> Key {
    let id = |call: &Call| call.id.unwrap_or_default().to_string();
    match turn {
        Turn::User(text) => key(&["user", text]),
        Turn::Assistant(text) => key(&["assistant", text]),
        Turn::Thought(text) => key(&["thought", text]),
        Turn::Call(call) if call.is_unique => key(&["call", &id(call)]),
        Turn::Call(call) => key(&["call", &id(call), &call.action]),
        Turn::Result(call) => key(&["result", &id(call), call.observation.as_deref().unwrap_or_default()]),
        Turn::Execution(call) if call.is_unique => key(&["execution", &id(call)]),
        Turn::Execution(call) => key(&["execution", &span.id, &span.start.to_string(), &call.action]),
    }
}
