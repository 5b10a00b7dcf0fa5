//! The prompt about one conversation. Its instructions are the files in `prompts/`, chosen by the run's grade.

use folklore_model_jobs::{DETAILS, Detail, PromptBudget, Transcript, has_obstacle};
use folklore_models::chat::{Prompt, estimate_tokens};
use folklore_protocol::Outcome;
use folklore_run_log::Inquiry;

use super::Conversation;
use crate::{
    input::JobInput,
    reflection::{PASSED, Prompts, RECOVERED, REVISION, Reflection, Sections, removed, runs},
};

const ROLE: &str = prompt!("conversation");
/// What a cost estimate adds for the instruction files and the existing lessons.
const CONTEXT_TOKENS: u64 = 1_000;

impl Prompts for Conversation {
    fn fit(&self, reflection: &Reflection, budget: PromptBudget) -> Option<(Prompt, Reflection)> {
        let mut shown = reflection.clone();
        let (prompt, ..) =
            shown.shrink(reflection.details(), budget, removed::MAX_BYTES.min(budget.bytes / 8), render)?;
        Some((prompt, shown))
    }
}

fn render(reflection: &Reflection, detail: Detail, instructions_bytes: usize) -> Prompt {
    let input = &reflection.input;
    let mut attempts = input.runs();
    attempts.sort_by_key(|run| run.place.number);
    let new_runs = match &attempts[..] {
        [only] => runs::render_one(only, &detail, input.shown_reason().is_some()),
        _ => runs::render_attempts(attempts, &detail, false),
    };
    let about_lessons = if reflection.removed.is_empty() { Vec::new() } else { vec![prompt!("removed")] };
    reflection.assemble(Sections {
        role: ROLE,
        instructions_heading: "INSTRUCTION FILES",
        instructions_bytes,
        background: removed::render_for_conversation(&reflection.removed, input),
        about_lesson: |_| String::new(),
        new_runs,
        question: reflection.question(about_runs(input), about_lessons),
    })
}

fn about_runs(input: &JobInput) -> Vec<&'static str> {
    let source = &input.source;
    let mut parts = match source.inquiry {
        _ if input.grade.correction.is_some() => vec![prompt!("corrected")],
        Some(Inquiry::Guess { .. }) => {
            let verdict = if input.shown_reason().is_some() { prompt!("explained") } else { prompt!("unexplained") };
            vec![verdict, prompt!("guess"), prompt!("from_verdicts")]
        }
        Some(_) => vec![REVISION, prompt!("from_verdicts")],
        None if !input.learns_from_grade() || !source.is_unattended => Vec::new(),
        None if input.is_comparison() => vec![prompt!("compared")],
        None if input.grade.outcome != Outcome::Success => vec![prompt!("failed")],
        None if has_obstacle(&input.transcript.steps) => vec![RECOVERED],
        None => vec![PASSED],
    };
    if input.learns_from_grade() {
        parts.push(prompt!("answers"));
    }
    if source.is_unattended {
        parts.push(if input.is_graders_case() { prompt!("customer") } else { prompt!("unattended") });
    }
    parts
}

/// About what a call on `transcript` will cost, for a dry run that has no lessons at hand.
pub fn estimated_tokens(transcript: &Transcript, bytes: usize) -> u64 {
    let fitting = DETAILS.iter().map(|detail| transcript.render(detail)).find(|text| text.len() <= bytes);
    let conversation = fitting.map_or(bytes as u64 / 3, |text| estimate_tokens(&text));
    estimate_tokens(ROLE) + CONTEXT_TOKENS + conversation
}
