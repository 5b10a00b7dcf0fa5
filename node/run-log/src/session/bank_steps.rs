//! What a recorded run's file knows of its steps, whose texts are in the bank, and the calls that its scripts have made.
//!
//! The agent numbers the steps of an open run, so those calls stay here, and become steps when the run ends.

use folklore_api::TimeMs;
use folklore_stats::MeteredStep;
use folklore_store::run::Step;
use serde::{Deserialize, Serialize};

use super::Session;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct BankSteps {
    /// Of each step, its time, and the number of steps and inner calls up to its last inner call.
    places: Vec<(u64, u32)>,
    pub scripts: Vec<ScriptCalls>,
}

/// The redacted calls of one script.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ScriptCalls {
    pub(crate) id: String,
    pub(crate) calls: Vec<Step>,
    /// Whether a step in the bank has the script's result. The calls are written first, and that step may be refused.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_step: bool,
}

/// What the meter needs of a step.
#[derive(Debug, Serialize, Deserialize)]
pub struct BankStep {
    pub(crate) n: u32,
    pub(crate) at_ms: u64,
    pub(crate) written_bytes: usize,
    /// `None` for the agent's answer, which no turn follows.
    pub(crate) read_bytes: Option<usize>,
    pub(crate) is_tool_call: bool,
    /// The script whose calls follow it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) script: Option<String>,
    /// The cause of its own error, and that of each inner call's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) causes: Vec<String>,
}

impl BankSteps {
    pub fn count(&self) -> u32 {
        self.places.len() as u32
    }

    pub fn is_empty(&self) -> bool {
        self.places.is_empty() && self.scripts.is_empty()
    }

    /// The time of step `n`, and the number that its last inner call has in the finished run.
    pub fn place_of(&self, n: u32) -> Option<(u64, u32)> {
        self.places.get((n as usize).checked_sub(1)?).copied()
    }

    pub fn script(&self, id: &str) -> Option<&ScriptCalls> {
        self.scripts.iter().find(|script| script.id == id)
    }
}

impl Session {
    pub(super) fn add_bank_step(&mut self, step: BankStep) {
        let BankStep { n, at_ms, written_bytes, read_bytes, is_tool_call, script, causes } = step;
        if n != self.in_bank.count() + 1 {
            return;
        }
        self.steps += 1;
        self.touched_ms = self.touched_ms.max(at_ms);
        match read_bytes {
            Some(read_bytes) => {
                let step = MeteredStep::prompt(None, self.steps, TimeMs(at_ms), "");
                self.meter.add_step(&MeteredStep { written_bytes, read_bytes, ..step });
            }
            None => self.meter.add_answer(written_bytes),
        }
        if is_tool_call {
            self.meter.add_tool_call();
        }
        if let Some(script) = self.in_bank.scripts.iter_mut().find(|it| Some(&it.id) == script.as_ref()) {
            script.has_step = true;
            for _ in &script.calls {
                self.steps += 1;
                self.meter.add_inner_call(self.steps);
            }
        }
        for cause in causes {
            self.meter.add_error(vec![cause]);
        }
        self.in_bank.places.push((at_ms, self.steps));
    }
}
