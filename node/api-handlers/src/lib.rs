//! Answers the API's requests about lessons, runs and banks, by combining the crates that store, recall and learn.
//!
//! Each service, such as `lessons`, `runs`, `grades` or `import`, is a struct in its own module and holds only the
//! handles that it needs. [`Services`] wires them together, and [`Memory`] is the handle on all of them. A call
//! succeeds only once its effect is durable, and disk access runs on blocking threads.
//!
//! The request and response types belong in `api`, routes and permissions in `api-server`, and the handling of hook and
//! gateway events in `event-handlers`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod admin;
mod agents;
mod agents_md;
mod attempts;
mod backlog;
mod briefings;
mod context;
mod curation;
mod cure;
mod erasure;
mod erasure_notice;
mod grades;
mod history;
mod import;
mod inbox;
mod induce;
mod jobs;
mod lessons;
mod memory;
mod mistakes;
mod questions;
mod recall;
mod relearning;
mod restoration;
mod retention;
mod rule_upkeep;
mod run_erasure;
mod run_finder;
mod run_names;
mod runs;
mod scripts;
mod services;
mod stats;
mod tables;
mod threads;
mod tidy;
mod waiting;

pub use self::{
    admin::{
        advice::{REMEDY, limitation},
        load::check_losses,
        recovery::Opening,
        stores::check_closed_stores,
    },
    cure::wording::write_cure,
    erasure::{drop_run, erase, restored::repeat_erasures},
    grades::Grades,
    history::search::Readable,
    import::{ImportOptions, cases::case_of_row},
    memory::Memory,
    questions::{answer, list},
    restoration::restore,
    retention::Retention,
    services::{MemoryParts, Services},
    tables::{lacks_column, read_cases},
};
