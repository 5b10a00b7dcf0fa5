//! The reconciliation state of one bank.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::{
    model::{
        bank::BankId,
        identity::AuthorId,
        known::{Prefix, ShortId},
        record::RecordId,
        sketch::cells::{Cells, Salt},
        time::Time,
    },
    replica::{RecordRef, Replica},
    wire::message::SketchHead,
};

/// One bank's sessions: at most one in each direction per peer.
#[derive(Debug)]
pub(crate) struct Reconciler {
    pub(super) bank: BankId,
    pub(super) outbound: BTreeMap<AuthorId, OutboundSession>,
    pub(super) inbound: BTreeMap<AuthorId, InboundSession>,
    /// Peers with an interrupted fetch to finish before the next session, and their `records_in` at the last check.
    pub(super) resuming: BTreeMap<AuthorId, u64>,
    /// Sessions waiting for cells to be encoded.
    pub(super) encoding: Vec<EncodingJob>,
    /// When the set was last encoded with a salt, for rate limiting.
    pub(super) salted_at: Option<Time>,
}

impl Reconciler {
    pub(crate) fn new(bank: BankId) -> Self {
        Self {
            bank,
            outbound: BTreeMap::new(),
            inbound: BTreeMap::new(),
            resuming: BTreeMap::new(),
            encoding: Vec::new(),
            salted_at: None,
        }
    }
}

/// A session initiated by this node.
#[derive(Debug)]
pub(crate) struct OutboundSession {
    pub(super) number: u64,
    pub(super) began: Time,
    pub(super) stage: Stage,
    /// Missing records that this session found and that have not arrived yet.
    pub(super) pending: PendingRecords,
    /// A missing record could not be fetched, so the session cannot count as complete.
    pub(super) failed: bool,
    /// Estimated size of the difference.
    pub(super) difference: usize,
    /// Cells sent so far, an upper bound on the decoded difference.
    pub(super) cells_sent: usize,
    /// The session has restarted with a salt.
    pub(super) salted: bool,
    /// The peer's `records_out` at the last progress check.
    pub(super) records_out: u64,
    /// Incremented whenever the timeout is reset, to invalidate earlier timers.
    pub(super) step: u64,
    /// A response is outstanding.
    pub(super) waiting: bool,
}

#[derive(Debug)]
pub(super) enum Stage {
    /// Only the root has been sent.
    Compared,
    Sketching(Box<Sketching>),
    Walking(Walk),
    /// Both sides know the difference. `confirmed` means that no `Done` is outstanding.
    Found {
        confirmed: bool,
    },
}

/// A session initiated by the peer.
#[derive(Debug)]
pub(crate) struct InboundSession {
    pub(super) session: u64,
    pub(super) began: Time,
    pub(super) pending: PendingRecords,
    /// The difference is fully known, so `pending` will not grow.
    pub(super) last: bool,
    pub(super) failed: bool,
    /// Cells received and not yet decoded.
    pub(super) sketched: Option<ReceivedSketch>,
    /// The responder's contribution to the salt.
    pub(super) nonce: u64,
    pub(super) salted: bool,
    /// The expected checksum of the records still to arrive. It must reach zero.
    pub(super) expected: Option<u128>,
    /// The difference estimator has been sent.
    pub(super) estimated: bool,
    /// The offset expected in the next `Offer`.
    pub(super) offered: u32,
    pub(super) offer_lost: bool,
}

#[derive(Debug)]
pub(super) struct ReceivedSketch {
    pub(super) head: SketchHead,
    pub(super) theirs: Cells,
    /// The cell count at the last decoding attempt.
    pub(super) tried: usize,
    pub(super) last_activity: Time,
}

impl InboundSession {
    pub(super) fn new(session: u64, began: Time, nonce: u64) -> Self {
        Self {
            session,
            began,
            pending: PendingRecords::default(),
            last: false,
            failed: false,
            sketched: None,
            nonce,
            salted: false,
            expected: None,
            estimated: false,
            offered: 0,
            offer_lost: false,
        }
    }
}

/// Records that a session waits for: by their short ids, or whole ids where those are known.
#[derive(Debug, Default)]
pub(super) struct PendingRecords {
    pub(super) shorts: BTreeSet<ShortId>,
    pub(super) ids: BTreeSet<RecordId>,
}

/// The result of removing a record from [`PendingRecords`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Removal {
    No,
    Yes,
    /// Only its short id was pending, and the full id is now known.
    FullIdLearned,
}

impl PendingRecords {
    pub(super) fn is_empty(&self) -> bool {
        self.shorts.is_empty() && self.ids.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.shorts.len() + self.ids.len()
    }

    pub(super) fn take(&mut self, which: RecordRef) -> Removal {
        match which {
            RecordRef::Id(id) => {
                let whole = self.ids.remove(&id);
                match self.shorts.remove(&ShortId::of(&id)) {
                    true => Removal::FullIdLearned,
                    false if whole => Removal::Yes,
                    false => Removal::No,
                }
            }
            RecordRef::Short(short) => {
                let whole: Vec<RecordId> = self.ids.range(short.range()).copied().collect();
                whole.iter().for_each(|id| {
                    self.ids.remove(id);
                });
                if self.shorts.remove(&short) || !whole.is_empty() { Removal::Yes } else { Removal::No }
            }
        }
    }

    /// Drops entries that are neither wanted nor awaiting admission, and so will never arrive. Returns whether there
    /// were any.
    pub(super) fn sweep(&mut self, replica: &Replica) -> bool {
        let before = self.len();
        self.shorts
            .retain(|short| replica.wanted.wants(*short) || replica.admitting.range(short.range()).next().is_some());
        self.ids.retain(|id| replica.wanted.wants(id) || replica.admitting.contains(id));
        self.len() < before
    }
}

/// The initiator's state while it sends cells.
#[derive(Debug)]
pub(super) struct Sketching {
    pub(super) head: SketchHead,
    /// A snapshot of the set's cells at `version`.
    pub(super) cells: Cells,
    pub(super) version: u64,
    pub(super) salt: Option<Salt>,
    pub(super) sent: usize,
    pub(super) batches: u32,
    /// Ids still expected in further `Found` messages; `None` before the first.
    pub(super) left: Option<usize>,
    /// Salted short ids that the responder lacks.
    pub(super) wants: Vec<u64>,
}

/// The initiator's state during a tree walk.
#[derive(Debug)]
pub(super) struct Walk {
    /// Prefixes still to ask about.
    pub(super) queue: VecDeque<Prefix>,
    pub(super) asked: Vec<Prefix>,
    pub(super) probes: usize,
    /// Ids that the responder lacks and that have not been offered yet.
    pub(super) offer: Vec<RecordId>,
    /// Number of ids offered so far.
    pub(super) offered: usize,
}

/// A session that waits for cells.
#[derive(Debug)]
pub(crate) struct EncodingJob {
    pub(super) peer: AuthorId,
    pub(super) session: u64,
    /// Number of cells required.
    pub(super) cells: usize,
    pub(super) then: Continuation,
}

/// The action to resume once the cells are encoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Continuation {
    /// As the initiator: it sends cells `from..to`.
    Send { from: usize, to: usize },
    /// As the responder: decode the difference.
    Decode,
}

impl EncodingJob {
    pub(super) fn supersedes(&self, other: &Self) -> bool {
        self.peer == other.peer && (self.then == Continuation::Decode) == (other.then == Continuation::Decode)
    }
}
