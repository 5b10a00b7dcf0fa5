//! Words the result of a comparison for `stats` and the dashboard.

use super::{MAX_ROWS, MIN_GROUP};
use crate::api::{ControlComparison, ControlVerdict, CostComparison, Measure, TokenVerdict};

/// The differences that chance does not explain, in words.
#[derive(Default)]
pub(super) struct Findings {
    better: Vec<String>,
    worse: Vec<String>,
}

impl Findings {
    /// Adds a change in something of which less is better.
    pub fn add_amount(&mut self, change: f64, noun: &str, digits: usize) {
        let (list, word) = if change < 0.0 { (&mut self.better, "fewer") } else { (&mut self.worse, "more") };
        list.push(format!("{:.digits$} {word} {noun}", change.abs()));
    }

    pub fn add_tokens(&mut self, cost: &CostComparison) {
        match cost.verdict {
            TokenVerdict::Saves => self.better.push(token_change(cost)),
            TokenVerdict::CostsMore => self.worse.push(token_change(cost)),
            TokenVerdict::Unknown | TokenVerdict::Unclear => {}
        }
    }

    pub fn add_success(&mut self, change: f64) {
        let (list, word) = if change > 0.0 { (&mut self.better, "higher") } else { (&mut self.worse, "lower") };
        list.push(format!("a success rate {:.0} points {word}", 100.0 * change.abs()));
    }
}

fn net_change(cost: &CostComparison) -> f64 {
    cost.net_tokens.difference.map_or(0.0, |it| it.estimate)
}

fn token_change(cost: &CostComparison) -> String {
    let change = net_change(cost);
    let mut remarks = Vec::new();
    if let Some(without) = cost.net_tokens.without_lessons.filter(|tokens| *tokens > 0.0) {
        remarks.push(format!("{:+.1}%", 100.0 * change / without));
    }
    if cost.writer_tokens > 0.0 {
        remarks.push("counting the writer's".into());
    }
    if cost.estimated > 0 {
        remarks.push("estimated".into());
    }
    let remarks = if remarks.is_empty() { String::new() } else { format!(" ({})", remarks.join(", ")) };
    format!("{:.0} {} tokens{remarks}", change.abs(), if change < 0.0 { "fewer" } else { "more" })
}

pub(super) fn listed(items: &[String]) -> String {
    match items {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => items.concat(),
    }
}

/// The verdict on a clear difference. Memory is said to help only if the net tokens have not risen, even by chance.
pub(super) fn conclude(findings: &Findings, cost: &CostComparison, share: f64) -> Option<(ControlVerdict, String)> {
    use ControlVerdict::{Helps, Hurts, Mixed};
    let better = listed(&findings.better);
    let worse = listed(&findings.worse);
    let had = "on average, a conversation with lessons had";
    let review = "Withdraw the lessons that mislead your agents.";
    let weigh = "Decide whether that gain is worth the tokens.";
    let stop = if share > 0.0 { " Set `hooks.control_share` to 0 to give lessons to all." } else { "" };
    let verdict = match (better.is_empty(), worse.is_empty(), cost.verdict) {
        (true, true, _) => return None,
        (true, false, TokenVerdict::CostsMore) => {
            let is_writer_most = 2.0 * cost.writer_tokens > net_change(cost);
            let advice = if is_writer_most {
                "The writer's tokens are most of that, and `induction.tokens_an_hour` limits them."
            } else {
                "Remove the lessons that save no work."
            };
            (Hurts, format!("Memory costs more than it saves: {had} {worse}. {advice}"))
        }
        (false, false, TokenVerdict::CostsMore) => {
            (Mixed, format!("Memory costs more tokens than it saves: {had} {worse}, but {better}. {weigh}"))
        }
        (true, false, _) => (Hurts, format!("Lessons appear to hurt: {had} {worse}. {review}")),
        (false, false, _) => (Mixed, format!("Lessons have mixed effects: {had} {better}, but {worse}. {review}")),
        (false, true, TokenVerdict::Unknown) => {
            (Helps, format!("Lessons improve runs, at a cost in tokens that is not known yet: {had} {better}."))
        }
        (false, true, _) if net_change(cost) > 0.0 => {
            let rise = format!("It also had {}, which may be chance.", token_change(cost));
            (Mixed, format!("Memory may cost more tokens than it saves: {had} {better}. {rise}"))
        }
        (false, true, _) => (Helps, format!("Lessons appear to help: {had} {better}.{stop}")),
    };
    Some(verdict)
}

/// The verdict without a clear difference. `subject` is the measure that `more_conversations` was planned for.
pub(super) fn undecided(comparison: &ControlComparison, subject: &str) -> (ControlVerdict, String) {
    use ControlVerdict::{NoDifference, TooLittleData};
    let has_intervals = comparison.steps.difference.is_some();
    let opening = if has_intervals { "No clear difference yet" } else { "Too little data to compare" };
    match comparison.more_conversations {
        Some(0) => {
            let finding = format!("there is enough data to reveal a change of a third in {subject}");
            (NoDifference, format!("No clear difference, although {finding}. Teach fixes for the top errors."))
        }
        Some(more) => {
            let goal = if has_intervals {
                format!("to reveal a change of a third in {subject}")
            } else {
                format!("until each group has {MIN_GROUP}")
            };
            let plural = if more == 1 { "" } else { "s" };
            (TooLittleData, format!("{opening}: keep going for about {more} more conversation{plural}, {goal}."))
        }
        None if comparison.share > 0.0 && comparison.share < 1.0 => {
            (TooLittleData, format!("{opening}: no conversation has called a tool."))
        }
        None => (TooLittleData, format!("{opening}: set `hooks.control_share` above 0 and below 1, such as 0.2.")),
    }
}

/// `older` counts the conversations before the period.
pub(super) fn notes(comparison: &ControlComparison, older: usize) -> Vec<String> {
    let ControlComparison { with_lessons: with, without_lessons: without, steps, success, .. } = comparison;
    let ended = with.conversations + without.conversations;
    let open = with.open + without.open;
    let unmatched = ended - compared(steps);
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
    if more > 0 && more.saturating_add(ended) > MAX_ROWS as u64 {
        notes.push(format!("Only the latest {MAX_ROWS} conversations are kept."));
    }
    if without.recalled > 0 {
        notes.push(format!(
            "Control conversations that called `recall` themselves, which can hide an effect: {}.",
            without.recalled
        ));
    }
    if let Some(cost) = &comparison.cost {
        notes.extend(cost_notes(cost, compared(steps)));
    }
    if ended > 0 && compared(success) < ended - unmatched {
        notes.push(
            "Success covers only conversations with a reported outcome. Coding agents' hooks report none.".into(),
        );
    }
    notes
}

fn cost_notes(cost: &CostComparison, conversations: u64) -> Vec<String> {
    let unmeasured = conversations.saturating_sub(compared(&cost.tokens));
    let cached = &cost.cached_input_tokens;
    let mut notes = Vec::new();
    if unmeasured > 0 {
        notes.push(format!("Conversations whose turns, time and tokens are not known: {unmeasured}."));
    }
    if cost.estimated > 0 {
        notes.push(format!("Conversations whose tokens are estimates, at four bytes each: {}.", cost.estimated));
    }
    if cached.with_lessons > Some(0.0) || cached.without_lessons > Some(0.0) {
        notes.push("Cached input counts in full, although most providers charge less for it.".into());
    }
    notes
}

fn compared(measure: &Measure) -> u64 {
    measure.compared_with + measure.compared_without
}
