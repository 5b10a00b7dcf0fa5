//! Types for node status, banks, peers, sync and health checks.

use std::{collections::BTreeMap, net::SocketAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{RerankingInfo, ThreadCounts, TimeMs};

/// The embedder in use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EmbedderInfo {
    /// Embedder name, such as `builtin`.
    pub name: String,
    /// Revision of the weights.
    pub revision: String,
    /// Vector dimension.
    pub dim: usize,
}

/// Status of the external embedding service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EmbeddingInfo {
    /// Name and address of the service.
    pub service: String,
    /// The identity under which its vectors are stored. Null until the service first responds.
    pub identity: Option<EmbedderInfo>,
    /// Whether the service is used for queries. If not, the previous service or the built-in embedder is used.
    pub answers: bool,
    /// Number of lessons still to embed. Null until the service first responds.
    pub waiting: Option<u64>,
    /// Number of lessons that failed to embed and will be retried.
    pub failed: u64,
    /// The most recent error. Cleared by the next success.
    pub error: Option<String>,
    /// The previously configured service. Null once migration is complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former: Option<FormerEmbedder>,
}

/// Status of an embedding service that is being replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FormerEmbedder {
    /// Name and address of the service.
    pub service: String,
    /// Whether the service is used for queries. If not, the built-in embedder is used.
    pub answers: bool,
    /// Why the service is unavailable, if it is.
    pub error: Option<String>,
}

impl EmbeddingInfo {
    /// Name of the fallback embedder.
    pub fn stand_in(&self) -> &str {
        self.former.as_ref().filter(|former| former.answers).map_or("the built-in embedder", |former| &former.service)
    }

    /// Describes why the previous service is unavailable, if it is.
    pub fn former_trouble(&self) -> Option<String> {
        let former = self.former.as_ref()?;
        Some(format!("the previous embedder {} is unavailable: {}", former.service, former.error.as_ref()?))
    }
}

/// A bank stored on this node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BankInfo {
    /// Bank id in hex.
    pub id: String,
    /// The name given by the bank's owner.
    pub name: String,
    /// The owner's node id.
    pub owner: String,
    /// Number of stored records.
    pub records: u64,
    /// Number of lessons whose bodies are stored.
    pub lessons: u64,
    /// Root hash of all known ids, in hex. Reconciliation compares this value.
    pub known_root: String,
    /// Root hash of the stored set, in hex. Equal roots mean equal sets.
    pub held_root: String,
    /// Whether this is the default bank for writes: the pinned one, the one joined last, or else the home's own.
    #[serde(default)]
    pub default: bool,
    /// Whether the bank is discoverable through the DHT.
    #[serde(default)]
    pub public: bool,
}

/// A known peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PeerInfo {
    /// Node id.
    pub id: String,
    /// Observed or advertised multiaddresses.
    pub addresses: Vec<String>,
    /// Whether the peer is connected.
    pub connected: bool,
    /// Time of the last successful reconciliation.
    pub last_sync: Option<TimeMs>,
    /// By bank id, the time up to which this node has all of the peer's records.
    #[serde(default)]
    pub complete_as_of: BTreeMap<String, TimeMs>,
    /// Bytes received from it since the daemon started.
    #[serde(default)]
    pub bytes_in: u64,
    /// Bytes sent to it since the daemon started.
    #[serde(default)]
    pub bytes_out: u64,
    /// The connection's route.
    #[serde(default)]
    pub route: Option<RouteKind>,
    /// The relay's circuit limits, for a relayed connection. A circuit is replaced when it reaches a limit.
    #[serde(default)]
    pub circuit: Option<CircuitInfo>,
    /// Whether the peer was given by a user, a ticket or the configuration. Other peers are dialled only when more
    /// neighbours are needed.
    #[serde(default)]
    pub named: bool,
    /// Time of the next dial, if disconnected.
    #[serde(default)]
    pub next_attempt: Option<TimeMs>,
    /// Number of failed dials since the last connection.
    #[serde(default)]
    pub failed_attempts: u32,
    /// The most recent dial error.
    #[serde(default)]
    pub last_error: Option<String>,
    /// End of the peer's ban for a protocol violation.
    #[serde(default)]
    pub barred_until: Option<TimeMs>,
}

/// The route of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RouteKind {
    /// A direct connection.
    Direct,
    /// A direct connection negotiated over a relay, usually by NAT hole punching.
    HolePunched,
    /// Through a relay.
    Relayed,
}

/// The limits of a relay circuit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CircuitInfo {
    /// Maximum bytes in both directions combined. Null if the relay reported no limit.
    pub limit_bytes: Option<u64>,
    /// Maximum duration in seconds. Null if the relay reported no limit.
    pub limit_seconds: Option<u64>,
}

/// An address that is being dialled and has not responded yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DialInfo {
    /// The address being dialled.
    pub address: String,
    /// Time of the next dial.
    pub next_attempt: Option<TimeMs>,
    /// Number of failed dials.
    pub failed_attempts: u32,
    /// The most recent dial error.
    pub last_error: Option<String>,
}

/// Whether peers can dial this node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum NatKind {
    /// Not tested. The test requires a connected peer that runs with `--relay`.
    #[default]
    Unknown,
    /// A dial-back test succeeded.
    Public,
    /// A dial-back test failed.
    Private,
}

/// Load on this node's relay service.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RelayInfo {
    /// Number of nodes reachable through this relay.
    pub reservations: u64,
    /// Number of open circuits.
    pub circuits: u64,
}

/// This node's participation in the DHT of public banks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DhtInfo {
    /// Whether the node serves DHT queries.
    pub serving: bool,
    /// Number of known DHT nodes.
    pub nodes: u64,
    /// Number of public banks that the node announces.
    pub published: u64,
    /// Number of banks for which it stores other nodes' provider records.
    pub kept: u64,
}

/// This node's connectivity.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NetworkInfo {
    /// Whether peers can dial this node.
    pub nat: NatKind,
    /// External addresses, configured or confirmed by peers.
    pub external: Vec<String>,
    /// Addresses advertised to peers and in tickets.
    pub announced: Vec<String>,
    /// Ids of the relays through which this node is reachable.
    pub relays: Vec<String>,
    /// Relay load. Null if this node is not a relay.
    pub relay: Option<RelayInfo>,
    /// DHT participation.
    pub dht: DhtInfo,
    /// Whether only nodes with the same pre-shared key can connect.
    pub private: bool,
    /// Whether QUIC is enabled. A pre-shared key disables it.
    pub quic: bool,
    /// How often each named limit was reached since the daemon started.
    pub limit_hits: BTreeMap<String, u64>,
    /// Dialled addresses that have not responded yet.
    pub dialing: Vec<DialInfo>,
}

/// Size of the durable job queue.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JobCounts {
    /// Number of unfinished jobs.
    pub waiting: u64,
    /// Number of failed jobs.
    pub failed: u64,
}

/// The redaction rules in use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RedactionInfo {
    /// Version of the rule set.
    pub rules_version: u32,
}

/// Total peer traffic since the daemon started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Traffic {
    /// Bytes received.
    pub bytes_in: u64,
    /// Bytes sent.
    pub bytes_out: u64,
}

/// Status of the database.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StorageInfo {
    /// Size of the database file in bytes.
    pub file_bytes: u64,
    /// Bytes of live data. Compaction reclaims the remainder.
    pub live_bytes: u64,
    /// Number of compactions since the daemon started.
    pub rewrites: u32,
    /// Whether a compaction is in progress.
    pub rewriting: bool,
    /// Why the last compaction failed, if it did.
    pub rewrite_failed: Option<String>,
    /// Why writes are suspended. Null if they are accepted.
    pub stopped: Option<String>,
    /// Number of times that writes resumed automatically.
    pub resumed: u32,
    /// Names of values found unreadable since the daemon started. They are reported to peers as missing.
    pub unreadable: Vec<String>,
    /// Progress of the running integrity check, if any.
    pub verifying: Option<Verifying>,
}

/// Progress of a check of all hashes and signatures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Verifying {
    /// Number of values checked.
    pub done: u64,
    /// Total number of values.
    pub total: u64,
}

/// Response of `status`.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct Status {
    /// This node's id.
    pub node: String,
    /// Version of the program.
    pub version: String,
    /// The home directory.
    pub data: String,
    /// The daemon's process id.
    pub pid: u32,
    /// Address of the HTTP API, as `host:port`.
    pub http: String,
    /// Multiaddresses where peers reach this node.
    pub listening: Vec<String>,
    /// The banks on this node.
    pub banks: Vec<BankInfo>,
    /// Known peers.
    pub peers: Vec<PeerInfo>,
    /// The embedder currently used for queries.
    pub embedder: EmbedderInfo,
    /// The external embedding service. Null if none is configured.
    #[serde(default)]
    pub embedding: Option<EmbeddingInfo>,
    /// Size of the job queue.
    pub jobs: JobCounts,
    /// Status of model-based induction. Null if no model is configured and the queue is empty.
    #[serde(default)]
    pub induction: Option<super::InductionInfo>,
    /// Repairs and data loss reported when the store was opened. Null if there were none.
    pub recovery: Option<Vec<String>>,
    /// Status of the database.
    #[serde(default)]
    pub storage: StorageInfo,
    /// The redaction rules in use.
    pub redaction: RedactionInfo,
    /// Total peer traffic.
    pub traffic: Traffic,
    /// Connectivity details.
    #[serde(default)]
    pub network: NetworkInfo,
    /// The commit that the daemon was built from. Null if it is unknown.
    #[serde(default)]
    pub commit: Option<String>,
    /// Peer traffic with encryption, keep-alives and an estimate of packet headers, whereas `traffic` counts only
    /// messages. Null for a token that is limited to one bank.
    #[serde(default)]
    pub wire_traffic: Option<Traffic>,
    /// The number of lessons that `review` lists for a conflict, in the banks that the caller sees.
    #[serde(default)]
    pub lessons_in_conflict: u64,
    /// The grades that this site keeps for runs of other sites.
    #[serde(default)]
    pub undelivered_grades: super::UndeliveredCounts,
    /// The threads of checkpointers, in the banks that the token reaches.
    #[serde(default)]
    pub threads: ThreadCounts,
    /// Null while no model re-ranks hits, and for a token that is limited to one bank.
    #[serde(default)]
    pub reranking: Option<RerankingInfo>,
    /// Whether this node is a fleet's site: its gateway is set up, or its default bank is a fleet's.
    #[serde(default)]
    pub fleet: bool,
}

/// Request body of `bank create`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BankCreateRequest {
    /// Bank name, at most 64 bytes.
    pub name: String,
    /// Whether anyone who knows the owner and name can find the bank through the DHT. Cannot be changed later.
    #[serde(default)]
    pub public: bool,
    /// Split the bank into 2 to 32 shards. This node holds the first, which the response describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shards: Option<usize>,
}

/// Response of `bank join`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BankJoinResponse {
    /// Bank id.
    pub bank: String,
    /// The name given by the bank's owner.
    pub name: String,
    /// The owner's node id.
    pub owner: String,
    /// Multiaddresses being dialled.
    pub dialing: Vec<String>,
}

/// Response of `peers`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PeersResponse {
    /// Known peers.
    pub peers: Vec<PeerInfo>,
    /// Dialled addresses that have not responded yet.
    #[serde(default)]
    pub dialing: Vec<DialInfo>,
}

/// Request body of `sync`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SyncRequest {
    /// Node id of the peer. Defaults to all known peers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// Wait until the sync completes or times out.
    #[serde(default)]
    pub wait: bool,
    /// Timeout in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
}

/// The result of syncing with one peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SyncedPeer {
    /// Node id.
    pub id: String,
    /// Whether the peer was reachable.
    pub reached: bool,
    /// Whether this node has everything that the peer had at the time of the request.
    pub complete: bool,
    /// Records received.
    pub received: u64,
    /// Records sent.
    pub sent: u64,
}

/// Response of `sync`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SyncResponse {
    /// The result for each peer.
    pub peers: Vec<SyncedPeer>,
    /// Whether the sync completed with every peer.
    pub complete: bool,
    /// Ids of the peers with which it did not complete.
    pub missing: Vec<String>,
}

/// Request body of `doctor`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DoctorRequest {
    /// Also read the database, the threads and the plain files, and verify their checksums and signatures.
    #[serde(default)]
    pub verify: bool,
    /// Also scan all stored text for secrets with the current rules.
    #[serde(default)]
    pub secrets: bool,
}

/// The result of one health check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Check {
    /// Name of the check.
    pub name: String,
    /// Whether the check passed.
    pub ok: bool,
    /// The finding, with a remedy if the check failed.
    pub detail: String,
}

impl Check {
    /// Creates a check result.
    pub fn new(name: impl Into<String>, ok: bool, detail: impl Into<String>) -> Self {
        Self { name: name.into(), ok, detail: detail.into() }
    }
}

/// Response of `doctor`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DoctorResponse {
    /// Whether all checks passed.
    pub ok: bool,
    /// The results in execution order.
    pub checks: Vec<Check>,
}

/// Request body of `block`, which blocks or unblocks a peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BlockRequest {
    /// Node id.
    pub peer: String,
    /// `true` to block, `false` to unblock.
    pub blocked: bool,
}

/// Response of `block`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BlockResponse {
    /// Node id.
    pub peer: String,
    /// Whether the peer is now blocked.
    pub blocked: bool,
}

/// Reported by the daemon once it accepts requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpReady {
    /// The node's id.
    pub node: String,
    /// Multiaddresses on which the node listens for peers.
    pub listening: Vec<String>,
    /// Address of the HTTP API.
    pub http: SocketAddr,
    /// The home directory.
    pub data: String,
    /// The daemon's process id.
    pub pid: u32,
}
