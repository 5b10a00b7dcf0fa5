//! The log of a home's erasures, which a restore repeats on a backup that was taken before them.
//!
//! It has ids and hashes, and no text. `restore` marks the entries that the backup lacks as due, and the daemon carries
//! them out before it serves the restored home. They never apply to anything else, so later runs are safe from them.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Write},
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use folklore_api::{ApiResult, TimeMs};
use folklore_config::private_files::{self as files, FileError};
use folklore_events::NameHash;
use folklore_ingest::SourceId;
use folklore_os::{file, private};
use folklore_protocol::{BankId, LessonId};
use folklore_scope::Environment;
use folklore_store::integrity::{self, Flaw};
use serde::{Deserialize, Serialize};

pub(super) const FILE: &str = "erasures.jsonl";
const SALT_BYTES: usize = 16;

/// What one erasure has selected.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Erasure {
    /// These find what the backup has in another form, or what had expired when the erasure ran.
    pub words: Vec<Fingerprint>,
    /// Finished runs, imported cases and cases for precedents.
    pub sources: BTreeSet<SourceId>,
    pub conversations: BTreeSet<String>,
    /// The [hashes](session_hash) of the conversations' sessions, by which waiting events and traces are found.
    pub sessions: BTreeSet<String>,
    /// The ids of recorded runs, which may be open in the backup, and the [hashes](state_hash) of state logs' keys.
    pub run_logs: BTreeSet<String>,
    /// The [hashes](run_name_hash) of the runs' names, for which grades may wait at other sites.
    pub run_names: BTreeSet<String>,
    /// The times of the imports that were undone.
    pub imports: BTreeSet<u64>,
    pub lessons: ErasedLessons,
    /// The lessons that were erased on this node alone.
    pub forgotten: BTreeSet<LessonId>,
}

/// The lessons that go with some runs or words, at every member.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ErasedLessons {
    pub all: BTreeSet<LessonId>,
    /// The versions of rules that are declared lost. Their later versions go with them.
    pub lost: BTreeSet<LessonId>,
    /// The versions that return if another site turns out to have written the same text from its own runs.
    pub may_return: BTreeSet<LessonId>,
}

impl Erasure {
    fn merge(&mut self, other: Self) {
        let Self { words, sources, conversations, sessions, run_logs, run_names, imports, lessons, forgotten } = other;
        self.words.extend(Vec::from_iter(words.into_iter().filter(|it| !self.words.contains(it))));
        self.sources.extend(sources);
        self.conversations.extend(conversations);
        self.sessions.extend(sessions);
        self.run_logs.extend(run_logs);
        self.run_names.extend(run_names);
        self.imports.extend(imports);
        self.lessons.all.extend(lessons.all);
        self.lessons.lost.extend(lessons.lost);
        self.lessons.may_return.extend(lessons.may_return);
        self.forgotten.extend(forgotten);
    }

    fn spare_lessons(&mut self, is_spared: impl Fn(&LessonId) -> bool) {
        let ErasedLessons { all, lost, may_return } = &mut self.lessons;
        for lessons in [all, lost, may_return, &mut self.forgotten] {
            lessons.retain(|id| !is_spared(id));
        }
    }
}

pub fn session_hash(session: &str) -> String {
    short_hash(&[b"session", session.as_bytes()])
}

pub fn run_name_hash(bank: &BankId, environment: Environment, name: &NameHash) -> String {
    short_hash(&[format!("run name in {bank} {environment}").as_bytes(), &name.0])
}

pub fn state_hash(bank: BankId, key: &str) -> String {
    short_hash(&[bank.to_string().as_bytes(), key.as_bytes()])
}

fn short_hash(parts: &[&[u8]; 2]) -> String {
    let hash = blake3::Hasher::new().update(parts[0]).update(parts[1]).finalize();
    HEXLOWER.encode(&hash.as_bytes()[..16])
}

/// Recognises a text within a longer one, and does not show it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint {
    salt: String,
    hash: String,
    bytes: usize,
    /// The wrapping sum of the text's bytes, which saves hashing at most places.
    sum: u8,
    /// Whether the text has no spaces, and is to be found in texts from which they were removed.
    pub ignores_spaces: bool,
}

impl Fingerprint {
    pub fn of(text: &str, ignores_spaces: bool) -> io::Result<Self> {
        let mut salt = [0; SALT_BYTES];
        getrandom::fill(&mut salt).map_err(|error| io::Error::other(error.to_string()))?;
        let salt = HEXLOWER.encode(&salt);
        Ok(Self {
            hash: short_hash(&[salt.as_bytes(), text.as_bytes()]),
            salt,
            bytes: text.len(),
            sum: text.bytes().fold(0, u8::wrapping_add),
            ignores_spaces,
        })
    }

    pub fn is_in(&self, text: &str) -> bool {
        let text = text.as_bytes();
        let mut sum = 0_u8;
        for (last, &byte) in text.iter().enumerate() {
            sum = sum.wrapping_add(byte);
            let Some(first) = (last + 1).checked_sub(self.bytes).filter(|first| *first <= last) else { continue };
            if sum == self.sum && short_hash(&[self.salt.as_bytes(), &text[first..=last]]) == self.hash {
                return true;
            }
            sum = sum.wrapping_sub(text[first]);
        }
        false
    }
}

#[derive(Serialize, Deserialize)]
struct Entry {
    id: u64,
    at_ms: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_due: bool,
    erasure: Erasure,
}

/// The erasures that a restored home has yet to repeat, as one.
pub struct Due {
    pub erasure: Erasure,
    /// The time of the latest. What has begun since then is not from the backup.
    pub until: TimeMs,
}

pub struct ErasureLog(PathBuf);

impl ErasureLog {
    pub fn of(home: &Path) -> Self {
        Self(home.join(FILE))
    }

    /// Does `work`, which carries out `erasure`. Also returns a warning if a restore would undo it.
    ///
    /// The first entry outlasts a crash. The second is missing from a backup that was being written meanwhile, and may
    /// fit on a disk that was full.
    pub fn record<T>(&self, erasure: &Erasure, work: impl FnOnce() -> ApiResult<T>) -> ApiResult<(T, Option<String>)> {
        let before = self.append(erasure);
        let done = work()?;
        let warning = before.or(self.append(erasure)).err().map(|error| {
            format!(
                "the erasure is not logged, so a restore would undo it ({error}): free some space, and replace the \
                 earlier backups"
            )
        });
        Ok((done, warning))
    }

    /// The time of the latest erasure of a run that had one of these [names](run_name_hash).
    pub fn latest_of_names(&self, hashes: &[String]) -> Result<Option<TimeMs>, FileError> {
        let content = files::read(&self.0)?.unwrap_or_default();
        // Each attempt of a waiting grade asks, so only the lines that have a hash are parsed.
        let has_name = |line: &&[u8]| {
            let line = String::from_utf8_lossy(line);
            hashes.iter().any(|hash| line.contains(hash.as_str()))
        };
        let lines = Vec::from_iter(integrity::lines(&content).filter(has_name)).concat();
        Ok(integrity::decode_appended::<Entry>(&self.0, &lines).iter().map(|entry| TimeMs(entry.at_ms)).max())
    }

    fn append(&self, erasure: &Erasure) -> Result<(), FileError> {
        files::at(&self.0, || {
            let id = getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?;
            let entry = Entry { id, at_ms: TimeMs::now().0, is_due: false, erasure: erasure.clone() };
            // The last line may be incomplete.
            let line = [b"\n".to_vec(), integrity::encode(&entry)?].concat();
            let mut log = private::options().append(true).create(true).open(&self.0)?;
            log.write_all(&line)?;
            log.sync_data()?;
            file::sync_parent(&self.0)
        })
    }

    fn entries(&self) -> Result<Vec<Entry>, FileError> {
        Ok(integrity::decode_appended(&self.0, &files::read(&self.0)?.unwrap_or_default()))
    }

    fn replace(&self, entries: &[Entry]) -> Result<(), FileError> {
        files::replace(&self.0, &files::at(&self.0, || files::json_lines(entries))?)
    }

    pub(super) fn is_intact(&self) -> bool {
        let has_flaw = |content: &[u8]| integrity::lines(content).any(|line| Flaw::of_appended_line(line).is_some());
        files::read(&self.0).is_ok_and(|content| !has_flaw(&content.unwrap_or_default()))
    }

    /// Adds the entries of `later` logs that this one lacks, as due, without a lesson that `was_taught_again`.
    pub(super) fn take_over(&self, later: &[Self], was_taught_again: impl Fn(&LessonId) -> bool) -> ApiResult<()> {
        let mut entries = BTreeMap::from_iter(self.entries()?.into_iter().map(|it| ((it.at_ms, it.id), it)));
        let known = entries.len();
        // `is_intact` reports a log that cannot be read.
        for mut entry in later.iter().flat_map(|log| log.entries().unwrap_or_default()) {
            // A home that has not repeated an erasure yet has its lessons from an earlier backup.
            if !entry.is_due {
                entry.erasure.spare_lessons(&was_taught_again);
            }
            entry.is_due = true;
            entries.entry((entry.at_ms, entry.id)).or_insert(entry);
        }
        if entries.len() > known {
            self.replace(&Vec::from_iter(entries.into_values()))?;
        }
        Ok(())
    }

    pub fn due(&self) -> Result<Option<Due>, FileError> {
        let mut due = None;
        for entry in self.entries()?.into_iter().filter(|entry| entry.is_due) {
            let due = due.get_or_insert_with(|| Due { erasure: Erasure::default(), until: TimeMs(0) });
            due.erasure.merge(entry.erasure);
            due.until = TimeMs(due.until.0.max(entry.at_ms));
        }
        Ok(due)
    }

    /// Call this before the daemon takes requests, which may append.
    pub fn mark_repeated(&self) -> Result<(), FileError> {
        let entries = self.entries()?.into_iter().map(|entry| Entry { is_due: false, ..entry });
        self.replace(&Vec::from_iter(entries))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_finds_its_text_at_any_place_and_no_rearrangement() {
        let fingerprint = Fingerprint::of("änn lee", false).unwrap();
        for text in ["änn lee", "änn lee wrote", "to änn lee"] {
            assert!(fingerprint.is_in(text), "{text}");
        }
        for text in ["", "änn le", "lee änn"] {
            assert!(!fingerprint.is_in(text), "{text}");
        }
    }
}
