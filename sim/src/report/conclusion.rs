//! The sentence that opens a report. It claims a difference only if the paired 95% interval excludes zero.

use super::{
    columns::Column,
    labels::{title, value},
};
use crate::{
    measure::stats::Interval,
    results::StudyResults,
    scenario::Arm,
    sweep::{SweepPoint, SweepResults},
};

/// The main metric, over the whole run.
const FIGURE: &str = "repeat_failure_rate";
/// The main metrics where tasks are graded. The first that was measured counts.
const GRADED_FIGURES: [&str; 3] = ["trials.passed.late", "pass_rate.held_out", "pass_rate"];

/// How the first values of some pairs compare with the second.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Difference {
    Lower,
    Higher,
    /// In every seed.
    Equal,
    Unclear,
    /// Fewer than two seeds.
    Untested,
}

impl Difference {
    fn of(pairs: &[(f64, f64)]) -> Self {
        match Interval::of_differences(pairs).filter(|interval| interval.n > 1) {
            None => Self::Untested,
            Some(interval) if interval.high < 0.0 => Self::Lower,
            Some(interval) if interval.low > 0.0 => Self::Higher,
            Some(_) if pairs.iter().all(|(a, b)| a == b) => Self::Equal,
            Some(_) => Self::Unclear,
        }
    }
}

/// Compares the Folklore arm, or else the first, with every other arm and baseline.
pub(super) fn of_study(study: &StudyResults) -> String {
    let columns = Column::all(study);
    let is_measured = |name: &str| columns.iter().any(|it| it.mean(name).is_some());
    let figure = GRADED_FIGURES.into_iter().find(|name| is_measured(name)).unwrap_or(FIGURE);
    let mut measured: Vec<_> = columns.iter().filter_map(|column| Some((column, column.mean(figure)?))).collect();
    let failures = failures([study]);
    if measured.is_empty() && is_measured("agent.crashed") {
        return format!("No task was graded, so the arms cannot be compared{failures}.");
    }
    if measured.is_empty() {
        return format!("No agent met a problem that was already learned, so the arms cannot be compared{failures}.");
    }
    let (subject, rate) = measured.remove(measured.iter().position(|it| it.0.arm == Arm::Folklore).unwrap_or(0));
    let share = |share: f64| value(figure, share.clamp(0.0, 1.0));
    let certainty = match rate.n {
        1 => "one seed, so any difference may be chance".into(),
        seeds => format!("95% interval {} to {}, {seeds} seeds", share(rate.low), share(rate.high)),
    };
    let others = measured.iter().map(|(other, rate)| {
        (Difference::of(&subject.pairs(other, figure)), format!("{} ({})", other.label(), share(rate.mean)))
    });
    let wording = ["lower than with", "higher than with", "the same as with", "not clearly different from", "against"];
    let comparisons = clauses(others.collect(), wording);
    let (label, mean, colon) = (subject.label(), share(rate.mean), if comparisons.is_empty() { "" } else { ": " });
    format!("With {label}, the {} is {mean} ({certainty}){colon}{comparisons}{failures}.", title(figure))
}

/// Compares the last value of a sweep with the first, in every arm and baseline.
pub(super) fn of_sweep(sweep: &SweepResults) -> String {
    let (figure, parameter) = (sweep.figure.as_str(), &sweep.parameter);
    let failures = failures(sweep.points.iter().map(|point| &point.results));
    let [first, .., last] = sweep.points.as_slice() else {
        return format!("Fewer than two values of {parameter} were finished, so none can be compared{failures}.");
    };
    let (changes, ends) = (changes(first, last, figure), format!("{parameter} = {} and {}", first.value, last.value));
    if changes.is_empty() {
        return format!("No arm has a value for {figure} at both {ends}{failures}.");
    }
    let certainty = match first.results.results.seeds.len().min(last.results.results.seeds.len()) {
        1 => "one seed, so any difference may be chance".into(),
        seeds => format!("judged by 95% intervals over {seeds} seeds"),
    };
    let wording =
        ["falls for", "rises for", "stays the same for", "does not clearly change for", "has no interval for"];
    format!("Between {ends} ({certainty}), the metric \"{}\" {}{failures}.", title(figure), clauses(changes, wording))
}

fn changes(first: &SweepPoint, last: &SweepPoint, figure: &str) -> Vec<(Difference, String)> {
    let earlier = Column::all(&first.results);
    let change = |column: &Column<'_>| {
        let before = earlier.iter().find(|it| it.name == column.name)?;
        let (from, to) = (value(figure, before.mean(figure)?.mean), value(figure, column.mean(figure)?.mean));
        Some((Difference::of(&column.pairs(before, figure)), format!("{} ({from} to {to})", column.label())))
    };
    Column::all(&last.results).iter().filter_map(change).collect()
}

/// One clause for each kind of difference that occurs. `wording` is in the order of [`Difference`].
fn clauses(items: Vec<(Difference, String)>, wording: [&str; 5]) -> String {
    let clause = |(kind, words): (usize, &str)| {
        let texts: Vec<&str> = items.iter().filter(|it| it.0 as usize == kind).map(|it| it.1.as_str()).collect();
        Some(match texts.split_last()? {
            (only, []) => format!("{words} {only}"),
            (last, rest) => format!("{words} {} and {last}", rest.join(", ")),
        })
    };
    wording.into_iter().enumerate().filter_map(clause).collect::<Vec<_>>().join("; ")
}

fn failures<'a>(studies: impl IntoIterator<Item = &'a StudyResults>) -> String {
    let verdicts: Vec<_> = studies.into_iter().flat_map(|study| &study.results.verdicts).collect();
    match verdicts.iter().filter(|verdict| !verdict.holds).count() {
        0 => String::new(),
        failed => format!("; {failed} of {} expectations failed", verdicts.len()),
    }
}
