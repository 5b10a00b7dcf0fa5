//! Saves the catalogue file while queries continue.

use std::{
    io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use parking_lot::{Mutex, RwLockUpgradableReadGuard};

use super::{index::Index, snapshot::FILE};
use crate::search::sections::Writer;

/// Closing skips the save if at most this many lessons and records are unsaved: replaying them takes 0.1 s.
const UNSAVED_MAX: usize = 2_000;
/// An open catalogue is saved when at least this many items, and one in [`UNSAVED_ONE_IN`], are unsaved. Unsaved items
/// are on the heap. Each lesson is written a constant number of times, whatever the bank's size.
pub(super) const UNSAVED_OPEN_MIN: usize = 32_000;
const UNSAVED_ONE_IN: usize = 5;
/// A larger share may be unsaved for as long as that is at most this many items. An import waits for each save, and
/// these take about 700 MB of heap.
const UNSAVED_FEW: usize = 800_000;
const UNSAVED_FEW_ONE_IN: usize = 3;

/// How many of an open catalogue's `items` may be unsaved.
pub(super) fn unsaved_limit(items: usize) -> usize {
    (items / UNSAVED_FEW_ONE_IN).clamp(UNSAVED_OPEN_MIN, UNSAVED_FEW).max(items / UNSAVED_ONE_IN)
}

pub(super) struct CatalogueFile {
    index: Arc<Index>,
    /// Serialises writes of the file. Lock order: before the index's lock.
    saving: Mutex<()>,
    /// The item count at the last successful save, and at the last attempt.
    saved: AtomicUsize,
    attempted: AtomicUsize,
}

impl CatalogueFile {
    /// `saved` is the number of items in the existing file.
    pub fn new(index: Arc<Index>, saved: usize) -> Self {
        Self { index, saving: Mutex::default(), saved: saved.into(), attempted: saved.into() }
    }

    pub fn is_saving(&self) -> bool {
        self.saving.is_locked()
    }

    pub fn save(&self) -> io::Result<()> {
        let Some(dir) = &self.index.dir else { return Ok(()) };
        let _one = self.saving.lock();
        self.attempted.store(self.index.read().item_count(), Relaxed);
        let (file, items) = self.write_sections(dir)?;
        file.finish()?;
        self.saved.store(items, Relaxed);
        Ok(())
    }

    /// Writes all sections and switches to them. Returns the unfinished file and the number of items in it.
    pub fn write_sections(&self, dir: &Path) -> io::Result<(Writer, usize)> {
        let inner = self.index.inner.upgradable_read();
        let mut writer = inner.write(&dir.join(FILE), &self.index.store, inner.covered(&self.index.store))?;
        let items = inner.item_count();
        let file = Arc::new(writer.map()?);
        RwLockUpgradableReadGuard::upgrade(inner).adopt(file);
        Ok((writer, items))
    }

    /// The number of lessons and records added since the last save.
    pub fn unsaved(&self) -> usize {
        self.index.read().item_count().saturating_sub(self.saved.load(Relaxed))
    }

    /// Of concurrent callers only one saves, and a failure is not retried at once.
    pub fn save_if_far_behind(&self) {
        let items = self.index.read().item_count();
        let claim = |attempted| (items.saturating_sub(attempted) > unsaved_limit(items)).then_some(items);
        if self.attempted.try_update(Relaxed, Relaxed, claim).is_ok() {
            self.save_or_warn();
        }
    }

    pub fn save_if_quiet(&self, before: usize) -> usize {
        let unsaved = self.unsaved();
        if unsaved == before && unsaved > UNSAVED_OPEN_MIN {
            self.save_or_warn();
        }
        unsaved
    }

    pub fn close(&self) {
        if self.unsaved() > UNSAVED_MAX {
            self.save_or_warn();
        }
    }

    pub fn save_or_warn(&self) {
        if let Err(error) = self.save() {
            tracing::warn!(%error, "cannot save the catalogue file; the next start will be slower");
        }
    }
}
