//! Opens a store whose files may be damaged, in three stages:
//!
//! 1. Open it normally.
//! 2. Move sled's snapshot files aside, so that sled rebuilds them from its log.
//! 3. If that fails or values are missing, salvage all frames from the raw files into a new database.
//!
//! sled overwrites a log tail that it considers torn, so the tail is backed up first and salvage reads the backup too.
//! Every stage reports its actions. Damaged files are kept.

mod salvage;
mod timer_slack;

pub(crate) use salvage::{Salvage, SalvagedValue, authentic, joined};

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use folklore_os::file::{self, sync_parent};

use crate::storage::{
    bank::{
        CountFileState, Damaged, FileFingerprint, LoadedSummary, Lost, Missing, Scan, Summary, ValueCount, panic_text,
        sled_text,
    },
    error::{OpenError, open_io},
};

/// sled's page cache. Its default is 1 GiB.
const CACHE_BYTES: u64 = 32 * 1024 * 1024;
/// sled's segments. Larger than one commit round, see the queue, and large enough that no page goes into a blob file:
/// sled never syncs those.
pub(crate) const SEGMENT_BYTES: usize = 8 * 1024 * 1024;
/// Segments that may wait for sled's next snapshot file when a bank is closed: 64 MiB, which copy and replay in a
/// moment.
const MAX_UNSUMMED_SEGMENTS: usize = 8;
/// Retries for sled's lock, which a closing handle or a starting child process may keep briefly.
const LOCK_RETRIES: u32 = 40;
const LOCK_RETRY: Duration = Duration::from_millis(50);

/// The files of a data directory that belong to the bank.
#[derive(Debug, Clone)]
pub(crate) struct Paths {
    pub dir: PathBuf,
    /// sled's directory.
    pub bank: PathBuf,
    /// The database file in sled's directory.
    pub database: PathBuf,
    pub lock: PathBuf,
    pub count: PathBuf,
    pub marker: PathBuf,
    pub summary: PathBuf,
    /// The previous summary, rejected at open but kept to identify lost values.
    pub names: PathBuf,
    /// The list of values that are still lost.
    pub lost: PathBuf,
    pub quarantine: PathBuf,
    /// A database being built, complete once it is renamed.
    pub rebuild: PathBuf,
    /// The pre-compaction database, pending removal.
    pub old: PathBuf,
}

impl Paths {
    pub fn new(dir: &Path) -> Self {
        Self {
            dir: dir.to_owned(),
            bank: dir.join("bank"),
            database: dir.join("bank").join("db"),
            lock: dir.join("bank.lock"),
            count: dir.join("bank.count"),
            marker: dir.join("bank.marker"),
            summary: dir.join("bank.summary"),
            names: dir.join("bank.summary-before"),
            lost: dir.join("bank.lost"),
            quarantine: dir.join("bank.quarantine"),
            rebuild: dir.join("bank.rebuild"),
            old: dir.join("bank.old"),
        }
    }

    /// The current database directory. If a rebuild or compaction was interrupted between its renames, this is the
    /// directory that [`finish_interrupted`] would install.
    pub fn bank_now(&self) -> &Path {
        [&self.bank, &self.rebuild, &self.old].into_iter().find(|path| path.exists()).unwrap_or(&self.bank)
    }

    /// The summary file that identifies the most values: the previous one if an open was interrupted.
    pub fn names_now(&self) -> &Path {
        if self.names.exists() { &self.names } else { &self.summary }
    }

    /// Backups of log segments, made for an open that has not succeeded yet.
    fn spares(&self) -> Vec<PathBuf> {
        (0..MAX_SPARES).map(|n| self.dir.join(format!("bank.spare-{n}"))).filter(|p| p.exists()).collect()
    }
}

/// Maximum log backups: one from an interrupted open and one from the current open.
const MAX_SPARES: usize = 2;

/// An open database and the results of recovery.
pub(crate) struct Recovered {
    pub db: sled::Db,
    pub scan: Scan,
    pub steps: Vec<String>,
    pub lost: u64,
    pub lost_values: Lost,
    /// All missing values, including losses found by earlier opens.
    pub missing: Missing,
    /// Whether recovery found a problem beyond cleaning up interrupted work.
    pub amiss: bool,
}

/// The lock on a data directory. Released on drop, or when the process ends for any reason.
#[derive(Debug)]
pub(crate) struct DirLock(File);

impl Drop for DirLock {
    fn drop(&mut self) {
        folklore_os::lock::unlock(&self.0).ok();
    }
}

/// Takes the lock of a data directory.
pub(crate) fn lock(paths: &Paths) -> Result<DirLock, OpenError> {
    let file = File::options()
        .write(true)
        .create(true)
        .truncate(false)
        .open(&paths.lock)
        .map_err(|e| open_io("open the lock", &paths.lock, e))?;
    hold(paths, file)
}

/// Like [`lock`], for read-only callers; `None` if there is no lock file.
pub(crate) fn lock_to_look(paths: &Paths) -> Result<Option<DirLock>, OpenError> {
    match File::open(&paths.lock) {
        Ok(file) => hold(paths, file).map(Some),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(open_io("open the lock", &paths.lock, e)),
    }
}

fn hold(paths: &Paths, file: File) -> Result<DirLock, OpenError> {
    let is_locked = folklore_os::lock::try_acquire(&file).map_err(|e| open_io("lock", &paths.lock, e))?;
    if is_locked { Ok(DirLock(file)) } else { Err(OpenError::Locked { dir: paths.dir.clone() }) }
}

/// Why an attempt to open failed.
enum Failure {
    /// sled reports corruption; a later recovery stage may help.
    Damage(String),
    /// An OS error. The files may be intact, so nothing is moved.
    System(OpenError),
}

/// Runs the recovery stages. Call [`drop_helpers`] after updating the count file.
pub(crate) fn open(paths: &Paths, found: CountFileState) -> Result<Recovered, OpenError> {
    let (mut tidied, mut steps) = (Vec::new(), Vec::new());
    finish_interrupted(paths, &mut tidied)?;
    let created = !paths.bank.exists();
    let counted = match found {
        CountFileState::Count(count) => count.tally,
        CountFileState::Absent | CountFileState::Damaged => ValueCount::default(),
    };
    if !created && !matches!(found, CountFileState::Count(_)) {
        steps.push("the count file was missing or damaged, so earlier data loss cannot be detected".into());
    }
    if created && counted.items > 0 {
        steps.push(format!("the bank's directory {} is gone", paths.bank.display()));
    }
    if !created {
        drop_leftovers(paths, &mut tidied)?;
        salvage::spare(paths, false)?;
    }

    let summary = if created { None } else { summary(paths, &counted) };
    let mut rung = attempt(paths, counted.next_arrival, First::Yes, summary);
    if let Err(Failure::Damage(detail)) = &rung {
        steps.push(format!("the database did not open: {detail}"));
        // Without the snapshot sled replays the whole log, so all of it is copied first.
        if !snapshots(&paths.bank)?.is_empty() && salvage::spare(paths, true)? {
            put_snapshots_aside(paths, &mut steps)?;
            rung = attempt(paths, counted.next_arrival, First::No, None);
            if let Err(Failure::Damage(detail)) = &rung {
                steps.push(format!("the database did not open without its snapshot files either: {detail}"));
            }
        }
    }
    let (db, scan) = match rung {
        Err(Failure::System(e)) => return Err(e),
        Ok((db, scan)) if created || (scan.below.items >= counted.items && scan.damaged.is_empty()) => (db, scan),
        other => {
            if let Ok((db, scan)) = other {
                steps.push(format!(
                    "the database opened with {} of {} expected values, {} of them damaged",
                    scan.below.items,
                    counted.items,
                    scan.damaged.len()
                ));
                drop(db);
            }
            let kept = salvage::rebuild(paths, &mut steps)?;
            steps.push(format!(
                "the old files are kept in {}; delete them once you have checked that nothing is missing",
                kept.display()
            ));
            match attempt(paths, counted.next_arrival, First::No, None) {
                Ok(opened) => opened,
                Err(Failure::System(e)) => return Err(e),
                Err(Failure::Damage(detail)) => {
                    return Err(OpenError::Unrecoverable { path: paths.bank.clone(), detail });
                }
            }
        }
    };
    let lost = counted.items.saturating_sub(scan.below.items);
    let mut lost_values = Lost::default();
    if lost > 0 {
        lost_values = Lost::find(&counted, &scan, &paths.names);
        steps.push(format!("lost: {lost_values}"));
        if lost_values.is_cut() {
            steps.push(format!("the lost ids are listed in {}", paths.lost.display()));
        }
    } else if scan.below != counted {
        steps.push("the stored values do not match the count file, which belongs to another bank".into());
    }
    let missing = list_missing(paths, &scan, lost, &lost_values, counted.items)?;
    sync_names(paths)?;
    let amiss = !steps.is_empty();
    tidied.append(&mut steps);
    Ok(Recovered { db, scan, steps: tidied, lost, lost_values, missing, amiss })
}

/// Removes the files kept for retrying recovery: log segment backups and the previous summary.
pub(crate) fn drop_helpers(paths: &Paths) -> Result<(), OpenError> {
    for spare in paths.spares() {
        fs::remove_file(&spare).map_err(|e| open_io("remove", &spare, e))?;
    }
    match fs::remove_file(&paths.names) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(open_io("remove", &paths.names, e)),
        _ => Ok(()),
    }
}

/// Updates the lost list. Must precede lowering the count, or an interrupted open would hide the loss.
fn list_missing(paths: &Paths, scan: &Scan, lost: u64, values: &Lost, counted: u64) -> Result<Missing, OpenError> {
    let mut missing = Missing::read(&paths.lost).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot read the list of lost values");
        Missing::default()
    });
    let listed = missing.len();
    missing.take_out(&scan.index, |_| true);
    if lost > 0 {
        missing.add(values, counted);
        missing.write(&paths.lost).map_err(|e| open_io("write", &paths.lost, e))?;
    } else if missing.len() < listed
        && let Err(error) = missing.write(&paths.lost)
    {
        tracing::warn!(%error, "cannot remove restored values from the list of lost values");
    }
    Ok(missing)
}

/// Keeps a stale or unfinished summary, which can still identify lost values, until recovery completes, across retries.
fn put_summary_aside(paths: &Paths) -> io::Result<()> {
    if paths.names.exists() {
        return Ok(());
    }
    match file::rename(&paths.summary, &paths.names) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(e),
        _ => Ok(()),
    }
}

/// Whether sled is opened for the first time in this call.
#[derive(Clone, Copy, PartialEq, Eq)]
enum First {
    Yes,
    No,
}

/// Loads the summary if it matches the database file and the count. Must run before sled opens and modifies the file.
fn summary(paths: &Paths, counted: &ValueCount) -> Option<LoadedSummary> {
    let loaded = FileFingerprint::at(&paths.database).and_then(|look| Summary::load(&paths.summary, look));
    match loaded {
        Ok(loaded) => loaded.filter(|loaded| loaded.tally == *counted).map(|mut loaded| {
            // Unlike the summary, the count file has per-kind counts.
            loaded.tally = *counted;
            loaded
        }),
        Err(error) => {
            tracing::warn!(%error, "cannot read the summary file; scanning the whole database");
            None
        }
    }
}

/// Opens sled and scans the values that the summary does not cover.
fn attempt(
    paths: &Paths,
    counted: u64,
    first: First,
    mut summary: Option<LoadedSummary>,
) -> Result<(sled::Db, Scan), Failure> {
    let mut tries = 0;
    loop {
        let opened = catch_unwind(AssertUnwindSafe(|| {
            let db = open_sled(&paths.bank)?;
            if let Some(loaded) = summary.take() {
                if let Some(scan) = Scan::quick(&db, loaded)? {
                    return Ok((db, scan));
                }
                tracing::warn!("the summary file does not match; scanning the whole database");
            }
            let fresh = put_summary_aside(paths).and_then(|()| Summary::create(&paths.summary));
            if let Err(error) = &fresh {
                tracing::warn!(%error, "the summary file cannot be written; the next start scans the whole database");
            }
            let scan = Scan::run(&db, counted, fresh.ok())?;
            Ok((db, scan))
        }));
        let error = match opened {
            Ok(Ok(opened)) => return Ok(opened),
            Ok(Err(error)) => error,
            Err(panic) => {
                let detail = panic_text(panic.as_ref());
                // sled also panics on OS errors, which do not indicate corruption.
                room_to_write(paths).map_err(Failure::System)?;
                return Err(Failure::Damage(detail));
            }
        };
        if is_lock_error(&error) && tries < LOCK_RETRIES {
            tries += 1;
            thread::sleep(LOCK_RETRY);
            continue;
        }
        if is_lock_error(&error) {
            return Err(match first {
                First::Yes => Failure::System(OpenError::Locked { dir: paths.dir.clone() }),
                // This process has the directory lock, so one of its earlier attempts panicked and leaked sled's lock.
                First::No => Failure::Damage("an earlier attempt still holds the file lock".into()),
            });
        }
        return Err(classify(paths, error));
    }
}

/// Opens sled with background flushing off: acknowledged writes are synced explicitly, and no others need to be.
pub(crate) fn open_sled(path: &Path) -> Result<sled::Db, sled::Error> {
    // Opening an existing database starts seven threads that never end. Work wakes them, and so does a needless
    // timeout each second. A new database starts them at its first flush, which must therefore happen here.
    let _inherited = timer_slack::TimerSlack::raise();
    let config = sled::Config::new().path(path).cache_capacity(CACHE_BYTES).segment_size(SEGMENT_BYTES);
    let db = config.flush_every_ms(None).open()?;
    if !db.was_recovered() {
        db.flush()?;
    }
    Ok(db)
}

/// Reopens sled at shutdown if its log is long, or `always`. sled snapshots only on open, and every open must back up
/// and replay the log since the last snapshot. Returns whether it made one.
pub(crate) fn keep_log_short(paths: &Paths, always: bool) -> bool {
    let is_long = salvage::unsummed_segments(paths).is_ok_and(|segments| segments > MAX_UNSUMMED_SEGMENTS);
    // The next open keeps the backup of a short log until it has checked the store.
    if !(is_long || always && salvage::spare(paths, false).is_ok_and(|is_done| is_done)) {
        return false;
    }
    let is_done = matches!(catch_unwind(AssertUnwindSafe(|| open_sled(&paths.bank).map(drop))), Ok(Ok(())));
    if !is_done {
        tracing::warn!("cannot snapshot sled's log at shutdown; the next start will be slower");
    }
    is_done
}

pub(crate) fn is_lock_error(error: &sled::Error) -> bool {
    matches!(error, sled::Error::Io(e) if e.to_string().contains("could not acquire lock"))
}

fn classify(paths: &Paths, error: sled::Error) -> Failure {
    match error {
        // sled reports these error kinds for a missing or truncated file. All others come from the OS.
        sled::Error::Io(e)
            if matches!(
                e.kind(),
                io::ErrorKind::NotFound
                    | io::ErrorKind::UnexpectedEof
                    | io::ErrorKind::InvalidData
                    | io::ErrorKind::InvalidInput
            ) || e.raw_os_error().is_none() =>
        {
            Failure::Damage(e.to_string())
        }
        sled::Error::Io(e) => Failure::System(open_io("open", &paths.bank, e)),
        other => Failure::Damage(sled_text(&other)),
    }
}

/// Bytes free on the disk of the data directory.
pub(crate) fn room(paths: &Paths) -> Result<u64, OpenError> {
    file::free_space(&paths.dir).map_err(|e| open_io("check the free disk space of", &paths.dir, e))
}

/// Checks that there is enough space to resume writes after a full disk.
pub(crate) fn room_to_go_on(paths: &Paths, needed_bytes: u64) -> Result<(), OpenError> {
    if room(paths)? < needed_bytes {
        return Err(OpenError::DiskFull { path: paths.dir.clone() });
    }
    room_to_write(paths)
}

/// Checks that the data directory is writable by writing, syncing and deleting one megabyte.
fn room_to_write(paths: &Paths) -> Result<(), OpenError> {
    let probe = paths.dir.join("bank.probe");
    let tried = fs::write(&probe, vec![0x5a; 1 << 20]).and_then(|()| file::sync(&probe));
    let removed = fs::remove_file(&probe);
    tried.and(removed).map_err(|e| open_io("write", &probe, e))
}

/// Makes sled's file creations and renames durable before later writes depend on them.
fn sync_names(paths: &Paths) -> Result<(), OpenError> {
    let sync = |path: &Path| sync_parent(path).map_err(|e| open_io("sync the directory of", path, e));
    sync(&paths.database)?;
    sync(&paths.bank)?;
    // sled does not sync its `conf` file, and refuses to open if that file is torn.
    let conf = paths.bank.join("conf");
    file::sync(&conf).map_err(|e| open_io("sync", &conf, e))
}

/// Discards an interrupted rebuild or compaction, or completes it if only the last rename remained.
fn finish_interrupted(paths: &Paths, steps: &mut Vec<String>) -> Result<(), OpenError> {
    let remove = |path: &Path| match fs::remove_dir_all(path) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(open_io("remove", path, e)),
        _ => Ok(()),
    };
    if paths.rebuild.exists() && !paths.bank.exists() {
        file::rename(&paths.rebuild, &paths.bank).map_err(|e| open_io("rename", &paths.rebuild, e))?;
        sync_parent(&paths.bank).map_err(|e| open_io("sync the directory of", &paths.bank, e))?;
        steps.push("completed a rebuild that was interrupted at its last step".into());
    } else {
        remove(&paths.rebuild)?;
    }
    if paths.bank.exists() {
        if paths.old.exists() {
            // Otherwise a power failure could undo the copy's rename after the old database is gone.
            sync_parent(&paths.bank).map_err(|e| open_io("sync the directory of", &paths.bank, e))?;
        }
        remove(&paths.old)?;
    } else if paths.old.exists() {
        // Only the first rename was durable. The old database is intact.
        file::rename(&paths.old, &paths.bank).map_err(|e| open_io("rename", &paths.old, e))?;
        steps.push("rolled back an interrupted compaction".into());
    }
    Ok(())
}

/// sled leaves `snap.*.generating` behind when it is stopped in between, and then refuses to open.
fn drop_leftovers(paths: &Paths, steps: &mut Vec<String>) -> Result<(), OpenError> {
    for path in snapshots(&paths.bank)?.into_iter().filter(|p| p.extension().is_some_and(|e| e == "generating")) {
        fs::remove_file(&path).map_err(|e| open_io("remove", &path, e))?;
        steps.push("an unfinished snapshot file was removed".into());
    }
    Ok(())
}

/// sled's snapshot files, oldest first.
fn snapshots(bank: &Path) -> Result<Vec<PathBuf>, OpenError> {
    let read = || -> io::Result<Vec<PathBuf>> {
        let mut found = Vec::new();
        for entry in fs::read_dir(bank)? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with("snap.") {
                found.push(entry.path());
            }
        }
        found.sort();
        Ok(found)
    };
    read().map_err(|e| open_io("list", bank, e))
}

fn put_snapshots_aside(paths: &Paths, steps: &mut Vec<String>) -> Result<(), OpenError> {
    for path in snapshots(&paths.bank)? {
        let Some(name) = path.file_name() else { continue };
        let aside = paths.dir.join(format!("bank.{}.aside", name.to_string_lossy()));
        file::rename(&path, &aside).map_err(|e| open_io("move aside", &path, e))?;
        steps.push(format!("the snapshot file was moved to {}", aside.display()));
    }
    Ok(())
}

/// Keeps the bytes of damaged values in files, before they are taken out of the database.
pub(crate) fn quarantine(
    paths: &Paths,
    session: u64,
    read: impl Fn(&[u8]) -> Option<Vec<u8>>,
    damaged: &[Damaged],
) -> Result<PathBuf, OpenError> {
    let dir = paths.quarantine.join(session.to_string());
    fs::create_dir_all(&dir).map_err(|e| open_io("create", &dir, e))?;
    let keys: BTreeSet<&Vec<u8>> = damaged.iter().flat_map(|d| &d.raw_keys).collect();
    for key in keys {
        // A key that sled cannot read any more has no bytes to keep.
        if let Some(bytes) = read(key) {
            let name: String = key.iter().take(64).map(|b| format!("{b:02x}")).collect();
            let path = dir.join(name);
            fs::write(&path, &bytes).and_then(|()| file::sync(&path)).map_err(|e| open_io("write", &path, e))?;
        }
    }
    Ok(dir)
}
