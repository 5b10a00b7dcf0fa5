//! Run sharing: live replication of active runs, and downloads of finished ones.
//!
//! A node advertises its active runs to a few neighbours, which copy the steps so that a run outlives its node.
//!
//! ```text
//! publisher                 follower
//!   Run(head, about)   ->     stores the head       Effect::RunHeard, Event::RunHeld
//!                      <-   RunFetch(step, offset)
//!   RunSteps(pieces)   ->     stores whole steps    Effect::StoreSteps, Event::RunHeld
//! ```
//!
//! A step can exceed a message, so it is sent in pieces and reassembled in memory. Requests are retried on timeout. A
//! lost head is repaired by the run's next step or the next anti-entropy round.

pub(crate) mod download;
pub(crate) mod follower;
mod placement;
pub(crate) mod publisher;
