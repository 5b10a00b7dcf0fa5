//! The least-recently-used cache of the lessons that a query-only member recalled.
//!
//! It lives outside the store, which never drops a record. Each lesson is one file, whose modification time is its last
//! use. Files are verified when read, and a damaged one is deleted.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use folklore_os::{Replacement, private};
use folklore_protocol::{BankId, Lesson, LessonId, Record, UnverifiedRecord, canonical};

use crate::{
    phrases::{Haystack, PhraseHash},
    search::{
        embed::BuiltinEmbedder,
        recall::{Passages, RankOptions, Ranker, gate::Gate},
    },
};

const MAX_FILE_BYTES: usize = 1024 * 1024;

#[derive(Clone)]
pub(super) struct Cached {
    pub lesson: Lesson,
    pub records: Vec<Record>,
    used: SystemTime,
}

struct BankCache {
    /// By the ranker's slot. Slots are reused.
    entries: Vec<Option<Cached>>,
    slots: BTreeMap<LessonId, usize>,
    phrases: BTreeSet<(PhraseHash, usize)>,
    ranker: Ranker,
}

#[derive(Default)]
pub(super) struct Cache {
    /// `None` keeps the cache in memory.
    dir: Option<PathBuf>,
    banks: BTreeMap<BankId, BankCache>,
}

impl Cache {
    /// Loads the lessons that pass `keep`, and deletes all other files.
    pub(super) fn open(dir: &Path, keep: impl Fn(&BankId, &LessonId) -> bool) -> Self {
        let mut cache = Self { dir: Some(dir.to_owned()), ..Self::default() };
        for path in fs::read_dir(dir).into_iter().flatten().flatten().map(|file| file.path()) {
            let belongs = |bank: &BankId, id: &LessonId| keep(bank, id) && path.ends_with(file_name(bank, id));
            match read(&path).filter(|(bank, entry)| belongs(bank, &entry.lesson.id())) {
                Some((bank, entry)) => cache.index(bank, entry),
                None => delete(&path),
            }
        }
        cache
    }

    pub fn get(&self, bank: &BankId, id: &LessonId) -> Option<&Cached> {
        let cache = self.banks.get(bank)?;
        cache.entries.get(*cache.slots.get(id)?)?.as_ref()
    }

    pub fn lesson(&self, id: &LessonId) -> Option<&Lesson> {
        self.banks.keys().find_map(|bank| self.get(bank, id)).map(|entry| &entry.lesson)
    }

    /// The ids in every bank.
    pub fn ids(&self) -> impl Iterator<Item = LessonId> {
        self.banks.values().flat_map(|cache| cache.slots.keys().copied())
    }

    pub(super) fn of_bank(&self, bank: &BankId) -> impl Iterator<Item = &Cached> {
        self.banks.get(bank).into_iter().flat_map(|cache| cache.entries.iter().flatten())
    }

    /// The lessons that may have a phrase in `text`, once for each such phrase.
    pub(super) fn phrase_candidates(&self, text: &Haystack) -> Vec<LessonId> {
        let mut found = Vec::new();
        for cache in self.banks.values().filter(|cache| !cache.phrases.is_empty()) {
            let postings = |hash: PhraseHash| cache.phrases.range((hash, 0)..=(hash, usize::MAX));
            for (_, hash) in text.probe(|hash| postings(hash).next().is_some()) {
                let entries = postings(hash).filter_map(|(_, slot)| cache.entries.get(*slot)?.as_ref());
                found.extend(entries.map(|entry| entry.lesson.id()));
            }
        }
        found
    }

    /// Up to `k` lessons that pass `admits`, most similar first.
    pub(super) fn nearest(
        &self,
        bank: &BankId,
        query: &Passages,
        (k, min_score): (usize, Option<f32>),
        admits: impl Fn(&Lesson) -> bool,
    ) -> Vec<&Cached> {
        let Some(cache) = self.banks.get(bank) else { return Vec::new() };
        let entry = |slot: u32| cache.entries.get(slot as usize)?.as_ref();
        let slots = (0..cache.entries.len() as u32).filter(|slot| entry(*slot).is_some_and(|it| admits(&it.lesson)));
        let filter = slots.collect();
        let options = RankOptions { k, min_score, filter: Some(&filter), blames_filter: false, ..Default::default() };
        cache.ranker.rank_passages(query, None, &options, &[]).hits.iter().filter_map(|it| entry(it.slot()?)).collect()
    }

    /// Stores a lesson with these records. Unless `is_use`, a cached lesson keeps its place in the eviction order.
    pub(super) fn put(&mut self, bank: BankId, lesson: Lesson, records: Vec<Record>, is_use: bool) {
        let previous = self.get(&bank, &lesson.id()).filter(|_| !is_use);
        let entry = Cached { lesson, records, used: previous.map_or_else(SystemTime::now, |it| it.used) };
        if let Some(dir) = &self.dir {
            let path = dir.join(file_name(&bank, &entry.lesson.id()));
            if let Err(error) = write(dir, &path, &entry) {
                tracing::warn!(%error, path = %path.display(), "a lesson is cached only until the daemon stops");
                // The old file may lack a withdrawal.
                delete(&path);
            }
        }
        self.index(bank, entry);
    }

    fn index(&mut self, bank: BankId, entry: Cached) {
        let BankCache { entries, slots, phrases, ranker } = self.banks.entry(bank).or_insert_with(|| BankCache {
            entries: Vec::new(),
            slots: BTreeMap::new(),
            phrases: BTreeSet::new(),
            ranker: Ranker::new(Arc::new(BuiltinEmbedder::new()), Gate::BUILTIN),
        });
        let slot = *slots.entry(entry.lesson.id()).or_insert_with(|| {
            let slot = entries.iter().position(Option::is_none).unwrap_or(entries.len());
            entries.resize(entries.len().max(slot + 1), None);
            phrases.extend(PhraseHash::all(&entry.lesson).into_iter().map(|hash| (hash, slot)));
            // Without vectors, BM25 still finds the lesson.
            let _ = ranker.add(slot as u32, &entry.lesson.task, &entry.lesson.text());
            slot
        });
        entries[slot] = Some(entry);
    }

    /// Evicts the least recently used lessons of a bank beyond `capacity`.
    pub(super) fn trim(&mut self, bank: &BankId, capacity: usize) {
        let mut by_age: Vec<_> = self.of_bank(bank).map(|entry| (entry.used, entry.lesson.id())).collect();
        by_age.sort_unstable();
        by_age.iter().rev().skip(capacity).for_each(|(_, id)| self.evict(bank, id));
    }

    /// Evicts a lesson from every bank.
    pub fn forget(&mut self, id: &LessonId) {
        self.banks.keys().copied().collect::<Vec<_>>().iter().for_each(|bank| self.evict(bank, id));
    }

    pub(super) fn evict(&mut self, bank: &BankId, id: &LessonId) {
        let Some(cache) = self.banks.get_mut(bank) else { return };
        let Some(slot) = cache.slots.remove(id) else { return };
        if let Some(entry) = cache.entries[slot].take() {
            for hash in PhraseHash::all(&entry.lesson) {
                cache.phrases.remove(&(hash, slot));
            }
        }
        cache.ranker.remove(slot as u32);
        if let Some(dir) = &self.dir {
            delete(&dir.join(file_name(bank, id)));
        }
    }
}

/// A full bank id would grant access to anyone who sees the path, for example in a log.
fn file_name(bank: &BankId, id: &LessonId) -> String {
    format!("{:.16}-{id}", bank.to_string())
}

fn read(path: &Path) -> Option<(BankId, Cached)> {
    let (body, records) = canonical::decode::<(Vec<u8>, Vec<Vec<u8>>), MAX_FILE_BYTES>(&fs::read(path).ok()?).ok()?;
    let verified = records.iter().map(|bytes| UnverifiedRecord::parse(bytes).and_then(UnverifiedRecord::verify).ok());
    let (lesson, records) = (Lesson::from_bytes(&body).ok()?, verified.collect::<Option<Vec<Record>>>()?);
    Some((records.first()?.bank(), Cached { lesson, records, used: fs::metadata(path).ok()?.modified().ok()? }))
}

fn write(dir: &Path, path: &Path, entry: &Cached) -> io::Result<()> {
    private::create_dir(dir)?;
    let records: Vec<&[u8]> = entry.records.iter().map(|record| &**record.bytes()).collect();
    let bytes = canonical::encode(&(&**entry.lesson.bytes(), records));
    let staged = Replacement::via(&dir.join("staged"), path)?.with(&bytes)?;
    staged.file().set_modified(entry.used)?;
    staged.commit_unsynced().map(drop)
}

fn delete(path: &Path) {
    if let Some(error) = fs::remove_file(path).err().filter(|error| error.kind() != ErrorKind::NotFound) {
        tracing::warn!(%error, path = %path.display(), "cannot delete a cached lesson");
    }
}
