//! Counts that the crash tests print. `tests/README.md` has their commands.

use std::fmt;

/// Prints a count, which `--nocapture` shows. Call it before asserting anything about the count.
pub fn counted(what: &str, count: usize, setting: impl fmt::Display) {
    // The test harness may have begun the line.
    println!("\ncounted: {what} = {count} [{setting}]");
}
