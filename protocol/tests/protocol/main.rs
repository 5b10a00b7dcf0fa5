//! The protocol's integration tests. `corpus.rs` is a separate binary because it installs its own allocator.

mod attempts;
mod contract;
mod introductions;
mod node;
mod runs;
mod vectors;
