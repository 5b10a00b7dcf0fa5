//! The catalogue connects storage to search: it keeps each bank's CRDT state and the search indexes over all lessons.
//!
//! It is derived entirely from the store and updated as records become durable. Given a directory, it saves a snapshot
//! that the next open maps, replaying only newer values. Lesson bodies and most claims stay on disk and are read per
//! hit. A peer's lesson that contains a credential stays in the bank but is quarantined.

mod arrivals;
mod claims;
mod command_match;
mod disclosure;
mod duplicates;
mod embedders;
mod entries;
mod error_match;
mod governance;
mod indexing;
mod keys;
mod lifecycle;
mod maintenance;
mod query;
mod recall;
mod refresh;
mod remote;
mod rescan;
mod search;
pub(crate) mod snapshot;
mod state;
mod tags;
mod types;
mod versions;

use std::{
    collections::{BTreeSet, HashSet},
    io::ErrorKind,
    path::PathBuf,
};

use folklore_protocol::{AuthorId, BankId, Lesson, LessonId, Policy, Record, RecordId, Standing, State};
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};

pub use self::{
    embedders::{Embedding, Unembedded},
    keys::text_hash,
    lifecycle::{Opening, Preparation},
    query::Query,
    remote::{QueryOnly, RemoteHits, RemoteLesson},
    types::{Explained, FindError, Hit, Listed, Offered, Recalled, Wish},
};
use self::{maintenance::Maintenance, state::Inner};
use crate::{
    learn,
    redact::{Classes, fires},
    run::Run,
    search::{embed::EmbedderIdentity, index::SlotSet, recall::erase_in_closed_spaces},
    storage::{
        bank::{BankInfo, Store},
        error::ReadError,
    },
};

/// The name of the catalogue file in the vector directory.
const FILE: &str = "catalogue";

/// The searchable view of one store. Thread-safe; readers do not block each other.
pub struct Catalogue {
    store: Store,
    me: AuthorId,
    embedder: EmbedderIdentity,
    /// The directory of the vectors and the catalogue file; `None` keeps everything in memory.
    vectors: Option<PathBuf>,
    inner: RwLock<Inner>,
    /// Serialises opening and erasing vector spaces. Lock order: before `inner`.
    spaces: Mutex<()>,
    erasure: disclosure::ErasureLocks,
    maintenance: Maintenance,
    opening: Opening,
}

// Keeps the public type unwind safe: `parking_lot` locks lack these auto traits.
impl std::panic::UnwindSafe for Catalogue {}
impl std::panic::RefUnwindSafe for Catalogue {}

/// The error of an incomplete erasure: the forgotten lessons are no longer searchable, but their vectors or index terms
/// may remain on disk.
#[derive(Debug, Clone, Default, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.lines().join("; "))]
pub struct TracesLeft {
    /// One error message per embedder whose files may still contain the forgotten lessons' vectors.
    vectors: Vec<String>,
    /// The error message if the catalogue file, which has the lessons' index terms, could be neither rewritten nor
    /// removed.
    words: Option<String>,
}

impl TracesLeft {
    /// One user-facing warning per location that could not be erased.
    pub fn lines(&self) -> Vec<String> {
        let vectors = self.vectors.iter().map(|why| format!("the lesson's vectors may still be on disk: {why}"));
        let words = self.words.iter().map(|why| {
            format!("the catalogue file could not be rewritten ({why}) and may still contain the lesson's words")
        });
        vectors.chain(words).collect()
    }
}

impl Catalogue {
    /// The identity of the built-in embedder.
    pub fn embedder(&self) -> &EmbedderIdentity {
        &self.embedder
    }

    /// Adds an empty bank.
    pub fn open_bank(&self, info: BankInfo) {
        self.write().open_bank(info);
    }

    /// The banks, ascending by id.
    pub fn banks(&self) -> Vec<BankInfo> {
        self.read().banks().map(|(_, bank_state)| bank_state.info.clone()).collect()
    }

    /// Indexes durable records of one bank and their lessons. Returns true if the bank's policy may have changed.
    pub fn learn(&self, bank: &BankId, records: &[Record], lessons: &[Lesson]) -> bool {
        let mut analyses = indexing::analyse(lessons);
        let mut inner = self.write();
        // The store refuses forgotten lessons too.
        analyses.retain(|analysis| !self.store.is_forgotten(&analysis.lesson.id()));
        let new = inner.add_lessons(&analyses);
        let mut touched: BTreeSet<LessonId> = lessons.iter().map(Lesson::id).collect();
        let policy_changed = records.iter().any(|record| record.claim().is_control());
        for record in records {
            touched.extend(inner.apply(&self.store, record));
        }
        if policy_changed {
            let number = inner.number(bank);
            if let Some(bank_state) = number.and_then(|number| inner.bank_states.get_mut(usize::from(number))) {
                bank_state.edition += 1;
            }
        }
        inner.refresh(&self.store, bank, touched);
        // Lesson bodies are shared between banks, so records in other banks may refer to the new ones.
        if !new.is_empty() {
            let others: Vec<BankId> = inner.banks().map(|(_, s)| s.info.id).filter(|other| other != bank).collect();
            for other in &others {
                let is_awaited =
                    |id: &LessonId| inner.bank_state(other).is_some_and(|state| state.claims.speaks_of(id));
                let awaited = new.iter().copied().filter(is_awaited).collect();
                inner.refresh(&self.store, other, awaited);
            }
        }
        self.vectors.iter().for_each(|dir| inner.entries.spill(dir));
        drop(inner);
        self.save_if_far_behind();
        policy_changed
    }

    /// Removes lessons that the store has forgotten: drops them from all indexes, overwrites their vectors (also those
    /// of unused embedders) and saves the catalogue file without their terms. Their claims stay. Also finishes
    /// interrupted erasures.
    ///
    /// # Errors
    /// Lists the files that could not be cleaned. The next open retries.
    pub fn forget(&self, lessons: &[LessonId]) -> Result<(), TracesLeft> {
        let _alone = self.lock_spaces();
        let owed = self.store.traces_owed();
        let mut left = TracesLeft::default();
        let mut inner = self.write();
        // Read under the lock, so that a lesson that is taught again concurrently is not removed.
        let forgotten = self.store.forgotten();
        // A snapshot from before a crash may still have lessons of an earlier erasure.
        lessons.iter().filter(|id| forgotten.contains(id)).chain(&forgotten).for_each(|id| {
            inner.forget(id);
            inner.cache.forget(id);
        });
        let ids: HashSet<[u8; 32]> = forgotten.into_iter().map(|id| id.0).collect();
        left.vectors.extend(inner.ranker.erase(&ids).err().map(|error| error.to_string()));
        let open: Vec<EmbedderIdentity> = inner.ranker.spaces_on_disk().cloned().collect();
        drop(inner);
        if let Some(vectors) = &self.vectors {
            left.vectors.extend(erase_in_closed_spaces(vectors, &open, &ids));
            if let Err(error) = self.save() {
                tracing::warn!(%error, "cannot save the catalogue file; removing it to erase forgotten words");
                let removed = std::fs::remove_file(vectors.join(FILE));
                left.words = removed.err().filter(|e| e.kind() != ErrorKind::NotFound).map(|_| error.to_string());
            }
        }
        if !left.vectors.is_empty() || left.words.is_some() {
            return Err(left);
        }
        if let Some(owed) = owed.filter(|_| self.vectors.is_some()) {
            self.store.traces_gone(owed);
        }
        Ok(())
    }

    /// Whether the lesson's body is stored.
    pub fn holds(&self, id: &LessonId) -> bool {
        self.read().slot(id).is_some()
    }

    /// The bank's policy epoch, which increases whenever its roster may have changed.
    pub fn edition(&self, bank: &BankId) -> u64 {
        self.read().bank_state(bank).map_or(0, |s| s.edition)
    }

    /// Whether `author` has ever taught or withdrawn the lesson in `bank`.
    pub fn has_spoken(&self, bank: &BankId, id: &LessonId, author: &AuthorId) -> bool {
        let inner = self.read();
        inner.number(bank).is_some_and(|number| inner.has_spoken(&self.store, number, id, author))
    }

    /// The policy in force in a bank.
    pub fn policy(&self, bank: &BankId) -> Policy {
        self.read().bank_state(bank).map(|s| s.tally.policy()).unwrap_or_default()
    }

    /// The last valid sequence number of `author`, if the bank's owner revoked that author.
    pub fn revoked_after(&self, bank: &BankId, author: &AuthorId) -> Option<u64> {
        self.read().bank_state(bank)?.tally.revoked_after(author)
    }

    /// The number of stored lessons in a bank that are not withdrawn.
    pub fn lesson_count(&self, bank: &BankId) -> usize {
        self.read().bank_state(bank).map_or(0, |state| state.live.len())
    }

    /// Whether a lesson has a `Taught` claim in the bank that is still in effect.
    pub fn teaches(&self, bank: &BankId, id: &LessonId) -> bool {
        let inner = self.read();
        inner.number(bank).and_then(|number| inner.is_withdrawn_in(&self.store, number, id)) == Some(false)
    }

    /// All records about a lesson in a bank, ordered by author and sequence number. Cached ones come last.
    pub fn claims(&self, bank: &BankId, id: &LessonId) -> Result<Vec<Record>, ReadError> {
        Ok(self.claims_page(bank, id, 0, usize::MAX)?.0)
    }

    /// One page of [`Catalogue::claims`] and the total count. Reads only that page from disk.
    pub fn claims_page(
        &self,
        bank: &BankId,
        id: &LessonId,
        offset: usize,
        limit: usize,
    ) -> Result<(Vec<Record>, usize), ReadError> {
        let (page, cached, total) = {
            let inner = self.read();
            let claims = inner.number(bank).map(|number| inner.claims_of(number, id)).unwrap_or_default();
            let page: Vec<RecordId> = claims.iter().skip(offset).take(limit).map(|(.., id)| *id).collect();
            let cached = inner.cache.get(bank, id).into_iter().flat_map(|entry| &entry.records);
            let cached: Vec<_> = cached.filter(|it| claims.iter().all(|(.., stored)| *stored != it.id())).collect();
            let rest = cached.iter().skip(offset.saturating_sub(claims.len())).take(limit - page.len());
            (page, rest.map(|record| Record::clone(record)).collect::<Vec<_>>(), claims.len() + cached.len())
        };
        let read: Result<Vec<Record>, ReadError> =
            page.iter().filter_map(|id| self.store.record(id).transpose()).chain(cached.into_iter().map(Ok)).collect();
        Ok((read?, total))
    }

    /// A lesson's state and standing in `bank`, or else in the bank with the lowest id that has records about it.
    pub fn standing(&self, id: &LessonId, bank: Option<&BankId>) -> Option<(BankId, State, Standing)> {
        let inner = self.read();
        inner.banks().filter(|(_, s)| bank.is_none_or(|b| *b == s.info.id)).find_map(|(number, bank_state)| {
            let (state, standing) = inner.state_and_standing(&self.store, number, id)?;
            Some((bank_state.info.id, state, standing))
        })
    }

    /// The redaction rule that quarantines a lesson, if any.
    pub fn kept_back_by(&self, id: &LessonId) -> Option<&'static str> {
        let inner = self.read();
        inner.slot(id).and_then(|slot| self.matching_rule(&inner, slot))
    }

    /// The lesson whose id is or begins with `prefix`.
    pub fn find(&self, prefix: &str) -> Result<LessonId, FindError> {
        let mut cached: Vec<_> = self.read().cache.ids().filter(|id| id.to_string().starts_with(prefix)).collect();
        match self.find_stored(prefix) {
            Ok(id) => cached.push(id),
            Err(FindError::None(_)) if !cached.is_empty() => {}
            error => return error,
        }
        cached.sort_unstable();
        cached.dedup();
        if let [id] = cached[..] { Ok(id) } else { Err(FindError::Several(prefix.into(), cached.len())) }
    }

    fn find_stored(&self, prefix: &str) -> Result<LessonId, FindError> {
        if let Ok(id) = prefix.parse::<LessonId>() {
            return if self.read().is_known(&id) { Ok(id) } else { Err(FindError::None(prefix.into())) };
        }
        // Padding with zero bits gives the lowest id with this prefix.
        let zeros = LessonId([0; 32]).to_string();
        let lowest = format!("{prefix}{}", zeros.get(prefix.len()..).unwrap_or_default());
        let lowest = lowest.parse().map_err(|_| FindError::None(prefix.into()))?;
        let inner = self.read();
        let ids = inner.entries.ascending(lowest, |_| true).filter_map(|slot| inner.entries.id(slot));
        let has_prefix = |id: &LessonId| id.to_string().starts_with(prefix);
        let mut matching: Vec<LessonId> = ids.take_while(has_prefix).collect();
        if matching.is_empty() {
            // Lessons whose body is withheld or erased.
            let claimed = inner.banks().flat_map(|(_, bank)| bank.claims.lessons_from(lowest).take_while(has_prefix));
            matching.extend(claimed.collect::<BTreeSet<_>>());
        }
        match matching[..] {
            [] => Err(FindError::None(prefix.into())),
            [id] => Ok(id),
            _ => Err(FindError::Several(prefix.into(), matching.len())),
        }
    }

    /// One page of lessons in id order, without withdrawn and quarantined ones, and the total count.
    pub fn list(&self, options: &Wish, offset: usize, limit: usize) -> Result<(Vec<Listed>, usize), ReadError> {
        let (inner, reads) = (self.read(), self.store.watch_reads());
        let only = options.bank.as_ref().map(|bank| inner.number(bank).unwrap_or(u16::MAX));
        let mut listed = SlotSet::default();
        inner
            .banks()
            .filter(|(number, _)| only.is_none_or(|only| only == *number))
            .for_each(|(_, bank)| listed.add(&bank.listed));
        let matching = inner.filtered(&listed, &Wish { exclude: Vec::new(), ..options.clone() }, &BTreeSet::new());
        let slots = inner.entries.ascending(LessonId([0; 32]), |slot| matching.contains(*slot));
        let mut page = Vec::new();
        for slot in slots.take(matching.len()).skip(offset).take(limit) {
            let Some(entry) = inner.entries.get(slot as usize) else { continue };
            let Some((state, standing)) = inner.best_view(&self.store, &entry, only) else { continue };
            let broken = self.matching_rule(&inner, slot);
            if let Some(lesson) = self.read_lesson(&entry.id).filter(|_| broken.is_none()) {
                page.push(Listed { lesson, state, standing });
            }
        }
        reads.check().map(|()| (page, matching.len()))
    }

    /// Reads a lesson from disk. Damage is logged and costs one hit instead of failing the query. Callers detect other
    /// failures with [`Store::watch_reads`].
    fn read_lesson(&self, id: &LessonId) -> Option<Lesson> {
        self.store.lesson(id).unwrap_or_else(|error| {
            tracing::error!(%error, lesson = %id, "cannot read a lesson");
            None
        })
    }

    fn read(&self) -> RwLockReadGuard<'_, Inner> {
        // The lock does not poison: a panicking writer at worst leaves one lesson unindexed.
        self.inner.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, Inner> {
        self.inner.write()
    }
}

/// Hashes a task, ignoring case and white space.
fn task_key(task: &str) -> u64 {
    let plain = task.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase();
    let hash = blake3::hash(plain.as_bytes());
    u64::from_le_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}

/// The task keys of lessons learned from `tasks`: each task verbatim, and in the general form that extraction gives it.
fn excluded_tasks(tasks: &[String]) -> BTreeSet<u64> {
    let general = |task: &String| learn::task::general(&Run { task: task.clone(), ..Run::default() });
    tasks.iter().flat_map(|task| [task_key(task), task_key(&general(task))]).collect()
}

/// Whether lessons in this state are excluded from all results.
fn is_hidden(state: State) -> bool {
    matches!(state, State::Withdrawn | State::Quarantined)
}

/// The rule that matches the first credential in a lesson. A credential quarantines the whole lesson; personal data
/// does not, because it is redacted on display.
pub fn secret_in(lesson: &Lesson) -> Option<&'static str> {
    let f = lesson.fields();
    let texts = [&f.title, &f.applies_when, &f.not_when, &f.content, &f.task, &f.domain];
    texts.into_iter().chain(&f.tags).find_map(|text| fires(text, Classes::CREDENTIAL))
}

#[cfg(test)]
mod tests;
