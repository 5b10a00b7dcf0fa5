//! Reads pages of a thread's checkpoints, and their chunks.

use std::collections::BTreeSet;

use data_encoding::BASE64;
use folklore_api::{self as api, ApiError, ApiResult};
use folklore_banks::{LogError, Space, ThreadLimit, ThreadLog};
use folklore_protocol::thread::{Address, Content, ItemId, Payload, Rank, ThreadItem};

use super::{Threads, bad_cursor, page_size, parse_id, parse_ids};
use crate::runs::StateLogs;

/// A page's checkpoints end at this size, and so do its chunks.
const PAGE_BYTES: usize = 4 << 20;
const MAX_TIPS: usize = 100;

/// Bounds the pages that are being put together.
static ASSEMBLING: ThreadLimit = ThreadLimit::new(8);

impl Threads {
    pub fn read(&self, request: &api::ReadThreadRequest) -> ApiResult<api::ThreadPage> {
        let target = self.target(request.bank.as_deref(), &request.key)?;
        let limit = page_size(request.limit, 1)?;
        let have = parse_ids(&request.have)?;
        let is_fresh = request.refresh == Some(false) || self.refresh(&target)?;
        self.adopt(&target, &request.key)?;
        let locked = self.store()?.lock(&target.key);
        let space = self.locate(&locked, &target)?;
        let mut page = locked.with(space, |log| {
            let _turn = ASSEMBLING.enter();
            let mut reader = PageReader::new(log, limit);
            if request.ancestors {
                reader.read_ancestors(request)?;
            } else {
                reader.read_in_order(request)?;
            }
            reader.finish(request, have)
        })?;
        page.incomplete |= !is_fresh;
        // After a deletion, a state log may linger until its records arrive, and must not be imported again.
        let shared = Space::shared(space.bank);
        page.state_log = page.generation == 0
            && self.states.logs_with(space.bank, &request.key)? != StateLogs::None
            && locked.with(shared, |log| Ok::<_, LogError>(log.generation() == 0))?;
        Ok(page)
    }

    pub fn chunks(&self, request: &api::ThreadChunksRequest) -> ApiResult<api::ThreadChunks> {
        let target = self.target(request.bank.as_deref(), &request.key)?;
        let ids = parse_ids(&request.ids)?;
        let have = parse_ids(&request.have)?;
        let locked = self.store()?.lock(&target.key);
        locked.with(self.locate(&locked, &target)?, |log| {
            if let Some(id) = ids.iter().find(|id| !log.index().has_chunk(id)) {
                return Err(ApiError::not_found(format!("thread '{}' has no chunk {id}: read it again", target.key)));
            }
            let _turn = ASSEMBLING.enter();
            let mut known = descendants(log, have)?;
            known.retain(|id| !ids.contains(id));
            Ok(api::ThreadChunks { chunks: read_chunks(log, ids, known)? })
        })
    }
}

struct PageReader<'a> {
    log: &'a ThreadLog,
    limit: usize,
    page: api::ThreadPage,
    bytes: usize,
    /// The chunks that the page's entries refer to.
    refs: Vec<ItemId>,
}

impl<'a> PageReader<'a> {
    fn new(log: &'a ThreadLog, limit: usize) -> Self {
        let lost = log.loss();
        let page =
            api::ThreadPage { generation: log.generation(), incomplete: lost.is_some(), lost, ..Default::default() };
        Self { log, limit, page, bytes: 0, refs: Vec::new() }
    }

    fn is_full(&self) -> bool {
        self.page.checkpoints.len() >= self.limit || self.bytes >= PAGE_BYTES
    }

    /// Its cursor is the rank of the last checkpoint that it has passed.
    fn read_in_order(&mut self, request: &api::ReadThreadRequest) -> ApiResult<()> {
        let index = self.log.index();
        let namespace = request.namespace.as_deref();
        let before = request.before.as_deref().and_then(|id| {
            let in_namespace = namespace.and_then(|namespace| index.rank(&Address::new(namespace, id)));
            in_namespace.or_else(|| index.with_id(id).map(|(rank, _)| rank).min())
        });
        let below_id = request.before.as_ref().filter(|_| before.is_none());
        let mut passed = request.cursor.as_deref().map(parse_rank).transpose()?;
        let below = before.into_iter().chain(passed).min();
        let candidates: Box<dyn Iterator<Item = (Rank, Address)>> = match &request.id {
            None => index.newest_first(namespace, below),
            Some(id) => {
                let is_wanted = |(rank, address): &(Rank, Address)| {
                    below.is_none_or(|below| *rank < below)
                        && namespace.is_none_or(|it| *address == Address::new(it, id))
                };
                Box::new(index.with_id(id).filter(is_wanted).collect::<BTreeSet<_>>().into_iter().rev())
            }
        };
        for (rank, address) in candidates {
            if self.is_full() {
                self.page.next = passed.map(|(clock, id)| format!("{clock}-{id}"));
                break;
            }
            passed = Some(rank);
            if below_id.is_none() || Some(&checkpoint_id(self.log, &address)?) < below_id {
                self.add(address)?;
            }
        }
        Ok(())
    }

    /// Its cursor is the number of checkpoints so far, which ends a cycle, and the id of the next.
    fn read_ancestors(&mut self, request: &api::ReadThreadRequest) -> ApiResult<()> {
        let index = self.log.index();
        let namespace = request.namespace.as_deref().unwrap_or_default();
        let mut count = 0;
        let mut next = request.id.clone();
        if let Some(cursor) = &request.cursor {
            let (earlier, id) = cursor.split_once('-').ok_or_else(bad_cursor)?;
            count = earlier.parse().map_err(|_| bad_cursor())?;
            next = Some(id.to_owned());
        } else if next.is_none() {
            next = index.latest(namespace).map(|address| checkpoint_id(self.log, &address)).transpose()?;
        }
        let mut seen = BTreeSet::new();
        while let Some(id) = next {
            let address = Address::new(namespace, &id);
            if index.rank(&address).is_none() || count >= index.len() || !seen.insert(address) {
                break;
            }
            if self.is_full() {
                self.page.next = Some(format!("{count}-{id}"));
                break;
            }
            next = self.add(address)?;
            count += 1;
        }
        Ok(())
    }

    /// Adds a checkpoint with its writes, and returns its parent.
    fn add(&mut self, address: Address) -> Result<Option<String>, LogError> {
        let log = self.log;
        let Content::Checkpoint { namespace, id, parent, payload } = checkpoint(log, &address)? else {
            return Err(LogError::Damaged);
        };
        let api::StoredWrites { refs, data } = self.encode(&payload);
        let mut writes = Vec::new();
        for id in log.index().writes(address) {
            writes.extend(log.entry(&id)?.content.payload().map(|payload| self.encode(payload)));
        }
        self.bytes += namespace.len();
        self.page.checkpoints.push(api::StoredCheckpoint { namespace, id, parent: parent.clone(), refs, data, writes });
        Ok(parent)
    }

    fn encode(&mut self, payload: &Payload) -> api::StoredWrites {
        self.bytes += encoded_bytes(payload);
        self.refs.extend(&payload.refs);
        api::StoredWrites { refs: to_hex(&payload.refs), data: BASE64.encode(&payload.data) }
    }

    fn finish(mut self, request: &api::ReadThreadRequest, have: Vec<ItemId>) -> ApiResult<api::ThreadPage> {
        let log = self.log;
        let namespace = request.namespace.as_deref().unwrap_or_default();
        self.page.latest = log.index().latest(namespace).map(|address| checkpoint_id(log, &address)).transpose()?;
        let tips = log.index().tips(namespace).take(MAX_TIPS);
        self.page.tips = tips.map(|address| checkpoint_id(log, &address)).collect::<Result<_, _>>()?;
        if request.chunks != Some(false) && !self.refs.is_empty() {
            self.page.chunks = read_chunks(log, self.refs, descendants(log, have)?)?;
        }
        Ok(self.page)
    }
}

fn parse_rank(cursor: &str) -> ApiResult<Rank> {
    let (clock, id) = cursor.split_once('-').ok_or_else(bad_cursor)?;
    Ok((clock.parse().map_err(|_| bad_cursor())?, parse_id(id).map_err(|_| bad_cursor())?))
}

fn checkpoint(log: &ThreadLog, address: &Address) -> Result<Content, LogError> {
    Ok(log.entry(&log.index().checkpoint(address).ok_or(LogError::Damaged)?)?.content)
}

fn checkpoint_id(log: &ThreadLog, address: &Address) -> Result<String, LogError> {
    match checkpoint(log, address)? {
        Content::Checkpoint { id, .. } => Ok(id),
        _ => Err(LogError::Damaged),
    }
}

fn to_hex(ids: &[ItemId]) -> Vec<String> {
    ids.iter().map(ItemId::to_string).collect()
}

/// About what a payload adds to a response, before base64.
fn encoded_bytes(payload: &Payload) -> usize {
    payload.data.len() + 32 * (payload.refs.len() + 2)
}

/// These chunks and all that they need, as far as the log has them. Leaves are not read.
fn descendants(log: &ThreadLog, mut pending: Vec<ItemId>) -> Result<BTreeSet<ItemId>, LogError> {
    let mut found = BTreeSet::new();
    while let Some(id) = pending.pop() {
        if found.insert(id) && log.is_branch(&id) {
            pending.extend(log.item(&id)?.refs());
        }
    }
    Ok(found)
}

/// Reads chunks and what they need, depth first, until a page is full.
fn read_chunks(
    log: &ThreadLog,
    mut pending: Vec<ItemId>,
    mut known: BTreeSet<ItemId>,
) -> Result<Vec<api::ThreadChunk>, LogError> {
    let mut chunks = Vec::new();
    let mut bytes = 0;
    pending.reverse();
    while bytes < PAGE_BYTES
        && let Some(id) = pending.pop()
    {
        if !known.insert(id) {
            continue;
        }
        let ThreadItem::Chunk(chunk) = log.item(&id)? else { return Err(LogError::Damaged) };
        bytes += encoded_bytes(&chunk);
        pending.extend(chunk.refs.iter().rev());
        chunks.push(api::ThreadChunk {
            id: id.to_string(),
            refs: to_hex(&chunk.refs),
            data: BASE64.encode(&chunk.data),
        });
    }
    Ok(chunks)
}
