//! How everybody else talks to the engine.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, PoisonError},
};

use folklore_protocol::{AuthorId, BankId, Event, Lesson, Record, RunDigest, attempts::TaskName, message::MAX_NEAR};
use folklore_store::error::WriteError;
use tokio::sync::{mpsc, oneshot};

use super::{Answers, Clock, Snapshot, TaskAnswers, TaskNames};
use crate::api::ApiError;

/// What the engine is asked for.
pub(super) enum Command {
    Event(Box<Event>),
    Ask {
        bank: BankId,
        query: String,
        hits: u32,
        within_ms: u64,
        reply: oneshot::Sender<Answers>,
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
    Snapshot(oneshot::Sender<Snapshot>),
    Remember(oneshot::Sender<Result<(), WriteError>>),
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

/// Talks to a running engine. Cheap to clone; when the last one is gone the engine stops.
#[derive(Clone)]
pub struct EngineHandle {
    pub(super) commands: mpsc::Sender<Command>,
    /// The clock that all of the engine's times are of.
    pub clock: Clock,
    /// The latest tasks of agents here, if peers may be shown them.
    pub(super) shown: Option<Arc<Mutex<VecDeque<String>>>>,
    /// What the tasks of the runs here are called.
    pub task_names: Arc<TaskNames>,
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

    /// Writes the address book, with everything handed over before; durable when it returns. From a blocking thread.
    pub fn remember_peers_blocking(&self) -> Result<Result<(), WriteError>, Stopped> {
        let (reply, answer) = oneshot::channel();
        self.commands.blocking_send(Command::Remember(reply)).map_err(|_| Stopped)?;
        answer.blocking_recv().map_err(|_| Stopped)
    }

    /// Whether peers may be shown what agents here are working on.
    pub fn shows_work(&self) -> bool {
        self.shown.is_some()
    }

    /// Notes a task of an agent here, without what must not leave this node: what is near to it is fetched first. Nothing
    /// happens unless peers may be shown it.
    pub async fn working_on(&self, task: String) -> Result<(), Stopped> {
        let Some(shown) = &self.shown else { return Ok(()) };
        let texts = {
            let mut latest = shown.lock().unwrap_or_else(PoisonError::into_inner);
            latest.retain(|known| *known != task);
            latest.push_front(task);
            latest.truncate(MAX_NEAR);
            latest.iter().cloned().collect()
        };
        self.event(Event::WorkingOn { texts }).await
    }

    /// How things stand.
    pub async fn snapshot(&self) -> Result<Snapshot, Stopped> {
        let (reply, answer) = oneshot::channel();
        self.commands.send(Command::Snapshot(reply)).await.map_err(|_| Stopped)?;
        answer.await.map_err(|_| Stopped)
    }
}

impl std::fmt::Debug for EngineHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("EngineHandle").finish_non_exhaustive()
    }
}

/// Hands the state machine records that this node wrote itself and that are durable.
pub fn published(bank: BankId, written: impl IntoIterator<Item = (Record, Option<Lesson>)>) -> Event {
    let items = written.into_iter().map(|(record, lesson)| (record, lesson.map(|l| l.bytes().clone())));
    Event::Published { bank, items: items.collect() }
}
