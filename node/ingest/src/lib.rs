//! The ingest pipeline: redact, extract, deduplicate, commit.
//!
//! Every lesson and finished run that this node writes passes through here, whether it comes from `teach`, `end`,
//! `import`, `induce`, a model job or a hook. [`Pipeline`] drives the stages: [`redaction`], [`extract`], [`dedup`] and
//! [`writer`]. All calls block, and a success is durable.
//!
//! [`Ingest`] itself signs and commits. Each other job has a type that borrows it:
//!
//! | type | job |
//! | --- | --- |
//! | [`Redaction`] | takes a run's values out of its lessons |
//! | [`RunIngest`] | stores finished runs, with what the extractor learns from them |
//! | [`Results`] | counts runs for their lessons, and publishes the totals |
//! | [`Examples`], [`Pooling`] | keep graded answers, and share them |
//! | [`Revisions`], [`ProposedRemovals`] | sign the changes of rules |
//! | [`WriteTokens`] | limits what a token's holder may claim |

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod bulk;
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
mod writer;

pub use self::{
    bulk::{Bulk, MAX_REPORTED},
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
    writer::Ingest,
};
