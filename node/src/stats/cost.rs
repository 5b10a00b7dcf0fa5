//! Adds up what one run costs. Every route uses the same meter, so that their runs can be compared.
//!
//! A route that sees the model's calls reports them as turns. For any other run, the meter infers that the model is
//! called after each prompt and each result, and reads all the text so far. That leaves out the system prompt and the
//! tools' definitions, which such a route does not know.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use crate::api::{ModelTurn, RunCost, TimeMs, TokenUsage};

/// The turns that are kept one by one. Earlier ones remain in the totals.
const MAX_TURNS: usize = 256;
/// The distinct errors by which a run can be found.
const MAX_ERROR_CAUSES: usize = 16;
/// The agents whose context is measured. Beyond this, the subagents start again from nothing.
const MAX_CONTEXTS: usize = 64;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CostMeter {
    turns: TurnLog,
    /// Whether `turns` were reported, which ends the inferring.
    is_reported: bool,
    /// While turns are inferred, the bytes in the context of each agent. The main agent's name is empty.
    contexts: BTreeMap<String, u64>,
    errors: u32,
    error_causes: Vec<String>,
}

/// A prompt, or a call with its result.
pub(crate) struct MeteredStep<'a> {
    pub subagent: Option<&'a str>,
    /// The step's number, or 0 for the task.
    pub n: u32,
    pub at: TimeMs,
    /// What the model wrote for it.
    pub written_bytes: usize,
    /// The prompt or the result.
    pub read_bytes: usize,
    /// Whether the call came in the same reply as the one before.
    pub is_parallel: bool,
}

impl<'a> MeteredStep<'a> {
    /// A step of which the model has written nothing.
    pub fn prompt(subagent: Option<&'a str>, n: u32, at: TimeMs, text: &str) -> Self {
        Self { subagent, n, at, written_bytes: 0, read_bytes: text.len(), is_parallel: false }
    }
}

impl CostMeter {
    /// Adds a call of the model. One with the `id` of a recent call gives that its tokens and its end.
    pub fn add_turn(&mut self, id: u64, turn: ModelTurn) {
        if !self.is_reported {
            self.is_reported = true;
            self.turns = TurnLog::default();
            self.contexts.clear();
        }
        match self.turns.recent.iter_mut().rfind(|(known, _)| *known == id) {
            Some((_, known)) => {
                known.tokens = turn.tokens;
                known.duration_ms = turn.duration_ms.map(|_| turn.ended_ms().saturating_sub(known.began.0));
            }
            None => self.turns.push(id, turn),
        }
    }

    /// Infers the turn that follows a step, unless turns are reported.
    pub fn add_step(&mut self, step: &MeteredStep<'_>) {
        if self.is_reported {
            return;
        }
        let written = step.written_bytes as u64;
        if let Some((_, writer)) = self.turns.recent.back_mut() {
            writer.tokens += TokenUsage::estimate(0, written);
        }
        let bytes = step.written_bytes + step.read_bytes;
        if step.is_parallel {
            return self.add_text(step.subagent, bytes);
        }
        let tokens = TokenUsage::estimate(self.grow_context(step.subagent, bytes), 0);
        self.turns.push(0, ModelTurn { after_step: step.n, began: step.at, duration_ms: None, tokens });
    }

    /// Adds text, such as lessons, that the latest inferred turn and all later ones read.
    pub fn add_text(&mut self, subagent: Option<&str>, bytes: usize) {
        if self.is_reported {
            return;
        }
        self.grow_context(subagent, bytes);
        if let Some((_, reader)) = self.turns.recent.back_mut() {
            reader.tokens += TokenUsage::estimate(bytes as u64, 0);
        }
    }

    /// Notes that an agent's context was replaced by a summary.
    pub fn clear_context(&mut self, subagent: Option<&str>) {
        self.contexts.remove(subagent.unwrap_or_default());
    }

    /// Counts a failed step. `causes` are the tags under which the statistics count its errors.
    pub fn add_error(&mut self, causes: Vec<String>) {
        self.errors = self.errors.saturating_add(1);
        for cause in causes {
            if self.error_causes.len() < MAX_ERROR_CAUSES && !self.error_causes.contains(&cause) {
                self.error_causes.push(cause);
            }
        }
    }

    /// `None` if nothing was measured, as for a run of an earlier release.
    pub fn cost(&self) -> Option<RunCost> {
        let mut totals = self.turns.earlier;
        self.turns.recent.iter().for_each(|(_, turn)| totals.add(turn));
        (totals.turns > 0).then(|| RunCost {
            turns: totals.turns,
            duration_ms: totals.ended_ms.saturating_sub(totals.began_ms),
            tokens: totals.tokens,
            errors: self.errors,
        })
    }

    /// The latest turns, oldest first.
    pub fn turns(&self) -> Vec<ModelTurn> {
        self.turns.recent.iter().map(|(_, turn)| *turn).collect()
    }

    pub fn error_causes(&self) -> &[String] {
        &self.error_causes
    }

    fn grow_context(&mut self, subagent: Option<&str>, bytes: usize) -> u64 {
        let agent = subagent.unwrap_or_default();
        if self.contexts.len() >= MAX_CONTEXTS && !self.contexts.contains_key(agent) {
            self.contexts.retain(|name, _| name.is_empty());
        }
        let size = self.contexts.entry(agent.to_owned()).or_default();
        *size = size.saturating_add(bytes as u64);
        *size
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct TurnLog {
    /// The turns that have left `recent`.
    earlier: Totals,
    /// Each with its id.
    recent: VecDeque<(u64, ModelTurn)>,
}

impl TurnLog {
    fn push(&mut self, id: u64, turn: ModelTurn) {
        self.recent.push_back((id, turn));
        if self.recent.len() > MAX_TURNS
            && let Some((_, oldest)) = self.recent.pop_front()
        {
            self.earlier.add(&oldest);
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Totals {
    turns: u32,
    tokens: TokenUsage,
    began_ms: u64,
    ended_ms: u64,
}

impl Totals {
    fn add(&mut self, turn: &ModelTurn) {
        self.began_ms = if self.turns == 0 { turn.began.0 } else { self.began_ms.min(turn.began.0) };
        self.ended_ms = self.ended_ms.max(turn.ended_ms());
        self.turns = self.turns.saturating_add(1);
        self.tokens += turn.tokens;
    }
}
