//! The model calls of one job. An unusable answer gets one objection, and every call is charged to the budget.

use std::time::Duration;

use folklore_store::run::Run;

use super::{Induction, host::JobHost};
use crate::{
    induction::{
        Ask, Work, answer,
        check::{self, Checked},
        config::DEFAULT_TIMEOUT_S,
        prompt,
    },
    service::{
        CallError, ChatModel, Patience,
        chat::{Asked, MAX_ANSWER_TOKENS, Prompt, Reply},
    },
};

#[derive(Debug, thiserror::Error)]
pub(super) enum ConversationError {
    #[error("the model budget is exhausted")]
    OverBudget,
    #[error(transparent)]
    Call(CallError),
    #[error("the model gave no usable verdict, twice: {0}")]
    NoVerdict(String),
    #[error("the model gave no usable lesson, twice: {}", .0.join("; "))]
    NoLesson(Vec<String>),
}

pub(super) struct Conversation<'a> {
    pub induction: &'a Induction,
    pub model: &'a ChatModel,
    pub work: &'a Work,
}

impl Conversation<'_> {
    /// Labels `run` with the model's verdict. Returns false if the model cannot judge it.
    pub async fn verdict(&self, run: &mut Run) -> Result<bool, ConversationError> {
        let asked = prompt::of(Ask::Judge, &[run], self.work.prompt_bytes as usize);
        let by = self.model.name();
        let mut read = |text: &str| answer::verdict(text).and_then(|parsed| check::verdict(&parsed, run, &by));
        let first = self.call(&asked, &[]).await?;
        let problem = match read(&first) {
            Ok(labelled) => return Ok(labelled),
            Err(problem) => problem,
        };
        let objection = prompt::objection(&[problem]);
        let second = self.call(&asked, &[Reply { answered: &first, objection: &objection }]).await?;
        read(&second).map_err(ConversationError::NoVerdict)
    }

    /// Asks for lessons, and keeps the better answer if an objection was needed.
    pub async fn lessons(&self, runs: &[Run], host: &impl JobHost) -> Result<Checked, ConversationError> {
        let runs: Vec<&Run> = runs.iter().collect();
        let asked = prompt::of(self.work.ask, &runs, self.work.prompt_bytes as usize);
        let by = self.model.name();
        let read = |text: &str| read_lessons(text, self.work.ask, &runs, &by, &|id| host.injected_lesson(id));
        let first = self.call(&asked, &[]).await?;
        let before = read(&first);
        if before.problems.is_empty() {
            return Ok(before);
        }
        let objection = prompt::objection(&before.problems);
        let second = self.call(&asked, &[Reply { answered: &first, objection: &objection }]).await;
        let after = match second {
            Ok(second) => read(&second),
            // Keep the valid part of the first answer.
            Err(_) if !before.drafts.is_empty() => return Ok(before),
            Err(failure) => return Err(failure),
        };
        let best = if after.drafts.len() >= before.drafts.len() { after } else { before };
        if best.drafts.is_empty() && !best.problems.is_empty() {
            return Err(ConversationError::NoLesson(best.problems));
        }
        Ok(best)
    }

    /// One call within the budget.
    async fn call(&self, prompt: &Prompt, replies: &[Reply<'_>]) -> Result<String, ConversationError> {
        let history: usize = replies.iter().map(|reply| reply.answered.len() + reply.objection.len()).sum();
        let tokens = prompt.tokens() + (history as u64).div_ceil(4);
        let limit = tokens + u64::from(MAX_ANSWER_TOKENS);
        if !self.induction.state().budget.take(self.work.import, limit) {
            return Err(ConversationError::OverBudget);
        }
        self.induction.state().used.calls += 1;
        let patience = Patience { timeout: self.timeout(), ..Patience::BACKGROUND };
        let again = |error: &CallError| {
            let (mut state, used) = (self.induction.state(), failed_call_cost(error, tokens));
            // A try that never reached the service is not charged to the import.
            let import = self.work.import.filter(|_| !error.reached_nobody());
            let free = state.budget.take_again(import, limit, used);
            if free {
                state.used.calls += 1;
                state.used.tokens += used;
            }
            free
        };
        let asked = self.model.ask_while(prompt, replies, patience, &again).await;
        let used = cost(&asked, tokens);
        let mut state = self.induction.state();
        state.budget.settle(self.work.import, limit, used);
        if asked.answer.as_ref().is_err_and(CallError::reached_nobody) {
            state.budget.reached_nobody(self.work.import);
        }
        state.used.tokens += used;
        drop(state);
        // Other jobs may be waiting for the tokens that were reserved.
        self.induction.wake.notify_one();
        asked.answer.map_err(ConversationError::Call)
    }

    fn timeout(&self) -> Duration {
        let options = &self.induction.configured;
        let named = options.timeout_s.filter(|_| options.provider == Some(self.work.target.provider));
        Duration::from_secs(named.unwrap_or(DEFAULT_TIMEOUT_S))
    }
}

/// The tokens that the service reports, else an estimate from the prompt's `tokens` and the answer.
fn cost(asked: &Asked, tokens: u64) -> u64 {
    let estimated = match &asked.answer {
        Ok(text) => tokens + (text.len() as u64).div_ceil(4),
        Err(error) => failed_call_cost(error, tokens),
    };
    asked.tokens.unwrap_or(estimated)
}

/// Estimates the tokens billed for a failed call.
fn failed_call_cost(error: &CallError, tokens: u64) -> u64 {
    match error {
        CallError::Refused { .. } => 0,
        error if error.reached_nobody() => 0,
        // A service may bill a request that timed out.
        CallError::Unreachable { .. } | CallError::Busy { .. } => tokens,
        // The answer's length is unknown; assume the maximum.
        CallError::BadAnswer { .. } => tokens + u64::from(MAX_ANSWER_TOKENS),
    }
}

/// Parses a model's answer and checks its lessons against the runs.
pub(crate) fn read_lessons(
    text: &str,
    ask: Ask,
    runs: &[&Run],
    by: &str,
    injected: folklore_store::learn::Given<'_>,
) -> Checked {
    match answer::lessons(text) {
        Ok(parsed) => check::lessons(parsed, ask, runs, by, injected),
        Err(problem) => Checked { problems: vec![problem], ..Checked::default() },
    }
}
