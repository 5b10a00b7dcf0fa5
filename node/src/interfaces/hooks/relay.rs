//! Delivers the events of a long-running client, such as the gateway. Like a hook, it starts the daemon and spools.

use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, SystemTime},
};

use parking_lot::Mutex;
use reqwest::StatusCode;
use serde::{
    Serialize,
    de::{DeserializeOwned, IgnoredAny},
};
use tokio::time::{Instant, sleep, timeout};

use super::{client_error::ClientError, forward::Forwarder, local, older_daemon};
use crate::{
    api::{Answer, ApiError, ErrorCode},
    conversations::{
        Ending, Event, Reply, Spooled,
        receipts::{FindReceipt, ReceiptSearch, SaveReceipt},
    },
    interfaces::client::{CallError, Client, detach, remote::Remote},
};

/// After this time an event is spooled.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The least time between two attempts to start the daemon, and between two warnings.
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
    home: PathBuf,
    remote: Option<Remote>,
    client: Mutex<Option<Client>>,
    started: Mutex<Option<Instant>>,
    warned: Mutex<Option<Instant>>,
    knows_daemon_is_older: AtomicBool,
}

impl Relay {
    pub fn new(home: PathBuf, remote: Option<Remote>) -> Answer<Self> {
        let client = Mutex::new(remote.as_ref().map(Client::remote).transpose()?);
        Ok(Self {
            home,
            remote,
            client,
            started: Mutex::default(),
            warned: Mutex::default(),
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
        let client = self.client()?;
        match timeout(CALL_TIMEOUT, client.try_post(operation, request)).await.ok()? {
            Ok(answer) => Some(answer),
            Err(error) if error.is_unknown_request() => {
                if !self.knows_daemon_is_older.swap(true, Ordering::Relaxed) {
                    tracing::warn!(
                        "the daemon is too old to keep the text that this gateway adds, so a restart or a second \
                         replica can break a conversation: upgrade the daemon"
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
                self.warn(&self.explain(&client, error));
                None
            }
        }
    }

    async fn deliver(&self, event: Event) -> Option<Reply> {
        let result = match (&self.remote, self.client()) {
            (Some(remote), Some(client)) => {
                Forwarder::with_client(remote, client, &self.home).deliver(event, Instant::now() + CALL_TIMEOUT).await
            }
            (_, client) => self.deliver_locally(client, event).await,
        };
        result.inspect_err(|error| self.warn(error)).ok()
    }

    async fn deliver_locally(&self, client: Option<Client>, event: Event) -> Result<Reply, ClientError> {
        let time = SystemTime::now();
        let reason = match client {
            None => "the daemon is not running".to_owned(),
            Some(client) => match timeout(CALL_TIMEOUT, older_daemon::post(&client, &event)).await {
                Ok(Ok(reply)) => return Ok(reply),
                Ok(Err(error)) => self.explain(&client, error).message,
                Err(_) => format!("{client} did not answer in time"),
            },
        };
        let home = self.home.clone();
        let spooled = Spooled { event, reply_lost: true };
        tokio::task::spawn_blocking(move || local::spool(&home, spooled, time))
            .await
            .map_err(std::io::Error::other)??;
        Err(ClientError::Queued(reason))
    }

    /// Returns whether the daemon has stored the end.
    pub async fn end(&self, mut ending: Ending) -> bool {
        let began = Instant::now();
        loop {
            if let Some(client) = self.client() {
                let Err(error) = client.try_post::<IgnoredAny>("hook/end", &ending).await else { return true };
                if older_daemon::is_unknown_format(&error)
                    && let Some(plain) = older_daemon::without_newest_fields(&ending.event)
                {
                    ending.event = plain;
                    continue;
                }
                let is_final = matches!(&error, CallError::Status(_, Some(it)) if it.code != ErrorCode::Unavailable);
                let error = self.explain(&client, error);
                if is_final && error.code != ErrorCode::Unavailable {
                    tracing::warn!("cannot end a run: {error}");
                    return false;
                }
            }
            if began.elapsed() > END_PATIENCE {
                self.warn(&"cannot end a run: the daemon does not answer");
                return false;
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Whether a lasting token may record in `bank`, or without one in all banks. `None` if the daemon does not say.
    pub async fn accepts(&self, token: &str, bank: Option<String>) -> Option<bool> {
        let own = self.client()?;
        // The token in daemon.json is valid only on this machine.
        if self.remote.is_none() && blake3::hash(token.as_bytes()) == blake3::hash(own.token().as_bytes()) {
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
                self.warn(&self.explain(&own, error));
                None
            }
        }
    }

    /// The client of the daemon. While no daemon runs, this starts one and returns `None`.
    fn client(&self) -> Option<Client> {
        let mut cached = self.client.lock();
        if cached.is_none() {
            // After a crash the notice is stale, and its port may belong to another program.
            if detach::is_active(&self.home).unwrap_or(false) {
                *cached = Client::find(&self.home).ok();
            } else {
                self.start();
            }
        }
        cached.clone()
    }

    fn start(&self) {
        if is_due(&self.started) {
            match detach::spawn(&self.home, &[]) {
                // Without the wait, a daemon that ends would remain as a zombie.
                Ok(Some(mut child)) => drop(std::thread::spawn(move || child.wait())),
                Ok(None) => {}
                Err(error) => tracing::warn!("{error}"),
            }
        }
    }

    /// Forgets a local daemon after a failed call, because its successor has another port and token.
    fn explain(&self, client: &Client, error: CallError) -> ApiError {
        if self.remote.is_none() {
            *self.client.lock() = None;
            self.client();
        }
        client.explain(error)
    }

    fn warn(&self, error: &dyn std::fmt::Display) {
        if is_due(&self.warned) {
            tracing::warn!("{error}");
        }
    }
}

fn is_due(last: &Mutex<Option<Instant>>) -> bool {
    let mut last = last.lock();
    let is_due = last.is_none_or(|last| last.elapsed() >= RETRY_INTERVAL);
    if is_due {
        *last = Some(Instant::now());
    }
    is_due
}
