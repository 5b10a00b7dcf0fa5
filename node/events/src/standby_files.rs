//! The files in which gateways keep their standby briefings, so that those outlast a restart during an outage.
//!
//! Each destination of a home's gateways has a folder, with a file for each agent. The files have the daemon's text as
//! it was sent, and only hashes of a caller's system prompt. They are not synced, because the daemon has the lessons.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
};

use folklore_config::private_files::{self as files, FileError, HOOKS_DIR};
use folklore_store::integrity;
use serde::{Deserialize, Serialize};

pub const STANDBY_DIR: &str = "hooks/standby";

/// Where the gateways of a destination keep their queues. Each locks a file there while it runs.
pub fn queue_dir(home: &Path, destination: &str) -> PathBuf {
    home.join(HOOKS_DIR).join(format!("gateway-{destination}"))
}

/// The rules and the playbook that all runs of an agent get.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandbyBriefing {
    /// The hash of the agent and its project.
    pub agent: u64,
    /// The hash of its whole system prompt. `None` once different ones have got this text, as those with a date do.
    pub prompt: Option<u64>,
    pub lessons: Vec<String>,
    pub text: String,
}

/// The folder of one destination.
pub struct StandbyFiles(PathBuf);

impl StandbyFiles {
    pub fn new(home: &Path, destination: &str) -> Self {
        Self(home.join(STANDBY_DIR).join(destination))
    }

    /// The folders of all destinations.
    pub fn all(home: &Path) -> Result<Vec<Self>, FileError> {
        Ok(files::list(&home.join(STANDBY_DIR))?.iter().map(|destination| Self::new(home, destination)).collect())
    }

    /// Deletes the folders of the home's other destinations that have no running gateway, as after a change of `--url`.
    /// No daemon might ever be asked about their lessons.
    pub fn remove_unused(&self, home: &Path) -> Result<(), FileError> {
        for destination in files::list(&home.join(STANDBY_DIR))? {
            let Self(folder) = Self::new(home, &destination);
            let queues = queue_dir(home, &destination);
            let is_held = |name: &String| {
                let open = || File::options().write(true).open(queues.join(name));
                name.ends_with(".lock") && open().is_ok_and(|lock| lock.try_lock().is_err())
            };
            if folder != self.0 && !files::list(&queues)?.iter().any(is_held) {
                files::at(&folder, || files::optional(fs::remove_dir_all(&folder)))?;
            }
        }
        Ok(())
    }

    fn path(&self, agent: u64) -> PathBuf {
        self.0.join(format!("{agent:016x}.json"))
    }

    /// Deletes a damaged file, because nothing could tell when its lessons are erased.
    pub fn read(&self) -> Result<Vec<StandbyBriefing>, FileError> {
        let mut briefings = Vec::new();
        for path in files::list(&self.0)?.into_iter().map(|name| self.0.join(name)) {
            match files::read(&path)?.map(|bytes| integrity::decode(&path, &bytes)) {
                Some(Ok(briefing)) => briefings.push(briefing),
                Some(Err(error)) => {
                    tracing::warn!(?path, %error, "deleting a damaged standby briefing");
                    files::remove(&path)?;
                }
                None => {}
            }
        }
        Ok(briefings)
    }

    pub fn write(&self, briefing: &StandbyBriefing) -> Result<(), FileError> {
        let path = self.path(briefing.agent);
        files::at(&path, || files::stage(&path, &integrity::encode(briefing)?)?.commit_unsynced()).map(drop)
    }

    pub fn remove(&self, agent: u64) -> Result<(), FileError> {
        files::remove(&self.path(agent)).map(drop)
    }

    /// Deletes the briefings that have a lesson which `is_gone`. Returns the agents of the others.
    pub fn erase(&self, is_gone: impl Fn(&str) -> bool) -> Result<Vec<u64>, FileError> {
        let mut kept = Vec::new();
        for briefing in self.read()? {
            if briefing.lessons.iter().any(|lesson| is_gone(lesson)) {
                self.remove(briefing.agent)?;
                files::at(&self.0, || folklore_os::file::sync(&self.0))?;
            } else {
                kept.push(briefing.agent);
            }
        }
        Ok(kept)
    }
}
