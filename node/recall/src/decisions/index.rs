//! Finds the decisions, judges, reports, results, backlogs, mistakes, run handovers and erased runs among a bank's records.
//! Each record is read once, and a bank that has not changed costs two comparisons.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_api::ApiResult;
use folklore_banks::{ErasedRuns, Handovers, local_bank};
use folklore_protocol::{
    AuthorId, BankId, LessonId, Record, RecordId, Roster, canonical,
    duties::{JudgeLog, Judges},
};
use folklore_store::{
    catalogue::Catalogue,
    storage::bank::{BankInfo, MAX_SETTING_BYTES, Store},
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::{Decision, Decisions, has_decisions};
use crate::{
    backlogs::{Backlog, Backlogs},
    mistake_records::{MistakeRecords, SiteEntries},
    reports::Reports,
    result_index::{BankView, ResultIndex},
};

/// Starts the name of the store setting with a bank's [`Checkpoint`]. It must change whenever the index reads a further
/// kind of record, because an earlier release's checkpoint skips those. That does no harm if only their author reads them.
const SETTING_PREFIX: &str = "extensions-read-13:";
/// A checkpoint is saved after this many further records, so that a start need not read the whole bank.
const CHECKPOINT_RECORDS: usize = 10_000;
/// If more than one in this many records is unread, one pass over the bank is quicker than reading each by its id.
const FULL_PASS_RATIO: usize = 16;

#[derive(Clone, Default)]
pub(crate) struct DecisionIndex(Arc<Mutex<BTreeMap<BankId, BankIndex>>>);

impl DecisionIndex {
    pub fn get(&self, store: &Store, catalogue: &Catalogue, bank: &BankInfo) -> ApiResult<Arc<Decisions>> {
        if local_bank::is_local(bank) || catalogue.has_left(&bank.id) {
            return Ok(Arc::default());
        }
        let Some(roster) = catalogue.roster(&bank.id) else { return Ok(Arc::default()) };
        let mut banks = self.0.lock();
        let index = current(&mut banks, store, &bank.id)?;
        if let Some((evaluated_with, decisions)) = &index.evaluated
            && (index.records.is_empty() || Arc::ptr_eq(evaluated_with, &roster))
        {
            return Ok(decisions.clone());
        }
        let mut decisions = Decisions::evaluate(&roster, index.records.values());
        if !has_decisions(bank) {
            decisions = Decisions { pins: Vec::new(), approvals: BTreeMap::new(), ..decisions };
        }
        let decisions = Arc::new(decisions);
        index.evaluated = Some((roster, decisions.clone()));
        Ok(decisions)
    }

    /// Every pin and every undo of one, in force or not, with the pinned lesson. Undos come first, so that no prefix
    /// revives a pin.
    pub fn pin_records(&self, store: &Store, bank: &BankId) -> ApiResult<Vec<(LessonId, Record)>> {
        let mut banks = self.0.lock();
        let records = &current(&mut banks, store, bank)?.records;
        let pinned = |record: &Record| match Decision::of(record.claim()) {
            Some(Decision::Pin { lesson, .. }) => Some(lesson),
            _ => None,
        };
        let unpinned = |record: &Record| match Decision::of(record.claim()) {
            Some(Decision::Undo { record: ended }) => pinned(records.get(&ended)?),
            _ => None,
        };
        let undos = records.values().filter_map(|record| Some((unpinned(record)?, record.clone())));
        let pins = records.values().filter_map(|record| Some((pinned(record)?, record.clone())));
        Ok(undos.chain(pins).collect())
    }

    pub fn judges(&self, store: &Store, bank: &BankId, roster: &Arc<Roster>) -> ApiResult<Arc<Judges>> {
        let mut banks = self.0.lock();
        let index = current(&mut banks, store, bank)?;
        if let Some((evaluated_with, judges)) = &index.judges
            && Arc::ptr_eq(evaluated_with, roster)
        {
            return Ok(judges.clone());
        }
        let judges = Arc::new(index.judge_log.judges(roster));
        index.judges = Some((roster.clone(), judges.clone()));
        Ok(judges)
    }

    pub fn harmless_by(
        &self,
        store: &Store,
        bank: &BankId,
        roster: &Roster,
        lesson: &LessonId,
    ) -> ApiResult<BTreeSet<AuthorId>> {
        Ok(current(&mut self.0.lock(), store, bank)?.judge_log.harmless_by(roster, lesson))
    }

    pub fn handovers(&self, store: &Store, bank: &BankId) -> ApiResult<Arc<Handovers>> {
        Ok(current(&mut self.0.lock(), store, bank)?.handovers.clone())
    }

    pub fn erased_runs(&self, store: &Store, bank: &BankId, author: &AuthorId) -> ApiResult<Vec<ErasedRuns>> {
        let mut banks = self.0.lock();
        let by_author = current(&mut banks, store, bank)?.erased_runs.get(author);
        Ok(by_author.into_iter().flat_map(BTreeMap::values).cloned().collect())
    }

    /// Calls `read` under the index's lock.
    pub fn results<T>(
        &self,
        store: &Store,
        bank: &BankInfo,
        roster: &Arc<Roster>,
        read: impl FnOnce(BankView<'_>) -> T,
    ) -> ApiResult<T> {
        Ok(read(current(&mut self.0.lock(), store, &bank.id)?.results.view(roster, bank.is_public())))
    }

    pub fn backlogs(&self, store: &Store, bank: &BankId, roster: &Roster) -> ApiResult<BTreeMap<AuthorId, Backlog>> {
        Ok(current(&mut self.0.lock(), store, bank)?.backlogs.open(roster))
    }

    pub fn mistakes(
        &self,
        store: &Store,
        bank: &BankId,
        roster: &Roster,
    ) -> ApiResult<BTreeMap<AuthorId, SiteEntries>> {
        Ok(current(&mut self.0.lock(), store, bank)?.mistakes.by_site(roster))
    }

    pub fn reports(&self, store: &Store, bank: &BankId) -> ApiResult<Arc<Reports>> {
        Ok(current(&mut self.0.lock(), store, bank)?.reports.clone())
    }
}

/// A bank's index, once it has read all records.
fn current<'a>(
    banks: &'a mut BTreeMap<BankId, BankIndex>,
    store: &Store,
    bank: &BankId,
) -> ApiResult<&'a mut BankIndex> {
    let index = banks.entry(*bank).or_insert_with(|| BankIndex::load(store, bank).unwrap_or_default());
    if index.read != store.record_count(bank) {
        index.catch_up(store, bank)?;
    }
    Ok(index)
}

#[derive(Default)]
struct BankIndex {
    /// The number of records that have been read, in arrival order.
    read: usize,
    /// The last of them. It is elsewhere in that order once a recovery has dropped records.
    last: Option<RecordId>,
    /// The value of `read` at the latest checkpoint.
    saved: usize,
    /// The decisions of all authors, because the record that makes an author a curator may arrive last.
    records: BTreeMap<RecordId, Record>,
    evaluated: Option<(Arc<Roster>, Arc<Decisions>)>,
    judge_log: JudgeLog,
    judges: Option<(Arc<Roster>, Arc<Judges>)>,
    reports: Arc<Reports>,
    results: ResultIndex,
    backlogs: Backlogs,
    mistakes: MistakeRecords,
    handovers: Arc<Handovers>,
    erased_runs: BTreeMap<AuthorId, BTreeMap<RecordId, ErasedRuns>>,
}

/// The progress of a [`BankIndex`]. It is only a cache.
#[derive(Serialize, Deserialize)]
struct Checkpoint {
    read: u64,
    last: Option<RecordId>,
    records: Vec<RecordId>,
}

impl BankIndex {
    /// `None` unless the store has a checkpoint that matches its records.
    fn load(store: &Store, bank: &BankId) -> Option<Self> {
        let checkpoint = canonical::decode::<Checkpoint, MAX_SETTING_BYTES>(&store.setting(&setting(bank))?).ok()?;
        let read = usize::try_from(checkpoint.read).ok()?;
        let mut index = Self { read, last: checkpoint.last, saved: read, ..Self::default() };
        for id in checkpoint.records {
            index.add(&store.record(&id).ok()??);
        }
        index.unread(store, bank).map(|_| index)
    }

    /// The records after those that have been read. `None` if the bank no longer starts with those.
    fn unread(&self, store: &Store, bank: &BankId) -> Option<Vec<RecordId>> {
        let Some(before_last) = self.read.checked_sub(1) else { return Some(store.record_ids(bank)) };
        let ids = store.record_ids_after(bank, before_last);
        let (last, unread) = ids.split_first()?;
        (Some(*last) == self.last).then(|| unread.to_vec())
    }

    fn catch_up(&mut self, store: &Store, bank: &BankId) -> ApiResult<()> {
        let unread = self.unread(store, bank).unwrap_or_else(|| {
            *self = Self::default();
            store.record_ids(bank)
        });
        if unread.len() > (self.read + unread.len()) / FULL_PASS_RATIO {
            store.for_each_record(bank, |record| self.add(record))?;
        } else {
            for id in &unread {
                if let Some(record) = store.record(id)? {
                    self.add(&record);
                }
            }
        }
        self.read += unread.len();
        self.last = unread.last().copied().or(self.last);
        if self.read >= self.saved + CHECKPOINT_RECORDS {
            self.save(store, bank);
        }
        Ok(())
    }

    fn add(&mut self, record: &Record) {
        if record.claim().lesson_id().is_some() {
            return;
        }
        Arc::make_mut(&mut self.reports).add(record);
        if self.judge_log.add(record) {
            self.judges = None;
        }
        self.results.add(record);
        self.backlogs.add(record);
        self.mistakes.add(record);
        Arc::make_mut(&mut self.handovers).add(record);
        if let Some(erased) = ErasedRuns::of(record.claim()) {
            self.erased_runs.entry(record.author()).or_default().insert(record.id(), erased);
        }
        if Decision::of(record.claim()).is_some() && self.records.insert(record.id(), record.clone()).is_none() {
            self.evaluated = None;
        }
    }

    /// A failure only makes the next start read more.
    fn save(&mut self, store: &Store, bank: &BankId) {
        self.saved = self.read;
        let mut counts: BTreeSet<RecordId> =
            self.reports.records().chain(self.results.records()).chain(self.backlogs.records()).collect();
        counts.extend(self.mistakes.records());
        counts.extend(self.judge_log.records());
        let erasures = self.erased_runs.values().flat_map(BTreeMap::keys);
        let records =
            self.records.keys().chain(erasures).copied().chain(counts).chain(self.handovers.records()).collect();
        let checkpoint = Checkpoint { read: self.read as u64, last: self.last, records };
        if let Err(error) = store.set_setting(&setting(bank), &canonical::encode(&checkpoint)) {
            tracing::debug!(%error, "cannot save the index of a bank's decisions");
        }
    }
}

fn setting(bank: &BankId) -> String {
    format!("{SETTING_PREFIX}{bank}")
}
