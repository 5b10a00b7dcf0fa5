//! Corrections and conflicts, on members that exchange records only when a test says so.

mod conflicts;
mod corrections;
pub mod member;
mod property;
