//! Bounded counters: [`usage`] is saved for `folklore stats`, and [`metrics`] is served to Prometheus.

pub mod metrics;
pub(crate) mod usage;
