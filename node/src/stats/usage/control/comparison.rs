//! Compares the two groups, and words the result for `stats` and the dashboard.

use std::collections::BTreeMap;

use super::{
    ConversationCounts, MAX_ROWS, Row,
    estimate::{Estimate, Family, Stratum},
};
use crate::api::{ControlComparison, ControlVerdict, Difference, GroupSize, Measure};

/// With fewer conversations in a group, the intervals are not reliable.
const MIN_GROUP: u64 = 30;
/// The change that the data should be able to reveal before "no difference" is reported.
const RELEVANT_CHANGE: f64 = 1.0 / 3.0;

/// `share` is the current setting, and `older` counts the conversations before the period.
pub(super) fn compare(rows: &[Row], share: f64, older: usize) -> ControlComparison {
    let ended: Vec<_> = rows.iter().filter(|row| row.ended).map(|row| &row.counts).collect();
    let size = |withheld: bool| {
        let group = || rows.iter().filter(move |row| row.counts.withheld == withheld);
        GroupSize {
            conversations: group().filter(|row| row.ended).count() as u64,
            open: group().filter(|row| !row.ended).count() as u64,
            recalled: group().filter(|row| row.ended && row.counts.recalled).count() as u64,
        }
    };
    let (repeated_errors, by_errors) = measure(&ended, Family::Poisson, |it| Some(it.repeated_errors.into()));
    let (steps, by_steps) = measure(&ended, Family::Gamma, |it| Some(it.steps.into()));
    let (success, _) = measure(&ended, Family::Binomial, |it| it.succeeded.map(f64::from));
    let (_, by_failures) = measure(&ended, Family::Binomial, |it| it.succeeded.map(|passed| f64::from(!passed)));
    // Where most runs are graded, the question is whether fewer of them fail.
    let is_graded = 2 * (success.compared_with + success.compared_without) > ended.len() as u64;
    let (subject, planned) = match by_errors {
        _ if is_graded && by_failures.is_some_and(|it| it.treated + it.control > 0.0) => ("failed runs", by_failures),
        Some(it) if it.treated + it.control == 0.0 => ("steps", by_steps),
        _ => ("repeated errors", by_errors),
    };
    let more = match planned {
        Some(estimate) if steps.difference.is_some() => estimate.more_needed(RELEVANT_CHANGE, share),
        _ => more_for_intervals(&steps, share),
    };
    let mut comparison = ControlComparison {
        share,
        verdict: ControlVerdict::TooLittleData,
        summary: String::new(),
        notes: Vec::new(),
        more_conversations: more.map(rounded_up),
        with_lessons: size(false),
        without_lessons: size(true),
        repeated_errors,
        steps,
        success,
    };
    (comparison.verdict, comparison.summary) = conclude(&comparison, subject);
    comparison.notes = notes(&comparison, older);
    comparison
}

/// Stratifies by share: otherwise a change of the share would pass off a change in the work as an effect.
fn measure(
    ended: &[&ConversationCounts],
    family: Family,
    value: fn(&ConversationCounts) -> Option<f64>,
) -> (Measure, Option<Estimate>) {
    let mut strata = BTreeMap::<_, Stratum>::new();
    for counts in ended {
        let stratum = strata.entry(counts.share_ppm).or_default();
        let group = if counts.withheld { &mut stratum.control } else { &mut stratum.treated };
        group.extend(value(counts));
    }
    let strata: Vec<_> = strata.into_values().filter(|it| !it.treated.is_empty() && !it.control.is_empty()).collect();
    let compared_with = strata.iter().map(|it| it.treated.len() as u64).sum::<u64>();
    let compared_without = strata.iter().map(|it| it.control.len() as u64).sum::<u64>();
    let estimate = Estimate::of(family, &strata);
    let reliable = if compared_with.min(compared_without) >= MIN_GROUP { estimate } else { None };
    let measure = Measure {
        with_lessons: estimate.map(|it| it.treated),
        without_lessons: estimate.map(|it| it.control),
        compared_with,
        compared_without,
        difference: reliable.map(|it| Difference { estimate: it.treated - it.control, low: it.low, high: it.high }),
    };
    (measure, estimate)
}

/// The conversations that are expected to fill both groups.
fn more_for_intervals(measure: &Measure, share: f64) -> Option<f64> {
    let lacking = |count: u64, chance: f64| MIN_GROUP.saturating_sub(count) as f64 / chance;
    (share > 0.0 && share < 1.0)
        .then(|| lacking(measure.compared_with, 1.0 - share).max(lacking(measure.compared_without, share)))
}

/// Rounds up to two significant digits.
fn rounded_up(count: f64) -> u64 {
    let count = (count - 1e-6).ceil() as u64;
    let unit = 10_u64.pow(count.checked_ilog10().unwrap_or(0).saturating_sub(1));
    count.div_ceil(unit).saturating_mul(unit)
}

/// The differences whose intervals exclude zero: those in favour of lessons, and those against.
fn findings(comparison: &ControlComparison) -> [Vec<String>; 2] {
    let clear = |measure: &Measure| measure.difference.filter(|it| it.low > 0.0 || it.high < 0.0).map(|it| it.estimate);
    let mut better = Vec::new();
    let mut worse = Vec::new();
    for (measure, noun, digits) in
        [(&comparison.repeated_errors, "repeated errors", 2), (&comparison.steps, "steps", 1)]
    {
        if let Some(change) = clear(measure) {
            let (list, word) = if change < 0.0 { (&mut better, "fewer") } else { (&mut worse, "more") };
            list.push(format!("{:.digits$} {word} {noun}", change.abs()));
        }
    }
    if let Some(change) = clear(&comparison.success) {
        let (list, word) = if change > 0.0 { (&mut better, "higher") } else { (&mut worse, "lower") };
        list.push(format!("a success rate {:.0} points {word}", 100.0 * change.abs()));
    }
    [better, worse]
}

/// `subject` is the measure that `more_conversations` was planned for.
fn conclude(comparison: &ControlComparison, subject: &str) -> (ControlVerdict, String) {
    use ControlVerdict::{Helps, Hurts, Mixed, NoDifference, TooLittleData};
    let [better, worse] = findings(comparison).map(|list| list.join(" and "));
    let had = "on average, a conversation with them had";
    let review = "Withdraw the lessons that mislead your agents.";
    let stop = if comparison.share > 0.0 { " Set `hooks.control_share` to 0 to give lessons to all." } else { "" };
    let has_intervals = comparison.steps.difference.is_some();
    let opening = if has_intervals { "No clear difference yet" } else { "Too little data to compare" };
    match (better.is_empty(), worse.is_empty(), comparison.more_conversations) {
        (false, true, _) => (Helps, format!("Lessons appear to help: {had} {better}.{stop}")),
        (true, false, _) => (Hurts, format!("Lessons appear to hurt: {had} {worse}. {review}")),
        (false, false, _) => (Mixed, format!("Lessons have mixed effects: {had} {better}, but {worse}. {review}")),
        (.., Some(0)) => {
            let finding = format!("there is enough data to reveal a change of a third in {subject}");
            (NoDifference, format!("No clear difference, although {finding}. Teach fixes for the top errors."))
        }
        (.., Some(more)) => {
            let goal = if has_intervals {
                format!("to reveal a change of a third in {subject}")
            } else {
                format!("until each group has {MIN_GROUP}")
            };
            let plural = if more == 1 { "" } else { "s" };
            (TooLittleData, format!("{opening}: keep going for about {more} more conversation{plural}, {goal}."))
        }
        (.., None) if comparison.share > 0.0 && comparison.share < 1.0 => {
            (TooLittleData, format!("{opening}: no conversation has called a tool."))
        }
        (.., None) => {
            (TooLittleData, format!("{opening}: set `hooks.control_share` above 0 and below 1, such as 0.2."))
        }
    }
}

fn notes(comparison: &ControlComparison, older: usize) -> Vec<String> {
    let ControlComparison { with_lessons: with, without_lessons: without, steps, success, .. } = comparison;
    let ended = with.conversations + without.conversations;
    let open = with.open + without.open;
    let unmatched = ended - steps.compared_with - steps.compared_without;
    let is_waiting = comparison.verdict == ControlVerdict::TooLittleData;
    let more = if is_waiting { comparison.more_conversations.unwrap_or(0) } else { 0 };
    let mut notes = Vec::new();
    if open > 0 {
        notes.push(format!("Open conversations, which count once they end: {open}."));
    }
    if older > 0 {
        notes.push(format!("Conversations before this period, which a longer one would add: {older}."));
    }
    if unmatched > 0 {
        notes.push(format!("Conversations left out because their share has only one group so far: {unmatched}."));
    }
    if more > 0 && (comparison.share - 0.5).abs() > 0.15 {
        notes.push("A share of 0.5 gives an answer soonest.".into());
    }
    if more > 0 && more + ended > MAX_ROWS as u64 {
        notes.push(format!("Only the latest {MAX_ROWS} conversations are kept."));
    }
    if without.recalled > 0 {
        notes.push(format!(
            "Control conversations that called `recall` themselves, which can hide an effect: {}.",
            without.recalled
        ));
    }
    if ended > 0 && success.compared_with + success.compared_without < ended - unmatched {
        notes.push(
            "Success covers only conversations with a reported outcome. Coding agents' hooks report none.".into(),
        );
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `count` ended conversations, whose repeated errors and steps cycle through `values`.
    fn rows(count: usize, share_ppm: u32, withheld: bool, values: &[(u32, u32)]) -> Vec<Row> {
        let row = |&(repeated_errors, steps): &(u32, u32)| {
            let counts =
                ConversationCounts { share_ppm, withheld, repeated_errors, steps, ..ConversationCounts::default() };
            Row { bank: String::new(), began_ms: 0, ended: true, counts }
        };
        values.iter().cycle().take(count).map(row).collect()
    }

    fn halves(count: usize, with: &[(u32, u32)], without: &[(u32, u32)]) -> ControlComparison {
        compare(&[rows(count, 500_000, false, with), rows(count, 500_000, true, without)].concat(), 0.5, 0)
    }

    #[test]
    fn the_summary_says_what_was_found_or_how_much_is_missing() {
        let (few, many, slow) = ([(0, 10), (1, 20)], [(1, 20), (3, 40)], [(0, 50), (1, 70)]);
        for (comparison, expected) in [
            (compare(&[], 0.2, 0), "Too little data to compare: keep going for about 150 more conversations"),
            (halves(29, &few, &many), "about 2 more conversations, until each group has 30"),
            (
                halves(30, &few, &many),
                "help: on average, a conversation with them had 1.50 fewer repeated errors and 15.0",
            ),
            (halves(30, &many, &few), "appear to hurt"),
            (halves(30, &slow, &many), "1.50 fewer repeated errors, but 30.0 more steps"),
            (halves(30, &few, &few), "No clear difference yet: keep going for about 230 more conversations"),
            (halves(200, &few, &few), "enough data to reveal a change of a third in repeated errors"),
            (halves(30, &[(0, 5)], &[(0, 5)]), "a third in steps"),
            (halves(30, &[(0, 0)], &[(0, 0)]), "no conversation has called a tool"),
            (compare(&rows(99, 1_000_000, true, &few), 1.0, 0), "above 0 and below 1"),
        ] {
            assert!(comparison.summary.contains(expected), "{}", comparison.summary);
        }
    }

    #[test]
    fn graded_runs_without_tools_are_judged_by_their_failures() {
        let mut rows = [rows(40, 500_000, false, &[(0, 0)]), rows(40, 500_000, true, &[(0, 0)])].concat();
        for (number, row) in rows.iter_mut().enumerate() {
            row.counts.succeeded = Some(number % 4 > 0);
        }
        let summary = compare(&rows, 0.5, 0).summary;
        assert!(summary.ends_with("more conversations, to reveal a change of a third in failed runs."), "{summary}");
    }

    #[test]
    fn harder_work_under_a_larger_share_is_no_effect() {
        let (easy, hard) = ([(0, 5), (1, 15)], [(3, 50), (5, 90)]);
        let early = [rows(180, 100_000, false, &easy), rows(20, 100_000, true, &easy)];
        let late = [rows(100, 500_000, false, &hard), rows(100, 500_000, true, &hard)];
        let comparison = compare(&[early.concat(), late.concat()].concat(), 0.5, 0);
        assert_eq!(comparison.verdict, ControlVerdict::NoDifference);
        assert_eq!(comparison.steps.difference.unwrap().estimate, 0.0);
    }
}
