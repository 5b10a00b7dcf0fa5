//! The prompt about an agent's runs, turn by turn. All results share one limit, which is as high as the room allows.

use std::collections::BTreeMap;

use folklore_models::chat::Prompt;
use folklore_protocol::Outcome;

use super::{
    CHARS_BESIDE_ROUTINES, MAX_CHARS, MAX_CODE_CHARS, Playbook, RUN_BYTES, lessons::has_grades, places,
    room::text_size, routines::called_tools, runs::EARLIER_RUNS,
};
use crate::{
    learning::{
        render::{PromptBudget, TurnLimits, TurnWriter, Turns, WHOLE, quoted, shortened},
        run_log::source::Inquiry,
        writer::{
            input::JobInput,
            job_context::ShownRun,
            reflection::{
                INSTRUCTIONS_BYTES, KnownLesson, Prompts, Reflection, Sections, removed, runs::describe_grade,
            },
            visits::Visits,
        },
    },
    scope::Place,
};

/// Even one or two runs may have this room.
const MIN_ROOM: usize = 2 * RUN_BYTES;
const MAX_RESULT_BYTES: usize = 16_000;
/// The search for the results' limit ends at this precision.
const LIMIT_STEP: usize = 16;
const CHARS_PER_WORD: usize = 6;
/// Fewer runs do not show what is general.
const MIN_RUNS_OF_ROUTINES: usize = 3;
const REASON_BYTES: usize = 600;

impl Prompts for Playbook {
    /// The budget's bytes are for the new runs. In a small context, all else shrinks with them.
    fn fit(&self, reflection: &Reflection, budget: PromptBudget) -> Option<(Prompt, Reflection)> {
        let room = budget.bytes.saturating_add(reflection.input.job.extra_bytes);
        for divisor in [1, 2, 4, 8, 16, 32] {
            let mut shown = reflection.clone();
            // Half of the runs go before any lesson does, because the writer would add that lesson again.
            let context_divisor = (divisor / 2).max(1);
            shown.limit_lessons(context_divisor);
            shown.removed = removed::fitting(&reflection.removed, removed::MAX_BYTES / context_divisor);
            choose_runs(&mut shown.input, room / divisor, if divisor == 1 { EARLIER_RUNS } else { 0 });
            let prompt = render(&shown, room / divisor, context_divisor);
            if prompt.tokens() <= budget.tokens {
                return Some((prompt, shown));
            }
        }
        None
    }

    fn loses_runs_that_do_not_fit(&self, input: &JobInput) -> bool {
        !input.job.passed_over.is_empty()
    }
}

/// Keeps the first new runs that have room for their share, at least one, and some `earlier` ones.
fn choose_runs(input: &mut JobInput, room: usize, earlier: usize) {
    let (mut read, mut new): (Vec<_>, Vec<_>) =
        std::mem::take(&mut input.job.others).into_iter().partition(|run| run.place.is_earlier);
    let share = |texts: Vec<(_, &str)>| texts.iter().map(|(_, text)| text.len()).sum::<usize>().min(RUN_BYTES);
    let mut used = share(input.transcript.texts());
    let fitting = new.iter().take_while(|run| {
        used += share(run.transcript.texts());
        used <= room
    });
    let count = fitting.count().max(usize::from(!input.has_run()));
    new.truncate(count);
    read.truncate(earlier);
    input.job.others = new.into_iter().chain(read).collect();
}

fn render(shown: &Reflection, room: usize, context_divisor: usize) -> Prompt {
    let mut runs = shown.input.runs();
    runs.sort_by_key(|run| run.place.number);
    let mut background = tools(&shown.input, context_divisor);
    background += &places::render_hosts(&Visits::of(&shown.input));
    background += &removed::render(&shown.removed, &runs);
    let (earlier, new): (Vec<_>, Vec<_>) = runs.iter().partition(|run| run.place.is_earlier);
    if !earlier.is_empty() {
        background += "EARLIER RUNS, IN OUTLINE\n";
        for run in earlier {
            let turns = Turns::of(&run.transcript);
            background += &format!("{}{}\n", heading(run, &turns), turns.outline());
        }
    }
    shown.assemble(Sections {
        role: role(shown),
        instructions_heading: "THE AGENT'S SYSTEM PROMPT",
        instructions_bytes: INSTRUCTIONS_BYTES / context_divisor,
        background,
        about_lesson,
        new_runs: render_new(&new, room.min(MIN_ROOM.max(new.len() * RUN_BYTES))),
        question: question(shown),
    })
}

/// Whether the writer should leave the first routines to the next call, which would have to rewrite them.
fn is_too_early_for_routines(shown: &Reflection) -> bool {
    shown.input.transcripts().count() < MIN_RUNS_OF_ROUTINES && shown.known.iter().all(|it| it.routine.is_none())
}

fn role(shown: &Reflection) -> &'static str {
    let input = &shown.input;
    if !input.job.keeps_routines {
        prompt!("playbook")
    } else if input.source.is_merge() || is_too_early_for_routines(shown) {
        concat!(prompt!("playbook"), prompt!("routines"))
    } else {
        concat!(prompt!("playbook"), prompt!("routines"), prompt!("writing_routines"))
    }
}

fn tools(input: &JobInput, divisor: usize) -> String {
    let definitions = input.source.tools.values().map(|it| quoted(&shortened(it, it.len() / divisor), WHOLE));
    let text: String = definitions.collect();
    if text.is_empty() { text } else { format!("THE AGENT'S TOOLS\n{text}\n") }
}

fn render_new(runs: &[&ShownRun], room: usize) -> String {
    if runs.is_empty() {
        return "There is no new run.\n\n".into();
    }
    let turns = Vec::from_iter(runs.iter().map(|run| Turns::of(&run.transcript)));
    let render = |limits: TurnLimits| {
        let mut writer = TurnWriter::default();
        let mut text = String::new();
        for (run, turns) in runs.iter().zip(&turns) {
            text += &format!("{}{}{}\n", heading(run, turns), writer.render(turns, limits), reason(run));
        }
        text
    };
    let longest = runs.iter().map(|run| run.transcript.steps.len()).max().unwrap_or(0);
    let mut limits = TurnLimits { result_bytes: 0, steps: longest };
    while limits.steps > 2 && render(limits).len() > room {
        limits.steps = limits.steps * 3 / 4;
    }
    let mut too_large = MAX_RESULT_BYTES;
    while too_large - limits.result_bytes > LIMIT_STEP {
        let tried = TurnLimits { result_bytes: limits.result_bytes.midpoint(too_large), ..limits };
        if render(tried).len() <= room {
            limits = tried;
        } else {
            too_large = tried.result_bytes;
        }
    }
    render(limits)
}

fn heading(run: &ShownRun, turns: &Turns<'_>) -> String {
    let grade = if run.grade.outcome == Outcome::Unknown { "no grade".into() } else { describe_grade(run) };
    let mut text = format!("RUN {}: {} turns, {grade}", run.place.number, turns.count);
    if run.transcript.earlier_steps > 0 {
        text += &format!(", after {} steps that are not kept", run.transcript.earlier_steps);
    }
    if run.transcript.last_words().is_none() {
        text += ", ends without an answer";
    }
    text + "\n"
}

fn reason(run: &ShownRun) -> String {
    match run.grade.reason.as_str() {
        "" => String::new(),
        reason => format!("the grader's reason:\n{}", quoted(&shortened(reason, REASON_BYTES), WHOLE)),
    }
}

fn about_lesson(known: &KnownLesson) -> String {
    if let Some(routine) = &known.routine {
        return format!(
            "This is the routine {}, which runs call as {}. {} characters. Place: {}. {} Its description:\n{}",
            known.title,
            routine.call_name,
            known.content.chars().count(),
            known.place_label,
            routine.record,
            quoted(&routine.description, WHOLE)
        );
    }
    match known.track {
        Some(_) => format!(
            "Title: {:?}. {} characters. Place: {}.\n",
            known.title,
            known.content.chars().count(),
            known.place_label
        ),
        None => "It is no part of the playbook.\n".into(),
    }
}

fn sizes(shown: &Reflection) -> String {
    let parts = shown.known.iter().filter(|it| it.track.is_some());
    let sizes = BTreeMap::from_iter(parts.map(|it| (it.place_label.as_str(), text_size(&it.place, &shown.known, &[]))));
    let mut text = format!("The playbook's texts have {} characters now", sizes.values().sum::<usize>());
    if sizes.len() > 1 {
        let each = Vec::from_iter(sizes.iter().map(|(label, size)| format!("{size} for {label}")));
        text += &format!(": {}", each.join("; "));
    }
    let has_routines = shown.input.job.has_routines;
    let (texts, size) =
        if has_routines { ("that one task gets", CHARS_BESIDE_ROUTINES) } else { ("of one place", MAX_CHARS) };
    text += &format!(
        ". After your changes, those {texts} may have {size} together, which is about {} words. The other fields of your \
         answer do not count.\n",
        size / CHARS_PER_WORD
    );
    if has_routines {
        text += prompt!("text_beside_routines");
        let numbered = shown.known.iter().zip(1..);
        let shared = numbered.filter(|(it, _)| it.is_shown && it.place != Place::Agent && !it.is_from_agent);
        let labels = Vec::from_iter(shared.map(|(_, number)| format!("L{number}")));
        if !labels.is_empty() {
            text += &format!("Other agents rely on {}. Cut no line of theirs for size.\n", labels.join(", "));
        }
    }
    text
}

/// The limits on routines that depend on the runs. Empty unless the job keeps any.
fn about_routines(shown: &Reflection) -> String {
    if !shown.input.job.keeps_routines {
        return String::new();
    }
    if is_too_early_for_routines(shown) {
        return prompt!("too_early_for_routines").into();
    }
    let mut text = format!("The routines of one place may have {MAX_CODE_CHARS} characters of code, apart from that.");
    let tools = Vec::from_iter(called_tools(shown));
    if !tools.is_empty() {
        text += &format!(" They may call these tools, and those that existing routines call: {}.", tools.join(", "));
    }
    text + "\n"
}

fn question(shown: &Reflection) -> String {
    let input = &shown.input;
    let sizes = sizes(shown);
    let about_routines = about_routines(shown);
    let mut about_runs = vec![sizes.as_str(), about_routines.as_str()];
    about_runs.extend(match input.source.inquiry {
        Some(Inquiry::Merge { .. }) => Some(prompt!("merge")),
        Some(Inquiry::Revision { .. }) => Some(prompt!("revision")),
        Some(Inquiry::Relearning(_)) => Some(prompt!("relearning")),
        _ if shown.known.iter().any(|it| it.track.is_some()) => Some(prompt!("update")),
        _ => None,
    });
    if input.job.keeps_routines && input.source.is_merge() {
        about_runs.push(prompt!("merge_routines"));
    }
    if has_grades(input) {
        about_runs.push(prompt!("grades"));
    }
    let mut about_lessons = if shown.removed.is_empty() { Vec::new() } else { vec![prompt!("removed")] };
    if shown.known.iter().any(|it| it.is_shown && it.correction.is_some()) {
        about_lessons.push(prompt!("corrected"));
    }
    shown.question(about_runs, about_lessons)
}
