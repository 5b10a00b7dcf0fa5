//! Runs agents' scripts round by round, each in a process of its own. The agent's client makes the calls.
//!
//! [`Scripts`] starts and resumes them. [`routine`] reads a lesson as a function that a script can call, `permissions`
//! reads which calls a model's request allows, and `account` writes the text that the model gets at the end.
//!
//! The JavaScript sandbox and the check of each call belong in `script-engine`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod account;
mod inner_steps;
mod judgement;
mod permissions;
mod processes;
mod recent;
mod report_files;
pub mod routine;
mod service;
pub mod source;

pub use self::{
    account::{trouble_in, without_account},
    inner_steps::{INNER_MARK, ScriptReport, is_inner},
    permissions::gate_of,
    processes::ENGINE_ARGUMENT,
    routine::RoutineVersion,
    service::Scripts,
};
