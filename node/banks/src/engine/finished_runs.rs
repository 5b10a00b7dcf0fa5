//! Serves listings and contents of finished runs to peers.
//!
//! Private runs are never served, and [imported ones](SharedImports) only if they cannot hold customers' data. Neither
//! is a run that matches a redaction rule added since it was stored.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_privacy::{SharedImports, redact_run};
use folklore_protocol::{
    AuthorId, BankId, EffectId, Event, RunDigest,
    attempts::{Attempt, MAX_GIVEN_RUN_BYTES, MAX_TOLD_ATTEMPTS, MAX_TOLD_TASKS, TaskName, ToldTask},
    canonical,
    message::ITEMS_BUDGET_BYTES,
};
use folklore_store::{
    catalogue::Catalogue,
    learn::task,
    redact::{Classes, fires},
    run::Run,
    storage::bank::Store,
};
use parking_lot::{Mutex, MutexGuard};

use super::{Adviser, Engine, run_access::may_read};
use crate::archive::{self, task_in_bank};

/// Tasks per bank that are indexed by text, at the cost of loading one run each. Others are found only by key.
pub const MAX_READ_TASKS: usize = 5_000;
/// The shortest partial key that matches tasks.
pub const MIN_KEY_PART_BYTES: usize = 3;
/// Approximate read budget of one listing. Each listed run is loaded whole.
const MAX_READ_BYTES: u64 = 64 * 1024 * 1024;
/// Cache for runs that are being sent in pieces. It fits one full contrast group.
const MAX_CACHED_BYTES: usize = 8 * MAX_GIVEN_RUN_BYTES;
/// A transfer without a request for this long is abandoned.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum encoded size of an attempt, without its texts.
const ATTEMPT_BYTES: usize = 64;

/// By storage key: hashes of the original and the generalised task text; `None` if the run is unreadable.
type NamesByKey = BTreeMap<String, Option<[TaskName; 2]>>;

/// An index of local tasks by the hash of their text.
#[derive(Debug, Default)]
pub struct TaskNames {
    words: Mutex<BTreeMap<BankId, NamesByKey>>,
}

impl TaskNames {
    /// Returns the storage keys of matching tasks, and whether the index is incomplete. Each call extends the index by
    /// reading about `max_bytes` of runs.
    pub fn in_words(
        &self,
        store: &Store,
        bank: &BankId,
        names: &BTreeSet<TaskName>,
        max_bytes: u64,
    ) -> (Vec<String>, bool) {
        let prefix = task_in_bank(bank, "");
        let mut keys: Vec<String> = store.tasks().into_iter().filter(|key| key.starts_with(&prefix)).collect();
        keys.sort_unstable();
        self.index_missing(store, bank, &keys, max_bytes);
        let mut words = self.words();
        let known = words.entry(*bank).or_default();
        let matches = |words: &Option<[TaskName; 2]>| words.iter().flatten().any(|name| names.contains(name));
        let found = known.iter().filter(|(_, words)| matches(words)).map(|(key, _)| key.clone()).collect();
        (found, known.len() < keys.len())
    }

    /// Indexes new tasks. Reads happen outside the lock, so concurrent callers may duplicate work.
    fn index_missing(&self, store: &Store, bank: &BankId, keys: &[String], max_bytes: u64) {
        let unknown: Vec<&String> = {
            let mut words = self.words();
            let known = words.entry(*bank).or_default();
            // A task disappears when its last run is erased.
            known.retain(|key, _| keys.binary_search(key).is_ok());
            let budget = MAX_READ_TASKS.saturating_sub(known.len());
            keys.iter().filter(|key| !known.contains_key(*key)).take(budget).collect()
        };
        let mut left = max_bytes;
        for key in unknown {
            if left == 0 {
                break;
            }
            if self.words().get(bank).is_some_and(|known| known.contains_key(key)) {
                continue;
            }
            let digest = store.run_digests_of_task(key).first().copied();
            left = left.saturating_sub(digest.and_then(|digest| store.run_bytes(&digest)).unwrap_or_default().max(1));
            let run = digest.and_then(|digest| read(store, &digest));
            let names = run.map(|run| [TaskName::of(&run.task), TaskName::of(&task::general(&run))]);
            self.words().entry(*bank).or_default().insert(key.clone(), names);
        }
    }

    fn words(&self) -> MutexGuard<'_, BTreeMap<BankId, NamesByKey>> {
        self.words.lock()
    }
}

/// Unreadable runs are skipped here; `doctor` reports them.
fn read(store: &Store, digest: &RunDigest) -> Option<Run> {
    archive::load(store, digest).ok().map(|(run, _)| run)
}

/// Finished runs are served only to readers of a private bank.
pub(super) fn may_read_runs(store: &Store, catalogue: &Catalogue, bank: &BankId, peer: &AuthorId) -> bool {
    let public = store.banks().iter().any(|info| info.id == *bank && info.is_public());
    !public && may_read(catalogue, bank, peer)
}

/// A daemon that is starting or stopping has no adviser, and shares no imports.
pub(super) fn shared_imports(adviser: Option<&dyn Adviser>, bank: &BankId) -> SharedImports {
    adviser.map(|adviser| adviser.shared_imports(bank)).unwrap_or_default()
}

/// A key and its suffixes after each slash, such as `airline/17` of `tau-bench/airline/17`, except very short ones.
fn key_suffixes(key: &str) -> impl Iterator<Item = &str> {
    let suffixes = key.match_indices('/').filter_map(move |(at, slash)| key.get(at + slash.len()..));
    [key].into_iter().chain(suffixes.filter(|tail| tail.len() >= MIN_KEY_PART_BYTES))
}

/// Lists the runs of matching tasks for a peer.
pub(super) fn list_tasks(
    (store, catalogue): (&Store, &Catalogue),
    known: &TaskNames,
    peer: &AuthorId,
    bank: &BankId,
    imports: SharedImports,
    names: Vec<TaskName>,
) -> Vec<ToldTask> {
    if !may_read_runs(store, catalogue, bank, peer) {
        return Vec::new();
    }
    let names: BTreeSet<TaskName> = names.into_iter().collect();
    let prefix = task_in_bank(bank, "");
    let by_key = |key: &String| {
        let key = key.strip_prefix(&prefix);
        key.is_some_and(|key| key_suffixes(key).any(|tail| names.contains(&TaskName::of(tail))))
    };
    let mut keys: BTreeSet<String> = store.tasks().into_iter().filter(by_key).collect();
    // Do not extend the text index if a key matched.
    let to_find = if keys.is_empty() { MAX_READ_BYTES / 2 } else { 0 };
    keys.extend(known.in_words(store, bank, &names, to_find).0);
    let mut budget =
        ResponseBudget { runs: MAX_TOLD_ATTEMPTS, bytes: ITEMS_BUDGET_BYTES, read: MAX_READ_BYTES - to_find };
    let mut tasks = Vec::new();
    for key in keys {
        if tasks.len() == MAX_TOLD_TASKS {
            break;
        }
        tasks.extend(list_task(store, &key, imports, &mut budget));
    }
    tasks
}

/// The remaining limits of one listing.
struct ResponseBudget {
    runs: usize,
    bytes: usize,
    read: u64,
}

fn list_task(store: &Store, key: &str, imports: SharedImports, budget: &mut ResponseBudget) -> Option<ToldTask> {
    let mut listing: Option<ToldTask> = None;
    let mut more = 0_u32;
    for digest in store.run_digests_of_task(key) {
        let size = store.run_bytes(&digest).unwrap_or_default();
        if budget.runs == 0 || budget.read < size {
            more = more.saturating_add(1);
            continue;
        }
        budget.read -= size;
        let Some(run) = read(store, &digest).filter(|run| imports.allow(run)) else { continue };
        let attempt = Attempt {
            run: digest,
            outcome: run.outcome.status.into(),
            reward_milli: run.outcome.reward_milli,
            judged_by: run.outcome.judged_by.clone().unwrap_or_default(),
            agent: run.agent.clone(),
            attempt: run.attempt,
            steps: u32::try_from(run.steps.len()).unwrap_or(u32::MAX),
            size_bytes: u32::try_from(size).unwrap_or(u32::MAX),
        };
        let new = listing.is_none().then(|| (run.task_key.clone(), task::general(&run)));
        let texts = new.iter().flat_map(|(key, task)| [key, task]).chain([&attempt.judged_by, &attempt.agent]);
        let (mut bytes, mut clean) = (ATTEMPT_BYTES, true);
        for text in texts {
            bytes += text.len();
            clean &= fires(text, Classes::ALL).is_none();
        }
        if !clean {
            continue;
        }
        if bytes > budget.bytes {
            more = more.saturating_add(1);
            continue;
        }
        (budget.bytes, budget.runs) = (budget.bytes - bytes, budget.runs - 1);
        let listing = listing.get_or_insert_with(|| {
            let (task_key, task) = new.unwrap_or_default();
            ToldTask { task_key, task, attempts: Vec::new(), more: 0 }
        });
        listing.attempts.push(attempt);
    }
    listing.map(|listing| ToldTask { more, ..listing })
}

/// A run that a peer has partly fetched.
#[derive(Debug)]
struct Transfer {
    bank: BankId,
    run: RunDigest,
    bytes: Arc<[u8]>,
    last_request: Instant,
}

/// Transfers in progress, least recently used first.
#[derive(Debug, Default)]
pub(super) struct RunTransfers(Mutex<Vec<Transfer>>);

impl RunTransfers {
    fn entries(&self) -> MutexGuard<'_, Vec<Transfer>> {
        self.0.lock()
    }

    pub(super) fn evict_idle(&self) {
        self.entries().retain(|transfer| transfer.last_request.elapsed() < IDLE_TIMEOUT);
    }

    /// Returns a piece of a run and the number of remaining bytes. Empty if the run is missing or must not be served.
    pub(super) fn piece(
        &self,
        (store, catalogue): (&Store, &Catalogue),
        peer: &AuthorId,
        (bank, run): (BankId, RunDigest),
        imports: SharedImports,
        offset: u32,
        budget: usize,
    ) -> (Vec<u8>, u32) {
        if !may_read_runs(store, catalogue, &bank, peer) {
            return (Vec::new(), 0);
        }
        let is_wanted = |transfer: &Transfer| transfer.bank == bank && transfer.run == run;
        let entries =
            self.entries().iter().find(|transfer| is_wanted(transfer)).map(|transfer| Arc::clone(&transfer.bytes));
        let Some(bytes) = entries.or_else(|| export(store, &bank, &run, imports)) else { return (Vec::new(), 0) };
        let rest = bytes.get(offset as usize..).unwrap_or_default();
        let (piece, left) = rest.split_at(rest.len().min(budget));
        let mut entries = self.entries();
        entries.retain(|transfer| !is_wanted(transfer));
        if !left.is_empty() {
            entries.push(Transfer { bank, run, bytes: Arc::clone(&bytes), last_request: Instant::now() });
            make_room(&mut entries);
        }
        drop(entries);
        (piece.to_vec(), u32::try_from(left.len()).unwrap_or(u32::MAX))
    }
}

/// Evicts the least recently used transfers until the cache fits its limit.
fn make_room(entries: &mut Vec<Transfer>) {
    let mut bytes: usize = entries.iter().map(|transfer| transfer.bytes.len()).sum();
    entries.retain(|transfer| {
        let fits = bytes <= MAX_CACHED_BYTES;
        bytes -= if fits { 0 } else { transfer.bytes.len() };
        fits
    });
}

impl Engine {
    pub(super) fn serve_listing(&self, effect_id: EffectId, peer: AuthorId, bank: BankId, names: Vec<TaskName>) {
        let known = Arc::clone(&self.task_names);
        let adviser = self.adviser();
        let failed = Event::AttemptsFound { effect_id, tasks: Vec::new() };
        self.spawn_read(effect_id, failed, move |store, catalogue| {
            let imports = shared_imports(adviser.as_deref(), &bank);
            let tasks = list_tasks((store, catalogue), &known, &peer, &bank, imports, names);
            Event::AttemptsFound { effect_id, tasks }
        });
    }

    pub(super) fn serve_run(
        &self,
        effect_id: EffectId,
        peer: AuthorId,
        run: (BankId, RunDigest),
        offset: u32,
        budget: usize,
    ) {
        let transfers = Arc::clone(&self.transfers);
        let adviser = self.adviser();
        let failed = Event::AttemptLoaded { effect_id, bytes: Vec::new(), left: 0 };
        self.spawn_read(effect_id, failed, move |store, catalogue| {
            let imports = shared_imports(adviser.as_deref(), &run.0);
            let (bytes, left) = transfers.piece((store, catalogue), &peer, run, imports, offset, budget);
            Event::AttemptLoaded { effect_id, bytes, left }
        });
    }
}

/// Encodes a run for a peer, if it may be served.
fn export(store: &Store, bank: &BankId, digest: &RunDigest, imports: SharedImports) -> Option<Arc<[u8]>> {
    // A cheap first check; the stored size is rounded up.
    if store.run_bytes(digest)? > 2 * MAX_GIVEN_RUN_BYTES as u64 {
        return None;
    }
    let (mut run, task_key) = archive::load(store, digest).ok()?;
    if !task_key.starts_with(&task_in_bank(bank, "")) || !imports.allow(&run) {
        return None;
    }
    // Do not reveal local file names.
    run.source.clear();
    if let Some(rule) = redact_run(&mut run) {
        tracing::warn!(rule, "not serving a run that matches a newer redaction rule");
        return None;
    }
    let bytes = canonical::encode(&run);
    (bytes.len() <= MAX_GIVEN_RUN_BYTES).then(|| bytes.into())
}

#[cfg(test)]
mod tests {
    use folklore_protocol::{Keypair, Outcome};
    use folklore_store::storage::{
        bank::{BankInfo, Batch, OpenOptions},
        runs::RunRow,
    };

    use super::*;
    use crate::archive::MAX_GROUP;

    #[test]
    fn runs_that_are_compared_are_kept_from_piece_to_piece_and_no_more_than_fit() {
        let bytes: Arc<[u8]> = vec![0; MAX_GIVEN_RUN_BYTES].into();
        let transfer = |n: u8| Transfer {
            bank: BankId([1; 32]),
            run: [n; 32],
            bytes: Arc::clone(&bytes),
            last_request: Instant::now(),
        };
        let mut entries: Vec<Transfer> = (0..MAX_GROUP as u8).map(transfer).collect();
        make_room(&mut entries);
        assert_eq!(entries.len(), MAX_GROUP);
        entries.extend((100..120).map(transfer));
        make_room(&mut entries);
        let kept: Vec<u8> = entries.iter().map(|transfer| transfer.run[0]).collect();
        assert_eq!(kept, (112..120).collect::<Vec<u8>>(), "the latest");
    }

    #[test]
    fn a_question_in_words_reads_a_bounded_part_of_the_tasks_and_the_next_goes_on() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        let key = Keypair::from_seed(&[3; 32]);
        let bank = BankInfo::new(key.author(), [9; 16], "fleet");
        store.add_bank(bank.clone()).unwrap();
        let task = |n: u8| format!("Count the boxes of shelf {n}");
        let row = |n: u8| {
            let run = Run { task_key: format!("shelf/{n}"), task: task(n), ..Run::default() };
            let task_key = task_in_bank(&bank.id, &run.task_key);
            let (outcome, over) = (Outcome::Unknown, Outcome::Unknown);
            RunRow { digest: run.digest(), task_key, outcome, bytes: canonical::encode(&run), over }
        };
        store.write(bank.id, &key, 1, Batch { runs: (0..4).map(row).collect(), ..Batch::default() }).unwrap();

        let (names, last) = (TaskNames::default(), BTreeSet::from([TaskName::of(&task(3))]));
        let ask = |max_bytes| names.in_words(&store, &bank.id, &last, max_bytes);
        let read = || names.words().get(&bank.id).map_or(0, BTreeMap::len);
        assert_eq!((ask(0), read()), ((vec![], true), 0));
        for n in 1..4 {
            assert_eq!((ask(1), read()), ((vec![], true), n));
        }
        let found = vec![task_in_bank(&bank.id, "shelf/3")];
        assert_eq!((ask(1), read()), ((found.clone(), false), 4));
        assert_eq!(ask(0), (found, false), "nothing is read twice");
    }

    #[test]
    fn a_task_is_called_by_its_key_or_by_the_end_of_it() {
        let matches = |key| key_suffixes(key).collect::<Vec<_>>();
        assert_eq!(matches("tau-bench/airline/17"), ["tau-bench/airline/17", "airline/17"]);
        assert_eq!(matches("tau-bench/unknown/hotel-1"), ["tau-bench/unknown/hotel-1", "unknown/hotel-1", "hotel-1"]);
        assert_eq!((matches("k"), matches("a/")), (vec!["k"], vec!["a/"]));
    }
}
