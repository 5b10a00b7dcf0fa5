//! The options and results of catalogue queries.

use folklore_protocol::{AuthorId, BankId, Lesson, LessonId, LessonKind, Standing, State};

use crate::search::{
    embed::EmbedError,
    recall::{EmptyReason, Keys, QueryReading, Scored},
};

/// Query options.
#[derive(Debug, Clone, Default)]
pub struct QueryOptions {
    /// The maximum number of hits.
    pub k: usize,
    /// A minimum score, applied in addition to the relevance gate. 0 [disables](crate::search::recall::is_gated) the gate.
    pub min_score: Option<f32>,
    /// Only this bank, or the shards with this [whole id](crate::storage::bank::BankInfo::whole_id); `None` for all.
    pub bank: Option<BankId>,
    /// Only these kinds; empty for all.
    pub kinds: Vec<LessonKind>,
    /// Only this domain.
    pub domain: Option<String>,
    /// The weight of diversity relative to score, 0 to 1.
    pub diversity: f32,
    /// Excludes lessons learned from these tasks, so that an evaluation does not recall a task's own answer. Each entry
    /// is an agent's full task text or a lesson's `task`.
    pub exclude_tasks: Vec<String>,
    /// Excludes these lessons, for example because the run has already received them.
    pub exclude: Vec<LessonId>,
    /// Excludes the stored lessons with this tag.
    pub exclude_tag: Option<&'static str>,
    /// Whether to report how each hit was scored.
    pub explain: bool,
}

/// A verified lesson that a peer returned for a query.
#[derive(Debug, Clone)]
pub struct Offered {
    /// The lesson.
    pub lesson: Lesson,
    /// The author of the accompanying `Taught` record.
    pub author: AuthorId,
    /// The peer that sent the lesson.
    pub peer: AuthorId,
}

/// A recalled lesson.
#[derive(Debug, Clone)]
pub struct Hit {
    /// The lesson.
    pub lesson: Lesson,
    /// Similarity (1 for an error signature match) times the lesson's weight.
    pub score: f32,
    /// The larger cosine of task and text; `None` without a vector, and for an error signature match.
    pub dense: Option<f32>,
    /// BM25 divided by the query's best.
    pub lexical: f32,
    /// The lesson's trust state on this node.
    pub state: State,
    /// The lesson's authors and ratings.
    pub standing: Standing,
    /// The peer that the lesson came from; `None` for this node's own bank.
    pub peer: Option<AuthorId>,
    /// Lessons folded into this hit because they are equal after trivial normalisation, best first.
    pub also: Vec<LessonId>,
    /// The parts of the similarity score, if [`QueryOptions::explain`] was set.
    pub explained: Option<Explained>,
}

/// How a lesson was scored.
#[derive(Debug, Clone, Copy)]
pub struct Explained {
    /// Scores, weights and the gate's reading.
    pub scored: Scored,
    /// Separate scores for the task and the text.
    pub keys: Keys,
}

/// The result of a recall.
#[derive(Debug, Default)]
pub struct Recalled {
    /// Best first.
    pub hits: Vec<Hit>,
    /// Why there are no hits.
    pub reason: Option<EmptyReason>,
    /// The embedder's error, if ranking fell back to BM25 alone.
    pub embedder_error: Option<EmbedError>,
    /// The external embedder's error, if ranking fell back to the built-in one.
    pub fallback: Option<EmbedError>,
    /// Query statistics and the embedder used.
    pub query: QueryReading,
    /// For an empty, explained result: the eligible lesson that came closest to being a hit.
    pub nearest: Option<(Lesson, Explained)>,
}

/// A lesson in a list.
#[derive(Debug, Clone)]
pub struct Listed {
    /// The lesson.
    pub lesson: Lesson,
    /// The lesson's trust state on this node.
    pub state: State,
    /// The lesson's authors and ratings.
    pub standing: Standing,
}

/// Why an id prefix does not identify a lesson.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FindError {
    /// No id has the prefix.
    #[error("no lesson id starts with {0}: see 'folklore list'")]
    None(String),
    /// Several ids have the prefix.
    #[error("{1} lesson ids start with {0}: use a longer prefix")]
    Several(String, usize),
}
