//! Divides an agent's imported cases among a few calls to the writer.
//!
//! A large table is sampled, because rules gain little from more cases than a few calls can hold. The sample has each
//! right answer at least once where that fits, and is otherwise spread evenly, so that it keeps the answers' shares.

use std::{cmp::Reverse, collections::BTreeMap};

/// The calls that a sample may take.
pub const MAX_SAMPLE_CALLS: usize = 6;
/// A rule has a link to each case of its call, and those links must fit one setting of the store.
pub(crate) const MAX_CASES_OF_CALL: usize = 400;

/// What the plan needs to know of a case.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Candidate {
    /// A hash of its right answer.
    pub answer: u64,
    /// The room that it takes in a prompt.
    pub bytes: usize,
    /// It is never left out of the sample.
    pub is_required: bool,
    pub is_dated: bool,
}

/// For each call, the positions of its cases. `cases` are oldest first, and `room` is the bytes of one call.
///
/// Dated cases are read in their order, so that the last call has the latest practice. Others are dealt out, because a
/// file may be sorted by its answers.
pub(crate) fn plan(cases: &[Candidate], room: usize) -> Vec<Vec<usize>> {
    let size = |at: usize| cases[at].bytes.max(room.div_ceil(MAX_CASES_OF_CALL)).min(room);
    let required = Vec::from_iter((0..cases.len()).filter(|at| cases[*at].is_required));
    let required_bytes: usize = required.iter().map(|at| size(*at)).sum();
    // A limit shows only between failures and passes, so many required cases earn the others more calls.
    let max_calls = MAX_SAMPLE_CALLS.max((required_bytes + required_bytes / 2).div_ceil(room));
    let mut budget = (max_calls * room).saturating_sub(required_bytes);
    loop {
        let mut chosen = sample(cases, budget, &size);
        let is_minimal = chosen.is_empty();
        chosen.extend(&required);
        chosen.sort_unstable();
        if !cases.iter().any(|case| case.is_dated) {
            let calls = chosen.iter().map(|at| size(*at)).sum::<usize>().div_ceil(room);
            chosen = dealt(&chosen, calls);
        }
        let calls = split_evenly(&chosen, room, &size);
        if calls.len() <= max_calls || is_minimal {
            return calls;
        }
        // Each call leaves some room unused.
        budget = budget / 16 * 15;
    }
}

/// The optional cases that fit `budget`.
fn sample(cases: &[Candidate], budget: usize, size: &impl Fn(usize) -> usize) -> Vec<usize> {
    let optional = Vec::from_iter((0..cases.len()).filter(|at| !cases[*at].is_required));
    if optional.iter().map(|at| size(*at)).sum::<usize>() <= budget {
        return optional;
    }
    let mut groups = group_by_answer(cases, &optional);
    groups.sort_by_key(|group| (Reverse(group.len()), Reverse(group.last().copied())));
    let mut is_chosen = vec![false; cases.len()];
    let mut left = budget;
    // Answers that all differ, such as prose, must not take the whole sample.
    let reserved = if 2 * groups.len() > optional.len() { budget / 2 } else { 0 };
    for latest in groups.iter().filter_map(|group| group.last()) {
        if size(*latest) + reserved <= left {
            left -= size(*latest);
            is_chosen[*latest] = true;
        }
    }
    let rest = Vec::from_iter(optional.iter().copied().filter(|at| !is_chosen[*at]));
    let mean = rest.iter().map(|at| size(*at)).sum::<usize>().div_ceil(rest.len().max(1));
    for at in spread(&rest, left / mean.max(1)) {
        if size(at) <= left {
            left -= size(at);
            is_chosen[at] = true;
        }
    }
    optional.into_iter().filter(|at| is_chosen[*at]).collect()
}

/// Divides `positions` by the right answers of their cases.
pub(crate) fn group_by_answer(cases: &[Candidate], positions: &[usize]) -> Vec<Vec<usize>> {
    let mut by_answer = BTreeMap::<u64, Vec<usize>>::new();
    for at in positions {
        by_answer.entry(cases[*at].answer).or_default().push(*at);
    }
    by_answer.into_values().collect()
}

/// One item from each of `count` equal stretches, the last stretch first. A fixed stride could keep meeting the same
/// row of a table that repeats itself, so the place within each stretch varies.
pub(crate) fn spread(items: &[usize], count: usize) -> impl Iterator<Item = usize> {
    let count = count.min(items.len());
    let start = move |stretch: usize| (stretch as u64 * items.len() as u64 / count as u64) as usize;
    (0..count).rev().map(move |stretch| {
        let [a, b, c, d, ..] = *blake3::hash(&(stretch as u64).to_le_bytes()).as_bytes();
        let offset = u32::from_le_bytes([a, b, c, d]) as usize % (start(stretch + 1) - start(stretch));
        items[start(stretch) + offset]
    })
}

/// Every `hands`-th item from the first, then from the second, and so on.
fn dealt(items: &[usize], hands: usize) -> Vec<usize> {
    (0..hands).flat_map(|hand| items.iter().skip(hand).step_by(hands)).copied().collect()
}

/// Splits items into as few calls as `room` allows. Their sizes are alike, so that no few cases have the last word.
fn split_evenly(items: &[usize], room: usize, size: &impl Fn(usize) -> usize) -> Vec<Vec<usize>> {
    let fewest = split(items, room, size);
    let total: usize = items.iter().map(|at| size(*at)).sum();
    let largest = items.iter().map(|at| size(*at)).max().unwrap_or(0);
    let even = split(items, room.min(total.div_ceil(fewest.len().max(1)) + largest), size);
    if even.len() == fewest.len() { even } else { fewest }
}

fn split(items: &[usize], room: usize, size: &impl Fn(usize) -> usize) -> Vec<Vec<usize>> {
    let mut calls: Vec<Vec<usize>> = Vec::new();
    let mut used = 0;
    for at in items {
        match calls.last_mut() {
            Some(call) if used + size(*at) <= room => call.push(*at),
            _ => {
                calls.push(vec![*at]);
                used = 0;
            }
        }
        used += size(*at);
    }
    calls
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const ROOM: usize = 48_000;

    fn cases(count: usize, bytes: usize, answer: impl Fn(usize) -> u64) -> Vec<Candidate> {
        (0..count).map(|at| Candidate { answer: answer(at), bytes, is_required: false, is_dated: true }).collect()
    }

    fn answers(cases: &[Candidate], read: &[usize]) -> BTreeSet<u64> {
        read.iter().map(|at| cases[*at].answer).collect()
    }

    #[test]
    fn a_small_history_is_read_whole_in_its_order_and_in_equal_calls() {
        let calls = plan(&cases(250, 200, |_| 0), ROOM);
        assert_eq!(calls.concat(), Vec::from_iter(0..250));
        assert_eq!(Vec::from_iter(calls.iter().map(Vec::len)), [126, 124]);
        assert!(plan(&[], ROOM).is_empty());
    }

    #[test]
    fn a_sample_has_every_rare_answer_and_keeps_the_shares_of_the_others() {
        let all = cases(100_000, 200, |at| if at % 1_000 == 7 { at as u64 } else { (at % 4 == 0).into() });
        let calls = plan(&all, ROOM);
        let read = calls.concat();
        assert_eq!(calls.len(), MAX_SAMPLE_CALLS);
        assert!(read.is_sorted() && calls.iter().all(|call| call.len() * 200 <= ROOM));
        assert_eq!(answers(&all, &read).len(), 102);
        let share = 100 * read.iter().filter(|at| all[**at].answer == 1).count() / (read.len() - 100);
        assert!((21..=29).contains(&share), "{share}");
    }

    #[test]
    fn each_call_about_an_undated_sorted_file_sees_all_answers() {
        let mut all = cases(144, 1_500, |at| at as u64 / 12);
        all.iter_mut().for_each(|case| case.is_dated = false);
        let calls = plan(&all, ROOM);
        assert_eq!(calls.concat().len(), 144);
        assert!(calls.iter().all(|call| answers(&all, call).len() == 12), "{calls:?}");
    }

    #[test]
    fn required_cases_are_all_read_beside_some_others() {
        let mut all = cases(6_000, 400, |_| 0);
        all.iter_mut().step_by(3).for_each(|case| case.is_required = true);
        let read = plan(&all, ROOM).concat();
        assert_eq!(read.iter().filter(|at| all[**at].is_required).count(), 2_000);
        assert!((2_800..3_100).contains(&read.len()), "{}", read.len());
    }

    #[test]
    fn a_case_that_is_larger_than_a_call_gets_its_own() {
        let calls = plan(&cases(20, 10 * ROOM, |at| at as u64), ROOM);
        assert_eq!(Vec::from_iter(calls.iter().map(Vec::len)), [1; MAX_SAMPLE_CALLS]);
    }
}
