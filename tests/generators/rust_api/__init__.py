"""Lists the public Rust API of each published crate, so that a change to it shows in review."""
