//! Delivers an event to a remote daemon. That daemon cannot read a spool here, so later hook calls resend what waits.

use std::{path::Path, time::SystemTime};

use reqwest::StatusCode;
use tokio::time::{Instant, timeout_at};

use super::{client_error::ClientError, files::FileError, older_daemon};
use crate::{
    conversations::{Event, Reply, Spool, Spooled, digest},
    interfaces::client::{CallError, Client, remote::Remote},
};

pub(super) struct Forwarder<'a> {
    remote: &'a Remote,
    client: Client,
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
    /// A queued event cannot be read or removed.
    Outbox(FileError),
}

impl<'a> Forwarder<'a> {
    pub fn new(remote: &'a Remote, home: &'a Path) -> Result<Self, ClientError> {
        Ok(Self { remote, client: Client::remote(remote)?, home })
    }

    /// Reuses the connections of `client`.
    pub fn with_client(remote: &'a Remote, client: Client, home: &'a Path) -> Self {
        Self { remote, client, home }
    }

    /// Sends the queued events and then `event`, which is queued in turn if the daemon does not answer by `deadline`.
    pub async fn deliver(&self, mut event: Event, deadline: Instant) -> Result<Reply, ClientError> {
        let time = SystemTime::now();
        event.redact();
        // A token may select the bank, so an event that names none is never sent with another token.
        let of_token = self.outbox(&[self.client.token()]);
        let of_bank = event.bank().map(|bank| self.outbox(&["bank", bank]));
        let flush_and_send = async {
            for outbox in [&of_token].into_iter().chain(&of_bank) {
                self.flush(outbox).await?;
            }
            self.send(&event).await
        };
        let late = |_| Err(Failure::Outage(format!("{} did not answer in time", self.client)));
        let reason = match timeout_at(deadline, flush_and_send).await.unwrap_or_else(late) {
            Ok(reply) => return Ok(reply),
            Err(Failure::Outage(reason)) => reason,
            Err(Failure::Denied(reason)) if of_bank.is_some() => reason,
            Err(Failure::Denied(reason) | Failure::Invalid(reason)) => return Err(ClientError::Rejected(reason)),
            Err(Failure::Outbox(error)) => return Err(error.into()),
        };
        of_bank.unwrap_or(of_token).push(Spooled { event, reply_lost: true }, time)?;
        Err(ClientError::Queued(reason))
    }

    fn outbox(&self, key: &[&str]) -> Spool {
        Spool::outbox(self.home, &digest(&[&[self.remote.to_string().as_str()], key].concat()))
    }

    /// Concurrent hooks may send an event twice; the daemon records it once.
    async fn flush(&self, outbox: &Spool) -> Result<(), Failure> {
        // An unusable home must not stop live events.
        for name in outbox.names().unwrap_or_default() {
            if let Some(Spooled { event, .. }) = outbox.read(&name).map_err(Failure::Outbox)? {
                match self.send(&Event { replayed: true, ..event }).await {
                    Ok(_) => {}
                    Err(Failure::Invalid(reason)) => tracing::warn!(reason, "dropping a queued hook event"),
                    // The live event is still sent, since it may be for another bank.
                    Err(Failure::Denied(_)) => break,
                    Err(outage) => return Err(outage),
                }
            }
            outbox.remove(&name).map_err(Failure::Outbox)?;
        }
        Ok(())
    }

    async fn send(&self, event: &Event) -> Result<Reply, Failure> {
        older_daemon::post(&self.client, event).await.map_err(|error| match error {
            _ if older_daemon::is_unknown_format(&error) => Failure::Invalid(self.remote.may_be_older()),
            CallError::Status(StatusCode::UNAUTHORIZED, _) => Failure::Denied(self.client.explain(error).message),
            CallError::Status(status, error) => {
                let is_daemon = error.is_some();
                let reason = error.map_or_else(|| format!("{} answered {status}", self.client), |error| error.message);
                match status {
                    StatusCode::PAYLOAD_TOO_LARGE => Failure::Invalid(reason),
                    // A proxy may answer with any status while the daemon restarts, but not with the daemon's JSON.
                    _ if !is_daemon || !status.is_client_error() => Failure::Outage(reason),
                    StatusCode::REQUEST_TIMEOUT => Failure::Outage(reason),
                    // A token for another bank is told that the event's bank does not exist.
                    StatusCode::FORBIDDEN | StatusCode::NOT_FOUND => Failure::Denied(reason),
                    _ => Failure::Invalid(reason),
                }
            }
            _ => Failure::Outage(self.client.explain(error).message),
        })
    }
}
