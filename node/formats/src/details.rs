//! What a file says about a run beyond what [`Run`] can hold.

mod request;

use folklore_store::run::Run;
use serde_json::Value;

use crate::{NoteKind, scores::Score, timestamp::epoch_ms, usage::RunUsage};

const UNREAD_DATE: &str = "a run's date was not understood, so it keeps its place in the file: write dates like \
                           2026-06-01 or 2026-06-01T10:00:00Z";

/// What a file says about a run beyond what `Run` can hold.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct RunDetails {
    /// The name that the agent's framework or its author has given it.
    pub agent_name: Option<String>,
    /// The system prompt of the run's first model call that has one.
    pub system_prompt: Option<String>,
    /// Where the run took place, such as `staging`, as the file spells it.
    pub environment: Option<String>,
    /// Each offered tool's definition, as JSON text with a `name`.
    pub tools: Vec<String>,
    /// The right answer, from the run's own row, its platform, or the label table, which wins.
    pub expected: Option<String>,
    /// What would have been right, in words and oldest first. The label table's come last.
    pub corrections: Vec<String>,
    /// When the run took place, in milliseconds since 1970.
    pub at_ms: Option<u64>,
    /// The calls of its model, as far as the file reports them.
    pub usage: RunUsage,
}

impl RunDetails {
    /// Takes the system prompt and the tools from a model's request or its messages, unless they are known.
    pub(crate) fn read_request(&mut self, request: &Value) {
        if self.system_prompt.is_none() {
            self.system_prompt = request::system_prompt(request);
        }
        if self.tools.is_empty() {
            self.tools = request::tools(request);
        }
    }
}

/// A run as its format has read it, before it is [graded](crate::grading).
#[derive(Debug, Default)]
pub(crate) struct DetailedRun {
    pub run: Run,
    pub details: RunDetails,
    pub scores: Vec<Score>,
    /// What the traced program returned, which may differ from the model's last message.
    pub output: Option<String>,
    /// What the format could not understand.
    pub notes: Vec<(NoteKind, String)>,
}

impl DetailedRun {
    /// Takes the run's environment from a field of its file, unless that is known or the field is blank.
    pub(crate) fn read_environment(&mut self, field: &Value) {
        if self.details.environment.is_none() {
            self.details.environment = field.as_str().filter(|name| !name.is_empty()).map(String::from);
        }
    }

    /// Dates the run by a field of its file. A blank field changes nothing.
    pub(crate) fn read_date(&mut self, field: &Value) {
        match epoch_ms(field) {
            Some(at_ms) => self.details.at_ms = Some(at_ms),
            None if field.is_null() || field == "" => {}
            None => self.notes.push((NoteKind::UnreadDate, UNREAD_DATE.to_owned())),
        }
    }
}

impl From<Run> for DetailedRun {
    fn from(run: Run) -> Self {
        Self { run, ..Self::default() }
    }
}
