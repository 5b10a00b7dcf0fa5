//! Learns which sentences accompany many different tasks, such as "Run the tests when you are done."
//!
//! Search scores each sentence of a prompt on its own. A sentence that comes with every task would therefore fetch the
//! same lesson for all of them.

use std::{collections::BTreeMap, path::PathBuf};

use serde::{Deserialize, Serialize};

use crate::{
    config::private_files::FileError,
    stats::counts_file::{CountsFile, short_hash},
};

/// A sentence is boilerplate once this many other prompts have had it.
const OTHER_PROMPTS: usize = 2;
const MAX_SENTENCES: usize = 8_192;
/// The sentences that are remembered from each end of a prompt, where templates put their fixed text.
const SENTENCES_PER_END: usize = 32;

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct Sentence {
    /// The hashes of the first different prompts that had it.
    prompts: Vec<String>,
    last_ms: u64,
}

/// The recent sentences of prompts, by their hash.
pub(crate) struct Boilerplate(CountsFile<BTreeMap<String, Sentence>>);

impl Boilerplate {
    pub fn open(path: PathBuf) -> Self {
        Self(CountsFile::open(path))
    }

    /// Counts the sentences of a prompt. A prompt that is sent again counts once, so a repeated task stays a task.
    pub fn note(&self, prompt: &str, now_ms: u64) {
        let all = sentences(prompt);
        if all.len() < 2 {
            return;
        }
        let prompt = fingerprint(prompt);
        let ends = all.iter().take(SENTENCES_PER_END).chain(all.iter().rev().take(SENTENCES_PER_END));
        let keys: Vec<String> = ends.map(|sentence| fingerprint(sentence)).collect();
        self.0.update(|known| {
            if known.len() >= MAX_SENTENCES {
                evict(known);
            }
            for key in keys {
                let sentence = known.entry(key).or_default();
                sentence.last_ms = now_ms;
                if sentence.prompts.len() <= OTHER_PROMPTS && !sentence.prompts.contains(&prompt) {
                    sentence.prompts.push(prompt.clone());
                }
            }
        });
    }

    /// The prompt without its boilerplate.
    pub fn strip(&self, prompt: &str) -> String {
        let own = fingerprint(prompt);
        let is_boilerplate = |sentence: &str| {
            let key = fingerprint(sentence);
            let others = |seen: &Sentence| seen.prompts.iter().filter(|other| **other != own).count();
            self.0.read(|known| known.get(&key).map_or(0, others)) >= OTHER_PROMPTS
        };
        sentences(prompt).into_iter().filter(|sentence| !is_boilerplate(sentence)).collect()
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.0.save()
    }
}

/// Splits after each line and each sentence. Joined again, the parts are the text.
fn sentences(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut start = 0;
    let mut end = 0;
    let mut has_word = false;
    for piece in text.split_inclusive([' ', '\n', '。', '！', '？']) {
        end += piece.len();
        has_word |= piece.contains(char::is_alphabetic);
        let is_end = piece.ends_with('\n') || piece.trim_end().ends_with(['.', '!', '?', '。', '！', '？']);
        if is_end && has_word {
            parts.push(&text[start..end]);
            start = end;
            has_word = false;
        }
    }
    if start < text.len() {
        parts.push(&text[start..]);
    }
    parts
}

/// Ignores case, spacing, punctuation and numbers, which differ between attempts at one task.
fn fingerprint(text: &str) -> String {
    short_hash(&text.chars().filter(|c| c.is_alphabetic()).flat_map(char::to_lowercase).collect::<String>())
}

/// Drops a quarter of the sentences: those that never recurred first, and the oldest first.
fn evict(known: &mut BTreeMap<String, Sentence>) {
    let worth = |sentence: &Sentence| (sentence.prompts.len() > 1, sentence.last_ms);
    let mut all: Vec<_> = known.values().map(worth).collect();
    let (_, limit, _) = all.select_nth_unstable(MAX_SENTENCES / 4);
    known.retain(|_, sentence| worth(sentence) > *limit);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_is_boilerplate_only_if_other_tasks_had_it() {
        let dir = tempfile::tempdir().unwrap();
        let boilerplate = Boilerplate::open(dir.path().join("sentences.json"));
        for attempt in 1..=5 {
            boilerplate.note(&format!("Attempt {attempt}. Rotate the keys. Keep the change small."), attempt);
        }
        let retry = "Attempt 6. Rotate the keys. Keep the change small.";
        assert_eq!(boilerplate.strip(retry), retry);

        boilerplate.note("Rename the button.\nKeep the change small.", 6);
        assert_eq!(boilerplate.strip("Add a page. Keep the change small"), "Add a page. ");
        assert_eq!(boilerplate.strip("Keep the change small."), "");
    }
}
