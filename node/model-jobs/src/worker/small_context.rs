//! Notices a model's context that keeps most of the window's runs from the writer.

use super::{Induction, calls::ModelCalls};

/// The context that holds a prompt of the default size and a long answer.
const ADVISED_CONTEXT_TOKENS: u64 = 32_768;

/// The latest call that had room for less than half of its runs.
#[derive(Debug, Clone, Copy)]
pub(super) struct SmallContext {
    /// `None` if the server has not stated it.
    tokens: Option<u64>,
    sent_runs: usize,
    wanted_runs: usize,
}

impl ModelCalls<'_> {
    /// Records that a call had `sent_runs`, where an unlimited context would have got `wanted_runs`.
    pub fn note_runs(&self, sent_runs: usize, wanted_runs: usize) {
        if self.room_after_timeout().is_some() {
            return;
        }
        let tokens = self.context_window();
        let mut state = self.induction.state();
        if 2 * sent_runs < wanted_runs {
            state.small_context = Some(SmallContext { tokens, sent_runs, wanted_runs });
        } else {
            // A call that had few runs to send does not show that the context has grown.
            state.small_context.take_if(|small| small.tokens != tokens || 2 * sent_runs >= small.wanted_runs);
        }
    }
}

impl Induction {
    /// What a small context costs, with the remedy.
    pub fn small_context(&self) -> Option<String> {
        let SmallContext { tokens, sent_runs, wanted_runs } = self.state().small_context?;
        let size = tokens.map(|tokens| format!(" of {tokens} tokens")).unwrap_or_default();
        let advised = ADVISED_CONTEXT_TOKENS.max(tokens.unwrap_or_default().saturating_mul(2));
        Some(format!(
            "the model's context{size} had room for only {sent_runs} of {wanted_runs} runs. Raise it to {advised} \
             (Ollama: OLLAMA_CONTEXT_LENGTH; vLLM: --max-model-len; llama-server: --ctx-size; a hosted API: the tokens \
             per minute), and induction.context_tokens if it is set. Then run 'folklore jobs retry all'"
        ))
    }
}
