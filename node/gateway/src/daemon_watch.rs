//! Polls the daemon's state in the background, so that a slow daemon never holds up a probe of the gateway.
//!
//! It starts no daemon, and sends only `GET` requests, which leave the background tasks of an idle one asleep. Polls
//! become rare while the daemon is local and ready, and the gateway gets neither calls nor probes.

use std::{path::PathBuf, time::Duration};

use folklore_client::{Client, DaemonCallError};
use folklore_pacing::Pacer;
use parking_lot::Mutex;
use reqwest::StatusCode;
use serde::{Serialize, de::IgnoredAny};
use tokio::time::{Instant, timeout};

use super::own_token::OwnToken;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(30);
/// How long a probe keeps the polls frequent. Monitors come more often than this.
const PROBE_LINGER: Duration = Duration::from_secs(10 * 60);
/// How long the first probe after that waits for a current state.
const FIRST_PROBE_WAIT: Duration = Duration::from_millis(50);
const POLL_TIMEOUT: Duration = Duration::from_secs(3);
/// A cheap route that needs the same rights as the daemon's metrics.
const INSPECTION: &str = "peers";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum DaemonState {
    Ready,
    /// It answers, but fails its readiness probe.
    NotReady,
    /// It knows no secret of the gateway's token.
    TokenRefused,
    Unreachable,
}

pub struct DaemonWatch {
    home: PathBuf,
    /// `None` for the home's daemon.
    remote: Option<Client>,
    pub(crate) token: OwnToken,
    state: Mutex<DaemonState>,
    probed: Mutex<Option<Instant>>,
}

impl DaemonWatch {
    pub fn new(home: PathBuf, remote: Option<Client>, token: OwnToken) -> Self {
        Self { home, remote, token, state: Mutex::new(DaemonState::Unreachable), probed: Mutex::default() }
    }

    /// The state for a probe of the gateway.
    pub(crate) async fn probe(&self) -> DaemonState {
        let may_be_stale = self.may_sleep();
        *self.probed.lock() = Some(Instant::now());
        if may_be_stale && timeout(FIRST_PROBE_WAIT, self.refresh()).await.is_err() {
            tracing::debug!("answering a probe with the daemon's last known state");
        }
        *self.state.lock()
    }

    /// Secrets are checked at every interval, because they can be rotated or revoked at any time.
    fn may_sleep(&self) -> bool {
        let is_probed = self.probed.lock().is_some_and(|at| at.elapsed() < PROBE_LINGER);
        !is_probed && self.token.secrets().is_empty() && *self.state.lock() == DaemonState::Ready
    }

    /// Never returns.
    pub(crate) async fn run(&self) {
        let mut pacer = Pacer::new(POLL_INTERVAL);
        loop {
            pacer.next_round(if self.may_sleep() { IDLE_POLL_INTERVAL } else { POLL_INTERVAL }).await;
            self.token.reload().await;
            self.refresh().await;
        }
    }

    pub async fn refresh(&self) {
        let state = timeout(POLL_TIMEOUT, self.poll()).await.ok().flatten().unwrap_or(DaemonState::Unreachable);
        if std::mem::replace(&mut *self.state.lock(), state) == state {
            return;
        }
        match state {
            DaemonState::Ready => tracing::info!("the daemon is ready"),
            DaemonState::NotReady => tracing::warn!("the daemon is not ready: run 'folklore doctor' on its machine"),
            DaemonState::TokenRefused => tracing::warn!("the daemon refuses the gateway's token: supply a valid one"),
            DaemonState::Unreachable => tracing::warn!("the daemon is unreachable; calls go on without new lessons"),
        }
    }

    /// Whether `secret` may read the daemon's metrics. `None` if the daemon does not say.
    pub(crate) async fn may_inspect(&self, secret: &str) -> Option<bool> {
        let client = self.client()?;
        // The token in daemon.json is valid only on this machine.
        if self.remote.is_none() && blake3::hash(secret.as_bytes()) == blake3::hash(client.token().as_bytes()) {
            return Some(false);
        }
        Some(inspect(&client, secret).await?.is_success())
    }

    /// `None` if the daemon does not answer.
    async fn poll(&self) -> Option<DaemonState> {
        let client = self.client()?;
        let state = match client.check_ready().await {
            Ok(()) => DaemonState::Ready,
            Err(DaemonCallError::Status(_, Some(_))) => DaemonState::NotReady,
            Err(_) => return None,
        };
        // During a rotation, the daemon's copy of the token file may be older or newer than the gateway's.
        let mut newest_known = None;
        for secret in self.token.secrets() {
            let is_known = inspect(&client, &secret).await? != StatusCode::UNAUTHORIZED;
            self.token.note_verdict(&secret, is_known);
            if is_known {
                newest_known = Some(secret);
            }
        }
        match newest_known {
            Some(secret) => self.token.select(secret),
            None if self.remote.is_some() => return Some(DaemonState::TokenRefused),
            None => {}
        }
        Some(state)
    }

    fn client(&self) -> Option<Client> {
        self.remote.clone().or_else(|| Client::find_running(&self.home))
    }
}

/// 401 for an unknown secret, and 403 for a known one with too few rights. `None` without a verdict.
async fn inspect(client: &Client, secret: &str) -> Option<StatusCode> {
    match client.with_token(secret).try_get::<IgnoredAny>(INSPECTION).await {
        Ok(_) => Some(StatusCode::OK),
        Err(DaemonCallError::Status(status, Some(_))) if status.is_client_error() => Some(status),
        Err(_) => None,
    }
}
