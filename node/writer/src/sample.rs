//! Chooses the routine runs that a model reads: fewer while they teach nothing, and more again when one does.
//!
//! Each tool of a project is a *kind* of work with its own count, so a busy agent cannot crowd out a rare one. Work
//! without a tool is one more kind.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use folklore_config::private_files::FileError;
use folklore_model_jobs::tool_of;
use folklore_stats::{CountsFile, short_hash};
use serde::{Deserialize, Serialize};

use super::input::JobInput;

const FILE: &str = "episodes/sample.json";
/// Lessons shorten an interval no further than this, because some models find one in every run.
const MIN_SAMPLE_INTERVAL: u32 = 8;
const MAX_SAMPLE_INTERVAL: u32 = 128;
const MAX_KINDS: usize = 4_096;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Kind {
    /// One in this many runs is read. Zero until the first reflection.
    interval: u32,
    /// The runs since the last reflection.
    runs: u32,
}

pub(crate) struct Sample(CountsFile<BTreeMap<String, Kind>>);

impl Sample {
    pub fn open(home: &Path) -> Self {
        Self(CountsFile::open(home.join(FILE)))
    }

    /// Counts a run of these kinds, and returns whether it is to be read.
    ///
    /// The intervals double at once, so that the sample also shrinks while the model is slow or away.
    pub fn draw(&self, kinds: &[String]) -> bool {
        self.0.update(|all| {
            while all.len() > MAX_KINDS {
                all.pop_first();
            }
            let is_due = |name: &String| all.get(name).is_none_or(|kind| kind.runs.saturating_add(1) >= kind.interval);
            let is_drawn = kinds.iter().any(is_due);
            for name in kinds {
                let kind = all.entry(name.clone()).or_default();
                if is_drawn {
                    *kind = Kind { interval: kind.interval.saturating_mul(2).clamp(1, MAX_SAMPLE_INTERVAL), runs: 0 };
                } else {
                    kind.runs += 1;
                }
            }
            is_drawn
        })
    }

    /// Notes that a drawn run has taught something new. That undoes the doubling, and halves the interval.
    pub fn note_lesson(&self, kinds: &[String]) {
        self.0.update(|all| {
            for name in kinds {
                if let Some(kind) = all.get_mut(name).filter(|kind| kind.interval > MIN_SAMPLE_INTERVAL) {
                    kind.interval = (kind.interval / 4).max(MIN_SAMPLE_INTERVAL);
                }
            }
        });
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.0.save()
    }
}

/// The hashes of a run's kinds of work.
pub(crate) fn kinds_of(JobInput { source, transcript, .. }: &JobInput) -> Vec<String> {
    let mut tools: BTreeSet<&str> = transcript.steps.iter().filter_map(tool_of).collect();
    if tools.is_empty() {
        tools.insert("");
    }
    let project = source.projects.first().map_or("", String::as_str);
    tools.into_iter().map(|tool| short_hash(&format!("{} {project} {tool}", source.bank))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reflections(sample: &Sample, tool: &str, runs: u32, do_runs_teach: bool) -> u32 {
        let kinds = [tool.to_owned()];
        let mut count = 0;
        for _ in 0..runs {
            if sample.draw(&kinds) {
                count += 1;
                if do_runs_teach {
                    sample.note_lesson(&kinds);
                }
            }
        }
        count
    }

    #[test]
    fn the_sample_shrinks_without_lessons_and_grows_with_them_up_to_a_limit() {
        let home = tempfile::tempdir().unwrap();
        let sample = Sample::open(home.path());
        assert_eq!(reflections(&sample, "refund", 128, false), 8);
        assert_eq!(reflections(&sample, "refund", 1_280, false), 10);
        reflections(&sample, "refund", 256, true);
        assert_eq!(reflections(&sample, "refund", 1_280, true), 160);
    }

    #[test]
    fn a_new_tool_is_read_at_once_and_a_restart_keeps_the_counts() {
        let home = tempfile::tempdir().unwrap();
        let sample = Sample::open(home.path());
        reflections(&sample, "refund", 128, false);
        assert!(sample.draw(&["refund".into(), "exchange".into()]));
        sample.save().unwrap();
        assert_eq!(reflections(&Sample::open(home.path()), "refund", 100, false), 0);
    }
}
