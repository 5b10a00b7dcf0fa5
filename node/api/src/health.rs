//! The replication health of each bank, and the node's load.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{RouteKind, ShardHealth, TimeMs};

/// Response of `health`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct NetworkHealth {
    /// This node's id.
    pub node: String,
    /// Every bank that can be shared.
    pub banks: Vec<BankHealth>,
    /// Ids that two running nodes appear to use. May include this node's.
    pub duplicate_identities: Vec<String>,
    /// Whether the node keeps up with its agents.
    #[serde(default)]
    pub load: Option<LoadHealth>,
}

/// What a node has lost or delayed.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LoadHealth {
    /// The events that hooks and gateways could not deliver or queue, by cause. A count returns to 0 after a day without
    /// a drop.
    pub dropped_events: BTreeMap<String, Incidents>,
    /// The briefings that did not reach their agent when they were due. The count returns to 0 after an hour without one.
    pub missed_briefings: Incidents,
    /// The events that wait in the spool.
    pub queued_events: u64,
    /// The age of the oldest model job that is waiting or running. Null if there is none.
    pub oldest_job_seconds: Option<u64>,
    #[serde(flatten)]
    pub model: ModelLoad,
    /// What is wrong, each with a remedy. Empty if the node keeps up.
    pub problems: Vec<String>,
}

/// The work that the node's model does not get to.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ModelLoad {
    /// The routine jobs that were dropped because the queue was full. The count returns to 0 after a day without a drop.
    pub dropped_jobs: Incidents,
    /// The corrections that are kept on disk until the queue, which is full of corrections, has room.
    pub overflow_corrections: u64,
    /// The graded tasks that wait for further runs to share a call with, and have no job yet.
    #[serde(default)]
    pub held_tasks: u64,
    /// The replies of users that wait to share a search for complaints, and have no job yet.
    #[serde(default)]
    pub held_replies: u64,
    /// Why the lessons of other nodes wait for the model's verdict. Null unless screening is paused.
    pub screening_paused: Option<String>,
    /// Why held lessons get no verdict from this node's model, if some do not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdicts_paused: Option<String>,
    /// How many runs the model's context keeps from the writer, with the remedy. Absent unless that is most of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub small_context: Option<String>,
    /// Why the model cannot be used, or why its latest call has failed. Absent once a call has succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writer_failure: Option<String>,
}

impl ModelLoad {
    pub fn describe_drops(&self) -> Option<String> {
        Some(format!(
            "{} dropped from the full queue, the last at {}. Their runs and all corrections are kept. Raise \
             induction.calls_an_hour and induction.tokens_an_hour",
            self.dropped_jobs.count, self.dropped_jobs.latest?
        ))
    }

    pub fn describe_overflow(&self) -> Option<String> {
        let count = self.overflow_corrections;
        (count > 0)
            .then(|| format!("{count} more are saved on disk, and enter the queue as the model finishes the others"))
    }

    pub fn describe_held(&self) -> Option<String> {
        let count = self.held_tasks;
        (count > 0).then(|| {
            format!(
                "{count}, which the model has not read yet. They stay queued until further runs fill a batch, for up \
                 to 3 days if an agent has many grades and a steady pass rate; 'folklore learn --now' has them read \
                 now"
            )
        })
    }

    pub fn describe_replies(&self) -> Option<String> {
        let count = self.held_replies;
        (count > 0).then(|| {
            format!(
                "{count}, which the model has not searched for complaints yet. They stay queued for up to 10 minutes, \
                 to fill a batch; 'folklore learn --now' has them read now"
            )
        })
    }

    pub fn describe_verdicts(&self) -> Option<String> {
        Some(format!(
            "lessons pending review get no safety check from this node's model: {}",
            self.verdicts_paused.as_ref()?
        ))
    }

    pub fn describe_screening(&self) -> Option<String> {
        let cause = self.screening_paused.as_ref()?;
        Some(format!("paused, so only the rules check the new lessons of other nodes: {cause}"))
    }
}

/// How often something has happened.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Incidents {
    /// The number of times.
    pub count: u64,
    /// The latest time. Null if the count is 0.
    pub latest: Option<TimeMs>,
}

/// How well a bank is replicating.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum BankState {
    /// No other replica is known, or expected to be online.
    Alone,
    /// A connected replica, or else the mailbox, recently had nothing that this node lacks.
    InSync,
    /// Records are being compared or fetched.
    Syncing,
    /// Replicas are connected, but no sync has completed for five minutes, or the bank is split.
    Behind,
    /// No known replica is connected, and no mailbox works.
    CutOff,
    /// Members do not accept this node.
    Refused,
    /// This node only sends queries, and a replica is connected.
    QueryOnly,
}

impl BankState {
    /// Each state with its name in JSON.
    pub const ALL: [(Self, &str); 7] = [
        (Self::Alone, "alone"),
        (Self::InSync, "in-sync"),
        (Self::Syncing, "syncing"),
        (Self::Behind, "behind"),
        (Self::CutOff, "cut-off"),
        (Self::Refused, "refused"),
        (Self::QueryOnly, "query-only"),
    ];
}

/// One bank as this node sees it. The counts leave out query-only peers.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct BankHealth {
    /// Bank id in hex.
    pub id: String,
    /// The name given by the bank's owner.
    pub name: String,
    /// A summary of the other fields.
    pub state: BankState,
    /// Current members that this node has reached, directly or through others, also before a restart.
    pub known_peers: u64,
    /// Those that are connected. In a large bank, only a few are.
    pub connected_peers: u64,
    /// Those that are in sync.
    pub in_sync_peers: u64,
    /// Records that are known to exist and not stored yet.
    pub missing_records: u64,
    /// The smallest lag of any peer. Null if there is nothing to sync with.
    pub lag_seconds: Option<u64>,
    /// What is wrong, with a remedy. Null if the bank is healthy.
    pub problem: Option<String>,
    /// The peers, ordered by id.
    pub peers: Vec<PeerHealth>,
    /// The other full members, including those that use only the git mailbox. The most urgent state comes first.
    #[serde(default)]
    pub members: Vec<MemberHealth>,
    /// The earliest last contact of a member that is cut off. Null if none is.
    pub split_since: Option<TimeMs>,
    /// Present if this is a shard of a bank of which this node holds any shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<ShardHealth>,
}

impl BankHealth {
    /// Whether this node reaches some members, and others are cut off.
    pub fn is_split(&self) -> bool {
        self.state == BankState::Behind && self.split_since.is_some()
    }

    pub fn count(&self, state: MemberState) -> u64 {
        self.members.iter().filter(|member| member.state == state).count() as u64
    }

    /// `9 of 29 other members reachable (6 directly), 18 cut off, 2 stopped`.
    pub fn census(&self) -> String {
        let connected = self.count(MemberState::Connected);
        let reachable = connected + self.count(MemberState::Reachable);
        let mut text = format!("{reachable} of {} other members reachable", self.members.len());
        if connected < reachable {
            text += &format!(" ({connected} directly)");
        }
        for (state, _) in MemberState::ALL {
            if !state.is_reachable() && self.count(state) > 0 {
                text += &format!(", {} {}", self.count(state), state.in_words());
            }
        }
        text
    }
}

/// Whether and how this node reaches a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum MemberState {
    /// It vanished together with others, as in a partition.
    CutOff,
    /// It should be always on, and vanished alone.
    Missing,
    /// It is a neighbour of this node.
    Connected,
    /// A path leads to it through other members.
    Reachable,
    /// It syncs through the git mailbox.
    Mailbox,
    /// It is offline, which is normal for a laptop or a job.
    Away,
    /// It announced that it was stopping.
    Stopped,
}

impl MemberState {
    /// Each state with its name in JSON.
    pub const ALL: [(Self, &str); 7] = [
        (Self::CutOff, "cut-off"),
        (Self::Missing, "missing"),
        (Self::Connected, "connected"),
        (Self::Reachable, "reachable"),
        (Self::Mailbox, "mailbox"),
        (Self::Away, "away"),
        (Self::Stopped, "stopped"),
    ];

    pub fn is_reachable(self) -> bool {
        matches!(self, Self::Connected | Self::Reachable)
    }

    pub fn in_words(self) -> &'static str {
        match self {
            Self::CutOff => "cut off",
            Self::Missing => "missing",
            Self::Connected => "connected",
            Self::Reachable => "reachable",
            Self::Mailbox => "through git",
            Self::Away => "away",
            Self::Stopped => "stopped",
        }
    }
}

/// Another full member of a bank.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberHealth {
    /// Node id.
    pub id: String,
    /// The name under which it enrolled or was invited, or else `host`.
    pub name: Option<String>,
    /// The name that it gives its machine. Null in a public bank.
    pub host: Option<String>,
    /// The version of its program. Null in a public bank, and for releases that do not announce it.
    pub version: Option<String>,
    /// Whether and how it is reached.
    pub state: MemberState,
    /// Whether it expects to stay online, if it says.
    pub always_on: Option<bool>,
    /// When a path last led to it, by this node's clock. For `mailbox`, this may be its latest check-in, by its clock.
    pub last_contact: Option<TimeMs>,
}

impl MemberHealth {
    /// `name@host`, or what is known of that, or else the id.
    pub fn label(&self) -> String {
        match (&self.name, &self.host) {
            (Some(name), Some(host)) if name != host => format!("{name}@{host}"),
            (Some(name), _) => name.clone(),
            (None, _) => self.id.clone(),
        }
    }
}

/// One peer of a bank.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct PeerHealth {
    /// Node id.
    pub id: String,
    /// Whether the peer is connected and shares the bank.
    pub connected: bool,
    /// Whether it is connected and a sync completed in the last 90 seconds.
    pub in_sync: bool,
    /// Whether it only sends queries.
    pub query_only: bool,
    /// Seconds since this node last had all of the peer's records, or else since it opened the bank. Up to 40 is
    /// normal. Null if either node is query-only, or if the peer is reached through others.
    pub lag_seconds: Option<u64>,
    /// The connection's route.
    pub route: Option<RouteKind>,
}
