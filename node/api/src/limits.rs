//! The limits and defaults that several requests share.

/// Minimum length of an id prefix. All lesson ids share their first 7 characters (`b` and the CID header).
pub const MIN_ID_PREFIX: usize = 8;
/// The length of a lesson id as agents see it. It has the CID header and 43 bits of the hash: among a million lessons,
/// one id in eight million is ambiguous.
pub const SHORT_ID_CHARS: usize = 16;
/// Default number of recall hits. Additional lessons hurt more often than they help (ReasoningBank, arXiv 2509.25140,
/// where k = 1 solves the most tasks).
pub const DEFAULT_K: usize = 1;
/// Maximum number of recall hits. Use `list` to export lessons.
pub const MAX_K: usize = 100;
/// The time that holders get to answer, unless the caller sets one.
pub const DEFAULT_DEADLINE_MS: u64 = 2_000;
/// Default page size of `list`.
pub const DEFAULT_LIST_LIMIT: usize = 50;
/// Maximum page size of `list`.
pub const MAX_LIST_LIMIT: usize = 1000;
/// Default number of claims per page of `show`.
pub const DEFAULT_CLAIMS_LIMIT: usize = 20;
/// Maximum number of claims per page of `show`.
pub const MAX_CLAIMS_LIMIT: usize = 1000;
/// Maximum number of tasks that one recall can exclude.
pub const MAX_EXCLUDED_TASKS: usize = 64;
/// The default induction backend.
pub const DEFAULT_INDUCE: &str = "extractive";
