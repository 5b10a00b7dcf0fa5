//! The request of `import/upload`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CaseOptions, DEFAULT_INDUCE, Shard};

/// Maximum size of an upload, with its manifest.
pub const MAX_UPLOAD_BYTES: usize = 1024 * 1024 * 1024;
/// Maximum number of files in an upload.
pub const MAX_UPLOAD_FILES: usize = 10_000;

/// The first line of an upload. The bytes of the outcomes table follow it, then those of each file in order.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UploadManifest {
    /// The files. Each distinct first path component is imported like a path on the command line.
    pub files: Vec<UploadFile>,
    /// A table of outcome labels.
    pub outcomes: Option<UploadFile>,
    /// Format name. Detected from the content by default.
    pub format: Option<String>,
    /// Induction backend. A model must be configured on the daemon.
    pub induce: String,
    /// Bank name or id. Defaults to the token's bank, or else the node's default bank.
    pub bank: Option<String>,
    /// Maximum number of model calls.
    pub max_calls: Option<u64>,
    /// Maximum number of model tokens, input and output combined.
    pub max_tokens: Option<u64>,
    /// Report the expected results without storing anything or calling a model.
    pub dry_run: bool,
    /// Import only part I of N, written `I/N`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub shard: Option<Shard>,
    /// Import personal notes too. Otherwise they are left out.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub personal: bool,
    /// The project that gets the files' cases and examples. In a bank with examples, they are then read as tables.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// The columns of tables of past cases, and their agent's system prompt.
    #[serde(skip_serializing_if = "CaseOptions::is_default")]
    pub cases: CaseOptions,
}

impl Default for UploadManifest {
    fn default() -> Self {
        Self {
            files: Vec::new(),
            outcomes: None,
            format: None,
            induce: DEFAULT_INDUCE.into(),
            bank: None,
            max_calls: None,
            max_tokens: None,
            dry_run: false,
            shard: None,
            personal: false,
            project: None,
            cases: CaseOptions::default(),
        }
    }
}

/// One file of an upload.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UploadFile {
    /// A relative path without `.` or `..` components.
    pub name: String,
    /// Size in bytes.
    pub size: u64,
    /// For a note such as `CLAUDE.md`, where it is on the sender's machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<NoteOrigin>,
}

/// Where a note file is on its machine.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NoteOrigin {
    /// The tags that identify the file. Importing it again withdraws the lessons with these that it no longer has.
    pub file: Vec<String>,
    /// A tag with the file's name.
    pub name: String,
    /// The tag of its project.
    pub project: Option<String>,
    /// The project's further tags, such as a fork's own. An upload has none.
    #[serde(skip)]
    pub aliases: Vec<String>,
    /// The subfolder of the project that it is limited to.
    pub subfolder: Option<String>,
    /// Whether it holds one user's own instructions, or is about a project that may be excluded.
    pub personal: bool,
}

impl NoteOrigin {
    /// The tags of its project, the main one first. Empty without one.
    pub fn project_tags(&self) -> Vec<String> {
        self.project.iter().chain(&self.aliases).cloned().collect()
    }
}
