//! Finished runs for peers that ask: what their tasks are called, which runs a peer may have, and their bytes.
//!
//! A run was redacted before it was stored. Rules that came since are tried before it leaves: what they would change stays here.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use folklore_protocol::{
    AuthorId, BankId, Event, RunDigest, Ticket,
    attempts::{Attempt, MAX_GIVEN_RUN_BYTES, MAX_TOLD_ATTEMPTS, MAX_TOLD_TASKS, TaskName, ToldTask},
    canonical,
    message::ITEMS_BUDGET_BYTES,
};
use folklore_store::{
    bank::Store,
    catalogue::Catalogue,
    learn::task,
    redact::{Classes, fires},
    run::Run,
    runs::MAX_RUN_BYTES,
};

use super::{Engine, runs::may};
use crate::{archive::task_in_bank, sanitize::redact_run};

/// Tasks of a bank that are known by their words: a run of each has to be read for that, once. The others have to be asked for by
/// their keys.
pub const MAX_READ_TASKS: usize = 5_000;
/// Shortest part of a key that names tasks.
pub const MIN_KEY_PART_BYTES: usize = 3;
/// Bytes of runs that are read for one answer, about. A run has to be read whole for the line that is told of it.
const MAX_READ_BYTES: u64 = 64 * 1024 * 1024;
/// Runs kept in memory from one piece to the next, bytes: else each would be read whole again for every piece. Whoever
/// compares runs fetches [`MAX_GROUP`](crate::induction::prompt::MAX_GROUP) at once, which fit even where all are long.
const MAX_GIVING_BYTES: usize = 8 * MAX_GIVEN_RUN_BYTES;
/// A peer that asks for no further piece for so long has gone.
const GIVING: Duration = Duration::from_secs(30);
/// What an attempt takes in a message beside its texts, at the most.
const ATTEMPT_BYTES: usize = 64;

/// By the key as the store has it: the words that an agent was given, and the task in general terms; `None` where no run
/// reads.
type InWords = BTreeMap<String, Option<[TaskName; 2]>>;

/// What the tasks of the runs here are called, bank by bank.
#[derive(Debug, Default)]
pub struct TaskNames {
    words: Mutex<BTreeMap<BankId, InWords>>,
}

impl TaskNames {
    /// The tasks of a bank that are called so in words, by their keys as the store has them; and whether some are not known
    /// by their words. A task is known once a run of it was read: about `most_bytes` of runs are read for that now, and a
    /// later call goes on from there.
    pub fn in_words(
        &self,
        store: &Store,
        bank: &BankId,
        names: &BTreeSet<TaskName>,
        most_bytes: u64,
    ) -> (Vec<String>, bool) {
        let place = task_in_bank(bank, "");
        let mut keys: Vec<String> = store.tasks().into_iter().filter(|key| key.starts_with(&place)).collect();
        keys.sort_unstable();
        self.read_words(store, bank, &keys, most_bytes);
        let mut words = self.words();
        let known = words.entry(*bank).or_default();
        let called = |words: &Option<[TaskName; 2]>| words.iter().flatten().any(|name| names.contains(name));
        let found = known.iter().filter(|(_, words)| called(words)).map(|(key, _)| key.clone()).collect();
        (found, known.len() < keys.len())
    }

    /// Reads a run of each task that is not known by its words yet. Not under the lock, which everybody waits for who asks:
    /// two that ask at once may read the same.
    fn read_words(&self, store: &Store, bank: &BankId, keys: &[String], most_bytes: u64) {
        let unknown: Vec<&String> = {
            let mut words = self.words();
            let known = words.entry(*bank).or_default();
            let room = MAX_READ_TASKS.saturating_sub(known.len());
            keys.iter().filter(|key| !known.contains_key(*key)).take(room).collect()
        };
        let mut left = most_bytes;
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

    fn words(&self) -> MutexGuard<'_, BTreeMap<BankId, InWords>> {
        self.words.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A run of the bank; what does not read is named by `doctor`.
fn read(store: &Store, digest: &RunDigest) -> Option<Run> {
    let row = store.run(digest).ok()??;
    canonical::decode::<Run, MAX_RUN_BYTES>(&row.bytes).ok()
}

/// Whether a peer may have the finished runs of a bank: it may read there, and the bank is not public.
fn may_have(store: &Store, catalogue: &Catalogue, bank: &BankId, peer: &AuthorId) -> bool {
    let public = store.banks().iter().any(|info| info.id == *bank && info.is_public());
    !public && may(store, catalogue, bank, |policy, owner| policy.may_read(owner, peer))
}

/// A key, and what of it stands behind each slash, where people begin to read: `airline/17` of `tau-bench/airline/17`. Not what is too
/// short to name a task.
fn tails(key: &str) -> impl Iterator<Item = &str> {
    let behind = key.match_indices('/').filter_map(move |(at, slash)| key.get(at + slash.len()..));
    [key].into_iter().chain(behind.filter(|tail| tail.len() >= MIN_KEY_PART_BYTES))
}

/// What a peer is told of the runs of tasks that are called so.
fn told(
    (store, catalogue): (&Store, &Catalogue),
    known: &TaskNames,
    peer: &AuthorId,
    bank: &BankId,
    names: Vec<TaskName>,
) -> Vec<ToldTask> {
    if !may_have(store, catalogue, bank, peer) {
        return Vec::new();
    }
    let names: BTreeSet<TaskName> = names.into_iter().collect();
    let place = task_in_bank(bank, "");
    let by_key = |key: &String| {
        let key = key.strip_prefix(&place);
        key.is_some_and(|key| tails(key).any(|tail| names.contains(&TaskName::of(tail))))
    };
    let mut keys: BTreeSet<String> = store.tasks().into_iter().filter(by_key).collect();
    // Where a key fits, nothing is read to find more.
    let to_find = if keys.is_empty() { MAX_READ_BYTES / 2 } else { 0 };
    keys.extend(known.in_words(store, bank, &names, to_find).0);
    let mut room = Room { runs: MAX_TOLD_ATTEMPTS, bytes: ITEMS_BUDGET_BYTES, read: MAX_READ_BYTES - to_find };
    let mut tasks = Vec::new();
    for key in keys {
        if tasks.len() == MAX_TOLD_TASKS {
            break;
        }
        tasks.extend(task_of(store, &key, &mut room));
    }
    tasks
}

/// What an answer may still take.
struct Room {
    runs: usize,
    bytes: usize,
    read: u64,
}

fn task_of(store: &Store, key: &str, room: &mut Room) -> Option<ToldTask> {
    let mut told: Option<ToldTask> = None;
    let mut more = 0_u32;
    for digest in store.run_digests_of_task(key) {
        let size = store.run_bytes(&digest).unwrap_or_default();
        if room.runs == 0 || room.read < size {
            more = more.saturating_add(1);
            continue;
        }
        room.read -= size;
        let Some(run) = read(store, &digest).filter(|run| !run.is_private()) else { continue };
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
        let new = told.is_none().then(|| (run.task_key.clone(), task::general(&run)));
        let texts = new.iter().flat_map(|(key, task)| [key, task]).chain([&attempt.judged_by, &attempt.agent]);
        let (mut bytes, mut clean) = (ATTEMPT_BYTES, true);
        for text in texts {
            bytes += text.len();
            clean &= fires(text, Classes::ALL).is_none();
        }
        if !clean {
            continue;
        }
        if bytes > room.bytes {
            more = more.saturating_add(1);
            continue;
        }
        (room.bytes, room.runs) = (room.bytes - bytes, room.runs - 1);
        let told = told.get_or_insert_with(|| {
            let (task_key, task) = new.unwrap_or_default();
            ToldTask { task_key, task, attempts: Vec::new(), more: 0 }
        });
        told.attempts.push(attempt);
    }
    told.map(|told| ToldTask { more, ..told })
}

/// A run of which a peer has had a piece.
#[derive(Debug)]
struct Giving {
    bank: BankId,
    run: RunDigest,
    bytes: Arc<[u8]>,
    asked: Instant,
}

/// Runs that are being given to peers, the one that was asked for last at the end.
#[derive(Debug, Default)]
pub(super) struct GivenRuns(Mutex<Vec<Giving>>);

impl GivenRuns {
    fn held(&self) -> MutexGuard<'_, Vec<Giving>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets those go that nobody asks for any more.
    pub(super) fn let_go(&self) {
        self.held().retain(|giving| giving.asked.elapsed() < GIVING);
    }

    /// A piece of a run for a peer, and how many bytes follow; nothing if there is no such run, or it stays here.
    pub(super) fn piece(
        &self,
        (store, catalogue): (&Store, &Catalogue),
        peer: &AuthorId,
        (bank, run): (BankId, RunDigest),
        offset: u32,
        budget: usize,
    ) -> (Vec<u8>, u32) {
        if !may_have(store, catalogue, &bank, peer) {
            return (Vec::new(), 0);
        }
        let is_it = |giving: &Giving| giving.bank == bank && giving.run == run;
        let held = self.held().iter().find(|giving| is_it(giving)).map(|giving| Arc::clone(&giving.bytes));
        let Some(bytes) = held.or_else(|| outgoing(store, &bank, &run)) else { return (Vec::new(), 0) };
        let rest = bytes.get(offset as usize..).unwrap_or_default();
        let (piece, left) = rest.split_at(rest.len().min(budget));
        let mut held = self.held();
        held.retain(|giving| !is_it(giving));
        if !left.is_empty() {
            held.push(Giving { bank, run, bytes: Arc::clone(&bytes), asked: Instant::now() });
            make_room(&mut held);
        }
        drop(held);
        (piece.to_vec(), u32::try_from(left.len()).unwrap_or(u32::MAX))
    }
}

/// Lets those runs go that were asked for longest ago, until the others fit.
fn make_room(held: &mut Vec<Giving>) {
    let mut bytes: usize = held.iter().map(|giving| giving.bytes.len()).sum();
    held.retain(|giving| {
        let fits = bytes <= MAX_GIVING_BYTES;
        bytes -= if fits { 0 } else { giving.bytes.len() };
        fits
    });
}

impl Engine {
    /// Tells a peer of the runs of some tasks.
    pub(super) fn tell_attempts(&self, ticket: Ticket, peer: AuthorId, bank: BankId, names: Vec<TaskName>) {
        let known = Arc::clone(&self.task_names);
        let failed = Event::AttemptsFound { ticket, tasks: Vec::new() };
        self.work(Some(failed), move |store, catalogue| {
            let tasks = told((store, catalogue), &known, &peer, &bank, names);
            vec![Event::AttemptsFound { ticket, tasks }]
        });
    }

    /// Gives a peer a piece of a run.
    pub(super) fn give_attempt(
        &self,
        ticket: Ticket,
        peer: AuthorId,
        run: (BankId, RunDigest),
        offset: u32,
        budget: usize,
    ) {
        let given = Arc::clone(&self.given);
        let failed = Event::AttemptLoaded { ticket, bytes: Vec::new(), left: 0 };
        self.work(Some(failed), move |store, catalogue| {
            let (bytes, left) = given.piece((store, catalogue), &peer, run, offset, budget);
            vec![Event::AttemptLoaded { ticket, bytes, left }]
        });
    }
}

/// A run as it leaves this node, if it may.
fn outgoing(store: &Store, bank: &BankId, digest: &RunDigest) -> Option<Arc<[u8]>> {
    // What the store says is a part more than there is, at the most.
    if store.run_bytes(digest)? > 2 * MAX_GIVEN_RUN_BYTES as u64 {
        return None;
    }
    let row = store.run(digest).ok()??;
    let mut run = canonical::decode::<Run, MAX_RUN_BYTES>(&row.bytes).ok()?;
    if !row.task_key.starts_with(&task_in_bank(bank, "")) || run.is_private() {
        return None;
    }
    // The names of files are nobody's business.
    run.source.clear();
    if let Some(rule) = redact_run(&mut run) {
        tracing::warn!(rule, "a run is not given to a peer: rules that are new since it was stored fire");
        return None;
    }
    let bytes = canonical::encode(&run);
    (bytes.len() <= MAX_GIVEN_RUN_BYTES).then(|| bytes.into())
}

#[cfg(test)]
mod tests {
    use folklore_protocol::{Keypair, Outcome};
    use folklore_store::{
        bank::{BankInfo, Batch, OpenOptions},
        runs::RunRow,
    };

    use super::*;
    use crate::induction::prompt::MAX_GROUP;

    #[test]
    fn runs_that_are_compared_are_kept_from_piece_to_piece_and_no_more_than_fit() {
        let bytes: Arc<[u8]> = vec![0; MAX_GIVEN_RUN_BYTES].into();
        let giving =
            |n: u8| Giving { bank: BankId([1; 32]), run: [n; 32], bytes: Arc::clone(&bytes), asked: Instant::now() };
        let mut held: Vec<Giving> = (0..MAX_GROUP as u8).map(giving).collect();
        make_room(&mut held);
        assert_eq!(held.len(), MAX_GROUP);
        held.extend((100..120).map(giving));
        make_room(&mut held);
        let kept: Vec<u8> = held.iter().map(|giving| giving.run[0]).collect();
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
        let ask = |most_bytes| names.in_words(&store, &bank.id, &last, most_bytes);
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
        let called = |key| tails(key).collect::<Vec<_>>();
        assert_eq!(called("tau-bench/airline/17"), ["tau-bench/airline/17", "airline/17"]);
        assert_eq!(called("tau-bench/unknown/hotel-1"), ["tau-bench/unknown/hotel-1", "unknown/hotel-1", "hotel-1"]);
        assert_eq!((called("k"), called("a/")), (vec!["k"], vec!["a/"]));
    }
}
