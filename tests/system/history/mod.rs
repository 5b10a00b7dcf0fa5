//! Corrections and conflicts, on members that exchange records only when a test says so.

mod conflicts;
mod corrections;
mod erasure;
pub mod member;
mod property;
mod routes;
mod withheld;
mod writers;
