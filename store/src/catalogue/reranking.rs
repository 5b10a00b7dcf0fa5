//! Re-ranks the best hits of a query with a slow model, if that answers before the query's deadline.
//!
//! The model runs on a thread of its own, with no lock held. It embeds a lesson when that is first among the best hits.
//! After a missed deadline it still finishes, so that the next query finds the vectors.

use std::{
    num::NonZero,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicUsize, Ordering},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

use folklore_protocol::{Lesson, LessonId};
use ndarray::ArrayView1;

use crate::{
    memo::Memo,
    search::embed::{EmbedError, Embedder},
};

/// The lessons whose vectors are kept in memory: 25 MB at 384 dimensions.
const CACHED_LESSONS: usize = 16_384;
/// Bounds the model's threads. Later queries get the first ranking at once.
const JOBS_PER_CORE: usize = 2;

type Vectors = Result<Vec<Vec<f32>>, EmbedError>;
/// The place for a lesson's vector. It is cached while still empty, so a job cannot bring back what was erased.
pub(super) type Cell = Arc<OnceLock<Vectors>>;

/// Why a query that should be re-ranked was not.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum RerankError {
    /// The model was too slow, or busy with other queries.
    #[error("the re-ranking model did not answer in time")]
    Late,
    /// The model failed.
    #[error(transparent)]
    Model(#[from] EmbedError),
}

/// A query's re-ranking deadline, vectors and error. All searches for the query share them.
#[derive(Debug)]
pub(super) struct Request {
    within: Duration,
    /// Set by the first search, so that waiting for peers takes none of the time.
    deadline: OnceLock<Instant>,
    vectors: OnceLock<Vectors>,
    pub error: OnceLock<RerankError>,
}

impl Request {
    pub fn new(within: Duration) -> Self {
        Self { within, deadline: OnceLock::new(), vectors: OnceLock::new(), error: OnceLock::new() }
    }
}

pub(super) struct Reranker {
    model: Arc<dyn Embedder>,
    vectors: Memo<LessonId, Cell>,
    max_jobs: usize,
    jobs: AtomicUsize,
}

impl Reranker {
    pub fn new(model: Arc<dyn Embedder>) -> Self {
        let max_jobs = JOBS_PER_CORE * thread::available_parallelism().map_or(1, NonZero::get);
        Self { model, vectors: Memo::new(CACHED_LESSONS), max_jobs, jobs: AtomicUsize::new(0) }
    }

    pub fn forget(&self, id: &LessonId) {
        self.vectors.remove(id);
    }

    pub fn with_cell(&self, lesson: Lesson) -> (Lesson, Cell) {
        let cell = self.vectors.get_or_compute(lesson.id(), Cell::default);
        (lesson, cell)
    }

    /// Waits for each lesson's cosine with the query's `passages`, until the request's deadline.
    pub fn cosines(
        self: &Arc<Self>,
        request: Arc<Request>,
        passages: Vec<String>,
        lessons: Vec<(Lesson, Cell)>,
    ) -> Result<Vec<f32>, RerankError> {
        let deadline = *request.deadline.get_or_init(|| Instant::now() + request.within);
        let permit = Permit::acquire(self.clone()).ok_or(RerankError::Late)?;
        let (sender, receiver) = mpsc::channel();
        let job = move || {
            let cosines = compute_cosines(&*permit.0.model, &request, &passages, &lessons);
            drop(permit);
            // The receiver is dropped at the deadline.
            let _ = sender.send(cosines);
        };
        thread::Builder::new().name("rerank".into()).spawn(job).map_err(|_| RerankError::Late)?;
        let answer = receiver.recv_timeout(deadline.saturating_duration_since(Instant::now()));
        Ok(answer.map_err(|_| RerankError::Late)??)
    }
}

/// Counts as one of a [`Reranker`]'s jobs until it is dropped.
struct Permit(Arc<Reranker>);

impl Permit {
    fn acquire(reranker: Arc<Reranker>) -> Option<Self> {
        let has_room = reranker.jobs.fetch_add(1, Ordering::Relaxed) < reranker.max_jobs;
        let permit = Self(reranker);
        if has_room { Some(permit) } else { None }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.0.jobs.fetch_sub(1, Ordering::Relaxed);
    }
}

/// For each lesson, its largest cosine with one of the query's passages.
fn compute_cosines(
    model: &dyn Embedder,
    request: &Request,
    passages: &[String],
    lessons: &[(Lesson, Cell)],
) -> Result<Vec<f32>, EmbedError> {
    let known = |vectors: Vec<Option<Vec<f32>>>| vectors.into_iter().flatten().collect();
    let passages: Vec<&str> = passages.iter().map(String::as_str).collect();
    let queries = request.vectors.get_or_init(|| model.embed(&passages).map(known)).clone()?;
    let cosine = |(lesson, cell): &(Lesson, Cell)| {
        let vectors = cell.get_or_init(|| model.embed_documents(&[&document(lesson)]).map(known)).clone()?;
        let pairs = vectors.iter().flat_map(|vector| queries.iter().map(move |query| (vector, query)));
        let pairs = pairs.filter(|(vector, query)| vector.len() == query.len());
        Ok(pairs.map(|(vector, query)| ArrayView1::from(vector).dot(&ArrayView1::from(query))).fold(0.0, f32::max))
    };
    lessons.iter().map(cosine).collect()
}

/// What the model reads of a lesson. A field is left out if a later one begins with it.
fn document(lesson: &Lesson) -> String {
    let fields = [&lesson.title, &lesson.applies_when, &lesson.task, &lesson.content];
    let words = fields.map(|field| field.split_whitespace().collect::<Vec<_>>().join(" "));
    let is_repeated = |at: usize| words[at + 1..].iter().any(|later| later.starts_with(&words[at]));
    let kept: Vec<&str> = (0..fields.len()).filter(|at| !is_repeated(*at)).map(|at| fields[at].as_str()).collect();
    kept.join("\n")
}
