//! One interface to an embedding service and a local model.

use std::{
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use folklore_models::{
    call::{CallError, Patience},
    embed::{Purpose, RemoteEmbedder},
};
use folklore_store::search::embed::{EmbedError, Embedder, EmbedderIdentity};
use parking_lot::Mutex;
use tokio::{runtime::Handle, task::spawn_blocking};

use super::local::LocalOptions;

/// All that a query may wait for its vectors, those of what peers offered included.
const QUERY_TIME: Duration = Duration::from_secs(3);
/// After a query failed the service is left alone for this long, so that not every recall waits for it.
const QUERY_REST: Duration = Duration::from_secs(10);
/// Texts per call to a local model. Shutdown waits for the current call.
const LOCAL_BATCH: usize = 16;

/// The embedding service or local model that computes vectors.
pub enum EmbedderBackend {
    Service(Arc<RemoteEmbedder>),
    /// The model is set by [`EmbedderBackend::open`].
    Local(LocalOptions, OnceLock<Arc<dyn Embedder>>),
}

impl From<RemoteEmbedder> for EmbedderBackend {
    fn from(service: RemoteEmbedder) -> Self {
        Self::Service(Arc::new(service))
    }
}

impl From<LocalOptions> for EmbedderBackend {
    fn from(options: LocalOptions) -> Self {
        Self::Local(options, OnceLock::new())
    }
}

impl EmbedderBackend {
    /// Contacts the service or loads the model, and returns the embedder for queries.
    pub(crate) async fn open(&self) -> Result<Arc<dyn Embedder>, String> {
        match self {
            Self::Service(service) => {
                self.probe().await.map_err(|error| error.to_string())?;
                Ok(Arc::new(BlockingService::new(Arc::clone(service), Handle::current())?))
            }
            Self::Local(options, loaded) => {
                let (folder, options) = (options.fetch(false).await?, options.clone());
                let model =
                    spawn_blocking(move || options.load(&folder)).await.map_err(|error| error.to_string())??;
                Ok(Arc::clone(loaded.get_or_init(|| model)))
            }
        }
    }

    /// Embeds a harmless text, to tell a failing backend from a bad input.
    pub(crate) async fn probe(&self) -> Result<(), CallError> {
        self.embed(&["folklore"], Purpose::Document).await.map(drop)
    }

    /// Embeds in the background, with generous timeouts.
    pub(crate) async fn embed(&self, texts: &[&str], purpose: Purpose) -> Result<Vec<Vec<f32>>, CallError> {
        let failed = |reason: String| CallError::BadAnswer { url: self.describe(), reason };
        let model = match self {
            Self::Service(service) => return service.embed(texts, purpose, Patience::BACKGROUND).await,
            Self::Local(_, loaded) => loaded.get().cloned().ok_or_else(|| failed("the model is not loaded".into()))?,
        };
        let texts: Vec<String> = texts.iter().map(ToString::to_string).collect();
        let task = spawn_blocking(move || {
            let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
            match purpose {
                Purpose::Query => model.embed(&texts),
                Purpose::Document => model.embed_documents(&texts),
            }
        });
        let vectors = task.await.map_err(|error| failed(error.to_string()))?;
        Ok(vectors.map_err(|error| failed(error.to_string()))?.into_iter().map(Option::unwrap_or_default).collect())
    }

    /// Known once the backend is open.
    pub(crate) fn identity(&self) -> Option<EmbedderIdentity> {
        match self {
            Self::Service(service) => service.identity(),
            Self::Local(_, loaded) => loaded.get().map(|model| model.identity().clone()),
        }
    }

    /// Whether queries and documents are embedded differently.
    pub(crate) fn tells_apart(&self) -> bool {
        match self {
            Self::Service(service) => service.tells_apart(),
            Self::Local(options, _) => options.query_prefix != options.document_prefix,
        }
    }

    /// The wait that a service asked for.
    pub(crate) fn retry_delay(&self) -> Duration {
        match self {
            Self::Service(service) => service.retry_delay(),
            Self::Local(..) => Duration::ZERO,
        }
    }

    pub(crate) fn batch(&self) -> usize {
        match self {
            Self::Service(service) => service.batch(),
            Self::Local(..) => LOCAL_BATCH,
        }
    }

    pub(crate) fn describe(&self) -> String {
        match self {
            Self::Service(service) => service.describe(),
            Self::Local(options, _) => format!("local {}", options.model()),
        }
    }
}

/// The service as an [`Embedder`]: blocks the calling thread, which must be none of the runtime's own, for at most
/// [`QUERY_TIME`].
struct BlockingService {
    remote: Arc<RemoteEmbedder>,
    identity: EmbedderIdentity,
    handle: Handle,
    /// Until when queries do not ask, and why.
    rest: Mutex<Option<(Instant, String)>>,
}

impl BlockingService {
    fn new(remote: Arc<RemoteEmbedder>, handle: Handle) -> Result<Self, String> {
        let identity = remote.identity().ok_or("the service's vector dimension is not known yet")?;
        Ok(Self { remote, identity, handle, rest: Mutex::default() })
    }
}

impl Embedder for BlockingService {
    fn identity(&self) -> &EmbedderIdentity {
        &self.identity
    }

    fn embed(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        self.ask(texts, Purpose::Query)
    }

    fn embed_documents(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        self.ask(texts, Purpose::Document)
    }
}

impl BlockingService {
    fn ask(&self, texts: &[&str], purpose: Purpose) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        if let Some((until, why)) = &*self.rest.lock()
            && Instant::now() < *until
        {
            return Err(EmbedError::Unavailable(why.clone()));
        }
        let asked = self.remote.embed(texts, purpose, Patience::QUERY);
        let answer = self.handle.block_on(async { tokio::time::timeout(QUERY_TIME, asked).await });
        let failed = match answer {
            Ok(Ok(vectors)) => {
                *self.rest.lock() = None;
                return Ok(vectors.into_iter().map(Some).collect());
            }
            Ok(Err(error @ CallError::BadAnswer { .. })) => EmbedError::BadAnswer(error.to_string()),
            // This text, as one that is too long for the model: the next may be taken.
            Ok(Err(error)) if error.may_be_too_large() => {
                return Err(EmbedError::Unavailable(error.to_string()));
            }
            Ok(Err(error)) => EmbedError::Unavailable(error.to_string()),
            Err(_) => EmbedError::Unavailable(format!("{} did not answer in time", self.remote.describe())),
        };
        *self.rest.lock() = Some((Instant::now() + QUERY_REST.max(self.remote.retry_delay()), failed.to_string()));
        Err(failed)
    }
}
