//! Binary quantization of vectors, and the query-side lookup tables.
//!
//! The method is RaBitQ (Gao and Long, SIGMOD 2024). A vector `v` is centred on `c` and randomly rotated:
//! `o = R (v − c)`. Its code `b` in {−1, +1} is the sign of each component of `o`. The random rotation makes
//! `⟨R q, b⟩ × ‖o‖² ÷ ⟨o, b⟩` an unbiased estimate of `⟨R q, o⟩`. So `⟨q, v⟩ ≈ ⟨q, c⟩ + ⟨R q, b⟩ × factor`, where
//! `factor = ‖o‖² ÷ ‖o‖₁` is stored with the code.
//!
//! Scans are memory-bound, so a **short code** covers five eighths of the dimensions: the principal components of a
//! sample, which carry 0.84 of the variance of real sentences. The time saved pays for rescoring more candidates.
//! High-dimensional vectors use fixed directions instead.
//!
//! A bank's topics drift, so there are several **centres**, each with its own directions, and each block names its
//! centre. In a partitioned index the centres are the list centroids. Residuals are then isotropic, so a **long code**
//! covers every dimension.
//!
//! The rotation is four rounds of random signs and a Hadamard transform, `n log n` instead of `n²`. Each group of four
//! query components becomes a 16-entry table, so a scan is only lookups and byte additions.

use ndarray::{Array1, Array2, ArrayView1, ArrayView2, Axis};

use super::integers;
use crate::raw::{ENTRY_MAX, Kernels, Scan};

/// Code lengths are multiples of this: 8 positions of four bits, one step of the widest kernel.
pub(super) const CODE_STEP: usize = 32;
/// Fraction of the dimensions that a short code covers.
const CODED: (usize, usize) = (5, 8);
/// Largest dimension for learning principal components. The cost is cubic, and queries block meanwhile.
const LEARNED_DIM_MAX: usize = 512;
/// Vectors centred per batch, to avoid copying the whole sample.
const CENTRED_TOGETHER: usize = 512;
/// Rounds of subspace iteration. More gain little.
const LEARNING_ROUNDS: usize = 8;
/// Ridge term, as a fraction of the mean variance, for directions that the sample lacks but later vectors may have.
const RIDGE: f32 = 1e-3;
/// The largest quantized correction factor.
const FACTOR_TOP: f32 = 32767.0;
/// The largest correction factor before quantization, times the square root of the code length. A rotated vector of
/// length `r` has a factor of about `r × √(π/2) ÷ √length`, and no unit vector is further than 2 from a mean of unit
/// vectors. Larger ones are cut off.
const FACTOR_MAX: f32 = 3.0;
/// Rounds of signs and transform. One leaves structure of sparse vectors visible.
const ROUNDS: usize = 4;

/// Bits of the codes of vectors of `dim` components.
pub(super) fn code_len(dim: usize, is_short: bool) -> usize {
    let len = if is_short { (dim * CODED.0).div_ceil(CODED.1) } else { dim };
    len.next_multiple_of(CODE_STEP)
}

/// A seeded random rotation of vectors of `len` components; shorter ones are padded with zeros.
#[derive(Debug, Clone)]
pub(super) struct Rotation {
    /// One sign a component and round.
    signs: Vec<f32>,
    len: usize,
    /// The width of one transform: the largest power of two up to `len`. If less than `len`, two overlapping transforms
    /// are applied.
    span: usize,
}

impl Rotation {
    pub fn new(len: usize, seed: u64) -> Self {
        let mut bits = vec![0u8; (ROUNDS * len).div_ceil(8)];
        let mut hasher = blake3::Hasher::new_derive_key("folklore 2026 signs of the rotation of vectors");
        hasher.update(&seed.to_le_bytes());
        hasher.finalize_xof().fill(&mut bits);
        let sign = |at: usize| match bits.get(at / 8).map(|byte| byte >> (at % 8) & 1) {
            Some(1) => -1.0,
            _ => 1.0,
        };
        Rotation { signs: (0..ROUNDS * len).map(sign).collect(), len, span: 1 << len.ilog2() }
    }

    /// The rotated vector; lengths and angles are kept.
    pub fn apply(&self, vector: &[f32]) -> Vec<f32> {
        let mut out = vec![0.0; self.len];
        for (out, v) in out.iter_mut().zip(vector) {
            *out = *v;
        }
        for signs in self.signs.chunks_exact(self.len) {
            for (out, sign) in out.iter_mut().zip(signs) {
                *out *= sign;
            }
            if let Some(first) = out.get_mut(..self.span) {
                hadamard(first);
            }
            if self.span < self.len
                && let Some(last) = out.get_mut(self.len - self.span..)
            {
                hadamard(last);
            }
        }
        out
    }
}

/// The Walsh–Hadamard transform in place, normalised, so that lengths stay. `x` has a power of two components.
fn hadamard(x: &mut [f32]) {
    // The first two levels are too narrow for the general loop to vectorise.
    for four in x.as_chunks_mut::<4>().0 {
        let [a, b, c, d] = [four[0] + four[1], four[0] - four[1], four[2] + four[3], four[2] - four[3]];
        *four = [a + c, b + d, a - c, b - d];
    }
    // Constant widths are unrolled. A level does nothing if `x` is too short for it.
    if x.len() < 4 {
        butterflies(x, 1);
    }
    butterflies(x, 4);
    butterflies(x, 8);
    butterflies(x, 16);
    (5..x.len().ilog2()).for_each(|level| butterflies(x, 1 << level));
    let scale = (x.len() as f32).sqrt().recip();
    x.iter_mut().for_each(|x| *x *= scale);
}

/// One level of the transform: the sums and differences of components that are `half` apart.
#[inline(always)]
fn butterflies(x: &mut [f32], half: usize) {
    for pair in x.chunks_exact_mut(2 * half) {
        let (low, high) = pair.split_at_mut(half);
        for (a, b) in low.iter_mut().zip(high) {
            (*a, *b) = (*a + *b, *a - *b);
        }
    }
}

/// The code of one vector.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Code {
    /// Four bits each, for four components: bit `i` is set where component `4 × position + i` is positive.
    pub nibbles: Vec<u8>,
    /// The correction, 0..=32767 for 0..=`factor_max`.
    pub factor: i16,
}

/// Maps a vector to one component per code bit.
#[derive(Debug, Clone)]
enum Projection {
    /// Projects onto rotated, learned directions, one row per component. Queries use the contiguous quantized rows in
    /// `integers`, because each query reads all rows of every centre's projection.
    Learned { rows: Array2<f32>, integers: Vec<u8> },
    /// The first components of the rotated vector.
    Rotated(Rotation),
}

impl Projection {
    /// Learns a projection onto the sample's principal components, if the dimension allows. `mean` is the sample mean.
    fn learn(sample: ArrayView2<'_, f32>, mean: ArrayView1<'_, f32>, len: usize, seed: u64) -> Self {
        if !learns(sample.ncols(), len) {
            return Projection::rotated(sample.ncols(), len, seed);
        }
        let directions = directions(sample, mean, len, seed);
        let rotation = Rotation::new(len, seed);
        let mut rows = Array2::zeros(directions.dim());
        for (mut rotated, column) in rows.columns_mut().into_iter().zip(directions.columns()) {
            rotated.assign(&ArrayView1::from(&rotation.apply(&column.to_vec())));
        }
        Projection::learned(rows)
    }

    fn learned(rows: Array2<f32>) -> Self {
        let row_bytes = integers::row_bytes(rows.ncols());
        let mut integers = vec![0; rows.nrows() * row_bytes];
        for (row, out) in rows.rows().into_iter().zip(integers.chunks_exact_mut(row_bytes)) {
            integers::write(&row.to_vec(), out);
        }
        Projection::Learned { rows, integers }
    }

    fn rotated(dim: usize, len: usize, seed: u64) -> Self {
        Projection::Rotated(Rotation::new(dim.next_multiple_of(CODE_STEP).max(len), seed))
    }

    fn apply(&self, vector: ArrayView1<'_, f32>, len: usize) -> Array1<f32> {
        match self {
            Projection::Learned { rows, .. } => rows.dot(&vector),
            Projection::Rotated(rotation) => rotation.apply(&vector.to_vec()).into_iter().take(len).collect(),
        }
    }

    /// Projects a query; `rounded` is its quantized form. The error may reach a hundredth of the binary quantization
    /// error.
    fn apply_to_query(&self, query: &[f32], rounded: &integers::Query, len: usize) -> Vec<f32> {
        match self {
            Projection::Learned { integers, .. } => {
                let rows = integers.chunks_exact(integers::row_bytes(query.len()));
                rows.filter_map(|row| rounded.product(row)).collect()
            }
            Projection::Rotated(_) => self.apply(ArrayView1::from(query), len).to_vec(),
        }
    }

    /// Projects each row of `vectors`.
    fn apply_all(&self, vectors: ArrayView2<'_, f32>, len: usize) -> Array2<f32> {
        if let Projection::Learned { rows, .. } = self {
            return vectors.dot(&rows.t());
        }
        let mut out = Array2::zeros((vectors.nrows(), len));
        for (mut out, vector) in out.rows_mut().into_iter().zip(vectors.rows()) {
            out.assign(&self.apply(vector, len));
        }
        out
    }
}

/// The top `many` principal components of the sample's rows, as orthonormal rows, by subspace iteration.
fn directions(sample: ArrayView2<'_, f32>, mean: ArrayView1<'_, f32>, many: usize, seed: u64) -> Array2<f32> {
    let dim = sample.ncols();
    let mut variances = Array2::zeros((dim, dim));
    for vectors in sample.axis_chunks_iter(Axis(0), CENTRED_TOGETHER) {
        let centred = &vectors - &mean;
        variances += &centred.t().dot(&centred);
    }
    let mean_variance = variances.diag().sum() / dim as f32;
    if mean_variance > f32::MIN_POSITIVE {
        variances /= mean_variance;
    }
    variances.diag_mut().mapv_inplace(|variance| variance + RIDGE);
    let rotation = Rotation::new(dim.next_multiple_of(CODE_STEP), seed);
    let mut rows = Array2::zeros((many, dim));
    for (at, mut row) in rows.rows_mut().into_iter().enumerate() {
        let unit: Vec<f32> = (0..dim).map(|component| f32::from(u8::from(component == at))).collect();
        row.iter_mut().zip(rotation.apply(&unit)).for_each(|(out, x)| *out = x);
    }
    for _ in 0..LEARNING_ROUNDS {
        rows = rows.dot(&variances);
        orthonormalise(&mut rows);
    }
    // Rows that were nearly parallel are not quite orthogonal after one pass, in floats.
    orthonormalise(&mut rows);
    rows
}

/// Makes each row orthogonal to those before it, and of length 1; a linearly dependent row becomes zero.
fn orthonormalise(rows: &mut Array2<f32>) {
    for at in 0..rows.nrows() {
        let (done, mut rest) = rows.view_mut().split_at(Axis(0), at);
        let mut row = rest.row_mut(0);
        for done in done.rows() {
            let along = done.dot(&row);
            row.scaled_add(-along, &done);
        }
        let norm = row.dot(&row).sqrt();
        row.mapv_inplace(|x| if norm > f32::MIN_POSITIVE { x / norm } else { 0.0 });
    }
}

/// Whether directions are learned for codes of `len` bits of vectors of `dim` components: one for each bit.
pub(super) fn learns(dim: usize, len: usize) -> bool {
    len < dim && dim <= LEARNED_DIM_MAX
}

/// The quantization centres, stored with the codes. IVF centroids share one projection. Other centres are learned
/// incrementally, each with its own projection if directions are learned.
#[derive(Debug, Clone)]
pub(super) struct Basis {
    projections: Vec<Projection>,
    /// A centre a row, of `dim` components.
    centres: Array2<f32>,
    /// The projected centres.
    projected: Array2<f32>,
    /// Vector count when the last centre was learned.
    learned_of: u32,
    /// The factor that is kept as 32767; larger ones are cut off.
    factor_max: f32,
}

impl Basis {
    /// A basis without a centre, for codes of `len` bits of vectors of `dim` components.
    fn empty(dim: usize, len: usize) -> Self {
        let (centres, projected) = (Array2::zeros((0, dim)), Array2::zeros((0, len)));
        Basis {
            projections: Vec::new(),
            centres,
            projected,
            learned_of: 0,
            factor_max: FACTOR_MAX / (len as f32).sqrt(),
        }
    }

    /// A basis of codes of `len` bits for vectors like those of `sample`, one a row, taken from `learned_of`.
    pub fn learn(sample: ArrayView2<'_, f32>, learned_of: usize, len: usize, seed: u64) -> Self {
        let mut basis = Basis::empty(sample.ncols(), len);
        basis.learn_more(sample, learned_of, seed);
        basis
    }

    /// Adds a centre for vectors like those of a newer sample.
    pub fn learn_more(&mut self, sample: ArrayView2<'_, f32>, learned_of: usize, seed: u64) {
        let mean = sample.mean_axis(Axis(0)).unwrap_or_else(|| Array1::zeros(sample.ncols()));
        if self.projections.is_empty() || learns(sample.ncols(), self.projected.ncols()) {
            self.projections.push(Projection::learn(sample, mean.view(), self.projected.ncols(), seed));
        }
        self.push_centre(mean.view());
        self.learned_of = u32::try_from(learned_of).unwrap_or(u32::MAX);
    }

    /// A basis for long codes relative to IVF centroids, one per row. The first centre is for vectors in no list.
    pub fn of_lists(centres: ArrayView2<'_, f32>, len: usize, seed: u64) -> Self {
        let mut basis = Basis::empty(centres.ncols(), len);
        let projection = Projection::rotated(centres.ncols(), len, seed);
        basis.projected = projection.apply_all(centres, len);
        basis.centres = centres.to_owned();
        basis.projections.push(projection);
        basis
    }

    /// Restores a stored basis from its centres, one per row, and their learned projections, if any.
    pub fn kept(
        centres: ArrayView2<'_, f32>,
        learned: Vec<Array2<f32>>,
        learned_of: u32,
        len: usize,
        seed: u64,
    ) -> Self {
        if learned.is_empty() {
            return Basis { learned_of, ..Basis::of_lists(centres, len, seed) };
        }
        let mut basis = Basis { learned_of, ..Basis::empty(centres.ncols(), len) };
        for (centre, rows) in centres.rows().into_iter().zip(learned) {
            basis.projections.push(Projection::learned(rows));
            basis.push_centre(centre);
        }
        basis
    }

    fn push_centre(&mut self, centre: ArrayView1<'_, f32>) {
        if let Some(projection) = self.projections.last() {
            let projected = projection.apply(centre, self.projected.ncols());
            // Cannot fail: each row's length matches its matrix.
            self.centres.push_row(centre).ok();
            self.projected.push_row(projected.view()).ok();
        }
    }

    /// A centre a row.
    pub fn centres(&self) -> ArrayView2<'_, f32> {
        self.centres.view()
    }

    /// The rows of each projection that was learned.
    pub fn learned(&self) -> impl Iterator<Item = ArrayView2<'_, f32>> {
        self.projections.iter().filter_map(|projection| match projection {
            Projection::Learned { rows, .. } => Some(rows.view()),
            Projection::Rotated(_) => None,
        })
    }

    /// Vector count at the last training.
    pub fn learned_of(&self) -> u32 {
        self.learned_of
    }

    fn factor(&self, residual: &[f32]) -> f32 {
        // Independent lanes, so that the loop vectorises. Code lengths are multiples of eight.
        let (mut sums, mut squares) = ([0.0f32; 8], [0.0f32; 8]);
        for x in residual.as_chunks::<8>().0 {
            sums = std::array::from_fn(|at| sums[at] + x[at].abs());
            squares = std::array::from_fn(|at| squares[at] + x[at] * x[at]);
        }
        let [sum, squares]: [f32; 2] = [sums, squares].map(|lanes| lanes.iter().sum());
        if sum > 0.0 { squares / sum } else { 0.0 }
    }

    /// The codes of vectors, one a row, relative to a centre.
    pub fn encode(&self, vectors: ArrayView2<'_, f32>, centre: usize) -> Vec<Code> {
        let Some(projection) = of_centre(&self.projections, centre) else { return Vec::new() };
        let mut residuals = projection.apply_all(vectors, self.projected.ncols());
        if centre < self.projected.nrows() {
            residuals -= &self.projected.row(centre);
        }
        residuals.rows().into_iter().filter_map(|row| row.to_slice().map(|row| self.code(row))).collect()
    }

    fn code(&self, residual: &[f32]) -> Code {
        let factor = self.factor(residual) / self.factor_max * FACTOR_TOP;
        let nibble = |four: &[f32; 4]| (0..).zip(four).fold(0, |bits, (at, x)| bits | (u8::from(*x > 0.0) << at));
        Code {
            nibbles: residual.as_chunks::<4>().0.iter().map(nibble).collect(),
            // The `as` cast saturates.
            factor: factor.round() as i16,
        }
    }

    /// A query made ready to be compared with codes.
    pub fn probe(&self, query: &[f32]) -> Probe {
        let (rounded, len) = (integers::Query::new(query, Kernels::best()), self.projected.ncols());
        let tables = |projection: &Projection| self.tables(&projection.apply_to_query(query, &rounded, len));
        let bases = self.centres.dot(&ArrayView1::from(query)).to_vec();
        Probe { tables: self.projections.iter().map(tables).collect(), bases }
    }

    /// As [`Basis::probe`], of many queries, one a row.
    pub fn probes(&self, queries: ArrayView2<'_, f32>) -> impl Iterator<Item = Probe> {
        let project = |projection: &Projection| projection.apply_all(queries, self.projected.ncols());
        let projected: Vec<Array2<f32>> = self.projections.iter().map(project).collect();
        let bases = queries.dot(&self.centres.t());
        (0..queries.nrows()).map(move |at| Probe {
            tables: projected.iter().map(|rows| self.tables(&rows.row(at).to_vec())).collect(),
            bases: bases.row(at).to_vec(),
        })
    }

    fn tables(&self, projected: &[f32]) -> Tables {
        let fours = projected.as_chunks::<4>().0;
        let reach = |four: &[f32; 4]| four.iter().map(|x| x.abs()).sum::<f32>();
        let farthest = fours.iter().map(reach).fold(f32::MIN_POSITIVE, f32::max);
        let middle = f32::from(ENTRY_MAX / 2);
        let step = farthest / middle;
        let entries = Vec::from_iter(fours.iter().map(|four| entries(four.map(|x| x / step), middle))).into_flattened();
        let positions = projected.len() / 4;
        // Half the largest sum; code lengths are bounded so that it fits.
        let bias = i16::try_from(positions * usize::from(ENTRY_MAX) / 2).unwrap_or(i16::MAX);
        let shift = (i16::MAX / bias.max(1)).ilog2();
        let unit = step * self.factor_max * (32768.0 / FACTOR_TOP) / (1u32 << shift) as f32;
        Tables { entries, bias, shift, unit }
    }
}

/// For each of the 16 signs that four components can have, their sum above the middle, rounded: nothing there is
/// negative.
fn entries([a, b, c, d]: [f32; 4], middle: f32) -> [u8; 16] {
    let low = [-a - b, a - b, b - a, a + b];
    let high = [-c - d, c - d, d - c, c + d].map(|sum| sum + middle);
    std::array::from_fn(|bits| (integers::round(low[bits % 4] + high[bits / 4]) as u8).min(ENTRY_MAX))
}

/// Selects a centre's element from a slice with either one element per centre or one shared element.
fn of_centre<T>(all: &[T], centre: usize) -> Option<&T> {
    all.get(centre).or(all.last())
}

/// Quantized lookup tables of a projected query.
#[derive(Debug, Clone)]
struct Tables {
    entries: Vec<u8>,
    bias: i16,
    shift: u32,
    /// Cosine per score unit.
    unit: f32,
}

/// A query, to be compared with codes.
#[derive(Debug, Clone)]
pub(super) struct Probe {
    /// For each projection.
    tables: Vec<Tables>,
    /// The cosine of a score of zero: that of each centre.
    bases: Vec<f32>,
}

impl Probe {
    /// The cosine of a centre.
    pub fn base(&self, centre: usize) -> f32 {
        self.bases.get(centre).copied().unwrap_or_default()
    }

    /// The scan of these codes, relative to a centre, for vectors whose estimated cosine is at least `bar`.
    pub fn scan<'a>(
        &'a self,
        (codes, factors): (&'a [u8], &'a [i16]),
        centre: usize,
        first: u32,
        bar: f32,
    ) -> Scan<'a> {
        let Some(Tables { entries, bias, shift, unit }) = of_centre(&self.tables, centre) else {
            return Scan { codes: &[], factors: &[], tables: &[], bias: 0, shift: 0, above: 0, first };
        };
        // Round the threshold down and subtract one. The cosine check later drops the extra hits.
        let above = ((bar - self.base(centre)) / unit).floor() - 1.0;
        Scan { codes, factors, tables: entries, bias: *bias, shift: *shift, above: above as i16, first }
    }

    /// The estimated cosine that a score relative to a centre stands for.
    pub fn cosine(&self, centre: usize, score: i16) -> f32 {
        self.base(centre) + of_centre(&self.tables, centre).map_or(0.0, |tables| tables.unit) * f32::from(score)
    }
}

#[cfg(test)]
mod tests {
    use ndarray::Array2;

    use super::{super::samples::gaussian_unit, *};

    fn dot(a: &[f32], b: &[f32]) -> f32 {
        a.iter().zip(b).map(|(a, b)| a * b).sum()
    }

    #[test]
    fn a_rotation_keeps_inner_products_whatever_the_dimension() {
        for dim in [32, 64, 96, 128, 160, 256, 384, 960, 1024, 1536, 4096] {
            let rotation = Rotation::new(dim, 3);
            let (a, b) = (gaussian_unit(dim, 1), gaussian_unit(dim, 2));
            let (ra, rb) = (rotation.apply(&a), rotation.apply(&b));
            assert_eq!(ra.len(), dim);
            assert!((dot(&a, &b) - dot(&ra, &rb)).abs() < 1e-5, "{dim}");
            assert!((dot(&ra, &ra) - 1.0).abs() < 1e-5, "{dim}");
            assert_ne!(ra, Rotation::new(dim, 4).apply(&a));
        }
    }

    #[test]
    fn a_rotation_spreads_a_vector_of_one_component() {
        for dim in [64, 256, 384] {
            let mut vector = vec![0.0; dim];
            vector[5] = 1.0;
            let largest = Rotation::new(dim, 9).apply(&vector).iter().fold(0.0f32, |m, x| m.max(x.abs()));
            assert!(largest < 0.6, "{dim} {largest}");
        }
    }

    #[test]
    fn directions_are_those_in_which_a_sample_differs_most() {
        // Most in the first components, by a factor of a thousand in all.
        let (dim, rows, many) = (96, 500, 32);
        let shrink = |(at, x): (usize, &f32)| x * 0.93f32.powi(at as i32);
        let vectors: Vec<f32> = (0..rows)
            .flat_map(|seed| gaussian_unit(dim, seed).iter().enumerate().map(shrink).collect::<Vec<_>>())
            .collect();
        let sample = Array2::from_shape_vec((rows as usize, dim), vectors).unwrap();
        let mean = sample.mean_axis(Axis(0)).unwrap();
        let found = directions(sample.view(), mean.view(), many, 7);
        for (at, row) in found.rows().into_iter().enumerate() {
            assert!((row.dot(&row) - 1.0).abs() < 1e-4);
            assert!(found.rows().into_iter().take(at).all(|other| other.dot(&row).abs() < 1e-3));
        }
        let centred = &sample - &mean;
        let variance = |rows: &Array2<f32>| rows.mapv(|x| x * x).sum();
        let best = variance(&centred.slice(ndarray::s![.., ..many]).to_owned());
        assert!(variance(&centred.dot(&found.t())) > 0.99 * best);
    }

    #[test]
    fn directions_of_many_components_are_not_learned_since_queries_wait_meanwhile() {
        assert!([96, 256, 384, 512].into_iter().all(|dim| learns(dim, code_len(dim, true))));
        assert!([768, 1024, 4096].into_iter().all(|dim| !learns(dim, code_len(dim, true))));
        assert!(!learns(256, code_len(256, false)));
    }

    #[test]
    fn a_sample_of_nothing_or_of_one_vector_over_and_over_gives_codes_all_the_same() {
        let dim = 96;
        for rows in [0, 1, 50] {
            let sample = Array2::from_shape_vec((rows, dim), gaussian_unit(dim, 1).repeat(rows)).unwrap();
            let basis = Basis::learn(sample.view(), rows, code_len(dim, true), 5);
            assert_eq!(basis.learned().count(), 1);
            let other = Array2::from_shape_vec((1, dim), gaussian_unit(dim, 2)).unwrap();
            assert!(basis.encode(other.view(), 0).iter().all(|code| code.factor > 0), "{rows}");
            assert!(basis.probe(&gaussian_unit(dim, 3)).cosine(0, 100).is_finite());
        }
    }

    #[test]
    fn estimates_are_near_the_cosine_and_not_biased() {
        for dim in [64, 256, 384] {
            let rows = 400;
            let vectors: Vec<Vec<f32>> = (0..rows).map(|seed| gaussian_unit(dim, seed)).collect();
            let sample = Array2::from_shape_vec((rows as usize, dim), vectors.concat()).unwrap();
            let basis = Basis::learn(sample.view(), 400, code_len(dim, false), 5);
            let kernels = crate::raw::Kernels::best();
            let (mut errors, mut bias, mut n) = (0.0, 0.0, 0.0);
            for q in 0..20 {
                // Half way between a stored vector and another: cosines from −0.2 to 0.7.
                let mut query: Vec<f32> =
                    vectors[q as usize].iter().zip(gaussian_unit(dim, 1000 + q)).map(|(a, b)| a + b).collect();
                let norm = dot(&query, &query).sqrt();
                query.iter_mut().for_each(|x| *x /= norm);
                let probe = basis.probe(&query);
                for (vector, code) in vectors.iter().zip(basis.encode(sample.view(), 0)) {
                    let codes: Vec<u8> = code.nibbles.iter().flat_map(|n| [*n; 16]).collect();
                    let factors = [code.factor; 32];
                    let mut found = Vec::new();
                    kernels.scan(&probe.scan((&codes, &factors), 0, 0, -3.0), &mut found);
                    let miss = probe.cosine(0, found[0].1) - dot(&query, vector);
                    errors += miss * miss;
                    bias += miss;
                    n += 1.0;
                }
            }
            // The deviation that theory gives is about √(π/2 − 1) ÷ √dim = 0.76 ÷ √dim; quantising adds little.
            let deviation = f32::sqrt(errors / n) * (dim as f32).sqrt();
            assert!(deviation < 0.85, "{dim}: {deviation}");
            assert!((bias / n).abs() * (dim as f32).sqrt() < 0.05, "{dim}: {}", bias / n);
        }
    }

    #[test]
    fn a_vector_that_is_the_mean_and_a_query_of_zeros_do_no_harm() {
        let sample = Array2::from_shape_vec((2, 96), [gaussian_unit(96, 1), gaussian_unit(96, 1)].concat()).unwrap();
        let basis = Basis::learn(sample.view(), 2, code_len(96, true), 5);
        assert!(basis.encode(sample.view(), 0).iter().all(|code| code.factor >= 0));
        let probe = basis.probe(&[0.0; 96]);
        assert!(probe.cosine(0, i16::MAX).is_finite() && probe.cosine(0, i16::MIN).is_finite());
    }
    #[test]
    fn many_queries_are_made_ready_as_one_is() {
        let dim = 96;
        let vectors = |seeds: std::ops::Range<u64>| {
            let rows = (seeds.end - seeds.start) as usize;
            let vectors = seeds.flat_map(|seed| gaussian_unit(dim, seed)).collect();
            Array2::from_shape_vec((rows, dim), vectors).unwrap()
        };
        let mut basis = Basis::learn(vectors(0..200).view(), 200, code_len(dim, true), 5);
        basis.learn_more(vectors(200..400).view(), 400, 5);
        let queries = vectors(900..903);
        let mut probes = basis.probes(queries.view());
        for query in queries.rows() {
            let (one, of_many) = (basis.probe(&query.to_vec()), probes.next().unwrap());
            for centre in [0, 1] {
                assert!((one.cosine(centre, 9) - of_many.cosine(centre, 9)).abs() < 1e-5);
            }
            assert_ne!(one.cosine(0, 9), one.cosine(1, 9));
        }
        assert!(probes.next().is_none());
    }
}
