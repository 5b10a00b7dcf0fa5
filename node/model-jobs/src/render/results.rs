//! Shortens the results of many runs together. A result loses the parts that the prompt has shown already.
//!
//! A part is a line, or an object within a long line. Parts that differ only in their digits count as equal,
//! except in a [close reading](Reading::Close).

use std::collections::HashSet;

use super::quote::shortened;

/// A result of this size says how its call went, so it is shown even if it is known.
const SHORT_RESULT_BYTES: usize = 120;
/// A longer line is split after an object, a sentence or a list item.
const MAX_PART_BYTES: usize = 240;
const MIN_VALUE_BYTES: usize = 5;
/// Marking a shorter gap would save next to nothing.
const SHORT_GAP_BYTES: usize = 16;
/// A close reading repeats a shorter known passage. It may be a field that two records share.
const MIN_KNOWN_PASSAGE_BYTES: usize = 240;
/// The parts that a close reading shows on each side of a used one, because a rule is seldom a single line.
const CONTEXT_PARTS: usize = 4;
const GAP: &str = "[…]";
const SHOWN_BEFORE: &str = "[as shown before]";

/// What a result is read for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reading {
    /// To learn its format, and where things are.
    Survey,
    /// To find the cause of a mistake, which may be one amount or one date.
    Close,
}

struct Part<'t> {
    text: &'t str,
    /// The hash of its letters.
    key: blake3::Hash,
    exact_key: blake3::Hash,
    /// A later call has taken a value from it, so it explains that call.
    is_used: bool,
}

/// A tool's result, split into parts.
pub(super) struct Parts<'t> {
    whole: &'t str,
    parts: Vec<Part<'t>>,
    reading: Reading,
}

/// The parts that a prompt has shown so far.
#[derive(Clone, Default)]
pub(super) struct Shown(HashSet<blake3::Hash>);

impl<'t> Parts<'t> {
    /// Takes those of the `unexplained` values that the result has out of that set.
    pub fn new(result: &'t str, unexplained: &mut HashSet<&'t str>, reading: Reading) -> Self {
        let mut parts = Vec::new();
        for text in result.split_inclusive('\n').flat_map(split_line) {
            let letters: String = text.chars().filter(|c| !c.is_numeric() && !c.is_whitespace()).collect();
            let used = values(text).filter(|value| unexplained.remove(value)).count();
            let exact_key = blake3::hash(text.trim().as_bytes());
            parts.push(Part { text, key: blake3::hash(letters.as_bytes()), exact_key, is_used: used > 0 });
        }
        Self { whole: result, parts, reading }
    }

    /// The new parts, in about `limit` bytes: those that later calls have used, and then some from both ends.
    pub fn render(&self, limit: usize, shown: &mut Shown) -> String {
        if self.whole.len() <= SHORT_RESULT_BYTES {
            return self.whole.to_owned();
        }
        let new = match self.reading {
            Reading::Survey => self.unlike_shown(shown),
            Reading::Close => self.outside_known_passages(shown),
        };
        if new.is_empty() {
            return SHOWN_BEFORE.into();
        }
        let chosen = self.choose(&new, limit);
        if !chosen.contains(&true) {
            return if limit == 0 { GAP.into() } else { shortened(self.parts[new[0]].text, limit) };
        }
        let mut text = String::new();
        let parts = Vec::from_iter(self.parts.iter().zip(chosen));
        for stretch in parts.chunk_by(|(_, one), (_, next)| one == next) {
            let (_, is_chosen) = stretch[0];
            if is_chosen || stretch.iter().map(|(part, _)| part.text.len()).sum::<usize>() <= SHORT_GAP_BYTES {
                text.extend(stretch.iter().map(|(part, _)| part.text));
                shown.0.extend(stretch.iter().flat_map(|(part, _)| [part.key, part.exact_key]));
            } else {
                text += GAP;
                text.push(' ');
            }
        }
        text.trim_end().to_owned()
    }

    /// The positions of the parts that differ in their letters from the shown ones, and from each other.
    fn unlike_shown(&self, shown: &Shown) -> Vec<usize> {
        let mut own = HashSet::new();
        let mut new = Vec::from_iter(0..self.parts.len());
        new.retain(|at| !shown.0.contains(&self.parts[*at].key) && own.insert(self.parts[*at].key));
        new
    }

    /// The positions of all parts, apart from long passages that were shown word for word.
    fn outside_known_passages(&self, shown: &Shown) -> Vec<usize> {
        let is_known = |at: &usize| shown.0.contains(&self.parts[*at].exact_key);
        let positions = Vec::from_iter(0..self.parts.len());
        let mut new = Vec::new();
        for passage in positions.chunk_by(|one, next| is_known(one) == is_known(next)) {
            let bytes: usize = passage.iter().map(|at| self.parts[*at].text.len()).sum();
            if !is_known(&passage[0]) || bytes < MIN_KNOWN_PASSAGE_BYTES {
                new.extend_from_slice(passage);
            }
        }
        new
    }

    /// Whether each part is shown. Only those at the positions `new` may be.
    fn choose(&self, new: &[usize], limit: usize) -> Vec<bool> {
        let mut chosen = vec![false; self.parts.len()];
        let mut size = 0;
        let mut take = |at: usize, limit: usize| {
            let needed = if chosen[at] { 0 } else { self.parts[at].text.len() };
            let fits = size + needed <= limit;
            if fits {
                size += needed;
                chosen[at] = true;
            }
            fits
        };
        let used = Vec::from_iter((0..new.len()).filter(|index| self.parts[new[*index]].is_used));
        let context = if self.reading == Reading::Close { CONTEXT_PARTS } else { 0 };
        for distance in 0..=context {
            for index in used.iter().flat_map(|index| [index.saturating_sub(distance), index + distance]) {
                if let Some(at) = new.get(index) {
                    take(*at, limit / 2);
                }
            }
        }
        let from_end = Vec::from_iter(new.iter().rev().copied());
        for (order, limit) in [(new, limit - limit / 4), (&from_end, limit), (new, limit)] {
            for at in order {
                // An end has no holes.
                if !take(*at, limit) {
                    break;
                }
            }
        }
        chosen
    }
}

/// The words and addresses of a text that are long enough to be traced from a call back to a result.
pub(super) fn values(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !"_-@.:".contains(c));
    words.map(|word| word.trim_matches(['.', ':'])).filter(|word| word.len() >= MIN_VALUE_BYTES)
}

/// No word is split, because half a secret is not recognised as one.
fn split_line(line: &str) -> Vec<&str> {
    let mut parts = vec![line];
    for separator in ["},", "\\n", ". ", "。", ",", " "] {
        let split = |part| if str::len(part) > MAX_PART_BYTES { joined(part, separator) } else { vec![part] };
        parts = parts.into_iter().flat_map(split).collect();
    }
    parts
}

/// Splits a text after each `separator`. The short pieces between commas and spaces are joined again.
fn joined<'t>(text: &'t str, separator: &str) -> Vec<&'t str> {
    let min_bytes = if separator.len() == 1 { MAX_PART_BYTES / 2 } else { 0 };
    let mut parts = Vec::new();
    let mut start = 0;
    for (at, _) in text.match_indices(separator) {
        let end = at + separator.len();
        if end - start >= min_bytes {
            parts.push(&text[start..end]);
            start = end;
        }
    }
    if start < text.len() {
        parts.push(&text[start..]);
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(names: &[&str]) -> String {
        let entries =
            names.iter().map(|name| format!(r#"{{"name": "{name}", "about": "Returns {name}, as a table."}}"#));
        format!("[{}]", entries.collect::<Vec<_>>().join(", "))
    }

    fn render<'t>(result: &'t str, used: &[&'t str], limit: usize, shown: &mut Shown) -> String {
        Parts::new(result, &mut used.iter().copied().collect(), Reading::Survey).render(limit, shown)
    }

    const NAMES: [&str; 9] = ["anchor", "bilge", "cleat", "davit", "engine", "fender", "galley", "hatch", "keel"];

    #[test]
    fn a_result_that_fits_is_whole_once_and_then_loses_what_was_shown() {
        let mut shown = Shown::default();
        let first = list(&NAMES);
        assert_eq!(render(&first, &[], 10_000, &mut shown), first);
        assert_eq!(render(&first, &[], 10_000, &mut shown), SHOWN_BEFORE);
        let changed = render(&first.replace("engine", "rudder"), &[], 10_000, &mut shown);
        assert!(changed.contains("rudder") && !changed.contains("fender"), "{changed}");
        assert_eq!(render("Done.", &[], 0, &mut shown), "Done.");
    }

    #[test]
    fn a_part_that_was_cut_is_shown_the_next_time() {
        let mut shown = Shown::default();
        let first = render(&list(&NAMES), &[], 300, &mut shown);
        assert!(first.contains("anchor") && first.contains("keel") && !first.contains("fender"), "{first}");
        assert!(render(&list(&NAMES), &[], 300, &mut shown).contains("fender"));
    }

    #[test]
    fn the_part_that_explains_a_later_call_survives_the_cut() {
        assert!(render(&list(&NAMES), &["fender"], 200, &mut Shown::default()).contains("Returns fender"));
    }

    #[test]
    fn a_close_reading_keeps_digits_and_shared_fields_and_leaves_out_only_known_passages() {
        let mut shown = Shown::default();
        let mut read = |text: &str| Parts::new(text, &mut HashSet::new(), Reading::Close).render(10_000, &mut shown);
        let fees: String = (0..12).map(|row| format!("The fee is {row} EUR.\nIt is due at once.\n")).collect();
        assert_eq!(read(&fees), fees.trim_end());
        assert_eq!(read(&format!("2. Fees\n{fees}")), "2. Fees\n[…]");
        let raised = fees.replace(" EUR", "5 EUR");
        assert_eq!(read(&raised), raised.trim_end());
    }

    #[test]
    fn lines_that_differ_only_in_digits_are_shown_once() {
        let rows: String = (0..50).map(|row| format!("[{row}] button Edit\n")).collect();
        assert_eq!(render(&rows, &[], 10_000, &mut Shown::default()), "[0] button Edit\n[…]");
    }
}
