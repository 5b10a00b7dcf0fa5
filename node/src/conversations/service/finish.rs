//! Ends a conversation, and turns it into a finished run or hands it over to a recorded one.

use folklore_protocol::{BankId, LessonId, Outcome};
use folklore_store::run::{Run, RunStatus, Step};

use super::{Conversations, learner::without_user, logged};
use crate::{
    api::{ApiError, ApiResult, Grade},
    conversations::{
        event::{Event, Kind, Origin},
        names::given_name,
        retention::Expiry,
        session::Session,
    },
    learning::ingest::LiveRun,
    learning::{
        job_plan::{JobPlan, Models, ReflectionKind, RunFacts, plan_jobs},
        writer::CapturedRun,
    },
    precedents,
    privacy::readers::PRIVATE_TAG,
    stats::run_ledger::RunKey,
};

/// A conversation that has ended.
pub(crate) struct Finished {
    /// The bank that gets its lessons.
    pub bank: BankId,
    /// Its name among the results of runs.
    pub key: RunKey,
    pub live: LiveRun,
    /// Its recent steps and its outcome.
    pub run: Run,
    /// The same with the agent's messages, from which its examples are made.
    pub dialogue: Run,
    /// The case of a corrected conversation. It is taken in once its run is stored, because it cites that.
    pub corrected: Option<CapturedRun>,
    pub facts: RunFacts,
    /// The jobs that follow from `facts`.
    pub plan: JobPlan,
    /// Whether it had an outcome before this end.
    pub had_outcome: bool,
    /// If the grade has replaced its corrections, the lessons from it that stay in use.
    pub staying_lessons: Vec<LessonId>,
}

/// What a recorded run needs to continue a conversation.
pub(crate) struct Handover {
    pub bank: BankId,
    /// The name that its agent gave it.
    pub name: Option<String>,
    /// Its task and its recent steps.
    pub run: Run,
    /// The agent's last call, if no result has come.
    pub open_call: Option<Step>,
    /// The number of earlier steps that the journal no longer has.
    pub dropped_steps: u32,
    pub given: Vec<LessonId>,
}

impl Conversations {
    /// Handles a `session-end` event. `None` if nothing of the conversation was recorded.
    ///
    /// The caller queues the grade's correction, or without one the conversation's induction.
    pub(crate) fn finish(&self, mut event: Event, models: &Models, grade: &Grade) -> ApiResult<Option<Finished>> {
        if event.kind != Kind::SessionEnd {
            return Err(ApiError::bad_request("the event must be a session-end"));
        }
        self.routing.route_to_team(&mut event.origin);
        self.routing.prepare_for_examples(&mut event);
        event.redact();
        event.urgent = false;
        let conversation = event.origin.run_id();
        self.recorder.replay(Some(&event))?;
        let staying_lessons = self.learner.withdraw_corrections(&conversation, grade)?;
        let had_outcome = self.learner.facts(&conversation, None)?.is_graded();
        let facts = RunFacts { is_corrected: grade.corrects(), ..self.learner.facts(&conversation, Some(&event))? };
        let plan = plan_jobs(&facts, models);
        let mut corrected = None;
        event.plan = match plan.reflection {
            Some((ReflectionKind::Correction, _)) => {
                corrected = self.learner.take_for_correction(&conversation, &event)?;
                Some(JobPlan::default())
            }
            Some((ReflectionKind::Routine, _)) if !models.is_requested => Some(plan.clone()),
            _ => {
                // The model must be shown what the extractor learns from this run, or it would write that again.
                if plan.reflection.is_some() {
                    logged(
                        "learn",
                        self.journals.learning(&conversation, || self.learner.learn_and_announce(&conversation)),
                    );
                }
                let queued = self.learner.queue_planned_reflection(&plan, &conversation, Some(&event), Some(grade));
                // After an error the end tries again, as it would after an idle timeout.
                logged("queue a model job", queued.map(|()| Some(JobPlan::default())))
            }
        };
        self.handle(event)?;
        let finished = self.journals.read(&conversation, |session| {
            let bank = self.routing.target_bank(&session.origin)?;
            let run = to_run(&conversation, session);
            let dialogue = self.dialogue(session)?;
            let key = self.routing.run_key(session);
            let name = given_name(&session.origin).unwrap_or(&conversation).to_owned();
            let origin = precedents::Origin::Conversation { name };
            let live = LiveRun { origin, key: conversation.clone(), follows_exception: facts.follows_exception };
            Ok(Finished { bank, key, live, run, dialogue, corrected, facts, plan, had_outcome, staying_lessons })
        });
        finished?.transpose()
    }

    /// The session's dialogue, with the tags that keep its privacy.
    fn dialogue(&self, session: &Session) -> ApiResult<Run> {
        let mut dialogue = without_user(&session.origin, session.dialogue());
        if self.journals.has_left_its_project(&session.origin)? {
            dialogue.tags.push(PRIVATE_TAG.into());
        }
        Ok(dialogue)
    }

    /// A conversation as [`Self::finish`] would give it now, with where it takes place. `None` if it is not stored.
    pub(crate) fn as_run(&self, id: &str) -> ApiResult<Option<(Origin, Run)>> {
        self.journals.read(id, |session| (session.origin.clone(), to_run(id, session)))
    }

    /// `None` if the conversation is not stored. Creates the local bank if the continuation is its first use.
    pub(crate) fn handover(&self, id: &str) -> ApiResult<Option<Handover>> {
        let found = self.journals.read(id, |session| -> ApiResult<Handover> {
            let mut run = Run { task: session.task.clone(), ..self.dialogue(session)? };
            if session.origin.unattended {
                // A journal gives every conversation the domain of a coding agent.
                run.domain.clear();
            }
            let open_call = run.steps.pop_if(|step| step.is_call() && session.answer.as_ref() == Some(&step.action));
            Ok(Handover {
                bank: self.routing.target_bank(&session.origin)?,
                name: given_name(&session.origin).map(String::from),
                run,
                open_call,
                dropped_steps: session.numbered_steps().next().map_or(0, |(n, ..)| n - 1),
                given: session.given().into_iter().map(|(_, lesson)| lesson).collect(),
            })
        })?;
        let Some(handover) = found.transpose()? else { return Ok(None) };
        self.routing.creation_of(handover.bank).map_or(Ok(()), |create| create())?;
        Ok(Some(handover))
    }

    /// Ends a conversation as its idle timeout would. After an error, that timeout tries again.
    pub(crate) fn end_handed_over(&self, id: &str) {
        logged("end a resumed conversation", self.journals.learning(id, || self.learner.expire(id, Expiry::End)));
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
