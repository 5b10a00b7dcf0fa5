//! The two notices about a team that a conversation can show: an invitation to join, and a warning that lessons are not
//! getting through. Each is shown seldom, and only if the user can act.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use super::{cause::Cause, error::MailboxError, schedule::between};
use crate::{
    api::TimeMs,
    config::private_files::{self, FileError, HOOKS_DIR},
    workspace::project::TeamFile,
};

const DAY: Duration = Duration::from_secs(24 * 3600);
const WEEK: Duration = Duration::from_secs(7 * 24 * 3600);
const MAX_INVITATIONS: u8 = 3;

/// The invitation to join one team: a file with the number of times that it was shown.
pub(crate) struct Invitation(PathBuf);

impl Invitation {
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

/// Lessons of this node that a failed sync has left waiting.
#[derive(Clone, Copy)]
pub(super) struct Stranded {
    /// When the oldest was taught.
    since: TimeMs,
    /// How long the failure may last before the user is notified.
    patience: Duration,
}

impl Stranded {
    pub fn new(since: TimeMs, error: &MailboxError) -> Self {
        let patience = match error {
            MailboxError::Unreachable { cause, .. } | MailboxError::Refused { cause, .. } => match cause {
                Cause::Offline => WEEK,
                Cause::Unknown => DAY,
                _ => Duration::ZERO,
            },
            MailboxError::WithoutFiles(failure, _) => return Self::new(since, failure),
            _ => DAY,
        };
        Self { since, patience }
    }

    /// Whether to notify the user, who was last notified at `told`. The pause between reminders doubles from one day.
    pub fn is_due(&self, told: Option<TimeMs>, now: TimeMs) -> bool {
        let pause = |told: TimeMs| Duration::from_millis(told.0.saturating_sub(self.since.0)).max(DAY);
        between(self.since, now) >= self.patience && told.is_none_or(|told| between(told, now) >= pause(told))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The days of a month on which a user with a conversation each day is told.
    fn days_told(cause: Cause) -> Vec<u64> {
        let error = MailboxError::Unreachable { url: String::new(), reason: String::new(), cause };
        let stranded = Stranded::new(TimeMs(0), &error);
        let date = |day: u64| TimeMs(day * 86_400_000);
        let mut days = Vec::new();
        for day in 0..30 {
            if stranded.is_due(days.last().copied().map(date), date(day)) {
                days.push(day);
            }
        }
        days
    }

    #[test]
    fn reminders_thin_out_and_an_offline_member_has_a_week() {
        assert_eq!(days_told(Cause::RejectedPassword), [0, 1, 2, 4, 8, 16]);
        assert_eq!(days_told(Cause::Offline), [7, 14, 28]);
    }
}
