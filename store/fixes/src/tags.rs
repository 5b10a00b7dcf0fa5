//! Lesson tags that carry structure. They are stored in signed lessons, so their spelling is fixed.

/// Marks a recovery draft whose run leaves doubt. A node teaches it, without this tag, once other tasks confirm it.
pub const UNCONFIRMED: &str = "unconfirmed";
/// Marks a recovery whose remedy no output of its run had named. Releases up to 0.1.7 did not check that.
pub const UNPROMPTED: &str = "unprompted";
/// Followed by the hash of a normalised error line.
pub const ERROR_PREFIX: &str = "error:";
/// Followed by the hash of a normalised fix.
pub const FIX_PREFIX: &str = "fix:";
/// Followed by the identity of the project that a lesson was learned in.
pub const PROJECT_PREFIX: &str = "project:";
/// Marks a rule that holds in every project.
pub const ALL_PROJECTS: &str = "all-projects";
/// Marks a lesson that has trigger phrases.
pub const TRIGGERS: &str = "triggers";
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
/// Followed by the short id of a lesson that this one replaces once a person has approved it.
pub const PROPOSES_PREFIX: &str = "proposes:";
/// Followed by the short id of a lesson that seems to repeat the advice which this one corrects.
pub const FOLDS_PREFIX: &str = "folds:";

/// Reads the tags of a lesson or a run.
pub trait Tags: AsRef<[String]> {
    /// Whether `tag` is among them.
    fn has(&self, tag: &str) -> bool {
        self.as_ref().iter().any(|own| own == tag)
    }

    /// The tags of the errors that the lesson answers.
    fn errors(&self) -> impl Iterator<Item = &String> {
        self.as_ref().iter().filter(|tag| tag.starts_with(ERROR_PREFIX))
    }

    /// The tag of the fix. Only lessons that the rules wrote have one.
    fn fix(&self) -> Option<&String> {
        self.as_ref().iter().find(|tag| tag.starts_with(FIX_PREFIX))
    }

    /// The tags of the projects.
    fn projects(&self) -> impl Iterator<Item = &String> {
        self.as_ref().iter().filter(|tag| tag.starts_with(PROJECT_PREFIX))
    }

    /// The projects without their prefix.
    fn project_names(&self) -> impl Iterator<Item = &str> {
        self.as_ref().iter().filter_map(|tag| tag.strip_prefix(PROJECT_PREFIX))
    }

    /// Whether there is a project. A lesson without one applies everywhere.
    fn has_project(&self) -> bool {
        self.projects().next().is_some()
    }

    /// The values of [`NEEDS_PREFIX`].
    fn needs(&self) -> impl Iterator<Item = &str> {
        self.as_ref().iter().filter_map(|tag| tag.strip_prefix(NEEDS_PREFIX))
    }

    /// The values of [`EXPIRES_PREFIX`].
    fn last_days(&self) -> impl Iterator<Item = &str> {
        self.as_ref().iter().filter_map(|tag| tag.strip_prefix(EXPIRES_PREFIX))
    }
}

impl Tags for [String] {}

/// `prefix` and 64 bits of the hash of `key`.
pub(crate) fn hashed(prefix: &str, key: &str) -> String {
    format!("{prefix}{}", &blake3::hash(key.as_bytes()).to_hex()[..16])
}
