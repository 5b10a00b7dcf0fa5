//! The prompt about an agent's runs, turn by turn. The results of runs with feedback share one limit, and so do
//! all others. Each is as high as its room allows.

use std::collections::BTreeMap;

use folklore_model_jobs::{PromptBudget, Transcript, TurnLimits, TurnWriter, Turns, WHOLE, quoted, shortened};
use folklore_models::chat::Prompt;
use folklore_protocol::Outcome;
use folklore_run_log::Inquiry;
use folklore_scope::Place;

use super::{
    CHARS_BESIDE_ROUTINES, FEEDBACK_RUN_BYTES, MAX_CHARS, MAX_CHECK_CHARS, MAX_CODE_CHARS, Playbook, RUN_BYTES,
    feedback, places,
    room::{checks_size, text_size},
    routines::called_tools,
    runs::EARLIER_RUNS,
};
use crate::{
    input::JobInput,
    job_context::ShownRun,
    reflection::{INSTRUCTIONS_BYTES, KnownLesson, Prompts, Reflection, Sections, removed, runs::describe_grade},
    visits::Visits,
};

/// Even one or two runs may have this room.
const MIN_ROOM: usize = 2 * RUN_BYTES;
const MAX_RESULT_BYTES: usize = 16_000;
/// The search for the results' limit ends at this precision.
const LIMIT_STEP: usize = 16;
const CHARS_PER_WORD: usize = 6;
/// Fewer runs do not show what is general.
const MIN_RUNS_OF_ROUTINES: usize = 3;
/// The share of a run without feedback, in a call that has some.
const BYTES_BESIDE_FEEDBACK: usize = 5 * 1024;
/// The runs without feedback that such a call should have.
const COMPARED_RUNS: usize = 2;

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
            let rooms = RunRooms::of(&shown.input, room / divisor);
            choose_runs(&mut shown.input, rooms, if divisor == 1 { EARLIER_RUNS } else { 0 });
            let prompt = render(&shown, rooms, context_divisor);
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

/// The bytes for a call's new runs.
#[derive(Clone, Copy)]
struct RunRooms {
    with_feedback: usize,
    others: usize,
    /// The least that one of the others should get.
    of_other: usize,
}

impl RunRooms {
    fn of(input: &JobInput, room: usize) -> Self {
        if input.has_feedback() {
            Self { with_feedback: room - room / 4, others: room / 4, of_other: BYTES_BESIDE_FEEDBACK }
        } else {
            Self { with_feedback: 0, others: room, of_other: RUN_BYTES }
        }
    }
}

/// Keeps the first new runs that have room for their share, and some `earlier` ones. At least one new run stays, and
/// one with feedback if there is any.
fn choose_runs(input: &mut JobInput, rooms: RunRooms, earlier: usize) {
    let (mut read, new): (Vec<_>, Vec<_>) =
        std::mem::take(&mut input.job.others).into_iter().partition(|run| run.place.is_earlier);
    let (mut with_feedback, mut others): (Vec<_>, Vec<_>) = new.into_iter().partition(|run| run.grade.has_feedback());
    let has_feedback = input.grade.has_feedback();
    let own = |is_among_them: bool| is_among_them.then_some(&input.transcript);

    let count = fitting(own(has_feedback), &with_feedback, FEEDBACK_RUN_BYTES, rooms.with_feedback);
    with_feedback.truncate(count.max(usize::from(!has_feedback)));
    let count = fitting(own(!has_feedback), &others, rooms.of_other, rooms.others);
    others.truncate(count.max(usize::from(!input.has_run() && with_feedback.is_empty())));
    read.truncate(earlier);
    input.job.others = with_feedback.into_iter().chain(others).chain(read).collect();
}

/// How many of `runs` have room beside the job's `own`, if none takes more than `share`.
fn fitting(own: Option<&Transcript>, runs: &[ShownRun], share: usize, room: usize) -> usize {
    let size = |run: &Transcript| run.texts().iter().map(|(_, text)| text.len()).sum::<usize>().min(share);
    let mut used = own.map_or(0, size);
    let fits = |run: &&ShownRun| {
        used += size(&run.transcript);
        used <= room
    };
    runs.iter().take_while(fits).count()
}

fn render(shown: &Reflection, rooms: RunRooms, context_divisor: usize) -> Prompt {
    let mut runs = shown.input.runs();
    let earlier = render_earlier(shown, &runs);
    runs.sort_by_key(|run| run.place.number);
    let mut background = tools(&shown.input, context_divisor);
    background += &places::render_hosts(&Visits::of(&shown.input));
    background += &removed::render(&shown.removed, &runs);
    background += &earlier;
    let new = Vec::from_iter(runs.iter().filter(|run| !run.place.is_earlier));
    shown.assemble(Sections {
        role: role(shown),
        instructions_heading: "THE AGENT'S SYSTEM PROMPT",
        instructions_bytes: INSTRUCTIONS_BYTES / context_divisor,
        background,
        about_lesson,
        new_runs: render_new(shown, new, rooms),
        question: question(shown),
    })
}

/// The earlier ones among `runs`, which has the most relevant first. A mistake shows best beside runs that went well, so
/// some have their results if the new runs have too few such.
fn render_earlier(shown: &Reflection, runs: &[ShownRun]) -> String {
    let (mut earlier, new): (Vec<_>, Vec<_>) = runs.iter().partition(|run| run.place.is_earlier);
    let mut text = String::new();
    if shown.input.has_feedback() {
        let lacking = COMPARED_RUNS.saturating_sub(new.iter().filter(|run| !run.grade.has_feedback()).count());
        let compared = Vec::from_iter(earlier.extract_if(.., |run| !run.grade.has_feedback()).take(lacking));
        if !compared.is_empty() {
            let room = compared.len() * BYTES_BESIDE_FEEDBACK;
            text += "EARLIER RUNS WITHOUT FEEDBACK, FOR COMPARISON\n";
            text += &render_runs(shown, &compared, room, &mut TurnWriter::default());
        }
    }
    if !earlier.is_empty() {
        text += "EARLIER RUNS, IN OUTLINE\n";
        earlier.sort_by_key(|run| run.place.number);
        for run in earlier {
            let turns = Turns::of(&run.transcript);
            text += &format!("{}{}\n", heading(run, &turns), turns.outline());
        }
    }
    text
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

/// The runs with feedback come first, so that they have the passages which other runs share.
fn render_new(shown: &Reflection, runs: Vec<&ShownRun>, rooms: RunRooms) -> String {
    if runs.is_empty() {
        return "There is no new run.\n\n".into();
    }
    let (with_feedback, others): (Vec<_>, Vec<_>) = runs.into_iter().partition(|run| run.grade.has_feedback());
    let mut writer = TurnWriter::default();
    let room = rooms.with_feedback.min(with_feedback.len() * FEEDBACK_RUN_BYTES);
    let text = render_runs(shown, &with_feedback, room, &mut writer);
    let room = rooms.others.min(MIN_ROOM.max(others.len() * RUN_BYTES));
    text + &render_runs(shown, &others, room, &mut writer)
}

/// Feedback is never shortened for the sake of `room`, and takes none of it.
fn render_runs(shown: &Reflection, runs: &[&ShownRun], room: usize, writer: &mut TurnWriter) -> String {
    let mut prepared = Vec::new();
    let mut room = room;
    for run in runs {
        let remarks = feedback::render(run, &shown.known);
        let turns = if run.grade.has_feedback() {
            room = room.saturating_add(remarks.len());
            Turns::of_mistake(&run.transcript, &feedback::texts(&run.grade))
        } else {
            Turns::of(&run.transcript)
        };
        prepared.push((heading(run, &turns), turns, remarks));
    }
    let render = |limits: TurnLimits, writer: &mut TurnWriter| {
        let mut text = String::new();
        for (heading, turns, remarks) in &prepared {
            text += &format!("{heading}{}{remarks}\n", writer.render(turns, limits));
        }
        text
    };
    let before = writer.clone();
    let fits = |limits: TurnLimits| render(limits, &mut before.clone()).len() <= room;
    let longest = runs.iter().map(|run| run.transcript.steps.len()).max().unwrap_or(0);
    let mut limits = TurnLimits { result_bytes: 0, steps: longest };
    while limits.steps > 2 && !fits(limits) {
        limits.steps = limits.steps * 3 / 4;
    }
    let mut too_large = MAX_RESULT_BYTES;
    while too_large - limits.result_bytes > LIMIT_STEP {
        let tried = TurnLimits { result_bytes: limits.result_bytes.midpoint(too_large), ..limits };
        if fits(tried) {
            limits = tried;
        } else {
            too_large = tried.result_bytes;
        }
    }
    render(limits, writer)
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
        Some(_) if known.is_check => {
            format!("Title: {:?}. {} characters. This is a check.\n", known.title, known.content.chars().count())
        }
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
    let parts = shown.known.iter().filter(|it| it.track.is_some() && !it.is_check);
    let sizes = BTreeMap::from_iter(parts.map(|it| (it.place_label.as_str(), text_size(&it.place, shown, &[]))));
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

/// Empty unless the playbook has checks, or the job may write some.
fn about_checks(shown: &Reflection) -> String {
    let size = checks_size(shown, &[]);
    if size == 0 && !shown.input.has_feedback() {
        return String::new();
    }
    let text = format!("Checks have {MAX_CHECK_CHARS} characters of their own, and take {size} now.\n");
    if size == 0 { text } else { text + prompt!("existing_checks") }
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
    let about_checks = about_checks(shown);
    let mut about_runs = vec![sizes.as_str(), about_checks.as_str(), about_routines.as_str()];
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
    if input.has_feedback() {
        about_runs.push(prompt!("feedback"));
        if shown.known.iter().any(|it| it.is_shown && it.routine.is_some()) {
            about_runs.push(prompt!("feedback_on_routines"));
        }
    }
    let mut about_lessons = if shown.removed.is_empty() { Vec::new() } else { vec![prompt!("removed")] };
    if shown.known.iter().any(|it| it.is_shown && it.correction.is_some()) {
        about_lessons.push(prompt!("corrected"));
    }
    shown.question(about_runs, about_lessons)
}
