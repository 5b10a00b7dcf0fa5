//! The on-disk vector index: a header, full blocks in three files, and a log for the open block.
//!
//! ```text
//! <vectors>/<space>/g<n>/head    embedder and basis; see `head`
//!                        hot     per block: one-page header, hot part
//!                        warm    per block: warm part
//!                        cold    per block: cold part
//!                        log     see `log`
//!
//! header: magic "FLKVBLK2" · number u64 · rows u32 · centre u32
//!         · three BLAKE3 hashes: of codes and factors, of the keys, of the preceding header bytes
//! ```
//!
//! `<space>` is derived from the embedder's identity, which the header repeats. `g<n>` is a generation: compaction
//! writes the next one and commits it by writing its header.
//!
//! A full block is written once and mapped; only erasure modifies it. Opening truncates an incomplete last block and
//! treats a block with a damaged header, codes or keys as empty. Missing vectors are recomputed from the lessons.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_os::file::FileExt;

use super::{
    basis::Basis,
    block::{BLOCK_ROWS, Block, OpenBlock, Precision, Shape, erase},
    head::Head,
    log::{self, Log, VectorFrame},
};
use crate::mapped::require_space;
use crate::{raw::Map, search::embed::EmbedderIdentity};

const MAGIC: &[u8; 8] = b"FLKVBLK2";
/// Size of the header before each hot part: one page, to keep the hot part aligned.
const HEADER_BYTES: usize = 4096;
/// Digits of a space's name: 64 bits, which no two embedders of one node share.
const SPACE_NAME_DIGITS: usize = 16;
/// Bytes of the header that are used, without its own hash.
const HEADER_USED: usize = 88;
const HASH_BYTES: usize = 32;
/// Blocks for which a first map has room, and by how much a later one grows.
const MAP_BLOCKS: usize = 64;
/// Minimum blocks for rereading to pay off: a few megabytes, more than the CPU caches hold.
const REREAD_BLOCKS_MIN: usize = 64;
/// Largest file for which huge pages are requested. Rereading this much takes a second on a slow disk. More may not
/// fit in memory, and then one vector would cost a whole page read.
const REREAD_BYTES_MAX: usize = 512 << 20;

#[cfg(test)]
thread_local! {
    /// Fault injection: blocks per generation that this thread can write before the disk is full.
    pub(super) static ROOM: std::cell::Cell<usize> = const { std::cell::Cell::new(usize::MAX) };
}

/// Why an index on disk could not be used. Vectors are then kept in memory, and made again at the next start.
#[derive(Debug, Clone, thiserror::Error)]
#[error("could not {doing} {}: {source}; vectors are kept in memory, check the disk", path.display())]
pub struct VectorFileError {
    doing: &'static str,
    path: PathBuf,
    source: Arc<io::Error>,
}

impl VectorFileError {
    pub(super) fn new(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self { doing, path, source: Arc::new(source) }
    }
}

/// Full blocks on disk, and the log.
#[derive(Debug)]
pub(super) struct Files {
    dir: PathBuf,
    head: Head,
    shape: Shape,
    hot: File,
    warm: File,
    cold: File,
    hot_map: Map,
    warm_map: Map,
    cold_map: Map,
    /// Vectors of each block, none of a damaged one; and its centre.
    rows: Vec<(u32, u32)>,
    log: Option<Log>,
    /// Vectors known to be damaged.
    damaged: Vec<u32>,
    /// Block count at the last reread.
    reread_blocks: usize,
    /// Whether this generation is [committed](Files::finish) and not superseded. If not, it is deleted on drop.
    is_current: bool,
}

/// Log entries and damage reports from opening.
#[derive(Debug, Default)]
pub(super) struct Found {
    pub entries: Vec<VectorFrame>,
    pub notes: Vec<String>,
}

/// The directory's name of an embedder's space.
fn space_name(identity: &EmbedderIdentity) -> String {
    let mut hasher = blake3::Hasher::new_derive_key("folklore 2026 name of a space of vectors");
    for part in [identity.name.as_bytes(), identity.revision.as_bytes(), &identity.dim.to_le_bytes()] {
        hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
    }
    hasher.finalize().to_hex().chars().take(SPACE_NAME_DIGITS).collect()
}

fn fits_huge_pages(blocks: usize, block_bytes: usize) -> bool {
    blocks * block_bytes <= REREAD_BYTES_MAX
}

impl Files {
    /// Opens the space of an embedder below `vectors`, or begins it.
    pub fn open(
        vectors: &Path,
        identity: &EmbedderIdentity,
        precision: Precision,
    ) -> Result<(Self, Found), VectorFileError> {
        let space = vectors.join(space_name(identity));
        fs::create_dir_all(&space).map_err(VectorFileError::new("make", &space))?;
        let mut generations = generations(&space).map_err(VectorFileError::new("list", &space))?;
        generations.sort_unstable();
        let mut found = Found::default();
        let mut next = 1;
        let mut opened = None;
        while let Some(number) = generations.pop() {
            next = next.max(number.saturating_add(1));
            let dir = space.join(format!("g{number}"));
            let head = Head::read(&dir.join("head")).map_err(VectorFileError::new("read", &dir))?;
            match head.filter(|head| opened.is_none() && head.identity == *identity) {
                Some(head) => opened = Some(Self::open_generation(&dir, head, &mut found)?),
                // The generation is superseded, unfinished or damaged. Its vectors can be recomputed.
                None => {
                    if opened.is_none() {
                        found.notes.push(format!("the vector index in {} has no valid header", dir.display()));
                    }
                    fs::remove_dir_all(&dir).map_err(VectorFileError::new("remove", &dir))?;
                }
            }
        }
        let files = match opened {
            Some(files) => files,
            None => {
                let dir = space.join(format!("g{next}"));
                let shape = Shape { dim: identity.dim, precision, parted: false };
                let files = Self::create(&dir, Head::new(identity.clone(), shape, u64::from(next)))?;
                files.write_head()?;
                files
            }
        };
        Ok((files, found))
    }

    /// Creates the next, empty generation, if the disk has room for `rows` vectors and as much again for other writers.
    /// It is committed once [finished](Files::finish).
    pub fn next_generation(&self, shape: Shape, rows: usize) -> Result<Self, VectorFileError> {
        let needed = 2 * (rows / BLOCK_ROWS) * (shape.hot_bytes() + shape.warm_bytes() + shape.cold_bytes());
        require_space(&self.dir, needed as u64).map_err(VectorFileError::new("rebuild", &self.dir))?;
        let number = self.dir.file_name().and_then(|name| generation(name.to_str()?)).unwrap_or(0);
        let dir = self.dir.with_file_name(format!("g{}", number.saturating_add(1)));
        if dir.exists() {
            fs::remove_dir_all(&dir).map_err(VectorFileError::new("remove", &dir))?;
        }
        match Self::create(&dir, Head { shape, basis: None, ..self.head.clone() }) {
            Ok(mut files) => {
                files.is_current = false;
                Ok(files)
            }
            Err(error) => {
                fs::remove_dir_all(&dir).ok();
                Err(error)
            }
        }
    }

    /// Marks this generation for deletion.
    pub fn supersede(&mut self) {
        self.is_current = false;
    }

    /// Maps the full blocks a second time, for reading only.
    pub fn view(&self) -> Result<Self, VectorFileError> {
        let mut view = Self::unmapped(&self.dir, self.head.clone())?;
        view.rows.clone_from(&self.rows);
        view.map(self.rows.len()).map_err(VectorFileError::new("read", &self.dir))?;
        Ok(view)
    }

    fn create(dir: &Path, head: Head) -> Result<Self, VectorFileError> {
        fs::create_dir_all(dir).map_err(VectorFileError::new("make", dir))?;
        Self::open_generation(dir, head, &mut Found::default())
    }

    fn unmapped(dir: &Path, head: Head) -> Result<Self, VectorFileError> {
        let open = |name: &str| {
            let path = dir.join(name);
            let options = File::options().read(true).write(true).create(true).truncate(false).open(&path);
            options.map_err(VectorFileError::new("open", &path))
        };
        let shape = head.shape;
        Ok(Files {
            dir: dir.to_owned(),
            shape,
            hot: open("hot")?,
            warm: open("warm")?,
            cold: open("cold")?,
            hot_map: Map::empty(),
            warm_map: Map::empty(),
            cold_map: Map::empty(),
            rows: Vec::new(),
            log: None,
            damaged: Vec::new(),
            reread_blocks: 0,
            is_current: true,
            head,
        })
    }

    fn open_generation(dir: &Path, head: Head, found: &mut Found) -> Result<Self, VectorFileError> {
        let mut files = Self::unmapped(dir, head)?;
        files.read_blocks(found).map_err(VectorFileError::new("read", dir))?;
        let path = dir.join("log");
        let (entries, torn) = log::read(&path, files.shape.dim).map_err(VectorFileError::new("read", &path))?;
        if torn > 0 {
            found.notes.push(format!("the vector log ends in {torn} incomplete bytes"));
        }
        for entry in &entries {
            if let VectorFrame::Damaged { row } = entry {
                files.damaged.push(*row);
            }
        }
        found.entries = entries;
        Ok(files)
    }

    /// Reloads the hot and warm files into huge pages whenever they have doubled, cutting scan time by a third.
    /// Block-wise writes leave them in small pages. The files must be synced.
    fn reread(&mut self) {
        if self.is_reread_due() {
            self.reread_blocks = self.rows.len();
            self.hot_map.reread(&self.hot);
            if fits_huge_pages(self.rows.len(), self.shape.warm_bytes()) {
                self.warm_map.reread(&self.warm);
            }
        }
    }

    /// Releases the mapped pages of exact vectors, which queries and basis training touch.
    pub fn let_go(&self) {
        self.cold_map.let_go();
    }

    fn is_reread_due(&self) -> bool {
        let blocks = self.rows.len();
        blocks >= REREAD_BLOCKS_MIN.max(2 * self.reread_blocks) && fits_huge_pages(blocks, self.hot_stride())
    }

    fn hot_stride(&self) -> usize {
        HEADER_BYTES + self.shape.hot_bytes()
    }

    /// Truncates any incomplete block, then maps and verifies the complete ones.
    fn read_blocks(&mut self, found: &mut Found) -> io::Result<()> {
        let whole = |file: &File, stride: usize| Ok::<_, io::Error>(file.metadata()?.len() / stride as u64);
        let strides = [
            (&self.hot, self.hot_stride()),
            (&self.warm, self.shape.warm_bytes()),
            (&self.cold, self.shape.cold_bytes()),
        ];
        let mut blocks = u64::MAX;
        for (file, stride) in strides {
            blocks = blocks.min(whole(file, stride)?);
        }
        // Without a basis no block was ever written.
        let blocks = if self.head.basis.is_some() { blocks as usize } else { 0 };
        for (file, stride) in strides {
            let len = (blocks * stride) as u64;
            if file.metadata()?.len() > len {
                found.notes.push("the last block of a vector file is incomplete".into());
                file.set_len(len)?;
            }
        }
        self.map(blocks)?;
        for number in 0..blocks {
            let rows = self.check(number);
            if rows.is_none() {
                found.notes.push(format!("vector block {number} is damaged"));
            }
            self.rows.push(rows.unwrap_or_default());
        }
        // Keeping the page cache is worth more than huge pages.
        self.reread_blocks = blocks;
        Ok(())
    }

    fn map(&mut self, blocks: usize) -> io::Result<()> {
        let (hot, warm, cold) = (self.hot_stride(), self.shape.warm_bytes(), self.shape.cold_bytes());
        let room = (blocks + MAP_BLOCKS).next_power_of_two();
        self.hot_map.in_huge_pages(fits_huge_pages(blocks, hot));
        self.warm_map.in_huge_pages(fits_huge_pages(blocks, warm));
        self.hot_map.show(&self.hot, blocks * hot, room * hot)?;
        self.warm_map.show(&self.warm, blocks * warm, room * warm)?;
        self.cold_map.show(&self.cold, blocks * cold, room * cold)
    }

    /// Rows and centre of a block whose header, codes and keys are whole.
    fn check(&self, number: usize) -> Option<(u32, u32)> {
        let start = number * self.hot_stride();
        let (header, hot) = self.hot_map.bytes().get(start..start + self.hot_stride())?.split_at(HEADER_BYTES);
        let rows = u32::from_le_bytes(*header.get(16..)?.first_chunk::<4>()?);
        let centre = u32::from_le_bytes(*header.get(20..)?.first_chunk::<4>()?);
        let expected = header_of(self.shape, number, (rows, centre), hot, self.cold_block(number))?;
        header.starts_with(&expected).then_some((rows, centre))
    }

    fn cold_block(&self, number: usize) -> &[u8] {
        let stride = self.shape.cold_bytes();
        self.cold_map.bytes().get(number * stride..(number + 1) * stride).unwrap_or_default()
    }

    /// Full blocks, damaged ones too.
    pub fn blocks(&self) -> usize {
        self.rows.len()
    }

    /// Vectors in all blocks.
    pub fn vectors(&self) -> usize {
        self.rows.iter().map(|(rows, _)| *rows as usize).sum()
    }

    pub fn block(&self, number: usize) -> Option<Block<'_>> {
        let (rows, centre) = *self.rows.get(number)?;
        let start = number * self.hot_stride() + HEADER_BYTES;
        let hot = self.hot_map.bytes().get(start..start + self.shape.hot_bytes())?;
        let (rows, centre) = (rows as usize, centre as usize);
        let warm = number * self.shape.warm_bytes();
        let warm = self.warm_map.bytes().get(warm..warm + self.shape.warm_bytes())?;
        Some(Block { shape: self.shape, hot, warm, cold: self.cold_block(number), rows, coded: rows, centre })
    }

    pub fn shape(&self) -> Shape {
        self.shape
    }

    pub fn seed(&self) -> u64 {
        self.head.seed
    }

    pub fn basis(&self) -> Option<&Basis> {
        self.head.basis.as_ref()
    }

    /// Vectors known to be damaged.
    pub fn damaged(&self) -> &[u32] {
        &self.damaged
    }

    /// Stores the basis. Must precede the first block that uses it.
    pub fn set_basis(&mut self, basis: Basis) -> Result<(), VectorFileError> {
        self.head.basis = Some(basis);
        if self.is_current { self.write_head() } else { Ok(()) }
    }

    /// Commits this generation.
    pub fn finish(&mut self) -> Result<(), VectorFileError> {
        self.write_head()?;
        self.is_current = true;
        Ok(())
    }

    fn write_head(&self) -> Result<(), VectorFileError> {
        let path = self.dir.join("head");
        self.head.write(&path).map_err(VectorFileError::new("write", &path))
    }

    /// Appends a block and maps it. [`Files::settle`] syncs it.
    pub fn append(&mut self, block: &OpenBlock) -> Result<(), VectorFileError> {
        let number = self.rows.len();
        self.append_at(number, block).map_err(VectorFileError::new("write a block into", &self.dir))
    }

    fn append_at(&mut self, number: usize, block: &OpenBlock) -> io::Result<()> {
        #[cfg(test)]
        if number >= ROOM.get() {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let view = block.view();
        let counts = (view.rows as u32, view.centre as u32);
        self.put(number, counts, [view.hot, view.warm, view.cold])?;
        if view.rows < BLOCK_ROWS {
            // Unwritten ranges are sparse and read as zeros.
            self.cold.set_len(((number + 1) * self.shape.cold_bytes()) as u64)?;
            self.warm.set_len(((number + 1) * self.shape.warm_bytes()) as u64)?;
        }
        self.map(number + 1)?;
        self.let_go();
        self.rows.push(counts);
        Ok(())
    }

    /// Writes the used portion of a block, header last.
    fn put(&mut self, number: usize, counts: (u32, u32), [hot, warm, cold]: [&[u8]; 3]) -> io::Result<()> {
        let (shape, rows) = (self.shape, counts.0 as usize);
        let mut header = header_of(shape, number, counts, hot, cold).ok_or(io::ErrorKind::InvalidInput)?;
        header.resize(HEADER_BYTES, 0);
        let cold = cold.get(..shape.cold_used(rows)).unwrap_or_default();
        self.cold.write_all_at(cold, (number * shape.cold_bytes()) as u64)?;
        let warm = warm.get(..shape.warm_used(rows)).unwrap_or_default();
        self.warm.write_all_at(warm, (number * shape.warm_bytes()) as u64)?;
        let start = (number * self.hot_stride()) as u64;
        let [codes, factors, _] = shape.stored_ranges(rows);
        for range in [codes, factors] {
            self.hot.write_all_at(&hot[range.clone()], start + (HEADER_BYTES + range.start) as u64)?;
        }
        self.hot.write_all_at(&header, start)
    }

    /// Overwrites vectors of full blocks, ascending by number, with zeros, durably. A crash in between leaves a block
    /// that counts as damaged: its vectors are then made again.
    pub fn erase(&mut self, rows: &[u32]) -> Result<(), VectorFileError> {
        let number = |row: u32| row as usize / BLOCK_ROWS;
        let mut blocks = rows.chunk_by(|a, b| number(*a) == number(*b));
        blocks
            .try_for_each(|rows| self.erase_in(rows))
            .map_err(VectorFileError::new("erase a vector in", &self.dir))?;
        // A generation that could not be deleted has copies.
        let generations = self.dir.parent().map(directories).transpose()?.unwrap_or_default();
        generations.iter().filter(|dir| **dir != self.dir).try_for_each(|dir| remove_space(dir))
    }

    /// Overwrites vectors of one block.
    fn erase_in(&mut self, rows: &[u32]) -> io::Result<()> {
        let Some(number) = rows.first().map(|row| *row as usize / BLOCK_ROWS) else { return Ok(()) };
        let Some(block) = self.block(number) else { return Ok(()) };
        let counts = (block.rows as u32, block.centre as u32);
        // Skip the holes after the last row: on a full tmpfs, reading a mapped hole raises `SIGBUS`.
        let warm = &block.warm[..self.shape.warm_used(block.rows)];
        let cold = &block.cold[..self.shape.cold_used(block.rows)];
        let [mut hot, mut warm, mut cold] = [vec![0; block.hot.len()], warm.to_vec(), cold.to_vec()];
        let [codes, factors, _] = self.shape.stored_ranges(block.rows);
        [codes, factors].into_iter().for_each(|range| hot[range.clone()].copy_from_slice(&block.hot[range]));
        let erased = rows
            .iter()
            .filter_map(|row| erase(self.shape, [&mut hot, &mut warm, &mut cold], *row as usize % BLOCK_ROWS));
        if erased.count() == 0 {
            return Ok(());
        }
        self.put(number, counts, [&hot, &warm, &cold])?;
        self.sync()
    }

    fn sync(&self) -> io::Result<()> {
        self.cold.sync_data()?;
        self.warm.sync_data()?;
        self.hot.sync_data()
    }

    /// Syncs the blocks and restarts the log with the entries not in them.
    pub fn settle(&mut self, frames: &[u8]) -> Result<(), VectorFileError> {
        let path = self.dir.join("log");
        let damaged: Vec<u8> = self.damaged.iter().flat_map(|row| VectorFrame::damaged_frame(*row)).collect();
        let started = self.sync().and_then(|()| Log::start(&path, &[&damaged, frames].concat()));
        self.log = Some(started.map_err(VectorFileError::new("write", &path))?);
        self.reread();
        self.let_go();
        Ok(())
    }

    /// Appends frames to the log, once there is one.
    pub fn log(&mut self, frames: &[u8]) -> Result<(), VectorFileError> {
        let Some(log) = &mut self.log else { return Ok(()) };
        log.append(frames).map_err(VectorFileError::new("write", &self.dir.join("log")))
    }

    /// Logs a vector as damaged, so that the next open does not use it.
    pub fn log_damaged(&mut self, row: u32) -> Result<(), VectorFileError> {
        self.damaged.push(row);
        self.log(&VectorFrame::damaged_frame(row))
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        if !self.is_current
            && let Err(error) = fs::remove_dir_all(&self.dir)
        {
            tracing::warn!(%error, "cannot remove an unused generation of the vector index; the next start retries");
        }
    }
}

/// `None` if the block cannot have that many rows.
fn header_of(shape: Shape, number: usize, (rows, centre): (u32, u32), hot: &[u8], cold: &[u8]) -> Option<Vec<u8>> {
    let [codes, factors, keys] = shape.stored_ranges(Some(rows as usize).filter(|rows| *rows <= BLOCK_ROWS)?);
    let counts = [rows.to_le_bytes(), centre.to_le_bytes()].concat();
    let mut header = [&MAGIC[..], &(number as u64).to_le_bytes(), &counts].concat();
    header.extend(blake3::Hasher::new().update(hot.get(codes)?).update(hot.get(factors)?).finalize().as_bytes());
    header.extend(blake3::hash(cold.get(keys)?).as_bytes());
    debug_assert_eq!(header.len(), HEADER_USED);
    header.extend(blake3::hash(&header).as_bytes());
    debug_assert_eq!(header.len(), HEADER_USED + HASH_BYTES);
    Some(header)
}

/// The subdirectories of `dir`; empty if `dir` does not exist.
pub(super) fn directories(dir: &Path) -> Result<Vec<PathBuf>, VectorFileError> {
    let list = || -> io::Result<Vec<PathBuf>> {
        let mut found = Vec::new();
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                found.push(entry.path());
            }
        }
        found.sort();
        Ok(found)
    };
    match list() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        found => found.map_err(VectorFileError::new("list", dir)),
    }
}

/// The vector spaces of all embedders under `vectors`.
pub(super) fn spaces(vectors: &Path) -> Result<Vec<PathBuf>, VectorFileError> {
    let mut found = directories(vectors)?;
    found.retain(|dir| {
        let name = dir.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        name.len() == SPACE_NAME_DIGITS && name.bytes().all(|b| b.is_ascii_hexdigit())
    });
    Ok(found)
}

/// Whether a space is that of an embedder.
pub(super) fn is_of(space: &Path, identity: &EmbedderIdentity) -> bool {
    space.ends_with(space_name(identity))
}

/// A space's embedder and precision; `None` without a valid header.
pub(super) fn identity_of(space: &Path) -> Result<Option<(EmbedderIdentity, Precision)>, VectorFileError> {
    let read = || -> io::Result<Option<(EmbedderIdentity, Precision)>> {
        for number in generations(space)? {
            let head = Head::read(&space.join(format!("g{number}")).join("head"))?;
            if let Some(head) = head.filter(|head| is_of(space, &head.identity)) {
                return Ok(Some((head.identity, head.shape.precision)));
            }
        }
        Ok(None)
    };
    read().map_err(VectorFileError::new("read", space))
}

/// Removes a space with all that is in it.
pub(super) fn remove_space(space: &Path) -> Result<(), VectorFileError> {
    fs::remove_dir_all(space).map_err(VectorFileError::new("remove", space))
}

fn generation(name: &str) -> Option<u32> {
    name.strip_prefix('g')?.parse().ok()
}

fn generations(space: &Path) -> io::Result<Vec<u32>> {
    let names = fs::read_dir(space)?.map(|entry| Ok(entry?.file_name().to_str().and_then(generation)));
    Ok(names.collect::<io::Result<Vec<_>>>()?.into_iter().flatten().collect())
}

#[cfg(test)]
mod tests {
    use ndarray::Array2;

    use super::*;

    #[test]
    fn an_opening_leaves_in_memory_what_the_system_has_there() {
        let dir = tempfile::tempdir().unwrap();
        let identity = EmbedderIdentity { name: "test".into(), revision: "1".into(), dim: 2 };
        let (mut files, _) = Files::open(dir.path(), &identity, Precision::Exact).unwrap();
        let sample = Array2::from_elem((1, 2), 1.0);
        files.set_basis(Basis::learn(sample.view(), 1, files.shape().code_len(), 1)).unwrap();
        // Holes: blocks that count as damaged.
        let blocks = 2 * REREAD_BLOCKS_MIN;
        for (file, stride) in [
            (&files.hot, files.hot_stride()),
            (&files.warm, files.shape.warm_bytes()),
            (&files.cold, files.shape.cold_bytes()),
        ] {
            file.set_len((blocks * stride) as u64).unwrap();
        }
        drop(files);
        let (mut files, _) = Files::open(dir.path(), &identity, Precision::Exact).unwrap();
        assert_eq!(files.blocks(), blocks);
        assert!(!files.is_reread_due());
        files.rows.resize(2 * blocks, (0, 0));
        assert!(files.is_reread_due());
    }
}
