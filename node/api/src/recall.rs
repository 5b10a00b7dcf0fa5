//! Types for recall queries, hits and score explanations.

use std::collections::BTreeSet;

use folklore_protocol::{AuthorId, LessonKind};
pub(crate) use folklore_store::search::recall::EmptyReason;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DEFAULT_K, EmbedderInfo, LessonView, Standing, TimeMs, schema};

/// Maximum size of a recall query in bytes, large enough for raw tool output.
pub const MAX_RECALL_QUERY_BYTES: usize = 2 * 1024 * 1024;

/// Where to search.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    /// This node's banks.
    #[default]
    Local,
    /// This node and its connected peers.
    Network,
}

/// Request body of `recall`, which finds lessons for a task or an error.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecallRequest {
    /// A task description or the raw output of a failed command, up to [2 MiB](MAX_RECALL_QUERY_BYTES).
    pub task: String,
    /// Maximum number of hits, up to a [limit](super::MAX_K).
    #[schemars(range(min = 1, max = super::MAX_K))]
    #[serde(default = "default_k")]
    pub k: usize,
    /// Where to search. If omitted from the JSON: this node, and the holders of its query-only banks.
    #[serde(default)]
    pub scope: Scope,
    /// Minimum score, 0 to 1, applied in addition to the relevance gate. 0 disables the gate, which is useful for
    /// listings and evaluations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1))]
    pub min_score: Option<f32>,
    /// Bank name or id. Defaults to the bank of `run`, or else all banks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// Filter by kind. Empty means all kinds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<schema::LessonKind>")]
    pub kinds: Vec<LessonKind>,
    /// Filter by domain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<String>,
    /// Timeout for peer responses in milliseconds. With 0, no peer is asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
    /// Weight of diversity against score, 0 to 1 (maximal marginal relevance). By default only the score counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1))]
    pub diverse: Option<f32>,
    /// Number of parallel attempts at the task. Requests a different lesson for each, and overrides `k`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempts: Option<usize>,
    /// Exclude lessons learned from these tasks, to prevent leakage in evaluations. Each entry is a full original task
    /// text or a lesson's `task`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = super::MAX_EXCLUDED_TASKS))]
    pub exclude_tasks: Vec<String>,
    /// Include score breakdowns, and the closest lesson if there are no hits.
    #[serde(default, skip_serializing_if = "is_false")]
    pub explain: bool,
    /// Also return the held, disputed, unbacked and outdated lessons that no agent gets, for a person to read.
    /// `explain` implies this. Neither has that effect with a `run`.
    #[serde(default, skip_serializing_if = "is_false")]
    pub include_withheld: bool,
    /// Treat the task as a subquestion within a run: return up to `k` procedures, then up to `k` other lessons. If
    /// `kinds` is set, only those kinds are returned.
    #[serde(default, skip_serializing_if = "is_false")]
    pub step: bool,
    /// The requesting run, as `NAME@LEASE`. Lessons already delivered under this lease are excluded. New hits are
    /// recorded durably so that they are not relearned from this run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
}

fn is_false(flag: &bool) -> bool {
    !flag
}

impl RecallRequest {
    /// Requests one local hit with default options.
    pub fn new(task: impl Into<String>) -> Self {
        Self {
            task: task.into(),
            k: DEFAULT_K,
            scope: Scope::Local,
            min_score: None,
            bank: None,
            kinds: Vec::new(),
            domain: None,
            deadline_ms: None,
            diverse: None,
            attempts: None,
            exclude_tasks: Vec::new(),
            explain: false,
            include_withheld: false,
            step: false,
            run: None,
        }
    }

    /// A caller who spells out the scope `local` reaches no peer, not even for a query-only bank.
    pub fn with_explicit_scope(self) -> Self {
        Self { deadline_ms: if self.scope == Scope::Local { Some(0) } else { self.deadline_ms }, ..self }
    }
}

fn default_k() -> usize {
    DEFAULT_K
}

/// A lesson that was recalled.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Hit {
    /// The lesson.
    pub lesson: LessonView,
    /// The ranking score.
    pub score: f32,
    /// Cosine similarity to the query.
    pub dense: f32,
    /// BM25 score relative to the best one for this query.
    pub lexical: f32,
    /// The lesson's reputation.
    pub standing: Standing,
    /// Node ids of the lesson's authors.
    pub authors: Vec<String>,
    /// `local`, `cache`, or the id of the peer it came from.
    pub source: String,
    /// Ids of lessons that equal this one after trivial normalisation, best first.
    #[serde(default)]
    pub also: Vec<String>,
    /// Score breakdown, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explain: Option<HitExplanation>,
}

/// A score breakdown: `score = fused × standing_factor`, where `fused = 0.75 × dense + 0.25 × lexical`, or just
/// `lexical` if the query has no vector. In a language that the embedder lacks, word coverage replaces `dense`.
/// A lesson passes the relevance gate if `reached` is at least `bar`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct HitExplanation {
    /// Cosine similarity of the lesson's task to the query. Null without vectors.
    pub task_cosine: Option<f32>,
    /// Cosine similarity of the lesson's text to the query.
    pub text_cosine: Option<f32>,
    /// BM25 of the task alone.
    pub task_bm25: f32,
    /// BM25 of the text alone.
    pub text_bm25: f32,
    /// BM25 of task and text combined, which is used for ranking.
    pub bm25: f32,
    /// The score before reputation is applied.
    pub fused: f32,
    /// The reputation multiplier.
    pub standing_factor: f32,
    /// The relevance gate's decision.
    pub gate: GateExplanation,
}

/// Inputs and result of the relevance gate for one lesson.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct GateExplanation {
    /// IDF-weighted fraction of the query's terms that occur in the lesson.
    pub coverage: f32,
    /// Cosine similarity combined with weighted coverage.
    pub reached: f32,
    /// The threshold for `reached`.
    pub bar: f32,
    /// Whether the lesson passes the gate.
    pub passes: bool,
}

/// Query statistics, with the closest lesson if there are no hits.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RecallExplanation {
    /// Number of lessons searched, including those sent by peers.
    pub lessons: u64,
    /// Total IDF of the query, in units of the IDF of an unseen term.
    pub mass: f32,
    /// The BM25 score used for normalisation.
    pub best_bm25: f32,
    /// Whether the query has a vector.
    pub embedded: bool,
    /// The lesson closest to being returned, if there are no hits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nearest: Option<Nearest>,
}

/// The closest rejected lesson.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Nearest {
    /// Lesson id.
    pub id: String,
    /// Lesson title.
    pub title: String,
    /// The ranking score.
    pub score: f32,
    /// BM25 score relative to the best one for this query.
    pub lexical: f32,
    /// Score breakdown.
    pub explain: HitExplanation,
}

/// Node ids of the peers involved in a query. Empty for a local query.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AskedPeers {
    /// All peers queried.
    pub asked: Vec<String>,
    /// Peers that responded in time, even with no results.
    pub answered: Vec<String>,
    /// Peers that did not respond in time.
    pub silent: Vec<String>,
}

impl AskedPeers {
    /// A peer that answered in any bank does not count as silent.
    pub fn of(answered: &BTreeSet<AuthorId>, silent: &BTreeSet<AuthorId>) -> Self {
        Self {
            asked: answered.union(silent).map(ToString::to_string).collect(),
            answered: answered.iter().map(ToString::to_string).collect(),
            silent: silent.difference(answered).map(ToString::to_string).collect(),
        }
    }
}

/// A bank of which no holder with a complete copy answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnansweredBank {
    /// Bank id.
    pub bank: String,
    /// The name given by the bank's owner.
    pub bank_name: String,
}

/// A [`Hit`] with its origin. In JSON, all fields are on one level.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SourcedHit {
    /// The lesson and its scores.
    #[serde(flatten)]
    pub hit: Hit,
    /// Id of the bank that the lesson was found in.
    pub bank: Option<String>,
    /// Name of that bank.
    pub bank_name: Option<String>,
    /// When the lesson was taught, by its author's clock. Never used for ordering.
    pub taught_at: Option<TimeMs>,
    /// Whether the lesson carries the signature of an error in the query.
    #[serde(default)]
    pub error_match: bool,
    /// Why the lesson waits for `approve`, whatever its state. Only `include_withheld` and `explain` return such a hit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<String>,
    /// Other corrections of the same lesson, which contradict this one until one lesson replaces them all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rivals: Vec<Rival>,
    /// How far an agent should rely on the lesson.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reliance: Option<Reliance>,
}

/// What a block tells an agent about a lesson, besides its text.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reliance {
    /// Whether the lesson is of the user's own team, and so is offered to be followed.
    pub team: bool,
    /// Its results, or else who has confirmed it, in one line. It has no text from another node.
    pub remark: String,
    /// The name of the public bank that it comes from, unless it is the team's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_bank: Option<String>,
    /// Whether it is a part of a playbook that its public bank backs, and so is offered to be used.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub community: bool,
}

/// A lesson that is in conflict with a hit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Rival {
    /// The full lesson id.
    pub id: String,
    /// Who taught it and when, as in `ann, 2026-03-14`. Untrusted.
    pub by: String,
    /// Its advice.
    pub content: String,
}

impl From<Hit> for SourcedHit {
    fn from(hit: Hit) -> Self {
        Self {
            hit,
            bank: None,
            bank_name: None,
            taught_at: None,
            error_match: false,
            held: None,
            rivals: Vec::new(),
            reliance: None,
        }
    }
}

/// Response of `recall`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RecallResponse {
    /// The hits, best first.
    pub hits: Vec<SourcedHit>,
    /// Why there are no hits. Null if there are any.
    #[schemars(with = "Option<schema::EmptyReason>")]
    pub reason: Option<EmptyReason>,
    /// The embedder used for the query. Null if none was available.
    pub embedder: Option<EmbedderInfo>,
    /// The peers queried.
    pub peers: AskedPeers,
    /// Human-readable detail, such as the best score below the threshold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// Query statistics, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explain: Option<RecallExplanation>,
    /// The banks that were to be asked and did not answer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<UnansweredBank>,
    /// Whether the request named a run whose bank has examples on. `context` with `examples_only` returns them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gives_examples: bool,
}

impl RecallResponse {
    /// Takes the hits out, without their origins.
    pub fn take_hits(&mut self) -> Vec<Hit> {
        self.hits.drain(..).map(|detailed| detailed.hit).collect()
    }
}
