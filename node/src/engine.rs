//! The engine: runs [`folklore_protocol::Node`] on the real network, the real store and the wall clock.
//!
//! One task owns the state machine and does nothing slow. What verifies, hashes or writes runs on blocking threads and comes
//! back as an event; what is sent goes to the network's queues. Everybody else talks to it through [`EngineHandle`]. `book` is
//! the address book on disk, `neighbours` what the engine itself sees to among peers, `carrier` what the network tells, and
//! `storage` what is asked of the bank.

mod asks;
mod attempts;
mod book;
mod carrier;
mod clock;
mod handle;
mod neighbours;
mod runs;
mod snapshot;
mod storage;
mod useful;

use std::{
    collections::BTreeMap,
    panic::AssertUnwindSafe,
    sync::{Arc, Mutex},
    time::Duration,
};

use folklore_protocol::{Admission, AuthorId, Config, Effect, Event, Node};
use folklore_store::{bank::Store, catalogue::Catalogue, runs::log::RunId};
use tokio::sync::mpsc;

use crate::{
    local_bank::is_local,
    metrics::{Direction, Metrics},
    network::{Network, NetworkEvent, NetworkHandle},
};
use asks::Asker;
pub use asks::{Answers, TaskAnswers};
use attempts::GivenRuns;
pub use attempts::{MAX_READ_TASKS, MIN_KEY_PART_BYTES, TaskNames};
use book::Book;
pub use carrier::split_address;
pub use clock::Clock;
use handle::Command;
pub use handle::{EngineHandle, Stopped, published};
use neighbours::Neighbours;
pub use neighbours::dht_key;
pub use snapshot::{BankView, DialView, PeerView, Snapshot};
use storage::{admit, load, search, whole_records};
use useful::Useful;

/// Commands that may wait for the engine.
const COMMAND_QUEUE: usize = 256;
/// The address book is written at most this often, and the neighbourhood looked at.
const BOOK_PAUSE: Duration = Duration::from_secs(2);
/// Without a deadline the engine looks round this often.
const IDLE: Duration = Duration::from_secs(60);

/// What the engine runs on.
pub struct Parts {
    /// Who this node is.
    pub me: AuthorId,
    /// Decides the node's jitter and numbers.
    pub seed: [u8; 32],
    /// The bank.
    pub store: Store,
    /// Recall over it.
    pub catalogue: Arc<Catalogue>,
    /// The carrier.
    pub network: Network,
    /// Delays and bounds.
    pub config: Config,
    /// Addresses given on the command line or in the configuration, dialled for ever.
    pub dial: Vec<String>,
    /// Peers connected at which the engine begins to let go of those it has nothing to do with.
    pub enough_peers: usize,
    /// Where it counts.
    pub metrics: Arc<Metrics>,
    /// Whether peers may be shown the latest tasks that agents here recalled lessons for.
    pub shows_work: bool,
}

/// Starts the engine; the handle stops it when dropped.
pub fn start(parts: Parts) -> EngineHandle {
    let clock = Clock::start();
    let (commands, receiver) = mpsc::channel(COMMAND_QUEUE);
    let (done, results) = mpsc::unbounded_channel();
    let node = Node::new(parts.me, parts.config, parts.seed);
    let task_names = Arc::new(TaskNames::default());
    let engine = Engine {
        node,
        clock,
        store: parts.store,
        catalogue: parts.catalogue,
        network: parts.network.handle,
        done,
        asks: BTreeMap::new(),
        next_ask: 0,
        book: Book::default(),
        book_edition: 0,
        book_written: Arc::default(),
        neighbours: Neighbours::new(parts.enough_peers),
        metrics: parts.metrics,
        useful: Arc::default(),
        task_names: Arc::clone(&task_names),
        given: Arc::default(),
    };
    let shown = parts.shows_work.then(Arc::default);
    tokio::spawn(engine.run(parts.network.events, receiver, results, parts.dial));
    EngineHandle { commands, clock, shown, task_names }
}

struct Engine {
    node: Node,
    clock: Clock,
    store: Store,
    catalogue: Arc<Catalogue>,
    network: NetworkHandle,
    /// Blocking work hands its result in here. Bounded by what the state machine lets be under way.
    done: mpsc::UnboundedSender<Event>,
    asks: BTreeMap<u64, Asker>,
    next_ask: u64,
    book: Book,
    /// Counts the editions of the address book handed to be written.
    book_edition: u64,
    /// The latest edition on disk.
    book_written: Arc<Mutex<u64>>,
    neighbours: Neighbours,
    metrics: Arc<Metrics>,
    /// The order in which peers fetch.
    useful: Arc<Useful>,
    task_names: Arc<TaskNames>,
    /// Finished runs that peers are fetching.
    given: Arc<GivenRuns>,
}

impl Engine {
    async fn run(
        mut self,
        mut events: mpsc::Receiver<NetworkEvent>,
        mut commands: mpsc::Receiver<Command>,
        mut results: mpsc::UnboundedReceiver<Event>,
        dial: Vec<String>,
    ) {
        for info in self.store.banks().iter().filter(|bank| !is_local(bank)) {
            let held = whole_records(&self.store, &self.catalogue, &info.id);
            self.handle(Event::BankOpened { bank: info.id, held });
        }
        self.apply_policies();
        for (bank, head, about) in self.store.told_runs() {
            self.handle(Event::RunShared { bank, head, about });
        }
        self.publish_banks();
        self.read_book();
        for address in dial {
            let (peer, address) = split_address(&address);
            self.handle(Event::AddressLearned { peer, address, keep: true });
        }
        let mut book_due = tokio::time::interval(BOOK_PAUSE);
        book_due.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let wait = self.node.next_deadline().map_or(IDLE, |at| Duration::from_millis(at - self.clock.now()));
            tokio::select! {
                event = events.recv() => match event {
                    Some(event) => self.network_event(event),
                    None => break,
                },
                command = commands.recv() => match command {
                    Some(command) => self.command(command),
                    None => break,
                },
                Some(event) = results.recv() => {
                    if let Event::Admitted { results, .. } = &event {
                        self.metrics.admitted(results);
                    }
                    let ruled = matches!(event, Event::PolicyChanged { .. });
                    self.handle(event);
                    if ruled {
                        self.apply_policies();
                        self.publish_banks();
                    }
                }
                () = tokio::time::sleep(wait) => self.handle(Event::Tick),
                _ = book_due.tick() => {
                    self.write_book(None);
                    self.let_go();
                    self.given.let_go();
                }
            }
        }
        tracing::debug!("the engine has stopped");
    }

    fn command(&mut self, command: Command) {
        match command {
            Command::Event(event) => {
                let banks_change = matches!(*event, Event::BankOpened { .. } | Event::PolicyChanged { .. });
                self.handle(*event);
                if banks_change {
                    self.apply_policies();
                    self.publish_banks();
                }
            }
            Command::Ask { bank, query, hits, within_ms, reply } => {
                let (ask, deadline) = self.expect(Asker::Lessons(reply), within_ms);
                self.handle(Event::Ask { ask, bank, query, hits, deadline });
            }
            Command::AskAttempts { bank, names, within_ms, reply } => {
                let (ask, deadline) = self.expect(Asker::Tasks(reply), within_ms);
                self.handle(Event::AskAttempts { ask, bank, names, deadline });
            }
            Command::FetchAttempt { peer, bank, run, within_ms, reply } => {
                let (ask, deadline) = self.expect(Asker::Run(reply), within_ms);
                self.handle(Event::FetchAttempt { ask, peer, bank, run, deadline });
            }
            Command::Snapshot(reply) => {
                // The asker may have gone; nobody else misses the answer.
                let _ = reply.send(self.snapshot());
            }
            Command::Remember(reply) => self.write_book(Some(reply)),
        }
    }

    fn handle(&mut self, event: Event) {
        self.node.handle(event, self.clock.now());
        while let Some(effect) = self.node.next_effect() {
            self.carry_out(effect);
        }
    }

    fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::Send { peer, message } => {
                let frame = message.encode();
                let bytes = frame.len();
                match self.network.send(peer.0, frame) {
                    Ok(()) => self.metrics.message(Direction::Out, &message, bytes),
                    Err(error) => {
                        self.metrics.dropped();
                        tracing::debug!(%peer, %error, "a message was dropped");
                    }
                }
            }
            Effect::Dial { target, addresses } => self.dial(target, addresses),
            Effect::Disconnect { peer, reason } => {
                tracing::info!(%peer, reason, "disconnecting");
                self.network.close(peer.0);
            }
            Effect::Admit { ticket, bank, items } => self.work(
                Some(Event::Admitted { ticket, results: vec![Admission::Failed; items.len()] }),
                move |store, catalogue| {
                    let (results, ruled) = admit(store, catalogue, bank, items);
                    let mut events = vec![Event::Admitted { ticket, results }];
                    if ruled {
                        events.push(Event::PolicyChanged { bank });
                    }
                    events
                },
            ),
            Effect::Load { ticket, bank, ids, budget_bytes } => {
                self.work(Some(Event::Loaded { ticket, items: Vec::new(), absent: ids.clone() }), move |store, _| {
                    let (items, absent) = load(store, &bank, ids, budget_bytes);
                    vec![Event::Loaded { ticket, items, absent }]
                })
            }
            Effect::Search { ticket, bank, query, hits } => self
                .work(Some(Event::Found { ticket, items: Vec::new() }), move |_, catalogue| {
                    vec![Event::Found { ticket, items: search(catalogue, &bank, &query, hits) }]
                }),
            Effect::Suggest { ticket, bank, near, from, count } => {
                let useful = Arc::clone(&self.useful);
                self.work(Some(Event::Suggested { ticket, ids: Vec::new() }), move |store, catalogue| {
                    let ids = useful.first((store, catalogue), &bank, &near, from, count).unwrap_or_else(|error| {
                        tracing::error!(%error, "a peer is given no order");
                        Vec::new()
                    });
                    vec![Event::Suggested { ticket, ids }]
                });
            }
            Effect::RunHeard { peer, bank, head, about } => {
                let (run, now, me) = (head.run, self.clock.now().0, self.node.id());
                let failed = Event::RunHeld { peer, bank, run, have: None };
                self.work(Some(failed), move |store, catalogue| {
                    // That a run has ended is heard whoever says so: its copy goes.
                    let may = !head.open || runs::copies(store, catalogue, &me, &bank, &peer);
                    let have = may.then(|| store.hear_run(peer, bank, &head, about.as_ref(), now));
                    vec![Event::RunHeld { peer, bank, run, have: runs::held(have) }]
                });
            }
            Effect::StoreSteps { peer, bank, head, from, steps } => {
                let (run, now) = (head.run, self.clock.now().0);
                let failed = Event::RunHeld { peer, bank, run, have: None };
                self.work(Some(failed), move |store, _| {
                    let have = store.copy_steps(peer, bank, &head, from, &steps, now);
                    vec![Event::RunHeld { peer, bank, run, have: runs::held(Some(have)) }]
                });
            }
            Effect::LoadSteps { ticket, peer, bank, run, from, offset, budget_bytes } => {
                let failed = Event::StepsLoaded { ticket, pieces: Vec::new() };
                self.work(Some(failed), move |store, catalogue| {
                    let may = runs::may(store, catalogue, &bank, |policy, owner| policy.may_read(owner, &peer));
                    let pieces = may.then(|| store.step_pieces(bank, &RunId(run.0), from, offset, budget_bytes));
                    let pieces = pieces.transpose().unwrap_or_else(|error| {
                        tracing::warn!(%error, "steps of a run are not given to a peer");
                        None
                    });
                    vec![Event::StepsLoaded { ticket, pieces: pieces.unwrap_or_default() }]
                });
            }
            Effect::FindAttempts { ticket, peer, bank, names } => self.tell_attempts(ticket, peer, bank, names),
            Effect::LoadAttempt { ticket, peer, bank, run, offset, budget_bytes } => {
                self.give_attempt(ticket, peer, (bank, run), offset, budget_bytes);
            }
            Effect::Answered { ask, answers, silent } => self.answered(ask, answers, silent),
            Effect::AttemptsAnswered { ask, answers, silent } => self.attempts_answered(ask, answers, silent),
            Effect::AttemptFetched { ask, run } => self.attempt_fetched(ask, run),
        }
    }

    /// Runs something slow on a blocking thread. Should it panic, `failed` is what the state machine hears, so that nothing
    /// waits for ever.
    fn work(&self, failed: Option<Event>, work: impl FnOnce(&Store, &Catalogue) -> Vec<Event> + Send + 'static) {
        let (store, catalogue, done) = (self.store.clone(), self.catalogue.clone(), self.done.clone());
        tokio::task::spawn_blocking(move || {
            let events = std::panic::catch_unwind(AssertUnwindSafe(|| work(&store, &catalogue)));
            for event in events.unwrap_or_else(|_| failed.into_iter().collect()) {
                // Fails only once the engine has stopped.
                let _ = done.send(event);
            }
        });
    }
}
