//! Finds the fixed text of an agent's system prompt. Only that is stored, because the rest may be about a caller.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

use parking_lot::Mutex;

use crate::learning::reflections::transcript::shortened;

/// Each kept run has a copy of the fixed text, and a window's copies must fit the bytes that it may read.
const MAX_PROMPT_BYTES: usize = 64_000;
const MAX_RUNS: usize = 4_096;
/// The memory for the prompts that wait. Equal prompts of neighbouring runs count once.
const MAX_WAITING_BYTES: usize = 32 * 1024 * 1024;
/// A sentence is fixed if all these latest graded runs of its agent have had it.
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

/// The hashes of the sentences in an agent's latest system prompts, by the names of their runs.
#[derive(Default)]
pub(in crate::learning::reflections) struct FixedText(VecDeque<(String, BTreeSet<[u8; 32]>)>);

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

    /// Notes a run's prompt, and returns its fixed sentences. A first prompt has none.
    pub fn of(&mut self, run: &str, prompt: &str) -> String {
        let hash = |sentence: &str| *blake3::hash(sentence.trim().as_bytes()).as_bytes();
        let sentences = || prompt.split_inclusive(['\n', '。']).flat_map(|line| line.split_inclusive(". "));
        self.0.retain(|(name, _)| name != run);
        self.0.truncate(COMPARED_RUNS - 1);
        let is_fixed = |it: &&str| !self.0.is_empty() && self.0.iter().all(|(_, other)| other.contains(&hash(it)));
        let fixed: String = sentences().filter(is_fixed).collect();
        self.0.push_front((run.to_owned(), sentences().map(hash).collect()));
        fixed.trim().to_owned()
    }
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
