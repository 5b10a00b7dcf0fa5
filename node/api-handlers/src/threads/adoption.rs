//! Gives an environment its own copy of a thread from before environments had their own.
//!
//! Releases up to 0.1.8 kept the threads of all environments under their plain keys, and did not record whose they
//! were. Those stay production's. Another environment that uses such a key goes on from a copy of what the thread had
//! at the upgrade, so it loses nothing, and neither sees nor changes what production adds.

use folklore_api::ApiResult;
use folklore_banks::{LogError, Space, ThreadLog};
use folklore_protocol::thread::{Content, ThreadItem, ThreadKey};

use super::{
    Target, Threads, invalid,
    write::{Batch, Order},
};

/// The store setting that holds the time of the upgrade. It is 0 if the home had no thread then.
const SETTING: &str = "threads-apart-since";

impl Threads {
    /// Called at each start, before any request.
    pub fn note_upgrade(&self) -> ApiResult<()> {
        let store = &self.banks.store;
        if store.setting(SETTING).is_some() {
            return Ok(());
        }
        let threads = self.store()?;
        let mut spaces = store.banks().into_iter().flat_map(|bank| [Space::local(bank.id), Space::shared(bank.id)]);
        let upgraded_ms = if spaces.any(|space| threads.totals(space).threads > 0) { self.ingest.now_ms() } else { 0 };
        Ok(store.set_setting(SETTING, &upgraded_ms.to_le_bytes())?)
    }

    fn upgraded_ms(&self) -> u64 {
        match self.banks.store.setting(SETTING).and_then(|bytes| <[u8; 8]>::try_from(&bytes[..]).ok()) {
            Some(bytes) => u64::from_le_bytes(bytes),
            // The disk was full at the start, and so no thread has been written since.
            None => self.ingest.now_ms(),
        }
    }

    /// Makes the copy, unless `target` has been written or deleted. `given` is the key in the request.
    pub(super) fn adopt(&self, target: &Target, given: &str) -> ApiResult<()> {
        if self.banks.view.environment.is_production() {
            return Ok(());
        }
        let upgraded_ms = self.upgraded_ms();
        if upgraded_ms == 0 || !self.is_unused(target)? {
            return Ok(());
        }
        let store = self.store()?;
        let key = ThreadKey::try_from(given.to_owned()).map_err(invalid)?;
        let original = Target { bank: target.bank.clone(), key, shares: target.shares };
        let locked = store.lock(&original.key);
        let space = self.locate(&locked, &original)?;
        let batch = locked.with(space, |log| written_until(log, upgraded_ms))?;
        drop(locked);
        if batch.contents.is_empty() {
            return Ok(());
        }
        self.ingest.check_may_write(&target.bank.id)?;
        // Another request may have made the copy meanwhile.
        store.lock(&target.key).with(space, |log| if is_new(log) { self.append(log, 0, batch) } else { Ok(()) })
    }

    fn is_unused(&self, target: &Target) -> ApiResult<bool> {
        let locked = self.store()?.lock(&target.key);
        let is_new_in = |space| locked.with(space, |log| Ok::<_, LogError>(is_new(log)));
        Ok(is_new_in(Space::local(target.bank.id))? && is_new_in(Space::shared(target.bank.id))?)
    }
}

fn is_new(log: &ThreadLog) -> bool {
    log.index().is_empty() && log.generation() == 0 && log.loss().is_none()
}

/// The checkpoints and writes up to a time, with their chunks. One batch, so that a crash leaves no partial copy.
fn written_until(log: &ThreadLog, time_ms: u64) -> Result<Batch, LogError> {
    let mut batch = Batch::default();
    let mut chunks = Vec::new();
    for id in log.index().ids_from(0) {
        match log.item(&id)? {
            ThreadItem::Entry(entry) if entry.at_ms > time_ms => break,
            ThreadItem::Entry(entry) => match entry.content {
                Content::Deleted | Content::Dropped(_) => {}
                content if content.address().is_some_and(|address| log.index().is_dropped(&address)) => {}
                content => {
                    batch.chunks.append(&mut chunks);
                    batch.contents.push((content, Order::At(entry.clock)));
                }
            },
            chunk => chunks.push((id, chunk)),
        }
    }
    Ok(batch)
}
