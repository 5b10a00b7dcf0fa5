//! Inverted-file (IVF) partitioning, so that a query scans only nearby lists.
//!
//! It pays off from a million vectors; below that, a full scan takes two milliseconds. Centroids come from
//! spherical k-means on a sample, and each vector joins the most similar one. The number of lists matters more than the
//! number of iterations, because a centroid that spans many natural clusters represents none of them.
//!
//! Exact assignment would take most of an hour, so the centroids are themselves searched by their binary codes.

use ndarray::{Array2, ArrayView1, ArrayView2, Axis};

use rayon::prelude::*;

use super::{
    basis::{Basis, Probe},
    block::{BLOCK_ROWS, Block, Key, OpenBlock, Precision, Shape},
    integers,
};
use crate::raw::{GROUP, Hit, Kernels};

/// Minimum vector count for partitioning.
pub(super) const PARTITION_MIN: usize = 1_000_000;
/// Vectors of a list: about a block.
const LIST_ROWS: usize = 4096;
/// More lists than this cost a query more than they save it.
const LISTS_MAX: usize = 16_384;
/// Vectors of the sample for each list.
pub(super) const SAMPLE_PER_LIST: usize = 32;
/// Rounds of k-means. More move few vectors.
const ROUNDS: usize = 10;
/// A centre is compared by its integers if its code would rank this high in a sample of one centre in so many. That
/// selects about 32 centres without sorting any.
const SAMPLE_RANK: usize = 4;
const SAMPLED_ONE_IN: usize = 8;
/// Vectors whose lists a thread finds at a time.
const TOGETHER: usize = 1024;

/// Number of IVF lists for `rows` vectors.
pub(super) fn lists_for(rows: usize) -> usize {
    (rows / LIST_ROWS).clamp(1, LISTS_MAX)
}

/// Centres of `lists` lists, one a row, for vectors like those of `sample`: the mean of the vectors in each.
pub(super) fn centroids(sample: ArrayView2<'_, f32>, lists: usize) -> Array2<f32> {
    let rows = sample.nrows();
    let mut centres = Array2::zeros((lists.min(rows), sample.ncols()));
    for (list, mut centre) in centres.rows_mut().into_iter().enumerate() {
        centre.assign(&sample.row(list * rows / lists.min(rows).max(1)));
    }
    for _ in 0..ROUNDS {
        let nearest = Nearest::new(&centres).of_all(sample);
        let mut sums = Array2::<f32>::zeros(centres.dim());
        let mut counts = vec![0u32; centres.nrows()];
        for (row, list) in sample.rows().into_iter().zip(nearest) {
            if let Some(count) = counts.get_mut(list) {
                *count += 1;
                let mut sum = sums.row_mut(list);
                sum += &row;
            }
        }
        for ((mut centre, sum), count) in centres.rows_mut().into_iter().zip(sums.rows()).zip(counts) {
            // A centre with no assigned vectors is unchanged.
            if count > 0 {
                centre.assign(&(&sum / count as f32));
            }
        }
    }
    centres
}

/// Centres, ready to be compared with.
pub(super) struct Nearest {
    basis: Basis,
    blocks: Vec<OpenBlock>,
}

impl Nearest {
    pub fn new(centres: &Array2<f32>) -> Self {
        // A centre of length zero points nowhere, so nothing is near it.
        let norms = centres.map_axis(Axis(1), |centre| centre.dot(&centre).sqrt().max(f32::MIN_POSITIVE));
        let units = centres / &norms.insert_axis(Axis(1));
        let shape = Shape { dim: centres.ncols(), precision: Precision::Exact, parted: false };
        let basis = Basis::learn(units.view(), units.nrows(), shape.code_len(), 0);
        let block = |units: ArrayView2<'_, f32>| {
            let mut block = OpenBlock::new(shape, 0);
            for unit in units.rows() {
                block.push(&Key { id: [0; 32], part: 0, of: 0 }, &unit.to_vec(), None);
            }
            block.encode_all(&basis);
            block
        };
        Nearest { blocks: units.axis_chunks_iter(Axis(0), BLOCK_ROWS).map(block).collect(), basis }
    }

    /// The centre with approximately the largest cosine with each vector; the lower one of two that are equally near.
    pub fn of(&self, vectors: ArrayView2<'_, f32>) -> Vec<usize> {
        let mut hits = Vec::new();
        let nearest = |(vector, probe): (ArrayView1<'_, f32>, Probe)| {
            let (query, mut best) = (integers::Query::new(&vector.to_vec(), Kernels::best()), (0, f32::MIN));
            for (number, block) in self.blocks.iter().map(OpenBlock::view).enumerate() {
                shortlist(&block, &probe, &mut hits);
                for row in hits.drain(..).map(|(row, _)| row as usize).filter(|row| *row < block.rows) {
                    if let Some(cosine) = query.product(block.row(row)).filter(|cosine| *cosine > best.1) {
                        best = (number * BLOCK_ROWS + row, cosine);
                    }
                }
            }
            best.0
        };
        vectors.rows().into_iter().zip(self.basis.probes(vectors)).map(nearest).collect()
    }

    /// As [`Nearest::of`], on all cores.
    pub fn of_all(&self, vectors: ArrayView2<'_, f32>) -> Vec<usize> {
        let parts: Vec<_> = vectors.axis_chunks_iter(Axis(0), TOGETHER).collect();
        parts.par_iter().flat_map_iter(|part| self.of(*part)).collect()
    }
}

/// Fills the empty `hits` with the centres whose codes are nearest, or with all of them if they are too few to sample.
fn shortlist(block: &Block<'_>, probe: &Probe, hits: &mut Vec<Hit>) {
    let scan = |groups, bar, hits: &mut _| Kernels::best().scan(&probe.scan(block.groups(0, groups), 0, 0, bar), hits);
    scan((block.rows / GROUP).div_ceil(SAMPLED_ONE_IN), f32::NEG_INFINITY, hits);
    let mut top = [i16::MIN; SAMPLE_RANK];
    for (_, mut score) in hits.drain(..) {
        // Insertion without branches.
        for kept in &mut top {
            (*kept, score) = (score.max(*kept), score.min(*kept));
        }
    }
    scan(BLOCK_ROWS / GROUP, probe.cosine(0, top[SAMPLE_RANK - 1]), hits);
}

#[cfg(test)]
mod tests {
    use super::{super::samples::clustered, *};

    #[test]
    fn vectors_of_one_cluster_come_into_one_list() {
        let (dim, clusters) = (32, 8);
        let vectors = clustered(dim, 800, clusters, 3).concat();
        let vectors = ArrayView2::from_shape((800, dim), &vectors).unwrap();
        let centres = centroids(vectors, clusters);
        let lists = Nearest::new(&centres).of(vectors);
        let miss: f32 =
            vectors.rows().into_iter().zip(&lists).map(|(v, l)| (&v - &centres.row(*l)).mapv(|x| x * x).sum()).sum();
        let mean = vectors.mean_axis(Axis(0)).unwrap();
        let spread: f32 = vectors.rows().into_iter().map(|v| (&v - &mean).mapv(|x| x * x).sum()).sum();
        assert!(miss < 0.7 * spread, "{miss} of {spread}");
        // Nearest is nearest.
        for (vector, list) in vectors.rows().into_iter().zip(lists).step_by(37) {
            let cosine = |l: usize| vector.dot(&centres.row(l)) / centres.row(l).dot(&centres.row(l)).sqrt();
            assert!((0..clusters).all(|other| cosine(list) >= cosine(other) - 1e-5));
        }
    }

    #[test]
    fn of_many_centres_the_nearest_is_found_by_their_codes() {
        let dim = 64;
        let centres = clustered(dim, 3_000, 3_000, 5).concat();
        let centres = Array2::from_shape_vec((3_000, dim), centres).unwrap();
        let vectors = clustered(dim, 500, 40, 7).concat();
        let vectors = ArrayView2::from_shape((500, dim), &vectors).unwrap();
        let found = Nearest::new(&centres).of_all(vectors);
        // These centres point anywhere, so the best is hardly nearer than the next: the hardest case. What is found is
        // hardly less near.
        let lost = |(vector, found): (ArrayView1<'_, f32>, usize)| {
            let best = centres.rows().into_iter().map(|centre| centre.dot(&vector)).fold(f32::MIN, f32::max);
            best - centres.row(found).dot(&vector)
        };
        let lost: f32 = vectors.rows().into_iter().zip(found).map(lost).sum::<f32>() / 500.0;
        assert!(lost < 0.02, "{lost}");
    }

    #[test]
    fn each_centre_is_nearest_to_itself_in_every_block() {
        let count = BLOCK_ROWS + 40;
        let centres = Array2::from_shape_vec((count, 64), clustered(64, count, count, 5).concat()).unwrap();
        let found = Nearest::new(&centres).of(centres.slice(ndarray::s![..;13, ..]));
        assert_eq!(found, Vec::from_iter((0..count).step_by(13)));
    }

    #[test]
    fn there_are_no_more_lists_than_vectors() {
        let vectors = clustered(16, 3, 2, 1).concat();
        assert_eq!(centroids(ArrayView2::from_shape((3, 16), &vectors).unwrap(), 10).nrows(), 3);
        assert_eq!((lists_for(0), lists_for(usize::MAX)), (1, LISTS_MAX));
    }
}
