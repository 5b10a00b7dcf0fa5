//! Reports on the fleet's [mistakes](crate::mistakes), and tells the other sites about this one's.

mod metrics;
mod publisher;
mod report;
mod unresolved;
