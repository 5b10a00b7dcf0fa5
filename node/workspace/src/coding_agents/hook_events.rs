//! The events and tools of each coding agent that Folklore's hooks are registered for.

use super::Agent;

/// The tool with which Gemini CLI starts a subagent.
pub const GEMINI_SUBAGENT_TOOL: &str = "invoke_agent";

impl Agent {
    /// The MCP tools that an agent may call without a prompt.
    pub const APPROVED_TOOLS: [&str; 3] = ["recall", "teach", "feedback"];

    /// The events to register the hook for. OpenCode's are sent by Folklore's plugin.
    pub fn events(self) -> &'static [&'static str] {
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
            Self::Gemini => &["SessionStart", "BeforeAgent", "BeforeTool", "AfterTool", "AfterAgent", "SessionEnd"],
            Self::Cursor => {
                &["sessionStart", "beforeSubmitPrompt", "postToolUse", "postToolUseFailure", "stop", "sessionEnd"]
            }
            Self::OpenCode | Self::Copilot => {
                &["SessionStart", "UserPromptSubmit", "PostToolUse", "PostToolUseFailure", "Stop", "SessionEnd"]
            }
        }
    }

    /// The only tool for which `event` is needed, if it is not needed for all.
    pub fn matcher(self, event: &str) -> Option<&'static str> {
        (self == Self::Gemini && event == "BeforeTool").then_some(GEMINI_SUBAGENT_TOOL)
    }
}
