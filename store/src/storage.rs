//! Durable storage of records, lessons, runs and jobs. Independent of search and extraction.

pub mod bank;
mod compression;
pub mod error;
pub mod frame;
pub mod jobs;
mod packer;
pub mod runs;
pub mod shard;
