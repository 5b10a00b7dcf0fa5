//! Recognises two versions of one transcript, so that importing it again after it has grown leaves one run.

use std::collections::BTreeSet;

use folklore_banks::archive;
use folklore_fixes::step::StepStatus;
use folklore_formats::session_id;
use folklore_protocol::{Outcome, RunDigest};
use folklore_store::{
    run::{MAX_STEPS, Run, RunStatus, Step},
    storage::{bank::Store, runs::RunRow},
};

/// Stored runs that a new one is compared with. Only unrelated files of the same name can have more.
const MAX_VERSIONS: usize = 8;

type TranscriptId = [u8; 16];

/// How a run relates to a stored version of its transcript.
pub(crate) enum Version {
    Extends { stored: RunDigest, is_private: bool },
    Outdated,
}

/// The stored runs that can still grow, for the tasks of one import.
#[derive(Default)]
pub(crate) struct Transcripts(BTreeSet<(TranscriptId, RunDigest)>);

impl Transcripts {
    /// Indexes the stored runs of `task`, given the first run of it that the import reads.
    pub fn load_task(&mut self, store: &Store, task: &str, first: &Run, digest: &RunDigest) {
        let may_grow =
            |other: &RunDigest| session_id(first).is_some() || store.run_outcome(other) == Some(Outcome::Unknown);
        for other in store.run_digests_of_task(task).into_iter().filter(|other| other != digest && may_grow(other)) {
            if let Ok((run, _)) = archive::load(store, &other) {
                self.0.insert((transcript_id(&run), other));
            }
        }
    }

    /// Indexes a run and compares it with the stored versions of its transcript.
    pub fn add(&mut self, store: &Store, run: &Run, digest: RunDigest) -> Option<Version> {
        let id = transcript_id(run);
        if session_id(run).is_some() || run.outcome.status == RunStatus::Unknown {
            self.0.insert((id, digest));
        }
        let others = self.0.range((id, [0; 32])..=(id, [u8::MAX; 32])).filter(|(_, other)| *other != digest);
        let version = others.take(MAX_VERSIONS).find_map(|&(_, stored)| {
            let (old, _) = archive::load(store, &stored).ok()?;
            if extends(run, &old) {
                return Some(Version::Extends { stored, is_private: old.is_private() });
            }
            extends(&old, run).then_some(Version::Outdated)
        })?;
        self.0.remove(&match version {
            Version::Extends { stored, .. } => (id, stored),
            Version::Outdated => (id, digest),
        });
        Some(version)
    }
}

/// Whether `store` holds a longer version of the transcript in `row`.
pub fn is_continued(store: &Store, row: &RunRow) -> bool {
    let Ok(old) = archive::decode(row) else { return false };
    let digests = store.run_digests_of_task(&row.task_key);
    let mut runs = digests.iter().filter_map(|digest| archive::load(store, digest).ok());
    runs.any(|(new, _)| transcript_id(&new) == transcript_id(&old) && extends(&new, &old))
}

/// What the versions of a transcript share: the task, and the session id or else the file name and position.
fn transcript_id(run: &Run) -> TranscriptId {
    let source = run.source.strip_prefix(&Run::recorded("", false)).unwrap_or(&run.source);
    let format = source.split(' ').next().unwrap_or_default();
    let origin = session_id(run).map_or([source, &run.agent], |session| [format, session]).join("\n");
    let mut id = TranscriptId::default();
    let text = format!("{origin}\n{}\n{}", run.task_key, run.attempt.unwrap_or_default());
    blake3::Hasher::new().update(text.as_bytes()).finalize_xof().fill(&mut id);
    id
}

/// Identifies a run when counting how often a lesson was seen. A session counts once, however it grows.
pub(crate) fn sighting_id(run: &Run) -> Vec<u8> {
    if session_id(run).is_some() { transcript_id(run).to_vec() } else { run.digest().to_vec() }
}

/// Whether `new` has everything that `old` has, its label included, and more.
fn extends(new: &Run, old: &Run) -> bool {
    // The middle of an overlong run is elided, so only its start lines up.
    let compared = if new.steps.len() == MAX_STEPS { MAX_STEPS / 2 } else { MAX_STEPS };
    [RunStatus::Unknown, new.outcome.status].contains(&old.outcome.status)
        && new.steps.len() >= old.steps.len()
        && new.steps != old.steps
        && new.steps.iter().zip(&old.steps).take(compared).all(|(new, old)| completes(new, old))
}

fn completes(new: &Step, old: &Step) -> bool {
    if old.observation.is_empty() {
        // A message turns into a thought when a call follows it, and so does a call that is then refused.
        let message = if old.action.is_empty() { Some("") } else { old.words().filter(|words| !words.is_empty()) };
        let is_kept = match message {
            Some(text) => new.action.starts_with(&old.action) || new.think.contains(text),
            None => new.action == old.action || (new.action.is_empty() && new.think.contains(&old.action)),
        };
        return is_kept && new.think.starts_with(&old.think);
    }
    (&new.think, &new.action) == (&old.think, &old.action)
        && (new.observation.starts_with(&old.observation) || old.status() == StepStatus::Running)
}
