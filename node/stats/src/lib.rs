//! Counts the errors, outcomes and costs of runs, in bounded counters.
//!
//! [`errors`] counts what agents run into, [`usage`] is saved for `folklore stats`, [`run_ledger`] has the outcomes of
//! runs with their lessons, [`cost`] adds up one run, [`ended_runs`] gives pass rates and costs, and [`metrics`] is
//! served to Prometheus.
//!
//! Answering a request for statistics belongs in `api-handlers`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod agents;
mod billing;
mod cost;
mod counts_file;
mod days;
mod ended_runs;
mod errors;
mod given_counts;
mod line_log;
mod metrics;
mod routine_calls;
mod run_ledger;
mod token_counters;
mod turn_files;
pub mod usage;

pub use self::{
    agents::AgentKey,
    cost::{CostMeter, Measured, MeteredStep, RunFigures, is_tool_call, reported_turn},
    counts_file::{CountsFile, short_hash},
    ended_runs::{
        EndedKind, EndedRun,
        lesson_uses::{CountedLessons, LessonKey, LessonUses, UseCounts},
    },
    errors::{
        counted::{counted_causes, independent, learnable_tags},
        example::{example_of, tool_name, with_command, with_fix},
        history::{ErrorHistory, Recurrence},
        occurrences::{CountedError, ErrorSource},
    },
    given_counts::GivenCount,
    line_log::LineLog,
    metrics::{
        Direction, MAX_BANK_LABELS, Metrics, MetricsState, bank_label,
        health::{BankSample, HealthSample, QueueSample, ReviewSample},
        induction::{Meter, Used},
        mistakes::MistakesSample,
    },
    routine_calls::CallOutcome,
    run_ledger::{BankLesson, Counted, RunKey, RunLedger},
    usage::{
        Usage,
        control::{ConversationCounts, Row},
        writer_calls::{Billed, WriterCall},
    },
};
