//! The authors of a run's texts, whose words count differently.

/// Who wrote a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::sanitize) enum Side {
    /// A user, a tool or a system prompt.
    Customer,
    Grader,
    /// The agent, or a program in its shell. Their words in lower case are their own.
    Program,
}
