//! Hybrid ranking of lessons.
//!
//! A lesson has two *keys*: its task and its text. A query has *passages*: itself and its sentences. The dense score is
//! the largest cosine of a key and a passage, and the lexical score is the BM25 of both keys for the whole query. The
//! score is `0.75 × cosine + 0.25 × BM25 ÷ best BM25`, times the caller's weight. This measured better than either part
//! alone and than rank fusion (`weights/README.md`). In a language that the embedder lacks, all texts look alike, so the
//! share of the passage's words that the lesson contains replaces the cosine.
//!
//! Some lesson always has the best score, even for nonsense. The [`gate`] therefore decides separately whether a lesson
//! is relevant. In the catalogue's searches, its threshold also [rises](LeadRule) if no lesson stands out.

mod calibration;
mod candidate_cache;
mod excerpts;
pub mod gate;
mod keywords;
mod language;
mod lead;
mod passages;
mod pool;
mod procedures;
mod ranker;
mod rescoring;
mod scoring;
mod select;
mod shared;
mod stop_words;
mod surprisal;
mod types;

pub(crate) use candidate_cache::CandidateCache;
pub(crate) use language::is_foreign;
pub use lead::LeadRule;
pub(crate) use passages::Passages;
pub use procedures::{TASK_KINDS, beside};
pub(crate) use ranker::{Document, Lookups, erase_in_closed_spaces, has_space, list_spaces, remove_unused_spaces};
pub use ranker::{Ranker, RankerError};
pub(crate) use rescoring::{gate_decided, is_decisive};
pub use shared::SharedRanker;
pub use types::{External, HitSource, Keys, Prepared, QueryReading, RankOptions, Ranked, Scored};
pub(crate) use types::{ExternalVectors, Versions};

use serde::{Deserialize, Serialize};

/// The cosine's share of the fused score. Chosen from 0.7, 0.75 and 0.8: with it, no set of `folklore eval` is more
/// than 0.01 nDCG@10 behind the better of BM25 and vectors alone.
pub const DENSE_SHARE: f32 = 0.75;
/// The normalised BM25's part of the fused score.
pub const LEXICAL_SHARE: f32 = 0.25;

/// Whether the relevance gate applies. A `min_score` of 0 or less disables it, for listings and evaluations. A positive
/// one does not replace it, because scores are relative to the query's best match.
#[must_use]
pub fn is_gated(min_score: Option<f32>) -> bool {
    min_score.is_none_or(|min| min > 0.0)
}

/// Why a result is empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EmptyReason {
    /// There is no lesson at all.
    BankEmpty,
    /// No lesson is relevant enough.
    BelowThreshold,
    /// A relevant lesson exists, but the caller's filter or a weight of zero excludes it.
    Filtered,
    /// The embedder failed, and BM25 alone found nothing.
    EmbedderUnavailable,
}

impl EmptyReason {
    /// The name used in JSON and CLI output.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            EmptyReason::BankEmpty => "bank-empty",
            EmptyReason::BelowThreshold => "below-threshold",
            EmptyReason::Filtered => "filtered",
            EmptyReason::EmbedderUnavailable => "embedder-unavailable",
        }
    }
}

impl std::fmt::Display for EmptyReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests;
