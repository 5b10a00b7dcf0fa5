//! The address of a daemon that is reached by URL, with its token and trusted certificates.

use std::{
    env,
    error::Error,
    ffi::OsString,
    fmt, fs, iter,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use folklore_api::{ApiError, Build};
use parking_lot::RwLock;
use reqwest::{Certificate, Url};

use super::proxy::{Route, is_unreachable};

/// The token has no flag, because other users of a machine can read command lines.
pub(crate) const TOKEN_VARIABLE: &str = "FOLKLORE_TOKEN";

/// Invalid connection settings. No message repeats the URL, which may hold a secret by mistake.
#[derive(Debug, thiserror::Error)]
pub enum RemoteError {
    #[error("invalid --url or FOLKLORE_URL: expected http[s]://HOST[:PORT][/PREFIX]")]
    Url,
    #[error("the URL must have no credentials, query or fragment: put the token in {TOKEN_VARIABLE}")]
    UrlExtras,
    #[error("set {TOKEN_VARIABLE} to a token from 'folklore token create' on the daemon's machine")]
    Token,
    #[error("cannot use the CA file {}: {reason}", .path.display())]
    CaFile { path: PathBuf, reason: String },
    #[error("cannot load the trusted certificates (see --ca-file): {}", root_cause(.0))]
    Tls(#[from] reqwest::Error),
}

impl From<RemoteError> for ApiError {
    fn from(error: RemoteError) -> Self {
        Self::bad_request(error.to_string())
    }
}

/// A token whose secret may change while its clients run.
pub struct RotatingToken {
    /// Identifies the token across its secrets.
    pub name: String,
    pub secret: RwLock<String>,
}

impl fmt::Debug for RotatingToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RotatingToken").field("name", &self.name).finish_non_exhaustive()
    }
}

/// A remote daemon. Displays as its base URL, without a final slash.
#[derive(Debug, Clone)]
pub struct Remote {
    url: Url,
    /// An absolute path. Its certificates replace those of the system.
    ca_file: Option<PathBuf>,
    /// Chosen at the first use, which may take a name lookup.
    route: Arc<OnceLock<Route>>,
    /// Replaces the token from the environment.
    pub token: Option<Arc<RotatingToken>>,
}

impl Remote {
    pub fn new(url: &str, ca_file: Option<&Path>) -> Result<Self, RemoteError> {
        let url =
            Url::parse(url).ok().filter(|url| ["http", "https"].contains(&url.scheme())).ok_or(RemoteError::Url)?;
        if !url.username().is_empty() || url.password().or(url.query()).or(url.fragment()).is_some() {
            return Err(RemoteError::UrlExtras);
        }
        let ca_file = ca_file.map(|path| std::path::absolute(path).map_err(|error| bad_ca_file(path, error)));
        Ok(Self { url, ca_file: ca_file.transpose()?, route: Arc::default(), token: None })
    }

    /// How this process reaches the daemon.
    pub(crate) fn route(&self) -> &Route {
        self.route.get_or_init(|| Route::to(&self.url, |name| env::var(name).ok(), is_unreachable))
    }

    pub(crate) fn is_proxied(&self) -> bool {
        self.route().proxy().is_some()
    }

    /// The certificates that replace the system's, if any do.
    pub(crate) fn roots(&self) -> Result<Option<Vec<Certificate>>, RemoteError> {
        let is_plain = [&self.url].into_iter().chain(self.route().proxy()).all(|url| url.scheme() == "http");
        match &self.ca_file {
            Some(path) => certificates(path).map(Some),
            // The system's certificates are slow to load, and a minimal container has none.
            None => Ok(is_plain.then(Vec::new)),
        }
    }

    pub fn ca_file(&self) -> Option<&Path> {
        self.ca_file.as_deref()
    }

    /// The flags that select this daemon in another `folklore` process.
    pub fn flags(&self) -> Vec<OsString> {
        let ca_file = self.ca_file.iter().flat_map(|path| ["--ca-file".into(), path.into()]);
        ["--url".into(), self.to_string().into()].into_iter().chain(ca_file).collect()
    }

    /// The likely reason why the daemon does not know a route or field.
    pub(crate) fn may_be_older(&self) -> String {
        format!("the daemon at {self} may be older than this program, {}: upgrade and restart it", Build::current())
    }
}

impl fmt::Display for Remote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.url.as_str().trim_end_matches('/'))
    }
}

/// Reads the bearer token from the environment.
pub fn token() -> Result<String, RemoteError> {
    let token = env::var(TOKEN_VARIABLE).unwrap_or_default().trim().to_owned();
    let is_valid = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
    is_valid.then_some(token).ok_or(RemoteError::Token)
}

fn certificates(path: &Path) -> Result<Vec<Certificate>, RemoteError> {
    let pem = fs::read(path).map_err(|error| bad_ca_file(path, error))?;
    let found = Certificate::from_pem_bundle(&pem).ok().filter(|found| !found.is_empty());
    found.ok_or_else(|| bad_ca_file(path, "it holds no PEM certificate"))
}

fn bad_ca_file(path: &Path, reason: impl fmt::Display) -> RemoteError {
    RemoteError::CaFile { path: path.to_owned(), reason: reason.to_string() }
}

/// The outer errors of `reqwest` only say that a request failed.
pub(crate) fn root_cause(error: &reqwest::Error) -> String {
    iter::successors(error.source(), |&cause| cause.source()).last().unwrap_or(error).to_string()
}
