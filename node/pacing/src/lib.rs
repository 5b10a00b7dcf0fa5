//! pacing

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

pub mod activity;
pub mod timing;

pub use self::activity::{Busy, Pacer};
