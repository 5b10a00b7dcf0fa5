//! run-lifecycle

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
