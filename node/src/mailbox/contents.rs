//! What a mailbox holds. Reading a file admits its records, so this also says which records need no push.
//!
//! ```text
//! bank              a plain ticket without addresses
//! records/a/b/HASH  a bundle of up to 512 records
//! members/NODE      a member's check-in: a time, its addresses and its projects, as JSON
//! ```

use std::collections::{BTreeMap, HashMap, HashSet};

use folklore_protocol::{Admission, AuthorId, BankId, Disclosure, Incoming, LessonId, RecordId};
use serde::{Deserialize, Serialize};

use super::{
    error::Result,
    repository::{Blob, Repository, Tips},
};
use crate::{
    api::{ApiError, TimeMs, ticket::Ticket},
    ingest::Ingest,
    transfer::{bundle, container::NEWER_VERSION},
};

pub(super) const BANK_FILE: &str = "bank";
const RECORDS: &str = "records/";
const MEMBERS: &str = "members/";
const MAX_BATCH_BYTES: u64 = 24 * 1024 * 1024;
const MAX_SMALL_FILE_BYTES: u64 = 8 * 1024;
const MAX_SMALL_FILES: usize = 4_096;
/// The files that one git command reads.
const READ_BYTES: u64 = 8 * 1024 * 1024;
/// The records that are held in memory before they are admitted.
const MAX_PENDING: usize = 8 * bundle::BATCH;
/// Bounds the work for a mailbox that lists membership changes in reverse. The next sync continues.
const MAX_PASSES: usize = 4;

/// A ref with this many small files is consolidated.
const MAX_SMALL_BATCHES: usize = 500;
/// A file is small if it has less than this, and at most half of the records that fit.
const SMALL_BATCH_BYTES: u64 = 256 * 1024;

/// The names and other signs by which a member knows one project.
pub(super) type Marks = std::collections::BTreeSet<String>;

/// A member's sign of life. It is not signed, so it gives no rights.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct CheckIn {
    pub time: TimeMs,
    pub addresses: Vec<String>,
    /// How the member knows each of its projects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub projects: Vec<Marks>,
}

/// The verdict on one file of records.
#[derive(Default)]
struct Batch {
    /// Each record, with the lesson whose text it should come with and does not.
    records: Vec<(RecordId, Option<LessonId>)>,
    /// The lessons whose text it has.
    texts: Vec<LessonId>,
    is_damaged: bool,
    has_erased_text: bool,
    /// It is intact, but in a later format.
    is_newer: bool,
    /// The records that the bank declined, and the edition of its roster before that.
    declined: (u64, u64),
}

impl Batch {
    /// Such a file counts as absent, so that its records are pushed again before it is dropped.
    fn must_go(&self) -> bool {
        self.is_damaged || self.has_erased_text
    }
}

/// The records in a mailbox, each with the lesson whose text is missing there, if any.
pub(super) type Delivered = HashMap<RecordId, Option<LessonId>>;

/// What reading a mailbox has stored.
#[derive(Clone, Default)]
pub(super) struct Received {
    pub records: u64,
    /// The lessons that these records teach.
    pub lessons: Vec<LessonId>,
}

/// Paths and contents.
pub(super) type Files = Vec<(String, Vec<u8>)>;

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
}

pub(super) fn batch_path(bytes: &[u8]) -> String {
    let hash = blake3::hash(bytes).to_hex();
    format!("{RECORDS}{}/{}/{}", &hash[..1], &hash[1..2], &hash[2..32])
}

pub(super) fn check_in_path(node: &AuthorId) -> String {
    format!("{MEMBERS}{node}")
}

pub(super) fn is_erased(ingest: &Ingest, bank: &BankId, id: &LessonId) -> bool {
    let catalogue = ingest.catalogue();
    !catalogue.may_share(bank, id) && catalogue.assess(bank, id).is_some_and(|it| it.disclosure == Disclosure::Erased)
}

pub(super) fn is_batch(file: &Blob) -> bool {
    file.path.starts_with(RECORDS)
}

impl Contents {
    /// Moves to `tips`, and reads all files except those with records.
    pub fn list(&mut self, repository: &Repository, tips: Tips) -> Result<()> {
        let listed = tips.iter().map(|(name, commit)| Ok((name.clone(), repository.files(commit)?)));
        self.files = listed.collect::<Result<_>>()?;
        let small = self.files.values().flatten().filter(|it| !is_batch(it) && it.bytes <= MAX_SMALL_FILE_BYTES);
        let small: Vec<&Blob> = small.take(MAX_SMALL_FILES).collect();
        let (mut tickets, mut check_ins) = (Vec::new(), Vec::<(AuthorId, CheckIn)>::new());
        for (file, bytes) in small.iter().zip(repository.read(&small)?) {
            if file.path == BANK_FILE {
                tickets.extend(String::from_utf8_lossy(&bytes).parse::<Ticket>());
            } else if let Some(node) = file.path.strip_prefix(MEMBERS) {
                check_ins.extend(node.parse().ok().zip(serde_json::from_slice(&bytes).ok()));
            }
        }
        check_ins.sort_by_key(|(_, check_in)| check_in.time);
        (self.tips, self.tickets, self.check_ins) = (tips, tickets, check_ins.into_iter().collect());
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
            let mut reader = Reader::new(ingest, bank, received);
            reader.only_membership = true;
            reader.read(repository, &Vec::from_iter(files.values().copied()))?;
        }
        for _ in 0..MAX_PASSES {
            let edition = ingest.catalogue().edition(bank);
            let is_settled = |batch: &Batch| batch.declined.0 == 0 || batch.declined.1 == edition;
            let unread = files.values().filter(|file| !self.batches.get(&file.id).is_some_and(is_settled));
            let unread: Vec<&Blob> = unread.copied().collect();
            if unread.is_empty() {
                break;
            }
            let mut reader = Reader::new(ingest, bank, received);
            reader.read(repository, &unread)?;
            self.batches.extend(reader.batches);
        }
        for batch in self.batches.values_mut() {
            batch.has_erased_text = batch.texts.iter().any(|id| is_erased(ingest, bank, id));
        }
        Ok(())
    }

    pub fn delivered(&self) -> Delivered {
        let mut delivered = Delivered::new();
        for (id, missing) in self.batches.values().filter(|batch| !batch.must_go()).flat_map(|batch| &batch.records) {
            let entry = delivered.entry(*id).or_insert(*missing);
            *entry = entry.and(*missing);
        }
        delivered
    }

    /// The records of all files that could be read.
    pub fn record_ids(&self) -> HashSet<RecordId> {
        self.batches.values().flat_map(|batch| &batch.records).map(|(id, _)| *id).collect()
    }

    pub fn has(&self, file: &Blob) -> bool {
        self.batches.contains_key(&file.id)
    }

    pub fn must_drop(&self, file: &Blob) -> bool {
        self.batches.get(&file.id).is_some_and(Batch::must_go)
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
        for file in dropped.iter().filter(|it| self.batches.get(&it.id).is_some_and(|it| it.declined.0 > 0)) {
            let mut items = bundle::parse_batch(bank, &repository.read(&[file])?.concat())?;
            items.retain(|it| {
                matches!(ingest.store().record(&it.record.id()), Ok(None)) && it.record.clone().verify().is_ok()
            });
            for item in &mut items {
                item.body.take_if(|body| is_erased(ingest, bank, &LessonId::of(body)));
            }
            let bytes = bundle::encode_batch(bank, &items)?;
            parts.push((batch_path(&bytes), bytes));
        }
        Ok(parts)
    }

    /// The small files of a ref, if they are so many that they should be merged.
    pub fn clutter(&self, name: &str) -> Option<Vec<&Blob>> {
        let is_small = |file: &&Blob| {
            let is_sparse = |it: &Batch| it.records.len() <= bundle::BATCH / 2 && !it.is_newer && !it.must_go();
            is_batch(file) && file.bytes < SMALL_BATCH_BYTES && self.batches.get(&file.id).is_some_and(is_sparse)
        };
        let small: Vec<&Blob> = self.files.get(name)?.iter().filter(is_small).collect();
        (small.len() >= MAX_SMALL_BATCHES && !self.unmergeable.contains(name)).then_some(small)
    }

    pub fn has_newer_files(&self) -> bool {
        self.batches.values().any(|batch| batch.is_newer)
    }

    pub fn damaged(&self) -> usize {
        self.batches.values().filter(|batch| batch.is_damaged).count()
    }

    pub fn refused(&self) -> u64 {
        self.batches.values().map(|batch| batch.declined.0).sum()
    }
}

/// Full files with all that `files` hold. The records come from there and not from the store, which lacks those that
/// this node has declined, and the texts that it has forgotten.
pub(super) fn merge(repository: &Repository, files: &[&Blob], bank: &BankId) -> Result<Files> {
    let mut merged = Files::new();
    let mut write = |items: &[Incoming]| -> Result<()> {
        let bytes = bundle::encode_batch(bank, items)?;
        merged.push((batch_path(&bytes), bytes));
        Ok(())
    };
    let mut seen = HashSet::new();
    let mut items = Vec::new();
    for bytes in repository.read(files)? {
        for item in bundle::parse_batch(bank, &bytes)? {
            if seen.insert((blake3::hash(item.record.bytes()), item.body.is_some())) {
                items.push(item);
            }
            if items.len() == bundle::BATCH {
                write(&std::mem::take(&mut items))?;
            }
        }
    }
    if !items.is_empty() {
        write(&items)?;
    }
    Ok(merged)
}

/// One pass over files of records.
struct Reader<'a> {
    ingest: &'a Ingest,
    bank: &'a BankId,
    edition: u64,
    batches: HashMap<String, Batch>,
    /// Records that the store lacks, each with the id of its file.
    pending: Vec<(&'a String, Incoming)>,
    received: &'a mut Received,
    /// Whether to admit only the records that change the roster.
    only_membership: bool,
}

impl<'a> Reader<'a> {
    fn new(ingest: &'a Ingest, bank: &'a BankId, received: &'a mut Received) -> Self {
        let edition = ingest.catalogue().edition(bank);
        Self { ingest, bank, edition, batches: HashMap::new(), pending: Vec::new(), received, only_membership: false }
    }

    fn read(&mut self, repository: &Repository, files: &[&'a Blob]) -> Result<()> {
        let (fitting, oversized): (Vec<&Blob>, Vec<&Blob>) = files.iter().partition(|it| it.bytes <= MAX_BATCH_BYTES);
        self.batches.extend(oversized.iter().map(|it| (it.id.clone(), Batch { is_damaged: true, ..Batch::default() })));
        let mut bytes = 0;
        let is_full = |file: &&Blob| {
            bytes = if bytes > READ_BYTES { file.bytes } else { bytes + file.bytes };
            bytes > READ_BYTES
        };
        for group in fitting.split_inclusive(is_full) {
            for (file, contents) in group.iter().zip(repository.read(group)?) {
                self.parse(file, &contents)?;
            }
        }
        self.admit()
    }

    fn parse(&mut self, file: &'a Blob, contents: &[u8]) -> Result<()> {
        let mut batch = Batch { declined: (0, self.edition), ..Batch::default() };
        let items = bundle::parse_batch(self.bank, contents).unwrap_or_else(|error| {
            tracing::warn!(file = file.path, %error, "cannot read a file in a mailbox");
            batch.is_newer = error.to_string() == NEWER_VERSION;
            batch.is_damaged = !batch.is_newer;
            Vec::new()
        });
        for item in items {
            let claim = &item.record.fields().claim;
            if self.only_membership && !claim.is_control() {
                continue;
            }
            batch.records.push((item.record.id(), claim.body().filter(|_| item.body.is_none())));
            batch.texts.extend(claim.body().filter(|_| item.body.is_some()));
            if bundle::is_news(self.ingest.store(), &item)? {
                self.pending.push((&file.id, item));
            }
        }
        self.batches.insert(file.id.clone(), batch);
        if self.pending.len() >= MAX_PENDING { self.admit() } else { Ok(()) }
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
                Admission::Declined => batch.declined.0 += 1,
                Admission::Failed => {
                    return Err(ApiError::failed("cannot store its records: run 'folklore doctor'").into());
                }
            }
        }
        Ok(())
    }
}
