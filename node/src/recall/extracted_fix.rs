//! Reads a fix that the extractor wrote. Only its text says what failed and what to do, also in earlier releases.

use folklore_fixes::{
    ToolKind,
    lesson_text::{FixAdvice, FixCondition, leading_code, set_up_script},
    tags::{RECOVERY, Tags},
};
use folklore_protocol::Lesson;

use crate::privacy::sanitize::words::{is_function_word, pieces};

/// The starts of a remedy that calls another tool.
const CALLS: [&str; 2] = ["call `", "first call `"];
/// The starts of a remedy that changes a tool's arguments.
const ARGUMENT_CHANGES: [&str; 3] = ["pass `", "pass a smaller `", "write `"];
/// Programs that print pages, messages, records or files, although their names have no verb that says so.
const READERS: &str = "curl wget http https xh lynx w3m gh glab jira ssh nc mail psql mysql sqlite3 head tail less jq";
/// A shorter word occurs in both an error and a command by chance.
const MIN_WORD_BYTES: usize = 3;

/// The parts of a fix. Those that cannot be read are empty.
pub(super) struct ExtractedFix<'a> {
    /// The tool or command that failed. `None` for an agent's own script.
    subject: Option<&'a str>,
    error: &'a str,
    /// Without the diff or caveat that may follow it.
    remedy: &'a str,
}

impl<'a> ExtractedFix<'a> {
    /// `None` for any other lesson.
    pub fn of(lesson: &'a Lesson) -> Option<Self> {
        if !lesson.tags.has(RECOVERY) || lesson.tags.fix().is_none() {
            return None;
        }
        Some(Self {
            subject: leading_code(&lesson.applies_when),
            error: FixCondition::parse(&lesson.applies_when).map_or("", |condition| condition.error),
            remedy: FixAdvice::parse(&lesson.content).and_then(|it| it.remedy.lines().next()).unwrap_or_default(),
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
    /// their own messages, so their fixes are suspect only if the remedy takes a word from the error.
    pub fn may_be_dictated(&self) -> bool {
        let is_unreadable = self.error.is_empty() || self.remedy.is_empty();
        // Redaction may have taken the very command out of the error.
        let may_hide_order = self.error.contains('…') && set_up_script(self.remedy).is_some();
        is_unreadable || may_hide_order || self.is_for_tool() || self.is_for_reader() || self.repeats_error()
    }

    fn is_for_reader(&self) -> bool {
        let Some(program) = self.subject.and_then(|command| command.split(' ').next()) else { return false };
        READERS.split(' ').any(|reader| reader == program)
            || matches!(ToolKind::of_tool(program), ToolKind::Read | ToolKind::Search)
    }

    fn repeats_error(&self) -> bool {
        let has_word = |text: &str, word: &str| pieces(text).any(|piece| piece.eq_ignore_ascii_case(word));
        let is_from_error = |word: &str| {
            let is_telling = word.len() >= MIN_WORD_BYTES && !is_function_word(word);
            is_telling && has_word(self.error, word) && !has_word(self.subject.unwrap_or_default(), word)
        };
        let mut advised = self.code_spans().filter(|(before, _)| !before.ends_with("instead of "));
        advised.any(|(_, code)| pieces(code).any(is_from_error))
    }

    /// The remedy's code spans, each after the words that lead up to it.
    fn code_spans(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let mut parts = self.remedy.split('`');
        std::iter::from_fn(move || parts.next().zip(parts.next()))
    }
}
