//! Chooses the imported cases that are kept from the writer, so that its rules can be [tested](crate::lesson_writer::rule_test) on them.

use std::cmp::Reverse;

use folklore_formats::table::is_comparable_answer;
use folklore_protocol::Outcome;

use super::{
    input::JobInput,
    reading_plan::{Candidate, group_by_answer, spread},
};

/// A smaller history cannot spare enough cases for a record.
const MIN_HISTORY: usize = 150;
const MIN_CASES: usize = 10;
const MAX_CASES: usize = 50;
/// At most one case in this many is held out, also among the latest ones.
const SHARE_DIVISOR: usize = 5;
/// One case in this many may be untestable. With more, the others would be no fair sample.
const UNTESTABLE_DIVISOR: usize = 10;
/// The answers to all cases must fit one reply.
const MAX_ANSWER_BYTES: usize = 300;
const MAX_EXAMPLES: usize = 30;

/// The parts of a [`HeldOut`](crate::lesson_writer::source::HeldOut), as ascending positions among the agent's cases.
pub(crate) struct Choice {
    pub cases: Vec<usize>,
    pub examples: Vec<usize>,
}

/// The right answer of a case that a model can decide from its task alone, if it can be compared by value.
pub(crate) fn right_answer(case: &JobInput) -> Option<&str> {
    let own_answer = match &case.transcript.steps[..] {
        [] => None,
        [only] if !only.is_call() => only.words(),
        _ => return None,
    };
    let answer = match &case.grade.expected {
        // The writer must not lose a reviewer's explanation.
        _ if case.grade.is_corrected_in_words => return None,
        Some(expected) => expected,
        None if case.grade.outcome == Outcome::Success => own_answer?,
        None => return None,
    };
    (answer.len() <= MAX_ANSWER_BYTES && is_comparable_answer(answer)).then_some(answer)
}

/// `cases` are oldest first, `testable` are the positions of those with a [`right_answer`], and `room` is the bytes of
/// one call. `None` if the history is too small or cannot be tested.
pub(crate) fn choose(cases: &[Candidate], mut testable: Vec<usize>, room: usize) -> Option<Choice> {
    if cases.len() < MIN_HISTORY || cases.len() - testable.len() > cases.len() / UNTESTABLE_DIVISOR {
        return None;
    }
    let mut examples = latest_of_each_answer(cases, &testable);
    // The writer sees each answer at least once, unless nearly all differ, as amounts do.
    if 2 * examples.len() > testable.len() {
        examples.truncate(MAX_EXAMPLES);
    }
    let mut reserved = examples.clone();
    reserved.sort_unstable();
    testable.retain(|at| reserved.binary_search(at).is_err());
    examples.truncate(MAX_EXAMPLES);
    examples.sort_unstable();

    let count = MAX_CASES.min(cases.len() / SHARE_DIVISOR);
    // A rule is for today's practice, so old cases would misjudge it.
    if cases.iter().any(|case| case.is_dated) {
        testable.drain(..testable.len().saturating_sub(count * SHARE_DIVISOR));
    }
    let mean_bytes = testable.iter().map(|at| cases[*at].bytes).sum::<usize>() / testable.len().max(1);
    let mut chosen = Vec::from_iter(spread(&testable, count.min(room / mean_bytes.max(1))));
    chosen.sort_unstable();
    (chosen.len() >= MIN_CASES).then_some(Choice { cases: chosen, examples })
}

/// The commonest answer's first.
fn latest_of_each_answer(cases: &[Candidate], positions: &[usize]) -> Vec<usize> {
    let mut groups = group_by_answer(cases, positions);
    groups.sort_by_key(|group| Reverse(group.len()));
    groups.iter().filter_map(|group| group.last().copied()).collect()
}
