//! Keeps private things private. [`sanitize`] decides what a text may contain, and [`readers`] who may read a lesson.

pub(crate) mod readers;
pub(crate) mod sanitize;
