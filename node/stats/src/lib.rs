//! Bounded counters: [`errors`] counts what agents run into, [`usage`] is saved for `folklore stats`, [`run_ledger`] has
//! the outcomes of runs with their lessons, [`cost`] adds up one run, [`ended_runs`] gives pass rates and costs, and
//! [`metrics`] is served to Prometheus.

pub(crate) mod agents;
pub(crate) mod billing;
pub(crate) mod cost;
pub(crate) mod counts_file;
mod days;
pub(crate) mod ended_runs;
pub(crate) mod errors;
pub(crate) mod given_counts;
pub(crate) mod line_log;
pub mod metrics;
pub(crate) mod routine_calls;
pub(crate) mod run_ledger;
mod token_counters;
pub(crate) mod turn_files;
pub(crate) mod usage;
