//! Delivers an event to the daemon of this home, which reads the spool by itself.

use std::{
    path::Path,
    time::{Duration, SystemTime},
};

use tokio::time::{Instant, sleep, timeout_at};

use super::{client_error::ClientError, files::FileError, older_daemon};
use crate::{
    config::home::Home,
    conversations::{Event, Reply, Spool, Spooled},
    interfaces::client::{CallError, Client, detach, outdated::Outdated},
};

const START_POLL: Duration = Duration::from_millis(20);

/// Posts `event`, and starts a daemon if none runs. The event is spooled unless the first attempt succeeds.
pub(super) async fn deliver(home: &Path, event: &Event, deadline: Instant) -> Result<Reply, ClientError> {
    let time = SystemTime::now();
    let mut is_spooled = false;
    let mut has_started = false;
    loop {
        match attempt(home, event, deadline).await? {
            Attempt::Answered(reply) => return Ok(reply),
            Attempt::Unacknowledged(reason) => {
                spool(home, Spooled { event: event.clone(), reply_lost: true }, time)?;
                return Err(ClientError::Queued(reason));
            }
            Attempt::NoDaemon => {}
        }
        if !is_spooled {
            spool(home, Spooled { event: event.clone(), reply_lost: false }, time)?;
            is_spooled = true;
        }
        // Another daemon may be stopping, so keep trying until this process has started one.
        has_started = has_started || detach::spawn(home, &[])?.is_some();
        if Instant::now() + START_POLL >= deadline {
            let log = detach::log_path(home);
            return Err(ClientError::Queued(format!("the daemon is not ready (see {})", log.display())));
        }
        sleep(START_POLL).await;
    }
}

enum Attempt {
    Answered(Reply),
    /// A daemon runs, and has refused the event or not answered in time.
    Unacknowledged(String),
    NoDaemon,
}

async fn attempt(home: &Path, event: &Event, deadline: Instant) -> Result<Attempt, ClientError> {
    let Ok(client) = Client::find(home) else { return Ok(Attempt::NoDaemon) };
    // After a crash the notice is stale, and its port may belong to another program.
    if !detach::is_active(home)? {
        return Ok(Attempt::NoDaemon);
    }
    Ok(match timeout_at(deadline, older_daemon::post(&client, event)).await {
        Ok(Ok(reply)) => Attempt::Answered(reply),
        Ok(Err(CallError::Status(status, error))) => {
            Attempt::Unacknowledged(error.map_or(status.to_string(), |error| error.message))
        }
        Ok(Err(CallError::Transport(error))) if error.is_connect() => Attempt::NoDaemon,
        Ok(Err(_)) | Err(_) => Attempt::Unacknowledged(format!("{client} did not answer in time")),
    })
}

/// Queues an event that happened at `time` for the daemon of `home`.
pub(super) fn spool(home: &Path, mut spooled: Spooled, time: SystemTime) -> Result<(), FileError> {
    // An outdated daemon cannot read the fields for reflection, and would leave the whole event to its successor.
    if Outdated::find(home).is_some() {
        spooled.event.drop_context();
    }
    if let Ok(Some(allow)) = Home::open(home).and_then(|home| home.allow_list()) {
        // The error can be ignored: without the allow list, redaction only removes more.
        let _ = allow.install();
    }
    Spool::for_event(home, &spooled.event).push(spooled, time)
}
