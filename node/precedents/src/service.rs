//! [`Precedents`], through which other crates keep, find and erase a site's cases.

use std::{collections::BTreeSet, path::Path, time::Duration};

use folklore_api::ApiResult;
use folklore_config::{Config, PrecedentSettings, private_files::FileError};
use folklore_store::storage::bank::Store;
use parking_lot::{Mutex, RecursiveRwLock};
use rayon::prelude::*;

use crate::{
    case::{Case, CaseAgent, CaseId},
    index::{CaseIndex, Query, Reader},
    line::Precedent,
    pool::Pool,
    replies::Replies,
    store::{CaseStore, KeptPrecedent, NewCase},
};

pub type Result<T> = std::result::Result<T, FileError>;

/// A site's cases. All calls may block.
pub struct Precedents {
    pub settings: PrecedentSettings,
    /// The setting `hooks.keep_seconds` if the operator has set it, which then limits the cases of conversations too.
    pub conversation_age: Option<Duration>,
    replies: Replies,
    /// Held during a whole change, and taken before `pool` and `index`. No search waits for the disk.
    pub(crate) store: Mutex<CaseStore>,
    pub(crate) pool: Mutex<Pool>,
    pub(crate) index: RecursiveRwLock<CaseIndex>,
    /// Has the texts of the other sites' cases.
    pub(crate) lessons: Option<Store>,
}

impl Precedents {
    /// Opens the cases even if precedents are off, because they must still expire and be erased.
    pub fn open(home: &Path, config: &Config) -> Self {
        let store = CaseStore::open(home);
        let mut index = CaseIndex::default();
        for kept in store.cases.values() {
            index.insert(kept.indexed.clone());
        }
        index.refresh();
        let hooks = config.sources.is_set("hooks.keep_seconds").then_some(&config.hooks);
        Self {
            settings: config.precedents.clone(),
            conversation_age: hooks.map(|hooks| Duration::from_secs(hooks.keep_seconds)),
            replies: Replies::open(home.join("episodes").join("prose.json")),
            store: Mutex::new(store),
            pool: Mutex::default(),
            index: RecursiveRwLock::new(index),
            lessons: None,
        }
    }

    /// Lets it read pooled cases.
    pub fn with_lessons(self, store: Store) -> Self {
        Self { lessons: Some(store), ..self }
    }

    /// Whether a grade may add a case or change one.
    pub fn is_in_use(&self) -> bool {
        self.settings.is_enabled() || !self.store.lock().cases.is_empty()
    }

    /// The nearest first.
    pub fn find(&self, query: &Query<'_>) -> Vec<Precedent> {
        if self.is_withheld_from(query.reader) {
            return Vec::new();
        }
        // A change that waits for a measurement must not hold up the searches behind it.
        self.index.read().precedents(query)
    }

    /// False if [`Self::find`] finds nothing for the reader, whatever its situation.
    pub fn may_find(&self, reader: Reader<'_>) -> bool {
        !self.is_withheld_from(reader) && self.index.read().has_cases_for(reader)
    }

    /// Notes a message that an agent has written.
    pub fn note_message(&self, agent: &CaseAgent, message: &str) {
        self.replies.note(agent, message);
    }

    /// Whether an agent would get precedents. No case is kept for any other.
    pub fn serves(&self, agent: &CaseAgent) -> bool {
        !self.is_withheld_from(Reader::like(agent))
    }

    /// Whether the reader gets none because it writes prose.
    pub fn is_withheld_from(&self, reader: Reader<'_>) -> bool {
        !self.settings.prose && self.replies.writes_prose(reader)
    }

    /// Whether [`Self::keep`] would change anything for a case.
    pub fn is_news(&self, case: &Case) -> bool {
        let kept = self.store.lock().cases.get(&case.id).map(|kept| (kept.fingerprint, kept.indexed.clone()));
        kept.map_or(!case.decisions.is_empty(), |(fingerprint, indexed)| {
            fingerprint != case.fingerprint() || self.pool.lock().set_aside.has(&indexed)
        })
    }

    /// Durably keeps some cases in place of their earlier versions. One that says nothing new keeps its time unless it
    /// is set aside, and one without decisions is erased. Returns how many are new or changed.
    pub fn keep(&self, cases: Vec<Case>) -> Result<usize> {
        let (cases, void): (Vec<_>, Vec<_>) = cases.into_iter().partition(|case| !case.decisions.is_empty());
        let mut new: Vec<NewCase> = if cases.len() > 1 {
            cases.into_par_iter().map(NewCase::of).collect()
        } else {
            cases.into_iter().map(NewCase::of).collect()
        };
        let mut store = self.store.lock();
        let pool = self.pool.lock();
        new.retain(|it| {
            let kept = store.cases.get(&it.case.id);
            kept.is_none_or(|kept| kept.fingerprint != it.fingerprint || pool.set_aside.has(&kept.indexed))
        });
        let count = new.len();
        let mut changed = Vec::from_iter(new.iter().map(|it| (it.case.id, it.pool_id)));
        changed.extend(new.iter().filter_map(|it| Some((it.case.id, store.cases.get(&it.case.id)?.pool_id))));
        store.add(new)?;
        for (id, pool_id) in changed {
            self.recount(&store, &pool, &id, pool_id);
        }
        drop(pool);
        self.erase_from(&mut store, &Vec::from_iter(void.iter().map(|case| case.id)))?;
        Ok(count)
    }

    /// A case of this site, or a pooled one of another.
    pub fn read(&self, id: &CaseId) -> ApiResult<Option<Case>> {
        match self.read_own(id)? {
            Some(case) => Ok(Some(case)),
            None => Ok(self.read_pooled(id)?),
        }
    }

    pub fn read_own(&self, id: &CaseId) -> Result<Option<Case>> {
        self.store.lock().read(id)
    }

    /// The kept cases for which `is_wanted` holds.
    pub fn select(&self, mut is_wanted: impl FnMut(&KeptPrecedent) -> bool) -> Vec<CaseId> {
        self.store.lock().cases.iter().filter(|(_, kept)| is_wanted(kept)).map(|(id, _)| *id).collect()
    }

    /// The kept cases whose runs had this name, or else the one whose id begins so.
    pub fn named(&self, name: &str) -> Vec<CaseId> {
        let named = self.select(|kept| kept.origin.name() == Some(name));
        if named.is_empty() { Vec::from_iter(self.with_prefix(name)) } else { named }
    }

    pub fn with_prefix(&self, prefix: &str) -> Option<CaseId> {
        let (lowest, highest) = CaseId::range_of(prefix)?;
        let own = self.store.lock().cases.range(lowest..=highest).next().map(|(id, _)| *id);
        own.or_else(|| self.pool.lock().between(lowest, highest).next().map(|((id, _), _)| *id))
    }

    /// The cases in the file at `path` for which `has_words` holds.
    pub fn with_words(&self, path: &Path, has_words: impl Fn(&str) -> bool) -> Result<Vec<CaseId>> {
        Ok(self.store.lock().find(path, has_words)?.0)
    }

    /// Durably erases those cases, and any other such line of the file.
    pub fn erase_words(&self, path: &Path, has_words: impl Fn(&str) -> bool) -> Result<()> {
        let mut store = self.store.lock();
        store.erase_replaced()?;
        let (ids, damaged) = store.find(path, has_words)?;
        store.erase_damaged(&damaged)?;
        self.erase_from(&mut store, &ids)
    }

    /// Durably erases those of the cases that are kept.
    pub fn erase(&self, ids: &[CaseId]) -> Result<()> {
        self.erase_from(&mut self.store.lock(), ids)
    }

    fn erase_from(&self, store: &mut CaseStore, ids: &[CaseId]) -> Result<()> {
        let gone = Vec::from_iter(ids.iter().filter_map(|id| Some((id, store.cases.get(id)?.pool_id))));
        let erased = store.erase(ids);
        let pool = self.pool.lock();
        for (id, pool_id) in gone {
            self.index.write().remove(id);
            self.recount(store, &pool, id, pool_id);
        }
        erased
    }

    /// Erases the cases beyond the limits of size, and frees disk space. Returns the number of those cases.
    pub fn limit(&self) -> Result<usize> {
        let mut store = self.store.lock();
        let surplus = store.surplus();
        self.erase_from(&mut store, &surplus)?;
        store.compact()?;
        Ok(surplus.len())
    }

    /// Stops or resumes the precedents of the agents whose cases have changed enough.
    pub fn refresh(&self) {
        let measured = self.index.read().measure();
        if !measured.is_empty() {
            self.index.write().apply(measured);
        }
    }

    /// The agents whose precedents predict no better than the commonest answer, with the fields concerned.
    pub fn stopped(&self) -> Vec<(CaseAgent, BTreeSet<String>)> {
        self.index.read().stopped()
    }

    /// Whether that holds for any cases that the reader would get.
    pub fn is_stopped_for(&self, reader: Reader<'_>) -> bool {
        self.stopped().iter().any(|(agent, _)| reader.gets_cases_of(agent))
    }

    /// The agents that get none because they write prose.
    pub fn prose_writers(&self) -> Vec<CaseAgent> {
        if self.settings.prose { Vec::new() } else { self.replies.prose_writers() }
    }

    /// Writes what is known of the agents' messages.
    pub fn save(&self) -> Result<()> {
        self.replies.save()
    }
}
