//! Finds a run of this node in either store of steps, and gives it its grade.

use folklore_api::{self as api, ApiError, ApiResult, EndResponse, Grade, InBank};
use folklore_banks::{RunQuery, archive, stored_names};
use folklore_event_handlers::{Alias, NamedConversation};
use folklore_events::{ConversationEnd, Event, EventKind, NameHash, Origin, RunTag};
use folklore_fixes::tags::{PRIVATE_TAG, Tags};
use folklore_protocol::{Outcome, RunDigest};
use folklore_scope::Environment;
use folklore_store::{
    run::{Run, digest_hex},
    storage::runs::log::{Lease, RunInfo},
};

use super::{Grades, Submission};
use crate::run_names::{self, Asker};

pub(super) struct Found {
    began_ms: u64,
    target: Target,
}

enum Target {
    Open(Lease),
    Finished(RunDigest),
    Conversation(Box<NamedConversation>),
}

impl Grades {
    /// Ends a run for the agent that has its lease. `None` if this node has no such run.
    pub(super) fn end_leased(&self, lease: &Lease, grade: Grade) -> ApiResult<Option<InBank<EndResponse>>> {
        let banks = self.memory.banks();
        let Ok(run) = banks.view.run(&banks.store, &lease.name) else { return Ok(None) };
        let found = Found { began_ms: 0, target: Target::Open(Lease { name: run.name, number: lease.number }) };
        self.apply(found, grade.into(), None).map(Some)
    }

    fn end_recorded(&self, lease: &Lease, grade: Grade) -> ApiResult<InBank<EndResponse>> {
        let ended = self.memory.services().runs.grade(lease.to_string(), grade)?;
        self.conversations.aliases.add(Alias {
            name: stored_names::alias_of(&lease.name),
            target: NameHash::of(&ended.response.digest),
            at_ms: self.memory.ingest().now_ms(),
        });
        Ok(ended)
    }

    /// The latest visible run that matches `query`.
    pub(super) fn find(&self, query: &RunQuery, grader: Asker) -> ApiResult<Option<Found>> {
        let banks = self.memory.banks();
        let named = run_names::resolve(banks, &self.conversations, query, grader, |it| self.may_reach(it, grader))?;
        let conversation =
            named.conversation.map(|it| Found { began_ms: it.began_ms, target: Target::Conversation(it.into()) });
        let recorded = match named.recorded {
            Some(run) => self.gradable(run, grader)?,
            None => {
                let latest = self.all_finished(query, grader)?.into_iter().next();
                latest.map(|(digest, began_ms)| Found { began_ms, target: Target::Finished(digest) })
            }
        };
        Ok(conversation.into_iter().chain(recorded).max_by_key(|found| found.began_ms))
    }

    /// Choosing a bank for hooks shares their lessons, but not the user's conversations.
    pub(super) fn may_reach(&self, origin: &Origin, grader: Asker) -> bool {
        let is_own = grader == Asker::Caller && (origin.confined || self.memory.banks().view.bank.is_none());
        origin.unattended || is_own
    }

    /// How gateways refer to the run of `query`. `None` if it is known to be none of theirs.
    pub(super) fn gateway_tag(&self, query: &RunQuery) -> ApiResult<Option<RunTag>> {
        Ok(match self.find(query, Asker::Caller)?.map(|found| found.target) {
            Some(Target::Conversation(conversation)) => conversation.gateway_tag(),
            Some(Target::Open(_) | Target::Finished(_)) => None,
            None => Some(query.name.into()),
        })
    }

    /// The age for an offer. Of the parts of a gateway's run, the one with the latest step has the most.
    pub(super) fn age_ms(&self, found: &Found) -> ApiResult<u64> {
        let part = match &found.target {
            Target::Conversation(conversation) => self.conversations.part_of(conversation)?,
            Target::Open(_) | Target::Finished(_) => None,
        };
        Ok(self.memory.ingest().now_ms().saturating_sub(part.map_or(found.began_ms, |part| part.touched_ms)))
    }

    pub(super) fn is_gradable(&self, run: &RunInfo, grader: Asker) -> ApiResult<bool> {
        let is_hidden = grader == Asker::Member && run.tags.has(PRIVATE_TAG);
        // After a takeover, the grade belongs to the other node's branch.
        Ok(!is_hidden && self.memory.services().runs.failover.successor(run)?.is_none())
    }

    fn gradable(&self, run: RunInfo, grader: Asker) -> ApiResult<Option<Found>> {
        if !self.is_gradable(&run, grader)? {
            return Ok(None);
        }
        let target = match run.ended {
            Some(ended) => Target::Finished(ended.digest),
            None => Target::Open(Lease { name: run.name, number: run.lease }),
        };
        Ok(Some(Found { began_ms: run.began_ms, target }))
    }

    /// Finds finished runs by their digest, or by a name that the store has forgotten. The latest comes first, and each
    /// has the time of its end, or zero if that is unknown.
    pub(super) fn all_finished(&self, query: &RunQuery, grader: Asker) -> ApiResult<Vec<(RunDigest, u64)>> {
        let mut finished = Vec::new();
        let banks = self.memory.banks();
        let names = stored_names::aliases_for(&query.name, banks.view.environment);
        let aliases = names.iter().flat_map(|name| self.conversations.aliases.of(name).into_iter().rev());
        for (target, ended_ms) in aliases.map(|alias| (alias.target, alias.at_ms)).chain([(query.name, 0)]) {
            let NameHash(digest) = target;
            let Some(row) = banks.store.run(&digest)? else { continue };
            let is_visible =
                banks.all().iter().any(|bank| row.task_key.starts_with(&archive::task_in_bank(&bank.id, "")));
            if !is_visible {
                continue;
            }
            let run = archive::decode(&row)?;
            let is_asked_for = if target == query.name { Asker::uses_ids_of } else { Asker::uses_names_of };
            if is_asked_for(grader, Environment::of(&run.tags), banks, query)
                && (grader == Asker::Caller || is_open_to_members(&run))
            {
                finished.push((digest, ended_ms));
            }
        }
        Ok(finished)
    }

    pub(super) fn apply(
        &self,
        found: Found,
        submission: Submission,
        warning: Option<&str>,
    ) -> ApiResult<InBank<EndResponse>> {
        if !submission.verdicts.is_empty() {
            self.conversations.check_takes_evaluations()?;
        }
        let is_plain_end = submission.grade.is_plain_end();
        let mut ended = match found.target {
            Target::Open(lease) => self.end_recorded(&lease, submission.grade),
            Target::Finished(digest) => self.memory.services().runs.grade(digest_hex(&digest), submission.grade),
            Target::Conversation(conversation) => self.end_conversation(*conversation, submission),
        }?;
        ended.response.name = stored_names::given_name(&ended.response.name).to_owned();
        if !is_plain_end {
            self.add_warnings(&mut ended, warning);
        }
        Ok(ended)
    }

    fn end_conversation(&self, found: NamedConversation, submission: Submission) -> ApiResult<InBank<EndResponse>> {
        let Submission { mut grade, verdicts, .. } = submission;
        let is_evaluation = !verdicts.is_empty();
        // An evaluation may be about one span of a run that is still at work.
        if is_evaluation && found.is_incomplete() {
            return Err(ApiError::unavailable("the trace's root span has not come"));
        }
        let bank = found.bank;
        let before = self.conversations.prepare_for_grade(found, verdicts)?;
        if is_evaluation {
            grade.outcome = before.verdicts.outcome();
            if grade.outcome == Outcome::Success {
                // The failure that it explains has been overruled.
                grade.correction = None;
                grade.expected = None;
            }
        }
        let outcome = grade.known_outcome().unwrap_or(before.outcome);
        let may_change_answer = grade.expected.is_some() || grade.replaces_corrections();
        let has_new_score = grade.score.is_some() && {
            let id = before.origin.run_id();
            let row = self.memory.ingest().usage().ended.find(|row| row.id == id);
            !api::is_same_score(grade.score, row.and_then(|row| row.score))
        };
        let id = NameHash::of(&before.origin.run_id());
        let event = Event::new("end".into(), before.origin, EventKind::SessionEnd);
        let ending = ConversationEnd { event, answer: None, judge: None, correction: None, grade: Some(grade) };
        let ended = self.memory.services().jobs.end_conversation(&self.conversations, ending)?;
        if let Some(digest) = &ended.run {
            // A later grade for the digest must reach the conversation, and not only its stored run.
            let at_ms = self.memory.ingest().now_ms();
            self.conversations.aliases.add(Alias { name: NameHash::of(digest), target: id, at_ms });
        }
        let queued = ended.queued.unwrap_or(0);
        let warning = ended.warning.map(|reason| api::NoLesson { run: before.name.clone(), reason });
        let response = EndResponse {
            name: before.name,
            outcome,
            digest: ended.run.unwrap_or_default(),
            steps: before.steps,
            state: String::new(),
            known: before.has_ended && outcome == before.outcome && queued == 0 && !may_change_answer && !has_new_score,
            lessons: Vec::new(),
            replaced: Vec::new(),
            queued,
            no_lesson: Vec::from_iter(warning),
            redacted: Vec::new(),
        };
        Ok(InBank { response, bank: self.memory.banks().all().iter().find(|it| it.id == bank).map(Into::into) })
    }
}

/// Lessons cite the digests of their runs, which must not give members a way into a user's own transcripts.
fn is_open_to_members(run: &Run) -> bool {
    let is_users_own = run.is_private() && run.domain == "coding";
    !is_users_own && !run.tags.has(PRIVATE_TAG)
}
