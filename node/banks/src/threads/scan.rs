//! Fills the catalogue after a start, from the first and the last record of each file.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    time::SystemTime,
};

use folklore_os::{file, private};
use walkdir::WalkDir;

use super::{
    DIR, Listing, LogError, Space, ThreadId, ThreadStore,
    catalogue::Fault,
    log::parse_header,
    loss::{MARKER_EXTENSION, marker_of},
    records,
};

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

pub(super) fn files(dir: &Path) -> impl Iterator<Item = Result<PathBuf, walkdir::Error>> + use<> {
    let is_missing = |error: &walkdir::Error| error.io_error().is_some_and(|it| it.kind() == io::ErrorKind::NotFound);
    let entries = WalkDir::new(dir).min_depth(2).max_depth(2).into_iter();
    entries.filter(move |entry| !entry.as_ref().is_err_and(is_missing)).map(|entry| Ok(entry?.into_path()))
}

/// Ends early, with `None`, once the store is closed.
fn scan(dir: &Path, store: &Weak<ThreadStore>, started: SystemTime) -> Option<()> {
    let mut long = Vec::new();
    for path in files(dir) {
        let store = store.upgrade()?;
        if let Some((id, listing)) = visit(&store, path, |path| scan_file(&store, path, started))
            && listing.summary.entries >= LONG_THREAD_ENTRIES
        {
            long.push((listing.updated_ms, id));
        }
    }
    finish(store.upgrade()?.as_ref());
    long.sort();
    for (_, id) in long.into_iter().rev() {
        let store = store.upgrade().filter(|store| !store.cache.lock().is_half_full())?;
        // The thread's first use reports any error.
        let _ = store.lock(&id.key).with(id.space, |_| Ok::<_, LogError>(()));
    }
    Some(())
}

fn finish(store: &ThreadStore) {
    let unseen: Vec<ThreadId> = store.catalogue.lock().expected.keys().cloned().collect();
    for id in &unseen {
        check_thread(store, id);
    }
    let largest_bytes = store.catalogue.lock().largest_bytes();
    if let Some(bytes) = largest_bytes {
        store.disk.start(bytes);
    }
    store.catalogue.lock().is_scanned = true;
    store.catalogue_changed.notify_all();
    store.has_changes.notify_one();
}

/// Calls `read` for a file, and records its failure as a fault.
fn visit<T>(
    store: &ThreadStore,
    path: Result<PathBuf, walkdir::Error>,
    read: impl FnOnce(&Path) -> Result<Option<T>, LogError>,
) -> Option<T> {
    let (path, found) = match path {
        Ok(path) => (path.clone(), read(&path)),
        Err(error) => (error.path().unwrap_or(&store.dir).to_owned(), Err(LogError::Io(error.into()))),
    };
    let problem = match found {
        Ok(found) => return found,
        Err(LogError::Io(error)) if error.kind() == io::ErrorKind::NotFound => return None,
        Err(LogError::Damaged) => "the file is damaged, and its thread is unknown".to_owned(),
        Err(error) => error.to_string(),
    };
    tracing::error!(path = %path.display(), %problem, "cannot read a thread");
    store.catalogue.lock().faults.insert(path, Fault::Unreadable(problem));
    None
}

/// Reads a thread's whole file, even if its index is cached.
pub(super) fn check_thread(store: &ThreadStore, id: &ThreadId) {
    let locked = store.lock(&id.key);
    store.cache.lock().take(id);
    visit(store, Ok(id.path_in(&store.dir)), |_| locked.with(id.space, |_| Ok(Some(()))));
}

/// Reads the files that are not among the `checked` ones.
pub(super) fn check_other_files(store: &ThreadStore, checked: &BTreeSet<PathBuf>) {
    store.catalogue.lock().faults.retain(|path, fault| checked.contains(path) || matches!(fault, Fault::Loss(_)));
    for path in files(&store.dir) {
        if path.as_ref().is_ok_and(|path| is_temporary(path) || checked.contains(&path.with_extension(""))) {
            continue;
        }
        if let Some(id) = visit(store, path, |path| identify(store, path)) {
            check_thread(store, &id);
        }
    }
}

fn is_marker(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == MARKER_EXTENSION)
}

fn is_temporary(path: &Path) -> bool {
    path.extension().is_some() && !is_marker(path)
}

/// The thread to which a file or a marker belongs.
fn identify(store: &ThreadStore, path: &Path) -> Result<Option<ThreadId>, LogError> {
    if is_marker(path) {
        let id = identify(store, &path.with_extension("")).ok().flatten();
        return id.map(Some).ok_or(LogError::Damaged);
    }
    let file = File::open(path)?;
    // A new file is empty for a moment, and stays so after a crash.
    if file.metadata()?.len() == 0 {
        return Ok(None);
    }
    match records::header(&file)?.map(|payload| parse_header(&payload)).transpose()?.flatten() {
        Some(id) if id.path_in(&store.dir) == path => Ok(Some(id)),
        _ => Err(LogError::Damaged),
    }
}

fn scan_file(store: &ThreadStore, path: &Path, started: SystemTime) -> Result<Option<(ThreadId, Listing)>, LogError> {
    if is_temporary(path) {
        // A crash has interrupted a rewrite.
        if fs::metadata(path)?.modified()? < started {
            fs::remove_file(path)?;
        }
        return Ok(None);
    }
    let Some(id) = identify(store, path)? else { return Ok(None) };
    if is_marker(path) {
        check_thread(store, &id);
        return Ok(None);
    }
    let locked = store.lock(&id.key);
    let known = store.catalogue.lock().known(&id);
    let listing = match records::last_commit(&File::open(path)?)? {
        Some(listing) if known.is_none_or(|known| known.summary == listing.summary) => listing,
        _ => locked.with(id.space, |log| Ok::<_, LogError>(log.listing()))?,
    };
    store.note(&id, listing);
    drop(locked);
    Ok(Some((id, listing)))
}

/// Keeps a restore from undoing a deletion: a thread that the `replaced` home has erased more of is taken from there.
pub fn keep_erasures(replaced: &Path, restored: &Path) -> io::Result<()> {
    let erasures = |path: &Path| {
        let summary = records::last_commit(&File::open(path).ok()?).ok()??.summary;
        Some((summary.generation, summary.dropped))
    };
    let (replaced, restored) = (replaced.join(DIR), restored.join(DIR));
    for path in Vec::from_iter(files(&restored)) {
        let path = path?;
        let mut name = path.strip_prefix(&restored).unwrap_or(&path).to_owned();
        let mut known = erasures(&path);
        if !replaced.join(&name).exists()
            && let Some(shared) = name_once_shared(&path)
        {
            name = shared;
            known = erasures(&restored.join(&name));
        }
        let (current, target) = (replaced.join(&name), restored.join(&name));
        if erasures(&current) <= known.or(Some((0, 0))) {
            continue;
        }
        records::remove_file(&path)?;
        private::create_dir(target.parent().unwrap_or(&restored))?;
        for (from, to) in [(marker_of(&current), marker_of(&target)), (current, target)] {
            if from.exists() {
                fs::copy(from, &to)?;
                file::sync(&to)?;
                file::sync_parent(&to)?;
            }
        }
    }
    Ok(())
}

/// Sharing a thread that was kept on this node moves it to another file, where it may have been deleted.
fn name_once_shared(path: &Path) -> Option<PathBuf> {
    let ThreadId { space, key } = parse_header(&records::header(&File::open(path).ok()?).ok()??).ok()??;
    Some(ThreadId { space: Space::shared(space.bank), key }.path_in(Path::new("")))
}
