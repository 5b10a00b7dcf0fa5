//! Types for importing finished runs and lessons from files.

use std::path::PathBuf;

use folklore_protocol::Outcome;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ApiError, CaseOptions, DEFAULT_INDUCE, ModelRequest, PromptView, Redacted, Replaced, Shard, schema};

/// Maximum number of merged lessons listed in one response. Further ones are only counted.
pub const MAX_REPLACED: usize = 1_000;

/// Request body of `import`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportRequest {
    /// Absolute paths of files or directories, readable by the daemon.
    pub paths: Vec<PathBuf>,
    /// Format name. Detected from the content by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<String>,
    /// Absolute path of a table of outcome labels, or of a folder of reports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcomes: Option<PathBuf>,
    /// Induction backend.
    #[serde(default = "default_induce")]
    pub induce: String,
    /// Model overrides, for backends that use a model.
    #[serde(default, skip_serializing_if = "ModelRequest::is_default")]
    pub model: ModelRequest,
    /// Bank name or id. If omitted, the node's default bank is used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// Maximum number of model calls. If omitted, only the hourly budget applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_calls: Option<u64>,
    /// Maximum number of tokens, input and output combined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_tokens: Option<u64>,
    /// Report the expected results and cost without writing anything or calling a model.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// Import only part I of N, written `I/N`. Parts are assigned by content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub shard: Option<Shard>,
    /// Also put personal notes into the bank, and what comes from excluded folders or, for a team, from other projects.
    /// Otherwise they go to the node's local bank.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub personal: bool,
    /// The project that gets the files' cases and examples. In a bank with examples, they are then read as tables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// The columns of tables of past cases, and their agent's system prompt.
    #[serde(default, skip_serializing_if = "CaseOptions::is_default")]
    pub cases: CaseOptions,
}

/// `import/private`: learns from files. The lessons are shared as usual, but no peer can fetch the runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PrivateImportRequest {
    /// Absolute paths of files or directories.
    pub paths: Vec<PathBuf>,
    /// Name or id of the bank that gets the lessons.
    pub bank: String,
    /// Added to each run's tags.
    #[serde(default)]
    pub tags: Vec<String>,
    /// The model or client that reflects on the runs. By default, only the rules learn.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub induce: Option<String>,
}

impl PrivateImportRequest {
    /// The ordinary import of the same files.
    pub fn to_import(&self) -> ImportRequest {
        ImportRequest {
            paths: self.paths.clone(),
            format: None,
            outcomes: None,
            induce: self.induce.clone().unwrap_or_else(default_induce),
            // Judging would send whole transcripts.
            model: ModelRequest {
                judge: self.induce.as_ref().filter(|name| *name != DEFAULT_INDUCE).map(|_| false),
                ..ModelRequest::default()
            },
            bank: Some(self.bank.clone()),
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

fn default_induce() -> String {
    DEFAULT_INDUCE.to_owned()
}

/// An input file or item that was skipped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Skipped {
    /// Path of the file.
    pub path: String,
    /// Position in the file, such as `item 3`. Null if the whole file was skipped.
    pub item: Option<String>,
    /// Why it was skipped.
    pub reason: String,
    /// Present for an edited line of an export. `lessons/import` takes it among its `files`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edit: Option<super::RuleFile>,
}

/// A run that produced no lesson.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NoLesson {
    /// The run: its digest, or file and item.
    pub run: String,
    /// Why no lesson was extracted.
    pub reason: String,
}

/// Response of `import`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ImportResponse {
    /// Number of files read.
    pub files: u64,
    /// Number of new runs.
    pub runs: u64,
    /// Number of new lessons.
    pub lessons: u64,
    /// Number of runs and imported lessons that were already stored.
    pub duplicates: u64,
    /// Number of lessons merged into an equivalent existing lesson.
    #[serde(default)]
    pub merged: u64,
    /// The merged lessons, up to [1,000](MAX_REPLACED).
    #[serde(default)]
    pub replaced: Vec<Replaced>,
    /// Number of induction jobs queued.
    #[serde(default)]
    pub queued: u64,
    /// The budget for those jobs, if the request set one. Jobs that exceed it become `held`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bound: Option<ImportBound>,
    /// Cost estimate. Present only for a dry run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dry_run: Option<DryRun>,
    /// Skipped files and items.
    pub skipped: Vec<Skipped>,
    /// Runs that produced no lesson.
    pub no_lesson: Vec<NoLesson>,
    /// Stored runs whose outcome was changed by an imported label.
    #[serde(default)]
    pub overruled: Vec<Overruled>,
    /// Coverage of the label table. Null if none was given.
    #[serde(default)]
    pub labels: Option<Labels>,
    /// Redacted secrets and personal data, by rule. Credentials found in the input should be rotated.
    #[serde(default)]
    pub redacted: Vec<Redacted>,
}

/// A run whose imported label overrides a model's verdict or an earlier label.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Overruled {
    /// The run's digest, in hex.
    pub run: String,
    /// The previous outcome.
    #[schemars(with = "schema::Outcome")]
    pub verdict: Outcome,
    /// The new outcome.
    #[schemars(with = "schema::Outcome")]
    pub label: Outcome,
    /// Ids of the lessons withdrawn because they depended on the previous outcome.
    pub withdrawn: Vec<String>,
}

/// How many of the imported runs a label table covers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Labels {
    /// Path of the table.
    pub table: String,
    /// Number of runs labelled by the table.
    pub runs: u64,
    /// Number of runs missing from the table.
    pub without: u64,
    /// The first missing run.
    pub example: Option<Unlabelled>,
}

/// The key under which a run was looked up in the label table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Unlabelled {
    /// The task id that the table must use.
    pub task: String,
    /// Agent name, used to choose between rows for the same task. Empty if unknown.
    pub agent: String,
}

/// The model budget of one import. Where a limit is null, only the hourly budget applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ImportBound {
    /// Maximum number of model calls.
    pub calls: Option<u64>,
    /// Maximum number of tokens, input and output combined.
    pub tokens: Option<u64>,
}

/// Estimated model usage of an import.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DryRun {
    /// Estimated tokens in all prompts. Excludes output and reasoning tokens.
    pub estimated_tokens: u64,
    /// The first prompt. Null if no model would be called.
    pub prompt: Option<PromptView>,
    /// Number of tasks with too many runs to compare in memory. The estimate excludes their contrasts.
    #[serde(default)]
    pub uncompared: u64,
}

/// An import progress event. The HTTP API streams one JSON object per line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "event", rename_all = "lowercase")]
pub enum ImportEvent {
    /// A file is done. Sent only after its runs and lessons are durable.
    File(ImportedFile),
    /// Bytes read so far, over all files.
    Progress {
        /// The file being read.
        path: String,
        /// Bytes read.
        done_bytes: u64,
        /// Total size of the input in bytes.
        total_bytes: u64,
    },
    /// Final event: the import finished and is durable.
    Done(Box<ImportResponse>),
    /// Final event: the import failed. Files reported earlier are durable.
    Error(ApiError),
}

/// The result of importing one file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ImportedFile {
    /// Path of the file.
    pub path: String,
    /// Number of new runs.
    pub runs: u64,
    /// Ids of the lessons that are new to the bank.
    pub lessons: Vec<String>,
    /// Number of runs and imported lessons that were already stored.
    pub duplicates: u64,
    /// Number of induction jobs queued.
    #[serde(default)]
    pub queued: u64,
    /// Skipped files and items.
    #[serde(default)]
    pub skipped: Vec<Skipped>,
    /// Runs that produced no lesson.
    #[serde(default)]
    pub no_lesson: Vec<NoLesson>,
}
