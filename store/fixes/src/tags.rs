//! Lesson tags that carry structure. They are stored in signed lessons, so their spelling is fixed.
//!
//! A new tag also goes into [`FIXED`] or [`PREFIXES`]. Redaction would otherwise drop it from the lesson of any run
//! that has one of its words as a value.

/// Marks a recovery draft whose run leaves doubt. A node teaches it, without this tag, once other tasks confirm it.
pub const UNCONFIRMED: &str = "unconfirmed";
/// Marks a recovery whose remedy no output of its run had named. Releases up to 0.1.7 did not check that.
pub const UNPROMPTED: &str = "unprompted";
/// Marks a fix for a result that did not look like a failure. Only a trigger phrase can find such a result.
pub const UNMARKED_ERROR: &str = "unmarked-error";
/// Marks a rule that holds in every project.
pub const ALL_PROJECTS: &str = "all-projects";
/// Marks a lesson that has trigger phrases.
pub const TRIGGERS: &str = "triggers";
/// Marks a note that holds only for a while.
pub const TEMPORARY: &str = "temporary";
/// Marks a note that holds for every task in its project.
pub const STANDING: &str = "standing";
/// Marks a run that is a reasoning trace, and its lessons. A model splits such a run into procedures.
pub const REASONING_TRACE: &str = "reasoning-trace";

/// Marks a lesson or run that stays on its node.
pub const PRIVATE_TAG: &str = "origin:private";
/// The only sign of a personal note that earlier releases stored.
pub const PERSONAL_FILE_TAG: &str = "from:CLAUDE.local.md";
/// Marks a lesson that keeps a doubtful value on purpose: its project's tracked source has the value, its bank removes
/// only secrets, a person has approved it, or it is a word or a tool's name that only stands where a password would.
pub const TRACKED_TAG: &str = "tracked-value";
/// Marks a lesson that is offered to a public bank's curators.
pub const CONTRIBUTION_TAG: &str = "contribution";

/// The tag with which an author asks that a person approve its lesson.
pub const RISKY_TAG: &str = "risky";
/// Marks a lesson that describes a risky command of its author.
pub const RISKY_COMMAND_TAG: &str = "risky-command";
/// Marks a lesson with a link that its author never used. It waits for approval.
pub const UNVERIFIED_LINK_TAG: &str = "unverified-link";
/// The tag with which an author marks a warning about harm.
pub const SAFETY_TAG: &str = "safety";

/// Marks a lesson that holds only for the subject that its phrases name. A grader's convention for one quantity is
/// wrong for a similar one.
pub const ONE_SUBJECT_TAG: &str = "one-subject";
/// Marks a lesson that a model wrote from verdicts, without any reviewer's words.
pub const GUESS_TAG: &str = "guess";
/// Marks a lesson for one subject that a model wrote from imported right answers, and from no correction.
pub const PAST_CASES_TAG: &str = "past-cases";
/// Marks a version that a correction in words has led to. Its predecessors' results do not speak against it.
pub const CORRECTED_TAG: &str = "corrected";
/// Marks a rule that replaces several.
pub const MERGED_TAG: &str = "merged";
/// Marks a rule whose site disputes another site's version.
pub const DISAGREEMENT_TAG: &str = "sites-disagree";
/// Marks a later version of either side in such a dispute.
pub const REVISED_IN_DISPUTE_TAG: &str = "revised-in-dispute";

/// All tags above.
pub const FIXED: [&str; 23] = [
    UNCONFIRMED,
    UNPROMPTED,
    UNMARKED_ERROR,
    ALL_PROJECTS,
    TRIGGERS,
    TEMPORARY,
    STANDING,
    REASONING_TRACE,
    PRIVATE_TAG,
    PERSONAL_FILE_TAG,
    TRACKED_TAG,
    CONTRIBUTION_TAG,
    RISKY_TAG,
    RISKY_COMMAND_TAG,
    UNVERIFIED_LINK_TAG,
    SAFETY_TAG,
    ONE_SUBJECT_TAG,
    GUESS_TAG,
    PAST_CASES_TAG,
    CORRECTED_TAG,
    MERGED_TAG,
    DISAGREEMENT_TAG,
    REVISED_IN_DISPUTE_TAG,
];

/// Followed by the hash of a normalised error line.
pub const ERROR_PREFIX: &str = "error:";
/// Followed by the hash of a normalised fix.
pub const FIX_PREFIX: &str = "fix:";
/// Followed by the identity of the project that a lesson was learned in.
pub const PROJECT_PREFIX: &str = "project:";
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
/// Followed by the name of a tool that a lesson is about.
pub const FOR_TOOL_PREFIX: &str = "for-tool:";
/// Followed by a hash of the path of a note's file, which is relative for a file in its project.
pub const NOTE_FILE_PREFIX: &str = "note:";
/// Followed by the name of a note's file, after `*/` for the instructions of a project's subfolder.
pub const NOTE_NAME_PREFIX: &str = "from:";
/// Followed by a hash of the text of an imported note.
pub const WORDING_PREFIX: &str = "wording:";
/// Followed by letters that set a rule apart from the lost one that it repeats.
pub const RELEARNED_PREFIX: &str = "relearned:";
/// Like [`RELEARNED_PREFIX`], for a rule that was written from the lost rule's runs, and not for a new grade.
pub const RECOVERED_PREFIX: &str = "recovered:";
/// Followed by how often in a row a rule's sites have undone each other's change.
pub const REVERSALS_PREFIX: &str = "reversals:";
/// Numbers the restored copies of one version, because a rewrite must show which of them its writer had read.
pub const COPY_PREFIX: &str = "restored:";

/// All prefixes above.
pub const PREFIXES: [&str; 17] = [
    ERROR_PREFIX,
    FIX_PREFIX,
    PROJECT_PREFIX,
    EXPIRES_PREFIX,
    UNTIL_PREFIX,
    NEEDS_PREFIX,
    SUPERSEDES_PREFIX,
    PROPOSES_PREFIX,
    FOLDS_PREFIX,
    FOR_TOOL_PREFIX,
    NOTE_FILE_PREFIX,
    NOTE_NAME_PREFIX,
    WORDING_PREFIX,
    RELEARNED_PREFIX,
    RECOVERED_PREFIX,
    REVERSALS_PREFIX,
    COPY_PREFIX,
];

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
