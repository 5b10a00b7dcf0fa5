//! A run as the writer reads it, in the form in which it is stored: its steps are named, and not copied.

use folklore_ingest::SourceId;
use folklore_model_jobs::Transcript;
use serde::{Deserialize, Serialize};

use super::{grade::CaseGrade, source::CaseSource};

/// A conversation at one moment. Its file is append-only, so folding that many entries gives the same steps again.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LogPosition {
    /// Tells the conversation from a later one with the same id.
    pub began_ms: u64,
    pub(crate) entries: u64,
    /// What the agent said at the end, as far as no entry has it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) last_words: Vec<String>,
}

/// Where the steps of a run are stored.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StepsLocation {
    /// In the file of [`CaseSource::conversation`].
    Log(LogPosition),
    /// In the finished run [`CaseSource::run`]. The writer reads them masked.
    Bank,
}

/// The steps that a case has of its run.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CaseSteps {
    Excerpt(Excerpt),
    /// The run itself is not stored, or has lost these steps.
    Owned(Transcript),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Excerpt {
    pub location: StepsLocation,
    pub earlier_steps: usize,
    pub steps: usize,
    /// See [`Transcript::shorten_outputs`].
    pub has_short_outputs: bool,
}

impl Excerpt {
    /// Takes it from the transcript of its whole run.
    pub fn cut_from(&self, whole: Transcript) -> Transcript {
        let mut part = whole.after(self.earlier_steps);
        part.steps.truncate(self.steps);
        if self.has_short_outputs {
            part.shorten_outputs();
        }
        part
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StoredCase {
    pub source: CaseSource,
    pub grade: CaseGrade,
    pub steps: CaseSteps,
}

/// What the choice of runs for a call needs to know of a case's steps, so that a start need not read them.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CaseSummary {
    /// A hash that the attempts at one task share.
    pub task: String,
    pub has_obstacle: bool,
    /// The size of its texts.
    pub bytes: u64,
    /// Short hashes of its words.
    pub terms: Vec<u32>,
}

/// A case that the writer compares with others.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KeptCase {
    /// Its name in the writer's ledger, which says whether it has been read.
    pub name: String,
    pub identity: String,
    pub task_key: Option<String>,
    pub step_count: usize,
    pub summary: CaseSummary,
    pub stored: StoredCase,
}

impl KeptCase {
    pub fn source_id(&self) -> SourceId {
        self.stored.source.id()
    }
}
