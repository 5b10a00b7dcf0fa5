//! Tells a message that a program has rejected from a turn of a dialogue.
//!
//! A grade is for the run's last attempt. Code cannot read a complaint, so an earlier message that may have been an
//! attempt makes no example.

use std::collections::BTreeSet;

use folklore_fixes::ErrorSignature;
use folklore_store::{
    example::{is_sentence, without_thinking},
    run::Step,
};

/// A program gives up after a few attempts, or repeats its complaint. A run with more different prompts is a dialogue.
const MAX_COMPLAINTS: usize = 3;
/// A shorter prompt, such as "Yes", recurs in a dialogue too.
const MIN_REPEATED_WORDS: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reception {
    Accepted,
    Doubtful,
    /// The agent was asked again, so its next answer is for the same situation.
    Rejected,
}

/// How the step at `at` was received. `prompt` is the one that it answers.
pub(super) fn reception(steps: &[Step], at: usize, prompt: &str) -> Reception {
    let Some(words) = message(&steps[at]) else { return Reception::Accepted };
    let later = &steps[at + 1..];
    let reply = steps[at].observation.trim();
    let is_asked_again =
        |text: &str| prompt.split_whitespace().count() >= MIN_REPEATED_WORDS && text.starts_with(prompt);
    if later.iter().all(|step| step.action.is_empty()) {
        return Reception::Accepted;
    }
    if reply.is_empty() {
        // The next prompt begins another conversation of the run.
        return if prompts(later).any(is_asked_again) { Reception::Doubtful } else { Reception::Accepted };
    }
    let is_question = is_sentence(words) && words.contains(['?', '？', '؟']);
    let next = later.first().and_then(message);
    let is_reworded = next.is_some_and(|next| are_alike(words, next));
    if is_question && !is_reworded {
        return Reception::Accepted;
    }
    let is_speech = is_sentence(words) && (words.contains(' ') || !words.is_ascii());
    let is_error = ErrorSignature::of(reply).is_some();
    if (reply == prompt && is_asked_again(reply)) || (is_error && (!is_speech || is_reworded)) {
        return Reception::Rejected;
    }
    // A sentence that a record or a label follows had the wrong form.
    let is_dialogue =
        (is_speech && next.is_none_or(is_sentence)) || BTreeSet::from_iter(prompts(steps)).len() > MAX_COMPLAINTS;
    let is_criticised = is_error || is_reworded || reply.contains(words) || is_asked_again(reply);
    if is_dialogue && !is_criticised { Reception::Accepted } else { Reception::Doubtful }
}

fn message(step: &Step) -> Option<&str> {
    step.words().map(without_thinking).filter(|words| !words.is_empty())
}

fn prompts(steps: &[Step]) -> impl Iterator<Item = &str> {
    steps.iter().filter(|step| step.is_message() && !step.observation.is_empty()).map(|step| step.observation.trim())
}

/// Whether most words of the shorter message are in the other.
fn are_alike(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|text| BTreeSet::from_iter(text.split_whitespace()));
    2 * one.intersection(&other).count() > one.len().min(other.len())
}
