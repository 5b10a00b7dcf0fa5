//! The content of a queued job: the model to ask, and the runs or the input that it reads.

use folklore_api::Ask;
use folklore_config::{InductionOptions, Target, induction as config};
use folklore_protocol::{BankId, RunDigest, canonical};
use folklore_store::storage::jobs::MAX_WORK_BYTES;
use serde::{Deserialize, Serialize};

/// Tells an input's id from an episode's in a job.
const INPUT_PREFIX: &str = "digest:";
/// Marks a batch of replies in a job.
const REPLIES_PREFIX: &str = "replies:";
/// Begins the bytes of a job about runs outside production. Other jobs begin with their bank's id, which is a hash.
const OUTSIDE_PREFIX: &[u8] = b"outside production:";
/// Ends the id of an input that has a correction.
pub const CORRECTION_SUFFIX: &str = "-correction";
/// Ends the id of an input that has other feedback, such as a failure. Its job is not urgent, but is never shed.
pub const FEEDBACK_SUFFIX: &str = "-feedback";
/// Ends the id of the input of a routine run that is in the sample.
pub const SAMPLE_SUFFIX: &str = "-sample";

/// What a job reads in place of finished runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobMaterial {
    /// The id of a reflection's input.
    Input(String),
    /// Only queues that an earlier release wrote contain these.
    Episode(String),
    /// The users' replies that are searched for complaints, as an encoded batch.
    Replies(String),
}

impl JobMaterial {
    /// Equal for the inputs of one project, and for all batches of replies.
    pub(crate) fn project(&self) -> &str {
        match self {
            Self::Input(id) | Self::Episode(id) => id.split('-').next().unwrap_or_default(),
            Self::Replies(_) => REPLIES_PREFIX,
        }
    }
}

/// The description of a job. Its bytes determine the job's id, so it holds nothing that varies, such as a time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Work {
    /// The bank that gets the lessons.
    pub bank: BankId,
    /// The kind of induction.
    pub ask: Ask,
    /// The digests of the runs.
    pub runs: Vec<RunDigest>,
    /// The model to ask.
    pub target: Target,
    /// Whether a run without a label is judged first.
    pub judge: bool,
    /// Whether a success is also split into procedures.
    pub procedures: bool,
    /// Bytes of runs in the prompt.
    pub prompt_bytes: u32,
    /// The import whose budget the job is charged to, if any.
    #[serde(skip)]
    pub import: Option<u64>,
    /// Whether its runs are of another environment than production, and so have only a share of the budget and the queue.
    #[serde(skip)]
    pub is_outside_production: bool,
}

impl Work {
    /// Encodes the job. An import is appended only if there is one, so that it does not affect the ids of other jobs.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.marked(match self.import {
            Some(import) => canonical::encode(&(self, import)),
            None => canonical::encode(self),
        })
    }

    fn marked(&self, bytes: Vec<u8>) -> Vec<u8> {
        if self.is_outside_production { [OUTSIDE_PREFIX, &bytes].concat() } else { bytes }
    }

    /// Whether a job reads runs outside production.
    pub(super) fn is_outside(bytes: &[u8]) -> bool {
        bytes.starts_with(OUTSIDE_PREFIX)
    }

    /// The bytes of a job that reflects on `subject` instead of runs.
    pub fn to_bytes_about(&self, subject: &JobMaterial) -> Vec<u8> {
        let name = match subject {
            JobMaterial::Input(id) => format!("{INPUT_PREFIX}{id}"),
            JobMaterial::Episode(id) => id.clone(),
            JobMaterial::Replies(batch) => format!("{REPLIES_PREFIX}{batch}"),
        };
        self.marked(canonical::encode(&(self, self.import, name)))
    }

    /// What a job reflects on. `None` for a job about runs.
    pub fn subject(bytes: &[u8]) -> Option<JobMaterial> {
        let (_, name) = Self::with_subject(bytes)?;
        if let Some(batch) = name.strip_prefix(REPLIES_PREFIX) {
            return Some(JobMaterial::Replies(batch.into()));
        }
        Some(match name.strip_prefix(INPUT_PREFIX) {
            Some(id) => JobMaterial::Input(id.into()),
            None => JobMaterial::Episode(name),
        })
    }

    /// Whether a job reads a correction. Its subject is encoded last, so most jobs need not be decoded.
    pub fn is_correction(bytes: &[u8]) -> bool {
        bytes.ends_with(CORRECTION_SUFFIX.as_bytes()) && Self::subject(bytes).is_some()
    }

    /// Whether a job reads a correction, a failure or a complaint.
    pub(super) fn has_feedback(bytes: &[u8]) -> bool {
        Self::is_correction(bytes) || (bytes.ends_with(FEEDBACK_SUFFIX.as_bytes()) && Self::subject(bytes).is_some())
    }

    /// Whether a job reads a routine run of the sample.
    pub(super) fn is_sample(bytes: &[u8]) -> bool {
        bytes.ends_with(SAMPLE_SUFFIX.as_bytes()) && Self::subject(bytes).is_some()
    }

    fn with_subject(bytes: &[u8]) -> Option<(Self, String)> {
        let bytes = bytes.strip_prefix(OUTSIDE_PREFIX).unwrap_or(bytes);
        let (work, import, name) = canonical::decode::<(Self, Option<u64>, String), MAX_WORK_BYTES>(bytes).ok()?;
        Some((Self { import, ..work }, name))
    }

    /// Reads the bytes of a job.
    ///
    /// # Errors
    /// A message, if the bytes are in none of a job's encodings.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, String> {
        let work = Self::decode(bytes.strip_prefix(OUTSIDE_PREFIX).unwrap_or(bytes))?;
        Ok(Self { is_outside_production: Self::is_outside(bytes), ..work })
    }

    fn decode(bytes: &[u8]) -> Result<Self, String> {
        let error = match canonical::decode::<Self, MAX_WORK_BYTES>(bytes) {
            Ok(work) => return Ok(work),
            Err(error) => error,
        };
        if let Ok((work, import)) = canonical::decode::<(Self, u64), MAX_WORK_BYTES>(bytes) {
            return Ok(Self { import: Some(import), ..work });
        }
        Self::with_subject(bytes).map(|(work, _)| work).ok_or_else(|| error.to_string())
    }
}

/// The model and the options with which induction reads runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InductionPlan {
    /// The model to ask.
    pub target: Target,
    /// Whether runs without a label are judged.
    pub judge: bool,
    /// Whether successes are split into procedures.
    pub procedures: bool,
    /// Bytes of runs in one prompt.
    pub prompt_bytes: usize,
    /// The import whose budget the jobs are charged to, if any.
    pub import: Option<u64>,
}

impl InductionPlan {
    /// The plan for these options, with defaults for those that are unset.
    ///
    /// # Errors
    /// A message for the user, if the options name no usable model.
    pub fn of(options: &InductionOptions) -> Result<Self, String> {
        Ok(Self {
            target: options.target()?,
            judge: options.judge.unwrap_or(config::DEFAULT_JUDGE),
            procedures: options.procedures.unwrap_or(config::DEFAULT_PROCEDURES),
            prompt_bytes: options.prompt_bytes(),
            import: None,
        })
    }

    /// A job about `runs` under this plan.
    #[must_use]
    pub fn work(&self, bank: BankId, ask: Ask, runs: Vec<RunDigest>) -> Work {
        Work {
            bank,
            ask,
            runs,
            target: self.target.clone(),
            judge: self.judge,
            procedures: self.procedures,
            prompt_bytes: u32::try_from(self.prompt_bytes).unwrap_or(u32::MAX),
            import: self.import,
            is_outside_production: false,
        }
    }
}

impl From<&Work> for InductionPlan {
    fn from(work: &Work) -> Self {
        Self {
            target: work.target.clone(),
            judge: work.judge,
            procedures: work.procedures,
            prompt_bytes: work.prompt_bytes as usize,
            import: work.import,
        }
    }
}
