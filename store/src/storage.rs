//! Durable storage of records, lessons, runs and jobs. Independent of search and extraction.

pub mod bank;
mod compression;
pub mod error;
pub mod frame;
pub mod jobs;
pub mod runs;
