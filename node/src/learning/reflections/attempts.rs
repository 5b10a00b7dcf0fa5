//! Has the writer read the scored attempts at one task together, in place of a reflection on each.
//!
//! `kept` stores the attempts, and `pace` decides how long a task is held for further ones. The ledger marks the
//! attempts that no job has read, so a restart loses none.

mod kept;
mod pace;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    time::Duration,
};

use folklore_protocol::{Outcome, RunDigest};
use folklore_store::bank::Store;
use parking_lot::Mutex;

use self::{
    kept::{Attempt, KeptAttempts, TaskId, agent_of},
    pace::{MAX_HOLD_MS, MIN_HOLD_MS, Pace},
};
use super::{
    Conversation, Reflections, digest_id,
    ledger::{self, Ledger},
    selective::{UNGRADED, grade_of},
    short_hash,
    support::{self, main_id, source_ids},
};
use crate::{
    api::{Answer, is_same_score},
    config::private_files as files,
    learning::{
        induction::{
            Plan, Subject, Work,
            reflection::{Digest, Inquiry, OtherAttempt},
        },
        ingest::{Relation, SourceId},
    },
    recall::results::TrialRun,
};

/// The attempts that are kept of one task. A lesson's link to its sources has room for no more.
const MAX_ATTEMPTS: usize = 8;
/// Ends the id of a digest that has several attempts.
const COMPARISON_SUFFIX: &str = "-attempts";
/// Each takes several syncs, and must not hold up the daemon's other upkeep for long.
const MAX_RELEASED_AT_ONCE: usize = 64;
const RETRY_MS: u64 = 60_000;

pub(super) struct Attempts {
    kept: KeptAttempts,
    /// Held while attempts are added, queued or erased. Taken before `Reflections::updating`.
    changing: Mutex<()>,
    pace: Mutex<Pace>,
    /// When each held task goes to the writer.
    due_ms: Mutex<BTreeMap<TaskId, u64>>,
}

impl Attempts {
    pub fn open(home: &Path, store: &Store, now_ms: u64) -> Self {
        let kept = KeptAttempts::new(home);
        let names = kept.names().inspect_err(|error| tracing::warn!(%error, "cannot list the scored attempts"));
        let ledger = Ledger::new(store);
        let mut due_ms = BTreeMap::new();
        for name in names.unwrap_or_default() {
            let until_ms = ledger.get(&ledger::held(&name)).min(now_ms + MAX_HOLD_MS);
            if until_ms != 0 {
                let latest = due_ms.entry(TaskId::in_name(&name)).or_insert(until_ms);
                *latest = until_ms.max(*latest);
            }
        }
        Self { kept, changing: Mutex::default(), pace: Mutex::default(), due_ms: Mutex::new(due_ms) }
    }
}

impl Reflections {
    /// Durably adds a graded run to the attempts at its task. `trial` is given if the run alone would get a guess.
    ///
    /// Returns the number of jobs, or `None` if the run is no such attempt and needs its own reflection.
    pub(super) fn queue_attempt(&self, run: &Conversation, trial: Option<&TrialRun<'_>>) -> Answer<Option<u64>> {
        let source = &run.digest.source;
        if source.outcome == Outcome::Unknown || !source.is_unattended || source.is_private {
            return Ok(None);
        }
        let task = TaskId::of(run);
        let _changing = self.attempts.changing.lock();
        let mut others = self.attempts_at(&task)?;
        let earlier = others.iter().position(|it| it.id() == main_id(source)).map(|at| others.remove(at));
        let now_ms = self.ingest.now_ms();
        let agent = agent_of(source);
        let mut rereads_others = false;
        if let Some(earlier) = earlier {
            let is_same_grade = earlier.source().outcome == source.outcome
                && (source.score.is_none() || is_same_score(source.score, earlier.source().score));
            let has_gone_on = earlier.run.steps < run.steps;
            if !has_gone_on && is_same_grade {
                return Ok(Some(0));
            }
            if is_same_grade && source.score.is_none() {
                return Ok(None);
            }
            rereads_others = !has_gone_on && !others.is_empty();
        } else if self.may_join(run, &others) {
            let gap_ms = others.last().map(|latest| now_ms.saturating_sub(latest.graded_ms));
            // A first attempt that passes does not show whether its agent tries again.
            if gap_ms.is_some() || source.outcome != Outcome::Success {
                self.attempts.pace.lock().note(&agent, &task, gap_ms);
            }
        } else {
            return Ok(None);
        }
        let attempt = Attempt {
            run: run.clone(),
            graded_ms: now_ms,
            guess: trial.map(|trial| trial.given.to_vec()),
            is_explained: trial.is_some_and(|trial| self.is_explained_by_trial(trial)),
        };
        let hold_ms = self.attempts.pace.lock().hold_ms(&agent, &task);
        if rereads_others {
            // The new grade may reverse what a comparison has concluded.
            self.hold(&others, now_ms + hold_ms)?;
            self.drop_comparisons_of(&[attempt.id()])?;
            self.retract_lessons_of(source)?;
        }
        self.reopen_if_regraded(run)?;
        self.hold(std::slice::from_ref(&attempt), now_ms + hold_ms)?;
        let has_room = self.keep(attempt, others)?;
        if hold_ms > 0 && has_room { Ok(Some(0)) } else { self.release(&task).map(Some) }
    }

    /// A correction says more than any comparison. A grade without a score joins only attempts that have one.
    fn may_join(&self, Conversation { identity, digest, .. }: &Conversation, others: &[Attempt]) -> bool {
        let ledger = Ledger::new(self.ingest.store());
        let bank = &digest.source.bank;
        let is_first_grade = || {
            ledger.get(&ledger::covered(bank, identity)) == 0 || ledger.get(&ledger::graded(bank, identity)) == UNGRADED
        };
        let joins_scored = others.iter().any(|other| other.source().score.is_some()) && is_first_grade();
        (digest.source.score.is_some() || joins_scored) && ledger.get(&ledger::corrected(bank, identity)) == 0
    }

    /// Stores an attempt, in place of a spare one if the task is full. Returns whether a further one would find room.
    fn keep(&self, attempt: Attempt, mut attempts: Vec<Attempt>) -> Answer<bool> {
        if attempts.len() >= MAX_ATTEMPTS {
            let spare = attempts.remove(self.spare(&attempts).unwrap_or(0));
            self.attempts.kept.remove(&spare.name())?;
        }
        self.attempts.kept.put(&attempt)?;
        attempts.push(attempt);
        Ok(attempts.len() < MAX_ATTEMPTS || self.spare(&attempts).is_some())
    }

    /// The position of the oldest attempt that was read, and is neither the best nor the worst.
    fn spare(&self, attempts: &[Attempt]) -> Option<usize> {
        let extremes = [attempts.iter().min_by(|a, b| a.rank(b))?.id(), attempts.iter().max_by(|a, b| a.rank(b))?.id()];
        attempts.iter().position(|attempt| !self.is_unread(attempt) && !extremes.contains(&attempt.id()))
    }

    /// Oldest first. Deletes those whose bank or recorded run is gone.
    fn attempts_at(&self, task: &TaskId) -> Answer<Vec<Attempt>> {
        let mut attempts = Vec::new();
        for attempt in self.attempts.kept.of_task(task)? {
            let source = attempt.source();
            let is_stored = source.run.is_none_or(|key| self.ingest.store().run_outcome(&key).is_some());
            if is_stored && self.ingest.library().bank_info(&source.bank).is_some() {
                attempts.push(attempt);
            } else {
                self.attempts.kept.remove(&attempt.name())?;
            }
        }
        Ok(attempts)
    }

    fn is_unread(&self, attempt: &Attempt) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::held(&attempt.name())) != 0
    }

    /// Marks some attempts at one task as unread, and sets the time at which the task is released.
    fn hold(&self, attempts: &[Attempt], until_ms: u64) -> Answer<()> {
        let Some(first) = attempts.first() else { return Ok(()) };
        self.update(first.source().bank, attempts.iter().map(|attempt| (ledger::held(&attempt.name()), until_ms)))?;
        self.attempts.due_ms.lock().insert(TaskId::of(&first.run), until_ms);
        Ok(())
    }

    /// The number of tasks that are held for further attempts.
    pub fn held_tasks(&self) -> u64 {
        self.attempts.due_ms.lock().len() as u64
    }

    /// The time until [`Self::release_due_tasks`] has work.
    pub fn next_release(&self) -> Option<Duration> {
        let due_ms = self.attempts.due_ms.lock().values().copied().min()?;
        Some(Duration::from_millis(due_ms.saturating_sub(self.ingest.now_ms())))
    }

    /// Queues the held tasks that have had no further attempt in time.
    pub fn release_due_tasks(&self) -> Answer<()> {
        for _ in 0..MAX_RELEASED_AT_ONCE {
            let _changing = self.attempts.changing.lock();
            let now_ms = self.ingest.now_ms();
            let mut held = self.attempts.due_ms.lock();
            let Some((task, due_ms)) = held.iter_mut().find(|(_, due_ms)| **due_ms <= now_ms) else { break };
            *due_ms = now_ms + RETRY_MS;
            let task = task.clone();
            drop(held);
            self.release(&task)?;
        }
        Ok(())
    }

    /// Queues all held tasks, for a caller who knows that no further attempt comes.
    pub fn release_held_tasks(&self) -> Answer<()> {
        let _changing = self.attempts.changing.lock();
        let held: Vec<TaskId> = self.attempts.due_ms.lock().keys().cloned().collect();
        held.iter().try_for_each(|task| self.release(task).map(drop))
    }

    /// Queues a task's unread attempts, and returns the number of jobs.
    fn release(&self, task: &TaskId) -> Answer<u64> {
        let (unread, read): (Vec<_>, Vec<_>) = self.attempts_at(task)?.into_iter().partition(|it| self.is_unread(it));
        let mut jobs = 0;
        match self.plan() {
            Some(plan) if is_worth_comparing(&unread, &read) => {
                jobs = self.queue_comparison(plan, read.iter().chain(&unread).collect())?;
            }
            Some(plan) => {
                for attempt in unread {
                    jobs += self.queue_alone(plan, attempt)?;
                }
            }
            // They stay unread until the daemon starts with a model again.
            None => {}
        }
        self.attempts.due_ms.lock().remove(task);
        Ok(jobs)
    }

    fn queue_alone(&self, plan: &Plan, attempt: Attempt) -> Answer<u64> {
        let bank = attempt.source().bank;
        let held = ledger::held(&attempt.name());
        let jobs = match &attempt.guess {
            Some(given) => self.queue_guess(plan, attempt.run, given, attempt.is_explained)?,
            None => self.queue_selective(plan, attempt.run)?,
        };
        self.update(bank, [(held, 0)]).map(|()| jobs)
    }

    fn queue_comparison(&self, plan: &Plan, mut attempts: Vec<&Attempt>) -> Answer<u64> {
        attempts.sort_by(|a, b| b.rank(a));
        let Some(digest) = comparison(&attempts, self.ingest.now_ms()) else { return Ok(0) };
        let bank = digest.source.bank;
        let _updating = self.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        let mut name = String::new();
        for attempt in &attempts {
            let Conversation { identity, steps, .. } = &attempt.run;
            support::note_reading(&mut ledger, &attempt.run);
            let covered = ledger::covered(&bank, identity);
            ledger.set(&covered, ledger.get(&covered).max(*steps as u64).max(1));
            ledger.set(&ledger::graded(&bank, identity), grade_of(attempt.source()));
            ledger.set(&ledger::followed(&bank, &attempt.source().session), 1);
            ledger.set(&ledger::held(&attempt.name()), 0);
            if attempt.guess.is_some() {
                ledger.set(&ledger::guessed(&bank, identity), 1);
            }
            name += &format!("{identity} {} ", attempt.graded_ms);
        }
        let id = digest_id(plan, &name, &digest) + COMPARISON_SUFFIX;
        let replaced = self.unstarted_digests_within(&attempts);
        let job = self.save_digest(plan, id.clone(), &digest)?;
        let jobs = self.queue_run_jobs(bank, vec![job], ledger.into_settings())?;
        if jobs > 0 {
            self.drop_digests(|other| other != id && replaced.contains(other))?;
        }
        Ok(jobs)
    }

    /// The digests that have nothing but these attempts, and that no model has been paid for yet.
    fn unstarted_digests_within(&self, attempts: &[&Attempt]) -> BTreeSet<String> {
        let names = BTreeSet::from_iter(attempts.iter().map(|attempt| short_hash(&attempt.source().conversation)));
        let is_within = |Digest { source, .. }: Digest| {
            !matches!(source.inquiry, Some(Inquiry::Revision { .. }))
                && source_ids(&source).iter().all(|id| attempts.iter().any(|attempt| attempt.id() == *id))
        };
        let mut found = BTreeSet::new();
        for (job, is_running) in self.induction.jobs.list() {
            if let Some(Subject::Digest(id)) = Work::subject(&job.work)
                && !is_running
                && !Work::is_correction(&job.work)
                && id.split('-').nth(1).is_some_and(|name| names.contains(name))
                && self.read(&id).is_ok_and(is_within)
            {
                found.insert(id);
            }
        }
        found
    }

    /// Drops the comparisons that have any of these sources, and returns how many. Their files go even without a job.
    fn drop_comparisons_of(&self, sources: &[SourceId]) -> Answer<u64> {
        let has_source = |digest: Digest| source_ids(&digest.source).iter().any(|id| sources.contains(id));
        let mut dropped = 0;
        for id in files::list(&self.home.join(super::DIR))?.iter().filter_map(|name| name.strip_suffix(".json")) {
            if id.ends_with(COMPARISON_SUFFIX) && self.read(id).is_ok_and(has_source) {
                dropped += self.drop_digests(|other| other == id)?;
                files::remove(&self.path(id))?;
            }
        }
        Ok(dropped)
    }

    /// Takes runs out of their tasks' attempts and out of every queued comparison. The others are read without them.
    pub(super) fn erase_attempts(&self, sources: &[SourceId]) -> Answer<()> {
        let _changing = self.attempts.changing.lock();
        let has_dropped_jobs = self.drop_comparisons_of(sources)? > 0;
        for name in self.attempts.kept.names_of(sources)? {
            self.attempts.kept.remove(&name)?;
            if has_dropped_jobs {
                let others = self.attempts_at(&TaskId::in_name(&name))?;
                // An erasure must succeed on a full disk.
                if let Err(error) = self.hold(&others, self.ingest.now_ms() + MIN_HOLD_MS) {
                    tracing::warn!(%error, "cannot queue the other attempts at an erased run's task again");
                }
            }
        }
        Ok(())
    }

    /// [Erases](Self::erase_attempts) the attempts that are these finished runs.
    pub fn erase_recorded_attempts(&self, runs: &[RunDigest]) -> Answer<()> {
        self.erase_attempts(&Vec::from_iter(runs.iter().copied().map(SourceId::Run)))
    }

    /// Keeps a run whose correction is about to be queued out of comparisons.
    pub fn exclude_from_comparisons(&self, run: &Conversation) -> Answer<()> {
        let sources = [main_id(&run.digest.source)];
        if self.attempts.kept.names_of(&sources)?.is_empty() { Ok(()) } else { self.erase_attempts(&sources) }
    }

    /// Deletes the attempt of a conversation that expires. If its task is held, the writer gets it first.
    pub fn expire_attempt(&self, conversation: &str) -> Answer<()> {
        let _changing = self.attempts.changing.lock();
        for name in self.attempts.kept.names_of(&[SourceId::conversation(conversation)])? {
            let released = self.release(&TaskId::in_name(&name));
            self.attempts.kept.remove(&name)?;
            released?;
        }
        Ok(())
    }

    /// Deletes the attempts beyond the limits of age and number, except those of held tasks.
    pub fn sweep_attempts(&self) -> Answer<()> {
        let _changing = self.attempts.changing.lock();
        for name in self.attempts.kept.expired()? {
            if !self.attempts.due_ms.lock().contains_key(&TaskId::in_name(&name)) {
                self.attempts.kept.remove(&name)?;
            }
        }
        Ok(())
    }

    /// Lists in a comparison the lessons that were written from its attempts before.
    pub(super) fn with_attempts_lessons(&self, mut digest: Digest) -> Digest {
        let source = &mut digest.source;
        if source.is_comparison() {
            let linked = source_ids(source).into_iter().flat_map(|id| self.ingest.sources().lessons_of(&id));
            let written = linked.filter(|it| it.bank == source.bank && it.relation == Relation::Wrote);
            source.attempts_lessons = written.map(|it| it.lesson).collect();
        }
        digest
    }
}

/// A failure is read in any case. A pass is compared only if it widens the range of the task's grades, so a task that
/// keeps passing costs no more than its sample.
fn is_worth_comparing(unread: &[Attempt], read: &[Attempt]) -> bool {
    let is_news = |attempt: &Attempt| {
        let is_unexplained_failure = attempt.source().outcome != Outcome::Success && !attempt.is_explained;
        let differs = unread.iter().chain(read).any(|other| attempt.rank(other).is_ne());
        let is_best = read.iter().all(|other| attempt.rank(other).is_gt());
        let is_worst = read.iter().all(|other| attempt.rank(other).is_lt());
        is_unexplained_failure || (differs && (is_best || is_worst))
    };
    unread.len() + read.len() > 1 && unread.iter().any(is_news)
}

/// The digest of the best attempt, which comes first, with the others attached.
fn comparison(attempts: &[&Attempt], now_ms: u64) -> Option<Digest> {
    let (best, others) = attempts.split_first()?;
    let mut digest = best.run.digest.clone();
    let source = &mut digest.source;
    source.replaces_induction = true;
    source.ended_ms = now_ms;
    for other in others {
        let Digest { source: theirs, transcript } = other.run.digest.clone();
        source.began_ms = source.began_ms.min(theirs.began_ms);
        source.serves_callers |= theirs.serves_callers;
        source.drops_personal |= theirs.drops_personal;
        source.is_control |= theirs.is_control;
        source.other_attempts.push(OtherAttempt {
            id: other.id(),
            outcome: theirs.outcome,
            score: theirs.score,
            reason: theirs.reason,
            transcript,
        });
    }
    // Equal failures show only what does not work, so under trials the writer guesses as it does for one.
    if best.guess.is_some() && others.iter().all(|other| best.rank(other).is_eq()) {
        let given = attempts.iter().flat_map(|attempt| attempt.guess.iter().flatten()).copied();
        source.inquiry = Some(Inquiry::Guess { given: given.collect() });
    }
    Some(digest)
}
