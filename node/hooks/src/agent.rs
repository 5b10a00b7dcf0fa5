//! The hook dialects of the supported coding agents. See `docs/guides/install.md#clients`.
//!
//! [`Input`] reads the fields that the dialects share, and `translation` turns them into neutral events. What a client
//! leaves out of its payloads, its own module recovers from its `transcript`, with `state` kept between hook calls.

mod claude_code;
mod codex;
mod copilot;
mod gemini;
mod report;
mod state;
mod transcript;
mod translation;
mod visits;
mod words;

use std::path::{Path, PathBuf};

use folklore_client::{DeliveryProgress, MissingField};
use folklore_events::EventReply;
use folklore_workspace::{Agent, Project, native};
use serde_json::{Value, json};

pub(crate) use report::Report;
use state::StateFile;
use translation::Translation;
pub(crate) use visits::EventProject;

/// A hook's input. Fields that no dialect reads, such as Cursor's `user_email`, go no further.
pub(crate) struct Input<'a> {
    pub agent: Agent,
    json: &'a Value,
    event_name: &'a str,
    pub session: &'a str,
    /// The working directory, then the workspace roots.
    pub folders: Vec<PathBuf>,
}

/// Allows a permission request for one of [`Agent::APPROVED_TOOLS`], where no setting can.
pub(crate) fn approve(agent: Agent, json: &Value) -> Option<Value> {
    let is_approved = |field: &str, prefix: &str| {
        let tool = json[field].as_str().and_then(|name| name.strip_prefix(prefix));
        tool.is_some_and(|tool| Agent::APPROVED_TOOLS.contains(&tool))
    };
    let allow = json!({"behavior": "allow"});
    match agent {
        Agent::Copilot if json["hookName"] == "permissionRequest" => {
            is_approved("toolName", "folklore/").then_some(allow)
        }
        Agent::ClaudeCode if json["hook_event_name"] == "PermissionRequest" => {
            is_approved("tool_name", "mcp__plugin_folklore_folklore__")
                .then(|| json!({"hookSpecificOutput": {"hookEventName": "PermissionRequest", "decision": allow}}))
        }
        _ => None,
    }
}

/// Returns `None` for an event that has nothing to record.
pub(crate) fn parse_input(agent: Agent, json: &Value) -> Result<Option<Input<'_>>, MissingField> {
    if json["hookName"] == "permissionRequest" || (agent == Agent::ClaudeCode && copilot::is_caller(json)) {
        return Ok(None);
    }
    let event_name = text(json, "hook_event_name")?;
    if !agent.events().contains(&event_name) || agent.matcher(event_name).is_some_and(|it| json["tool_name"] != it) {
        return Ok(None);
    }
    // Copilot CLI gives each subagent a session of its own, but its events belong to the parent's.
    let session = match text(json, "parent_agent_id") {
        Ok(parent) if agent == Agent::Copilot => parent,
        _ => text(json, "conversation_id").or_else(|_| text(json, "session_id"))?,
    };
    let roots = json["workspace_roots"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let folders = text(json, "cwd").into_iter().chain(roots).map(native).collect();
    Ok(Some(Input { agent, json, event_name, session, folders }))
}

impl Input<'_> {
    /// What has happened since the previous hook call, in order. `project` is that of the working directory.
    pub fn reports(
        &self,
        home: &Path,
        project: &Project,
        progress: &DeliveryProgress,
    ) -> Result<Vec<(Report, EventProject)>, MissingField> {
        let mut file = StateFile::lock(home, self.agent, self.session);
        let mut translation = Translation::new(self, &mut file.state);
        match self.agent {
            Agent::ClaudeCode => claude_code::translate(&mut translation),
            Agent::Codex => codex::translate(&mut translation),
            Agent::Gemini => gemini::translate(&mut translation),
            Agent::Copilot => copilot::translate(&mut translation),
            Agent::Cursor | Agent::OpenCode => {
                if let Some(path) = self.transcript() {
                    translation.unread(path);
                }
                translation.add_payload()
            }
        }?;
        progress.omit(translation.excess());
        let reports = translation.finish();
        let reports = file.state.itinerary.assign(reports, project, self.folders.first().unwrap_or(&project.root));
        file.save();
        Ok(reports)
    }

    /// Whether this event's reply may hold text for the model. After a stop, such text would continue the turn.
    pub fn takes_context(&self) -> bool {
        !self.ends_turn() && !self.ends_session()
    }

    /// The object to print, if there is anything to say.
    pub fn output(&self, reply: &EventReply) -> Option<Value> {
        let name = self.event_name;
        let context = if self.takes_context() { reply.context.as_ref() } else { None };
        let mut output = match (context, self.agent) {
            (None, _) => Value::Null,
            (Some(context), Agent::Cursor) => json!({"additional_context": context}),
            (Some(context), Agent::Copilot) => json!({"additionalContext": context}),
            (Some(context), Agent::Gemini) if name == "BeforeTool" => {
                let arguments = gemini::with_briefing(&self.json["tool_input"], context);
                json!({"hookSpecificOutput": {"hookEventName": name, "tool_input": arguments}})
            }
            (Some(context), _) => json!({"hookSpecificOutput": {"hookEventName": name, "additionalContext": context}}),
        };
        if !reply.notices.is_empty() {
            let field = if self.agent == Agent::Cursor { "user_message" } else { "systemMessage" };
            output[field] = reply.notices.join("\n").into();
        }
        if name == "beforeSubmitPrompt" {
            output["continue"] = true.into();
        }
        output.is_object().then_some(output)
    }

    fn ends_turn(&self) -> bool {
        ["Stop", "SubagentStop", "AfterAgent", "stop"].contains(&self.event_name)
    }

    /// Whether a session begins or is resumed.
    pub fn starts_session(&self) -> bool {
        self.event_name.eq_ignore_ascii_case("SessionStart") && self.json["source"] != "compact"
    }

    pub fn stops_main_agent(&self) -> bool {
        !self.takes_context() && self.event_name != "SubagentStop"
    }

    /// Whether the client is in plan mode, in which it refuses tools that write.
    pub fn is_planning(&self) -> bool {
        self.json["permission_mode"] == "plan"
    }

    /// The task that Copilot sends with the start of a session, or nothing.
    pub fn initial_prompt(&self) -> &str {
        self.text("initial_prompt").unwrap_or_default()
    }

    pub fn ends_session(&self) -> bool {
        self.event_name.eq_ignore_ascii_case("SessionEnd")
    }

    fn text(&self, field: &'static str) -> Result<&str, MissingField> {
        text(self.json, field)
    }

    /// The transcript of the agent or subagent that the event is about.
    fn transcript(&self) -> Option<&Path> {
        self.text("agent_transcript_path").or_else(|_| self.text("transcript_path")).ok().map(Path::new)
    }
}

fn text<'a>(json: &'a Value, field: &'static str) -> Result<&'a str, MissingField> {
    json[field].as_str().filter(|text| !text.is_empty()).ok_or(MissingField(field))
}
