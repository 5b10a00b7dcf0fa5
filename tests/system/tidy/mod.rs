//! `folklore tidy`, with the test in the place of the user's agent.

mod agent;
pub mod checkout;
mod model;
mod notes;
mod team;
