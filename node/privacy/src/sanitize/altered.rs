//! Marks an answer that loses characters when it is recorded, such as the joiners of Persian words and of emoji.
//!
//! Its grade comes later, and must not make an example of the misspelt text.

use folklore_store::run::clean;

const NOTE: &str = "\n[invisible characters were removed]";

/// Whether recording changes more of `text` than its line ends.
pub fn would_change(text: &str) -> bool {
    clean(text) != text.replace("\r\n", "\n")
}

pub fn mark(text: &mut String) {
    text.push_str(NOTE);
}

pub fn unmark(text: &mut String) {
    text.truncate(text.trim_end_matches(NOTE).len());
}

pub fn is_marked(text: &str) -> bool {
    text.ends_with(NOTE.trim_start())
}
