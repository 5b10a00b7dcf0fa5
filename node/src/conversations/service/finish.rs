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
    learning::{
        job_plan::{Models, ReflectionKind, RunFacts, plan_jobs},
        reflections::Conversation,
    },
    privacy::readers::PRIVATE_TAG,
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
    /// The same with the agent's messages, from which its examples are made.
    pub dialogue: Run,
    /// What the model reads with the correction, if there is one.
    pub corrected: Option<Conversation>,
    pub facts: RunFacts,
    /// Whether it had an outcome before this end.
    pub had_outcome: bool,
}

impl Conversations {
    /// Handles a `session-end` event. `None` if nothing of the conversation was recorded.
    ///
    /// The caller queues the correction of a conversation that `is_corrected`, and the induction of any other.
    /// `reason` is the grader's, and may be empty.
    pub(crate) fn finish(
        &self,
        mut event: Event,
        models: &Models,
        is_corrected: bool,
        reason: &str,
    ) -> Answer<Option<Finished>> {
        if event.kind != Kind::SessionEnd {
            return Err(ApiError::bad_request("the event must be a session-end"));
        }
        self.routing.route_to_team(&mut event.origin);
        event.redact();
        event.urgent = false;
        let conversation = event.origin.run_id();
        self.recorder.replay(Some(&event))?;
        let had_outcome = self.learner.facts(&conversation, None)?.is_graded();
        let facts = RunFacts { is_corrected, ..self.learner.facts(&conversation, Some(&event))? };
        let plan = plan_jobs(&facts, models);
        let mut corrected = None;
        match plan.reflection {
            Some((ReflectionKind::Correction, _)) => {
                corrected = self.learner.take_for_correction(&conversation, &event)?
            }
            // The end itself queues it, after the extractor has learned.
            Some((ReflectionKind::Routine, _)) if !models.is_requested => {}
            _ => logged(
                "queue a model job",
                self.learner.queue_planned_reflection(&plan, &conversation, Some(&event), reason),
            ),
        }
        self.handle(event)?;
        let finished = self.journals.read(&conversation, |session| {
            let bank = self.routing.target_bank(&session.origin)?;
            let run = to_run(&conversation, session);
            let dialogue = self.dialogue(session)?;
            Ok(Finished { bank, key: self.routing.run_key(session), run, dialogue, corrected, facts, had_outcome })
        });
        finished?.transpose()
    }

    /// The session's dialogue, with the tags that keep its privacy.
    fn dialogue(&self, session: &Session) -> Answer<Run> {
        let mut dialogue = without_user(&session.origin, session.dialogue());
        if self.journals.has_left_its_project(&session.origin)? {
            dialogue.tags.push(PRIVATE_TAG.into());
        }
        Ok(dialogue)
    }

    /// A conversation as [`Self::finish`] would give it now, with where it takes place. `None` if it is not stored.
    pub(crate) fn as_run(&self, id: &str) -> Answer<Option<(Origin, Run)>> {
        self.journals.read(id, |session| (session.origin.clone(), to_run(id, session)))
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
