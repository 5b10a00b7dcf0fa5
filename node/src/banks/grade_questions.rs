//! How a member finds the node that has a run, and hands it a grade. The order of variants and fields is part of the
//! wire format.

use std::fmt;

use folklore_protocol::{BankId, RunDigest};
use folklore_store::run::digest_hex;
use serde::{Deserialize, Serialize};

use super::archive;
use crate::{
    api::ApiResult,
    environment::{self, Environment},
};

/// An X25519 public key.
pub(crate) type ExchangeKey = [u8; 32];

/// Stands for a name in indexes and on the wire, because a run's name may be personal data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct NameHash(pub RunDigest);

impl NameHash {
    /// A digest in hex stands for itself, so that a finished run is found without an index.
    pub fn of(name: &str) -> Self {
        let hash = || blake3::derive_key("folklore 2026 run name v1", name.as_bytes());
        Self(archive::parse_digest(name).unwrap_or_else(hash))
    }

    /// Turns a mark into the one that it has in an environment, and back. Production's stay as they are.
    pub fn in_environment(self, environment: Environment) -> Self {
        let Some(Self(mask)) = environment.name().map(Self::of) else { return self };
        Self(std::array::from_fn(|at| self.0[at] ^ mask[at]))
    }
}

impl fmt::Display for NameHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&digest_hex(&self.0))
    }
}

/// The run that a grade is for.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct RunQuery {
    pub name: NameHash,
    /// The run's project in its environment, or a mark that selects the other parts of a gateway's run. Earlier
    /// releases match no mark.
    pub project: Option<NameHash>,
}

impl RunQuery {
    pub fn in_any_project(name: &str) -> Self {
        Self { name: NameHash::of(name), project: None }
    }

    pub fn new(name: &str, project: Option<&str>, environment: Environment) -> Self {
        let project = environment::join(project.unwrap_or_default(), environment.name());
        Self { name: NameHash::of(name), project: (!project.is_empty()).then(|| NameHash::of(&project)) }
    }

    /// Selects only the recorded runs of an environment, whose project does not matter.
    pub fn for_recorded_runs(self, environment: Environment) -> Self {
        Self { project: Some(recorded_mark(environment)), ..self }
    }

    /// Whether it selects the recorded runs of an environment. The hash of a project's name does not tell a member
    /// which environment is meant, so such a query selects none.
    pub fn selects_recorded_runs(&self, environment: Environment) -> bool {
        self.project == Some(recorded_mark(environment)) || self.project == Self::new("", None, environment).project
    }
}

fn recorded_mark(environment: Environment) -> NameHash {
    NameHash::of(&format!("\0recorded in {environment}"))
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum GradeQuestion {
    /// Answered with an [`Offer`] by each member that has the run.
    Find(RunQuery),
    /// A part of the encrypted grade for an offer. Answered with bytes: none, or after the last part the encrypted result.
    Piece { offer: ExchangeKey, bytes: Vec<u8>, is_last: bool },
}

/// A member's offer to take one grade for a run that it has.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Offer {
    pub key: ExchangeKey,
    /// The time since the run began, or since the latest step of a gateway's run. It does not depend on how
    /// the member's clock is set.
    pub age_ms: u64,
}

/// Answers these questions for the engine, which does not know conversations.
pub(crate) trait GradeReceiver: Send + Sync {
    /// The reply's payload, or `None` if there is nothing to report. Blocks.
    fn answer(&self, bank: BankId, question: GradeQuestion) -> ApiResult<Option<Vec<u8>>>;
}
