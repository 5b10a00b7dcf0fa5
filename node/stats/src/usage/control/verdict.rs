//! Words the result of a comparison for `stats` and the dashboard.

use std::collections::BTreeMap;

use folklore_api::{ControlComparison, ControlVerdict, CostComparison, Measure, TokenVerdict, dollar_text};

use super::{MAX_ROWS, MIN_GROUP};
use crate::billing::USUAL_RATIOS;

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

/// The measure that the verdict on tokens is about.
fn net_cost(cost: &CostComparison) -> &Measure {
    cost.net_dollars.as_ref().unwrap_or(&cost.weighted_tokens)
}

fn net_change(cost: &CostComparison) -> f64 {
    net_cost(cost).difference.map_or(0.0, |it| it.estimate)
}

fn token_change(cost: &CostComparison) -> String {
    let change = net_change(cost);
    let mut remarks = Vec::new();
    if let Some(without) = net_cost(cost).without_lessons.filter(|amount| *amount > 0.0) {
        remarks.push(format!("{:+.1}%", 100.0 * change / without));
    }
    if cost.writer_tokens > 0.0 {
        remarks.push("counting the learning model's".into());
    }
    if cost.estimated > 0 {
        remarks.push("estimated".into());
    }
    let remarks = if remarks.is_empty() { String::new() } else { format!(" ({})", remarks.join(", ")) };
    if cost.net_dollars.is_some() {
        format!("a bill {} {}{remarks}", dollar_text(change), if change < 0.0 { "lower" } else { "higher" })
    } else {
        let is_plain = cost.net_tokens.difference.is_some_and(|it| (it.estimate - change).abs() < 0.5);
        let unit = if is_plain { "tokens" } else { "weighted tokens" };
        format!("{:.0} {} {unit}{remarks}", change.abs(), if change < 0.0 { "fewer" } else { "more" })
    }
}

fn listed(items: &[String]) -> String {
    match items {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => items.concat(),
    }
}

/// The verdict on a clear difference. Memory is said to help only if the net cost has not risen, even by chance.
///
/// `writer_cost` is the writer's part of that cost.
pub(super) fn conclude(
    findings: &Findings,
    cost: &CostComparison,
    writer_cost: f64,
    share: f64,
) -> Option<(ControlVerdict, String)> {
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
            let is_writer_most = 2.0 * writer_cost > net_change(cost);
            let advice = if is_writer_most {
                "The learning model's tokens are most of that, and `induction.tokens_an_hour` limits them."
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

/// The summary of all agents together, with the findings about single agents that it would hide.
pub(super) fn with_agents(overall: &ControlComparison, agents: &[(&str, &ControlComparison)]) -> String {
    let is_undecided = matches!(overall.verdict, ControlVerdict::NoDifference | ControlVerdict::TooLittleData);
    let mut names_by_claim = BTreeMap::<_, Vec<String>>::new();
    for (name, comparison) in agents {
        if let Some(claim) = claim(comparison).filter(|own| Some(*own) != claim(overall)) {
            names_by_claim.entry(claim).or_default().push((*name).to_owned());
        }
    }
    let mut sentences: Vec<_> =
        names_by_claim.iter().map(|(claim, names)| format!("{} for {}.", claim.words(), listed(names))).collect();
    if is_undecided && !sentences.is_empty() {
        sentences.push("All agents together show no clear difference, so read each agent's own comparison.".into());
    } else {
        sentences.insert(0, overall.summary.clone());
    }
    sentences.join(" ")
}

/// The main finding of a comparison.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    Saves,
    Helps,
    Mixed,
    Hurts,
    CostsMore,
}

impl Claim {
    fn words(self) -> &'static str {
        match self {
            Self::Saves => "Memory saves tokens",
            Self::Helps => "Lessons appear to help",
            Self::Mixed => "Lessons have mixed effects",
            Self::Hurts => "Lessons appear to hurt",
            Self::CostsMore => "Memory costs more tokens than it saves",
        }
    }
}

fn claim(comparison: &ControlComparison) -> Option<Claim> {
    match (comparison.verdict, comparison.cost.as_ref().map(|cost| cost.verdict)) {
        (_, Some(TokenVerdict::CostsMore)) => Some(Claim::CostsMore),
        (ControlVerdict::Helps, Some(TokenVerdict::Saves)) => Some(Claim::Saves),
        (ControlVerdict::Helps, _) => Some(Claim::Helps),
        (ControlVerdict::Mixed, _) => Some(Claim::Mixed),
        (ControlVerdict::Hurts, _) => Some(Claim::Hurts),
        (ControlVerdict::NoDifference | ControlVerdict::TooLittleData, _) => None,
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
    if with.unanswered + without.unanswered > 0 {
        notes.push(format!(
            "Conversations left out because the provider did not answer their last call: {} with lessons, {} without.",
            with.unanswered, without.unanswered
        ));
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
    let mut notes = Vec::new();
    if unmeasured > 0 {
        notes.push(format!("Conversations whose turns, time and tokens are not known: {unmeasured}."));
    }
    if cost.estimated > 0 {
        notes.push(format!("Conversations whose tokens are estimates, at four bytes each: {}.", cost.estimated));
    }
    if cost.net_dollars.is_some() {
        notes.push("The comparison weighs each model's tokens by its `prices` in the settings.".into());
    } else if cost.tokens.with_lessons.is_some() {
        let [_, cache_read, cache_write, cache_write_long, output] = USUAL_RATIOS;
        notes.push(format!(
            "The comparison weighs tokens as providers usually bill them: cached input counts {cache_read} times, a cache \
             write {cache_write} times ({cache_write_long} for an hour or longer), and output {output} times. With \
             `prices` for all these tokens in the settings, it compares money."
        ));
    }
    notes
}

fn compared(measure: &Measure) -> u64 {
    measure.compared_with + measure.compared_without
}
