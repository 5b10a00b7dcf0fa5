//! Stored runs.

pub(crate) mod archive;
