//! Blocks of 4,096 vectors and their keys, with the same layout in memory and on disk.
//!
//! A query scans the whole **hot** part, reads a few hundred rows of the **warm** part, and a few of the **cold** part.
//!
//! ```text
//! hot    codes      128 groups of 32 vectors; layout in `crate::raw::Scan`
//!        factors    i16 × 4096
//! warm   integers   4096 × (i8 × components, padded to a multiple of 64, scale f32)
//! cold   keys       4096 × (id 32 bytes, part u16, of u16, check u32)
//!        vectors    4096 × f32 × dim, or in a compact index 4-bit quantization residuals
//! ```
//!
//! A [packed](Precision::Packed) block has 6-bit integers, only the first 16 bytes of each id, and no `vectors`.

use std::borrow::Cow;

use ndarray::{Array2, ArrayView1, ArrayView2, s};

use super::{
    basis::{Basis, Code, code_len},
    integers,
};
use crate::raw::{Buffer, GROUP, NIBBLE_BYTES, as_bytes, as_f32, as_i16, prefetch};

/// Vectors of a block. 80 KiB of codes at 256 components: large enough to be read at memory speed, small enough that a
/// block that is not full may be kept in memory.
pub(super) const BLOCK_ROWS: usize = 4096;
/// Vectors encoded per batch, in whole groups. Queries score vectors that have no code yet by their 8-bit values.
const CODED_TOGETHER: usize = 4 * GROUP;
/// The bytes of an id that every block keeps. No two lessons share them.
pub(super) const ID_PREFIX: usize = 16;
/// Bytes of a stored key after its id.
const KEY_TAIL: usize = 8;

/// How closely vectors are stored. The errors are those of a cosine at 256 dimensions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Precision {
    /// As given.
    Exact,
    /// In 12 bits: an error of about 0.00003.
    Compact,
    /// In 6 bits: an error of about 0.002.
    Packed,
}

/// Identifies a vector: one text of an item with a 32-byte id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Key {
    /// The id of the item that owns the vector, such as a lesson.
    pub id: [u8; 32],
    /// The vector's index within the item, from 0.
    pub part: u16,
    /// The item's total number of vectors.
    pub of: u16,
}

/// Sizes of everything in a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Shape {
    /// Components of a vector.
    pub dim: usize,
    pub precision: Precision,
    /// Whether the index is IVF-partitioned, which implies long codes; see `basis`.
    pub parted: bool,
}

impl Shape {
    pub fn is_exact(&self) -> bool {
        self.precision == Precision::Exact
    }

    fn is_packed(&self) -> bool {
        self.precision == Precision::Packed
    }

    fn id_bytes(&self) -> usize {
        if self.is_packed() { ID_PREFIX } else { 32 }
    }

    /// An id as [`Block::key`] returns it: with zeros for the bytes that are not stored.
    pub fn stored_id(&self, id: &[u8; 32]) -> [u8; 32] {
        crate::mapped::row(&[&id[..self.id_bytes()]])
    }

    /// The byte range of a key in the cold part.
    fn key_at(&self, row: usize) -> std::ops::Range<usize> {
        let bytes = self.id_bytes() + KEY_TAIL;
        row * bytes..(row + 1) * bytes
    }

    /// Bits of a code.
    pub fn code_len(&self) -> usize {
        code_len(self.dim, !self.parted)
    }

    /// Bytes of a group's codes.
    pub fn group_bytes(&self) -> usize {
        self.code_len() / 4 * NIBBLE_BYTES
    }

    fn codes_bytes(&self) -> usize {
        BLOCK_ROWS / GROUP * self.group_bytes()
    }

    pub fn hot_bytes(&self) -> usize {
        self.codes_bytes() + BLOCK_ROWS * size_of::<i16>()
    }

    pub fn warm_bytes(&self) -> usize {
        self.warm_used(BLOCK_ROWS)
    }

    pub fn keys_bytes(&self) -> usize {
        self.key_at(BLOCK_ROWS).start
    }

    /// The ranges of the codes and factors in the hot part, and of the keys in the cold part, that a block of `rows`
    /// vectors stores. A packed block leaves the rest as holes, because about half of an IVF list's last block is empty.
    pub fn stored_ranges(&self, rows: usize) -> [std::ops::Range<usize>; 3] {
        let rows = if self.is_packed() { rows } else { BLOCK_ROWS };
        [0..rows.div_ceil(GROUP) * self.group_bytes(), self.codes_bytes()..self.hot_bytes(), 0..self.key_at(rows).start]
    }

    /// Bytes of the warm part used by `rows` vectors. The rest is zero.
    pub fn warm_used(&self, rows: usize) -> usize {
        rows * if self.is_packed() { integers::packed_bytes(self.dim) } else { integers::row_bytes(self.dim) }
    }

    /// Bytes of the cold part used by `rows` vectors. The rest is zero.
    pub fn cold_used(&self, rows: usize) -> usize {
        if self.is_packed() { self.key_at(rows).start } else { self.keys_bytes() + rows * self.vector_bytes() }
    }

    /// The byte range of a vector's quantized row in the warm part.
    fn integers_at(&self, row: usize) -> std::ops::Range<usize> {
        self.warm_used(row)..self.warm_used(row + 1)
    }

    /// Bytes of a vector beyond its integers.
    fn vector_bytes(&self) -> usize {
        match self.precision {
            Precision::Exact => self.dim * size_of::<f32>(),
            Precision::Compact => self.dim.div_ceil(2),
            Precision::Packed => 0,
        }
    }

    /// The byte range of an exact vector or its residuals in the cold part.
    fn vector_at(&self, row: usize) -> std::ops::Range<usize> {
        self.cold_used(row)..self.cold_used(row) + self.vector_bytes()
    }

    pub fn cold_bytes(&self) -> usize {
        self.cold_used(BLOCK_ROWS)
    }
}

/// A block to be read.
#[derive(Debug, Clone, Copy)]
pub(super) struct Block<'a> {
    pub shape: Shape,
    pub hot: &'a [u8],
    pub warm: &'a [u8],
    pub cold: &'a [u8],
    /// Number of vectors in the block. Unused rows are zero.
    pub rows: usize,
    /// Vectors that have a code, the first ones: all of them but in the last block of an index.
    pub coded: usize,
    /// The centre that its codes are relative to: the list centroid, if partitioned.
    pub centre: usize,
}

impl<'a> Block<'a> {
    /// Codes and factors of whole groups from group `first` on, at most `groups` of them.
    pub fn groups(&self, first: usize, groups: usize) -> (&'a [u8], &'a [i16]) {
        let end = (first + groups).min(self.coded.div_ceil(GROUP));
        let (codes, factors) = self.hot.split_at(self.shape.codes_bytes().min(self.hot.len()));
        let group = self.shape.group_bytes();
        let codes = codes.get(first * group..end * group).unwrap_or_default();
        (codes, as_i16(factors).get(first * GROUP..end * GROUP).unwrap_or_default())
    }

    /// The key of a vector; `None` beyond the last.
    pub fn key(&self, row: usize) -> Option<(Key, u32)> {
        let bytes = self.cold.get(self.shape.key_at(row)).filter(|_| row < self.rows)?;
        let (id, rest) = bytes.split_at(self.shape.id_bytes());
        let (part, rest) = rest.split_first_chunk::<2>()?;
        let (of, check) = rest.split_first_chunk::<2>()?;
        let key = Key { id: crate::mapped::row(&[id]), part: u16::from_le_bytes(*part), of: u16::from_le_bytes(*of) };
        Some((key, u32::from_le_bytes(*check.first_chunk::<4>()?)))
    }

    /// The integers of a vector, to be read as `integers` does.
    pub fn row(&self, row: usize) -> &'a [u8] {
        self.warm.get(self.shape.integers_at(row)).unwrap_or_default()
    }

    /// Fetches the integers of a vector into the cache.
    pub fn prefetch(&self, row: usize) {
        prefetch(self.row(row));
    }

    /// Prefetches the data that [`Block::vector`] reads into the cache.
    pub fn prefetch_vector(&self, row: usize) {
        prefetch(self.cold.get(self.shape.key_at(row)).unwrap_or_default());
        prefetch(self.cold.get(self.shape.vector_at(row)).unwrap_or_default());
    }

    /// The vectors as they were given, one a row; none where they are not kept.
    pub fn vectors(&self) -> Option<ArrayView2<'a, f32>> {
        let floats = as_f32(self.cold.get(self.shape.keys_bytes()..)?).get(..self.rows * self.shape.dim)?;
        ArrayView2::from_shape((self.rows, self.shape.dim), floats).ok().filter(|_| self.shape.is_exact())
    }

    /// The exact vector, or its reconstruction from integers. `None` if absent or its checksum fails.
    pub fn vector(&self, row: usize) -> Option<Cow<'a, [f32]>> {
        let (_, check) = self.key(row)?;
        let beyond = self.cold.get(self.shape.vector_at(row))?;
        if check_of(self.row(row), beyond) != check {
            return None;
        }
        if self.shape.is_packed() {
            return integers::read_packed(self.row(row), self.shape.dim).map(Cow::Owned);
        }
        if self.shape.is_exact() {
            return Some(Cow::Borrowed(as_f32(beyond))).filter(|vector| vector.len() == self.shape.dim);
        }
        let (integers, scale) = integers::read(self.row(row))?;
        let mut vector = vec![0.0; 2 * beyond.len()];
        // Component pairs, so that the loop vectorises.
        for ((out, pair), left) in vector.as_chunks_mut().0.iter_mut().zip(integers.as_chunks::<2>().0).zip(beyond) {
            let whole =
                |integer: i8, left: u8| f32::from(16 * i16::from(integer) + i16::from(left) - 8) * (scale / 16.0);
            *out = [whole(pair[0], left & 15), whole(pair[1], left >> 4)];
        }
        vector.truncate(self.shape.dim);
        Some(Cow::Owned(vector))
    }
}

/// A block in memory, to which vectors are added.
#[derive(Debug, Clone)]
pub(super) struct OpenBlock {
    shape: Shape,
    hot: Buffer,
    warm: Buffer,
    cold: Buffer,
    rows: usize,
    centre: usize,
    /// Vectors that have a code: whole groups of them, or all once the block is done; none while there is no basis.
    coded: usize,
}

impl OpenBlock {
    /// A block whose codes will be relative to a centre.
    pub fn new(shape: Shape, centre: usize) -> Self {
        let [hot, warm, cold] = [shape.hot_bytes(), shape.warm_bytes(), shape.cold_bytes()].map(Buffer::zeroed);
        OpenBlock { shape, hot, warm, cold, rows: 0, centre, coded: 0 }
    }

    pub fn view(&self) -> Block<'_> {
        let (hot, warm, cold) = (self.hot.bytes(), self.warm.bytes(), self.cold.bytes());
        Block { shape: self.shape, hot, warm, cold, rows: self.rows, coded: self.coded, centre: self.centre }
    }

    pub fn rows(&self) -> usize {
        self.rows
    }

    pub fn is_full(&self) -> bool {
        self.rows == BLOCK_ROWS
    }

    /// Adds a vector of `dim` components; says whether there was room.
    pub fn push(&mut self, key: &Key, vector: &[f32], basis: Option<&Basis>) -> bool {
        if self.is_full() || vector.len() != self.shape.dim {
            return false;
        }
        let (at, shape) = (self.rows, self.shape);
        let (warm, cold) = (self.warm.bytes_mut(), self.cold.bytes_mut());
        let mut none = [];
        let row = warm.get_mut(shape.integers_at(at)).unwrap_or(&mut none);
        (if shape.is_packed() { integers::write_packed } else { integers::write })(vector, row);
        let beyond: Cow<'_, [u8]> = match shape.precision {
            Precision::Exact => as_bytes(vector).into(),
            Precision::Compact => integers::left_of(vector).into(),
            Precision::Packed => Cow::default(),
        };
        if let Some(out) = cold.get_mut(shape.vector_at(at)) {
            out.copy_from_slice(&beyond);
        }
        let check = check_of(row, &beyond);
        if let Some(out) = cold.get_mut(shape.key_at(at)) {
            let numbers = [key.part.to_le_bytes(), key.of.to_le_bytes()].concat();
            out.copy_from_slice(&[&key.id[..shape.id_bytes()], &numbers, &check.to_le_bytes()].concat());
        }
        self.rows += 1;
        if let Some(basis) = basis.filter(|_| self.rows.is_multiple_of(CODED_TOGETHER)) {
            self.encode_all(basis);
        }
        true
    }

    /// Adds a row of another block, without requantizing it if the formats match. Returns false if the row is damaged
    /// or there is no room.
    pub fn push_row(&mut self, from: &Block<'_>, row: usize) -> bool {
        let (at, shape) = (self.rows, self.shape);
        let Some((key, check)) = from.key(row).filter(|_| !self.is_full()) else { return false };
        if (from.shape.dim, from.shape.precision) != (shape.dim, shape.precision) {
            return from.vector(row).is_some_and(|vector| self.push(&key, &vector, None));
        }
        let is_intact = |beyond: &&[u8]| check_of(from.row(row), beyond) == check;
        let Some(beyond) = from.cold.get(shape.vector_at(row)).filter(is_intact) else { return false };
        self.warm.bytes_mut()[shape.integers_at(at)].copy_from_slice(from.row(row));
        let cold = self.cold.bytes_mut();
        cold[shape.vector_at(at)].copy_from_slice(beyond);
        cold[shape.key_at(at)].copy_from_slice(&from.cold[shape.key_at(row)]);
        self.rows += 1;
        true
    }

    /// Overwrites a vector, its key and its code with zeros.
    pub fn erase(&mut self, at: usize) -> Option<()> {
        erase(self.shape, [self.hot.bytes_mut(), self.warm.bytes_mut(), self.cold.bytes_mut()], at)
    }

    /// Re-encodes all vectors relative to another centre.
    pub fn encode_anew(&mut self, basis: &Basis, centre: usize) {
        self.hot.bytes_mut().fill(0);
        (self.centre, self.coded) = (centre, 0);
        self.encode_all(basis);
    }

    /// Encodes pending vectors several groups at a time, so the projection matrix is read once per batch.
    pub fn encode_all(&mut self, basis: &Basis) {
        for first in (self.coded..self.rows).step_by(CODED_TOGETHER) {
            let rows = first..(first + CODED_TOGETHER).min(self.rows);
            let view = self.view();
            let codes = match view.vectors() {
                Some(vectors) => basis.encode(vectors.slice(s![rows.clone(), ..]), self.centre),
                None => {
                    let mut vectors = Array2::zeros((rows.len(), self.shape.dim));
                    for (mut out, row) in vectors.rows_mut().into_iter().zip(rows.clone()) {
                        if let Some(vector) = view.vector(row) {
                            out.assign(&ArrayView1::from(&*vector));
                        }
                    }
                    basis.encode(vectors.view(), self.centre)
                }
            };
            for (at, code) in rows.clone().zip(codes) {
                self.put_code(at, &code);
            }
            self.coded = rows.end;
        }
    }

    fn put_code(&mut self, at: usize, code: &Code) {
        let (group, within) = (at / GROUP, at % GROUP);
        let (byte, shift) = (within % NIBBLE_BYTES, within / NIBBLE_BYTES * 4);
        let start = group * self.shape.group_bytes();
        let codes_bytes = self.shape.codes_bytes();
        let (codes, factors) = self.hot.bytes_mut().split_at_mut(codes_bytes);
        let pieces = codes.get_mut(start..).unwrap_or_default().as_chunks_mut::<NIBBLE_BYTES>().0.iter_mut();
        for (piece, nibble) in pieces.zip(&code.nibbles) {
            if let Some(out) = piece.get_mut(byte) {
                *out |= nibble << shift;
            }
        }
        if let Some(out) = factors.get_mut(at * 2..at * 2 + 2) {
            out.copy_from_slice(&code.factor.to_le_bytes());
        }
    }
}

/// Overwrites a vector, its key and its code with zeros; `None` if the row is out of range.
pub(super) fn erase(shape: Shape, [hot, warm, cold]: [&mut [u8]; 3], at: usize) -> Option<()> {
    warm.get_mut(shape.integers_at(at))?.fill(0);
    cold.get_mut(shape.vector_at(at))?.fill(0);
    let check = check_of(warm.get(shape.integers_at(at))?, cold.get(shape.vector_at(at))?);
    let key = cold.get_mut(shape.key_at(at))?;
    key.fill(0);
    key.last_chunk_mut::<4>()?.copy_from_slice(&check.to_le_bytes());
    let (group, within) = (at / GROUP, at % GROUP);
    let (byte, kept) = (within % NIBBLE_BYTES, if within < NIBBLE_BYTES { 0xf0 } else { 0x0f });
    let (codes, factors) = hot.split_at_mut_checked(shape.codes_bytes())?;
    let group = codes.get_mut(group * shape.group_bytes()..(group + 1) * shape.group_bytes())?;
    group
        .as_chunks_mut::<NIBBLE_BYTES>()
        .0
        .iter_mut()
        .filter_map(|piece| piece.get_mut(byte))
        .for_each(|code| *code &= kept);
    factors.get_mut(at * 2..at * 2 + 2)?.fill(0);
    Some(())
}

/// A checksum that detects corruption, not forgery: every query computes it for each vector that it returns.
fn check_of(row: &[u8], exact: &[u8]) -> u32 {
    // Four independent chains hide the multiplication latency. Each step is a bijection of the chain's state, so a
    // change of one word is always noticed before the last folding.
    let mut chains = [0x9e37_79b9_7f4a_7c15u64, 0xd1b5_4a32_d192_ed03, 0x8cb9_2ba7_2f3d_8dd7, 0xaaaa_aaaa_5555_5555];
    for part in [row, exact] {
        let (fours, rest) = part.as_chunks::<32>();
        for four in fours {
            for (chain, word) in chains.iter_mut().zip(four.as_chunks::<8>().0) {
                *chain = (*chain ^ u64::from_le_bytes(*word)).wrapping_mul(0x9fb2_1c65_1e98_df25).rotate_left(23);
            }
        }
        for byte in rest {
            chains[0] = (chains[0] ^ u64::from(*byte)).wrapping_mul(0x9fb2_1c65_1e98_df25).rotate_left(23);
        }
    }
    let folded =
        chains.into_iter().fold(0u64, |all, chain| (all.rotate_left(17) ^ chain).wrapping_mul(0x9fb2_1c65_1e98_df25));
    (folded >> 32) as u32
}

#[cfg(test)]
mod tests {
    use super::{super::samples::gaussian_unit, Precision::*, *};

    fn key(n: u8) -> Key {
        Key { id: [n; 32], part: u16::from(n), of: 300 }
    }

    #[test]
    fn what_was_added_is_read_back() {
        for (dim, precision) in [(2, Exact), (100, Exact), (100, Compact), (256, Exact)] {
            let mut block = OpenBlock::new(Shape { dim, precision, parted: false }, 0);
            for n in 0..40 {
                assert!(block.push(&key(n), &gaussian_unit(dim, n.into()), None));
            }
            assert!(!block.push(&key(1), &vec![1.0; dim + 1], None));
            let view = block.view();
            assert_eq!(view.rows, 40);
            assert_eq!(view.key(40), None);
            for n in 0..40u8 {
                assert_eq!(view.key(n.into()).unwrap().0, key(n));
                let vector = view.vector(n.into()).unwrap();
                for (a, b) in vector.iter().zip(gaussian_unit(dim, n.into())) {
                    let scale = integers::scale_of(&gaussian_unit(dim, n.into()));
                    assert!((a - b).abs() <= if precision == Exact { 0.0 } else { scale / 31.0 });
                }
            }
            assert_eq!(view.vectors().is_some(), precision == Exact);
        }
    }

    #[test]
    fn a_vector_that_is_not_kept_exactly_stays_what_it_is_when_it_is_written_again() {
        let shape = Shape { dim: 256, precision: Compact, parted: false };
        let (mut first, mut again) = (OpenBlock::new(shape, 0), OpenBlock::new(shape, 0));
        for n in 0..200 {
            first.push(&key(n), &gaussian_unit(256, n.into()), None);
            again.push(&key(n), &first.view().vector(n.into()).unwrap(), None);
        }
        let values = |block: &OpenBlock| -> Vec<Vec<f32>> {
            (0..200).map(|row| block.view().vector(row).unwrap().into_owned()).collect()
        };
        for (first, again) in values(&first).concat().iter().zip(values(&again).concat()) {
            assert!((first - again).abs() <= 1e-6 * first.abs(), "{first} {again}");
        }
    }

    #[test]
    fn any_flipped_bit_of_a_vector_is_noticed() {
        for precision in [Exact, Compact, Packed] {
            let dim = 71;
            let mut block = OpenBlock::new(Shape { dim, precision, parted: false }, 0);
            block.push(&key(1), &gaussian_unit(dim, 1), None);
            let (shape, mut copy) = (block.shape, block.clone());
            let cold = shape.vector_at(0).chain(shape.key_at(0).rev().take(4)).map(|at| (false, at));
            for (warm, at) in shape.integers_at(0).map(|at| (true, at)).chain(cold) {
                for bit in 0..8 {
                    let flip = |block: &mut OpenBlock| {
                        let part = if warm { &mut block.warm } else { &mut block.cold };
                        part.bytes_mut()[at] ^= 1 << bit;
                    };
                    flip(&mut block);
                    assert!(block.view().vector(0).is_none(), "{warm} {at} {bit}");
                    assert!(!copy.push_row(&block.view(), 0));
                    flip(&mut block);
                }
            }
            assert!(block.view().vector(0).is_some() && copy.push_row(&block.view(), 0));
            assert_eq!((copy.view().key(1), copy.view().vector(1)), (block.view().key(0), block.view().vector(0)));
        }
    }

    #[test]
    fn codes_are_the_same_made_at_once_or_later() {
        let dim = 256;
        let vectors: Vec<Vec<f32>> = (0..134).map(|seed| gaussian_unit(dim, seed)).collect();
        let sample = ndarray::Array2::from_shape_vec((134, dim), vectors.concat()).unwrap();
        let basis = Basis::learn(sample.view(), 134, code_len(dim, true), 1);
        let (mut at_once, mut later) = (
            OpenBlock::new(Shape { dim, precision: Exact, parted: false }, 0),
            OpenBlock::new(Shape { dim, precision: Exact, parted: false }, 0),
        );
        for vector in &vectors {
            at_once.push(&key(1), vector, Some(&basis));
            later.push(&key(1), vector, None);
        }
        assert_eq!((at_once.view().coded, later.view().coded), (CODED_TOGETHER, 0));
        at_once.encode_all(&basis);
        later.encode_all(&basis);
        assert_eq!(at_once.view().groups(0, 5), later.view().groups(0, 5));
        assert_eq!(at_once.view().groups(1, 9).1.len(), CODED_TOGETHER);
        assert!(at_once.hot.bytes().iter().any(|b| *b != 0));
    }
}
