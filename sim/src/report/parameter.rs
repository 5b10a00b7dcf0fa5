//! The parameter of a sweep, as an axis with a true scale and a name in plain words.

use super::{axis::Axis, labels};
use crate::{
    scenario::{Scenario, units},
    sweep::SweepPoint,
};

/// Values of which the largest is this many times the smallest get a logarithmic axis.
const MIN_LOG_RATIO: f64 = 100.0;

/// The names of keys, by their table and their last part.
const NAMES: [(&str, &str, &str); 32] = [
    ("run", "duration", "length of the run"),
    ("run", "settle", "idle time at the end"),
    ("site", "nodes", "nodes"),
    ("site", "agents", "agents per node"),
    ("site", "known", "initial peers"),
    ("site", "misrate", "share of wrong grades"),
    ("links", "latency", "one-way delay"),
    ("links", "loss", "message loss"),
    ("links", "rate", "bandwidth"),
    ("workload", "families", "number of problem types"),
    ("workload", "zipf", "skew of the problem types"),
    ("workload", "task_every", "time between an agent's tasks"),
    ("workload", "k", "lessons per recall"),
    ("workload", "withdraw", "share of lessons withdrawn"),
    ("workload", "preload", "unrelated lessons at the start"),
    ("agents", "follow", "share of correct lessons followed"),
    ("agents", "rate", "share of followed lessons rated"),
    ("agents", "misrate", "share of wrong ratings"),
    ("agents", "amend", "share of followed lessons replaced"),
    ("agents", "feedback", "share of failures pointed out"),
    ("agents", "feedback_delay", "time until a failure is pointed out"),
    ("collusion", "keys", "signing keys per hostile node"),
    ("mailbox", "every", "time between mailbox syncs"),
    ("shift", "for", "length of the shift"),
    ("shift", "at", "start of the shift"),
    ("shift", "every", "time between shifts"),
    ("contacts", "interval", "length of a sampled contact"),
    ("trials", "effect", "effect of a lesson"),
    ("rules", "people", "share of revisions by people"),
    ("fault", "for", "length"),
    ("fault", "at", "start"),
    ("fault", "every", "period"),
];

/// The key at `path` of `scenario`, in plain words.
pub(super) fn name(path: &str, scenario: &Scenario) -> String {
    let parts: Vec<&str> = path.split('.').collect();
    let [table, items @ .., key] = &parts[..] else { return path.replace('_', " ") };
    let known = NAMES.iter().find(|(in_table, name, _)| in_table == table && name == key);
    let name = known.map_or_else(|| key.replace('_', " "), |(.., name)| (*name).to_owned());
    let index = items.first().and_then(|item| item.parse::<usize>().ok());
    match (*table, items) {
        ("fault", []) if scenario.faults.len() > 1 => format!("{name} of each fault"),
        ("fault", _) => {
            let fault = scenario.faults.get(index.unwrap_or(0));
            format!("{name} of the {}", fault.map_or("fault", |fault| labels::fault(&fault.kind)))
        }
        ("site", []) => format!("{name} at each site"),
        ("site", [item, "mix"]) => format!("share of {key} tasks at {item}"),
        ("site", [item]) => {
            let site = index.and_then(|index| scenario.sites.get(index));
            format!("{name} at {}", site.map_or(*item, |site| site.name.as_str()))
        }
        ("links", ["between"]) => format!("{name} between sites"),
        ("links", ["within"]) => format!("{name} within a site"),
        _ if known.is_some() => name,
        _ => path.replace(['.', '_'], " "),
    }
}

/// The axis for these ascending values, and the factor that puts a point's number on it.
pub(super) fn axis(name: &str, points: &[SweepPoint]) -> (Axis, f64) {
    let least = points.first().map_or(0.0, |point| point.number);
    let most = points.last().map_or(1.0, |point| point.number);
    let is_log = least > 0.0 && most / least >= MIN_LOG_RATIO;
    let any = |has_form: fn(&str) -> bool| points.iter().any(|point| has_form(point.value.trim_start_matches('-')));
    let is_time = any(|value| units::duration_ms(value).is_some());
    if is_time && least >= 0.0 {
        let most_ms = most * 1_000.0;
        let axis = if is_log {
            Axis::log_time(name, least * 1_000.0, most_ms)
        } else {
            Axis::time(name, most_ms.round() as u64)
        };
        return (axis, 1_000.0);
    }
    let (unit, factor) = if is_time {
        (" (seconds)", 1.0)
    } else if any(|value| value.ends_with('%')) {
        (" (%)", 100.0)
    } else if any(|value| value.contains("bit")) {
        (" (Mbit/s)", 8e-6)
    } else if any(|value| value.ends_with("/s")) {
        (" (KiB/s)", 1.0 / 1_024.0)
    } else if any(|value| value.ends_with('B')) {
        (" (KiB)", 1.0 / 1_024.0)
    } else {
        ("", 1.0)
    };
    let label = format!("{name}{unit}");
    let axis = if is_log {
        Axis::log(&label, least * factor, most * factor)
    } else {
        Axis::linear(label, least * factor, most * factor)
    };
    (axis, factor)
}
