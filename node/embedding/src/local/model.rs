//! A [`SentenceModel`] as an [`Embedder`].

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_store::search::embed::{EmbedError, Embedder, EmbedderIdentity};
use folklore_transformer::{ModelConfig, SentenceModel};

use super::LocalOptions;
use crate::hub::{HubError, Snapshot};

const DEFAULT_OWNER: &str = "sentence-transformers";

impl LocalOptions {
    /// The model's folder. A repository is downloaded unless it is cached.
    pub(crate) async fn fetch(&self, show_progress: bool) -> Result<PathBuf, String> {
        Self::check_built()?;
        let (model, folder) = (self.model(), PathBuf::from(self.model()));
        if folder.is_relative() {
            return download(model, show_progress).await.map_err(|error| format!("cannot download {model}: {error}"));
        }
        ModelConfig::read(&folder).map_err(|error| format!("{model} is not a usable model folder: {error}"))?;
        match SentenceModel::FILES.iter().find(|name| !folder.join(name).is_file()) {
            Some(name) => Err(format!("{model} is not a usable model folder: {name} is missing")),
            None => Ok(folder),
        }
    }

    pub(crate) fn load(&self, folder: &Path) -> Result<Arc<dyn Embedder>, String> {
        let remedy =
            if Path::new(self.model()).is_relative() { "delete it to download it again" } else { "replace it" };
        let failed = |error: String| format!("the model in {} is unusable ({error}); {remedy}", folder.display());
        let model = SentenceModel::load(folder).map_err(|error| failed(error.to_string()))?;
        let or_prompt = |prefix: &str, prompt: &str| if prefix.is_empty() { prompt } else { prefix }.to_owned();
        let query_prefix = or_prompt(&self.query_prefix, model.config().query_prompt());
        let document_prefix = or_prompt(&self.document_prefix, model.config().document_prompt());
        let revision = fingerprint(folder, &document_prefix).map_err(|error| failed(error.to_string()))?;
        let identity = EmbedderIdentity { name: self.name(), revision, dim: model.dim() };
        Ok(Arc::new(LocalEmbedder { model, identity, query_prefix, document_prefix }))
    }
}

/// Loads a model that needs no prefixes, and whose files are known to be those of `commit`.
pub(crate) fn load_pinned(
    folder: &Path,
    name: &str,
    commit: &str,
    max_tokens: usize,
) -> Result<Arc<dyn Embedder>, folklore_transformer::Error> {
    let model = SentenceModel::load(folder)?.truncating(max_tokens);
    let identity = EmbedderIdentity { name: name.to_owned(), revision: commit.to_owned(), dim: model.dim() };
    Ok(Arc::new(LocalEmbedder { model, identity, query_prefix: String::new(), document_prefix: String::new() }))
}

/// The cached folder of a model, downloaded if necessary.
async fn download(model: &str, show_progress: bool) -> Result<PathBuf, HubError> {
    let model = if model.contains('/') { model.to_owned() } else { format!("{DEFAULT_OWNER}/{model}") };
    let mut snapshot = Snapshot::open(&model, show_progress)?;
    // Releases up to 0.1.1 had a cache of their own.
    let former = folklore_os::dirs::cache().map(|cache| cache.join("folklore/models").join(&model));
    if let Some(folder) = former.filter(|folder| folder.is_dir()) {
        return Ok(folder);
    }
    snapshot.fetch(ModelConfig::REQUIRED_FILE).await?;
    for name in [ModelConfig::OPTIONAL_FILES, ModelConfig::INPUT_FILES].concat() {
        match snapshot.fetch_optional(name).await {
            // The cache may have been filled by a library that does not mark absent files.
            Err(HubError::Offline) => {}
            other => other?,
        }
    }
    // Refuse an unsupported model before downloading its weights.
    ModelConfig::read(&snapshot.folder())?;
    for name in SentenceModel::FILES {
        snapshot.fetch(name).await?;
    }
    Ok(snapshot.folder())
}

/// Hashes everything that stored vectors depend on.
fn fingerprint(folder: &Path, document_prefix: &str) -> io::Result<String> {
    let mut hasher = blake3::Hasher::new();
    let names = [&[ModelConfig::REQUIRED_FILE], ModelConfig::OPTIONAL_FILES, SentenceModel::FILES].concat();
    for path in names.iter().map(|name| folder.join(name)).filter(|path| path.exists()) {
        hasher.update_reader(File::open(path)?)?;
    }
    Ok(hasher.update(document_prefix.as_bytes()).finalize().to_hex()[..12].to_owned())
}

struct LocalEmbedder {
    model: SentenceModel,
    identity: EmbedderIdentity,
    query_prefix: String,
    document_prefix: String,
}

impl LocalEmbedder {
    fn embed_with(&self, prefix: &str, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        let texts: Vec<String> = texts.iter().map(|text| format!("{prefix}{text}")).collect();
        let vectors = self.model.embed(&texts).map_err(|error| EmbedError::BadAnswer(error.to_string()))?;
        Ok(vectors.into_iter().map(Some).collect())
    }
}

impl Embedder for LocalEmbedder {
    fn identity(&self) -> &EmbedderIdentity {
        &self.identity
    }

    fn embed(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        self.embed_with(&self.query_prefix, texts)
    }

    fn embed_documents(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        self.embed_with(&self.document_prefix, texts)
    }
}
