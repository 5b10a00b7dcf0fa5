//! Decides when background tasks run.
//!
//! [`activity`] lets a task sleep while nothing happens, through a [`Pacer`]. [`timing`] lets tests shorten intervals,
//! extend deadlines and lower size limits. The tasks themselves belong in the crates whose work they do.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

pub mod activity;
pub mod timing;

pub use self::activity::{Busy, Pacer};
