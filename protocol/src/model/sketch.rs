//! An incrementally updated summary of an id set: cached IBLT cells, a difference estimator and a checksum. With it,
//! most reconciliations need no pass over the set.

pub(crate) mod cells;
pub(crate) mod estimate;

use self::{
    cells::{Cells, FAR, Salt},
    estimate::Estimate,
};
use super::{id_tree::ShortId, record::RecordId};

/// Bounds of the cell cache: 768 bytes and 48 KiB. 4,096 cells decode about 2,900 differences; more are encoded on
/// demand.
const MIN_CACHED_CELLS: usize = 64;
pub(crate) const MAX_CACHED_CELLS: usize = FAR;
/// Ids per cached cell: a bank of 1,000 records caches 256 cells, 3 KiB.
const IDS_PER_CELL: usize = 4;
/// Ids encoded per incremental step, which takes 1 to 4 ms.
pub(crate) const IDS_PER_STEP: usize = 1 << 15;

/// A function that visits every id of a set.
pub(crate) type Ids<'a> = &'a mut dyn FnMut(&mut dyn FnMut(&RecordId));

/// The unsalted sketch of an id set.
#[derive(Debug, Clone)]
pub(crate) struct Sketch {
    cells: Cells,
    estimate: Estimate,
    sum: u128,
    len: usize,
    /// Incremented on every insert and removal.
    version: u64,
    shorts: Shorts,
    more: Option<Extension>,
}

/// A flat copy of the short ids, because traversing the tree would double the encoding time. Append-only, so that
/// inserts do not disturb an encoding in progress.
#[derive(Debug, Clone, Default)]
struct Shorts {
    /// Every part except the last has [`IDS_PER_STEP`] ids.
    parts: Vec<Vec<u64>>,
    /// An id was removed, so the list must be rebuilt.
    stale: bool,
}

impl Shorts {
    fn push(&mut self, short: u64) {
        match self.parts.last_mut().filter(|part| part.len() < IDS_PER_STEP) {
            Some(part) => part.push(short),
            None => self.parts.push(vec![short]),
        }
    }
}

/// An incremental encoding of additional cells.
#[derive(Debug, Clone)]
struct Extension {
    /// Has the target length. Positions that are already cached stay empty.
    cells: Cells,
    /// Progress as (part index, offset within the part).
    done: (usize, usize),
}

impl Default for Sketch {
    fn default() -> Self {
        let (cells, estimate, shorts) = (Cells::new(MIN_CACHED_CELLS), Estimate::default(), Shorts::default());
        Self { cells, estimate, sum: 0, len: 0, version: 0, shorts, more: None }
    }
}

/// An id's contribution to the set checksum. It depends on all 256 bits, so it distinguishes ids whose short ids
/// collide. The odd factor (digits of pi) keeps the two halves from being interchangeable.
pub(crate) fn weight(id: &RecordId) -> u128 {
    const FACTOR: u128 = 0x082e_fa98_ec4e_6c89_4528_21e6_38d0_1377;
    let half =
        |from: usize| id.0[from..from + 16].iter().rev().fold(0, |value: u128, byte| value << 8 | u128::from(*byte));
    half(0_usize).wrapping_add(half(16).wrapping_mul(FACTOR))
}

fn cache_size(len: usize) -> usize {
    (len / IDS_PER_CELL).next_power_of_two().clamp(MIN_CACHED_CELLS, MAX_CACHED_CELLS)
}

impl Sketch {
    /// Builds the sketch of a set of `len` ids.
    pub(crate) fn of(len: usize, ids: Ids<'_>) -> Self {
        let mut sketch = Self { cells: Cells::new(cache_size(len)), ..Self::default() };
        ids(&mut |id| sketch.add(id));
        sketch
    }

    /// Adds an id that is not in it.
    pub(crate) fn add(&mut self, id: &RecordId) {
        self.toggle(id);
        self.shorts.push(ShortId::of(id).value());
        self.sum = self.sum.wrapping_add(weight(id));
        self.len += 1;
    }

    /// Removes an id, which must be present.
    pub(crate) fn remove(&mut self, id: &RecordId) {
        self.toggle(id);
        self.shorts = Shorts { parts: Vec::new(), stale: true };
        self.more = None;
        self.sum = self.sum.wrapping_sub(weight(id));
        self.len -= 1;
    }

    fn toggle(&mut self, id: &RecordId) {
        let short = ShortId::of(id).value();
        self.cells.toggle(short);
        self.estimate.toggle(short);
        self.version += 1;
    }

    /// How many ids.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The new cache size, if the set has outgrown the current one.
    pub(crate) fn outgrown(&self) -> Option<usize> {
        Some(cache_size(self.len)).filter(|cells| *cells > self.cells.len())
    }

    /// Encodes up to [`IDS_PER_STEP`] ids towards a length of `cells`. Call it until it returns true. `ids` is used
    /// only if the short id list must be rebuilt.
    pub(crate) fn grow(&mut self, cells: usize, ids: Ids<'_>) -> bool {
        if self.cells.len() >= cells {
            return true;
        }
        if self.shorts.stale {
            self.shorts = Shorts::default();
            ids(&mut |id| self.shorts.push(ShortId::of(id).value()));
        }
        // Finish an encoding in progress first, even if its target is smaller.
        let more = self.more.get_or_insert_with(|| Extension { cells: Cells::new(cells), done: (0, 0) });
        let (part, from) = &mut more.done;
        let have = self.cells.len();
        if let Some(shorts) = self.shorts.parts.get(*part) {
            shorts.iter().skip(*from).for_each(|short| more.cells.add_from(have, *short));
            (*part, *from) = if shorts.len() == IDS_PER_STEP { (*part + 1, 0) } else { (*part, shorts.len()) };
        }
        if self.shorts.parts.get(*part).is_some_and(|part| part.len() > *from) {
            return false;
        }
        if let Some(more) = self.more.take() {
            self.cells.extend_with(more.cells);
        }
        self.cells.len() >= cells
    }

    /// Shrinks the cell cache to the normal size for this set.
    pub(crate) fn trim(&mut self) {
        let kept = cache_size(self.len);
        if self.cells.len() > kept {
            self.cells = self.cells.first(kept);
        }
        self.more = None;
    }

    pub(crate) fn cells(&self) -> &Cells {
        &self.cells
    }

    pub(crate) fn estimate(&self) -> &Estimate {
        &self.estimate
    }

    pub(crate) fn sum(&self) -> u128 {
        self.sum
    }

    pub(crate) fn version(&self) -> u64 {
        self.version
    }
}

/// Cells of a whole set under a salt, made for one session.
pub(crate) fn salted(salt: &Salt, ids: Ids<'_>, len: usize) -> Cells {
    let mut cells = Cells::new(len);
    ids(&mut |id| cells.toggle(salt.short(id)));
    cells
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(n: u32) -> RecordId {
        RecordId(*blake3::hash(&n.to_le_bytes()).as_bytes())
    }

    #[test]
    fn it_follows_the_set_whatever_the_order_and_after_growing_and_trimming() {
        let ids: Vec<RecordId> = (0..3_000).map(id).collect();
        let mut kept = Sketch::default();
        for (n, id) in ids.iter().enumerate() {
            kept.add(id);
            if let Some(cells) = kept.outgrown() {
                assert!(kept.grow(cells, &mut |each| ids[..=n].iter().for_each(each)));
            }
        }
        assert!(kept.grow(5_000, &mut |each| ids.iter().for_each(each)));
        for n in 0..10 {
            kept.add(&id(9_000 + n));
        }
        for n in 0..10 {
            kept.remove(&id(9_000 + n));
        }
        kept.trim();
        let anew = Sketch::of(ids.len(), &mut |each| ids.iter().rev().for_each(each));
        assert_eq!(kept.cells, anew.cells);
        assert_eq!((kept.sum, kept.len, &kept.estimate), (anew.sum, anew.len, &anew.estimate));
    }

    #[test]
    fn cells_made_in_steps_are_those_of_the_set_whatever_comes_and_goes_meanwhile() {
        let large: Vec<RecordId> = (0..3 * IDS_PER_STEP as u32 + 7).map(id).collect();
        for (comes, goes) in [(0, 0), (5, 0), (0, 3), (IDS_PER_STEP as u32 + 9, 0), (4, 2)] {
            let mut now: std::collections::BTreeSet<RecordId> = large.iter().copied().collect();
            let mut kept = Sketch::of(large.len(), &mut |each| large.iter().for_each(each));
            let before = kept.cells.len();
            let mut steps = 0;
            while !kept.grow(6_000, &mut |each| now.iter().for_each(each)) {
                steps += 1;
                assert_eq!(kept.cells.len(), before, "none is there before all are");
                if steps == 2 {
                    for new in (0..comes).map(|n| id(9_000_000 + n)) {
                        kept.add(&new);
                        now.insert(new);
                    }
                    for old in &large[10..10 + goes] {
                        kept.remove(old);
                        now.remove(old);
                    }
                }
            }
            assert!(steps >= 3, "{steps}");
            let mut anew = Sketch::of(now.len(), &mut |each| now.iter().for_each(each));
            while !anew.grow(6_000, &mut |each| now.iter().for_each(each)) {}
            assert!(kept.cells == anew.cells && kept.sum == anew.sum, "{comes} came and {goes} went");
            assert_eq!(kept.cells, Cells::of(now.iter().map(|id| ShortId::of(id).value()), 6_000));
        }
    }

    #[test]
    fn a_small_bank_keeps_little_and_a_large_one_is_bounded() {
        let sized = |len: usize| 12 * cache_size(len) + estimate::ESTIMATE_BYTES;
        assert!(sized(0) <= 2 * 1024);
        assert!(sized(1_000) <= 4 * 1024, "{}", sized(1_000));
        assert!(sized(1_000_000) <= 64 * 1024);
        assert!(sized(usize::MAX / 2) <= 64 * 1024);
    }
}
