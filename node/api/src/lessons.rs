//! Types for teaching, showing, listing, rating, withdrawing and forgetting lessons.

pub(crate) use folklore_protocol::State as LessonState;
use folklore_protocol::{LessonDraft, LessonKind, Outcome, Verdict};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DEFAULT_CLAIMS_LIMIT, DEFAULT_LIST_LIMIT, TimeMs, schema};

/// A lesson and its id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LessonView {
    /// CIDv1 of the canonical bytes.
    pub id: String,
    /// `kind`, `title`, `applies_when`, `not_when`, `content`, `task`, `domain`, `tags`.
    #[serde(flatten)]
    #[schemars(with = "schema::LessonDraft")]
    pub fields: LessonDraft,
}

/// A lesson's reputation. Each count is of distinct principals.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Standing {
    /// The state derived from the claims.
    #[schemars(with = "schema::LessonState")]
    pub state: LessonState,
    /// Number of principals that taught the lesson.
    pub taught_by: u32,
    /// Number of principals that rated it `helped`.
    pub helped: u32,
    /// Number of principals that rated it `hurt`.
    pub hurt: u32,
    /// Number of principals that dispute it.
    pub disputed: u32,
}

/// Evidence for a taught lesson. All fields are optional.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct TeachEvidence {
    /// How the run ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Outcome>")]
    pub outcome: Option<Outcome>,
    /// Reward in thousandths; 1000 is a full success.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reward_milli: Option<i32>,
    /// Name of the agent.
    pub agent: String,
    /// Name of the judge that decided the outcome.
    pub judged_by: String,
}

/// Request body of `teach`. The [size limits of a lesson](folklore_protocol) apply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TeachRequest {
    /// The kind of lesson.
    #[schemars(with = "schema::LessonKind")]
    pub kind: LessonKind,
    /// One-line summary.
    pub title: String,
    /// When the lesson applies.
    #[serde(default)]
    pub applies_when: String,
    /// When the lesson does not apply.
    #[serde(default)]
    pub not_when: String,
    /// The advice itself.
    pub content: String,
    /// The task in general terms, or the subquestion that a procedure solves.
    #[serde(default)]
    pub task: String,
    /// Subject area. May be empty.
    #[serde(default)]
    pub domain: String,
    /// Free-form tags.
    #[serde(default)]
    pub tags: Vec<String>,
    /// Bank name or id. If omitted, the node's default bank is used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// Supporting evidence. Omit it for a lesson that does not come from a run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<TeachEvidence>,
}

impl TeachRequest {
    /// The lesson's fields, not yet validated.
    pub fn draft(&self) -> LessonDraft {
        LessonDraft {
            kind: self.kind,
            title: self.title.clone(),
            applies_when: self.applies_when.clone(),
            not_when: self.not_when.clone(),
            content: self.content.clone(),
            task: self.task.clone(),
            domain: self.domain.clone(),
            tags: self.tags.clone(),
        }
    }
}

/// The matches of one redaction rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Redacted {
    /// Name of the rule.
    pub rule: String,
    /// Number of matches redacted.
    pub count: u64,
}

/// A duplicate lesson that was not stored. Its claim was attached to the existing lesson.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Replaced {
    /// Title of the duplicate.
    pub title: String,
    /// Content of the duplicate, truncated.
    pub content: String,
    /// Id of the existing lesson.
    pub by: String,
    /// Title of the existing lesson.
    pub by_title: String,
}

/// Response of `teach`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TeachResponse {
    /// Id of the lesson as stored.
    pub id: String,
    /// Whether the lesson is new to the bank.
    pub new: bool,
    /// Id of the existing lesson that received the claim, if this one is a duplicate.
    pub merged_into: Option<String>,
    /// Resulting state of the lesson that received the claim. A lesson withdrawn by the bank's owner or a curator stays
    /// hidden even if it is taught again.
    #[serde(default)]
    #[schemars(with = "Option<schema::LessonState>")]
    pub state: Option<LessonState>,
    /// Details of the merge, if any. At most one entry.
    #[serde(default)]
    pub replaced: Vec<Replaced>,
    /// Secrets redacted before hashing.
    #[serde(default)]
    pub redacted: Vec<Redacted>,
}

/// Request body of `show`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShowRequest {
    /// Lesson id or prefix.
    pub id: String,
    /// Maximum number of claims, up to a [limit](super::MAX_CLAIMS_LIMIT).
    #[schemars(range(max = super::MAX_CLAIMS_LIMIT))]
    #[serde(default = "default_claims_limit")]
    pub limit: usize,
    /// Number of claims to skip.
    #[serde(default)]
    pub offset: usize,
    /// Bank name or id, if several hold the lesson.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// Explain the lesson's state.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub why: bool,
}

impl ShowRequest {
    /// Requests the first page for a lesson id or prefix.
    pub fn new(id: impl Into<String>) -> Self {
        Self { id: id.into(), limit: DEFAULT_CLAIMS_LIMIT, offset: 0, bank: None, why: false }
    }
}

fn default_claims_limit() -> usize {
    DEFAULT_CLAIMS_LIMIT
}

/// The evidence of a `taught` claim.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EvidenceView {
    /// How the run ended.
    #[schemars(with = "schema::Outcome")]
    pub outcome: Outcome,
    /// Reward in thousandths.
    pub reward_milli: Option<i32>,
    /// Number of runs that the lesson was extracted from.
    pub attempts: u32,
    /// Name of the judge that decided the outcome.
    pub judged_by: String,
    /// The rule or model that extracted the lesson.
    pub induced_by: String,
    /// Name of the agent.
    pub agent: String,
}

/// One claim about a lesson.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClaimView {
    /// Node id of the author.
    pub author: String,
    /// The record's per-author sequence number.
    pub seq: u64,
    /// Time by the author's clock. Untrusted and for display only.
    pub at: TimeMs,
    /// `taught`, `helped`, `hurt`, `disputed`, `withdrawn` or `endorsed`.
    pub claim: String,
    /// The author's reason, if given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Present for `taught` claims.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<EvidenceView>,
}

/// Request body of `list`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListRequest {
    /// Bank name or id. Defaults to all banks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// Filter by kind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::LessonKind>")]
    pub kind: Option<LessonKind>,
    /// Filter by domain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<String>,
    /// Page size, up to a [limit](super::MAX_LIST_LIMIT).
    #[schemars(range(min = 1, max = super::MAX_LIST_LIMIT))]
    #[serde(default = "default_list_limit")]
    pub limit: usize,
    /// Number of lessons to skip.
    #[serde(default)]
    pub offset: usize,
}

impl Default for ListRequest {
    fn default() -> Self {
        Self { bank: None, kind: None, domain: None, limit: DEFAULT_LIST_LIMIT, offset: 0 }
    }
}

fn default_list_limit() -> usize {
    DEFAULT_LIST_LIMIT
}

/// A lesson in a list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LessonSummary {
    /// Lesson id.
    pub id: String,
    /// The kind of lesson.
    #[schemars(with = "schema::LessonKind")]
    pub kind: LessonKind,
    /// One-line summary.
    pub title: String,
    /// The task in general terms.
    pub task: String,
    /// Subject area.
    pub domain: String,
    /// The state derived from the lesson's claims.
    #[schemars(with = "schema::LessonState")]
    pub state: LessonState,
    /// Number of principals that taught the lesson.
    pub taught_by: u32,
}

/// Response of `list`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ListResponse {
    /// The lessons on this page.
    pub lessons: Vec<LessonSummary>,
    /// Total number of matching lessons.
    pub total: u64,
    /// Offset of the next page. Null on the last page.
    #[serde(default)]
    pub next: Option<usize>,
}

/// Request body of `rate`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RateRequest {
    /// Lesson id or prefix.
    pub id: String,
    /// `helped` or `hurt`.
    #[schemars(with = "schema::Verdict")]
    pub verdict: Verdict,
    /// Digest of the run that used the lesson, as 64 hex digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// The rater's environment, such as `staging`. The rating then counts only for a lesson of that environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
}

/// Request body of `withdraw`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WithdrawRequest {
    /// Lesson id or prefix.
    pub id: String,
    /// Reason for the withdrawal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// Response of `forget`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ForgetResponse {
    /// The full lesson id.
    pub id: String,
    /// Whether stored text was erased. A tombstone is recorded either way.
    pub erased: bool,
    /// Whether the lesson was already forgotten. Repeating the request retries any incomplete erasure.
    #[serde(default)]
    pub again: bool,
    /// Places in the home where the text may remain, with reasons. Empty if erasure is complete.
    pub left: Vec<String>,
    /// Whether a copy of the lesson itself could not be erased from this node. `left` names it.
    #[serde(default)]
    pub incomplete: bool,
    /// With `everywhere`, one entry for each bank that has the lesson.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub banks: Vec<BankErasure>,
    /// With `everywhere`, the lessons that were forgotten with it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<ForgottenCopy>,
}

/// Request body of `forget`, which may concern all members.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ForgetRequest {
    /// Lesson id or prefix.
    pub id: String,
    /// Also withdraw the lesson in each bank that has it, and ask the members to erase it. Only its author or a curator
    /// may.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub everywhere: bool,
}

/// A lesson that gives the same advice as a forgotten one in the same project, or another version of it.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ForgottenCopy {
    /// The full lesson id.
    pub id: String,
    /// Whether it was replaced, rather than a copy.
    pub earlier_wording: bool,
    /// Whether it is a later wording or a merge that has the forgotten text word for word.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub later_wording: bool,
    /// One entry for each bank that has it.
    pub banks: Vec<BankErasure>,
}

/// The effect of `forget` with `everywhere` in one bank.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct BankErasure {
    #[serde(flatten)]
    pub bank: super::BankLabel,
    /// Whether members erase the lesson when they learn of the request.
    pub in_force: bool,
    /// Other authors that still teach the lesson. They keep the request from taking effect, unless it is a curator's.
    pub taught_by: Vec<String>,
    /// Members that ran an unsupported release when they last connected, and may not erase until they are upgraded.
    pub cannot_erase: Vec<String>,
    /// Members that have never connected to this node, so that their version is unknown.
    pub unknown_version: Vec<String>,
    /// Former members, which keep what they have read.
    pub former_members: Vec<String>,
    /// Why the request has no effect in this bank, or does not reach its members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// Response of `rate` and `withdraw`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StandingResponse {
    /// The full lesson id.
    pub id: String,
    /// The updated reputation.
    pub standing: Standing,
    /// Secrets redacted from the reason before signing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub redacted: Vec<Redacted>,
}

/// A prefix of a lesson id that `show`, `rate` and `withdraw` accept.
pub fn short_id(id: &str) -> &str {
    id.get(..super::SHORT_ID_CHARS).unwrap_or(id)
}
