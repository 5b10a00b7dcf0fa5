//! Remembers what reflection has covered and counted, so that nothing is paid for or counted twice.
//!
//! It maps hashes to numbers, and is spread over settings of the store. An entry can therefore be written atomically
//! with a job, is part of a backup, and holds no text.

use std::{collections::BTreeMap, path::Path};

use folklore_ingest::SourceId;
use folklore_protocol::{BankId, LessonId, RecordId};
use folklore_store::storage::{bank::Store, jobs::Settings};

/// There are 256 buckets. A full one forgets its oldest entry.
const BUCKET_ENTRIES: usize = 1_024;
const KEY_BYTES: usize = 8;
const ENTRY_BYTES: usize = KEY_BYTES + size_of::<u64>();

pub(crate) type Key = [u8; KEY_BYTES];

/// The steps of a transcript that are queued or done.
pub(crate) fn covered(bank: &BankId, transcript: &str) -> Key {
    key(&format!("covered {bank} {transcript}"))
}

/// The grade that a transcript had when it was selected for a reflection, or passed over.
pub(crate) fn graded(bank: &BankId, transcript: &str) -> Key {
    key(&format!("graded {bank} {transcript}"))
}

/// The steps of a run whose replies have gone into a search for complaints.
pub(crate) fn replies_read(bank: &BankId, run: &str) -> Key {
    key(&format!("replies read {bank} {run}"))
}

/// Set if hooks recorded a session, whose transcript then needs no reflection of its own.
pub(crate) fn followed(bank: &BankId, session: &str) -> Key {
    key(&format!("followed {bank} {session}"))
}

/// Set once a session has added or confirmed a lesson.
pub(crate) fn counted(bank: &BankId, session: &str, lesson: &LessonId) -> Key {
    key(&format!("counted {bank} {session} {lesson}"))
}

/// Set if a reflection on a session's task wrote a lesson.
pub(crate) fn written(bank: &BankId, session: &str, task: &str, lesson: &LessonId) -> Key {
    key(&format!("written {bank} {session} {lesson} {task}"))
}

/// Set if every lesson that reflection has written from a source is linked to that source in [`LessonSources`].
///
/// [`LessonSources`]: crate::learning::ingest::LessonSources
pub(crate) fn linked(source: &SourceId) -> Key {
    key(&format!("linked {source}"))
}

/// The [`fingerprint`] of the latest request's corrections for a transcript.
pub(crate) fn corrected(bank: &BankId, transcript: &str) -> Key {
    key(&format!("corrected {bank} {transcript}"))
}

/// The [`fingerprint`] of the rejections and complaints that the writer has got with a transcript.
pub(crate) fn objected(bank: &BankId, transcript: &str) -> Key {
    key(&format!("objected {bank} {transcript}"))
}

/// Set for a run that was given its site's exception, to the [`fingerprint`] of its listed rejections and complaints.
pub(crate) fn follows_exception(bank: &BankId, transcript: &str) -> Key {
    key(&format!("follows exception {bank} {transcript}"))
}

/// Set once the writer has answered a prompt in which a run was new.
pub(crate) fn read(run: &SourceId) -> Key {
    key(&format!("read {run}"))
}

/// A text as a value, which is never zero.
pub(crate) fn fingerprint(text: &str) -> u64 {
    u64::from_le_bytes(key(text)).max(1)
}

/// Set once a reflection has reported on a lesson that a session was given.
pub(crate) fn reported(bank: &BankId, session: &str, lesson: &LessonId) -> Key {
    key(&format!("reported {bank} {session} {lesson}"))
}

/// The end of the conversation that a lesson was written from, in milliseconds.
pub(crate) fn dated(bank: &BankId, lesson: &LessonId) -> Key {
    key(&format!("dated {bank} {lesson}"))
}

/// Set once a failed transcript is queued for a guess.
pub(crate) fn guessed(bank: &BankId, transcript: &str) -> Key {
    key(&format!("guessed {bank} {transcript}"))
}

/// The state of the kept run with this file name, until the writer has read it.
pub(crate) fn held(file: &str) -> Key {
    key(&format!("held {file}"))
}

/// Set once the imported cases in a file have been offered to the writer.
pub(crate) fn offered(file: &Path) -> Key {
    key(&format!("offered {}", file.file_name().unwrap_or_default().display()))
}

/// Set once these cases, which are only some of their file's, have been offered to the writer.
pub(crate) fn offered_part(file: &Path, cases: impl Iterator<Item = SourceId>) -> Key {
    let ids = Vec::from_iter(cases.map(|id| id.to_string()));
    key(&format!("offered {} {}", file.file_name().unwrap_or_default().display(), ids.join(" ")))
}

/// Set once a lesson is queued for its revision.
pub(crate) fn revised(bank: &BankId, lesson: &LessonId) -> Key {
    key(&format!("revised {bank} {lesson}"))
}

/// Set once two rules are queued for a merge.
pub(crate) fn merged([one, other]: &[LessonId; 2]) -> Key {
    key(&format!("merged {one} {other}"))
}

/// Set if the rule that one of this node's is merged into needs no verification, or has had it.
pub(crate) fn verified(own: &LessonId) -> Key {
    key(&format!("verified {own}"))
}

/// Set once the remaining runs of a rule that was erased with another run are queued.
pub(crate) fn relearned(lesson: &LessonId) -> Key {
    key(&format!("relearned {lesson}"))
}

/// Set if a person has undone what this grade of a run may have taught.
pub(crate) fn set_aside(run: &SourceId, graded_ms: u64) -> Key {
    key(&format!("set aside {run} {graded_ms}"))
}

/// Set if a person has undone what an import's cases may have taught a project.
pub(crate) fn import_set_aside(stamp_ms: u64, project: Option<&String>) -> Key {
    key(&format!("import set aside {stamp_ms} {}", project.map_or("", String::as_str)))
}

/// Set once the grades behind so many `undone` versions of a rollback are set aside.
pub(crate) fn rolled_back(revision: &RecordId, undone: usize) -> Key {
    key(&format!("rolled back {revision} {undone}"))
}

/// The number of a removed rule's versions that were known when the grades behind them were set aside.
pub(crate) fn removed(lesson: &LessonId, at_ms: u64) -> Key {
    key(&format!("removed {lesson} {at_ms}"))
}

/// When a rule was last erased together with one of its runs, in milliseconds.
pub(crate) fn last_loss() -> Key {
    key("last loss")
}

/// Set once an unanswered episode has had its conversation reflected on early.
pub(crate) fn hastened(episode: &str) -> Key {
    key(&format!("hastened {episode}"))
}

fn key(text: &str) -> Key {
    blake3::hash(text.as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default()
}

/// The stored ledger, with changes that are not written yet.
pub(crate) struct Ledger<'a> {
    store: &'a Store,
    changed: BTreeMap<String, Vec<u8>>,
    /// The earlier value for each change, which the undo of an import restores.
    pub before: Vec<(Key, u64)>,
}

impl<'a> Ledger<'a> {
    pub fn new(store: &'a Store) -> Self {
        Self { store, changed: BTreeMap::new(), before: Vec::new() }
    }

    /// Zero for an unknown key.
    pub fn get(&self, key: &Key) -> u64 {
        let bucket = self.bucket(key);
        let entry = bucket.as_chunks::<ENTRY_BYTES>().0.iter().find(|entry| entry.starts_with(key));
        entry.and_then(|entry| entry.last_chunk()).map_or(0, |value| u64::from_le_bytes(*value))
    }

    /// Zero removes the entry.
    pub fn set(&mut self, key: &Key, value: u64) {
        self.before.push((*key, self.get(key)));
        let mut entries = self.bucket(key).as_chunks::<ENTRY_BYTES>().0.to_vec();
        entries.retain(|entry| !entry.starts_with(key));
        entries.drain(..entries.len().saturating_sub(BUCKET_ENTRIES - 1));
        let mut bucket = entries.concat();
        if value != 0 {
            bucket.extend(key);
            bucket.extend(value.to_le_bytes());
        }
        self.changed.insert(bucket_name(key), bucket);
    }

    /// The settings that the caller must write.
    pub fn into_settings(self) -> Settings {
        self.changed.into_iter().collect()
    }

    fn bucket(&self, key: &Key) -> Vec<u8> {
        let name = bucket_name(key);
        self.changed.get(&name).cloned().or_else(|| self.store.setting(&name)).unwrap_or_default()
    }
}

fn bucket_name(key: &Key) -> String {
    format!("reflected:{:02x}", key[0])
}
