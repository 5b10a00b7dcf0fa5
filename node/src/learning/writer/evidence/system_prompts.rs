//! Finds the fixed text of an agent's system prompt. Only that is stored, because the rest may be about a caller.

use std::{
    collections::{BTreeSet, VecDeque},
    ops::Range,
    sync::Arc,
};

use parking_lot::Mutex;

use crate::{
    learning::render::shortened,
    privacy::sanitize::{about_shared_caller, personal_values},
};

/// Each kept run has a copy of the fixed text, and a window's copies must fit the bytes that it may read.
const MAX_PROMPT_BYTES: usize = 64_000;
const MAX_RUNS: usize = 4_096;
/// The memory for the prompts that wait. Equal prompts of neighbouring runs count once.
const MAX_WAITING_BYTES: usize = 32 * 1024 * 1024;
/// A sentence is fixed if all these latest graded runs of its agent have had it, unless it is about a caller.
const COMPARED_RUNS: usize = 8;

/// The system prompts of the latest runs, by their names. They wait in memory for the runs' grades.
#[derive(Default)]
pub(crate) struct SystemPrompts(Mutex<Waiting>);

#[derive(Default)]
struct Waiting {
    /// The latest first. No prompt has an owner elsewhere.
    runs: VecDeque<(String, Arc<str>)>,
    bytes: usize,
}

impl SystemPrompts {
    pub fn note(&self, run: &str, prompt: &str) {
        let prompt = shortened(prompt, MAX_PROMPT_BYTES);
        let mut waiting = self.0.lock();
        let equal = waiting.runs.iter().take(COMPARED_RUNS).find(|(_, other)| **other == prompt);
        let prompt: Arc<str> = equal.map_or_else(|| prompt.into(), |(_, other)| Arc::clone(other));
        if Arc::strong_count(&prompt) == 1 {
            waiting.bytes += prompt.len();
        }
        waiting.runs.push_front((run.to_owned(), prompt));
        while waiting.runs.len() > MAX_RUNS || waiting.bytes > MAX_WAITING_BYTES {
            let Some((_, oldest)) = waiting.runs.pop_back() else { break };
            if Arc::strong_count(&oldest) == 1 {
                waiting.bytes -= oldest.len();
            }
        }
    }

    pub fn of(&self, run: &str) -> Option<String> {
        self.0.lock().runs.iter().find(|(name, _)| name == run).map(|(_, prompt)| prompt.to_string())
    }
}

type Hash = [u8; 32];

/// The hashes by which a system prompt is compared with later ones.
struct NotedPrompt {
    /// `None` for the fixed text that was stored before a restart.
    run: Option<String>,
    text: Hash,
    sentences: BTreeSet<Hash>,
    /// Its [`personal_values`], and their places, which serve for an equal prompt too.
    values: BTreeSet<Hash>,
    value_places: Vec<Range<usize>>,
}

impl NotedPrompt {
    fn new(run: Option<&str>, prompt: &str, value_places: Vec<Range<usize>>) -> Self {
        Self {
            run: run.map(str::to_owned),
            text: hash(prompt),
            sentences: sentences(prompt).map(sentence_key).collect(),
            values: value_places.iter().map(|place| hash(&prompt[place.clone()])).collect(),
            value_places,
        }
    }
}

/// An agent's latest system prompts, and the text that they share.
#[derive(Default)]
pub(in crate::learning::writer) struct FixedText {
    /// The latest first.
    prompts: VecDeque<NotedPrompt>,
    current: String,
}

impl FixedText {
    /// The sentences that some runs' prompts share. All of a prompt `is_fixed` if the operator has given it.
    pub fn among(prompts: &[&str], is_fixed: bool) -> String {
        let mut latest = Self::default();
        let mut fixed = String::new();
        // Neighbours in a file are often one caller's.
        for (number, prompt) in prompts.iter().step_by(prompts.len().div_ceil(COMPARED_RUNS).max(1)).enumerate() {
            let prompt = shortened(prompt, MAX_PROMPT_BYTES);
            if is_fixed {
                return prompt;
            }
            fixed = latest.of(&number.to_string(), &prompt);
        }
        fixed
    }

    /// Whether no prompt has been noted since the daemon started.
    pub(super) fn is_new(&self) -> bool {
        self.prompts.is_empty()
    }

    /// The first prompt after a restart is compared with the fixed text that was `stored` before it.
    pub(super) fn resume(&mut self, stored: String) {
        self.prompts.push_front(NotedPrompt::new(None, &stored, personal_values(&stored)));
        self.current = stored;
    }

    pub(super) fn current(&self) -> &str {
        &self.current
    }

    /// Notes a run's prompt, and returns its fixed sentences. A first prompt has none.
    pub fn of(&mut self, run: &str, prompt: &str) -> String {
        let text = hash(prompt);
        let equal = self.prompts.iter().find(|it| it.text == text);
        let places = equal.map_or_else(|| personal_values(prompt), |it| it.value_places.clone());
        self.prompts.retain(|it| it.run.as_deref() != Some(run));
        if self.prompts.len() > 1 {
            // The stored text would hold back the sentences that it lacks.
            self.prompts.retain(|it| it.run.is_some());
        }
        self.prompts.truncate(COMPARED_RUNS - 1);
        self.current = self.shared_sentences(prompt, &places);
        self.prompts.push_front(NotedPrompt::new(Some(run), prompt, places));
        self.current.clone()
    }

    /// The sentences that all noted prompts have too, without those about a caller whom they all have.
    fn shared_sentences(&self, prompt: &str, value_places: &[Range<usize>]) -> String {
        if self.prompts.is_empty() {
            return String::new();
        }
        let sentences = Vec::from_iter(sentences(prompt));
        let is_shared = |value: &str| self.prompts.iter().all(|it| it.values.contains(&hash(value)));
        let is_callers = about_shared_caller(prompt, &sentences, value_places, is_shared);
        let mut fixed = String::new();
        for (sentence, is_callers) in sentences.into_iter().zip(is_callers) {
            let key = sentence_key(sentence);
            if !is_callers && self.prompts.iter().all(|it| it.sentences.contains(&key)) {
                fixed.push_str(sentence);
            }
        }
        fixed.trim().to_owned()
    }

    /// An `earlier` fixed text without the sentences that are no longer fixed. `None` if it has none of those.
    pub(super) fn narrowed(&self, earlier: &str) -> Option<String> {
        if earlier == self.current {
            return None;
        }
        let fixed = BTreeSet::from_iter(sentences(&self.current).map(str::trim));
        let kept: String = sentences(earlier).filter(|it| it.trim().is_empty() || fixed.contains(it.trim())).collect();
        (kept.len() < earlier.len()).then(|| kept.trim().to_owned())
    }
}

fn sentences(text: &str) -> impl Iterator<Item = &str> {
    text.split_inclusive(['\n', '。']).flat_map(|line| line.split_inclusive(". "))
}

fn sentence_key(sentence: &str) -> Hash {
    hash(sentence.trim())
}

fn hash(text: &str) -> Hash {
    *blake3::hash(text.as_bytes()).as_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_prompts_wait_whole_in_bounded_memory_and_equal_ones_count_once() {
        let prompts = SystemPrompts::default();
        let policy = "Repair it. ".repeat(5_000);
        (0..1_000).for_each(|run| prompts.note(&format!("equal {run}"), &policy));
        assert_eq!(prompts.of("equal 0"), Some(policy.clone()));
        assert_eq!(prompts.0.lock().bytes, policy.len());

        (0..1_000).for_each(|run| prompts.note(&format!("own {run}"), &format!("{run:03}{policy}")));
        assert!(prompts.of("own 0").is_none() && prompts.of("own 500").is_some());
        let waiting = prompts.0.lock();
        assert_eq!(waiting.bytes, waiting.runs.len() * (policy.len() + 3));
        assert!(waiting.bytes <= MAX_WAITING_BYTES);
    }
}
