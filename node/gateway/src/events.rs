//! The events of a conversation on their way to the daemon, and the order in which they must arrive.

use folklore_api::{Approver, Grade};
use folklore_events::{Event, EventKind, EventReply, FoundReceipt, KeyedReceipt, Origin, ReceiptScope, RunToJoin};
use folklore_privacy::GATEWAY_AGENT;
use folklore_protocol::Outcome;
use tokio::{sync::oneshot, time::Instant};

/// Orders one conversation's batches, each of which waits for the one before.
pub(crate) struct Channel {
    pub origin: Origin,
    /// Set for each conversation of a named run but the first. They share the run's session, and get lessons apart.
    pub subagent: Option<String>,
    /// Set until the first batch of a conversation that has yet to join its named run.
    pub joining: Option<Box<RunToJoin>>,
    /// What the next batch waits for. Each closes when it is done.
    pending: Vec<oneshot::Receiver<()>>,
}

/// The events of one request.
///
/// An event's id depends only on the conversation's turns, so that the daemon records it once, however many replicas
/// report it.
pub(crate) struct Batch {
    pub origin: Origin,
    subagent: Option<String>,
    /// Each event, with the sender for its reply if the request waits for that.
    pub events: Vec<(Event, Option<oneshot::Sender<EventReply>>)>,
    /// The receipts that tell other gateways of a run's end, if that follows.
    pub receipts: Vec<KeyedReceipt>,
    /// See [`Channel::joining`].
    pub joining: Option<Box<RunToJoin>>,
    /// What must reach the daemon first.
    previous: Vec<oneshot::Receiver<()>>,
    /// What the model said before the next event.
    said: Vec<String>,
    /// The hash of the media that came with the next event.
    pub attachments: Option<u32>,
    /// Whether the next event is a call from the same reply as the one before.
    pub is_parallel: bool,
    /// Who has rejected the call of the next event.
    pub rejected_by: Option<Approver>,
    /// The password fields of the page that the next event shows.
    pub password_fields: Vec<String>,
    /// Releases the next batches when this one is dropped.
    holds: Vec<oneshot::Sender<()>>,
}

/// How a run ended.
pub(crate) struct Conclusion {
    pub outcome: Option<Outcome>,
    pub answer: Option<String>,
    /// All that `POST /folklore/end` has said.
    pub grade: Option<Grade>,
    /// The provider and the model that may judge the run.
    pub model: Option<(String, String)>,
}

/// The daemon's reply to an event, which may have text for the model. It closes if the daemon gives none.
pub(crate) type PendingText = oneshot::Receiver<EventReply>;

/// The daemon's answer to a [guess](crate::continuation).
pub(crate) struct Verdict {
    pub found: Option<FoundReceipt>,
    /// Whether the events belong to the conversation of that receipt.
    pub is_confirmed: bool,
}

impl Channel {
    pub fn new(scope: &ReceiptScope, session: String, branch: Option<String>, project: String) -> Self {
        let origin = Origin {
            agent: GATEWAY_AGENT.into(),
            session,
            branch,
            project,
            aliases: Vec::new(),
            bank: scope.bank.clone(),
            confined: scope.confined,
            unattended: true,
            visit: None,
            os: None,
        };
        Self { origin, subagent: None, joining: None, pending: Vec::new() }
    }

    /// A channel to the same session, whose batches do not wait for this one's.
    pub fn fork(&self) -> Self {
        Self { origin: self.origin.clone(), subagent: None, joining: None, pending: Vec::new() }
    }

    /// Holds back the next batch until the result is dropped.
    fn hold(&mut self) -> oneshot::Sender<()> {
        let (hold, released) = oneshot::channel();
        self.pending.push(released);
        hold
    }

    pub fn batch(&mut self) -> Batch {
        let previous = std::mem::take(&mut self.pending);
        Batch {
            origin: self.origin.clone(),
            subagent: self.subagent.clone(),
            events: Vec::new(),
            receipts: Vec::new(),
            joining: self.joining.take(),
            said: Vec::new(),
            attachments: None,
            is_parallel: false,
            rejected_by: None,
            password_fields: Vec::new(),
            previous,
            holds: vec![self.hold()],
        }
    }
}

impl Batch {
    /// Makes this the next batch of another channel too.
    pub fn follow(&mut self, channel: &mut Channel) {
        self.previous.append(&mut channel.pending);
        self.holds.push(channel.hold());
    }

    /// Waits until all that comes before this batch is delivered.
    pub async fn await_turn(&mut self) {
        futures::future::join_all(std::mem::take(&mut self.previous)).await;
    }

    /// Attaches the model's words to the next event.
    pub fn add_said(&mut self, words: &str) {
        self.said.push(words.to_owned());
    }

    pub fn push(&mut self, id: String, kind: EventKind) {
        let event = self.event(id, kind);
        self.events.push((event, None));
    }

    /// Adds a turn that the conversation shares with the one that it has branched from.
    pub fn push_inherited(&mut self, id: String, kind: EventKind) {
        let mut event = self.event(id, kind);
        event.inherited = true;
        self.events.push((event, None));
    }

    /// Adds an event whose reply the request waits for until `deadline`.
    pub fn push_awaited(&mut self, id: String, kind: EventKind, tools: Vec<String>, deadline: Instant) -> PendingText {
        let mut event = self.event(id, kind);
        event.deadline = Some(deadline.into_std());
        // Any reply may carry the briefing, if an earlier one was late.
        event.tools = tools;
        let (sender, text) = oneshot::channel();
        self.events.push((event, Some(sender)));
        text
    }

    fn event(&mut self, id: String, kind: EventKind) -> Event {
        // Two conversations of a run may have the same turns.
        let id = match &self.subagent {
            Some(subagent) => format!("{subagent}-{id}"),
            None => id,
        };
        let mut event = Event::relayed(id, self.origin.clone(), kind);
        event.subagent.clone_from(&self.subagent);
        event.said = std::mem::take(&mut self.said);
        event.attachments = self.attachments.take();
        event.password_fields = std::mem::take(&mut self.password_fields);
        event.parallel = std::mem::take(&mut self.is_parallel);
        event.rejected_by = self.rejected_by.take();
        event.bound();
        event
    }
}
