//! Reads a fix that the extractor wrote. Only its text says what failed and what to do, also in earlier releases.

use folklore_fixes::{
    ToolKind, is_mistaken_error,
    lesson_text::{FixAdvice, FixCondition, leading_code, rejection_in},
    tags::{Tags, UNPROMPTED},
};
use folklore_protocol::Lesson;
use folklore_store::lesson_class::Classified;

/// The starts of a remedy that calls another tool.
const CALLS: [&str; 2] = ["call `", "first call `"];
/// The starts of a remedy that changes a tool's arguments.
const ARGUMENT_CHANGES: [&str; 3] = ["pass `", "pass a smaller `", "write `"];
/// Programs that print pages, messages, records or files, although their names have no verb that says so.
const READERS: &str = "curl wget http https xh lynx w3m gh glab jira ssh nc mail psql mysql sqlite3 head tail less jq";

/// The line that a lesson was learned from, if that is no error: a person's refusal of a call, or a test that passed.
/// Earlier releases have stored such lessons, and their nodes still send them.
pub(crate) fn mistaken_error(lesson: &Lesson) -> Option<&str> {
    let error = if lesson.tags.fix().is_some() || lesson.class().is_episode() {
        FixCondition::parse(&lesson.applies_when)?.error
    } else {
        rejection_in(&lesson.content)?
    };
    is_mistaken_error(error).then_some(error)
}

/// The parts of a fix. Those that cannot be read are empty.
pub(crate) struct ExtractedFix<'a> {
    /// The tool or command that failed. `None` for an agent's own script.
    subject: Option<&'a str>,
    error: &'a str,
    /// Without the diff or caveat that may follow it.
    remedy: &'a str,
    /// Whether its run is known to have had no output that named the remedy.
    is_unprompted: bool,
}

impl<'a> ExtractedFix<'a> {
    /// `None` for any other lesson.
    pub fn of(lesson: &'a Lesson) -> Option<Self> {
        if !lesson.class().is_fix() || lesson.tags.fix().is_none() {
            return None;
        }
        Some(Self {
            subject: leading_code(&lesson.applies_when),
            error: FixCondition::parse(&lesson.applies_when).map_or("", |condition| condition.error),
            remedy: FixAdvice::parse(&lesson.content).and_then(|it| it.remedy.lines().next()).unwrap_or_default(),
            is_unprompted: lesson.tags.has(UNPROMPTED),
        })
    }

    /// Whether a tool failed, as opposed to a shell command.
    pub fn is_for_tool(&self) -> bool {
        let is_identifier =
            |name: &str| !name.contains([' ', '.']) && name.contains(|c: char| c == '_' || c.is_ascii_uppercase());
        CALLS.iter().chain(&ARGUMENT_CHANGES).any(|start| self.remedy.starts_with(start))
            || self.subject.is_some_and(is_identifier)
    }

    /// The tools that the remedy says to call.
    pub fn called_tools(&self) -> Vec<&'a str> {
        if !CALLS.iter().any(|start| self.remedy.starts_with(start)) {
            return Vec::new();
        }
        let calls = self.code_spans().filter(|(before, _)| before.ends_with("call ") || before.ends_with(", then "));
        calls.map(|(_, tool)| tool).collect()
    }

    /// Whether `text` has the error's whole line.
    pub fn is_error_in(&self, text: &str) -> bool {
        !self.error.is_empty() && text.contains(self.error)
    }

    /// Whether an outsider's text may have posed as the error, and ordered the remedy.
    ///
    /// Any tool may pass such text on, and so does a program that fetches or shows data. Other programs mostly print
    /// their own messages, so their fixes are suspect only if an output named the remedy, or if that is unknown.
    pub fn may_be_dictated(&self) -> bool {
        let is_unreadable = self.error.is_empty() || self.remedy.is_empty();
        !self.is_unprompted || is_unreadable || self.is_for_tool() || self.is_for_reader()
    }

    fn is_for_reader(&self) -> bool {
        let Some(program) = self.subject.and_then(|command| command.split(' ').next()) else { return false };
        READERS.split(' ').any(|reader| reader == program)
            || matches!(ToolKind::of_tool(program), ToolKind::Read | ToolKind::Search)
    }

    /// The remedy's code spans, each after the words that lead up to it.
    fn code_spans(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let mut parts = self.remedy.split('`');
        std::iter::from_fn(move || parts.next().zip(parts.next()))
    }
}
