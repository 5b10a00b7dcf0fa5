//! Downloads models from Hugging Face into the user's cache.
//!
//! Files go to a staging folder that is renamed once complete, so a cached model is whole and needs no network.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_os::{dirs, file, lock};
use folklore_transformer::{ModelConfig, SentenceModel};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use reqwest::{Client, StatusCode, Url};
use tokio::io::AsyncWriteExt;

use crate::service::call::{client_for, reason};

const DEFAULT_ENDPOINT: &str = "https://huggingface.co";
const DEFAULT_OWNER: &str = "sentence-transformers";
/// A mirror may fetch a whole file before it sends the first byte.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, thiserror::Error)]
pub(super) enum HubError {
    #[error("expected a Hugging Face name (NAME or OWNER/NAME) or an existing folder")]
    Name,
    #[error("there is no cache folder; set XDG_CACHE_HOME")]
    NoCache,
    #[error("HF_ENDPOINT is not a URL; correct or unset it")]
    Endpoint,
    #[error("{}; check the network and HF_ENDPOINT, or name a folder that holds the model", reason(.0))]
    Network(#[from] reqwest::Error),
    #[error("HTTP {status} for {file}; check the name, and set HF_TOKEN if the model is private")]
    Status { file: &'static str, status: StatusCode },
    #[error("cannot write to the cache ({0}); free some space or set XDG_CACHE_HOME")]
    Cache(#[from] io::Error),
    #[error(transparent)]
    Model(#[from] folklore_transformer::Error),
}

/// The cached folder of a model, downloaded if necessary.
pub(super) async fn fetch(model: &str, show_progress: bool) -> Result<PathBuf, HubError> {
    let (owner, name) = model.split_once('/').unwrap_or((DEFAULT_OWNER, model));
    if !is_name(owner) || !is_name(name) {
        return Err(HubError::Name);
    }
    let cache = dirs::cache().ok_or(HubError::NoCache)?;
    let parent = cache.join("folklore/models").join(owner);
    let folder = parent.join(name);
    if folder.is_dir() {
        return Ok(folder);
    }
    let _lock = lock(&parent).await?;
    // Another process may have downloaded it meanwhile.
    if !folder.is_dir() {
        let download = Download::new(&format!("{owner}/{name}"), parent.join(".partial"), show_progress)?;
        download.model().await?;
        file::rename(&download.staging, &folder)?;
    }
    Ok(folder)
}

fn is_name(part: &str) -> bool {
    part.starts_with(|c: char| c.is_ascii_alphanumeric())
        && part.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Polls instead of blocking, so that a daemon can stop while it waits.
async fn lock(folder: &Path) -> io::Result<fs::File> {
    fs::create_dir_all(folder)?;
    let file = fs::File::create(folder.join(".lock"))?;
    while !lock::try_acquire(&file)? {
        tokio::time::sleep(LOCK_POLL_INTERVAL).await;
    }
    Ok(file)
}

struct Download {
    http: Client,
    base: Url,
    staging: PathBuf,
    show_progress: bool,
}

impl Download {
    fn new(repository: &str, staging: PathBuf, show_progress: bool) -> Result<Self, HubError> {
        let endpoint = variable("HF_ENDPOINT").unwrap_or_else(|| DEFAULT_ENDPOINT.into());
        let base = format!("{}/{repository}/resolve/main", endpoint.trim_end_matches('/'));
        let base = Url::parse(&base).map_err(|_| HubError::Endpoint)?;
        // A killed download leaves its files behind.
        if staging.exists() {
            fs::remove_dir_all(&staging)?;
        }
        tracing::info!(repository, "downloading the embedding model");
        let http = client_for(&base, |builder| builder.read_timeout(STALL_TIMEOUT))?;
        Ok(Self { http, base, staging, show_progress })
    }

    async fn model(&self) -> Result<(), HubError> {
        self.file(ModelConfig::REQUIRED_FILE).await?;
        for name in ModelConfig::OPTIONAL_FILES {
            match self.file(name).await {
                Err(HubError::Status { status: StatusCode::NOT_FOUND, .. }) => {}
                other => other?,
            }
        }
        // Refuse an unsupported model before downloading its weights.
        ModelConfig::read(&self.staging)?;
        for name in SentenceModel::FILES {
            self.file(name).await?;
        }
        Ok(())
    }

    async fn file(&self, name: &'static str) -> Result<(), HubError> {
        let mut request = self.http.get(format!("{}/{name}", self.base));
        if let Some(token) = variable("HF_TOKEN") {
            // reqwest drops this header when the hub redirects to another host.
            request = request.bearer_auth(token.trim());
        }
        let mut response = request.send().await?;
        if response.status() != StatusCode::OK {
            return Err(HubError::Status { file: name, status: response.status() });
        }
        let path = self.staging.join(name);
        fs::create_dir_all(path.parent().unwrap_or(&self.staging))?;
        let mut file = tokio::fs::File::create(path).await?;
        let bar = self.progress_bar(name, response.content_length());
        while let Some(chunk) = response.chunk().await? {
            file.write_all(&chunk).await?;
            bar.inc(chunk.len() as u64);
        }
        file.flush().await?;
        Ok(file.sync_all().await?)
    }

    fn progress_bar(&self, name: &'static str, bytes: Option<u64>) -> ProgressBar {
        match ProgressStyle::with_template("downloading {msg} {bar:20} {bytes}/{total_bytes} {eta}") {
            Ok(style) if self.show_progress => {
                let bar = bytes.map_or_else(ProgressBar::no_length, ProgressBar::new);
                bar.with_style(style).with_message(name).with_finish(ProgressFinish::AndClear)
            }
            _ => ProgressBar::hidden(),
        }
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        // After a success the folder has been renamed.
        let _ = fs::remove_dir_all(&self.staging);
    }
}
