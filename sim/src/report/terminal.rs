//! The terminal summary: the conclusion, headline metrics, the cost in repeat failures and expectation results.

use std::fmt::Write;

use textwrap::{Options, WordSplitter};

use super::{
    columns::{self, Column},
    conclusion,
    cost::Cost,
    labels, number,
};
use crate::results::{StudyResults, Verdict};

/// Lines of prose are wrapped at this many characters.
const WIDTH: usize = 100;
/// Figures that are shown where a run has them.
const SHOWN: [&str; 55] = [
    "pass_rate",
    "pass_rate.before",
    "pass_rate.during",
    "pass_rate.after",
    "pass_rate.held_out",
    "score",
    "score.held_out",
    "lessons.at_the_end",
    "lessons.waiting_for_review",
    "agent.crashed",
    "agent.hung",
    "trials.passed",
    "trials.passed.late",
    "trials.stopped.harmful",
    "trials.stopped.helpful",
    "trials.stopped.neutral",
    "trials.stopped.reversed",
    "trials.caught.reversed",
    "trials.caught.obsolete",
    "trials.delay.reversed",
    "trials.delay.obsolete",
    "trials.records",
    "rules.revisions",
    "rules.current",
    "rules.overruled",
    "repeat_failure_rate",
    "repeat_failure_rate.before",
    "repeat_failure_rate.during",
    "repeat_failure_rate.after",
    "repeat_failures",
    "only_elsewhere.failure_rate.during",
    "recall_at_1",
    "recall_at_1.after",
    "unavailability",
    "outdated.share",
    "outdated.p50_s",
    "outdated.max_s",
    "staleness.p95_s",
    "converge.heals",
    "converge.first_s",
    "converge.first_useful_s",
    "converge.all_s",
    "converge.equal_s",
    "converge.mean_s",
    "bytes_per_delivery",
    "duplicates_per_delivery",
    "wire.rate",
    "wire.rate.during",
    "wire.idle_rate",
    "set.lost",
    "set.stale",
    "poison.accept_rate",
    "poison.accept_rate.during",
    "poison.accept_rate.after",
    "poison.blast_radius",
];

/// The conclusion, a table with a column for each arm and baseline, the cost in repeat failures, and the verdicts.
pub fn summary(study: &StudyResults) -> String {
    let (results, columns) = (&study.results, Column::all(study));
    let mut text = wrapped(&conclusion::of_study(study));
    let _ = writeln!(text, "\n{}: {}", results.scenario, results.about);
    let _ = writeln!(text, "{} of {} seeds\n", results.seeds.len(), results.seeds_asked);
    text.push_str(&legend(&columns));
    let mut shown = SHOWN.to_vec();
    if !columns::options(results).agents.has_perfect_feedback() {
        // A failure counts as a repeat only after its problem has had feedback, so show the rate of all failures too.
        shown.insert(0, "failure_rate");
    }
    shown.retain(|name| columns.iter().any(|it| it.mean(name).is_some()));
    let names = columns.iter().map(|column| column.name.to_owned());
    let mut rows = vec![("mean ± half of the 95% interval".to_owned(), names.collect())];
    for name in &shown {
        rows.push((labels::title(name), columns.iter().map(|it| labels::plus_minus(name, it.mean(name))).collect()));
    }
    for (line, name) in aligned(&rows).iter().zip(["metric"].iter().chain(&shown)) {
        let _ = writeln!(text, "{line}  {name}");
    }
    for (name, simulated, real, ratio) in results.real_against_simulated() {
        let (simulated, real) = (number(simulated), number(real));
        let ratio =
            ratio.map_or("–".into(), |i| format!("{} ({} to {})", number(i.mean), number(i.low), number(i.high)));
        let _ = writeln!(text, "\nreal against simulated, {name}: {real} s against {simulated} s, ratio {ratio}");
    }
    if let Some(cost) = Cost::of(&columns) {
        let _ = write!(text, "\n{}", cost_table(&cost));
    }
    text + "\n" + &verdicts(&results.verdicts)
}

fn cost_table(cost: &Cost<'_>) -> String {
    let mut text = format!("{}\n{}\n", cost.title(), cost.method());
    for line in aligned(&cost.table()) {
        let _ = writeln!(text, "{line}");
    }
    text
}

/// One line for each arm and baseline, then a blank one.
pub(super) fn legend(columns: &[Column<'_>]) -> String {
    columns.iter().map(|column| format!("  {:<12}{}\n", column.name, column.label())).chain(["\n".into()]).collect()
}

pub(super) fn verdicts(verdicts: &[Verdict]) -> String {
    let mut text = String::new();
    for verdict in verdicts {
        let sign = if verdict.holds { "ok    " } else { "FAILED" };
        let _ = writeln!(text, "{sign} {}: {}", labels::expectation(&verdict.expected), verdict.found);
    }
    text
}

/// The lines of a table whose rows are a label and right-aligned cells.
pub(crate) fn aligned(rows: &[(String, Vec<String>)]) -> Vec<String> {
    let labels = rows.iter().map(|(label, _)| label.chars().count()).max().unwrap_or(0);
    let width = |at: usize| rows.iter().filter_map(|(_, cells)| Some(cells.get(at)?.chars().count())).max();
    let line = |(label, cells): &(String, Vec<String>)| {
        let cells = cells.iter().enumerate().map(|(at, cell)| format!("  {cell:>0$}", width(at).unwrap_or(0)));
        format!("{label:<labels$}{}", cells.collect::<String>())
    };
    rows.iter().map(line).collect()
}

pub(super) fn wrapped(prose: &str) -> String {
    let options = Options::new(WIDTH).break_words(false).word_splitter(WordSplitter::NoHyphenation);
    textwrap::fill(prose, options) + "\n"
}
