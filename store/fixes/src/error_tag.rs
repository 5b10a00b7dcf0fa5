//! The schemes of `error:` tags. `store/fixes/README.md` says when each one is stored and looked up.
//!
//! Stored lessons carry these tags, so a scheme may be added but never changed.

use crate::tags::{ERROR_PREFIX, hashed};

/// The tag of exactly one error. `words` are the stable words of its message.
pub(crate) fn exact(words: &str) -> String {
    hashed(ERROR_PREFIX, words)
}

/// The tag of a message with any names in it. `words` lack either its parameters or all of its names.
pub(crate) fn template(words: &str) -> String {
    hashed(ERROR_PREFIX, &format!("template {words}"))
}

/// The tag of a message about any input. `words` lack the operand that the command got from its task.
pub(crate) fn without_input(words: &str) -> String {
    hashed(ERROR_PREFIX, &format!("input {words}"))
}

/// The tag of every finding of a lint rule.
pub(crate) fn lint_rule(rule: &str) -> String {
    hashed(ERROR_PREFIX, &format!("lint rule {rule}"))
}
