//! The simulator's integration tests, linked as one binary.

mod admission;
mod announce;
mod baselines;
mod cli;
mod compat;
mod conclusion;
mod experiment;
mod figures;
mod harness;
mod introductions;
mod laboratory;
mod mailbox;
mod measures;
mod planted;
mod policy;
mod query_only;
mod quiet;
mod real;
mod reconcile;
mod scenario_file;
mod scenario_values;
mod shipped;
mod swarm;
mod sweep;
mod toy;
mod useful;
