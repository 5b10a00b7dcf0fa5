//! The durable log of answers and grades, each under the hash of all that it depends on.

use std::{cell::RefCell, collections::HashMap, path::PathBuf};

use folklore_api::ApiResult;
use folklore_config::private_files as files;
use folklore_store::integrity;
use serde::{Deserialize, Serialize};

use super::agent::Reply;

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum JournalLine {
    Reply(Reply),
    Passed(bool),
    /// Why a call or a grading failed. The next run tries it again.
    Error(String),
}

#[derive(Serialize, Deserialize)]
struct Line {
    key: String,
    entry: JournalLine,
}

pub(super) struct Journal {
    path: PathBuf,
    entries: RefCell<HashMap<String, JournalLine>>,
}

impl Journal {
    /// Leaves out a line that a crash has torn.
    pub fn open(path: PathBuf) -> ApiResult<Self> {
        let content = files::read(&path)?;
        if content.is_none() {
            files::replace(&path, &[])?;
        }
        let lines: Vec<Line> = integrity::decode_appended(&path, &content.unwrap_or_default());
        let entries = lines.into_iter().map(|line| (line.key, line.entry)).collect();
        Ok(Self { path, entries: RefCell::new(entries) })
    }

    pub fn get(&self, key: &str) -> Option<JournalLine> {
        self.entries.borrow().get(key).cloned()
    }

    /// Returns once the entry is synced to disk. It replaces any earlier one with its key.
    pub fn put(&self, key: String, entry: JournalLine) -> ApiResult<()> {
        let line = Line { key, entry };
        files::at(&self.path, || files::append_lines(&self.path, &[&line])?.sync_data())?;
        self.entries.borrow_mut().insert(line.key, line.entry);
        Ok(())
    }
}
