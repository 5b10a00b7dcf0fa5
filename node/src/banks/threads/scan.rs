//! Fills the catalogue after a start, from the first and the last record of each file.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    time::SystemTime,
};

use walkdir::WalkDir;

use super::{DIR, Listing, LogError, ThreadId, ThreadStore, log::parse_header, records};

/// Threads with this many entries are indexed ahead, most recent first, so that their first read does not wait for it.
const LONG_THREAD_ENTRIES: u32 = 500;

pub(super) fn start(store: &Arc<ThreadStore>) {
    let dir = store.dir.clone();
    let weak = Arc::downgrade(store);
    let started = SystemTime::now();
    let work = move || scan(&dir, &weak, started);
    // If there is nothing to wait for, or no thread to be had, the scan runs here.
    if !store.dir.exists() || std::thread::Builder::new().name("thread-scan".into()).spawn(work.clone()).is_err() {
        work();
    }
}

fn files(dir: &Path) -> impl Iterator<Item = Result<PathBuf, walkdir::Error>> + use<> {
    let is_missing = |error: &walkdir::Error| error.io_error().is_some_and(|it| it.kind() == io::ErrorKind::NotFound);
    let entries = WalkDir::new(dir).min_depth(2).max_depth(2).into_iter();
    entries.filter(move |entry| !entry.as_ref().is_err_and(is_missing)).map(|entry| Ok(entry?.into_path()))
}

/// Ends early, with `None`, once the store is closed.
fn scan(dir: &Path, store: &Weak<ThreadStore>, started: SystemTime) -> Option<()> {
    let mut long = Vec::new();
    for path in files(dir) {
        let store = store.upgrade()?;
        let (path, found) = match path {
            Ok(path) => (path.clone(), scan_file(&store, &path, started)),
            Err(error) => (error.path().unwrap_or(dir).to_owned(), Err(LogError::Io(error.into()))),
        };
        match found {
            Ok(Some((id, listing))) if listing.summary.entries >= LONG_THREAD_ENTRIES => {
                long.push((listing.updated_ms, id));
            }
            Ok(_) => {}
            Err(LogError::Io(error)) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => {
                tracing::error!(path = %path.display(), %error, "cannot read a thread");
                store.catalogue.lock().damaged.insert(path);
            }
        }
    }
    {
        let store = store.upgrade()?;
        store.catalogue.lock().is_scanned = true;
        store.catalogue_changed.notify_all();
        store.has_changes.notify_one();
    }
    long.sort();
    for (_, id) in long.into_iter().rev() {
        let store = store.upgrade().filter(|store| !store.cache.lock().is_half_full())?;
        // The thread's first use reports any error.
        let _ = store.lock(&id.key).with(id.space, |_| Ok::<_, LogError>(()));
    }
    Some(())
}

fn scan_file(store: &ThreadStore, path: &Path, started: SystemTime) -> Result<Option<(ThreadId, Listing)>, LogError> {
    let is_old = || Ok::<_, io::Error>(fs::metadata(path)?.modified()? < started);
    if path.extension().is_some() {
        // A crash has interrupted a rewrite.
        if is_old()? {
            fs::remove_file(path)?;
        }
        return Ok(None);
    }
    let header = records::header(&File::open(path)?)?;
    let Some(id) = header.map(|payload| parse_header(&payload)).transpose()?.flatten() else {
        // A new file is empty for a moment, and stays so after a crash.
        return if fs::metadata(path)?.len() > 0 && is_old()? { Err(LogError::Damaged) } else { Ok(None) };
    };
    if id.path_in(&store.dir) != path {
        return Err(LogError::Damaged);
    }
    let locked = store.lock(&id.key);
    let listing = match records::last_commit(&File::open(path)?)? {
        Some(listing) => listing,
        None => locked.with(id.space, |log| Ok::<_, LogError>(log.listing()))?,
    };
    store.note(&id, listing);
    drop(locked);
    Ok(Some((id, listing)))
}

/// Keeps a restore from undoing a deletion: a thread that the `replaced` home has erased more of is taken from there.
pub(crate) fn keep_erasures(replaced: &Path, restored: &Path) -> io::Result<()> {
    let erasures = |path: &Path| {
        let summary = records::last_commit(&File::open(path).ok()?).ok()??.summary;
        Some((summary.generation, summary.dropped))
    };
    for path in files(&restored.join(DIR)) {
        let path = path?;
        let current = replaced.join(path.strip_prefix(restored).unwrap_or(&path));
        if erasures(&current) > erasures(&path).or(Some((0, 0))) {
            fs::copy(&current, &path)?;
            folklore_os::file::sync(&path)?;
        }
    }
    Ok(())
}
