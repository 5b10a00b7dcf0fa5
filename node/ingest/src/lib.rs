//! Redacts, deduplicates, signs and stores new lessons and finished runs.
//!
//! Every lesson and finished run that this node writes passes through here, whether it comes from `teach`, `end`,
//! `import`, `induce`, a model job or a hook. `pipeline` drives the stages: `redaction`, `extract`, `dedup` and
//! `commit`. The *extractor* finds the fixes of errors without a model. All calls block, and a success is durable.
//!
//! [`Ingest`] is the entry point. [`Teacher`] decides what a lesson confirms or replaces, and [`waiting`] keeps the
//! lessons that need a person's review.
//!
//! Having a model draft lessons belongs in the crate `writer`, and the queue of its calls in `model-jobs`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod bulk;
mod commit;
mod damage;
mod dedup;
mod dry_run;
mod error;
mod examples;
mod extract;
pub mod import_history;
mod imports;
mod jobs;
mod left_out;
pub mod lines;
mod origins;
mod personal;
mod pipeline;
mod pool_state;
mod pooling;
mod prepare;
mod proposed_removals;
mod provenance;
mod provenance_index;
pub mod questions;
mod redaction;
mod relabel;
mod results;
mod revision_journal;
mod revisions;
mod runs;
mod service;
mod signer;
mod source_id;
mod sources;
mod streaks;
mod teaching;
mod transcripts;
pub mod unattended;
pub mod upload;
mod value_log;
pub mod waiting;
mod write_tokens;

pub use self::{
    bulk::{Bulk, MAX_REPORTED},
    commit::Ingest,
    damage::RedactionLoss,
    dry_run::prompt_view,
    error::IngestError,
    examples::{
        ExampleRow, GradedRun,
        precedents::{GradedCase, LiveCase},
        upgrade::OldExamples,
    },
    extract::{ExtractorBackend, is_label_free},
    import_history::{ImportLog, LoggedImport, RecentImports, Reflected},
    jobs::JobOutput,
    left_out::OmissionReason,
    lines::{LinePosition, Rewrite},
    personal::SharedRule,
    pipeline::PipelineReport,
    pooling::maintain_pools,
    prepare::Rejected,
    questions::{Answer, KeptQuestion, Questions, Topic},
    revision_journal::NewVersion,
    source_id::SourceId,
    sources::{LinkedLesson, Relation},
    teaching::{
        Teacher, links,
        project_lesson::{ProjectLesson, closest_lesson},
        replacement::MAX_REPLACED,
        successor::{ProjectSource, Replaced, Role, Sharing, Stated, SuccessorLesson, rewording},
        text::{add_expiry, sounds_temporary, title},
        waiting_line::Destination,
    },
    transcripts::is_continued,
    upload::{Upload, Uploads},
    waiting::{Doubts, LessonPlacement, WaitingBanks, WaitingLesson},
};
