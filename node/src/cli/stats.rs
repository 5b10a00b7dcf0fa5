//! `folklore stats`: the figures of the dashboard's overview.

use clap::Args;

use super::{
    Context,
    words::{count, indent, len, short_id, table},
};
use crate::api::{Answer, DEFAULT_STATS_DAYS, RepeatedError, Stats, StatsRequest, UsageCounts};

#[derive(Debug, Args)]
pub(super) struct StatsArgs {
    /// Name or id of a bank [default: all banks]
    #[arg(long)]
    bank: Option<String>,
    /// The number of days, up to 90
    #[arg(long, default_value_t = DEFAULT_STATS_DAYS)]
    days: u64,
}

pub(super) async fn run(args: StatsArgs, context: &mut Context) -> Answer<u8> {
    context.post("stats", &StatsRequest { bank: args.bank, days: Some(args.days) }, text).await
}

fn text(stats: &Stats) -> String {
    let period = count(len(&stats.days), "day");
    if stats.totals == UsageCounts::default() {
        return format!("no activity in {period}: connect an agent with 'folklore install'");
    }
    let header = ["date (UTC)", "learned", "received", "given", "helped", "hurt", "errors", "tokens (estimate)"];
    let mut rows = vec![header.into_iter().chain(["repeated", "requests", "answers"]).map(String::from).collect()];
    let active = stats.days.iter().filter(|day| day.counts != UsageCounts::default());
    rows.extend(active.map(|day| row(&day.date, day.counts)));
    rows.push(row(&format!("total, {period}"), stats.totals));
    let mut sections = vec![table(rows)];
    for (word, has_fix) in [("without", false), ("with", true)] {
        let errors = stats.top_errors.iter().filter(|error| error.fix.is_some() == has_fix);
        let rows: Vec<_> = errors.flat_map(error_rows).collect();
        if !rows.is_empty() {
            sections.push(format!("most repeated errors {word} a known fix:\n{}", indent(&table(rows), "  ")));
        }
    }
    sections.join("\n\n")
}

fn row(
    label: &str,
    UsageCounts { learned, received, given, helped, hurt, tokens, errors, repeated, requests, answers }: UsageCounts,
) -> Vec<String> {
    let counts = [learned, received, given, helped, hurt, errors, tokens, repeated, requests, answers];
    [label.to_owned()].into_iter().chain(counts.map(|count| count.to_string())).collect()
}

fn error_rows(error: &RepeatedError) -> impl Iterator<Item = Vec<String>> {
    let fix = error.fix.iter().map(|fix| vec![String::new(), format!("fix [{}]: {}", short_id(&fix.id), fix.title)]);
    [vec![format!("{}x", error.count), error.line.clone()]].into_iter().chain(fix)
}
