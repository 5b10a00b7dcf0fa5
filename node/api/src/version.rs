//! Identifies a build of this program, and orders builds.

use std::{
    fmt,
    sync::{LazyLock, OnceLock},
};

use serde::{Deserialize, Serialize};

/// What `--version` prints after the program's name.
pub static TEXT: LazyLock<String> = LazyLock::new(|| Build::current().to_string());

static CURRENT: OnceLock<Build> = OnceLock::new();

/// All fields are absent for a daemon from before builds were recorded.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Build {
    pub version: Option<String>,
    pub commit: Option<String>,
    /// Seconds since 1970.
    pub commit_time: Option<u64>,
}

impl Build {
    /// Records the program's commit, and its time in seconds since 1970. An empty text means unknown.
    ///
    /// The program passes them in when it starts, so that a new commit does not recompile every crate.
    pub fn record(commit: &str, commit_time: &str) {
        CURRENT.get_or_init(|| Self {
            commit: Some(commit.to_owned()).filter(|commit| !commit.is_empty()),
            commit_time: commit_time.parse().ok(),
            ..Self::without_commit()
        });
    }

    /// The build of this program.
    pub fn current() -> Self {
        CURRENT.get().cloned().unwrap_or_else(Self::without_commit)
    }

    fn without_commit() -> Self {
        Self { version: Some(env!("CARGO_PKG_VERSION").to_owned()), ..Self::default() }
    }

    /// A strict partial order, so no two builds can each replace the other's daemon. Builds of one version are ordered
    /// only if both know their commit's time.
    pub fn is_older_than(&self, other: &Self) -> bool {
        let earlier_commit = || self.commit_time.zip(other.commit_time).is_some_and(|(own, other)| own < other);
        self.numbers() < other.numbers() || self.numbers() == other.numbers() && earlier_commit()
    }

    fn numbers(&self) -> Vec<u64> {
        let parts = self.version.iter().flat_map(|version| version.split(['.', '-', '+']).take(3));
        parts.map_while(|part| part.parse().ok()).collect()
    }
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let version = self.version.as_deref().unwrap_or("unknown");
        write!(f, "{version} ({})", self.commit.as_deref().unwrap_or("unknown commit"))
    }
}
