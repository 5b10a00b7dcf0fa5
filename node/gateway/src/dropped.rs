//! Follows an agent that leaves a failed call out of its history, and sends only its error in the user's role.

use super::history::Mark;
use folklore_events::hash;
use folklore_formats::turns::ToolResult;

/// The last text of a request.
#[derive(Clone, Copy)]
pub(crate) struct LastText {
    bytes: usize,
    hash: Mark,
}

/// A call that the next request may leave out.
pub(crate) struct OpenCall {
    pub before: LastText,
    pub action: String,
}

impl LastText {
    pub fn of(text: &str) -> Self {
        Self { bytes: text.len(), hash: hash("text", [text]) }
    }
}

impl OpenCall {
    /// The call's result, if `text` is the text before the call and then lines that report a failure.
    pub fn failure_after(&self, text: &str) -> Option<ToolResult> {
        let (start, rest) = text.split_at_checked(self.before.bytes)?;
        if !rest.starts_with('\n') || LastText::of(start).hash != self.before.hash {
            return None;
        }
        self.failure(rest)
    }

    /// The call's result, if `text` reports a failure.
    pub fn failure(&self, text: &str) -> Option<ToolResult> {
        Some(ToolResult::written(self.action.clone(), text.trim())).filter(ToolResult::is_error)
    }
}
