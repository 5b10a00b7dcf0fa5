//! Has the configured model judge the lessons of other nodes, in the background. That can only add a hold.
//! In a bank whose owner allows it, the members share this work in [`panels`], and sign what they find harmless. There,
//! the [`judge`] also shares such holds, and clears those that prose caused.
//!
//! [`Screening`] runs this work, `incoming` finds the lessons, and `check` tests the model before its verdicts count.
//!
//! The rules that hold a lesson without a model belong in `recall`. They know English and the words of commands,
//! whereas a model reads any wording.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod check;
mod incoming;
mod judge;
mod panels;
mod prompt;
mod service;

pub use self::service::Screening;
