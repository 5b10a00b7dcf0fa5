//! The record of a run: its counters, its facts and a digest of its events.

use std::collections::BTreeMap;

use crate::fact::Fact;

/// Totals of network traffic and of handled events.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Counters {
    /// Messages sent, by kind.
    pub messages: BTreeMap<&'static str, u64>,
    /// Bytes sent, by kind of message.
    pub bytes: BTreeMap<&'static str, u64>,
    /// Records that arrived at nodes, repeats included.
    pub record_copies: u64,
    /// Messages lost to loss and cuts.
    pub lost: u64,
    /// Messages and dials that a partition dropped or delayed.
    pub stopped: u64,
    /// Messages delivered to a node's state machine.
    pub handled_messages: u64,
    /// Timer deadlines delivered to a state machine. A node with nothing due is not woken.
    pub handled_timers: u64,
}

impl Counters {
    /// All bytes sent.
    pub fn total_bytes(&self) -> u64 {
        self.bytes.values().sum()
    }
}

/// Collects what a run reports. Nothing in it affects the run.
#[derive(Default)]
pub(crate) struct Recorder {
    pub(crate) counters: Counters,
    digest: u64,
    tells_facts: bool,
    facts: Vec<Fact>,
}

impl Recorder {
    pub(super) fn new(tells_facts: bool) -> Self {
        Self { tells_facts, ..Self::default() }
    }

    /// A running digest of all events, for comparing runs.
    pub(super) fn digest(&self) -> u64 {
        self.digest
    }

    /// Adds values to the digest.
    pub(super) fn note(&mut self, values: &[u64]) {
        for value in values {
            // FNV-1a over 64-bit words. It only has to tell runs apart, so it need not be cryptographic.
            self.digest = (self.digest ^ value).wrapping_mul(0x0100_0000_01b3).rotate_left(23);
        }
    }

    /// Whether facts are kept. If not, callers can skip those that are costly to compute.
    pub(super) fn tells_facts(&self) -> bool {
        self.tells_facts
    }

    pub(super) fn tell(&mut self, fact: Fact) {
        if self.tells_facts {
            self.facts.push(fact);
        }
    }

    pub(super) fn take_facts(&mut self, into: &mut Vec<Fact>) {
        into.append(&mut self.facts);
    }
}
