//! The hub's HTTP interface: a file's metadata, and its contents from where an earlier attempt broke off.

use std::{io::SeekFrom, path::Path, time::Duration};

use folklore_models::call::client_for;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use reqwest::{Client, Method, RequestBuilder, StatusCode, Url, header::RANGE, redirect::Policy};
use tokio::{
    fs::OpenOptions,
    io::{AsyncSeekExt, AsyncWriteExt},
};

use super::{HubError, checksum::is_checksum, is_commit, is_offline, variable};

const DEFAULT_ENDPOINT: &str = "https://huggingface.co";
/// A mirror may fetch a whole file before it sends the first byte.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);
const MAX_REDIRECTS: usize = 10;

/// What is known of a file before its download. A mirror may tell none of it.
#[derive(Default)]
pub(super) struct Metadata {
    pub commit: Option<String>,
    pub etag: Option<String>,
    pub bytes: Option<u64>,
}

pub(super) struct Hub {
    repository: Url,
    token: Option<String>,
}

impl Hub {
    pub fn connect(repository: &str, token: Option<String>) -> Result<Self, HubError> {
        if is_offline() {
            return Err(HubError::Offline);
        }
        let endpoint = variable("HF_ENDPOINT").unwrap_or_else(|| DEFAULT_ENDPOINT.into());
        let repository = Url::parse(&format!("{}/{repository}", endpoint.trim_end_matches('/')));
        Ok(Self { repository: repository.map_err(|_| HubError::Endpoint)?, token })
    }

    pub async fn metadata(&self, revision: &str, name: &'static str) -> Result<Metadata, HubError> {
        // A large file is on another host. The checksum and the commit are in the redirect to it.
        let client = self.client_with(within_origin)?;
        let response = self.request(&client, Method::HEAD, revision, name).send().await?;
        match response.status() {
            StatusCode::METHOD_NOT_ALLOWED | StatusCode::NOT_IMPLEMENTED => return Ok(Metadata::default()),
            status if !status.is_success() && !status.is_redirection() => {
                return Err(HubError::Status { file: name, status });
            }
            _ => {}
        }
        let header = |name| response.headers().get(name)?.to_str().ok();
        let commit = header("x-repo-commit").filter(|commit| is_commit(commit));
        // The ETag of a plain web server is no checksum, whatever it looks like.
        let etag = header("x-linked-etag").or_else(|| commit.and(header("etag")));
        let etag = etag.map(|etag| etag.trim_start_matches("W/").trim_matches('"')).filter(|etag| is_checksum(etag));
        Ok(Metadata {
            commit: commit.map(str::to_owned),
            etag: etag.map(str::to_owned),
            bytes: header("x-linked-size").and_then(|size| size.parse().ok()),
        })
    }

    /// Completes the file `partial`, which stays if the download breaks off.
    pub async fn download(
        &self,
        revision: &str,
        name: &'static str,
        metadata: &Metadata,
        partial: &Path,
        show_progress: bool,
    ) -> Result<(), HubError> {
        let mut file = OpenOptions::new().create(true).truncate(false).write(true).open(partial).await?;
        let mut length = if metadata.etag.is_some() { file.metadata().await?.len() } else { 0 };
        let client = self.client_with(|| Policy::limited(MAX_REDIRECTS))?;
        let mut request = self.request(&client, Method::GET, revision, name);
        if length > 0 {
            request = request.header(RANGE, format!("bytes={length}-"));
        }
        let mut response = request.send().await?;
        match response.status() {
            StatusCode::OK => length = 0,
            StatusCode::PARTIAL_CONTENT if length > 0 => {}
            // Nothing is missing. The caller verifies the contents.
            StatusCode::RANGE_NOT_SATISFIABLE if length > 0 => return Ok(()),
            status => return Err(HubError::Status { file: name, status }),
        }
        file.set_len(length).await?;
        file.seek(SeekFrom::Start(length)).await?;
        let bar = progress_bar(name, response.content_length(), show_progress);
        while let Some(chunk) = response.chunk().await? {
            length += chunk.len() as u64;
            if metadata.bytes.is_some_and(|expected| length > expected) {
                file.set_len(0).await?;
                return Err(HubError::TooLarge(name));
            }
            file.write_all(&chunk).await?;
            // A write must not be pending when the download fails, and the next attempt reads the file's length.
            file.flush().await?;
            bar.inc(chunk.len() as u64);
        }
        Ok(file.sync_all().await?)
    }

    fn client_with(&self, redirects: impl Fn() -> Policy) -> reqwest::Result<Client> {
        client_for(&self.repository, |builder| builder.read_timeout(STALL_TIMEOUT).redirect(redirects()))
    }

    fn request(&self, client: &Client, method: Method, revision: &str, name: &str) -> RequestBuilder {
        let request = client.request(method, format!("{}/resolve/{revision}/{name}", self.repository));
        match &self.token {
            // reqwest drops this header when the hub redirects to another host.
            Some(token) => request.bearer_auth(token.trim()),
            None => request,
        }
    }
}

/// Follows redirects until one leads to another origin.
fn within_origin() -> Policy {
    Policy::custom(|attempt| {
        let is_within = attempt.previous().iter().all(|url| url.origin() == attempt.url().origin());
        if is_within && attempt.previous().len() < MAX_REDIRECTS { attempt.follow() } else { attempt.stop() }
    })
}

fn progress_bar(name: &'static str, bytes: Option<u64>, is_shown: bool) -> ProgressBar {
    match ProgressStyle::with_template("downloading {msg} {bar:20} {bytes}/{total_bytes} {eta}") {
        Ok(style) if is_shown => {
            let bar = bytes.map_or_else(ProgressBar::no_length, ProgressBar::new);
            bar.with_style(style).with_message(name).with_finish(ProgressFinish::AndClear)
        }
        _ => ProgressBar::hidden(),
    }
}
