//! The hook dialects of the supported coding agents.

use std::path::PathBuf;

use serde_json::{Value, json};

use super::event::{Kind, Reply};
use crate::formats::steps;

/// A coding agent that can call hooks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Agent {
    ClaudeCode,
    Codex,
    Gemini,
    Cursor,
}

/// The parts of a hook's input that Folklore uses. Other fields, such as Cursor's `user_email`, are dropped here.
pub(super) struct Input<'a> {
    pub event_name: &'a str,
    pub session: &'a str,
    pub call_id: Option<&'a str>,
    pub subagent: Option<&'a str>,
    /// The working directory, then the workspace roots.
    pub folders: Vec<PathBuf>,
    pub kind: Kind,
}

#[derive(Debug, thiserror::Error)]
#[error("the event has no `{0}`")]
pub(crate) struct MissingField(&'static str);

impl Agent {
    /// The name on the command line.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::ClaudeCode => "claude-code",
            Self::Codex => "codex",
            Self::Gemini => "gemini",
            Self::Cursor => "cursor",
        }
    }

    /// The events to register the hook for.
    pub(crate) fn events(self) -> &'static [&'static str] {
        match self {
            Self::ClaudeCode => &[
                "SessionStart",
                "UserPromptSubmit",
                "PostToolUse",
                "PostToolUseFailure",
                "SubagentStart",
                "SubagentStop",
                "Stop",
                "SessionEnd",
            ],
            Self::Codex => &[
                "SessionStart",
                "UserPromptSubmit",
                "PostToolUse",
                "SubagentStart",
                "SubagentStop",
                "Stop",
                "SessionEnd",
            ],
            Self::Gemini => &["SessionStart", "BeforeAgent", "AfterTool", "AfterAgent", "SessionEnd"],
            Self::Cursor => {
                &["sessionStart", "beforeSubmitPrompt", "postToolUse", "postToolUseFailure", "stop", "sessionEnd"]
            }
        }
    }

    /// Returns `None` for an event that has nothing to record.
    pub(super) fn parse(self, json: &Value) -> Result<Option<Input<'_>>, MissingField> {
        let event_name = text(json, "hook_event_name")?;
        let kind = match event_name {
            name if !self.events().contains(&name) => return Ok(None),
            "SessionStart" if json["source"] == "compact" => Kind::Compacted,
            "SessionStart" | "sessionStart" => Kind::SessionStart,
            "SubagentStart" => Kind::SubagentStart { text: String::new() },
            "UserPromptSubmit" | "BeforeAgent" | "beforeSubmitPrompt" => {
                let text = steps::user_text(json["prompt"].as_str().ok_or(MissingField("prompt"))?);
                if text.is_empty() {
                    return Ok(None);
                }
                Kind::Prompt { text }
            }
            "PostToolUse" | "AfterTool" => tool_call(json, &json["tool_response"], false)?,
            "postToolUse" => tool_call(json, &json["tool_output"], false)?,
            "PostToolUseFailure" => tool_call(json, &json["error"], true)?,
            "postToolUseFailure" => tool_call(json, &json["error_message"], true)?,
            "Stop" | "SubagentStop" | "AfterAgent" | "stop" => Kind::TurnEnd,
            "SessionEnd" | "sessionEnd" => Kind::SessionEnd,
            _ => return Ok(None),
        };
        let roots = json["workspace_roots"].as_array().into_iter().flatten().filter_map(Value::as_str);
        Ok(Some(Input {
            event_name,
            session: text(json, "conversation_id").or_else(|_| text(json, "session_id"))?,
            call_id: text(json, "tool_use_id").ok(),
            subagent: text(json, "agent_id").ok(),
            folders: text(json, "cwd").into_iter().chain(roots).map(PathBuf::from).collect(),
            kind,
        }))
    }

    /// The object to print, if there is anything to say.
    pub(super) fn output(self, event_name: &str, reply: &Reply) -> Option<Value> {
        let mut output = Value::Null;
        if let Some(context) = &reply.context {
            output = match self {
                Self::Cursor => json!({"additional_context": context}),
                _ => json!({"hookSpecificOutput": {"hookEventName": event_name, "additionalContext": context}}),
            };
        }
        if !reply.notices.is_empty() {
            let field = if self == Self::Cursor { "user_message" } else { "systemMessage" };
            output[field] = reply.notices.join("\n").into();
        }
        if event_name == "beforeSubmitPrompt" {
            output["continue"] = true.into();
        }
        output.is_object().then_some(output)
    }
}

fn text<'a>(json: &'a Value, field: &'static str) -> Result<&'a str, MissingField> {
    json[field].as_str().filter(|text| !text.is_empty()).ok_or(MissingField(field))
}

fn tool_call(json: &Value, result: &Value, failed: bool) -> Result<Kind, MissingField> {
    let action = steps::action(text(json, "tool_name")?, &json["tool_input"]);
    // The output of a tool must not pass for the user's turn.
    let action = if action.starts_with("respond:") { format!("command {action}") } else { action };
    if json["is_interrupt"] == true || json["failure_type"] == "permission_denied" || result["interrupted"] == true {
        // A step without an action proves nothing.
        return Ok(Kind::Tool { action: String::new(), observation: format!("[interrupted or denied] {action}") });
    }
    Ok(Kind::Tool { action, observation: steps::observation(result, failed) })
}
