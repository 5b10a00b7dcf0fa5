//! The inputs and outputs of thread replication, for drivers that announce
//! [`Capabilities::THREADS`](crate::Capabilities::THREADS).

use crate::{
    event::EffectId,
    model::{
        identity::AuthorId,
        thread::{ItemId, Summary, ThreadItem, ThreadKey},
        time::Time,
    },
    wire::threads::{LogReply, LogRequest},
};

/// An input about the threads of one bank.
#[derive(Debug, Clone)]
#[non_exhaustive]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum ThreadEvent {
    /// Starts to replicate the threads of an open bank. Not for a public bank, nor for a query-only member.
    Opened { threads: Vec<(ThreadKey, Summary)> },
    /// The durable entries of some threads have changed. Report this before the [`ThreadEvent::Stored`] that caused it.
    Changed { threads: Vec<(ThreadKey, Summary)> },
    /// A reader waits for this thread, so it is fetched before others.
    Needed { key: ThreadKey },
    /// Answers [`ThreadEffect::Serve`]; `None` after a failure.
    Served { effect_id: EffectId, reply: Option<LogReply> },
    /// Answers [`ThreadEffect::Select`] in the same order; `None` after a failure.
    Selected { effect_id: EffectId, missing: Option<Vec<ItemId>> },
    /// Answers [`ThreadEffect::Store`].
    Stored { effect_id: EffectId, outcome: StoreOutcome },
}

/// What became of a peer's items.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum StoreOutcome {
    /// Each is durable, or not needed.
    Stored,
    /// Some were left out because of a missing chunk.
    Incomplete,
    /// Storage failed, or the roster does not allow an entry. Either may change.
    Failed,
    /// A signature is wrong.
    Forged,
}

/// Work for the storage of one bank's threads. Each must be answered exactly once.
#[derive(Debug, Clone)]
#[non_exhaustive]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum ThreadEffect {
    /// Answer a peer with [`LogRequest::answer`].
    Serve { request: LogRequest },
    /// Find those of the items that the log lacks.
    Select { ids: Vec<ItemId> },
    /// Verify and [merge](crate::thread::ThreadIndex::merge) items. An entry's author or else `peer` must be a writer.
    Store { peer: AuthorId, generation: u32, items: Vec<ThreadItem> },
}

/// How far the threads of a bank are replicated.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct ThreadStatus {
    /// The neighbours that hold threads, each with the time up to which both sides are known to have all entries.
    pub holders: Vec<(AuthorId, Option<Time>)>,
    /// The threads, including deleted ones, whose present state none of them has confirmed.
    pub unconfirmed: usize,
    /// Those among them that are not simply on their way to a neighbour.
    pub overdue: usize,
}
