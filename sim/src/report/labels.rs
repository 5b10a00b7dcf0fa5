//! Metrics in plain words, and their values with units.

use super::number;
use crate::{
    figures::{self, Unit},
    measure::stats::Interval,
    scenario::FaultKind,
};

/// Titles of the metrics whose names do not read well with spaces for their punctuation.
const TITLES: [(&str, &str); 46] = [
    ("only_elsewhere.failure_rate", "failure rate on problems learned elsewhere"),
    ("only_elsewhere.attempts", "attempts at problems learned elsewhere"),
    ("recall_at_1", "right lesson ranked first"),
    ("recall_at_k", "right lesson shown"),
    ("unavailability", "attempts without memory"),
    ("outdated.corrected", "lessons corrected"),
    ("outdated.share", "outdated share of advice"),
    ("outdated.p50_s", "median age of outdated advice"),
    ("outdated.p95_s", "95th percentile age of outdated advice"),
    ("outdated.max_s", "greatest age of outdated advice"),
    ("wire.bytes", "bytes on the wire"),
    ("wire.rate", "on the wire per node and second"),
    ("wire.idle_rate", "on the wire per idle node and second"),
    ("staleness.mean_s", "mean replication delay"),
    ("staleness.p50_s", "median replication delay"),
    ("staleness.p95_s", "95th percentile replication delay"),
    ("staleness.max_s", "longest replication delay"),
    ("converge.heals", "heals (times are of the worst)"),
    ("converge.mean_s", "mean time from heal to last delivery"),
    ("converge.missing", "records missing at the heal"),
    ("converge.first_s", "time from heal to first delivery"),
    ("converge.first_useful_s", "time from heal to first avoided failure"),
    ("converge.all_s", "time from heal to last delivery"),
    ("converge.equal_s", "time from heal to equal banks"),
    ("converge.left", "records never delivered after the heal"),
    ("set.acknowledged", "lessons taught"),
    ("set.lost", "lessons lost"),
    ("set.stale", "lessons missing from some node"),
    ("set.never_read", "lessons that never left their node"),
    ("poison.accept_rate", "poisoned share of recalls"),
    ("poison.blast_radius", "nodes that recalled poison"),
    ("trials.passed", "pass rate"),
    ("trials.passed.late", "late pass rate"),
    ("trials.stopped.harmful", "harmful lessons stopped"),
    ("trials.stopped.helpful", "helpful lessons stopped"),
    ("trials.stopped.neutral", "neutral lessons stopped"),
    ("trials.stopped.reversed", "reversed lessons stopped"),
    ("trials.stopped.obsolete", "obsolete lessons stopped"),
    ("trials.caught.reversed", "reversed lessons caught"),
    ("trials.caught.obsolete", "obsolete lessons caught"),
    ("trials.delay.reversed", "runs to catch a reversed lesson"),
    ("trials.delay.obsolete", "runs to catch an obsolete lesson"),
    ("trials.records", "records of results"),
    ("rules.revisions", "revisions"),
    ("rules.current", "current versions"),
    ("rules.overruled", "overruled versions"),
];

/// A metric's name in plain words.
pub(super) fn title(name: &str) -> String {
    if let Some((name, site)) = name.split_once('@') {
        return format!("{} at site {site}", title(name));
    }
    if let Some((name, phase @ ("before" | "during" | "after"))) = name.rsplit_once('.') {
        return format!("{}, {phase}", title(name));
    }
    if let Some(name) = name.strip_suffix(".held_out") {
        return format!("held-out {}", title(name));
    }
    let known = TITLES.iter().find(|(known, _)| *known == name);
    known.map_or_else(|| name.replace(['_', '.'], " "), |(_, title)| (*title).into())
}

/// A kind of fault in plain words.
pub(super) fn fault(kind: &FaultKind) -> &'static str {
    match kind {
        FaultKind::DropPartition { .. } => "partition",
        FaultKind::HoldPartition { .. } => "partition that delays messages",
        FaultKind::OneWay { .. } => "one-way link",
        FaultKind::Bridge { .. } => "partition with a bridge",
        FaultKind::Isolate { .. } => "isolation",
        FaultKind::Flapping { .. } => "intermittent partition",
        FaultKind::Crash { .. } => "crash",
        FaultKind::Pause { .. } => "pause",
        FaultKind::RestartLostWrites { .. } => "power cut",
        FaultKind::RestoreOldCopy { .. } => "restore from an old backup",
        FaultKind::DiskFull { .. } => "full disk",
        FaultKind::ClockSkew { .. } => "wrong clock",
        FaultKind::ClockDrift { .. } => "drifting clock",
        FaultKind::Join { .. } => "arrival of nodes",
        FaultKind::Leave { .. } => "departure of nodes",
        FaultKind::Forge { .. } => "forgery of records",
        FaultKind::Equivocate { .. } => "equivocation",
        FaultKind::Flood { .. } => "flood of lessons",
        FaultKind::Withhold { .. } => "withholding of records",
        FaultKind::StaleReplay { .. } => "replay of old records",
        FaultKind::Poison { .. } => "poisoning",
        FaultKind::Sybil { .. } => "Sybil attack",
    }
}

/// `text` with a capital first letter.
pub(super) fn capitalised(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().into_iter().flat_map(char::to_uppercase).chain(chars).collect()
}

/// The text of an expectation, with a title for the metric that it begins with.
pub(super) fn expectation(expected: &str) -> String {
    match expected.split_once(' ') {
        Some((name, rest)) if figures::find(name).is_some() && title(name) != name => {
            format!("{} ({name}) {rest}", title(name))
        }
        _ => expected.into(),
    }
}

/// The divisor and the suffix with which to show values of a metric that are about as large as `value`.
pub(super) fn unit(name: &str, value: f64) -> (f64, &'static str) {
    match (figures::find(name).map(|figure| figure.unit), value.abs()) {
        (Some(Unit::Share), _) => (0.01, "%"),
        (Some(Unit::Seconds), 7_200.0..) => (3_600.0, " h"),
        (Some(Unit::Seconds), _) => (1.0, " s"),
        (Some(Unit::Bytes), 1_048_576.0..) => (1_048_576.0, " MiB"),
        (Some(Unit::Bytes), 4_096.0..) => (1_024.0, " KiB"),
        (Some(Unit::Bytes), _) => (1.0, " B"),
        _ => (1.0, ""),
    }
}

/// Hours get two decimals. A percentage gets one, unless that would show a small share as zero.
fn scaled(value: f64, (divisor, suffix): (f64, &str)) -> String {
    let value = value / divisor;
    number(match suffix {
        "%" if value.abs() >= 0.1 => (value * 10.0).round() / 10.0,
        " h" => (value * 100.0).round() / 100.0,
        _ => value,
    })
}

/// A value of a metric, with its unit.
pub(super) fn value(name: &str, value: f64) -> String {
    let unit = unit(name, value);
    scaled(value, unit) + unit.1
}

/// A mean and half the width of its interval, if it has one.
pub(super) fn plus_minus(name: &str, interval: Option<&Interval>) -> String {
    match interval {
        Some(i) if i.n > 1 => {
            let unit = unit(name, i.mean);
            format!("{} ± {}{}", scaled(i.mean, unit), scaled(i.margin(), unit), unit.1)
        }
        Some(i) => value(name, i.mean),
        None => "–".into(),
    }
}
