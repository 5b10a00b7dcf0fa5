//! Delivers an event to a daemon: posts it, and queues it if a later attempt may succeed.

use std::{
    path::{Path, PathBuf},
    pin::pin,
    time::{Duration, Instant, SystemTime},
};

use clap::ArgMatches;
use folklore_api::ApiError;
use folklore_config::{Config, Home, environment::STARTED_BY_HOOK};
use folklore_embedding::reranker::download_notice;
use folklore_events::{BatchReply, DropCause, Event, EventBatch, EventKind, EventReply, Losses, Spooled, batch};
use parking_lot::Mutex;
use reqwest::StatusCode;
use serde::{Serialize, de::DeserializeOwned};
use tokio::time::{sleep, timeout_at};

use crate::{
    Client, DaemonCallError,
    cached_client::CachedClient,
    client_error::HookClientError,
    detach,
    outcome::Outcome,
    outdated::{self, Outdated},
    progress::{DeliveryProgress, Drops, Fate},
    queue::Queue,
    remote::{Remote, RemoteError},
    starvation::Deadline,
};

const START_POLL: Duration = Duration::from_millis(20);

/// The kind of process that has events to deliver.
pub enum Sender {
    /// A hook counts its drops when it ends.
    Hook(DeliveryProgress),
    Relay,
}

enum Target {
    /// The home's daemon, for a hook. It is looked up for each attempt, and an event waits for it to start.
    Local,
    /// The home's daemon, for a relay. No event waits for it to start.
    CachedLocal(CachedClient),
    Remote(Remote, Client),
}

pub struct Delivery {
    home: PathBuf,
    target: Target,
    /// A relay to a remote daemon keeps events in its gateway's queue. It only empties the outboxes of earlier releases.
    has_own_queue: bool,
    is_hook: bool,
    progress: DeliveryProgress,
    download: Mutex<DownloadNotice>,
}

/// The notice that a home which this hook has created downloads the re-ranking model.
enum DownloadNotice {
    Unneeded,
    Due(String),
    Given,
}

impl Delivery {
    /// Delivers to `remote`, or else to the daemon of `home`.
    pub fn new(sender: Sender, home: &Path, remote: Option<&Remote>) -> Result<Self, RemoteError> {
        let target = match (remote, &sender) {
            (Some(remote), _) => Target::Remote(remote.clone(), Client::remote(remote)?),
            (None, Sender::Hook(_)) => Target::Local,
            (None, Sender::Relay) => Target::CachedLocal(CachedClient::new(home)),
        };
        let has_own_queue = remote.is_some() && matches!(sender, Sender::Relay);
        let is_hook = matches!(sender, Sender::Hook(_));
        let progress = match sender {
            Sender::Hook(progress) => progress,
            Sender::Relay => DeliveryProgress::default(),
        };
        Ok(Self {
            home: home.to_owned(),
            target,
            has_own_queue,
            is_hook,
            progress,
            download: Mutex::new(DownloadNotice::Unneeded),
        })
    }

    pub(crate) fn drops(&self) -> Drops {
        Drops::new(&self.home, !self.is_local())
    }

    pub fn is_local(&self) -> bool {
        !matches!(self.target, Target::Remote(..))
    }

    /// Returns the daemon's reply, or [`HookClientError::Queued`] if there is none by `deadline`.
    pub async fn deliver(&self, mut event: Event, deadline: Deadline) -> Result<EventReply, HookClientError> {
        let time = SystemTime::now();
        let queue = match &self.target {
            Target::Local | Target::CachedLocal(_) => Queue::Spool { home: self.home.clone() },
            Target::Remote(_, client) => {
                redact_for_remote(&mut event);
                event.dropped = Some(Losses::new(&self.home).take_unreported()).filter(|events| *events > 0);
                Queue::remote(&self.home, client, event.bank())
            }
        };
        let mut reply = self.post_or_queue(&event, time, &queue, deadline).await;
        let mut advice = None;
        if self.is_hook
            && let Err(HookClientError::NotStored(reason)) = &reply
        {
            if event.urgent {
                advice = timeout_at(deadline.usual.into(), self.advise(event.clone())).await.ok().flatten();
            }
            let queued = queue.push(Spooled { event: event.clone(), reply_lost: true }, time, &self.progress).await;
            reply = queued.and(Err(HookClientError::Queued(reason.clone())));
        }
        match reply.as_ref().map_err(HookClientError::drop_cause) {
            Ok(_) => self.progress.note(&event.id, Fate::Answered),
            Err(Some(cause)) => self.progress.note(&event.id, Fate::Dropped(cause)),
            Err(None) => {}
        }
        if let (Err(_), Some(events)) = (&reply, event.dropped) {
            Losses::new(&self.home).add_unreported(events);
        }
        if let Err(error) = &reply
            && let Some(mut advice) = advice.filter(|advice| advice.context.is_some())
        {
            advice.notices.push(format!("Folklore: {error}"));
            reply = Ok(advice);
        }
        if matches!(self.target, Target::Local) {
            self.handle_outdated(&event.kind, reply.as_mut().ok());
        }
        self.with_download_notice(reply)
    }

    /// Makes one attempt, and queues nothing. `None` if older events wait, which only [`Self::deliver`] sends first.
    pub(crate) async fn post_batch(
        &self,
        client: &Client,
        batch: &EventBatch,
    ) -> Option<Result<BatchReply, DaemonCallError>> {
        let deadline = batch.events.iter().find_map(|event| event.deadline);
        if self.is_local() {
            return Some(post_until(client, batch::ROUTE, batch, deadline).await);
        }
        let queue = Queue::remote(&self.home, client, batch.scope.bank.as_deref());
        if queue.outboxes().iter().any(|outbox| outbox.names().is_ok_and(|names| !names.is_empty())) {
            return None;
        }
        let mut redacted = batch.clone();
        redacted.events.iter_mut().for_each(redact_for_remote);
        let losses = Losses::new(&self.home);
        let mut dropped = 0;
        if let Some(first) = redacted.events.first_mut() {
            dropped = losses.take_unreported();
            first.dropped = Some(dropped).filter(|events| *events > 0);
        }
        let posted: Result<BatchReply, _> = post_until(client, batch::ROUTE, &redacted, deadline).await;
        if !posted.as_ref().is_ok_and(|reply| !reply.replies.is_empty()) {
            losses.add_unreported(dropped);
        }
        Some(posted)
    }

    /// Asks for the reply to an event that could not be recorded. `None` if the daemon gives none.
    pub(crate) async fn advise(&self, mut event: Event) -> Option<EventReply> {
        event.advice_only = true;
        event.dropped = None;
        if !self.is_local() {
            redact_for_remote(&mut event);
        }
        match self.post(&self.client()?, &event).await {
            Outcome::Answered(reply) => Some(reply),
            _ => None,
        }
    }

    /// Restarts an outdated local daemon in the background, or tells the user how to. Call it once the event is
    /// delivered or spooled.
    fn handle_outdated(&self, kind: &EventKind, reply: Option<&mut EventReply>) {
        let Some(daemon) = Outdated::find(&self.home) else { return };
        let message = if daemon.is_detached && outdated::restart_in_background(&self.home).is_ok() {
            "restarting the outdated daemon; if this message repeats, run 'folklore doctor'".to_owned()
        } else {
            daemon.advice()
        };
        tracing::warn!("{message}");
        // The user is told only at the start of a conversation.
        if let (EventKind::SessionStart, Some(reply)) = (kind, reply) {
            reply.notices.push(format!("Folklore: {message}"));
        }
    }

    /// The notice needs no daemon, so from then on a queued event does not fail the hook, which would discard it.
    fn with_download_notice(&self, reply: Result<EventReply, HookClientError>) -> Result<EventReply, HookClientError> {
        let mut download = self.download.lock();
        if matches!(*download, DownloadNotice::Unneeded) {
            return reply;
        }
        let mut reply = match reply {
            Err(HookClientError::Queued(_)) => EventReply::default(),
            reply => reply?,
        };
        if let DownloadNotice::Due(notice) = std::mem::replace(&mut *download, DownloadNotice::Given) {
            reply.notices.push(format!("Folklore: {notice}"));
        }
        Ok(reply)
    }

    /// Returns whether this process has started the daemon. Of concurrent hooks, only one does.
    fn start_daemon(&self) -> Result<bool, HookClientError> {
        let is_new = Home::open(&self.home).is_err();
        let mut invocation = detach::Invocation::new(&[]);
        invocation.variables.insert(STARTED_BY_HOOK.into(), "1".into());
        let has_started = invocation.spawn(&self.home, None)?.is_some();
        if is_new
            && has_started
            && let Some(notice) = notice_for_new_home(&self.home)
        {
            *self.download.lock() = DownloadNotice::Due(notice);
        }
        Ok(has_started)
    }

    async fn post_or_queue(
        &self,
        event: &Event,
        time: SystemTime,
        queue: &Queue,
        deadline: Deadline,
    ) -> Result<EventReply, HookClientError> {
        let mut is_queued = false;
        let mut has_started = false;
        let reason = loop {
            match self.attempt(event, queue, deadline).await? {
                Outcome::Answered(reply) => return Ok(reply),
                Outcome::Outage(reason) => break reason,
                Outcome::NotStored(reason) => return Err(HookClientError::NotStored(reason)),
                Outcome::Denied(reason) if queue.is_for_any_token() => break reason,
                Outcome::Denied(reason) | Outcome::Invalid(reason) => return Err(HookClientError::Rejected(reason)),
                Outcome::NeedsStart => {}
            }
            if !is_queued {
                queue.push(Spooled { event: event.clone(), reply_lost: false }, time, &self.progress).await?;
                is_queued = true;
            }
            // Another daemon may be stopping, so keep trying until this process has started one.
            if !has_started {
                has_started = self.start_daemon()?;
            }
            if Instant::now() + START_POLL >= deadline.usual {
                let log = detach::log_path(&self.home);
                return Err(HookClientError::Queued(format!("the daemon is not ready (see {})", log.display())));
            }
            sleep(START_POLL).await;
        };
        if !self.has_own_queue {
            queue.push(Spooled { event: event.clone(), reply_lost: true }, time, &self.progress).await?;
        }
        Err(HookClientError::Queued(reason))
    }

    async fn attempt(&self, event: &Event, queue: &Queue, deadline: Deadline) -> Result<Outcome, HookClientError> {
        let Some(client) = self.client() else {
            return Ok(match self.target {
                Target::Local => Outcome::NeedsStart,
                _ => Outcome::Outage("the daemon is not running".to_owned()),
            });
        };
        // After a crash the notice is stale, and its port may belong to another program.
        if matches!(self.target, Target::Local) && !detach::is_active(&self.home)? {
            return Ok(Outcome::NeedsStart);
        }
        let mut post = pin!(self.flush_and_post(&client, queue, event));
        let mut outcome = timeout_at(deadline.usual.into(), &mut post).await;
        if outcome.is_err()
            && let Some(extended) = deadline.extended()
        {
            outcome = timeout_at(extended.into(), &mut post).await;
        }
        outcome.unwrap_or_else(|_| Ok(Outcome::late(&client)))
    }

    /// Posts what waits in the outboxes, and then `event`. Concurrent hooks may post a waiting event twice; the daemon
    /// records it once.
    async fn flush_and_post(&self, client: &Client, queue: &Queue, event: &Event) -> Result<Outcome, HookClientError> {
        for outbox in queue.outboxes() {
            // An unusable home must not stop live events.
            for name in outbox.names().unwrap_or_default() {
                if let Some(waiting) = outbox.read(&name)? {
                    match self.post(client, &Event { replayed: true, ..waiting.event }).await {
                        Outcome::Answered(_) => {}
                        Outcome::Invalid(reason) => {
                            tracing::warn!(reason, "dropping a queued hook event");
                            self.drops().add(DropCause::Refused, 1);
                        }
                        // The live event is still sent, since it may be for another bank.
                        Outcome::Denied(_) => break,
                        outage => return Ok(outage),
                    }
                }
                outbox.remove(&name)?;
            }
        }
        Ok(self.post(client, event).await)
    }

    async fn post(&self, client: &Client, event: &Event) -> Outcome {
        let posted = post_until(client, "hook", event, event.deadline).await;
        let error = match posted {
            Ok(reply) => return Outcome::Answered(reply),
            Err(error) => error,
        };
        if let Some(reason) = error.daemon_failure() {
            return Outcome::NotStored(reason.to_owned());
        }
        let is_unknown_token = matches!(error, DaemonCallError::Status(StatusCode::UNAUTHORIZED, _));
        match &self.target {
            Target::Local => Outcome::of_local_error(client, error),
            Target::CachedLocal(_) => Outcome::Outage(self.handle_error(client, error).message),
            // The daemon may retire a secret before this process has switched to the next one in its token file.
            Target::Remote(remote, _) if is_unknown_token && remote.token.is_some() => {
                Outcome::Outage(client.explain(error).message)
            }
            Target::Remote(..) => Outcome::of_remote_error(client, error),
        }
    }

    /// `None` while the home has no daemon. For a relay, this also starts one.
    pub fn client(&self) -> Option<Client> {
        match &self.target {
            Target::Local => Client::find(&self.home).ok(),
            Target::CachedLocal(cached) => cached.get_or_start(),
            Target::Remote(_, client) => Some(client.clone()),
        }
    }

    /// Words a failed call for the user. A cached client is replaced, because its daemon may have ended.
    pub(crate) fn handle_error(&self, client: &Client, error: DaemonCallError) -> ApiError {
        if let Target::CachedLocal(cached) = &self.target {
            cached.refresh();
        }
        client.explain(error)
    }
}

/// Tells the daemon how long its reply is of use, if there is a `deadline`.
async fn post_until<T: DeserializeOwned>(
    client: &Client,
    route: &str,
    body: &impl Serialize,
    deadline: Option<Instant>,
) -> Result<T, DaemonCallError> {
    let Some(deadline) = deadline else { return client.try_post(route, body).await };
    let wait_ms = deadline.saturating_duration_since(Instant::now()).as_millis();
    client.try_post_with(route, body, (Event::WAIT_HEADER, wait_ms.to_string())).await
}

/// No secret may leave this machine.
fn redact_for_remote(event: &mut Event) {
    event.mark_altered();
    event.redact();
}

/// `None` also for invalid settings, which the daemon reports.
fn notice_for_new_home(home: &Path) -> Option<String> {
    // A hook gives its daemon no flags.
    download_notice(Config::load(home, &ArgMatches::default()).ok()?.reranking(true))
}
