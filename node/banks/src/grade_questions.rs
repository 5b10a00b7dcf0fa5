//! How a member finds the node that has a run, and hands it a grade. The order of variants and fields is part of the
//! wire format.

use folklore_api::ApiResult;
use folklore_events::NameHash;
use folklore_protocol::BankId;
use folklore_scope::{Environment, environment};
use serde::{Deserialize, Serialize};

/// An X25519 public key.
pub type ExchangeKey = [u8; 32];

/// The run that a grade is for.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct RunQuery {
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
pub enum GradeQuestion {
    /// Answered with an [`GradeOffer`] by each member that has the run.
    Find(RunQuery),
    /// A part of the encrypted grade for an offer. Answered with bytes: none, or after the last part the encrypted result.
    Piece { offer: ExchangeKey, bytes: Vec<u8>, is_last: bool },
    /// Answered with [`Namesakes`] by each member that has something to report.
    List(NamesakesQuery),
}

/// A member lists at most this many runs of one name.
pub const MAX_NAMESAKES: usize = 8;

/// Asks for all runs of a name.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NamesakesQuery {
    pub run: RunQuery,
    pub environment: String,
    /// How long the grade has waited. A younger run only reuses the name.
    pub min_age_ms: u64,
}

/// The runs that have one name at a member. Ages do not depend on how its clock is set.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Namesakes {
    /// The latest first.
    pub runs: Vec<Namesake>,
    /// The number of earlier ones.
    pub unlisted: u32,
    /// Whether some were left out as too young.
    pub has_later: bool,
    /// Whether it has none, but one of its gateways may yet send one.
    pub may_bring: bool,
    /// The time since it has last erased a run of the name. It is told only for a grade that has waited.
    pub erased_age_ms: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Namesake {
    /// In hex. A grade for it reaches this run alone.
    pub id: String,
    /// The time since it began.
    pub age_ms: u64,
    /// The time since its last step, or since the end of a recorded run.
    pub idle_ms: u64,
    /// For a gateway's run, the mark that its parts at other members have too.
    pub opening: Option<NameHash>,
}

/// A member's offer to take one grade for a run that it has.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct GradeOffer {
    pub key: ExchangeKey,
    /// The time since the run began, or since the latest step of a gateway's run. It does not depend on how
    /// the member's clock is set.
    pub age_ms: u64,
}

/// Answers these questions for the engine, which does not know conversations.
pub trait GradeReceiver: Send + Sync {
    /// The reply's payload, or `None` if there is nothing to report. Blocks.
    fn answer(&self, bank: BankId, question: GradeQuestion) -> ApiResult<Option<Vec<u8>>>;
}
