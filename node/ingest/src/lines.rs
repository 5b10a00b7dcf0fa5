//! Follows the lines of a list from one version to the next, so that a line that waits for a person keeps its place.
//!
//! The writer changes "Check the depot" to "Check the depot Vrantik". [`Rewrite::without`] gives the text that is
//! stored meanwhile, which still has the old line. Once a person approves, [`LinePosition::insert`] puts the new line
//! into the version that is current by then.

#[cfg(test)]
mod tests;

use std::ops::Range;

use folklore_recall::line_body;
use serde::{Deserialize, Serialize};
use similar::{Algorithm, DiffOp, DiffTag, capture_diff_slices};

/// A line that keeps this share of another's words, in their order, may be its next version.
const MIN_KEPT: f32 = 0.5;
/// Two lines that each have this share of the other's words are taken for wordings of one line.
const MIN_SHARED: f32 = 0.6;
/// A line of another lesson needs more, because its position is no evidence.
const MIN_KEPT_IF_MOVED: f32 = 0.8;

/// A list's new text, with the lines that it may have been made from.
pub struct Rewrite<'a> {
    pub new: Vec<&'a str>,
    /// The lines of the lessons that it replaces.
    pub old: Vec<&'a str>,
    /// The lines that other lessons lose at the same time.
    pub moved: Vec<&'a str>,
}

/// Where a line belongs in the version that was stored without it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct LinePosition {
    /// The stored lines that it will replace. An empty range is the position of a new line.
    stand_ins: Range<usize>,
    indent: usize,
    /// The digests of the other withheld lines of its text, which may be approved first.
    earlier: Vec<String>,
    later: Vec<String>,
}

/// A text with an approved line in it.
pub struct Inserted {
    pub(crate) text: String,
    pub replaced: Vec<String>,
}

impl Rewrite<'_> {
    /// The text in which each of the `withheld` lines has given way to the lines that it replaces, and their places.
    /// `withheld` has ascending positions.
    pub fn without(&self, withheld: &[usize]) -> (String, Vec<LinePosition>) {
        let successors = successors(&self.old, &self.new, withheld);
        let digests = Vec::from_iter(withheld.iter().map(|at| digest(self.new[*at])));
        let mut kept: Vec<String> = Vec::new();
        let mut places = Vec::new();
        for (at, line) in self.new.iter().enumerate() {
            if !withheld.contains(&at) {
                kept.push((*line).to_owned());
                continue;
            }
            let start = kept.len();
            let replaced = self.old.iter().zip(&successors).filter(|(_, to)| **to == Some(at)).map(|(old, _)| old);
            let moved = self.moved.iter().filter(|old| kept_share(old, line) >= MIN_KEPT_IF_MOVED);
            for old in replaced.chain(moved) {
                if !kept.iter().any(|other| is_same(other, old)) {
                    kept.push(numbered_like(old, line));
                }
            }
            places.push(LinePosition {
                stand_ins: start..kept.len(),
                indent: line.len() - line.trim_start().len(),
                earlier: digests[..places.len()].to_vec(),
                later: digests[places.len() + 1..].to_vec(),
            });
        }
        (kept.join("\n"), places)
    }
}

impl LinePosition {
    /// For a line whose place was never noted: before the next step if it has a number, and otherwise last.
    pub(crate) fn guess(line: &str, text: &str) -> Self {
        let is_later_step = |other: &str| number(line).zip(number(other)).is_some_and(|(own, other)| other > own);
        let at = text.lines().position(is_later_step).unwrap_or(text.lines().count());
        Self { stand_ins: at..at, ..Self::default() }
    }

    /// Puts `line` into `current`, a later version of `base`, which is the text that this place refers to.
    pub(crate) fn insert(&self, line: &str, base: &str, current: &str) -> Inserted {
        let base = Vec::from_iter(base.lines());
        let lines = Vec::from_iter(current.lines());
        if lines.iter().any(|other| line_body(other) == line_body(line)) {
            return Inserted { text: current.to_owned(), replaced: Vec::new() };
        }
        let successors = successors(&base, &lines, &[]);
        // A stand-in that has become another point, or a part of a longer one, must stay.
        let still_stands_in = |at: usize| successors.get(at).copied()?.filter(|to| are_wordings(base[at], lines[*to]));
        let replaced = Vec::from_iter(self.stand_ins.clone().filter_map(still_stands_in));
        let line = " ".repeat(self.indent) + line;
        let (position, line) = match replaced.iter().min() {
            Some(first) => (*first, numbered_like(&line, lines[*first])),
            None => (self.position_among(&lines, &successors), line),
        };
        let mut text = Vec::from_iter(lines[..position].iter().copied());
        text.push(&line);
        text.extend((position..lines.len()).filter(|at| !replaced.contains(at)).map(|at| lines[at]));
        Inserted { text: text.join("\n"), replaced: replaced.iter().map(|at| lines[*at].to_owned()).collect() }
    }

    /// Next to the nearest neighbour that is left, and in order with the lines that have waited beside it.
    fn position_among(&self, lines: &[&str], successors: &[Option<usize>]) -> usize {
        let successor = |at: usize| successors.get(at).copied().flatten();
        let next_to_neighbour = |distance: usize| {
            let above = self.stand_ins.end.checked_sub(distance + 1).and_then(successor);
            above.map(|at| at + 1).or_else(|| successor(self.stand_ins.end + distance))
        };
        let mut position = (0..successors.len()).find_map(next_to_neighbour).unwrap_or(lines.len());
        while lines.get(position).is_some_and(|line| self.earlier.contains(&digest(line))) {
            position += 1;
        }
        while lines[..position].last().is_some_and(|line| self.later.contains(&digest(line))) {
            position -= 1;
        }
        position
    }
}

/// For each old line, the position of the new one that it has become. One that has no clear successor goes to one of
/// the `preferred` lines, if that stands where it stood.
fn successors(old: &[&str], new: &[&str], preferred: &[usize]) -> Vec<Option<usize>> {
    let old_keys = Vec::from_iter(old.iter().map(|line| key(line)));
    let new_keys = Vec::from_iter(new.iter().map(|line| key(line)));
    let ops = capture_diff_slices(Algorithm::Myers, &old_keys, &new_keys);
    let mut found = Vec::from_iter(old_keys.iter().map(|key| new_keys.iter().position(|other| other == key)));
    for op in ops.iter().filter(|op| op.tag() == DiffTag::Equal) {
        op.old_range().zip(op.new_range()).for_each(|(from, to)| found[from] = Some(to));
    }
    let changed = Vec::from_iter((0..new.len()).filter(|at| !found.contains(&Some(*at))));
    for (line, successor) in old.iter().zip(&mut found).filter(|(_, successor)| successor.is_none()) {
        let likeness = |at: usize| kept_share(line, new[at]) + kept_share(new[at], line);
        let candidates = changed.iter().copied().filter(|at| kept_share(line, new[*at]) >= MIN_KEPT);
        *successor = candidates.max_by(|one, other| likeness(*one).total_cmp(&likeness(*other)));
    }
    for op in ops.iter().filter(|op| op.tag() == DiffTag::Replace) {
        let lost = Vec::from_iter(op.old_range().filter(|at| found[*at].is_none()));
        let added = Vec::from_iter(op.new_range().filter(|at| !found.contains(&Some(*at))));
        let fallback = added.iter().copied().find(|at| preferred.contains(at));
        for (nth, from) in lost.iter().enumerate() {
            found[*from] = if lost.len() == added.len() { Some(added[nth]) } else { fallback };
        }
    }
    found
}

fn marker(line: &str) -> &str {
    &line[..line.trim_end().len().saturating_sub(line_body(line).len())]
}

fn number(line: &str) -> Option<u32> {
    marker(line).trim_matches(|c: char| !c.is_ascii_digit()).parse().ok()
}

/// `line` with the number of `other`, if both have one.
fn numbered_like(line: &str, other: &str) -> String {
    if number(line).is_some() && number(other).is_some() {
        format!("{}{}", marker(other), line_body(line))
    } else {
        line.to_owned()
    }
}

/// Keeps the signs, because `>` and `<` make different rules.
fn key(line: &str) -> String {
    let parts = line_body(line).split_whitespace().map(|part| part.trim_end_matches(['.', ',', ';', ':']));
    Vec::from_iter(parts).join(" ").to_lowercase()
}

fn digest(line: &str) -> String {
    blake3::hash(key(line).as_bytes()).to_hex()[..8].to_owned()
}

/// Whether two lines differ at most in their numbers in the list, their case and their punctuation.
pub fn is_same(one: &str, other: &str) -> bool {
    key(one) == key(other)
}

pub fn words(text: &str) -> Vec<String> {
    let word = regex::regex!(r"[\w--\p{Han}--\p{Hiragana}--\p{Katakana}]+|\w");
    word.find_iter(text).map(|found| found.as_str().to_lowercase()).collect()
}

/// Whether a text has the words of `phrase` in a row, in any case.
pub fn has_phrase(text: &str, phrase: &str) -> bool {
    let phrase = words(phrase);
    !phrase.is_empty() && words(text).windows(phrase.len()).any(|window| window == phrase)
}

/// The share of `old`'s words that `new` has in the same order.
fn kept_share(old: &str, new: &str) -> f32 {
    let old = words(line_body(old));
    let ops = capture_diff_slices(Algorithm::Myers, &old, &words(line_body(new)));
    let is_kept = |op: &&DiffOp| op.tag() == DiffTag::Equal;
    let kept: usize = ops.iter().filter(is_kept).map(|op| op.old_range().len()).sum();
    kept as f32 / old.len().max(1) as f32
}

/// Whether `new` has most of the words of `old`.
pub fn echoes(new: &str, old: &str) -> bool {
    kept_share(old, new) >= MIN_SHARED
}

pub fn are_wordings(one: &str, other: &str) -> bool {
    is_same(one, other) || (echoes(one, other) && echoes(other, one))
}
