//! Hands conversations to reflection: at their end, in parts if they are long, and early after an unanswered episode.

use std::time::Duration;

use folklore_protocol::{LessonId, Outcome};

use super::{Conversations, logged};
use crate::{
    advisor::own_calls,
    api::Answer,
    conversations::{
        event::Event,
        journal::Journal,
        session::{Entry, Session},
    },
    learning::{
        induction::reflection::{Digest, Source},
        job_plan::{JobPlan, ReflectionKind, RunFacts, plan_jobs},
        reflections::Conversation,
    },
    privacy::run_policy::RunPolicy,
    recall::results::TrialRun,
};

/// A conversation is queued whenever it has grown by this many steps, which is half of what its journal keeps.
pub(super) const PART_STEPS: u32 = 128;

impl Conversations {
    /// Records the assistant's words and the instruction files that came with an event, unless they are known.
    pub(super) fn record_context(&self, journal: &mut Journal, event: &Event) -> Answer<()> {
        let reflects = self.reflections.plan().is_some();
        let is_needed = reflects || (!event.said.is_empty() && self.keeps_examples(&event.origin));
        if !journal.exists() || journal.session().has_recorded(&event.id) || !is_needed {
            return Ok(());
        }
        let session = journal.session();
        let mut entries = Vec::new();
        if reflects && !event.instructions.is_empty() && event.instructions != session.instructions {
            entries.push(Entry::Instructions { text: event.instructions.clone() });
        }
        // A client reports its last message at a stop, and its transcript may have that only later.
        for (at, text) in event.said.iter().enumerate() {
            if !session.has_just_said(text) && !event.said[..at].contains(text) {
                entries.push(Entry::Said { text: text.clone() });
            }
        }
        Ok(journal.append(entries)?)
    }

    /// Queues the steps of an open conversation that no reflection has covered, if reflection is on.
    pub(super) fn reflect(&self, id: &str) -> Answer<()> {
        self.reflect_at(id, false)
    }

    /// Like [`Self::reflect`]. A conversation that `is_ending` may get a guess instead.
    pub(super) fn reflect_at(&self, id: &str, is_ending: bool) -> Answer<()> {
        let mut facts = self.facts(id, None)?;
        facts.is_under_trials &= is_ending;
        self.queue_planned_reflection(&plan_jobs(&facts, &self.reflections.models()), id, None, "")
    }

    /// What a conversation's jobs depend on. `end` is its last event, which is not recorded yet.
    pub(super) fn facts(&self, id: &str, end: Option<&Event>) -> Answer<RunFacts> {
        self.journals.with(id, |journal| {
            let session = journal.session();
            let outcome = end.and_then(|event| event.outcome).filter(|it| *it != Outcome::Unknown).or(session.outcome);
            let is_counted = journal.exists() && outcome.is_some() && !session.is_control();
            Ok(RunFacts {
                outcome,
                is_conversation: true,
                is_under_trials: is_counted
                    && self.ingest.library().runs_trials(&self.bank_of(&session.origin))
                    && !self.has_left_its_project(&session.origin)?,
                is_unanswered: self.ingest.library().ledger.is_unanswered(&self.run_key(session)),
                has_project: true,
                has_steps: session.steps > 0,
                ..RunFacts::default()
            })
        })
    }

    /// Queues the guess or the reflection of a plan. `reason` is the grader's, and may be empty.
    pub(super) fn queue_planned_reflection(
        &self,
        plan: &JobPlan,
        id: &str,
        end: Option<&Event>,
        reason: &str,
    ) -> Answer<()> {
        let is_about_grade = match plan.reflection {
            Some((ReflectionKind::Selective, _)) => end.is_some(),
            _ => plan.replaces_routine(),
        };
        let found = self.journals.with(id, |journal| {
            // A conversation that ended while reflection was off gets no model call when it expires.
            if plan.reflection.is_none() || !journal.exists() || (journal.is_ended() && !is_about_grade) {
                return Ok(None);
            }
            let session = journal.session();
            Ok(Some((self.to_reflect_on(id, session, end)?, self.run_key(session), session.given())))
        })?;
        let Some((mut conversation, key, given)) = found else { return Ok(()) };
        if !reason.is_empty() {
            let strictness = self.ingest.library().strictness(&conversation.digest.source.bank);
            conversation.explain_outcome(reason, strictness);
        }
        self.creation_of(conversation.digest.source.bank).map_or(Ok(()), |create| create())?;
        let given: Vec<LessonId> = given.into_iter().map(|(_, lesson)| lesson).collect();
        self.reflections.queue_planned_reflection(plan, conversation, &TrialRun { key, given: &given }).map(drop)
    }

    /// The whole conversation, even if it has ended. It gets no ordinary reflection after this call.
    pub(super) fn take_for_correction(&self, id: &str, end: &Event) -> Answer<Option<Conversation>> {
        let found = self.journals.with(id, |journal| {
            if !journal.exists() {
                return Ok(None);
            }
            self.to_reflect_on(id, journal.session(), Some(end)).map(Some)
        })?;
        if let Some(conversation) = &found {
            self.creation_of(conversation.digest.source.bank).map_or(Ok(()), |create| create())?;
            self.reflections.skip(conversation)?;
            self.reflections.skip_guess(conversation)?;
        }
        Ok(found)
    }

    fn to_reflect_on(&self, id: &str, session: &Session, end: Option<&Event>) -> Answer<Conversation> {
        let reported = end.and_then(|event| event.outcome).or(session.outcome);
        // The prompts may be about any of its projects.
        let is_private = self.has_left_its_project(&session.origin)?;
        let bank = if is_private { self.local_bank() } else { self.target_bank(&session.origin)? };
        let policy = RunPolicy::of_conversation(session.projects(), is_private, session.origin.unattended);
        let source = Source {
            session: session.origin.session.clone(),
            drops_personal: session.origin.confined,
            is_control: session.is_control(),
            // The rules learn after an unattended conversation's last step, and its author may replace what they wrote.
            ended_ms: if session.origin.unattended { self.ingest.now_ms() } else { session.touched_ms },
            outcome: reported.unwrap_or(Outcome::Unknown),
            instructions: session.instructions.clone(),
            unreported: unreported(session),
            work: session.work.clone(),
            ..Source::new(id.to_owned(), session.origin.agent.clone(), bank, policy, session.began_ms)
        };
        let transcript = session.transcript(end.map_or(&[], |event| &event.said));
        // A session that is resumed after its journal was deleted counts its steps from the start.
        let identity = format!("{id} {}", session.began_ms);
        Ok(Conversation { identity, steps: session.steps as usize, digest: Digest { source, transcript } })
    }

    /// Queues the conversations that left an episode unanswered, ended their turn, and have been idle for `wait`.
    pub(super) fn reflect_on_unanswered(&self, wait: Duration) -> Answer<()> {
        let idle = self.journals.open_and_idle(wait)?;
        if idle.is_empty() {
            return Ok(());
        }
        let before_ms = self.ingest.now_ms().saturating_sub(wait.as_millis() as u64);
        for episode in self.episodes.unanswered(before_ms)? {
            let id = &episode.conversation;
            let is_due = idle.contains(id) && !self.reflections.was_hastened(&episode.id);
            if is_due && self.journals.with(id, |journal| Ok(journal.session().unlearned == 0))? {
                let queued = self.reflect(id).and_then(|()| self.reflections.note_hastened(episode.bank, &episode.id));
                logged("queue a reflection", queued);
            }
        }
        Ok(())
    }
}

/// The lessons that came during the recent steps and after the agent's own last report, the latest first.
fn unreported(session: &Session) -> Vec<LessonId> {
    let first_step = session.numbered_steps().next().map_or(0, |(n, ..)| n.saturating_sub(1));
    let reports = session.numbered_steps().filter(|(.., step)| own_calls::is_reporting(&step.action));
    let since = reports.map(|(n, ..)| n).max().unwrap_or(first_step);
    let offers = session.contexts().flat_map(|(_, context)| context.offers.values());
    let mut given: Vec<_> = offers.filter(|offer| offer.was_injected() && offer.step >= since).collect();
    given.sort_by_key(|offer| offer.step);
    given.iter().rev().map(|offer| offer.lesson).collect()
}
