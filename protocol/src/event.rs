//! The inputs ([`Event`]) and outputs ([`Effect`]) of a [`Node`](crate::Node).

use std::sync::Arc;

use crate::{
    model::{
        bank::{Access, BankId},
        canonical::DecodeError,
        claim::RunDigest,
        identity::AuthorId,
        record::{Record, RecordId, UnverifiedRecord},
        time::Time,
    },
    peers::{DialTarget, Reach},
    wire::{
        attempts::{TaskName, ToldTask},
        message::{Item, Message},
        run_log::{RunAbout, RunHead, RunKey, StepPiece},
    },
};

/// An effect id, which links an effect to the event that answers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EffectId(pub u64);

/// A record received from a peer. Storage must check its signature, its body and the bank's policy.
#[derive(Debug, Clone)]
pub struct Incoming {
    /// The record; its signature is not checked yet.
    pub record: UnverifiedRecord,
    /// The lesson body, if sent. Its hash is checked, but it is not parsed yet.
    pub body: Option<Vec<u8>>,
}

/// The result of submitting one record to storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// Newly stored and durable.
    Stored,
    /// Already stored.
    Known,
    /// Rejected by the current policy.
    Declined,
    /// The signature or the body is invalid.
    Invalid,
    /// A temporary storage failure. The record is fetched again later.
    Failed,
}

/// One peer's response to a lesson query.
#[derive(Debug, Clone)]
pub struct PeerAnswer {
    /// The responding peer.
    pub peer: AuthorId,
    /// Records with bodies; nothing in them is verified yet.
    pub items: Vec<Item>,
    /// The size of the peer's replica, as reported by the peer.
    pub records: u64,
}

/// One peer's response to a query for runs.
#[derive(Debug, Clone)]
pub struct TaskAnswer {
    /// The responding peer.
    pub peer: AuthorId,
    /// Matching tasks. Their text is checked only for length.
    pub tasks: Vec<ToldTask>,
}

/// An input to the node.
#[derive(Debug, Clone)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum Event {
    /// The time returned by [`Node::next_deadline`](crate::Node::next_deadline) has been reached.
    Tick,
    /// Starts replicating a bank. Idempotent.
    BankOpened {
        bank: BankId,
        /// Ids of the stored records.
        held: Vec<RecordId>,
    },
    /// The bank's policy changed, so declined records must be fetched and checked again.
    PolicyChanged { bank: BankId },
    /// Adds an address to the address book.
    AddressLearned {
        /// The peer at that address, if known.
        peer: Option<AuthorId>,
        address: String,
        /// True for a configured address, which is dialled indefinitely. False for one that the peer advertised.
        keep: bool,
    },
    /// Discovery found a member of a local bank. It is dialled if a neighbour slot is free.
    PeerFound { peer: AuthorId, address: String },
    /// A connection opened. Sent once per peer until [`Event::Disconnected`].
    Connected {
        peer: AuthorId,
        /// The address this node dialled, if it was the one to dial.
        dialled: Option<String>,
    },
    /// The connection is over loopback or a private network. Send this right after [`Event::Connected`]. Without it,
    /// introductions to and from the peer carry only public addresses.
    PeerNear { peer: AuthorId, reach: Reach },
    /// No connection to the peer is left.
    Disconnected { peer: AuthorId },
    /// A dial failed.
    DialFailed {
        target: DialTarget,
        /// The address is this node's own: it is not tried again.
        own: bool,
    },
    /// A message arrived.
    Received { peer: AuthorId, message: Message },
    /// A frame could not be decoded.
    Malformed { peer: AuthorId, error: DecodeError },
    /// Locally written records are durable and can be broadcast.
    Published {
        bank: BankId,
        /// The records and their lesson bodies.
        items: Vec<(Record, Option<Arc<[u8]>>)>,
    },
    /// Answers [`Effect::Admit`], in the order of its items.
    Admitted {
        effect_id: EffectId,
        /// One for each item.
        results: Vec<Admission>,
    },
    /// Answers [`Effect::Load`].
    Loaded {
        effect_id: EffectId,
        /// Stored records in request order, up to the byte budget.
        items: Vec<Item>,
        /// Ids that are not held.
        absent: Vec<RecordId>,
    },
    /// Answers [`Effect::Search`].
    Found {
        effect_id: EffectId,
        /// Records that teach the lessons found, best first, with bodies.
        items: Vec<Item>,
    },
    /// Answers [`Effect::Suggest`].
    Suggested {
        effect_id: EffectId,
        /// The most useful first.
        ids: Vec<RecordId>,
    },
    /// Sets the current tasks of local agents, newest first. The texts are **sent to peers** during a large sync, so
    /// that related records are fetched first. Without any, each author's newest records come first.
    WorkingOn {
        /// At most [`MAX_NEAR`](crate::message::MAX_NEAR) are used, each cut to
        /// [`MAX_NEAR_BYTES`](crate::message::MAX_NEAR_BYTES).
        texts: Vec<String>,
    },
    /// Starts a lesson query to the connected members of a bank.
    Ask {
        /// Echoed in [`Effect::Answered`].
        ask: u64,
        bank: BankId,
        query: String,
        /// Maximum hits per peer.
        hits: u32,
        /// Partial results are returned at this time.
        deadline: Time,
    },
    /// Sets the peers that may receive a bank's runs and introductions: its readers and owner. Initially no peer may.
    /// Send this again when the policy changes.
    RunReaders { bank: BankId, readers: Access },
    /// A shared local run started, advanced or ended. Also send this for each shared run at startup.
    RunShared { bank: BankId, head: RunHead, about: RunAbout },
    /// Answers [`Effect::RunHeard`] and [`Effect::StoreSteps`]. At most one is outstanding per run.
    RunHeld {
        peer: AuthorId,
        bank: BankId,
        run: RunKey,
        /// Number of durable steps, or `None` if storage rejected or deleted the copy.
        have: Option<u32>,
    },
    /// Answers [`Effect::LoadSteps`].
    StepsLoaded {
        effect_id: EffectId,
        /// Empty if there are no more steps.
        pieces: Vec<StepPiece>,
    },
    /// Reconcile now with this peer, or with all.
    Sync { peer: Option<AuthorId> },
    /// Starts a query for peers' finished runs of some tasks.
    AskAttempts {
        /// Echoed in [`Effect::AttemptsAnswered`].
        ask: u64,
        bank: BankId,
        /// At most [`MAX_ASKED_NAMES`](crate::attempts::MAX_ASKED_NAMES).
        names: Vec<TaskName>,
        /// Partial results are returned at this time.
        deadline: Time,
    },
    /// Starts downloading a finished run from a peer.
    FetchAttempt {
        /// Echoed in [`Effect::AttemptFetched`].
        ask: u64,
        peer: AuthorId,
        bank: BankId,
        run: RunDigest,
        /// The download fails at this time.
        deadline: Time,
    },
    /// Answers [`Effect::FindAttempts`].
    AttemptsFound {
        effect_id: EffectId,
        /// Matching tasks, within the limits of [`attempts`](crate::attempts) and the message size.
        tasks: Vec<ToldTask>,
    },
    /// Answers [`Effect::LoadAttempt`].
    AttemptLoaded {
        effect_id: EffectId,
        /// Empty if the run is unknown or the peer may not read it.
        bytes: Vec<u8>,
        /// Bytes of the run remaining after this chunk.
        left: u32,
    },
    /// The driver found a peer's data invalid. Counts as a protocol violation.
    Breach { peer: AuthorId },
}

/// An action that the driver must perform.
#[derive(Debug, Clone)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum Effect {
    /// Send a message. If it cannot be queued it may be dropped: every request has a timeout.
    Send { peer: AuthorId, message: Message },
    /// Connect; answered by [`Event::Connected`] or [`Event::DialFailed`].
    Dial {
        target: DialTarget,
        /// Best first.
        addresses: Vec<String>,
    },
    /// Close every connection with a peer.
    Disconnect {
        peer: AuthorId,
        /// Text for the log.
        reason: &'static str,
    },
    /// Check and store records, durably; answered by [`Event::Admitted`].
    Admit { effect_id: EffectId, bank: BankId, items: Vec<Incoming> },
    /// Read records with their bodies; answered by [`Event::Loaded`].
    Load {
        effect_id: EffectId,
        bank: BankId,
        ids: Vec<RecordId>,
        /// Size limit for the items. The first item is returned even if it exceeds the limit.
        budget_bytes: usize,
    },
    /// Search the local replica on behalf of a peer; answered by [`Event::Found`].
    Search { effect_id: EffectId, bank: BankId, query: String, hits: u32 },
    /// Rank stored records for a peer that has many to fetch; answered by [`Event::Suggested`].
    Suggest {
        effect_id: EffectId,
        bank: BankId,
        /// Records similar to these texts rank first. The rest follow round-robin by author, newest first.
        near: Vec<String>,
        /// Offset into the ranking.
        from: usize,
        /// Page size.
        count: usize,
    },
    /// Store the head of a peer's run, or reject the run; answered by [`Event::RunHeld`].
    RunHeard {
        peer: AuthorId,
        bank: BankId,
        head: RunHead,
        /// The run's metadata, if the peer sent it.
        about: Option<RunAbout>,
    },
    /// Validate and durably store steps and the head of a peer's run; answered by [`Event::RunHeld`].
    StoreSteps {
        peer: AuthorId,
        bank: BankId,
        head: RunHead,
        /// The number of the first of the steps.
        from: u32,
        /// Canonical bytes of each step, not yet validated.
        steps: Vec<Vec<u8>>,
    },
    /// Read steps of a local run for a peer; answered by [`Event::StepsLoaded`].
    LoadSteps {
        effect_id: EffectId,
        peer: AuthorId,
        bank: BankId,
        run: RunKey,
        /// First step to read, counting from 1.
        from: u32,
        /// Byte offset within that step.
        offset: u32,
        budget_bytes: usize,
    },
    /// The result of an [`Event::Ask`].
    Answered {
        ask: u64,
        answers: Vec<PeerAnswer>,
        /// Queried peers that did not respond.
        silent: Vec<AuthorId>,
    },
    /// List the finished local runs of some tasks that `peer` may read; answered by [`Event::AttemptsFound`].
    FindAttempts { effect_id: EffectId, peer: AuthorId, bank: BankId, names: Vec<TaskName> },
    /// Read a chunk of a finished local run for a peer; answered by [`Event::AttemptLoaded`].
    LoadAttempt {
        effect_id: EffectId,
        peer: AuthorId,
        bank: BankId,
        run: RunDigest,
        /// Byte offset within the encoded run.
        offset: u32,
        budget_bytes: usize,
    },
    /// The result of an [`Event::AskAttempts`].
    AttemptsAnswered {
        ask: u64,
        answers: Vec<TaskAnswer>,
        /// Members that were offline or did not respond.
        silent: Vec<AuthorId>,
    },
    /// The result of an [`Event::FetchAttempt`].
    AttemptFetched {
        ask: u64,
        /// The run's canonical bytes, not yet validated, or `None` if the download failed.
        run: Option<Vec<u8>>,
    },
}
