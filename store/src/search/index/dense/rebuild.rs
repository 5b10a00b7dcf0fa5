//! Rewrites an index as a new generation: without deleted vectors and, once it is large, less precise and partitioned.
//!
//! A background rebuild reads a [frozen view](DenseIndex::freeze) of the full blocks with no lock held. The new index
//! then [catches up](DenseIndex::catch_up) and [replaces](DenseIndex::replace) the old one. Until it has caught up it
//! has no header, so the next open discards it.

use std::borrow::Cow;

use ndarray::{Array1, Axis, concatenate};
use rayon::prelude::*;

use super::{
    DenseIndex,
    basis::Basis,
    block::{BLOCK_ROWS, Key, OpenBlock, Precision, Shape},
    file::{Files, VectorFileError},
    partition::{self, PARTITION_MIN},
    stored::Stored,
};
use crate::parallel::in_order;

/// Vectors from which exact copies are dropped. A smaller index takes little space and is faster with them.
const COMPACT_MIN: usize = 8 * BLOCK_ROWS;
/// Lists are rebuilt once more than one vector in this many is outside them. Every query scans those vectors.
const UNLISTED_ONE_IN: usize = 6;
/// Rows fetched into the cache together. Those of a list are scattered.
const PREFETCHED_ROWS: usize = 16;
/// Blocks that a thread encodes at a time. Full blocks tend to alternate with the short ends of their lists.
const BLOCKS_PER_TASK: usize = 2;

/// Returns false to cancel a rebuild.
pub(crate) type Proceed<'a> = &'a (dyn Fn() -> bool + Sync);

impl DenseIndex {
    /// The number of lists for a background rebuild, if one is due; 0 if it would only drop the exact vectors.
    pub(crate) fn rebuild_due(&self) -> Option<usize> {
        let live = self.slots.live();
        let unlisted: usize = self.blocks().filter(|it| !self.shape.parted || it.centre == 0).map(|it| it.rows).sum();
        let lists = if live >= PARTITION_MIN { partition::lists_for(live) } else { 0 };
        let is_due = (lists > 0 && (unlisted > live / UNLISTED_ONE_IN || self.shape.precision != Precision::Packed))
            || (self.shape.is_exact() && live >= COMPACT_MIN);
        (is_due && self.is_kept()).then_some(lists)
    }

    /// Drops the exact vectors if the index has just grown large, so that a long import does not write them all.
    pub(super) fn compact_if_grown(&mut self, rows_before: usize) {
        let has_grown = rows_before < COMPACT_MIN && self.open_base() >= COMPACT_MIN;
        let awaits_claims = self.stored.is_some() && self.dead_rows() > 0;
        if has_grown
            && self.shape.is_exact()
            && self.is_on_disk()
            && !awaits_claims
            && let Err(error) = self.rewrite_as(0, Precision::Compact)
        {
            tracing::warn!(%error, "cannot compact the vector index");
        }
    }

    /// A read-only view of the full blocks. Nothing may be erased from the index while the view exists.
    pub(crate) fn freeze(&self) -> Result<DenseIndex, VectorFileError> {
        let files = self.files.as_ref().map(Files::view).transpose()?;
        let Self { shape, seed, .. } = *self;
        Ok(DenseIndex { shape, seed, files, slots: self.slots.clone(), ..DenseIndex::new(shape.dim) })
    }

    /// Compacts the live vectors in place, partitioning them if `lists` is nonzero.
    pub(super) fn rewrite(&mut self, lists: usize) -> Result<(), VectorFileError> {
        self.rewrite_as(lists, self.shape.precision)
    }

    fn rewrite_as(&mut self, lists: usize, precision: Precision) -> Result<(), VectorFileError> {
        if let Some(mut fresh) = self.copied_to_new(lists, precision, &|| true)? {
            fresh.commit()?;
            self.replace(fresh);
        }
        Ok(())
    }

    /// Copies the live vectors to an uncommitted generation in the form for a large index. Returns `None` if cancelled.
    pub(crate) fn rebuilt(&self, lists: usize, proceed: Proceed<'_>) -> Result<Option<DenseIndex>, VectorFileError> {
        let is_packed = lists > 0 || self.shape.precision == Precision::Packed;
        self.copied_to_new(lists, if is_packed { Precision::Packed } else { Precision::Compact }, proceed)
    }

    fn copied_to_new(
        &self,
        lists: usize,
        precision: Precision,
        proceed: Proceed<'_>,
    ) -> Result<Option<DenseIndex>, VectorFileError> {
        let live: Vec<u32> = self.rows().filter(|row| self.slots.is_live(*row)).collect();
        let shape = Shape { parted: lists > 0, precision, ..self.shape };
        let mut fresh = DenseIndex::new(shape.dim);
        (fresh.shape, fresh.seed, fresh.kernels) = (shape, self.seed, self.kernels);
        fresh.files = self.files.as_ref().map(|files| files.next_generation(shape, live.len())).transpose()?;
        // Leave the new index unsettled, so that its log is written once at the end.
        fresh.stored = self.files.is_some().then(Stored::default);
        fresh.open = OpenBlock::new(shape, 0);
        let is_complete = if lists > 0 {
            let basis = self.basis_of_lists(&live, lists, shape);
            fresh.write(|files| files.set_basis(basis.clone()));
            fresh.basis = Some(basis.clone());
            self.copy_to_lists(&live, &basis, &mut fresh, proceed).is_some()
        } else {
            // Retrain while copying, as on insertion, so each period's topics keep their own directions.
            live.chunks(BLOCK_ROWS).all(|rows| proceed() && self.copy(rows.iter().copied(), &mut fresh).is_ok())
        };
        fresh.write_log()?;
        Ok(is_complete.then_some(fresh))
    }

    /// Applies the changes since `frozen` was taken to `fresh`, its rebuilt copy, and commits that.
    pub(crate) fn catch_up(&self, frozen: &DenseIndex, fresh: &mut DenseIndex) -> Result<(), VectorFileError> {
        for slot in frozen.rows().filter(|row| !self.slots.is_live(*row)).filter_map(|row| frozen.slots.slot(row)) {
            fresh.remove(slot);
        }
        self.copy(frozen.open_base() as u32..(self.open_base() + self.open.rows()) as u32, fresh)?;
        fresh.commit()
    }

    fn commit(&mut self) -> Result<(), VectorFileError> {
        self.write_log()?;
        self.stored = None;
        self.files.as_mut().map_or(Ok(()), Files::finish)
    }

    /// Switches to a committed generation. Dropping the returned index deletes the previous generation's files.
    pub(crate) fn replace(&mut self, fresh: DenseIndex) -> DenseIndex {
        self.files.iter_mut().for_each(Files::supersede);
        std::mem::replace(self, fresh)
    }

    /// Appends rows to another index. Stops on a disk error, since the rest would go to memory.
    fn copy(&self, rows: impl Iterator<Item = u32>, other: &mut DenseIndex) -> Result<(), VectorFileError> {
        for (slot, key, vector) in rows.filter_map(|row| self.copied(row)) {
            // Cannot overflow: the target index has no more vectors than this one.
            other.append(slot, &key, &vector).ok();
            other.check_written()?;
        }
        self.files.iter().for_each(Files::let_go);
        Ok(())
    }

    /// Writes each row to the list of its nearest centroid. Returns `None` if cancelled or after a disk error.
    fn copy_to_lists(&self, rows: &[u32], basis: &Basis, fresh: &mut DenseIndex, proceed: Proceed<'_>) -> Option<()> {
        let nearest = partition::Nearest::new(&basis.centres().slice(ndarray::s![1.., ..]).to_owned());
        let mut by_list: Vec<(u32, u32)> = Vec::with_capacity(rows.len());
        // Short parallel steps, so that imports can use the thread pool in between.
        for step in rows.chunks(4 * BLOCK_ROWS) {
            proceed().then_some(())?;
            by_list.par_extend(step.par_chunks(BLOCK_ROWS / 16).flat_map_iter(|rows| {
                nearest
                    .of(self.gather(rows.iter()).view())
                    .into_iter()
                    .zip(rows)
                    .map(|(list, row)| (list as u32 + 1, *row))
            }));
        }
        by_list.sort_unstable();
        let blocks: Vec<_> = by_list.chunk_by(|a, b| a.0 == b.0).flat_map(|list| list.chunks(BLOCK_ROWS)).collect();
        let shape = fresh.shape;
        let write = |(block, slots): (OpenBlock, Vec<u32>)| {
            (proceed() && fresh.put_block(block, &slots).is_ok()).then_some(()).ok_or(())
        };
        in_order(&blocks, BLOCKS_PER_TASK, || (), |(), rows| self.block_of_list(rows, shape, Some(basis)), write).ok()
    }

    /// A block with these vectors, given by list and number, all of one list; and their slots.
    fn block_of_list(&self, rows: &[(u32, u32)], shape: Shape, basis: Option<&Basis>) -> (OpenBlock, Vec<u32>) {
        let list = rows.first().map_or(0, |(list, _)| *list as usize);
        let (mut block, mut slots) = (OpenBlock::new(shape, list), Vec::with_capacity(rows.len()));
        let locate = |row: u32| Some((self.block(row as usize / BLOCK_ROWS)?, row as usize % BLOCK_ROWS));
        for rows in rows.chunks(PREFETCHED_ROWS) {
            let located: Vec<_> = rows.iter().filter_map(|(_, row)| self.slots.slot(*row).zip(locate(*row))).collect();
            for (_, (from, at)) in &located {
                from.prefetch(*at);
                from.prefetch_vector(*at);
            }
            slots.extend(located.iter().filter(|(_, (from, at))| block.push_row(from, *at)).map(|(slot, _)| slot));
        }
        if let Some(basis) = basis {
            block.encode_all(basis);
        }
        (block, slots)
    }

    /// Appends a block and assigns its slots. The open block must be empty.
    fn put_block(&mut self, block: OpenBlock, slots: &[u32]) -> Result<(), VectorFileError> {
        if block.rows() > 0 {
            let base = self.open_base() as u32;
            (base..).zip(slots).for_each(|(row, slot)| self.slots.assign(row, *slot));
            self.open = block;
            self.seal();
        }
        self.check_written()
    }

    /// Trains a basis with `lists` IVF centroids. The mean is the centre for later vectors, which join no list.
    fn basis_of_lists(&self, rows: &[u32], lists: usize, shape: Shape) -> Basis {
        let every = (rows.len() / (lists * partition::SAMPLE_PER_LIST)).max(1);
        let sample = self.gather(rows.iter().step_by(every));
        let centroids = partition::centroids(sample.view(), lists);
        let mean = sample.mean_axis(Axis(0)).unwrap_or_else(|| Array1::zeros(shape.dim)).insert_axis(Axis(0));
        let centres = concatenate(Axis(0), &[mean.view(), centroids.view()]).unwrap_or(mean);
        Basis::of_lists(centres.view(), shape.code_len(), self.seed)
    }

    /// A vector with its slot and key, for copying; `None` if deleted or damaged.
    fn copied(&self, row: u32) -> Option<(u32, Key, Cow<'_, [f32]>)> {
        let (block, at) = (self.block(row as usize / BLOCK_ROWS)?, row as usize % BLOCK_ROWS);
        Some((self.slots.slot(row)?, block.key(at)?.0, block.vector(at)?))
    }
}
