//! Prints a lesson's trail and the ranking of lessons, for `show`, `why` and `stats`.

use folklore_api::{
    Author, GradedRuns, LessonOrigin, LessonRanking, LessonTrail, RankedLesson, RunSummary, SiteResults,
};
use folklore_event_handlers::gateway_run_name;
use folklore_protocol::canonical::single_spaced;

use super::words::{author, count, fields, indent, len, short_id, short_node, table, with_lines};

/// The runs behind a lesson that `show` lists.
const MAX_RUNS: usize = 3;

pub(super) fn text(trail: &LessonTrail) -> String {
    let origin = trail.origin.as_ref();
    let (results, trials, remedy) = match &trail.routine {
        Some(routine) => (routine.summary.replace(". ", ".\n"), "", &routine.remedy),
        None => (with_lines(trail.summary.clone(), trail.record.clone()), trail.trial.summary.as_str(), &trail.remedy),
    };
    let rows = fields(&[
        ("learned from", &origin.map(cause).unwrap_or_default()),
        ("written", &origin.map(|it| it.written.to_string()).unwrap_or_default()),
        ("arrived", &origin.map(arrival).unwrap_or_default()),
        ("results", &results),
        ("A/B tests", trials),
        ("remedy", &remedy.as_deref().map(quoted).unwrap_or_default()),
    ]);
    let mut parts = vec![rows];
    if !trail.sites.is_empty() {
        parts.push(sites(trail));
    }
    with_lines(parts.join("\n\n"), trail.notes.iter().map(|note| quoted(note)))
}

/// The finding and its counts, and for a stopped lesson what to do.
pub(super) fn results(trail: &LessonTrail) -> String {
    let remedy = trail.remedy.as_deref().filter(|_| trail.stopped).map(quoted);
    with_lines(trail.summary.clone(), trail.record.clone().into_iter().chain(remedy))
}

/// One section for each list that has lessons, and the hint.
pub(super) fn ranking(LessonRanking { earning, costing, hint }: &LessonRanking) -> Vec<String> {
    let header = ["id", "uses", "tokens a use", "passed with", "passed without", "finding", "lesson"];
    let mut sections = Vec::new();
    for (title, lessons) in [("earn their tokens", earning), ("show no gain or do harm", costing)] {
        if !lessons.is_empty() {
            let rows = table([header.map(String::from).to_vec()].into_iter().chain(lessons.iter().map(ranked_row)));
            sections.push(format!("lessons that {title} (all sites, all time):\n{}", indent(&rows, "  ")));
        }
    }
    if sections.is_empty() && hint.is_none() {
        sections.push("A/B tests have not yet shown which lessons earn their tokens.".to_owned());
    }
    sections.extend(hint.as_deref().map(quoted));
    sections
}

fn ranked_row(lesson: &RankedLesson) -> Vec<String> {
    let period = if lesson.since_decline { " lately" } else { "" };
    vec![
        short_id(&lesson.id).to_owned(),
        lesson.uses.to_string(),
        lesson.tokens_per_use.to_string(),
        pass_rate(lesson.with) + period,
        pass_rate(lesson.without) + period,
        finding(&lesson.finding, lesson.stopped).to_owned(),
        single_spaced(&lesson.title),
    ]
}

fn finding(finding: &str, is_stopped: bool) -> &str {
    if is_stopped { "disabled" } else { finding }
}

fn cause(LessonOrigin { site, cause, from_run, runs, .. }: &LessonOrigin) -> String {
    let place = if site.own { "on this node".to_owned() } else { format!("at {}", site_name(site)) };
    let head = format!("{cause} {place}");
    match runs.as_deref() {
        Some(runs @ [_, ..]) => {
            let more = len(runs).saturating_sub(MAX_RUNS as u64);
            let lines = runs.iter().take(MAX_RUNS).map(run_line);
            with_lines(head, lines.chain((more > 0).then(|| format!("and {more} more: use --json"))))
        }
        _ if *from_run && !site.own => format!("{head}; to see it, run 'folklore show' there"),
        Some([]) if *from_run => format!("{head}; it is no longer stored, or never was"),
        _ => head,
    }
}

fn run_line(run: &RunSummary) -> String {
    let stored_name = if run.name.is_empty() { &run.id } else { &run.name };
    let name = gateway_run_name(run).unwrap_or(stored_name);
    let outcome = run.outcome.map_or_else(|| "active".to_owned(), |outcome| format!("outcome {outcome}"));
    single_spaced(&format!("{name} ({outcome}): {}", run.task))
}

fn arrival(origin: &LessonOrigin) -> String {
    match origin.arrived {
        _ if origin.site.own => String::new(),
        Some(time) => time.to_string(),
        None => "unknown: this node has no record of the time".to_owned(),
    }
}

fn sites(trail: &LessonTrail) -> String {
    let header = ["site", "uses", "passed with", "passed without"].map(String::from).to_vec();
    let rows = table([header].into_iter().chain(trail.sites.iter().map(site_row)));
    let more = trail.total_sites.saturating_sub(trail.sites.len()) as u64;
    with_lines(rows, (more > 0).then(|| format!("and {}", count(more, "more site"))))
}

fn site_row(results: &SiteResults) -> Vec<String> {
    let mut remarks = Vec::new();
    if results.unpublished > 0 {
        remarks.push(format!("{} not published", count(results.unpublished, "run")));
    }
    if !results.counts {
        remarks.push("guest: not counted".to_owned());
    }
    let SiteResults { site, uses, with, without, .. } = results;
    vec![site_name(site), uses.to_string(), pass_rate(*with), pass_rate(*without), remarks.join(", ")]
}

/// A node can choose any name, so the end of its id goes with that.
pub(super) fn site_name(site: &Author) -> String {
    let (name, node) = (author(site), short_node(&site.node));
    if site.own {
        "this node".to_owned()
    } else if name == node {
        node
    } else {
        format!("{name} ({node})")
    }
}

fn pass_rate(GradedRuns { passed, runs }: GradedRuns) -> String {
    match runs {
        0 => "-".to_owned(),
        _ => format!("{passed} of {runs} ({:.0}%)", 100.0 * passed as f64 / runs as f64),
    }
}

/// The API has commands in backticks, and the command line in single quotes.
fn quoted(sentence: &str) -> String {
    sentence.replace('`', "'")
}
