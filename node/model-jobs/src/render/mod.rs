//! Turns runs into a prompt's text, for every mode of the writer.
//!
//! Every line of a run begins with `> `, so that it cannot pose as an instruction. A mode chooses a layout, numbered
//! [`steps`], labelled [`messages`] or [`turns`], and shortens its runs until a [`PromptBudget`] holds the result.

pub(crate) mod breaks;
pub(crate) mod detail;
pub(crate) mod messages;
pub(crate) mod quote;
mod results;
mod steps;
pub(crate) mod transcript;
pub(crate) mod turns;

pub(crate) use self::{
    quote::{QUOTE, WHOLE, quoted},
    steps::{Excerpt, StepNumber, run},
};
use folklore_models::chat::Prompt;

/// The room for one prompt.
#[derive(Debug, Clone, Copy)]
pub struct PromptBudget {
    /// For its runs and lessons, from `induction.prompt_bytes`.
    pub bytes: usize,
    /// For all of it, from the model's context window.
    pub tokens: u64,
}

impl PromptBudget {
    /// The budget of a model whose context window is unknown.
    pub fn of_bytes(bytes: usize) -> Self {
        Self { bytes, tokens: u64::MAX }
    }

    pub fn with_more_bytes(self, bytes: usize) -> Self {
        Self { bytes: self.bytes.saturating_add(bytes), ..self }
    }

    pub fn holds(self, prompt: &Prompt) -> bool {
        prompt.user.len() <= self.bytes && prompt.tokens() <= self.tokens
    }
}
