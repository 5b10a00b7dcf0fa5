//! Collects the neutral events of one hook call. Every tool call passes the opt-out check here.

use std::path::Path;

use folklore_client::MissingField;
use folklore_events::EventKind;
use folklore_formats::steps;
use folklore_workspace::{Project, touches_excluded_folder};
use serde_json::Value;

use super::{
    Input,
    report::Report,
    state::{Background, State, push_bounded},
    text, words,
};

/// The most events of one hook call: all must be delivered before its deadline.
const MAX_REPORTS: usize = 16;
/// A shorter process id would match unrelated arguments.
const MIN_DISTINCT_ID_BYTES: usize = 3;
/// How clients begin the result of a call that the user refused, and what introduces the user's reason.
const REFUSALS: [(&str, &str); 2] =
    [("The user doesn't want to", "the user said:"), ("The user rejected", "feedback:")];

/// A tool call as the client names it.
#[derive(Clone, Copy)]
pub(super) struct Call<'a> {
    pub id: Option<&'a str>,
    pub tool: &'a str,
    pub arguments: &'a Value,
}

impl Call<'_> {
    fn action(&self) -> String {
        steps::action(self.tool, self.arguments)
    }
}

pub(super) struct Translation<'a> {
    pub input: &'a Input<'a>,
    pub state: &'a mut State,
    /// The subagent of the events that are added next.
    pub subagent: Option<String>,
    reports: Vec<Report>,
    said: Vec<String>,
}

impl<'a> Translation<'a> {
    pub fn new(input: &'a Input<'a>, state: &'a mut State) -> Self {
        Self {
            input,
            state,
            subagent: input.text("agent_id").ok().map(String::from),
            reports: Vec::new(),
            said: Vec::new(),
        }
    }

    /// The lines that a transcript has gained since the last call. Notes the assistant's words in them.
    pub fn unread(&mut self, path: &Path) -> String {
        let lines = self.state.unread(path);
        self.said.extend(words::in_transcript(&lines));
        lines
    }

    /// Adds the event that the payload itself describes.
    pub fn add_payload(&mut self) -> Result<(), MissingField> {
        let json = self.input.json;
        match self.input.event_name {
            "SessionStart" if json["source"] == "compact" => self.add(EventKind::Compacted),
            "SessionStart" | "sessionStart" => self.add(EventKind::SessionStart),
            "SubagentStart" => self.add(EventKind::SubagentStart { text: String::new() }),
            "UserPromptSubmit" | "BeforeAgent" | "beforeSubmitPrompt" => self.add_prompt(self.prompt()?),
            "PostToolUse" | "AfterTool" => self.add_payload_call(&json["tool_response"], false)?,
            "postToolUse" => self.add_payload_call(&json["tool_output"], false)?,
            "PostToolUseFailure" => self.add_payload_call(&json["error"], true)?,
            "postToolUseFailure" => self.add_payload_call(&json["error_message"], true)?,
            _ if self.input.ends_turn() => self.add(EventKind::TurnEnd),
            _ if self.input.ends_session() => self.add(EventKind::SessionEnd),
            _ => {}
        }
        Ok(())
    }

    pub fn prompt(&self) -> Result<&'a str, MissingField> {
        self.input.json["prompt"].as_str().ok_or(MissingField("prompt"))
    }

    pub fn payload_call(&self) -> Result<Call<'a>, MissingField> {
        let json = self.input.json;
        Ok(Call { id: text(json, "tool_use_id").ok(), tool: text(json, "tool_name")?, arguments: &json["tool_input"] })
    }

    pub fn add(&mut self, kind: EventKind) {
        self.reports.push(Report::new(kind, self.subagent.clone()));
    }

    /// A subagent's prompt was written by a model, so it is never a turn of the user.
    pub fn add_prompt(&mut self, prompt: &str) {
        let text = steps::user_text(prompt);
        if self.subagent.is_some() {
            let is_excluded = touches_excluded_folder(&self.input.folders, &Value::Null, &text);
            self.add(EventKind::SubagentStart { text: if is_excluded { String::new() } else { text } });
        } else if !text.is_empty() {
            self.add(EventKind::Prompt { text });
        }
    }

    pub fn add_payload_call(&mut self, result: &Value, failed: bool) -> Result<(), MissingField> {
        let json = self.input.json;
        let call = self.payload_call()?;
        let error = if failed { result.as_str().unwrap_or_default() } else { "" };
        if json["is_interrupt"] == true
            || json["failure_type"] == "permission_denied"
            || result["interrupted"] == true
            || REFUSALS.iter().any(|(opening, _)| error.starts_with(opening))
        {
            self.add_refusal(call, refusal_reason(error));
        } else {
            self.add_call(call, result, failed);
        }
        Ok(())
    }

    pub fn add_call(&mut self, call: Call<'_>, result: &Value, failed: bool) {
        let (observation, process) = steps::observation_and_process(result, failed);
        let action = (!self.is_excluded(call.arguments, &observation)).then(|| call.action());
        if let Some(id) = process {
            push_bounded(&mut self.state.background, Background::new(id, action.clone()));
        }
        if let Some(action) = action {
            self.add_step(call.id, call.arguments, action, observation);
        }
    }

    /// The step has no action, because a call that never ran proves nothing.
    pub fn add_refusal(&mut self, call: Call<'_>, reason: Option<&str>) {
        if !self.is_excluded(call.arguments, "") {
            let reason = reason.map(|reason| format!("\nThe user said: {reason}")).unwrap_or_default();
            self.add_step(
                call.id,
                call.arguments,
                String::new(),
                format!("[interrupted or denied] {}{reason}", call.action()),
            );
        }
    }

    /// Adds the result of a background process as a step of its command. Returns false if its start was not seen.
    pub fn add_background_result(&mut self, process: &str, result: impl FnOnce() -> Value) -> bool {
        let Some(started) = self.state.background.iter().rfind(|started| started.id == process) else { return false };
        if let Some(action) = started.action.clone() {
            let observation = steps::observation(&result(), false);
            if !self.is_excluded(&Value::Null, &observation) {
                self.add_step(Some(process), &Value::Null, action, observation);
            }
        }
        true
    }

    fn add_step(&mut self, id: Option<&str>, arguments: &Value, action: String, observation: String) {
        self.reports.push(Report {
            call_id: id.map(String::from),
            directory: Project::directory_argument(arguments).map(String::from),
            ..Report::new(EventKind::Tool { action, observation }, self.subagent.clone())
        });
    }

    /// Whether a call works in a folder that has opted out, or refers to a background process that did.
    fn is_excluded(&mut self, arguments: &Value, output: &str) -> bool {
        let mut hidden = self.state.background.iter().filter(|it| it.action.is_none()).map(|it| it.id.as_str());
        let is_named = |id| arguments.to_string().split(|c: char| !c.is_alphanumeric()).any(|word| word == id);
        let is_excluded = hidden.any(|id| id.len() >= MIN_DISTINCT_ID_BYTES && is_named(id))
            || touches_excluded_folder(&self.input.folders, arguments, output);
        self.state.has_excluded_call |= is_excluded;
        is_excluded
    }

    /// Gives the main agent's words to the first event.
    fn attach_words(&mut self) {
        if self.input.ends_turn() {
            self.said.extend(words::in_payload(self.input.json));
        }
        let Some(first) = self.reports.first_mut().filter(|first| first.subagent.is_none()) else { return };
        if !self.state.has_excluded_call {
            self.said.retain(|text| !touches_excluded_folder(&self.input.folders, &Value::Null, text));
            first.said = std::mem::take(&mut self.said);
        }
    }

    /// The number of events that [`Self::finish`] leaves out.
    pub fn excess(&self) -> usize {
        self.reports.len().saturating_sub(MAX_REPORTS)
    }

    /// A compaction that the client did not announce is reported once the reply can reach the main agent.
    pub fn finish(mut self) -> Vec<Report> {
        self.reports.drain(..self.excess());
        self.attach_words();
        let is_answered = |last: &Report| matches!(last.kind, EventKind::Prompt { .. } | EventKind::Tool { .. });
        if self.subagent.is_none() && self.state.compacted && self.reports.last().is_some_and(is_answered) {
            self.state.compacted = false;
            self.reports.insert(0, Report::new(EventKind::Compacted, None));
        }
        self.reports
    }
}

/// What the user typed when refusing a call, given the call's error.
pub(super) fn refusal_reason(error: &str) -> Option<&str> {
    let (_, introduction) = REFUSALS.iter().find(|(opening, _)| error.starts_with(opening))?;
    // Claude Code may append a note of its own.
    let reason = error.split_once(introduction)?.1.split("\n\nNote: The user's").next()?;
    Some(reason.trim()).filter(|reason| !reason.is_empty())
}
