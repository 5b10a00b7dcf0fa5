//! The request and response of `POST /v1/hook/gateways`.

use std::{collections::BTreeSet, time::Duration};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    receipts::ReceiptScope,
    run_names::{NameHash, run_name},
};

pub const ROUTE: &str = "hook/gateways";
/// The longest time for which the daemon keeps a report open.
pub const POLL: Duration = Duration::from_secs(10);

/// A short hash of a run's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "HookRunTag")]
pub struct RunTag(u64);

impl RunTag {
    pub fn of_name(name: &str) -> Self {
        NameHash::of(name).into()
    }

    /// A session without a run's name stands for itself.
    pub fn of_session(session: &str) -> Self {
        Self::of_name(run_name(session).unwrap_or(session))
    }
}

impl From<NameHash> for RunTag {
    fn from(name: NameHash) -> Self {
        Self(u64::from_le_bytes(name.0.first_chunk().copied().unwrap_or_default()))
    }
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookGatewayRequest")]
pub struct GatewayRequest {
    pub scope: ReceiptScope,
    /// A random number that names the gateway's process.
    pub gateway: u64,
    pub call: GatewayCall,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "kebab-case")]
#[schemars(rename = "HookGatewayCall")]
pub enum GatewayCall {
    /// Lists the runs with unsent messages. The reply comes when the daemon wants the next report.
    Report {
        /// That of the previous reply, or 0.
        round: u64,
        unsent: Vec<RunTag>,
        /// The stopped gateways whose messages this one has adopted.
        replaces: Vec<u64>,
        /// The reply also comes once the daemon's lessons have another revision than this.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        revision: Option<u64>,
    },
    /// Asks which of these lessons may still be given.
    Confirm { lessons: Vec<String> },
    /// Asks whether another gateway still runs.
    Probe { gateway: u64 },
    /// The gateway stops, and has sent everything.
    Leave { replaces: Vec<u64> },
    /// The gateway has lost steps of a run.
    Gap {
        run: RunTag,
        // Daemons that do not know this field ignore it, unlike one of the request itself.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cause: Option<GapCause>,
    },
    /// Precedes a grade. Fails as `unavailable` while other gateways have unsent messages of the run.
    Settle {
        run: String,
        project: Option<String>,
        /// Whether the grade is a failure, or has a correction or a right answer.
        teaches: bool,
    },
}

/// What kept a gateway from reading a call.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "HookGapCause")]
pub enum GapCause {
    TooLong,
    Encoding,
}

#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "HookGatewayReply")]
pub struct GatewayReply {
    /// The round that the next report answers.
    pub round: u64,
    /// The revision of the daemon's lessons, if it differs from the report's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// The lessons that are confirmed.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub current: BTreeSet<String>,
    /// The probed gateway has stopped, or does not answer.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_gone: bool,
    /// The run has gone on at another member, or the name may mean another run, so its grade must go to `/v1/end`.
    pub is_elsewhere: bool,
    /// Several runs have the name, and none has just finished. A correction must go to `/v1/end`, which lists them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_ambiguous: bool,
    /// What the run's grader must be told.
    pub warnings: Vec<String>,
}
