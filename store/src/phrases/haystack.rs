//! A prompt, a command or an output, prepared for finding phrases in it.

use folklore_protocol::LessonDraft;

use super::{
    hashes::{Letters, PhraseHash},
    is_too_general, is_whole_words, literal_part, literal_parts, normal_form, phrases,
    terminal::{without_escapes, without_margins},
};
use crate::run::clean;

/// A text in which phrases are looked for, however a terminal has coloured, wrapped or framed them.
#[derive(Debug)]
pub struct Haystack {
    /// The lines in [`normal_form`], and the same without margins if they have any. A phrase may quote a margin.
    views: Vec<String>,
}

impl Haystack {
    /// Takes time in proportion to the length of `text`.
    pub fn new(text: &str) -> Self {
        let shown = clean(&without_escapes(text));
        let lines: Vec<String> = shown.lines().map(normal_form).filter(|line| !line.is_empty()).collect();
        let mut views = vec![lines.join("\n"), without_margins(&lines)];
        views.dedup();
        Self { views }
    }

    /// Whether the text has the phrase in whole words. A placeholder in the phrase stands for any text.
    pub fn contains(&self, phrase: &str) -> bool {
        let longest = normal_form(literal_part(phrase));
        self.views.iter().any(|view| {
            occurrences(view, &longest).any(|(start, end)| is_whole_words(view, start, end))
                && literal_parts(phrase).all(|part| occurrences(view, &normal_form(part)).next().is_some())
        })
    }

    /// The lesson's phrases that occur here. A peer may have stored one that is too general, which does not count.
    /// Neither does one that redaction has cut to a word, unless the lesson has no better phrase.
    pub fn phrases_of<'a>(&self, lesson: &'a LessonDraft) -> Vec<&'a str> {
        let has_better = || phrases(lesson).any(|phrase| !is_cut_to_a_word(phrase) && !is_too_general(phrase));
        phrases(lesson)
            .filter(|phrase| self.contains(phrase) && !is_too_general(phrase))
            .filter(|phrase| !(is_cut_to_a_word(phrase) && has_better()))
            .collect()
    }

    /// The indexed phrases whose letters occur here, each with its number of letters, longest first.
    pub(crate) fn probe(&self, is_indexed: impl Fn(PhraseHash) -> bool) -> Vec<(usize, PhraseHash)> {
        let mut found: Vec<_> = self.views.iter().flat_map(|view| Letters::of(view).probe(&is_indexed)).collect();
        found.sort_unstable_by(|a, b| b.cmp(a));
        found.dedup();
        found
    }
}

/// Whether only one plain word is left beside a placeholder: `[REDACTED:value] ticket` would match every ticket.
fn is_cut_to_a_word(phrase: &str) -> bool {
    let rest = literal_part(phrase);
    rest != phrase.trim() && literal_parts(phrase).count() == 1 && rest.chars().all(char::is_lowercase)
}

/// The start and end of each occurrence of `phrase`.
fn occurrences(text: &str, phrase: &str) -> impl Iterator<Item = (usize, usize)> {
    let starts = phrase.chars().take(1).flat_map(move |first| text.match_indices(first));
    starts.filter_map(move |(start, _)| Some((start, match_end(text.as_bytes(), start, phrase)?)))
}

/// A line break stands for a space or for nothing, because a terminal also wraps inside a word.
fn match_end(text: &[u8], start: usize, phrase: &str) -> Option<usize> {
    let mut at = start;
    for wanted in phrase.bytes() {
        if text.get(at) == Some(&b'\n') {
            at += 1;
            if wanted == b' ' {
                continue;
            }
        }
        if text.get(at) != Some(&wanted) {
            return None;
        }
        at += 1;
    }
    Some(at)
}
