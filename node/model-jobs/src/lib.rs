//! The durable queue of calls to a language model, and the prompts of induction.
//!
//! A *job* is a durable request that a model read a run. In *induction*, the model draws lessons from a run's outcome
//! without seeing the current lessons.
//!
//! | module | job |
//! | --- | --- |
//! | `job_plan` | [`plan_jobs`] decides which jobs a run gets |
//! | `worker` | runs the queue within a budget, retries, and [asks](ask) the model a [`ModelQuestion`] |
//! | `render` | fits runs into a prompt |
//! | [`induction`] | has the prompts and checks of induction |
//!
//! What a job reads and how its answer changes the lessons belongs in `writer`, which implements [`JobLoader`]. Storing
//! a lesson belongs in `ingest`, and the HTTP clients in `models`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

pub mod induction;
mod job_plan;
mod obstacle;
mod render;
mod worker;

pub use self::{
    induction::{
        answer,
        check::{self, Checked},
        prompt, schema,
        trace::{self, parts::PartCursor},
    },
    job_plan::{JobPlan, Models, ReflectionKind, RunFacts, plan_jobs, rewords_callers_data},
    obstacle::{has_obstacle, is_bare_message, is_refusal, tool_of},
    render::{
        PromptBudget,
        detail::{DETAILS, Detail, PASSED_DETAIL, corrected_details},
        messages::{MIN_SHARED_BYTES, Section},
        quote::{QUOTE, WHOLE, quoted, shortened},
        transcript::{Transcript, Voice},
        turns::{TurnLimits, TurnWriter, Turns},
    },
    worker::{
        Induction, OpenImport,
        budget::Amount,
        calls::{ModelCalls, ModelError},
        direct_call::{Priority, QuestionError, ask_directly},
        job::{Completion, JobLoadError, JobLoader, LoadedJob},
        question::{ModelQuestion, ask, clear_terms, damage_or_none, objection, objections},
        scheduler::run,
        work::{CORRECTION_SUFFIX, FEEDBACK_SUFFIX, InductionPlan, JobMaterial, SAMPLE_SUFFIX, Work},
    },
};
