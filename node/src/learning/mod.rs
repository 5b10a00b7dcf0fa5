//! Turns runs and conversations into lessons.
//!
//! A lesson has one of three authors: the agent at work ([`episodes`]), a model that reads a finished run or
//! conversation ([`induction`] and [`reflections`]), or the rules. Every lesson is then redacted, deduplicated and
//! committed by [`ingest`]. See `docs/concepts/learning.md`.

pub(crate) mod episodes;
pub(crate) mod induce;
pub mod induction;
pub(crate) mod ingest;
pub(crate) mod job_plan;
pub(crate) mod reflections;
pub(crate) mod run_finder;
pub(crate) mod scan;
pub(crate) mod screening;
mod source_id;
