//! Lesson tags that carry structure. They are stored in signed lessons, so their spelling is fixed.

/// Marks a lesson that gives the fix for an error.
pub const RECOVERY: &str = "recovery";
/// Marks a recovery draft whose run leaves doubt. A node teaches it, without this tag, once other tasks confirm it.
pub const UNCONFIRMED: &str = "unconfirmed";
/// Marks a standing correction from a user.
pub const CORRECTION: &str = "correction";
/// Followed by the hash of a normalised error line.
pub const ERROR_PREFIX: &str = "error:";
/// Followed by the hash of a normalised fix.
pub const FIX_PREFIX: &str = "fix:";
/// Followed by the identity of the project that a lesson was learned in.
pub const PROJECT_PREFIX: &str = "project:";
/// Marks a lesson that a model wrote about an episode.
pub const EPISODE: &str = "episode";
/// Marks a note that holds only for a while.
pub const TEMPORARY: &str = "temporary";
/// Followed by the last UTC day, as `YYYY-MM-DD`, on which a temporary note is injected.
pub const EXPIRES_PREFIX: &str = "expires:";
/// Followed by the hash of a command whose success ends a temporary note.
pub const UNTIL_PREFIX: &str = "until:";
/// Followed by a file, or by `script:NAME` for a package script, without which a lesson is set aside.
pub const NEEDS_PREFIX: &str = "needs:";
/// Followed by the start of the id of a lesson that this one replaces.
pub const SUPERSEDES_PREFIX: &str = "supersedes:";

/// `prefix` and 64 bits of the hash of `key`.
pub(crate) fn hashed(prefix: &str, key: &str) -> String {
    format!("{prefix}{}", &blake3::hash(key.as_bytes()).to_hex()[..16])
}
