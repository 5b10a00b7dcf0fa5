//! Anti-entropy: two peers find the difference of their record sets, at a cost proportional to that difference.
//!
//! # Stages
//!
//! A session falls through these stages until one succeeds.
//!
//! 1. **Roots.** Equal Merkle roots end it, in the handshake or after one 119-byte `Compare` exchange.
//! 2. **Sketch.** A rateless invertible Bloom lookup table, or IBLT (Yang, Gilad, Alizadeh: *Practical Rateless Set
//!    Reconciliation*, SIGCOMM 2024); see [`crate::model::sketch`]. Decoding needs about 1.36 cells per differing id,
//!    whatever the set size.
//! 3. **Salted sketch.** The same, with short ids rehashed under nonces from both sides.
//! 4. **Tree walk.** A descent of the Merkle tree, which always terminates.
//!
//! # A session
//!
//! The *initiator* sends a batch of cells sized by the difference in record counts. The *responder* subtracts its own
//! cells and tries to decode. On success it lists the records that the initiator lacks: one round trip. Otherwise it
//! asks for more, adding a 640-byte difference estimator unless decoding came close. The second batch suffices 999
//! times in 1,000. Periodic and manual syncs send only the root first.
//!
//! Both sets may change during a session. The responder subtracts its current cells on each attempt. The initiator
//! works from a snapshot, and restarts if it needs more cells after its set has changed.
//!
//! Missing records go on the want list for [`crate::fetch`]. After a reconnect that list is drained before a new
//! session starts, so a flapping link pays for reconciliation once.
//!
//! # Differences from the paper
//!
//! The first sketch is unsalted, because its cells are maintained incrementally. A per-bank key would add nothing:
//! record ids already hash the bank id, and a member can craft a collision in 2^32 hashes either way. Using an id's
//! first eight bytes also lets the Merkle tree resolve short ids without another index.
//!
//! Cells have no count, which saves a tenth of the bytes. The check value identifies pure cells, and a lookup shows
//! which side has an id.
//!
//! # Verification
//!
//! A decoded difference is accepted only if:
//! * peeling empties every cell and yields no id twice;
//! * no short id matches several of the responder's records;
//! * it explains the difference in record counts;
//! * after fetching, it explains the difference in the 128-bit set checksums. Colliding short ids cancel in the cells
//!   but not in the checksum.
//!
//! On failure the session moves to the next stage. The responder sends `Done` only after all four checks, so false
//! cells only prolong the sender's own session.
//!
//! # Hostile peers
//!
//! | attack | defence |
//! | --- | --- |
//! | colliding short ids | verification, then a salt, then the tree walk |
//! | endless cells | capped by [`MAX_SESSION_CELLS`] and by the combined set size |
//! | a false record count | only sizes the first batch, and fails verification |
//! | random cells | peeling is bounded, and is retried only once the cell count has grown |
//! | announcing ids, then leaving | a full want list evicts entries without a connected source |
//! | many large sessions | [`MAX_LARGE`] per bank, then the tree walk, which buffers no cells |
//! | repeated salts | one per [`SALTED_EVERY_MS`] and bank, then the tree walk |
//! | withholding records | other sources are tried, and the session does not complete |
//!
//! # Cost
//!
//! | per | cost |
//! | --- | --- |
//! | differing id | 1.36 to 1.6 cells of 12 bytes, plus 8 bytes if the initiator lacks it |
//! | session | 145 bytes; a second round trip adds 190 and the estimator |
//! | inserted record | about 15 cell updates, 0.25 µs |
//! | bank | one cached cell per 4 records (64 to 4,096), a 640-byte estimator, 8 bytes per record |
//! | session beyond the cache | one incremental pass over the short ids on each side ([`encoding`]) |
//!
//! Measured by `cargo bench -p folklore-protocol --bench reconcile`.

mod encoding;
mod initiator;
mod responder;
mod session;
mod state;
#[cfg(test)]
mod tests;
mod walk;

pub(crate) use self::{responder::CellBatch, session::Opening, state::Reconciler, walk::OfferBatch};

/// Smallest first batch: 336 bytes, which decode ten differences 97% of the time.
const MIN_CELLS: usize = 28;
/// Extra cells (672 bytes) in the second batch. They raise its success rate from 99% to 99.9%, measured for differences
/// of 10 to 2,000.
const SPARE_CELLS: usize = 56;
/// Maximum cells per session: 3 MiB, enough for 190,000 differences. Beyond that the tree walk costs little more.
const MAX_SESSION_CELLS: usize = 1 << 18;
/// Batches after which the initiator falls back to the tree walk.
const MAX_BATCHES: u32 = 8;
/// Maximum concurrent inbound sessions per bank that exceed the cell cache.
const MAX_LARGE: usize = 4;
/// Minimum interval between salted encodings of a bank. Each takes 0.5 s per million records.
const SALTED_EVERY_MS: u64 = 5_000;
