//! State logs: the exact bytes of a framework's checkpointer, stored, copied and taken over as runs.
//!
//! Clients of release 0.1.1 use them, and later ones import them into [threads](crate::threads).
//!
//! Clients hold no lease. Each write names the version that it follows (compare-and-swap), and takes the run over if
//! another node has it. Replacing a log's entries starts a branch too, which is how a log outlasts a run's limits.

mod entries;
mod erase;
mod register;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use data_encoding::BASE64;
use folklore_api::{self as api, ApiError, ApiResult, ErrorCode, MAX_STATE_ENTRY_BYTES};
use folklore_banks::{Banks, ThreadLimit, local_bank::is_local};
use folklore_config::refuse_secret;
use folklore_ingest::Ingest;
use folklore_protocol::{BankId, Outcome};
use folklore_recall::Deliveries;
use folklore_store::storage::{
    bank::BankInfo,
    runs::{
        log::{Checkpoint, Lease, NewRun, RunError, RunInfo, StateHash},
        state::{MAX_STATE_LOGS, STATE_PREFIX},
    },
};
use parking_lot::{Mutex, MutexGuard};

use self::entries::StateEntry;
use super::{
    failover::{Failover, Found, State, Wanted, with_suffix},
    run_id,
};

/// What lists of runs show as the task.
const TASK: &str = "Saved state of an agent";
const MAX_KEY_BYTES: usize = 64;
const NAME_DIGITS: usize = 16;
/// The pauses between searches while the record of a takeover is on its way.
const SEARCH_PAUSES: [Duration; 3] = [Duration::from_millis(100), Duration::from_millis(500), Duration::from_secs(2)];

pub struct States {
    pub(crate) ingest: Ingest,
    pub(crate) banks: Arc<Banks>,
    pub(crate) failover: Arc<Failover>,
    pub(crate) deliveries: Arc<Deliveries>,
}

/// Whether a key has a state log, as far as this node knows without asking.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StateLogs {
    None,
    Local,
    Shared,
}

/// Bounds the whole logs that reads have in memory.
static LOADING: ThreadLimit = ThreadLimit::new(4);

/// The newest reachable copy of a log.
struct Log {
    info: RunInfo,
    /// `None` if the log is not shared.
    found: Option<Found>,
}

impl States {
    pub fn read(&self, request: &api::ReadStateRequest) -> ApiResult<api::StateEntries> {
        let bank = self.bank(request.bank.as_deref())?;
        let _lock = lock(&request.key)?;
        let Some(log) = self.find(bank.id, &request.key)? else {
            return Ok(api::StateEntries { version: None, from_start: true, entries: Vec::new() });
        };
        if request.version == Some(version(&log.info, log.info.state)) {
            return Ok(api::StateEntries { version: request.version.clone(), from_start: false, entries: Vec::new() });
        }
        let _turn = LOADING.enter();
        let (_, entries) = self.load(&log)?;
        let known = entries.iter().position(|entry| request.version == Some(version(&log.info, entry.state)));
        Ok(api::StateEntries {
            version: entries.last().map(|entry| version(&log.info, entry.state)),
            from_start: known.is_none(),
            entries: entries.into_iter().skip(known.map_or(0, |at| at + 1)).map(|entry| entry.data).collect(),
        })
    }

    pub fn write(&self, request: api::WriteStateRequest) -> ApiResult<api::StateVersion> {
        let bank = self.bank(request.bank.as_deref())?;
        self.ingest.check_may_write(&bank.id)?;
        if !BASE64.decode(request.data.as_bytes()).is_ok_and(|data| (1..=MAX_STATE_ENTRY_BYTES).contains(&data.len())) {
            return Err(ApiError::bad_request(format!("'data' must be 1 to {MAX_STATE_ENTRY_BYTES} bytes in base64")));
        }
        let share = request.bank.is_some() && !is_local(&bank);
        let _lock = lock(&request.key)?;
        let version = match self.local_at_version(bank.id, &request)? {
            Some(run) if !request.replace && (run.shared || !share) => self.append(&run.name, &request.data)?,
            _ => match self.find(bank.id, &request.key)? {
                Some(log) => self.write_to(&log, &request, share)?,
                None if request.version.is_some() => return Err(changed(&request.key)),
                None => self.append(&self.begin(bank.id, &request, share)?.name, &request.data)?,
            },
        };
        Ok(api::StateVersion { key: request.key, version })
    }

    pub fn list(&self, request: &api::ListStatesRequest) -> ApiResult<api::StateList> {
        let bank = self.bank(request.bank.as_deref())?;
        let mut versions = BTreeMap::new();
        for run in self.stored().filter(|run| run.bank == bank.id) {
            if self.failover.successor(&run)?.is_none() {
                versions.insert(run.task_key.clone(), version(&run, run.state));
            }
        }
        let states = versions.into_iter().map(|(key, version)| api::StateVersion { key, version });
        Ok(api::StateList { states: states.collect() })
    }

    pub(crate) fn logs_with(&self, bank: BankId, key: &str) -> ApiResult<StateLogs> {
        let stored = self.banks.store.state_logs(&bank, key);
        Ok(if stored.iter().any(|run| run.shared) || !self.registered(bank, key)?.is_empty() {
            StateLogs::Shared
        } else if stored.is_empty() {
            StateLogs::None
        } else {
            StateLogs::Local
        })
    }

    /// The open logs of a bank on this node, including copies.
    pub(crate) fn logs_in(&self, bank: BankId) -> Vec<RunInfo> {
        self.stored().filter(|run| run.bank == bank).collect()
    }

    /// The entries of one of [`Self::logs_in`], in base64.
    pub(crate) fn entries_here(&self, run: &RunInfo) -> ApiResult<Vec<String>> {
        let (_, entries) = self.load(&Log { info: run.clone(), found: None })?;
        Ok(entries.into_iter().map(|entry| entry.data).collect())
    }

    /// The number of logs that count towards the limit.
    pub(crate) fn own_count(&self) -> usize {
        let runs = self.banks.store.runs_here().into_iter();
        runs.filter(|run| run.is_state() && run.copy_of.is_none() && run.ended.is_none()).count()
    }

    pub(crate) fn bank(&self, name: Option<&str>) -> ApiResult<BankInfo> {
        let bank = self.banks.resolve(name)?;
        if name.is_some() && bank.is_public() {
            return Err(ApiError::refused("a public bank does not copy saved state: name a private bank, or none"));
        }
        Ok(bank)
    }

    /// The open logs on this node, including copies.
    fn stored(&self) -> impl Iterator<Item = RunInfo> {
        self.banks.view.runs(&self.banks.store).into_iter().filter(|run| run.is_state() && run.ended.is_none())
    }

    fn own(&self) -> impl Iterator<Item = RunInfo> {
        self.stored().filter(|run| run.copy_of.is_none())
    }

    fn own_branches(&self, bank: BankId, key: &str) -> Vec<RunInfo> {
        self.own().filter(|run| run.bank == bank && run.task_key == key).collect()
    }

    fn is_written_here(&self, run: &RunInfo) -> ApiResult<bool> {
        Ok(run.copy_of.is_none() && run.ended.is_none() && self.failover.successor(run)?.is_none())
    }

    /// Finds the run of an ordinary write, without reading its steps or asking a peer.
    fn local_at_version(&self, bank: BankId, request: &api::WriteStateRequest) -> ApiResult<Option<RunInfo>> {
        let Some((name, state)) = request.version.as_deref().and_then(|it| it.split_once('/')) else { return Ok(None) };
        let Ok(run) = self.banks.store.run_info(name) else { return Ok(None) };
        let is_wanted = run.is_state() && run.bank == bank && run.task_key == request.key;
        Ok((is_wanted && run.state.to_string() == state && self.is_written_here(&run)?).then_some(run))
    }

    /// The shared logs with this key, including deleted ones.
    fn search(&self, bank: BankId, key: &str) -> ApiResult<Vec<Found>> {
        let mut logs = self.failover.search(&Wanted::Key(bank, key))?.runs;
        for pause in SEARCH_PAUSES {
            if lacks_takeover_record(&logs) {
                std::thread::sleep(pause);
                logs = self.failover.search(&Wanted::Key(bank, key))?.runs;
            }
        }
        logs.retain(|found| found.info.is_state());
        Ok(logs)
    }

    fn find(&self, bank: BankId, key: &str) -> ApiResult<Option<Log>> {
        // A crash in `replace_unshared` may leave the old entries behind, under a longer name.
        let own = self.own_branches(bank, key).into_iter().min_by_key(|run| run.name.len());
        if let Some(info) = own.filter(|run| !run.shared) {
            return Ok(Some(Log { info, found: None }));
        }
        let (deleted, mut logs): (Vec<_>, Vec<_>) = self.search(bank, key)?.into_iter().partition(is_deleted);
        if lacks_takeover_record(&logs) {
            return Err(ApiError::unavailable(format!(
                "saved state '{key}' has moved, and this node has no record of that yet: run 'folklore sync --wait'"
            )));
        }
        if logs.len() > 1 {
            return Err(self.begun_twice(key, &logs));
        }
        let Some(found) = logs.pop() else {
            // A node may report a deletion before its record arrives.
            let is_reported = |id| deleted.iter().any(|found| found.current == id);
            let mut registered = self.registered(bank, key)?.into_iter();
            let Some(lost) = registered.find(|branch| !is_reported(branch.id)) else { return Ok(None) };
            return Err(ApiError::refused(format!(
                "saved state '{key}' is at node {}, and no copy of it can be reached: try again when that node is \
                 back, or delete the thread to begin it again",
                lost.node
            )));
        };
        found.check()?;
        Ok(Some(Log { info: found.info.clone(), found: Some(found) }))
    }

    fn begun_twice(&self, key: &str, logs: &[Found]) -> ApiError {
        let describe = |Found { info, .. }: &Found| {
            format!("{} with {} steps at node {}", info.name, info.steps, info.copy_of.unwrap_or(self.banks.me))
        };
        let logs: Vec<String> = logs.iter().take(8).map(describe).collect();
        ApiError::refused(format!(
            "saved state '{key}' was begun at nodes that did not know of each other ({}): keep one, and delete each \
             other at its node with 'folklore runs drop NAME'",
            logs.join("; ")
        ))
    }

    fn load(&self, log: &Log) -> ApiResult<(Checkpoint, Vec<StateEntry>)> {
        let checkpoint = match &log.found {
            Some(found) => self.failover.checkpoint(found)?,
            None => self.banks.store.checkpoint_of(&log.info.id)?,
        };
        match entries::from_steps(&checkpoint.steps) {
            Some(entries) if checkpoint.info.lost_after.is_none() => Ok((checkpoint, entries)),
            _ => Err(ApiError::failed(format!(
                "saved state '{}' is damaged: continue it at another node, restore a backup, or delete it",
                log.info.task_key
            ))),
        }
    }

    /// Writes to a log that may be at another node or version. Returns the new version.
    fn write_to(&self, log: &Log, request: &api::WriteStateRequest, share: bool) -> ApiResult<String> {
        let (checkpoint, entries) = self.load(log)?;
        let follows = |entries: &[StateEntry]| request.version == entries.last().map(|it| version(&log.info, it.state));
        if !follows(&entries) {
            let (last, earlier) = entries.split_last().ok_or_else(|| changed(&request.key))?;
            let is_in_place = if request.replace { earlier.is_empty() } else { follows(earlier) };
            let is_retry = is_in_place && last.data == request.data && self.is_written_here(&log.info)?;
            return if is_retry { Ok(version(&log.info, last.state)) } else { Err(changed(&request.key)) };
        }
        if request.replace {
            let snapshot = entries::replaced(checkpoint.info, &request.data, self.ingest.now_ms());
            let run = self.banks.store.run_info(&self.branch(log, &snapshot, share)?.name)?;
            Ok(version(&run, run.state))
        } else if self.is_written_here(&log.info)? && (log.info.shared || !share) {
            self.append(&log.info.name, &request.data)
        } else {
            self.append(&self.branch(log, &checkpoint, share)?.name, &request.data)
        }
    }

    /// Continues a log at this node, with the steps of `checkpoint`.
    fn branch(&self, log: &Log, checkpoint: &Checkpoint, share: bool) -> ApiResult<Lease> {
        let Some(found) = &log.found else { return self.replace_unshared(checkpoint, share) };
        if log.info.copy_of.is_some() {
            self.check_room()?;
        } else if self.is_written_here(&log.info)? {
            // Frequent snapshots must not pile up branches between two sweeps. But after a crash in a snapshot, the
            // replaced branch is the only copy.
            self.erase_replaced(log.info.bank, &log.info.task_key)?;
        }
        Ok(self.failover.continue_from(found, checkpoint)?.0)
    }

    fn replace_unshared(&self, checkpoint: &Checkpoint, share: bool) -> ApiResult<Lease> {
        let Banks { me, store, .. } = &*self.banks;
        let old = &checkpoint.info;
        let new = NewRun { name: old.name.clone(), ..new_log(old.bank, &old.task_key, share)? };
        let aside = with_suffix(&old.name, &old.id);
        let lease = store.replace_with_branch(new.clone(), *me, checkpoint, &aside, self.ingest.now_ms())?;
        if share {
            self.register(old.bank, &old.task_key, new.id, old.steps)?;
        }
        for run in self.own_branches(old.bank, &old.task_key).iter().filter(|run| run.name != lease.name) {
            self.erase(run, Outcome::Unknown)?;
        }
        self.deliveries.announce(&lease.name)?;
        Ok(lease)
    }

    fn begin(&self, bank: BankId, request: &api::WriteStateRequest, shared: bool) -> ApiResult<Lease> {
        let key = &request.key;
        refuse_secret("run", key)?;
        self.erase_replaced(bank, key)?;
        self.check_room()?;
        let new = new_log(bank, key, shared)?;
        let lease = self.banks.store.begin_run(new.clone(), self.ingest.now_ms())?;
        if shared {
            self.register(bank, key, new.id, entries::step_count(&request.data))?;
        }
        Ok(lease)
    }

    fn check_room(&self) -> ApiResult<()> {
        if self.own_count() < MAX_STATE_LOGS {
            return Ok(());
        }
        Err(ApiError::refused(format!(
            "this node has {MAX_STATE_LOGS} saved states, the limit: delete the threads that have finished"
        )))
    }

    /// Returns the new version.
    fn append(&self, name: &str, base64: &str) -> ApiResult<String> {
        let run = self.banks.store.run_info(name)?;
        let mut state = run.state;
        for (n, step) in (run.steps + 1..).zip(entries::to_steps(base64)) {
            state = match self.banks.store.record_step(&lease_of(&run), n, &step, self.ingest.now_ms()) {
                // Clients recognise these words.
                Err(RunError::Limit { .. }) => {
                    return Err(ApiError::bad_request("the state log is full: write a snapshot with 'replace'"));
                }
                done => done?.state,
            };
        }
        self.deliveries.announce(name)?;
        Ok(version(&run, state))
    }
}

fn is_deleted(found: &Found) -> bool {
    matches!(found.state, State::Ended(..))
}

/// Without that record, a branch looks like a second log with the same name.
fn lacks_takeover_record(logs: &[Found]) -> bool {
    let names: BTreeSet<_> = logs.iter().map(|found| found.info.name.split('-').next()).collect();
    names.len() < logs.len()
}

/// Validates a key, and waits for other requests with it. Keys share a fixed number of locks.
fn lock(key: &str) -> ApiResult<MutexGuard<'static, ()>> {
    static LOCKS: [Mutex<()>; 256] = [const { Mutex::new(()) }; 256];
    if !(1..=MAX_KEY_BYTES).contains(&key.len()) || !key.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') {
        return Err(ApiError::bad_request(format!("'key' must be 1 to {MAX_KEY_BYTES} letters, digits and dashes")));
    }
    Ok(LOCKS[usize::from(blake3::hash(key.as_bytes()).as_bytes()[0])].lock())
}

fn new_log(bank: BankId, key: &str, shared: bool) -> ApiResult<NewRun> {
    let id = run_id()?;
    Ok(NewRun {
        id,
        name: format!("{STATE_PREFIX}{}", &id.to_string()[..NAME_DIGITS]),
        bank,
        shared,
        task_key: key.to_owned(),
        task: TASK.to_owned(),
        domain: String::new(),
        agent: String::new(),
        tags: Vec::new(),
    })
}

/// Includes the run's name, by which the next write finds it.
fn version(run: &RunInfo, state: StateHash) -> String {
    format!("{}/{state}", run.name)
}

fn lease_of(run: &RunInfo) -> Lease {
    Lease { name: run.name.clone(), number: run.lease }
}

fn changed(key: &str) -> ApiError {
    ApiError::new(ErrorCode::Conflict, format!("saved state '{key}' has changed since that version: read it again"))
}
