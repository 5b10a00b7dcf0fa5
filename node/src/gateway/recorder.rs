//! Reports turns to the daemon as hook events: in order within a conversation, and beside the requests.
//!
//! A request waits only for the events of its newest turns, because text can be added to no earlier one.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use folklore_fixes::step::call_action;
use folklore_protocol::Outcome;
use tokio::{
    sync::{Semaphore, oneshot},
    time::{Instant, timeout_at},
};
use tokio_util::task::TaskTracker;

use super::labels::Labels;
use crate::{
    api::TimeMs,
    conversations::{Ending, Event, Judge, Kind, Origin, receipts::Scope},
    formats::{
        steps,
        turns::{ToolResult, Turn},
    },
    hooks::{Context, Relay},
    sanitize::GATEWAY_AGENT,
};

/// The text that may wait for a slow daemon. Further events are dropped.
const MAX_BACKLOG_BYTES: usize = 64 * 1024 * 1024;
/// What an event takes beside its text.
const EVENT_BYTES: usize = 1024;
/// Calls at once. The daemon refuses more than 256.
const MAX_CALLS: usize = 64;
/// Ends of runs at once. They are slow, and must leave room for the calls that requests wait for.
const MAX_ENDINGS: usize = 2;

pub(crate) struct Settings {
    pub bank: Option<String>,
    /// The project of requests that name none.
    pub project: String,
    /// The base URL at which the daemon reaches the model that judges finished runs.
    pub induce_url: Option<String>,
    /// How long a request waits for lessons.
    pub wait: Duration,
    /// After this time without a request, a run whose model has given its answer is over.
    pub idle: Duration,
    /// How long open requests may go on after the gateway was told to stop.
    pub stop: Duration,
}

pub(super) struct Recorder {
    pub settings: Settings,
    relay: Arc<Relay>,
    pub scope: Scope,
    /// Makes session names differ from those of other gateways, and of earlier starts.
    instance: u32,
    backlog: Arc<Semaphore>,
    calls: Semaphore,
    endings: Semaphore,
    tasks: TaskTracker,
    /// The daemon has missed a deadline and answered nothing since, so requests do not wait for it.
    is_stalled: AtomicBool,
}

/// A turn as the daemon sees it.
pub(super) struct Report(pub Kind);

impl Report {
    pub fn of(turn: &Turn) -> Option<Self> {
        match turn {
            Turn::Prompt(text, _) => {
                Some(steps::user_text(text)).filter(|text| !text.is_empty()).map(|text| Self(Kind::Prompt { text }))
            }
            Turn::Result(result, _) => Some(Self::of_result(result)),
            Turn::Reply(_) => None,
        }
    }

    pub fn of_result(result: &ToolResult) -> Self {
        Self(Kind::Tool { action: call_action(&result.action), observation: result.observation() })
    }
}

/// The order of one conversation's events.
pub(super) struct Channel {
    pub origin: Origin,
    /// Closes when the latest batch is delivered.
    latest: Option<oneshot::Receiver<()>>,
}

/// The events of one request.
pub(super) struct Batch {
    origin: Origin,
    events: Vec<(Event, Option<oneshot::Sender<Option<Context>>>)>,
    /// What the model said before the next event.
    said: Vec<String>,
    previous: Option<oneshot::Receiver<()>>,
    _done: oneshot::Sender<()>,
}

/// How a run ended.
pub(super) struct Conclusion {
    pub outcome: Option<Outcome>,
    pub answer: Option<String>,
    /// The provider and the model that may judge the run.
    pub model: Option<(String, String)>,
}

/// The daemon's reply to an event.
pub(super) type Advice = oneshot::Receiver<Option<Context>>;

impl Channel {
    pub fn batch(&mut self) -> Batch {
        let (_done, latest) = oneshot::channel();
        let previous = self.latest.replace(latest);
        Batch { origin: self.origin.clone(), events: Vec::new(), said: Vec::new(), previous, _done }
    }
}

/// Each event has an `id` that depends only on the conversation's turns, so that the daemon records it once, however
/// many replicas report it.
impl Batch {
    pub fn hear(&mut self, words: &str) {
        self.said.push(words.to_owned());
    }

    pub fn tell(&mut self, id: String, report: Report) {
        let event = self.event(id, report);
        self.events.push((event, None));
    }

    /// Reports a turn that the conversation shares with the one that it has branched from.
    pub fn inherit(&mut self, id: String, report: Report) {
        let mut event = self.event(id, report);
        event.inherited = true;
        self.events.push((event, None));
    }

    pub fn ask(&mut self, id: String, report: Report, tools: impl FnOnce() -> Vec<String>) -> Advice {
        let mut event = self.event(id, report);
        if !matches!(event.kind(), Kind::Tool { .. }) {
            event.tools = tools();
        }
        let (sender, advice) = oneshot::channel();
        self.events.push((event, Some(sender)));
        advice
    }

    fn event(&mut self, id: String, Report(kind): Report) -> Event {
        let mut event = Event::relayed(id, self.origin.clone(), kind);
        event.said = std::mem::take(&mut self.said);
        event.bound();
        event
    }
}

impl Recorder {
    pub fn new(relay: Arc<Relay>, settings: Settings, is_remote: bool) -> Self {
        Self {
            scope: Scope { bank: settings.bank.clone(), confined: is_remote && settings.bank.is_some() },
            settings,
            relay,
            instance: getrandom::u32().unwrap_or(TimeMs::now().0 as u32),
            backlog: Arc::new(Semaphore::new(MAX_BACKLOG_BYTES)),
            calls: Semaphore::new(MAX_CALLS),
            endings: Semaphore::new(MAX_ENDINGS),
            tasks: TaskTracker::new(),
            is_stalled: AtomicBool::new(false),
        }
    }

    /// A name that no other gateway gives. `number` is unique in this process.
    pub fn unique_name(&self, number: u64) -> String {
        format!("{:08x}.{number}", self.instance)
    }

    /// Begins a session.
    pub fn open(&self, labels: &Labels, number: u64) -> Channel {
        let run = labels.run.as_ref().map(|run| format!("{run}.")).unwrap_or_default();
        let project = labels.project.clone().unwrap_or_else(|| self.settings.project.clone());
        self.join(format!("{run}{}", self.unique_name(number)), None, project)
    }

    /// Continues a session, or begins a branch of it.
    pub fn join(&self, session: String, branch: Option<String>, project: String) -> Channel {
        let origin = Origin {
            agent: GATEWAY_AGENT.into(),
            session,
            branch,
            project,
            aliases: Vec::new(),
            bank: self.scope.bank.clone(),
            confined: self.scope.confined,
            unattended: true,
            visit: None,
        };
        Channel { origin, latest: None }
    }

    pub fn deliver(self: &Arc<Self>, mut batch: Batch) {
        let bytes: usize = batch.events.iter().map(|(event, _)| EVENT_BYTES + event.text_bytes()).sum();
        let room = self.backlog.clone().try_acquire_many_owned(bytes.try_into().unwrap_or(u32::MAX));
        if room.is_err() {
            tracing::warn!(events = batch.events.len(), "dropping events, because too many wait for the daemon");
            batch.events.clear();
        }
        let this = self.clone();
        self.tasks.spawn(async move {
            this.send(&mut batch).await;
            drop((batch, room));
        });
    }

    async fn send(&self, batch: &mut Batch) {
        if let Some(previous) = batch.previous.take() {
            let _ = previous.await;
        }
        for (event, sender) in batch.events.drain(..) {
            let _slot = self.calls.acquire().await;
            let was_awaited = sender.is_some();
            if let Some(sender) = sender.filter(|sender| !sender.is_closed()) {
                let Some(text) = self.relay.ask(event.clone()).await else { continue };
                self.is_stalled.store(false, Ordering::Relaxed);
                // Sending the event again tells the daemon that the model has not seen the text.
                if sender.send(text).is_ok() {
                    continue;
                }
            }
            if self.relay.tell(event, was_awaited).await {
                self.is_stalled.store(false, Ordering::Relaxed);
            }
        }
    }

    /// When a request that arrives now stops waiting for lessons.
    pub fn deadline(&self) -> Instant {
        Instant::now() + if self.is_stalled.load(Ordering::Relaxed) { Duration::ZERO } else { self.settings.wait }
    }

    /// `None` if the daemon has not replied in time.
    pub async fn wait(&self, mut text: Advice, deadline: Instant) -> Option<Option<Context>> {
        if let Ok(reply) = timeout_at(deadline, &mut text).await {
            return reply.ok();
        }
        if !self.is_stalled.swap(true, Ordering::Relaxed) {
            tracing::warn!("the daemon has not replied within --wait-ms; requests go on without new lessons");
        }
        text.close();
        text.try_recv().ok()
    }

    /// Ends a run after its earlier events, unless `has_moved_on` finds that another gateway has continued it. The
    /// receiver tells whether the daemon has stored the end.
    pub fn end(
        self: &Arc<Self>,
        mut batch: Batch,
        Conclusion { outcome, answer, model }: Conclusion,
        has_moved_on: impl Future<Output = bool> + Send + 'static,
    ) -> oneshot::Receiver<bool> {
        let judge =
            self.settings.induce_url.clone().zip(model).map(|(url, (provider, model))| Judge { provider, url, model });
        let mut event = Event::relayed("end".into(), batch.origin.clone(), Kind::SessionEnd);
        event.outcome = outcome;
        let ending = Ending { event, answer, judge };
        let ((sender, receiver), this) = (oneshot::channel(), self.clone());
        self.tasks.spawn(async move {
            this.send(&mut batch).await;
            let _slot = this.endings.acquire().await;
            let _ = sender.send(!has_moved_on.await && this.relay.end(ending).await);
            drop(batch);
        });
        receiver
    }

    /// Waits until all events are delivered.
    pub async fn drain(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }
}
