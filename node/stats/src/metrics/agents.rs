//! The series that `stats` has for each agent and for the control group, over its default period.

use std::fmt;

use folklore_api::{AgentStats, ControlComparison, Measure};
use prometheus_client::{
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, gauge::ConstGauge},
};
use serde_json::json;

use crate::usage::AgentReport;

/// The label of the comparison of all agents together.
const ALL_AGENTS: &str = "(all)";

type Labels = Vec<(&'static str, String)>;

/// A gauge family with its samples.
struct Gauges {
    name: &'static str,
    help: &'static str,
    samples: Vec<(Labels, f64)>,
}

impl Gauges {
    fn new(name: &'static str, help: &'static str) -> Self {
        Self { name, help, samples: Vec::new() }
    }

    fn add(&mut self, agent: &str, labels: &[(&'static str, &str)], value: f64) {
        // The encoder does not escape label values.
        let mut all = vec![("agent", agent.replace(['"', '\\', '\n'], "_"))];
        all.extend(labels.iter().map(|(name, value)| (*name, (*value).to_owned())));
        self.samples.push((all, value));
    }

    fn encode(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let mut family = encoder.encode_descriptor(self.name, self.help, None, MetricType::Gauge)?;
        for (labels, value) in &self.samples {
            ConstGauge::new(*value).encode(family.encode_family(labels)?)?;
        }
        Ok(())
    }
}

pub(super) fn encode(report: &AgentReport, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let overall = report.control.iter().map(|comparison| (ALL_AGENTS, comparison));
    let each = report.agents.iter().filter_map(|agent| Some((agent.name.as_str(), agent.control.as_ref()?)));
    let mut families = costs(&report.agents).into_iter().chain(comparisons(overall.chain(each)));
    families.try_for_each(|family| family.encode(encoder))
}

fn costs(agents: &[AgentStats]) -> [Gauges; 4] {
    let mut runs = Gauges::new("folklore_agent_runs", "An agent's ended runs with a known cost, over 30 days");
    let mut turns = Gauges::new("folklore_agent_run_turns", "The mean turns of those runs");
    let mut seconds = Gauges::new("folklore_agent_run_seconds", "The mean duration of those runs");
    let mut tokens =
        Gauges::new("folklore_agent_run_tokens", "Their mean tokens; input includes cached_input and cache_write");
    for AgentStats { name, totals, writer_tokens_per_run, .. } in agents.iter().filter(|it| it.totals.runs > 0) {
        runs.add(name, &[], totals.runs as f64);
        turns.add(name, &[], totals.per_run(totals.turns));
        seconds.add(name, &[], totals.per_run(totals.duration_ms) / 1000.0);
        for (kind, mean) in [
            ("input", totals.per_run(totals.tokens.input_tokens)),
            ("cached_input", totals.per_run(totals.tokens.cached_input_tokens)),
            ("cache_write", totals.per_run(totals.tokens.cache_write_tokens)),
            ("output", totals.per_run(totals.tokens.output_tokens)),
            ("writer", *writer_tokens_per_run),
        ] {
            tokens.add(name, &[("kind", kind)], mean);
        }
    }
    [runs, turns, seconds, tokens]
}

fn comparisons<'a>(comparisons: impl Iterator<Item = (&'a str, &'a ControlComparison)>) -> [Gauges; 2] {
    let mut verdicts = Gauges::new(
        "folklore_control_verdict",
        "1 for the control group's verdicts over 30 days: overall and on tokens",
    );
    let mut differences = Gauges::new(
        "folklore_control_difference",
        "A conversation's mean with lessons minus its mean without, over 30 days, with its 95% interval",
    );
    for (agent, comparison) in comparisons {
        let Some(cost) = &comparison.cost else { continue };
        let [overall, tokens] = [json!(comparison.verdict), json!(cost.verdict)];
        let labels =
            [("verdict", overall.as_str().unwrap_or_default()), ("tokens", tokens.as_str().unwrap_or_default())];
        verdicts.add(agent, &labels, 1.0);
        for (name, measure) in [
            ("net_tokens", &cost.net_tokens),
            ("weighted_tokens", &cost.weighted_tokens),
            ("net_dollars", cost.net_dollars.as_ref().unwrap_or(&Measure::default())),
            ("tokens", &cost.tokens),
            ("cached_input_tokens", &cost.cached_input_tokens),
            ("turns", &cost.turns),
            ("seconds", &cost.seconds),
            ("success", &comparison.success),
        ] {
            let Some(difference) = measure.difference else { continue };
            for (kind, value) in [("estimate", difference.estimate), ("low", difference.low), ("high", difference.high)]
            {
                differences.add(agent, &[("measure", name), ("kind", kind)], value);
            }
        }
    }
    [verdicts, differences]
}
