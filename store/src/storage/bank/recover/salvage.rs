//! The last recovery stage: finds frames in raw files and builds a new database from them.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, BufWriter, Read, Write},
    path::{Path, PathBuf},
};

use folklore_os::file::{self, FileExt, sync_parent};
use folklore_protocol::{Lesson, UnverifiedRecord};

use super::{Paths, SEGMENT_BYTES, open_sled, snapshots};
use crate::storage::{
    compression,
    error::{OpenError, open_io},
    frame::{self, Frame, Key, Kind, MAX_FRAME_BYTES, Tree},
    packer::Packer,
    runs::log::RunLogEntry,
};

/// Raw files are read in windows of this size, overlapping by a frame.
const WINDOW_BYTES: usize = 8 * 1024 * 1024;
/// Values go into the fresh database in batches of about this size.
const BATCH_BYTES: usize = 1024 * 1024;
/// A spare copy leaves at least this much room on the disk for sled.
const SPARE_ROOM_BYTES: u64 = 8 * SEGMENT_BYTES as u64;
/// Exceeds the number of leases any run will issue.
const LEASE_GAP: u64 = 1_000_000;
/// Size of a sled segment header: a CRC, then the segment's log position, both masked (sled 0.34.7, `SegmentHeader`).
const SEGMENT_HEADER_BYTES: usize = 20;
const LSN_MASK: i64 = i64::MAX;

/// Copies the log segments that sled will replay, and so may overwrite, to a spare file: those at or after its newest
/// snapshot, or all of them. Returns false if the disk has no room to spare; the open then continues without a backup.
pub(super) fn spare(paths: &Paths, all: bool) -> Result<bool, OpenError> {
    let have = paths.spares().len();
    if have == super::MAX_SPARES && !all {
        return Ok(true);
    }
    let target = paths.dir.join(format!("bank.spare-{}", have.min(super::MAX_SPARES - 1)));
    let fresh = paths.dir.join("bank.spare-new");
    let from = if all { None } else { snapshot_lsn(&paths.bank)? };
    let size = fs::metadata(&paths.database).map_or(0, |m| m.len());
    if super::room(paths)? < size.saturating_add(SPARE_ROOM_BYTES) {
        tracing::warn!("no space to back up the end of the log; opening without a backup");
        return Ok(false);
    }
    match copy_segments(&paths.database, &fresh, from) {
        Ok(()) => {
            file::rename(&fresh, &target).map_err(|e| open_io("rename", &fresh, e))?;
            Ok(true)
        }
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(e) => {
            fs::remove_file(&fresh).ok();
            Err(open_io("copy", &paths.database, e))
        }
    }
}

/// The log position that the newest snapshot reaches, from its name.
fn snapshot_lsn(bank: &Path) -> Result<Option<i64>, OpenError> {
    let lsn = |path: &PathBuf| i64::from_str_radix(path.extension()?.to_str()?, 16).ok();
    Ok(snapshots(bank)?.iter().filter_map(lsn).max())
}

/// Number of log segments that sled's newest snapshot does not cover, according to their headers.
pub(super) fn unsummed_segments(paths: &Paths) -> io::Result<usize> {
    let first = match snapshot_lsn(&paths.bank) {
        Ok(lsn) => lsn.map(|lsn| lsn - lsn % SEGMENT_BYTES as i64),
        Err(_) => return Ok(0),
    };
    let file = File::open(&paths.database)?;
    let len = file.metadata()?.len();
    let mut count = 0;
    for at in (0..len).step_by(SEGMENT_BYTES) {
        let mut head = [0; SEGMENT_HEADER_BYTES];
        file.read_exact_at(&mut head, at)?;
        count += usize::from(segment_lsn(&head).is_some_and(|lsn| first.is_none_or(|first| lsn >= first)));
    }
    Ok(count)
}

fn copy_segments(database: &Path, target: &Path, from: Option<i64>) -> io::Result<()> {
    let source = File::open(database)?;
    let len = source.metadata()?.len();
    let mut out = BufWriter::new(File::create(target)?);
    let mut segment = vec![0; SEGMENT_BYTES];
    let first = from.map(|lsn| lsn - lsn % SEGMENT_BYTES as i64);
    let mut at = 0;
    while at < len {
        let size = usize::try_from(len - at).unwrap_or(usize::MAX).min(SEGMENT_BYTES);
        let replayed = first.is_none_or(|first| {
            let mut head = [0; SEGMENT_HEADER_BYTES];
            match source.read_exact_at(&mut head[..size.min(SEGMENT_HEADER_BYTES)], at) {
                // Include a segment with an invalid header, since the header may be damaged.
                Ok(()) => segment_lsn(&head).is_none_or(|lsn| lsn >= first),
                Err(_) => true,
            }
        });
        if replayed {
            source.read_exact_at(&mut segment[..size], at)?;
            out.write_all(&segment[..size])?;
        }
        at += SEGMENT_BYTES as u64;
    }
    out.into_inner().map_err(io::IntoInnerError::into_error)?;
    Ok(())
}

fn segment_lsn(head: &[u8; SEGMENT_HEADER_BYTES]) -> Option<i64> {
    let lsn = i64::from_le_bytes(head[4..12].try_into().ok()?) ^ LSN_MASK;
    (lsn >= 0 && lsn % SEGMENT_BYTES as i64 == 0).then_some(lsn)
}

/// Where a frame's bytes are.
#[derive(Debug, Clone, Copy)]
struct Place {
    file: usize,
    offset: u64,
    len: usize,
    /// If these bytes are a compressed pack, where the frame starts once it is expanded.
    within: Option<u32>,
}

/// One generation of a value, its parts as far as they were found.
#[derive(Debug)]
struct PartialValue {
    kind: Kind,
    parts: Vec<Option<Place>>,
}

/// Values by arrival number and tree, each with its generations in order. Nearly all have one generation.
type Values = BTreeMap<(u64, Tree), Vec<(u64, PartialValue)>>;

/// The newest generation of a value of which every part was found.
#[derive(Debug)]
pub(crate) struct SalvagedValue {
    pub tree: Tree,
    pub arrival: u64,
    pub kind: Kind,
    pub generation: u64,
    parts: Vec<Place>,
}

impl SalvagedValue {
    /// Parts of the value.
    pub fn parts(&self) -> u16 {
        self.parts.len() as u16
    }
}

/// All values that can be recovered from the raw files.
#[derive(Debug)]
pub(crate) struct Salvage {
    files: Vec<File>,
    /// The recovered values, in arrival order.
    pub values: Vec<SalvagedValue>,
    /// How many values were found in part only.
    torn: u64,
}

impl Salvage {
    /// Looks through the raw files of a bank. Changes nothing.
    pub fn read(paths: &Paths) -> Result<Self, OpenError> {
        let mut files = Vec::new();
        let mut found = Values::new();
        for path in sources(paths) {
            let file = File::open(&path).map_err(|e| open_io("open", &path, e))?;
            scan_file(&file, files.len(), &mut found).map_err(|e| open_io("read", &path, e))?;
            files.push(file);
        }
        let (mut values, mut torn) = (Vec::with_capacity(found.len()), 0);
        for ((arrival, tree), generations) in found {
            let whole = generations.into_iter().rev().find_map(|(generation, found)| {
                let parts = found.parts.into_iter().collect::<Option<Vec<Place>>>()?;
                Some(SalvagedValue { tree, arrival, kind: found.kind, generation, parts })
            });
            torn += u64::from(whole.is_none());
            values.extend(whole);
        }
        Ok(Self { files, values, torn })
    }

    /// The frames of a value, first part first.
    pub fn frames(&self, value: &SalvagedValue) -> io::Result<Vec<Vec<u8>>> {
        let read = |place: &Place| {
            let mut bytes = vec![0; place.len];
            self.files[place.file].read_exact_at(&mut bytes, place.offset)?;
            let Some(at) = place.within else { return Ok(bytes) };
            let pack = compression::expand(&bytes);
            Frame::at_start(pack.get(at as usize..).unwrap_or_default())
                .map(|it| it.to_bytes())
                .map_err(io::Error::other)
        };
        value.parts.iter().map(read).collect()
    }
}

/// Replaces the database with one salvaged from its raw files. Returns where the old files are kept.
pub(super) fn rebuild(paths: &Paths, steps: &mut Vec<String>) -> Result<PathBuf, OpenError> {
    if paths.rebuild.exists() {
        fs::remove_dir_all(&paths.rebuild).map_err(|e| open_io("remove", &paths.rebuild, e))?;
    }
    let built = carve_into(paths, steps);
    if built.is_err() {
        // A partly built database is useless, and its disk space may be needed.
        fs::remove_dir_all(&paths.rebuild).ok();
    }
    built?;
    let kept = (1..)
        .map(|n| paths.dir.join(format!("bank.damaged-{n}")))
        .find(|p| !p.exists())
        .unwrap_or_else(|| paths.dir.join("bank.damaged"));
    let rename = |from: &Path, to: &Path| file::rename(from, to).map_err(|e| open_io("rename", from, e));
    if paths.bank.exists() {
        rename(&paths.bank, &kept)?;
    } else {
        fs::create_dir_all(&kept).map_err(|e| open_io("create", &kept, e))?;
    }
    rename(&paths.rebuild, &paths.bank)?;
    for spare in paths.spares() {
        if let Some(name) = spare.file_name() {
            rename(&spare, &kept.join(name))?;
        }
    }
    sync_parent(&paths.bank).map_err(|e| open_io("sync the directory of", &paths.bank, e))?;
    Ok(kept)
}

fn carve_into(paths: &Paths, steps: &mut Vec<String>) -> Result<(), OpenError> {
    let carved = Salvage::read(paths)?;
    let (mut kept, mut refused, mut fenced, torn) = (0u64, 0u64, 0u64, carved.torn);
    let was_compressed = carved.values.iter().flat_map(|value| &value.parts).any(|place| place.within.is_some());
    let mut fresh = Fresh::new(&paths.rebuild, Packer::new(was_compressed))?;
    for value in &carved.values {
        let mut frames = carved.frames(value).map_err(|e| open_io("read", &paths.bank, e))?;
        if value.kind == Kind::Value && authentic(value.tree, &joined(&frames)).is_err() {
            refused += 1;
            continue;
        }
        kept += 1;
        if let Some(later) = with_later_lease(value, &frames) {
            frames = later;
            fenced += 1;
        }
        for (part, frame) in frames.into_iter().enumerate() {
            fresh.put(Key { tree: value.tree, arrival: value.arrival, part: part as u16 }, frame)?;
        }
    }
    fresh.finish()?;
    steps.push(format!("{kept} values were salvaged from the raw files into a new database"));
    steps.push("a run's label or a setting may be an older one if its latest version was damaged".into());
    if fenced > 0 {
        steps.push(format!(
            "{fenced} runs under way accept no steps until 'folklore resume', because recovery may have restored an \
             expired lease"
        ));
    }
    if torn > 0 {
        steps.push(format!("{torn} incomplete values were skipped"));
    }
    if refused > 0 {
        steps.push(format!("{refused} values with an invalid signature or hash were skipped"));
    }
    Ok(())
}

/// Advances an open local run's lease past all issued ones, fencing every holder: the salvaged head may be stale.
/// `None` for other values.
fn with_later_lease(value: &SalvagedValue, frames: &[Vec<u8>]) -> Option<Vec<Vec<u8>>> {
    if (value.tree, value.kind) != (Tree::Log, Kind::Value) {
        return None;
    }
    let Ok(RunLogEntry::Head(mut head)) = RunLogEntry::from_bytes(&joined(frames)) else { return None };
    if head.ended.is_some() || head.copy.is_some() {
        return None;
    }
    head.lease = head.lease.saturating_add(LEASE_GAP);
    let later = frame::split(value.tree, value.arrival, value.generation + 1, &RunLogEntry::Head(head).to_bytes())?;
    Some(later.into_iter().map(|(_, frame)| frame).collect())
}

/// Reassembles a value from its frames.
pub(crate) fn joined(frames: &[Vec<u8>]) -> Vec<u8> {
    frames.iter().filter_map(|f| Frame::at_start(f).ok()).flat_map(|f| f.payload.to_vec()).collect()
}

/// Verifies records and lessons as untrusted input. The frame hash key is public, so an apparent frame could be
/// embedded in user text.
pub(crate) fn authentic(tree: Tree, value: &[u8]) -> Result<(), String> {
    match tree {
        Tree::Record => {
            UnverifiedRecord::parse(value).and_then(UnverifiedRecord::verify).map(drop).map_err(|e| e.to_string())
        }
        Tree::Lesson => Lesson::from_bytes(value).map(drop).map_err(|e| e.to_string()),
        Tree::Bank | Tree::Log | Tree::Note | Tree::Setting | Tree::Run => Ok(()),
    }
}

/// The raw files: sled's log, its blobs if there are any, and spare copies of log segments.
fn sources(paths: &Paths) -> Vec<PathBuf> {
    let bank = paths.bank_now();
    let blobs = fs::read_dir(bank.join("blobs")).into_iter().flatten().flatten().map(|e| e.path());
    [bank.join("db")].into_iter().chain(blobs).chain(paths.spares()).filter(|p| p.is_file()).collect()
}

fn scan_file(file: &File, number: usize, values: &mut Values) -> io::Result<()> {
    let mut reader = file;
    let mut window = Vec::with_capacity(WINDOW_BYTES + MAX_FRAME_BYTES);
    let mut base = 0u64;
    loop {
        let before = window.len();
        Read::by_ref(&mut reader).take((WINDOW_BYTES + MAX_FRAME_BYTES - before) as u64).read_to_end(&mut window)?;
        if window.len() == before {
            return Ok(());
        }
        let place = |at: usize, len, within| Place { file: number, offset: base + at as u64, len, within };
        frame::carve(&window).for_each(|(at, frame)| add_frame(values, &frame, place(at, frame.len(), None)));
        for (at, len, pack) in compression::carve(&window) {
            for (within, frame) in frame::carve(&pack) {
                add_frame(values, &frame, place(at, len, Some(within as u32)));
            }
        }
        // The last frame may go on in the next window.
        let keep = window.len().min(MAX_FRAME_BYTES);
        base += (window.len() - keep) as u64;
        window.drain(..window.len() - keep);
    }
}

fn add_frame(values: &mut Values, frame: &Frame<'_>, place: Place) {
    let generations = values.entry((frame.key.arrival, frame.key.tree)).or_insert_with(|| Vec::with_capacity(1));
    let at = generations.binary_search_by_key(&frame.generation, |(known, _)| *known).unwrap_or_else(|at| {
        let found = PartialValue { kind: frame.kind, parts: vec![None; usize::from(frame.parts)] };
        generations.insert(at, (frame.generation, found));
        at
    });
    if let Some(slot) = generations[at].1.parts.get_mut(usize::from(frame.key.part)) {
        *slot = Some(place);
    }
}

/// The database being built.
struct Fresh<'a> {
    path: &'a Path,
    db: sled::Db,
    packer: Packer,
    batch: sled::Batch,
    bytes: usize,
}

impl<'a> Fresh<'a> {
    fn new(path: &'a Path, packer: Packer) -> Result<Self, OpenError> {
        let db = open_sled(path).map_err(|e| failed(path, e))?;
        Ok(Self { path, db, packer, batch: sled::Batch::default(), bytes: 0 })
    }

    /// Adds a frame; those that go into packs come in the order of their arrival.
    fn put(&mut self, key: Key, bytes: Vec<u8>) -> Result<(), OpenError> {
        self.bytes += bytes.len();
        match Frame::at_start(&bytes) {
            Ok(frame) if matches!(key.tree, Tree::Record | Tree::Lesson) && frame.parts == 1 => {
                let full = self.packer.push(&frame);
                self.put_pack(full);
            }
            _ => self.batch.insert(&key.to_bytes(), bytes),
        }
        if self.bytes >= BATCH_BYTES {
            self.write()?;
        }
        Ok(())
    }

    fn put_pack(&mut self, pack: Option<(u64, sled::IVec)>) {
        if let Some((first, bytes)) = pack {
            self.batch.insert(&frame::pack_key(first), bytes);
        }
    }

    fn write(&mut self) -> Result<(), OpenError> {
        self.bytes = 0;
        self.db.apply_batch(std::mem::take(&mut self.batch)).map_err(|e| failed(self.path, e))?;
        let database = self.path.join("db");
        self.db.flush().map_err(|e| failed(self.path, e))?;
        file::sync(&database).map_err(|e| open_io("sync", &database, e))
    }

    fn finish(mut self) -> Result<(), OpenError> {
        let last = self.packer.take();
        self.put_pack(last);
        self.write()?;
        let database = self.path.join("db");
        sync_parent(&database).map_err(|e| open_io("sync the directory of", &database, e))
    }
}

fn failed(path: &Path, error: sled::Error) -> OpenError {
    match error {
        sled::Error::Io(e) => open_io("rebuild into", path, e),
        other => OpenError::Unrecoverable { path: path.to_owned(), detail: other.to_string() },
    }
}
