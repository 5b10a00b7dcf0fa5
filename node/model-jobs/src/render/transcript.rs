//! The renderer's input: who said what in a run. It knows nothing of particular tools.

use std::collections::BTreeSet;

use folklore_fixes::ErrorSignature;
use folklore_formats::page;
use folklore_scripts::is_inner;
use folklore_store::run::Step;
use serde::{Deserialize, Serialize};

use super::quote::shortened;
use crate::obstacle::is_bare_message;

/// The bytes of a prompt that one step needs to stay readable.
const STEP_BYTES: usize = 300;
const MIN_PART_STEPS: usize = 16;
const MAX_REQUEST_PROMPTS: usize = 3;

/// Consecutive steps of a conversation. A step's `think` has what the assistant said before it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Transcript {
    /// The first prompt.
    pub task: String,
    /// The number of steps before these.
    pub earlier_steps: usize,
    pub steps: Vec<Step>,
    /// The calls that came in the same model reply as the call before, each by the number of steps before it. Empty if
    /// the run's route does not tell.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub parallel_calls: BTreeSet<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Voice {
    User,
    Assistant,
    /// What an assistant with tools says before its last words.
    Prose,
    Call,
    Output,
    Grader,
}

impl Transcript {
    /// Drops the steps before the first `covered` of the conversation.
    pub fn after(mut self, covered: usize) -> Self {
        let known = covered.saturating_sub(self.earlier_steps).min(self.steps.len());
        self.steps.drain(..known);
        self.earlier_steps += known;
        self
    }

    pub fn has_calls(&self) -> bool {
        self.steps.iter().any(Step::is_call)
    }

    /// What the agent said at the end. `None` if it ends with a call.
    pub fn last_words(&self) -> Option<&str> {
        let last = self.steps.last()?;
        let is_only_said = last.action.is_empty() && last.observation.is_empty();
        if is_only_said { Some(&last.think) } else { last.words() }
    }

    /// What the user asked for before the first call, in about `limit` bytes. A first prompt may be just a greeting.
    /// `task_in` takes the fixed text from a prompt.
    pub fn request(&self, limit: usize, task_in: impl Fn(&str) -> String) -> String {
        let prompts = self.opening_prompts().into_iter().map(task_in);
        shortened(&prompts.take(MAX_REQUEST_PROMPTS).collect::<Vec<_>>().join("\n"), limit)
    }

    /// The user's messages before the first call.
    pub fn opening_prompts(&self) -> Vec<&str> {
        let opening = self.texts().into_iter().take_while(|(voice, _)| *voice != Voice::Call);
        opening.filter(|(voice, _)| *voice == Voice::User).map(|(_, text)| text.trim()).collect()
    }

    /// Whether a result may be the bare message of an exception, which only a model can tell from an answer.
    /// A page, too, reports a failure in words alone.
    pub fn may_have_unmarked_failure(&self) -> bool {
        self.steps.iter().any(|step| {
            (step.is_call() && is_bare_message(&step.observation)) || page::is_described_in(&step.observation)
        })
    }

    /// Splits it into equal parts that are each readable in `prompt_bytes`. Most conversations are one part.
    pub fn parts(&self, prompt_bytes: usize) -> Vec<Self> {
        let count = self.steps.len().div_ceil((prompt_bytes / STEP_BYTES).max(MIN_PART_STEPS));
        if count <= 1 {
            return vec![self.clone()];
        }
        let size = self.steps.len().div_ceil(count);
        let part = |(at, steps): (usize, &[Step])| Self {
            task: self.task.clone(),
            earlier_steps: self.earlier_steps + at * size,
            steps: steps.to_vec(),
            parallel_calls: self.parallel_calls.clone(),
        };
        self.steps.chunks(size).enumerate().map(part).collect()
    }

    /// The texts by which existing lessons about the same things are found, the most telling first.
    pub fn queries(&self) -> Vec<String> {
        let texts = self.texts();
        let spoken_by = |wanted| texts.iter().filter(move |(voice, _)| *voice == wanted).map(|(_, text)| *text);
        let errors = spoken_by(Voice::Output).filter_map(ErrorSignature::of).map(|error| error.line().to_owned());
        let mut queries: Vec<String> = Vec::new();
        let conclusion = spoken_by(Voice::Assistant).next_back().map(String::from);
        for query in conclusion.into_iter().chain(spoken_by(Voice::User).map(String::from)).chain(errors) {
            if !queries.contains(&query) {
                queries.push(query);
            }
        }
        queries
    }

    /// Those of the [queries](Self::queries) that a recall sends to a holder anyway: the task and the error lines.
    pub fn recall_queries(&self) -> Vec<String> {
        let outputs = self.texts().into_iter().filter(|(voice, _)| *voice == Voice::Output);
        let errors = outputs.filter_map(|(_, text)| ErrorSignature::of(text)).map(|error| error.line().to_owned());
        let mut sent: Vec<String> = errors.collect();
        sent.push(self.task.clone());
        self.queries().into_iter().filter(|query| sent.contains(query)).collect()
    }

    /// All texts in their order, the task first.
    pub fn texts(&self) -> Vec<(Voice, &str)> {
        let mut texts = vec![(Voice::User, self.task.as_str())];
        for step in &self.steps {
            if !is_inner(step) {
                texts.push((Voice::Assistant, &step.think));
            }
            if step.is_call() || (step.action.is_empty() && page::is_described_in(&step.observation)) {
                texts.push((Voice::Call, &step.action));
                texts.push((Voice::Output, &step.observation));
            } else {
                texts.push((Voice::Assistant, step.words().unwrap_or_default()));
                texts.push((Voice::User, &step.observation));
            }
        }
        texts.retain(|(_, text)| !text.trim().is_empty());
        texts
    }

    /// Like [`Self::texts`], but tells the [prose](Voice::Prose) from the answer.
    pub fn shown_texts(&self) -> Vec<(Voice, &str)> {
        let mut texts = self.texts();
        if self.has_calls() {
            for (voice, _) in texts.iter_mut().rev().filter(|(voice, _)| *voice == Voice::Assistant).skip(1) {
                *voice = Voice::Prose;
            }
        }
        texts
    }
}
