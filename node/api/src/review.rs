//! Types for endorsing and disputing lessons, the review queue, and the reasons behind a lesson's state.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BankLabel, ClaimView, LessonView, Span, Standing, TimeMs};

/// The `finding` of a site's exception whose shared rule has changed.
pub const EXCEPTION_FINDING: &str = "exception";

/// Request body of `endorse`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EndorseRequest {
    /// Lesson id or prefix.
    pub id: String,
    /// Bank name or id, if several hold the lesson.
    pub bank: Option<String>,
}

/// Request body of `dispute`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DisputeRequest {
    /// Lesson id or prefix.
    pub id: String,
    /// What is wrong with the lesson.
    pub reason: Option<String>,
    /// Bank name or id, if several hold the lesson.
    pub bank: Option<String>,
}

/// Request and response of `review/discard`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WaitingLessonId {
    /// The id that `review` gives. A request may have a prefix.
    pub id: String,
}

/// Request body of `review`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ReviewRequest {
    /// Bank name or id. Defaults to all banks.
    pub bank: Option<String>,
    /// Only the lessons of the agent with this name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// Include approved lessons, and those that only a curator can decide on.
    pub all: bool,
    /// Page size, 1 to 1,000. Defaults to 50.
    pub limit: Option<usize>,
    /// Number of lessons to skip.
    pub offset: usize,
    /// Answer promptly, even if some lessons have not been checked for dangerous advice yet.
    pub allow_partial: bool,
}

/// Response of `review`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReviewQueue {
    /// One page, ordered by bank and lesson id. The parties of a conflict are next to each other.
    pub lessons: Vec<ReviewItem>,
    /// The length of the whole queue.
    pub total: usize,
    /// Offset of the next page. Null on the last page.
    pub next: Option<usize>,
    /// Whether dangerous lessons may be missing. Each further request continues the check.
    #[serde(default)]
    pub partial: bool,
    /// The other sites at which lessons need a person, and this one if the caller may not read its waiting lessons.
    /// They do not count towards `total`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<SiteBacklog>,
    /// The names of the fleet's sites that cannot be reached, at which more may wait. Untrusted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreached_sites: Vec<String>,
    /// Whether one of the banks is a fleet's.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fleet: bool,
    /// The banks whose agents still lack rules that went with an erased or undone run. They do not count towards
    /// `total`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_rules: Vec<LostRules>,
}

/// The rules of one bank that went with one of their runs, and are neither back nor declined by a writer.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LostRules {
    #[serde(flatten)]
    pub bank: BankLabel,
    /// The sites that have yet to read their runs again. Several may have a part in one rule.
    pub sites: Vec<RelearningSite>,
    /// Ids of the proposals that bring lost rules back.
    pub proposed: Vec<String>,
}

/// A site's part in the lost rules.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RelearningSite {
    #[serde(flatten)]
    pub site: super::Author,
    /// The rules that it has not finished with.
    pub rules: u32,
}

impl LostRules {
    pub fn heading(&self) -> String {
        format!("agents of bank {} lack rules that went with one of their runs", self.bank.bank_name)
    }

    /// What the rules wait for, each with a remedy.
    pub fn reasons(&self) -> Vec<String> {
        let rules = |count: usize| if count == 1 { "1 rule".to_owned() } else { format!("{count} rules") };
        let mut reasons = Vec::new();
        for RelearningSite { site, rules: count } in &self.sites {
            let rules = rules(*count as usize);
            reasons.push(if site.own {
                format!("this site has yet to learn {rules} again, see 'folklore jobs'")
            } else {
                let name = site.name.as_ref().unwrap_or(&site.node);
                format!("site {name} has yet to learn {rules} again, see 'folklore peers' and its 'folklore jobs'")
            });
        }
        if !self.proposed.is_empty() {
            let rules = rules(self.proposed.len());
            reasons.push(format!("a moderator has yet to approve {rules} again, with 'folklore approve ID'"));
        }
        reasons
    }
}

/// How many lessons of one bank need a person at one site, as that site last reported.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SiteBacklog {
    #[serde(flatten)]
    pub bank: BankLabel,
    #[serde(flatten)]
    pub site: super::Author,
    /// Lessons that need a word that may be private. Their text stays at the site.
    pub waiting: u32,
    /// Lessons that the site holds as dangerous. Only a fleet's other sites report them.
    pub held: u32,
    /// Whether the site cannot be reached, so that the counts may have changed.
    pub stale: bool,
    /// When a path last led to the site, if that is known.
    pub last_contact: Option<TimeMs>,
}

/// A change that waits for a curator's approval.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProposedChange {
    /// Whether the lesson is to be removed.
    pub removal: bool,
    /// Ids of the approved versions that it would replace.
    pub replaces: Vec<String>,
    /// From the text that agents get now to the one that they would get.
    pub diff: Vec<Span>,
}

/// A lesson that waits for a person's decision.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReviewItem {
    /// Lesson id.
    pub id: String,
    #[serde(flatten)]
    pub bank: BankLabel,
    /// Why it is listed.
    pub reason: String,
    /// All the text that an agent may be given. Untrusted.
    pub text: String,
    /// Whether it is a routine. Its `text` then has its name, its description and its code.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_routine: bool,
    /// Whether it is another site's routine, which `hook/approve` with `revoke` and `local` declines at this site only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_decline: bool,
    /// Whether it is dangerous and was approved, on this node or by a curator whose approvals it accepts, or was
    /// cleared by a model.
    pub approved: bool,
    /// The passage of `text` for which the rules held it. Untrusted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_words: Option<String>,
    /// Whether a model's verdict could lift its hold, and none has been given.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_verdict: bool,
    /// The name of its project, if it has one. Untrusted.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub project: String,
    /// The name of its agent. Absent if it belongs to none. Untrusted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_name: Option<String>,
    /// The commands open to this node, among `approve`, `endorse`, `dispute` and `withdraw`.
    pub actions: Vec<String>,
    /// Present if the bank's changes need approval, and this one has none yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposal: Option<ProposedChange>,
    /// Present if it disagrees with other lessons, or seems to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflict: Option<Conflict>,
    /// Present if it is listed for the results of graded runs: for example `hurts`, `declined`, `contested` or `worse`.
    /// It is `exception` for this site's exception to a shared rule that has changed since, and `suspended` or
    /// `retrying` for a routine that keeps failing and is not held.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<String>,
    /// Id of the earlier version of a rule under which clearly more runs passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub better_version: Option<String>,
    /// Whether agents no longer get it, because it hurts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
    /// Id of the erased lesson whose text it may hold, because it is an earlier or later version of that one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub erased: Option<String>,
    /// What a person can do about `erased`, `finding`, `private_words` or an example, with commands in backticks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// Present if the lesson is in no bank yet, because redaction would take these words and its model needs them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub private_words: Vec<String>,
    /// Whether the text is in no bank yet, and waits on this node to be approved or discarded. Only a caller who may
    /// approve lessons gets such an item.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waiting: bool,
    /// Present if the text that waits is one line of a playbook's lesson.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<WaitingLine>,
}

/// Where an approval puts a waiting line.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct WaitingLine {
    /// Id of the current version of its lesson. Null if that was removed, so that the line can only be discarded.
    pub lesson: Option<String>,
    /// The lines that agents get in its place. Untrusted.
    pub replaces: Vec<String>,
}

/// A lesson's part in a conflict. Teaching one lesson that supersedes all parties settles it.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Conflict {
    pub kind: ConflictKind,
    /// Ids of the lessons to compare it with.
    pub others: Vec<String>,
    /// Who taught it and when, as in `ann, 2026-03-14`. Untrusted.
    pub by: String,
}

/// How a conflict was found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ConflictKind {
    /// The lessons correct the same lesson.
    Rivals,
    /// They only read like opposites. If they agree, a curator endorses each.
    Opposites,
    /// It seems to repeat the advice that the other lesson corrects. Agents get it unasked only once it is endorsed.
    Folded,
}

/// Response of `show`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShowResponse {
    /// The lesson.
    pub lesson: LessonView,
    /// The lesson's reputation.
    pub standing: Standing,
    /// Node ids of the lesson's authors.
    pub authors: Vec<String>,
    /// One page of claims, ordered by author and sequence number.
    pub claims: Vec<ClaimView>,
    /// Total number of claims.
    #[serde(default)]
    pub total: u64,
    /// Offset of the next page. Null on the last page.
    #[serde(default)]
    pub next: Option<usize>,
    /// Id of the lesson's bank.
    pub bank: String,
    /// The name of its agent. Absent if it belongs to none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_name: Option<String>,
    /// Present if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<TrustExplanation>,
    /// The lesson's authors and those of the claims on this page.
    #[serde(default)]
    pub members: Vec<super::Author>,
    /// What the members' conversations have reported about it, as far as that is published.
    #[serde(default, skip_serializing_if = "super::ReportCounts::is_empty")]
    pub reports: super::ReportCounts,
    /// The danger for which the lesson waits for `approve`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<String>,
    /// Id of the correction that agents get in its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced_by: Option<String>,
    /// By project tag, the names in the lesson that its author's checkout had, spelled as in `context`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub anchors: BTreeMap<String, Vec<String>>,
    /// Its cause, its arrival and its results.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trail: Option<super::LessonTrail>,
    /// The projects in which it is pinned.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pinned_in: Vec<String>,
}

/// Why a lesson has its state on this node.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct TrustExplanation {
    /// The name of the rule that decided.
    pub basis: String,
    /// That rule as a sentence.
    pub summary: String,
    /// The factor applied to its recall score.
    pub weight: f32,
    /// Whether this node, a curator or a trusted member stands behind it.
    pub backed: bool,
    /// Whether hooks, MCP and adapters that use its bank may inject it.
    pub injectable: bool,
    /// The danger for which it waits for `approve`.
    pub held: Option<String>,
    /// Whether it is another site's routine, which `hook/approve` with `revoke` and `local` declines at this site only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_decline: bool,
    /// The current votes, vouched ones first, up to the request's `limit`.
    pub votes: Vec<VoteInfo>,
    /// The number of all current votes.
    pub total_votes: usize,
}

/// One key's current claim about a lesson.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct VoteInfo {
    /// Node id.
    pub node: String,
    /// Keys with the same voice count once.
    pub voice: String,
    /// `taught`, `withdrew`, `helped`, `hurt`, `endorsed` or `disputed`.
    pub vote: String,
    /// Why the vote does not count, if so.
    pub ignored: Option<String>,
    /// The reason that its author gave.
    pub reason: Option<String>,
}
