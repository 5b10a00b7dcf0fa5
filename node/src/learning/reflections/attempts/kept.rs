//! Keeps each scored attempt in a private file, and decides which runs are attempts at one task.
//!
//! Like digests, the files are outside the store, where no peer can reach. Each is named `TASK-SOURCE.json`.

use std::{
    cmp::Ordering,
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_protocol::{LessonId, Outcome};
use serde::{Deserialize, Serialize};

use crate::{
    api::is_same_score,
    config::private_files::{self as files, FileError},
    integrity,
    learning::{
        induction::reflection::{Digest, Source},
        ingest::SourceId,
        reflections::{Conversation, short_hash, support::main_id},
    },
};

/// The directory in a home.
const DIR: &str = "episodes/attempts";
const MAX_FILES: usize = 4_096;
const MAX_AGE: Duration = Duration::from_secs(7 * 24 * 3600);

/// A hash of a task, and of the bank, project and agent that it is attempted in.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TaskId(String);

impl TaskId {
    pub fn of(run: &Conversation) -> Self {
        let Digest { source, transcript } = &run.digest;
        // A first prompt may be just a greeting, which many tasks share.
        let task = run.task_key.clone().unwrap_or_else(|| transcript.opening_prompts().join("\0"));
        // Runs without any prompt have nothing in common.
        let task = if task.is_empty() { &run.identity } else { &task };
        Self(short_hash(&format!("{}\0{}\0{task}", agent_of(source), source.projects.join(" "))))
    }

    pub fn in_name(name: &str) -> Self {
        Self(name.split('-').next().unwrap_or_default().to_owned())
    }
}

/// Tells the agents of all banks apart.
pub(super) fn agent_of(source: &Source) -> String {
    // Attempts may hand over to different agents later.
    let work = source.work.first().map_or("", String::as_str);
    format!("{} {work} {}", source.bank, source.agent)
}

#[derive(Serialize, Deserialize)]
pub(super) struct Attempt {
    pub run: Conversation,
    pub graded_ms: u64,
    /// Present if it would get a guess by itself: the lessons that it was given.
    pub guess: Option<Vec<LessonId>>,
    /// It has failed without a lesson that a trial withheld.
    pub is_explained: bool,
}

impl Attempt {
    pub fn source(&self) -> &Source {
        &self.run.digest.source
    }

    pub fn id(&self) -> SourceId {
        main_id(self.source())
    }

    /// The name of its file.
    pub fn name(&self) -> String {
        format!("{}-{}.json", TaskId::of(&self.run).0, self.id())
    }

    /// Greater if its grade is better. A pass outranks any failure.
    pub fn rank(&self, other: &Self) -> Ordering {
        let [own, theirs] = [self.source(), other.source()];
        let by_outcome = (own.outcome == Outcome::Success).cmp(&(theirs.outcome == Outcome::Success));
        if is_same_score(own.score, theirs.score) {
            return by_outcome;
        }
        by_outcome.then(own.score.partial_cmp(&theirs.score).unwrap_or(Ordering::Equal))
    }
}

pub(super) struct KeptAttempts(PathBuf);

impl KeptAttempts {
    pub fn new(home: &Path) -> Self {
        Self(home.join(DIR))
    }

    pub fn names(&self) -> Result<Vec<String>, FileError> {
        files::list(&self.0)
    }

    pub fn names_of(&self, sources: &[SourceId]) -> Result<Vec<String>, FileError> {
        let endings = BTreeSet::from_iter(sources.iter().map(|source| format!("{source}.json")));
        let mut names = self.names()?;
        names.retain(|name| name.split_once('-').is_some_and(|(_, ending)| endings.contains(ending)));
        Ok(names)
    }

    /// In the order of their grades.
    pub fn of_task(&self, task: &TaskId) -> Result<Vec<Attempt>, FileError> {
        let mut attempts: Vec<Attempt> = Vec::new();
        for name in self.names()?.iter().filter(|name| name.starts_with(&task.0)) {
            let path = self.0.join(name);
            let Some(bytes) = files::at(&path, || files::optional(fs::read(&path)))? else { continue };
            match integrity::decode(&path, &bytes) {
                Ok(attempt) => attempts.push(attempt),
                Err(error) => tracing::warn!(path = %path.display(), %error, "leaving out a damaged attempt"),
            }
        }
        attempts.sort_by_key(|attempt| attempt.graded_ms);
        Ok(attempts)
    }

    pub fn put(&self, attempt: &Attempt) -> Result<(), FileError> {
        files::replace_json(&self.0.join(attempt.name()), attempt)
    }

    pub fn remove(&self, name: &str) -> Result<(), FileError> {
        files::remove(&self.0.join(name)).map(drop)
    }

    /// The names of the files beyond the limits of age and number.
    pub fn expired(&self) -> Result<Vec<String>, FileError> {
        let aged = |name: String| Some((files::age(&fs::metadata(self.0.join(&name)).ok()?), name));
        let mut all: Vec<_> = self.names()?.into_iter().filter_map(aged).collect();
        all.sort_unstable();
        let kept = all.partition_point(|(age, _)| *age <= MAX_AGE).min(MAX_FILES);
        Ok(all.into_iter().skip(kept).map(|(_, name)| name).collect())
    }
}
