//! Where an undelivered event waits.

use std::{
    io,
    path::{Path, PathBuf},
    time::SystemTime,
};

use folklore_config::{
    Home,
    private_files::{self as files, FileError},
};
use folklore_events::{Spool, Spooled, digest};

use crate::{
    Client,
    client_error::HookClientError,
    outdated::Outdated,
    progress::{DeliveryProgress, Fate},
};

#[derive(Clone)]
pub(crate) enum Queue {
    /// The home's daemon reads the spool by itself.
    Spool { home: PathBuf },
    /// A remote daemon cannot read files here, so later deliveries resend what waits. A token may select the bank, so
    /// an event that names none waits in its token's outbox, and is never sent with another token.
    Outboxes { of_token: Spool, of_bank: Option<Spool> },
}

impl Queue {
    /// The queue of an event for `bank` at the remote daemon of `client`.
    pub fn remote(home: &Path, client: &Client, bank: Option<&str>) -> Self {
        let url = client.base_url();
        Self::Outboxes {
            of_token: Spool::outbox(home, &digest(&[url, client.token()])),
            of_bank: bank.map(|bank| Spool::outbox(home, &digest(&[url, "bank", bank]))),
        }
    }

    /// Whether a queued event may later be sent with another token.
    pub fn is_for_any_token(&self) -> bool {
        matches!(self, Self::Outboxes { of_bank: Some(_), .. })
    }

    /// The outboxes to resend before a new event, in order.
    pub fn outboxes(&self) -> Vec<&Spool> {
        match self {
            Self::Spool { .. } => Vec::new(),
            Self::Outboxes { of_token, of_bank } => [of_token].into_iter().chain(of_bank).collect(),
        }
    }

    /// Stores an event that happened at `time`, without blocking the runtime.
    pub async fn push(
        &self,
        mut spooled: Spooled,
        time: SystemTime,
        progress: &DeliveryProgress,
    ) -> Result<(), HookClientError> {
        // A system prompt is never written to disk.
        spooled.event.operator = None;
        spooled.event.handoff = None;
        let queue = self.clone();
        let progress = progress.clone();
        let write = move || -> Result<(), FileError> {
            let id = spooled.event.id.clone();
            let path = match queue {
                Self::Spool { home } => push_to_spool(&home, spooled, time),
                Self::Outboxes { of_token, of_bank } => of_bank.unwrap_or(of_token).push(spooled, time),
            }?;
            // The hook's deadline may cut the sync short, which does not lose the event.
            progress.note(&id, Fate::Queued);
            files::sync(&path)
        };
        tokio::task::spawn_blocking(write).await.map_err(io::Error::other)??;
        Ok(())
    }
}

fn push_to_spool(home: &Path, spooled: Spooled, time: SystemTime) -> Result<PathBuf, FileError> {
    if let Ok(Some(allow)) = Home::open(home).and_then(|home| home.allow_list()) {
        // The error can be ignored: without the allow list, redaction only removes more.
        let _ = allow.install();
    }
    let mut spool = Spool::new(home);
    if Outdated::find(home).is_some_and(|daemon| daemon.is_older) {
        spool = spool.newer_formats();
    }
    spool.push(spooled, time)
}
