//! The words in which two texts differ. The daemon finds them, so that the dashboard and the terminal agree.

use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use similar::{Algorithm, DiffOp, DiffTag, capture_diff_slices_deadline};

/// After this time, the rest of a comparison is correct but coarse.
const TIME_LIMIT: Duration = Duration::from_millis(500);
/// A rewritten passage shares this many words in a row with the old one by chance.
const CHANCE_WORDS: usize = 2;

/// A piece of two compared texts. Without the `added` pieces they are the old text, without the `removed` ones the new.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Span {
    /// Which texts have it.
    pub op: SpanOp,
    /// The words, with their spaces and line breaks. Untrusted.
    pub text: String,
}

/// Whether both texts have a piece, only the old one, or only the new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SpanOp {
    Same,
    Removed,
    Added,
}

impl Span {
    /// Compares the lines, and then the words of those that differ.
    pub fn between(old: &str, new: &str) -> Vec<Self> {
        let deadline = Instant::now() + TIME_LIMIT;
        let old = Vec::from_iter(old.split_inclusive('\n'));
        let new = Vec::from_iter(new.split_inclusive('\n'));
        let mut spans = Spans::default();
        for op in capture_diff_slices_deadline(Algorithm::Myers, &old, &new, Some(deadline)) {
            let before = old[op.old_range()].concat();
            let after = new[op.new_range()].concat();
            if op.tag() == DiffTag::Replace {
                spans.compare_words(&words(&before), &words(&after), deadline);
            } else {
                spans.push(&before, &after);
            }
        }
        spans.end_change();
        spans.done
    }

    /// Both texts in one, as in `up to [-30-]{+45+} days`.
    pub fn marked(spans: &[Self]) -> String {
        let mut marked = String::new();
        for Self { op, text } in spans {
            for line in text.split_inclusive('\n') {
                let words = line.trim_end_matches('\n');
                let (open, close) = match op {
                    SpanOp::Removed if !words.is_empty() => ("[-", "-]"),
                    SpanOp::Added if !words.is_empty() => ("{+", "+}"),
                    _ => ("", ""),
                };
                marked.extend([open, words, close, &line[words.len()..]]);
            }
        }
        marked
    }
}

/// Joins adjacent changes into one removal and one addition.
#[derive(Default)]
struct Spans {
    done: Vec<Span>,
    removed: String,
    added: String,
}

impl Spans {
    fn compare_words(&mut self, old: &[&str], new: &[&str], deadline: Instant) {
        let bare_old = Vec::from_iter(old.iter().map(|word| word.trim_end()));
        let bare_new = Vec::from_iter(new.iter().map(|word| word.trim_end()));
        let ops = capture_diff_slices_deadline(Algorithm::Myers, &bare_old, &bare_new, Some(deadline));
        let is_long = |op: &DiffOp| op.old_range().len().max(op.new_range().len()) > CHANCE_WORDS;
        for (at, op) in ops.iter().enumerate() {
            let is_chance =
                !is_long(op) && ops[..at].last().is_some_and(is_long) && ops.get(at + 1).is_some_and(is_long);
            if op.tag() != DiffTag::Equal || is_chance {
                self.removed += &old[op.old_range()].concat();
                self.added += &new[op.new_range()].concat();
                continue;
            }
            for (before, after) in old[op.old_range()].iter().zip(&new[op.new_range()]) {
                let word = before.trim_end();
                self.push(word, word);
                self.push(&before[word.len()..], &after[word.len()..]);
            }
        }
    }

    fn push(&mut self, old: &str, new: &str) {
        if old == new {
            self.end_change();
            self.append(SpanOp::Same, old);
        } else {
            self.removed += old;
            self.added += new;
        }
    }

    fn end_change(&mut self) {
        let removed = std::mem::take(&mut self.removed);
        let added = std::mem::take(&mut self.added);
        let ends = removed.bytes().rev().zip(added.bytes().rev());
        let shared_space = ends.take_while(|(old, new)| old == new && old.is_ascii_whitespace()).count();
        let (added, space) = added.split_at(added.len() - shared_space);
        self.append(SpanOp::Removed, &removed[..removed.len() - shared_space]);
        self.append(SpanOp::Added, added);
        self.append(SpanOp::Same, space);
    }

    fn append(&mut self, op: SpanOp, text: &str) {
        match self.done.last_mut() {
            _ if text.is_empty() => {}
            Some(last) if last.op == op => last.text += text,
            _ => self.done.push(Span { op, text: text.to_owned() }),
        }
    }
}

/// Words, numbers and punctuation marks, each with the space after it. Chinese and Japanese are split into characters.
fn words(text: &str) -> Vec<&str> {
    let word = regex::regex!(r"(?:\d+(?:[.,]\d+)+|[\w--\p{Han}--\p{Hiragana}--\p{Katakana}]+|\S)\s*|\s+");
    word.find_iter(text).map(|found| found.as_str()).collect()
}
