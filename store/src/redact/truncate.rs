//! Finds safe points for truncating unredacted text. Separating a secret from its name or prefix would hide it from the
//! rules.

use super::haystack::{ceil, floor};
use super::scanner::Scanner;
use super::{Allow, Classes};
use std::ops::Range;

/// What is looked at on either side of a cut, bytes. The longest secrets are private keys; one of 4,096 bits has 3,300.
const NEAR_BYTES: usize = 4096;

/// The last place up to `at` where `text` can end and have no part of a secret that it would not have whole.
pub(crate) fn end_before(text: &str, at: usize) -> usize {
    let from = floor(text, at.saturating_sub(NEAR_BYTES));
    let whole = found(text, from..floor(text, at.saturating_add(NEAR_BYTES)));
    let mut end = floor(text, at);
    while !whole.is_empty() {
        let alone = found(text, from..end);
        let is_whole = |secret: &&Range<usize>| secret.end <= end && is_within(secret, &alone);
        match whole.iter().filter(|secret| secret.start < end).find(|secret| !is_whole(secret)) {
            Some(secret) => end = secret.start,
            None => break,
        }
    }
    end
}

/// The first place from `at` on where `text` can begin, likewise.
pub(crate) fn begin_after(text: &str, at: usize) -> usize {
    let to = floor(text, at.saturating_add(NEAR_BYTES));
    let whole = found(text, floor(text, at.saturating_sub(NEAR_BYTES))..to);
    let mut begin = ceil(text, at);
    while !whole.is_empty() {
        let alone = found(text, begin..to.max(begin));
        let is_whole = |secret: &&Range<usize>| secret.start >= begin && is_within(secret, &alone);
        match whole.iter().rev().filter(|secret| secret.end > begin).find(|secret| !is_whole(secret)) {
            Some(secret) => begin = secret.end,
            None => break,
        }
    }
    begin
}

fn is_within(secret: &Range<usize>, others: &[Range<usize>]) -> bool {
    others.iter().any(|other| other.start <= secret.start && secret.end <= other.end)
}

/// The secrets in a part of a text, in order.
fn found(text: &str, part: Range<usize>) -> Vec<Range<usize>> {
    let from = part.start;
    let text = text.get(part).unwrap_or_default();
    let matches = Scanner::get().matches(text, Classes::ALL, Allow::in_force());
    matches.into_iter().map(|found| found.range.start + from..found.range.end + from).collect()
}

#[cfg(test)]
mod tests {
    use super::super::{
        placeholder::gaps,
        redact,
        samples::{SAMPLES, secret},
    };
    use super::*;

    #[test]
    fn no_cut_leaves_a_part_of_a_secret_that_no_rule_finds() {
        let (before, after) =
            ("He looked at the log and read it. ".repeat(4), " Then he went on with the work.".repeat(4));
        for sample in SAMPLES {
            let text = format!("{before}\n{}{}{}\n{after}", sample.before, secret(sample, 7), sample.after);
            let whole = redact(&text, Classes::ALL).text.into_owned();
            for at in before.len()..text.len() - after.len() {
                let (end, begin) = (end_before(&text, at), begin_after(&text, at));
                assert!(end <= at && at <= begin, "{at}: {end}, {begin}");
                // What is left shows nothing that the whole does not show.
                for part in [&text[..end], &text[begin..]] {
                    let part = redact(part, Classes::ALL).text;
                    let shown = gaps(&part).all(|gap| whole.contains(&part[gap]));
                    assert!(shown, "{}, cut at {at}:\n{part}", sample.rule);
                }
            }
        }
    }
}
