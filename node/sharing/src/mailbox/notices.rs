//! Decides when a conversation warns that a team's lessons are not getting through: seldom, and only if the user can act.

use std::time::Duration;

use folklore_api::TimeMs;

use super::{cause::Cause, error::MailboxError, schedule::between};

const DAY: Duration = Duration::from_secs(24 * 3600);
const WEEK: Duration = Duration::from_secs(7 * 24 * 3600);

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
