//! Matches a tool's error with a lesson that was learned in another framework.
//!
//! An error's tag covers the words that a framework put around the message. So the message is put into the wrapper of
//! the error that a lesson quotes, and must then give that lesson's tag. Lessons need no new tag for this.

use crate::action::Action;
use crate::error_line::plain;
use crate::lesson_text::{FixCondition, leading_code};
use crate::refusal::is_refused_call;
use crate::signature::{ErrorSignature, Output};
use crate::wrapper::{Wrapped, is_same_tool};

/// A longer result is data or a log, unless it is marked as a failure.
const MAX_UNMARKED_BYTES: usize = 1000;

/// A tool's own message, without the words that a framework put around it.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ToolError {
    /// `None` if only the output is known.
    tool: Option<String>,
    /// The exception's class or the error's code, if the framework showed one.
    class: Option<String>,
    message: ErrorSignature,
    /// Whether the call is known to have failed.
    is_marked: bool,
}

impl ToolError {
    /// The error of a call that failed. `action` is empty if it is unknown. `None` for a shell command.
    pub fn of_failure(action: &str, output: &str) -> Option<Self> {
        Self::of_action(&Action::parse(action), output)
    }

    pub(crate) fn of_action(action: &Action, output: &str) -> Option<Self> {
        match action {
            Action::Call(call) => Self::parse(Some(&call.name), output, true),
            Action::Message => Self::parse(None, output, true),
            Action::Shell(_) => None,
        }
    }

    /// The error that a result would be, if its framework sends an exception's message with no sign of a failure.
    pub fn of_unmarked(action: &str, output: &str) -> Option<Self> {
        if output.len() > MAX_UNMARKED_BYTES {
            return None;
        }
        let Action::Call(call) = Action::parse(action) else { return None };
        Self::parse(Some(&call.name), output, false).filter(|error| !error.message.line().starts_with(['{', '[']))
    }

    fn parse(tool: Option<&str>, output: &str, is_marked: bool) -> Option<Self> {
        if is_refused_call(output) {
            return None;
        }
        let output = plain(output);
        if let Some(tool) = tool
            && is_marked
            && output.trim().is_empty()
        {
            return Some(Self {
                tool: Some(tool.to_owned()),
                class: None,
                message: ErrorSignature::hidden(tool),
                is_marked,
            });
        }
        let wrapped = Wrapped::parse(&output, tool);
        let mut message = wrapped.message().to_owned();
        let mut class = wrapped.class;
        if message.contains('\n') {
            // Only in a tool's failure is this a traceback or a message with details, rather than a program's output.
            if tool.is_none() || !is_marked {
                return None;
            }
            let main = Output::new(&message).likely().first()?.clone();
            let inner = Wrapped::parse(main.line(), tool);
            message = inner.message().to_owned();
            class = inner.class.or(class);
        }
        let message = ErrorSignature::from_message(&message);
        message.is_specific().then(|| Self { tool: tool.map(str::to_owned), class, message, is_marked })
    }

    /// The tool's name and the message, by which candidate lessons can be searched for.
    pub fn words(&self) -> String {
        let tool = self.tool.as_deref().unwrap_or_default();
        if self.message.is_hidden() { tool.to_owned() } else { format!("{tool} {}", self.message.line()) }
    }

    /// The tags that a lesson may have if it was learned from the message without a wrapper.
    pub fn bare_tags(&self) -> Vec<String> {
        self.message.tags()
    }

    /// Like [`Self::is_answered_by`], but any fix for the tool may answer a failure whose message is hidden.
    ///
    /// Such a fix is worth giving. If it does not work, that says nothing about the fix.
    pub fn may_be_answered_by(&self, condition: &str, tags: &[String]) -> bool {
        match &self.tool {
            Some(tool) if self.message.is_hidden() => {
                FixCondition::parse(condition).is_some()
                    && leading_code(condition).is_some_and(|subject| is_same_tool(tool, subject))
            }
            _ => self.is_answered_by(condition, tags),
        }
    }

    /// Whether the lesson with this `applies_when` and these tags is about the same message of the same tool.
    ///
    /// If both show a class, it must be the same. An unmarked result matches only a lesson that names its tool.
    pub fn is_answered_by(&self, condition: &str, tags: &[String]) -> bool {
        if self.message.is_hidden() {
            return tags.contains(&self.message.tag());
        }
        let subject = leading_code(condition);
        let is_for_tool = match (&self.tool, subject) {
            (Some(tool), Some(subject)) => is_same_tool(tool, subject),
            _ => self.is_marked,
        };
        if !is_for_tool {
            return false;
        }
        let stored = Wrapped::parse(FixCondition::parse(condition).map_or("", |it| it.error), subject);
        if stored.class.as_deref().zip(self.class.as_deref()).is_some_and(|(theirs, ours)| theirs != ours) {
            return false;
        }
        let restated = ErrorSignature::from_line(stored.around(self.message.line()));
        // A signature has only so many words, and a long wrapper may leave none to the message.
        restated != ErrorSignature::from_line(stored.around("")) && restated.tags().iter().any(|tag| tags.contains(tag))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Recovery, failure, lookup_tags, recoveries, step::Step};

    const CALL: &str = r#"start_mister {"zone":3}"#;
    const MESSAGE: &str = "Greenhouse vents are sealed";
    const WRAPPERS: [&str; 21] = [
        "@",
        "Error: @",
        "ValueError: @",
        "Error: ValueError('@')",
        "Error: ToolException(\"@\")\n Please fix your mistakes.",
        "Error executing tool start_mister: @",
        "MCP error -32603: Error calling tool 'start_mister': @",
        "Tool 'start_mister' failed after 3 attempts with ValueError: @. Please try again.",
        "Error invoking tool 'start_mister' with kwargs {'zone': 3} with error:\n @\n Please fix the error and try again.",
        "Error executing tool 'start_mister' with arguments {\"zone\": 3}: ValueError: @\nPlease try again or use another tool",
        "An error occurred while running the tool. Please try again. Error: @",
        "Encountered error: @",
        "start_mister failed: @",
        "<error>Error: ValueError - @</error>",
        r#"{"error": "@"}"#,
        r#"{"error": {"type": "tool_error", "message": "ValueError: @"}}"#,
        r#"{"type":"text","text":"Error executing tool start_mister: @","annotations":null}"#,
        r#"[{"type":"text","text":"Error: @"}]"#,
        "Error: ValueError('@', 409)\n Please fix your mistakes.",
        "Error: ValueError(409, '@')",
        "Traceback (most recent call last):\n  File \"tools.py\", line 4, in mist\nValueError: @",
    ];

    fn fix_for(error: &str) -> Recovery {
        let failed = format!("<returncode>1</returncode>\n{error}");
        let steps = [
            Step::new("", CALL, &failed),
            Step::new("", r#"unseal_vents {"zone":3}"#, "ok"),
            Step::new("", CALL, "started"),
        ];
        recoveries("Mist the seedlings", &steps).pop().unwrap_or_else(|| panic!("no fix for {error}"))
    }

    fn answers(fix: &Recovery, error: Option<ToolError>) -> bool {
        error.is_some_and(|error| error.is_answered_by(&fix.condition, std::slice::from_ref(&fix.error_tag)))
    }

    #[test]
    fn a_fix_from_any_wrapper_answers_its_message_in_any_other_and_no_other_message() {
        for learned in WRAPPERS {
            let fix = fix_for(&learned.replace('@', MESSAGE));
            for met in WRAPPERS {
                let error = |message| ToolError::of_failure(CALL, &met.replace('@', message));
                assert!(answers(&fix, error(MESSAGE)), "{learned} -> {met}");
                let other = "Greenhouse vents are jammed";
                assert!(!answers(&fix, error(other)), "{learned} -> {met}");
                assert!(!lookup_tags(&met.replace('@', other)).contains(&fix.error_tag), "{learned} -> {met}");
            }
        }
    }

    #[test]
    fn a_fix_crosses_the_escapes_of_json_in_both_directions() {
        for (message, escaped) in [
            ("Die Lüftung im Gewächshaus ist geschlossen", r"Die L\u00fcftung im Gew\u00e4chshaus ist geschlossen"),
            ("Greenhouse vents are sealed 🌱", r"Greenhouse vents are sealed \ud83c\udf31"),
            ("Greenhouse vents and/or doors are\tsealed", r"Greenhouse vents and\/or doors are\tsealed"),
        ] {
            let bare = format!("Error: {message}");
            let json = format!(r#"{{"error": "{escaped}"}}"#);
            for (learned, met) in [(&bare, &json), (&json, &bare), (&json, &json)] {
                assert!(answers(&fix_for(learned), ToolError::of_failure(CALL, met)), "{learned} -> {met}");
            }
        }
        let fix = fix_for(r#"{"error": "Die L\u00fcftung im Haus ist geschlossen"}"#);
        assert!(!answers(&fix, ToolError::of_failure(CALL, "Error: Die Tür im Haus ist geschlossen")));
    }

    #[test]
    fn a_fix_crosses_json_inside_a_text_block() {
        let nested = r#"[{"type":"text","text":"{\"error\": \"@\"}"}]"#.replace('@', MESSAGE);
        assert!(answers(&fix_for(&format!("Error: {MESSAGE}")), ToolError::of_failure(CALL, &nested)));
        let fix = fix_for(&nested);
        assert!(answers(&fix, ToolError::of_failure(CALL, MESSAGE)));
        assert!(!answers(&fix, ToolError::of_failure(CALL, "Greenhouse vents are jammed")));
    }

    #[test]
    fn a_successful_text_block_is_no_error() {
        let result = r#"[{"type":"text","text":"42 rows"}]"#;
        assert!(failure(CALL, result).is_none());
        assert!(ToolError::of_unmarked(CALL, result).is_none());
    }

    #[test]
    fn a_result_without_a_sign_of_failure_matches_only_for_the_same_tool() {
        let fix = fix_for(&format!("ValueError: {MESSAGE}"));
        for (tool, is_same) in
            [("startMister", true), ("mcp__farm__start_mister", true), ("start_mister2", false), ("get_vents", false)]
        {
            assert_eq!(answers(&fix, ToolError::of_unmarked(&format!("{tool} {{}}"), MESSAGE)), is_same, "{tool}");
        }
        assert!(!answers(&fix, ToolError::of_unmarked("cat notes.txt", MESSAGE)));
        assert!(answers(&fix, ToolError::of_failure("", MESSAGE)));
    }

    #[test]
    fn a_class_a_code_or_a_label_that_names_a_cause_tells_errors_apart() {
        for (learned, met) in [
            ("QuotaExceeded: @", "Error: AccountLocked('@')"),
            (r#"{"error": "quota", "message": "@"}"#, r#"{"error": "locked", "message": "@"}"#),
            ("Error: pump failed: @", "Error: valve failed: @"),
            ("Error 404: @", "Error 500: @"),
        ] {
            let fix = fix_for(&learned.replace('@', MESSAGE));
            assert!(!answers(&fix, ToolError::of_failure(CALL, &met.replace('@', MESSAGE))), "{met}");
        }
    }

    #[test]
    fn a_label_marks_a_failure_but_is_no_error_to_learn_from() {
        assert!(failure(CALL, &format!("Encountered error: {MESSAGE}")).is_some());
        assert!(failure(CALL, "Last error: none since Monday").is_none());
        assert!(!failure(CALL, "Error executing tool start_mister").unwrap().is_specific());
    }
}
