//! Keeps graded cases, and counts *precedents*: how often each answer was right in the earlier cases that share a
//! task's words.
//!
//! They are the second form of [examples](folklore_store::example), made from the same situations and given by the same
//! advisor. An agent reads only its own task's words, and labels:
//!
//! ```text
//! | Larkspur Holdings: Tipping 4
//! | Parks Capital: changed to Fees 3 (before that: Main Contractor 15)
//! ```
//!
//! | step | module | what it does |
//! | --- | --- | --- |
//! | keep | `store`, `log`, `limits` | has a `Case` for each graded run, in private files |
//! | pool | `pool`, `pooled`, `set_aside` | adds the other sites' cases, and leaves out those that a rollback has undone |
//! | find | `words`, `shelf`, `search` | groups the cases by the words that they share with a task |
//! | count | `tally`, `accuracy` | counts their answers, and stops where that predicts nothing |
//! | show | `disclosure`, `line`, `replies` | leaves out what may be another customer's text |
//!
//! [`Precedents`] is the entry point. Making a case from a graded run belongs in `ingest`, and giving precedents to a
//! run in `run-lifecycle`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod accuracy;
mod case;
mod disclosure;
mod given;
mod index;
mod labels;
mod limits;
mod line;
mod listing;
pub mod log;
mod pool;
pub mod pooled;
mod replies;
mod search;
mod service;
mod set_aside;
mod shelf;
mod store;
mod tally;
#[cfg(test)]
mod tests;
mod words;

pub use self::{
    case::{Basis, Case, CaseAgent, CaseDecision, CaseId, CaseOrigin, RightAnswer, SituationHashes, WrongAnswer},
    given::{given_counts, label_key},
    index::{CaseIndex, IndexedCase, Query, Reader},
    labels::{Label, Provenance, answer_key, is_prose, labels_of},
    limits::{MAX_AGE, MAX_CASES_OF_AGENT},
    line::{CountedAnswer, Precedent},
    listing::{Listing, has_phrase},
    pool::PeerCase,
    pooled::CaseVersion,
    service::Precedents,
    set_aside::{Period, SetAside},
    store::KeptPrecedent,
};
