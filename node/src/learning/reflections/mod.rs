//! The reflection service: turns finished conversations into model jobs, and their answers into lessons.
//!
//! A job names a digest, which is a private file until the job is done or dropped. Like conversations, digests are
//! outside the store, where no peer can reach. The prompt is in [`super::induction::reflection`]. All calls block.

mod attempts;
mod commit;
mod corrections;
mod damage;
mod inquiries;
mod kept_corrections;
mod known;
mod ledger;
mod overflow;
mod runs;
mod sample;
mod selective;
mod source_task;
mod support;

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use folklore_protocol::BankId;
use folklore_store::jobs::{Job, JobId, Jobs, QueueError, Queued, Settings};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use self::{attempts::Attempts, kept_corrections::KeptCorrections, ledger::Ledger, sample::Sample};
pub(crate) use self::{
    runs::{imported_conversation, transcript_of},
    sample::{MAX_SAMPLE_INTERVAL, MIN_SAMPLE_INTERVAL},
};
use super::{
    episodes::Episodes,
    induction::{
        Ask, Induction, Plan, Subject, Work,
        reflection::{Digest, Source},
    },
    ingest::{Backend, ImportHistory, Ingest, IngestError, Reflected, SourceId},
    job_plan::{JobPlan, Models, ReflectionKind, is_worth_reflection},
};
use crate::{
    api::{Answer, ApiError},
    config::private_files as files,
    integrity,
    recall::results::TrialRun,
};

/// The directory in a home.
const DIR: &str = "episodes/digests";

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Reflections {
    home: PathBuf,
    ingest: Ingest,
    induction: Arc<Induction>,
    episodes: Episodes,
    plan: Option<Plan>,
    kept: KeptCorrections,
    attempts: Arc<Attempts>,
    sample: Arc<Sample>,
    /// Held while the ledger is changed, and from a digest's creation until its job is queued.
    updating: Arc<Mutex<()>>,
}

/// A conversation as far as it has got.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Conversation {
    /// Stays the same while steps are added, and differs for any other sequence of steps.
    pub identity: String,
    /// The key that its caller gave its task.
    pub task_key: Option<String>,
    /// The number of its steps. Last words that no step follows do not count.
    pub steps: usize,
    pub digest: Digest,
}

impl Reflections {
    pub fn open(home: &Path, ingest: Ingest, induction: Arc<Induction>, episodes: Episodes) -> Self {
        let plan = induction.reflection_wait().and_then(|_| Plan::of(&induction.configured).ok());
        let kept = KeptCorrections::new(home);
        let sample = Arc::new(Sample::open(home));
        let attempts = Arc::new(Attempts::open(home, ingest.store(), ingest.now_ms()));
        Self {
            home: home.to_owned(),
            ingest,
            induction,
            episodes,
            plan,
            kept,
            attempts,
            sample,
            updating: Arc::default(),
        }
    }

    /// The model for the conversations and runs of this node. `None` unless the user has turned reflection on.
    pub fn plan(&self) -> Option<&Plan> {
        self.plan.as_ref()
    }

    /// The configured models for the runs that end on this node.
    pub fn models(&self) -> Models {
        let mut induction = Backend::for_ended_runs(&self.induction).plan().cloned();
        let samples = self.plan.is_some() && self.induction.sample_setting() == Some(true);
        if samples && let Some(model) = &mut induction {
            // A verdict is a further call, so it is no longer the default.
            model.judge = self.induction.configured.judge == Some(true);
        }
        Models { induction, reflection: self.plan.clone(), is_requested: false, samples }
    }

    /// Durably queues the guess or the reflection of a plan. A correction is left to the caller, who has its text.
    pub fn queue_planned_reflection(
        &self,
        plan: &JobPlan,
        conversation: Conversation,
        run: &TrialRun<'_>,
    ) -> Answer<u64> {
        match &plan.reflection {
            Some((kind @ (ReflectionKind::Guess | ReflectionKind::Selective), model)) => {
                let is_guess = *kind == ReflectionKind::Guess;
                if plan.compares_attempts
                    && let Some(jobs) = self.queue_attempt(&conversation, is_guess.then_some(run))?
                {
                    return Ok(jobs);
                }
                self.reopen_if_regraded(&conversation)?;
                if is_guess {
                    self.queue_guess(model, conversation, run.given, self.is_explained_by_trial(run))
                } else {
                    self.queue_selective(model, conversation)
                }
            }
            Some((ReflectionKind::Routine, model)) => {
                self.queue(model, conversation.digest.source.bank, vec![conversation])
            }
            Some((ReflectionKind::Correction, _)) | None => Ok(0),
        }
    }

    /// How long an unanswered episode is left to its agent. `None` if reflection is off.
    pub fn episode_wait(&self) -> Option<Duration> {
        self.induction.reflection_wait()
    }

    /// Durably queues what is new and not trivial in each conversation. Returns the number of jobs.
    pub fn queue(&self, plan: &Plan, bank: BankId, conversations: Vec<Conversation>) -> Answer<u64> {
        let _updating = self.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        let mut jobs = Vec::new();
        let is_import = conversations.iter().any(|it| it.digest.source.import_stamp_ms.is_some());
        for conversation in conversations {
            let key = ledger::covered(&bank, &conversation.identity);
            let before = ledger.get(&key);
            let digests = new_parts(&ledger, plan, &conversation);
            if digests.is_empty() {
                continue;
            }
            support::note_reading(&mut ledger, &conversation);
            let source = &conversation.digest.source;
            match source.import_stamp_ms {
                Some(stamp_ms) => self.import_history().note(stamp_ms, &Reflected::Ledger { key, before })?,
                None => ledger.set(&ledger::followed(&bank, &source.session), 1),
            }
            ledger.set(&key, conversation.steps.max(1) as u64);
            for digest in digests {
                let id = digest_id(plan, &conversation.identity, &digest);
                jobs.push(self.save_digest(plan, id, &digest)?);
            }
        }
        let count = jobs.len() as u64;
        if count == 0 {
            Ok(0)
        } else if is_import {
            self.queue_jobs(bank, jobs, ledger.into_settings()).map(|()| count)
        } else {
            self.queue_run_jobs(bank, jobs, ledger.into_settings())
        }
    }

    /// Writes a digest's file, and returns the job that reads it.
    fn save_digest(&self, plan: &Plan, id: String, digest: &Digest) -> Answer<Vec<u8>> {
        let path = self.path(&id);
        files::replace_json(&path, digest)?;
        Ok(plan.work(digest.source.bank, Ask::Lessons, Vec::new()).to_bytes_about(&Subject::Digest(id)))
    }

    /// The digests that [`Self::queue`] would queue.
    pub fn pending(&self, plan: &Plan, conversation: &Conversation) -> Vec<Digest> {
        new_parts(&Ledger::new(self.ingest.store()), plan, conversation)
    }

    /// Adds jobs to the queue, atomically with `settings`.
    pub fn queue_jobs(&self, bank: BankId, jobs: Vec<Vec<u8>>, settings: Settings) -> Answer<()> {
        let queue = if jobs.iter().all(|job| Work::is_correction(job)) { Jobs::queue_urgent } else { Jobs::queue };
        let queued = queue(&self.induction.jobs, jobs, self.ingest.now_ms()).map_err(IngestError::from)?;
        self.commit_queued(bank, queued, settings)
    }

    /// Like [`Self::queue_jobs`], for a run that has just ended: old routine jobs make room. Returns the number of
    /// jobs, which is 0 if the queue is full of corrections. Nothing is written then.
    fn queue_run_jobs(&self, bank: BankId, jobs: Vec<Vec<u8>>, settings: Settings) -> Answer<u64> {
        let count = jobs.len() as u64;
        match self.induction.queue_making_room(jobs, self.ingest.now_ms()) {
            Ok(queued) => self.commit_queued(bank, queued, settings).map(|()| count),
            Err(QueueError::Full) => Ok(0),
            Err(error) => Err(IngestError::from(error).into()),
        }
    }

    fn commit_queued(&self, bank: BankId, queued: Queued, mut settings: Settings) -> Answer<()> {
        settings.extend(queued.settings());
        self.write(bank, &settings)?;
        queued.keep();
        self.induction.wake();
        Ok(())
    }

    /// Whether [`Self::note_hastened`] was called for an episode.
    pub fn was_hastened(&self, episode: &str) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::hastened(episode)) != 0
    }

    /// Notes that an episode's conversation was queued before its end.
    pub fn note_hastened(&self, bank: BankId, episode: &str) -> Answer<()> {
        self.update(bank, [(ledger::hastened(episode), 1)])
    }

    /// Drops the jobs of an import, and lets a later import reflect on its runs again. Returns the number of jobs.
    pub fn forget_import(&self, bank: BankId, stamp_ms: u64) -> Answer<u64> {
        let is_of_import = |id: &str| self.read(id).is_ok_and(|digest| digest.source.import_stamp_ms == Some(stamp_ms));
        let dropped = self.drop_digests(is_of_import)?;
        self.forget_imported_corrections(stamp_ms)?;
        self.ingest.waiting().remove_all(|lesson| lesson.import_stamp_ms == Some(stamp_ms))?;
        let changes = self.import_history().reflected(stamp_ms)?.into_iter().rev().filter_map(|entry| match entry {
            Reflected::Ledger { key, before } => Some((key, before)),
            Reflected::Lesson { .. } => None,
        });
        self.update(bank, changes).map(|()| dropped)
    }

    /// Deletes a conversation's corrections, its attempt, its waiting lessons and digests, and their jobs.
    pub fn erase_conversation(&self, conversation: &str) -> Answer<()> {
        self.erase_corrections(conversation)?;
        self.erase_attempts(&[SourceId::conversation(conversation)])?;
        self.erase_overflow(conversation)?;
        self.ingest.waiting().erase(&[SourceId::conversation(conversation)])?;
        let name = short_hash(conversation);
        self.drop_digests(|id| id.split('-').nth(1) == Some(&name)).map(drop)
    }

    /// Drops the queued jobs whose digests are in the files at `paths`.
    pub fn drop_jobs_in(&self, paths: &[std::path::PathBuf]) -> Answer<()> {
        self.drop_digests(|id| paths.contains(&self.path(id))).map(drop)
    }

    /// The queued and failed jobs that read a conversation.
    pub fn jobs_of(&self, conversation: &str) -> Vec<JobId> {
        let name = short_hash(conversation);
        self.digest_jobs()
            .into_iter()
            .filter(|(_, id)| id.split('-').nth(1) == Some(&name))
            .map(|(job, _)| job)
            .collect()
    }

    /// Whether a job reads a run or a conversation of this node, and not of an import.
    pub fn is_about_own_run(&self, job: &Job) -> bool {
        match Work::subject(&job.work) {
            Some(Subject::Digest(id)) => self.read(&id).is_ok_and(|digest| digest.source.import_stamp_ms.is_none()),
            Some(Subject::Episode(_)) => true,
            None => false,
        }
    }

    /// Queues the corrections that have waited for room, and deletes the digests that no job names.
    pub fn sweep(&self) -> Answer<()> {
        let queued = self.queue_overflow();
        self.delete_unused_digests().and(queued)
    }

    /// A drop or a crash leaves such digests behind.
    fn delete_unused_digests(&self) -> Answer<()> {
        let _updating = self.updating.lock();
        let stored = files::list(&self.home.join(DIR))?;
        if stored.is_empty() {
            return Ok(());
        }
        // A job that is requeued under another id is listed before its predecessor goes.
        let named: BTreeSet<String> = self.digest_jobs().into_iter().map(|(_, id)| id).collect();
        for id in stored.iter().filter_map(|name| name.strip_suffix(".json")).filter(|id| !named.contains(*id)) {
            files::remove(&self.path(id))?;
        }
        Ok(())
    }

    fn drop_digests(&self, is_unwanted: impl Fn(&str) -> bool) -> Answer<u64> {
        let mut dropped = 0;
        for (job, id) in self.digest_jobs().into_iter().filter(|(_, id)| is_unwanted(id)) {
            dropped += u64::from(self.induction.jobs.drop_job(&job)?);
            files::remove(&self.path(&id))?;
        }
        Ok(dropped)
    }

    fn digest_jobs(&self) -> Vec<(JobId, String)> {
        let jobs = self.induction.jobs.list().into_iter();
        jobs.filter_map(|(job, _)| match Work::subject(&job.work)? {
            Subject::Digest(id) => Some((job.id(), id)),
            Subject::Episode(_) => None,
        })
        .collect()
    }

    fn read(&self, id: &str) -> Answer<Digest> {
        let path = self.path(id);
        let read = files::at(&path, || Ok(integrity::decode(&path, &fs::read(&path)?)?));
        read.map_err(|error| ApiError::failed(format!("the conversation's digest is lost, so drop this job: {error}")))
    }

    fn update(&self, bank: BankId, changes: impl IntoIterator<Item = (ledger::Key, u64)>) -> Answer<()> {
        let _updating = self.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        for (key, value) in changes {
            ledger.set(&key, value);
        }
        let settings = ledger.into_settings();
        if settings.is_empty() { Ok(()) } else { self.write(bank, &settings) }
    }

    fn write(&self, bank: BankId, settings: &Settings) -> Answer<()> {
        Ok(self.ingest.write_settings(&bank, settings)?)
    }

    fn import_history(&self) -> ImportHistory<'_> {
        ImportHistory::new(&self.ingest, &self.home)
    }

    fn path(&self, id: &str) -> PathBuf {
        self.home.join(DIR).join(format!("{id}.json"))
    }
}

/// A trivial remainder stays uncovered, and is part of the digest if the conversation goes on.
fn new_parts(ledger: &Ledger<'_>, plan: &Plan, conversation: &Conversation) -> Vec<Digest> {
    let Digest { source, transcript } = &conversation.digest;
    if let Some(correction) = &source.correction {
        let is_new = ledger.get(&ledger::corrected(&source.bank, &conversation.identity))
            != corrections::fingerprint(correction);
        return if is_new { vec![conversation.digest.clone()] } else { Vec::new() };
    }
    let covered = ledger.get(&ledger::covered(&source.bank, &conversation.identity)) as usize;
    let is_followed =
        source.import_stamp_ms.is_some() && ledger.get(&ledger::followed(&source.bank, &source.session)) != 0;
    if is_followed || covered >= conversation.steps.max(1) {
        return Vec::new();
    }
    let mut new = transcript.clone().after(covered);
    if !is_worth_reflection(source, &new) {
        return Vec::new();
    }
    // All of a caller's data is needed to keep it out of the lessons.
    if !source.serves_callers {
        new.shorten_outputs();
    }
    new.parts(plan.prompt_bytes).into_iter().map(|transcript| Digest { source: source.clone(), transcript }).collect()
}

/// The project, the conversation and the part. The worker runs one job of a project at a time.
fn digest_id(plan: &Plan, identity: &str, digest: &Digest) -> String {
    let Source { bank, projects, conversation, .. } = &digest.source;
    let project = format!("{bank} {}", projects.first().map_or("", String::as_str));
    let part = format!("{identity} {} {}", digest.transcript.earlier_steps, plan.target.describe());
    [&project, conversation, &part].map(|text| short_hash(text)).join("-")
}

fn short_hash(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..16].to_owned()
}
