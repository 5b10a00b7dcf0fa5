//! Storage, search, redaction and lesson extraction for a Folklore node.
//!
//! Each layer depends only on the layers listed for it:
//!
//! | layer | public modules | depends on |
//! | --- | --- | --- |
//! | redaction | [`redact`] | |
//! | run model | [`run`] | redaction |
//! | extraction | [`learn`] | run model, comparison of lessons |
//! | storage (`src/storage`) | [`bank`], [`shard`], [`recover`], [`frame`], [`runs`], [`jobs`], [`error`] | run model, redaction |
//! | search (`src/search`) | [`embed`], [`index`], [`recall`], [`eval`] | |
//! | comparison of lessons (`src/sameness`, `src/phrases.rs`) | | search |
//! | examples (`src/example`) | | run model, search |
//! | a fleet's nearest lessons (`src/nearest.rs`) | | search, examples |
//! | catalogue | [`catalogue`] | all of the above |
//! | commit path | [`replica`] | storage, catalogue |

pub mod catalogue;
#[doc(hidden)]
pub mod example;
#[doc(hidden)]
pub mod files;
pub mod learn;
mod mapped;
#[doc(hidden)]
pub mod memo;
#[doc(hidden)]
pub mod nearest;
mod parallel;
#[doc(hidden)]
pub mod phrases;
mod raw;
pub mod redact;
pub mod replica;
pub mod run;
#[doc(hidden)]
pub mod sameness;
pub mod search;
pub mod storage;

pub use search::{embed, eval, index, recall};
pub use storage::{bank, bank::recover, error, frame, jobs, runs, shard};
