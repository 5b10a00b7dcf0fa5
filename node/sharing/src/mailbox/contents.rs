//! What a mailbox holds. Reading a file admits its records, so this also says which records need no push.
//!
//! ```text
//! bank              a plain ticket without addresses
//! records/a/b/HASH  a batch: a bundle of up to 512 records
//! members/NODE      a member's check-in: a time, its addresses, its projects and its version, as JSON
//! ```

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
};

use folklore_api::{Ticket, TimeMs};
use folklore_ingest::Ingest;
use folklore_protocol::{AuthorId, BankId, LessonId, RecordId};
use serde::{Deserialize, Serialize};

use super::{
    batch::{self, Batch, Files, Reader, Received, is_batch, is_erased},
    error::Result,
    page_writes::PageWrites,
    repository::{Blob, Repository, Tips},
    reversals::{Repair, Reversals, Standoff},
};
use crate::transfer::bundle;

pub(super) const BANK_FILE: &str = "bank";
const MEMBERS: &str = "members/";
/// Limits on the files other than batches, which are the ticket and the check-ins.
const MAX_METADATA_BYTES: u64 = 8 * 1024;
const MAX_METADATA_FILES: usize = 4_096;
/// Bounds the work for a mailbox that lists membership changes in reverse. The next sync continues.
const MAX_PASSES: usize = 4;

/// A ref with this many small batches is consolidated.
const MAX_SMALL_BATCHES: usize = 500;
/// A batch is small if it has fewer bytes than this, and at most half of the records that fit.
const SMALL_BATCH_BYTES: u64 = 256 * 1024;

/// The names and other signs by which a member knows one project.
pub(super) type Marks = BTreeSet<String>;

/// A member's heartbeat. It is not signed, so it gives no rights.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct CheckIn {
    pub time: TimeMs,
    pub addresses: Vec<String>,
    /// How the member knows each of its projects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub projects: Vec<Marks>,
    /// The member's version of Folklore. Releases up to 0.1.0 name none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

/// What a mailbox held before a fetch.
pub(super) struct Inventory {
    records: HashSet<RecordId>,
    texts: HashSet<LessonId>,
    /// Blob ids.
    files: HashSet<String>,
}

/// The records in a mailbox, each with the lesson whose text is missing there, if any.
pub(super) type Delivered = HashMap<RecordId, Option<LessonId>>;

#[derive(Default)]
pub(super) struct Contents {
    pub tips: Tips,
    /// By ref.
    pub files: BTreeMap<String, Vec<Blob>>,
    /// By blob id.
    batches: HashMap<String, Batch>,
    pub check_ins: BTreeMap<AuthorId, CheckIn>,
    /// The banks that the refs name.
    pub tickets: Vec<Ticket>,
    /// The refs that the host has not let this node consolidate.
    pub unmergeable: HashSet<String>,
    /// The records of the lesson files on the default branch of the same repository.
    pub merged: Vec<RecordId>,
    pub reversals: Reversals,
    pub page_writes: RefCell<PageWrites>,
}

pub(super) fn check_in_path(node: &AuthorId) -> String {
    format!("{MEMBERS}{node}")
}

impl Contents {
    /// Moves to `tips`, and reads all files except the batches.
    pub fn list(&mut self, repository: &Repository, tips: Tips) -> Result<()> {
        let listed = tips.iter().map(|(name, commit)| Ok((name.clone(), repository.files(commit)?)));
        self.files = listed.collect::<Result<_>>()?;
        let is_metadata = |file: &&Blob| !is_batch(file) && file.bytes <= MAX_METADATA_BYTES;
        let metadata: Vec<&Blob> = self.files.values().flatten().filter(is_metadata).take(MAX_METADATA_FILES).collect();
        let mut tickets = Vec::new();
        let mut check_ins: Vec<(AuthorId, CheckIn)> = Vec::new();
        for (file, bytes) in metadata.iter().zip(repository.read(&metadata)?) {
            if file.path == BANK_FILE
                && let Ok(ticket) = String::from_utf8_lossy(&bytes).parse()
            {
                tickets.push(ticket);
            } else if let Some(node) = file.path.strip_prefix(MEMBERS)
                && let Ok(node) = node.parse()
                && let Ok(check_in) = serde_json::from_slice(&bytes)
            {
                check_ins.push((node, check_in));
            }
        }
        // Several refs can have a check-in of one member, and the latest wins.
        check_ins.sort_by_key(|(_, check_in)| check_in.time);
        self.check_ins = check_ins.into_iter().collect();
        self.tickets = tickets;
        self.tips = tips;
        Ok(())
    }

    /// Moves to `tips` and admits what is new.
    pub fn update(
        &mut self,
        repository: &Repository,
        tips: Tips,
        ingest: &Ingest,
        bank: &BankId,
        received: &mut Received,
    ) -> Result<()> {
        if tips != self.tips {
            self.list(repository, tips)?;
        }
        let files = self.files.values().flatten().filter(|file| is_batch(file));
        let files: BTreeMap<&String, &Blob> = files.map(|file| (&file.id, file)).collect();
        self.batches.retain(|id, _| files.contains_key(id));
        let knows_no_member = ingest.catalogue().roster(bank).is_some_and(|roster| roster.records().next().is_none());
        if knows_no_member && self.batches.is_empty() {
            // A node that joins would decline most records until it knows the members, and verify them twice.
            let all: Vec<&Blob> = files.values().copied().collect();
            Reader::new(ingest, bank, received).only_membership().read(repository, &all)?;
        }
        for _ in 0..MAX_PASSES {
            let edition = ingest.catalogue().edition(bank);
            let is_settled = |batch: &Batch| batch.declined == 0 || batch.edition == edition;
            let unread = files.values().filter(|file| !self.batches.get(&file.id).is_some_and(is_settled));
            let unread: Vec<&Blob> = unread.copied().collect();
            if unread.is_empty() {
                break;
            }
            self.batches.extend(Reader::new(ingest, bank, received).read(repository, &unread)?);
        }
        for batch in self.batches.values_mut() {
            batch.erased_texts = batch.texts.iter().copied().filter(|id| is_erased(ingest, bank, id)).collect();
        }
        Ok(())
    }

    /// What need not be pushed. That includes what another member would only drop again.
    pub fn delivered(&self) -> Delivered {
        let mut delivered = Delivered::new();
        for (id, missing) in
            self.batches.values().filter(|batch| !batch.must_be_dropped()).flat_map(|batch| &batch.records)
        {
            // A text is missing only if every copy of its record lacks it.
            let entry = delivered.entry(*id).or_insert(*missing);
            *entry = entry.and(*missing);
        }
        for missing in delivered.values_mut() {
            missing.take_if(|lesson| self.reversals.is_suspended(&Repair::RestoreText(*lesson)));
        }
        for repair in self.reversals.suspended() {
            if let Repair::RestoreRecord(id) = repair {
                delivered.insert(*id, None);
            }
        }
        delivered
    }

    pub fn inventory(&self) -> Inventory {
        Inventory { records: self.record_ids(), texts: self.texts(), files: self.batches.keys().cloned().collect() }
    }

    /// Counts the repairs that other members have made necessary since `before`. Returns the number of lost records.
    pub fn note_reversals(&mut self, before: &Inventory) -> usize {
        let mut repairs: HashSet<_> =
            before.records.difference(&self.record_ids()).copied().map(Repair::RestoreRecord).collect();
        let lost = repairs.len();
        // After a rewind or a deletion, the changes of texts and files say nothing about the other members.
        if lost == 0 {
            repairs.extend(before.texts.difference(&self.texts()).copied().map(Repair::RestoreText));
            for (id, batch) in self.batches.iter().filter(|(id, _)| !before.files.contains(*id)) {
                let returned = batch.erased_texts.iter().filter(|lesson| !before.texts.contains(*lesson));
                repairs.extend(returned.copied().map(Repair::DropText));
                if batch.is_damaged {
                    repairs.insert(Repair::DropFile(id.clone()));
                }
            }
        }
        for repair in repairs {
            self.reversals.note(repair, TimeMs::now());
        }
        lost
    }

    /// What the suspended repairs leave wrong.
    pub fn standoff(&self, ingest: &Ingest, bank: &BankId) -> Standoff {
        let mut standoff = Standoff::default();
        if self.reversals.suspended().next().is_none() {
            return standoff;
        }
        let present = self.inventory();
        let can_restore = |id: &LessonId| ingest.store().has_lesson(id) && ingest.catalogue().may_share(bank, id);
        for repair in self.reversals.suspended() {
            match repair {
                Repair::DropText(id) if present.texts.contains(id) && is_erased(ingest, bank, id) => {
                    standoff.erased.insert(*id);
                }
                Repair::DropFile(id) if present.files.contains(id) => standoff.others += 1,
                Repair::RestoreText(id) if !present.texts.contains(id) && can_restore(id) => standoff.others += 1,
                Repair::RestoreRecord(id) if !present.records.contains(id) => standoff.others += 1,
                _ => {}
            }
        }
        standoff
    }

    /// The erased lessons whose text is still there.
    pub fn erased_texts(&self) -> impl Iterator<Item = &LessonId> {
        self.batches.values().flat_map(|batch| &batch.erased_texts)
    }

    fn texts(&self) -> HashSet<LessonId> {
        self.batches.values().flat_map(|batch| &batch.texts).copied().collect()
    }

    /// The records of all files that could be read.
    fn record_ids(&self) -> HashSet<RecordId> {
        self.batches.values().flat_map(|batch| &batch.records).map(|(id, _)| *id).collect()
    }

    pub fn has(&self, file: &Blob) -> bool {
        self.batches.contains_key(&file.id)
    }

    /// Whether a file is damaged or has an erased text, unless another member would only push that again.
    pub fn must_drop(&self, file: &Blob) -> bool {
        let Some(batch) = self.batches.get(&file.id) else { return false };
        (batch.is_damaged && !self.reversals.is_suspended(&Repair::DropFile(file.id.clone())))
            || batch.erased_texts.iter().any(|id| !self.reversals.is_suspended(&Repair::DropText(*id)))
    }

    /// New files with the declined records of those that are `dropped`. This node cannot push them from its store, and
    /// their author may be gone.
    pub fn declined_parts(
        &self,
        repository: &Repository,
        dropped: &[&Blob],
        ingest: &Ingest,
        bank: &BankId,
    ) -> Result<Files> {
        let mut parts = Files::new();
        for file in dropped.iter().filter(|it| self.batches.get(&it.id).is_some_and(|it| it.declined > 0)) {
            let mut items = bundle::parse_batch(bank, &repository.read(&[file])?.concat())?;
            items.retain(|it| {
                matches!(ingest.store().record(&it.record.id()), Ok(None)) && it.record.clone().verify().is_ok()
            });
            for item in &mut items {
                item.body.take_if(|body| is_erased(ingest, bank, &LessonId::of(body)));
            }
            parts.push(batch::file(bundle::encode_batch(bank, &items)?));
        }
        Ok(parts)
    }

    /// The small files of a ref, if they are so many that they should be merged.
    pub fn files_to_merge(&self, name: &str) -> Option<Vec<&Blob>> {
        let is_small = |file: &&Blob| {
            let is_sparse = |it: &Batch| it.records.len() <= bundle::BATCH / 2 && !it.is_newer && !it.must_be_dropped();
            is_batch(file) && file.bytes < SMALL_BATCH_BYTES && self.batches.get(&file.id).is_some_and(is_sparse)
        };
        let small: Vec<&Blob> = self.files.get(name)?.iter().filter(is_small).collect();
        (small.len() >= MAX_SMALL_BATCHES && !self.unmergeable.contains(name)).then_some(small)
    }

    pub fn has_newer_files(&self) -> bool {
        self.batches.values().any(|batch| batch.is_newer)
    }

    pub fn damaged_files(&self) -> usize {
        self.batches.values().filter(|batch| batch.is_damaged).count()
    }

    pub fn declined_records(&self) -> u64 {
        self.batches.values().map(|batch| batch.declined).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REF: &str = "refs/folklore/team/mailbox";

    /// A mailbox whose only ref has `count` batches of `bytes` each.
    fn mailbox(count: usize, bytes: u64, batch: impl Fn() -> Batch) -> Contents {
        let mut contents = Contents::default();
        for id in 0..count {
            let file = Blob { path: format!("records/{id}"), id: id.to_string(), bytes };
            contents.batches.insert(file.id.clone(), batch());
            contents.files.entry(REF.into()).or_default().push(file);
        }
        contents
    }

    #[test]
    fn files_of_a_newer_format_are_neither_dropped_nor_merged() {
        let contents = mailbox(MAX_SMALL_BATCHES, 100, || Batch { is_newer: true, ..Batch::default() });
        assert!(contents.has_newer_files());
        assert!(!contents.files[REF].iter().any(|file| contents.must_drop(file)));
        assert_eq!(contents.files_to_merge(REF), None);
    }

    #[test]
    fn a_ref_is_consolidated_once_it_has_many_small_files() {
        for (count, bytes, is_merged) in [
            (MAX_SMALL_BATCHES, SMALL_BATCH_BYTES - 1, true),
            (MAX_SMALL_BATCHES - 1, 100, false),
            (MAX_SMALL_BATCHES, SMALL_BATCH_BYTES, false),
        ] {
            let mut contents = mailbox(count, bytes, Batch::default);
            assert_eq!(contents.files_to_merge(REF).is_some(), is_merged, "{count} files of {bytes} bytes");
            contents.unmergeable.insert(REF.into());
            assert_eq!(contents.files_to_merge(REF), None);
        }
    }
}
