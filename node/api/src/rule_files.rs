//! Types for a project's rules as files, which people edit and import again.

use std::collections::BTreeMap;

use folklore_protocol::canonical::{Lines, normalise};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BankLabel, Span, TimeMs};

/// Size limit of a [`RuleFolder`] as JSON.
pub const MAX_RULE_FOLDER_BYTES: usize = 16 * 1024 * 1024;
const CHECKSUM_DIGITS: usize = 12;

/// What a person can edit of a rule. Untrusted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RuleText {
    /// Its heading.
    pub title: String,
    /// Its advice, or a routine's code.
    pub content: String,
    /// What an agent reads of a routine. Empty for text.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Its trigger phrases.
    pub when: Vec<String>,
    /// Its condition, without trigger phrases.
    pub applies_when: String,
    /// Its exceptions.
    pub not_when: String,
}

impl RuleText {
    /// Ignores what editors change unasked: line endings, blank lines and trailing spaces.
    pub fn checksum(&self) -> String {
        let Self { title, content, description, when, applies_when, not_when } = self;
        let mut hasher = blake3::Hasher::new();
        let when = when.join("\n");
        let mut fields = vec![title, content, &when, applies_when, not_when];
        // The files that earlier releases have exported keep their checksums.
        if !description.is_empty() {
            fields.push(description);
        }
        for field in fields {
            for line in normalise(field, Lines::Many).lines().map(str::trim_end).filter(|line| !line.is_empty()) {
                hasher.update(line.as_bytes()).update(b"\n");
            }
            hasher.update(b"\0");
        }
        hasher.finalize().to_hex()[..CHECKSUM_DIGITS].to_owned()
    }
}

/// One rule as a person has left it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RuleFile {
    /// The file's path within its folder, or any other name for it.
    pub name: String,
    /// The lesson id that it was exported from. Null for a new part of a playbook.
    pub version: Option<String>,
    /// The `checksum` of its export. It shows that a file is untouched, also once that version's text is gone.
    pub checksum: Option<String>,
    /// The tag of the agent in whose folder it is. Null for every agent.
    pub agent: Option<String>,
    /// What it belongs to: `host NAME`, `tools NAME, NAME` or `agent`. Without it, a version stays where it is, and a new
    /// part is its agent's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    /// Its present text.
    pub text: RuleText,
}

/// Request body of `lessons/export` and `lessons/import`: a folder as it is now.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RuleFolder {
    /// Bank name or id. An export defaults to the bank that has the project's lessons, and an import to the default
    /// bank.
    pub bank: Option<String>,
    /// The project's name. Empty for the rules without a project. An export defaults to the only project with rules,
    /// and an import needs it only for new files.
    pub project: Option<String>,
    /// Empty for the first export.
    pub files: Vec<RuleFile>,
    /// The version of each file that the last export left, by its name. One without a file counts as deleted.
    pub exported: BTreeMap<String, String>,
    /// For an import, the `plan` of a preview. Without it, nothing is written.
    pub confirm: Option<String>,
}

/// Response of `lessons/export`: what brings a folder up to date.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct FolderExport {
    /// The bank that has the rules.
    pub bank: BankLabel,
    /// The project's name.
    pub project: String,
    /// The current rules, except those whose files are `unimported`.
    pub rules: Vec<ExportedRule>,
    /// The files that were edited, added or deleted, and must stay so until they are imported.
    pub unimported: Vec<String>,
    /// The untouched files whose rules are gone.
    pub obsolete: Vec<String>,
    /// The number of current lessons that must stay private, or that agents do not get.
    pub held: u64,
}

/// A rule for a file.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ExportedRule {
    /// The file that has this or an earlier version. Null if it needs a new one.
    pub file: Option<String>,
    /// Lesson id.
    pub version: String,
    /// Identifies the text.
    pub checksum: String,
    /// The tag of its agent. Null for every agent.
    pub agent: Option<String>,
    /// That agent's name.
    #[serde(default)]
    pub agent_name: Option<String>,
    /// Its tools or its host, as a file names them. Absent for an agent's own part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    /// Redacted.
    pub text: RuleText,
}

/// Response of `lessons/import`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct FolderImport {
    /// Identifies these changes. Confirming it is a conflict once the changes would be different.
    pub plan: String,
    /// Whether anything was written.
    pub applied: bool,
    /// The bank that has the rules.
    pub bank: BankLabel,
    /// Empty if the folder changes nothing.
    pub changes: Vec<FileChange>,
    /// What does not take effect as it is written, and why.
    pub warnings: Vec<String>,
    /// Once applied: restoring the project to this time undoes it.
    pub undo_at: Option<TimeMs>,
}

/// What one file does to its rule.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct FileChange {
    /// The file's name.
    pub file: String,
    /// What happens.
    pub action: FileAction,
    /// The id of the version that goes out of use.
    pub ended: Option<String>,
    /// From the current text to the file's.
    pub words: Vec<Span>,
    /// Once applied: the new version, unless it waits for a person.
    pub stored: Option<ExportedRule>,
}

/// `erase-here` is the removal of another member's rule by a node that is no curator. Other sites keep that rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FileAction {
    Replace,
    Add,
    Remove,
    EraseHere,
}
