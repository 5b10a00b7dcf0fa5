//! Scalar quantization to 8 bits, which reads a quarter of the bytes of floats when rescoring, or to 6 bits.
//!
//! A *packed* row has 6 bits for each of its `4n` components in `3n` bytes. Byte `i` has component `i` in its high bits.
//! The low bits of bytes `i`, `n + i` and `2n + i` together are component `3n + i`.

use ndarray::{Array1, ArrayView1};

use crate::raw::{Kernels, as_i8};

/// Rows are zero-padded to a multiple of this length, one step of the widest kernel.
const ROW_STEP: usize = 64;
/// Size of the scale after each row.
const SCALE_BYTES: usize = 4;
/// The largest error of an 8-bit component, in units of its row's scale. It is rounded to a sixteenth first.
const ERROR_MAX: f32 = 17.0 / 32.0;

/// Integers of a vector of `dim` components, the padding too.
fn row_len(dim: usize) -> usize {
    dim.next_multiple_of(ROW_STEP)
}

/// Size of a quantized row, including its scale.
pub(super) fn row_bytes(dim: usize) -> usize {
    row_len(dim) + SCALE_BYTES
}

/// Size of a packed row, including its scale.
pub(super) fn packed_bytes(dim: usize) -> usize {
    row_len(dim) / 4 * 3 + SCALE_BYTES
}

/// The largest absolute component, never zero. Ignores NaN.
fn largest_of(vector: &[f32]) -> f32 {
    // Use independent lanes to avoid a serial dependency chain.
    let mut largest = [f32::MIN_POSITIVE; 16];
    let larger = |largest: &mut f32, x: &f32| *largest = if x.abs() > *largest { x.abs() } else { *largest };
    let (chunks, rest) = vector.as_chunks::<16>();
    chunks.iter().map(|chunk| &chunk[..]).chain([rest]).for_each(|chunk| {
        largest.iter_mut().zip(chunk).for_each(|(largest, x)| larger(largest, x));
    });
    largest.into_iter().fold(f32::MIN_POSITIVE, f32::max)
}

/// A vector's quantization scale.
pub(super) fn scale_of(vector: &[f32]) -> f32 {
    largest_of(vector) / 127.0
}

/// Rounds a number within the range of `i16`, ties to even. Adding 1.5 × 2^23 leaves it in the low bits of the
/// mantissa. Unlike `f32::round` and `as`, this vectorises on generic targets.
#[inline]
pub(super) fn round(x: f32) -> i16 {
    (x + 12_582_912.0).to_bits() as i16
}

/// Quantizes a component to −127..=127 and a residual of −8..8 sixteenths. Their sum is the nearest sixteenth, so
/// requantizing is idempotent and compaction adds no error.
fn parts_of(x: f32, scale: f32) -> (i8, i8) {
    // Corrupt input may have any value.
    let sixteenths = round(x / scale * 16.0).clamp(-2032, 2032);
    let integer = (sixteenths + 8).div_euclid(16);
    (integer as i8, (sixteenths - 16 * integer) as i8)
}

/// Quantization residuals, two per byte, low nibble first, biased by 8.
pub(super) fn left_of(vector: &[f32]) -> Vec<u8> {
    let scale = scale_of(vector);
    let left = |x: &f32| (parts_of(*x, scale).1 + 8).cast_unsigned();
    // Two passes, so that each of them vectorises.
    let mut nibbles: Vec<u8> = vector.iter().map(left).collect();
    nibbles.resize(vector.len().next_multiple_of(2), 0);
    nibbles.as_chunks::<2>().0.iter().map(|pair| pair[0] | (pair[1] << 4)).collect()
}

/// Writes a vector as integers and their scale into a row of zeros.
pub(super) fn write(vector: &[f32], row: &mut [u8]) {
    let scale = scale_of(vector);
    for (out, x) in row.iter_mut().zip(vector) {
        *out = parts_of(*x, scale).0.cast_unsigned();
    }
    if let Some(out) = row.last_chunk_mut::<SCALE_BYTES>() {
        *out = scale.to_le_bytes();
    }
}

/// Writes a vector as a packed row. Its scale keeps the product with the original vector exact.
pub(super) fn write_packed(vector: &[f32], row: &mut [u8]) {
    let Some((bytes, scale)) = row.split_last_chunk_mut::<SCALE_BYTES>() else { return };
    let step = largest_of(vector) / 31.0;
    let mut integers: Vec<i8> = vector.iter().map(|x| 4 * round(x / step).clamp(-31, 31) as i8).collect();
    let (vector, rounded) = (ArrayView1::from(vector), Array1::from_iter(integers.iter().map(|x| f32::from(*x))));
    *scale = (vector.dot(&vector) / vector.dot(&rounded).max(f32::MIN_POSITIVE)).to_le_bytes();
    integers.resize(bytes.len() / 3 * 4, 0);
    let (first, last) = integers.split_at(bytes.len());
    for ((bytes, first), shift) in bytes.chunks_mut(last.len()).zip(first.chunks(last.len())).zip([2, 4, 6]) {
        for ((byte, high), low) in bytes.iter_mut().zip(first).zip(last) {
            *byte = high.cast_unsigned() | ((low.cast_unsigned() >> shift) & 3);
        }
    }
}

/// Writes a packed row's values to `integers`, which is a third longer, and returns their scale.
fn unpack(row: &[u8], integers: &mut [i8]) -> Option<f32> {
    let (bytes, scale) = row.split_last_chunk().filter(|(bytes, _)| 4 * bytes.len() == 3 * integers.len())?;
    let (first, last) = integers.split_at_mut(bytes.len());
    first.iter_mut().zip(bytes).for_each(|(integer, byte)| *integer = (byte & !3).cast_signed());
    let (low, rest) = bytes.split_at(last.len());
    let (middle, high) = rest.split_at(last.len());
    for (((integer, low), middle), high) in last.iter_mut().zip(low).zip(middle).zip(high) {
        *integer = ((low & 3) << 2 | (middle & 3) << 4 | high << 6).cast_signed();
    }
    Some(f32::from_le_bytes(*scale))
}

/// The vector of a packed row.
pub(super) fn read_packed(row: &[u8], dim: usize) -> Option<Vec<f32>> {
    let mut integers = vec![0; row_len(dim)];
    let scale = unpack(row, &mut integers)?;
    Some(integers[..dim].iter().map(|integer| f32::from(*integer) * scale).collect())
}

/// A row's quantized values and scale.
pub(super) fn read(row: &[u8]) -> Option<(&[i8], f32)> {
    let (integers, scale) = row.split_last_chunk::<SCALE_BYTES>()?;
    Some((as_i8(integers), f32::from_le_bytes(*scale)))
}

/// A quantized query, with sixteen times the resolution of a row and the same zero padding.
pub(super) struct Query {
    integers: Vec<i16>,
    unit: f32,
    kernels: Kernels,
}

impl Query {
    pub fn new(query: &[f32], kernels: Kernels) -> Self {
        // Small enough that no inner product with a row of 4,096 components overflows: 127 × 2,047 × 4,096 < 2^31.
        let unit = largest_of(query) / 2047.0;
        let mut integers: Vec<i16> = query.iter().map(|x| round(x / unit)).collect();
        integers.resize(row_len(query.len()), 0);
        Query { integers, unit, kernels }
    }

    /// The inner product with the vector of a row; `None` where there is no row. A corrupt row may yield any value.
    pub fn product(&self, row: &[u8]) -> Option<f32> {
        let (integers, scale) = read(row).filter(|(integers, _)| integers.len() == self.integers.len())?;
        Some(self.kernels.dot(integers, &self.integers) as f32 * (scale * self.unit))
    }

    /// Like [`Query::product`], for a row that may be packed. `room` is reused for unpacking.
    pub fn product_of_any(&self, row: &[u8], room: &mut Vec<i8>) -> Option<f32> {
        room.resize(self.integers.len(), 0);
        let packed = unpack(row, room).map(|scale| self.kernels.dot(room, &self.integers) as f32 * (scale * self.unit));
        packed.or_else(|| self.product(row))
    }
}

/// Bounds the inner product of a query with unit vectors from above, given only their 8-bit rows.
pub(super) struct UpperBound {
    query: Query,
    /// The most that a row's rounding can hide, in units of its scale.
    row_error: f32,
    /// About twice the most that the query's rounding can hide. The rest covers floating-point errors.
    query_error: f32,
}

impl UpperBound {
    pub fn new(query: &[f32], kernels: Kernels) -> Self {
        let rounded = Query::new(query, kernels);
        let row_error = ERROR_MAX * query.iter().map(|x| x.abs()).sum::<f32>();
        let query_error = rounded.unit * (query.len() as f32).sqrt();
        Self { query: rounded, row_error, query_error }
    }

    /// Infinite for a packed row, and never NaN.
    pub fn of(&self, row: &[u8]) -> f32 {
        let Some((product, (_, scale))) = self.query.product(row).zip(read(row)) else { return f32::INFINITY };
        let bound = product + scale * self.row_error + self.query_error;
        if bound.is_nan() { f32::INFINITY } else { bound }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::samples::gaussian_unit, *};

    #[test]
    fn a_product_with_a_row_is_nearly_that_of_the_vectors() {
        for dim in [2, 64, 100, 1536] {
            let (vector, query) = (gaussian_unit(dim, 1), gaussian_unit(dim, 2));
            let mut row = vec![0; row_bytes(dim)];
            write(&vector, &mut row);
            let exact: f32 = vector.iter().zip(&query).map(|(a, b)| a * b).sum();
            for kernels in Kernels::all() {
                let product = Query::new(&query, kernels).product(&row).unwrap();
                // Each component is off by half of what one integer means at most, and as much up as down.
                assert!((product - exact).abs() < scale_of(&vector), "{dim}: {product} {exact}");
            }
        }
        assert_eq!(Query::new(&[1.0; 64], Kernels::best()).product(&[]), None);
    }

    #[test]
    fn the_upper_bound_holds_for_a_query_that_collects_every_rounding_error() {
        for dim in [2, 64, 100, 256, 1536] {
            for seed in 0..20 {
                let vector = gaussian_unit(dim, seed);
                let mut row = vec![0; row_bytes(dim)];
                write(&vector, &mut row);
                let (integers, scale) = read(&row).unwrap();
                let errors = vector.iter().zip(integers).map(|(x, integer)| x - f32::from(*integer) * scale);
                let worst: Vec<f32> = errors.map(|error| error.signum() / (dim as f32).sqrt()).collect();
                for query in [worst, vector.clone(), vec![0.0; dim]] {
                    let exact: f32 = vector.iter().zip(&query).map(|(a, b)| a * b).sum();
                    let bound = UpperBound::new(&query, Kernels::best()).of(&row);
                    assert!((exact..exact + 0.05).contains(&bound), "{dim}: {bound} for {exact}");
                }
            }
        }
    }

    #[test]
    fn a_packed_row_changes_a_cosine_by_thousandths_and_survives_being_packed_again() {
        for dim in [100, 256, 384] {
            let mut squares = 0.0;
            for seed in 0..200 {
                let (vector, query) = (gaussian_unit(dim, seed), gaussian_unit(dim, 1_000 + seed));
                let (mut row, mut again) = (vec![0; packed_bytes(dim)], vec![0; packed_bytes(dim)]);
                write_packed(&vector, &mut row);
                let product =
                    |query: &[f32]| Query::new(query, Kernels::best()).product_of_any(&row, &mut Vec::new()).unwrap();
                let exact: f32 = vector.iter().zip(&query).map(|(a, b)| a * b).sum();
                squares += (product(&query) - exact).powi(2);
                assert!((product(&vector) - 1.0).abs() < 1e-3);
                write_packed(&read_packed(&row, dim).unwrap(), &mut again);
                assert_eq!(row[..row.len() - SCALE_BYTES], again[..row.len() - SCALE_BYTES]);
            }
            assert!((squares / 200.0).sqrt() < 0.032 / (dim as f32).sqrt(), "{dim}: {squares}");
        }
    }
}
