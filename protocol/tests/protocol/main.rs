//! The protocol's integration tests. `corpus.rs` is a separate binary because it installs its own allocator.

mod access;
mod attempts;
mod contract;
mod disclosure;
mod duties;
mod fixture;
mod introductions;
mod node;
mod owners;
mod presence;
mod results;
mod roster;
mod routing;
mod rulebook;
mod runs;
mod surveys;
mod threads;
mod trust;
mod vectors;
