//! Delivers the events of a long-running client, such as the gateway. Like a hook, it starts the daemon and spools.

use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use reqwest::StatusCode;
use serde::{
    Serialize,
    de::{DeserializeOwned, IgnoredAny},
};
use tokio::time::{Instant, sleep, timeout};

use super::{
    delivery::{Delivery, Sender},
    older_daemon,
    starvation::Deadline,
    throttle::Throttle,
};
use crate::{
    api::{Answer, ApiError, ErrorCode, GradeRequest, Graded},
    conversations::{
        DropCause, Ended, Ending, Event, Reply,
        receipts::{FindReceipt, ReceiptSearch, SaveReceipt},
    },
    interfaces::client::{CallError, remote::Remote},
};

/// After this time an event is spooled.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The time between two attempts to end a run.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The end of a run has no spool, so it waits this long for a daemon that restarts.
const END_PATIENCE: Duration = Duration::from_secs(60);

/// A text for the model.
#[derive(Debug, Clone)]
pub(crate) struct Context {
    /// The id for receipts. An older daemon gives none.
    pub id: Option<u64>,
    pub text: Arc<str>,
}

pub(crate) struct Relay {
    delivery: Delivery,
    warnings: Throttle,
    knows_daemon_is_older: AtomicBool,
}

impl Relay {
    pub fn new(home: PathBuf, remote: Option<Remote>) -> Answer<Self> {
        Ok(Self {
            delivery: Delivery::new(Sender::Relay, &home, remote.as_ref())?,
            warnings: Throttle::default(),
            knows_daemon_is_older: AtomicBool::new(false),
        })
    }

    /// Records an event and returns the text for the model, without waiting for the disk. `None` if it was only queued.
    pub async fn ask(&self, event: Event) -> Option<Option<Context>> {
        let reply = self.deliver(Event { urgent: true, ..event }).await?;
        for notice in &reply.notices {
            tracing::info!("{notice}");
        }
        Some(reply.context.map(|text| Context { id: reply.context_id, text: text.into() }))
    }

    /// Records an event whose reply the model does not see, whether or not it `was_awaited`. Returns false if it was
    /// only queued.
    pub async fn tell(&self, event: Event, was_awaited: bool) -> bool {
        self.deliver(Event { replayed: true, unawaited: !was_awaited, ..event }).await.is_some()
    }

    /// Returns false if the daemon did not answer, so that another attempt may succeed.
    pub async fn save_receipt(&self, request: &SaveReceipt) -> bool {
        self.call::<IgnoredAny>("hook/receipts/save", request).await.is_some()
    }

    /// `None` if the daemon does not answer.
    pub async fn find_receipt(&self, request: &FindReceipt) -> Option<ReceiptSearch> {
        self.call("hook/receipts/find", request).await
    }

    /// `None` if the daemon does not answer. A daemon that refuses the call, as an older one does, gives the default.
    async fn call<T: DeserializeOwned + Default>(&self, operation: &str, request: &impl Serialize) -> Option<T> {
        let client = self.delivery.client()?;
        match timeout(CALL_TIMEOUT, client.try_post(operation, request)).await.ok()? {
            Ok(answer) => Some(answer),
            Err(error) if error.is_unknown_request() => {
                if !self.knows_daemon_is_older.swap(true, Ordering::Relaxed) {
                    tracing::warn!(
                        "the daemon is too old for this gateway, so a named run may count once for each prompt, and a \
                         restart or a second replica may break a conversation: upgrade the daemon"
                    );
                }
                Some(T::default())
            }
            Err(CallError::Status(
                StatusCode::BAD_REQUEST | StatusCode::NOT_FOUND | StatusCode::PAYLOAD_TOO_LARGE,
                Some(error),
            )) => {
                self.warn(&error);
                Some(T::default())
            }
            Err(error) => {
                self.warn(&self.delivery.handle_error(&client, error));
                None
            }
        }
    }

    async fn deliver(&self, event: Event) -> Option<Reply> {
        let deadline = Deadline::fixed(std::time::Instant::now() + CALL_TIMEOUT);
        let error = match self.delivery.deliver(event, deadline).await {
            Ok(reply) => return Some(reply),
            Err(error) => error,
        };
        self.warn(&error);
        if let Some(cause) = error.drop_cause() {
            self.delivery.drops().add(cause, 1);
        }
        None
    }

    /// Counts events that the gateway has given up on.
    pub fn count_dropped(&self, events: usize) {
        self.delivery.drops().add(DropCause::Gateway, events);
    }

    /// `None` if the daemon has not stored the end, and an error if it lacks the graded run, so that no retry helps.
    pub async fn end(&self, mut ending: Ending) -> Option<Answer<Ended>> {
        let began = Instant::now();
        let has_expected = ending.grade.as_ref().is_some_and(|grade| grade.expected.is_some());
        loop {
            if let Some(client) = self.delivery.client() {
                let error = match client.try_post::<Ended>("hook/end", &ending).await {
                    Ok(mut ended) => {
                        if has_expected && ending.grade.is_none() && ended.warning.is_none() {
                            ended.warning = Some("the right answer was not kept: upgrade the daemon".into());
                        }
                        return Some(Ok(ended));
                    }
                    Err(error) => error,
                };
                if older_daemon::is_unknown_format(&error) && ending.grade.take().is_some() {
                    continue;
                }
                if older_daemon::is_unknown_format(&error)
                    && let Some(plain) = older_daemon::without_newest_fields(&ending.event)
                {
                    ending.event = plain;
                    continue;
                }
                let is_final = matches!(&error, CallError::Status(_, Some(it)) if it.code != ErrorCode::Unavailable);
                let error = self.delivery.handle_error(&client, error);
                if is_final && error.code != ErrorCode::Unavailable {
                    tracing::warn!("cannot end a run: {error}");
                    return (error.code == ErrorCode::NotFound).then_some(Err(error));
                }
            }
            if began.elapsed() > END_PATIENCE {
                self.warn(&"cannot end a run: the daemon does not answer");
                self.count_dropped(1);
                return None;
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// The daemon's answer to a grade, or `None` if it gives none.
    pub async fn grade(&self, request: &GradeRequest) -> Option<Answer<Graded>> {
        let client = self.delivery.client()?;
        match timeout(END_PATIENCE, client.try_post("end", request)).await.ok()? {
            Ok(graded) => Some(Ok(graded)),
            Err(error) if error.is_unknown_request() => {
                Some(Err(ApiError::not_found("the daemon is too old to search")))
            }
            Err(CallError::Status(status, Some(error))) if status != StatusCode::UNAUTHORIZED => Some(Err(error)),
            Err(error) => {
                self.warn(&self.delivery.handle_error(&client, error));
                None
            }
        }
    }

    /// Whether a lasting token may record in `bank`, or without one in all banks. `None` if the daemon does not say.
    pub async fn accepts(&self, token: &str, bank: Option<String>) -> Option<bool> {
        let own = self.delivery.client()?;
        // The token in daemon.json is valid only on this machine.
        if self.delivery.is_local() && blake3::hash(token.as_bytes()) == blake3::hash(own.token().as_bytes()) {
            return Some(false);
        }
        let client = own.with_token(token);
        let is_for_node = bank.is_none();
        let probe = Event::probe(bank, false);
        let mut answer = client.try_post::<IgnoredAny>("hook", &probe).await;
        if is_for_node && answer.is_ok() {
            answer = client.try_get("peers").await;
        }
        match answer {
            Ok(_) => Some(true),
            Err(CallError::Status(status, Some(_))) if status.is_client_error() => Some(false),
            Err(error) => {
                self.warn(&self.delivery.handle_error(&own, error));
                None
            }
        }
    }

    fn warn(&self, error: &dyn std::fmt::Display) {
        if self.warnings.admit() {
            tracing::warn!("{error}");
        }
    }
}
