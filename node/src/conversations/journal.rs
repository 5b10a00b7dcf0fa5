//! Conversations on disk: one append-only file of JSON lines each, `ID.open.jsonl` or `ID.ended.jsonl`.
//!
//! The first line is a snapshot. A line that a crash or a full disk left incomplete was never acknowledged and is
//! overwritten. Files, unlike rows in the store, free their space as soon as retention deletes them.
//!
//! Writes survive the end of the process at once, and a power cut after [`Journals::sync`]. No sync runs under a
//! conversation's lock.

use std::{
    collections::{BTreeSet, HashMap},
    fs,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use folklore_os::{Replacement, file};
use parking_lot::Mutex;
use serde_json::json;

use super::{
    event::{Origin, project_key},
    files::{self, FileError},
    names::{ConversationHead, NameIndex},
    session::{JournalEntry, Session},
};
use crate::{
    api::ApiResult,
    banks::grade_questions::NameHash,
    integrity::{self, checksum},
    learning::episodes::Watch,
};

const OPEN: &str = "open.jsonl";
const ENDED: &str = "ended.jsonl";
/// A journal that has grown by this much is replaced by a snapshot, which holds only the recent steps.
const COMPACT_AFTER_BYTES: u64 = 16 * 1024 * 1024;
/// This many journals stay loaded whatever their size. Loading one parses all its steps again, which an agent that
/// takes turns with hundreds of others would otherwise pay for at every event.
const MIN_CACHED_JOURNALS: usize = 64;
const MAX_CACHED_JOURNALS: usize = 512;
/// Bounds the files of the cached journals, beyond [`MIN_CACHED_JOURNALS`].
const MAX_CACHED_BYTES: u64 = 128 * 1024 * 1024;
const CACHED_WATCHES: usize = 8;

/// The locks of one conversation, in the order in which they are taken.
#[derive(Default)]
struct Slot {
    learning: Mutex<()>,
    /// Holds the journal while that is cached.
    journal: Mutex<Option<Journal>>,
}

type Slots = HashMap<String, (Arc<Slot>, Instant)>;

/// All journals of a home, with a bounded cache of loaded ones.
pub(super) struct Journals {
    dir: PathBuf,
    /// Whether the directory's own name is known to be durable.
    is_dir_durable: AtomicBool,
    /// By id, each with the time of its latest use. Every event takes this lock, so it is held only briefly.
    slots: Mutex<Slots>,
    /// The journals that were created since the start, and after the first search all others.
    names: Mutex<NameIndex>,
    are_all_named: Mutex<bool>,
    /// The ids of all journals, from the first search on. No other lock is taken while this one is held.
    ids: Mutex<Option<BTreeSet<String>>>,
}

/// What the file system says about a journal.
pub(crate) struct JournalFile {
    pub id: String,
    pub ended: bool,
    pub bytes: u64,
    pub idle: Duration,
}

impl Journals {
    pub fn new(dir: PathBuf) -> Self {
        Self {
            dir,
            is_dir_durable: AtomicBool::new(false),
            slots: Mutex::default(),
            names: Mutex::default(),
            are_all_named: Mutex::new(false),
            ids: Mutex::default(),
        }
    }

    /// Runs `work` with exclusive access to a journal, which may not exist yet.
    pub fn with<T>(&self, id: &str, work: impl FnOnce(&mut Journal) -> ApiResult<T>) -> ApiResult<T> {
        let _span = tracing::info_span!("conversation", id).entered();
        let slot = self.slot(id);
        let mut cached = slot.journal.lock();
        // After an error or a panic the journal stays out of the cache and is read from disk again.
        let mut journal = cached.take().map_or_else(|| Journal::load(self.dir.join(id)), Ok)?;
        let existed = journal.exists();
        let result = work(&mut journal);
        let Session { origin, began_ms, .. } = &journal.session;
        match (existed, journal.exists()) {
            (false, true) => self.names.lock().insert(ConversationHead { origin: origin.clone(), began_ms: *began_ms }),
            (true, false) => self.names.lock().remove(origin),
            _ => {}
        }
        // A listing may miss a file that is being renamed, so every use of a journal notes its id.
        self.note_id(id, journal.exists());
        let result = result?;
        *cached = Some(journal).filter(|journal| journal.exists() && !journal.ended);
        Ok(result)
    }

    fn note_id(&self, id: &str, exists: bool) {
        let mut ids = self.ids.lock();
        let Some(ids) = ids.as_mut() else { return };
        if exists {
            ids.insert(id.to_owned());
        } else {
            ids.remove(id);
        }
    }

    /// Whether the id of any journal starts with `prefix`. Only the first call lists the directory.
    pub fn has_prefix(&self, prefix: &str) -> Result<bool, FileError> {
        let mut known = self.ids.lock();
        let ids = match known.take() {
            Some(ids) => ids,
            None => self.files()?.into_iter().map(|file| file.id).collect(),
        };
        let next = known.insert(ids).range(prefix.to_owned()..).next();
        Ok(next.is_some_and(|id| id.starts_with(prefix)))
    }

    /// The conversations that have this name. The first call reads the first line of every journal.
    pub fn named(&self, name: &NameHash) -> Result<Vec<Arc<ConversationHead>>, FileError> {
        let mut are_all_named = self.are_all_named.lock();
        if !*are_all_named {
            for file in self.files()? {
                // The lock keeps the file from being renamed or deleted meanwhile.
                let slot = self.slot(&file.id);
                let _unchanged = slot.journal.lock();
                if let Some(head) = read_head(&self.dir.join(&file.id))? {
                    self.names.lock().insert(head);
                }
            }
            *are_all_named = true;
        }
        Ok(self.names.lock().get(name))
    }

    /// Runs `work` under the lock for learning from a conversation, ending it or deleting it. Recording goes on.
    pub fn learning<T>(&self, id: &str, work: impl FnOnce() -> T) -> T {
        let slot = self.slot(id);
        let _alone = slot.learning.lock();
        work()
    }

    /// Makes all that was written to a journal durable, and compacts it if that is due.
    pub fn sync(&self, id: &str) -> Result<(), FileError> {
        let slot = self.slot(id);
        let stem = self.dir.join(id);
        if let Err(error) = compact(&slot.journal) {
            tracing::warn!(%error, "cannot compact a hook run");
        }
        let cached = slot.journal.lock();
        let is_name_synced = cached.as_ref().map_or_else(Arc::default, |journal| journal.is_name_synced.clone());
        let path = stem.with_extension(if stem.with_extension(ENDED).exists() { ENDED } else { OPEN });
        let file = files::at(&path, || files::optional(fs::File::options().write(true).open(&path)))?;
        drop(cached);
        let Some(file) = file else { return Ok(()) };
        files::at(&path, || {
            file.sync_data()?;
            if !is_name_synced.load(Ordering::Acquire) {
                if self.is_dir_durable.load(Ordering::Acquire) {
                    file::sync(&self.dir)?;
                } else {
                    files::sync_parents(&path)?;
                    self.is_dir_durable.store(true, Ordering::Release);
                }
                is_name_synced.store(true, Ordering::Release);
            }
            Ok(())
        })
    }

    /// The id of each journal, and whether it has ended. It reads only the directory.
    pub fn states(&self) -> Result<Vec<(String, bool)>, FileError> {
        let state_of = |name: &String| {
            let (id, state) = name.split_once('.').filter(|(_, state)| [OPEN, ENDED].contains(state))?;
            Some((id.to_owned(), state == ENDED))
        };
        Ok(files::list(&self.dir)?.iter().filter_map(state_of).collect())
    }

    /// `None` if the journal has been deleted, ended or reopened since it was listed.
    pub fn size(&self, id: &str, has_ended: bool) -> Option<u64> {
        let path = self.dir.join(id).with_extension(if has_ended { ENDED } else { OPEN });
        fs::metadata(path).ok().map(|file| file.len())
    }

    /// The lines of an ended journal. Empty if there is none.
    pub fn read_ended(&self, id: &str) -> Result<String, FileError> {
        let path = self.dir.join(id).with_extension(ENDED);
        let bytes = files::read(&path)?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    pub fn sync_deletions(&self) -> Result<(), FileError> {
        files::at(&self.dir, || files::optional(file::sync(&self.dir)).map(drop))
    }

    /// A slot that is in use is never evicted, so a conversation has only one.
    fn slot(&self, id: &str) -> Arc<Slot> {
        let mut slots = self.slots.lock();
        if let Some((slot, used)) = slots.get_mut(id) {
            *used = Instant::now();
            return slot.clone();
        }
        let slot = Arc::<Slot>::default();
        slots.insert(id.to_owned(), (slot.clone(), Instant::now()));
        let evicted = evict(&mut slots);
        // Freeing a journal takes long enough to hold up other conversations.
        drop(slots);
        drop(evicted);
        slot
    }

    pub fn files(&self) -> Result<Vec<JournalFile>, FileError> {
        self.files_in(&[OPEN, ENDED])
    }

    pub fn open_files(&self) -> Result<Vec<JournalFile>, FileError> {
        self.files_in(&[OPEN])
    }

    fn files_in(&self, states: &[&str]) -> Result<Vec<JournalFile>, FileError> {
        let describe = |name: &String| {
            let (id, state) = name.split_once('.').filter(|(_, state)| states.contains(state))?;
            let file = fs::metadata(self.dir.join(name)).ok()?;
            Some(JournalFile { id: id.into(), ended: state == ENDED, bytes: file.len(), idle: files::age(&file) })
        };
        Ok(files::list(&self.dir)?.iter().filter_map(describe).collect())
    }

    /// Reads a conversation. `None` if it has no journal.
    pub fn read<T>(&self, id: &str, read: impl FnOnce(&Session) -> T) -> ApiResult<Option<T>> {
        self.with(id, |journal| Ok(journal.exists().then(|| read(journal.session()))))
    }

    /// Whether a conversation is a visit or has made one. Always false for one that is confined to its bank.
    pub fn has_left_its_project(&self, origin: &Origin) -> ApiResult<bool> {
        if origin.confined {
            return Ok(false);
        }
        let start = project_key(&origin.projects()) + &origin.session_key();
        Ok(origin.visit.is_some() || self.has_prefix(&start)?)
    }
}

/// `None` if the journal is missing, or if its snapshot is damaged.
fn read_head(stem: &Path) -> Result<Option<ConversationHead>, FileError> {
    #[derive(serde::Deserialize)]
    struct FirstLine {
        snapshot: ConversationHead,
    }
    let path = stem.with_extension(if stem.with_extension(ENDED).exists() { ENDED } else { OPEN });
    files::at(&path, || {
        let Some(file) = files::optional(fs::File::open(&path))? else { return Ok(None) };
        let mut line = Vec::new();
        BufReader::new(file).read_until(b'\n', &mut line)?;
        Ok(integrity::decode_line::<FirstLine>(&path, &line).map(|line| line.snapshot))
    })
}

/// Removes the idle slots that hold no journal, and the least recently used ones beyond the cache's limits.
fn evict(slots: &mut Slots) -> Vec<Arc<Slot>> {
    if slots.len() <= MIN_CACHED_JOURNALS {
        return Vec::new();
    }
    let idle = slots.iter().filter(|(_, (slot, _))| Arc::strong_count(slot) == 1);
    let size = |slot: &Slot| slot.journal.lock().as_ref().map(|journal| journal.bytes);
    let mut idle: Vec<_> = idle.map(|(id, (slot, used))| (*used, size(slot), id)).collect();
    let mut count = slots.len() - idle.iter().filter(|(_, size, _)| size.is_none()).count();
    let mut bytes: u64 = idle.iter().filter_map(|(_, size, _)| *size).sum();
    let is_full =
        |count, bytes| count > MAX_CACHED_JOURNALS || (count > MIN_CACHED_JOURNALS && bytes > MAX_CACHED_BYTES);
    if is_full(count, bytes) {
        idle.sort_unstable();
    }
    let mut evicted = Vec::new();
    for (_, size, id) in idle {
        match size {
            Some(_) if !is_full(count, bytes) => continue,
            Some(size) => {
                count -= 1;
                bytes -= size;
            }
            None => {}
        }
        evicted.push(id.clone());
    }
    evicted.iter().filter_map(|id| slots.remove(id)).map(|(slot, _)| slot).collect()
}

/// Replaces a long journal by a snapshot. That holds acknowledged steps, so it is synced before it takes their place.
fn compact(cached: &Mutex<Option<Journal>>) -> Result<(), FileError> {
    let is_due = |journal: &&Journal| journal.bytes - journal.snapshot_bytes > COMPACT_AFTER_BYTES;
    let due = cached.lock().as_ref().filter(is_due).map(|journal| (journal.path(), journal.bytes, journal.snapshot()));
    let Some((path, bytes, line)) = due else { return Ok(()) };
    let staged = files::at(&path, || files::stage(&path, &line))?;
    files::at(&path, || staged.file().sync_all())?;
    // If a step was appended meanwhile, the snapshot is stale, and that step's sync compacts again.
    match cached.lock().as_mut().filter(|journal| journal.bytes == bytes) {
        Some(journal) => journal.start_with(staged, line.len()),
        None => Ok(()),
    }
}

/// One conversation and its file.
#[derive(Default)]
pub(super) struct Journal {
    stem: PathBuf,
    ended: bool,
    /// The length of the complete lines.
    bytes: u64,
    snapshot_bytes: u64,
    session: Session,
    /// Whether the directory was synced since this file got its name.
    is_name_synced: Arc<AtomicBool>,
    /// By subagent, most recently used last. Derived from the session's steps.
    watches: Vec<(Option<String>, Watch)>,
    /// The latest step that was found to need no extraction.
    pub checked_step: Option<u32>,
}

impl Journal {
    fn load(stem: PathBuf) -> Result<Self, FileError> {
        let mut journal = Self { ended: stem.with_extension(ENDED).exists(), stem, ..Self::default() };
        let path = journal.path();
        let content = files::read(&path)?.unwrap_or_default();
        for line in content.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
            if journal.bytes == 0 {
                journal.snapshot_bytes = line.len() as u64;
            }
            journal.bytes += line.len() as u64;
            if let Some(entry) = integrity::decode_line(&path, line) {
                journal.session.apply(entry);
            }
        }
        Ok(journal)
    }

    pub fn exists(&self) -> bool {
        self.bytes > 0
    }

    pub fn is_ended(&self) -> bool {
        self.ended
    }

    /// Whether the rules have seen the latest step.
    pub fn is_examined(&self) -> bool {
        self.session.unlearned == 0 || self.checked_step == Some(self.session.steps)
    }

    pub fn session(&self) -> &Session {
        &self.session
    }

    /// The session, and a watch that has seen an agent's recorded steps. Push a new step to it before appending that.
    pub fn watch(&mut self, subagent: Option<&str>) -> (&Session, &mut Watch) {
        let cached = self.watches.iter().position(|(id, _)| id.as_deref() == subagent);
        let watch =
            cached.map_or_else(|| Watch::after(&self.session.steps_of(subagent)), |at| self.watches.remove(at).1);
        self.watches.drain(..self.watches.len().saturating_sub(CACHED_WATCHES - 1));
        let at = self.watches.len();
        self.watches.push((subagent.map(String::from), watch));
        (&self.session, &mut self.watches[at].1)
    }

    pub fn create(&mut self, session: Session) -> Result<(), FileError> {
        self.session = session;
        let path = self.path();
        let line = self.snapshot();
        self.start_with(files::at(&path, || files::stage(&path, &line))?, line.len())
    }

    /// Writes `entries` and applies them. Reopens an ended conversation.
    pub fn append(&mut self, entries: Vec<JournalEntry>) -> Result<(), FileError> {
        if entries.is_empty() {
            return Ok(());
        }
        self.set_ended(false)?;
        self.append_without_reopening(entries)
    }

    /// Like [`Self::append`], for facts that may arrive after the conversation's end.
    pub fn append_without_reopening(&mut self, entries: Vec<JournalEntry>) -> Result<(), FileError> {
        let path = self.path();
        self.bytes = files::at(&path, || files::write_lines(&path, self.bytes, &entries, false))?;
        for entry in entries {
            self.session.apply(entry);
        }
        Ok(())
    }

    /// Not synced: after a crash, the next event or the idle timeout sets the state again.
    pub fn set_ended(&mut self, ended: bool) -> Result<(), FileError> {
        let old = self.path();
        if std::mem::replace(&mut self.ended, ended) == ended || !self.exists() {
            return Ok(());
        }
        files::at(&old, || file::rename(&old, &self.path()))
    }

    /// Not synced; see [`Journals::sync_deletions`].
    pub fn delete(&mut self) -> Result<(), FileError> {
        files::remove(&self.path())?;
        self.bytes = 0;
        Ok(())
    }

    fn snapshot(&self) -> Vec<u8> {
        checksum::append(json!({"snapshot": self.session}).to_string().into_bytes())
    }

    /// Makes a staged snapshot the journal's file.
    fn start_with(&mut self, snapshot: Replacement, bytes: usize) -> Result<(), FileError> {
        files::at(&self.path(), || snapshot.commit_unsynced())?;
        self.bytes = bytes as u64;
        self.snapshot_bytes = self.bytes;
        self.is_name_synced = Arc::default();
        Ok(())
    }

    fn path(&self) -> PathBuf {
        self.stem.with_extension(if self.ended { ENDED } else { OPEN })
    }
}
