//! Types for a bank's members, invitations and policy.

use std::num::{NonZeroU32, NonZeroU64};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BankLabel, TimeMs};

/// Request body of `bank invite`. Without terms, an open bank gives a plain ticket.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct InviteRequest {
    /// Bank name or id. Defaults to the home's own bank.
    pub bank: Option<String>,
    /// A label of up to 64 bytes that all members can see.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Its members cannot teach or rate.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
    /// How long it can be redeemed. Members stay after that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_in_seconds: Option<NonZeroU64>,
    /// How many nodes can redeem it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_uses: Option<NonZeroU32>,
}

impl InviteRequest {
    pub fn has_limits(&self) -> bool {
        self.read_only || self.expires_in_seconds.is_some() || self.max_uses.is_some()
    }

    pub fn has_terms(&self) -> bool {
        self.has_limits() || self.name.is_some()
    }
}

/// Response of `bank invite`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct BankInviteResponse {
    /// The ticket with which another node can join.
    pub ticket: String,
    /// Bank id.
    pub bank: String,
    /// Id of the invitation. Null for a plain ticket.
    pub invitation: Option<String>,
    /// What may keep its limits from being enforced.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// Response of `bank members`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberList {
    #[serde(flatten)]
    pub bank: BankLabel,
    /// Whether a new key needs an invitation.
    pub closed: bool,
    /// Every key that is named in the bank's records or was seen sharing it.
    pub members: Vec<MemberInfo>,
    /// All invitations.
    pub invitations: Vec<InvitationInfo>,
    /// Why this node has no access, if it has none.
    pub refusal: Option<String>,
    /// What may keep the bank's rules from being enforced.
    pub warnings: Vec<String>,
}

/// One key's position in a bank.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberInfo {
    /// Node id.
    pub node: String,
    /// The name that it enrolled under, or else that of its invitation.
    #[serde(default)]
    pub name: Option<String>,
    /// `owner`, `member`, `guest`, `left`, `stranger`, `refused`, `retired` or `removed`.
    pub status: String,
    /// Keys with the same voice share one vote.
    pub voice: String,
    /// Id of the invitation that it redeemed.
    pub invitation: Option<String>,
    /// Whether its endorsements, disputes and withdrawals apply to the whole bank.
    pub curator: bool,
    /// Whether it is sent the bank.
    pub may_read: bool,
    /// Whether its new lessons and ratings count.
    pub may_write: bool,
    /// Its records on this node.
    pub records: u64,
    /// Whether it last connected with an unsupported release, which may not enforce membership, erasure or approval.
    pub outdated: bool,
    /// Whether it is known to query the bank without holding a copy.
    #[serde(default)]
    pub query_only: bool,
    /// Whether it is the node that answers.
    pub this_node: bool,
}

/// An invitation, without its secret.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct InvitationInfo {
    /// The id in hex.
    pub id: String,
    /// The owner's label. May be empty.
    pub name: String,
    /// `open`, `expired`, `used-up` or `revoked`.
    pub state: String,
    /// Its members cannot teach or rate.
    pub read_only: bool,
    /// The end of the time in which it can be redeemed.
    pub expires: Option<TimeMs>,
    /// How many nodes can redeem it.
    pub max_uses: Option<u32>,
    /// The nodes that did.
    pub members: Vec<String>,
}

/// The only entry of a reader or writer list that admits every key.
pub const ANYONE: &str = "anyone";

/// Response of `bank policy`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct BankPolicy {
    #[serde(flatten)]
    pub bank: BankLabel,
    /// The owner's current node id.
    pub owner: String,
    /// What the bank is about. A public bank's page starts with it.
    #[serde(default)]
    pub description: String,
    /// Whether a new key needs an invitation.
    pub closed: bool,
    /// Node ids besides the owner's, or `["anyone"]` for all who have access to the bank.
    pub readers: Vec<String>,
    /// In the same form as `readers`.
    pub writers: Vec<String>,
    /// Node ids besides the owner's.
    pub curators: Vec<String>,
    /// Whether lessons are hidden until a curator endorses them.
    pub review: bool,
    /// Whether the lessons of models are withheld from some graded runs, to find out which of them work.
    #[serde(default)]
    pub trials: bool,
    /// Whether the bank's runs may hold customers' data, which its lessons then lose. If not, they lose only secrets.
    #[serde(default = "is_possible_by_default")]
    pub customer_data: bool,
    /// Whether lessons lose only what identifies a customer. If not, they lose every uncommon word of a customer's.
    #[serde(default)]
    pub identifiers_only: bool,
    /// Whether lessons keep the ordinary words and codes of a correction, although they lose customers' data.
    #[serde(default)]
    pub correction_words: bool,
    /// Whether graded runs become examples, which come with similar tasks.
    #[serde(default)]
    pub examples: bool,
    /// Whether the sites that agree pool their cases for precedents. Every member can read their users' messages, short
    /// answers and tool arguments.
    #[serde(default)]
    pub pool_cases: bool,
    /// Whether the members' models share their verdicts on danger, and may clear a hold that only prose caused.
    #[serde(default)]
    pub verdicts: bool,
    /// Whether changes wait for a curator's approval, while agents keep the approved lessons.
    #[serde(default)]
    pub approval: bool,
    /// Records accepted from one key, or from all keys of one invitation.
    pub author_quota: u32,
    /// Records accepted from all unvouched keys together. Null means no limit.
    pub unvouched_quota: Option<u32>,
}

fn is_possible_by_default() -> bool {
    true
}

/// Changes the given fields of a `BankPolicy`. Lists are replaced whole.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PolicyUpdate {
    /// Bank name or id; the default bank if omitted.
    pub bank: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    pub closed: Option<bool>,
    pub readers: Option<Vec<String>>,
    pub writers: Option<Vec<String>>,
    pub curators: Option<Vec<String>>,
    pub review: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trials: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub customer_data: Option<bool>,
    /// True also turns on `customer_data` and `correction_words`. Giving `customer_data` alone turns it off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identifiers_only: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub correction_words: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub examples: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pool_cases: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verdicts: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approval: Option<bool>,
    pub author_quota: Option<u32>,
    pub unvouched_quota: Option<u32>,
}

/// The result of an owner's decision, with the policy after it.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct BankChange {
    #[serde(flatten)]
    pub policy: BankPolicy,
    /// Whether this decision made plain tickets stop admitting new keys.
    pub tickets_closed: bool,
    /// The nodes that keep their access although their ticket no longer works.
    pub kept: Vec<String>,
    /// The invitations that the decision has revoked, by name or else by id.
    #[serde(default)]
    pub revoked_invitations: Vec<String>,
    /// Side effects, and what may keep the decision from being enforced.
    pub warnings: Vec<String>,
}

/// Request body of `bank remove`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoveRequest {
    /// Node id.
    pub node: String,
    /// Bank name or id. May be omitted if the node is in only one bank that this node owns.
    pub bank: Option<String>,
    /// Also hide the lessons that it has taught.
    #[serde(default)]
    pub purge: bool,
    /// Leave its ticket valid for new keys, as for a machine that was merely retired.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_ticket: bool,
}

/// Request body of `bank owner`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OwnerRequest {
    /// Node id of a full member.
    pub node: String,
    /// Bank name or id. May be omitted if the node is in only one bank that this node owns.
    pub bank: Option<String>,
    /// This node stops being an owner, and stays a member.
    #[serde(default)]
    pub hand_over: bool,
}

/// Request body of `bank admit`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AdmitRequest {
    /// Node id.
    pub node: String,
    /// Bank name or id. May be omitted if this node owns only one bank.
    pub bank: Option<String>,
}

/// Request body of `bank revoke`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RevokeRequest {
    /// The invitation's name, id prefix or ticket.
    pub invitation: String,
    /// Bank name or id. May be omitted if only one bank has such an invitation.
    pub bank: Option<String>,
}

/// Response of `bank leave`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeftBank {
    #[serde(flatten)]
    pub bank: BankLabel,
    /// The default bank from now on.
    pub default: BankLabel,
    /// What did not reach the bank's mailbox.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// Request body and response of `peers drop`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DropPeer {
    /// Node id.
    pub peer: String,
}
