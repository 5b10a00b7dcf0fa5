//! Re-ranks the best hits of a query with a slow model, if that answers before the query's deadline.
//!
//! The indexer embeds stored lessons in the background, into a vector space like that of any other embedder. A
//! query embeds only its own text, and those hits of peers that are new to this node. It does so in the [`queue`].

mod queue;
mod wakeups;

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use folklore_protocol::{Lesson, LessonId, canonical::single_spaced};

use self::queue::Queue;
pub(super) use self::wakeups::{Waiter, Wakeups};
use crate::{
    lesson_class::Classified,
    memo::Memo,
    search::embed::{EmbedError, Embedder, EmbedderIdentity},
};

/// By default, a bank with more lessons is not re-ranked. Embedding this many takes one core about half an hour.
pub const DEFAULT_RERANKED_LESSONS: usize = 20_000;
/// The peers' lessons whose vectors are kept in memory: 25 MB at 384 dimensions.
const CACHED_LESSONS: usize = 8_192;
/// The queries whose vectors are kept in memory. A conversation may search for its task again at every tool call.
const CACHED_QUERIES: usize = 256;

pub(super) type Vectors = Vec<Vec<f32>>;
/// The place for vectors that a job computes. It is cached while still empty, so a job cannot bring back what was erased.
type Cell = Arc<OnceLock<Result<Vectors, EmbedError>>>;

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
    /// One of the best hits has no vectors yet.
    #[error("lessons are still being embedded; 'folklore status' shows the progress")]
    Indexing,
}

/// How far the re-ranker has embedded the lessons, and how often queries had to do without it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RerankProgress {
    /// The lessons that have their vectors.
    pub embedded: usize,
    /// The lessons that wait for them.
    pub waiting: usize,
    /// The names of the banks that are too large to be embedded.
    pub large_banks: Vec<String>,
    /// The queries that needed the model.
    pub queries: u64,
    /// Those of them that got the first ranking instead.
    pub fallbacks: u64,
}

/// A query's re-ranking deadline and error. All searches for the query share them.
#[derive(Debug)]
pub(super) struct Request {
    within: Duration,
    /// Set by the first search, so that waiting for peers takes none of the time.
    deadline: OnceLock<Instant>,
    pub error: OnceLock<RerankError>,
}

impl Request {
    pub fn new(within: Duration) -> Self {
        Self { within, deadline: OnceLock::new(), error: OnceLock::new() }
    }
}

pub(super) struct Reranker {
    pub model: Arc<dyn Embedder>,
    /// A search among more lessons keeps its first ranking, and a larger bank is not embedded.
    pub max_lessons: usize,
    pub indexer: Wakeups,
    queue: Arc<Queue>,
    remote_vectors: Memo<LessonId, Cell>,
    /// By the hashes of the texts that were embedded. For a long query, those depend on the bank.
    query_vectors: Memo<Vec<blake3::Hash>, Vectors>,
    pub queries: AtomicU64,
    pub fallbacks: AtomicU64,
}

impl Reranker {
    pub fn new(model: Arc<dyn Embedder>, max_lessons: usize, indexer: Wakeups) -> Self {
        Self {
            model,
            max_lessons,
            indexer,
            queue: Arc::new(Queue::for_all_cores()),
            remote_vectors: Memo::new(CACHED_LESSONS),
            query_vectors: Memo::new(CACHED_QUERIES),
            queries: AtomicU64::new(0),
            fallbacks: AtomicU64::new(0),
        }
    }

    pub fn identity(&self) -> &EmbedderIdentity {
        self.model.identity()
    }

    pub fn forget(&self, id: &LessonId) {
        self.remote_vectors.remove(id);
    }

    /// The request's deadline. The first call counts its query.
    pub fn deadline(&self, request: &Request) -> Instant {
        *request.deadline.get_or_init(|| {
            self.queries.fetch_add(1, Ordering::Relaxed);
            Instant::now() + request.within
        })
    }

    /// Notes that the request's query keeps its first ranking.
    pub fn fall_back(&self, request: &Request, error: RerankError) {
        if request.error.set(error).is_ok() {
            self.fallbacks.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Waits for the vectors of a query's `texts`, until the request's deadline.
    pub fn query_vectors(&self, request: &Request, texts: &[String]) -> Result<Vectors, RerankError> {
        let deadline = self.deadline(request);
        let key: Vec<_> = texts.iter().map(|text| blake3::hash(text.as_bytes())).collect();
        if let Some(vectors) = self.query_vectors.get(&key) {
            return Ok(vectors);
        }
        let model = self.model.clone();
        let owned = texts.to_vec();
        let job = move || model.embed(&Vec::from_iter(owned.iter().map(String::as_str)));
        let embedded = self.queue.run(deadline, job).ok_or(RerankError::Late)??;
        let vectors: Vectors = embedded.into_iter().flatten().collect();
        self.query_vectors.insert(key, vectors.clone());
        Ok(vectors)
    }

    /// Waits for the vectors of a peer's lesson. A job that misses the deadline still finishes, for the next query.
    pub fn remote_vectors(&self, request: &Request, lesson: &Lesson) -> Result<Vectors, RerankError> {
        let cell = self.remote_vectors.get_or_compute(lesson.id(), Cell::default);
        if let Some(vectors) = cell.get() {
            return Ok(vectors.clone()?);
        }
        let model = self.model.clone();
        let lesson = lesson.clone();
        let job = move || cell.get_or_init(|| embed_lesson(&*model, &lesson)).clone();
        Ok(self.queue.run(self.deadline(request), job).ok_or(RerankError::Late)??)
    }
}

/// Embeds the whole lesson, and its task alone: a long text would otherwise hide that the task matches a query.
///
/// The vectors are stored, so a change of these texts needs a new revision in the model's identity.
pub(super) fn embed_lesson(model: &dyn Embedder, lesson: &Lesson) -> Result<Vectors, EmbedError> {
    let document = if lesson.class().is_case() { lesson.task.clone() } else { document(lesson) };
    let mut texts = vec![document.as_str()];
    if !lesson.task.is_empty() && lesson.task != document {
        texts.push(&lesson.task);
    }
    Ok(model.embed_documents(&texts)?.into_iter().flatten().collect())
}

/// What the model reads of a lesson. A field is left out if a later one begins with it.
fn document(lesson: &Lesson) -> String {
    let fields = [&lesson.title, &lesson.applies_when, &lesson.task, &lesson.content];
    let words = fields.map(|field| single_spaced(field));
    let is_repeated = |at: usize| words[at + 1..].iter().any(|later| later.starts_with(&words[at]));
    let kept: Vec<&str> = (0..fields.len()).filter(|at| !is_repeated(*at)).map(|at| fields[at].as_str()).collect();
    kept.join("\n")
}
