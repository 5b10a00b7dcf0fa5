//! Decides what a run is given at each event, and what its end writes, whichever route has recorded it.
//!
//! The [`Advisor`] chooses the searches for an [`Occasion`], and renders their results. [`end_run`] ends a run, and
//! also takes a grade that comes after the end. The routes in `event-handlers` and `api-handlers` call both.
//!
//! Searching and filtering lessons belongs in `recall`, and a run's stored state in `run-log`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod advisor;
mod ending;

pub use self::{
    advisor::{
        AdviceSearch, Advisor, BriefingAdvice, CHARS_PER_TOKEN, FinishedCall, Occasion, is_own_part, own_calls,
        places::{PLAYBOOK_BUDGET, RUN_BUDGET},
    },
    ending::{FinishedRun, RunEnd, RunTally, end_run},
};
