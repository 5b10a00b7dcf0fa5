//! Import: finished runs from files.

use std::path::PathBuf;

use folklore_protocol::claim::Outcome;
use serde::{Deserialize, Serialize};

use super::{ApiError, DEFAULT_INDUCE, ModelRequest, PromptView, Redacted, Replaced};

/// Lessons that one answer names as replaced; beyond, they are counted.
pub const MAX_REPLACED: usize = 1_000;

/// `import`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImportRequest {
    /// Absolute paths of files or directories, readable by the daemon.
    pub paths: Vec<PathBuf>,
    /// Format name; none: told from the content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<String>,
    /// Absolute path of a label table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcomes: Option<PathBuf>,
    /// Induction backend.
    #[serde(default = "default_induce")]
    pub induce: String,
    /// Which model, for a backend that has one.
    #[serde(default, skip_serializing_if = "ModelRequest::is_default")]
    pub model: ModelRequest,
    /// Name or id of the bank; none: the node's default bank.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// Most calls that a model may cost for it; none: only the hour's budget counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_calls: Option<u64>,
    /// Most tokens, prompts and answers together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_tokens: Option<u64>,
    /// Only say what it would bring and cost; write nothing and ask nobody.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// `import/private`: learns from files by rules. The lessons are shared as usual, but no peer can fetch the runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct PrivateImportRequest {
    /// Absolute paths of files or directories.
    pub paths: Vec<PathBuf>,
    /// Name or id of the bank that gets the lessons.
    pub bank: String,
    /// Added to each run's tags.
    #[serde(default)]
    pub tags: Vec<String>,
}

impl PrivateImportRequest {
    /// The ordinary import of the same files.
    pub(crate) fn to_import(&self) -> ImportRequest {
        ImportRequest {
            paths: self.paths.clone(),
            format: None,
            outcomes: None,
            induce: default_induce(),
            model: ModelRequest::default(),
            bank: Some(self.bank.clone()),
            max_calls: None,
            max_tokens: None,
            dry_run: false,
        }
    }
}

fn default_induce() -> String {
    DEFAULT_INDUCE.to_owned()
}

/// Something in the input that was left out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Skipped {
    /// File.
    pub path: String,
    /// Which item of the file, as its format counts them (`item 3`); null for the whole file.
    pub item: Option<String>,
    /// Why.
    pub reason: String,
}

/// A run that taught nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoLesson {
    /// The run: its digest, or file and item.
    pub run: String,
    /// Why.
    pub reason: String,
}

/// Answer of `import`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportResponse {
    /// Files read.
    pub files: u64,
    /// Runs stored for the first time.
    pub runs: u64,
    /// Lessons that are new to the bank.
    pub lessons: u64,
    /// Runs, and lessons of imported banks, that were here already.
    pub duplicates: u64,
    /// Lessons that say what another says, which this node claims in their place.
    #[serde(default)]
    pub merged: u64,
    /// Which these are and which lessons stand for them, at most [`MAX_REPLACED`].
    #[serde(default)]
    pub replaced: Vec<Replaced>,
    /// Jobs that wait for a model.
    #[serde(default)]
    pub queued: u64,
    /// What these may cost, if the request says so. What is over it waits: such jobs are `held`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bound: Option<ImportBound>,
    /// What it would cost; only where nothing was written, since that was all that was wanted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dry_run: Option<DryRun>,
    /// What was left out.
    pub skipped: Vec<Skipped>,
    /// Runs that taught nothing.
    pub no_lesson: Vec<NoLesson>,
    /// Runs here that a model had judged, and whose label says otherwise.
    #[serde(default)]
    pub overruled: Vec<Overruled>,
    /// What the table of labels was good for; null where none was named.
    #[serde(default)]
    pub labels: Option<Labels>,
    /// Secrets and personal data that were taken out of what was read, by rule. Whoever owns a key that was in there should
    /// replace it.
    #[serde(default)]
    pub redacted: Vec<Redacted>,
}

/// A run whose label takes the place of what a model had said of it, or an earlier label.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overruled {
    /// The run's digest, in hex.
    pub run: String,
    /// What was held before.
    pub verdict: Outcome,
    /// What the label says.
    pub label: Outcome,
    /// Ids of the lessons that were drawn from the run as that had it. They are taken back.
    pub withdrawn: Vec<String>,
}

/// How much of what was read a table of labels has labels for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Labels {
    /// The table's file.
    pub table: String,
    /// Runs that have their label from it.
    pub runs: u64,
    /// Runs that it has none for.
    pub without: u64,
    /// The first of those.
    pub example: Option<Unlabelled>,
}

/// What a table of labels has to name for a run to get its label.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unlabelled {
    /// The task's id, as the table has to spell it.
    pub task: String,
    /// The agent that ran, which counts where a table has several rows for one task; empty where nobody said.
    pub agent: String,
}

/// What a model may cost for one import; null where only the hour's budget counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportBound {
    /// Most calls.
    pub calls: Option<u64>,
    /// Most tokens, prompts and answers together.
    pub tokens: Option<u64>,
}

/// What an import would ask of a model. The counts beside it say what it would bring.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DryRun {
    /// Tokens of all prompts, about. The answers come on top, and whatever the model thinks before them.
    pub estimated_tokens: u64,
    /// The first prompt; null where no model is asked.
    pub prompt: Option<PromptView>,
    /// Tasks whose runs were too many to be held and compared without writing them: their contrasts are not counted.
    #[serde(default)]
    pub uncompared: u64,
}

/// What an import says on its way; over HTTP one JSON object a line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "lowercase")]
pub enum ImportEvent {
    /// A file is done. Sent only after its runs and lessons are durable.
    File(ImportedFile),
    /// Bytes read so far, over all files.
    Progress {
        /// The file being read.
        path: String,
        /// Bytes done.
        done_bytes: u64,
        /// Bytes in all.
        total_bytes: u64,
    },
    /// The end: everything is durable.
    Done(Box<ImportResponse>),
    /// The end: it stopped. What earlier events reported is durable.
    Error(ApiError),
}

/// What one file gave.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedFile {
    /// The file.
    pub path: String,
    /// Runs stored for the first time.
    pub runs: u64,
    /// Ids of the lessons that are new to the bank.
    pub lessons: Vec<String>,
    /// Runs, and lessons of imported banks, that were here already.
    pub duplicates: u64,
    /// Jobs that wait for a model.
    #[serde(default)]
    pub queued: u64,
    /// What was left out.
    #[serde(default)]
    pub skipped: Vec<Skipped>,
    /// Runs that taught nothing.
    #[serde(default)]
    pub no_lesson: Vec<NoLesson>,
}
