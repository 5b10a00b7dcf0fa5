//! The events of a conversation on their way to the daemon, and the order in which they must arrive.

use folklore_protocol::Outcome;
use tokio::sync::oneshot;

use crate::{
    conversations::{Event, Kind, Origin, receipts::Scope},
    interfaces::hooks::Context,
    privacy::sanitize::GATEWAY_AGENT,
};

/// Orders one conversation's batches, each of which waits for the one before.
pub(super) struct Channel {
    pub origin: Origin,
    /// Closes when the latest batch is delivered.
    latest: Option<oneshot::Receiver<()>>,
}

/// The events of one request.
///
/// An event's id depends only on the conversation's turns, so that the daemon records it once, however many replicas
/// report it.
pub(super) struct Batch {
    pub origin: Origin,
    /// Each event, with the sender for its reply if the request waits for that.
    pub events: Vec<(Event, Option<oneshot::Sender<Option<Context>>>)>,
    /// Closes when the batch before this one is delivered.
    pub previous: Option<oneshot::Receiver<()>>,
    /// What the model said before the next event.
    said: Vec<String>,
    /// Releases the next batch when this one is dropped.
    _done: oneshot::Sender<()>,
}

/// How a run ended.
pub(super) struct Conclusion {
    pub outcome: Option<Outcome>,
    pub answer: Option<String>,
    pub correction: Option<String>,
    /// The provider and the model that may judge the run.
    pub model: Option<(String, String)>,
}

/// The text for the model in the daemon's reply to an event, if that has any.
pub(super) type PendingText = oneshot::Receiver<Option<Context>>;

impl Channel {
    pub fn new(scope: &Scope, session: String, branch: Option<String>, project: String) -> Self {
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
        Self { origin, latest: None }
    }

    /// A channel to the same session, whose batches do not wait for this one's.
    pub fn fork(&self) -> Self {
        Self { origin: self.origin.clone(), latest: None }
    }

    pub fn batch(&mut self) -> Batch {
        let (_done, latest) = oneshot::channel();
        let previous = self.latest.replace(latest);
        Batch { origin: self.origin.clone(), events: Vec::new(), said: Vec::new(), previous, _done }
    }
}

impl Batch {
    /// Attaches the model's words to the next event.
    pub fn add_said(&mut self, words: &str) {
        self.said.push(words.to_owned());
    }

    pub fn push(&mut self, id: String, kind: Kind) {
        let event = self.event(id, kind);
        self.events.push((event, None));
    }

    /// Adds a turn that the conversation shares with the one that it has branched from.
    pub fn push_inherited(&mut self, id: String, kind: Kind) {
        let mut event = self.event(id, kind);
        event.inherited = true;
        self.events.push((event, None));
    }

    /// Adds an event whose reply the request waits for.
    pub fn push_awaited(&mut self, id: String, kind: Kind, tools: impl FnOnce() -> Vec<String>) -> PendingText {
        let mut event = self.event(id, kind);
        // Any reply may carry the briefing, if an earlier one was late.
        event.tools = tools();
        let (sender, text) = oneshot::channel();
        self.events.push((event, Some(sender)));
        text
    }

    fn event(&mut self, id: String, kind: Kind) -> Event {
        let mut event = Event::relayed(id, self.origin.clone(), kind);
        event.said = std::mem::take(&mut self.said);
        event.bound();
        event
    }
}
