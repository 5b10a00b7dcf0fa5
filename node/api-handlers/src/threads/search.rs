//! Finds the threads and state logs that have some text, and deletes them whole: a part would leave a corrupt state.

use std::{collections::BTreeSet, path::PathBuf};

use data_encoding::BASE64;
use folklore_api::ApiResult;
use folklore_banks::{LogError, Space, ThreadLog};
use folklore_protocol::thread::{ItemId, Payload, ThreadItem, ThreadKey};
use folklore_store::storage::bank::BankInfo;

use super::{Target, Threads, envelope};

/// An error names only this many of the encrypted threads.
const MAX_NAMED: usize = 3;

pub(crate) struct FoundThread {
    bank: BankInfo,
    pub key: ThreadKey,
    /// `None` for a state log.
    space: Option<Space>,
    /// Its id in the agent's framework, or empty.
    pub name: String,
}

#[derive(Default)]
pub(crate) struct FoundThreads {
    pub threads: Vec<FoundThread>,
    /// What could not be searched, and why.
    pub left: Vec<String>,
}

enum Reading {
    Without,
    With,
    Encrypted,
}

impl Threads {
    pub(crate) fn with_text(&self, matches: impl Fn(&str) -> bool) -> ApiResult<FoundThreads> {
        let matches = |bytes: &[u8]| matches(&String::from_utf8_lossy(bytes));
        let mut found = FoundThreads::default();
        let mut encrypted = Vec::new();
        let mut add = |reading: ApiResult<Reading>, thread: FoundThread| match reading {
            Ok(Reading::Without) => {}
            Ok(Reading::With) => found.threads.push(thread),
            Ok(Reading::Encrypted) => encrypted.push(thread.key.to_string()),
            Err(error) => found.left.push(format!("thread {} was not searched: {error}", thread.key)),
        };
        for bank in self.banks.store.banks() {
            for run in self.states.logs_in(bank.id) {
                let Ok(key) = ThreadKey::try_from(run.task_key.clone()) else { continue };
                let reading = self.states.entries_here(&run).map(|entries| read_state_log(&entries, matches));
                add(reading, FoundThread { bank: bank.clone(), key, space: None, name: String::new() });
            }
            let Some(store) = self.banks.engine.threads() else { continue };
            for space in [Space::local(bank.id), Space::shared(bank.id)] {
                for key in store.written_before(space, u64::MAX) {
                    let mut name = String::new();
                    let reading = store.lock(&key).with(space, |log| {
                        name = name_of(log)?.unwrap_or_default();
                        ApiResult::Ok(read_thread(log, matches)?)
                    });
                    add(reading, FoundThread { bank: bank.clone(), key, space: Some(space), name });
                }
            }
        }
        if let Some(store) = self.banks.engine.threads() {
            let warning = |path: PathBuf| {
                format!("{} is a damaged thread, and was not searched: see 'folklore doctor'", path.display())
            };
            found.left.extend(store.unreadable_files().into_iter().map(warning));
        }
        if !encrypted.is_empty() {
            found.left.push(format!(
                "encrypted threads cannot be searched ({} in all, such as {}): call the checkpointer's delete_thread \
                 for those that may have the words",
                encrypted.len(),
                encrypted[..encrypted.len().min(MAX_NAMED)].join(", ")
            ));
        }
        Ok(found)
    }

    /// Deletes it at every member. A thread with the same key in the bank's other space may be another customer's.
    pub(crate) fn delete_found(&self, FoundThread { bank, key, space, .. }: &FoundThread) -> ApiResult<()> {
        let target = Target { bank: bank.clone(), key: key.clone(), shares: space.is_some_and(|it| it.is_shared) };
        if target.shares {
            self.ingest.check_may_write(&bank.id)?;
            self.refresh_shared(&target)?;
        }
        if let Some(space) = space {
            self.store()?.lock(key).with(*space, |log| self.bury(log))?;
        }
        self.delete_state_log(&target)
    }
}

fn payload(item: &ThreadItem) -> Option<&Payload> {
    match item {
        ThreadItem::Chunk(payload) => Some(payload),
        ThreadItem::Entry(entry) => entry.content.payload(),
        _ => None,
    }
}

/// Reads each chunk once by itself, and once with each that follows it in some value. Checkpoints repeat most of their
/// chunks, so reading whole values would take quadratic time.
fn read_thread(log: &ThreadLog, matches: impl Fn(&[u8]) -> bool) -> Result<Reading, LogError> {
    let mut reading = Reading::Without;
    let mut neighbours = BTreeSet::new();
    for position in 0..log.index().len() {
        let item = log.read(position)?;
        let Some(Payload { refs, data, .. }) = payload(&item) else { continue };
        match envelope::open(data) {
            Some(content) if matches(&content) => return Ok(Reading::With),
            Some(_) => {}
            None => reading = Reading::Encrypted,
        }
        for pair in refs.windows(2) {
            if neighbours.insert((pair[0], pair[1])) {
                let joined = [leaf(log, pair[0], <[ItemId]>::last)?, leaf(log, pair[1], <[ItemId]>::first)?].concat();
                if matches(&joined) {
                    return Ok(Reading::With);
                }
            }
        }
    }
    Ok(reading)
}

/// The content of the leaf at one end of a tree of chunks. Empty if that is encrypted, or was lost to damage.
fn leaf(log: &ThreadLog, mut id: ItemId, end: fn(&[ItemId]) -> Option<&ItemId>) -> Result<Vec<u8>, LogError> {
    while log.index().has_chunk(&id) {
        let ThreadItem::Chunk(chunk) = log.item(&id)? else { return Err(LogError::Damaged) };
        match end(&chunk.refs) {
            Some(child) => id = *child,
            None => return Ok(envelope::open(&chunk.data).unwrap_or_default()),
        }
    }
    Ok(Vec::new())
}

/// An entry begins with its header, and a header with the thread's id, unless the header is long.
fn name_of(log: &ThreadLog) -> Result<Option<String>, LogError> {
    let Some(id) = log.index().latest("").and_then(|address| log.index().checkpoint(&address)) else { return Ok(None) };
    let content = log.entry(&id)?.content.payload().and_then(|payload| envelope::open(&payload.data));
    let name = content.as_deref().and_then(|entry| envelope::strings(envelope::strings(entry).next()?).next());
    Ok(name.map(|name| String::from_utf8_lossy(name).into_owned()))
}

/// An entry of a state log has its new chunks one after the other.
fn read_state_log(entries: &[String], matches: impl Fn(&[u8]) -> bool) -> Reading {
    let mut reading = Reading::Without;
    for data in entries.iter().filter_map(|entry| BASE64.decode(entry.as_bytes()).ok()) {
        match envelope::open(&data) {
            Some(content) if matches(&content) || matches(&Vec::from_iter(envelope::strings(&content)).concat()) => {
                return Reading::With;
            }
            Some(_) => {}
            None => reading = Reading::Encrypted,
        }
    }
    reading
}
