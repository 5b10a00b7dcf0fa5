//! Erases finished runs, ended hook conversations and imported rows by age and total size. Off until a limit is set.

mod case_report;
mod cases;

use std::{
    collections::HashSet,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::{ApiError, ApiResult, RetentionPolicy, RetentionReport, RetentionRequest};
use folklore_banks::archive;
use folklore_event_handlers::Conversations;
use folklore_ingest::Ingest;
use folklore_pacing::Pacer;
use folklore_precedents::CaseId;
use folklore_protocol::RunDigest;
use folklore_scope::environment;
use folklore_store::storage::bank::Store;
use folklore_writer::LessonWriter;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use super::Services;

/// Names of store settings.
const POLICY: &str = "run-retention";
const KEEPS_CASES: &str = "run-retention-keeps-cases";
const TIMELINE: &str = "run-timeline";

/// How soon a changed policy affects the time of the next sweep.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const SWEEP_SECONDS: u64 = 60;
/// A busy site has expired runs at every sweep, and each erasure rewrites the database. From this age on, it is hourly.
const LONG_KEEP_SECONDS: u64 = 30 * 24 * 3600;
const MAX_SWEEP_INTERVAL: Duration = Duration::from_secs(3600);
/// Erasing compacts the database, so a sweep is followed by a pause this many times as long.
const PAUSE_FACTOR: u32 = 20;
const MAX_MARKS: usize = 256;

/// Dates runs, which are stored without a time. A mark `(position, ms)` says that the runs up to that log position
/// existed at that time. A run can thus appear younger than it is, but never older.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Timeline(Vec<(u64, u64)>);

impl Timeline {
    fn stored_by(&self, position: u64) -> Option<u64> {
        self.0.get(self.0.partition_point(|(last, _)| *last < position)).map(|(_, ms)| *ms)
    }

    fn mark(&mut self, position: u64, now_ms: u64) {
        self.0.push((position, now_ms));
        if self.0.len() > MAX_MARKS {
            // Merge the two marks that are closest relative to their age. Runs that already slipped count too.
            let error = |at: &usize| {
                let (before, after) = (self.0[at - 1].1, self.0[at + 1].1);
                after.saturating_sub(before).saturating_mul(10_000) / now_ms.saturating_sub(before).max(1)
            };
            self.0.remove((1..MAX_MARKS).min_by_key(error).unwrap_or_default());
        }
    }
}

enum Location {
    Store(RunDigest),
    Conversation(String),
    /// A file with so many rows of a table.
    Rows(Arc<Path>, u64),
}

struct Candidate {
    location: Location,
    age: Duration,
    bytes: u64,
    is_outside_production: bool,
}

#[derive(Clone)]
pub struct Retention {
    ingest: Ingest,
    conversations: Arc<Conversations>,
    lesson_writer: LessonWriter,
    /// Held during a sweep, so that a new policy's report has all that the policy has erased.
    sweeping: Arc<Mutex<()>>,
}

impl Retention {
    pub fn new(services: &Services, conversations: Arc<Conversations>) -> Self {
        Self {
            ingest: services.ingest.clone(),
            conversations,
            lesson_writer: services.lesson_writer.clone(),
            sweeping: services.shared.sweeping.clone(),
        }
    }

    pub fn configure(&self, request: &RetentionRequest) -> ApiResult<RetentionReport> {
        let cases = self.case_report(request)?;
        Ok(RetentionReport { cases, ..self.apply(request)? })
    }

    fn apply(&self, request: &RetentionRequest) -> ApiResult<RetentionReport> {
        match request.set {
            Some(policy) if !request.dry_run => {
                let _sweeping = self.sweeping.lock();
                let store = self.ingest.store();
                store.with_reserve(|| {
                    save(store, KEEPS_CASES, &request.keeps_cases.then_some(policy))?;
                    save(store, POLICY, &policy)?;
                    let report = self.sweep()?;
                    self.expire_cases().map(|()| report)
                })
            }
            policy => Ok(self.select(policy.unwrap_or_else(|| self.policy()))?.0),
        }
    }

    /// Dates new runs and applies the policy until `stop`.
    pub async fn maintain(self, stop: CancellationToken) {
        let (mut last, mut pause, mut is_first) = (Instant::now(), Duration::ZERO, true);
        let mut pacer = Pacer::new(CHECK_INTERVAL);
        let mut time_left = Duration::ZERO;
        while stop.run_until_cancelled(pacer.next_round(time_left)).await.is_some() {
            let retention = self.clone();
            let Ok(interval) = spawn_blocking(move || retention.interval(is_first)).await else { continue };
            time_left = interval.max(pause).saturating_sub(last.elapsed());
            if !time_left.is_zero() {
                continue;
            }
            let (retention, began) = (self.clone(), Instant::now());
            let Ok(result) = spawn_blocking(move || retention.sweep_in_background()).await else { continue };
            match result {
                Ok(report) if report.expired == 0 => {}
                Ok(report) => tracing::info!(runs = report.expired, left = ?report.left, "erased expired runs"),
                Err(error) => tracing::warn!(%error, "cannot apply run retention"),
            }
            (last, pause, is_first) = (Instant::now(), MAX_SWEEP_INTERVAL.min(began.elapsed() * PAUSE_FACTOR), false);
        }
    }

    fn policy(&self) -> RetentionPolicy {
        load(self.ingest.store(), POLICY)
    }

    /// Whether the policy is the operator's own, and not that of a new site. An earlier release may have replaced it.
    fn binds_cases(&self) -> bool {
        load::<Option<RetentionPolicy>>(self.ingest.store(), KEEPS_CASES) != Some(self.policy())
    }

    fn interval(&self, is_first: bool) -> Duration {
        let policy = self.policy();
        let keeps_long = policy.keep_seconds.is_some_and(|keep| keep.get() >= LONG_KEEP_SECONDS);
        match (policy == RetentionPolicy::default(), is_first) {
            (true, false) => MAX_SWEEP_INTERVAL,
            (false, true) => Duration::ZERO,
            _ if keeps_long && policy.max_bytes.is_none() => MAX_SWEEP_INTERVAL,
            _ => Duration::from_secs(policy.keep_seconds.map_or(SWEEP_SECONDS, |keep| keep.get().min(SWEEP_SECONDS))),
        }
    }

    /// Spends the reserve of disk space only on a sweep that needs it and has something to erase.
    fn sweep_in_background(&self) -> ApiResult<RetentionReport> {
        let _sweeping = self.sweeping.lock();
        let swept = self.sweep();
        if swept.is_ok() || self.select(self.policy())?.1.is_empty() {
            return swept;
        }
        self.ingest.store().with_reserve(|| self.sweep())
    }

    fn sweep(&self) -> ApiResult<RetentionReport> {
        let store = self.ingest.store();
        let mut timeline: Timeline = load(store, TIMELINE);
        if let Some(newest) = store.finished_runs().pop().filter(|run| timeline.stored_by(run.position).is_none()) {
            timeline.mark(newest.position, self.ingest.now_ms());
            save(store, TIMELINE, &timeline)?;
        }
        let ((mut report, expired), mut digests) = (self.select(self.policy())?, Vec::new());
        let mut rows = Vec::new();
        for location in expired {
            match location {
                Location::Store(digest) => digests.push(digest),
                Location::Conversation(id) => self.conversations.ender.delete_run(&id)?,
                Location::Rows(path, _) => rows.extend(self.lesson_writer.expire_rows(&path)?),
            }
        }
        if self.binds_cases() {
            let cases = rows.into_iter().map(CaseId::from).chain(digests.iter().copied().map(CaseId));
            self.ingest.library().precedents.erase(&Vec::from_iter(cases))?;
        }
        if !digests.is_empty() {
            // Retention must work on a full disk, where a job cannot get its steps. That job then fails, and says why.
            if let Err(error) = self.lesson_writer.expire_finished(&digests) {
                tracing::warn!(%error, "cannot keep the steps of expired runs for their jobs");
            }
            self.ingest.examples().expire_grades(&digests)?;
            report.left = archive::erase(store, &digests)?;
        }
        Ok(report)
    }

    /// Finds the runs beyond the limits of `policy`. Production's have the first claim on space, the newest first.
    fn select(&self, policy: RetentionPolicy) -> ApiResult<(RetentionReport, Vec<Location>)> {
        let (mut report, mut expired) = (RetentionReport { policy, ..Default::default() }, Vec::new());
        let mut candidates = self.newest_first()?;
        candidates.sort_by_key(|run| run.is_outside_production);
        for Candidate { location, age, bytes, .. } in candidates {
            let runs = if let Location::Rows(_, rows) = location { rows } else { 1 };
            let total = report.kept_bytes + bytes;
            let is_old = policy.keep_seconds.is_some_and(|keep| age.as_secs() >= keep.get());
            if is_old || policy.max_bytes.is_some_and(|max| total > max.get()) {
                report.expired += runs;
                expired.push(location);
            } else {
                (report.kept, report.kept_bytes) = (report.kept + runs, total);
            }
        }
        Ok((report, expired))
    }

    fn newest_first(&self) -> ApiResult<Vec<Candidate>> {
        let (store, now_ms) = (self.ingest.store(), self.ingest.now_ms());
        let timeline: Timeline = load(store, TIMELINE);
        let mut outside = self.ingest.usage().ended.newest_first();
        outside.retain(|run| environment::split(&run.project).1.is_some());
        let outside_digests = HashSet::<_>::from_iter(outside.iter().filter_map(|run| run.digest));
        let outside_ids = HashSet::<_>::from_iter(outside.iter().map(|run| run.id.as_str()));
        let (mut runs, mut stored_ms) = (Vec::new(), now_ms);
        for run in store.finished_runs().into_iter().rev() {
            // A run was stored no later than its successors.
            stored_ms = timeline.stored_by(run.position).into_iter().chain(run.ended_ms).fold(stored_ms, u64::min);
            let age = Duration::from_millis(now_ms.saturating_sub(run.ended_ms.unwrap_or(stored_ms)));
            let is_outside_production = outside_digests.contains(&run.digest);
            runs.push(Candidate {
                location: Location::Store(run.digest),
                age,
                bytes: run.bytes,
                is_outside_production,
            });
        }
        for file in self.conversations.listing.ended_runs()? {
            let is_outside_production = outside_ids.contains(file.id.as_str());
            let location = Location::Conversation(file.id);
            runs.push(Candidate { location, age: file.idle, bytes: file.bytes, is_outside_production });
        }
        // Of one table, the files with the later rows come first.
        for file in self.lesson_writer.row_files().into_iter().rev() {
            let age = Duration::from_millis(now_ms.saturating_sub(file.arrived_ms));
            let location = Location::Rows(file.path, file.rows);
            runs.push(Candidate { location, age, bytes: file.bytes, is_outside_production: false });
        }
        runs.sort_by_key(|run| run.age);
        Ok(runs)
    }
}

/// An unreadable setting counts as unset, which erases nothing.
fn load<T: DeserializeOwned + Default>(store: &Store, name: &str) -> T {
    store.setting(name).and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}

fn save(store: &Store, name: &str, value: &impl Serialize) -> ApiResult<()> {
    let bytes = serde_json::to_vec(value).map_err(|error| ApiError::failed(error.to_string()))?;
    Ok(store.set_setting(name, &bytes)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_timeline_underestimates_ages_by_less_than_a_tenth() {
        let (mut timeline, minutes) = (Timeline::default(), 20_000);
        (0..=minutes).for_each(|minute| timeline.mark(minute, minute * 60_000));
        assert_eq!(timeline.0.len(), MAX_MARKS);
        for minute in 0..=minutes {
            let dated = timeline.stored_by(minute).unwrap() / 60_000;
            assert!((minute..=minute + (minutes - minute) / 10).contains(&dated), "{minute} is dated {dated}");
        }
    }
}
