//! What Folklore needs from the operating system, with one meaning on Linux, macOS and Windows.
//!
//! Each module holds the portable part of a topic, and takes the rest from `unix.rs` or `windows.rs`.

pub mod dirs;
pub mod file;
pub mod lock;
pub mod private;
pub mod process;
mod replace;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod sys;
pub mod text;

pub use replace::Replacement;
pub use sys::uptime;
