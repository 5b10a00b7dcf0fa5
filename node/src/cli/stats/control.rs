//! The control group's comparisons in `folklore stats`.

use folklore_api::{AgentStats, ControlComparison, CostComparison, Measure, dollar_text, signed_dollar_text};

use crate::cli::words::{indent, table, with_lines};

/// The comparison of all agents, and then those of single agents that differ from it.
pub(super) fn sections(overall: &ControlComparison, agents: &[AgentStats]) -> Vec<String> {
    let figures = with_lines(figures(overall), overall.notes.iter().cloned());
    let mut sections = vec![
        overall.summary.clone(),
        format!("control group (this site, hooks.control_share = {}):\n{}", overall.share, indent(&figures, "  ")),
    ];
    let differs = |agent: &&AgentStats| agent.control.as_ref().is_some_and(|it| ended(it) < ended(overall));
    sections.extend(agents.iter().filter(differs).filter_map(agent_section));
    sections
}

pub(super) fn agent_section(agent: &AgentStats) -> Option<String> {
    let comparison = agent.control.as_ref()?;
    let mut text = comparison.summary.clone();
    if comparison.steps.difference.is_some() {
        text = with_lines(text, [figures(comparison)]);
    }
    Some(format!("control group of {}:\n{}", agent.name, indent(&text, "  ")))
}

fn ended(comparison: &ControlComparison) -> u64 {
    comparison.with_lessons.conversations + comparison.without_lessons.conversations
}

fn figures(comparison: &ControlComparison) -> String {
    let ControlComparison { with_lessons, without_lessons, repeated_errors, steps, success, cost, .. } = comparison;
    let mut rows = vec![
        ["", "with lessons", "without", "difference", "95% interval"].map(String::from).to_vec(),
        vec![
            "ended conversations".into(),
            with_lessons.conversations.to_string(),
            without_lessons.conversations.to_string(),
        ],
    ];
    if let Some(cost) = cost.as_ref().filter(|cost| cost.tokens.with_lessons.is_some()) {
        rows.extend(cost_rows(cost));
    }
    let outcomes = with_lessons.graded + without_lessons.graded;
    rows.extend([
        measure_row("repeated errors each", repeated_errors, 1.0, 2),
        measure_row("steps each", steps, 1.0, 1),
        measure_row(&format!("success in % ({outcomes} outcomes)"), success, 100.0, 0),
    ]);
    table(rows)
}

fn cost_rows(cost: &CostComparison) -> Vec<Vec<String>> {
    let remark = if cost.estimated > 0 { " (estimate)" } else { "" };
    let writer = cost.writer_tokens;
    vec![
        match &cost.net_dollars {
            Some(dollars) => row_in(&format!("net cost each{remark}"), dollars, dollar_text, signed_dollar_text),
            None => measure_row(&format!("weighted tokens each{remark}"), &cost.weighted_tokens, 1.0, 0),
        },
        measure_row(&format!("net tokens each{remark}"), &cost.net_tokens, 1.0, 0),
        vec!["  the learning model's".into(), format!("{writer:.0}"), "0".into(), format!("{writer:+.0}")],
        measure_row("  the agent's", &cost.tokens, 1.0, 0),
        measure_row("    cached input", &cost.cached_input_tokens, 1.0, 0),
        measure_row("    cache writes", &cost.cache_write_tokens, 1.0, 0),
        measure_row("    output", &cost.output_tokens, 1.0, 0),
        measure_row("turns each", &cost.turns, 1.0, 1),
        measure_row("tool calls each", &cost.tool_calls, 1.0, 1),
        measure_row("seconds each", &cost.seconds, 1.0, 1),
    ]
}

fn measure_row(label: &str, measure: &Measure, scale: f64, digits: usize) -> Vec<String> {
    row_in(label, measure, |mean| format!("{:.digits$}", mean * scale), |value| format!("{:+.digits$}", value * scale))
}

/// `plain` writes a mean, and `signed` a difference.
fn row_in(
    label: &str,
    measure: &Measure,
    plain: impl Fn(f64) -> String,
    signed: impl Fn(f64) -> String,
) -> Vec<String> {
    let mean = |mean: Option<f64>| mean.map_or("-".into(), &plain);
    let [difference, interval] = match measure.difference {
        Some(it) => [signed(it.estimate), format!("{} to {}", signed(it.low), signed(it.high))],
        None => ["-".into(), "too little data".into()],
    };
    vec![label.into(), mean(measure.with_lessons), mean(measure.without_lessons), difference, interval]
}
