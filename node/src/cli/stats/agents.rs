//! What each agent's runs cost, in `folklore stats`.

use folklore_api::{AgentStats, CostTotals, dollar_text};

use super::overview::{MAX_TREND_ROWS, step_start};
use crate::cli::words::{count, indent, table, with_lines};

/// The agents with the most runs get a table of their trend. The dashboard and the JSON have all.
const MAX_TRENDS: usize = 3;
const COLUMNS: [&str; 6] = ["runs", "turns", "tool calls", "seconds", "tokens", "of them cached"];

/// Their cost is shown if the site `has_prices`.
pub(super) fn sections(agents: &[AgentStats], has_prices: bool, period: &str) -> Vec<String> {
    let agents: Vec<_> = agents.iter().filter(|agent| agent.totals.runs + agent.unanswered_runs > 0).collect();
    if agents.is_empty() {
        return Vec::new();
    }
    let mut rows = vec![header("agent", "learning tokens")];
    if has_prices {
        rows[0].push("cost".to_owned());
    }
    if agents.iter().any(|agent| !agent.tools.is_empty()) {
        rows[0].push("tools".to_owned());
    }
    for agent in &agents {
        let mut cells = row(agent.name.clone(), &agent.totals, format!("{:.0}", agent.writer_tokens_per_run));
        if has_prices {
            cells.push(mean_cost(agent));
        }
        cells.push(agent.tools.clone());
        rows.push(cells);
    }
    let text = with_lines(table(rows), notes(&agents));
    let mut sections = vec![format!("an average run (this site, {period}):\n{}", indent(&text, "  "))];
    for agent in agents.iter().filter(|agent| agent.trend.len() > 1).take(MAX_TRENDS) {
        sections.push(format!("an average run of {} over time:\n{}", agent.name, indent(&trend_table(agent), "  ")));
    }
    sections
}

fn mean_cost(AgentStats { totals, dollars, .. }: &AgentStats) -> String {
    match dollars {
        _ if totals.runs == 0 => "-".into(),
        Some(dollars) if totals.tokens.estimated => format!("~{}", dollar_text(dollars / totals.runs as f64)),
        Some(dollars) => dollar_text(dollars / totals.runs as f64),
        None => "no price".into(),
    }
}

fn notes(agents: &[&AgentStats]) -> Vec<String> {
    let mut notes = Vec::new();
    if agents.iter().any(|agent| agent.totals.tokens.estimated) {
        notes.push("~ includes estimates".to_owned());
    }
    if agents.iter().any(|agent| agent.control.is_some()) {
        notes.push("The learning model's tokens are for each run outside the control group.".to_owned());
    }
    let unanswered = agents.iter().map(|agent| agent.unanswered_runs).sum();
    if unanswered > 0 {
        notes.push(format!("Left out: {} whose last call the provider did not answer.", count(unanswered, "run")));
    }
    notes
}

fn trend_table(agent: &AgentStats) -> String {
    let groups: Vec<_> = agent.trend.chunks(agent.trend.len().div_ceil(MAX_TREND_ROWS)).collect();
    let mut rows = vec![header("from (UTC)", if agent.playbook_changes.is_empty() { "" } else { "playbook" })];
    for (number, points) in groups.iter().enumerate() {
        let mut totals = CostTotals::default();
        points.iter().for_each(|point| totals.add(&point.totals));
        // The last row also has the changes after the last run.
        let times_ms = points[0].start.0..groups.get(number + 1).map_or(u64::MAX, |next| next[0].start.0);
        let marks = agent.playbook_changes.iter().filter(|mark| times_ms.contains(&mark.at.0));
        let changes: u64 = marks.map(|mark| mark.changes as u64).sum();
        if totals.runs > 0 || changes > 0 {
            let playbook = if changes > 0 { count(changes, "change") } else { String::new() };
            rows.push(row(step_start(points[0].start, agent.step_seconds), &totals, playbook));
        }
    }
    table(rows)
}

fn header(first: &str, last: &str) -> Vec<String> {
    [first].into_iter().chain(COLUMNS).chain([last]).map(String::from).collect()
}

fn row(first: String, totals: &CostTotals, last: String) -> Vec<String> {
    let mean = |mean: f64, digits: usize| if totals.runs == 0 { "-".into() } else { format!("{mean:.digits$}") };
    let about = if totals.tokens.estimated { "~" } else { "" };
    vec![
        first,
        totals.runs.to_string(),
        mean(totals.per_run(totals.turns), 1),
        mean(totals.per_run(totals.tool_calls), 1),
        mean(totals.per_run(totals.duration_ms) / 1000.0, 1),
        format!("{about}{}", mean(totals.per_run(totals.tokens.total()), 0)),
        mean(totals.per_run(totals.tokens.cached_input_tokens), 0),
        last,
    ]
}
