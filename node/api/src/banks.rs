//! Types that choose a bank for a request and name it in the response.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BankInfo, BankJoinResponse, Shard, ShardedBank};

/// A request that names only a bank.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BankRequest {
    /// Bank name or id; the default bank if omitted.
    pub bank: Option<String>,
}

/// A bank's id and name.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct BankLabel {
    /// Bank id.
    pub bank: String,
    /// The name given by the bank's owner.
    pub bank_name: String,
    /// The whole bank, if this is a shard and the response concerns all shards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard_of: Option<ShardedBank>,
}

impl From<&folklore_store::storage::bank::BankInfo> for BankLabel {
    fn from(bank: &folklore_store::storage::bank::BankInfo) -> Self {
        Self { bank: bank.id.to_string(), bank_name: bank.name.clone(), shard_of: None }
    }
}

/// A request about a lesson, which several banks may hold.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "{Q}ForBank")]
pub struct ForBank<Q> {
    #[serde(flatten)]
    pub request: Q,
    /// Bank name or id. If omitted, the default bank is preferred, and then a private one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
}

impl<Q> From<Q> for ForBank<Q> {
    fn from(request: Q) -> Self {
        Self { request, bank: None }
    }
}

/// A response, and the bank that was written to.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "{R}InBank")]
pub struct InBank<R> {
    #[serde(flatten)]
    pub response: R,
    // Absent only if the server is not a daemon.
    #[serde(flatten)]
    pub bank: Option<BankLabel>,
}

/// Request body of `bank use` and `bank leave`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NamedBankRequest {
    /// Bank name or id.
    pub bank: String,
}

/// Response of `bank use` and `bank resolve`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ResolvedBank {
    #[serde(flatten)]
    pub bank: BankLabel,
    /// Whether `bank use` pinned this bank as the default.
    pub pinned: bool,
    /// Whether the bank is public, or has other members or invitations.
    #[serde(default)]
    pub shared: bool,
}

/// Response of `bank list`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct BankListResponse {
    /// The banks on this node.
    pub banks: Vec<BankInfo>,
    /// Ids of the banks that this node only queries. Their counts cover its own part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub query_only: Vec<String>,
    /// Ids of the banks that are shards of a larger one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shards: Vec<String>,
    /// The banks that those shards make up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sharded: Vec<ShardedBank>,
    /// Ids of the shards that this node holds, but whose copy may lack lessons.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub incomplete: Vec<String>,
}

/// Request body of `bank join`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JoinRequest {
    /// A ticket from `bank invite`, or `OWNER/NAME` of a public bank.
    pub ticket: String,
    /// Do not make the bank the default.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_default: bool,
    /// Send queries to the bank's full members instead of copying it. Joining again without this copies the bank.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub query_only: bool,
    /// If the bank is joined already, stay a query-only or a full member as before.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_mode: bool,
    /// With `query_only`: let hooks query the bank although it is public, or send a private one every prompt and the
    /// output of failed calls.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hook_queries: bool,
    /// With `query_only`: the number of lessons to cache, 1 to 10,000. Defaults to 1,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cache_lessons: Option<usize>,
    /// Of a sharded bank, copy only shard I of N, written `I/N`, and query the others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub shard: Option<Shard>,
    /// With `shard`: take this node's copy for complete, because the shard's other holders are gone for good.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub assume_complete: bool,
}

/// Response of `bank join`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Joined {
    #[serde(flatten)]
    pub joined: BankJoinResponse,
    /// What happened to the default bank.
    pub default_change: Option<DefaultChange>,
    /// The default bank before the request.
    pub previous_default: Option<BankLabel>,
    /// Whether this node is a query-only member.
    #[serde(default)]
    pub query_only: bool,
    /// Who will see the queries, or that a query-only member has become a full one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notice: Option<String>,
    /// For a sharded bank, the names of the shards that this node holds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_shards: Option<Vec<String>>,
}

/// The effect of a join on the default bank.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DefaultChange {
    /// The joined bank became the default.
    Moved,
    /// It would have, without `keep_default`.
    Kept,
    /// Another bank is pinned.
    Pinned,
    /// The joined bank is public, this node's own, or the default already.
    Unchanged,
}

/// The name of the local bank, whose lessons never leave their node.
pub const LOCAL_BANK: &str = "hooks-local";
