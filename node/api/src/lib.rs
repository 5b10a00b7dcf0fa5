//! The request, response and error types that the CLI and the HTTP API share, with a module for each topic. The routes
//! are in `api-server`, and the code that answers a request is in `api-handlers`.
//!
//! Their JSON is a stable interface: fields may be added but never renamed. Requests reject unknown fields, so a
//! misspelt option is an error. Responses ignore them, so an older client works with a newer node.
//!
//! Ids are strings: CIDs for lessons, hex for banks and peer ids for nodes. Requests accept any unique prefix of a
//! lesson or bank id that has at least [`MIN_ID_PREFIX`] characters.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod agent_stats;
mod banks;
mod briefing;
mod context;
mod correction;
mod cost;
mod cure;
mod dashboard;
mod diff;
mod episodes;
mod error;
mod example;
mod feedback;
mod grade;
mod handbook;
mod health;
mod import;
mod import_history;
mod import_notes;
mod induction;
mod json;
mod lesson_runs;
mod lessons;
mod limits;
mod listing;
mod mailbox;
mod members;
mod mistakes;
mod network;
mod past_cases;
mod places;
mod precedents;
mod prompt;
mod questions;
mod recall;
mod restore;
mod retention;
mod review;
mod routine;
mod rule_files;
mod run_feedback;
mod runs;
mod schema;
mod script;
mod shard;
mod shared_playbook;
mod spelling;
mod spending;
mod state;
mod stats;
mod status;
mod step_usage;
mod store_errors;
pub mod supersede;
#[cfg(test)]
mod tests;
mod text;
mod threads;
mod ticket;
mod tickets;
mod tidy;
mod time;
mod tokens;
mod trail;
mod transfer;
mod undelivered;
mod upload;
pub mod version;
mod why;

pub use self::{
    agent_stats::*,
    banks::*,
    briefing::*,
    context::{ContextRequest, ContextResponse, OtherBanks, UpcomingRun},
    correction::*,
    cost::*,
    cure::*,
    dashboard::*,
    diff::*,
    episodes::*,
    error::*,
    example::*,
    feedback::*,
    grade::*,
    handbook::*,
    health::*,
    import::*,
    import_history::*,
    import_notes::*,
    induction::*,
    json::without_surrogates,
    lesson_runs::*,
    lessons::*,
    limits::*,
    listing::*,
    mailbox::*,
    members::*,
    mistakes::*,
    network::*,
    past_cases::*,
    places::*,
    precedents::*,
    prompt::*,
    questions::*,
    recall::*,
    restore::*,
    retention::*,
    review::*,
    routine::*,
    rule_files::*,
    run_feedback::*,
    runs::*,
    schema::Outcome,
    script::*,
    shard::*,
    shared_playbook::*,
    spelling::{dropped_code_points, spelling_warning},
    spending::*,
    state::*,
    stats::*,
    status::RerankingInfo,
    step_usage::*,
    store_errors::unresolved,
    supersede::{ClosestLesson, SupersedeEffect, SupersedeRequest, SupersedeResponse, SupersededLesson},
    text::{EVIDENCE_FOOTER, FOOTER, QUOTE, add_remark},
    threads::*,
    ticket::{Credential, MAX_ADDRESS_BYTES, MAX_ADDRESSES, Ticket, TicketError},
    tickets::Tickets,
    tidy::*,
    time::TimeMs,
    tokens::*,
    trail::*,
    transfer::*,
    undelivered::{DeliveryState, UndeliveredCounts, UndeliveredGrade},
    upload::*,
    version::Build,
    why::*,
};
