//! Caches the searches that `stats` makes for the fixes of its errors.

use std::{
    collections::HashMap,
    sync::atomic::{AtomicBool, Ordering},
};

use folklore_api::RepeatedError;
use folklore_protocol::{BankId, LessonId};
use parking_lot::Mutex;

const MAX_CACHED_FIXES: usize = 1024;

/// The bank that was searched, if only one, and the error's tag and project.
type FixKey = (Option<BankId>, String, Option<String>);

/// The lesson that recall finds for each error. Valid until any bank changes.
#[derive(Default)]
pub struct FixCache {
    /// Separate from the lock, so that writers never wait for a search.
    stale: AtomicBool,
    found: Mutex<HashMap<FixKey, Option<LessonId>>>,
}

impl FixCache {
    pub(super) fn invalidate(&self) {
        self.stale.store(true, Ordering::SeqCst);
    }

    /// The cached result for `error` in `bank`, or else that of `search`.
    pub fn get_or_search(
        &self,
        bank: Option<BankId>,
        error: &RepeatedError,
        search: impl FnOnce() -> Option<LessonId>,
    ) -> Option<LessonId> {
        let mut found = self.found.lock();
        if self.stale.swap(false, Ordering::SeqCst) || found.len() >= MAX_CACHED_FIXES {
            found.clear();
        }
        *found.entry((bank, error.tag.clone(), error.project.clone())).or_insert_with(search)
    }
}
