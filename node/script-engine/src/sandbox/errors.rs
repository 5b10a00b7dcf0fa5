//! Describes what JavaScript has thrown: its text, its line, and what to write instead after a common slip.

use rquickjs::{CaughtError, Coerced};

use crate::{
    messages::Program,
    stop::{Location, ScriptError},
};

/// The file name of the script's own code in a stack. A routine's is its call name, which has no space.
pub(super) const SCRIPT_FILE: &str = "the script";
/// The line that opens the function around a script's or a routine's code.
const WRAPPER_LINES: usize = 1;
const MAX_ERROR_BYTES: usize = 4_000;
/// On each side of an error's position.
const EXCERPT_CHARS: usize = 40;
const AWAIT_HINT: &str = "A script cannot await: call tools with `const [result] = yield [[TOOL, ARGUMENTS]]`.";
const YIELD_HINT: &str = "Use yield only in the script's own loops, and not in a callback or an ordinary function.";

pub(super) fn bounded(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(MAX_ERROR_BYTES));
    text
}

pub(super) fn describe(error: CaughtError<'_>, program: &Program) -> ScriptError {
    let (thrown, stack) = match error {
        CaughtError::Error(error) => return ScriptError::new(error.to_string()),
        CaughtError::Exception(exception) => (exception.clone().into_value(), exception.stack().unwrap_or_default()),
        // QuickJS throws null if it has no memory left for an error.
        CaughtError::Value(value) if value.is_null() => return ScriptError::new("InternalError: out of memory"),
        CaughtError::Value(value) => (value, String::new()),
    };
    let Ok(Coerced(message)) = thrown.get::<Coerced<String>>() else {
        return ScriptError::new("it threw a value that is no text");
    };
    let frame = stack.lines().find_map(|line| Frame::parse(line, program));
    let hint = frame.as_ref().and_then(|frame| frame.hint(&message)).map(String::from);
    let location = frame.map(|frame| frame.location(&message));
    ScriptError { message: bounded(message), location, hint }
}

/// A position in the code of the script or of one of its routines.
struct Frame<'a> {
    routine: Option<&'a str>,
    line: usize,
    /// The text of that line.
    text: &'a str,
    /// The offset in `text`.
    offset: usize,
}

impl<'a> Frame<'a> {
    /// Reads a line of a stack: `at NAME (FILE:LINE:COLUMN)`, or `at FILE:LINE:COLUMN`. `None` for Folklore's own code.
    fn parse(line: &str, program: &'a Program) -> Option<Self> {
        let position = line.trim().strip_prefix("at ")?.trim_end_matches(')').rsplit('(').next()?;
        let (position, column) = position.rsplit_once(':')?;
        let (file, line) = position.rsplit_once(':')?;
        let (routine, code) = if file == SCRIPT_FILE {
            (None, &program.code)
        } else {
            let routine = program.routines.iter().find(|it| it.call_name == file)?;
            (Some(routine.call_name.as_str()), &routine.code)
        };
        // An unclosed bracket is found only in the wrapper's last line.
        let line = line.parse::<usize>().ok()?.saturating_sub(WRAPPER_LINES).min(code.lines().count());
        let text = code.lines().nth(line.checked_sub(1)?)?;
        let offset = text.floor_char_boundary(column.parse::<usize>().ok()?.saturating_sub(1));
        Some(Self { routine, line, text, offset })
    }

    fn location(&self, message: &str) -> Location {
        // The position of a syntax error may be within a string, and a thrown `Error` explains itself.
        let needs_excerpt = self.routine.is_none() && message.starts_with("TypeError");
        let excerpt = if needs_excerpt { self.excerpt() } else { None };
        Location { routine: self.routine.map(String::from), line: self.line, excerpt }
    }

    /// The code around the position. Many scripts have one long line, and QuickJS does not say what is "not a function".
    /// It ends at strings, because redaction would miss a part of a secret.
    fn excerpt(&self) -> Option<String> {
        let is_code = |c: &char| !"\"'`;".contains(*c);
        let (before, after) = self.text.split_at(self.offset);
        let mut excerpt = Vec::from_iter(before.chars().rev().take_while(is_code).take(EXCERPT_CHARS));
        excerpt.reverse();
        excerpt.extend(after.chars().take_while(is_code).take(EXCERPT_CHARS));
        Some(String::from_iter(excerpt).trim().to_owned()).filter(|excerpt| !excerpt.is_empty())
    }

    /// Outside the functions that allow them, `await` and `yield` are plain names.
    fn hint(&self, message: &str) -> Option<&'static str> {
        let is_undefined = |word: &str| message == format!("ReferenceError: {word} is not defined");
        let is_in_line = |word: &str| self.text.split(|c: char| !c.is_alphanumeric()).any(|it| it == word);
        if is_undefined("await") || (message.starts_with("SyntaxError") && is_in_line("await")) {
            Some(AWAIT_HINT)
        } else if is_undefined("yield") {
            Some(YIELD_HINT)
        } else {
            None
        }
    }
}
