//! Counts the events that were dropped and the briefings that were missed, for health, `doctor` and the metrics.
//!
//! Hooks, gateways and the daemon all count in `hooks/losses`. Each count is the length of a sparse file, so it needs no
//! free space: a full disk is one of the causes. Counting is best effort, and is not synced.

use std::{
    fs::{self, File, Metadata},
    io,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use folklore_api::{Incidents, TimeMs};
use folklore_config::private_files::{self as files, HOOKS_DIR};
use folklore_os::{lock, private};

/// Bounds the disk use on a file system without sparse files.
const MAX_COUNT: u64 = 10_000_000;
const DROPS: Duration = Duration::from_secs(24 * 3600);
const MISSED_BRIEFINGS: Counter = Counter { name: "missed-briefings", expires_after: Duration::from_secs(3600) };
/// The drops that a remote daemon has yet to be told about.
const UNREPORTED: Counter = Counter { name: "unreported", expires_after: DROPS };

/// Why an event was dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DropCause {
    /// The hook had to end before it had delivered or queued the event.
    Deadline,
    /// The queue was full or not writable, or its file was damaged.
    Queue,
    /// A gateway had too many events in memory, or gave up on the end of a run.
    Gateway,
    /// The event exceeded a limit, or a remote daemon refused it.
    Refused,
    /// A client on another machine has reported the drop.
    Remote,
    /// A grade did not reach its run, and its sender could not be told.
    Grade,
}

impl DropCause {
    pub const ALL: [Self; 6] = [Self::Deadline, Self::Queue, Self::Gateway, Self::Refused, Self::Remote, Self::Grade];

    /// Its name in JSON, in the metrics and on disk.
    pub fn name(self) -> &'static str {
        match self {
            Self::Deadline => "deadline",
            Self::Queue => "queue",
            Self::Gateway => "gateway",
            Self::Refused => "refused",
            Self::Remote => "remote",
            Self::Grade => "grade",
        }
    }

    fn counter(self) -> Counter {
        Counter { name: self.name(), expires_after: DROPS }
    }
}

#[derive(Clone, Copy)]
struct Counter {
    name: &'static str,
    /// The count returns to zero once it has not grown for this long.
    expires_after: Duration,
}

impl Counter {
    fn value(self, file: &Metadata) -> u64 {
        if files::age(file) < self.expires_after { file.len() } else { 0 }
    }
}

/// The counts of one home.
#[derive(Clone)]
pub struct Losses {
    dir: PathBuf,
}

impl Losses {
    pub fn new(home: &Path) -> Self {
        Self { dir: home.join(HOOKS_DIR).join("losses") }
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn add_dropped(&self, cause: DropCause, events: u64) {
        self.add(cause.counter(), events);
    }

    pub fn dropped(&self, cause: DropCause) -> Incidents {
        self.read(cause.counter())
    }

    pub fn add_missed_briefing(&self) {
        self.add(MISSED_BRIEFINGS, 1);
    }

    pub fn missed_briefings(&self) -> Incidents {
        self.read(MISSED_BRIEFINGS)
    }

    pub fn add_unreported(&self, events: u64) {
        self.add(UNREPORTED, events);
    }

    /// Resets the number of unreported drops, and returns it.
    pub fn take_unreported(&self) -> u64 {
        if self.read(UNREPORTED).count == 0 {
            return 0;
        }
        self.update(UNREPORTED, |_| 0).unwrap_or(0)
    }

    fn add(&self, counter: Counter, amount: u64) {
        if amount > 0
            && let Err(error) = self.update(counter, |count| count.saturating_add(amount).min(MAX_COUNT))
        {
            // The loss itself is reported by the caller.
            tracing::debug!(%error, counter = counter.name, "cannot count a loss");
        }
    }

    /// Returns the count before the change.
    fn update(&self, counter: Counter, change: impl FnOnce(u64) -> u64) -> io::Result<u64> {
        private::create_dir(&self.dir)?;
        let file: File = private::options().create(true).read(true).write(true).open(self.dir.join(counter.name))?;
        lock::acquire(&file)?;
        let count = counter.value(&file.metadata()?);
        file.set_len(change(count))?;
        file.set_modified(SystemTime::now())?;
        Ok(count)
    }

    fn read(&self, counter: Counter) -> Incidents {
        match fs::metadata(self.dir.join(counter.name)) {
            Ok(file) if counter.value(&file) > 0 => {
                let age_ms = files::age(&file).as_millis() as u64;
                Incidents { count: file.len(), latest: Some(TimeMs(TimeMs::now().0.saturating_sub(age_ms))) }
            }
            _ => Incidents::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_writers_lose_no_count() {
        let home = tempfile::tempdir().unwrap();
        let losses = Losses::new(home.path());
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| (0..50).for_each(|_| losses.add_dropped(DropCause::Queue, 2)));
            }
        });
        assert_eq!(losses.dropped(DropCause::Queue).count, 800);
        assert_eq!(losses.dropped(DropCause::Deadline).count, 0);
    }

    #[test]
    fn a_count_starts_again_after_a_quiet_period() {
        let home = tempfile::tempdir().unwrap();
        let losses = Losses::new(home.path());
        losses.add_dropped(DropCause::Queue, 5);
        let file = File::options().write(true).open(losses.dir().join("queue")).unwrap();
        file.set_modified(SystemTime::now() - DROPS).unwrap();
        assert_eq!(losses.dropped(DropCause::Queue), Incidents::default());
        losses.add_dropped(DropCause::Queue, 1);
        assert_eq!(losses.dropped(DropCause::Queue).count, 1);
    }
}
