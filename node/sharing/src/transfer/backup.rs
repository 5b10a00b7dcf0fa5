//! Backs up and restores a home.
//!
//! The [container](crate::transfer::container) holds two sections, each ended by an empty entry: the home's files, and the
//! store's dump. A file is its path, its modification time, and a section with its content. Search indexes are left
//! out, and rebuilt at the next start. The table of a home's files says what is copied.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Read, Write},
    path::{Component, MAIN_SEPARATOR, Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use folklore_api::{ApiError, ApiResult};
use folklore_banks::keep_erasures;
use folklore_config::{
    Home, IDENTITY, STORE,
    files::{is_copied, is_left_out},
    private_files,
};
use folklore_ingest::{SourceId, is_continued};
use folklore_os::{file, private};
use folklore_store::storage::bank::{OpenOptions, Store};
use serde::Serialize;
use walkdir::WalkDir;

use super::{
    cannot,
    container::{Container, ContainerKind, Entries, MAX_ENTRY_BYTES, Writer, invalid},
    erasures::{self, ErasureLog},
    replaced,
    revocations::{self, Memberships, Revocations},
};

/// Where a restore is assembled. It is inside the home, which may be a mount point.
const STAGING: &str = "restore.tmp";

fn names_in(dir: &Path, keep: impl Fn(&str) -> bool) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir)? {
        names.extend(entry?.file_name().into_string().ok().filter(|name| keep(name)));
    }
    Ok(names)
}

pub fn write(home: &Home, store: &Store, out: &mut dyn Write) -> ApiResult<()> {
    let mut write = || {
        let mut writer = Writer::new(ContainerKind::Backup, out)?;
        // Files come first: a conversation that is marked as learned must find its lessons in the store.
        let mut names = names_in(home.dir(), is_copied)?;
        // The backup must not count an erasure as done whose text it has copied before.
        names.sort_by_key(|name| name != erasures::FILE);
        for name in names {
            write_tree(home.dir(), &name, &mut writer)?;
        }
        writer.push(&[])?;
        store.dump(|entry| writer.push(entry))?;
        writer.push(&[])?;
        writer.finish()
    };
    write().map_err(cannot("write the backup"))
}

/// Backs up a home whose daemon is stopped.
pub fn write_offline(home: &Home, out: &mut dyn Write) -> ApiResult<()> {
    let _lock = home.lock()?;
    write(home, &open_store(home, home.was_served()?)?, out)
}

fn open_store(home: &Home, had_bank: bool) -> ApiResult<Store> {
    let entropy = getrandom::u64().map_err(|error| ApiError::failed(format!("no randomness: {error}")))?;
    let opened = Store::open(&home.store_dir(), OpenOptions { entropy, had_bank, ..OpenOptions::default() });
    let opened = opened.map_err(|error| ApiError::failed(error.to_string()))?;
    opened.report.lines().iter().for_each(|line| tracing::warn!("{line}"));
    Ok(opened.store)
}

fn write_tree(home: &Path, name: &str, writer: &mut Writer<'_>) -> io::Result<()> {
    // In reverse order, queued hook events are copied before the journals that they move into.
    for entry in WalkDir::new(home.join(name)).follow_links(true).sort_by(|a, b| b.file_name().cmp(a.file_name())) {
        let path = match entry {
            Ok(entry) if entry.file_type().is_file() => entry.into_path(),
            Err(error) if error.io_error().is_none_or(|error| error.kind() != ErrorKind::NotFound) => {
                return Err(error.into());
            }
            _ => continue,
        };
        let name = path.strip_prefix(home).unwrap_or(&path).to_string_lossy().replace(MAIN_SEPARATOR, "/");
        if !is_copied(&name) {
            continue;
        }
        // A journal is renamed when its conversation ends or resumes. Other files vanish only when deleted.
        for name in [name.clone(), name.replace(".open.", ".ended."), name.replace(".ended.", ".open.")] {
            match File::open(home.join(&name)) {
                Ok(file) => write_file(&name, &file, writer)?,
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) => return Err(io::Error::other(format!("{name}: {error}"))),
            }
            break;
        }
    }
    Ok(())
}

fn write_file(name: &str, file: &File, writer: &mut Writer<'_>) -> io::Result<()> {
    let metadata = file.metadata()?;
    writer.push(name.as_bytes())?;
    writer.push(&metadata.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs().to_le_bytes())?;
    let mut content = file.take(metadata.len());
    loop {
        let mut chunk = Vec::new();
        content.by_ref().take(MAX_ENTRY_BYTES as u64).read_to_end(&mut chunk)?;
        writer.push(&chunk)?;
        if chunk.is_empty() {
            return Ok(());
        }
    }
}

/// The result of a restore.
#[derive(Debug, Serialize)]
pub struct Restored {
    pub node: String,
    pub(crate) records: usize,
    pub lessons: usize,
    pub runs: usize,
    /// Runs of the backup that stay erased, because the replaced home had erased them.
    pub erased_runs: u64,
    /// Where the previous contents of the home are kept.
    pub replaced: Option<PathBuf>,
    /// Whether the replaced home is a later state of the restored one, and all its erasures could be read.
    pub erasures_kept: bool,
    /// Whether the next start has erasures to repeat.
    pub has_due_erasures: bool,
    #[serde(flatten)]
    pub revocations: Revocations,
}

/// Restores a backup into `dir`. An existing home needs `force`, and is moved aside once the new one is verified.
pub fn restore(file: &File, dir: &Path, force: bool) -> ApiResult<Restored> {
    let failed = cannot("restore the backup");
    let mut container = Container::verify(ContainerKind::Backup, file).map_err(&failed)?;
    private::create_dir(dir).map_err(&failed)?;
    let home = Home::at(dir);
    let lock = home.lock()?;
    let existing = names_in(dir, |name| name == STORE || is_copied(name)).map_err(&failed)?;
    if !existing.is_empty() && !force {
        return Err(ApiError::refused(format!(
            "{} is not empty: restore into a new directory with --data, or move its contents aside with --force",
            dir.display()
        )));
    }
    let staging = create_staging(dir).map_err(&failed)?;
    let (staged, mut entries) = (Home::at(staging.path()), container.entries().map_err(&failed)?);
    unpack_files(&mut entries, staged.dir()).map_err(&failed)?;
    // This also refuses a newer layout.
    let bank = staged.bank()?;
    // An interrupted restore has moved a part of the home aside. A damaged home is taken for the backup's own.
    let mut later = [vec![dir.to_owned()], replaced::folders(dir)].concat();
    later.retain(|later| Home::at(later).bank().ok().is_none_or(|other| other == bank));
    later.iter().try_for_each(|later| keep_erasures(later, staged.dir())).map_err(&failed)?;
    // A store that cannot be opened is a common reason to restore.
    let previous = home.store_dir().exists().then(|| open_store(&home, true).ok()).flatten();
    let memberships = previous.as_ref().map(Memberships::of).unwrap_or_default();
    let revocations = revocations::apply(&home, &lock, &staged, &memberships)?;
    let node = staged.node()?.to_string();
    let later_logs = Vec::from_iter(later.iter().map(|later| ErasureLog::of(later)));
    let log = ErasureLog::of(staged.dir());
    log.take_over(&later_logs, |lesson| previous.as_ref().is_some_and(|store| store.has_lesson(lesson)))?;
    let due = log.due()?;
    let dump = std::iter::from_fn(|| entries.next_in_section().transpose());
    let mut erased_runs = 0;
    let mut due_runs = 0;
    let loaded = Store::load_dump(&staged.store_dir(), dump, previous.as_ref(), &memberships.records, |run| {
        // The daemon needs such a run to find its examples, its episodes and its errors.
        let is_due = due.as_ref().is_some_and(|due| due.erasure.sources.contains(&SourceId::Run(run.digest)));
        // Import erases a transcript's run when it stores a longer version, which the backup lacks.
        let stays = !is_due && previous.as_ref().is_some_and(|store| is_continued(store, run));
        erased_runs += u64::from(!stays);
        due_runs += usize::from(is_due);
        stays || is_due
    });
    let counts = loaded.map_err(&failed)?;
    let has_later_store = previous.is_some_and(|store| !store.may_lack()) && later.iter().any(|later| later == dir);
    let erasures_kept = has_later_store && later_logs.iter().all(ErasureLog::is_intact);
    let replaced = install(staged.dir(), dir, existing).map_err(&failed)?;
    Ok(Restored {
        node,
        records: counts.records,
        lessons: counts.lessons,
        runs: counts.runs.saturating_sub(due_runs),
        erased_runs,
        replaced,
        erasures_kept,
        has_due_erasures: due.is_some(),
        revocations,
    })
}

/// Deletes the copy of a backup that an interrupted restore has left. The caller has locked the home.
pub fn delete_staging(dir: &Path) -> io::Result<()> {
    private_files::optional(fs::remove_dir_all(dir.join(STAGING))).map(drop)
}

fn create_staging(dir: &Path) -> io::Result<tempfile::TempDir> {
    delete_staging(dir)?;
    let staging = tempfile::Builder::new().prefix(STAGING).rand_bytes(0).tempdir_in(dir)?;
    private::restrict(staging.path()).map(|()| staging)
}

fn unpack_files(entries: &mut Entries<'_>, dir: &Path) -> io::Result<()> {
    while let Some(name) = entries.next_in_section()? {
        let name = String::from_utf8_lossy(&name).into_owned();
        let is_inside = Path::new(&name).components().all(|part| matches!(part, Component::Normal(_)));
        let belongs = is_copied(&name) || is_left_out(&name);
        if !is_inside || !belongs {
            return Err(invalid("it contains a file that does not belong in a data directory"));
        }
        let seconds = entries.require()?.try_into().ok().map(u64::from_le_bytes);
        // An earlier release may have copied a file that backups now leave out.
        if is_left_out(&name) {
            while entries.next_in_section()?.is_some() {}
            continue;
        }
        let modified = seconds.and_then(|seconds| UNIX_EPOCH.checked_add(Duration::from_secs(seconds)));
        let path = dir.join(name);
        private::create_dir(path.parent().unwrap_or(dir))?;
        let mut file = private::options().write(true).create(true).truncate(true).open(path)?;
        while let Some(chunk) = entries.next_in_section()? {
            file.write_all(&chunk)?;
        }
        file.set_modified(modified.ok_or_else(|| invalid("a file has an invalid time"))?)?;
    }
    WalkDir::new(dir).into_iter().try_for_each(|entry| file::sync(entry?.path()))
}

/// Moves `existing` aside and the staged home into `dir`. The key leaves first and arrives last, so that no daemon can
/// start on a mixture after a crash.
fn install(staged: &Path, dir: &Path, mut existing: Vec<String>) -> io::Result<Option<PathBuf>> {
    let move_all = |names: &[String], from: &Path, to: &Path| {
        names.iter().try_for_each(|name| {
            file::rename(&from.join(name), &to.join(name))?;
            [to, from].into_iter().try_for_each(file::sync)
        })
    };
    let mut aside = None;
    if !existing.is_empty() {
        existing.sort_by_key(|name| (name != IDENTITY, name == STORE));
        move_all(&existing, dir, aside.insert(private::temporary_dir(replaced::PREFIX, dir)?.keep()))?;
    }
    let mut names = names_in(staged, |_| true)?;
    names.sort_by_key(|name| (name == IDENTITY, name != STORE));
    move_all(&names, staged, dir).map(|()| aside)
}
