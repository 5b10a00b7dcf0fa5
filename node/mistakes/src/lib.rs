//! Gives each mistake of an agent one identity at all sites, and counts whether it comes back.
//!
//! The writer asks for the [known](Mistakes::known) mistakes, and [records](Mistakes::record) what each run that it has
//! read got wrong. That goes into this site's `journal`, which never leaves the site. The journal's totals are
//! published as entries by comparing them with what the bank has, so a crash only delays them. A [`Ledger`] is a pure
//! function of all sites' entries. The entries' format is in `recall`, and the model's prompts are in `writer`.
//!
//! # Example
//!
//! 1. During a partition, site A records "Refunds a fee without checking the account's age", and site B records "Skips
//!    the age check before a refund". Each links the line that it has added to the playbook.
//! 2. After the heal, a model sees both names and [joins](Mistakes::join) them.
//! 3. Both sites now list one mistake that was seen twice. Its fix is the line into which the two were merged.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod comparison;
mod fixes;
mod journal;
mod ledger;
mod publishing;
mod service;
mod totals;

pub use self::{
    comparison::OpenComparison,
    ledger::{Ledger, Mistake},
    service::{
        IneffectiveFeedback, KnownMistake, MistakeAgent, MistakeRef, MistakenRun, Mistakes, Occurrence, WriterResponse,
    },
};
