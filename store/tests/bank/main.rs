//! The bank on disk, used through its public interface as a node uses it.

mod common;
mod damage;
mod dump;
mod faults;
mod forget;
mod kill;
mod large;
mod logs;
mod made;
mod missing;
mod model;
mod restore;
mod upkeep;
mod verify;
mod writing;
