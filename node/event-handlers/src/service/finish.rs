//! Takes the request that ends a conversation, or hands the conversation over to a recorded run.

use folklore_api::{ApiError, ApiResult};
use folklore_events::{ConversationEnd, ConversationEnded, DropCause, EventKind, GRADE_WITHOUT_RUN};
use folklore_model_jobs::Models;
use folklore_protocol::{BankId, LessonId};
use folklore_run_log::given_name;
use folklore_store::run::{Run, Step};

use super::{Conversations, end_report::EndReport, finished_runs::dialogue, logged};
use crate::retention::Expiry;

/// What a recorded run needs to continue a conversation.
pub struct ConversationHandover {
    pub bank: BankId,
    /// The name that its agent gave it.
    pub name: Option<String>,
    /// Its task and its recent steps.
    pub run: Run,
    /// The agent's last call, if no result has come.
    pub open_call: Option<Step>,
    /// The number of earlier steps that the run log no longer has.
    pub dropped_steps: u32,
    pub given: Vec<LessonId>,
}

impl Conversations {
    /// Records a conversation's last event, and ends it. `models` may read it.
    ///
    /// Without a judge, a labelled run goes to the configured model, or else to the extractor. Its fixes were learned and
    /// counted while it ran.
    pub fn finish(&self, mut ending: ConversationEnd, models: Models) -> ApiResult<ConversationEnded> {
        // A bare outcome comes from the header of a model call, whose sender never sees this reply.
        let is_sender_waiting = ending.grade.is_some() || ending.correction.is_some();
        let grade = ending.take_grade()?;
        let ConversationEnd { mut event, answer, .. } = ending;
        if event.kind != EventKind::SessionEnd {
            return Err(ApiError::bad_request("the event must be a session-end"));
        }
        let mut answer = self.receipts.last_answer(&event.origin)?.or(answer);
        event.said.extend(answer.clone());
        if let Some(team) = self.routing.route_to_team(&mut event.origin) {
            team.note_activity();
        }
        self.routing.prepare_for_examples(&mut event);
        event.redact();
        event.urgent = false;
        self.recorder.replay(Some(&event))?;

        let id = event.origin.run_id();
        let staying_lessons = self.ender.withdraw_corrections(&id, &grade)?;
        let (had_outcome, mut follow_up) = self.run_log.with(&id, |file| {
            event.said.iter_mut().chain(&mut answer).for_each(|text| file.session().passwords.mask_later(text));
            let had_outcome = file.session().outcome.is_some();
            Ok((had_outcome, self.recorder.record(file, &event, None)?))
        })?;
        follow_up.learning = None;
        self.backlog.complete(follow_up, |_| Ok(()))?;
        let report = EndReport { grade, answer, last_words: event.said, models, had_outcome, staying_lessons };
        match self.run_log.learning(&id, || self.ender.end_reported(&id, &report))? {
            Some(ended) => Ok(ended),
            None => self.end_unknown(&report, is_sender_waiting),
        }
    }

    /// Refuses the grade of a conversation that was never recorded. `doctor` reports it if its sender cannot be told.
    fn end_unknown(&self, report: &EndReport, is_sender_waiting: bool) -> ApiResult<ConversationEnded> {
        if !report.has_grade() && report.grade.correction.is_none() {
            return Ok(ConversationEnded { warning: report.unread_correction(false), ..ConversationEnded::default() });
        }
        if !is_sender_waiting {
            self.recorder.losses.add_dropped(DropCause::Grade, 1);
        }
        Err(ApiError::not_found(GRADE_WITHOUT_RUN))
    }

    /// `None` if the conversation is not stored. Creates the local bank if the continuation is its first use.
    pub fn handover(&self, id: &str) -> ApiResult<Option<ConversationHandover>> {
        let found = self.run_log.read(id, |session| -> ApiResult<ConversationHandover> {
            let mut run = Run { task: session.task.clone(), ..dialogue(&self.run_log, session)? };
            if session.origin.unattended {
                // The run log gives every conversation the domain of a coding agent.
                run.domain.clear();
            }
            let open_call = run.steps.pop_if(|step| step.is_call() && session.answer.as_ref() == Some(&step.action));
            Ok(ConversationHandover {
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
    pub fn end_handed_over(&self, id: &str) {
        logged("end a resumed conversation", self.run_log.learning(id, || self.ender.expire(id, Expiry::End)));
    }
}
