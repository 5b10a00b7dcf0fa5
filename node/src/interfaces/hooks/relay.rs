//! Delivers the events of a long-running client, such as the gateway. Like a hook, it starts the daemon and spools.

use std::{
    collections::HashMap,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use reqwest::StatusCode;
use serde::{
    Serialize,
    de::{DeserializeOwned, IgnoredAny},
};
use tokio::time::timeout;

use super::{
    delivery::{Delivery, Sender},
    files::HOOKS_DIR,
    older_daemon,
    starvation::Deadline,
    throttle::Throttle,
};
use crate::{
    api::{Answer, ApiError, ErrorCode, GradeRequest, Graded},
    conversations::{
        DropCause, Ended, Ending, Event, Reply, digest,
        gateways::{self, GatewayReply, GatewayRequest},
        receipts::{FindReceipt, Leading, ReceiptSearch, SaveReceipt},
    },
    interfaces::client::{CallError, Client, remote::Remote},
};

/// After this time an event is spooled.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The end of a run waits for learning, and perhaps for another member.
const END_TIMEOUT: Duration = Duration::from_secs(60);
/// The same warning is logged once in this time.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);

/// What became of a message for the daemon.
pub(crate) enum Posted {
    Answered(Reply),
    /// The home's daemon will read it from its spool.
    Spooled,
    /// It is counted as lost.
    Dropped,
    /// The caller must send it again.
    Unanswered,
}

/// A text for the model.
#[derive(Debug, Clone)]
pub(crate) struct Context {
    /// The id for receipts. An older daemon gives none.
    pub id: Option<u64>,
    pub text: Arc<str>,
    pub leading: Option<Leading>,
}

pub(crate) struct Relay {
    home: PathBuf,
    delivery: Delivery,
    warnings: Throttle,
    recent_warnings: Mutex<HashMap<String, Instant>>,
    knows_daemon_is_older: AtomicBool,
}

impl Relay {
    pub fn new(home: PathBuf, remote: Option<Remote>) -> Answer<Self> {
        Ok(Self {
            delivery: Delivery::new(Sender::Relay, &home, remote.as_ref())?,
            home,
            warnings: Throttle::default(),
            recent_warnings: Mutex::default(),
            knows_daemon_is_older: AtomicBool::new(false),
        })
    }

    /// Where the gateways for this daemon and bank keep their queues. Without a bank, the token may select one.
    pub fn queue_dir(&self, bank: Option<&str>) -> PathBuf {
        let remote = if self.delivery.is_local() { None } else { self.delivery.client() };
        let destination = match remote {
            Some(client) => digest(&[client.base_url(), bank.unwrap_or(client.token())]),
            None => digest(&[bank.unwrap_or_default()]),
        };
        self.home.join(HOOKS_DIR).join(format!("gateway-{destination}"))
    }

    /// A client for calls that must not start a daemon.
    pub fn running_client(&self) -> Option<Client> {
        if self.delivery.is_local() { Client::find_running(&self.home) } else { self.delivery.client() }
    }

    pub async fn record(&self, event: Event) -> Posted {
        let deadline = Deadline::fixed(Instant::now() + CALL_TIMEOUT);
        let error = match self.delivery.deliver(event, deadline).await {
            Ok(reply) => {
                for notice in &reply.notices {
                    tracing::info!("{notice}");
                }
                return Posted::Answered(reply);
            }
            Err(error) => error,
        };
        self.warn(&error);
        match error.drop_cause() {
            Some(cause) => {
                self.delivery.drops().add(cause, 1);
                Posted::Dropped
            }
            None if self.delivery.is_local() => Posted::Spooled,
            None => Posted::Unanswered,
        }
    }

    /// `None` if the daemon does not answer. An older one holds no grade back.
    pub async fn coordinate(&self, request: &GatewayRequest) -> Option<Answer<GatewayReply>> {
        let client = self.delivery.client()?;
        match timeout(CALL_TIMEOUT, client.try_post(gateways::ROUTE, request)).await.ok()? {
            Ok(reply) => Some(Ok(reply)),
            Err(error) if error.is_unknown_request() => Some(Ok(GatewayReply::default())),
            Err(error) => self.refusal(&client, error).map(Err),
        }
    }

    /// The daemon's own error, unless that is about the gateway's token or is a failure that may pass.
    fn refusal(&self, client: &Client, error: CallError) -> Option<ApiError> {
        match error {
            CallError::Status(status, Some(error))
                if status != StatusCode::UNAUTHORIZED && error.code != ErrorCode::Failed =>
            {
                Some(error)
            }
            error => {
                self.warn(&self.delivery.handle_error(client, error));
                None
            }
        }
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

    /// Counts events that the gateway has given up on.
    pub fn count_dropped(&self, events: usize) {
        self.delivery.drops().add(DropCause::Gateway, events);
    }

    /// `None` if the daemon has not stored the end yet, and an error if no retry helps.
    pub async fn end(&self, mut ending: Ending) -> Option<Answer<Ended>> {
        let has_expected = ending.grade.as_ref().is_some_and(|grade| grade.expected.is_some());
        let client = self.delivery.client()?;
        loop {
            let error = match timeout(END_TIMEOUT, client.try_post::<Ended>("hook/end", &ending)).await.ok()? {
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
            let error = self.refusal(&client, error)?;
            tracing::warn!("cannot end a run: {error}");
            return (error.code != ErrorCode::Unavailable).then_some(Err(error));
        }
    }

    /// The daemon's answer to a grade, or `None` if it gives none.
    pub async fn grade(&self, request: &GradeRequest) -> Option<Answer<Graded>> {
        let client = self.delivery.client()?;
        match timeout(END_TIMEOUT, client.try_post("end", request)).await.ok()? {
            Ok(graded) => Some(Ok(graded)),
            Err(error) if error.is_unknown_request() => {
                Some(Err(ApiError::not_found("the daemon is too old to search")))
            }
            Err(error) => self.refusal(&client, error).map(Err),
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

    pub fn warn(&self, error: &dyn std::fmt::Display) {
        let warning = error.to_string();
        let mut recent = self.recent_warnings.lock();
        recent.retain(|_, logged| logged.elapsed() < REPEAT_INTERVAL);
        if !recent.contains_key(&warning) && self.warnings.admit() {
            tracing::warn!("{warning}");
            recent.insert(warning, Instant::now());
        }
    }
}
