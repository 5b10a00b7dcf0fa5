//! Types for teams and community banks that sync through a git remote.

use std::{collections::BTreeMap, fmt, path::PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BankLabel, InBank, LessonView, StandingResponse, TimeMs};

/// The caller's environment variables, with which git then runs until the daemon stops. They are never stored. Empty
/// keeps the current ones, which at first are the daemon's.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct GitEnvironment(pub BTreeMap<String, String>);

impl GitEnvironment {
    pub fn current() -> Self {
        let text = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
            name.into_string().ok().zip(value.into_string().ok())
        };
        Self(std::env::vars_os().filter_map(text).collect())
    }
}

impl fmt::Debug for GitEnvironment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GitEnvironment").finish_non_exhaustive()
    }
}

/// Request body of `team init` and `team join`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TeamRequest {
    /// The top folder of a git checkout on the daemon's machine.
    pub checkout: PathBuf,
    /// The project's name, then its aliases, as hooks report them.
    pub projects: Vec<String>,
    /// For `init`, the name of the new bank. For `join`, the id in the team file.
    pub bank: String,
    /// The URL of the mailbox. Defaults to a remote of the checkout.
    pub remote: Option<String>,
    /// The member's name. Defaults to the earlier one, else `ci` for a CI job, else git's `user.name`.
    pub name: Option<String>,
    /// The node is short-lived, and pushes only when it has a lesson or a rating to deliver.
    pub ci: bool,
    /// Use a branch if the host refuses other refs.
    pub branch: bool,
    /// Copy the lessons that this node has already taught about the project into the bank.
    pub share_existing: bool,
    /// For `init`: start a team although the project or its repository has one.
    pub new: bool,
    /// For `init`: like `new`, but only if this node is in the project's team and is no owner of it.
    pub take_over: bool,
    /// For `join` by a member: the project has moved, so push the team's records to its remote if that lacks them.
    pub moved: bool,
    pub environment: GitEnvironment,
}

/// Response of `team init` and `team join`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct TeamJoined {
    #[serde(flatten)]
    pub mailbox: MailboxStatus,
    /// The earlier lessons that this request copied into the bank.
    pub shared: u64,
    /// The titles of the project's earlier lessons that `share_existing` would copy into the bank.
    pub unshared: Vec<String>,
    /// The earlier lessons under the project's name that stay private even with `share_existing`.
    #[serde(default)]
    pub withheld: Vec<WithheldLesson>,
    /// Whether this request created the team.
    #[serde(default)]
    pub started: bool,
}

/// A lesson that is kept from a bank's readers.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct WithheldLesson {
    pub title: String,
    /// The kind of place that it came from, in words.
    pub source: String,
}

/// Request body of `team status` and `team sync`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct MailboxRequest {
    /// Bank name or id. Defaults to every bank that has a mailbox.
    pub bank: Option<String>,
    /// Ignored by `team status`.
    pub environment: GitEnvironment,
}

/// Request body of `team remove`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TeamRemoveRequest {
    /// The member's name. Every key with that name is removed.
    pub name: String,
    /// Bank name or id. May be omitted if the name is in only one team.
    pub bank: Option<String>,
    /// Also hide the member's lessons.
    #[serde(default)]
    pub purge: bool,
    #[serde(default)]
    pub environment: GitEnvironment,
}

/// Request body of `team owner`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TeamOwnerRequest {
    /// The member's name, or one node id.
    pub name: String,
    /// Bank name or id. May be omitted if the name is in only one team.
    pub bank: Option<String>,
    /// This node stops being an owner.
    #[serde(default)]
    pub hand_over: bool,
    /// If several keys have the name, all become owners. Otherwise such a request is refused.
    #[serde(default)]
    pub all: bool,
    #[serde(default)]
    pub environment: GitEnvironment,
}

/// Request body of `bank follow` and `bank publish`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CommunityRequest {
    /// The URL of a git repository.
    pub remote: String,
    /// For `publish`, the name or id of a public bank that this node curates.
    pub bank: Option<String>,
    /// Use a branch if the host refuses other refs.
    pub branch: bool,
    /// For `publish`, whether to create the branch with the bank's page. By default, only if the repository has no branch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub page: Option<bool>,
    /// For `follow`, limits the bank to the projects that use one of these packages, such as `pypi:httpx`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    pub environment: GitEnvironment,
}

/// Response of `bank publish`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct PublishedBank {
    #[serde(flatten)]
    pub mailbox: MailboxStatus,
    /// The branch whose `README.md` lists the bank's lessons, if there is one and it is current.
    pub page_branch: Option<String>,
}

/// Request body of `bank publish --from`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FolderRequest {
    /// A folder on the daemon's machine, with `bank.toml` and a Markdown file for each lesson.
    pub folder: PathBuf,
    /// The URL of a git repository. Defaults to the remote of the folder's checkout.
    pub remote: Option<String>,
    /// Use a branch if the host refuses other refs.
    pub branch: bool,
    /// Do not create the branch with the bank's page.
    pub no_page: bool,
    /// Publish even if that may undo newer work.
    pub force: bool,
    pub environment: GitEnvironment,
}

/// Response of `bank publish --from`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct PublishedFolder {
    #[serde(flatten)]
    pub published: PublishedBank,
    pub changes: FolderChanges,
}

/// Numbers of lessons.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct FolderChanges {
    pub added: usize,
    pub replaced: usize,
    pub withdrawn: usize,
    pub unchanged: usize,
}

/// Response of `team status` and `team sync`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct MailboxList {
    pub mailboxes: Vec<MailboxStatus>,
}

/// A bank's mailbox, as this node last saw it.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct MailboxStatus {
    #[serde(flatten)]
    pub bank: BankLabel,
    /// Whether it is a community's bank rather than a team's.
    pub public: bool,
    /// The repository's URL, without credentials.
    pub remote: String,
    /// The refs that hold the mailbox.
    pub refs: Vec<String>,
    /// The bank's lessons on this node.
    pub lessons: u64,
    /// When the mailbox was last fetched.
    pub fetched: Option<TimeMs>,
    /// The records that the latest sync stored.
    pub received: u64,
    /// The records that the latest sync pushed.
    pub sent: u64,
    /// The records that this node has yet to push.
    pub undelivered: u64,
    /// The titles of up to 10 lessons among them.
    pub undelivered_lessons: Vec<String>,
    /// Records in the mailbox that the bank does not accept, such as a removed member's.
    pub refused: u64,
    /// Why the latest sync failed, with a remedy.
    pub problem: Option<String>,
    /// Why this node only receives the team's lessons, if so. That is no failure: it may not push, and either never
    /// has or has nothing of its own to deliver.
    #[serde(default)]
    pub following: Option<String>,
    /// Damage to the mailbox that this daemon has found.
    pub warnings: Vec<String>,
    /// By name.
    pub members: Vec<TeamMember>,
    /// The machines whose version of Folklore makes a difference in this bank, by name.
    #[serde(default)]
    pub upgrades: Vec<Upgrade>,
}

/// A machine that must upgrade.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Upgrade {
    /// The member's name, or the node id of a key without one.
    pub name: String,
    /// Node id.
    pub node: String,
    /// The release that its latest check-in shows.
    pub version: String,
    /// What that release gets wrong in this bank.
    pub reasons: Vec<String>,
}

impl fmt::Display for Upgrade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} must upgrade from {}, which {}", self.name, self.version, self.reasons.join("; "))
    }
}

/// The keys that enrolled under one name. They share a vote.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct TeamMember {
    /// The name, or the node id of a key without one.
    pub name: String,
    /// `owner`, `member`, `left` or `removed`; or `follower` for this node, if it may only read.
    pub status: String,
    /// Node ids.
    pub nodes: Vec<String>,
    /// The time of its latest record or check-in, by its own clock.
    pub last_heard: Option<TimeMs>,
    /// Whether it includes the node that answers.
    pub this_node: bool,
    /// Those of `nodes` that are owners.
    #[serde(default)]
    pub owner_nodes: Vec<String>,
    /// Whether the node that answers is among `owner_nodes`.
    #[serde(default)]
    pub owns_here: bool,
}

/// Request body of `share`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShareRequest {
    /// Lesson id or prefix.
    pub id: String,
    /// Name or id of a public bank. May be omitted if this node has only one.
    pub bank: Option<String>,
    /// A project whose name is to be dropped, besides those that the lesson is tagged with.
    pub project: Option<String>,
    /// The id of the copy that an earlier response showed. Without it, nothing is written.
    pub confirm: Option<String>,
}

/// Response of `dispute`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct DisputeResponse {
    #[serde(flatten)]
    pub standing: InBank<StandingResponse>,
    /// For a follower of a public bank in a repository: the dispute as Markdown for an issue or a pull request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The URL of that repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remote: Option<String>,
}

/// Response of `share`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Contribution {
    #[serde(flatten)]
    pub bank: BankLabel,
    /// The copy for the public bank.
    pub lesson: LessonView,
    /// Whether it was written to the bank.
    pub shared: bool,
    /// Once it is written, Markdown for an issue or a pull request. `folklore bundle read` takes it in.
    pub text: Option<String>,
    /// The URL of the bank's repository, if it has one.
    pub remote: Option<String>,
}
