//! Coordinates the imports of a node with each other, with an undo, and with ordinary writes.

use parking_lot::{Mutex, RwLock};

/// The locks and the clock that all imports share.
#[derive(Default)]
pub struct Imports {
    /// Each import holds it for reading, and an undo for writing.
    pub running: RwLock<()>,
    /// Held while the history of imports is changed.
    pub(crate) updating: Mutex<()>,
    /// The lowest timestamp that an ordinary record may get.
    floor_ms: Mutex<u64>,
}

impl Imports {
    /// The timestamp for records that belong to no import.
    pub(crate) fn ordinary_stamp(&self, now_ms: u64) -> u64 {
        let mut floor = self.floor_ms.lock();
        *floor = now_ms.max(*floor);
        *floor
    }

    /// A timestamp that no other import and no ordinary record gets.
    pub(crate) fn reserve_stamp(&self, now_ms: u64) -> u64 {
        let mut floor = self.floor_ms.lock();
        *floor = now_ms.max(*floor) + 2;
        *floor - 1
    }
}
