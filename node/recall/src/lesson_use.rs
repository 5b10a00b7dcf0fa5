//! What only this node knows about each lesson: the counts that it has yet to publish, and whether its fix can run here.

use std::{collections::BTreeMap, path::PathBuf};

use folklore_api::{ReportCounts, short_id};
use folklore_config::private_files::FileError;
use folklore_protocol::{BankId, LessonId};
use folklore_stats::{CountsFile, short_hash};
use serde::{Deserialize, Serialize};

use super::Candidate;

const MAX_LESSONS: usize = 8_192;

/// What this node knows about the use of one lesson.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Counts {
    /// Times that a model here reported the same thing again.
    pub confirmations: u32,
    /// The reports since this node last published its totals, by a hash of the bank's id.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    unpublished: BTreeMap<String, ReportCounts>,
    /// When its fix was last tried here, it could not be run, and another command cured the error.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_blocked: bool,
    last_ms: u64,
}

/// The counts of all lessons, by short id.
pub struct LessonUse(CountsFile<BTreeMap<String, Counts>>);

impl LessonUse {
    pub(crate) fn open(path: PathBuf) -> Self {
        Self(CountsFile::open(path))
    }

    pub(crate) fn of(&self, candidate: &Candidate) -> Counts {
        let key = key(&candidate.lesson.id());
        self.0.read(|all| all.get(&key).cloned().unwrap_or_default())
    }

    pub fn unpublished(&self, bank: &BankId, id: &LessonId) -> ReportCounts {
        let bank = short_hash(&bank.to_string());
        self.0.read(|all| all.get(&key(id))?.unpublished.get(&bank).copied()).unwrap_or_default()
    }

    pub fn set_unpublished(&self, bank: &BankId, id: &LessonId, reports: ReportCounts, now_ms: u64) {
        if self.unpublished(bank, id) != reports {
            self.update(id, now_ms, |counts| counts.unpublished.insert(short_hash(&bank.to_string()), reports));
        }
    }

    pub fn set_blocked(&self, id: &LessonId, is_blocked: bool, now_ms: u64) {
        self.update(id, now_ms, |counts| counts.is_blocked = is_blocked);
    }

    /// Returns the number of confirmations so far.
    pub fn confirmed(&self, id: &LessonId, now_ms: u64) -> u32 {
        self.update(id, now_ms, |counts| {
            counts.confirmations = counts.confirmations.saturating_add(1);
            counts.confirmations
        })
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.0.save()
    }

    fn update<T>(&self, id: &LessonId, now_ms: u64, change: impl FnOnce(&mut Counts) -> T) -> T {
        self.0.update(|all| {
            if all.len() >= MAX_LESSONS {
                evict_oldest(all);
            }
            let counts = all.entry(key(id)).or_default();
            counts.last_ms = now_ms;
            change(counts)
        })
    }
}

fn key(id: &LessonId) -> String {
    short_id(&id.to_string()).to_owned()
}

/// Drops the eighth of the lessons that came up least recently.
fn evict_oldest(all: &mut BTreeMap<String, Counts>) {
    let mut times: Vec<u64> = all.values().map(|counts| counts.last_ms).collect();
    let (_, limit, _) = times.select_nth_unstable(MAX_LESSONS / 8);
    all.retain(|_, counts| counts.last_ms > *limit);
}
