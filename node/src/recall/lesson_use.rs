//! Counts how often this node's agents used or confirmed each lesson, and how often they got it in vain.
//!
//! These counts let a lesson sink in the briefing and stop a trigger phrase. Any use restarts them, and so does new
//! support from another member.

use std::{collections::BTreeMap, path::PathBuf};

use folklore_protocol::{LessonId, Standing};
use serde::{Deserialize, Serialize};

use super::Candidate;
use crate::{
    api::short_id,
    config::private_files::FileError,
    stats::counts_file::{CountsFile, short_hash},
};

const MAX_LESSONS: usize = 8_192;
/// A phrase stops after it has brought its lesson to this many conversations in a row that did not use it.
pub(crate) const MAX_UNUSED_FIRINGS: u32 = 6;

/// What this node knows about the use of one lesson.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Counts {
    /// Conversations that used the lesson.
    pub uses: u32,
    /// Times that a model here reported the same thing again.
    pub confirmations: u32,
    /// Briefings that had the lesson since it was last used or confirmed.
    pub unused_briefings: u32,
    /// The same for each phrase, by its hash.
    unused_firings: BTreeMap<String, u32>,
    /// When its fix was last tried here, it could not be run, and another command cured the error.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_blocked: bool,
    /// The bank's support for the lesson when the unused deliveries were counted.
    support: u64,
    last_ms: u64,
}

impl Counts {
    pub fn has_stopped(&self, phrase: &str) -> bool {
        self.unused_firings.get(&short_hash(phrase)).is_some_and(|firings| *firings >= MAX_UNUSED_FIRINGS)
    }

    fn restart(&mut self) {
        self.unused_briefings = 0;
        self.unused_firings.clear();
    }

    fn catch_up(&mut self, standing: &Standing) {
        let support = support(standing);
        if support > self.support {
            self.restart();
        }
        self.support = support;
    }
}

/// How often a bank's members have reported a lesson or found it to help.
pub(crate) fn support(standing: &Standing) -> u64 {
    let reported: u64 = standing.evidence.iter().map(|evidence| u64::from(evidence.attempts.max(1))).sum();
    reported + u64::from(standing.helped)
}

/// The counts of all lessons, by short id.
pub(crate) struct LessonUse(CountsFile<BTreeMap<String, Counts>>);

impl LessonUse {
    pub fn open(path: PathBuf) -> Self {
        Self(CountsFile::open(path))
    }

    pub fn of(&self, candidate: &Candidate) -> Counts {
        let key = key(&candidate.lesson.id());
        let mut counts = self.0.read(|all| all.get(&key).cloned().unwrap_or_default());
        counts.catch_up(&candidate.standing);
        counts
    }

    pub fn briefed(&self, candidate: &Candidate, now_ms: u64) {
        self.update(&candidate.lesson.id(), now_ms, |counts| {
            counts.catch_up(&candidate.standing);
            counts.unused_briefings = counts.unused_briefings.saturating_add(1);
        });
    }

    pub fn fired(&self, candidate: &Candidate, phrase: &str, now_ms: u64) {
        self.update(&candidate.lesson.id(), now_ms, |counts| {
            counts.catch_up(&candidate.standing);
            let firings = counts.unused_firings.entry(short_hash(phrase)).or_default();
            *firings = firings.saturating_add(1);
        });
    }

    pub fn used(&self, id: &LessonId, now_ms: u64) {
        self.update(id, now_ms, |counts| {
            counts.uses = counts.uses.saturating_add(1);
            counts.restart();
        });
    }

    pub fn set_blocked(&self, id: &LessonId, is_blocked: bool, now_ms: u64) {
        self.update(id, now_ms, |counts| counts.is_blocked = is_blocked);
    }

    /// Returns the number of confirmations so far.
    pub fn confirmed(&self, id: &LessonId, now_ms: u64) -> u32 {
        self.update(id, now_ms, |counts| {
            counts.confirmations = counts.confirmations.saturating_add(1);
            counts.restart();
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
