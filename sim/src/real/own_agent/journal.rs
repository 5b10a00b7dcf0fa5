//! The attempts of one arm and seed on disk, from which an interrupted experiment resumes.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use super::{
    agent::AgentExit,
    error::{AgentError, Result},
};

const ATTEMPTS: &str = "attempts.jsonl";
const PENDING: &str = "pending.json";
const IDENTITY: &str = "experiment.json";

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Attempt {
    /// The tasks before it.
    pub position: usize,
    /// Its line in the file of tasks.
    pub line: usize,
    pub site: String,
    /// Its `Folklore-Run` name, `ARM-SEED-POSITION-RESTARTS`. Agents may rely on that form.
    pub run: String,
    /// How often an interruption made it start again.
    pub restarts: u32,
    pub has_memory: bool,
    pub is_held_out: bool,
    pub agent_ms: f64,
    /// Delivering the grade, and waiting for the writer and the other sites.
    pub added_ms: f64,
    /// Only on the last attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub learning: Option<Learning>,
    /// `None` while the agent runs.
    #[serde(flatten)]
    pub ending: Option<AgentExit>,
}

/// What the writers of an arm have achieved.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Learning {
    /// At the site that has most.
    pub lessons: u64,
    /// They wait for a person, because redaction would take a word that they need, or a site holds them.
    pub waiting_lessons: u64,
    pub failed_jobs: u64,
}

impl Attempt {
    pub fn error(&self) -> Option<&str> {
        self.ending.as_ref()?.error()
    }
}

pub(super) struct Journal {
    folder: PathBuf,
    file: File,
    pub attempts: Vec<Attempt>,
}

impl Journal {
    pub fn open(folder: &Path) -> Result<Self> {
        let path = folder.join(ATTEMPTS);
        let open = || -> io::Result<Self> {
            fs::create_dir_all(folder)?;
            let bytes = if path.exists() { fs::read(&path)? } else { Vec::new() };
            // A kill or a full disk may have left half a line.
            let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
            File::options().create(true).write(true).truncate(false).open(&path)?.set_len(whole as u64)?;
            let attempts = serde_json::Deserializer::from_slice(&bytes[..whole]).into_iter();
            let attempts = attempts.collect::<serde_json::Result<_>>()?;
            Ok(Self { folder: folder.to_owned(), file: File::options().append(true).open(&path)?, attempts })
        };
        open().map_err(AgentError::at(&path))
    }

    /// Whether any task has a grade. If none has, there is nothing to resume.
    pub fn has_results(&self) -> bool {
        self.attempts.iter().any(|attempt| attempt.error().is_none())
    }

    /// Empties the folder, for the experiment with this `identity`.
    pub fn restart(self, identity: &str) -> Result<Self> {
        let Self { folder, file, .. } = self;
        drop(file);
        fs::remove_dir_all(&folder).map_err(AgentError::at(&folder))?;
        let journal = Self::open(&folder)?;
        fs::write(folder.join(IDENTITY), identity).map_err(AgentError::at(&folder))?;
        Ok(journal)
    }

    pub fn check_identity(&self, identity: &str) -> Result {
        let path = self.folder.join(IDENTITY);
        if fs::read_to_string(&path).map_err(AgentError::at(&path))? != identity {
            let folder = self.folder.display();
            let difference = "has results for another command, fleet, sites, faults or tasks";
            return Err(AgentError::Invalid(format!("{folder} {difference}: choose another --out")));
        }
        Ok(())
    }

    /// The attempt that was under way at an interruption.
    pub fn pending(&self) -> Option<Attempt> {
        let attempt: Attempt = serde_json::from_slice(&fs::read(self.folder.join(PENDING)).ok()?).ok()?;
        (attempt.position == self.attempts.len()).then_some(attempt)
    }

    pub fn set_pending(&self, attempt: &Attempt) -> Result {
        let path = self.folder.join(PENDING);
        let write = || folklore_os::Replacement::new(&path)?.with(&serde_json::to_vec(attempt)?)?.commit_unsynced();
        write().map(drop).map_err(AgentError::at(&path))
    }

    pub fn append(&mut self, attempt: Attempt) -> Result {
        let mut write = || {
            self.file.write_all((serde_json::to_string(&attempt)? + "\n").as_bytes())?;
            self.file.sync_data()
        };
        write().map_err(AgentError::at(&self.folder))?;
        self.attempts.push(attempt);
        Ok(())
    }
}
