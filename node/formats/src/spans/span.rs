//! A span or a log record, whatever encoding it came in.

use serde_json::{Map, Value};

use super::turn::{Key, key};
use crate::value::text_of;

pub(crate) type Attributes = Map<String, Value>;

/// Begins the trace id of a log record outside any span.
const LONE_RECORD: &str = "log-";
const MAX_TRACE_ID_BYTES: usize = 64;
/// OpenTelemetry's attribute, its name before version 1.27 of the conventions, and Langfuse's.
const ENVIRONMENT: [&str; 3] = ["deployment.environment.name", "deployment.environment", "langfuse.environment"];
/// Each span gets a copy of its resource's environment, so its length must be bounded.
const MAX_ENVIRONMENT_CHARS: usize = 200;

/// The environment that some attributes name.
pub(crate) fn environment_in(attributes: &Attributes) -> Option<&str> {
    ENVIRONMENT.iter().find_map(|key| attributes.get(*key)?.as_str().filter(|name| !name.is_empty()))
}

/// A span. A log record is one without a duration, whose only event is the record.
#[derive(Default)]
pub(crate) struct Span {
    pub trace_id: String,
    pub id: String,
    /// The id of its parent, or of the span that a log record was written in. May be empty.
    pub parent_id: String,
    pub name: String,
    /// Nanoseconds since 1970.
    pub start: u64,
    pub end: u64,
    pub attributes: Attributes,
    /// Name and attributes.
    pub events: Vec<(String, Attributes)>,
    /// Present if its status is an error. The message may be empty.
    pub error: Option<String>,
    /// Whether it has no parent.
    pub is_root: bool,
}

impl Span {
    /// A log record. Older conventions put an event's name into an attribute, and its fields into the body.
    pub(crate) fn of_log(trace_id: String, time: u64, name: String, mut fields: Attributes, body: Value) -> Self {
        let name = if name.is_empty() { fields.get("event.name").map(text_of).unwrap_or_default() } else { name };
        if let Value::Object(body) = body {
            fields.extend(body);
        }
        // A record outside any span is a trace by itself.
        let is_root = trace_id.bytes().all(|digit| digit == b'0');
        let trace_id = if is_root { format!("{LONE_RECORD}{time}") } else { trace_id };
        Self { trace_id, start: time, end: time, events: vec![(name, fields)], is_root, ..Self::default() }
    }

    /// Takes the environment of its resource, unless it names its own.
    pub(crate) fn in_environment(mut self, environment: Option<&str>) -> Self {
        if let (None, Some(name)) = (self.environment(), environment) {
            let name: String = name.chars().take(MAX_ENVIRONMENT_CHARS).collect();
            self.attributes.insert(ENVIRONMENT[0].to_owned(), name.into());
        }
        self
    }

    pub(crate) fn environment(&self) -> Option<&str> {
        environment_in(&self.attributes).or_else(|| self.events.iter().find_map(|(_, fields)| environment_in(fields)))
    }

    /// Whether it came with a trace id of a plausible length.
    pub(crate) fn has_trace(&self) -> bool {
        (1..=MAX_TRACE_ID_BYTES).contains(&self.trace_id.len()) && !self.trace_id.starts_with(LONE_RECORD)
    }

    /// Stands for its id. A log record has the key of its span.
    pub(super) fn key(&self) -> Option<Key> {
        id_key(&self.id).or_else(|| id_key(&self.parent_id))
    }

    /// Its key and its parent's.
    pub(crate) fn link(&self) -> Option<(Key, Key)> {
        id_key(&self.id).zip(id_key(&self.parent_id))
    }

    /// Whether OpenInference or Pydantic Evals marks it as an evaluator's. The GenAI conventions have no such mark.
    pub(crate) fn is_evaluator(&self) -> bool {
        self.attributes.get("openinference.span.kind").is_some_and(|kind| kind == "EVALUATOR")
            || (self.name.contains("evaluator: ") && self.attributes.contains_key("evaluator_name"))
    }

    /// The first of these attributes that the span has, or else one of its events.
    pub(crate) fn get(&self, names: &[&str]) -> Option<&Value> {
        let mut levels = [&self.attributes].into_iter().chain(self.events.iter().map(|(_, fields)| fields));
        levels.find_map(|level| names.iter().find_map(|name| level.get(*name)))
    }

    pub(crate) fn text(&self, names: &[&str]) -> String {
        self.get(names).map(text_of).unwrap_or_default()
    }

    /// Whether it says anything about a model or a tool.
    pub(crate) fn is_gen_ai(&self) -> bool {
        const MARKS: [&str; 3] = ["openinference.span.kind", "traceloop.span.kind", "ai.operationId"];
        self.attributes.keys().any(|key| key.starts_with("gen_ai.") || MARKS.contains(&key.as_str()))
            || self.events.iter().any(|(name, _)| name.starts_with("gen_ai."))
    }
}

fn id_key(id: &str) -> Option<Key> {
    (!id.is_empty()).then(|| key(&[&id.to_ascii_lowercase()]))
}
