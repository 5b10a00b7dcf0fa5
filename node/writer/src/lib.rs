//! The *writer*: a model that reads runs and writes lessons. Every job takes the same steps, and its [mode](modes)
//! supplies what differs.
//!
//! | step | where | what happens |
//! | --- | --- | --- |
//! | queue | `Intake` | a [`CapturedRun`] is kept as *evidence*, and gets a job now, later or never |
//! | choose | [`job`], `Evidence`, `KnownLessons` | the job's *window* is filled with other runs, and with lessons |
//! | render | [`reflection`], `render` in `model-jobs` | they are fitted into a prompt |
//! | ask, check | [`asking`] | the model answers, and gets an objection if it must |
//! | redact, commit | [`commit`] | its lessons are stored, and linked to their runs |
//!
//! All calls block, except those to the model.
//!
//! [`LessonWriter`] holds these parts together. The queue, its budget and its retries belong in `model-jobs`.
//! Redacting, deduplicating and signing the drafts of every author belongs in `ingest`. See
//! `docs/concepts/learning.md`.
//!
//! # Vocabulary
//!
//! - A *run* is an agent's work on one task. Its *grade* has an outcome, and perhaps a *correction*, which says what
//!   would have been right.
//! - The writer has a *mode* for each kind of learning. In a *reflection*, it sees the current lessons too, and changes
//!   them. A lesson that it works out from many runs is a *rule*.
//!
//! # Example
//!
//! A fleet's agent books a refund to `returns`. Its grader says: "A damaged parcel is booked to the reserve account."
//!
//! 1. `plan_jobs` in `model-jobs` sees the correction, and plans one reflection and no induction.
//! 2. The writer queues the job on disk. The grader gets its reply without waiting for the model.
//! 3. The worker of `model-jobs` calls the model. The prompt has the run, its correction, the agent's earlier runs and
//!    the current lessons.
//! 4. The writer adds "Book damaged parcels to `reserve`". Its answer passes the checks, because it quotes the
//!    correction and invents no command.
//! 5. `ingest` signs and stores the lesson. Peers get it, and `recall` can select it.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

/// The text of a file in the `prompts` folder beside the calling source file.
macro_rules! prompt {
    ($name:literal) => {
        include_str!(concat!("prompts/", $name, ".txt"))
    };
}

mod asking;
mod case;
mod case_store;
mod commit;
mod complaints;
mod erasure;
mod evidence;
mod feedback;
mod feedback_context;
mod followed;
mod held_out;
mod imported_cases;
mod input;
mod intake;
mod interest;
mod job;
mod job_context;
mod job_subject;
mod kept_corrections;
mod known;
mod ledger;
mod lesson_writer;
mod loader;
mod lost_rules;
mod merges;
mod mistake_joins;
mod modes;
pub mod queue;
mod reading_plan;
mod reflection;
mod removals;
mod replay;
mod results;
mod rewrites;
mod run_selection;
mod sample;
pub mod scan;
mod settlement;
mod support;
mod terms;
mod upgrade;
mod visits;
mod withdrawal;

pub use self::{
    case::{CapturedRun, imported_conversation, is_masked},
    complaints::{imported::ImportedReplies, job::ConversationCases},
    evidence::{case_log, imported::MAX_IMPORTED_CASES},
    feedback::{FeedbackOn, add_current_grade},
    input::JobInput,
    intake::{
        Taken,
        imported_case::ImportedCase,
        imports::{Added, CaseImport, Reading},
    },
    lesson_writer::LessonWriter,
    loader::Loader,
    merges::Merges,
    mistake_joins::MistakeJoins,
    modes::{conversation::prompt::estimated_tokens, playbook::MAX_CHARS},
    reading_plan::MAX_SAMPLE_CALLS,
    reflection::prompt::prompt_view,
    scan::{Scan, ScanOptions, cost::Cost, projects::ScannedProject, totals::RecurringError},
    upgrade::move_into_run_log,
};
