//! This site's own cases on disk, and what is known of each without reading it.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
};

use folklore_config::private_files::FileError;

use super::{
    case::{Case, CaseId, CaseOrigin},
    index::IndexedCase,
    limits,
    log::{CaseLog, CasePosition},
    pooled::{CaseVersion, pool_id},
};

/// What is held in memory about one of this site's stored cases.
pub struct KeptPrecedent {
    pub indexed: Arc<IndexedCase>,
    pub origin: CaseOrigin,
    /// See [`Case::fingerprint`].
    pub(crate) fingerprint: u64,
    /// See [`pool_id`].
    pub(crate) pool_id: CaseId,
    /// See [`Case::stays_local`].
    pub(crate) stays_local: bool,
    place: CasePosition,
}

impl KeptPrecedent {
    pub(crate) fn version(&self) -> CaseVersion {
        CaseVersion::new(&self.pool_id, self.indexed.graded_ms)
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.place.bytes()
    }
}

/// A case that is about to be kept.
pub(crate) struct NewCase {
    pub case: Case,
    pub indexed: Arc<IndexedCase>,
    pub fingerprint: u64,
    pub pool_id: CaseId,
}

impl NewCase {
    pub fn of(case: Case) -> Self {
        Self { indexed: IndexedCase::of(&case), fingerprint: case.fingerprint(), pool_id: pool_id(&case), case }
    }
}

pub(crate) struct CaseStore {
    log: CaseLog,
    pub cases: BTreeMap<CaseId, KeptPrecedent>,
    /// The earlier versions of cases. A new version is written first, so a crash or an error may leave both.
    replaced: Vec<CasePosition>,
    /// Grows with every change of `cases`.
    pub revision: u64,
}

impl CaseStore {
    pub fn open(home: &Path) -> Self {
        let (log, found) = CaseLog::open(home, |place, case| KeptPrecedent {
            indexed: IndexedCase::of(case),
            origin: case.origin.clone(),
            fingerprint: case.fingerprint(),
            pool_id: pool_id(case),
            stays_local: case.stays_local,
            place,
        });
        let mut store = Self { log, cases: BTreeMap::new(), replaced: Vec::new(), revision: 0 };
        found.into_iter().for_each(|kept| store.note(kept));
        store
    }

    fn note(&mut self, kept: KeptPrecedent) {
        self.revision += 1;
        self.replaced.extend(self.cases.insert(kept.indexed.id, kept).map(|earlier| earlier.place));
    }

    /// Durably adds some cases, all or none. The caller must then [`Self::erase_replaced`].
    pub fn add(&mut self, new: Vec<NewCase>) -> Result<(), FileError> {
        if new.is_empty() {
            return Ok(());
        }
        let places = self.log.append(&Vec::from_iter(new.iter().map(|it| &it.case)))?;
        for (NewCase { case, indexed, fingerprint, pool_id }, place) in new.into_iter().zip(places) {
            self.note(KeptPrecedent {
                indexed,
                origin: case.origin,
                fingerprint,
                pool_id,
                stays_local: case.stays_local,
                place,
            });
        }
        Ok(())
    }

    pub fn erase_replaced(&mut self) -> Result<(), FileError> {
        let segments = BTreeSet::from_iter(self.replaced.iter().map(|place| place.segment));
        for segment in segments {
            self.log.erase(self.replaced.iter().filter(|place| place.segment == segment).cloned())?;
            self.replaced.retain(|place| place.segment != segment);
        }
        Ok(())
    }

    /// The cases are gone from memory even after an error, and any later erasure tries their lines again.
    pub fn erase(&mut self, ids: &[CaseId]) -> Result<(), FileError> {
        // Otherwise a crash could leave only an earlier version, which would count again.
        let earlier = self.erase_replaced();
        self.revision += u64::from(ids.iter().any(|id| self.cases.contains_key(id)));
        self.replaced.extend(ids.iter().filter_map(|id| self.cases.remove(id)).map(|kept| kept.place));
        earlier.and_then(|()| self.erase_replaced())
    }

    pub fn read(&self, id: &CaseId) -> Result<Option<Case>, FileError> {
        self.cases.get(id).map_or(Ok(None), |kept| self.log.read(&kept.place))
    }

    /// The cases in the file at `path` for which `has_words` holds, and the other such lines.
    pub fn find(
        &self,
        path: &Path,
        has_words: impl Fn(&str) -> bool,
    ) -> Result<(Vec<CaseId>, Vec<CasePosition>), FileError> {
        let mut lines = BTreeMap::from_iter(
            self.log.lines_with(path, has_words)?.into_iter().map(|it| ((it.segment, it.line.start), it)),
        );
        let mut ids = Vec::new();
        for (id, kept) in &self.cases {
            if lines.remove(&(kept.place.segment, kept.place.line.start)).is_some() {
                ids.push(*id);
            }
        }
        Ok((ids, lines.into_values().collect()))
    }

    pub fn erase_damaged(&self, lines: &[CasePosition]) -> Result<(), FileError> {
        self.log.erase_damaged(lines)
    }

    pub fn surplus(&self) -> Vec<CaseId> {
        limits::surplus(self.cases.values().map(|kept| (&*kept.indexed, kept.bytes())).collect())
    }

    /// Frees the disk space of erased cases.
    pub fn compact(&mut self) -> Result<(), FileError> {
        self.erase_replaced()?;
        self.log.remove_unused()?;
        let Some(segment) = self.log.sparse_segment() else { return Ok(()) };
        let mut moved = Vec::new();
        for kept in self.cases.values().filter(|kept| kept.place.segment == segment) {
            let Some(case) = self.log.read(&kept.place)? else { continue };
            moved.push(NewCase {
                case,
                indexed: kept.indexed.clone(),
                fingerprint: kept.fingerprint,
                pool_id: kept.pool_id,
            });
        }
        self.add(moved)?;
        self.erase_replaced()
    }
}
