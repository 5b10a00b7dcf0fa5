//! Events that a client could not deliver, one file each. The daemon replays them in order.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

use serde::{Deserialize, Serialize};

use super::{
    event::Event,
    files::{self, FileError, HOOKS_DIR},
};
use crate::api::Answer;

/// Bounds the disk use while no daemon can run: about 130 MB if every event has the largest size.
const MAX_EVENTS: usize = 4_000;

#[derive(Serialize, Deserialize)]
pub(super) struct Spooled {
    pub event: Event,
    /// The client gave up on the reply, so nobody saw what the daemon may have put in it.
    pub reply_lost: bool,
}

pub(super) struct Spool(PathBuf);

impl Spool {
    pub fn new(home: &Path) -> Self {
        Self(home.join(HOOKS_DIR).join("spool"))
    }

    /// Redacts and stores an event that happened at `time`.
    pub fn push(&self, mut spooled: Spooled, time: SystemTime) -> Result<(), FileError> {
        spooled.event.redact();
        let waiting = files::list(&self.0)?.len();
        let nanos = time.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
        let path = self.0.join(format!("{nanos:020}-{}-{}.json", spooled.event.id, u8::from(spooled.reply_lost)));
        files::at(&self.0, || {
            if waiting >= MAX_EVENTS {
                return Err(io::Error::other(format!("{MAX_EVENTS} events are waiting; run `folklore up`")));
            }
            // Renamed before the sync, which the client's deadline may cut short.
            files::stage(&self.0, &serde_json::to_vec(&spooled)?)?.persist(&path)?.sync_all()?;
            files::sync_parents(&path)
        })
    }

    /// Passes each event to `record` and deletes it. Stops at the first error and keeps that event.
    pub fn drain(&mut self, mut record: impl FnMut(Spooled) -> Answer<()>) -> Answer<()> {
        for name in files::list(&self.0)? {
            let path = self.0.join(name);
            match serde_json::from_slice(&files::at(&path, || fs::read(&path))?) {
                Ok(spooled) => record(spooled)?,
                Err(error) => tracing::warn!(path = %path.display(), %error, "dropping a damaged hook event"),
            }
            files::remove(&path)?;
        }
        Ok(())
    }
}
