//! A conversation's recent steps with the assistant's words, for reflection.

use folklore_model_jobs::Transcript;
use folklore_scripts::is_inner;
use folklore_store::run::Step;

use super::{OwnedStep, PROMPT_ACTION, Session};
use crate::case::LogPosition;

impl Session {
    /// Whether the assistant said this since the step before the last.
    pub fn has_just_said(&self, text: &str) -> bool {
        self.replies().any(|(step, said)| step.saturating_add(1) >= self.steps && said == text)
    }

    /// The assistant's messages, and the calls that are its answer, each with the number of steps before it.
    fn replies(&self) -> impl Iterator<Item = &(u32, String)> {
        self.said.iter().chain(self.contexts().filter_map(|(_, context)| context.open_calls.as_ref()))
    }

    /// The moment from which [`Self::transcript`] can be made again.
    pub fn position(&self, last_words: &[String]) -> LogPosition {
        let last_words = last_words.iter().filter(|text| !self.has_just_said(text)).cloned().collect();
        LogPosition { began_ms: self.began_ms, entries: self.entries, last_words }
    }

    /// `last_words` follow those that are recorded.
    pub fn transcript(&self, last_words: &[String]) -> Transcript {
        let earlier_steps = (self.steps as usize).saturating_sub(self.window.len());
        let said_after = |steps: usize| {
            let said = self.replies().filter(|(step, _)| *step as usize == steps);
            said.map(|(_, text)| text.as_str()).collect::<Vec<_>>()
        };
        let mut steps = Vec::new();
        for (OwnedStep { step, subagent, .. }, before) in self.window.iter().zip(earlier_steps..) {
            let think = said_after(before).join("\n");
            if is_inner(step) {
                steps.push(step.clone());
            } else if subagent.is_some() && !self.origin.unattended && step.action == PROMPT_ACTION {
                // A model wrote that prompt, not the user.
                steps.push(Step { think, action: format!("subagent: {}", step.observation), ..Step::default() });
            } else {
                steps.push(Step { think, ..step.clone() });
            }
        }
        let mut closing = said_after(self.steps as usize);
        closing.extend(last_words.iter().map(String::as_str).filter(|text| !self.has_just_said(text)));
        if !closing.is_empty() {
            steps.push(Step { think: closing.join("\n"), ..Step::default() });
        }
        let parallel_calls = self.window.iter().zip(earlier_steps..).filter(|(it, _)| it.is_parallel).map(|(_, at)| at);
        Transcript { task: self.task.clone(), earlier_steps, steps, parallel_calls: parallel_calls.collect() }
    }
}
