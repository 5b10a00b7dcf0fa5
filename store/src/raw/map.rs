//! A memory map of an append-only file.
//!
//! A disk read error in a mapped file kills the process with a signal. No data is lost: the mapped files are caches and
//! can be deleted.

use std::{
    fs::File,
    io::{self, Write},
    path::Path,
};

use memmap2::{Mmap, MmapMut, MmapOptions};

/// Writes `bytes` to an unlinked file in `dir` and maps it copy-on-write.
pub(crate) fn map_scratch(dir: &Path, bytes: &[u8]) -> io::Result<MmapMut> {
    let mut file = tempfile::tempfile_in(dir)?;
    file.write_all(bytes)?;
    // SAFETY: the file has no name and its only descriptor is closed on return, so nothing can modify or truncate it.
    unsafe { MmapOptions::new().map_copy(&file) }
}

/// Returns freed memory to the system after data has moved to a mapped file. glibc would keep it.
pub(crate) fn trim_heap() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        // SAFETY: this is glibc's signature. The function is thread-safe and has no preconditions.
        unsafe extern "C" {
            safe fn malloc_trim(pad: usize) -> std::ffi::c_int;
        }
        malloc_trim(0);
    }
}

/// Makes glibc return large freed blocks at once, in the whole process. By default it raises its thresholds until each
/// thread's arena may keep 64 MiB that [`trim_heap`] cannot release.
pub(crate) fn limit_heap_slack() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        use std::{ffi::c_int, sync::Once};

        const M_TRIM_THRESHOLD: c_int = -1;
        const M_MMAP_THRESHOLD: c_int = -3;
        const THRESHOLD_BYTES: c_int = 4 << 20;
        static SET: Once = Once::new();
        // SAFETY: this is glibc's signature. `free` itself changes these two thresholds while other threads run.
        unsafe extern "C" {
            safe fn mallopt(parameter: c_int, value: c_int) -> c_int;
        }
        SET.call_once(|| {
            mallopt(M_TRIM_THRESHOLD, THRESHOLD_BYTES);
            mallopt(M_MMAP_THRESHOLD, THRESHOLD_BYTES);
        });
    }
}

/// A read-only file mapping. It exposes only the length that the caller declares written, so the file may grow.
#[derive(Debug)]
pub(crate) struct Map {
    map: Option<Mmap>,
    len: usize,
    /// Whether the system is asked for pages of 2 MiB.
    in_huge_pages: bool,
}

impl Map {
    /// A map of nothing.
    pub fn empty() -> Self {
        Map { map: None, len: 0, in_huge_pages: false }
    }

    /// Requests 2 MiB pages, where supported, for later mappings of frequently read data. Disk reads then use that
    /// size. Data already cached in smaller pages stays so until it is [read again](Map::reread).
    pub fn in_huge_pages(&mut self, wanted: bool) {
        self.in_huge_pages = wanted;
    }

    /// Releases rarely reused pages, which count as resident memory along with the neighbours each fault maps. The
    /// mapping and the page cache are unaffected.
    pub fn let_go(&self) {
        #[cfg(target_os = "linux")]
        // Only advice: nothing depends on whether it is taken.
        if let Some(map) = &self.map {
            // SAFETY: the mapping is file-backed, shared and read-only, so discarded pages are reloaded from the file
            // with the same bytes.
            unsafe { map.unchecked_advise(memmap2::UncheckedAdvice::DontNeed) }.ok();
        }
    }

    /// Asks the OS to evict the mapped `file` from the page cache so that it is reread. The mapping stays valid.
    pub fn reread(&mut self, file: &File) {
        // Mapped pages are not evicted, so release them first.
        self.let_go();
        #[cfg(target_os = "linux")]
        rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed).ok();
        #[cfg(not(target_os = "linux"))]
        let _ = file;
    }

    /// Exposes the first `len` bytes of `file`, reserving `room` bytes of address space (at least `len`) so that growth
    /// rarely remaps. No other process may truncate or modify the file; the data directory lock ensures this.
    ///
    /// # Errors
    ///
    /// If the file is shorter than `len` or a system call fails.
    pub fn show(&mut self, file: &File, len: usize, room: usize) -> io::Result<()> {
        if file.metadata()?.len() < len as u64 {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the file is truncated"));
        }
        if len > self.map.as_ref().map_or(0, |map| map.len()) {
            let room = if folklore_os::file::MAPS_PAST_END { room } else { 0 };
            // SAFETY: the mapping is read-only and shared. Nothing past the end of the file is accessed: `bytes` stops
            // at `len`, and the file is at least that long. Bytes below `len` are written before they are exposed.
            // Overwriting them (to erase a vector) borrows the map's owner mutably, so no slice is alive. This process
            // has the directory exclusively (`recover::lock`) and never truncates a mapped file.
            let map = unsafe { MmapOptions::new().len(room.max(len)).map(file)? };
            // Use huge pages where supported for files: address translation costs as much as the read.
            #[cfg(target_os = "linux")]
            if self.in_huge_pages {
                map.advise(memmap2::Advice::HugePage).ok();
            }
            self.map = Some(map);
        }
        self.len = len;
        Ok(())
    }

    /// The exposed bytes.
    pub fn bytes(&self) -> &[u8] {
        match &self.map {
            // SAFETY: `show` made the map at least `len` long and checked that the mapped file is too; see `show`. The
            // slice borrows `self`, so the map outlives it.
            Some(map) => unsafe { std::slice::from_raw_parts(map.as_ptr(), self.len) },
            None => &[],
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn what_is_read_again_is_shown_all_the_while() {
        let mut file = tempfile::tempfile().unwrap();
        let bytes: Vec<u8> = (0..100_000u32).flat_map(u32::to_le_bytes).collect();
        file.write_all(&bytes).unwrap();
        file.sync_all().unwrap();
        let mut map = Map::empty();
        map.show(&file, bytes.len(), 1 << 20).unwrap();
        assert_eq!(map.bytes(), bytes);
        let place = map.bytes().as_ptr();
        map.reread(&file);
        // The same map: nothing had to be mapped again, which could have failed.
        assert_eq!(map.bytes().as_ptr(), place);
        assert_eq!(map.bytes(), bytes);
        map.let_go();
        assert_eq!(map.bytes(), bytes);
    }
}
