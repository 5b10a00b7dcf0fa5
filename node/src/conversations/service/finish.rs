//! Ends a conversation, and turns it into a finished run.

use folklore_protocol::{BankId, Outcome};
use folklore_store::run::{Run, RunStatus};

use super::{Conversations, logged, record::without_user};
use crate::{
    api::{Answer, ApiError},
    conversations::{
        event::{Event, Kind, Origin},
        session::Session,
    },
    learning::{induction::Plan, reflections::Conversation},
    stats::run_ledger::RunKey,
};

/// A conversation that has ended.
pub(crate) struct Finished {
    /// The bank that gets its lessons.
    pub bank: BankId,
    /// Its name among the results of runs.
    pub key: RunKey,
    /// Its recent steps and its outcome.
    pub run: Run,
    /// What the model reads with the correction, if there is one.
    pub corrected: Option<Conversation>,
    /// Whether the model guesses why it has failed, so that its run needs no further job.
    pub is_guessed: bool,
}

impl Conversations {
    /// Handles a `session-end` event. `None` if nothing of the conversation was recorded.
    ///
    /// A `judge` reflects on the conversation in place of the configured model. If it `is_corrected`, the caller
    /// queues the reflection.
    pub(crate) fn finish(
        &self,
        mut event: Event,
        judge: Option<&Plan>,
        is_corrected: bool,
    ) -> Answer<Option<Finished>> {
        if event.kind != Kind::SessionEnd {
            return Err(ApiError::bad_request("the event must be a session-end"));
        }
        self.route_to_team(&mut event.origin);
        event.redact();
        event.urgent = false;
        let conversation = event.origin.run_id();
        let mut corrected = None;
        let mut is_guessed = false;
        if is_corrected {
            self.replay(Some(&event))?;
            corrected = self.take_for_correction(&conversation, &event)?;
        } else {
            self.replay(Some(&event))?;
            is_guessed = logged("queue a guess", self.guess(&conversation, Some(&event), judge));
            if let Some(plan) = judge {
                logged("queue a reflection", self.reflect_with(plan, &conversation, Some(&event)));
            }
        }
        self.handle(event)?;
        self.journals.with(&conversation, |journal| {
            if !journal.exists() {
                return Ok(None);
            }
            let bank = self.target_bank(&journal.session().origin)?;
            let run = to_run(&conversation, journal.session());
            Ok(Some(Finished { bank, key: self.run_key(journal.session()), run, corrected, is_guessed }))
        })
    }

    /// A conversation as [`Self::finish`] would give it now, with where it takes place. `None` if it is not stored.
    pub(crate) fn as_run(&self, id: &str) -> Answer<Option<(Origin, Run)>> {
        self.journals.with(id, |journal| {
            Ok(journal.exists().then(|| (journal.session().origin.clone(), to_run(id, journal.session()))))
        })
    }
}

fn to_run(id: &str, session: &Session) -> Run {
    let mut run = without_user(&session.origin, session.recent_run());
    run.outcome.status = match session.outcome {
        Some(Outcome::Success) => RunStatus::Success,
        Some(Outcome::Failure) => RunStatus::Failure,
        Some(Outcome::Partial) => RunStatus::Partial,
        Some(Outcome::Unknown) | None => RunStatus::Unknown,
    };
    // Attempts at one task share a key, and identical ones get different digests.
    run.task_key = Run::key_from_task(&run.task);
    run.attempt = id.get(..8).and_then(|digits| u32::from_str_radix(digits, 16).ok());
    run
}
