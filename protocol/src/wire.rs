//! Messages and their limits, as specified in `protocol/WIRE-FORMAT.md`. Contains no protocol state.

pub mod attempts;
pub(crate) mod capabilities;
mod limits;
pub mod message;
pub(crate) mod presence;
pub(crate) mod query;
pub mod run_log;
pub(crate) mod survey;
pub(crate) mod threads;
pub(crate) mod validate;
