//! Events that a client could not deliver, one file each. They are replayed in order.

use std::{
    io,
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

use folklore_api::ApiResult;
use folklore_config::private_files::{self as files, FileError, HOOKS_DIR};
use folklore_store::integrity;
use serde::{Deserialize, Serialize};

use crate::{
    event::Event,
    losses::{DropCause, Losses},
    origin::Origin,
};

/// Bounds the disk use while no daemon can run: about 130 MB if every event has the largest size.
const MAX_EVENTS: usize = 4_000;
/// The directory for events from a program that is newer than the running daemon. The daemon leaves those that it
/// cannot parse to its successor, whereas in the ordinary spool it drops them as damaged.
const NEWER_FORMATS: &str = "spool-newer";
/// In a file's name, it precedes the key of the event's session. Earlier releases wrote no key.
const SESSION_MARK: &str = "-session-";

#[derive(Serialize, Deserialize)]
pub struct Spooled {
    pub event: Event,
    /// The client gave up on the reply, so the agent has not seen what the daemon may have put in it.
    pub reply_lost: bool,
}

#[derive(Clone)]
pub struct Spool(PathBuf);

impl Spool {
    pub fn new(home: &Path) -> Self {
        Self(home.join(HOOKS_DIR).join("spool"))
    }

    /// The part of the home's spool that is described at [`NEWER_FORMATS`].
    pub fn newer_formats(&self) -> Self {
        Self(self.0.with_file_name(NEWER_FORMATS))
    }

    /// The queue for one remote daemon. A local daemon never reads it.
    pub fn outbox(home: &Path, destination: &str) -> Self {
        Self(home.join(HOOKS_DIR).join(format!("outbox-{destination}")))
    }

    /// Redacts and stores an event that happened at `time`. Returns its file, which the caller syncs.
    pub fn push(&self, mut spooled: Spooled, time: SystemTime) -> Result<PathBuf, FileError> {
        spooled.event.drop_reply_inputs();
        spooled.event.mask_typed_by_script();
        spooled.event.redact();
        spooled.event.urgent = false;
        let waiting = files::list(&self.0)?.len();
        let nanos = time.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
        let start = format!("{nanos:020}-{}-{}", spooled.event.id, u8::from(spooled.reply_lost));
        let path = self.0.join(format!("{start}{SESSION_MARK}{}.json", spooled.event.origin.session_key()));
        files::at(&self.0, || {
            if waiting >= MAX_EVENTS {
                return Err(io::Error::other(format!("{MAX_EVENTS} events are waiting; run `folklore up`")));
            }
            files::stage(&path, &integrity::encode(&spooled)?)?.commit_unsynced()?;
            Ok(path)
        })
    }

    /// The number of events that wait for the home's daemon.
    pub fn count(&self) -> usize {
        [self, &self.newer_formats()].iter().map(|spool| spool.names().map_or(0, |names| names.len())).sum()
    }

    /// Passes each event, oldest first, to `record`, which deletes its file when it is done. Stops at the first error.
    ///
    /// With `session`, the files whose names show that they belong to another session are not read.
    pub fn for_each(
        &self,
        session: Option<&Origin>,
        mut record: impl FnMut(Spooled, &Path) -> ApiResult<()>,
    ) -> ApiResult<()> {
        let newer = self.newer_formats();
        let mut waiting: Vec<_> = self.names()?.into_iter().map(|name| (name, self)).collect();
        waiting.extend(newer.names()?.into_iter().map(|name| (name, &newer)));
        if let Some(key) = session.map(Origin::session_key) {
            waiting.retain(|(name, _)| session_key_in(name).is_none_or(|other| other == key));
        }
        waiting.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        for (name, spool) in waiting {
            // Valid JSON that does not parse as an event is in a later format, and waits for a newer daemon.
            if spool.0 == newer.0 && matches!(spool.parse(&name)?, Some(Err(error)) if error.is_data()) {
                continue;
            }
            match spool.read(&name)? {
                Some(spooled) => record(spooled, &spool.0.join(name))?,
                None => spool.remove(&name)?,
            }
        }
        Ok(())
    }

    /// The file names of the waiting events, oldest first.
    pub fn names(&self) -> Result<Vec<String>, FileError> {
        files::list(&self.0)
    }

    /// Returns `None` if the event is damaged or another process has removed it.
    pub fn read(&self, name: &str) -> Result<Option<Spooled>, FileError> {
        let dropped = |error: &serde_json::Error| {
            tracing::warn!(path = ?self.0.join(name), %error, "dropping a damaged hook event");
            if let Some(home) = self.0.ancestors().nth(2) {
                Losses::new(home).add_dropped(DropCause::Queue, 1);
            }
        };
        Ok(self.parse(name)?.and_then(|parsed| parsed.inspect_err(dropped).ok()))
    }

    fn parse(&self, name: &str) -> Result<Option<serde_json::Result<Spooled>>, FileError> {
        let path = self.0.join(name);
        Ok(files::read(&path)?.map(|bytes| integrity::decode(&path, &bytes)))
    }

    pub fn remove(&self, name: &str) -> Result<(), FileError> {
        files::remove(&self.0.join(name)).map(drop)
    }
}

fn session_key_in(name: &str) -> Option<&str> {
    let (_, key) = name.strip_suffix(".json")?.rsplit_once(SESSION_MARK)?;
    // An event's id may have the mark too, but a name without a key ends in "-0" or "-1".
    (key.len() > 1 && !key.contains('-')).then_some(key)
}
