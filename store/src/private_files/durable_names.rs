//! Remembers the directories whose names are durable, so that a file's write need not sync the directories above again.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    time::SystemTime,
};

use parking_lot::Mutex;

/// All are forgotten at this number.
const MAX_DIRS: usize = 1_024;

/// Each directory has its time of creation, which tells it from one that has since been made in its place.
pub(super) struct DurableNames(Mutex<BTreeMap<PathBuf, SystemTime>>);

impl DurableNames {
    pub const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    /// Calls `sync`, unless that has succeeded for this directory. Without creation times, it is always called.
    pub fn ensure(&self, dir: &Path, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let Ok(created) = fs::metadata(dir).and_then(|metadata| metadata.created()) else { return sync() };
        if self.0.lock().get(dir) == Some(&created) {
            return Ok(());
        }
        sync()?;
        let mut known = self.0.lock();
        if known.len() >= MAX_DIRS {
            known.clear();
        }
        known.insert(dir.to_owned(), created);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn syncs(names: &DurableNames, dir: &Path) -> bool {
        let mut is_called = false;
        let sync = || {
            is_called = true;
            Ok(())
        };
        names.ensure(dir, sync).unwrap();
        is_called
    }

    #[test]
    #[cfg_attr(windows, ignore = "NTFS gives a new directory the creation time of the one that had its name")]
    fn a_name_is_synced_until_that_succeeds_and_again_for_a_new_directory() {
        let scratch = tempfile::tempdir().unwrap();
        let dir = scratch.path().join("runs");
        let created = || fs::metadata(&dir).unwrap().created().ok();
        fs::create_dir(&dir).unwrap();
        let first = created();

        let names = DurableNames::new();
        assert!(names.ensure(&dir, || Err(io::ErrorKind::StorageFull.into())).is_err());
        assert!(syncs(&names, &dir));
        assert_eq!(syncs(&names, &dir), first.is_none());

        // The file system's clock advances in steps.
        while first.is_some() && created() == first {
            fs::remove_dir(&dir).unwrap();
            fs::create_dir(&dir).unwrap();
        }
        assert!(syncs(&names, &dir));
    }
}
