//! Learns from conversations by the rules, and hands the open ones to reflection.
//!
//! A reflection comes at the end, in parts if the conversation is long, and early after an unanswered episode.

use std::{sync::Arc, time::Duration};

use folklore_api::ApiResult;
use folklore_events::Origin;
use folklore_ingest::{Ingest, Teacher, unattended};
use folklore_model_jobs::{JobPlan, ReflectionKind, RunFacts, plan_jobs};
use folklore_privacy::RunPolicy;
use folklore_protocol::{LessonId, Outcome};
use folklore_run_lifecycle::own_calls;
use folklore_run_log::{CaseSource, Episodes, LiveRuns, LogEntry, RunFile, RunLog, Session, StepsLocation};
use folklore_sharing::Mailboxes;
use folklore_stats::BankLesson;
use folklore_store::run::Run;
use folklore_writer::{CapturedRun, ConversationCases, JobInput, LessonWriter};

use super::{Routing, logged};

/// A conversation is queued whenever it has grown by this many steps, which is half of what its session keeps.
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

pub struct Learner {
    pub(super) ingest: Ingest,
    pub(super) episodes: Episodes,
    pub(super) teacher: Teacher,
    pub(super) lesson_writer: LessonWriter,
    pub(super) mailboxes: Arc<Mailboxes>,
    pub(super) live_runs: Arc<LiveRuns>,
    pub(super) run_log: Arc<RunLog>,
    pub(super) routing: Arc<Routing>,
}

impl Learner {
    /// The caller holds the conversation's lock for learning.
    pub(super) fn teach(&self, id: &str, learning: Learning) -> ApiResult<Vec<LessonId>> {
        match learning {
            // An earlier follow-up has done it.
            Learning::Window if !self.run_log.with(id, |file| Ok(file.session().is_window_due()))? => Ok(Vec::new()),
            Learning::Fix { step } if !self.needs_extraction(id, step)? => Ok(Vec::new()),
            Learning::Window | Learning::Fix { .. } | Learning::Turn | Learning::End => self.learn(id),
            Learning::Part => {
                let learned = self.learn(id);
                logged("queue a reflection", self.reflect_on_part(id));
                learned
            }
        }
    }

    /// Most successes after an error show no new fix, and the last steps tell that much faster than the whole window.
    /// They stay unlearned, so the next extraction still reads them with all their context.
    fn needs_extraction(&self, id: &str, step: u32) -> ApiResult<bool> {
        let recent = self.run_log.read(id, |session| {
            if session.steps as usize <= FIX_STEPS || session.is_window_due() {
                return None;
            }
            session.run_up_to(step, FIX_STEPS).map(|(run, learned)| (without_user(&session.origin, run), learned))
        })?;
        if recent.flatten().is_none_or(|(run, learned)| unattended::has_new_fix(run, learned)) {
            return Ok(true);
        }
        self.run_log.with(id, |file| {
            file.checked_step = Some(step);
            Ok(false)
        })
    }

    /// Extracts lessons from the recent steps by the rules. The caller holds the conversation's lock for learning.
    ///
    /// After an error the steps stay unlearned, and the next turn or the idle timeout tries again.
    pub(super) fn learn(&self, id: &str) -> ApiResult<Vec<LessonId>> {
        let unlearned = self.run_log.with(id, |file| {
            let session = file.session();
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
            ids.extend(ingest.runs().learn(&bank, &session.origin.session, run)?);
        }
        session.new_rules.iter().try_for_each(|rule| self.teacher.enact(&bank, &audience, rule))?;
        if session.origin.unattended {
            // There is no user to announce them to.
            ids.clear();
        }
        let steps = session.unlearned;
        let rules = session.new_rules.len();
        self.run_log.with(id, |file| {
            let is_all = file.session().unlearned == steps;
            Ok(file.append(vec![if is_all { LogEntry::Learned } else { LogEntry::LearnedFirst { steps, rules } }])?)
        })?;
        Ok(ids)
    }

    pub(super) fn learn_and_announce(&self, id: &str) -> ApiResult<()> {
        self.teacher.announce_later(&self.learn(id)?)
    }

    /// Replaces a long conversation's entries by a snapshot, if that is due.
    pub(super) fn compact(&self, id: &str) -> ApiResult<()> {
        if !self.run_log.is_compaction_due(id) {
            return Ok(());
        }
        self.run_log.learning(id, || self.lesson_writer.compact_conversation(id))
    }

    /// Queues the steps of an open conversation that no reflection has covered.
    fn reflect_on_part(&self, id: &str) -> ApiResult<()> {
        let plan = self.plan_unreported(id, false)?;
        let case = self.run_log.with(id, |file| {
            let is_read = file.exists() && is_read(file, &plan, false);
            if is_read { self.to_reflect_on(id, file.session(), &[]).map(Some) } else { Ok(None) }
        })?;
        let Some(case) = case else { return Ok(()) };
        self.routing.creation_of(case.input.source.bank).map_or(Ok(()), |create| create())?;
        self.lesson_writer.intake.take(&plan, case, None).map(drop)
    }

    /// Only a conversation that `is_ending` may get a guess. One that expires later has had it, or has ended while its
    /// bank had no trials.
    pub(super) fn plan_unreported(&self, id: &str, is_ending: bool) -> ApiResult<JobPlan> {
        let mut facts = self.facts(id)?;
        facts.is_under_trials &= is_ending;
        Ok(plan_jobs(&facts, &self.lesson_writer.models()))
    }

    /// What a conversation's jobs depend on.
    pub(super) fn facts(&self, id: &str) -> ApiResult<RunFacts> {
        self.run_log.with(id, |file| {
            let session = file.session();
            let is_counted = file.exists() && session.outcome.is_some() && !session.is_control();
            let library = self.ingest.library();
            let key = self.routing.run_key(session);
            Ok(RunFacts {
                outcome: session.outcome,
                is_conversation: true,
                is_under_trials: is_counted
                    && library.runs_trials(&self.routing.bank_of(&session.origin))
                    && !self.run_log.has_left_its_project(&session.origin)?,
                is_unanswered: library.ledger.is_unanswered(&key),
                follows_exception: library
                    .follows_exception(&lesson_ids(&session.given()), &library.ledger.unrelated(&key)),
                has_project: true,
                has_steps: session.steps > 0,
                ..RunFacts::default()
            })
        })
    }

    /// The case refers to the conversation's entries so far. Only the lock for learning keeps those from being replaced.
    pub(super) fn to_reflect_on(&self, id: &str, session: &Session, last_words: &[String]) -> ApiResult<CapturedRun> {
        // The prompts may be about any of its projects.
        let is_private = self.run_log.has_left_its_project(&session.origin)?;
        let bank = if is_private { self.routing.local_bank() } else { self.routing.target_bank(&session.origin)? };
        let policy = RunPolicy::of_conversation(session.projects(), is_private, session.origin.unattended);
        let source = CaseSource {
            session: session.origin.session.clone(),
            drops_personal: session.origin.confined,
            is_control: session.is_control(),
            // The rules learn after an unattended conversation's last step, and its author may replace what they wrote.
            ended_ms: if session.origin.unattended { self.ingest.now_ms() } else { session.touched_ms },
            instructions: session.instructions.clone(),
            unreported: unreported(session),
            work: session.work.clone(),
            ..CaseSource::new(id.to_owned(), session.origin.agent.clone(), bank, policy, session.began_ms)
        };
        let grade = session.outcome.unwrap_or(Outcome::Unknown).into();
        let mut input = JobInput::new(source, grade, session.transcript(last_words));
        input.location = Some(StepsLocation::Log(session.position(last_words)));
        // A session that is resumed after its file was deleted counts its steps from the start.
        let identity = format!("{id} {}", session.began_ms);
        let setup = self.live_runs.setup(id, session);
        Ok(CapturedRun { identity, task_key: None, steps: session.steps as usize, input, setup })
    }

    /// Queues the conversations that left an episode unanswered, ended their turn, and have been idle for `wait`.
    /// Returns whether any conversation is open.
    pub(super) fn reflect_on_unanswered(&self, wait: Duration) -> ApiResult<bool> {
        let open = self.run_log.open_files()?;
        let idle = Vec::from_iter(open.iter().filter(|file| file.idle >= wait).map(|file| &file.id));
        if idle.is_empty() {
            return Ok(!open.is_empty());
        }
        let before_ms = self.ingest.now_ms().saturating_sub(wait.as_millis() as u64);
        for episode in self.episodes.unanswered(before_ms)? {
            let id = &episode.conversation;
            let is_due = idle.contains(&id) && !self.lesson_writer.queue.was_hastened(&episode.id);
            if is_due && self.run_log.with(id, |file| Ok(file.is_examined()))? {
                let queued = self
                    .run_log
                    .learning(id, || self.reflect_on_part(id))
                    .and_then(|()| self.lesson_writer.queue.note_hastened(episode.bank, &episode.id));
                logged("queue a reflection", queued);
            }
        }
        Ok(true)
    }
}

impl ConversationCases for Learner {
    fn case_of(&self, id: &str) -> ApiResult<Option<CapturedRun>> {
        self.run_log.read(id, |session| self.to_reflect_on(id, session, &[]))?.transpose()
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

/// A conversation that ended while reflection was off gets no model call later, unless that is about its grade.
pub(super) fn is_read(file: &RunFile, plan: &JobPlan, has_report: bool) -> bool {
    match plan.reflection {
        None => false,
        Some((ReflectionKind::Routine, _)) => !file.is_ended(),
        Some((ReflectionKind::Selective, _)) => has_report || !file.is_ended(),
        Some((ReflectionKind::Correction | ReflectionKind::Guess, _)) => true,
    }
}

pub(super) fn lesson_ids(given: &[BankLesson]) -> Vec<LessonId> {
    given.iter().map(|(_, lesson)| *lesson).collect()
}
