//! Finds what a grade says about each step of its run.

use folklore_fixes::{
    ToolKind,
    step::{message_action, message_words},
};
use folklore_privacy::{altered, is_local_work};
use folklore_protocol::Outcome;
use folklore_store::{
    example::{Situation, called_tool, is_sentence, without_thinking},
    run::{Run, Step},
};

use super::{
    account::AnswerEvidence,
    attempts::{Reception, reception},
    scrubber::has_unseen_media,
};

/// A longer run gives its first and its last steps.
const MAX_STEPS: usize = 32;

/// An action in a situation, and what the grade says about it.
pub(super) struct GradedStep {
    pub situation: Situation,
    pub action: String,
    pub source: AnswerEvidence,
}

/// The run's steps that are known to be right or to have failed. The `expected` answer comes last.
pub(super) fn graded_steps(run: &Run, outcome: Outcome, expected: Option<&str>) -> Vec<GradedStep> {
    let has_passed = outcome == Outcome::Success;
    let end = expected.map_or(run.steps.len(), |answer| place_of_expected(&run.steps, answer, has_passed));
    let source = if has_passed { AnswerEvidence::Pass } else { AnswerEvidence::Failure };
    let mut situation = Situation::new(&run.task);
    let mut graded = Vec::new();
    let mut follows_media = false;
    for (at, step) in run.steps[..end].iter().enumerate() {
        let before = situation.clone();
        let reception = reception(&run.steps, at, &before.prompt);
        if step.is_call() && ToolKind::of_action(&step.action) == ToolKind::Edit && is_local_work(&step.action) {
            // The text of a file stays at its node, like a tool's output.
            let tool = step.action.split_whitespace().next().unwrap_or_default();
            situation.advance(&Step { action: tool.to_owned(), ..step.clone() });
        } else if reception != Reception::Rejected && situation.advance(step) {
            if reception == Reception::Accepted && !follows_media {
                graded.push(GradedStep { situation: before, action: marked_action(step), source });
            }
            follows_media = has_unseen_media(&step.observation);
        }
    }
    // An expected answer says where the run went wrong, and nothing about its earlier steps.
    if !has_passed && (outcome != Outcome::Failure || expected.is_some()) {
        graded.clear();
    }
    if let Some(answer) = expected {
        if let Some(wrong) = run.steps.get(end).filter(|_| outcome == Outcome::Failure) {
            graded.push(GradedStep { situation: situation.clone(), action: wrong.action.clone(), source });
        }
        graded.push(GradedStep { situation, action: message_action(answer), source: AnswerEvidence::Expected });
    }
    graded.retain(|step| !step.situation.prompt.is_empty());
    if graded.len() > MAX_STEPS {
        graded.drain(MAX_STEPS / 2..graded.len() - MAX_STEPS / 2);
    }
    graded
}

/// The same for a run that a reviewer has corrected in words, whatever its outcome.
pub(super) fn corrected_steps(run: &Run, outcome: Outcome, expected: Option<&str>) -> Vec<GradedStep> {
    let mut corrected = graded_steps(run, Outcome::Failure, expected);
    corrected.retain(|step| step.source == AnswerEvidence::Failure);
    let mut corrected = corrected.split_off(corrected.len().saturating_sub(answer_length(&corrected)));
    for step in &mut corrected {
        step.source = AnswerEvidence::Correction;
    }
    let mut graded = graded_steps(run, outcome, expected);
    let expected = graded.pop_if(|step| step.source == AnswerEvidence::Expected);
    graded.retain(|step| corrected.iter().all(|it| it.situation != step.situation));
    graded.into_iter().chain(corrected).chain(expected).collect()
}

/// How many of the last steps are the run's answer. Sentences that follow a call may only report it.
fn answer_length(steps: &[GradedStep]) -> usize {
    let [.., before, last] = steps else { return 1 };
    let follows_call = message_words(&before.action).is_none() && before.situation.prompt == last.situation.prompt;
    if follows_call && message_words(&last.action).map(without_thinking).is_some_and(is_sentence) { 2 } else { 1 }
}

/// A recorded call keeps its mark in another field, so that its arguments stay readable.
fn marked_action(step: &Step) -> String {
    let mut action = step.action.clone();
    if altered::is_marked(&step.think) || altered::is_marked(&step.observation) {
        altered::mark(&mut action);
    }
    action
}

/// The number of steps before the expected answer. It replaces the last action since the latest prompt, and a call
/// replaces the last call, whatever the agent said afterwards.
fn place_of_expected(steps: &[Step], expected: &str, has_passed: bool) -> usize {
    let turn = steps.iter().rposition(|step| step.is_message() && !step.observation.is_empty()).map_or(0, |at| at + 1);
    let last = |is_wanted: fn(&Step) -> bool| steps[turn..].iter().rposition(is_wanted).map(|at| turn + at);
    if called_tool(expected).is_some()
        && let Some(call) = last(Step::is_call)
    {
        return call;
    }
    match last(|step| !step.action.is_empty()) {
        // The run's answer was not recorded, and its calls were right.
        Some(at) if has_passed && steps[at].is_call() && !steps[at].observation.is_empty() => steps.len(),
        Some(at) => at,
        None => steps.len(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REFUND: [(&str, &str); 4] = [
        ("respond: Which order?", "The blue kiln."),
        ("refund {}", "Error: the card is blocked"),
        ("request_review {}", "passed"),
        ("respond: Done.", ""),
    ];

    /// Each example as its latest action and its answer.
    fn right(steps: &[(&str, &str)], outcome: Outcome, expected: Option<&str>) -> Vec<String> {
        let step = |(action, result): &(&str, &str)| Step {
            action: (*action).into(),
            observation: (*result).into(),
            ..Step::default()
        };
        let run = Run { task: "Hi".into(), steps: steps.iter().map(step).collect(), ..Run::default() };
        let found = graded_steps(&run, outcome, expected).into_iter().filter(|it| it.source != AnswerEvidence::Failure);
        found.map(|mut it| format!("{} > {}", it.situation.actions.pop().unwrap_or_default(), it.action)).collect()
    }

    #[test]
    fn a_pass_gives_every_step_but_its_failed_calls() {
        let expected = [
            " > respond: Which order?",
            "respond: Which order? > request_review {}",
            "request_review {} > respond: Done.",
        ];
        assert_eq!(right(&REFUND, Outcome::Success, None), expected);
        assert_eq!(right(&[("look {}", "ok"); 100], Outcome::Success, None).len(), MAX_STEPS);
    }

    #[test]
    fn any_other_grade_gives_only_its_expected_answer() {
        for outcome in [Outcome::Failure, Outcome::Partial, Outcome::Unknown] {
            assert!(right(&REFUND, outcome, None).is_empty());
            assert_eq!(right(&REFUND, outcome, Some("No.")), ["request_review {} > respond: No."]);
        }
        assert_eq!(
            right(&REFUND, Outcome::Failure, Some("escalate {}")),
            ["respond: Which order? > respond: escalate {}"]
        );
        assert_eq!(right(&REFUND[..1], Outcome::Failure, Some("No.")), ["respond: Which order? > respond: No."]);
        assert_eq!(right(&[], Outcome::Failure, Some("No.")), [" > respond: No."]);
    }

    #[test]
    fn the_text_of_an_edited_file_is_in_no_example() {
        let steps = [(r#"Write {"content":"plan","file_path":"a.md"}"#, "ok"), ("update_address {}", "ok")];
        assert_eq!(right(&steps, Outcome::Success, None), ["Write > update_address {}"]);
    }

    #[test]
    fn an_attempt_that_was_asked_for_again_makes_no_example() {
        for (first, complaint, second) in [
            ("I would ask the otter.", "Reply with JSON only.", r#"{"desk": "ibis"}"#),
            ("otter", "Das ist kein Schalter.", "ibis"),
            (r#"{"desk": "Who? No one."}"#, "Pick a listed desk.", r#"{"desk": "ibis"}"#),
            ("The desk for it is otter.", "No, think again.", "The desk for it is ibis."),
        ] {
            let steps = [(&*message_action(first), complaint), (&*message_action(second), "")];
            assert_eq!(right(&steps, Outcome::Success, None), [format!("respond: {first} > respond: {second}")]);
        }
        let rejected = [("respond: otter", "ValueError: no such desk"), ("respond: ibis", "")];
        assert_eq!(right(&rejected, Outcome::Success, None), [" > respond: ibis"]);
        let dialogue = [("respond: Please name your order.", "The kiln."), ("respond: It is refunded.", "")];
        assert_eq!(right(&dialogue, Outcome::Success, None).len(), 2);
    }
}
