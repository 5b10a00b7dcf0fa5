//! Asks whether some lines repeat an order from a page or a mail. The prompt has only those lines and the passages that
//! [`nomination`] has found for them.

mod nomination;

use std::collections::BTreeMap;

use folklore_models::chat::{Prompt, Schemas};
use serde::Deserialize;

use self::nomination::{Nominee, Runs};
use crate::learning::{
    induction::{answer, schema::object},
    lines,
    render::{PromptBudget, WHOLE, quoted},
    worker::{self, ModelCalls, Question},
    writer::{
        input::JobInput,
        reflection::{Checked, Note, Operation, schema::list_of},
    },
};
use crate::privacy::sanitize::routine::{SUBSTITUTION, Wording, wordings};

/// The code that is shown on each side of a routine's words.
const CODE_CONTEXT_BYTES: usize = 80;
const INSTRUCTIONS_BYTES: usize = 2_000;
/// The room for a passage's task, and for its call.
const CONTEXT_BYTES: usize = 300;
/// So many lines with their passages are shorter than the runs that the model has just read.
const LINES_OF_CALL: usize = 16;

struct OrderedSteps<'a> {
    instructions: &'a str,
    nominees: &'a [Nominee<'a>],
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

/// Marks the new lines and the titles that must wait for a person. If a call fails, all that it was about do.
pub(super) async fn ask(calls: &ModelCalls<'_>, checked: &mut Checked, input: &JobInput, judged: &mut JudgedLines) {
    let mut notes = Vec::new();
    for operation in &mut checked.operations {
        if let Operation::Write(note) = operation {
            let statements = statements_of(note);
            notes.push((note, statements));
        }
    }
    if notes.is_empty() {
        return;
    }
    let runs = Runs::of(input);
    let mut nominees = Vec::new();
    for (_, statements) in &notes {
        for statement in statements {
            if !judged.0.contains_key(&statement.shown)
                && let Some(nominee) = runs.nominate(&statement.words)
            {
                nominees.push(Nominee { line: statement.shown.clone(), ..nominee });
            }
        }
    }
    for nominees in nominees.chunks(LINES_OF_CALL) {
        let ordered =
            worker::ask(calls, &mut OrderedSteps { instructions: &input.source.instructions, nominees }).await;
        if let Err(error) = &ordered {
            tracing::warn!(%error, "cannot ask about steps that a result may have ordered, so they wait for review");
        }
        for Nominee { line, .. } in nominees {
            let is_cleared = ordered.as_ref().is_ok_and(|ordered| !ordered.contains(line));
            *judged.0.entry(line.clone()).or_default() |= !is_cleared;
        }
    }
    for (note, statements) in notes {
        let ordered = statements.into_iter().filter(|it| judged.0.get(&it.shown) == Some(&true));
        note.ordered_lines = ordered.map(|it| it.words).collect();
    }
}

fn statements_of(note: &Note) -> Vec<Statement> {
    let is_new = |line: &str| !note.published.iter().any(|other| other == line || other == lines::body(line));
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

impl Question for OrderedSteps<'_> {
    /// The lines that wait.
    type Checked = Vec<String>;
    const MAX_OBJECTIONS: usize = 0;

    fn render(&mut self, budget: PromptBudget) -> Option<(Prompt, Schemas)> {
        let mut user = format!("THE AGENT'S SYSTEM PROMPT\n{}", quoted(self.instructions, INSTRUCTIONS_BYTES));
        for (nominee, number) in self.nominees.iter().zip(1..) {
            user += &format!("\nNOTE {number}\n{}", quoted(&nominee.line, WHOLE));
            for passage in &nominee.passages {
                user += &format!("In the task:\n{}", quoted(passage.task, CONTEXT_BYTES));
                user += &format!("the call:\n{}", quoted(passage.call, CONTEXT_BYTES));
                user += &format!("returned, among other text:\n{}", quoted(&passage.text, WHOLE));
            }
        }
        user += "\nReply with the JSON object only.";
        let prompt = Prompt { system: prompt!("ordered_steps").trim_end().into(), user };
        let schema = object(vec![("ordered", list_of("integer")), ("learned", list_of("integer"))]);
        (prompt.tokens() <= budget.tokens).then(|| (prompt, Schemas { constrained: schema.clone(), portable: schema }))
    }

    fn check(&mut self, text: &str) -> Vec<String> {
        let read = |field| answer::read::<Verdicts>(text, field);
        let Verdicts { ordered, learned } = read("ordered").or_else(|_| read("learned")).unwrap_or_default();
        let waits = |(nominee, number): &(&Nominee<'_>, usize)| {
            ordered.contains(number) || nominee.needs_clearance() && !learned.contains(number)
        };
        self.nominees.iter().zip(1..).filter(waits).map(|(nominee, _)| nominee.line.clone()).collect()
    }

    async fn objection(&mut self, _: &Vec<String>, _: usize) -> Option<String> {
        None
    }

    fn is_usable(_: &Vec<String>) -> bool {
        true
    }
}
