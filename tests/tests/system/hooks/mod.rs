//! `folklore hook`, driven the way coding agents drive it.

mod briefing;
mod contracts;
pub mod conversation;
mod danger;
mod episodes;
mod injection;
mod privacy;
mod reliability;
mod retention;
mod sharing;
mod upkeep;
