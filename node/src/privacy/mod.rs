//! Keeps private things private. [`sanitize`] decides what a text may contain, and [`readers`] who may read a lesson.
//! [`personal`] marks the lessons that stay with their user, and [`run_policy`] decides which rules apply to a run.

pub(crate) mod personal;
pub(crate) mod readers;
pub(crate) mod run_policy;
pub(crate) mod sanitize;
