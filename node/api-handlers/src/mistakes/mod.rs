//! Reports on the fleet's mistakes, and tells the other sites about this one's.

mod metrics;
mod publisher;
mod report;
mod unresolved;
