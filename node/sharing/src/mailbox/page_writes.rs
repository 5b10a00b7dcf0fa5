//! Stops a curator from rewriting a page that a curator with another version keeps changing back.

use std::collections::BTreeSet;

use folklore_protocol::LessonId;

/// A curator that lags behind can undo a write once or twice without any disagreement.
const MAX_WRITES: u32 = 3;

/// How often this node has written the same lessons to a page.
#[derive(Default)]
pub(super) struct PageWrites {
    listed: BTreeSet<LessonId>,
    /// The erased lessons that these writes took out of the page's history.
    erased: BTreeSet<LessonId>,
    count: u32,
}

impl PageWrites {
    /// Starts the count again if the page should list other lessons, or has a newly erased one in its history.
    pub(super) fn aim_at(&mut self, listed: &BTreeSet<LessonId>, erased: &BTreeSet<LessonId>) {
        if self.listed != *listed || !erased.is_subset(&self.erased) {
            self.listed.clone_from(listed);
            self.erased.extend(erased);
            self.count = 0;
        }
    }

    pub(super) fn note(&mut self) {
        self.count += 1;
    }

    pub(super) fn is_suspended(&self) -> bool {
        self.count >= MAX_WRITES
    }
}
