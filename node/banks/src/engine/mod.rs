//! The engine: runs [`folklore_protocol::Node`] on the real network, the real store and the wall clock.
//!
//! One task owns the state machine and never blocks. Verification and disk access run on blocking threads and return as
//! events; outgoing messages go to the network's queues. Other modules use [`EngineHandle`].

mod address_book;
pub(crate) mod adviser;
mod clock;
mod discovery;
mod erasure;
mod fetch_order;
pub(crate) mod finished_runs;
pub(crate) mod handle;
pub(crate) mod health;
pub mod local_bank;
mod members;
mod neighbours;
pub(crate) mod presence;
mod queries;
mod refusal;
pub(crate) mod replies;
mod requests;
mod run_access;
mod shard_copies;
mod shard_signs;
pub(crate) mod snapshot;
mod staleness;
mod storage;
pub(crate) mod surveys;
mod threads;
pub(crate) mod transport;

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::AssertUnwindSafe,
    sync::Arc,
    time::Duration,
};

use folklore_net::{Network, NetworkEvent, NetworkHandle};
use folklore_pacing::{Pacer, activity};
use folklore_protocol::{
    Admission, AuthorId, BankId, Capabilities, Effect, EffectId, Event, Incoming, Known, Node, QueryEvent, RecordId,
    config::Config, run_log::RunKey, thread::ThreadEvent,
};
use folklore_stats::{Direction, Metrics};
use folklore_store::{
    catalogue::Catalogue,
    replica::Replica,
    storage::{bank::Store, runs::log::RunId},
};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc};

use crate::engine::local_bank::is_local;
use address_book::AddressBook;
pub(crate) use adviser::Adviser;
pub(crate) use clock::Clock;
use discovery::Listings;
use erasure::Sweeper;
use fetch_order::FetchOrder;
use finished_runs::RunTransfers;
pub(crate) use finished_runs::TaskNames;
use handle::Command;
pub(crate) use handle::{EngineHandle, Stopped};
pub(crate) use health::Observations;
use neighbours::Neighbours;
pub(crate) use presence::Identity;
use presence::MembersFiles;
use replies::ThreadHolders;
pub(crate) use replies::{BankPeers, TaskAnswers};
pub(crate) use replies::{BankPresence, CopyEvidence, CopyStatus, OtherShards};
use requests::Waiter;
use shard_copies::ShardCopies;
pub(crate) use snapshot::{DialView, Snapshot};
use storage::{complete_records, load, search};
pub(crate) use surveys::decode_reply;
pub(crate) use transport::split_address;

/// Capacity of the command channel.
const COMMAND_QUEUE: usize = 256;
/// Interval for saving the address book and pruning idle peers and transfers, while the daemon is active.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(2);
/// Tick interval when the state machine has no deadline, and maintenance interval of an idle daemon.
const IDLE: Duration = Duration::from_secs(60);

/// The engine's dependencies and settings.
pub struct EngineParts {
    /// This node's id.
    pub me: AuthorId,
    /// Seeds the state machine's random numbers.
    pub seed: [u8; 32],
    /// Durable storage of all banks.
    pub store: Store,
    /// The search index over the store.
    pub catalogue: Arc<Catalogue>,
    /// The peer-to-peer transport.
    pub network: Network,
    /// Protocol timeouts and limits.
    pub config: Config,
    /// Addresses from the command line or the configuration, redialled indefinitely.
    pub dial: Vec<String>,
    /// The connection count above which peers that share no bank are disconnected.
    pub enough_peers: usize,
    /// The metrics registry.
    pub metrics: Arc<Metrics>,
    /// Whether recent recall queries may be sent to peers, to fetch related lessons first.
    pub shows_work: bool,
}

/// Starts the engine; the handle stops it when dropped.
pub fn start(parts: EngineParts, identity: Option<Identity>) -> EngineHandle {
    let clock = Clock::start();
    let (commands, receiver) = mpsc::channel(COMMAND_QUEUE);
    let (done, results) = mpsc::unbounded_channel();
    let introduces = parts.config.introduces;
    let mut node = Node::new(parts.me, parts.config, parts.seed);
    let mut capabilities =
        Capabilities::SUPPORTED | Capabilities::QUERIES | Capabilities::ERASURE | Capabilities::CONTEXT;
    // The overlay relies on signed presence. A relay sheds no connection, because any of them may carry circuits.
    if identity.is_some() && introduces && parts.network.handle.reach().serving.is_none() {
        capabilities = capabilities | Capabilities::OVERLAY;
    }
    let threads = identity.as_ref().map(|identity| Arc::clone(&identity.threads));
    if threads.is_some() {
        capabilities = capabilities | Capabilities::THREADS;
    }
    node.set_capabilities(
        capabilities | Capabilities::SHARDS | members::APPROVAL | members::BOUND_TOKENS | members::REVISIONS,
    );
    node.set_peer_limit(parts.network.handle.inbound_limit());
    let task_names = Arc::new(TaskNames::default());
    let adviser = handle::AdviserSlot::default();
    let grade_receiver = handle::GradeReceiverSlot::default();
    let incomplete_copies = handle::IncompleteCopies::default();
    let engine = Engine {
        node,
        clock,
        store: parts.store,
        catalogue: parts.catalogue,
        network: parts.network.handle,
        done,
        searching: Arc::new(Semaphore::new(2 * std::thread::available_parallelism().map_or(1, usize::from))),
        waiters: BTreeMap::new(),
        next_request: 0,
        book: AddressBook::default(),
        book_version: 0,
        book_written: Arc::default(),
        neighbours: Neighbours::new(parts.enough_peers),
        listings: Listings::default(),
        introduces,
        observed: Observations::default(),
        identity,
        members_files: MembersFiles::new(),
        shard_copies: ShardCopies::new(),
        incomplete_copies: incomplete_copies.clone(),
        metrics: parts.metrics,
        fetch_order: Arc::default(),
        local_records: BTreeMap::new(),
        task_names: Arc::clone(&task_names),
        transfers: Arc::default(),
        restored_runs: BTreeSet::new(),
        sweeper: Sweeper::default(),
        adviser: adviser.clone(),
        grade_receiver: grade_receiver.clone(),
        are_threads_open: false,
    };
    let recent_tasks = parts.shows_work.then(Arc::default);
    tokio::spawn(engine.run(parts.network.events, receiver, results, parts.dial));
    EngineHandle {
        commands,
        clock,
        recent_tasks,
        task_names,
        adviser,
        grade_receiver,
        incomplete_copies,
        threads,
        introduces,
    }
}

struct Engine {
    node: Node,
    clock: Clock,
    store: Store,
    catalogue: Arc<Catalogue>,
    network: NetworkHandle,
    /// Results of blocking tasks. Bounded by the state machine's limit on requests in flight.
    done: mpsc::UnboundedSender<TaskResult>,
    /// Bounds the threads that search for peers. Under overload, searches wait here and expire unstarted.
    searching: Arc<Semaphore>,
    waiters: BTreeMap<u64, Waiter>,
    next_request: u64,
    book: AddressBook,
    /// The latest version of the address book submitted for writing.
    book_version: u64,
    /// The latest version on disk.
    book_written: Arc<Mutex<u64>>,
    neighbours: Neighbours,
    listings: Listings,
    introduces: bool,
    observed: Observations,
    identity: Option<Identity>,
    members_files: MembersFiles,
    shard_copies: ShardCopies,
    incomplete_copies: handle::IncompleteCopies,
    metrics: Arc<Metrics>,
    fetch_order: Arc<FetchOrder>,
    /// The local bank's record ids as of the latest snapshot.
    local_records: BTreeMap<BankId, Known>,
    task_names: Arc<TaskNames>,
    /// Finished runs that peers are fetching.
    transfers: Arc<RunTransfers>,
    /// The shared runs that began before this engine started.
    restored_runs: BTreeSet<RunKey>,
    sweeper: Sweeper,
    adviser: handle::AdviserSlot,
    grade_receiver: handle::GradeReceiverSlot,
    /// Whether the state machine has been given the stored threads.
    are_threads_open: bool,
}

/// What a blocking task reports to the engine.
enum TaskResult {
    Event(Event),
    Query(QueryEvent),
    Thread(BankId, ThreadEvent),
    /// The database failed during a read on behalf of a peer.
    ReadFailed(EffectId),
    /// These records of an admission must be relayed without their bodies.
    Withheld(EffectId, Vec<RecordId>),
    BodiesWanted(BankId, Vec<(RecordId, bool)>),
    /// A sweep has ended, and the next must wait this long.
    Swept(Duration),
}

impl Engine {
    fn open_stored_banks(&mut self) {
        let mut banks = self.store.banks();
        banks.retain(|bank| !is_local(bank) && !self.catalogue.has_left(&bank.id));
        for info in &banks {
            let held = complete_records(&self.store, &self.catalogue, &info.id);
            self.handle_local(Event::BankOpened { bank: info.id, held });
        }
        self.adopt_stored_shards(&banks);
    }

    async fn run(
        mut self,
        mut events: mpsc::Receiver<NetworkEvent>,
        mut commands: mpsc::Receiver<Command>,
        mut results: mpsc::UnboundedReceiver<TaskResult>,
        dial: Vec<String>,
    ) {
        // A million records take half a second, and requests that need no engine must not queue behind that.
        match tokio::runtime::Handle::current().runtime_flavor() {
            tokio::runtime::RuntimeFlavor::MultiThread => tokio::task::block_in_place(|| self.open_stored_banks()),
            _ => self.open_stored_banks(),
        }
        for (bank, head, about) in self.store.told_runs() {
            self.restored_runs.insert(head.run);
            self.handle(Event::RunShared { bank, head, about });
        }
        self.load_address_book();
        for address in dial {
            let (peer, address) = split_address(&address);
            self.add_configured(peer, address);
        }
        let mut maintenance = Pacer::new(MAINTENANCE_INTERVAL);
        let threads = self.thread_store();
        loop {
            let max_sleep = if self.sweeper.is_owed() { MAINTENANCE_INTERVAL } else { IDLE };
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
                Some(result) = results.recv() => self.task_result(result),
                () = threads::changes(threads.as_deref()) => self.take_thread_changes(),
                () = tokio::time::sleep(wait) => self.handle(Event::Tick),
                () = maintenance.next_round(max_sleep) => {
                    self.save_address_book(None);
                    self.save_members(None);
                    self.prune_idle_peers();
                    self.transfers.evict_idle();
                    self.sweep();
                }
            }
        }
        tracing::debug!("the engine has stopped");
    }

    fn task_result(&mut self, result: TaskResult) {
        match result {
            TaskResult::Event(event) => {
                if let Event::Admitted { results, .. } = &event {
                    self.metrics.admitted(results);
                    activity::note();
                    activity::note_lesson_change();
                    self.sweep();
                }
                self.handle_local(event);
            }
            TaskResult::Query(event) => self.handle_query(event),
            TaskResult::Thread(bank, event) => self.handle_thread_event(bank, event),
            TaskResult::ReadFailed(effect_id) => self.node.read_failed(effect_id),
            TaskResult::Withheld(effect_id, ids) => self.node.withhold_bodies(effect_id, &ids),
            TaskResult::BodiesWanted(bank, records) => self.node.set_bodies_wanted(bank, &records, self.clock.now()),
            TaskResult::Swept(pause) => self.sweeper.ended(pause),
        }
        self.execute_effects();
    }

    fn command(&mut self, command: Command) {
        match command {
            Command::Event(event) => {
                activity::note_lesson_change();
                self.handle_local(*event);
            }
            Command::Search { bank, search, within_ms, reply } => {
                let (ask, deadline) = self.register(Waiter::Search(reply), within_ms);
                self.handle_query(QueryEvent::Search { ask, bank, search, deadline });
            }
            Command::AskAttempts { bank, names, within_ms, reply } => {
                let (ask, deadline) = self.register(Waiter::Tasks(reply), within_ms);
                self.handle(Event::AskAttempts { ask, bank, names, deadline });
            }
            Command::FetchAttempt { peer, bank, run, within_ms, reply } => {
                let (ask, deadline) = self.register(Waiter::Run(reply), within_ms);
                self.handle(Event::FetchAttempt { ask, peer, bank, run, deadline });
            }
            Command::Survey { bank, route, question, within_ms, reply } => {
                let (ask, deadline) = self.register(Waiter::Survey(reply), within_ms);
                self.handle_query(QueryEvent::Survey { ask, bank, route, question, deadline });
            }
            Command::NeedThread(bank, key) => self.handle_thread_event(bank, ThreadEvent::Needed { key }),
            // A reply fails only if the caller was cancelled.
            Command::RunHolders(bank, run, reply) => _ = reply.send(self.run_holders(&bank, &run)),
            Command::ThreadHolders(bank, reply) => _ = reply.send(self.thread_holders(&bank)),
            Command::Snapshot(reply) => _ = reply.send(self.snapshot()),
            Command::BankPeers(bank, reply) => _ = reply.send(self.bank_peers(&bank)),
            Command::ReviewCopy(shard, evidence, reply) => self.review_and_save_copy(shard, evidence, reply),
            Command::OtherShards(bank, reply) => _ = reply.send(self.other_shards(&bank)),
            Command::Delivery(bank, reply) => _ = reply.send(self.delivery(&bank)),
            Command::RefusedBy(bank, roster, reply) => _ = reply.send(self.refused_by(&bank, &roster)),
            Command::Observations(reply) => _ = reply.send(self.observed.clone()),
            Command::Presence(bank, reply) => _ = reply.send(self.presence(&bank)),
            Command::AnnounceStop(reply) => self.announce_stop(reply),
            Command::SaveMembers(reply) => self.save_members(Some(reply)),
            Command::DropPeer(peer, reply) => _ = reply.send(self.drop_peer(peer)),
            Command::CloseBank(bank, reply) => {
                self.close_bank(bank);
                _ = reply.send(());
            }
            Command::SaveAddressBook(reply) => self.save_address_book(Some(reply)),
        }
    }

    fn handle(&mut self, event: Event) {
        if let Event::BankOpened { bank, .. } = &event {
            self.observed.bank_opened(*bank, self.clock.now());
        }
        self.node.handle(event, self.clock.now());
        self.execute_effects();
    }

    fn execute_effects(&mut self) {
        while let Some(effect) = self.node.next_effect() {
            self.execute(effect);
        }
        while let Some(effect) = self.node.next_query_effect() {
            self.execute_query(effect);
        }
        for _ in 0..self.node.take_turned_away() {
            self.network.count_turned_away();
        }
    }

    fn execute(&mut self, effect: Effect) {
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
            Effect::Admit { effect_id, bank, items } => self.admit(effect_id, bank, items),
            Effect::Load { effect_id, bank, ids, budget_bytes } => {
                let failed = Event::Loaded { effect_id, items: Vec::new(), absent: ids.clone() };
                self.spawn_read(effect_id, failed, move |store, catalogue| {
                    let (items, absent) = load(store, catalogue, &bank, ids, budget_bytes);
                    Event::Loaded { effect_id, items, absent }
                });
            }
            Effect::Search { effect_id, bank, query, hits } => {
                self.spawn_read(effect_id, Event::Found { effect_id, items: Vec::new() }, move |_, catalogue| {
                    Event::Found { effect_id, items: search(catalogue, &bank, &query, hits) }
                });
            }
            Effect::Suggest { effect_id, bank, near, from, count } => {
                let fetch_order = Arc::clone(&self.fetch_order);
                self.spawn_blocking(Some(Event::Suggested { effect_id, ids: Vec::new() }), move |store, catalogue| {
                    let ids = fetch_order.page((store, catalogue), &bank, &near, from, count).unwrap_or_else(|error| {
                        tracing::error!(%error, "cannot compute the fetch order for a peer");
                        Vec::new()
                    });
                    vec![Event::Suggested { effect_id, ids }]
                });
            }
            Effect::RunHeard { peer, bank, head, about } => {
                let (run, now, me) = (head.run, self.clock.now().0, self.node.id());
                let failed = Event::RunHeld { peer, bank, run, have: None };
                self.spawn_blocking(Some(failed), move |store, catalogue| {
                    // Accept the end of a run regardless of policy: it only deletes the copy.
                    let allowed = !head.open || run_access::accepts_copies(store, catalogue, &me, &bank, &peer);
                    let have = allowed.then(|| store.hear_run(peer, bank, &head, about.as_ref(), now));
                    vec![Event::RunHeld { peer, bank, run, have: run_access::stored_steps(have) }]
                });
            }
            Effect::StoreSteps { peer, bank, head, from, steps } => {
                let (run, now) = (head.run, self.clock.now().0);
                let failed = Event::RunHeld { peer, bank, run, have: None };
                self.spawn_blocking(Some(failed), move |store, _| {
                    let have = store.copy_steps(peer, bank, &head, from, &steps, now);
                    vec![Event::RunHeld { peer, bank, run, have: run_access::stored_steps(Some(have)) }]
                });
            }
            Effect::LoadSteps { effect_id, peer, bank, run, from, offset, budget_bytes } => {
                let failed = Event::StepsLoaded { effect_id, pieces: Vec::new() };
                self.spawn_read(effect_id, failed, move |store, catalogue| {
                    let allowed = run_access::may_read(catalogue, &bank, &peer);
                    let pieces = allowed.then(|| store.step_pieces(bank, &RunId(run.0), from, offset, budget_bytes));
                    let pieces = pieces.transpose().unwrap_or_else(|error| {
                        tracing::warn!(%error, "cannot load run steps for a peer");
                        None
                    });
                    Event::StepsLoaded { effect_id, pieces: pieces.unwrap_or_default() }
                });
            }
            Effect::FindAttempts { effect_id, peer, bank, names } => self.serve_listing(effect_id, peer, bank, names),
            Effect::LoadAttempt { effect_id, peer, bank, run, offset, budget_bytes } => {
                self.serve_run(effect_id, peer, (bank, run), offset, budget_bytes);
            }
            // Only the simulator sends `Event::Ask`. The daemon searches instead.
            Effect::Answered { .. } => {}
            Effect::AttemptsAnswered { ask, answers, silent } => self.attempts_answered(ask, answers, silent),
            Effect::AttemptFetched { ask, run } => self.attempt_fetched(ask, run),
        }
    }

    fn admit(&self, effect_id: EffectId, bank: BankId, items: Vec<Incoming>) {
        let usage = self.metrics.usage.clone();
        let failed = Event::Admitted { effect_id, results: vec![Admission::Failed; items.len()] };
        self.spawn_task(Some(TaskResult::Event(failed)), move |store, catalogue| {
            let commit = Replica::new(store, catalogue).commit_remote(bank, items);
            usage.received(bank, &commit);
            let bodiless =
                commit.records.iter().filter(|(record, body)| body.is_none() && record.claim().body().is_some());
            let mut results = vec![TaskResult::Withheld(effect_id, bodiless.map(|(record, _)| record.id()).collect())];
            // The new roster must be in force before the records are relayed.
            results.extend(commit.policy_changed.then_some(TaskResult::Event(Event::PolicyChanged { bank })));
            results.push(TaskResult::Event(Event::Admitted { effect_id, results: commit.outcome }));
            results
        });
    }

    /// Reads on behalf of a peer, which gets `Busy` in place of an answer that a failing database may have shortened.
    fn spawn_read(
        &self,
        effect_id: EffectId,
        failed: Event,
        read: impl FnOnce(&Store, &Catalogue) -> Event + Send + 'static,
    ) {
        self.spawn_task(Some(TaskResult::Event(failed)), move |store, catalogue| {
            let reads = store.watch_reads();
            let event = read(store, catalogue);
            vec![if reads.check().is_ok() { TaskResult::Event(event) } else { TaskResult::ReadFailed(effect_id) }]
        });
    }

    /// [`Engine::spawn_task`] for work that results in events.
    fn spawn_blocking(
        &self,
        failed: Option<Event>,
        work: impl FnOnce(&Store, &Catalogue) -> Vec<Event> + Send + 'static,
    ) {
        self.spawn_task(failed.map(TaskResult::Event), |store, catalogue| {
            work(store, catalogue).into_iter().map(TaskResult::Event).collect()
        });
    }

    /// Runs `work` on a blocking thread. If it panics, the engine receives `failed` so that no request hangs.
    fn spawn_task(
        &self,
        failed: Option<TaskResult>,
        work: impl FnOnce(&Store, &Catalogue) -> Vec<TaskResult> + Send + 'static,
    ) {
        let (store, catalogue, done) = (self.store.clone(), self.catalogue.clone(), self.done.clone());
        tokio::task::spawn_blocking(move || {
            let results = std::panic::catch_unwind(AssertUnwindSafe(|| work(&store, &catalogue)));
            for result in results.unwrap_or_else(|_| failed.into_iter().collect()) {
                // Fails only once the engine has stopped.
                let _ = done.send(result);
            }
        });
    }
}
