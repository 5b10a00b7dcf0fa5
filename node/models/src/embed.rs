//! Clients for batch embedding APIs.
//!
//! ```text
//! openai   POST {base}/v1/embeddings                             {model, input: [text], encoding_format, dimensions?}
//!          → {data: [{index, embedding: [number]}]}
//! gemini   POST {base}/v1beta/models/{model}:batchEmbedContents  {requests: [{model, content, taskType, outputDimensionality?}]}
//!          → {embeddings: [{values: [number]}]}
//! vertex   POST {base}/publishers/google/models/{model}:predict  {instances: [{content, task_type}], parameters}
//!          → {predictions: [{embeddings: {values: [number]}}]}
//!          POST {base}/publishers/google/models/{model}:embedContent  {content, embedContentConfig}  (newer models)
//!          → {embedding: {values: [number]}}
//! ```
//!
//! Vectors are matched to texts by index if the response has indexes. Each text must get one finite, non-zero vector of
//! the same dimension. Vectors are normalised here, because not every service does so. Personal data is redacted before
//! sending.

use std::sync::OnceLock;

use folklore_protocol::canonical::shorten;
use folklore_store::search::embed::EmbedderIdentity;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Endpoint, Provider, Secret, chat};
use crate::{
    call::{CallError, Patience, Service},
    chat::ChatProvider,
};

/// Texts of one request when the configuration does not say: below the published limits of the services known (Gemini
/// takes 100, TEI 32 by default, and a batch that is refused as too large is halved).
pub const DEFAULT_BATCH: usize = 32;
/// Most texts of one request.
pub const MAX_BATCH: usize = 2048;
/// Longest text sent, bytes: a lesson's own limit with room.
const MAX_TEXT_BYTES: usize = 64 * 1024;
/// A refused text is not shortened below this: its length is not the cause.
const MIN_TEXT_BYTES: usize = 128;
/// Longest text that stands before others, bytes: a sentence or two.
const MAX_PREFIX_BYTES: usize = 1024;
/// Most components of a vector. The largest published models have 4,096.
pub const MAX_DIM: usize = 8192;

/// What a vector is for. Some models embed the two differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// What is looked for.
    Query,
    /// What is found.
    Document,
}

/// An embedding service as the user names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EmbedConfig {
    /// The interface it speaks.
    pub provider: Provider,
    /// Its base address, without `/v1`.
    pub url: String,
    /// The model's name there.
    pub model: String,
    /// Tells apart what goes by the same name; the user's word, since no service says which weights it runs.
    pub revision: String,
    /// Components asked for; `None` takes what the model gives.
    pub dim: Option<usize>,
    /// Its key, if it wants one.
    pub key: Option<Secret>,
    /// Texts of one request.
    pub batch: usize,
    /// Stands before each text that is looked for, as the makers of some models want it.
    pub query_prefix: String,
    /// Stands before each text that is found; part of what the vectors are kept under.
    pub document_prefix: String,
}

/// An embedder that is a service.
#[derive(Debug)]
pub struct RemoteEmbedder {
    service: Service,
    config: EmbedConfig,
    /// Known from the first answer, or from the configuration.
    dim: OnceLock<usize>,
}

impl RemoteEmbedder {
    /// The service of a configuration. Nothing is sent yet.
    ///
    /// # Errors
    /// When the configuration is not valid, in words for the user.
    pub fn new(config: EmbedConfig) -> Result<Self, String> {
        if config.model.is_empty() || !config.model.chars().all(|c| c.is_ascii_graphic()) {
            return Err("the embedder's model needs a name without spaces".into());
        }
        if !(1..=MAX_BATCH).contains(&config.batch) {
            return Err(format!("the batch size must be 1 to {MAX_BATCH} texts"));
        }
        if config.dim.is_some_and(|dim| !(1..=MAX_DIM).contains(&dim)) {
            return Err(format!("an embedder must have 1 to {MAX_DIM} dimensions"));
        }
        if [&config.query_prefix, &config.document_prefix].iter().any(|prefix| prefix.len() > MAX_PREFIX_BYTES) {
            return Err(format!("an embedder's prefixes must be at most {MAX_PREFIX_BYTES} bytes"));
        }
        let api = match config.provider {
            Provider::OpenAi => ChatProvider::OpenAi,
            Provider::Gemini => ChatProvider::Gemini,
        };
        let auth = Endpoint::parse(&config.url)?.auth(api, config.key.clone());
        let service = Service::new(&config.url, auth)?;
        let dim = config.dim.map_or_else(OnceLock::new, OnceLock::from);
        Ok(Self { service, config, dim })
    }

    /// What its vectors are kept under, once its dimension is known. The address is no part of it: a model keeps its vectors
    /// when the machine that serves it moves.
    pub fn identity(&self) -> Option<EmbedderIdentity> {
        let dim = *self.dim.get()?;
        Some(EmbedderIdentity {
            name: format!("{}:{}", self.config.provider.as_str(), self.config.model),
            revision: match self.config.document_prefix.as_str() {
                "" => self.config.revision.clone(),
                prefix => format!("{} {}", self.config.revision, &blake3::hash(prefix.as_bytes()).to_hex()[..8]),
            },
            dim,
        })
    }

    /// Whether a text that is looked for is sent otherwise than one that is found.
    pub fn tells_apart(&self) -> bool {
        self.config.provider == Provider::Gemini || self.config.query_prefix != self.config.document_prefix
    }

    /// Texts of one request.
    pub fn batch(&self) -> usize {
        self.config.batch
    }

    /// Where it is and what it is called, for people.
    pub fn describe(&self) -> String {
        format!("{} {} at {}", self.config.provider.as_str(), self.config.model, self.service.base())
    }

    /// How long to wait before the next attempt.
    pub fn retry_delay(&self) -> std::time::Duration {
        self.service.retry_delay()
    }

    /// One unit vector a text, in order. A batch that is refused as too large is split, and a single text shortened.
    ///
    /// # Errors
    /// When a batch cannot be embedded; then none of its call counts.
    pub async fn embed(
        &self,
        texts: &[&str],
        purpose: Purpose,
        patience: Patience,
    ) -> Result<Vec<Vec<f32>>, CallError> {
        let prefix = match purpose {
            Purpose::Query => &self.config.query_prefix,
            Purpose::Document => &self.config.document_prefix,
        };
        let clean: Vec<String> = texts.iter().map(|text| format!("{prefix}{}", outgoing(text))).collect();
        let mut vectors = Vec::with_capacity(clean.len());
        // On Vertex AI, Gemini models take one text per request.
        let is_single = self.service.endpoint.is_vertex() && self.config.model.contains("gemini");
        let size = if is_single { 1 } else { self.config.batch };
        // Batches still to send, the next one last.
        let mut waiting: Vec<Vec<String>> = clean.chunks(size).rev().map(<[_]>::to_vec).collect();
        while let Some(batch) = waiting.pop() {
            match self.one_batch(&batch, purpose, patience).await {
                Ok(some) => vectors.extend(some),
                Err(error) if error.may_be_too_large() => match batch.as_slice() {
                    [text] if text.len() / 2 < MIN_TEXT_BYTES => return Err(error),
                    [text] => waiting.push(vec![shorten(text, text.len() / 2)]),
                    _ => waiting.extend(batch.chunks(batch.len().div_ceil(2)).rev().map(<[_]>::to_vec)),
                },
                Err(error) => return Err(error),
            }
        }
        Ok(vectors)
    }

    async fn one_batch(
        &self,
        texts: &[String],
        purpose: Purpose,
        patience: Patience,
    ) -> Result<Vec<Vec<f32>>, CallError> {
        let task = match purpose {
            Purpose::Query => "RETRIEVAL_QUERY",
            Purpose::Document => "RETRIEVAL_DOCUMENT",
        };
        let model_path = self.service.endpoint.model_path("google", &self.config.model);
        let raw = match self.config.provider {
            Provider::OpenAi => {
                let mut body = json!({"model": self.config.model, "input": texts, "encoding_format": "float"});
                self.set_dim(&mut body, "dimensions");
                let answer: OpenAiAnswer = self.service.post("/v1/embeddings", &body, patience).await?;
                in_order(answer, texts.len()).map_err(|error| self.invalid(error))?
            }
            Provider::Gemini if self.service.endpoint.is_vertex() && refuses_predict(&self.config.model) => {
                let mut options = json!({"taskType": task, "autoTruncate": true});
                self.set_dim(&mut options, "outputDimensionality");
                let (path, mut vectors) = (format!("{model_path}:embedContent"), Vec::new());
                for text in texts {
                    let body = json!({"content": {"parts": [{"text": text}]}, "embedContentConfig": options});
                    vectors.push(self.service.post::<VertexContent>(&path, &body, patience).await?.embedding.values);
                }
                vectors
            }
            Provider::Gemini if self.service.endpoint.is_vertex() => {
                let instances: Value = texts.iter().map(|text| json!({"content": text, "task_type": task})).collect();
                let mut body = json!({"instances": instances, "parameters": {"autoTruncate": true}});
                self.set_dim(&mut body["parameters"], "outputDimensionality");
                let answer: VertexAnswer = self.service.post(&format!("{model_path}:predict"), &body, patience).await?;
                answer.predictions.into_iter().map(|one| one.embeddings.values).collect()
            }
            Provider::Gemini => {
                let model = format!("models/{}", self.config.model.trim_start_matches("models/"));
                let requests: Vec<Value> = texts
                    .iter()
                    .map(|text| {
                        let mut one = json!({"model": model, "content": {"parts": [{"text": text}]}, "taskType": task});
                        self.set_dim(&mut one, "outputDimensionality");
                        one
                    })
                    .collect();
                let path = format!("{model_path}:batchEmbedContents");
                let answer: GeminiAnswer = self.service.post(&path, &json!({"requests": requests}), patience).await?;
                answer.embeddings.into_iter().map(|one| one.values).collect()
            }
        };
        self.checked(raw, texts.len()).map_err(|error| self.invalid(error))
    }

    /// What came back as unit vectors, if it is what was asked for. The first good answer settles the dimension.
    fn checked(&self, raw: Vec<Vec<f32>>, wanted: usize) -> Result<Vec<Vec<f32>>, VectorError> {
        if raw.len() != wanted {
            return Err(VectorError::Count(raw.len(), wanted));
        }
        let Some(given) = raw.first().map(Vec::len) else { return Ok(raw) };
        let expected = self.dim.get().copied().unwrap_or(given);
        if expected == 0 || expected > MAX_DIM {
            return Err(VectorError::Dimension(expected));
        }
        let mut vectors = raw;
        for vector in &mut vectors {
            if vector.len() != expected {
                return Err(VectorError::Length(vector.len(), expected));
            }
            // In f64, so that neither the squares of large components nor of small ones are lost.
            let norm = vector.iter().map(|x| f64::from(*x) * f64::from(*x)).sum::<f64>().sqrt();
            if !norm.is_finite() {
                return Err(VectorError::NotFinite);
            }
            if norm == 0.0 {
                return Err(VectorError::Zero);
            }
            vector.iter_mut().for_each(|x| *x = (f64::from(*x) / norm) as f32);
        }
        // Another answer may have settled it meanwhile.
        if *self.dim.get_or_init(|| expected) != expected {
            return Err(VectorError::DimensionChanged(expected));
        }
        Ok(vectors)
    }

    /// Adds the configured dimension to a request, if there is one.
    fn set_dim(&self, object: &mut Value, field: &str) {
        if let Some(dim) = self.config.dim {
            object[field] = dim.into();
        }
    }

    fn invalid(&self, error: VectorError) -> CallError {
        CallError::BadAnswer { url: self.service.base().to_owned(), reason: error.to_string() }
    }
}

/// What is wrong with the vectors in a response.
#[derive(Debug, thiserror::Error)]
enum VectorError {
    #[error("{0} vectors for {1} texts")]
    Count(usize, usize),
    #[error("vectors of {0} components")]
    Dimension(usize),
    #[error("a vector of {0} components where {1} were expected")]
    Length(usize, usize),
    #[error("the vector dimension changed to {0}")]
    DimensionChanged(usize),
    #[error("a vector that is not finite")]
    NotFinite,
    #[error("a vector of zeros")]
    Zero,
    #[error("a vector index outside the batch")]
    Index,
    #[error("two vectors for one text")]
    Duplicate,
    #[error("a text without a vector")]
    Missing,
}

/// Whether Vertex AI serves a model only through `:embedContent`, as it does Gemini's from the second generation on.
fn refuses_predict(model: &str) -> bool {
    let is_first_generation = ["gemini-embedding-001", "gemini-embedding-exp"].iter().any(|name| model.contains(name));
    model.contains("gemini") && !is_first_generation || model.ends_with("-maas")
}

/// A text as it may leave the node: no credentials, nothing that tells who or where, within the limit, never empty (some
/// services refuse a whole batch for one empty text).
fn outgoing(text: &str) -> String {
    let cut = shorten(&chat::outgoing(text), MAX_TEXT_BYTES);
    if cut.trim().is_empty() { ".".into() } else { cut }
}

#[derive(Deserialize)]
struct OpenAiAnswer {
    data: Vec<OpenAiVector>,
}

#[derive(Deserialize)]
struct OpenAiVector {
    index: Option<usize>,
    embedding: Vec<f32>,
}

#[derive(Deserialize)]
struct GeminiAnswer {
    embeddings: Vec<GeminiVector>,
}

#[derive(Deserialize)]
struct GeminiVector {
    values: Vec<f32>,
}

#[derive(Deserialize)]
struct VertexAnswer {
    predictions: Vec<VertexPrediction>,
}

#[derive(Deserialize)]
struct VertexPrediction {
    embeddings: GeminiVector,
}

#[derive(Deserialize)]
struct VertexContent {
    embedding: GeminiVector,
}

/// The vectors by their numbers, or as they come where no one is numbered.
fn in_order(answer: OpenAiAnswer, wanted: usize) -> Result<Vec<Vec<f32>>, VectorError> {
    if answer.data.len() != wanted {
        return Err(VectorError::Count(answer.data.len(), wanted));
    }
    if answer.data.iter().all(|one| one.index.is_none()) {
        return Ok(answer.data.into_iter().map(|one| one.embedding).collect());
    }
    let mut places: Vec<Option<Vec<f32>>> = vec![None; wanted];
    for one in answer.data {
        // Services that derive their JSON from protocol buffers omit a zero.
        let place = places.get_mut(one.index.unwrap_or(0)).ok_or(VectorError::Index)?;
        if place.replace(one.embedding).is_some() {
            return Err(VectorError::Duplicate);
        }
    }
    places.into_iter().collect::<Option<Vec<_>>>().ok_or(VectorError::Missing)
}
