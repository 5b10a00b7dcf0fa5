//! The client of a daemon's HTTP API, for the CLI, hooks, the MCP server and the demo.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use folklore_api::{ApiError, ApiResult, BankRequest, ErrorBody, ResolvedBank};
use folklore_config::{Home, HomeError};
use folklore_scope::Environment;
use reqwest::{Certificate, Method, Proxy, RequestBuilder, Response, StatusCode, redirect::Policy};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::value::RawValue;

use super::{
    detach,
    outdated::Outdated,
    remote::{self, Remote, RemoteError, RotatingToken, TOKEN_VARIABLE, root_cause},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Shorter than the daemon's idle timeout, so that no request meets a closing connection.
const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(8);
/// Allows for an fsync on a slow disk during an import.
const CALL_TIMEOUT: Duration = Duration::from_secs(120);
const PROXY_REMEDY: &str = "check the proxy's address and credentials, that it allows this host and port, and that the \
    daemon is running; NO_PROXY exempts a host";
/// Detects a hung daemon within 30 seconds.
const LIVENESS: Liveness = Liveness { every: Duration::from_secs(4), timeout: Duration::from_secs(6), misses: 3 };

/// Probing during long calls. The daemon counts as hung once `misses` probes in a row fail or exceed `timeout`.
#[derive(Debug, Clone, Copy)]
struct Liveness {
    every: Duration,
    timeout: Duration,
    misses: u32,
}

/// Why a call failed. [`Client::explain`] words it for the user.
#[derive(Debug)]
pub enum DaemonCallError {
    Transport(reqwest::Error),
    Unresponsive,
    /// The daemon's error, or `None` if the response is not a daemon's, such as a proxy's error page.
    Status(StatusCode, Option<ApiError>),
}

impl DaemonCallError {
    /// The message of a daemon that has taken the request and then failed, as on a full disk.
    pub(crate) fn daemon_failure(&self) -> Option<&str> {
        match self {
            Self::Status(StatusCode::INTERNAL_SERVER_ERROR, Some(error)) => Some(&error.message),
            _ => None,
        }
    }

    /// Whether this is how a daemon of any release refuses a route or field that it does not know.
    pub(crate) fn is_unknown_request(&self) -> bool {
        let symptoms = ["no endpoint at /", "there is nothing at /", "unknown field", "unknown variant"];
        matches!(self, Self::Status(_, Some(error)) if symptoms.iter().any(|symptom| error.message.contains(symptom)))
    }
}

/// A client for the daemon of a home, or for a remote daemon.
#[derive(Clone)]
pub struct Client {
    http: reqwest::Client,
    base_url: String,
    /// The secret, or the name of `rotating`.
    token: String,
    rotating: Option<Arc<RotatingToken>>,
    daemon: Daemon,
    liveness: Liveness,
    environment: Environment,
}

#[derive(Clone)]
pub enum Daemon {
    Local { pid: u32, dir: PathBuf },
    Remote(Remote),
}

impl Client {
    /// Looks up the daemon of the home in `dir`, without checking that it is alive.
    pub fn find(dir: &Path) -> ApiResult<Self> {
        let notice = match Home::open(dir)?.daemon() {
            // The next daemon rewrites the file.
            Err(error @ HomeError::Damaged { .. }) => {
                return Err(ApiError::unavailable(format!("{} ({error})", no_daemon(dir))));
            }
            notice => notice?.ok_or_else(|| no_daemon(dir))?,
        };
        let daemon = Daemon::Local { pid: notice.pid, dir: dir.to_owned() };
        // Plain HTTP needs no root certificates, and loading them would take longer than a hook's call.
        Self::new(daemon, format!("http://{}", notice.http), notice.token, Some(Vec::new()))
            .map_err(|error| ApiError::failed(format!("cannot create an HTTP client: {error}")))
    }

    /// `None` unless the home's daemon runs. After a crash its notice is stale, and another program may have the port.
    pub fn find_running(dir: &Path) -> Option<Self> {
        let client = Self::find(dir).ok()?;
        detach::is_active(dir).ok()?.then_some(client)
    }

    /// A client for `remote`, with its token or else the one from the environment.
    pub fn remote(remote: &Remote) -> Result<Self, RemoteError> {
        let token = match &remote.token {
            Some(rotating) => rotating.name.clone(),
            None => remote::token()?,
        };
        let client = Self::new(Daemon::Remote(remote.clone()), remote.to_string(), token, remote.roots()?)?;
        Ok(Self { rotating: remote.token.clone(), ..client })
    }

    /// `roots` replace the system's certificates.
    fn new(daemon: Daemon, base_url: String, token: String, roots: Option<Vec<Certificate>>) -> reqwest::Result<Self> {
        // The token is not sent after a redirect.
        let mut http = reqwest::Client::builder().no_proxy().redirect(Policy::none()).connect_timeout(CONNECT_TIMEOUT);
        http = http.pool_idle_timeout(POOL_IDLE_TIMEOUT);
        http = http.user_agent(concat!("folklore/", env!("CARGO_PKG_VERSION")));
        if let Daemon::Remote(remote) = &daemon
            && let Some(proxy) = remote.route().proxy()
        {
            http = http.proxy(Proxy::all(proxy.clone())?);
        }
        if let Some(roots) = roots {
            http = http.tls_certs_only(roots);
        }
        Ok(Self {
            http: http.build()?,
            base_url,
            token,
            rotating: None,
            daemon,
            liveness: LIVENESS,
            environment: Environment::PRODUCTION,
        })
    }

    pub fn base_url(&self) -> &str {
        &self.base_url
    }

    /// For a rotating token, this is its name, which stays the same.
    pub fn token(&self) -> &str {
        &self.token
    }

    pub async fn get(&self, route: &str) -> ApiResult<Box<RawValue>> {
        self.answer(self.request(Method::GET, route).timeout(CALL_TIMEOUT)).await
    }

    pub async fn post(&self, route: &str, body: &impl Serialize) -> ApiResult<Box<RawValue>> {
        self.post_long(route, body, Duration::ZERO).await
    }

    /// The bank with this name or id, or else the default bank.
    pub async fn resolve_bank(&self, bank: Option<String>) -> ApiResult<ResolvedBank> {
        typed(&self.post("bank/resolve", &BankRequest { bank }).await?)
    }

    /// Like [`Self::post`], with the timeout extended by `extra`.
    pub async fn post_long(&self, route: &str, body: &impl Serialize, extra: Duration) -> ApiResult<Box<RawValue>> {
        self.answer(self.request(Method::POST, route).json(body).timeout(CALL_TIMEOUT.saturating_add(extra))).await
    }

    /// Posts without a timeout, for a caller that has its own deadline and handles each kind of failure.
    pub async fn try_post<T: DeserializeOwned>(
        &self,
        route: &str,
        body: &impl Serialize,
    ) -> Result<T, DaemonCallError> {
        self.exchange(self.request(Method::POST, route).json(body)).await
    }

    /// Like [`Self::try_post`], with one more header.
    pub(crate) async fn try_post_with<T: DeserializeOwned>(
        &self,
        route: &str,
        body: &impl Serialize,
        (name, value): (&str, String),
    ) -> Result<T, DaemonCallError> {
        self.exchange(self.request(Method::POST, route).header(name, value).json(body)).await
    }

    /// Like [`Self::try_post`], for a `GET` route.
    pub async fn try_get<T: DeserializeOwned>(&self, route: &str) -> Result<T, DaemonCallError> {
        self.exchange(self.request(Method::GET, route)).await
    }

    /// Succeeds if the daemon is ready. Has no timeout.
    pub async fn check_ready(&self) -> Result<(), DaemonCallError> {
        self.exchange::<Box<RawValue>>(self.http.get(format!("{}/readyz", self.base_url))).await.map(drop)
    }

    /// A client of the same daemon that presents another token.
    pub fn with_token(&self, token: &str) -> Self {
        Self { token: token.to_owned(), rotating: None, ..self.clone() }
    }

    /// A client whose requests all name an environment.
    pub fn in_environment(self, environment: Environment) -> Self {
        Self { environment, ..self }
    }

    pub(crate) fn request(&self, method: Method, route: &str) -> RequestBuilder {
        let mut request = self.http.request(method, format!("{}/v1/{route}", self.base_url));
        if let Some(name) = self.environment.name() {
            request = request.header(Environment::HEADER, name.as_bytes());
        }
        match &self.rotating {
            Some(token) => request.bearer_auth(token.secret.read().as_str()),
            None => request.bearer_auth(&self.token),
        }
    }

    pub(crate) async fn answer(&self, request: RequestBuilder) -> ApiResult<Box<RawValue>> {
        self.exchange(request).await.map_err(|error| self.explain(error))
    }

    async fn exchange<T: DeserializeOwned>(&self, request: RequestBuilder) -> Result<T, DaemonCallError> {
        let response = self.send(request).await?;
        let status = response.status();
        serde_json::from_slice(&self.wait(response.bytes()).await?).map_err(|_| DaemonCallError::Status(status, None))
    }

    /// Returns a successful response whose body is still unread.
    pub(crate) async fn send(&self, request: RequestBuilder) -> Result<Response, DaemonCallError> {
        let response = self.wait(request.send()).await?;
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        match self.wait(response.json::<ErrorBody>()).await {
            Err(DaemonCallError::Unresponsive) => Err(DaemonCallError::Unresponsive),
            body => Err(DaemonCallError::Status(status, body.ok().map(|body| body.error))),
        }
    }

    /// Waits for `call` for as long as the daemon answers probes.
    pub(crate) async fn wait<T>(&self, call: impl Future<Output = reqwest::Result<T>>) -> Result<T, DaemonCallError> {
        let hung = async {
            let mut missed = 0;
            while missed < self.liveness.misses {
                tokio::time::sleep(self.liveness.every).await;
                let probe = self.http.get(format!("{}/healthz", self.base_url)).timeout(self.liveness.timeout);
                // Any HTTP status proves liveness.
                missed = if probe.send().await.is_ok() { 0 } else { missed + 1 };
            }
        };
        tokio::select! {
            biased;
            done = call => done.map_err(DaemonCallError::Transport),
            () = hung => Err(DaemonCallError::Unresponsive),
        }
    }

    /// The error to show for a failed call. Only `Unavailable` means that the request did not reach the daemon.
    pub fn explain(&self, error: DaemonCallError) -> ApiError {
        use Daemon::{Local, Remote};
        use DaemonCallError::{Status, Transport, Unresponsive};
        let (url, is_unknown) = (&self.base_url, error.is_unknown_request());
        let message = match (error, &self.daemon) {
            (Transport(error), Local { dir, .. }) if error.is_connect() => return no_daemon(dir),
            (Transport(error), Local { .. }) if error.is_timeout() => format!("{self} timed out: see its log"),
            (Transport(_), Local { .. }) => format!("lost the connection to {self} during the request"),
            (Transport(error), Remote(remote)) => return remote_failure(remote, &error),
            (Unresponsive, Local { pid, .. }) => format!(
                "{self} is not responding: it is suspended (resume it with 'kill -CONT {pid}') or hung; \
                 acknowledged writes are safe"
            ),
            (Unresponsive, Remote(_)) => format!("{self} is not responding; acknowledged writes are safe"),
            // This home's daemon has exited and another process has taken its port.
            (Status(StatusCode::UNAUTHORIZED, _), Local { dir, .. }) => return no_daemon(dir),
            (Status(StatusCode::UNAUTHORIZED, _), Remote(_)) => {
                let reason = "the token is wrong or has been revoked";
                let source = self.rotating.as_ref().map_or(TOKEN_VARIABLE, |token| token.name.as_str());
                return ApiError::refused(format!("{url} rejected {source}: {reason}"));
            }
            (Status(_, Some(error)), _) if is_unknown => return self.with_version_advice(error),
            (Status(_, Some(error)), _) => return error,
            (Status(status, None), Remote(remote)) if remote.is_proxied() => {
                format!("the request to {self} got {status} instead of a daemon's answer: {PROXY_REMEDY}")
            }
            (Status(status, None), _) if matches!(status.as_u16(), 502..=504) => {
                format!("the proxy at {url} got no answer from the daemon ({status})")
            }
            (Status(status, None), _) => format!("the server at {url} is not a compatible folklore daemon ({status})"),
        };
        ApiError::failed(message)
    }

    /// Adds the cause to the error with which an older daemon refuses a newer request.
    fn with_version_advice(&self, error: ApiError) -> ApiError {
        let advice = match &self.daemon {
            Daemon::Local { dir, .. } => Outdated::find(dir).filter(|daemon| daemon.is_older).map(|it| it.advice()),
            Daemon::Remote(remote) => Some(remote.may_be_older()),
        };
        let Some(advice) = advice else { return error };
        ApiError::new(error.code, format!("{advice} (it answered: {})", error.message))
    }
}

/// Names the daemon in messages.
impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.daemon {
            Daemon::Local { pid, .. } => write!(f, "the daemon (pid {pid})"),
            Daemon::Remote(remote) => write!(f, "{remote}{}", remote.route()),
        }
    }
}

fn remote_failure(remote: &Remote, error: &reqwest::Error) -> ApiError {
    let (url, cause) = (format!("{remote}{}", remote.route()), root_cause(error));
    let remedy = if cause.contains("certificate") {
        "check the host name, and give a private CA with --ca-file"
    } else if remote.is_proxied() {
        PROXY_REMEDY
    } else {
        "check the URL, including its scheme, and that the daemon is running"
    };
    if error.is_connect() {
        ApiError::unavailable(format!("cannot connect to {url} ({cause}): {remedy}"))
    } else {
        ApiError::failed(format!("the request to {url} failed ({cause}): {remedy}"))
    }
}

/// The error for a home without a running daemon.
pub fn no_daemon(dir: &Path) -> ApiError {
    let dir = dir.display();
    ApiError::unavailable(format!("no daemon is running on {dir}: start one with 'folklore up --data {dir}'"))
}

/// Deserialises a response.
pub fn typed<T: DeserializeOwned>(answer: &RawValue) -> ApiResult<T> {
    serde_json::from_str(answer.get()).map_err(|error| {
        ApiError::failed(format!("cannot parse the daemon's response (is it a different version?): {error}"))
    })
}

#[cfg(test)]
mod tests {
    use folklore_config::DaemonNotice;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    const SHORT: Liveness =
        Liveness { every: Duration::from_millis(50), timeout: Duration::from_millis(200), misses: 3 };

    /// A home whose daemon is said to be at `address`.
    fn client(dir: &Path, address: std::net::SocketAddr) -> Client {
        let (home, _) = Home::create(dir, "home").unwrap();
        let lock = home.lock().unwrap();
        home.write_daemon(&lock, &DaemonNotice { pid: 4711, http: address, token: "t".into() }).unwrap();
        let mut client = Client::find(dir).unwrap();
        client.liveness = SHORT;
        client
    }

    #[tokio::test]
    async fn a_stopped_daemon_is_given_up_with_a_word_on_what_to_do() {
        let dir = tempfile::tempdir().unwrap();
        // The kernel accepts connections for a stopped process, which never reads them.
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = client(dir.path(), listener.local_addr().unwrap());
        let plain = client.get("status").await.unwrap_err();
        assert!(plain.message.contains("4711") && plain.message.contains("kill -CONT"), "{plain}");
        let import = client.download("import", Some(serde_json::json!({}))).await.map(drop).unwrap_err();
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
