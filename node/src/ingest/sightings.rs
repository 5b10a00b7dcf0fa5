//! Counts, per project, the distinct runs in which each recovery or correction lesson was seen.
//!
//! The counts are store settings: committed atomically with the lessons, and never replicated.

use std::{cmp::Reverse, collections::BTreeMap};

use folklore_protocol::{LessonId, canonical};
use folklore_store::{
    bank::{MAX_SETTING_BYTES, Store},
    jobs::Settings,
};
use parking_lot::{Mutex, MutexGuard};

/// Lessons ranked per project. One that drops out keeps its count and can return at its next sighting.
const MAX_RANKED: usize = 256;
/// Runs remembered per lesson and project. A run is counted again only after this many others.
const MAX_RECENT_RUNS: usize = 1024;

/// Lessons and their run counts, most seen first, then most recently seen.
type Ranking = Vec<(LessonId, u32)>;
/// The number of distinct runs, and hashes of the latest ones.
type Counter = (u32, Vec<[u8; 8]>);

pub(super) struct Sightings {
    store: Store,
    lock: Mutex<()>,
}

/// Uncommitted changes to the counts. Only one exists at a time; drop it after committing its settings.
pub(super) struct Update<'a> {
    store: &'a Store,
    changed: BTreeMap<String, Vec<u8>>,
    _exclusive: MutexGuard<'a, ()>,
}

impl Sightings {
    pub fn new(store: Store) -> Self {
        Self { store, lock: Mutex::default() }
    }

    pub fn ranking(&self, project: &str) -> Ranking {
        decode(self.store.setting(&ranking_key(project)))
    }

    pub fn update(&self) -> Update<'_> {
        let _exclusive = self.lock.lock();
        Update { store: &self.store, changed: BTreeMap::new(), _exclusive }
    }
}

impl Update<'_> {
    /// Counts a run and returns the new total, or `None` if the run was counted before.
    pub fn record(&mut self, project: &str, lesson: LessonId, run: &[u8]) -> Option<u32> {
        let ranking_key = ranking_key(project);
        let counter_key = format!("{ranking_key}:{lesson}");
        let run = *blake3::hash(run).as_bytes().first_chunk()?;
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

/// Counts only order lessons, so an undecodable value restarts from zero instead of blocking ingest.
fn decode<T: serde::Serialize + serde::de::DeserializeOwned + Default>(bytes: Option<Vec<u8>>) -> T {
    bytes.and_then(|bytes| canonical::decode::<T, MAX_SETTING_BYTES>(&bytes).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use folklore_store::bank::OpenOptions;

    use super::*;

    #[test]
    fn a_run_counts_once_per_lesson_and_project_and_only_when_committed() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        // A new instance each time: nothing may depend on memory.
        let record = |project, lesson, run: &str| {
            let sightings = Sightings::new(store.clone());
            let mut update = sightings.update();
            let count = update.record(project, lesson, run.as_bytes());
            update.settings().iter().for_each(|(key, value)| store.set_setting(key, value).unwrap());
            count
        };
        let (common, rare) = (LessonId([1; 32]), LessonId([2; 32]));
        assert_eq!(["a", "a", "b", "a"].map(|run| record("web", common, run)), [Some(1), None, Some(2), None]);
        assert_eq!([record("web", rare, "a"), record("api", common, "a")], [Some(1), Some(1)]);
        let sightings = Sightings::new(store.clone());
        assert_eq!(sightings.update().record("web", rare, b"uncommitted"), Some(2));
        assert_eq!(sightings.ranking("web"), [(common, 2), (rare, 1)]);
        assert_eq!(sightings.ranking("api"), [(common, 1)]);
    }
}
