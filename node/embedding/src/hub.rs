//! Downloads models from Hugging Face into the [`cache`] that its own libraries use.
//!
//! The hub's crate is not used: it needs the large Xet client, and neither resumes nor checks a plain download.

mod cache;
mod checksum;
mod download;

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use folklore_models::call::reason;
use reqwest::StatusCode;

use self::{
    cache::Cache,
    download::{Hub, Metadata},
};

const DEFAULT_REVISION: &str = "main";

#[derive(Debug, thiserror::Error)]
pub(crate) enum HubError {
    #[error("expected a Hugging Face name (NAME, OWNER/NAME or OWNER/NAME@REVISION) or an existing folder")]
    Name,
    #[error("there is no cache folder; set HF_HOME")]
    NoCache,
    #[error("it is not in the cache, and {} is set", offline_variable())]
    Offline,
    #[error("HF_ENDPOINT is not a URL; correct or unset it")]
    Endpoint,
    #[error("{}; check the network and HF_ENDPOINT", reason(.0))]
    Network(#[from] reqwest::Error),
    #[error("HTTP {status} for {file}; check the name, and set HF_TOKEN if the model is private")]
    Status { file: &'static str, status: StatusCode },
    #[error("checksum mismatch in {0}; try again, and check HF_ENDPOINT")]
    Checksum(&'static str),
    #[error("{0} is larger than expected; check HF_ENDPOINT")]
    TooLarge(&'static str),
    #[error("cannot write to the cache ({0}); free some space or set HF_HOME")]
    Cache(#[from] io::Error),
    #[error(transparent)]
    Model(#[from] folklore_transformer::Error),
}

/// A file whose contents are known in advance.
pub(crate) struct PinnedFile {
    pub name: &'static str,
    /// The hub's name for the contents: the SHA-256 of a large file, or the git object id of a small one.
    pub etag: &'static str,
    pub bytes: u64,
}

/// One revision of a repository, as far as it is cached.
pub(crate) struct Snapshot {
    repository: String,
    /// A commit, or a branch or tag that is not resolved yet.
    revision: String,
    cache: Cache,
    show_progress: bool,
}

impl Snapshot {
    /// `model` is `OWNER/NAME` or `OWNER/NAME@REVISION`. A branch stays at the commit that the cache has for it.
    pub fn open(model: &str, show_progress: bool) -> Result<Self, HubError> {
        let (repository, revision) = model.split_once('@').unwrap_or((model, DEFAULT_REVISION));
        let (owner, name) = repository.split_once('/').ok_or(HubError::Name)?;
        if ![owner, name, revision].into_iter().all(is_name) {
            return Err(HubError::Name);
        }
        let cache = Cache::of(owner, name).ok_or(HubError::NoCache)?;
        let revision = cache.commit_of(revision).unwrap_or_else(|| revision.to_owned());
        Ok(Self { repository: repository.to_owned(), revision, cache, show_progress })
    }

    pub fn folder(&self) -> PathBuf {
        self.cache.snapshot(&self.revision)
    }

    pub fn has(&self, name: &str) -> bool {
        self.folder().join(name).is_file()
    }

    /// Downloads a file unless it is cached. The first download fixes the commit for the later ones.
    pub async fn fetch(&mut self, name: &'static str) -> Result<(), HubError> {
        if self.has(name) {
            return Ok(());
        }
        let hub = Hub::connect(&self.repository, variable("HF_TOKEN").or_else(cache::saved_token))?;
        let metadata = hub.metadata(&self.revision, name).await?;
        if let Some(commit) = metadata.commit.as_ref().filter(|_| !is_commit(&self.revision)) {
            self.cache.set_commit(&self.revision, commit)?;
            self.revision.clone_from(commit);
        }
        self.download(&hub, name, &metadata).await
    }

    /// Like [`Snapshot::fetch`] for a file that the repository need not have.
    pub async fn fetch_optional(&mut self, name: &'static str) -> Result<(), HubError> {
        if self.cache.is_absent(&self.revision, name) {
            return Ok(());
        }
        match self.fetch(name).await {
            Err(HubError::Status { status: StatusCode::NOT_FOUND, .. }) => {
                Ok(self.cache.mark_absent(&self.revision, name)?)
            }
            other => other,
        }
    }

    /// Downloads a file of a public repository, unless the cache has it undamaged. A saved login is not sent.
    pub async fn fetch_pinned(&self, file: &PinnedFile) -> Result<(), HubError> {
        if is_intact(&self.folder().join(file.name), file.etag).await? {
            return Ok(());
        }
        let metadata = Metadata { commit: None, etag: Some(file.etag.to_owned()), bytes: Some(file.bytes) };
        self.download(&Hub::connect(&self.repository, variable("HF_TOKEN"))?, file.name, &metadata).await
    }

    async fn download(&self, hub: &Hub, name: &'static str, metadata: &Metadata) -> Result<(), HubError> {
        // A mirror may give no checksum. Its file can then be neither resumed nor shared with another revision.
        let blob_name =
            metadata.etag.clone().unwrap_or_else(|| format!("{}-{}", self.revision, name.replace('/', "-")));
        let _lock = self.cache.lock(&blob_name).await?;
        let blob = self.cache.blob(&blob_name)?;
        let path = self.folder().join(name);
        let is_good = async |path: &Path| match &metadata.etag {
            Some(etag) => is_intact(path, etag).await,
            None => Ok(path.is_file()),
        };
        // Another process may have downloaded it meanwhile.
        if is_good(&path).await? {
            return Ok(());
        }
        if !is_good(&blob).await? {
            tracing::info!(repository = self.repository, file = name, "downloading a model's file");
            let partial = self.cache.blob(&format!("{blob_name}.incomplete"))?;
            hub.download(&self.revision, name, metadata, &partial, self.show_progress).await?;
            if !is_good(&partial).await? {
                fs::remove_file(&partial)?;
                return Err(HubError::Checksum(name));
            }
            folklore_os::file::rename(&partial, &blob)?;
        }
        Ok(self.cache.link(&blob_name, &self.revision, name)?)
    }
}

/// The variable that decides about downloads. As in `huggingface_hub`, the older name counts only without the newer.
pub(crate) fn offline_variable() -> &'static str {
    if variable("HF_HUB_OFFLINE").is_some() { "HF_HUB_OFFLINE" } else { "TRANSFORMERS_OFFLINE" }
}

/// Whether the environment forbids downloads.
pub(crate) fn is_offline() -> bool {
    variable(offline_variable())
        .is_some_and(|value| ["1", "on", "yes", "true"].contains(&value.to_lowercase().as_str()))
}

async fn is_intact(path: &Path, etag: &str) -> io::Result<bool> {
    let (path, etag) = (path.to_owned(), etag.to_owned());
    tokio::task::spawn_blocking(move || Ok(path.is_file() && checksum::matches(&path, &etag)?)).await?
}

fn is_name(part: &str) -> bool {
    part.starts_with(|c: char| c.is_ascii_alphanumeric())
        && part.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}

fn is_commit(text: &str) -> bool {
    text.len() == 40 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}
