//! Recognises an agent's own calls of Folklore.

use folklore_protocol::Lesson;
use folklore_store::{
    phrases::{comparable, has_words},
    run::Step,
};

/// The start of a lesson that identifies it in the call that taught it.
const QUOTED_WORDS: usize = 8;

/// Whether a call rates lessons or reports on them.
pub fn is_reporting(action: &str) -> bool {
    ["folklore rate", "folklore__feedback", "folklore_feedback", "folklore-feedback"]
        .iter()
        .any(|name| action.contains(name))
}

/// Whether a call teaches a lesson. It quotes phrases and other lessons, without needing any of them.
pub(super) fn is_teaching(action: &str) -> bool {
    ["folklore teach", "folklore__teach", "folklore_teach", "folklore-teach"].iter().any(|name| action.contains(name))
}

/// Whether a call teaches, rates or asks for lessons, and so says nothing about the agent's next step.
pub(super) fn calls_folklore(action: &str) -> bool {
    is_teaching(action) || is_reporting(action) || action.starts_with("folklore") || action.starts_with("mcp__folklore")
}

/// Whether an agent wrote the lesson in one of its steps.
pub fn has_taught(steps: &[&Step], lesson: &Lesson) -> bool {
    let start = comparable(&lesson.content.split_whitespace().take(QUOTED_WORDS).collect::<Vec<_>>().join(" "));
    let mut calls = steps.iter().filter(|step| is_teaching(&step.action));
    calls.any(|step| has_words(&comparable(&step.action), &start))
}
