//! A one-hour rate limit window that persists across restarts.

use std::time::{Duration, Instant};

const HOUR: Duration = Duration::from_secs(3600);

/// An hour under way, by when it began.
#[derive(Debug, Clone, Copy)]
pub struct Hour(Instant);

impl Hour {
    /// The hour that begins now.
    pub fn begin() -> Self {
        Self(Instant::now())
    }

    /// The hour that began at `began_ms` of the wall clock, which says `now_ms`; `None` if it is over. A clock that was set back does
    /// not make it longer than one from now.
    pub fn resume(began_ms: u64, now_ms: u64) -> Option<Self> {
        let (now, gone) = (Instant::now(), Duration::from_millis(now_ms.saturating_sub(began_ms)));
        (gone < HOUR).then(|| Self(now.checked_sub(gone).unwrap_or(now)))
    }

    /// When it began by the wall clock, which says `now_ms`: what is to be kept.
    pub fn began_ms(self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(u64::try_from(self.0.elapsed().as_millis()).unwrap_or(u64::MAX))
    }

    /// Whether a full hour has passed.
    pub fn is_over(self) -> bool {
        self.0.elapsed() >= HOUR
    }

    /// When it is over.
    pub fn end(self) -> Instant {
        self.0 + HOUR
    }
}
