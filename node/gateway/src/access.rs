//! Admits callers from other machines by their Folklore token, which the daemon checks.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::http::{HeaderMap, header, request::Parts};
use folklore_client::Relay;
use parking_lot::Mutex;

use super::{daemon_watch::DaemonWatch, error::GatewayError, headers::take_header};

/// After this time a token is checked again in the background.
const RECHECK_AFTER: Duration = Duration::from_secs(2);
/// After this time a request waits for the check of its token, but for no longer than [`STALE_WAIT`].
const STALE_AFTER: Duration = Duration::from_secs(10);
const STALE_WAIT: Duration = Duration::from_millis(500);
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// What a token is presented for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Calls,
    /// Also open to a token that may read the daemon's metrics.
    Metrics,
}

pub(crate) struct Access {
    purpose: Purpose,
    daemon: Arc<DaemonWatch>,
    relay: Arc<Relay>,
    bank: Option<String>,
    /// When each valid token's last check began. The daemon limits the number of tokens.
    admitted: Mutex<HashMap<blake3::Hash, Instant>>,
}

/// Removes the token from its header or from the start of the path. Returns it, and the rest of the path.
pub(crate) fn take_token(head: &mut Parts) -> (Option<String>, String) {
    let in_header =
        take_header(&mut head.headers, "folklore-token").and_then(|value| Some(value.to_str().ok()?.to_owned()));
    let Some(rest) = head.uri.path().strip_prefix("/token/") else { return (in_header, head.uri.path().to_owned()) };
    let (token, path) = rest.split_once('/').unwrap_or((rest, ""));
    (Some(token.to_owned()), format!("/{path}"))
}

/// Only for the gateway's own routes. On any other, this header holds the caller's key for the upstream.
pub(crate) fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token.trim())
}

impl Access {
    pub fn new(purpose: Purpose, daemon: Arc<DaemonWatch>, relay: Arc<Relay>, bank: Option<String>) -> Self {
        Self { purpose, daemon, relay, bank, admitted: Mutex::default() }
    }

    /// While the daemon is away, the tokens that it accepted earlier stay valid, and so does the gateway's own.
    pub async fn admit(self: &Arc<Self>, token: Option<&str>) -> Result<(), GatewayError> {
        let token = token.ok_or(GatewayError::NoToken)?;
        let age = self.admitted.lock().get_mut(&blake3::hash(token.as_bytes())).map(|checked| {
            let age = checked.elapsed();
            if age >= RECHECK_AFTER {
                *checked = Instant::now();
            }
            age
        });
        match age {
            None if self.daemon.token.vouches_for(token) => self.admit_own(token).await,
            None => self.clone().check(token.to_owned()).await,
            Some(age) if age < RECHECK_AFTER => Ok(()),
            Some(age) => {
                let check = tokio::spawn(self.clone().check(token.to_owned()));
                if age >= STALE_AFTER
                    && let Ok(Ok(Err(refusal @ GatewayError::InvalidToken))) =
                        tokio::time::timeout(STALE_WAIT, check).await
                {
                    return Err(refusal);
                }
                Ok(())
            }
        }
    }

    async fn admit_own(self: &Arc<Self>, token: &str) -> Result<(), GatewayError> {
        let check = tokio::spawn(self.clone().check(token.to_owned()));
        if let Ok(Ok(Err(refusal @ GatewayError::InvalidToken))) = tokio::time::timeout(STALE_WAIT, check).await {
            return Err(refusal);
        }
        self.admitted.lock().insert(blake3::hash(token.as_bytes()), Instant::now());
        Ok(())
    }

    /// `None` if the daemon does not say.
    async fn ask_daemon(&self, token: &str) -> Option<bool> {
        if self.purpose == Purpose::Metrics && self.daemon.may_inspect(token).await? {
            return Some(true);
        }
        self.relay.accepts(token, self.bank.clone()).await
    }

    async fn check(self: Arc<Self>, token: String) -> Result<(), GatewayError> {
        let answer = tokio::time::timeout(CHECK_TIMEOUT, self.ask_daemon(&token)).await;
        let key = blake3::hash(token.as_bytes());
        if answer.ok().flatten().ok_or(GatewayError::TokenUnchecked)? {
            self.admitted.lock().insert(key, Instant::now());
            return Ok(());
        }
        self.daemon.token.note_verdict(&token, false);
        self.admitted.lock().remove(&key);
        Err(GatewayError::InvalidToken)
    }
}
