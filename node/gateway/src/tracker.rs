//! The state that all requests share. `follow.rs` and `ending.rs` have its operations.

use std::{collections::HashSet, sync::Arc, time::Duration};

use parking_lot::Mutex;

use super::{
    agenda::Agenda, history::Mark, message_cache::MessageCache, receipts::Receipts, recorder::Recorder, table::Table,
};
use crate::system_messages::SystemMessages;

/// The least wait for a receipt without which the provider may refuse the request, or an outcome would be lost.
pub(crate) const RECEIPT_WAIT: Duration = Duration::from_secs(5);

pub(crate) struct Tracker {
    pub recorder: Arc<Recorder>,
    pub receipts: Arc<Receipts>,
    pub table: Mutex<Table>,
    /// Locked after `table`.
    pub agenda: Mutex<Agenda>,
    /// The keys of Gemini's context caches that are known to hold tools.
    pub caches_with_tools: Mutex<HashSet<u64>>,
    /// The system prompts of agents that write their actions. Their first call looks like any other.
    pub agent_prompts: Mutex<HashSet<Mark>>,
    pub system_messages: SystemMessages,
    pub message_cache: MessageCache,
}

impl Tracker {
    pub fn new(recorder: Arc<Recorder>, receipts: Arc<Receipts>) -> Self {
        Self {
            recorder,
            receipts,
            table: Mutex::default(),
            agenda: Mutex::default(),
            caches_with_tools: Mutex::default(),
            agent_prompts: Mutex::default(),
            system_messages: SystemMessages::default(),
            message_cache: MessageCache::default(),
        }
    }
}
