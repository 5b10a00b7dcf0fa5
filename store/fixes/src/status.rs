//! Reads how an output starts, where clients and tools say that a call has failed.

/// Whether the output starts with a non-zero status, in the stored form of a step or in the wording of a client.
pub(crate) fn has_failure_status(start: &str) -> bool {
    regex!(r"(?i)^(<returncode>|(error: )?exit ?code:? |command exited with code )-?[1-9]|^<tool_use_error>")
        .is_match(start)
}

pub(crate) fn starts_with_error(start: &str) -> bool {
    regex!(
        r#"(?i)^(\w*(error|exception)\b|failed\b|traceback \(|http [45][0-9]{2}|\{\s*"error\w*"\s*:\s*("[^"]|\{|true)"#,
        r#"|\{\s*"?(ok|success)"?\s*:\s*false|\{\s*"status"\s*:\s*"(error|fail))"#,
    )
    .is_match(start)
}
