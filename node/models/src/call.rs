//! JSON requests to an external service, with timeouts, retries and a response size limit.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use folklore_protocol::canonical::single_spaced;
use futures::StreamExt;
use parking_lot::Mutex;
use reqwest::{Client, ClientBuilder, Method, RequestBuilder, StatusCode, Url, redirect};
use serde::{Serialize, de::DeserializeOwned};

pub use super::auth::Auth;
use super::{
    Cause, Endpoint,
    diagnosis::{self, CHECK_API},
    endpoint::is_loopback,
    error::ConfigError,
};

/// Longest answer read, bytes: 2,048 vectors of 4,096 components in decimal text stay below.
const MAX_ANSWER_BYTES: usize = 128 * 1024 * 1024;
/// Longest part of a service's own words that is passed on, characters.
const MAX_EXCERPT_CHARS: usize = 400;
/// Longest error body that is read. Google's `retryDelay` comes at the end.
const MAX_ERROR_BYTES: usize = 16 * 1024;
/// Longest requested wait within a call. A longer one ends the call and is left to [`Service::retry_delay`].
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60);
const CHECK_MODEL: &str = "check the model's name and the key";
const TIMED_OUT: &str = "it did not answer in time";

/// How long a call may take and how often it is tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Patience {
    /// For one try, from connecting to the last byte.
    pub timeout: Duration,
    /// Tries in all; at least one is made.
    pub tries: u32,
    /// Wait before the second try. It doubles with each try, up to `most_pause`; half of it is random, so that many
    /// nodes do not come back in step.
    pub pause: Duration,
    /// Longest wait between two tries, but for one that the service asks for.
    pub most_pause: Duration,
}

impl Patience {
    /// For work in the background.
    pub const BACKGROUND: Self = Self {
        timeout: Duration::from_secs(60),
        tries: 4,
        pause: Duration::from_millis(500),
        most_pause: Duration::from_secs(20),
    };
    /// For a query that an agent waits for: one try, and words alone answer if it fails.
    pub const QUERY: Self =
        Self { timeout: Duration::from_secs(2), tries: 1, pause: Duration::ZERO, most_pause: Duration::ZERO };
}

/// Why a call brought nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// No answer, or one that broke off.
    #[error("{url} cannot be reached ({reason}); check the address and the network")]
    Unreachable {
        /// What was called, without its query.
        url: String,
        /// What happened.
        reason: String,
        /// No connection came about: nothing was sent that anybody could want to be paid for.
        unsent: bool,
    },
    /// The service says that it is too busy or out of order.
    #[error("{url} is busy or unavailable (HTTP {status}{}); the request will be retried", detail(.words))]
    Busy {
        /// What was called.
        url: String,
        /// Its status.
        status: u16,
        /// Its words, cut.
        words: String,
    },
    /// The service will not do it, now or later.
    #[error("{url} refuses the request (HTTP {status}{}); {}", detail(.words), remedy(.words, CHECK_MODEL))]
    Refused {
        /// What was called.
        url: String,
        /// Its status.
        status: u16,
        /// Its words, cut.
        words: String,
    },
    /// It answered with something else than was asked for.
    #[error("{url} returned an invalid response ({reason}); {}", remedy(.reason, CHECK_API))]
    BadAnswer {
        /// What was called.
        url: String,
        /// What is wrong with it.
        reason: String,
    },
}

impl CallError {
    /// Whether the same request may succeed later.
    pub fn is_passing(&self) -> bool {
        matches!(self, Self::Unreachable { .. } | Self::Busy { .. })
    }

    /// Whether nobody was asked, as where the service is switched off.
    pub fn reached_nobody(&self) -> bool {
        matches!(self, Self::Unreachable { unsent: true, .. })
    }

    /// Whether the service got the request and may still have been working on it.
    pub fn timed_out(&self) -> bool {
        matches!(self, Self::Unreachable { reason, unsent: false, .. } if reason == TIMED_OUT)
    }

    /// Whether the request may have been too large for the service.
    pub fn may_be_too_large(&self) -> bool {
        match self.cause() {
            Some(Cause::Overflow) => true,
            Some(Cause::Account) => false,
            _ => matches!(self, Self::Refused { status: 400 | 422, .. }),
        }
    }

    /// Why the call failed, if its message shows that.
    pub fn cause(&self) -> Option<Cause> {
        match self {
            Self::Refused { status: 413, .. } => Some(Cause::Overflow),
            Self::Refused { status: 401..=404, .. } => Some(Cause::Account),
            Self::Refused { words: message, .. } | Self::BadAnswer { reason: message, .. } => Cause::of(message),
            Self::Unreachable { .. } | Self::Busy { .. } => None,
        }
    }
}

fn remedy(message: &str, otherwise: &'static str) -> &'static str {
    Cause::of(message).map_or(otherwise, Cause::remedy)
}

fn detail(words: &str) -> String {
    if words.is_empty() { String::new() } else { format!(": {words}") }
}

/// A service and the way to it.
#[derive(Debug, Clone)]
pub struct Service {
    /// Built at the first request. Many services only check a setting, and root certificates are slow to load.
    http: Arc<OnceLock<Result<Client, String>>>,
    pub(super) endpoint: Endpoint,
    /// The earliest retry that the last failed call allowed.
    retry_at: Arc<Mutex<Option<Instant>>>,
    auth: Auth,
    /// A header that the interface wants with every request.
    header: Option<(&'static str, &'static str)>,
    /// The `Folklore-Run` header, if the service is a gateway.
    run_name: Option<String>,
    /// Longest answer that is read, bytes.
    max_answer: usize,
}

impl Service {
    /// A service below a base address such as `http://127.0.0.1:11434`.
    ///
    /// # Errors
    /// When the address is no HTTP address, in words for the user.
    pub fn new(base: &str, auth: Auth) -> Result<Self, String> {
        static HAS_ROOT_CERTIFICATES: AtomicBool = AtomicBool::new(false);
        let service = Self {
            http: Arc::default(),
            endpoint: Endpoint::parse(base)?,
            retry_at: Arc::default(),
            auth,
            header: None,
            run_name: None,
            max_answer: MAX_ANSWER_BYTES,
        };
        // A system without root certificates is reported when the service is configured.
        if service.endpoint.url.scheme() == "https" && !HAS_ROOT_CERTIFICATES.load(Ordering::Relaxed) {
            service.client().as_ref().map_err(String::clone)?;
            HAS_ROOT_CERTIFICATES.store(true, Ordering::Relaxed);
        }
        Ok(service)
    }

    fn client(&self) -> &Result<Client, String> {
        let url = &self.endpoint.url;
        let configure = |builder: ClientBuilder| {
            // A redirect would carry the texts, and perhaps the key, to somewhere the user did not name.
            let builder = builder.redirect(redirect::Policy::none());
            // On this machine, no proxy is used either.
            if url.scheme() == "http" && is_loopback(url) { builder.tls_certs_only([]) } else { builder }
        };
        self.http.get_or_init(|| {
            client_for(url, configure).map_err(|error| {
                format!("cannot use HTTPS ({}): install root certificates, or set SSL_CERT_FILE", reason(&error))
            })
        })
    }

    fn request(&self, method: Method, url: &str) -> Result<RequestBuilder, String> {
        let client = self.client().as_ref().map_err(String::clone)?;
        self.authorised(client.request(method, url)).map_err(Into::into)
    }

    /// The same service, with a header that goes with every request.
    #[must_use]
    pub fn with_header(self, name: &'static str, value: &'static str) -> Self {
        Self { header: Some((name, value)), ..self }
    }

    /// The same service, from which no longer answers are read.
    #[must_use]
    pub(crate) fn reading_at_most(self, bytes: usize) -> Self {
        Self { max_answer: bytes.min(MAX_ANSWER_BYTES), ..self }
    }

    /// A gateway to this service, which gets the same key and headers, and the name of a run.
    pub(super) fn gateway(&self, url: &str, run_name: &str) -> Result<Self, String> {
        let gateway = Self::new(url, self.auth.clone())?;
        Ok(Self { header: self.header, run_name: Some(run_name.to_owned()), max_answer: self.max_answer, ..gateway })
    }

    /// Where it is.
    pub fn base(&self) -> &str {
        &self.endpoint.base
    }

    /// What remains of the wait that the service asked for when a call last failed.
    pub(crate) fn retry_delay(&self) -> Duration {
        self.retry_at.lock().map(|at| at.saturating_duration_since(Instant::now())).unwrap_or_default()
    }

    /// Fetches JSON, with one try.
    pub(super) async fn get(&self, path: &str, timeout: Duration) -> Result<serde_json::Value, CallError> {
        let url = self.endpoint.join(path);
        let unsent = |reason| CallError::Unreachable { url: url.clone(), reason, unsent: true };
        let request = self.request(Method::GET, &url).map_err(unsent)?.timeout(timeout);
        let bytes = send_once(request, &url, self.max_answer).await.map_err(|(error, _)| error)?;
        serde_json::from_slice(&bytes)
            .map_err(|error| CallError::BadAnswer { url, reason: format!("unexpected JSON: {error}") })
    }

    /// Posts JSON to a path below the base and reads the JSON that comes back.
    ///
    /// # Errors
    /// When there is no usable answer after all tries. Refusals and unusable answers are not tried again.
    pub async fn post<A: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
        patience: Patience,
    ) -> Result<A, CallError> {
        self.post_while(path, body, patience, &|_| true).await
    }

    /// As [`Service::post`], where `again` decides before each try but the first whether it may be made, given how the
    /// last one failed: who pays by the request counts them.
    ///
    /// # Errors
    /// When there is no usable answer after the last try.
    pub(crate) async fn post_while<A: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
        patience: Patience,
        again: &(dyn Fn(&CallError) -> bool + Sync),
    ) -> Result<A, CallError> {
        let url = self.endpoint.join(path);
        let with_query = self.endpoint.url.query().map_or_else(|| url.clone(), |query| format!("{url}?{query}"));
        let mut pause = patience.pause;
        let mut left = patience.tries.max(1);
        loop {
            left -= 1;
            let unsent = |reason| CallError::Unreachable { url: url.clone(), reason, unsent: true };
            let request = self.request(Method::POST, &with_query).map_err(unsent)?.json(body).timeout(patience.timeout);
            let (error, asked) = match send_once(request, &url, self.max_answer).await {
                Ok(bytes) => {
                    return serde_json::from_slice(&bytes)
                        .map_err(|error| CallError::BadAnswer { url, reason: format!("unexpected JSON: {error}") });
                }
                Err(failed) => failed,
            };
            if left == 0 || !error.is_passing() || asked > Some(MAX_RETRY_AFTER) {
                *self.retry_at.lock() = asked.map(|delay| Instant::now() + delay);
                return Err(error);
            }
            tracing::debug!(%error, left, "retrying a service request");
            tokio::time::sleep(asked.unwrap_or_else(|| half_random(pause))).await;
            pause = (pause * 2).min(patience.most_pause);
            if !again(&error) {
                return Err(error);
            }
        }
    }

    fn authorised(&self, request: RequestBuilder) -> Result<RequestBuilder, ConfigError> {
        let request = match self.header {
            Some((name, value)) => request.header(name, value),
            None => request,
        };
        let request = match &self.run_name {
            Some(name) => request.header("Folklore-Run", name),
            None => request,
        };
        Ok(match &self.auth {
            Auth::None => request,
            Auth::Bearer(key) => request.bearer_auth(key.reveal()?),
            Auth::Header(name, key) => request.header(*name, key.reveal()?),
        })
    }
}

/// An HTTP client that uses the environment's proxy, unless `url` is on this machine.
pub fn client_for(url: &Url, configure: impl Fn(ClientBuilder) -> ClientBuilder) -> reqwest::Result<Client> {
    let builder = || {
        let builder = configure(Client::builder().connect_timeout(Duration::from_secs(10)));
        if is_loopback(url) { builder.no_proxy() } else { builder }
    };
    match builder().build() {
        // The system has no root certificates. Plain HTTP needs them only for a proxy or a redirect.
        Err(_) if url.scheme() == "http" => builder().tls_certs_only([]).build(),
        built => built,
    }
}

/// The bytes of a good answer; or what went wrong, and how long the service wants to be left alone.
async fn send_once(
    request: RequestBuilder,
    url: &str,
    max_answer: usize,
) -> Result<Vec<u8>, (CallError, Option<Duration>)> {
    let unreachable = |error: &reqwest::Error| {
        (CallError::Unreachable { url: url.to_owned(), reason: reason(error), unsent: error.is_connect() }, None)
    };
    let response = request.send().await.map_err(|error| unreachable(&error))?;
    let mut status = response.status();
    let headers = response.headers().clone();
    let mut bytes = Vec::new();
    let mut chunks = response.bytes_stream();
    // A status that is no success keeps its meaning, however its body ends.
    let most = if status.is_success() { max_answer } else { MAX_ERROR_BYTES };
    while let Some(chunk) = chunks.next().await {
        match chunk {
            Ok(chunk) if bytes.len() + chunk.len() <= most => bytes.extend_from_slice(&chunk),
            Ok(chunk) if !status.is_success() => {
                bytes.extend_from_slice(&chunk[..(most - bytes.len()).min(chunk.len())]);
                break;
            }
            Ok(_) => {
                let reason = format!("longer than {max_answer} bytes");
                return Err((CallError::BadAnswer { url: url.to_owned(), reason }, None));
            }
            Err(_) if !status.is_success() => break,
            Err(error) => return Err(unreachable(&error)),
        }
    }
    if status.is_success() {
        let Some(failure) = diagnosis::failure_in_body(&bytes) else { return Ok(bytes) };
        (status, bytes) = failure;
    }
    let (url, words) = (url.to_owned(), excerpt(&bytes));
    let passing = status.is_server_error()
        || matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT | StatusCode::CONFLICT);
    let status = status.as_u16();
    // llama-server reports bad input as 500, and OpenAI a request above the per-minute limit as 429.
    let is_bad_input = matches!(Cause::of(&words), Some(Cause::Overflow | Cause::Schema));
    let delay = diagnosis::retry_delay(&headers, &bytes);
    let may_pass_later = delay.is_some() && diagnosis::tokens_per_minute(&words).is_none();
    let is_lasting = is_bad_input || words.contains(diagnosis::NO_QUOTA);
    Err(if passing && (may_pass_later || !is_lasting) {
        (CallError::Busy { url, status, words }, delay)
    } else {
        (CallError::Refused { url, status, words }, None)
    })
}

/// A service's own words on one line, cut; control characters and credentials do not get through.
pub(super) fn excerpt(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let visible: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    let line = single_spaced(&visible);
    let clean = folklore_store::redact::redact(&line, folklore_store::redact::Classes::CREDENTIAL).text;
    clean.chars().take(MAX_EXCERPT_CHARS).collect()
}

/// The innermost reason of an error, without the address that the message names already.
pub fn reason(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return TIMED_OUT.into();
    }
    let mut inner: &dyn std::error::Error = error;
    while let Some(source) = inner.source() {
        inner = source;
    }
    inner.to_string()
}

/// Between half of `pause` and all of it.
pub fn half_random(pause: Duration) -> Duration {
    let mut bytes = [0; 2];
    // Without randomness the pause is whole: only the spreading is lost.
    let part = getrandom::fill(&mut bytes).map_or(u16::MAX, |()| u16::from_le_bytes(bytes));
    pause / 2 + pause.mul_f64(f64::from(part) / f64::from(u16::MAX) / 2.0)
}
