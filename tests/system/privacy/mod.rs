//! What is private reaches no remote, what is erased is gone, and what is backed up comes back.

mod checkout;
mod damaged_files;
mod erasure;
mod home_files;
mod leaks;
pub mod machine;
mod paths;
mod personal;
mod scanned;
