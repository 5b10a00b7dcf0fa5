//! The handle through which other modules use the engine.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::{Arc, Weak},
};

use folklore_api::ApiError;
use folklore_protocol::{
    AuthorId, BankId, Event, Lesson, Record, RecordId, Roster, RunDigest, Search, SearchOutcome, SurveyOutcome,
    attempts::TaskName, message::MAX_NEAR, run_log::RunKey, thread::ThreadKey,
};
use folklore_store::storage::{bank::BankInfo, error::WriteError};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{
    Adviser, BankPeers, BankPresence, Clock, CopyEvidence, CopyStatus, Observations, OtherShards, Snapshot,
    TaskAnswers, TaskNames, ThreadHolders,
};
use crate::{grade_questions::GradeReceiver, threads::ThreadStore};

/// How far a query-only member's records have reached its holders.
pub(super) struct Delivery {
    pub is_under_way: bool,
    pub declined: Vec<RecordId>,
}

/// The reference is weak, because the adviser holds a handle, which would keep the engine from stopping.
pub(super) type AdviserSlot = Arc<Mutex<Option<Weak<dyn Adviser>>>>;
/// Weak for the same reason.
pub(super) type GradeReceiverSlot = Arc<Mutex<Option<Weak<dyn GradeReceiver>>>>;
/// The held shards whose copy may lack records. Every recall reads this, so it takes no request to the engine.
pub(super) type IncompleteCopies = Arc<Mutex<BTreeSet<BankId>>>;

pub(super) enum Command {
    Event(Box<Event>),
    Search {
        bank: BankId,
        search: Box<Search>,
        within_ms: u64,
        reply: oneshot::Sender<SearchOutcome>,
    },
    AskAttempts {
        bank: BankId,
        names: Vec<TaskName>,
        within_ms: u64,
        reply: oneshot::Sender<TaskAnswers>,
    },
    FetchAttempt {
        peer: AuthorId,
        bank: BankId,
        run: RunDigest,
        within_ms: u64,
        reply: oneshot::Sender<Option<Vec<u8>>>,
    },
    Survey {
        bank: BankId,
        route: Option<Vec<AuthorId>>,
        question: Vec<u8>,
        within_ms: u64,
        reply: oneshot::Sender<SurveyOutcome>,
    },
    RunHolders(BankId, RunKey, oneshot::Sender<Option<Vec<AuthorId>>>),
    NeedThread(BankId, ThreadKey),
    ThreadHolders(BankId, oneshot::Sender<ThreadHolders>),
    BankPeers(BankId, oneshot::Sender<BankPeers>),
    ReviewCopy(BankId, Option<CopyEvidence>, oneshot::Sender<CopyStatus>),
    OtherShards(Box<BankInfo>, oneshot::Sender<OtherShards>),
    RefusedBy(BankId, Arc<Roster>, oneshot::Sender<Option<String>>),
    Delivery(BankId, oneshot::Sender<Delivery>),
    CloseBank(BankId, oneshot::Sender<()>),
    DropPeer(AuthorId, oneshot::Sender<bool>),
    Observations(oneshot::Sender<Observations>),
    Presence(BankId, oneshot::Sender<BankPresence>),
    AnnounceStop(oneshot::Sender<bool>),
    SaveMembers(oneshot::Sender<()>),
    Snapshot(oneshot::Sender<Snapshot>),
    SaveAddressBook(oneshot::Sender<Result<(), WriteError>>),
}

/// The engine has stopped: the daemon is going down.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("the daemon is stopping")]
pub struct Stopped;

impl From<Stopped> for ApiError {
    fn from(error: Stopped) -> Self {
        Self::unavailable(format!("{error}: start it again with 'folklore up'"))
    }
}

/// A handle to a running engine. Cheap to clone; dropping the last clone stops the engine.
#[derive(Clone)]
pub struct EngineHandle {
    pub(super) commands: mpsc::Sender<Command>,
    /// The engine's monotonic clock.
    pub clock: Clock,
    /// Recent recall queries; `None` unless they may be sent to peers.
    pub(super) recent_tasks: Option<Arc<Mutex<VecDeque<String>>>>,
    /// An index of local tasks by the hash of their text.
    pub task_names: Arc<TaskNames>,
    pub(super) adviser: AdviserSlot,
    pub(super) grade_receiver: GradeReceiverSlot,
    pub(super) incomplete_copies: IncompleteCopies,
    pub(super) threads: Option<Arc<ThreadStore>>,
    /// Whether this node tells others where the members of a bank are.
    pub introduces: bool,
}

impl EngineHandle {
    /// Hands the state machine an event.
    pub async fn event(&self, event: Event) -> Result<(), Stopped> {
        self.commands.send(Command::Event(Box::new(event))).await.map_err(|_| Stopped)
    }

    /// As [`EngineHandle::event`], from a blocking thread.
    pub fn event_blocking(&self, event: Event) -> Result<(), Stopped> {
        self.commands.blocking_send(Command::Event(Box::new(event))).map_err(|_| Stopped)
    }

    /// Durably saves the address book, including all events submitted so far. Blocks.
    pub fn remember_peers_blocking(&self) -> Result<Result<(), WriteError>, Stopped> {
        let (reply, answer) = oneshot::channel();
        self.commands.blocking_send(Command::SaveAddressBook(reply)).map_err(|_| Stopped)?;
        answer.blocking_recv().map_err(|_| Stopped)
    }

    /// Whether recent recall queries may be sent to peers, to fetch related lessons first.
    pub fn shows_work(&self) -> bool {
        self.recent_tasks.is_some()
    }

    /// Records a redacted task so that related lessons are fetched first. Does nothing unless [`Self::shows_work`].
    pub async fn working_on(&self, task: String) -> Result<(), Stopped> {
        let Some(recent_tasks) = &self.recent_tasks else { return Ok(()) };
        let texts = {
            let mut latest = recent_tasks.lock();
            latest.retain(|known| *known != task);
            latest.push_front(task);
            latest.truncate(MAX_NEAR);
            latest.iter().cloned().collect()
        };
        self.event(Event::WorkingOn { texts }).await
    }

    pub async fn observations(&self) -> Result<Observations, Stopped> {
        self.request(Command::Observations).await
    }

    /// Takes a snapshot of the engine's state.
    pub async fn snapshot(&self) -> Result<Snapshot, Stopped> {
        self.request(Command::Snapshot).await
    }
}

impl std::fmt::Debug for EngineHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("EngineHandle").finish_non_exhaustive()
    }
}

/// The event that announces durable local records to the state machine.
pub fn published(bank: BankId, written: impl IntoIterator<Item = (Record, Option<Lesson>)>) -> Event {
    let items = written.into_iter().map(|(record, lesson)| (record, lesson.map(|l| l.bytes().clone())));
    Event::Published { bank, items: items.collect() }
}
