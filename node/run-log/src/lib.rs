//! What this node keeps of each run, as the typed entries of the store's [run log](folklore_store::run_log).
//!
//! | entries | of a conversation | of a recorded or imported run |
//! | --- | --- | --- |
//! | its steps and its outcome | yes | no: the bank has them, because peers may fetch them |
//! | its [`setup`], its usage, what it was given and its scripts' calls: a [`session`] | yes | while a recorded run is open, in a second file |
//! | its [`feedback`] | yes | yes |
//! | its [`case`] for the writer, which refers to its steps | yes | yes |
//!
//! Peers are served from the bank alone, so no peer request can reach these files.
//!
//! [`RunLog`] has the files, and a [`LiveRun`] is one open run. An *episode* ([`episodes`]) is an error that recurred
//! or was overcome. The agent at work is asked for its lesson.
//!
//! Choosing lessons belongs in `recall`. Deciding what a run gets at an event, and ending it, belongs in
//! `run-lifecycle`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod annotations;
mod case;
mod corrections;
pub mod episodes;
mod feedback;
mod grade;
mod live_run;
mod log;
mod names;
mod session;
mod setup;
mod source;
mod state;
mod verdicts;

pub use self::{
    annotations::is_annotation,
    case::{CaseSteps, CaseSummary, Excerpt, KeptCase, StepsLocation, StoredCase},
    corrections::RunCorrections,
    episodes::{
        Episodes, StepContext,
        answer::{Authored, unknown_episode},
        deferred::DeferredWrites,
        record::{Episode, EpisodeState},
        trial::{ToolCall, Trial},
        watch::Watch,
    },
    feedback::RunFeedback,
    grade::{CaseGrade, Complaint, Correction, CorrectionText, Rank},
    live_run::{
        LiveRun, LiveRuns,
        given::LessonInReply,
        meter::{ReportedCall, measured, row_of},
        recorded::file_id,
        setup::{RunSetup, RunTools},
        steps::StepFacts,
    },
    log::{DIR, RunFile, RunLog, id_at, is_conversation, is_open_recorded_run, open_recorded_run_id},
    names::{given_name, is_clients_name, listed_name, names_of, shown_id},
    session::{AgentContext, LogEntry, MAX_TRACE_TURNS, OfferedLesson, Session, parts::Overtaken},
    source::{CaseSource, HeldOut, Inquiry, Relearning},
    verdicts::{EvaluatorVerdict, Verdicts},
};
