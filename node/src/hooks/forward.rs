//! Delivers an event to a remote daemon. That daemon cannot read a spool here, so later hook calls resend what waits.

use std::{path::Path, time::SystemTime};

use reqwest::StatusCode;
use tokio::time::{Instant, timeout_at};

use super::{
    client_error::ClientError,
    event::{Event, Reply, digest},
    files::FileError,
    older_daemon,
    spool::{Spool, Spooled},
};
use crate::{
    api::ErrorBody,
    client::{
        outdated,
        remote::{self, Remote},
    },
};

pub(super) struct Forwarder<'a> {
    remote: &'a Remote,
    http: reqwest::Client,
    token: String,
    home: &'a Path,
}

/// Why an event was not delivered.
enum Failure {
    /// The daemon is away or slow.
    Outage(String),
    /// Another token may succeed.
    Denied(String),
    /// The event itself is unacceptable.
    Invalid(String),
}

impl<'a> Forwarder<'a> {
    pub fn new(remote: &'a Remote, home: &'a Path) -> Result<Self, ClientError> {
        Ok(Self { remote, token: remote::token()?, http: remote.http()?, home })
    }

    /// Sends the queued events and then `event`, which is queued in turn if the daemon does not answer by `deadline`.
    pub async fn deliver(&self, mut event: Event, deadline: Instant) -> Result<Reply, ClientError> {
        let time = SystemTime::now();
        event.redact();
        // A token may select the bank, so an event that names none is never sent with another token.
        let of_token = self.outbox(&[&self.token]);
        let of_bank = event.bank().map(|bank| self.outbox(&["bank", bank]));
        let delivery = async {
            for outbox in [&of_token].into_iter().chain(&of_bank) {
                if let Err(outage) = self.flush(outbox).await? {
                    return Ok(Err(outage));
                }
            }
            Ok::<_, FileError>(self.send(&event).await)
        };
        let late = |_| Ok(Err(Failure::Outage(format!("{} did not answer in time", self.remote))));
        let reason = match timeout_at(deadline, delivery).await.unwrap_or_else(late)? {
            Ok(reply) => return Ok(reply),
            Err(Failure::Outage(reason)) => reason,
            Err(Failure::Denied(reason)) if of_bank.is_some() => reason,
            Err(Failure::Denied(reason) | Failure::Invalid(reason)) => return Err(ClientError::Rejected(reason)),
        };
        of_bank.unwrap_or(of_token).push(Spooled { event, reply_lost: true }, time)?;
        Err(ClientError::Queued(reason))
    }

    fn outbox(&self, key: &[&str]) -> Spool {
        Spool::outbox(self.home, &digest(&[&[self.remote.to_string().as_str()], key].concat()))
    }

    /// Concurrent hooks may send an event twice; the daemon records it once.
    async fn flush(&self, outbox: &Spool) -> Result<Result<(), Failure>, FileError> {
        // An unusable home must not stop live events.
        for name in outbox.names().unwrap_or_default() {
            if let Some(Spooled { event, .. }) = outbox.read(&name)? {
                match self.send(&Event { replayed: true, ..event }).await {
                    Ok(_) => {}
                    Err(Failure::Invalid(reason)) => tracing::warn!(reason, "dropping a queued hook event"),
                    // The live event finds out for itself, and may be for another bank.
                    Err(Failure::Denied(_)) => break,
                    Err(outage) => return Ok(Err(outage)),
                }
            }
            outbox.remove(&name)?;
        }
        Ok(Ok(()))
    }

    async fn send(&self, event: &Event) -> Result<Reply, Failure> {
        let request = || self.http.post(format!("{}/v1/hook", self.remote)).bearer_auth(&self.token);
        let answer = older_daemon::post(request, event).await;
        let (status, body) = answer.map_err(|error| Failure::Outage(self.remote.failure(&error).message))?;
        let unexpected = || format!("{} answered {status}", self.remote);
        let error = serde_json::from_slice::<ErrorBody>(&body).ok().map(|body| body.error.message);
        Err(match (status, error) {
            (StatusCode::OK, _) => return serde_json::from_slice(&body).map_err(|_| Failure::Outage(unexpected())),
            (StatusCode::UNAUTHORIZED, _) => Failure::Denied(self.remote.unauthorized().message),
            (StatusCode::PAYLOAD_TOO_LARGE, error) => Failure::Invalid(error.unwrap_or_else(unexpected)),
            // A token for another bank is told that the event's bank does not exist.
            (StatusCode::FORBIDDEN | StatusCode::NOT_FOUND, Some(error)) => Failure::Denied(error),
            (StatusCode::BAD_REQUEST, Some(error)) if outdated::is_symptom(&error) => {
                Failure::Invalid(self.remote.may_be_older())
            }
            // A proxy may answer with any status while the daemon restarts, but not with the daemon's JSON.
            (_, Some(error)) if status.is_client_error() && status != StatusCode::REQUEST_TIMEOUT => {
                Failure::Invalid(error)
            }
            (_, error) => Failure::Outage(error.unwrap_or_else(unexpected)),
        })
    }
}
