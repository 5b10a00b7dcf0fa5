//! Remembers which runs a model has compared, split or could not judge, so that a reimport makes no further calls.

use std::collections::VecDeque;

use folklore_api::Ask;
use folklore_protocol::Outcome;
use folklore_store::storage::jobs::JobId;

use super::work::Work;

/// The store setting that holds a [`Compared`].
pub(crate) const SETTING: &str = "induction-compared";
/// Beyond this many keys the oldest are dropped, so a reimport would repeat their jobs.
const MAX_REMEMBERED: usize = 4096;

/// A bounded set of finished jobs, oldest first. Each is identified by an 8-byte hash.
#[derive(Debug, Clone, Default)]
pub(crate) struct Compared(VecDeque<[u8; 8]>);

/// Identifies a job in any import. The key includes the runs' outcomes, so relabelled runs are processed again.
fn key(work: &Work, outcomes: &[Outcome]) -> [u8; 8] {
    let JobId(job) = JobId::of(&Work { import: None, ..work.clone() }.to_bytes());
    let labels = outcomes.iter().flat_map(|outcome| outcome.as_str().bytes());
    let hash = blake3::hash(&job.into_iter().chain(labels).collect::<Vec<u8>>());
    hash.as_bytes().first_chunk().copied().unwrap_or_default()
}

impl Compared {
    /// Decodes the value of [`SETTING`].
    #[must_use]
    pub fn from_bytes(stored: Option<&[u8]>) -> Self {
        Self(stored.unwrap_or_default().as_chunks().0.iter().copied().collect())
    }

    /// Encodes the value of [`SETTING`].
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.0.iter().flatten().copied().collect()
    }

    /// Whether `work` was done before, while its runs had these outcomes.
    #[must_use]
    pub fn has(&self, work: &Work, outcomes: &[Outcome]) -> bool {
        self.0.contains(&key(work, outcomes))
    }

    /// A copy that includes `work`. `None` for lessons or a verdict about a labelled run, whose label already keeps a
    /// reimport from repeating the job.
    #[must_use]
    pub fn with(&self, work: &Work, outcomes: &[Outcome]) -> Option<Self> {
        if matches!(work.ask, Ask::Lessons | Ask::Judge) && outcomes != [Outcome::Unknown] {
            return None;
        }
        let mut all = self.clone();
        all.insert(key(work, outcomes));
        Some(all)
    }

    /// Makes `key` the latest. Returns whether it is new.
    pub(crate) fn insert(&mut self, key: [u8; 8]) -> bool {
        let position = self.0.iter().position(|known| *known == key);
        if let Some(at) = position {
            self.0.remove(at);
        }
        self.0.push_back(key);
        self.0.drain(..self.0.len().saturating_sub(MAX_REMEMBERED));
        position.is_none()
    }
}
