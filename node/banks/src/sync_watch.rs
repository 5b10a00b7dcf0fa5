//! Lets work that calls a model wait until a sync has brought the rest of its records.
//!
//! A sync brings each author's newest records first, so an author's versions arrive one by one, and the owner's early
//! choices arrive last. Acting on a part would take several calls where one does, or calls that are not needed at all.

use std::time::{Duration, Instant};

use folklore_pacing::timing;
use folklore_store::storage::bank::Store;

use super::{blocking::wait, engine::EngineHandle};

/// A sync is not waited for once it has made no progress for this long, or has lasted this long.
pub const MAX_STALL: Duration = Duration::from_secs(15);
const MAX_WAIT: Duration = Duration::from_secs(600);

#[derive(Default)]
pub struct SyncWatch(Option<Progress>);

struct Progress {
    began: Instant,
    missing: usize,
    changed: Instant,
}

impl SyncWatch {
    /// Whether records of a private bank are on their way. Blocks.
    pub fn is_syncing(&mut self, store: &Store, engine: &EngineHandle) -> bool {
        let Ok(snapshot) = wait(engine.snapshot()) else { return false };
        let private = store.banks().into_iter().filter(|bank| !bank.is_public());
        let missing = private.filter_map(|bank| snapshot.banks.get(&bank.id)).map(|view| view.missing).sum();
        self.observe(missing, Instant::now())
    }

    fn observe(&mut self, missing: usize, now: Instant) -> bool {
        if missing == 0 {
            self.0 = None;
            return false;
        }
        let progress = self.0.get_or_insert(Progress { began: now, missing, changed: now });
        if progress.missing != missing {
            progress.missing = missing;
            progress.changed = now;
        }
        now - progress.changed < timing::interval(MAX_STALL) && now - progress.began < MAX_WAIT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sync_is_waited_for_only_while_it_progresses_and_not_for_ever() {
        let start = Instant::now();
        let mut watch = SyncWatch::default();
        let mut observe = |missing, elapsed| watch.observe(missing, start + elapsed);
        assert!(observe(90, Duration::ZERO));
        assert!(!observe(90, MAX_STALL));
        assert!(observe(40, MAX_STALL * 2));
        assert!(!observe(30, MAX_WAIT));
        assert!(!observe(0, MAX_WAIT));
        assert!(observe(5, MAX_WAIT));
    }
}
