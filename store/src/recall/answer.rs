//! What the ranker is asked, and what it answers.

use super::gate::Reading;
use super::{EmptyReason, LEXICAL_SHARE};
use crate::embed::{EmbedError, EmbedderIdentity};
use crate::index::SlotSet;
use crate::index::lexical::Corpus;

/// Vectors made beforehand by the embedder of another space.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Prepared {
    /// Whose they are. Where the ranker does not have that space any more, they are of no use.
    pub embedder: EmbedderIdentity,
    /// The query's.
    pub query: Vec<f32>,
    /// Two for each external, its task's and its text's.
    pub externals: Vec<Option<Vec<f32>>>,
}

/// A lesson that is not in the index but competes in an answer, such as one another node sent.
#[derive(Clone, Copy, Debug)]
pub struct External<'a> {
    /// The lesson's task.
    pub task: &'a str,
    /// The rest of its text.
    pub text: &'a str,
    /// Multiplies its score, as [`RankOptions::weight`] does for slots. Not positive: excluded.
    pub weight: f32,
}

/// Where a scored lesson is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Source {
    /// In the index, under this slot.
    Slot(u32),
    /// Among the externals of the call, at this position.
    External(usize),
}

/// A lesson and how near it is to the query.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Scored {
    /// Which lesson.
    pub source: Source,
    /// `fused` times `weight`; at most 1 times the weight.
    pub score: f32,
    /// `0.75 × dense + 0.25 × lexical`, or `lexical` alone where the query has no vector.
    pub fused: f32,
    /// The caller's factor.
    pub weight: f32,
    /// The larger cosine of task and text with the query, −1 to 1; `None` where the query or the lesson has no vector.
    pub dense: Option<f32>,
    /// BM25 divided by the best of the query, 0 to 1.
    pub lexical: f32,
    /// BM25.
    pub bm25: f32,
    /// The share of the query's idf mass whose words the lesson has, 0 to 1.
    pub coverage: f32,
    /// What the gate saw.
    pub gate: Reading,
    /// Whether the gate passes it. False only where a `min_score` [opened](super::is_gated) the gate.
    pub relevant: bool,
}

impl Source {
    /// The slot, for a lesson in the index.
    #[must_use]
    pub fn slot(self) -> Option<u32> {
        match self {
            Source::Slot(slot) => Some(slot),
            Source::External(_) => None,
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

/// What to answer.
#[derive(Clone, Copy)]
pub struct RankOptions<'a> {
    /// How many lessons at most. One is the default: one experience helps most (ReasoningBank, arXiv 2509.25140).
    pub k: usize,
    /// `None`: the calibrated gate decides what is shown. `Some(x)`: what it passes must score at least `x` too. At 0 or below
    /// the gate is [open](super::is_gated), and everything found is shown.
    pub min_score: Option<f32>,
    /// Slots that may be answered, of those that are held; `None` for all.
    pub filter: Option<&'a SlotSet>,
    /// Among which of the lessons held the query's words are weighed. Of the externals those count that are not excluded.
    pub corpus: Corpus<'a>,
    /// Multiplies a slot's score, by standing for example; `None` for 1. Not positive: excluded.
    pub weight: Option<&'a dyn Fn(u32) -> f32>,
    /// Decides between equal scores, smaller first: something that is the same at every node, so that equal banks answer
    /// alike. `None`: by source, which is the order of arrival.
    pub tie: Option<&'a dyn Fn(Source) -> [u8; 32]>,
    /// How much a hit's difference from those before it counts beside its score, 0 to 1: maximal marginal relevance
    /// (Carbonell and Goldstein, SIGIR 1998). 0: by score alone.
    pub diversity: f32,
    /// Whether two lessons, if they say almost the same, may be shown as one; `None`: near-duplicates stay apart.
    pub may_fold: Option<&'a dyn Fn(Source, Source) -> bool>,
    /// Asked last, of two that are alike by their vectors and words: whether they say the same, and not the opposite or the same
    /// of another number. `None`: what is alike does.
    pub says_same: Option<&'a dyn Fn(Source, Source) -> bool>,
    /// Vectors of the query and the externals in another space: it is ranked there. `None`: in the ranker's own.
    pub prepared: Option<&'a Prepared>,
    /// Whether an answer without hits tells if the filter or the weights are to blame. With a filter that takes a second search;
    /// without this they never are.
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

/// An answer.
#[derive(Debug, Default)]
pub struct Ranked {
    /// Best first; equal scores by [`RankOptions::tie`], then by source. With diversity in the order of choice.
    pub hits: Vec<Scored>,
    /// For each hit the lessons that say almost the same and are shown as this one, best first.
    pub folded: Vec<Vec<Source>>,
    /// The slots among which the hits were chosen.
    pub pool: Vec<u32>,
    /// Where there are no hits: the lesson that came nearest to being one, of those that might be shown.
    pub nearest: Option<Scored>,
    /// Why there are no hits; `None` where there are.
    pub reason: Option<EmptyReason>,
    /// The embedder's failure, if words alone had to answer.
    pub embedder_error: Option<EmbedError>,
    /// What was made of the query.
    pub query: QueryReading,
}

/// What was made of a query.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct QueryReading {
    /// How much it says; see [`Weighed::mass`](crate::index::lexical::Weighed::mass).
    pub mass: f32,
    /// The BM25 that others were divided by.
    pub best_bm25: f32,
    /// Lessons that competed.
    pub lessons: usize,
    /// Whether it has a vector.
    pub embedded: bool,
    /// Whose space it was ranked in; `None` where there was nothing to rank.
    pub embedder: Option<EmbedderIdentity>,
}

/// How near each key of a lesson is to a query.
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
