//! Queue sizes and their bounds, checked by the simulator and the fuzzer.

use crate::{
    config::{MAX_ADMITTING, MAX_GRAFT_IDS, MAX_PEERS, MAX_WANTED, REQUESTS_PER_PEER, SERVED_PER_PEER},
    wire::message::MAX_FETCH,
};

/// Maximum timers per peer and bank. Timers are never cancelled, so this must cover every request made within
/// [`Config::request_timeout_ms`].
const TIMERS_PER_PAIR: usize = 4096;

/// A node's queue sizes. Each is bounded regardless of peer behaviour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backlog {
    /// Entries in the address book.
    pub peers: usize,
    /// Peers connected.
    pub connected: usize,
    /// Banks open.
    pub banks: usize,
    /// Timers set.
    pub timers: usize,
    /// Outstanding storage requests.
    pub storage_requests: usize,
    /// Missing records, in the bank that has the most.
    pub wanted: usize,
    /// Records awaiting admission, in the bank that has the most.
    pub admitting: usize,
    /// Announced ids awaiting the graft timer, for the peer and bank that have the most.
    pub held_back: usize,
}

impl Backlog {
    /// Checks every bound. The error names the first one exceeded.
    pub fn check(&self) -> Result<(), String> {
        let pairs = self.connected.max(1) * self.banks.max(1);
        // Reads on behalf of peers, plus at most one request per record awaiting admission.
        let storage_requests = SERVED_PER_PEER * self.connected + (MAX_ADMITTING + MAX_FETCH) * self.banks;
        let bounds = [
            ("peers", self.peers, MAX_PEERS),
            ("storage requests", self.storage_requests, storage_requests),
            ("wanted", self.wanted, MAX_WANTED),
            // Fetches in flight when the limit is reached may still return full batches.
            ("admitting", self.admitting, MAX_ADMITTING + REQUESTS_PER_PEER * MAX_FETCH * self.connected.max(1)),
            ("held back", self.held_back, MAX_GRAFT_IDS),
            ("timers", self.timers, TIMERS_PER_PAIR * pairs + MAX_ADMITTING * self.banks.max(1)),
        ];
        match bounds.into_iter().find(|(_, is, most)| is > most) {
            Some((what, is, most)) => Err(format!("{is} {what}, {most} at most")),
            None => Ok(()),
        }
    }
}
