//! Approximate nearest-neighbour search by a scan of quantized vectors.
//!
//! A query scans all binary codes with SIMD lookups, rescores the best with 8-bit integers, and the best of those
//! exactly. There is no graph: inserting appends, deleting clears a bit, filtering is free and disk reads are
//! sequential. Small indexes are scored exactly.
//!
//! An index lives in memory ([`DenseIndex::new`]) or on disk ([`DenseIndex::open`]). Its files are a cache: after
//! opening, each stored lesson [claims](DenseIndex::claim) its vectors, and unclaimed ones are dropped.

mod basis;
mod block;
mod file;
pub(crate) mod head;
mod integers;
pub(crate) mod log;
mod partition;
mod rebuild;
#[cfg(test)]
mod samples;
mod search;
mod slots;
mod spaces;
mod stored;

use std::{
    collections::{BTreeSet, HashSet},
    path::{Path, PathBuf},
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use ndarray::{Array2, ArrayView1};

pub(crate) use self::rebuild::Proceed;
use self::{
    basis::Basis,
    block::{BLOCK_ROWS, Block, OpenBlock, Precision, Shape},
    file::Files,
    log::VectorFrame,
    slots::Slots,
    stored::Stored,
};
pub use self::{
    block::Key,
    file::VectorFileError,
    slots::{NumberSet, SlotSet},
    spaces::SpaceOnDisk,
};
use crate::{
    raw::{GROUP, Kernels},
    search::embed::EmbedderIdentity,
};

/// Allowed deviation of a vector's norm from 1. Vectors within the tolerance are not renormalised.
const NORM_TOLERANCE: f32 = 1e-3;
/// The most components of a vector. Sums over a code of this length just fit 16 bits.
pub const MAX_DIM: usize = 4096;
/// Seed for in-memory indexes, whose codes are never compared with another index's.
const MEMORY_SEED: u64 = 0;
/// Minimum deleted vectors for compaction.
const DEAD_ROWS_MIN: usize = BLOCK_ROWS;
/// Exact vectors read between page releases. Random reads map several times their size.
const GATHERED_TOGETHER: usize = 256;
/// Vectors that directions are learned from, at most.
const LEARNED_FROM: usize = 8192;
/// Consecutive vectors per sample run, to reduce disk seeks.
const LEARNED_TOGETHER: usize = 4;
/// Growth factor between retrainings of the basis. Topic drift degrades new codes, but each retraining adds a
/// projection to every query.
const LEARNED_AGAIN: usize = 4;
/// The retraining growth factor for a small index, where new vectors are most likely to cover new topics.
const LEARNED_AGAIN_AT_FIRST: usize = 2;
const FIRST_ROWS: usize = 4 * BLOCK_ROWS;
/// A batch of this many vectors is taken for a part of a bulk load.
const BULK_ROWS: usize = BLOCK_ROWS / 4;

/// Why a vector was not added. The index is unchanged.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DenseError {
    /// Vectors of different models must not be mixed.
    #[error("the vector has {given} dimensions, the index {expected}; embed the text again with the bank's embedder")]
    Dimension {
        /// Components of the index's vectors.
        expected: usize,
        /// Components of the refused vector.
        given: usize,
    },
    /// Not a number, infinite, or not of length 1.
    #[error("the vector is not normalised; embed the text again")]
    NotUnit,
    /// More components than the index can code.
    #[error("the vector has more than {MAX_DIM} dimensions; configure fewer, or choose another embedder")]
    TooWide,
    /// More rows than a `u32` can number.
    #[error("the index is full; split the bank")]
    Full,
}

/// An index of unit vectors. A slot may have several vectors; its score is that of the nearest.
#[derive(Debug)]
pub struct DenseIndex {
    shape: Shape,
    seed: u64,
    basis: Option<Basis>,
    /// Blocks on disk, the first ones.
    files: Option<Files>,
    /// The first write error, after which nothing is appended to the index files.
    failed: Option<VectorFileError>,
    /// Full blocks in memory: all of them without files, or those that could not be written.
    full: Vec<OpenBlock>,
    /// Vectors in all blocks but the last, the deleted ones too.
    sealed_rows: usize,
    /// The last block.
    open: OpenBlock,
    slots: Slots,
    /// Vectors found at open and not yet claimed; `None` once settled.
    stored: Option<Stored>,
    /// Vectors that a query found damaged. Queries do not write, so the next write notes them.
    damaged: Mutex<BTreeSet<u32>>,
    /// Scans repeated because the initial threshold was too high.
    scanned_twice: AtomicU64,
    kernels: Kernels,
    /// Whether logging waits for the end of a [batch](DenseIndex::batch).
    in_batch: bool,
}

impl DenseIndex {
    /// An empty index, in memory, of vectors with `dim` components.
    #[must_use]
    pub fn new(dim: usize) -> Self {
        let shape = Shape { dim, precision: Precision::Exact, parted: false };
        DenseIndex {
            shape,
            seed: MEMORY_SEED,
            basis: None,
            files: None,
            failed: None,
            full: Vec::new(),
            sealed_rows: 0,
            open: OpenBlock::new(shape, 0),
            slots: Slots::default(),
            stored: None,
            damaged: Mutex::default(),
            scanned_twice: AtomicU64::default(),
            kernels: Kernels::best(),
            in_batch: false,
        }
    }

    /// Opens or creates an embedder's index under `vectors`, which the caller must own exclusively. Also returns damage
    /// reports. Stored vectors are not searchable until [claimed](DenseIndex::claim), and new ones may not be on disk
    /// until the index is [settled](DenseIndex::settle).
    ///
    /// # Errors
    /// On an I/O error. The index files are unchanged, except that damaged tails may have been truncated.
    pub fn open(vectors: &Path, identity: &EmbedderIdentity) -> Result<(Self, Vec<String>), VectorFileError> {
        Self::open_files(vectors, identity, Precision::Exact)
    }

    /// Like [`DenseIndex::open`], but a new index stores no exact vectors: it takes a third of the space, with a cosine
    /// error of about 0.00003. Intended for tens of millions of vectors.
    ///
    /// # Errors
    /// As [`DenseIndex::open`].
    pub fn open_compact(vectors: &Path, identity: &EmbedderIdentity) -> Result<(Self, Vec<String>), VectorFileError> {
        Self::open_files(vectors, identity, Precision::Compact)
    }

    fn open_files(
        vectors: &Path,
        identity: &EmbedderIdentity,
        precision: Precision,
    ) -> Result<(Self, Vec<String>), VectorFileError> {
        let (files, found) = Files::open(vectors, identity, precision)?;
        let mut index = DenseIndex::new(identity.dim);
        index.shape = files.shape();
        index.seed = files.seed();
        index.basis = files.basis().cloned();
        index.open = OpenBlock::new(index.shape, index.newest_centre());
        let sealed = files.blocks() * BLOCK_ROWS;
        index.sealed_rows = files.vectors();
        index.files = Some(files);
        index.stored = Some(Stored::default());
        for entry in found.entries {
            if let VectorFrame::Vector { row, key, vector } = entry
                && row as usize >= sealed
            {
                index.open.push(&key, &vector, index.basis.as_ref());
                // The log has the last vector of a block before the block is written.
                if index.open.is_full() {
                    index.seal();
                }
            }
        }
        Ok((index, found.notes))
    }

    /// Whether the index is backed by files.
    pub(crate) fn is_on_disk(&self) -> bool {
        self.files.is_some()
    }

    /// Whether all vectors are persisted for the next open.
    pub(crate) fn is_kept(&self) -> bool {
        self.is_on_disk() && self.failed.is_none() && self.stored.is_none()
    }

    /// Slots that have a vector.
    #[must_use]
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// Whether no slot has a vector.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.slots.len() == 0
    }

    /// The instruction set used for scans.
    #[must_use]
    pub fn kernels(&self) -> &'static str {
        self.kernels.name
    }

    /// Bytes of codes and corrections that a query scans where it scans all.
    #[must_use]
    pub fn scanned_bytes(&self) -> usize {
        let bytes = |block: Block<'_>| {
            let (codes, factors) = block.groups(0, BLOCK_ROWS / GROUP);
            codes.len() + size_of_val(factors)
        };
        self.blocks().map(bytes).sum()
    }

    /// How often a query had to scan a second time: it takes twice as long then, and should be rare.
    #[must_use]
    pub fn scanned_twice(&self) -> u64 {
        self.scanned_twice.load(Ordering::Relaxed)
    }

    /// Attaches the stored vectors of `id` to `slot` if all are present. Returns whether they were.
    pub fn claim(&mut self, slot: u32, id: &[u8; 32]) -> bool {
        let Some(mut stored) = self.stored.take() else { return false };
        let id = &self.shape.stored_id(id);
        let rows = stored.next(self, id).or_else(|| stored.complete(self, id));
        for row in rows.iter().flatten() {
            self.slots.assign(*row, slot);
        }
        self.stored = Some(stored);
        rows.is_some()
    }

    /// Completes opening: deletes unclaimed vectors and persists the rest. Later additions are logged immediately.
    ///
    /// # Errors
    /// On an I/O error. The index continues in memory.
    pub fn settle(&mut self) -> Result<(), VectorFileError> {
        self.stored = None;
        if let Some(lists) = self.lists_due() {
            match self.rewrite(lists) {
                Ok(()) => return Ok(()),
                // A failed compaction only wastes space. New vectors still need a log.
                Err(error) => tracing::warn!(%error, "cannot compact the vector index; the next start retries"),
            }
        }
        self.write_log()
    }

    /// The number of IVF lists to rebuild with, if a rebuild is due; 0 for none.
    fn lists_due(&self) -> Option<usize> {
        let is_wasteful = self.dead_rows() > DEAD_ROWS_MIN.max(self.slots.live() / 2);
        is_wasteful.then(|| if self.shape.parted { self.centres() - 1 } else { 0 })
    }

    /// Partitions a settled index into `lists` IVF lists, so queries scan only some of them.
    ///
    /// # Errors
    ///
    /// On an I/O error. The index is unchanged.
    pub fn part(&mut self, lists: usize) -> Result<(), VectorFileError> {
        self.rewrite(lists)
    }

    /// Restarts the log with the open block's vectors. Refuses after a write failure: memory-only blocks precede the
    /// open one, so logged row numbers would be wrong.
    fn write_log(&mut self) -> Result<(), VectorFileError> {
        self.check_written()?;
        let frames = self.open_frames(0);
        let Some(files) = &mut self.files else { return Ok(()) };
        files.settle(&frames).inspect_err(|error| self.failed = Some(error.clone()))
    }

    /// The log frames of the open block's rows from `first` on.
    fn open_frames(&self, first: usize) -> Vec<u8> {
        let (base, view, mut frames) = (self.open_base(), self.open.view(), Vec::new());
        for row in first..view.rows {
            if let (Some((key, _)), Some(vector)) = (view.key(row), view.vector(row)) {
                frames.extend(VectorFrame::vector_frame((base + row) as u32, &key, &vector));
            }
        }
        frames
    }

    /// Returns the first write error, if any.
    fn check_written(&self) -> Result<(), VectorFileError> {
        self.failed.clone().map_or(Ok(()), Err)
    }

    /// Gives `slot`, a small number, one more vector.
    ///
    /// # Errors
    /// When the vector has another dimension or is not of length 1. The index is unchanged.
    pub fn add(&mut self, slot: u32, vector: &[f32]) -> Result<(), DenseError> {
        self.add_keyed(slot, &Key { id: [0; 32], part: 0, of: 0 }, vector)
    }

    /// As [`DenseIndex::add`], under a key by which it can be claimed after the next opening.
    ///
    /// # Errors
    /// As [`DenseIndex::add`].
    pub fn add_keyed(&mut self, slot: u32, key: &Key, vector: &[f32]) -> Result<(), DenseError> {
        self.check(vector)?;
        self.append(slot, key, vector)
    }

    /// Runs `add` and logs its vectors in one write, except those that a full block has stored by then.
    ///
    /// A bulk load of a large index is not logged, because its next batches fill the block. If none follow, the next
    /// open lacks less than one block, so the vectors must be cheap to compute again.
    pub(crate) fn batch<R>(&mut self, add: impl FnOnce(&mut Self) -> R) -> R {
        let first = self.open_base() + self.open.rows();
        self.in_batch = true;
        let result = add(self);
        self.in_batch = false;
        let is_bulk = !self.shape.is_exact() && self.open_base() + self.open.rows() >= first + BULK_ROWS;
        if self.stored.is_none() && self.is_on_disk() && !is_bulk {
            let frames = self.open_frames(first.saturating_sub(self.open_base()));
            self.write(|files| files.log(&frames));
        }
        self.compact_if_grown(first);
        result
    }

    /// Adds an already validated vector. Quantization may have changed its norm slightly.
    fn append(&mut self, slot: u32, key: &Key, vector: &[f32]) -> Result<(), DenseError> {
        let row = u32::try_from(self.open_base() + self.open.rows()).map_err(|_| DenseError::Full)?;
        if !self.open.push(key, vector, self.basis.as_ref()) {
            return Err(DenseError::Full);
        }
        self.slots.assign(row, slot);
        if self.stored.is_none() && self.full.is_empty() {
            if !self.in_batch {
                self.write(|files| files.log(&VectorFrame::vector_frame(row, key, vector)));
            }
            let damaged = std::mem::take(&mut *self.damaged.get_mut().unwrap_or_else(|e| e.into_inner()));
            for row in damaged {
                self.write(|files| files.log_damaged(row));
            }
        }
        if self.open.is_full() {
            self.seal();
        }
        if self.files.is_none() && self.dead_rows() > DEAD_ROWS_MIN.max(self.slots.live() / 2) {
            // Compacting an in-memory index cannot fail.
            self.rewrite(0).ok();
        }
        Ok(())
    }

    /// Removes all vectors of `slot`; says whether there were any.
    pub fn remove(&mut self, slot: u32) -> bool {
        self.slots.clear(slot)
    }

    /// Overwrites all vectors stored under `ids`, on disk and in memory, including those attached to no slot.
    ///
    /// # Errors
    /// On an I/O error. The vectors are no longer searchable, but some of their bytes may remain.
    pub fn erase(&mut self, ids: &HashSet<[u8; 32]>) -> Result<(), VectorFileError> {
        let ids: HashSet<[u8; 32]> = ids.iter().map(|id| self.shape.stored_id(id)).collect();
        let is_meant = |row: &u32| {
            let block = self.block(*row as usize / BLOCK_ROWS);
            block.and_then(|block| block.key(*row as usize % BLOCK_ROWS)).is_some_and(|(key, _)| ids.contains(&key.id))
        };
        let rows: Vec<u32> = if ids.is_empty() { Vec::new() } else { self.rows().filter(is_meant).collect() };
        if rows.is_empty() {
            return Ok(());
        }
        for row in &rows {
            if let Some(slot) = self.slots.slot(*row) {
                self.slots.clear(slot);
            }
        }
        let on_disk = self.files.as_ref().map_or(0, Files::blocks);
        let (written, logged): (Vec<u32>, Vec<u32>) =
            rows.into_iter().partition(|row| (*row as usize / BLOCK_ROWS) < on_disk);
        for row in &logged {
            let block = self.full.get_mut(*row as usize / BLOCK_ROWS - on_disk).unwrap_or(&mut self.open);
            block.erase(*row as usize % BLOCK_ROWS);
        }
        let erased = self.files.as_mut().map_or(Ok(()), |files| files.erase(&written));
        if !logged.is_empty() && self.stored.is_none() {
            self.write_log()?;
        }
        erased
    }

    /// Directories below `vectors`, each of which may have spaces.
    pub(crate) fn kinds(vectors: &Path) -> Result<Vec<PathBuf>, VectorFileError> {
        file::directories(vectors)
    }

    /// As [`DenseIndex::erase`], in all spaces below the directory `vectors` but those of the embedders `open`. A space
    /// of which nothing can be read is removed: it can be made again.
    pub(crate) fn erase_below(
        vectors: &Path,
        open: &[EmbedderIdentity],
        ids: &HashSet<[u8; 32]>,
    ) -> Vec<VectorFileError> {
        let erase = |space: &Path| -> Result<(), VectorFileError> {
            let Some((identity, precision)) = file::identity_of(space)? else { return file::remove_space(space) };
            let (mut index, _) = Self::open_files(vectors, &identity, precision)?;
            index.erase(ids)?;
            index.write_log()
        };
        match file::spaces(vectors) {
            Ok(spaces) => {
                let closed = spaces.iter().filter(|space| !open.iter().any(|identity| file::is_of(space, identity)));
                closed.filter_map(|space| erase(space).err()).collect()
            }
            Err(error) => vec![error],
        }
    }

    fn check(&self, vector: &[f32]) -> Result<(), DenseError> {
        if vector.len() != self.shape.dim {
            return Err(DenseError::Dimension { expected: self.shape.dim, given: vector.len() });
        }
        if vector.len() > MAX_DIM {
            return Err(DenseError::TooWide);
        }
        let view = ArrayView1::from(vector);
        let norm = view.dot(&view).sqrt();
        if norm.is_nan() || (norm - 1.0).abs() > NORM_TOLERANCE {
            return Err(DenseError::NotUnit);
        }
        Ok(())
    }

    /// Runs `action` on the index files. After a failure the files are left untouched and the index continues in
    /// memory.
    fn write(&mut self, action: impl FnOnce(&mut Files) -> Result<(), VectorFileError>) -> bool {
        let Some(files) = self.files.as_mut().filter(|_| self.failed.is_none()) else { return false };
        match action(files) {
            Ok(()) => true,
            Err(error) => {
                tracing::warn!(%error, "vectors could not be written to disk");
                self.failed = Some(error);
                false
            }
        }
    }

    /// Seals the open block and starts another.
    fn seal(&mut self) {
        self.learn();
        self.code_all();
        let next = OpenBlock::new(self.shape, self.newest_centre());
        let sealed = std::mem::replace(&mut self.open, next);
        self.sealed_rows += sealed.rows();
        let (settled, in_order) = (self.stored.is_none(), self.full.is_empty());
        let written = in_order && self.write(|files| files.append(&sealed));
        if !written {
            self.full.push(sealed);
        } else if settled {
            self.write(|files| files.settle(&[]));
        }
    }

    /// Trains the basis when the first block fills and again after large growth, since early vectors may share one
    /// topic. Existing codes keep their centres. IVF centroids are trained when the index is
    /// [parted](DenseIndex::part).
    fn learn(&mut self) {
        let all = self.sealed_rows + self.open.rows();
        let learned_of = self.basis.as_ref().map_or(0, |basis| basis.learned_of() as usize);
        let again = if learned_of < FIRST_ROWS { LEARNED_AGAIN_AT_FIRST } else { LEARNED_AGAIN };
        if self.shape.parted || all < again * learned_of {
            return;
        }
        let sample = self.sample(self.rows(), all);
        let basis = match self.basis.take() {
            Some(mut basis) => {
                basis.learn_more(sample.view(), all, self.seed);
                basis
            }
            None => Basis::learn(sample.view(), all, self.shape.code_len(), self.seed),
        };
        self.open.encode_anew(&basis, basis.centres().nrows() - 1);
        self.basis = Some(basis.clone());
        self.write(|files| files.set_basis(basis));
    }

    /// Gives codes to the vectors of a block that is not full, too.
    fn code_all(&mut self) {
        if let Some(basis) = &self.basis {
            self.open.encode_all(basis);
        }
    }

    fn centres(&self) -> usize {
        self.basis.as_ref().map_or(0, |basis| basis.centres().nrows())
    }

    /// The centre for encoding new vectors: the latest one or, if partitioned, the centre for vectors in no list.
    fn newest_centre(&self) -> usize {
        if self.shape.parted { 0 } else { self.centres().saturating_sub(1) }
    }

    /// Vectors in blocks that are full, the deleted ones too.
    fn open_base(&self) -> usize {
        (self.files.as_ref().map_or(0, Files::blocks) + self.full.len()) * BLOCK_ROWS
    }

    fn dead_rows(&self) -> usize {
        (self.sealed_rows + self.open.rows()).saturating_sub(self.slots.live())
    }

    /// A block by number; the last one is not full.
    fn block(&self, number: usize) -> Option<Block<'_>> {
        let on_disk = self.files.as_ref().map_or(0, Files::blocks);
        if number < on_disk {
            return self.files.as_ref()?.block(number);
        }
        match self.full.get(number - on_disk) {
            Some(block) => Some(block.view()),
            None if number - on_disk == self.full.len() => Some(self.open.view()),
            None => None,
        }
    }

    fn blocks(&self) -> impl Iterator<Item = Block<'_>> {
        (0..).map_while(|number| self.block(number))
    }

    /// Numbers of all vectors, the deleted ones too.
    fn rows(&self) -> impl Iterator<Item = u32> {
        self.blocks().enumerate().flat_map(|(number, block)| {
            let base = (number * BLOCK_ROWS) as u32;
            base..base + block.rows as u32
        })
    }

    /// A training sample spread across `rows`, one vector per matrix row. `of` is the number of `rows`.
    fn sample(&self, rows: impl Iterator<Item = u32>, of: usize) -> Array2<f32> {
        let every = of.div_ceil(LEARNED_FROM).max(1);
        let is_taken = |at: usize| (at / LEARNED_TOGETHER).is_multiple_of(every);
        let taken: Vec<u32> = rows.enumerate().filter(|(at, _)| is_taken(*at)).map(|(_, row)| row).collect();
        self.gather(taken.iter())
    }

    /// Vectors by number, one a row; zeros for one that is damaged.
    fn gather<'r>(&self, rows: impl ExactSizeIterator<Item = &'r u32>) -> Array2<f32> {
        let mut out = Array2::zeros((rows.len(), self.shape.dim));
        for (at, (mut out, row)) in out.rows_mut().into_iter().zip(rows).enumerate() {
            if self.shape.is_exact() && at.is_multiple_of(GATHERED_TOGETHER) {
                self.files.iter().for_each(Files::let_go);
            }
            let block = self.block(*row as usize / BLOCK_ROWS);
            if let Some(vector) = block.and_then(|block| block.vector(*row as usize % BLOCK_ROWS)) {
                out.assign(&ArrayView1::from(&*vector));
            }
        }
        out
    }
}

#[cfg(test)]
mod tests;
