//! Keeps the [`RecentValues`] in a file, so that a lesson loses the same values after a restart.
//!
//! The file has the short hashes that a conversation's markers have, and no value's text. A write survives the end of
//! the process at once, and a power cut after [`ValueLog::sync`]. No sync runs under the lock, which every step takes.

use std::{
    collections::HashSet,
    path::{Path, PathBuf},
};

use folklore_config::private_files::{self, FileError};
use folklore_fixes::ErrorSignature;
use folklore_privacy::{RecentValue, RecentValues};
use folklore_stats::LineLog;
use folklore_store::run::Step;
use parking_lot::Mutex;

/// A longer file is rewritten without its repeated and evicted values.
const MAX_LINES: usize = 4_096;

pub struct ValueLog {
    path: PathBuf,
    state: Mutex<State>,
}

struct State {
    recent: RecentValues,
    log: LineLog,
    /// The keys of the conversations that may have a line in the file.
    conversations: HashSet<u32>,
}

impl ValueLog {
    pub(crate) fn open(home: &Path) -> Self {
        let path = home.join("episodes").join("values.jsonl");
        let (log, values) = LineLog::open::<RecentValue>(path.clone());
        let mut state = State { recent: RecentValues::default(), log, conversations: HashSet::new() };
        for value in values {
            state.insert(value);
        }
        Self { path, state: Mutex::new(state) }
    }

    /// A copy, so that no step waits while a lesson is redacted.
    pub fn recent(&self) -> RecentValues {
        self.state.lock().recent.clone()
    }

    /// Remembers the values that a step supplies. Returns whether the caller must [sync](Self::sync).
    pub fn note_step(&self, conversation: &str, step: &Step, previous_error: Option<&ErrorSignature>) -> bool {
        let values = RecentValue::in_step(key_of(conversation), step, previous_error);
        let mut state = self.state.lock();
        state.recent.note_harmless(step);
        state.add(&values)
    }

    /// Durably remembers the credentials in a recorded run's text. The run keeps only their placeholders.
    pub fn note_unredacted(&self, run: &str, text: &str) -> Result<(), FileError> {
        self.add_durably(&RecentValue::in_unredacted(key_of(run), text))
    }

    /// Durably remembers the credentials in a recorded run's call that no pattern has matched.
    pub fn note_call(&self, run: &str, call: &Step) -> Result<(), FileError> {
        let mut values = RecentValue::in_step(key_of(run), call, None);
        values.retain(RecentValue::is_credential);
        self.add_durably(&values)
    }

    fn add_durably(&self, values: &[RecentValue]) -> Result<(), FileError> {
        let needs_sync = self.state.lock().add(values);
        if needs_sync { self.sync() } else { Ok(()) }
    }

    /// Removes a conversation's values from the file. They stay in memory, because its agent may still teach.
    pub fn erase(&self, conversation: &str) -> Result<(), FileError> {
        let key = key_of(conversation);
        let mut state = self.state.lock();
        if !state.conversations.contains(&key) {
            return Ok(());
        }
        state.recent.mark_erased(key);
        if let Err(error) = state.rewrite() {
            // Erasure must also work on a full disk. The next step writes the other values again.
            tracing::warn!(%error, "cannot rewrite the hashes of supplied values, so their file is deleted");
            private_files::remove(&self.path)?;
        }
        drop(state);
        self.sync()
    }

    pub fn sync(&self) -> Result<(), FileError> {
        private_files::sync(&self.path)
    }
}

impl State {
    /// Returns whether the value is a new credential.
    fn insert(&mut self, value: RecentValue) -> bool {
        self.conversations.extend(value.conversation);
        let is_credential = value.is_credential();
        self.recent.insert(value) && is_credential
    }

    /// Returns whether a power cut could now lose a credential. The next call repeats a write that fails.
    fn add(&mut self, values: &[RecentValue]) -> bool {
        let is_saved = self.log.is_intact() || self.conversations.is_empty();
        if values.is_empty() && is_saved {
            return false;
        }
        let mut needs_sync = false;
        for value in values {
            needs_sync |= self.insert(value.clone());
        }
        let written = if self.log.is_intact() && self.log.lines + values.len() <= MAX_LINES {
            self.log.append(values, false)
        } else {
            needs_sync = self.recent.values().any(RecentValue::is_credential);
            self.rewrite()
        };
        if let Err(error) = written {
            tracing::warn!(%error, "cannot save the hashes of supplied values; after a restart, a lesson may repeat them");
            return false;
        }
        needs_sync
    }

    fn rewrite(&mut self) -> Result<(), FileError> {
        let kept: Vec<&RecentValue> = self.recent.values().filter(|value| value.conversation.is_some()).collect();
        self.log.replace_unsynced(&kept)?;
        self.conversations = kept.iter().filter_map(|value| value.conversation).collect();
        Ok(())
    }
}

/// A run's name may be a customer's, so the file has only its hash.
fn key_of(conversation: &str) -> u32 {
    let [a, b, c, d, ..] = *blake3::hash(conversation.as_bytes()).as_bytes();
    u32::from_le_bytes([a, b, c, d])
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn note(log: &ValueLog, conversation: &str, action: &str) -> bool {
        log.note_step(conversation, &Step { action: action.into(), ..Step::default() }, None)
    }

    fn values(log: &ValueLog) -> Vec<RecentValue> {
        log.recent().values().cloned().collect()
    }

    #[test]
    fn ids_evict_no_credential_and_the_file_stays_bounded() {
        let home = tempfile::tempdir().unwrap();
        let log = ValueLog::open(home.path());
        assert!(note(&log, "first", "DB_PW=sunflower ./seed"));
        assert!(!note(&log, "first", "DB_PW=sunflower ./seed"), "a known credential needs no sync");
        let password = values(&log).remove(0);
        let ids: Vec<String> = (0..MAX_LINES).map(|n| format!("redacted-{n:012}")).collect();
        for batch in ids.chunks(100) {
            note(&log, "second", &format!("./show {}", batch.join(" ")));
        }
        assert!(values(&log).contains(&password));
        assert_eq!(values(&log).len(), 257);
        assert_eq!(values(&ValueLog::open(home.path())), values(&log));
        let file = fs::read_to_string(&log.path).unwrap();
        assert!(file.lines().count() <= MAX_LINES && !file.contains("sunflower"));
    }

    #[test]
    fn an_erased_conversations_values_stay_only_in_memory() {
        let home = tempfile::tempdir().unwrap();
        let log = ValueLog::open(home.path());
        note(&log, "kept", "DB_PW=sunflower ./seed");
        let kept = values(&log);
        note(&log, "erased", "DB_PW=marigold ./seed");
        let log = ValueLog::open(home.path());
        log.erase("erased").unwrap();
        assert_eq!(values(&log).len(), 2);
        assert_eq!(values(&ValueLog::open(home.path())), kept);
    }

    #[test]
    fn the_next_step_repeats_a_failed_write() {
        let home = tempfile::tempdir().unwrap();
        let log = ValueLog::open(home.path());
        fs::create_dir_all(&log.path).unwrap();
        note(&log, "first", "DB_PW=sunflower ./seed");
        fs::remove_dir(&log.path).unwrap();
        assert!(note(&log, "first", "ls"));
        assert_eq!(values(&ValueLog::open(home.path())).len(), 1);
    }
}
