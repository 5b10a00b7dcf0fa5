//! Turns runs into lessons. See `docs/concepts/learning.md`.
//!
//! # Vocabulary
//!
//! - A *run* is an agent's work on one task. Its *grade* has an outcome, and perhaps a *correction*, which says what
//!   would have been right.
//! - A *job* is a durable request that a model, the *writer*, read a run. [`job_plan`] decides which jobs a run gets.
//! - The writer has a *mode* for each kind of learning ([`writer`]). In a *reflection*, it sees the current lessons
//!   too, and changes them. A lesson that it works out from many runs is a *rule*.
//! - In *induction* ([`induction`]), it draws lessons from a run's outcome without seeing the current ones.
//! - An *episode* ([`episodes`]) is an error that recurred or was overcome. The agent at work is asked for its lesson.
//! - The *extractor* finds the fixes of errors without a model.
//!
//! [`teaching`] decides what a lesson confirms or replaces, and [`ingest`] redacts, deduplicates and commits the drafts of
//! every author.
//!
//! # Example
//!
//! A fleet's agent books a refund to `returns`. Its grader says: "A damaged parcel is booked to the reserve account."
//!
//! 1. [`job_plan::plan_jobs`] sees the correction, and plans one reflection and no induction.
//! 2. [`writer`] queues the job on disk. The grader gets its reply without waiting for the model.
//! 3. The [`worker`], which runs the jobs of every mode, calls the model. The prompt has the run, its
//!    correction, the agent's earlier runs and the current lessons.
//! 4. The writer adds "Book damaged parcels to `reserve`". Its answer passes the checks, because it quotes the
//!    correction and invents no command.
//! 5. [`ingest`] signs and stores the lesson. Peers get it, and [`crate::recall`] can select it.

pub(crate) mod ending;
pub(crate) mod episodes;
pub(crate) mod induce;
pub mod induction;
pub(crate) mod ingest;
pub(crate) mod job_plan;
pub(crate) mod lines;
pub(crate) mod live_run;
pub(crate) mod mistake_joins;
pub(crate) mod obstacle;
pub(crate) mod questions;
pub(crate) mod rejection;
pub(crate) mod render;
pub(crate) mod run_finder;
pub(crate) mod run_log;
pub(crate) mod scan;
pub(crate) mod screening;
mod source_id;
pub(crate) mod teaching;
pub mod worker;
pub(crate) mod writer;
