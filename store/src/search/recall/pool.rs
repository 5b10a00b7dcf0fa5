//! Takes an index's best candidates in a way that does not depend on the order in which lessons arrived.
//!
//! An index breaks ties by slot, which differs between nodes. Lessons that follow one template often tie.

use super::HitSource;

/// The candidates among which a long tie is broken.
const MAX_TIED: usize = 1_024;

/// Slots and their scores, best first.
pub(super) type Pool = Vec<(u32, f32)>;

/// Calls `search` for enough candidates that [`cut`] need not choose among the members of a tie by slot.
pub(super) fn fetch(size: usize, search: impl Fn(usize) -> Pool) -> Pool {
    let mut pool = search(size.saturating_add(1));
    let Some(&(_, first_left_out)) = pool.get(size) else { return pool };
    pool.retain(|(_, score)| *score > first_left_out);
    // A tie among the weaker half is left out as a whole.
    if pool.len() >= size / 2 { pool } else { search(MAX_TIED.max(size)) }
}

/// The best `size` slots. `tie` orders equal scores, smaller first.
pub(super) fn cut(mut pool: Pool, size: usize, tie: Option<&dyn Fn(HitSource) -> [u8; 32]>) -> Vec<u32> {
    if let Some(tie) = tie
        && pool.len() > size
    {
        pool.sort_by_cached_key(|(slot, _)| tie(HitSource::Slot(*slot)));
        pool.sort_by(|(_, a), (_, b)| b.total_cmp(a));
    }
    pool.into_iter().take(size).map(|(slot, _)| slot).collect()
}
