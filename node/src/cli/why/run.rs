//! The sections of `why` that follow a run from its outcome through its model jobs to its lessons.

use folklore_api::{Feedback, JobState, JobView, RunCost, RunPrice, RunReport, dollar_text, missing_prices_text};
use folklore_protocol::{Outcome, canonical::single_spaced};

use crate::{
    backtest::wording::grouped,
    cli::words::{bank_label, count, indent, short_hash, with_lines},
};

/// The first lines for a run of the gateway or of telemetry, whose `project` is known, or of `begin` and `end`.
pub(super) fn head(run: &RunReport, project: Option<&str>) -> String {
    let summary = &run.summary;
    let place = project.map_or_else(String::new, |project| format!(" in project {project}"));
    let steps = count(summary.steps.into(), "step");
    let mut lines = Vec::new();
    if !summary.task.is_empty() {
        lines.push(format!("Task: {}", summary.task));
    }
    lines.extend(summary.agent_name.as_ref().map(|name| format!("Agent: {name}")));
    // A project's name has its environment.
    if let (None, Some(environment)) = (project, &summary.environment) {
        lines.push(format!("Environment: {environment}"));
    }
    lines.push(match summary.outcome {
        None => "Outcome: none yet, because the run has not ended".to_owned(),
        Some(Outcome::Unknown) => "Outcome: none was reported".to_owned(),
        Some(outcome) => format!("Outcome: {outcome}"),
    });
    lines.extend(cost(run));
    lines.push(match &run.bank {
        Some(bank) => format!("Its lessons go to {}.", bank_label(bank)),
        None => "Its lessons stay on this machine. To share later ones, run 'folklore fleet init', or start the \
            gateway with --bank."
            .to_owned(),
    });
    // An imported run has no times.
    let last = if summary.touched.0 == 0 { String::new() } else { format!(", the last at {}", summary.touched) };
    with_lines(format!("Run {}{place}: {steps}{last}", run.name), lines)
}

/// The lines about a run's calls of its model, and their price.
pub(super) fn cost(run: &RunReport) -> Vec<String> {
    let Some(cost) = &run.cost else { return Vec::new() };
    let mut lines = Vec::new();
    if cost.unanswered {
        lines.push("The provider did not answer its last call, so it is in no average and no comparison.".to_owned());
    }
    if cost.turns == 0 && cost.tokens.total() == 0 {
        return lines;
    }
    lines.push(turns_and_tokens(cost));
    let about = if cost.tokens.sum.estimated { "about " } else { "" };
    match &run.price {
        Some(RunPrice { dollars: Some(dollars), .. }) => lines.push(format!("Price: {about}{}", dollar_text(*dollars))),
        Some(price) => lines.push(format!("Price: not known. {}", missing_prices_text(&price.missing_prices))),
        None => {}
    }
    lines
}

/// As in "Cost: 2 turns in 1.4 s; 80,711 tokens read (39,936 from the cache) and 717 written; 5 tool calls; 1 error".
fn turns_and_tokens(cost: &RunCost) -> String {
    let tokens = &cost.tokens.sum;
    let turns = count(cost.turns.into(), "turn");
    let seconds = cost.duration_ms as f64 / 1e3;
    let time = if cost.duration_ms == 0 { String::new() } else { format!(" in {seconds:.1} s") };
    let mut text = format!("Cost: {turns}{time}; {} tokens read", grouped(tokens.input_tokens));
    match [tokens.cached_input_tokens, tokens.cache_write_tokens].map(|count| (count > 0).then(|| grouped(count))) {
        [Some(read), Some(written)] => text += &format!(" ({read} from the cache, {written} into it)"),
        [Some(read), None] => text += &format!(" ({read} from the cache)"),
        [None, Some(written)] => text += &format!(" ({written} into the cache)"),
        [None, None] => {}
    }
    text += &format!(" and {} written", grouped(tokens.output_tokens));
    if tokens.estimated {
        text += ", estimated where no usage was reported";
    }
    if cost.tool_calls > 0 {
        text += &format!("; {}", count(cost.tool_calls.into(), "tool call"));
    }
    if cost.errors > 0 {
        text += &format!("; {}", count(cost.errors.into(), "error"));
    }
    text
}

pub(super) fn model(run: &RunReport) -> String {
    if !run.jobs.is_empty() {
        return run.jobs.iter().map(|it| job(it, run.queue_error.as_deref())).collect::<Vec<_>>().join("\n");
    }
    match (&run.model, run.summary.outcome) {
        (None, _) => "The daemon has no model, so only the extractor learns, and corrections are not kept.\n\
            To add one: folklore fleet set --model NAME --upstream URL"
            .to_owned(),
        (Some(model), _) if run.awaits_runs => {
            format!("{model} will read the run together with further ones.\nTo do so now: folklore learn --now")
        }
        (Some(model), None) => format!("{model} gets the run once it has ended."),
        (Some(model), Some(_)) if run.was_read => format!("{model} has read this run."),
        (Some(model), Some(Outcome::Success)) if run.samples_passes => format!(
            "{model} has passed over this run.\n\
             It reads only a sample of the runs that pass without an error."
        ),
        (Some(model), Some(Outcome::Unknown)) if run.samples_passes => format!("{model} has passed over this run."),
        (Some(model), Some(_)) => format!("{model} has no work left on this run."),
    }
}

/// One line for each piece of feedback. `None` if a grade without a reason is all, since the head has that.
pub(super) fn feedback(run: &RunReport) -> Option<String> {
    let is_bare_grade = |it: &Feedback| matches!(it, Feedback::Grade { reason, .. } if reason.is_empty());
    if run.feedback.iter().all(is_bare_grade) {
        return None;
    }
    let lines = run.feedback.iter().map(|it| format!("{}  {}", it.at(), single_spaced(&it.to_string())));
    Some(lines.collect::<Vec<_>>().join("\n"))
}

fn job(job: &JobView, queue_error: Option<&str>) -> String {
    let id = short_hash(&job.id);
    let service = &job.service;
    let (state, problem) = match job.state {
        JobState::Running => (format!("is running: {service} reads the run"), None),
        JobState::Waiting => (format!("is queued for {service}"), queue_error),
        JobState::Held => ("is paused".to_owned(), Some("the budget of its import is spent")),
        JobState::Failed => (format!("for {service} has failed"), job.reason.as_deref()),
    };
    let Some(problem) = problem else { return format!("Job {id} {state}.") };
    let mut lines = vec![problem.to_owned()];
    // The daemon keeps the environment that it was started with.
    if problem.contains("HTTP 401") {
        lines.push("To give the daemon a key, export it and run: folklore fleet set --model NAME".to_owned());
    }
    let when =
        if job.state == JobState::Waiting { "It is tried again by itself. To do so now" } else { "To try again" };
    lines.push(format!("{when}: folklore jobs retry {id}"));
    format!("Job {id} {state}:\n{}", indent(&lines.join("\n"), "  "))
}

/// `lessons` has a line for each lesson that the run taught.
pub(super) fn learned(run: &RunReport, mut lessons: Vec<String>) -> String {
    if run.waiting_lessons > 0 {
        lessons.push(format!(
            "{} pending review, because redaction would take an essential word: see 'folklore review'.",
            if run.waiting_lessons == 1 {
                "1 lesson is".into()
            } else {
                format!("{} lessons are", run.waiting_lessons)
            }
        ));
    }
    lessons.extend(run.left_out.iter().map(|reason| format!("A lesson was left out, because {reason}.")));
    if !lessons.is_empty() {
        return lessons.join("\n");
    }
    if !run.jobs.is_empty() || run.awaits_runs {
        return "Nothing yet.".to_owned();
    }
    let mut advice = Vec::new();
    if run.summary.outcome != Some(Outcome::Success) {
        advice.push(how_to_correct(run).to_owned());
    }
    advice.extend(run.teach.as_ref().map(|teach| format!("To write the lesson yourself: {teach}")));
    with_lines("No lesson came of this run.".to_owned(), advice)
}

fn how_to_correct(run: &RunReport) -> &'static str {
    if run.teach.is_some() {
        "If the run went wrong, send a correction with report_outcome in Python, reportOutcome in TypeScript, or POST \
         /folklore/end."
    } else {
        "If the run went wrong, send a correction: folklore end RUN --outcome failure --correction TEXT"
    }
}
