//! Adds entries to a thread, and deletes it.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use folklore_api::{self as api, ApiError, ApiResult, ErrorCode};
use folklore_banks::{Locked, LogError, Space, ThreadLog};
use folklore_config::refuse_secret;
use folklore_protocol::thread::{Address, Content, ItemId, MAX_DROPPED, Payload, ThreadEntry, ThreadIndex, ThreadItem};

use super::{Target, Threads, invalid, parse_id, parse_ids};
use crate::runs::StateLogs;

/// The items that are held in memory while a thread is being shared.
const ITEMS_PER_BATCH: usize = 128;

/// The checked contents of a write.
#[derive(Default)]
pub(super) struct Batch {
    pub chunks: Vec<(ItemId, ThreadItem)>,
    /// Writes come first, because a checkpoint may build on those of its parent.
    pub contents: Vec<(Content, Order)>,
}

/// Where an entry goes in the order of its thread.
#[derive(Clone, Copy)]
pub(super) enum Order {
    Last,
    /// After its parent as far as possible, but before the latest checkpoint of its namespace.
    Fork,
    At(u64),
}

/// Gives the entries of one batch their Lamport clocks.
struct Clocks<'a> {
    index: &'a ThreadIndex,
    highest: u64,
    forks: BTreeMap<Address, u64>,
}

impl<'a> Clocks<'a> {
    fn new(index: &'a ThreadIndex) -> Self {
        Self { index, highest: index.clock(), forks: BTreeMap::new() }
    }

    fn assign(&mut self, content: &Content, order: Order) -> u64 {
        let next = self.highest.saturating_add(1);
        let clock = match order {
            Order::Last => next,
            Order::Fork => self.assign_to_fork(content).unwrap_or(next),
            Order::At(clock) => clock,
        };
        self.highest = self.highest.max(clock);
        clock
    }

    /// `None` if there is no other checkpoint to stay behind.
    fn assign_to_fork(&mut self, content: &Content) -> Option<u64> {
        let Content::Checkpoint { namespace, id, parent, .. } = content else { return None };
        let address = Address::new(namespace, id);
        let latest = self.of(self.index.latest(namespace).filter(|latest| *latest != address)?)?;
        let parent = parent.as_ref().and_then(|parent| self.of(Address::new(namespace, parent)));
        let clock = parent.unwrap_or(0).saturating_add(1).min(latest.saturating_sub(1));
        self.forks.insert(address, clock);
        Some(clock)
    }

    fn of(&self, address: Address) -> Option<u64> {
        self.index.rank(&address).map(|(clock, _)| clock).or_else(|| self.forks.get(&address).copied())
    }
}

fn payload(refs: &[String], data: &str) -> ApiResult<Payload> {
    let data = BASE64.decode(data.as_bytes()).map_err(|_| ApiError::bad_request("'data' must be base64"))?;
    Ok(Payload::new(parse_ids(refs)?, data))
}

impl Batch {
    fn parse(request: &api::WriteThreadRequest) -> ApiResult<Self> {
        let mut batch = Self::default();
        for chunk in &request.chunks {
            let payload = payload(&chunk.refs, &chunk.data)?;
            let id = payload.chunk_id();
            if id != parse_id(&chunk.id)? {
                return Err(ApiError::bad_request(format!("chunk {} has the contents of chunk {id}", chunk.id)));
            }
            batch.chunks.push((id, ThreadItem::Chunk(payload)));
        }
        for api::NewWrites { namespace, checkpoint, refs, data } in &request.writes {
            let payload = payload(refs, data)?;
            let content = Content::Writes { namespace: namespace.clone(), checkpoint: checkpoint.clone(), payload };
            batch.contents.push((content, Order::Last));
        }
        for api::NewCheckpoint { namespace, id, parent, refs, data, fork } in &request.checkpoints {
            let content = Content::Checkpoint {
                namespace: namespace.clone(),
                id: id.clone(),
                parent: parent.clone(),
                payload: payload(refs, data)?,
            };
            batch.contents.push((content, if *fork { Order::Fork } else { Order::Last }));
        }
        Ok(batch)
    }

    /// Whether the log has all contents already. Of a checkpoint's writes, only the `last` so many are compared.
    fn is_stored_in(&self, log: &ThreadLog, last: usize) -> Result<bool, LogError> {
        for (content, _) in &self.contents {
            let Some(address) = content.address() else { return Ok(false) };
            let candidates: Vec<ItemId> = match content {
                Content::Checkpoint { .. } => log.index().checkpoint(&address).into_iter().collect(),
                _ => log.index().writes(address).rev().take(last).collect(),
            };
            let mut is_stored = false;
            for id in &candidates {
                is_stored = is_stored || log.entry(id)?.content == *content;
            }
            if !is_stored {
                return Ok(false);
            }
        }
        Ok(!self.contents.is_empty())
    }
}

/// Fails if the writer has been replaced. The repetition of a write that has succeeded passes, and is emptied.
fn check_fence(log: &ThreadLog, request: &api::WriteThreadRequest, batch: &mut Batch) -> ApiResult<()> {
    let conflict = |what: &str| {
        ApiError::new(ErrorCode::Conflict, format!("thread '{}' {what} since it was read: read it again", request.key))
    };
    if request.generation.is_some_and(|generation| generation != log.generation()) {
        return Err(conflict("has been deleted"));
    }
    let is_current = request.expect.iter().all(|api::ExpectedLatest { namespace, latest }| {
        log.index().latest(namespace) == latest.as_ref().map(|id| Address::new(namespace, id))
    });
    if batch.is_stored_in(log, if is_current { 1 } else { usize::MAX })? {
        *batch = Batch::default();
    } else if !is_current {
        return Err(conflict("has been continued"));
    }
    Ok(())
}

impl Threads {
    pub fn write(&self, request: api::WriteThreadRequest) -> ApiResult<api::ThreadGeneration> {
        let target = self.target(request.bank.as_deref(), &request.key)?;
        self.ingest.check_may_write(&target.bank.id)?;
        let mut batch = Batch::parse(&request)?;
        self.adopt(&target, &request.key)?;
        let locked = self.store()?.lock(&target.key);
        let mut space = self.locate(&locked, &target)?;
        locked.with(space, |log| {
            if log.index().is_empty() {
                refuse_secret("thread", &request.key)?;
            }
            check_fence(log, &request, &mut batch)
        })?;
        if target.shares && !space.is_shared {
            space = self.share(&locked, space)?;
        }
        locked.with(space, |log| {
            let mut dropped: Vec<Address> = request.drop.iter().map(|it| Address::new(&it.namespace, &it.id)).collect();
            dropped.retain(|address| !log.index().is_dropped(address));
            batch
                .contents
                .extend(dropped.chunks(MAX_DROPPED).map(|some| (Content::Dropped(some.to_vec()), Order::Last)));
            self.append(log, log.generation(), batch)?;
            Ok(api::ThreadGeneration { generation: log.generation() })
        })
    }

    /// Signs and durably stores a batch.
    pub(super) fn append(&self, log: &mut ThreadLog, generation: u32, batch: Batch) -> ApiResult<()> {
        let (bank, key) = log.name();
        let at_ms = self.ingest.now_ms();
        let mut items = batch.chunks;
        let mut clocks = Clocks::new(log.index());
        for (content, order) in batch.contents {
            let clock = clocks.assign(&content, order);
            let entry = ThreadEntry::sign(&self.banks.key, (bank, key), generation, clock, at_ms, content);
            let item = ThreadItem::Entry(Box::new(entry));
            items.push((item.id(bank, key), item));
        }
        items.iter().try_for_each(|(_, item)| item.check()).map_err(invalid)?;
        let merge = log.index().merge(generation, items);
        if merge.is_incomplete {
            return Err(ApiError::not_found(format!(
                "thread '{key}' lacks a chunk that this write needs: send them all"
            )));
        }
        if merge.items.is_empty() {
            log.sync()?;
        }
        Ok(log.commit(merge)?)
    }

    /// Moves a thread that has stayed on this node among the bank's shared ones. After a crash, this is repeated.
    fn share(&self, locked: &Locked<'_>, local: Space) -> ApiResult<Space> {
        let shared = Space::shared(local.bank);
        let append = |batch| locked.with(shared, |log| self.append(log, log.generation(), batch));
        let base = locked.with(shared, |log| Ok::<_, LogError>(log.index().clock()))?;
        locked.with(local, |log| {
            if log.loss().is_some() {
                let (_, key) = log.name();
                return Err(ApiError::failed(format!(
                    "thread '{key}' is damaged and cannot be shared: run 'folklore doctor'"
                )));
            }
            let mut batch = Batch::default();
            let mut tombstones = Vec::new();
            for id in log.index().ids_from(0) {
                match log.item(&id)? {
                    ThreadItem::Entry(entry) => match entry.content {
                        Content::Deleted => {}
                        // A sweep must not run between a chunk and the entry that needs it.
                        tombstone @ Content::Dropped(_) => tombstones.push((tombstone, Order::Last)),
                        content => batch.contents.push((content, Order::At(base.saturating_add(entry.clock)))),
                    },
                    chunk => batch.chunks.push((id, chunk)),
                }
                if batch.chunks.len() + batch.contents.len() >= ITEMS_PER_BATCH {
                    append(std::mem::take(&mut batch))?;
                }
            }
            batch.contents.extend(tombstones);
            append(batch)?;
            log.erase()?;
            Ok(shared)
        })
    }

    pub fn delete(&self, request: &api::DeleteThreadRequest) -> ApiResult<api::ThreadGeneration> {
        let target = self.target(request.bank.as_deref(), &request.key)?;
        self.ingest.check_may_write(&target.bank.id)?;
        self.refresh(&target)?;
        let locked = self.store()?.lock(&target.key);
        self.bury_all(&locked, &target)?;
        drop(locked);
        self.delete_state_log(&target)?;
        let locked = self.store()?.lock(&target.key);
        let space = self.locate(&locked, &target)?;
        locked.with(space, |log| Ok(api::ThreadGeneration { generation: log.generation() }))
    }

    /// Deletes a state log, and the thread into which a later client has imported it.
    pub fn delete_state(&self, request: &api::DeleteStateRequest) -> ApiResult<api::Empty> {
        let target = self.target(request.bank.as_deref(), &request.key)?;
        if let Some(store) = self.banks.engine.threads() {
            let locked = store.lock(&target.key);
            let space = self.locate(&locked, &target)?;
            if locked.with(space, |log| Ok::<_, LogError>(log.index().has_content()))? {
                self.ingest.check_may_write(&target.bank.id)?;
                self.bury_all(&locked, &target)?;
            }
        }
        self.states.delete(request)
    }

    pub(super) fn delete_state_log(&self, target: &Target) -> ApiResult<()> {
        if self.states.logs_with(target.bank.id, target.key.as_str())? != StateLogs::None {
            self.states.delete_in(target.bank.id, target.key.as_str())?;
        }
        Ok(())
    }

    /// Writes a tombstone even if the thread is unknown here, because another site may have begun it.
    fn bury_all(&self, locked: &Locked<'_>, target: &Target) -> ApiResult<()> {
        let found = self.locate(locked, target)?;
        if target.shares || found.is_shared {
            locked.with(Space::shared(target.bank.id), |log| self.bury(log))?;
        }
        locked.with(Space::local(target.bank.id), |log| {
            if target.shares && log.index().is_empty() && log.loss().is_none() { Ok(()) } else { self.bury(log) }
        })
    }

    pub(super) fn bury(&self, log: &mut ThreadLog) -> ApiResult<()> {
        let batch = Batch { chunks: Vec::new(), contents: vec![(Content::Deleted, Order::Last)] };
        self.append(log, log.next_generation(), batch)
    }
}
