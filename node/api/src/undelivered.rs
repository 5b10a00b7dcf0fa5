//! The grades that a site has accepted for runs that it could not reach.

use folklore_protocol::Outcome;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{TimeMs, schema};

/// What has become of a grade that had to wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DeliveryState {
    /// Its run may be at a member that is down or cut off.
    Waiting,
    /// Its run was never found.
    Expired,
    /// Several runs have its name, so it went to none of them.
    Ambiguous,
    /// The run's site has refused it.
    Refused,
    /// It has reached a run, with a warning that its sender has not seen.
    Warned,
}

impl DeliveryState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Expired => "expired",
            Self::Ambiguous => "ambiguous",
            Self::Refused => "refused",
            Self::Warned => "warned",
        }
    }
}

/// A grade that waits at this site, or the notice of one whose delivery needs a person's attention.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct UndeliveredGrade {
    /// The name that its sender gave, without secrets.
    pub run: String,
    /// Null for production.
    pub environment: Option<String>,
    /// When this site accepted it.
    pub received: TimeMs,
    pub state: DeliveryState,
    /// Why it is in that state, and what to do.
    pub detail: String,
    #[schemars(with = "schema::Outcome")]
    pub outcome: Outcome,
    /// Its correction and its right answer, without secrets.
    pub correction: Option<String>,
}

/// The numbers of grades that a site keeps for runs of other sites.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UndeliveredCounts {
    /// Those that wait for their runs.
    pub waiting: u64,
    /// Those that have expired, were refused, or were delivered with a warning.
    pub notices: u64,
}

impl UndeliveredCounts {
    /// The line of `status` and `doctor`. `None` if there are no such grades.
    pub fn summary(self) -> Option<String> {
        let Self { waiting, notices } = self;
        if self == Self::default() {
            return None;
        }
        Some(format!("{waiting} waiting for another site, {notices} expired or in doubt: see 'folklore mistakes'"))
    }
}
