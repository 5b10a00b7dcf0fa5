//! Has the configured model judge the lessons of other nodes, in the background. That can only add a hold.
//! In a bank whose owner allows it, the members share this work in [`panels`], and sign what they find harmless. There,
//! the [`judge`] also shares such holds, and clears those that prose caused.
//!
//! The rules know English and the words of commands, whereas a model reads any wording. Screening needs no durable
//! queue, because the lessons that have no verdict are its queue.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod check;
mod incoming;
mod judge;
mod panels;
mod prompt;
mod service;

pub use self::service::Screening;
