//! The CLI's client for the daemon's HTTP API.

use std::{
    fs::File,
    future::Future,
    io::Write,
    path::{Path, PathBuf},
    time::Duration,
};

use reqwest::{RequestBuilder, Response, StatusCode, header::CONTENT_TYPE};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::value::RawValue;
use tokio_util::io::ReaderStream;

use crate::{
    api::{Answer, ApiError, ErrorBody, ImportEvent},
    client::{
        outdated::{self, Outdated},
        remote::{self, Remote},
    },
    config::home::{Home, HomeError},
    transfer::cannot,
};

/// Timeout for connecting over loopback.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Default call timeout. Allows for an fsync on a slow disk during an import.
const CALL_TIMEOUT: Duration = Duration::from_secs(120);
/// Liveness probing during long calls. The daemon is probed at the interval `every`, and is considered suspended or
/// hung after `misses` consecutive probes fail or exceed `timeout`.
#[derive(Debug, Clone, Copy)]
struct Patience {
    every: Duration,
    timeout: Duration,
    misses: u32,
}

/// Detects a hung daemon within 30 seconds.
const PATIENCE: Patience = Patience { every: Duration::from_secs(4), timeout: Duration::from_secs(6), misses: 3 };
const UPLOAD_CHUNK_BYTES: usize = 64 * 1024;
/// Maximum size of one import event, which lists a file's lessons and skipped items.
const MAX_EVENT_BYTES: usize = 64 * 1024 * 1024;

/// A client for the daemon of a home, or for a remote daemon.
#[derive(Clone)]
pub(super) struct Client {
    http: reqwest::Client,
    base_url: String,
    token: String,
    daemon: Daemon,
    patience: Patience,
}

/// What error messages say about the daemon.
#[derive(Clone)]
enum Daemon {
    Local { pid: u32, absent: ApiError, dir: PathBuf },
    Remote(Remote),
}

impl Daemon {
    fn failure(&self, error: &reqwest::Error) -> ApiError {
        match self {
            Self::Remote(remote) => remote.failure(error),
            Self::Local { absent, .. } if error.is_connect() => absent.clone(),
            Self::Local { pid, .. } if error.is_timeout() => {
                ApiError::failed(format!("the daemon (pid {pid}) timed out: see its log"))
            }
            Self::Local { pid, .. } => {
                ApiError::failed(format!("lost the connection to the daemon (pid {pid}) during the request"))
            }
        }
    }

    fn unauthorized(&self) -> ApiError {
        match self {
            Self::Remote(remote) => remote.unauthorized(),
            // This home's daemon has exited and another process has taken its port.
            Self::Local { absent, .. } => absent.clone(),
        }
    }

    /// Adds the cause to the error with which an older daemon refuses a newer request.
    fn explain(&self, error: ApiError) -> ApiError {
        let cause = match self {
            _ if !outdated::is_symptom(&error.message) => None,
            Self::Local { dir, .. } => Outdated::find(dir).filter(|daemon| daemon.is_older).map(|it| it.advice()),
            Self::Remote(remote) => Some(remote.may_be_older()),
        };
        match cause {
            Some(cause) => ApiError::new(error.code, format!("{cause} (it answered: {})", error.message)),
            None => error,
        }
    }

    fn unresponsive(&self) -> ApiError {
        ApiError::failed(match self {
            Self::Remote(remote) => format!("{remote} is not responding; acknowledged writes are safe"),
            Self::Local { pid, .. } => format!(
                "the daemon (pid {pid}) is not responding: it is suspended (resume it with 'kill -CONT {pid}') or \
                 hung; acknowledged writes are safe"
            ),
        })
    }
}

impl Client {
    /// Looks up the daemon of the home in `dir`, without checking that it is alive.
    pub(super) fn find(dir: &Path) -> Answer<Self> {
        let home = Home::open(dir)?;
        let no_daemon = no_daemon(dir);
        let notice = match home.daemon() {
            Ok(Some(notice)) => notice,
            Ok(None) => return Err(no_daemon),
            // The next daemon rewrites the file.
            Err(error @ HomeError::Damaged { .. }) => {
                return Err(ApiError::unavailable(format!("{no_daemon} ({error})")));
            }
            Err(error) => return Err(error.into()),
        };
        let http = reqwest::Client::builder()
            // Never send the token to a proxy configured in the environment.
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(CONNECT_TIMEOUT)
            // Plain HTTP needs no root certificates, and a minimal container has none.
            .tls_certs_only([])
            .build()
            .map_err(|error| ApiError::failed(format!("cannot create an HTTP client: {error}")))?;
        let daemon = Daemon::Local { pid: notice.pid, absent: no_daemon, dir: dir.to_owned() };
        Ok(Self { http, base_url: format!("http://{}", notice.http), token: notice.token, daemon, patience: PATIENCE })
    }

    /// A client for `remote`, with the token from the environment.
    pub(super) fn remote(remote: Remote) -> Answer<Self> {
        let (token, http) = (remote::token()?, remote.http()?);
        Ok(Self { http, base_url: remote.to_string(), token, daemon: Daemon::Remote(remote), patience: PATIENCE })
    }

    /// Calls a `GET` endpoint.
    pub(super) async fn get(&self, verb: &str) -> Answer<Box<RawValue>> {
        let request = self.http.get(self.url(verb)).timeout(CALL_TIMEOUT);
        self.answer(self.send(request).await?).await
    }

    /// Calls a `POST` endpoint.
    pub(super) async fn post<Q: Serialize + ?Sized>(&self, verb: &str, request: &Q) -> Answer<Box<RawValue>> {
        self.post_long(verb, request, Duration::ZERO).await
    }

    /// Calls a `POST` endpoint with the timeout extended by `allowed`.
    pub(super) async fn post_long<Q: Serialize + ?Sized>(
        &self,
        verb: &str,
        request: &Q,
        allowed: Duration,
    ) -> Answer<Box<RawValue>> {
        let timeout = CALL_TIMEOUT.saturating_add(allowed);
        let request = self.http.post(self.url(verb)).json(request).timeout(timeout);
        self.answer(self.send(request).await?).await
    }

    /// Starts an import, without a timeout, and returns its event stream.
    pub(super) async fn import<Q: Serialize>(&self, request: &Q) -> Answer<Events> {
        self.events(self.http.post(self.url("import")).json(request)).await
    }

    /// Like [`import`](Self::import), with the files in `body`.
    pub(super) async fn upload(&self, body: reqwest::Body) -> Answer<Events> {
        let request = self.http.post(self.url("import/upload")).header(CONTENT_TYPE, "application/octet-stream");
        self.events(request.body(body)).await
    }

    /// Starts a download, without a timeout. The request is a `POST` if it has a body.
    pub(super) async fn download(&self, verb: &str, body: Option<serde_json::Value>) -> Answer<Events> {
        let url = self.url(verb);
        self.events(body.map_or_else(|| self.http.get(&url), |body| self.http.post(&url).json(&body))).await
    }

    /// Streams a file to a `POST` endpoint, without a timeout.
    pub(super) async fn post_file(&self, verb: &str, file: File) -> Answer<Box<RawValue>> {
        let chunks = ReaderStream::with_capacity(tokio::fs::File::from_std(file), UPLOAD_CHUNK_BYTES);
        self.answer(self.send(self.http.post(self.url(verb)).body(reqwest::Body::wrap_stream(chunks))).await?).await
    }

    async fn events(&self, request: RequestBuilder) -> Answer<Events> {
        let response = self.send(request).await?;
        if response.status().is_success() {
            Ok(Events { response, client: self.clone(), buffered: Vec::new(), searched: 0 })
        } else {
            Err(self.error_of(response).await)
        }
    }

    /// Waits for `call` for as long as the daemon runs.
    async fn wait<T>(&self, call: impl Future<Output = T>) -> Answer<T> {
        let mut call = std::pin::pin!(call);
        let mut missed = 0;
        loop {
            tokio::select! {
                biased;
                done = &mut call => return Ok(done),
                () = tokio::time::sleep(self.patience.every) => {}
            }
            let asked = self.http.get(format!("{}/healthz", self.base_url)).timeout(self.patience.timeout);
            tokio::select! {
                biased;
                done = &mut call => return Ok(done),
                asked = asked.send() => match asked {
                    // Any HTTP status proves liveness.
                    Ok(_) => missed = 0,
                    Err(_) => missed += 1,
                },
            }
            if missed >= self.patience.misses {
                return Err(self.daemon.unresponsive());
            }
        }
    }

    pub(super) fn base_url(&self) -> &str {
        &self.base_url
    }

    fn url(&self, verb: &str) -> String {
        format!("{}/v1/{verb}", self.base_url)
    }

    async fn send(&self, request: RequestBuilder) -> Answer<Response> {
        let sent = self.wait(request.bearer_auth(&self.token).send()).await?;
        let response = sent.map_err(|error| self.daemon.failure(&error))?;
        if response.status() == StatusCode::UNAUTHORIZED { Err(self.daemon.unauthorized()) } else { Ok(response) }
    }

    async fn answer(&self, response: Response) -> Answer<Box<RawValue>> {
        if !response.status().is_success() {
            return Err(self.error_of(response).await);
        }
        let text = self.wait(response.text()).await?.map_err(|error| self.daemon.failure(&error))?;
        RawValue::from_string(text).map_err(|_| self.foreign(StatusCode::OK))
    }

    async fn error_of(&self, response: Response) -> ApiError {
        let status = response.status();
        match self.wait(response.json::<ErrorBody>()).await {
            Ok(Ok(body)) => self.daemon.explain(body.error),
            Ok(Err(_)) => self.foreign(status),
            Err(error) => error,
        }
    }

    /// The error for a response that is not the daemon's, such as a proxy's error page.
    fn foreign(&self, status: StatusCode) -> ApiError {
        let url = &self.base_url;
        match status {
            StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT => {
                // Not `unavailable`, which callers retry: the request may have reached the daemon.
                ApiError::failed(format!("the proxy at {url} got no answer from the daemon ({status})"))
            }
            _ => ApiError::failed(format!("the server at {url} is not a compatible folklore daemon ({status})")),
        }
    }
}

/// The error for a home without a running daemon.
pub(super) fn no_daemon(dir: &Path) -> ApiError {
    let dir = dir.display();
    ApiError::unavailable(format!("no daemon is running on {dir}: start one with 'folklore up --data {dir}'"))
}

/// Deserialises a response.
pub(super) fn typed<T: DeserializeOwned>(answer: &RawValue) -> Answer<T> {
    serde_json::from_str(answer.get()).map_err(|error| {
        ApiError::failed(format!("cannot parse the daemon's response (is it a different version?): {error}"))
    })
}

/// A streamed response: the events of an import, or a download.
pub(super) struct Events {
    response: Response,
    client: Client,
    buffered: Vec<u8>,
    /// Bytes of `buffered` known to hold no line break.
    searched: usize,
}

impl Events {
    /// The next event and its raw JSON, or `None` if the connection closed.
    pub(super) async fn next(&mut self) -> Answer<Option<(ImportEvent, String)>> {
        loop {
            if let Some(line) = self.line() {
                let unreadable = |error: String| ApiError::failed(format!("cannot parse an import event: {error}"));
                let text = String::from_utf8(line).map_err(|error| unreadable(error.to_string()))?;
                let event = serde_json::from_str(&text).map_err(|error| unreadable(error.to_string()))?;
                return Ok(Some((event, text.trim_end().to_owned())));
            }
            if self.buffered.len() > MAX_EVENT_BYTES {
                return Err(ApiError::failed("an import event exceeds the size limit"));
            }
            match self.client.wait(self.response.chunk()).await? {
                Ok(Some(chunk)) => self.buffered.extend_from_slice(&chunk),
                Ok(None) | Err(_) => return Ok(None),
            }
        }
    }

    /// The next line of a download.
    pub(super) async fn next_line(&mut self) -> Answer<Option<Vec<u8>>> {
        loop {
            if let Some(line) = self.line() {
                return Ok(Some(line));
            }
            if self.buffered.len() > MAX_EVENT_BYTES || !self.receive().await? {
                return if self.buffered.is_empty() { Ok(None) } else { Err(self.client.foreign(StatusCode::OK)) };
            }
        }
    }

    pub(super) async fn copy_to(mut self, out: &mut dyn Write) -> Answer<()> {
        while self.receive().await? {
            out.write_all(&self.buffered).and_then(|()| out.flush()).map_err(cannot("write the output"))?;
            self.buffered.clear();
        }
        Ok(())
    }

    /// Buffers one more chunk. Returns false at the end of a complete response.
    async fn receive(&mut self) -> Answer<bool> {
        let chunk = self.client.wait(self.response.chunk()).await?;
        let chunk = chunk.map_err(|_| ApiError::failed("the download was interrupted: see the daemon's log"))?;
        Ok(chunk.inspect(|chunk| self.buffered.extend_from_slice(chunk)).is_some())
    }

    fn line(&mut self) -> Option<Vec<u8>> {
        let fresh = self.buffered.get(self.searched..)?;
        match fresh.iter().position(|&b| b == b'\n') {
            Some(at) => {
                let line = self.buffered.drain(..=self.searched + at).collect();
                self.searched = 0;
                Some(line)
            }
            None => {
                self.searched = self.buffered.len();
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;
    use crate::config::home::DaemonNotice;

    const SHORT: Patience =
        Patience { every: Duration::from_millis(50), timeout: Duration::from_millis(200), misses: 3 };

    /// A home whose daemon is said to be at `address`.
    fn client(dir: &Path, address: std::net::SocketAddr) -> Client {
        let (home, _) = Home::create(dir, "home").unwrap();
        let lock = home.lock().unwrap();
        home.write_daemon(&lock, &DaemonNotice { pid: 4711, http: address, token: "t".into() }).unwrap();
        let mut client = Client::find(dir).unwrap();
        client.patience = SHORT;
        client
    }

    #[tokio::test]
    async fn a_stopped_daemon_is_given_up_with_a_word_on_what_to_do() {
        let dir = tempfile::tempdir().unwrap();
        // The kernel takes connections for a stopped process, and nobody reads them.
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = client(dir.path(), listener.local_addr().unwrap());
        let plain = client.get("status").await.unwrap_err();
        assert!(plain.message.contains("4711") && plain.message.contains("kill -CONT"), "{plain}");
        let import = client.import(&serde_json::json!({})).await.map(drop).unwrap_err();
        assert_eq!(import.message, plain.message);
    }

    #[tokio::test]
    async fn a_slow_call_of_a_daemon_that_lives_is_waited_for() {
        let dir = tempfile::tempdir().unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = client(dir.path(), listener.local_addr().unwrap());
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                tokio::spawn(async move {
                    let mut head = [0; 1024];
                    let read = stream.read(&mut head).await.unwrap_or(0);
                    if !String::from_utf8_lossy(&head[..read]).contains("/healthz") {
                        // Far longer than the patience with a dead one.
                        tokio::time::sleep(20 * (SHORT.every + SHORT.timeout)).await;
                    }
                    let answer = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\nconnection: close\r\n\r\n{}";
                    let _ = stream.write_all(answer.as_bytes()).await;
                });
            }
        });
        assert_eq!(client.get("status").await.unwrap().get(), "{}");
    }
}
