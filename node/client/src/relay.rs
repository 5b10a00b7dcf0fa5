//! Delivers the events of a long-running client, such as the gateway. Like a hook, it starts the daemon and spools.

use std::{
    collections::HashMap,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::{ApiError, ApiResult, ErrorCode, GradeRequest, Graded, ScriptRequest, ScriptResponse};
use folklore_events::{
    BatchReply, ConversationEnd, ConversationEnded, DropCause, Event, EventBatch, EventReply, FindReceipt,
    GatewayReply, GatewayRequest, Leading, ReceiptSearch, SaveReceipt, StandbyFiles, digest, gateways::ROUTE,
    standby_files,
};
use folklore_scope::Environment;
use parking_lot::Mutex;
use reqwest::StatusCode;
use serde::{
    Serialize,
    de::{DeserializeOwned, IgnoredAny},
};
use tokio::time::timeout;

use crate::{
    Client, DaemonCallError,
    client_error::HookClientError,
    delivery::{Delivery, Sender},
    remote::Remote,
    starvation::Deadline,
    throttle::Throttle,
};

/// After this time an event is spooled.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The end of a run waits for learning, and perhaps for another member.
const END_TIMEOUT: Duration = Duration::from_secs(60);
/// The daemon itself ends a round sooner.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(15);
/// The same warning is logged once in this time.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);

/// What became of a message for the daemon.
pub enum Posted {
    Answered(EventReply),
    /// The home's daemon will read it from its spool.
    Spooled,
    /// It is counted as lost.
    Dropped,
    /// The caller must send it again.
    Unanswered,
}

/// Text that the daemon has returned for the model's context.
#[derive(Debug, Clone)]
pub struct ModelContext {
    /// The id for receipts.
    pub id: Option<u64>,
    pub text: Arc<str>,
    pub leading: Option<Leading>,
}

pub struct Relay {
    pub home: PathBuf,
    delivery: Delivery,
    warnings: Throttle,
    recent_warnings: Mutex<HashMap<String, Instant>>,
    /// When the daemon last failed to store a message, and why.
    latest_failure: Mutex<Option<(Instant, String)>>,
}

impl Relay {
    pub fn new(home: PathBuf, remote: Option<Remote>) -> ApiResult<Self> {
        Ok(Self {
            delivery: Delivery::new(Sender::Relay, &home, remote.as_ref())?,
            home,
            warnings: Throttle::default(),
            recent_warnings: Mutex::default(),
            latest_failure: Mutex::default(),
        })
    }

    /// Where the gateways for this daemon and bank keep their queues.
    pub fn queue_dir(&self, bank: Option<&str>) -> PathBuf {
        standby_files::queue_dir(&self.home, &self.destination(bank))
    }

    pub fn standby_files(&self, bank: Option<&str>) -> StandbyFiles {
        StandbyFiles::new(&self.home, &self.destination(bank))
    }

    /// A name for this daemon and bank. Without a bank, the token may select one.
    fn destination(&self, bank: Option<&str>) -> String {
        let remote = if self.delivery.is_local() { None } else { self.delivery.client() };
        match remote {
            Some(client) => digest(&[client.base_url(), bank.unwrap_or(client.token())]),
            None => digest(&[bank.unwrap_or_default()]),
        }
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
        if let HookClientError::NotStored(reason) = &error {
            self.note_failure(reason);
            return Posted::Unanswered;
        }
        match error.drop_cause() {
            Some(cause) => {
                self.delivery.drops().add(cause, 1);
                Posted::Dropped
            }
            None if self.delivery.is_local() => Posted::Spooled,
            None => Posted::Unanswered,
        }
    }

    /// `None` if the daemon has not taken the batch, whose events must then be [recorded](Self::record) one by one.
    pub async fn record_batch(&self, batch: &EventBatch) -> Option<BatchReply> {
        let client = self.delivery.client()?;
        match timeout(CALL_TIMEOUT, self.delivery.post_batch(&client, batch)).await.ok()?? {
            Ok(batch) => {
                for notice in batch.replies.iter().flat_map(|reply| &reply.notices) {
                    tracing::info!("{notice}");
                }
                Some(batch)
            }
            Err(error) => {
                self.handle_error(&client, error);
                None
            }
        }
    }

    /// Asks for the reply to an event that could not be recorded. `None` if the daemon gives none.
    pub async fn advise(&self, event: Event) -> Option<EventReply> {
        self.delivery.advise(event).await
    }

    /// Why the daemon has failed to store a message, if it has since `time`.
    pub fn failure_since(&self, time: Instant) -> Option<String> {
        self.latest_failure.lock().clone().filter(|(at, _)| *at >= time).map(|(_, reason)| reason)
    }

    fn note_failure(&self, reason: &str) {
        *self.latest_failure.lock() = Some((Instant::now(), reason.to_owned()));
    }

    /// Logs a call that must be repeated.
    fn handle_error(&self, client: &Client, error: DaemonCallError) {
        if let Some(reason) = error.daemon_failure() {
            self.note_failure(reason);
        }
        self.warn(&self.delivery.handle_error(client, error));
    }

    /// `None` if the daemon does not answer.
    pub async fn coordinate(&self, request: &GatewayRequest) -> Option<ApiResult<GatewayReply>> {
        let client = self.delivery.client()?;
        match timeout(CALL_TIMEOUT, client.try_post(ROUTE, request)).await.ok()? {
            Ok(reply) => Some(Ok(reply)),
            Err(error) => self.refusal(&client, error).map(Err),
        }
    }

    /// The daemon's own error, unless that is about the gateway's token, or may pass with time or with an upgrade.
    fn refusal(&self, client: &Client, error: DaemonCallError) -> Option<ApiError> {
        let needs_upgrade = error.is_unknown_request();
        match error {
            DaemonCallError::Status(status, Some(error))
                if status != StatusCode::UNAUTHORIZED && error.code != ErrorCode::Failed && !needs_upgrade =>
            {
                Some(error)
            }
            error => {
                self.handle_error(client, error);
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

    /// `None` if the daemon does not answer, or needs an upgrade. A final refusal gives the default.
    async fn call<T: DeserializeOwned + Default>(&self, operation: &str, request: &impl Serialize) -> Option<T> {
        let client = self.delivery.client()?;
        let result = timeout(CALL_TIMEOUT, client.try_post(operation, request)).await.ok()?;
        let needs_upgrade = result.as_ref().is_err_and(DaemonCallError::is_unknown_request);
        match result {
            Ok(answer) => Some(answer),
            Err(DaemonCallError::Status(
                StatusCode::BAD_REQUEST | StatusCode::NOT_FOUND | StatusCode::PAYLOAD_TOO_LARGE,
                Some(error),
            )) if !needs_upgrade => {
                self.warn(&error);
                Some(T::default())
            }
            Err(error) => {
                self.handle_error(&client, error);
                None
            }
        }
    }

    /// Counts events that the gateway has given up on.
    pub fn count_dropped(&self, events: usize) {
        self.delivery.drops().add(DropCause::Gateway, events);
    }

    /// `None` if the daemon has not stored the end yet, and an error if no retry helps.
    pub async fn end(&self, ending: ConversationEnd) -> Option<ApiResult<ConversationEnded>> {
        let client = self.delivery.client()?;
        match timeout(END_TIMEOUT, client.try_post("hook/end", &ending)).await.ok()? {
            Ok(ended) => Some(Ok(ended)),
            Err(error) => {
                let error = self.refusal(&client, error)?;
                tracing::warn!("cannot end a run: {error}");
                (error.code != ErrorCode::Unavailable).then_some(Err(error))
            }
        }
    }

    /// The daemon's answer to a grade, or `None` if it gives none.
    pub async fn grade(&self, request: &GradeRequest) -> Option<ApiResult<Graded>> {
        let client = self.delivery.client()?;
        match timeout(END_TIMEOUT, client.try_post("end", request)).await.ok()? {
            Ok(graded) => Some(Ok(graded)),
            Err(error) => self.refusal(&client, error).map(Err),
        }
    }

    /// Makes one attempt, and logs nothing.
    pub async fn run_script(&self, request: &ScriptRequest, environment: Environment) -> ApiResult<ScriptResponse> {
        let unanswered = |reason: &str| ApiError::unavailable(format!("the daemon cannot run the script: {reason}"));
        let client = self.delivery.client().ok_or_else(|| unanswered("it is not running"))?.in_environment(environment);
        let answer = timeout(SCRIPT_TIMEOUT, client.try_post::<ScriptResponse>("script", request)).await;
        answer.map_err(|_| unanswered("it does not answer"))?.map_err(|error| {
            let needs_upgrade = error.is_unknown_request();
            match error {
                DaemonCallError::Status(status, Some(error))
                    if status != StatusCode::UNAUTHORIZED && !needs_upgrade =>
                {
                    error
                }
                error => unanswered(&self.delivery.handle_error(&client, error).message),
            }
        })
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
            Err(DaemonCallError::Status(status, Some(_))) if status.is_client_error() => Some(false),
            Err(error) => {
                self.handle_error(&own, error);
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
