//! The ranker's options and results.

use super::gate::Reading;
use super::{EmptyReason, LEXICAL_SHARE};
use crate::search::embed::{EmbedError, EmbedderIdentity};
use crate::search::index::dense::SlotSet;
use crate::search::index::lexical::Corpus;

/// Vectors computed in advance by an external embedder.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Prepared {
    /// The embedder. The vectors are ignored if the ranker has no space for it.
    pub embedder: EmbedderIdentity,
    /// The query vector.
    pub query: Vec<f32>,
    /// Two vectors per external lesson: task, then text.
    pub externals: Vec<Option<Vec<f32>>>,
}

/// Like [`Prepared`], with vectors for the query's sentences too.
#[derive(Debug, Default)]
pub(crate) struct ExternalVectors {
    pub embedder: EmbedderIdentity,
    /// One for each of the query's leading passages.
    pub passages: Vec<Option<Vec<f32>>>,
    /// Two per external lesson: task, then text.
    pub lessons: Vec<Option<Vec<f32>>>,
}

impl From<&Prepared> for ExternalVectors {
    fn from(prepared: &Prepared) -> Self {
        let Prepared { embedder, query, externals } = prepared.clone();
        Self { embedder, passages: vec![Some(query)], lessons: externals }
    }
}

/// A lesson that is ranked without being indexed, such as one returned by a peer.
#[derive(Clone, Copy, Debug)]
pub struct External<'a> {
    /// The lesson's task.
    pub task: &'a str,
    /// The rest of the lesson's text.
    pub text: &'a str,
    /// Multiplies the lesson's score, as [`RankOptions::weight`] does for slots. Not positive: excluded.
    pub weight: f32,
}

/// Where a scored lesson is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum HitSource {
    /// In the index, under this slot.
    Slot(u32),
    /// An index into the external lessons passed to the ranker.
    External(usize),
}

/// A lesson's scores for a query.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Scored {
    /// Which lesson.
    pub source: HitSource,
    /// `fused` times `weight`; at most 1 times the weight.
    pub score: f32,
    /// `0.75 × dense + 0.25 × lexical`, or `lexical` alone where the query has no vector. In a language that the
    /// embedder lacks, coverage replaces `dense`.
    pub fused: f32,
    /// The caller's score multiplier.
    pub weight: f32,
    /// The largest cosine of task or text with a passage of the query; `None` where either side has no vector.
    pub dense: Option<f32>,
    /// BM25 divided by the best of the query, 0 to 1.
    pub lexical: f32,
    /// The raw BM25 score.
    pub bm25: f32,
    /// The weighted share of the best passage's words that the lesson contains, 0 to 1.
    pub coverage: f32,
    /// The gate's value and threshold.
    pub gate: Reading,
    /// Whether the lesson passes the gate. A hit can fail it only if the gate is [disabled](super::is_gated).
    pub relevant: bool,
}

impl HitSource {
    /// The slot, for a lesson in the index.
    #[must_use]
    pub fn slot(self) -> Option<u32> {
        match self {
            HitSource::Slot(slot) => Some(slot),
            HitSource::External(_) => None,
        }
    }
}

impl Scored {
    /// The scores with BM25 divided by `best_bm25`, which makes hits of separate rankings comparable.
    pub(crate) fn rescaled(&self, best_bm25: f32, embedded: bool) -> Self {
        let lexical = if best_bm25 > 0.0 { (self.bm25 / best_bm25).min(1.0) } else { 0.0 };
        let share = if embedded { LEXICAL_SHARE } else { 1.0 };
        let fused = self.fused + share * (lexical - self.lexical);
        Self { lexical, fused, score: fused * self.weight, ..*self }
    }

    /// The slot, for a lesson in the index.
    #[must_use]
    pub fn slot(&self) -> Option<u32> {
        self.source.slot()
    }
}

/// Ranking options.
#[derive(Clone, Copy)]
pub struct RankOptions<'a> {
    /// The maximum number of hits. Defaults to 1, which helps agents most (ReasoningBank, arXiv 2509.25140).
    pub k: usize,
    /// A minimum score, applied in addition to the relevance gate. 0 or less [disables](super::is_gated) the gate.
    pub min_score: Option<f32>,
    /// The eligible slots; `None` for all.
    pub filter: Option<&'a SlotSet>,
    /// The indexed lessons that term statistics are computed over. Externals with a positive weight count too.
    pub corpus: Corpus<'a>,
    /// Multiplies a slot's score, by standing for example; `None` for 1. Not positive: excluded.
    pub weight: Option<&'a dyn Fn(u32) -> f32>,
    /// A tie-breaker, smaller first. It should be the same on every node. `None` uses arrival order.
    pub tie: Option<&'a dyn Fn(HitSource) -> [u8; 32]>,
    /// The weight of diversity relative to score, 0 to 1: maximal marginal relevance (Carbonell and Goldstein, SIGIR
    /// 1998).
    pub diversity: f32,
    /// A cheap check of whether two lessons may be folded into one hit. `None` disables folding.
    pub may_fold: Option<&'a dyn Fn(HitSource, HitSource) -> bool>,
    /// The final check before folding two lessons with similar vectors and terms. `None` accepts all such pairs.
    pub says_same: Option<&'a dyn Fn(HitSource, HitSource) -> bool>,
    /// Ranks in an external embedder's space with these vectors. `None` uses the ranker's own embedder.
    pub prepared: Option<&'a Prepared>,
    /// Whether an empty result may be reported as [`EmptyReason::Filtered`], which can cost a second search.
    pub blames_filter: bool,
}

impl Default for RankOptions<'_> {
    fn default() -> Self {
        RankOptions {
            k: 1,
            min_score: None,
            filter: None,
            corpus: Corpus::All,
            weight: None,
            tie: None,
            diversity: 0.0,
            may_fold: None,
            says_same: None,
            prepared: None,
            blames_filter: true,
        }
    }
}

/// Gives the other versions of a lesson, including its rivals.
pub(crate) type Versions<'a> = &'a dyn Fn(HitSource) -> Vec<HitSource>;

/// The result of ranking.
#[derive(Debug, Default)]
pub struct Ranked {
    /// Best first, with ties broken by [`RankOptions::tie`] and then by source. With diversity, in selection order.
    pub hits: Vec<Scored>,
    /// For each hit, the duplicates folded into it, best first.
    pub folded: Vec<Vec<HitSource>>,
    /// The slots among which the hits were chosen.
    pub pool: Vec<u32>,
    /// For an empty result: the eligible lesson that came closest to passing the gate.
    pub nearest: Option<Scored>,
    /// Why there are no hits.
    pub reason: Option<EmptyReason>,
    /// The embedder's error, if ranking fell back to BM25 alone.
    pub embedder_error: Option<EmbedError>,
    /// Query statistics.
    pub query: QueryReading,
}

/// Statistics of a ranked query.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct QueryReading {
    /// The query's information content; see [`Weighed::mass`](crate::search::index::lexical::Weighed::mass).
    pub mass: f32,
    /// The BM25 score used for normalisation.
    pub best_bm25: f32,
    /// The number of eligible lessons.
    pub lessons: usize,
    /// Whether the query has a vector.
    pub embedded: bool,
    /// The embedder used; `None` if there was nothing to rank.
    pub embedder: Option<EmbedderIdentity>,
}

/// Separate scores for a lesson's task and text.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Keys {
    /// Cosine of the task.
    pub task_cosine: Option<f32>,
    /// Cosine of the text.
    pub text_cosine: Option<f32>,
    /// BM25 of the task alone.
    pub task_bm25: f32,
    /// BM25 of the text alone.
    pub text_bm25: f32,
}
