//! The names of runs that their own storage does not keep, so that a late grade still finds them.
//!
//! A trace's id leads to its conversation. A recorded run's name leads to its digest, because the store remembers only
//! the latest names. The id of a grade from another site leads to its run's name, so that it is taken only once.
//! Writes survive the end of the process, but are not synced.

use std::path::PathBuf;

use folklore_events::NameHash;
use folklore_stats::LineLog;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

/// At least this many of the latest aliases are kept.
const KEPT: usize = 100_000;
/// The file is rewritten once it has this many more.
const SLACK: usize = KEPT / 4;

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(from = "Line", into = "Line")]
pub struct Alias {
    pub name: NameHash,
    /// Another name of the same run.
    pub target: NameHash,
    pub at_ms: u64,
}

type Line = (String, String, u64);

impl From<Line> for Alias {
    fn from((name, target, at_ms): Line) -> Self {
        Self { name: NameHash::of(&name), target: NameHash::of(&target), at_ms }
    }
}

impl From<Alias> for Line {
    fn from(alias: Alias) -> Self {
        (alias.name.to_string(), alias.target.to_string(), alias.at_ms)
    }
}

pub struct RunAliases {
    path: PathBuf,
    /// The file and its aliases, oldest first. They are read at the first use.
    loaded: Mutex<Option<(LineLog, Vec<Alias>)>>,
}

impl RunAliases {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path, loaded: Mutex::default() }
    }

    /// The run is stored already, so a failed write is only logged. The next write repeats it.
    pub fn add(&self, alias: Alias) {
        let (log, aliases) = &mut *self.load();
        aliases.push(alias);
        let written = if log.is_intact() && aliases.len() < KEPT + SLACK {
            log.append(&[alias], false)
        } else {
            aliases.drain(..aliases.len().saturating_sub(KEPT));
            log.replace(aliases)
        };
        if let Err(error) = written {
            tracing::warn!(%error, "cannot save a run's name, so a grade may not find the run after a restart");
        }
    }

    /// Oldest first.
    pub fn of(&self, name: &NameHash) -> Vec<Alias> {
        let (_, aliases) = &*self.load();
        aliases.iter().filter(|alias| alias.name == *name).copied().collect()
    }

    /// The aliases of some runs.
    pub fn leading_to(&self, is_wanted: impl Fn(&NameHash) -> bool) -> Vec<Alias> {
        let (_, aliases) = &*self.load();
        aliases.iter().filter(|alias| is_wanted(&alias.target)).copied().collect()
    }

    fn load(&self) -> MappedMutexGuard<'_, (LineLog, Vec<Alias>)> {
        MutexGuard::map(self.loaded.lock(), |loaded| loaded.get_or_insert_with(|| LineLog::open(self.path.clone())))
    }
}
