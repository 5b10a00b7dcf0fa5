//! The messages that replicate threads, which are sent only to peers that announce the `THREADS` capability.

use serde::{Deserialize, Serialize};

use super::limits::{ITEMS_BUDGET_BYTES, at_most};
use crate::model::{
    canonical::{self, DecodeError},
    sketch::cells::Cell,
    thread::{ItemId, Summary, ThreadIndex, ThreadItem, ThreadKey},
};

pub(crate) const MAX_SUMMARIES: usize = 400;
pub(crate) const MAX_THREAD_CELLS: usize = 4096;
pub(crate) const MAX_REQUESTED_ITEMS: usize = 512;
const MAX_LISTED_ITEMS: usize = 2048;

/// The first eight bytes of a thread's digest, which stand for it in a sketch.
pub(crate) type ShortDigest = [u8; 8];

/// Variant order is part of the format, here and below.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ThreadMessage {
    /// The sender's state of some threads.
    Have {
        cause: Cause,
        threads: Vec<(ThreadKey, Summary)>,
    },
    /// Asks for a `Have` about one thread.
    Ask {
        key: ThreadKey,
    },
    /// The first cells of the sketch of the sender's digests.
    Compare {
        cells: Vec<Cell>,
    },
    /// The digests that only one side has, or `None` if the cells were too few. It follows a `Have` of the sender's.
    Compared {
        difference: Option<Vec<ShortDigest>>,
    },
    /// Asks for a page of all threads, in the order of their keys.
    List {
        after: Option<ThreadKey>,
    },
    Listed {
        threads: Vec<(ThreadKey, Summary)>,
        more: bool,
    },
    Pull {
        key: ThreadKey,
        request: LogRequest,
    },
    Pulled(LogReply),
    /// The request cannot be answered now.
    Busy,
}

/// Why a node announces threads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Cause {
    Changed,
    Reconciled,
    Asked,
}

/// A peer's request for a part of a thread's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum LogRequest {
    /// What follows the prefix with this digest, or the whole log if it has no such prefix.
    Since(ItemId),
    /// The ids from this position on.
    From(u32),
    /// These items.
    Items(Vec<ItemId>),
}

/// The answer to a [`LogRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum LogReply {
    /// Ids in the order of the log, and the position of the next page.
    Ids { ids: Vec<ItemId>, next: Option<u32> },
    /// All items that `Since` asked for, or those among the first `answered` ids of `Items` that the log has.
    Items { generation: u32, items: Vec<ThreadItem>, answered: u32 },
}

impl LogRequest {
    /// Answers from a log, whose items `read` returns by position.
    pub fn answer<E>(
        &self,
        index: &ThreadIndex,
        mut read: impl FnMut(u32) -> Result<ThreadItem, E>,
    ) -> Result<LogReply, E> {
        let generation = index.summary().generation;
        let from = match self {
            Self::Since(digest) => {
                let from = index.prefix_with(*digest).unwrap_or(0);
                let count = index.len() - from;
                if count as usize <= MAX_REQUESTED_ITEMS {
                    let (items, taken) = fill((from..index.len()).map(Some), &mut read)?;
                    if taken == count {
                        return Ok(LogReply::Items { generation, items, answered: 0 });
                    }
                }
                from
            }
            Self::From(from) => *from,
            Self::Items(ids) => {
                let (items, answered) = fill(ids.iter().map(|id| index.position(id)), &mut read)?;
                return Ok(LogReply::Items { generation, items, answered });
            }
        };
        let ids: Vec<ItemId> = index.ids_from(from).take(MAX_LISTED_ITEMS).collect();
        let next = from.saturating_add(ids.len() as u32);
        Ok(LogReply::Ids { ids, next: (next < index.len()).then_some(next) })
    }
}

/// Reads items until a message is full. Returns them, and how many of the positions it has used.
fn fill<E>(
    positions: impl Iterator<Item = Option<u32>>,
    read: &mut impl FnMut(u32) -> Result<ThreadItem, E>,
) -> Result<(Vec<ThreadItem>, u32), E> {
    let mut items = Vec::new();
    let mut bytes = 0;
    let mut taken = 0;
    for position in positions {
        if let Some(position) = position {
            let item = read(position)?;
            bytes += canonical::encoded_len(&item);
            if bytes > ITEMS_BUDGET_BYTES && !items.is_empty() {
                break;
            }
            items.push(item);
        }
        taken += 1;
    }
    Ok((items, taken))
}

impl ThreadMessage {
    pub(crate) fn check(&self) -> Result<(), DecodeError> {
        match self {
            Self::Have { threads, .. } | Self::Listed { threads, .. } => {
                at_most("threads", threads.len(), MAX_SUMMARIES)
            }
            Self::Compare { cells } => at_most("cells", cells.len(), MAX_THREAD_CELLS),
            Self::Compared { difference } => {
                at_most("digests", difference.as_ref().map_or(0, Vec::len), MAX_THREAD_CELLS)
            }
            Self::Pull { request: LogRequest::Items(ids), .. } => at_most("ids", ids.len(), MAX_REQUESTED_ITEMS),
            Self::Pulled(LogReply::Ids { ids, .. }) => at_most("ids", ids.len(), MAX_LISTED_ITEMS),
            Self::Pulled(LogReply::Items { items, .. }) => {
                at_most("items", items.len(), MAX_REQUESTED_ITEMS)?;
                items.iter().try_for_each(ThreadItem::check)
            }
            Self::Ask { .. } | Self::List { .. } | Self::Pull { .. } | Self::Busy => Ok(()),
        }
    }
}
