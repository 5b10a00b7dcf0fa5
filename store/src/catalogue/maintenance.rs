//! Schedules saves and vector index rebuilds for the pauses between bursts of writes.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use super::{
    index::Index,
    saving::{CatalogueFile, UNSAVED_OPEN_MIN},
    spaces::VectorSpaces,
};
use crate::{
    parallel,
    raw::{limit_heap_slack, trim_heap},
};

/// The catalogue is quiet if fewer items arrive between two calls of [`Maintenance::run`].
const QUIET_ITEMS: usize = 1_000;
/// The pause after background work fails, as on a full disk.
const RETRY_AFTER: Duration = Duration::from_secs(600);

pub(super) struct Maintenance {
    index: Arc<Index>,
    file: Arc<CatalogueFile>,
    spaces: Arc<VectorSpaces>,
    /// The item count at the last [`Maintenance::run`].
    polled: AtomicUsize,
    /// When background work last failed.
    failed: Mutex<Option<Instant>>,
    /// The item count, in units of [`QUIET_ITEMS`], when freed memory was last returned to the system.
    trimmed: AtomicUsize,
}

impl Maintenance {
    pub fn new(index: Arc<Index>, file: Arc<CatalogueFile>, spaces: Arc<VectorSpaces>) -> Self {
        Self { index, file, spaces, polled: 0.into(), failed: Mutex::default(), trimmed: 0.into() }
    }

    pub fn run(&self, proceed: impl Fn() -> bool + Sync) {
        let items = self.index.read().item_count();
        if items > UNSAVED_OPEN_MIN {
            limit_heap_slack();
        }
        // An import adds nothing while it waits for a save.
        if self.file.is_saving() || items.saturating_sub(self.polled.swap(items, Relaxed)) >= QUIET_ITEMS {
            return;
        }
        if self.failed.lock().is_some_and(|at| at.elapsed() < RETRY_AFTER) {
            return;
        }
        let is_save_due = self.file.unsaved() > UNSAVED_OPEN_MIN.max(items / 100);
        let mut saved = Ok(());
        let save = || {
            if is_save_due {
                saved = self.file.save();
            }
        };
        // A save uses one core, and so do the first steps of a rebuild.
        let rebuilt = parallel::both(is_save_due, save, || self.spaces.rebuild(&proceed));
        if let Err(error) = saved.and(rebuilt.map_err(io::Error::other)) {
            tracing::warn!(%error, "index maintenance failed and is retried in ten minutes; check the free disk space");
            *self.failed.lock() = Some(Instant::now());
        }
        if items > UNSAVED_OPEN_MIN && self.trimmed.swap(items / QUIET_ITEMS, Relaxed) != items / QUIET_ITEMS {
            trim_heap();
        }
    }
}
