//! Chooses the hits of a search that the [re-ranker](super::reranking) reads, and ranks them by its answer.

use std::sync::Arc;

use folklore_protocol::{Lesson, LessonId, LessonKind};

use super::{
    Query, Wish,
    reranking::{Cell, Request, Reranker},
    search::Search,
};
use crate::search::recall::{Ranked, TASK_KINDS, is_foreign};

/// The number of hits that the model reads.
const CANDIDATES: usize = 10;

/// The ungated ranking of a query's task lessons, and the first of them for the model to read.
pub(super) struct Shortlist {
    reranker: Arc<Reranker>,
    request: Arc<Request>,
    ranked: Ranked,
    lessons: Vec<(Lesson, Cell)>,
}

impl Shortlist {
    /// `None` if the search is not to be re-ranked. The model reads only English, and errors are matched by their text.
    pub fn of(search: &Search<'_>) -> Option<Self> {
        let Search { inner, query, options, .. } = search;
        let (reranker, request) = inner.reranker.clone().zip(query.reranking.clone())?;
        let is_for_task = !query.is_output() && !options.kinds.contains(&LessonKind::Procedure);
        let has_own_order = search.prepared.is_some() || options.diversity > 0.0;
        if !is_for_task || has_own_order || query.passages.is_foreign() || request.error.get().is_some() {
            return None;
        }
        let kinds = if options.kinds.is_empty() { TASK_KINDS.to_vec() } else { options.kinds.clone() };
        let ranked =
            search.rank(&Wish { k: options.k.max(CANDIDATES), min_score: Some(0.0), kinds, ..Wish::clone(options) });
        let lessons = ranked.hits.iter().take(CANDIDATES).map(|scored| search.lesson(scored.source));
        let lessons: Vec<Lesson> = lessons.collect::<Option<_>>()?;
        if is_foreign(&lessons.first()?.text()) {
            return None;
        }
        let lessons = lessons.into_iter().map(|lesson| reranker.with_cell(lesson)).collect();
        Some(Self { reranker, request, ranked, lessons })
    }

    /// Waits for the model, so no lock may be held. A failure is noted in the query.
    pub fn compare(self, query: &Query) -> Option<Compared> {
        let passages = query.passages.external_texts().into_iter().map(str::to_owned).collect();
        match self.reranker.cosines(self.request.clone(), passages, self.lessons.clone()) {
            Ok(cosines) => {
                let ids = self.lessons.iter().map(|(lesson, _)| lesson.id()).collect();
                Some(Compared { ranked: self.ranked, ids, cosines })
            }
            Err(error) => {
                self.request.error.get_or_init(|| error);
                None
            }
        }
    }
}

/// A shortlist with the model's cosines.
pub(super) struct Compared {
    ranked: Ranked,
    ids: Vec<LessonId>,
    cosines: Vec<f32>,
}

impl Compared {
    /// The final ranking. `None` if one of its lessons went away while the catalogue was unlocked.
    pub fn into_ranking(self, search: &Search<'_>) -> Option<Ranked> {
        let eligible = search.inner.eligible(search.options, &search.excluded_tasks);
        let sources = || self.ranked.hits.iter().map(|scored| scored.source);
        let are_eligible = sources().all(|source| source.slot().is_none_or(|slot| eligible.contains(slot)));
        let are_same = sources().zip(&self.ids).all(|(source, id)| search.id(source) == Some(*id));
        if are_eligible && are_same { Some(search.rescore(self.ranked, &self.cosines)) } else { None }
    }
}
