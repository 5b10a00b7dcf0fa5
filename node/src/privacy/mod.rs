//! Keeps private things private. [`sanitize`] decides what a text may contain, and [`readers`] who may read a lesson.
//! [`personal`] marks the lessons that stay with their user.

pub(crate) mod personal;
pub(crate) mod readers;
pub(crate) mod sanitize;
