//! Reaches a daemon from another process, and starts or replaces it.

pub(crate) mod detach;
pub(crate) mod outdated;
pub(crate) mod remote;
