//! A deterministic simulator for Folklore clusters, with a virtual clock, network and disk.
//!
//! It drives the production [`folklore_protocol::Node`]. All randomness derives from one seed, so any run can be
//! replayed.
//!
//! A [`scenario`] describes an [`experiment`], which runs in a [`world`]. Its events are turned into metrics by
//! [`measure`], aggregated in [`results`] and rendered by [`report`]. [`swarm`] and [`shrink`] search for failing
//! scenarios, and [`real`] runs a scenario on real daemons. [`many_sites`] is a separate, smaller model of what
//! a large fleet spends on safety checks and merges.

pub mod agents;
pub mod baseline;
pub mod checks;
pub mod clock;
mod connection;
pub mod disk;
pub mod experiment;
pub mod fact;
pub mod figures;
mod heap;
pub mod library;
pub mod link;
pub mod many_sites;
pub mod measure;
mod number;
pub mod observe;
pub mod plant;
pub mod query_only;
pub mod real;
pub mod report;
pub mod results;
pub mod runner;
pub mod scenario;
pub mod seeds;
pub mod shrink;
pub mod swarm;
pub mod sweep;
pub mod trace;
pub mod world;
