//! The Prometheus text format 0.0.4, for clients that do not ask for OpenMetrics.

use std::collections::BTreeSet;

/// Converts OpenMetrics text. Samples are the same in both, but here a counter's metadata includes `_total`.
pub fn to_prometheus_text(open_metrics: &str) -> String {
    let counters: BTreeSet<&str> =
        open_metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter")).collect();
    let convert = |line: &str| match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
        ["#", tag @ ("HELP" | "TYPE"), name, rest] if counters.contains(name) => {
            format!("# {tag} {name}_total {rest}\n")
        }
        _ => format!("{line}\n"),
    };
    open_metrics.lines().map(convert).collect()
}
