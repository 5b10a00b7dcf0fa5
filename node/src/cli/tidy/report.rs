//! The text output of `tidy`. It tells an agent that has nothing but a shell how to go on.

use folklore_api::{AppliedPlan, DescribedChange, TidyBacklog, TidyWork};
use folklore_protocol::canonical::{shorten, single_spaced};

use crate::cli::words::{count, indent, len, short_id};

/// The part of an unchanged text that is shown.
const EXCERPT_BYTES: usize = 100;

pub(super) fn work(work: &TidyWork, command: &str) -> String {
    let TidyBacklog { total, similar, doubtful, without_triggers, often_needed } = work.backlog;
    let hint = match work.unchecked {
        0 => String::new(),
        more => format!("\nAfter a large change to the code, --all checks {} too.", count(more, "other lesson")),
    };
    if total == 0 {
        return format!("Nothing awaits the pass.{hint}");
    }
    format!(
        "Awaiting the pass: {} ({similar} similar, {doubtful} doubtful, {without_triggers} without triggers, \
         {often_needed} often needed). This batch has {}.{hint}\n\
         This is a task for a coding agent: tell yours to run '{command}', or add --model.\n\n\
         {}\n\
         Search and read the checkout as needed, but change no file in it. Write the plan to a file outside it, then:\n  \
         {command} --apply FILE        shows the changes, and makes none\n  \
         {command} --apply FILE --yes  makes them, once the user agrees or has left that to you\n  \
         {command}                     prints the next batch: go on until nothing awaits the pass",
        count(total, "lesson"),
        work.groups.iter().flatten().count(),
        work.prompt,
    )
}

pub(super) fn changes(plan: &AppliedPlan) -> String {
    let sections: Vec<_> = plan.changes.iter().map(change).chain([summary(plan)]).collect();
    sections.join("\n\n")
}

fn change(change: &DescribedChange) -> String {
    let DescribedChange { old, text, when, paths, id, why, notes } = change;
    let ids = Vec::from_iter(old.iter().map(|it| short_id(&it.id))).join(", ");
    let keeps_text = matches!(&old[..], [only] if Some(&only.content) == text.as_ref());
    let mut heading = match (old.len(), text) {
        (0, _) => "done".to_owned(),
        (_, None) => format!("remove {ids}"),
        _ if keeps_text => format!("add triggers to {ids}"),
        (1, _) => format!("correct {ids}"),
        _ => format!("merge {ids}"),
    };
    if let Some(id) = id {
        heading += &format!(" -> {}", short_id(id));
    }
    let mut lines = vec![heading];
    if keeps_text {
        lines.push(format!("  | {}", shorten(&single_spaced(&old[0].content), EXCERPT_BYTES)));
    } else {
        lines.extend(old.iter().map(|it| indent(&it.content, "  - ")));
        lines.extend(text.iter().map(|text| indent(text, "  + ")));
    }
    for (label, values) in [("when", when), ("paths", paths)] {
        if !values.is_empty() {
            lines.push(format!("  {label}: {values:?}"));
        }
    }
    if !why.is_empty() {
        lines.push(format!("  why: {why}"));
    }
    lines.extend(notes.iter().map(|note| format!("  note: {note}")));
    lines.join("\n")
}

pub(super) fn summary(plan: &AppliedPlan) -> String {
    let verb = if plan.applied { "Made" } else { "Would make" };
    let mut text =
        format!("{verb} {}, with {} unchanged.", count(len(&plan.changes), "change"), count(plan.kept, "lesson"));
    if plan.proposed > 0 {
        text += &format!(" Proposed for AGENTS.md: {}.", plan.proposed);
        if plan.applied {
            text += " 'folklore tidy --agents-md' prints the diff.";
        }
    }
    text
}

pub(super) fn next_step(plan: &AppliedPlan, command: &str) -> String {
    match plan.backlog.total {
        _ if !plan.applied => "Nothing was changed. To apply the plan, add --yes.".into(),
        0 => "The pass is complete. 'folklore tidy --undo' takes it back.".into(),
        left => format!("Still awaiting the pass: {}. '{command}' prints the next batch.", count(left, "lesson")),
    }
}
