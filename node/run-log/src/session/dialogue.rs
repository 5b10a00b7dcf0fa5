//! A conversation with the agent's messages as actions, as a recorded run has them. Examples are made from this form.

use folklore_precedents::Precedent;
use folklore_protocol::LessonId;
use folklore_store::run::{Run, Step};

use super::{PROMPT_ACTION, Session};

impl Session {
    /// The recent steps and the last reply. The conversations of an unattended run are equals, so all of them count.
    pub fn dialogue(&self) -> Run {
        let mut steps = Vec::new();
        let mut speaker = None;
        for (n, subagent, step) in self.numbered_steps() {
            if subagent.is_some() && !self.origin.unattended {
                continue;
            }
            match self.said_after(n - 1).filter(|_| step.action == PROMPT_ACTION) {
                // The prompt of another conversation is no reply to these words.
                Some(words) if subagent != speaker => steps.extend([Step::message(words), step.clone()]),
                Some(words) => steps.push(Step { observation: step.observation.clone(), ..Step::message(words) }),
                None => steps.push(step.clone()),
            }
            speaker = subagent;
        }
        steps.extend(self.last_reply());
        let mut run = Run { steps, ..self.run(&self.main, Vec::new()) };
        if self.steps as usize > self.window.len() {
            // The first of these steps did not follow the task.
            run.task.clear();
        }
        run
    }

    fn said_after(&self, steps: u32) -> Option<&str> {
        self.said.iter().rfind(|(before, _)| *before == steps).map(|(_, words)| words.as_str())
    }

    fn last_reply(&self) -> Option<Step> {
        let Some(answer) = &self.answer else { return self.said_after(self.steps).map(Step::message) };
        let mut open_calls = self.contexts().filter_map(|(_, context)| context.open_calls.as_ref());
        if open_calls.any(|(_, calls)| calls == answer) {
            Some(Step { action: answer.clone(), ..Step::default() })
        } else {
            Some(Step::message(answer))
        }
    }

    /// The examples that any of its agents was shown.
    pub fn given_examples(&self) -> Vec<LessonId> {
        self.contexts().flat_map(|(_, context)| &context.examples).flat_map(|given| given.ids.clone()).collect()
    }

    pub fn given_precedents(&self) -> Vec<Precedent> {
        self.contexts().flat_map(|(_, context)| &context.examples).flat_map(|given| given.precedents.clone()).collect()
    }
}
