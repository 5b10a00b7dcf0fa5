//! The write-ahead journal of the revisions that are not signed yet.
//!
//! A writer's answer or an imported folder is one revision, but takes several commits, because each of its steps reads
//! what the earlier ones have stored. So a step's first claim is committed together with an [`Entry`], and the signed
//! revision together with the removal of its entries. No claim is ever stored without one of the two.
//!
//! The entries are settings with consecutive numbers. A setting cannot be deleted, so an empty one is a free slot.

use std::{collections::BTreeMap, sync::Arc};

use folklore_protocol::{
    BankId, LessonId, canonical,
    rulebook::{Maker, Revision},
};
use folklore_store::storage::{
    bank::{MAX_SETTING_BYTES, Store},
    jobs::Settings,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::error::Result;

/// A decision that is being put together.
#[derive(Default)]
pub(crate) struct OpenRevision {
    /// What will be signed, by its shard and its maker.
    pub parts: BTreeMap<(BankId, Maker), Revision>,
    /// The journal's entries for it.
    pub entries: Vec<(Slot, Entry)>,
}

/// The place of a lesson that is about to be taught: its revision, and the lessons that it replaces.
pub struct NewVersion {
    pub(crate) open_revision: Option<Arc<Mutex<OpenRevision>>>,
    pub(crate) parents: Vec<LessonId>,
}

/// One step of an unsigned revision. It is a stored format, and holds only ids.
#[derive(Serialize, Deserialize)]
pub(crate) enum Entry {
    /// This node teaches `version` in place of `parents`.
    Version { shard: BankId, version: LessonId, parents: Vec<LessonId> },
    /// Changes whose claims were all in the entry's own commit.
    Changes { shard: BankId, revision: Revision },
}

/// The number of an entry's setting.
#[derive(Clone, Copy)]
pub(crate) struct Slot(usize);

impl Slot {
    fn all() -> impl Iterator<Item = Self> {
        (0..).map(Self)
    }

    fn setting(self) -> String {
        format!("open-revision:{}", self.0)
    }

    /// The setting that frees it.
    pub fn freed(self) -> (String, Vec<u8>) {
        (self.setting(), Vec::new())
    }
}

#[derive(Default)]
pub(crate) struct RevisionJournal {
    /// Held from the choice of free slots until they are written.
    appending: Mutex<()>,
}

impl RevisionJournal {
    /// Has `commit` store the entries, which it gets as settings.
    pub fn append(
        &self,
        store: &Store,
        entries: Vec<Entry>,
        commit: impl FnOnce(Settings) -> Result<()>,
    ) -> Result<Vec<(Slot, Entry)>> {
        let _appending = self.appending.lock();
        let free = Slot::all().filter(|slot| store.setting(&slot.setting()).is_none_or(|bytes| bytes.is_empty()));
        let placed = Vec::from_iter(free.take(entries.len()).zip(entries));
        commit(placed.iter().map(|(slot, entry)| (slot.setting(), canonical::encode(entry))).collect())?;
        Ok(placed)
    }

    /// The stored entries. One that only a later release can read stays in its slot.
    pub fn read(store: &Store) -> Vec<(Slot, Entry)> {
        let stored = Slot::all().map_while(|slot| Some((slot, store.setting(&slot.setting())?)));
        let decode = |bytes: &[u8]| canonical::decode::<Entry, MAX_SETTING_BYTES>(bytes).ok();
        stored.filter_map(|(slot, bytes)| Some((slot, decode(&bytes)?))).collect()
    }
}
