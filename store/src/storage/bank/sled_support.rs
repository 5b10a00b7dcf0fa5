//! Works around sled's page cache, and turns its errors and panics into text.

use std::{
    io,
    panic::{AssertUnwindSafe, catch_unwind},
};

/// Capacity of each of sled's 256 page access queues. sled evicts only when a queue fills, sparing pages used since, so
/// large pages touched once stay in memory regardless of the cache size. A caller asks again to
/// fill the queue.
pub(super) const SLED_QUEUE_PLACES: usize = 64;
/// Values of one group or run per sled page. sled splits a page in two beyond 16 values.
pub(super) const SLED_PAGE_VALUES: usize = 9;

/// Reading a pack costs one extra lookup per this many bytes. An access queue then pins at most 300 KB of pages, where
/// random reads would otherwise keep gigabytes in memory.
pub(super) const PACK_BYTES_PER_LOOKUP: usize = 512;

/// Lets sled evict a pack that an iterator returned. The packs of one page share the extra lookups.
pub(super) fn release_scanned(db: &sled::Db, key: &[u8], pack: &[u8]) -> Result<(), sled::Error> {
    (0..pack.len().div_ceil(PACK_BYTES_PER_LOOKUP * SLED_PAGE_VALUES)).try_for_each(|_| db.contains_key(key).map(drop))
}

/// Runs `f`, which uses sled. A panic of sled is an error like any other.
pub(super) fn guarded<T>(f: impl FnOnce() -> Result<T, sled::Error>) -> Result<T, String> {
    match catch_unwind(AssertUnwindSafe(f)) {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(e)) => Err(sled_text(&e)),
        Err(panic) => Err(panic_text(panic.as_ref())),
    }
}

/// The text of a failed checksum in sled.
pub(super) const CORRUPTION: &str = "sled reports data corruption";

/// Formats a sled error for users.
pub(crate) fn sled_text(error: &sled::Error) -> String {
    match error {
        sled::Error::Io(e) => io_text(e),
        // sled's own message contains file offsets and backtraces.
        sled::Error::Corruption { .. } => CORRUPTION.into(),
        other => other.to_string(),
    }
}

pub(super) fn io_text(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => "the disk is full".into(),
        _ => error.to_string(),
    }
}

/// Formats a panic's message.
pub(crate) fn panic_text(panic: &(dyn std::any::Any + Send)) -> String {
    let said = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    format!("sled panicked: {}", said.unwrap_or("no message"))
}
