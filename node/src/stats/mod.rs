//! Bounded counters: [`errors`] counts what agents run into, [`usage`] is saved for `folklore stats`, and [`metrics`] is
//! served to Prometheus.

pub(crate) mod counts_file;
mod days;
pub(crate) mod errors;
pub mod metrics;
pub(crate) mod usage;
