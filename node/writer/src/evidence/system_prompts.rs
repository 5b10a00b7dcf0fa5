//! Finds the fixed text of an agent's system prompt. Only that is stored, because the rest may be about a caller.

use std::{
    collections::{BTreeSet, VecDeque},
    ops::Range,
};

use folklore_model_jobs::shortened;
use folklore_privacy::{about_shared_caller, personal_values};

/// Each kept run has a copy of the fixed text, and a window's copies must fit the bytes that it may read.
const MAX_PROMPT_BYTES: usize = 64_000;
/// A sentence is fixed if all these latest graded runs of its agent have had it, unless it is about a caller.
const COMPARED_RUNS: usize = 8;

/// As much of a system prompt as is compared and kept.
pub(crate) fn shortened_prompt(prompt: &str) -> String {
    shortened(prompt, MAX_PROMPT_BYTES)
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
pub(crate) struct FixedText {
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
            let prompt = shortened_prompt(prompt);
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
