//! External embedders: the configured one, and its predecessor, which serves queries until the new one has caught up.

use std::{collections::BTreeSet, sync::Arc};

use folklore_protocol::LessonId;

use crate::search::{
    embed::{EmbedError, Embedder, EmbedderIdentity},
    recall::{ExternalVectors, Passages},
};

/// An embedder serves queries while at most one lesson in this many lacks its vectors.
const WAITING_ONE_IN: usize = 20;

/// An external embedder and its backlog.
pub(super) struct ExternalEmbedder {
    /// May be slow, so call it with no lock held.
    pub embedder: Arc<dyn Embedder>,
    /// Slots that have no vectors yet.
    pub waiting: BTreeSet<u32>,
}

impl ExternalEmbedder {
    /// Whether the backlog is small enough to serve queries. Lessons in the backlog are found by BM25.
    pub fn is_ready(&self, lessons: usize) -> bool {
        self.waiting.len().saturating_mul(WAITING_ONE_IN) <= lessons
    }
}

/// The configured external embedder and its predecessor.
#[derive(Default)]
pub(super) struct ExternalEmbedders {
    pub current: Option<ExternalEmbedder>,
    pub previous: Option<ExternalEmbedder>,
}

impl ExternalEmbedders {
    /// Adds a new lesson to each backlog. The previous embedder's backlog only measures how stale it is.
    pub fn add(&mut self, slot: u32) {
        self.all().for_each(|other| {
            other.waiting.insert(slot);
        });
    }

    /// Removes a lesson from each backlog.
    pub fn remove(&mut self, slot: u32) {
        self.all().for_each(|other| {
            other.waiting.remove(&slot);
        });
    }

    /// The current embedder, then the previous one.
    pub fn iter(&self) -> impl Iterator<Item = &ExternalEmbedder> {
        self.current.iter().chain(&self.previous)
    }

    fn all(&mut self) -> impl Iterator<Item = &mut ExternalEmbedder> {
        self.current.iter_mut().chain(&mut self.previous)
    }
}

/// The indexing progress of the configured external embedder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Embedding {
    /// The embedder's identity.
    pub embedder: EmbedderIdentity,
    /// The number of lessons that have no vectors yet.
    pub waiting: usize,
    /// Whether the embedder serves queries. Until then, the previous or the built-in embedder does.
    pub answers: bool,
    /// Whether the embedder serves queries and its vectors are persisted, so that earlier embedders can be retired.
    pub may_take_over: bool,
}

/// A lesson that the external embedder has yet to embed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unembedded {
    /// The lesson's id.
    pub id: LessonId,
    /// The texts to embed: task and text.
    pub keys: [String; 2],
}

/// Embeds a query and the `(task, text)` pairs of lessons.
pub(super) fn prepare(
    embedder: &dyn Embedder,
    query: &Passages,
    lessons: &[(&str, &str)],
) -> Result<ExternalVectors, EmbedError> {
    let passages = embedder.embed(&query.external_texts())?;
    if passages.iter().all(Option::is_none) {
        return Err(EmbedError::BadAnswer("no vector for the query".into()));
    }
    let texts: Vec<&str> = lessons.iter().flat_map(|(task, text)| [*task, *text]).collect();
    let externals = if texts.is_empty() { Vec::new() } else { embedder.embed_documents(&texts)? };
    if externals.len() != texts.len() {
        return Err(EmbedError::BadAnswer("expected one vector per text".into()));
    }
    Ok(ExternalVectors { embedder: embedder.identity().clone(), passages, lessons: externals })
}
