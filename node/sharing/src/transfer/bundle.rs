//! Bundles: the signed records of one bank in a file, for sites without a link.
//!
//! The [container](crate::transfer::container) holds the bank's id, then each record followed by its lesson body (empty if there
//! is none, or the lesson is withdrawn), then an empty entry.

use std::{
    fs::File,
    io::{self, Write},
};

use folklore_api::{ApiError, ApiResult, BundleReport, ErrorCode};
use folklore_banks::{local_bank, shard_name};
use folklore_formats::brief;
use folklore_ingest::Ingest;
use folklore_protocol::{Admission, BankId, Incoming, LessonId, MAX_BODY_BYTES, RecordId, UnverifiedRecord};
use folklore_store::storage::bank::{BankInfo, Store};

use super::{
    cannot,
    container::{Container, ContainerKind, Entries, Writer, invalid},
};

/// Records per read and per commit.
pub(crate) const BATCH: usize = 512;
/// Bounds the work for a bundle that lists membership changes in reverse. Reading it again continues.
const MAX_PASSES: usize = 8;
const READ: &str = "read the bundle";

pub fn write(ingest: &Ingest, bank: &BankInfo, out: &mut dyn Write) -> ApiResult<()> {
    local_bank::check_shareable(bank)?;
    let ids = ingest.store().record_ids(&bank.id);
    if ids.is_empty()
        && shard_name(&ingest.store().banks(), bank).is_some()
        && ingest.catalogue().query_only(&bank.id).is_some()
    {
        let name = brief(&bank.name);
        return Err(ApiError::refused(format!("this node only queries shard '{name}': write the bundle on a holder")));
    }
    write_records(ingest, &bank.id, &ids, out).map_err(cannot("write the bundle"))
}

/// Writes a bundle of some of a bank's records.
pub(crate) fn write_records(ingest: &Ingest, bank: &BankId, ids: &[RecordId], out: &mut dyn Write) -> io::Result<()> {
    let (store, reads) = (ingest.store(), ingest.store().watch_reads());
    let mut writer = Writer::new(ContainerKind::Bundle, out)?;
    writer.push(&bank.0)?;
    for ids in ids.chunks(BATCH) {
        for (record, lesson) in store.records(ids).map_err(io::Error::other)? {
            let lesson = lesson.filter(|lesson| ingest.catalogue().may_share(bank, &lesson.id()));
            writer.push(record.bytes())?;
            writer.push(lesson.as_ref().map_or(&[], |lesson| lesson.bytes()))?;
        }
    }
    reads.check().map_err(io::Error::other)?;
    writer.push(&[])?;
    writer.finish()
}

/// Checks a bundle's checksum and structure, but not its signatures. Returns its bank and its number of records.
pub fn inspect(file: &File) -> io::Result<(Container<'_>, BankId, u64)> {
    let mut container = Container::verify(ContainerKind::Bundle, file)?;
    let mut reader = Reader::new(container.entries()?)?;
    let mut records = 0;
    while reader.read()?.is_some() {
        records += 1;
    }
    let bank = reader.bank;
    drop(reader);
    Ok((container, bank, records))
}

/// The records of a bundle in memory, which must be of `bank` and have at most [`BATCH`]. Signatures are not checked.
pub(crate) fn parse_batch(bank: &BankId, bytes: &[u8]) -> io::Result<Vec<Incoming>> {
    let (own, items) = parse_small(bytes)?;
    if own == *bank { Ok(items) } else { Err(invalid("it belongs to another bank")) }
}

/// Like [`parse_batch`], for a bundle of any bank.
pub(crate) fn parse_small(bytes: &[u8]) -> io::Result<(BankId, Vec<Incoming>)> {
    let mut reader = Reader::new(Entries::of_bytes(ContainerKind::Bundle, bytes)?)?;
    let items: Vec<_> = std::iter::from_fn(|| reader.read().transpose()).take(BATCH + 1).collect::<Result<_, _>>()?;
    if items.len() > BATCH {
        Err(invalid(format!("it has more than {BATCH} records")))
    } else {
        Ok((reader.bank, items))
    }
}

/// The inverse of [`parse_batch`].
pub(crate) fn encode_batch(bank: &BankId, items: &[Incoming]) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut writer = Writer::new(ContainerKind::Bundle, &mut bytes)?;
    let entries = items.iter().flat_map(|item| [&item.record.bytes()[..], item.body.as_deref().unwrap_or_default()]);
    [&bank.0[..]].into_iter().chain(entries).chain([&[][..]]).try_for_each(|entry| writer.push(entry))?;
    writer.finish().map(|()| bytes)
}

/// Admits a bundle's records as if a peer had sent them. `resolve` finds a bank by its id.
pub fn read(ingest: &Ingest, file: &File, resolve: impl Fn(&str) -> ApiResult<BankInfo>) -> ApiResult<BundleReport> {
    let (mut container, bank, records) = inspect(file).map_err(cannot(READ))?;
    let bank = resolve(&bank.to_string()).map_err(|error| match error.code {
        ErrorCode::NotFound => ApiError::not_found(
            "this node is not in the bundle's bank: run 'folklore bank join TICKET' first, which needs no link",
        ),
        _ => error,
    })?;
    local_bank::check_shareable(&bank)?;
    let mut report = BundleReport { bank: bank.id.to_string(), bank_name: bank.name, records, ..Default::default() };
    for _ in 0..MAX_PASSES {
        let policy = ingest.catalogue().edition(&bank.id);
        (report.declined, report.invalid) = (0, 0);
        admit_all(ingest, container.entries().and_then(Reader::new).map_err(cannot(READ))?, &mut report)?;
        // A later record may have granted the permission that an earlier one lacked.
        if report.declined == 0 || ingest.catalogue().edition(&bank.id) == policy {
            break;
        }
    }
    report.known = records.saturating_sub(report.stored + report.declined + report.invalid);
    Ok(report)
}

fn admit_all(ingest: &Ingest, mut reader: Reader<'_>, report: &mut BundleReport) -> ApiResult<()> {
    loop {
        let mut batch = Vec::new();
        while batch.len() < BATCH
            && let Some(item) = reader.read().map_err(cannot(READ))?
        {
            if is_news(ingest.store(), &item)? {
                batch.push(item);
            }
        }
        let is_last = batch.len() < BATCH;
        for outcome in ingest.admit(reader.bank, batch)? {
            match outcome {
                Admission::Stored => report.stored += 1,
                Admission::Known => {}
                Admission::Invalid => report.invalid += 1,
                Admission::Declined => report.declined += 1,
                Admission::Failed => return Err(ApiError::failed("a write failed: read the bundle again")),
            }
        }
        if is_last {
            return Ok(());
        }
    }
}

/// Whether the store lacks these very bytes or the body. Skipping the other items saves verifying their signatures.
pub(crate) fn is_news(store: &Store, item: &Incoming) -> ApiResult<bool> {
    let stored = store.record(&item.record.id())?;
    let Some(record) = stored.filter(|record| record.bytes() == item.record.bytes()) else { return Ok(true) };
    let is_missing = |id: LessonId| !store.has_lesson(&id) && (!store.is_forgotten(&id) || store.is_erased(&id));
    Ok(item.body.is_some() && record.claim().body().is_some_and(is_missing))
}

struct Reader<'a> {
    bank: BankId,
    entries: Entries<'a>,
}

impl<'a> Reader<'a> {
    fn new(mut entries: Entries<'a>) -> io::Result<Self> {
        let bank = entries.require()?.try_into().map_err(|_| invalid("it names no bank"))?;
        Ok(Self { bank: BankId(bank), entries })
    }

    /// Applies the checks that the protocol makes before it hands a peer's record to storage.
    fn read(&mut self) -> io::Result<Option<Incoming>> {
        let Some(record) = self.entries.next_in_section()? else { return Ok(None) };
        let record = UnverifiedRecord::parse(&record).map_err(|error| invalid(format!("it is altered: {error}")))?;
        let (body, fields) = (self.entries.next_in_section()?, record.fields());
        let is_foreign =
            |body: &Vec<u8>| body.len() > MAX_BODY_BYTES || fields.claim.body() != Some(LessonId::of(body));
        if fields.bank != self.bank || body.as_ref().is_some_and(is_foreign) {
            return Err(invalid(format!("it is altered: record {} does not match its bank or lesson", record.id())));
        }
        Ok(Some(Incoming { record, body }))
    }
}
