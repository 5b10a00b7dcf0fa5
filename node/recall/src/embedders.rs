//! Reports which embedder serves queries, and the state of the external one.

use std::sync::Arc;

use folklore_api as api;
use folklore_embedding::Embedding;
use folklore_store::{
    catalogue::Catalogue,
    search::embed::{EmbedError, EmbedderIdentity},
};

pub struct Embedders {
    pub catalogue: Arc<Catalogue>,
    pub embedding: Option<Arc<Embedding>>,
}

impl Embedders {
    /// The embedder that currently serves queries.
    pub fn active(&self) -> api::EmbedderInfo {
        to_embedder(&self.catalogue.answers_by())
    }

    /// The state of the external embedder, if one is configured.
    pub fn external(&self) -> Option<api::EmbeddingInfo> {
        let progress = self.embedding.as_ref()?.progress();
        Some(api::EmbeddingInfo {
            service: progress.service,
            identity: progress.identity.as_ref().map(to_embedder),
            answers: progress.answers,
            waiting: progress.waiting.map(|n| n as u64),
            failed: progress.failed as u64,
            error: progress.error,
            former: progress.former.map(|former| api::FormerEmbedder {
                service: former.service,
                answers: former.answers,
                error: former.error,
            }),
        })
    }

    /// Explains why a fallback served a query instead of the configured embedder.
    pub fn fallback_note(&self, failed: Option<&EmbedError>) -> Option<String> {
        if let Some(error) = failed {
            return Some(format!("the built-in embedder answered: {error}"));
        }
        let embedding = self.external().filter(|e| !e.answers)?;
        let why = match (embedding.waiting, &embedding.error) {
            (_, Some(error)) => error.clone(),
            (Some(waiting), None) => format!("{waiting} lessons wait for their vectors"),
            (None, None) => "it has not been reached yet".into(),
        };
        let former = embedding.former_trouble().map_or_else(String::new, |trouble| format!("; {trouble}"));
        Some(format!("{} answered for {}: {why}{former}", embedding.stand_in(), embedding.service))
    }
}

pub fn to_embedder(identity: &EmbedderIdentity) -> api::EmbedderInfo {
    api::EmbedderInfo { name: identity.name.clone(), revision: identity.revision.clone(), dim: identity.dim }
}
