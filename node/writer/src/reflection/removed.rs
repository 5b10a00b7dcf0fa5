//! Shows the writer the rules that people have removed or rejected, within a share of its prompt.

use folklore_model_jobs::{WHOLE, quoted, shortened};
use folklore_protocol::LessonId;

use crate::{input::JobInput, job_context::ShownRun};

/// The most room for their texts and reasons.
pub(crate) const MAX_BYTES: usize = 6_000;
const REASON_BYTES: usize = 400;
/// What the lines around a text take.
const LABEL_BYTES: usize = 120;

/// A rule that a person has removed, or a version that a person has rejected.
#[derive(Debug, Clone)]
pub(crate) struct RemovedRule {
    pub id: LessonId,
    /// `None` if it never reached this node, or is held as dangerous.
    pub content: Option<String>,
    /// The person's reason. May be empty.
    pub reason: String,
    /// An earlier version of the rule has stayed.
    pub is_version: bool,
    pub at_ms: u64,
}

/// Those of `rules` that fit `room`. The first is shortened if need be, and a later one is whole or left out.
pub(crate) fn fitting(rules: &[RemovedRule], mut room: usize) -> Vec<RemovedRule> {
    let mut chosen = Vec::new();
    for rule in rules {
        let reason = shortened(&rule.reason, REASON_BYTES);
        let Some(rest) = room.checked_sub(LABEL_BYTES + reason.len()) else { continue };
        let limit = if chosen.is_empty() { rest } else { usize::MAX };
        let content = rule.content.as_ref().map(|text| shortened(text, limit));
        if let Some(rest) = rest.checked_sub(content.as_ref().map_or(0, String::len)) {
            room = rest;
            chosen.push(RemovedRule { content, reason, ..*rule });
        }
    }
    chosen
}

/// `runs` are all those of the prompt.
pub(crate) fn render(rules: &[RemovedRule], runs: &[ShownRun]) -> String {
    render_with(rules, |decided_ms| format!("Graded after this decision: {}.", newer_runs(decided_ms, runs)))
}

/// For a prompt about one conversation, which need not have a grade.
pub(crate) fn render_for_conversation(rules: &[RemovedRule], input: &JobInput) -> String {
    let dated_ms = input.source.began_ms.max(input.grade.graded_ms);
    render_with(rules, |decided_ms| {
        let order = if dated_ms > decided_ms { "later" } else { "earlier" };
        format!("The conversation is {order} than this decision.")
    })
}

/// `order` says which runs are later than a decision, given its time.
fn render_with(rules: &[RemovedRule], order: impl Fn(u64) -> String) -> String {
    if rules.is_empty() {
        return String::new();
    }
    let mut text = String::from("REFUSED BY A PERSON\n");
    for rule in rules {
        let label = if rule.is_version { "A rejected change to a lesson" } else { "A removed or rejected rule" };
        text += &match &rule.content {
            Some(content) => format!("{label}:\n{}", quoted(content, WHOLE)),
            None => format!("{label}, whose text is not available.\n"),
        };
        if !rule.reason.is_empty() {
            text += &format!("The person's reason:\n{}", quoted(&rule.reason, WHOLE));
        }
        text += &format!("{}\n\n", order(rule.at_ms));
    }
    text
}

fn newer_runs(decided_ms: u64, runs: &[ShownRun]) -> String {
    let older = runs.iter().filter(|run| run.grade.graded_ms <= decided_ms);
    let last_older = older.map(|run| run.place.number).max();
    let first_newer = runs.iter().map(|run| run.place.number).filter(|number| Some(*number) > last_older).min();
    match (last_older, first_newer) {
        (_, None) => "none of the runs".into(),
        (None, Some(_)) => "every run that you see".into(),
        (Some(_), Some(number)) => format!("the runs from number {number} on"),
    }
}
