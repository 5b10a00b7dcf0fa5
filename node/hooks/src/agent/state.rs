//! What one hook call must remember for the next calls of its session.
//!
//! Best effort, and not synced: without its state, a hook still reports the event in its payload.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_config::private_files::{self as files, HOOKS_DIR};
use folklore_events::{Event, EventKind, digest};
use folklore_os::{file::FileExt, lock};
use folklore_workspace::Agent;
use serde::{Deserialize, Serialize};

use super::{transcript, visits::Itinerary};

const MAX_LIST_LEN: usize = 64;
const KEPT_FOR: Duration = Duration::from_secs(7 * 24 * 3600);

#[derive(Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct State {
    /// The bytes read of each transcript, by a digest of its path.
    cursors: Vec<(String, u64)>,
    pub background: Vec<Background>,
    pub itinerary: Itinerary,
    /// The transcript shows a compaction that is not reported yet.
    pub compacted: bool,
    /// A call has worked in a folder that opted out, which the assistant may go on to talk about.
    pub has_excluded_call: bool,
    /// Codex: calls that were reported from the transcript, before their hook.
    pub reported_early: Vec<String>,
    /// Codex: calls that were reported by their hook, before the transcript had them.
    pub reported_by_hook: Vec<String>,
    /// Gemini CLI: the running subagents, as a digest of the task and an id.
    pub subagents: Vec<(String, String)>,
    pub subagents_started: u32,
    /// Gemini CLI and Copilot CLI: a turn has ended, so the next prompt may come from a stop hook.
    pub turn_ended: bool,
    /// Gemini CLI: the current turn's prompt is not reported yet.
    pub prompt_withheld: bool,
}

/// A command that was still running when its call returned.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Background {
    pub id: String,
    /// Redacted; `None` if the command works in a folder that has opted out.
    pub action: Option<String>,
}

impl Background {
    pub fn new(id: String, action: Option<String>) -> Self {
        Self { id, action: action.and_then(redacted) }
    }
}

/// An action as a queued event would hold it.
fn redacted(action: String) -> Option<String> {
    let mut event =
        Event::new(String::new(), Default::default(), EventKind::Tool { action, observation: String::new() });
    event.redact();
    if let EventKind::Tool { action, .. } = event.kind { Some(action) } else { None }
}

impl State {
    /// The lines that a transcript has gained since the last call. A transcript's earlier history is skipped.
    pub fn unread(&mut self, path: &Path) -> String {
        let key = digest(&[&path.to_string_lossy()]);
        let known = self.cursors.iter().position(|(other, _)| *other == key).map(|at| self.cursors.remove(at).1);
        let (lines, end) = transcript::lines_from(path, known.unwrap_or(u64::MAX));
        push_bounded(&mut self.cursors, (key, end));
        lines
    }
}

/// Appends to a list, and drops its oldest element if it is full.
pub(super) fn push_bounded<T>(list: &mut Vec<T>, element: T) {
    list.drain(..list.len().saturating_sub(MAX_LIST_LEN - 1));
    list.push(element);
}

/// A session's state, locked against the hooks of parallel calls until it is dropped.
pub(super) struct StateFile {
    pub state: State,
    stored: State,
    path: PathBuf,
    file: Option<File>,
}

impl StateFile {
    pub fn lock(home: &Path, agent: Agent, session: &str) -> Self {
        let path = home.join(HOOKS_DIR).join("clients").join(digest(&[agent.name(), session]));
        let file = File::options().read(true).write(true).open(&path).ok();
        let read = |mut file: &File| {
            let mut json = String::new();
            lock::acquire(file).ok()?;
            file.read_to_string(&mut json).ok()?;
            serde_json::from_str(&json).ok()
        };
        let stored: State = file.as_ref().and_then(read).unwrap_or_default();
        Self { state: stored.clone(), stored, path, file }
    }

    pub fn save(self) {
        if self.state != self.stored {
            let _ = self.write();
        }
    }

    fn write(&self) -> io::Result<()> {
        let json = serde_json::to_vec(&self.state)?;
        if let Some(file) = &self.file {
            file.write_all_at(&json, 0)?;
            return file.set_len(json.len() as u64);
        }
        let dir = self.path.parent().unwrap_or(&self.path);
        files::stage(&self.path, &json)?.commit_unsynced()?;
        // A session can be resumed after its end, so its state expires instead.
        for entry in fs::read_dir(dir)?.flatten() {
            if entry.metadata().is_ok_and(|metadata| files::age(&metadata) > KEPT_FOR) {
                files::optional(fs::remove_file(entry.path()))?;
            }
        }
        Ok(())
    }
}
