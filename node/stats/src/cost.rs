//! Adds up what one run costs. Every route uses the same meter, so that their runs can be compared.
//!
//! A route that sees the model's calls reports them as turns. For any other run, the meter infers that the model is
//! called after each prompt and each result, and reads all the text so far. That leaves out the system prompt and the
//! tools' definitions, which such a route does not know.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};

use folklore_api::{ModelTurn, RunCost, TimeMs, script_id_in};
use folklore_fixes::step::StepKind;
use folklore_formats::usage::{ModelCall, RunUsage, TokenUsage, UsageByModel};
use folklore_store::run::Step;
use serde::{Deserialize, Serialize};

/// The turns that are kept one by one. Earlier ones remain in the totals.
const MAX_TURNS: usize = 256;
/// The distinct errors by which a run can be found.
const MAX_ERROR_CAUSES: usize = 16;
/// The agents whose context is measured. Beyond this, the subagents start again from nothing.
const MAX_CONTEXTS: usize = 64;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CostMeter {
    turns: TurnLog,
    /// Whether `turns` were reported, which ends the inferring.
    is_reported: bool,
    /// While turns are inferred, the bytes in the context of each agent. The main agent's name is empty.
    contexts: BTreeMap<String, u64>,
    tool_calls: u32,
    errors: u32,
    error_causes: Vec<String>,
    /// See [`RunCost::unanswered`].
    is_unanswered: bool,
}

/// What a meter has added up.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Measured {
    pub cost: RunCost,
    pub turns: Vec<ModelTurn>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub error_causes: Vec<String>,
}

impl Measured {
    /// What a file reports about a run with these `steps`. `None` if it has no usage.
    pub fn of_import(usage: &RunUsage, steps: &[Step], errors: usize) -> Option<Self> {
        if usage.is_empty() {
            return None;
        }
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let counts = |tokens: &TokenUsage| {
            (tokens.input_tokens, tokens.cached_input_tokens, tokens.output_tokens, tokens.estimated)
        };
        let mut meter = CostMeter::default();
        for (id, call) in (0..).zip(&usage.calls) {
            meter.add_turn(id, reported_turn(call, TimeMs(0)));
        }
        let mut cost = meter.cost().unwrap_or(RunCost { turns: count(steps.len()), ..RunCost::default() });
        let mut turns = meter.turns();
        if let Some(total) = usage.total.as_ref().filter(|total| counts(&total.tokens.sum) != counts(&cost.tokens.sum))
        {
            cost.turns = total.calls.unwrap_or(cost.turns);
            cost.tokens = total.tokens.clone();
            // They would not add up to the total.
            turns.clear();
        }
        cost.duration_ms = usage.duration_ms();
        cost.tool_calls = count(steps.iter().filter(|step| is_tool_call(&step.action, &step.observation)).count());
        cost.errors = count(errors);
        Some(Self { cost, turns, error_causes: Vec::new() })
    }
}

/// A script is none, because its own calls count.
pub fn is_tool_call(action: &str, observation: &str) -> bool {
    StepKind::of(action) == StepKind::Call && script_id_in(observation).is_none()
}

/// A call without a time of its own gets `otherwise`.
pub fn reported_turn(call: &ModelCall, otherwise: TimeMs) -> ModelTurn {
    let began = call.began_ms.map_or(otherwise, TimeMs);
    ModelTurn { after_step: call.after_step, began, duration_ms: call.duration_ms, tokens: call.tokens.clone() }
}

/// What a list can filter and sort an open run by. An ended one has the same in its row of the index.
#[derive(Clone, Default)]
pub struct RunFigures {
    pub cost: Option<RunCost>,
    pub error_causes: Vec<String>,
    /// The tag of its agent's kind of work.
    pub work: Option<String>,
}

/// A prompt, or a call with its result.
pub struct MeteredStep<'a> {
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
        self.stop_inferring();
        match self.turns.recent.iter_mut().rfind(|(known, _)| *known == id) {
            Some((_, known)) => {
                known.duration_ms = turn.duration_ms.map(|_| turn.ended_ms().saturating_sub(known.began.0));
                known.tokens = turn.tokens;
            }
            None => {
                self.is_unanswered = false;
                self.turns.push(id, turn);
            }
        }
    }

    /// Notes that the provider has not answered the latest call, which is no turn and has cost nothing.
    pub fn add_unanswered_call(&mut self) {
        self.stop_inferring();
        self.is_unanswered = true;
    }

    fn stop_inferring(&mut self) {
        if !self.is_reported {
            self.is_reported = true;
            self.turns = TurnLog::default();
            self.contexts.clear();
        }
    }

    /// Whether a recent call has this id.
    pub fn has_turn(&self, id: u64) -> bool {
        self.is_reported && self.turns.recent.iter().any(|(known, _)| *known == id)
    }

    /// Whether a call that may have been reported before adds anything. `is_total` says that it adds up the calls that
    /// were made meanwhile.
    pub fn lacks(&self, id: u64, turn: &ModelTurn, is_total: bool) -> bool {
        if !self.is_reported {
            return true;
        }
        let TurnLog { earlier, recent } = &self.turns;
        if let Some((_, known)) = recent.iter().find(|(known, _)| *known == id) {
            return known.tokens.sum.estimated && !turn.tokens.sum.estimated;
        }
        let covers = |other: &ModelTurn| (turn.began.0..turn.ended_ms()).contains(&other.began.0);
        let is_covered = is_total && recent.iter().any(|(_, other)| covers(other));
        // The ids of the earlier turns are no longer known.
        let is_earlier = earlier.turns > 0 && turn.ended_ms() <= earlier.ended_ms;
        !is_covered && !is_earlier
    }

    /// Adds what the latest inferred turn wrote, if no turn follows it.
    pub fn add_answer(&mut self, bytes: usize) {
        if !self.is_reported
            && let Some((_, writer)) = self.turns.recent.back_mut()
        {
            writer.tokens.sum += TokenUsage::estimate(0, bytes as u64);
        }
    }

    /// Infers the turn that follows a step, unless turns are reported.
    pub fn add_step(&mut self, step: &MeteredStep<'_>) {
        if self.is_reported {
            return;
        }
        // The first call of a reply has already added the turn that reads their results.
        let later_turns = usize::from(step.is_parallel);
        if let Some((_, writer)) = self.turns.recent.iter_mut().nth_back(later_turns) {
            writer.tokens.sum += TokenUsage::estimate(0, step.written_bytes as u64);
        }
        let bytes = step.written_bytes + step.read_bytes;
        if step.is_parallel {
            return self.add_text(step.subagent, bytes);
        }
        let tokens = TokenUsage::estimate(self.grow_context(step.subagent, bytes), 0).into();
        self.turns.push(0, ModelTurn { after_step: step.n, began: step.at, duration_ms: None, tokens });
    }

    /// Counts a step of the model, if it has called a tool.
    pub fn count_call(&mut self, action: &str, observation: &str) {
        if is_tool_call(action, observation) {
            self.add_tool_call();
        }
    }

    pub fn add_tool_call(&mut self) {
        self.tool_calls = self.tool_calls.saturating_add(1);
    }

    /// Counts a call that a script has made, which becomes step `n`. The turns that follow the script now follow it.
    pub fn add_inner_call(&mut self, n: u32) {
        self.add_tool_call();
        for (_, turn) in &mut self.turns.recent {
            if turn.after_step >= n.saturating_sub(1) {
                turn.after_step = turn.after_step.saturating_add(1);
            }
        }
    }

    /// Adds text, such as lessons, that the latest inferred turn and all later ones read.
    pub fn add_text(&mut self, subagent: Option<&str>, bytes: usize) {
        if self.is_reported {
            return;
        }
        self.grow_context(subagent, bytes);
        if let Some((_, reader)) = self.turns.recent.back_mut() {
            reader.tokens.sum += TokenUsage::estimate(bytes as u64, 0);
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
        let mut totals = self.turns.earlier.clone();
        self.turns.recent.iter().for_each(|(_, turn)| totals.add(turn));
        (totals.turns > 0 || self.is_unanswered).then(|| RunCost {
            turns: totals.turns,
            tool_calls: self.tool_calls,
            duration_ms: totals.ended_ms.saturating_sub(totals.began_ms),
            tokens: totals.tokens,
            errors: self.errors,
            unanswered: self.is_unanswered,
        })
    }

    /// The latest turns, oldest first.
    pub fn turns(&self) -> Vec<ModelTurn> {
        let mut turns: Vec<_> = self.turns.recent.iter().map(|(_, turn)| turn.clone()).collect();
        // Traces may come in any order.
        turns.sort_by_key(|turn| turn.began);
        turns
    }

    pub fn error_causes(&self) -> &[String] {
        &self.error_causes
    }

    pub fn figures(&self, work: Option<&String>) -> RunFigures {
        RunFigures { cost: self.cost(), error_causes: self.error_causes.clone(), work: work.cloned() }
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

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Totals {
    turns: u32,
    tokens: UsageByModel,
    began_ms: u64,
    ended_ms: u64,
}

impl Totals {
    fn add(&mut self, turn: &ModelTurn) {
        self.began_ms = if self.turns == 0 { turn.began.0 } else { self.began_ms.min(turn.began.0) };
        self.ended_ms = self.ended_ms.max(turn.ended_ms());
        self.turns = self.turns.saturating_add(1);
        self.tokens += &turn.tokens;
    }
}
