//! Opens the home, starts the store, engine, network and HTTP API, and shuts them down in order.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use folklore_api::{ApiResult, UpReady};
use folklore_api_handlers::{Grades, Memory, MemoryParts, Opening, Retention, repeat_erasures};
use folklore_api_server::{Authority, HttpServer, Token, Tokens};
use folklore_banks::{Identity, ThreadStore, engine};
use folklore_config::{DaemonNotice, Home, HomeLock, InductionOptions, InductionSettings, UpOptions};
use folklore_embedding::{EmbedderBackend, EmbedderSettings, Embedding};
use folklore_event_handlers::{Conversations, LearningServices};
use folklore_ingest::{Uploads, maintain_pools, upload};
use folklore_listener::{RemoteListener, bind};
use folklore_model_jobs::Induction;
use folklore_net::NetworkHandle;
use folklore_os::private;
use folklore_pacing::{Pacer, activity};
use folklore_protocol::{AuthorId, Keypair, config::Config};
use folklore_safety_checks::Screening;
use folklore_stats::Metrics;
use folklore_store::{
    catalogue::Catalogue,
    storage::{
        bank::{BankInfo, BankWatch, OpenOptions, Store},
        jobs::Jobs,
    },
};
use folklore_writer::MistakeJoins;
use tokio::{
    sync::oneshot,
    task::{JoinHandle, spawn, spawn_blocking},
};
use tokio_util::sync::CancellationToken;

use crate::{
    error::{DaemonError, blocking, system},
    provision::Provision,
};

/// Directory of the lessons used from query-only banks, in the home.
const LESSON_CACHE: &str = "lesson-cache";
/// How long a stopping daemon waits for the store to close, and how often it checks.
const CLOSE_WAIT: Duration = Duration::from_secs(60);
const CLOSE_PAUSE: Duration = Duration::from_millis(5);
/// The catalogue is saved after this long without a write.
const QUIET: Duration = Duration::from_secs(5);
/// An idle daemon looks this often for catalogue maintenance that failed or was interrupted.
const CATALOGUE_RETRY: Duration = Duration::from_secs(300);

/// Runs a daemon on a locked home until `stop`, and returns once everything is closed. `options` override the home's
/// settings. Without a listen address it takes a port on loopback, the previous one if that is free.
pub async fn run(
    home: Home,
    lock: HomeLock,
    options: UpOptions,
    stop: CancellationToken,
    ready: oneshot::Sender<UpReady>,
) -> ApiResult<()> {
    let home = home.configured()?;
    crate::migrations::at_start(&home, &lock)?;
    let provision = Provision::read(&home)?;
    let remote = RemoteListener::bind(&home.config().serve).await?;
    folklore_sharing::rotation::finish(&home, &lock)?;
    let (daemon, notice) = Daemon::start(home, lock, options, remote, provision).await?;
    // The daemon runs even if the caller has stopped waiting.
    let _ = ready.send(notice);
    stop.cancelled().await;
    Ok(daemon.stop().await?)
}

/// What a daemon starts with: the home's identity and configuration, under the caller's options.
pub(crate) struct Plan {
    pub(crate) own_bank: BankInfo,
    key: Keypair,
    options: UpOptions,
    embedder: Option<SecondEmbedder>,
    induction: InductionSettings,
}

/// An embedder besides the built-in one, with its hourly limit of texts.
type SecondEmbedder = (EmbedderSettings, EmbedderBackend, u32);

impl Plan {
    pub(crate) fn new(home: &Home, options: UpOptions) -> Result<Self, DaemonError> {
        // The manifest comes first: in a newer layout the other files may have another format.
        let (own_bank, key, config) = (home.bank()?, home.keypair()?, home.config());
        let options = config.network.clone().under(options, home.dir());
        let mut embedder = None;
        if !options.builtin_only {
            let settings = config.embedder.clone().under(options.embedder.clone());
            let settings = settings.map_err(|error| DaemonError::Embedder(error.to_string()))?;
            let backend = settings.backend().map_err(DaemonError::Embedder)?;
            embedder = backend.map(|(backend, texts_an_hour)| (settings, backend, texts_an_hour));
        }
        let mut induction = config.induction.clone();
        induction.options = options.induction.clone().over(induction.options);
        if induction.options != InductionOptions::default() {
            induction.options.target().map_err(DaemonError::Induction)?;
        }
        Ok(Self { own_bank, key, options, embedder, induction })
    }
}

/// The store, network and engine of a daemon.
pub(crate) struct Node {
    pub(crate) memory: Memory,
    lock: Arc<HomeLock>,
    network: NetworkHandle,
    store: BankWatch,
    catalogue: Arc<Catalogue>,
    embedding: Option<Arc<Embedding>>,
    induction: Arc<Induction>,
}

impl Node {
    pub(crate) async fn open(home: &Home, lock: HomeLock, plan: Plan, http: SocketAddr) -> Result<Self, DaemonError> {
        let Plan { own_bank, key, options, embedder, induction } = plan;
        let (seed, me, lock) = (random::<32>()?, key.author(), Arc::new(lock));
        home.check_log_lengths()?;
        let (store, catalogue, recovery) = open_store(home, own_bank, me).await?;
        home.mark_served(&lock)?;
        let (jobs, unread) = Jobs::open(store.clone());
        let opening = Opening { bank: recovery, jobs: unread };
        opening.bank.iter().chain(&opening.jobs).for_each(|line| tracing::warn!("{line}"));

        let metrics = Arc::new(Metrics::new());
        metrics.usage.load(home);
        let induction = Induction::new(induction.options, jobs, store.clone()).with_tuning(induction.tuning);
        let induction = Arc::new(induction.with_usage(metrics.usage.clone()));
        let peering = crate::peering::start(home, &options, &key, &store, &metrics).await?;
        let (network, watch, catalogue) = (peering.handle.clone(), store.watch(), Arc::new(catalogue));
        let embedding = embedder.map(|embedder| Arc::new(start_embedding(embedder, home, &lock, &store, &catalogue)));
        let identity = Identity {
            key: key.clone(),
            profile: crate::profile::of(&home.config()),
            members_dir: home.dir().join("members"),
            threads: ThreadStore::open(home.dir(), me),
        };
        let parts = engine::EngineParts {
            me,
            seed,
            store: store.clone(),
            catalogue: catalogue.clone(),
            network: peering,
            config: Config { introduces: options.introduces, ..Config::default() },
            dial: [options.peers, options.via].concat(),
            enough_peers: options.limits.max_peers / 2,
            metrics: metrics.clone(),
            shows_work: options.fetch_near,
        };
        let engine = engine::start(parts, Some(identity));
        let memory = Memory::new(MemoryParts {
            home: home.clone(),
            lock: lock.clone(),
            key,
            store,
            catalogue: catalogue.clone(),
            engine,
            network: network.clone(),
            metrics,
            embedding: embedding.clone(),
            induction: induction.clone(),
            http,
            opening,
        });
        let teacher = memory.teacher().clone();
        if let Err(error) = blocking("sign open revisions", move || teacher.finish_open_revisions()).await? {
            tracing::warn!(%error, "cannot sign the latest changes of rules; they stay in use, and the next start retries");
        }
        Ok(Self { memory, lock, network, store: watch, catalogue, embedding, induction })
    }

    /// Starts the background tasks. Each comes with the warning to log if it fails.
    fn spawn_tasks(&self, conversations: &Arc<Conversations>, stop: &CancellationToken) -> [Task; 26] {
        let (memory, catalogue, until) = (&self.memory, self.catalogue.clone(), stop.clone());
        let retention = Retention::new(memory.services(), conversations.clone());
        let grades = Grades { memory: memory.clone(), conversations: conversations.clone() };
        let usage = memory.ingest().usage().clone();
        let scratch = memory.home().dir().join(upload::DIR);
        let approvals = memory.teacher().approvals().clone();
        let screening = Screening::new(memory.ingest().clone(), approvals, self.induction.clone(), scratch.clone());
        let lesson_writer = &memory.services().lesson_writer;
        let joins = MistakeJoins {
            mistakes: lesson_writer.mistakes.clone(),
            store: memory.ingest().store().clone(),
            induction: self.induction.clone(),
            plan: lesson_writer.correction_plan(),
            scratch,
        };
        [
            (spawn(joins.run(stop.clone())), "joining the names of mistakes failed"),
            (spawn(screening.run(stop.clone())), "the model's check of incoming lessons stopped unexpectedly"),
            (
                spawn(memory.clone().run_jobs(self.induction.clone(), conversations.clone(), stop.clone())),
                "the job worker stopped unexpectedly",
            ),
            (spawn(memory.services().jobs.clone().revise_lessons(stop.clone())), "revising lessons failed"),
            (spawn(memory.clone().maintain_rules(stop.clone())), "merging rules failed"),
            (spawn(memory.clone().publish_mistakes(stop.clone())), "publishing mistakes failed"),
            (spawn(memory.clone().publish_backlogs(stop.clone())), "counting lessons for review failed"),
            (
                spawn(memory.clone().follow_own_erasures(conversations.clone(), stop.clone())),
                "repeating erasures after a restore failed",
            ),
            (spawn(conversations.clone().maintain(stop.clone())), "hook maintenance failed"),
            (spawn(memory.mailboxes().clone().maintain(stop.clone())), "syncing with git remotes failed"),
            (spawn(memory.services().governance.clone().renew_guest_quotas(stop.clone())), "renewing quotas failed"),
            (spawn(memory.services().joining.clone().watch_shards(stop.clone())), "checking shards failed"),
            (spawn(crate::results::recover(memory.ingest().clone(), stop.clone())), "recovering results failed"),
            (
                spawn(crate::old_examples::watch(memory.ingest().clone(), stop.clone())),
                "checking older examples failed",
            ),
            (
                spawn(memory.ingest().library().scripts.clone().maintain(stop.clone())),
                "ending abandoned scripts failed",
            ),
            (spawn(grades.maintain(stop.clone())), "delivering grades failed"),
            (spawn(retention.clone().maintain_cases(stop.clone())), "the upkeep of precedents failed"),
            (spawn(maintain_pools(memory.ingest().clone(), stop.clone())), "pooling cases failed"),
            (spawn(retention.maintain(stop.clone())), "run retention failed"),
            (spawn(memory.services().states.clone().maintain(stop.clone())), "erasing replaced state failed"),
            (spawn(memory.services().threads.clone().maintain(stop.clone())), "thread retention failed"),
            (
                spawn(memory.services().admin.reranker.clone().provide(self.catalogue.clone(), stop.clone())),
                "loading the re-ranking model failed",
            ),
            (spawn(usage.maintain(memory.home().clone(), stop.clone())), "saving the usage statistics failed"),
            (
                spawn_blocking(move || catalogue.judge_again(|| !until.is_cancelled())),
                "not all lessons were checked against the current redaction rules; the next start will retry",
            ),
            (
                spawn(maintain_catalogue(self.catalogue.clone(), stop.clone())),
                "catalogue maintenance stopped unexpectedly",
            ),
            (
                spawn(crate::compression::enable_once_large(
                    memory.home().clone(),
                    self.lock.clone(),
                    memory.ingest().store().clone(),
                    stop.clone(),
                )),
                "the store's size was not watched, so new lessons were not compressed",
            ),
        ]
    }

    /// Leaves the network and closes the store. The home stays locked until this returns.
    pub(crate) async fn close(self) {
        let Self { memory, lock: _lock, network, store, catalogue, embedding, induction } = self;
        if let Some(embedding) = &embedding {
            embedding.stop().await;
        }
        if let Err(error) = memory.save_peers().await {
            tracing::warn!(%error, "cannot save the address book");
        }
        memory.alone().await;
        memory.services().banks.engine.announce_stop().await;
        network.shutdown().await;
        memory.ingest().usage().clone().flush(memory.home().clone()).await;
        if spawn_blocking(move || catalogue.close()).await.is_err() {
            tracing::warn!("the catalogue was not closed cleanly; the next start will be slower");
        }
        let home = memory.home().clone();
        if let Ok(Err(error)) = spawn_blocking(move || home.save_log_lengths()).await {
            tracing::warn!(%error, "the next start cannot tell whether a log was truncated");
        }
        drop((memory, embedding, induction));
        // The engine ends once its last handle is dropped, and its blocking tasks a moment later.
        let closed = async {
            while store.is_open() {
                tokio::time::sleep(CLOSE_PAUSE).await;
            }
        };
        if tokio::time::timeout(CLOSE_WAIT, closed).await.is_err() {
            tracing::warn!("the store is still in use after shutdown");
        }
    }
}

type Task = (JoinHandle<()>, &'static str);

/// A node with its HTTP server and background tasks.
struct Daemon {
    node: Node,
    server: JoinHandle<std::io::Result<()>>,
    tasks: [Task; 26],
    stop: CancellationToken,
}

impl Daemon {
    /// Returns once the HTTP API answers.
    async fn start(
        home: Home,
        lock: HomeLock,
        options: UpOptions,
        remote: Option<RemoteListener>,
        provision: Provision,
    ) -> Result<(Self, UpReady), DaemonError> {
        let plan = Plan::new(&home, options)?;
        // Before any text is read or accepted.
        home.allow_list()?.map(|allow| allow.install()).transpose().map_err(system)?;
        let tokens = Tokens::open(&home)?;
        let uploads = Uploads::open(home.dir()).map_err(system)?;
        let local = bind(plan.options.http).await?;
        let (http, id) = (local.local_addr().map_err(system)?, plan.key.author().to_string());

        let node = Node::open(&home, lock, plan, http).await?;
        let memory = node.memory.clone();
        blocking("convert rules", move || crate::migrations::with_open_banks(&memory)).await?;
        let memory = node.memory.clone();
        let tokens = blocking("join a bank", move || provision.apply(&memory, &tokens).map(|()| tokens)).await?;
        let tokens = tokens.map_err(system)?;
        let conversations = open_conversations(&home, &node.memory)?;
        let (memory, restored) = (node.memory.clone(), conversations.clone());
        let repeat = move || repeat_erasures(memory.services(), &restored);
        blocking("repeat the erasures since the backup", repeat).await?.map_err(system)?;
        let (token, pid, stop) = (Token::generate().map_err(system)?, std::process::id(), CancellationToken::new());
        let notice = DaemonNotice { pid, http, token: token.reveal().to_owned() };
        let tasks = node.spawn_tasks(&conversations, &stop);
        let authority = Authority::new(node.memory.clone(), conversations, tokens, uploads);
        let extra = folklore_api_server::router();
        let server = spawn(HttpServer { local, remote, token, authority, extra }.run(stop.clone()));
        home.write_daemon(&node.lock, &notice)?;
        // Hooks that found no daemon a moment ago may still be spooling their events.
        activity::note();
        let data = home.dir().display().to_string();
        let ready = UpReady { node: id, listening: node.network.listening(), http, data, pid };
        Ok((Self { node, server, tasks, stop }, ready))
    }

    /// Lets calls in progress finish. Once this returns, another daemon can serve the home.
    async fn stop(self) -> Result<(), DaemonError> {
        // Everything else is closed even if the disk refuses this.
        let removed = self.node.memory.home().remove_daemon(&self.node.lock);
        self.stop.cancel();
        if let Ok(Err(error)) = self.server.await {
            tracing::warn!(%error, "the HTTP server did not shut down cleanly");
        }
        for (task, warning) in self.tasks {
            task.await.unwrap_or_else(|error| tracing::warn!(%error, "{warning}"));
        }
        crate::results::hand_over(&self.node.memory).await;
        self.node.close().await;
        Ok(removed?)
    }
}

fn open_conversations(home: &Home, memory: &Memory) -> Result<Arc<Conversations>, DaemonError> {
    let (banks, admin) = (memory.clone(), memory.clone());
    let services = memory.services();
    let learning = LearningServices {
        ingest: services.ingest.clone(),
        episodes: services.episodes.clone(),
        teacher: services.teacher.clone(),
        lesson_writer: services.lesson_writer.clone(),
        live_runs: services.live_runs.clone(),
    };
    let conversations = Conversations::open(
        home,
        learning,
        memory.mailboxes().clone(),
        Box::new(move |name| banks.bank(Some(name))),
        Box::new(move || admin.services().admin.replication_health()),
    );
    Ok(Arc::new(conversations?))
}

/// Saves the catalogue and rebuilds its vector indexes after bursts of writes.
async fn maintain_catalogue(catalogue: Arc<Catalogue>, stop: CancellationToken) {
    let mut pacer = Pacer::new(QUIET);
    while stop.run_until_cancelled(pacer.next_round(CATALOGUE_RETRY)).await.is_some() {
        let (catalogue, stop) = (catalogue.clone(), stop.clone());
        if spawn_blocking(move || catalogue.maintain(|| !stop.is_cancelled())).await.is_err() {
            return;
        }
    }
}

/// Opens the store with the home's own bank, and its catalogue. Also returns a report of any recovery.
async fn open_store(home: &Home, own: BankInfo, me: AuthorId) -> Result<(Store, Catalogue, Vec<String>), DaemonError> {
    let entropy = u64::from_le_bytes(random::<8>()?);
    let had_bank = home.was_served()?;
    let (store_dir, vectors) = (home.store_dir(), home.vectors_dir());
    let cache_dir = home.dir().join(LESSON_CACHE);
    let home_dir = home.dir().to_owned();
    let memberships = home.memberships()?;
    let opened = blocking("open the store", move || {
        let restricted = private::create_dir(&store_dir).and_then(|()| private::restrict(&store_dir));
        restricted.map_err(|error| system(format!("{}: {error}", store_dir.display())))?;
        // The vector files load while the store opens. The home's lock keeps other processes away from them.
        let preparing = std::thread::spawn(move || Catalogue::prepare(me, &vectors));
        let opened = Store::open(&store_dir, OpenOptions { entropy, had_bank, ..OpenOptions::default() })?;
        if !opened.store.banks().iter().any(|b| b.id == own.id) {
            opened.store.add_bank(own)?;
        }
        let prepared = preparing.join().map_err(|_| system("cannot load the catalogue; see the daemon's log"))?;
        let catalogue = Catalogue::open_prepared(opened.store.clone(), me, prepared)?;
        // Before any bank syncs, or a query-only member that has lost this setting would copy the whole bank.
        for (bank, membership) in memberships {
            if let Some(settings) = membership.query_only {
                catalogue.restore_query_only(&bank, settings)?;
            }
        }
        catalogue.open_cache(&cache_dir);
        if let Some(restored) = &opened.report.restored {
            crate::results::note_restore(&home_dir, &catalogue, &me, restored.next_seq);
        }
        opened.store.keep_reserve();
        Ok((opened.store, catalogue, opened.report.lines()))
    });
    opened.await?
}

/// Starts the second embedder, and its predecessor for the time of the migration.
fn start_embedding(
    (settings, backend, texts_an_hour): SecondEmbedder,
    home: &Home,
    lock: &Arc<HomeLock>,
    store: &Store,
    catalogue: &Arc<Catalogue>,
) -> Embedding {
    // Not fatal: the built-in embedder serves queries meanwhile.
    let previous = home.active_embedder().unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot determine the previous embedder");
        EmbedderSettings::default()
    });
    let former = settings.former(previous);
    let (home, lock) = (home.clone(), Arc::clone(lock));
    let remember = move || home.set_active_embedder(&lock, &settings).map_err(|error| error.to_string());
    Embedding::start(backend, former, texts_an_hour, store.clone(), Box::new(remember), Arc::clone(catalogue))
}

fn random<const N: usize>() -> Result<[u8; N], DaemonError> {
    let mut bytes = [0u8; N];
    getrandom::fill(&mut bytes).map_err(|error| system(format!("no randomness: {error}")))?;
    Ok(bytes)
}
