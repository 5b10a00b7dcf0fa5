//! Polls the daemon's state in the background, so that a probe of the gateway never waits for the daemon.
//!
//! It starts no daemon, and sends only `GET` requests, which leave an idle one asleep.

use std::{path::PathBuf, time::Duration};

use parking_lot::Mutex;
use reqwest::StatusCode;
use serde::{Serialize, de::IgnoredAny};
use tokio::time::{sleep, timeout};

use super::own_token::OwnToken;
use crate::interfaces::client::{CallError, Client};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const POLL_TIMEOUT: Duration = Duration::from_secs(3);
/// A cheap route that needs the same rights as the daemon's metrics.
const INSPECTION: &str = "peers";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum DaemonState {
    Ready,
    /// It answers, but fails its readiness probe.
    NotReady,
    /// It knows no secret of the gateway's token.
    TokenRefused,
    Unreachable,
}

pub(crate) struct DaemonWatch {
    home: PathBuf,
    /// `None` for the home's daemon.
    remote: Option<Client>,
    pub(super) token: OwnToken,
    state: Mutex<DaemonState>,
}

impl DaemonWatch {
    pub fn new(home: PathBuf, remote: Option<Client>, token: OwnToken) -> Self {
        Self { home, remote, token, state: Mutex::new(DaemonState::Unreachable) }
    }

    pub(super) fn state(&self) -> DaemonState {
        *self.state.lock()
    }

    /// Never returns.
    pub(super) async fn run(&self) {
        loop {
            sleep(POLL_INTERVAL).await;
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
    pub(super) async fn may_inspect(&self, secret: &str) -> Option<bool> {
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
            Err(CallError::Status(_, Some(_))) => DaemonState::NotReady,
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
        Err(CallError::Status(status, Some(_))) if status.is_client_error() => Some(status),
        Err(_) => None,
    }
}
