//! Chooses the hits of a search that the [re-ranker](super::reranking) scores, and ranks them by its answer.

use std::sync::Arc;

use folklore_protocol::{Lesson, LessonKind};
use ndarray::ArrayView1;

use super::{
    QueryOptions, RerankError,
    rerank_indexer::{backlog, stored_vectors},
    reranking::{Request, Reranker, Vectors},
    search::Search,
};
use crate::search::recall::{Ranked, TASK_KINDS, is_decisive, is_foreign};

/// The number of hits that the model scores.
const CANDIDATES: usize = 10;
/// A query waits for the vectors of lessons that have just arrived, but not for those of an import.
const MAX_AWAITED_BACKLOG: usize = 16;

struct Candidate {
    lesson: Lesson,
    /// `None` for a peer's lesson.
    slot: Option<u32>,
    vectors: Option<Vectors>,
}

/// The ungated ranking of a query's task lessons, and the first of them for the model to score.
pub(super) struct Shortlist {
    reranker: Arc<Reranker>,
    request: Arc<Request>,
    ranked: Ranked,
    candidates: Vec<Candidate>,
    /// What the model reads of the query.
    excerpts: Vec<String>,
    /// Whether a stored candidate lacks its vectors, and so do too many other lessons to wait for them.
    is_far_behind: bool,
}

/// The first ranking of a search that may be re-ranked.
pub(super) enum FirstStage {
    /// The final ranking, because the first hit is clear.
    Decided(Ranked),
    Open(Shortlist),
}

impl FirstStage {
    /// `None` if the search is not to be re-ranked. The model reads only English, and errors are matched by their text.
    pub fn of(search: &Search<'_>) -> Option<Self> {
        let Search { inner, query, options, .. } = search;
        let (reranker, request) = inner.reranker.clone().zip(query.reranking.clone())?;
        let is_for_task = !query.is_output() && !options.kinds.contains(&LessonKind::Procedure);
        let has_own_order = search.prepared.is_some() || options.diversity > 0.0;
        if !is_for_task || has_own_order || query.passages.is_foreign() || request.error.get().is_some() {
            return None;
        }
        let [remote_tasks, _] = &search.remote.statistics;
        let lessons = inner.searched(options, TASK_KINDS).len().max(remote_tasks.documents);
        if lessons > reranker.max_lessons || search.has_nothing_in_scope() {
            return None;
        }
        let kinds = if options.kinds.is_empty() { TASK_KINDS.to_vec() } else { options.kinds.clone() };
        let ranked = search.rank(&QueryOptions {
            k: options.k.max(CANDIDATES),
            min_score: Some(0.0),
            kinds,
            ..QueryOptions::clone(options)
        });
        let first = search.lesson(ranked.hits.first()?.source)?;
        let text = first.text();
        if is_decisive(&ranked.hits) || query.passages.are_keywords_of(&format!("{}\n{text}", first.task)) {
            return Some(Self::Decided(search.gate(ranked)));
        }
        if is_foreign(&text) {
            return None;
        }
        let mut candidates = Vec::new();
        for scored in ranked.hits.iter().take(CANDIDATES) {
            let vectors = scored.slot().and_then(|slot| stored_vectors(&reranker, inner, slot));
            candidates.push(Candidate { lesson: search.lesson(scored.source)?, slot: scored.slot(), vectors });
        }
        let externals = search.remote.externals(|_| true);
        let excerpts = inner.ranker.excerpts(&query.passages, &ranked.hits[..candidates.len()], &externals);
        let is_far_behind =
            !unembedded(&candidates).is_empty() && backlog(&reranker, inner).len() > MAX_AWAITED_BACKLOG;
        Some(Self::Open(Shortlist { reranker, request, ranked, candidates, excerpts, is_far_behind }))
    }
}

impl Shortlist {
    /// Waits for the model, so no lock may be held. A failure is noted in the query.
    pub fn embed(mut self) -> Option<Embedded> {
        match self.await_vectors() {
            Ok(query) => Some(Embedded { shortlist: self, query }),
            Err(error) => {
                self.reranker.fall_back(&self.request, error);
                None
            }
        }
    }

    /// Returns the query's vectors.
    fn await_vectors(&mut self) -> Result<Vectors, RerankError> {
        let deadline = self.reranker.deadline(&self.request);
        if self.is_far_behind {
            return Err(RerankError::Indexing);
        }
        let query = self.reranker.query_vectors(&self.request, &self.excerpts)?;
        for candidate in self.candidates.iter_mut().filter(|it| it.slot.is_none()) {
            candidate.vectors = Some(self.reranker.remote_vectors(&self.request, &candidate.lesson)?);
        }
        let missing = unembedded(&self.candidates);
        if !missing.is_empty() {
            self.reranker.indexer.wait_for(missing, deadline);
        }
        Ok(query)
    }
}

/// The slots of the stored candidates without vectors.
fn unembedded(candidates: &[Candidate]) -> Vec<u32> {
    candidates.iter().filter(|it| it.vectors.is_none()).filter_map(|it| it.slot).collect()
}

/// A shortlist with the vectors of its query.
pub(super) struct Embedded {
    shortlist: Shortlist,
    query: Vectors,
}

impl Embedded {
    /// The final ranking. `None` if one of its lessons went away while the catalogue was unlocked, or has no vectors.
    pub fn into_ranking(self, search: &Search<'_>) -> Option<Ranked> {
        let Shortlist { reranker, request, ranked, candidates, .. } = self.shortlist;
        let eligible = search.inner.eligible(search.options, &search.excluded_tasks);
        let sources = || ranked.hits.iter().map(|scored| scored.source);
        let are_eligible = sources().all(|source| source.slot().is_none_or(|slot| eligible.contains(slot)));
        let are_same = sources().zip(&candidates).all(|(source, it)| search.id(source) == Some(it.lesson.id()));
        if !are_eligible || !are_same {
            return None;
        }
        let mut cosines = Vec::new();
        for Candidate { slot, vectors, .. } in candidates {
            let Some(vectors) = vectors.or_else(|| stored_vectors(&reranker, search.inner, slot?)) else {
                reranker.fall_back(&request, RerankError::Indexing);
                return None;
            };
            cosines.push(largest_cosine(&self.query, &vectors));
        }
        Some(search.rescore(ranked, &cosines))
    }
}

pub(super) fn largest_cosine(query: &[Vec<f32>], lesson: &[Vec<f32>]) -> f32 {
    let pairs = query.iter().flat_map(|a| lesson.iter().map(move |b| (a, b)));
    let pairs = pairs.filter(|(a, b)| a.len() == b.len());
    pairs.map(|(a, b)| ArrayView1::from(a).dot(&ArrayView1::from(b))).fold(0.0, f32::max)
}
