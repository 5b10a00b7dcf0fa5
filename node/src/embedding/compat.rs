//! The released way to start an [`Embedding`], which takes only services. Frozen: the daemon does not call it.

#![allow(deprecated, reason = "this module implements the deprecated API")]

use std::sync::Arc;

use folklore_models::embed::RemoteEmbedder;
use folklore_store::{bank::Store, catalogue::Catalogue};

use super::{Backend, Embedding};

/// The embedding services to use.
#[deprecated(note = "use `daemon::run`, which starts the configured embedder")]
pub struct Services {
    /// The configured embedder.
    pub second: RemoteEmbedder,
    /// The maximum number of texts sent to it per hour, not counting queries.
    pub texts_an_hour: u32,
    /// The store that keeps that count.
    pub store: Store,
    /// The previous embedder, which serves queries until `second` takes over.
    pub former: Option<RemoteEmbedder>,
    /// Records for the next start that `second` has taken over.
    pub remember: Box<dyn Fn() -> Result<(), String> + Send + Sync>,
}

impl Embedding {
    /// Starts embedding the catalogue's lessons. Must be called in a runtime.
    #[deprecated(note = "use `daemon::run`, which starts the configured embedder")]
    pub fn start(services: Services, catalogue: Arc<Catalogue>) -> Self {
        let Services { second, texts_an_hour, store, former, remember } = services;
        Self::start_backend(second.into(), former.map(Backend::from), texts_an_hour, store, remember, catalogue)
    }
}
