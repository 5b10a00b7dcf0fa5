//! Batches, the files of records in a mailbox: naming and merging them, and admitting their records.

use std::{
    collections::{HashMap, HashSet},
    io,
};

use folklore_api::ApiError;
use folklore_ingest::Ingest;
use folklore_protocol::{Admission, BankId, Disclosure, Incoming, LessonId, RecordId};

use super::{
    error::Result,
    repository::{Blob, Repository},
};
use crate::transfer::{bundle, container};

const FOLDER: &str = "records/";
/// A larger file counts as damaged.
const MAX_BATCH_BYTES: u64 = 24 * 1024 * 1024;
/// One git command reads files until they exceed this size.
const READ_BYTES: u64 = 8 * 1024 * 1024;
/// The records that are held in memory before they are admitted.
const MAX_PENDING: usize = 8 * bundle::BATCH;

/// The path and the contents of each of some new files.
pub(super) type Files = Vec<(String, Vec<u8>)>;

/// What reading one file of records has found.
#[derive(Default)]
pub(super) struct Batch {
    /// Each record, with its lesson if the file lacks that lesson's text.
    pub records: Vec<(RecordId, Option<LessonId>)>,
    /// The lessons whose text the file has.
    pub texts: Vec<LessonId>,
    pub is_damaged: bool,
    /// Those of `texts` that are erased.
    pub erased_texts: Vec<LessonId>,
    /// The file is intact, but in a later format.
    pub is_newer: bool,
    /// The number of records that the bank declined.
    pub declined: u64,
    /// The edition of the bank's roster when the file was read. A later one may admit the declined records.
    pub edition: u64,
}

impl Batch {
    fn unreadable(error: &io::Error) -> Self {
        let is_newer = container::is_newer_version(error);
        Self { is_newer, is_damaged: !is_newer, ..Self::default() }
    }

    /// Such a file counts as absent, so that its records are pushed again before it is dropped.
    pub fn must_be_dropped(&self) -> bool {
        self.is_damaged || !self.erased_texts.is_empty()
    }
}

/// What reading a mailbox has stored.
#[derive(Default)]
pub(super) struct Received {
    pub records: u64,
    /// The lessons that these records teach.
    pub lessons: Vec<LessonId>,
}

/// The path and the contents of the file for an encoded batch.
pub(super) fn file(bytes: Vec<u8>) -> (String, Vec<u8>) {
    let hash = blake3::hash(&bytes).to_hex();
    (format!("{FOLDER}{}/{}/{}", &hash[..1], &hash[1..2], &hash[2..32]), bytes)
}

pub(super) fn is_batch(file: &Blob) -> bool {
    file.path.starts_with(FOLDER)
}

pub(super) fn is_erased(ingest: &Ingest, bank: &BankId, id: &LessonId) -> bool {
    let catalogue = ingest.catalogue();
    !catalogue.may_share(bank, id) && catalogue.assess(bank, id).is_some_and(|it| it.disclosure == Disclosure::Erased)
}

/// Packs the records of `files` into full batches. They are not taken from the store, which lacks the records that this
/// node has declined and the texts that it has forgotten.
pub(super) fn merge(repository: &Repository, files: &[&Blob], bank: &BankId) -> Result<Files> {
    let mut merged = Files::new();
    let mut seen = HashSet::new();
    let mut items = Vec::new();
    for bytes in repository.read(files)? {
        for item in bundle::parse_batch(bank, &bytes)? {
            if seen.insert((blake3::hash(item.record.bytes()), item.body.is_some())) {
                items.push(item);
            }
            if items.len() == bundle::BATCH {
                merged.push(file(bundle::encode_batch(bank, &items)?));
                items.clear();
            }
        }
    }
    if !items.is_empty() {
        merged.push(file(bundle::encode_batch(bank, &items)?));
    }
    Ok(merged)
}

/// One pass over some batches, which admits the records that the store lacks.
pub(super) struct Reader<'a> {
    ingest: &'a Ingest,
    bank: &'a BankId,
    edition: u64,
    /// By blob id.
    batches: HashMap<String, Batch>,
    /// Records that the store lacks, each with the id of its file.
    pending: Vec<(&'a String, Incoming)>,
    received: &'a mut Received,
    only_membership: bool,
}

impl<'a> Reader<'a> {
    pub fn new(ingest: &'a Ingest, bank: &'a BankId, received: &'a mut Received) -> Self {
        let edition = ingest.catalogue().edition(bank);
        Self { ingest, bank, edition, batches: HashMap::new(), pending: Vec::new(), received, only_membership: false }
    }

    /// Admits only the records that change the roster.
    pub fn only_membership(self) -> Self {
        Self { only_membership: true, ..self }
    }

    /// Returns what was found in each file, by blob id.
    pub fn read(mut self, repository: &Repository, files: &[&'a Blob]) -> Result<HashMap<String, Batch>> {
        let (fitting, oversized): (Vec<&Blob>, Vec<&Blob>) = files.iter().partition(|it| it.bytes <= MAX_BATCH_BYTES);
        for file in oversized {
            self.batches.insert(file.id.clone(), Batch { is_damaged: true, ..Batch::default() });
        }
        let mut group_bytes = 0;
        let ends_group = |file: &&Blob| {
            group_bytes += file.bytes;
            let is_full = group_bytes > READ_BYTES;
            if is_full {
                group_bytes = 0;
            }
            is_full
        };
        for group in fitting.split_inclusive(ends_group) {
            for (file, contents) in group.iter().zip(repository.read(group)?) {
                self.parse(file, &contents)?;
                if self.pending.len() >= MAX_PENDING {
                    self.admit()?;
                }
            }
        }
        self.admit()?;
        Ok(self.batches)
    }

    fn parse(&mut self, file: &'a Blob, contents: &[u8]) -> Result<()> {
        let items = match bundle::parse_batch(self.bank, contents) {
            Ok(items) => items,
            Err(error) => {
                tracing::warn!(file = file.path, %error, "cannot read a file in a mailbox");
                self.batches.insert(file.id.clone(), Batch::unreadable(&error));
                return Ok(());
            }
        };
        let mut batch = Batch { edition: self.edition, ..Batch::default() };
        for item in items {
            let claim = &item.record.fields().claim;
            if self.only_membership && !claim.is_control() {
                continue;
            }
            if item.body.is_some() {
                batch.records.push((item.record.id(), None));
                batch.texts.extend(claim.body());
            } else {
                batch.records.push((item.record.id(), claim.body()));
            }
            if bundle::is_news(self.ingest.store(), &item)? {
                self.pending.push((&file.id, item));
            }
        }
        self.batches.insert(file.id.clone(), batch);
        Ok(())
    }

    fn admit(&mut self) -> Result<()> {
        let (files, items): (Vec<_>, Vec<Incoming>) = self.pending.drain(..).unzip();
        if items.is_empty() {
            return Ok(());
        }
        let lessons: Vec<_> = items.iter().map(|item| item.record.fields().claim.body()).collect();
        for ((file, lesson), outcome) in files.into_iter().zip(lessons).zip(self.ingest.admit(*self.bank, items)?) {
            let batch = self.batches.entry(file.clone()).or_default();
            match outcome {
                Admission::Stored => {
                    self.received.records += 1;
                    self.received.lessons.extend(lesson);
                }
                Admission::Known => {}
                Admission::Invalid => batch.is_damaged = true,
                Admission::Declined => batch.declined += 1,
                Admission::Failed => {
                    return Err(ApiError::failed("cannot store its records: run 'folklore doctor'").into());
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_checksum(contents: &[u8]) -> Vec<u8> {
        [contents, &blake3::hash(contents).as_bytes()[..]].concat()
    }

    #[test]
    fn an_unreadable_file_is_kept_only_if_it_is_intact_and_newer() {
        let newer = with_checksum(b"folklore bundle 2\nentries");
        for (name, bytes, is_newer) in [
            ("a later version", newer.clone(), true),
            ("a later version, truncated", newer[..newer.len() - 1].to_vec(), false),
            ("this version, malformed", with_checksum(b"folklore bundle 1\nentries"), false),
            ("another kind", with_checksum(b"folklore backup 2\nentries"), false),
            ("another bank", bundle::encode_batch(&BankId([2; 32]), &[]).unwrap(), false),
        ] {
            let Err(error) = bundle::parse_batch(&BankId([1; 32]), &bytes) else { panic!("{name} was read") };
            let batch = Batch::unreadable(&error);
            assert_eq!(batch.is_newer, is_newer, "{name}");
            assert_eq!(batch.must_be_dropped(), !is_newer, "{name}");
        }
    }
}
