//! Reports on the fleet's [mistakes](crate::mistakes), and tells the other sites about this one's.

mod publisher;
mod report;
mod unresolved;
