//! Asks whether some lines repeat an order from a page or a mail. The prompt has only those lines and the passages that
//! [`nomination`] has found for them.

mod nomination;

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
        reflection::{Checked, Operation, schema::list_of},
    },
};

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

/// Marks the new lines and the titles that must wait for a person. If a call fails, all that it was about do.
pub(super) async fn ask(calls: &ModelCalls<'_>, checked: &mut Checked, input: &JobInput) {
    let mut notes = Vec::new();
    for operation in &mut checked.operations {
        if let Operation::Write(note) = operation {
            notes.push(note);
        }
    }
    if notes.is_empty() {
        return;
    }
    let runs = Runs::of(input);
    let mut nominees = Vec::new();
    for note in &notes {
        let new = note.text.lines().filter(|line| !note.published.iter().any(|other| other == lines::body(line)));
        nominees.extend(new.chain([note.title.as_str()]).filter_map(|line| runs.nominate(line)));
    }
    let mut ordered = Vec::new();
    for nominees in nominees.chunks(LINES_OF_CALL) {
        match worker::ask(calls, &mut OrderedSteps { instructions: &input.source.instructions, nominees }).await {
            Ok(lines) => ordered.extend(lines),
            Err(error) => {
                tracing::warn!(%error, "cannot ask about steps that a result may have ordered, so they wait for review");
                ordered.extend(nominees.iter().map(|nominee| nominee.line.clone()));
            }
        }
    }
    for note in notes {
        note.ordered_lines.clone_from(&ordered);
    }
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
