//! What a site keeps of a graded run for precedents: its tasks and its short answers, without any steps.
//!
//! These types are a stored format.

use std::{fmt, str::FromStr};

use data_encoding::HEXLOWER;
use folklore_protocol::BankId;
use folklore_store::example::Situation;
use serde::{Deserialize, Serialize};

use super::{labels::Label, words::hash};

/// The hex digits by which a case is named to people.
pub(crate) const SHORT_ID_CHARS: usize = 16;

/// The storage key of a case's run, or the hash of a table's row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CaseId(pub [u8; 32]);

impl CaseId {
    pub fn short(&self) -> String {
        HEXLOWER.encode(&self.0[..SHORT_ID_CHARS / 2])
    }

    /// The lowest and the highest id that begin with at least [`SHORT_ID_CHARS`] hex digits.
    pub(crate) fn range_of(prefix: &str) -> Option<(Self, Self)> {
        let lowest = format!("{prefix:0<64}").parse().ok()?;
        let highest = format!("{prefix:f<64}").parse().ok()?;
        (prefix.len() >= SHORT_ID_CHARS).then_some((lowest, highest))
    }
}

impl fmt::Display for CaseId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&HEXLOWER.encode(&self.0))
    }
}

impl FromStr for CaseId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bytes = HEXLOWER.decode(text.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
        bytes.map(Self).ok_or("a case's id has 64 hex digits")
    }
}

/// The agent that a case belongs to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CaseAgent {
    #[serde(with = "as_text")]
    pub bank: BankId,
    /// The project's tag. Without one, the case is for every project.
    pub project: Option<String>,
    /// Its [work tag](folklore_store::example::agent). Without one, the case is for every agent of the project.
    pub work: Option<String>,
}

/// How a case came to its site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CaseOrigin {
    /// From the gateway, hooks or OTLP, with the name that its agent gave the run.
    Conversation {
        name: String,
    },
    Recorded {
        name: String,
    },
    /// From the import that has this timestamp.
    Import {
        stamp_ms: u64,
    },
    /// From the site with this node id. Such a case is stored only as its lesson.
    Pooled {
        site: String,
    },
}

impl CaseOrigin {
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Conversation { name } | Self::Recorded { name } => Some(name),
            Self::Import { .. } | Self::Pooled { .. } => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Case {
    #[serde(with = "as_text")]
    pub id: CaseId,
    #[serde(flatten)]
    pub agent: CaseAgent,
    pub origin: CaseOrigin,
    /// When its grade or its import arrived. Retention and rollbacks go by this time.
    pub graded_ms: u64,
    /// When an imported case took place, if its file says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dated_ms: Option<u64>,
    /// Orders the cases of one import that have the same date.
    #[serde(default)]
    pub position: u64,
    /// Its run followed this site's exception to a shared rule, so it is never pooled.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stays_local: bool,
    pub decisions: Vec<CaseDecision>,
}

impl Case {
    /// A hash of all that a repeated grade or import leaves as it is.
    pub(crate) fn fingerprint(&self) -> u64 {
        hash(&serde_json::to_string(&(&self.agent, self.dated_ms, &self.decisions)).unwrap_or_default())
    }
}

/// One situation of a case, and what its grade says about the answers to it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CaseDecision {
    /// The task or the latest prompt, without secrets.
    pub prompt: String,
    #[serde(flatten)]
    pub context: SituationHashes,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub right: Option<RightAnswer>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wrong: Option<WrongAnswer>,
}

/// Hashes of a [`Situation`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SituationHashes {
    /// Equal for the very same situation.
    pub(crate) key: u64,
    /// Equal after calls of one tool, and before any call.
    pub(crate) group: u32,
    pub(crate) attachments: u32,
    /// Zero if no call came before.
    pub(crate) result: u32,
}

impl SituationHashes {
    pub fn of(situation: &Situation) -> Self {
        Self {
            key: hash(&situation.key().tag()),
            group: hash(&situation.group()) as u32,
            attachments: situation.hidden.attachments,
            result: situation.hidden.result,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RightAnswer {
    pub basis: Basis,
    /// Empty if the answer has no short part. It then counts among the other answers.
    pub labels: Vec<Label>,
}

/// What says that an answer was right.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Basis {
    Pass,
    Table,
    Expected,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct WrongAnswer {
    /// The [hash of its labels](super::labels::answer_key).
    pub key: u64,
    /// A reviewer has corrected it in words.
    pub is_corrected: bool,
}

/// Stores an id in its usual spelling, and not as a list of bytes.
mod as_text {
    use std::{fmt::Display, str::FromStr};

    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(super) fn serialize<S: Serializer>(id: &impl Display, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(id)
    }

    pub(super) fn deserialize<'de, T: FromStr<Err: Display>, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
        String::deserialize(from)?.parse().map_err(D::Error::custom)
    }
}
