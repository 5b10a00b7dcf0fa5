//! Resumes a conversation as its *continuation*: a recorded run that starts with the conversation's steps.
//!
//! A conversation has no lease, which `step` and `end` need. The continuation is never shared, like its conversation.

use folklore_api::{self as api, ApiError, ApiResult, ErrorCode, ResumeRequest, ResumeResponse};
use folklore_banks::RunQuery;
use folklore_event_handlers::{ConversationHandover, Conversations};
use folklore_privacy::redacted;
use folklore_scope::Environment;
use folklore_store::{
    run::Run,
    storage::runs::{
        log::{Lease, NewRun, RunError, RunId},
        state::STATE_PREFIX,
    },
};

use super::{Runs, lookup::name_to_store};
use crate::run_names::{self, Asker, continuation_id};

/// The digits of its id that name a continuation which cannot have its conversation's name.
const NAME_DIGITS: usize = 12;

impl Runs {
    /// Like [`Self::resume`], and falls back to a conversation if `may_read_conversations` is `Ok`.
    pub fn resume_listed(
        &self,
        conversations: &Conversations,
        request: &ResumeRequest,
        may_read_conversations: ApiResult<()>,
    ) -> ApiResult<ResumeResponse> {
        // `resume` refuses an invalid request before anything has changed.
        let (Some(name), None, 0..=api::MAX_K) = (&request.run, &request.task, request.k) else {
            return self.resume(request);
        };
        let query = RunQuery::new(name, None, self.banks.view.environment);
        let named = run_names::resolve(&self.banks, conversations, &query, Asker::Caller, |_| true)?;
        let resume_recorded = || match &named.recorded {
            // The id of a shared run selects one branch, which its name does not.
            Some(run) if !run.shared && run.name != *name => self.resume_named(&run.name, request.k),
            _ => self.resume(request),
        };
        let Some(conversation) = &named.conversation else { return resume_recorded() };
        if !named.has_stale_continuation {
            let has_ended = named.recorded.as_ref().is_some_and(|run| run.ended.is_some());
            match resume_recorded() {
                Err(error) if error.code == ErrorCode::NotFound => {}
                Err(error) if error.code == ErrorCode::Conflict && has_ended && may_read_conversations.is_ok() => {}
                result => return result,
            }
        }
        // Not a refusal, because an SDK begins a named run only if it finds none to resume.
        may_read_conversations.map_err(|refusal| {
            ApiError::not_found(format!("only a conversation has this name, and {}", refusal.message))
        })?;
        self.resume_conversation(conversations, &conversation.id(), request.k)?
            .ok_or_else(|| RunError::Unknown(name.clone()).into())
    }

    /// Resumes a run that stays on this node, by its stored name. It may have been found by an id, in any environment.
    fn resume_named(&self, name: &str, k: usize) -> ApiResult<ResumeResponse> {
        let environment = Environment::of(&self.banks.view.run(&self.banks.store, name)?.tags);
        self.resume_in(environment, &ResumeRequest { run: Some(name.to_owned()), task: None, k })
    }

    /// `None` if the conversation is not stored.
    fn resume_conversation(
        &self,
        conversations: &Conversations,
        id: &str,
        k: usize,
    ) -> ApiResult<Option<ResumeResponse>> {
        let Some((summary, _)) = conversations.listing.get(id, None)? else { return Ok(None) };
        let run_id = continuation_id(&summary);
        let existing = self.banks.store.runs_here().into_iter().find(|run| run.id == run_id);
        match (&existing, summary.outcome) {
            (Some(run), _) if run.lease > 1 => return self.resume_named(&run.name, k).map(Some),
            (None, Some(outcome)) => {
                return Err(RunError::Ended { name: summary.name, outcome, steps: summary.steps }.into());
            }
            _ => {}
        }
        let Some(handover) = conversations.handover(id)? else { return Ok(None) };
        let lease = match existing {
            Some(run) => Lease { name: run.name, number: run.lease },
            None => self.begin_continuation(run_id, &handover)?,
        };
        self.copy_steps(&lease, &handover)?;
        conversations.end_handed_over(id);
        let mut resumed = self.resume_named(&lease.name, k)?;
        let mut notes = vec![format!("this run continues the conversation {id}, whose own agent is not stopped")];
        if handover.dropped_steps > 0 {
            notes.push(format!("the conversation's first {} steps are no longer stored", handover.dropped_steps));
        }
        notes.extend(resumed.note);
        resumed.note = Some(notes.join("\n"));
        Ok(Some(resumed))
    }

    fn begin_continuation(&self, id: RunId, handover: &ConversationHandover) -> ApiResult<Lease> {
        let mut run = Run { steps: Vec::new(), ..handover.run.clone() };
        run.tidy();
        if run.task.is_empty() {
            run.task = "(the conversation's task was not recorded)".into();
        }
        let unnamed = NewRun {
            id,
            name: id.to_string().chars().take(NAME_DIGITS).collect(),
            bank: handover.bank,
            shared: false,
            task_key: Run::key_from_task(&redacted(&run.task)),
            task: run.task,
            domain: run.domain,
            agent: run.agent,
            tags: run.tags,
        };
        self.make_room(Environment::of(&unnamed.tags))?;
        let begin = |new| self.banks.store.begin_run(new, self.ingest.now_ms());
        if let Some(name) = &handover.name
            && !name.starts_with(STATE_PREFIX)
            && let name = name_to_store(&self.banks, name, Environment::of(&unnamed.tags))
            && self.banks.store.run_info(&name).ok().is_none_or(|run| run.id == id)
        {
            match begin(NewRun { name, ..unnamed.clone() }) {
                // A header allows more characters than a recorded run's name.
                Err(RunError::BadName(_)) => {}
                result => return Ok(result?),
            }
        }
        Ok(begin(unnamed)?)
    }

    /// Idempotent, so that the next `resume` completes an interrupted copy.
    fn copy_steps(&self, lease: &Lease, handover: &ConversationHandover) -> ApiResult<()> {
        let store = &self.banks.store;
        let now_ms = self.ingest.now_ms();
        for (n, step) in (1..).zip(&handover.run.steps) {
            store.record_step_with(lease, n, step, &[], now_ms)?;
        }
        if let Some(call) = &handover.open_call {
            store.mark_started(lease, store.run_info(&lease.name)?.steps + 1, call, now_ms)?;
        }
        self.deliveries.record_ids(lease, &handover.given)
    }
}
