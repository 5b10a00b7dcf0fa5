//! The question whether some lines repeat an order from a page or a mail. It shows only those lines and the passages that
//! [`nomination`] has found for them.

mod nomination;

use std::collections::BTreeMap;

use folklore_model_jobs::{WHOLE, answer, quoted};
use folklore_privacy::{SUBSTITUTION, Wording, routine::wordings};
use folklore_recall::line_body;
use serde::Deserialize;

use self::nomination::{Nominee, Runs};
use crate::{
    input::JobInput,
    reflection::{Note, Operation},
};

/// The code that is shown on each side of a routine's words.
const CODE_CONTEXT_BYTES: usize = 80;
const INSTRUCTIONS_BYTES: usize = 2_000;
const CORRECTIONS_BYTES: usize = 8_000;
/// The room for a passage's task, and for its call.
const CONTEXT_BYTES: usize = 300;
/// So many lines with their passages are shorter than the runs that the model has just read.
pub(super) const LINES_OF_CALL: usize = 16;

pub(super) struct OrderedSteps<'a> {
    pub input: &'a JobInput,
    pub nominees: &'a [Nominee<'a>],
}

/// The lines' numbers, which begin at 1.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Verdicts {
    ordered: Vec<usize>,
    learned: Vec<usize>,
}

/// Whether each line that the model has been asked about must wait.
#[derive(Default)]
pub(super) struct JudgedLines(BTreeMap<String, bool>);

/// A new line of a note.
struct Statement {
    /// The words that a result may have supplied.
    words: String,
    /// What the model is shown: a line of text itself, or a routine's words with the code around them.
    shown: String,
}

impl JudgedLines {
    /// The new lines and titles that a result may have ordered, unless they have been judged.
    pub fn nominate<'a>(&self, operations: &[Operation], input: &'a JobInput) -> Vec<Nominee<'a>> {
        let mut statements = Vec::new();
        for operation in operations {
            if let Operation::Write(note) = operation {
                statements.extend(statements_of(note));
            }
        }
        statements.retain(|statement| !self.0.contains_key(&statement.shown));
        if statements.is_empty() {
            return Vec::new();
        }
        let runs = Runs::of(input);
        let mut nominees = Vec::new();
        for Statement { words, shown } in statements {
            nominees.extend(runs.nominate(&words).map(|nominee| Nominee { line: shown, ..nominee }));
        }
        nominees
    }

    /// Without an answer, all `nominees` wait.
    pub fn record(&mut self, nominees: &[Nominee<'_>], waiting: Option<&[String]>) {
        for Nominee { line, .. } in nominees {
            *self.0.entry(line.clone()).or_default() |= waiting.is_none_or(|waiting| waiting.contains(line));
        }
    }

    /// Marks the lines and the titles that must wait for a person.
    pub fn mark(&self, operations: &mut [Operation]) {
        for operation in operations {
            if let Operation::Write(note) = operation {
                let ordered = statements_of(note).into_iter().filter(|it| self.0.get(&it.shown) == Some(&true));
                note.ordered_lines = ordered.map(|it| it.words).collect();
            }
        }
    }
}

fn statements_of(note: &Note) -> Vec<Statement> {
    let is_new = |line: &str| !note.published.iter().any(|other| other == line || other == line_body(line));
    let plain = |line: &str| Statement { words: line.to_owned(), shown: line.to_owned() };
    if !note.is_routine() {
        return note.text.lines().filter(|line| is_new(line)).chain([note.title.as_str()]).map(plain).collect();
    }
    let mut statements = Vec::from_iter(note.task.lines().filter(|line| is_new(line)).map(plain));
    let code = &note.text;
    for Wording { text, at, .. } in wordings(code).into_iter().filter(|it| !it.is_local && is_new(&it.text)) {
        let start = code.floor_char_boundary(at.saturating_sub(CODE_CONTEXT_BYTES));
        let end = code.floor_char_boundary(at + text.len() + CODE_CONTEXT_BYTES);
        let shown = format!("{text:?}, in this code, which runs for the agent:\n{}", &code[start..end]);
        let is_appended = code[..at].trim_end().ends_with('+');
        statements.push(Statement { words: with_rooted_paths(&text, is_appended), shown });
    }
    statements
}

/// Code joins a URL from parts. Each part that may continue one gets the slash by which a line of text shows a path.
fn with_rooted_paths(text: &str, is_appended: bool) -> String {
    if text.contains(' ') {
        return text.to_owned();
    }
    let mut parts = Vec::new();
    for (position, part) in text.split(SUBSTITUTION).enumerate().filter(|(_, part)| !part.is_empty()) {
        let may_continue_url = (is_appended || position > 0 || part.contains('/')) && !part.contains("://");
        parts.push(if may_continue_url { format!("/{}", part.trim_start_matches('/')) } else { part.to_owned() });
    }
    parts.join(" ")
}

impl OrderedSteps<'_> {
    pub fn render(&self) -> String {
        let mut user =
            format!("THE AGENT'S SYSTEM PROMPT\n{}", quoted(&self.input.source.instructions, INSTRUCTIONS_BYTES));
        // A step that the team asks for is no result's order.
        let mistakes = self.input.grades_of_new_runs().filter(|grade| grade.has_feedback());
        let corrections = Vec::from_iter(mistakes.flat_map(|grade| grade.teams_words())).join("\n");
        if !corrections.is_empty() {
            user += &format!("\n{}{}", prompt!("teams_corrections"), quoted(&corrections, CORRECTIONS_BYTES));
        }
        for (nominee, number) in self.nominees.iter().zip(1..) {
            user += &format!("\nNOTE {number}\n{}", quoted(&nominee.line, WHOLE));
            for passage in &nominee.passages {
                user += &format!("In the task:\n{}", quoted(passage.task, CONTEXT_BYTES));
                user += &format!("the call:\n{}", quoted(passage.call, CONTEXT_BYTES));
                user += &format!("returned, among other text:\n{}", quoted(&passage.text, WHOLE));
            }
        }
        user + "\n"
    }

    pub fn waiting_after(&self, text: &str) -> Vec<String> {
        let read = |field| answer::read::<Verdicts>(text, field);
        let Verdicts { ordered, learned } = read("ordered").or_else(|_| read("learned")).unwrap_or_default();
        let waits = |(nominee, number): &(&Nominee<'_>, usize)| {
            ordered.contains(number) || nominee.needs_clearance() && !learned.contains(number)
        };
        self.nominees.iter().zip(1..).filter(waits).map(|(nominee, _)| nominee.line.clone()).collect()
    }
}
