//! Limits how often a conversation invites its user to join a team.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_workspace::TeamFile;

use crate::private_files::{self, FileError, HOOKS_DIR};

const DAY: Duration = Duration::from_secs(24 * 3600);
const MAX_INVITATIONS: u8 = 3;

/// The invitation to join one team: a file with the number of times that it was shown.
pub struct TeamInvitation(PathBuf);

impl TeamInvitation {
    /// `bank` is a bank's id, or the checked id of a team file.
    pub fn new(home: &Path, bank: &str) -> Self {
        Self(home.join(HOOKS_DIR).join("team-invitations").join(TeamFile::id_of(bank)))
    }

    /// Whether to show it now, which is then counted. It is shown once a day, and three times in all.
    pub fn take(&self) -> bool {
        let shown: u8 = fs::read_to_string(&self.0).ok().and_then(|count| count.parse().ok()).unwrap_or(0);
        let is_recent = fs::metadata(&self.0).is_ok_and(|file| private_files::age(&file) < DAY);
        if shown >= MAX_INVITATIONS || is_recent {
            return false;
        }
        // A hook does not wait for the disk. An invitation that cannot be counted would be shown for ever.
        let counted = private_files::stage(&self.0, (shown + 1).to_string().as_bytes());
        counted.and_then(|file| file.commit_unsynced()).is_ok()
    }

    pub fn dismiss(&self) -> Result<(), FileError> {
        private_files::replace(&self.0, MAX_INVITATIONS.to_string().as_bytes())
    }
}
