//! `folklore stats`: the figures of the dashboard's overview.

mod agents;
mod control;
mod overview;
mod spending;

use clap::Args;
use folklore_api::{ApiResult, DEFAULT_STATS_DAYS, RepeatedError, Stats, StatsRequest, UsageCounts};

use super::{
    Context, trail,
    words::{count, indent, len, short_id, table},
};

const TREND_CAVEAT: &str = "A trend alone proves nothing, because tasks, models and graders change too.";
const CONTROL_HINT: &str = "To measure whether lessons help, withhold them from a random share of conversations:";

/// The next steps, which depend on how agents reach the node.
struct Advice {
    connect: &'static str,
    repeated_error: &'static str,
    control_group: &'static str,
}

const FOR_FLEETS: Advice = Advice {
    connect: "run 'folklore gateway', and give your agents its base URL",
    repeated_error: "'folklore why RUN' says what a run's errors taught, and how to teach a fix yourself.",
    control_group: "folklore fleet set --control-share 0.2",
};
const FOR_OTHERS: Advice = Advice {
    connect: "connect a coding agent with 'folklore install', or your own with 'folklore fleet init'",
    repeated_error: "To remove an error's cause from the repository: folklore cure 'ERROR'",
    control_group: "add 'control_share = 0.2' under [hooks] in the data directory's folklore.toml, and restart the \
        daemon.",
};

#[derive(Debug, Args)]
pub(super) struct StatsArgs {
    /// Name or id of a bank [default: all banks]
    #[arg(long)]
    bank: Option<String>,
    /// The number of days, up to 90
    #[arg(long, default_value_t = DEFAULT_STATS_DAYS)]
    days: u64,
    /// Only the runs and the control group of the agent with this name
    #[arg(long, value_name = "NAME")]
    agent: Option<String>,
}

pub(super) async fn run(args: StatsArgs, context: &mut Context) -> ApiResult<u8> {
    let request = StatsRequest { bank: args.bank, days: Some(args.days), agent: args.agent };
    if let Some(name) = &request.agent {
        return context.post("stats", &request, |stats| agent_text(stats, name)).await;
    }
    let advice = if context.has_gateway()? { &FOR_FLEETS } else { &FOR_OTHERS };
    context.post("stats", &request, |stats| text(stats, advice)).await
}

fn agent_text(stats: &Stats, name: &str) -> String {
    let period = count(len(&stats.days), "day");
    let mut sections = agents::sections(&stats.agents, stats.money.is_some(), &period);
    sections.extend(stats.agents.iter().filter_map(control::agent_section));
    if sections.is_empty() {
        return format!("no run of an agent called '{name}' has ended (this site, {period}): see 'folklore stats'");
    }
    sections.join("\n\n")
}

fn text(stats: &Stats, advice: &Advice) -> String {
    let is_active = has_lesson_activity(stats.totals);
    let mut sections = stats.control.as_ref().map_or_else(Vec::new, |it| control::sections(it, &stats.agents));
    let control_hint = format!("{CONTROL_HINT} {}", advice.control_group);
    let period = count(len(&stats.days), "day");
    let has_grades = stats.grades.counts.graded > 0;
    if has_grades {
        sections.push(overview::grades_text(&stats.grades, &period));
    }
    sections.extend(agents::sections(&stats.agents, stats.money.is_some(), &period));
    let has_trend = has_grades || stats.agents.iter().any(|agent| agent.trend.len() > 1);
    if has_trend && stats.control.is_none() {
        sections.push(format!("{TREND_CAVEAT}\n{control_hint}"));
    }
    if has_grades || stats.totals.added_tokens > 0 || stats.totals.writer_calls > 0 || stats.totals.cut_off_calls > 0 {
        sections.push(overview::cost_text(&stats.totals, &period));
    }
    sections.extend(spending::sections(stats, &period));
    if stats.examples > 0 || stats.totals.examples_given > 0 {
        let given = stats.totals.examples_given;
        sections.push(format!(
            "examples: {} stored (all sites), {given} added to prompts (this site, {period})",
            stats.examples
        ));
    }
    if is_active || !stats.top_errors.is_empty() || sections.is_empty() {
        sections.push(usage_text(stats, advice));
    }
    // A node that has nothing yet needs an agent first.
    if let Some(ranking) = &stats.ranking
        && (is_active || !ranking.earning.is_empty() || !ranking.costing.is_empty())
    {
        sections.extend(trail::ranking(ranking));
    }
    if stats.control.is_none() && stats.totals.given > 0 && !has_trend {
        sections.push(control_hint);
    }
    sections.join("\n\n")
}

fn daily_text(stats: &Stats, advice: &Advice) -> String {
    let period = count(len(&stats.days), "day");
    if !has_lesson_activity(stats.totals) {
        return format!("no activity in {period}: {}", advice.connect);
    }
    let header = ["date (UTC)", "learned", "received", "in prompts", "helped", "hurt", "errors", "tokens added"];
    let mut rows =
        vec![header.into_iter().chain(["repeated", "requests", "answers", "imported"]).map(String::from).collect()];
    let active = stats.days.iter().filter(|day| has_lesson_activity(day.counts));
    rows.extend(active.map(|day| row(&day.date, day.counts)));
    rows.push(row(&format!("total, {period}"), stats.totals));
    format!("lessons (this site):\n{}", indent(&table(rows), "  "))
}

/// Whether the daily table has anything to show. It leaves out examples and the cost.
fn has_lesson_activity(counts: UsageCounts) -> bool {
    UsageCounts {
        examples_given: 0,
        added_tokens: 0,
        writer_calls: 0,
        writer_tokens: 0,
        cut_off_calls: 0,
        cut_off_tokens: 0,
        ..counts
    } != UsageCounts::default()
}

fn usage_text(stats: &Stats, advice: &Advice) -> String {
    let mut sections = vec![daily_text(stats, advice)];
    for (word, has_fix) in [("without", false), ("with", true)] {
        let errors = stats.top_errors.iter().filter(|error| error.fix.is_some() == has_fix);
        let rows: Vec<_> = errors.flat_map(error_rows).collect();
        if !rows.is_empty() {
            sections.push(format!("most repeated errors {word} a known fix:\n{}", indent(&table(rows), "  ")));
        }
    }
    if stats.top_errors.iter().any(|error| error.count > 1) {
        sections.push(advice.repeated_error.to_owned());
    }
    sections.join("\n\n")
}

fn row(label: &str, counts: UsageCounts) -> Vec<String> {
    let UsageCounts {
        learned,
        imported,
        received,
        given,
        helped,
        hurt,
        tokens,
        errors,
        repeated,
        requests,
        answers,
        ..
    } = counts;
    let counts = [learned, received, given, helped, hurt, errors, tokens, repeated, requests, answers, imported];
    [label.to_owned()].into_iter().chain(counts.map(|count| count.to_string())).collect()
}

fn error_rows(error: &RepeatedError) -> impl Iterator<Item = Vec<String>> {
    let fix = error.fix.iter().map(|fix| {
        let label = if error.fix_held { "fix pending review" } else { "fix" };
        vec![String::new(), format!("{label} [{}]: {}", short_id(&fix.id), fix.title)]
    });
    let mut line = error.line.clone();
    if !error.tools.is_empty() {
        line = format!("{}: {line}", error.tools.join(", "));
    }
    [vec![format!("{}x", error.count), line]].into_iter().chain(fix)
}
