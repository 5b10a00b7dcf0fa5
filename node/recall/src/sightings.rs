//! Counts, per project, the distinct runs in which each recovery or correction lesson was seen, and remembers
//! the uncertain fixes that wait for other tasks to confirm them.
//!
//! Both are store settings: committed atomically with the lessons, and never replicated.

use std::{cmp::Reverse, collections::BTreeMap};

use folklore_privacy::redacted;
use folklore_protocol::{BankId, LessonId, canonical};
use folklore_store::{
    run::one_line,
    storage::{
        bank::{MAX_SETTING_BYTES, Store},
        jobs::Settings,
    },
};
use parking_lot::{Mutex, MutexGuard};

/// Lessons ranked per project. One that drops out keeps its count and can return at its next sighting.
const MAX_RANKED: usize = 256;
/// Runs remembered per lesson and project. A run is counted again only after this many others.
const MAX_RECENT_RUNS: usize = 1024;
/// LessonSightings of uncertain fixes remembered in each of 256 buckets. The oldest is forgotten first.
const MAX_WAITING: usize = 128;
/// Tasks that must show an uncertain fix. Two are often one user's habit, or two tries at the same problem.
const CONFIRMING_TASKS: usize = 3;

type ShortHash = [u8; 8];
/// Lessons and their run counts, most seen first, then most recently seen.
pub type Ranking = Vec<(LessonId, u32)>;
/// The number of distinct runs, and hashes of the latest ones.
type Counter = (u32, Vec<ShortHash>);
/// Uncertain fixes with a task that showed each, newest first.
type Waiting = Vec<(ShortHash, ShortHash)>;

pub struct LessonSightings {
    store: Store,
    lock: Mutex<()>,
}

/// Uncommitted changes to the counts. Only one exists at a time; drop it after committing its settings.
pub struct Update<'a> {
    store: &'a Store,
    changed: BTreeMap<String, Vec<u8>>,
    _exclusive: MutexGuard<'a, ()>,
}

impl LessonSightings {
    pub(crate) fn new(store: Store) -> Self {
        Self { store, lock: Mutex::default() }
    }

    /// A project's recovery and correction lessons with their run counts, most seen first, in any bank and state.
    pub fn most_seen(&self, project_tag: &str) -> Ranking {
        // Counts are keyed by the tag as it appears in a sanitized run.
        self.ranking(&one_line(&redacted(&one_line(project_tag))))
    }

    fn ranking(&self, project: &str) -> Ranking {
        decode(self.store.setting(&ranking_key(project)))
    }

    /// Starts an update on top of a dry run's `uncommitted` settings.
    pub fn update(&self, uncommitted: Settings) -> Update<'_> {
        let _exclusive = self.lock.lock();
        Update { store: &self.store, changed: uncommitted.into_iter().collect(), _exclusive }
    }

    /// Whether the rules found a lesson in any run of a project.
    pub fn was_seen(&self, project_tag: &str, lesson: &LessonId) -> bool {
        self.store.setting(&counter_key(project_tag, lesson)).is_some()
    }

    /// Whether the rules found a lesson in the live `session` of a project.
    pub fn was_seen_in(&self, project_tag: &str, lesson: &LessonId, session: &str) -> bool {
        let (_, recent): Counter = decode(self.store.setting(&counter_key(project_tag, lesson)));
        recent.contains(&short_hash(session.as_bytes()))
    }
}

impl Update<'_> {
    /// Counts a run and returns the new total, or `None` if the run was counted before.
    pub fn record(&mut self, project: &str, lesson: LessonId, run: &[u8]) -> Option<u32> {
        let (ranking_key, counter_key) = (ranking_key(project), counter_key(project, &lesson));
        let run = short_hash(run);
        let (count, mut recent): Counter = decode(self.get(&counter_key));
        if recent.contains(&run) {
            return None;
        }
        let count = count.saturating_add(1);
        recent.insert(0, run);
        recent.truncate(MAX_RECENT_RUNS);
        self.changed.insert(counter_key, canonical::encode(&(count, recent)));

        let mut ranking: Ranking = decode(self.get(&ranking_key));
        ranking.retain(|(id, _)| *id != lesson);
        ranking.insert(0, (lesson, count));
        ranking.sort_by_key(|(_, count)| Reverse(*count));
        ranking.truncate(MAX_RANKED);
        self.changed.insert(ranking_key, canonical::encode(&ranking));
        Some(count)
    }

    /// Remembers that `task` showed an uncertain fix, and returns whether that confirms the fix.
    pub fn confirm(&mut self, bank: &BankId, fix_tags: [&str; 2], task: &[u8]) -> bool {
        let (fix, task) = (short_hash(format!("{bank} {}", fix_tags.join(" ")).as_bytes()), short_hash(task));
        let key = format!("unconfirmed:{:02x}", fix[0]);
        let mut waiting: Waiting = decode(self.get(&key));
        if !waiting.contains(&(fix, task)) {
            waiting.insert(0, (fix, task));
            waiting.truncate(MAX_WAITING);
            self.changed.insert(key, canonical::encode(&waiting));
        }
        waiting.iter().filter(|(other, _)| *other == fix).count() >= CONFIRMING_TASKS
    }

    pub fn settings(&self) -> Settings {
        self.changed.clone().into_iter().collect()
    }

    fn get(&self, key: &str) -> Option<Vec<u8>> {
        self.changed.get(key).cloned().or_else(|| self.store.setting(key))
    }
}

fn ranking_key(project: &str) -> String {
    format!("sightings:{}", &blake3::hash(project.as_bytes()).to_hex()[..32])
}

fn counter_key(project: &str, lesson: &LessonId) -> String {
    format!("{}:{lesson}", ranking_key(project))
}

fn short_hash(bytes: &[u8]) -> ShortHash {
    let hash = blake3::hash(bytes);
    std::array::from_fn(|at| hash.as_bytes()[at])
}

/// These values only order and delay lessons, so an undecodable one restarts from zero instead of blocking ingest.
fn decode<T: serde::Serialize + serde::de::DeserializeOwned + Default>(bytes: Option<Vec<u8>>) -> T {
    bytes.and_then(|bytes| canonical::decode::<T, MAX_SETTING_BYTES>(&bytes).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use folklore_store::storage::bank::OpenOptions;

    use super::*;

    #[test]
    fn a_run_counts_once_per_lesson_and_project_and_only_when_committed() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        // A new instance each time: nothing may depend on memory.
        let record = |project, lesson, run: &str| {
            let sightings = LessonSightings::new(store.clone());
            let mut update = sightings.update(Settings::new());
            let count = update.record(project, lesson, run.as_bytes());
            update.settings().iter().for_each(|(key, value)| store.set_setting(key, value).unwrap());
            count
        };
        let (common, rare) = (LessonId([1; 32]), LessonId([2; 32]));
        assert_eq!(["a", "a", "b", "a"].map(|run| record("web", common, run)), [Some(1), None, Some(2), None]);
        assert_eq!([record("web", rare, "a"), record("api", common, "a")], [Some(1), Some(1)]);
        let sightings = LessonSightings::new(store.clone());
        assert_eq!(sightings.update(Settings::new()).record("web", rare, b"uncommitted"), Some(2));
        assert_eq!(sightings.ranking("web"), [(common, 2), (rare, 1)]);
        assert_eq!(sightings.ranking("api"), [(common, 1)]);
    }
}
