//! One thread's file and its index. Items are appended, and a tombstone has the file rewritten at once.

use std::{
    cell::{Cell, OnceCell},
    fs::{self, File},
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
    time::SystemTime,
};

use folklore_os::{Replacement, file, file::FileExt, private};
use folklore_protocol::{
    AuthorId, BankId, canonical,
    thread::{Entry, ItemId, Merge, ThreadIndex, ThreadItem, ThreadKey},
};

use super::{
    Listing, ThreadId,
    records::{self, Kind, Place, Records},
};
use crate::api::ApiError;

const FORMAT: u8 = 1;

#[derive(Debug, thiserror::Error)]
pub(crate) enum LogError {
    #[error("cannot use the thread's file: {0}; check the disk, and run 'folklore doctor'")]
    Io(#[from] io::Error),
    #[error("the thread's file is damaged: try again, to get the parts that are intact or that members have")]
    Damaged,
    #[error("the thread's file has format {0}, and this build reads format {FORMAT}: upgrade Folklore")]
    NewerFormat(u8),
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

pub(crate) struct ThreadLog {
    path: PathBuf,
    id: ThreadId,
    me: AuthorId,
    index: ThreadIndex,
    /// By position in the index.
    places: Vec<Place>,
    bytes: u64,
    has_own_entry: bool,
    /// Open only while the log is in use, because far more logs are cached than a process may open.
    file: OnceCell<File>,
    /// After an error, the index may differ from the file.
    is_stale: Cell<bool>,
    /// Loading has dropped a damaged part.
    pub was_damaged: bool,
}

impl ThreadLog {
    fn empty(path: PathBuf, id: ThreadId, me: AuthorId) -> Self {
        Self {
            path,
            id,
            me,
            index: ThreadIndex::default(),
            places: Vec::new(),
            bytes: 0,
            has_own_entry: false,
            file: OnceCell::new(),
            is_stale: Cell::new(false),
            was_damaged: false,
        }
    }

    fn cleared(&self) -> Self {
        Self::empty(self.path.clone(), self.id.clone(), self.me)
    }

    /// Reads and checks the whole file. A write that a crash has cut off is undone, and damaged items are dropped.
    pub(super) fn load(path: PathBuf, id: ThreadId, me: AuthorId) -> Result<Self, LogError> {
        let mut log = Self::empty(path, id, me);
        let file = match open(&log.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(log),
            file => file?,
        };
        let len = file.metadata()?.len();
        let mut records = Records::new(&file, len);
        let mut is_damaged = false;
        while let Some((place, id)) = records.next_record()? {
            is_damaged |= records.has_skipped;
            is_damaged |= !log.load_record(place, id, &records.payload, is_damaged)?;
        }
        if is_damaged || records.has_skipped {
            tracing::error!(path = %log.path.display(), "dropping the damaged parts of a thread; members may have them");
            drop(records);
            drop(file);
            log.rewrite((0..log.index.len()).collect(), Vec::new())?;
            log.was_damaged = true;
        } else if log.bytes == 0 {
            drop(records);
            drop(file);
            log.erase()?;
        } else if log.bytes < len {
            file.set_len(log.bytes)?;
            return Self::load(log.path, log.id, me);
        }
        Ok(log)
    }

    /// Returns false if the record cannot be used. After damage, an item may lack its chunks, or be a part of another
    /// item's data that looks like a record.
    fn load_record(&mut self, place: Place, id: ItemId, payload: &[u8], is_suspect: bool) -> Result<bool, LogError> {
        match place.kind {
            Kind::Header if place.offset > 0 => return Ok(false),
            Kind::Header => return Ok(parse_header(payload)?.as_ref() == Some(&self.id)),
            Kind::Commit => self.bytes = place.end(),
            Kind::Leaf | Kind::Branch if !is_suspect => {
                self.index.add_chunk(id);
                self.places.push(place);
            }
            Kind::Leaf | Kind::Branch | Kind::Entry => {
                let Some(item) = records::decode::<ThreadItem>(payload) else { return Ok(false) };
                if is_suspect && !self.is_sound(id, &item) {
                    return Ok(false);
                }
                self.add(place, id, &item);
            }
        }
        Ok(true)
    }

    fn is_sound(&self, id: ItemId, item: &ThreadItem) -> bool {
        let (bank, key) = self.name();
        let is_authentic = match item {
            ThreadItem::Entry(entry) => entry.is_authentic(bank, key),
            _ => true,
        };
        let is_new = item.id(bank, key) == id && self.index.position(&id).is_none();
        is_authentic && is_new && item.refs().iter().all(|id| self.index.has_chunk(id))
    }

    fn add(&mut self, place: Place, id: ItemId, item: &ThreadItem) {
        self.index.add(id, item);
        self.places.push(place);
        self.has_own_entry |= matches!(item, ThreadItem::Entry(entry) if entry.author == self.me);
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
    pub fn entry(&self, id: &ItemId) -> Result<Entry, LogError> {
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
                self.rewrite(kept, items)
            }
            None if starts_over => self.rewrite(Vec::new(), items),
            None if items.is_empty() => Ok(()),
            None => self.append(items),
        };
        result.inspect_err(|_| self.is_stale.set(true))
    }

    /// Makes sure that what the log has is on disk. A killed process may have written it without a sync.
    pub fn sync(&self) -> Result<(), LogError> {
        if self.bytes > 0 {
            self.file()?.sync_data()?;
            file::sync_parent(&self.path)?;
        }
        Ok(())
    }

    fn append(&mut self, items: Vec<(ItemId, ThreadItem)>) -> Result<(), LogError> {
        let start = self.bytes;
        let mut batch = Vec::new();
        if start == 0 {
            create_parent(&self.path)?;
            let file = private::options().read(true).write(true).create(true).truncate(true).open(&self.path)?;
            self.file = OnceCell::from(file);
            self.write_header(&mut batch)?;
        }
        for (id, item) in &items {
            self.write_item(&mut batch, *id, item)?;
        }
        self.write_commit(&mut batch)?;
        let file = self.file()?;
        if let Err(error) = file.write_all_at(&batch, start).and_then(|()| file.sync_data()) {
            // If this fails too, a batch that has reached the disk whole counts as written.
            file.set_len(start).ok();
            return Err(error.into());
        }
        if start == 0 {
            file::sync_parent(&self.path)?;
        }
        Ok(())
    }

    /// Replaces the file by one with the items at the positions `kept`, followed by `new`.
    fn rewrite(&mut self, kept: Vec<u32>, new: Vec<(ItemId, ThreadItem)>) -> Result<(), LogError> {
        create_parent(&self.path)?;
        let staged = Replacement::via(&self.path.with_extension("tmp"), &self.path)?;
        let mut fresh = self.cleared();
        let mut out = BufWriter::new(staged.file());
        fresh.write_header(&mut out)?;
        let ids: Vec<ItemId> = self.index.ids_from(0).collect();
        for position in kept {
            fresh.write_item(&mut out, ids[position as usize], &self.read(position)?)?;
        }
        for (id, item) in &new {
            fresh.write_item(&mut out, *id, item)?;
        }
        fresh.write_commit(&mut out)?;
        out.flush()?;
        drop(out);
        self.close();
        staged.commit()?;
        *self = fresh;
        Ok(())
    }

    /// Removes the file, and leaves no tombstone.
    pub fn erase(&mut self) -> Result<(), LogError> {
        *self = self.cleared();
        let result = match fs::remove_file(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| file::sync_parent(&self.path)),
        };
        Ok(result.inspect_err(|_| self.is_stale.set(true))?)
    }

    fn write_record(&mut self, out: &mut impl Write, kind: Kind, id: ItemId, payload: &[u8]) -> io::Result<Place> {
        let place = Place { kind, offset: self.bytes, payload_bytes: payload.len() as u32 };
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
