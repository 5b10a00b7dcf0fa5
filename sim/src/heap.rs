//! The event queue, ordered by time and then sequence number.

use std::{cmp::Reverse, collections::BinaryHeap};

use folklore_protocol::{BankId, EffectId, Incoming, QueryMessage, RecordId, message::Message};

use crate::disk::Stored;

/// The virtual clock and the scheduled events. Events of the same instant keep the order in which they were scheduled.
#[derive(Debug)]
pub(crate) struct EventQueue<H = Happening> {
    now_ms: u64,
    sequence: u64,
    heap: BinaryHeap<Reverse<ScheduledEvent<H>>>,
}

impl<H> Default for EventQueue<H> {
    fn default() -> Self {
        Self { now_ms: 0, sequence: 0, heap: BinaryHeap::new() }
    }
}

impl<H> EventQueue<H> {
    pub(crate) fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Moves the clock to a time before which no event is due.
    pub(crate) fn skip_to(&mut self, at_ms: u64) {
        self.now_ms = at_ms;
    }

    /// A positive number that no event or connection has had before.
    pub(crate) fn next_sequence(&mut self) -> u64 {
        self.sequence += 1;
        self.sequence
    }

    pub(crate) fn schedule(&mut self, in_ms: u64, happening: H) {
        self.schedule_at(self.now_ms + in_ms, happening);
    }

    pub(crate) fn schedule_at(&mut self, at_ms: u64, happening: H) {
        let sequence = self.next_sequence();
        self.heap.push(Reverse(ScheduledEvent { at_ms, sequence, happening }));
    }

    /// Removes the next event and moves the clock to it, unless it is due after `end_ms`.
    pub(crate) fn pop_until(&mut self, end_ms: u64) -> Option<ScheduledEvent<H>> {
        if self.heap.peek()?.0.at_ms > end_ms {
            return None;
        }
        let Reverse(entry) = self.heap.pop()?;
        self.now_ms = entry.at_ms;
        Some(entry)
    }
}

/// A message in transit.
#[derive(Debug)]
pub(crate) enum Frame {
    Message(Message),
    Query(QueryMessage),
}

/// Records on their way to a disk.
#[derive(Debug)]
pub(crate) struct Admitting {
    pub(crate) effect_id: EffectId,
    pub(crate) bank: BankId,
    pub(crate) items: Vec<Incoming>,
}

/// What is read from a disk.
#[derive(Debug)]
pub(crate) enum Reading {
    Load { ids: Vec<RecordId>, budget_bytes: usize },
    Search { query: String, hits: u32 },
    Suggest { near: Vec<String>, from: usize, count: usize },
}

/// One thing to come. Small, since the heap moves it about: what is large is boxed.
#[derive(Debug)]
pub(crate) enum Happening {
    Deliver {
        from: u32,
        to: u32,
        slot: u32,
        connection: u64,
        message: Box<Frame>,
    },
    /// The first packet of a dial that began at `began_ms` is sent, for this time after the first.
    Knock {
        from: u32,
        to: u32,
        life: u32,
        again: u8,
        began_ms: u64,
    },
    /// The handshake of a dial is over for who dialled, and for the other so much later.
    DialEnds {
        from: u32,
        to: u32,
        life: u32,
        later_ms: u32,
        began_ms: u64,
    },
    DialFails {
        from: u32,
        to: u32,
        life: u32,
    },
    /// It is over for the other.
    Accepted {
        to: u32,
        slot: u32,
        connection: u64,
    },
    /// One end has given up a connection, and the other hears of it.
    Hangup {
        from: u32,
        to: u32,
        slot: u32,
        connection: u64,
    },
    /// It is looked whether a connection is silent at a node.
    Silence {
        node: u32,
        slot: u32,
        connection: u64,
    },
    /// A node that stood still goes on.
    GoesOn {
        node: u32,
    },
    Admit {
        node: u32,
        life: u32,
        admitting: Box<Admitting>,
    },
    Read {
        node: u32,
        life: u32,
        effect_id: EffectId,
        reading: Box<(BankId, Reading)>,
    },
    Write {
        node: u32,
        life: u32,
        write: Box<(BankId, Vec<Stored>)>,
    },
    Wake {
        node: u32,
        life: u32,
    },
    Attack {
        node: u32,
        life: u32,
    },
    /// The contact with this index in the trace starts.
    ContactStarts(u32),
    /// The nodes of a contact look for each other.
    Beacon(u32),
    ContactEnds(u32),
    Call(u64),
}

impl Happening {
    /// The node it happens to, and in which of its lives; `None` where it is no node's, or any life's.
    pub(crate) fn node(&self) -> Option<usize> {
        match self {
            Self::Deliver { to: node, .. }
            | Self::Knock { from: node, .. }
            | Self::DialEnds { from: node, .. }
            | Self::DialFails { from: node, .. }
            | Self::Accepted { to: node, .. }
            | Self::Hangup { to: node, .. }
            | Self::Silence { node, .. }
            | Self::Admit { node, .. }
            | Self::Read { node, .. }
            | Self::Write { node, .. }
            | Self::Wake { node, .. }
            | Self::Attack { node, .. } => Some(*node as usize),
            Self::GoesOn { .. } | Self::ContactStarts(_) | Self::Beacon(_) | Self::ContactEnds(_) | Self::Call(_) => {
                None
            }
        }
    }

    /// What goes into the log of a run: kind and place.
    pub(crate) fn mark(&self) -> u64 {
        let at = |kind: u64, a: u32, b: u32| kind | u64::from(a) << 8 | u64::from(b) << 36;
        match self {
            Self::Deliver { from, to, .. } => at(1, *from, *to),
            Self::DialEnds { from, to, .. } => at(2, *from, *to),
            Self::Silence { node, slot, .. } => at(3, *node, *slot),
            Self::Admit { node, life, .. } => at(4, *node, *life),
            Self::Read { node, life, .. } => at(5, *node, *life),
            Self::Write { node, life, .. } => at(6, *node, *life),
            Self::Wake { node, life } => at(7, *node, *life),
            Self::Attack { node, life } => at(8, *node, *life),
            Self::Hangup { to, slot, .. } => at(10, *to, *slot),
            Self::Knock { from, to, .. } => at(12, *from, *to),
            Self::DialFails { from, to, .. } => at(13, *from, *to),
            Self::Accepted { to, slot, .. } => at(14, *to, *slot),
            Self::GoesOn { node } => at(15, *node, 0),
            Self::ContactStarts(index) => at(16, *index, 0),
            Self::Beacon(index) => at(17, *index, 0),
            Self::ContactEnds(index) => at(18, *index, 0),
            Self::Call(number) => 11 | number << 8,
        }
    }
}

/// Something to come, and when.
#[derive(Debug)]
pub(crate) struct ScheduledEvent<H = Happening> {
    pub(crate) at_ms: u64,
    pub(crate) sequence: u64,
    pub(crate) happening: H,
}

impl<H> ScheduledEvent<H> {
    fn key(&self) -> (u64, u64) {
        (self.at_ms, self.sequence)
    }
}

impl<H> PartialEq for ScheduledEvent<H> {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl<H> Eq for ScheduledEvent<H> {}

impl<H> PartialOrd for ScheduledEvent<H> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl<H> Ord for ScheduledEvent<H> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.key().cmp(&other.key())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_heap_moves_about_is_small() {
        assert!(std::mem::size_of::<ScheduledEvent>() <= 56, "{} bytes", std::mem::size_of::<ScheduledEvent>());
    }
}
