//! A durable, bounded queue for work that depends on an external service, such as a language model.
//!
//! Each job occupies a reusable slot, stored as a setting (`job:00042`). Its results and its removal are one atomic
//! write ([`Store::write_with`]), so after a crash it is either done or still queued. A job's id is the hash of its
//! opaque payload, which makes queueing idempotent.
//!
//! The caller schedules and retries jobs. In-progress state is kept in memory only.

use std::{collections::BTreeMap, fmt, sync::Arc};

use folklore_protocol::canonical::{self, DecodeError};
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use crate::{
    run::shorten,
    storage::{bank::Store, error::WriteError},
};

/// Most jobs that wait or have failed. Each takes about half a kilobyte in memory and on disk.
pub const MAX_JOBS: usize = 16_384;
/// Further slots that only [urgent](Jobs::queue_urgent) jobs can fill.
pub const RESERVED_JOBS: usize = 1_024;
/// Maximum job payload size in bytes. A payload refers to runs instead of containing them.
pub const MAX_WORK_BYTES: usize = 8 * 1024;
/// Bytes kept of the reason why a job failed.
pub const MAX_FAILURE_BYTES: usize = 512;
/// Bound on job numbers. A higher one indicates corruption and could exhaust the numbers.
const MAX_NUMBER: u64 = 1 << 62;
/// Room for a job on disk.
const MAX_JOB_BYTES: usize = MAX_WORK_BYTES + MAX_FAILURE_BYTES + 128;
const PREFIX: &str = "job:";
const ID_CONTEXT: &str = "folklore 2026 job id v1";

/// A job's id: the hash of its payload.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct JobId(pub [u8; 16]);

impl JobId {
    /// The id of a job with this work.
    #[must_use]
    pub fn of(work: &[u8]) -> Self {
        let mut hasher = blake3::Hasher::new_derive_key(ID_CONTEXT);
        let mut out = [0; 16];
        hasher.update(work).finalize_xof().fill(&mut out);
        Self(out)
    }
}

impl fmt::Display for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "JobId({self})")
    }
}

/// A job in the queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// Sequence number in the queue.
    pub number: u64,
    /// When the job was queued, in milliseconds since 1970.
    pub queued_ms: u64,
    /// The payload, opaque to the queue.
    pub work: Vec<u8>,
    /// Why the job failed; empty while it is waiting.
    pub failure: String,
}

impl Job {
    /// Reads a slot that is not free.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        canonical::decode::<Self, MAX_JOB_BYTES>(bytes)
    }

    /// The job's id.
    #[must_use]
    pub fn id(&self) -> JobId {
        JobId::of(&self.work)
    }

    /// Whether the job has failed and waits for a person to retry or drop it.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        !self.failure.is_empty()
    }
}

/// Why jobs are not queued.
#[derive(Debug, thiserror::Error)]
pub enum QueueError {
    /// No slot is free.
    #[error(
        "the queue is full, {MAX_JOBS} jobs are queued already: wait, or retry or drop failed and paused jobs \
         (folklore jobs), then submit this one again"
    )]
    Full,
    /// The work is too long.
    #[error("a job of {0} bytes is longer than {MAX_WORK_BYTES}: split it")]
    TooLong(usize),
}

/// Settings to write in the same group as the records, so that the queue changes atomically with them.
pub type Settings = Vec<(String, Vec<u8>)>;

#[derive(Debug)]
struct StoredJob {
    /// `None` if the job was dropped while running and its slot was cleared.
    slot: Option<usize>,
    job: Job,
    /// A worker is running the job.
    taken: bool,
    /// Only durable jobs are handed out, since a power failure could undo others.
    durable: bool,
    /// A slot write is in flight, so the job cannot be dropped or its slot reused.
    writes: bool,
    /// Cancelled. The slot is reusable once cleared on disk; the entry is removed when its worker releases it.
    is_dropped: bool,
}

impl StoredJob {
    fn new(slot: usize, job: Job, durable: bool) -> Self {
        Self { slot: Some(slot), job, taken: false, durable, writes: false, is_dropped: false }
    }

    /// Starts requeueing a failed job, returning its slot and new value. `None` if it has not failed, is busy or was
    /// dropped.
    fn again(&mut self) -> Option<(usize, Job)> {
        if !self.job.has_failed() || self.taken || self.writes || self.is_dropped {
            return None;
        }
        let slot = self.slot?;
        self.writes = true;
        Some((slot, Job { failure: String::new(), ..self.job.clone() }))
    }
}

#[derive(Debug, Default)]
struct Inner {
    jobs: BTreeMap<JobId, StoredJob>,
    free: Vec<usize>,
    next_slot: usize,
    next_number: u64,
}

impl Inner {
    fn remove(&mut self, id: &JobId) {
        let slot = self.jobs.remove(id).and_then(|entry| entry.slot);
        self.free.extend(slot);
    }

    /// A slot that no job has, unless `limit` slots are in use.
    fn free_slot(&mut self, limit: usize) -> Option<usize> {
        if self.next_slot - self.free.len() >= limit {
            return None;
        }
        self.free.pop().or_else(|| {
            self.next_slot += 1;
            Some(self.next_slot - 1)
        })
    }

    /// Jobs that have not been dropped.
    fn wanted(&self) -> impl Iterator<Item = &StoredJob> {
        self.jobs.values().filter(|entry| !entry.is_dropped)
    }

    /// Releases a job from its worker.
    fn let_go(&mut self, id: &JobId) {
        let Some(entry) = self.jobs.get_mut(id) else { return };
        entry.taken = false;
        if entry.is_dropped && !entry.writes {
            self.remove(id);
        }
    }

    /// Starts writing a job's result and returns its slot. `None` if the job was dropped, or was requeued and is not
    /// durable yet: clearing the slot must not precede that write.
    fn begin_to_end(&mut self, id: &JobId) -> Option<usize> {
        let entry = self.jobs.get_mut(id)?;
        if entry.is_dropped || !entry.durable {
            self.let_go(id);
            return None;
        }
        let slot = entry.slot?;
        (entry.taken, entry.writes) = (true, true);
        Some(slot)
    }

    /// Marks a job's slot write as finished, whether or not it succeeded.
    fn wrote(&mut self, id: &JobId) {
        if let Some(entry) = self.jobs.get_mut(id) {
            entry.writes = false;
        }
    }
}

/// A store's job queue. Clones are cheap and share state. Open at most one queue per store.
#[derive(Debug, Clone)]
pub struct Jobs {
    store: Store,
    inner: Arc<Mutex<Inner>>,
}

fn name(slot: usize) -> String {
    format!("{PREFIX}{slot:05}")
}

impl Jobs {
    /// Loads the stored jobs. Undecodable slots are skipped, preserved and reported in the returned notes.
    #[must_use]
    pub fn open(store: Store) -> (Self, Vec<String>) {
        let mut inner = Inner::default();
        let mut notes = Vec::new();
        for slot in 0..MAX_JOBS + RESERVED_JOBS {
            let Some(value) = store.setting(&name(slot)) else { continue };
            // Slots in between that were never written belonged to jobs that were not kept.
            inner.free.extend(inner.next_slot..slot);
            inner.next_slot = slot + 1;
            if value.is_empty() {
                inner.free.push(slot);
                continue;
            }
            match Job::from_bytes(&value) {
                Ok(job) if job.number >= MAX_NUMBER => {
                    notes.push(format!("skipped the job in slot {slot}: invalid job number"));
                }
                Ok(job) => {
                    inner.next_number = inner.next_number.max(job.number + 1);
                    // If a job appears in two slots, one can only be an older copy.
                    inner.jobs.insert(job.id(), StoredJob::new(slot, job, true));
                }
                Err(error) => notes.push(format!("skipped the job in slot {slot}, which cannot be decoded: {error}")),
            }
        }
        inner.free.reverse();
        (Self { store, inner: Arc::new(Mutex::new(inner)) }, notes)
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock()
    }

    /// Reserves slots for payloads. Queued jobs are unchanged, and failed ones are requeued. The result's settings must
    /// be written and the result then [kept](Queued::keep); dropping it earlier cancels the reservation.
    ///
    /// # Errors
    ///
    /// If slots run out or a payload is too long. Nothing is queued.
    pub fn queue(&self, works: Vec<Vec<u8>>, now_ms: u64) -> Result<Queued, QueueError> {
        self.queue_within(MAX_JOBS, works, now_ms)
    }

    /// Like [`Self::queue`], with [`RESERVED_JOBS`] more slots. The caller decides which job runs first.
    ///
    /// # Errors
    ///
    /// If those slots run out too, or a payload is too long. Nothing is queued.
    pub fn queue_urgent(&self, works: Vec<Vec<u8>>, now_ms: u64) -> Result<Queued, QueueError> {
        self.queue_within(MAX_JOBS + RESERVED_JOBS, works, now_ms)
    }

    fn queue_within(&self, limit: usize, works: Vec<Vec<u8>>, now_ms: u64) -> Result<Queued, QueueError> {
        let mut queued =
            Queued { jobs: self.clone(), settings: Vec::new(), ids: Vec::new(), again: Vec::new(), kept: false };
        let mut inner = self.inner();
        for work in works {
            if work.len() > MAX_WORK_BYTES {
                drop(inner);
                return Err(QueueError::TooLong(work.len()));
            }
            let id = JobId::of(&work);
            match inner.jobs.get_mut(&id) {
                // Requeued after being dropped while running.
                Some(entry) if entry.is_dropped && !entry.writes => {}
                Some(entry) => {
                    if let Some((slot, job)) = entry.again() {
                        queued.settings.push((name(slot), canonical::encode(&job)));
                        queued.again.push(id);
                    }
                    continue;
                }
                None => {}
            }
            let Some(slot) = inner.free_slot(limit) else {
                drop(inner);
                return Err(QueueError::Full);
            };
            let job = Job { number: inner.next_number, queued_ms: now_ms, work, failure: String::new() };
            inner.next_number += 1;
            queued.settings.push((name(slot), canonical::encode(&job)));
            queued.ids.push(id);
            // An earlier worker keeps running, but its result is discarded until this entry is durable.
            let taken = inner.jobs.get(&id).is_some_and(|entry| entry.taken);
            inner.jobs.insert(id, StoredJob { taken, ..StoredJob::new(slot, job, false) });
        }
        drop(inner);
        Ok(queued)
    }

    /// Takes the oldest waiting job that `wanted` accepts. No other worker gets it until it is [put
    /// back](Self::put_back), [done](Self::done) or [failed](Self::fail).
    #[must_use]
    pub fn take(&self, wanted: impl Fn(&Job) -> bool) -> Option<Job> {
        let mut inner = self.inner();
        let waiting = inner
            .jobs
            .values_mut()
            .filter(|e| !e.taken && e.durable && !e.writes && !e.is_dropped && !e.job.has_failed() && wanted(&e.job));
        let entry = waiting.min_by_key(|entry| entry.job.number)?;
        entry.taken = true;
        Some(entry.job.clone())
    }

    /// Puts back a job that was taken: it waits again, or is removed if it was dropped meanwhile.
    pub fn put_back(&self, id: &JobId) {
        self.inner().let_go(id);
    }

    /// Completes a job by passing `write` the setting that clears its slot. Returns `None` without calling `write` if
    /// the job was dropped.
    ///
    /// # Errors
    ///
    /// Any error from `write`. The job remains queued and taken.
    pub fn done<T, E>(&self, id: &JobId, write: impl FnOnce(Settings) -> Result<T, E>) -> Result<Option<T>, E> {
        let slot = self.inner().begin_to_end(id);
        let Some(slot) = slot else { return Ok(None) };
        let written = write(vec![(name(slot), Vec::new())]);
        let mut inner = self.inner();
        match &written {
            Ok(_) => inner.remove(id),
            Err(_) => inner.wrote(id),
        }
        drop(inner);
        written.map(Some)
    }

    /// Marks a job that the caller took as failed, until it is retried.
    ///
    /// # Errors
    ///
    /// If the write fails. The job remains taken.
    pub fn fail(&self, id: &JobId, reason: &str) -> Result<(), WriteError> {
        let reason = if reason.trim().is_empty() { "it failed" } else { reason };
        let failure = shorten(reason, MAX_FAILURE_BYTES);
        let found = {
            let mut inner = self.inner();
            let slot = inner.begin_to_end(id);
            slot.zip(inner.jobs.get(id).map(|entry| Job { failure, ..entry.job.clone() }))
        };
        let Some((slot, job)) = found else { return Ok(()) };
        let written = self.store.set_setting(&name(slot), &canonical::encode(&job));
        let mut inner = self.inner();
        inner.wrote(id);
        if let Some(entry) = inner.jobs.get_mut(id).filter(|_| written.is_ok()) {
            (entry.job, entry.taken) = (job, false);
        }
        written
    }

    /// Requeues a failed job. Returns false if there is no such failed job or it is busy.
    ///
    /// # Errors
    ///
    /// If the write fails. The job remains failed.
    pub fn retry(&self, id: &JobId) -> Result<bool, WriteError> {
        // Blocks dropping until the write ends, or the slot could be reused before then.
        let Some((slot, job)) = self.inner().jobs.get_mut(id).and_then(StoredJob::again) else { return Ok(false) };
        let written = self.store.set_setting(&name(slot), &canonical::encode(&job));
        let mut inner = self.inner();
        inner.wrote(id);
        if let Some(entry) = inner.jobs.get_mut(id).filter(|_| written.is_ok()) {
            entry.job = job;
        }
        drop(inner);
        written.map(|()| true)
    }

    /// Cancels a job, discarding its result if it is running. Returns false if it is unknown or its slot is being
    /// written.
    ///
    /// # Errors
    ///
    /// If the write fails. The job remains queued.
    pub fn drop_job(&self, id: &JobId) -> Result<bool, WriteError> {
        let slot = {
            let mut inner = self.inner();
            let unwritten = |entry: &&mut StoredJob| entry.durable && !entry.writes && !entry.is_dropped;
            let Some(entry) = inner.jobs.get_mut(id).filter(unwritten) else { return Ok(false) };
            let Some(slot) = entry.slot else { return Ok(false) };
            (entry.is_dropped, entry.writes) = (true, true);
            slot
        };
        let written = self.store.set_setting(&name(slot), &[]);
        let mut inner = self.inner();
        inner.wrote(id);
        if let Some(entry) = inner.jobs.get_mut(id) {
            entry.is_dropped = written.is_ok();
            if entry.is_dropped && entry.taken {
                // Free the slot now: the worker may take minutes to finish and remove the entry.
                let slot = entry.slot.take();
                inner.free.extend(slot);
            } else if entry.is_dropped {
                inner.remove(id);
            }
        }
        drop(inner);
        written.map(|()| true)
    }

    /// The jobs in queue order, and whether each is running.
    #[must_use]
    pub fn list(&self) -> Vec<(Job, bool)> {
        let mut out: Vec<(Job, bool)> = self.inner().wanted().map(|entry| (entry.job.clone(), entry.taken)).collect();
        out.sort_by_key(|(job, _)| job.number);
        out
    }

    /// Jobs that wait or are being done, and jobs that failed.
    #[must_use]
    pub fn counts(&self) -> (usize, usize) {
        let inner = self.inner();
        let failed = inner.wanted().filter(|entry| entry.job.has_failed()).count();
        (inner.wanted().count() - failed, failed)
    }

    /// Number of running jobs.
    #[must_use]
    pub fn running(&self) -> usize {
        self.inner().wanted().filter(|entry| entry.taken && !entry.job.has_failed()).count()
    }
}

/// Jobs with reserved slots that are not durable yet.
#[derive(Debug)]
pub struct Queued {
    jobs: Jobs,
    settings: Settings,
    ids: Vec<JobId>,
    /// Jobs that had failed.
    again: Vec<JobId>,
    kept: bool,
}

impl Queued {
    /// The settings that the caller must write to persist the jobs.
    #[must_use]
    pub fn settings(&self) -> Settings {
        self.settings.clone()
    }

    /// The jobs that are new.
    #[must_use]
    pub fn ids(&self) -> &[JobId] {
        &self.ids
    }

    /// Confirms the jobs as queued. Call once their settings are durable.
    pub fn keep(mut self) {
        self.kept = true;
        let mut inner = self.jobs.inner();
        for id in &self.ids {
            if let Some(entry) = inner.jobs.get_mut(id) {
                entry.durable = true;
            }
        }
        for id in &self.again {
            inner.wrote(id);
            if let Some(entry) = inner.jobs.get_mut(id) {
                entry.job.failure.clear();
            }
        }
    }
}

impl Drop for Queued {
    fn drop(&mut self) {
        if self.kept {
            return;
        }
        let mut inner = self.jobs.inner();
        for id in &self.ids {
            inner.remove(id);
        }
        self.again.iter().for_each(|id| inner.wrote(id));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::bank::OpenOptions;

    fn store(dir: &std::path::Path) -> Store {
        Store::open(dir, OpenOptions { entropy: 7, ..OpenOptions::default() }).unwrap().store
    }

    fn put(jobs: &Jobs, store: &Store, works: &[&str]) -> Vec<JobId> {
        let queued = jobs.queue(works.iter().map(|work| work.as_bytes().to_vec()).collect(), 5).unwrap();
        for (name, value) in queued.settings() {
            store.set_setting(&name, &value).unwrap();
        }
        let ids = queued.ids().to_vec();
        queued.keep();
        ids
    }

    fn works(jobs: &Jobs) -> Vec<String> {
        jobs.list().into_iter().map(|(job, _)| String::from_utf8(job.work).unwrap()).collect()
    }

    #[test]
    fn jobs_come_back_in_order_after_the_bank_was_closed() {
        let dir = tempfile::tempdir().unwrap();
        {
            let store = store(dir.path());
            let (jobs, notes) = Jobs::open(store.clone());
            assert!(notes.is_empty());
            let ids = put(&jobs, &store, &["one", "two", "three"]);
            assert_eq!(put(&jobs, &store, &["two"]), [], "the same work is the same job");
            jobs.fail(&ids[0], "no").unwrap();
            let taken = jobs.take(|_| true).unwrap();
            assert_eq!(taken.work, b"two", "the failed one waits for a person");
            assert_eq!((jobs.counts(), jobs.running()), ((2, 1), 1), "one that somebody is at waits no less");
            let cleared = jobs.done(&taken.id(), |settings| {
                settings.iter().try_for_each(|(name, value)| store.set_setting(name, value))
            });
            assert!(cleared.unwrap().is_some());
        }
        let store = store(dir.path());
        let (jobs, _) = Jobs::open(store.clone());
        assert_eq!((works(&jobs), jobs.counts()), (vec!["one".to_owned(), "three".to_owned()], (1, 1)));
        let one = jobs.list()[0].0.id();
        assert!(jobs.retry(&one).unwrap());
        assert_eq!(jobs.take(|_| true).unwrap().work, b"one");
        jobs.put_back(&one);
        assert!(jobs.drop_job(&one).unwrap() && !jobs.drop_job(&one).unwrap());
        // The slots of what has gone are used again.
        put(&jobs, &store, &["four", "five"]);
        assert_eq!(works(&jobs), ["three", "four", "five"]);
        assert!(store.setting("job:00003").is_none());
    }

    #[test]
    fn what_was_not_written_was_not_queued_and_gives_its_slot_back() {
        let dir = tempfile::tempdir().unwrap();
        let store = store(dir.path());
        let (jobs, _) = Jobs::open(store.clone());
        let queued = jobs.queue(vec![b"lost".to_vec()], 0).unwrap();
        assert!(jobs.take(|_| true).is_none(), "not before it is on disk");
        drop(queued);
        assert_eq!(jobs.counts(), (0, 0));
        put(&jobs, &store, &["kept"]);
        assert!(store.setting("job:00000").is_some() && store.setting("job:00001").is_none());
        // A gap that such a job left hides nothing behind it.
        let gap = jobs.queue(vec![b"never kept".to_vec()], 0).unwrap();
        put(&jobs, &store, &["behind the gap"]);
        drop(gap);
        assert_eq!(works(&Jobs::open(store.clone()).0), ["kept", "behind the gap"]);
        let id = JobId::of(b"behind the gap");
        assert!(jobs.drop_job(&id).unwrap());
        let id = JobId::of(b"kept");
        let failed: Result<Option<()>, &str> = jobs.done(&id, |_| Err("the disk is full"));
        assert!(failed.is_err() && jobs.counts() == (1, 0), "a result that cannot be written leaves the job");
        assert_eq!(jobs.done(&JobId::of(b"never"), |_| Ok::<_, ()>(())), Ok(None));
    }

    #[test]
    fn a_job_that_somebody_is_at_can_be_dropped_and_what_it_brings_is_not_written() {
        let dir = tempfile::tempdir().unwrap();
        let store = store(dir.path());
        let (jobs, _) = Jobs::open(store.clone());
        let ids = put(&jobs, &store, &["asked", "failing", "put back", "ending"]);
        for _ in &ids {
            jobs.take(|_| true).unwrap();
        }
        for id in &ids[..3] {
            assert!(jobs.drop_job(id).unwrap());
            assert!(!jobs.drop_job(id).unwrap(), "once is enough");
        }
        assert_eq!((works(&jobs), jobs.counts(), jobs.running()), (vec!["ending".to_owned()], (1, 0), 1));
        // The next opening knows nothing of them either.
        assert_eq!(works(&Jobs::open(store.clone()).0), ["ending"]);
        let write = |_: Settings| -> Result<(), ()> { panic!("nothing is written") };
        assert_eq!(jobs.done(&ids[0], write), Ok(None));
        jobs.fail(&ids[1], "no").unwrap();
        jobs.put_back(&ids[2]);
        // What is being written cannot be taken back.
        let ended = jobs.done(&ids[3], |settings| {
            assert!(!jobs.drop_job(&ids[3]).unwrap());
            settings.iter().try_for_each(|(name, value)| store.set_setting(name, value))
        });
        assert!(ended.unwrap().is_some() && jobs.list().is_empty());
        // One that is wanted again while its old self is at work waits once more.
        put(&jobs, &store, &["again"]);
        let again = jobs.take(|_| true).unwrap().id();
        assert!(jobs.drop_job(&again).unwrap());
        let queued = jobs.queue(vec![b"again".to_vec()], 1).unwrap();
        assert_eq!(jobs.done(&again, write), Ok(None), "it is not on disk yet");
        queued.settings().iter().for_each(|(name, value)| store.set_setting(name, value).unwrap());
        queued.keep();
        assert_eq!(works(&Jobs::open(store.clone()).0), ["again"]);
        assert_eq!(jobs.take(|_| true).unwrap().id(), again);
        assert!(jobs.drop_job(&again).unwrap());
        jobs.put_back(&again);
        // All slots are free again, each once.
        put(&jobs, &store, &["asked", "b", "c", "d", "e"]);
        assert_eq!(works(&Jobs::open(store.clone()).0), ["asked", "b", "c", "d", "e"]);
        assert!(store.setting("job:00005").is_none());
    }

    #[test]
    fn a_job_that_failed_waits_again_when_its_work_is_queued_once_more() {
        let dir = tempfile::tempdir().unwrap();
        let store = store(dir.path());
        let (jobs, _) = Jobs::open(store.clone());
        let id = put(&jobs, &store, &["one"])[0];
        jobs.fail(&id, "no").unwrap();
        // What is not written changes nothing, and while it is on its way nobody else changes it.
        let lost = jobs.queue(vec![b"one".to_vec()], 9).unwrap();
        assert!(!jobs.retry(&id).unwrap() && !jobs.drop_job(&id).unwrap() && jobs.take(|_| true).is_none());
        drop(lost);
        assert_eq!((jobs.counts(), Jobs::open(store.clone()).0.counts()), ((0, 1), (0, 1)));
        assert_eq!(put(&jobs, &store, &["one", "one"]), [], "it is no new job");
        assert_eq!((jobs.counts(), Jobs::open(store.clone()).0.counts()), ((1, 0), (1, 0)));
        assert_eq!(jobs.take(|_| true).map(|job| job.work), Some(b"one".to_vec()));
    }

    #[test]
    fn a_retry_beside_the_end_of_a_job_does_not_bring_it_back_over_another() {
        let dir = tempfile::tempdir().unwrap();
        let store = store(dir.path());
        let (jobs, _) = Jobs::open(store.clone());
        put(&jobs, &store, &["one"]);
        let id = jobs.take(|_| true).unwrap().id();
        let done = jobs.done(&id, |settings| {
            settings.iter().try_for_each(|(name, value)| store.set_setting(name, value))?;
            // A person's retry comes when the slot is empty on disk and the job is still known.
            assert!(!jobs.retry(&id)?, "it has not failed, and somebody is at it");
            Ok::<_, WriteError>(())
        });
        assert_eq!(done, Ok(Some(())));
        assert_eq!(works(&Jobs::open(store.clone()).0), Vec::<String>::new());
        put(&jobs, &store, &["two"]);
        assert_eq!(works(&Jobs::open(store).0), ["two"]);
    }

    #[test]
    fn what_cannot_be_written_stays_with_who_took_it() {
        let dir = tempfile::tempdir().unwrap();
        let store = store(dir.path());
        let (jobs, _) = Jobs::open(store.clone());
        put(&jobs, &store, &["one"]);
        let id = jobs.take(|_| true).unwrap().id();
        let failed: Result<Option<()>, &str> = jobs.done(&id, |_| Err("the disk is full"));
        assert!(failed.is_err() && jobs.take(|_| true).is_none(), "what it brought is still to be written");
        jobs.fail(&id, "no").unwrap();
        assert!(jobs.retry(&id).unwrap() && jobs.take(|_| true).is_some());
    }

    #[test]
    fn a_job_of_a_number_that_none_was_given_is_told_and_later_ones_find_theirs() {
        let dir = tempfile::tempdir().unwrap();
        let store = store(dir.path());
        let job = Job { number: u64::MAX, queued_ms: 0, work: b"damaged".to_vec(), failure: String::new() };
        store.set_setting(&name(0), &canonical::encode(&job)).unwrap();
        let (jobs, notes) = Jobs::open(store.clone());
        assert!(notes.len() == 1 && works(&jobs).is_empty(), "{notes:?}");
        put(&jobs, &store, &["one", "two"]);
        assert_eq!(works(&Jobs::open(store).0), ["one", "two"]);
    }

    #[test]
    fn only_urgent_jobs_get_the_reserved_slots_and_they_survive_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let store = store(dir.path());
        let (jobs, _) = Jobs::open(store.clone());
        let numbered = |range: std::ops::Range<usize>| range.map(|n| n.to_le_bytes().to_vec()).collect();
        let _routine = jobs.queue(numbered(0..MAX_JOBS), 0).unwrap();
        let urgent = jobs.queue_urgent(vec![b"urgent".to_vec()], 0).unwrap();
        for (name, value) in urgent.settings() {
            store.set_setting(&name, &value).unwrap();
        }
        urgent.keep();
        drop(jobs.queue_urgent(numbered(MAX_JOBS + 1..MAX_JOBS + RESERVED_JOBS), 0).unwrap());
        assert!(jobs.queue(vec![b"routine".to_vec()], 0).is_err(), "a freed slot of the reserve stays reserved");
        assert!(jobs.queue_urgent(numbered(MAX_JOBS..MAX_JOBS + RESERVED_JOBS), 0).is_err());
        assert_eq!(works(&Jobs::open(store).0), ["urgent"]);
    }

    #[test]
    fn a_dropped_job_makes_room_at_once_though_somebody_is_still_at_it() {
        let dir = tempfile::tempdir().unwrap();
        let store = store(dir.path());
        let (jobs, _) = Jobs::open(store.clone());
        put(&jobs, &store, &["slow"]);
        let held = jobs.queue((1..MAX_JOBS).map(|n| n.to_le_bytes().to_vec()).collect(), 0).unwrap();
        let slow = jobs.take(|_| true).unwrap().id();
        assert!(jobs.queue(vec![b"next".to_vec()], 0).is_err() && jobs.drop_job(&slow).unwrap());
        put(&jobs, &store, &["next"]);
        // Its end, whichever it is, does not touch what took its place.
        jobs.fail(&slow, "no").unwrap();
        assert_eq!(works(&Jobs::open(store.clone()).0), ["next"]);
        assert!(jobs.queue(vec![b"one more".to_vec()], 0).is_err(), "and gives no second slot");
        drop(held);
    }

    #[test]
    fn the_queue_is_bounded() {
        let dir = tempfile::tempdir().unwrap();
        let (jobs, _) = Jobs::open(store(dir.path()));
        let many = (0..MAX_JOBS).map(|n| n.to_le_bytes().to_vec()).collect();
        let held = jobs.queue(many, 0).unwrap();
        assert!(matches!(jobs.queue(vec![b"one more".to_vec()], 0), Err(QueueError::Full)));
        drop(held);
        assert!(jobs.queue(vec![b"one more".to_vec()], 0).is_ok());
        assert!(matches!(jobs.queue(vec![vec![0; MAX_WORK_BYTES + 1]], 0), Err(QueueError::TooLong(_))));
    }
}
