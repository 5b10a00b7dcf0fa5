//! The part of a link's status that outlasts the daemon, in small files inside the mailbox's copy.
//!
//! They only decide what is shown to the user, so losing one does no harm.

use std::{fs, io, path::PathBuf};

use folklore_api::TimeMs;

const FETCHED: &str = "fetched-at";
const FOLLOWING: &str = "following";
const NOTIFIED: &str = "told-at";

/// Holds the folder of the copy.
pub(super) struct StatusFiles(pub PathBuf);

impl StatusFiles {
    /// The time of the latest fetch.
    pub fn fetched(&self) -> Option<TimeMs> {
        self.read_time(FETCHED)
    }

    pub fn set_fetched(&self, time: TimeMs) {
        let _ = fs::write(self.0.join(FETCHED), time.0.to_string());
    }

    /// The reason why this node only follows its team.
    pub fn following(&self) -> Option<String> {
        fs::read_to_string(self.0.join(FOLLOWING)).ok()
    }

    pub fn set_following(&self, reason: Option<&str>) {
        let path = self.0.join(FOLLOWING);
        let _ = match reason {
            Some(reason) => fs::write(path, reason),
            None => fs::remove_file(path),
        };
    }

    /// The time of the latest notice about undelivered lessons.
    pub fn notified(&self) -> Option<TimeMs> {
        self.read_time(NOTIFIED)
    }

    pub fn set_notified(&self, time: TimeMs) -> io::Result<()> {
        fs::write(self.0.join(NOTIFIED), time.0.to_string())
    }

    fn read_time(&self, name: &str) -> Option<TimeMs> {
        fs::read_to_string(self.0.join(name)).ok()?.parse().ok().map(TimeMs)
    }
}
