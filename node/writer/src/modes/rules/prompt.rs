//! The prompt about many runs. The job's own run and the attempts at its task come first, and further runs fill the rest.

use super::{
    Rules, instructions,
    packing::{self, Layout},
};
use folklore_model_jobs::{Detail, PromptBudget};
use folklore_models::chat::Prompt;
use folklore_run_log::Inquiry;

use crate::{
    input::JobInput,
    job_context::{MAX_ATTEMPTS, ShownRun},
    reflection::{
        INSTRUCTIONS_BYTES, KnownLesson, LESSONS_BYTES, Prompts, Reflection, Replaceable, Sections, removed, runs,
    },
};

impl Prompts for Rules {
    fn fit(&self, reflection: &Reflection, budget: PromptBudget) -> Option<(Prompt, Reflection)> {
        let mut shown = reflection.clone();
        let optional = shown.input.job.others.split_off(required_runs(&reflection.input));
        // An import's plan has given all of the budget's bytes to its cases.
        let is_history = reflection.input.source.is_history();
        let context_bytes = if is_history { LESSONS_BYTES + INSTRUCTIONS_BYTES + removed::MAX_BYTES } else { 0 };
        let (mut prompt, detail, instructions_bytes) = shown.shrink(
            details(reflection),
            budget.with_more_bytes(context_bytes),
            removed::MAX_BYTES.min(budget.bytes / 4),
            |shown, detail, instructions_bytes| {
                render(shown, &Layout { new: detail, earlier: detail, instructions_bytes })
            },
        )?;
        let mut layout = Layout { new: detail, earlier: detail, instructions_bytes };
        if !is_history {
            // A quarter of the room is first offered to the other runs.
            let most = PromptBudget { bytes: budget.bytes / 4 * 3, tokens: budget.tokens / 4 * 3 };
            prompt = with_more_instructions(&shown, prompt, &mut layout, most);
        }
        let (prompt, shown) = filled(shown, optional, &mut layout, prompt, budget);
        let budget = budget.with_more_bytes(if is_history { INSTRUCTIONS_BYTES } else { 0 });
        Some((with_more_instructions(&shown, prompt, &mut layout, budget), shown))
    }

    fn loses_runs_that_do_not_fit(&self, input: &JobInput) -> bool {
        !input.source.is_read_in_parts()
    }
}

/// How many of the other runs every prompt must have.
fn required_runs(input: &JobInput) -> usize {
    if input.source.is_read_in_parts() {
        // The first new run stands in for a run of the job's own, so that each call makes progress.
        return input.job.others.len().min(1);
    }
    input.job.others.iter().take(MAX_ATTEMPTS - 1).take_while(|run| run.is_attempt()).count()
}

/// A rule turns on the facts in the tools' results, so the prose goes before them.
fn details(reflection: &Reflection) -> Vec<(usize, Detail)> {
    let details = reflection.details();
    let rest = details[1..].iter().map(|(level, detail)| (*level, detail.with_least_prose()));
    details[0].1.losing_prose().into_iter().map(|detail| (0, detail)).chain(rest).collect()
}

/// Gives the agent's system prompt the room that `prompt` leaves, and notes that in `layout`.
fn with_more_instructions(shown: &Reflection, prompt: Prompt, layout: &mut Layout, budget: PromptBudget) -> Prompt {
    let missing = shown.input.source.instructions.len().saturating_sub(layout.instructions_bytes);
    let mut extra = missing.min(budget.bytes.saturating_sub(prompt.user.len()));
    while extra > 0 && prompt.tokens() < budget.tokens {
        let wider = Layout { instructions_bytes: layout.instructions_bytes + extra, ..*layout };
        let longer = render(shown, &wider);
        if budget.holds(&longer) {
            *layout = wider;
            return longer;
        }
        extra = extra / 8 * 7;
    }
    prompt
}

/// Adds as many of the `optional` runs as fit. `bare` is the prompt without any.
fn filled(
    shown: Reflection,
    mut optional: Vec<ShownRun>,
    layout: &mut Layout,
    bare: Prompt,
    mut budget: PromptBudget,
) -> (Prompt, Reflection) {
    if shown.input.source.relearning().is_some() {
        packing::keep_order(&mut optional, layout);
    }
    let mut room = budget.bytes.saturating_sub(bare.user.len());
    let is_history = shown.input.source.is_history();
    if is_history {
        let new = optional.iter().filter(|run| !run.place.is_earlier);
        room = room.max(new.map(|run| packing::allowance(run, &layout.new)).sum());
        budget.bytes = usize::MAX;
    }
    loop {
        let chosen = packing::choose(&optional, room, if is_history { 0 } else { room / 3 }, layout);
        if chosen.is_empty() {
            return (bare, shown);
        }
        let mut filled = shown.clone();
        filled.input.job.others.extend(chosen);
        let prompt = render(&filled, layout);
        if budget.holds(&prompt) {
            return (prompt, filled);
        }
        room = room.min(prompt.user.len()) / 8 * 7;
    }
}

fn render(shown: &Reflection, layout: &Layout) -> Prompt {
    let mut new = shown.input.runs();
    let mut background = removed::render(&shown.removed, &new);
    new.sort_by_key(|run| run.place.number);
    let earlier: Vec<_> = new.extract_if(.., |run| run.place.is_earlier && !run.is_attempt()).collect();
    if !earlier.is_empty() {
        background += &format!("EARLIER RUNS\n{}", runs::render_several(&earlier, &layout.earlier));
    }
    shown.assemble(Sections {
        role: prompt!("rules"),
        instructions_heading: "THE AGENT'S SYSTEM PROMPT",
        instructions_bytes: layout.instructions_bytes,
        background,
        about_lesson,
        new_runs: render_new(&shown.input, new, &layout.new),
        question: instructions::question(shown),
    })
}

fn render_new(input: &JobInput, mut new: Vec<ShownRun>, detail: &Detail) -> String {
    match &new[..] {
        [] => return "There is no new run.\n\n".into(),
        [only] if input.job.others.is_empty() => return runs::render_one(only, detail, input.shown_reason().is_some()),
        _ => {}
    }
    let attempts: Vec<_> = new.extract_if(.., |run| run.is_attempt()).collect();
    let mut text = String::new();
    if !attempts.is_empty() {
        text += &format!("The attempts at one task, best first:\n{}", runs::render_attempts(attempts, detail, true));
    }
    if !new.is_empty() {
        if let Some(Inquiry::History { total, .. }) = input.source.inquiry {
            text += &format!("This call has {} of the {total} imported cases. ", new.len());
        }
        text += &format!("The new runs:\n{}", runs::render_several(&new, detail));
    }
    text
}

fn about_lesson(known: &KnownLesson) -> String {
    if known.replaceable != Replaceable::Yes {
        return String::new();
    }
    let site = if known.is_own { "this" } else { "another" };
    let mut text = format!("Written at {site} site. Supporting runs: {} or more.\n", known.support);
    if known.has_rivals {
        text += "It shares an earlier version with another lesson.\n";
    }
    if known.is_disputed {
        text += "It is in dispute.\n";
    }
    if known.is_kept_by_person {
        text += "A person has refused to retire it.\n";
    }
    text
}
