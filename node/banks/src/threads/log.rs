//! One thread's file and its index. Items are appended, and a tombstone has the file rewritten at once.

mod load;

use std::{
    cell::{Cell, OnceCell},
    fs::{self, File},
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use folklore_api::{ApiError, ThreadLoss};
use folklore_os::{Replacement, file, file::FileExt, private};
use folklore_protocol::{
    AuthorId, BankId, canonical,
    thread::{ItemId, Merge, ThreadEntry, ThreadIndex, ThreadItem, ThreadKey},
};

use super::{
    Listing, ThreadId,
    disk::{self, Disk},
    loss::{DatedEntry, Loss, marker_of},
    records::{self, Kind, RecordPosition},
};

const FORMAT: u8 = 1;
/// A file takes at least a multiple of this.
const SECTOR_BYTES: u64 = 512;

#[derive(Debug, thiserror::Error)]
pub enum LogError {
    #[error("cannot use the thread's file: {0}; {remedy}", remedy = disk::remedy(.0))]
    Io(#[from] io::Error),
    #[error("the thread's file is damaged: try again, to get the parts that are intact or that members have")]
    Damaged,
    #[error("the thread's file has format {0}, and this build reads format {FORMAT}: upgrade Folklore")]
    NewerFormat(u8),
}

impl LogError {
    fn is_disk_full(&self) -> bool {
        matches!(self, Self::Io(error) if disk::is_full(error))
    }
}

impl From<LogError> for ApiError {
    fn from(error: LogError) -> Self {
        Self::failed(error.to_string())
    }
}

/// The id in a header's payload. `None` if it is malformed.
pub(super) fn parse_header(payload: &[u8]) -> Result<Option<ThreadId>, LogError> {
    match payload.split_first() {
        Some((&FORMAT, id)) => Ok(records::decode(id)),
        Some((&format, _)) => Err(LogError::NewerFormat(format)),
        None => Ok(None),
    }
}

pub struct ThreadLog {
    path: PathBuf,
    id: ThreadId,
    me: AuthorId,
    disk: Arc<Disk>,
    index: ThreadIndex,
    /// By position in the index.
    places: Vec<RecordPosition>,
    entries: Vec<DatedEntry>,
    bytes: u64,
    has_own_entry: bool,
    /// Open only while the log is in use, because far more logs are cached than a process may open.
    file: OnceCell<File>,
    /// After an error, the index may differ from the file.
    is_stale: Cell<bool>,
    loss: Option<Loss>,
    /// The file still has damaged parts, and the loss may have no marker yet.
    needs_repair: bool,
}

impl ThreadLog {
    pub(super) fn empty(path: PathBuf, id: ThreadId, me: AuthorId, disk: Arc<Disk>) -> Self {
        Self {
            path,
            id,
            me,
            disk,
            index: ThreadIndex::default(),
            places: Vec::new(),
            entries: Vec::new(),
            bytes: 0,
            has_own_entry: false,
            file: OnceCell::new(),
            is_stale: Cell::new(false),
            loss: None,
            needs_repair: false,
        }
    }

    fn cleared(&self) -> Self {
        Self { loss: self.loss, ..Self::empty(self.path.clone(), self.id.clone(), self.me, Arc::clone(&self.disk)) }
    }

    fn add(&mut self, place: RecordPosition, id: ItemId, item: &ThreadItem) {
        self.index.add(id, item);
        self.places.push(place);
        if let ThreadItem::Entry(entry) = item {
            self.entries.push(DatedEntry { id, at_ms: entry.at_ms });
            self.has_own_entry |= entry.author == self.me;
        }
    }

    /// What damage has cost the thread, until that is mended.
    pub fn loss(&self) -> Option<ThreadLoss> {
        self.loss.map(|loss| if loss.affects_latest(&self.index) { ThreadLoss::Latest } else { ThreadLoss::History })
    }

    /// Forgets a loss that is mended, or whose marker the operator has removed.
    pub(super) fn review_loss(&mut self) {
        let Some(loss) = self.loss else { return };
        if self.needs_repair {
            return;
        }
        let is_accepted = matches!(marker_of(&self.path).try_exists(), Ok(false));
        if is_accepted || loss.is_mended(&self.index, &self.entries) {
            self.forget_loss();
        }
    }

    /// A marker that cannot be removed stays reported.
    fn forget_loss(&mut self) {
        if self.loss.is_some() && records::remove_file(&marker_of(&self.path)).is_ok() {
            self.loss = None;
        }
    }

    /// Rewrites the file without its damaged parts. The marker comes first, because the new file shows no damage.
    fn repair(&mut self) -> Result<(), LogError> {
        let all: Vec<u32> = (0..self.index.len()).collect();
        self.with_room(|log| {
            if let Some(loss) = log.loss {
                create_parent(&log.path)?;
                loss.write(&log.path)?;
            }
            log.rewrite(&all, &[])
        })
    }

    /// Repeats `rewrite` in the reserved room if the disk is full.
    fn with_room(&mut self, rewrite: impl Fn(&mut Self) -> Result<(), LogError>) -> Result<(), LogError> {
        let disk = Arc::clone(&self.disk);
        let mut result = rewrite(self);
        if result.as_ref().is_err_and(LogError::is_disk_full) {
            result = disk.with_reserve_freed(|| rewrite(self));
        }
        if matches!(result, Err(LogError::Io(_))) {
            disk.note_failure(&self.path, 0);
        }
        result
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub fn name(&self) -> (&BankId, &ThreadKey) {
        (&self.id.space.bank, &self.id.key)
    }

    pub fn index(&self) -> &ThreadIndex {
        &self.index
    }

    pub fn generation(&self) -> u32 {
        self.index.summary().generation
    }

    /// The generation that a deletion begins. Members would ignore one that does not exceed that of the lost entries.
    pub fn next_generation(&self) -> u32 {
        self.generation().max(self.loss.map_or(0, |loss| loss.generation())).saturating_add(1)
    }

    pub fn listing(&self) -> Listing {
        Listing {
            summary: self.index.summary(),
            updated_ms: self.index.updated_ms(),
            has_content: self.index.has_content(),
            has_own_entry: self.has_own_entry,
            bytes: self.bytes,
        }
    }

    /// When this node last changed the file.
    pub fn modified(&self) -> Result<SystemTime, LogError> {
        Ok(fs::metadata(&self.path)?.modified()?)
    }

    pub(super) fn is_stale(&self) -> bool {
        self.is_stale.get()
    }

    pub(super) fn close(&mut self) {
        self.file.take();
    }

    fn file(&self) -> io::Result<&File> {
        if let Some(file) = self.file.get() {
            return Ok(file);
        }
        let file = open(&self.path)?;
        Ok(self.file.get_or_init(|| file))
    }

    pub fn read(&self, position: u32) -> Result<ThreadItem, LogError> {
        let read = || {
            let place = *self.places.get(position as usize).ok_or(LogError::Damaged)?;
            let payload = records::read(self.file()?, place)?;
            payload.and_then(|payload| records::decode(&payload)).ok_or(LogError::Damaged)
        };
        read().inspect_err(|_| self.is_stale.set(true))
    }

    /// Reads an item that the index has.
    pub fn item(&self, id: &ItemId) -> Result<ThreadItem, LogError> {
        self.read(self.index.position(id).ok_or(LogError::Damaged)?)
    }

    /// Reads an entry that the index has.
    pub fn entry(&self, id: &ItemId) -> Result<ThreadEntry, LogError> {
        match self.item(id)? {
            ThreadItem::Entry(entry) => Ok(*entry),
            _ => Err(LogError::Damaged),
        }
    }

    /// Whether this is a stored chunk that refers to others.
    pub fn is_branch(&self, id: &ItemId) -> bool {
        self.index.position(id).is_some_and(|position| self.places[position as usize].kind == Kind::Branch)
    }

    /// Durably applies what the index has planned. After an error, all of it is stored or nothing.
    pub fn commit(&mut self, merge: Merge) -> Result<(), LogError> {
        let Merge { mut items, starts_over, sweep, .. } = merge;
        if self.needs_repair && !starts_over {
            self.repair()?;
        }
        let old = if starts_over { 0 } else { self.index.len() };
        let result = match sweep {
            Some(mut sweep) => {
                items.reverse();
                items.retain(|(id, item)| sweep.keeps(id, item));
                items.reverse();
                let ids: Vec<ItemId> = self.index.ids_from(0).collect();
                let mut kept = Vec::new();
                for position in (0..old).rev() {
                    if sweep.keeps(&ids[position as usize], &self.read(position)?) {
                        kept.push(position);
                    }
                }
                kept.reverse();
                self.with_room(|log| log.rewrite(&kept, &items))
            }
            None if starts_over => self.start_over(&items),
            None if items.is_empty() => Ok(()),
            None => self.append(&items),
        };
        result.inspect_err(|_| self.is_stale.set(true))?;
        if starts_over && self.loss.is_some_and(|loss| loss.generation() < self.generation()) {
            self.forget_loss();
        }
        self.review_loss();
        Ok(())
    }

    /// Makes sure that what the log has is on disk. A killed process may have written it without a sync.
    pub fn sync(&self) -> Result<(), LogError> {
        if self.bytes > 0 {
            self.file()?.sync_data()?;
            file::sync_parent(&self.path)?;
        }
        Ok(())
    }

    /// Indexes the items, and returns the bytes that belong at the end of the file.
    fn encode_batch(&mut self, items: &[(ItemId, ThreadItem)]) -> io::Result<Vec<u8>> {
        let mut batch = Vec::new();
        if self.bytes == 0 {
            self.write_header(&mut batch)?;
        }
        for (id, item) in items {
            self.write_item(&mut batch, *id, item)?;
        }
        self.write_commit(&mut batch)?;
        Ok(batch)
    }

    fn append(&mut self, items: &[(ItemId, ThreadItem)]) -> Result<(), LogError> {
        let start = self.bytes;
        let batch = self.encode_batch(items)?;
        let result = self.write_batch(&batch, start);
        if result.is_err() {
            self.disk.note_failure(&self.path, batch.len() as u64 + self.disk.shortfall(self.bytes));
        }
        result
    }

    fn write_batch(&mut self, batch: &[u8], start: u64) -> Result<(), LogError> {
        if start == 0 {
            create_parent(&self.path)?;
            let file = private::options().read(true).write(true).create(true).truncate(true).open(&self.path)?;
            self.file = OnceCell::from(file);
        }
        self.disk.reserve(self.bytes)?;
        let file = self.file()?;
        if let Err(error) = file.write_all_at(batch, start).and_then(|()| file.sync_data()) {
            // If this fails too, a batch that has reached the disk whole counts as written.
            file.set_len(start).ok();
            return Err(error.into());
        }
        if start == 0 {
            file::sync_parent(&self.path)?;
        }
        Ok(())
    }

    /// Replaces the file by a later generation. On a full disk without a reserve, that reuses the file's own blocks.
    fn start_over(&mut self, items: &[(ItemId, ThreadItem)]) -> Result<(), LogError> {
        let result = self.with_room(|log| log.rewrite(&[], items));
        if !result.as_ref().is_err_and(LogError::is_disk_full) {
            return result;
        }
        let mut fresh = self.cleared();
        let batch = fresh.encode_batch(items)?;
        if fresh.bytes > self.bytes.next_multiple_of(SECTOR_BYTES) {
            return result;
        }
        *self = fresh;
        let file = self.file()?;
        // In this order, a crash cannot leave deleted entries behind the tombstone.
        file.set_len(self.bytes)?;
        file.sync_all()?;
        file.write_all_at(&batch, 0)?;
        Ok(file.sync_data()?)
    }

    /// Replaces the file by one with the items at the positions `kept`, followed by `new`.
    fn rewrite(&mut self, kept: &[u32], new: &[(ItemId, ThreadItem)]) -> Result<(), LogError> {
        create_parent(&self.path)?;
        let staged = Replacement::via(&self.path.with_extension("tmp"), &self.path)?;
        let mut fresh = self.cleared();
        let mut out = BufWriter::new(staged.file());
        fresh.write_header(&mut out)?;
        let ids: Vec<ItemId> = self.index.ids_from(0).collect();
        for &position in kept {
            fresh.write_item(&mut out, ids[position as usize], &self.read(position)?)?;
        }
        for (id, item) in new {
            fresh.write_item(&mut out, *id, item)?;
        }
        fresh.write_commit(&mut out)?;
        out.flush()?;
        drop(out);
        self.close();
        staged.file().sync_all()?;
        staged.commit_unsynced()?;
        *self = fresh;
        // The positions in `kept` no longer hold, so this error must not pass for a full disk and cause a retry.
        Ok(file::sync_parent(&self.path).map_err(io::Error::other)?)
    }

    /// Removes the file, and leaves no tombstone.
    pub fn erase(&mut self) -> Result<(), LogError> {
        *self = self.cleared();
        records::remove_file(&self.path).inspect_err(|_| self.is_stale.set(true))?;
        self.forget_loss();
        Ok(())
    }

    fn write_record(
        &mut self,
        out: &mut impl Write,
        kind: Kind,
        id: ItemId,
        payload: &[u8],
    ) -> io::Result<RecordPosition> {
        let place = RecordPosition { kind, offset: self.bytes, payload_bytes: payload.len() as u32 };
        out.write_all(&records::encode(kind, id, payload))?;
        self.bytes = place.end();
        Ok(place)
    }

    fn write_header(&mut self, out: &mut impl Write) -> io::Result<()> {
        let payload = [vec![FORMAT], canonical::encode(&self.id)].concat();
        self.write_record(out, Kind::Header, ItemId::default(), &payload).map(drop)
    }

    fn write_item(&mut self, out: &mut impl Write, id: ItemId, item: &ThreadItem) -> io::Result<()> {
        let kind = match item {
            ThreadItem::Entry(_) => Kind::Entry,
            _ if item.refs().is_empty() => Kind::Leaf,
            _ => Kind::Branch,
        };
        let place = self.write_record(out, kind, id, &canonical::encode(item))?;
        self.add(place, id, item);
        Ok(())
    }

    fn write_commit(&mut self, out: &mut impl Write) -> io::Result<()> {
        let payload = records::commit_payload(&self.listing());
        self.write_record(out, Kind::Commit, ItemId::default(), &payload).map(drop)
    }
}

fn open(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).open(path)
}

/// Durably creates the two directories above a thread's file.
fn create_parent(path: &Path) -> io::Result<()> {
    // Otherwise one writer could rely on a directory that another has created and not yet synced.
    static CREATING: parking_lot::Mutex<()> = parking_lot::Mutex::new(());
    let _creating = CREATING.lock();
    let Some(parent) = path.parent().filter(|parent| !parent.is_dir()) else { return Ok(()) };
    private::create_dir(parent)?;
    parent.ancestors().take(2).try_for_each(file::sync_parent)
}
