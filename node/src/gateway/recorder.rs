//! Reports turns to the daemon as hook events: in order within a conversation, and beside the requests.
//!
//! A request waits only for the events whose reply can have text, which are a first prompt and a failed call.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use folklore_protocol::Outcome;
use folklore_store::run::{MAX_STEP_TEXT_BYTES, elide};
use tokio::{
    sync::{Semaphore, oneshot},
    time::{Instant, timeout_at},
};
use tokio_util::task::TaskTracker;

use super::{labels::Labels, request::Api};
use crate::{
    api::TimeMs,
    formats::{steps, turns::Turn},
    hooks::{Ending, Event, Judge, Kind, Origin, Relay},
    recall::Errors,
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
}

pub(super) struct Recorder {
    pub settings: Settings,
    relay: Arc<Relay>,
    /// Whether callers may see only the chosen bank.
    is_confined: bool,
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
            Turn::Result(result, _) => {
                // The output of a tool must not pass for the user's turn.
                let prefix = if result.action.starts_with("respond:") { "command " } else { "" };
                Some(Self(Kind::Tool {
                    action: format!("{prefix}{}", result.action),
                    observation: result.observation(),
                }))
            }
            Turn::Reply(_) => None,
        }
    }

    /// Only one prompt gets a briefing.
    pub fn may_get_advice(&self, is_briefed: &mut bool) -> bool {
        match &self.0 {
            Kind::Prompt { .. } => !std::mem::replace(is_briefed, true),
            Kind::Tool { observation, .. } if observation.starts_with("<returncode>") => true,
            Kind::Tool { action, observation } => {
                Errors::of_step(action, &elide(observation, MAX_STEP_TEXT_BYTES)).is_some()
            }
            _ => true,
        }
    }
}

/// The order of one conversation's events.
pub(super) struct Channel {
    origin: Origin,
    batches: u64,
    /// Closes when the latest batch is delivered.
    latest: Option<oneshot::Receiver<()>>,
}

/// The events of one request.
pub(super) struct Batch {
    origin: Origin,
    number: u64,
    events: Vec<(Event, Option<oneshot::Sender<Option<String>>>)>,
    /// What the model said before the next event.
    said: Vec<String>,
    previous: Option<oneshot::Receiver<()>>,
    _done: oneshot::Sender<()>,
}

/// The daemon's reply to an event.
pub(super) struct Advice {
    text: oneshot::Receiver<Option<String>>,
    pub is_briefing: bool,
}

impl Channel {
    pub fn batch(&mut self) -> Batch {
        let (_done, latest) = oneshot::channel();
        self.batches += 1;
        let (origin, previous) = (self.origin.clone(), self.latest.replace(latest));
        Batch { origin, number: self.batches, events: Vec::new(), said: Vec::new(), previous, _done }
    }
}

impl Batch {
    pub fn hear(&mut self, words: &str) {
        self.said.push(words.to_owned());
    }

    pub fn tell(&mut self, report: Report) {
        self.push(report.0, Vec::new(), None);
    }

    pub fn ask(&mut self, Report(kind): Report, tools: impl FnOnce() -> Vec<String>) -> Advice {
        let ((sender, text), is_briefing) = (oneshot::channel(), !matches!(kind, Kind::Tool { .. }));
        self.push(kind, if is_briefing { tools() } else { Vec::new() }, Some(sender));
        Advice { text, is_briefing }
    }

    fn push(&mut self, kind: Kind, tools: Vec<String>, sender: Option<oneshot::Sender<Option<String>>>) {
        let id = format!("{}-{}", self.number, self.events.len());
        let mut event = Event::relayed(id, self.origin.clone(), kind);
        event.tools = tools;
        event.said = std::mem::take(&mut self.said);
        event.bound();
        self.events.push((event, sender));
    }
}

impl Recorder {
    pub fn new(relay: Arc<Relay>, settings: Settings, is_remote: bool) -> Self {
        // Compiles the patterns for errors, which would delay the first failed call.
        Errors::of_step("make", "<returncode>2</returncode>\nmake: cc: No such file or directory");
        Self {
            is_confined: is_remote && settings.bank.is_some(),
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

    /// `number` is unique in this process.
    pub fn open(&self, labels: &Labels, number: u64) -> Channel {
        let run = labels.run.as_ref().map(|run| format!("{run}.")).unwrap_or_default();
        let origin = Origin {
            agent: GATEWAY_AGENT.into(),
            session: format!("{run}{:08x}.{number}", self.instance),
            project: labels.project.clone().unwrap_or_else(|| self.settings.project.clone()),
            aliases: Vec::new(),
            bank: self.settings.bank.clone(),
            confined: self.is_confined,
            unattended: true,
            visit: None,
        };
        Channel { origin, batches: 0, latest: None }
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
            if let Some(sender) = sender.filter(|sender| !sender.is_closed()) {
                let Some(text) = self.relay.ask(event.clone()).await else { continue };
                self.is_stalled.store(false, Ordering::Relaxed);
                // Sending the event again tells the daemon that the model has not seen the text.
                if sender.send(text).is_ok() {
                    continue;
                }
            }
            if self.relay.tell(event).await {
                self.is_stalled.store(false, Ordering::Relaxed);
            }
        }
    }

    /// When a request that arrives now stops waiting for lessons.
    pub fn deadline(&self) -> Instant {
        Instant::now() + if self.is_stalled.load(Ordering::Relaxed) { Duration::ZERO } else { self.settings.wait }
    }

    /// `None` if the daemon has not replied in time.
    pub async fn wait(&self, Advice { mut text, .. }: Advice, deadline: Instant) -> Option<Option<String>> {
        if let Ok(reply) = timeout_at(deadline, &mut text).await {
            return reply.ok();
        }
        if !self.is_stalled.swap(true, Ordering::Relaxed) {
            tracing::warn!("the daemon has not replied within --wait-ms; requests go on without new lessons");
        }
        text.close();
        text.try_recv().ok()
    }

    /// Ends a run after its earlier events. The receiver tells whether the daemon has stored that.
    pub fn end(
        self: &Arc<Self>,
        mut batch: Batch,
        outcome: Option<Outcome>,
        answer: Option<String>,
        (api, model): &(Api, String),
    ) -> oneshot::Receiver<bool> {
        let provider = if *api == Api::Messages { "anthropic" } else { "openai" };
        let judge =
            self.settings.induce_url.clone().map(|url| Judge { provider: provider.into(), url, model: model.clone() });
        let mut event = Event::relayed("end".into(), batch.origin.clone(), Kind::SessionEnd);
        event.outcome = outcome;
        let ending = Ending { event, answer, judge };
        let ((sender, receiver), this) = (oneshot::channel(), self.clone());
        self.tasks.spawn(async move {
            this.send(&mut batch).await;
            let _slot = this.endings.acquire().await;
            let _ = sender.send(this.relay.end(&ending).await);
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
