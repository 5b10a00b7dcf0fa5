//! The text of `mistakes`. Whatever a model, a user or another site wrote is quoted on one line.

use folklore_api::{
    Author, MistakeCounts, MistakeFix, MistakeInfo, MistakeState, MistakesReport, Question, ReportingSite,
};
use folklore_protocol::canonical::single_spaced;

use crate::cli::words::{ago, author, count, indent, len, short_id, short_node, table};

const NONE_KNOWN: &str =
    "No mistake is known. One is listed once the learning model has read a failed run or its feedback.";
const CAVEAT: &str = "A mistake is only seen in a run that someone reviews, so the other runs may have made it too.";
/// The lines of a fix in the list. The details have them all.
const LISTED_FIX_LINES: usize = 2;
const LISTED_FEEDBACK: usize = 5;

pub(super) fn list(report: &MistakesReport) -> String {
    let mut parts = vec![heading(report)];
    for (number, mistake) in (1_usize..).zip(&report.mistakes) {
        let label = format!("{number}. ");
        let mut lines = vec![origin(mistake, report)];
        lines.extend(fix_summary(mistake, report));
        lines.push(verdict(mistake));
        parts.push(format!("{label}{}\n{}", title(mistake), indent(&lines.join("\n"), &" ".repeat(label.len()))));
    }
    parts.extend(section("Questions for you:", report.questions.iter().map(question).collect()));
    parts.extend(section("Feedback that changed nothing:", unused_feedback(report)));
    parts.extend(section("Corrections that have not reached their run:", undelivered(report)));
    let elsewhere = report.sites.iter().filter(|it| !it.site.own).filter_map(|it| unresolved(it, report));
    parts.extend(section("At other sites, where 'folklore mistakes' has the details:", elsewhere.collect()));
    parts.extend(stale_sites(report));
    if !report.mistakes.is_empty() {
        parts.push(format!("{CAVEAT}\nFor each site's part in a mistake: folklore mistakes NUMBER"));
    }
    parts.join("\n\n")
}

pub(super) fn details(report: &MistakesReport) -> String {
    let mut parts = Vec::new();
    for mistake in &report.mistakes {
        let mut lines = vec![title(mistake)];
        lines.extend(mistake.other_names.iter().map(|name| format!("Also called {}", quoted(name))));
        lines.push(origin(mistake, report));
        lines.push(verdict(mistake));
        parts.push(lines.join("\n"));
        parts.extend(mistake.fixes.iter().map(fix_details));
        parts.push(sites_table(mistake, report));
        let runs = mistake.runs.iter().map(|it| {
            let remark = if it.had_fix { "had the fix" } else { "" };
            vec![format!("folklore why {}", single_spaced(&it.run)), ago(Some(it.at)), remark.to_owned()]
        });
        if !mistake.runs.is_empty() {
            parts.extend(section("This site's runs that made it:", vec![table(runs)]));
        }
        let asked = report.questions.iter().filter(|it| it.mistake.as_ref().is_some_and(|id| mistake.ids.contains(id)));
        parts.extend(section("Questions for you:", asked.map(question).collect()));
    }
    parts.extend(stale_sites(report));
    parts.push(CAVEAT.to_owned());
    parts.join("\n\n")
}

fn heading(report: &MistakesReport) -> String {
    if report.mistakes.is_empty() {
        return NONE_KNOWN.to_owned();
    }
    let mut states = Vec::new();
    for (state, words) in [
        (MistakeState::CameBack, "came back despite the fix"),
        (MistakeState::Unfixed, "without a fix"),
        (MistakeState::FixHeld, "with a fix that is pending review"),
        (MistakeState::CameBackWithoutFix, "came back where the fix was missing"),
        (MistakeState::NotSeenSince, "not seen since the fix"),
    ] {
        let found = report.mistakes.iter().filter(|it| it.state == state).count();
        if found > 0 {
            states.push(format!("{found} {words}"));
        }
    }
    let environment = report.environment.as_ref().map(|name| format!(" ({name})")).unwrap_or_default();
    let all = count(len(&report.mistakes), "mistake");
    format!("{all} in {}{environment}: {}.", single_spaced(&report.bank.bank_name), states.join(", "))
}

fn title(mistake: &MistakeInfo) -> String {
    match mistake.agent.as_ref().or(mistake.project.as_ref()) {
        Some(owner) => format!("{} ({})", quoted(&mistake.name), single_spaced(owner)),
        None => quoted(&mistake.name),
    }
}

fn origin(mistake: &MistakeInfo, report: &MistakesReport) -> String {
    let first = format!("First seen {} at {}", ago(Some(mistake.first_seen)), site_name(&mistake.first_site, report));
    match mistake.counts.times {
        ..=1 => format!("{first}."),
        times => format!("{first}. Seen in {times} runs, last {}.", ago(Some(mistake.last_seen))),
    }
}

fn fix_summary(mistake: &MistakeInfo, report: &MistakesReport) -> Vec<String> {
    let mut texts = Vec::new();
    for fix in &mistake.fixes {
        if fix.lines.is_empty() {
            texts.push(&fix.title);
        }
        texts.extend(&fix.lines);
    }
    let mut lines = Vec::from_iter(texts.iter().take(LISTED_FIX_LINES).map(|text| format!("Fix: {}", quoted(text))));
    if texts.len() > LISTED_FIX_LINES {
        lines.push(format!("The fix has {}.", count((texts.len() - LISTED_FIX_LINES) as u64, "more line")));
    }
    if !texts.is_empty() && report.sites.len() > 1 {
        let has_fix = |site: &&ReportingSite| {
            mistake.sites.iter().any(|it| it.site.node == site.site.node && it.got_fix.is_some())
        };
        lines.push(format!(
            "It has reached {} of {} sites.",
            report.sites.iter().filter(has_fix).count(),
            report.sites.len()
        ));
    }
    lines
}

fn verdict(mistake: &MistakeInfo) -> String {
    let MistakeCounts { came_back_with_fix, came_back_without_fix, runs_with_fix, reviewed_with_fix, .. } =
        mistake.counts;
    let exposure = match runs_with_fix {
        0 => "No run has had the fix yet.".to_owned(),
        runs => format!("Runs with the fix: {runs}, of which {reviewed_with_fix} reviewed."),
    };
    let with_fix = count(came_back_with_fix.into(), "run");
    let without_fix = count(came_back_without_fix.into(), "run");
    match mistake.state {
        MistakeState::Unfixed => "It has no fix.".to_owned(),
        MistakeState::FixHeld if mistake.fixes.is_empty() => {
            "Its fix waits for the answer to a question at this site.".to_owned()
        }
        MistakeState::FixHeld => "Its fix is pending review at this site: see 'folklore review'.".to_owned(),
        MistakeState::NotSeenSince => format!("Not seen since. {exposure}"),
        MistakeState::CameBackWithoutFix => format!("Came back in {without_fix} that lacked the fix. {exposure}"),
        MistakeState::CameBack if came_back_without_fix > 0 => {
            format!("Came back in {with_fix} that had the fix, and in {without_fix} that lacked it. {exposure}")
        }
        MistakeState::CameBack => format!("Came back in {with_fix} that had the fix. {exposure}"),
    }
}

fn fix_details(fix: &MistakeFix) -> String {
    let held = if fix.held { ", which is pending review" } else { "" };
    let lines = if fix.lines.is_empty() { fix.content.clone() } else { fix.lines.join("\n") };
    format!("Fix, in {}{held} (folklore show {}):\n{}", quoted(&fix.title), short_id(&fix.id), indent(&lines, "  > "))
}

fn sites_table(mistake: &MistakeInfo, report: &MistakesReport) -> String {
    let heading = ["SITE", "MADE IT", "GOT THE FIX", "RUNS WITH IT", "REVIEWED", "BACK WITH IT", "BACK WITHOUT"];
    let mut rows = vec![heading.map(String::from).to_vec()];
    for site in &mistake.sites {
        let counts = site.counts;
        rows.push(vec![
            site_name(&site.site, report),
            counts.times.to_string(),
            site.got_fix.map_or_else(|| "not yet".to_owned(), |at| ago(Some(at))),
            counts.runs_with_fix.to_string(),
            counts.reviewed_with_fix.to_string(),
            counts.came_back_with_fix.to_string(),
            counts.came_back_without_fix.to_string(),
        ]);
    }
    table(rows)
}

fn question(question: &Question) -> String {
    let agent = question.agent.as_ref().map(|name| format!("{}, ", single_spaced(name))).unwrap_or_default();
    let mut lines = vec![format!("{} ({agent}{})", quoted(&question.text), ago(Some(question.asked_ms)))];
    for held in &question.held {
        lines.push(format!("  Pending your yes:\n{}", indent(&held.text, "  > ")));
        lines.push(format!("  It is pending review because {}.", single_spaced(&held.reason)));
    }
    let answers = if question.needs_words { "no|WORDS" } else { "yes|no|WORDS" };
    lines.push(format!("  To answer: folklore mistakes answer {} {answers}", question.id));
    lines.join("\n")
}

fn unused_feedback(report: &MistakesReport) -> Vec<String> {
    let mut lines = Vec::new();
    for unused in report.unused_feedback.iter().take(LISTED_FEEDBACK) {
        lines.push(format!(
            "{} ({}; folklore why {})",
            quoted(&unused.reason),
            ago(Some(unused.at)),
            single_spaced(&unused.run)
        ));
    }
    if report.unused_feedback.len() > LISTED_FEEDBACK {
        lines.push("--json lists more.".to_owned());
    }
    lines
}

fn undelivered(report: &MistakesReport) -> Vec<String> {
    let mut lines = Vec::new();
    for grade in report.undelivered.iter().take(LISTED_FEEDBACK) {
        let words = grade.correction.as_deref().map_or_else(|| "A grade".to_owned(), quoted);
        lines.push(format!("{words} for run {} (sent {})", quoted(&grade.run), ago(Some(grade.received))));
        lines.push(format!("  {}: {}", grade.state.as_str(), single_spaced(&grade.detail)));
    }
    if report.undelivered.len() > LISTED_FEEDBACK {
        lines.push("--json lists more.".to_owned());
    }
    lines
}

/// `None` if nothing is open at the site.
fn unresolved(site: &ReportingSite, report: &MistakesReport) -> Option<String> {
    let mut parts = Vec::new();
    for (number, noun, rest) in [
        (site.questions, "open question", ""),
        (site.unused_feedback, "point", " of feedback that changed nothing"),
        (site.waiting_corrections, "correction", " on the way"),
        (site.expired_corrections, "correction", " expired or in doubt"),
    ] {
        if number > 0 {
            parts.push(format!("{}{rest}", count(number.into(), noun)));
        }
    }
    if parts.is_empty() { None } else { Some(format!("{}: {}", site_name(&site.site, report), parts.join(", "))) }
}

fn stale_sites(report: &MistakesReport) -> Option<String> {
    let describe = |site: &ReportingSite| match site.last_contact {
        Some(at) => format!("{}, last reached {}", site_name(&site.site, report), ago(Some(at))),
        None => site_name(&site.site, report),
    };
    let stale = report.sites.iter().filter(|it| it.stale).map(describe);
    section("Sites that have not reported lately, so these counts may be too low:", stale.collect())
}

/// Sites that share a name are told apart by their ids.
fn site_name(site: &Author, report: &MistakesReport) -> String {
    let is_namesake = |other: &Author| !other.own && other.node != site.node && other.name == site.name;
    if !site.own && site.name.is_some() && report.sites.iter().any(|it| is_namesake(&it.site)) {
        return format!("{} ({})", author(site), short_node(&site.node));
    }
    author(site)
}

/// `None` without any line.
fn section(heading: &str, lines: Vec<String>) -> Option<String> {
    if lines.is_empty() { None } else { Some(format!("{heading}\n{}", indent(&lines.join("\n"), "  "))) }
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", single_spaced(text).replace('"', "'"))
}
