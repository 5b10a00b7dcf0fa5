//! `folklore hook`, driven the way coding agents drive it.

mod briefing;
mod callers;
mod clients;
mod contracts;
mod control;
pub mod conversation;
mod danger;
mod episodes;
mod findings;
mod injection;
mod invitation;
mod locking;
mod operator;
mod outcomes;
mod privacy;
mod prose;
mod recordings;
mod reliability;
mod retention;
mod scope;
mod sharing;
mod slow_disk;
mod triggers;
mod unasked;
pub(crate) mod unattended;
mod upkeep;
mod why;
