//! Learns from conversations by the rules, ends and deletes them, and hands them to reflection.
//!
//! A reflection comes at the end, in parts if the conversation is long, and early after an unanswered episode.

use std::{sync::Arc, time::Duration};

use folklore_protocol::{LessonId, Outcome};
use folklore_store::run::Run;

use super::{Counters, Routing, logged};
use crate::{
    advisor::own_calls,
    api::{ApiResult, Grade},
    conversations::{
        event::{Event, Origin},
        journal::Journals,
        retention::Expiry,
        session::{JournalEntry, Session},
    },
    learning::{
        episodes::Episodes,
        ingest::{Ingest, unattended},
        job_plan::{JobPlan, ReflectionKind, RunFacts, plan_jobs},
        teaching::Teacher,
        writer::{CapturedRun, JobInput, LessonWriter, Source},
    },
    privacy::run_policy::RunPolicy,
    recall::results::TrialRun,
    sharing::mailbox::Mailboxes,
};

/// A conversation is queued whenever it has grown by this many steps, which is half of what its journal keeps.
pub(super) const PART_STEPS: u32 = 128;
/// The steps that are checked for a new fix. The rules look for a retry up to 24 steps after its failure.
const FIX_STEPS: usize = 32;

/// Why a conversation is learned from.
#[derive(Clone, Copy)]
pub(super) enum Learning {
    /// Its window of steps is filling up.
    Window,
    /// It has grown by as much as one reflection reads.
    Part,
    /// This step of an unattended agent may have got past an error.
    Fix {
        step: u32,
    },
    Turn,
    End,
}

pub(crate) struct Learner {
    pub(super) ingest: Ingest,
    pub(super) episodes: Episodes,
    pub(super) teacher: Teacher,
    pub(super) lesson_writer: LessonWriter,
    pub(super) mailboxes: Arc<Mailboxes>,
    pub(super) journals: Arc<Journals>,
    pub(super) routing: Arc<Routing>,
    pub(super) counters: Arc<Counters>,
}

impl Learner {
    /// `plan` has the jobs of an end that was planned before it was recorded.
    pub(super) fn teach(&self, id: &str, learning: Learning, plan: Option<JobPlan>) -> ApiResult<Vec<LessonId>> {
        match learning {
            // An earlier follow-up has done it.
            Learning::Window if !self.journals.with(id, |journal| Ok(journal.session().is_window_due()))? => {
                Ok(Vec::new())
            }
            Learning::Fix { step } if !self.needs_extraction(id, step)? => Ok(Vec::new()),
            Learning::Window | Learning::Fix { .. } | Learning::Turn => self.learn(id),
            Learning::Part => {
                let learned = self.learn(id);
                logged("queue a reflection", self.reflect_at(id, false));
                learned
            }
            Learning::End => self.conclude(id, Expiry::End, plan).map(|()| Vec::new()),
        }
    }

    /// Most successes after an error show no new fix, and the last steps tell that much faster than the whole window.
    /// They stay unlearned, so the next extraction still reads them with all their context.
    fn needs_extraction(&self, id: &str, step: u32) -> ApiResult<bool> {
        let recent = self.journals.read(id, |session| {
            if session.steps as usize <= FIX_STEPS || session.is_window_due() {
                return None;
            }
            session.run_up_to(step, FIX_STEPS).map(|(run, learned)| (without_user(&session.origin, run), learned))
        })?;
        if recent.flatten().is_none_or(|(run, learned)| unattended::has_new_fix(run, learned)) {
            return Ok(true);
        }
        self.journals.with(id, |journal| {
            journal.checked_step = Some(step);
            Ok(false)
        })
    }

    /// Extracts lessons from the recent steps by the rules. The caller holds the conversation's lock for learning.
    ///
    /// After an error the steps stay unlearned, and the next turn or the idle timeout tries again.
    pub(super) fn learn(&self, id: &str) -> ApiResult<Vec<LessonId>> {
        let unlearned = self.journals.with(id, |journal| {
            let session = journal.session();
            Ok((session.unlearned > 0).then(|| (session.without_steps(), session.runs_by_agent())))
        })?;
        let Some((session, runs)) = unlearned else { return Ok(Vec::new()) };
        let bank = self.routing.target_bank(&session.origin)?;
        let audience = self.routing.audience(&session);
        self.routing.creation_of(bank).map_or(Ok(()), |create| create())?;
        let is_teams = !session.origin.is_mixed() && self.mailboxes.of_project(&audience.projects).is_some();
        let ingest = if session.origin.confined { self.ingest.without_personal() } else { self.ingest.clone() };
        let mut ids = Vec::new();
        for mut run in runs.into_iter().map(|run| without_user(&session.origin, run)) {
            // Outside a team's bank, only the second tag tells a fork's lessons from the original's.
            if !is_teams {
                run.tags.extend(audience.projects.get(1).cloned());
            }
            ids.extend(ingest.learn(&bank, &session.origin.session, run)?);
        }
        session.new_rules.iter().try_for_each(|rule| self.teacher.enact(&bank, &audience, rule))?;
        if session.origin.unattended {
            // There is no user to announce them to.
            ids.clear();
        }
        let steps = session.unlearned;
        let rules = session.new_rules.len();
        self.journals.with(id, |journal| {
            let is_all = journal.session().unlearned == steps;
            Ok(journal.append(vec![if is_all {
                JournalEntry::Learned
            } else {
                JournalEntry::LearnedFirst { steps, rules }
            }])?)
        })?;
        Ok(ids)
    }

    pub(super) fn learn_and_announce(&self, id: &str) -> ApiResult<()> {
        self.teacher.announce_later(&self.learn(id)?)
    }

    pub(super) fn expire(&self, id: &str, expiry: Expiry) -> ApiResult<()> {
        self.conclude(id, expiry, None)
    }

    fn conclude(&self, id: &str, expiry: Expiry, plan: Option<JobPlan>) -> ApiResult<()> {
        let learned = self.learn_and_announce(id);
        // After an error the conversation stays open, and the idle timeout tries again.
        let learned = learned.and(self.counters.count_results(id, expiry));
        let learned = learned.and(match plan {
            Some(plan) => self.queue_planned_reflection(&plan, id, None, None),
            // A conversation that expires has had its guess, or ended while its bank had no trials.
            None => self.reflect_at(id, expiry == Expiry::End),
        });
        match expiry {
            Expiry::End => {
                learned.and(self.counters.save_final_counts(id))?;
                // A step that came during the extraction keeps it open.
                self.journals.with(id, |journal| Ok(journal.set_ended(journal.session().unlearned == 0)?))
            }
            // The conversation is deleted even if learning failed, because the disk may be full.
            Expiry::Delete => self.delete(id).and(learned),
        }
    }

    /// Deletes a conversation without learning from it.
    pub(crate) fn delete_run(&self, id: &str) -> ApiResult<()> {
        self.journals.learning(id, || self.lesson_writer.erase_conversation(id).and_then(|()| self.delete(id)))
    }

    fn delete(&self, id: &str) -> ApiResult<()> {
        self.episodes.erase_conversation(id)?;
        self.lesson_writer.intake.corrections.erase(id)?;
        logged("expire a graded run", self.lesson_writer.expire_conversation(id));
        logged("count a conversation", self.counters.save_final_counts(id));
        self.journals.with(id, |journal| Ok(journal.delete()?))?;
        Ok(self.journals.sync_deletions()?)
    }

    /// Queues the steps that no reflection has covered. A conversation that `is_ending` may get a guess instead.
    pub(super) fn reflect_at(&self, id: &str, is_ending: bool) -> ApiResult<()> {
        let mut facts = self.facts(id, None)?;
        facts.is_under_trials &= is_ending;
        self.queue_planned_reflection(&plan_jobs(&facts, &self.lesson_writer.models()), id, None, None)
    }

    /// What a conversation's jobs depend on. `end` is its last event, which is not recorded yet.
    pub(super) fn facts(&self, id: &str, end: Option<&Event>) -> ApiResult<RunFacts> {
        self.journals.with(id, |journal| {
            let session = journal.session();
            let outcome = end.and_then(|event| event.outcome).filter(|it| *it != Outcome::Unknown).or(session.outcome);
            let is_counted = journal.exists() && outcome.is_some() && !session.is_control();
            let library = self.ingest.library();
            let key = self.routing.run_key(session);
            let given = Vec::from_iter(session.given().into_iter().map(|(_, lesson)| lesson));
            Ok(RunFacts {
                outcome,
                is_conversation: true,
                is_under_trials: is_counted
                    && library.runs_trials(&self.routing.bank_of(&session.origin))
                    && !self.journals.has_left_its_project(&session.origin)?,
                is_unanswered: library.ledger.is_unanswered(&key),
                follows_exception: library.follows_exception(&given, &library.ledger.unrelated(&key)),
                has_project: true,
                has_steps: session.steps > 0,
                ..RunFacts::default()
            })
        })
    }

    /// Queues the guess or the reflection of a plan.
    pub(super) fn queue_planned_reflection(
        &self,
        plan: &JobPlan,
        id: &str,
        end: Option<&Event>,
        grade: Option<&Grade>,
    ) -> ApiResult<()> {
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
            Ok(Some((self.to_reflect_on(id, session, end)?, self.routing.run_key(session), session.given())))
        })?;
        let Some((mut case, key, given)) = found else { return Ok(()) };
        let bank = case.input.source.bank;
        if let Some(grade) = grade {
            case.attach_grade(grade, Vec::new(), self.ingest.library().strictness(&bank));
        }
        self.routing.creation_of(bank).map_or(Ok(()), |create| create())?;
        let given: Vec<LessonId> = given.into_iter().map(|(_, lesson)| lesson).collect();
        self.lesson_writer.intake.take(plan, case, Some(&TrialRun { key, given: &given })).map(drop)
    }

    /// The whole conversation, even if it has ended. It gets no ordinary reflection after this call.
    pub(super) fn take_for_correction(&self, id: &str, end: &Event) -> ApiResult<Option<CapturedRun>> {
        let found = self.journals.read(id, |session| self.to_reflect_on(id, session, Some(end)))?.transpose()?;
        if let Some(case) = &found {
            self.routing.creation_of(case.input.source.bank).map_or(Ok(()), |create| create())?;
            self.lesson_writer.intake.skip(case)?;
        }
        Ok(found)
    }

    /// Takes back the corrections that `grade` replaces, if any. Returns the conversation's lessons that stay in use.
    pub(super) fn withdraw_corrections(&self, id: &str, grade: &Grade) -> ApiResult<Vec<LessonId>> {
        if grade.replaces_corrections()
            && let Some(case) = self.journals.read(id, |session| self.to_reflect_on(id, session, None))?
        {
            return Ok(self.lesson_writer.withdraw_corrections(&case?, grade)?.unwrap_or_default());
        }
        Ok(Vec::new())
    }

    fn to_reflect_on(&self, id: &str, session: &Session, end: Option<&Event>) -> ApiResult<CapturedRun> {
        let reported = end.and_then(|event| event.outcome).or(session.outcome);
        // The prompts may be about any of its projects.
        let is_private = self.journals.has_left_its_project(&session.origin)?;
        let bank = if is_private { self.routing.local_bank() } else { self.routing.target_bank(&session.origin)? };
        let policy = RunPolicy::of_conversation(session.projects(), is_private, session.origin.unattended);
        let source = Source {
            session: session.origin.session.clone(),
            drops_personal: session.origin.confined,
            is_control: session.is_control(),
            // The rules learn after an unattended conversation's last step, and its author may replace what they wrote.
            ended_ms: if session.origin.unattended { self.ingest.now_ms() } else { session.touched_ms },
            instructions: session.instructions.clone(),
            unreported: unreported(session),
            work: session.work.clone(),
            ..Source::new(id.to_owned(), session.origin.agent.clone(), bank, policy, session.began_ms)
        };
        let transcript = session.transcript(end.map_or(&[], |event| &event.said));
        // A session that is resumed after its journal was deleted counts its steps from the start.
        let identity = format!("{id} {}", session.began_ms);
        Ok(CapturedRun {
            identity,
            task_key: None,
            steps: session.steps as usize,
            input: JobInput::new(source, reported.unwrap_or(Outcome::Unknown).into(), transcript),
        })
    }

    /// Queues the conversations that left an episode unanswered, ended their turn, and have been idle for `wait`.
    /// Returns whether any conversation is open.
    pub(super) fn reflect_on_unanswered(&self, wait: Duration) -> ApiResult<bool> {
        let open = self.journals.open_files()?;
        let idle = Vec::from_iter(open.iter().filter(|file| file.idle >= wait).map(|file| &file.id));
        if idle.is_empty() {
            return Ok(!open.is_empty());
        }
        let before_ms = self.ingest.now_ms().saturating_sub(wait.as_millis() as u64);
        for episode in self.episodes.unanswered(before_ms)? {
            let id = &episode.conversation;
            let is_due = idle.contains(&id) && !self.lesson_writer.queue.was_hastened(&episode.id);
            if is_due && self.journals.with(id, |journal| Ok(journal.is_examined()))? {
                let queued = self
                    .reflect_at(id, false)
                    .and_then(|()| self.lesson_writer.queue.note_hastened(episode.bank, &episode.id));
                logged("queue a reflection", queued);
            }
        }
        Ok(true)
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

/// An unattended agent's prompts come from programs or customers, so like a subagent's they state no standing rule.
pub(super) fn without_user(origin: &Origin, mut run: Run) -> Run {
    if origin.unattended {
        RunPolicy::mark_unattended(&mut run);
    }
    run
}
