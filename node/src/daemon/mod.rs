//! The daemon's lifecycle: opens the home, starts the store, engine, network and HTTP API, and shuts them down in
//! order.

mod provision;

use std::{
    net::{Ipv4Addr, TcpListener as StdListener},
    path::Path,
    sync::Arc,
    time::Duration,
};

use folklore_os::private;
use folklore_protocol::{AuthorId, Config};
use folklore_store::{
    bank::{BankInfo, BankWatch, OpenOptions, Store},
    catalogue::Catalogue,
    error::{OpenError, ReadError, WriteError},
    jobs::Jobs,
};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

pub(crate) use self::provision::Provision;
use crate::{
    access::{Authority, Tokens},
    api::{Answer, ApiError, UpReady},
    config::{
        home::{DaemonNotice, Home, HomeError, HomeLock},
        settings::UpOptions,
    },
    embedding::{Backend, EmbedderSettings, Embedding},
    engine::{self, EngineHandle},
    hooks::Hooks,
    http::{self, BindError, RemoteListener, Token},
    induction::{Induction, InductionOptions},
    ingest::upload::Uploads,
    memory::{self, Memory, Opening, retention::Retention},
    metrics::Metrics,
    network::{KeyFileError, Network, NetworkConfig, NetworkEvent, NetworkHandle, StartError, read_psk},
};

/// The store's setting that remembers the port peers know this node by.
const PORT: &str = "listen-port";
/// The pre-shared key of a private network, if the home has one.
const KEY_FILE: &str = "swarm.key";
/// Directory of the lessons used from query-only banks, in the home.
const LESSON_CACHE: &str = "lesson-cache";
/// How long the first listening address is waited for.
const LISTEN_WAIT: Duration = Duration::from_secs(5);
/// How long a stopping daemon waits for the bank to be closed, and how often it looks.
const CLOSE_WAIT: Duration = Duration::from_secs(60);
const CLOSE_PAUSE: Duration = Duration::from_millis(5);
/// When nothing was learned for this long, the catalogue's file is brought up to date.
const QUIET: Duration = Duration::from_secs(5);

/// Why a daemon does not run. What was acknowledged before is on disk.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    /// The data directory.
    #[error(transparent)]
    Home(#[from] HomeError),
    /// The bank.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The bank, when read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The bank, when written.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// The network.
    #[error(transparent)]
    Network(#[from] StartError),
    /// The pre-shared key.
    #[error(transparent)]
    Key(#[from] KeyFileError),
    /// An address to listen on for peers.
    #[error("cannot listen on {address}: {reason}")]
    Listen {
        /// As given.
        address: String,
        /// Why.
        reason: String,
    },
    /// The embedding service, as it is named.
    #[error("{0}")]
    Embedder(String),
    /// The model that draws lessons, as it is named.
    #[error("{0}")]
    Induction(String),
    /// The HTTP listener.
    #[error(transparent)]
    Http(#[from] BindError),
    /// The system.
    #[error("{0}")]
    System(String),
}

impl From<DaemonError> for ApiError {
    fn from(error: DaemonError) -> Self {
        match error {
            DaemonError::Home(error) => error.into(),
            DaemonError::Http(error) => error.into(),
            DaemonError::Network(StartError::Listen(_) | StartError::QuicWithKey(_))
            | DaemonError::Key(_)
            | DaemonError::Embedder(_)
            | DaemonError::Induction(_) => Self::bad_request(error.to_string()),
            _ => Self::failed(error.to_string()),
        }
    }
}

/// Runs a daemon on a home whose lock it is given: says when it is ready, stops when told, and returns when everything is
/// closed. Without addresses to listen on it takes a port on loopback, the same as last time if that is free.
pub async fn run(
    home: Home,
    lock: HomeLock,
    options: UpOptions,
    stop: CancellationToken,
    ready: oneshot::Sender<UpReady>,
) -> Answer<()> {
    let provision = Provision::read(&home)?;
    let remote = RemoteListener::bind(&home.serve_settings()?).await?;
    crate::memory::rotation::finish(&home, &lock)?;
    let daemon = Daemon::start(home, lock, options, remote, provision).await?;
    // The one to be told may have gone; the daemon runs all the same.
    let _ = ready.send(daemon.ready());
    stop.cancelled().await;
    Ok(daemon.stop().await?)
}

/// A running daemon.
struct Daemon {
    notice: DaemonNotice,
    node: String,
    listening: Vec<String>,
    home: Home,
    lock: Arc<HomeLock>,
    network: NetworkHandle,
    bank: BankWatch,
    catalogue: Arc<Catalogue>,
    embedding: Option<Arc<Embedding>>,
    /// Lessons are judged again, after redaction rules changed.
    judged: tokio::task::JoinHandle<()>,
    /// The catalogue's file is kept up.
    saved: tokio::task::JoinHandle<()>,
    memory: Memory,
    /// The work on the queue.
    induced: tokio::task::JoinHandle<()>,
    hook_maintenance: tokio::task::JoinHandle<()>,
    retention: tokio::task::JoinHandle<()>,
    usage: tokio::task::JoinHandle<()>,
    stop: CancellationToken,
    server: tokio::task::JoinHandle<std::io::Result<()>>,
}

impl Daemon {
    /// Starts everything; when this returns the daemon answers.
    async fn start(
        home: Home,
        lock: HomeLock,
        options: UpOptions,
        remote: Option<RemoteListener>,
        provision: Provision,
    ) -> Result<Self, DaemonError> {
        // The settings come first: in a newer layout the other files may have another format.
        let own = home.bank()?;
        let key = home.keypair()?;
        let options = home.network_settings()?.under(options, home.dir());
        let second = second_embedder(&home, &options)?;
        // Before anything is read or taken in.
        if let Some(allow) = home.allow_list()? {
            allow.install().map_err(|error| DaemonError::System(error.to_string()))?;
        }
        let induction = induction_options(&home, &options)?;
        let tokens = Tokens::open(&home)?;
        let uploads = Uploads::open(home.dir()).map_err(|error| DaemonError::System(error.to_string()))?;
        let local = http::bind(options.http).await?;
        let http = local.local_addr().map_err(|error| DaemonError::System(error.to_string()))?;

        let (seed, me) = (random::<32>()?, key.author());
        let (store, catalogue, opened) = open_bank(&home, own, me).await?;
        home.mark_served(&lock)?;
        let lock = Arc::new(lock);
        let (jobs, unread) = Jobs::open(store.clone());
        let opening = Opening { bank: opened, jobs: unread };
        let induction = Arc::new(Induction::new(induction, jobs, store.clone()).with_tuning(home.induction_tuning()?));
        for line in opening.bank.iter().chain(&opening.jobs) {
            tracing::warn!("{line}");
        }

        let metrics = Arc::new(Metrics::new());
        metrics.usage.load(&home);
        let by_default = options.listen.is_empty() && !options.no_listen;
        let listen = if by_default { vec![default_listen(&store)] } else { options.listen.clone() };
        let asked = listen.len();
        let mut config = network_config(&home, &options)?;
        config.keypair_secret = key.seed();
        config.listen = listen;
        config.metrics = Some(metrics.libp2p());
        let enough_peers = config.limits.max_peers / 2;
        let network = Network::start(config)?;
        let handle = network.handle.clone();
        let network = first_listening(network, asked).await?;
        if by_default {
            let (store, handle) = (store.clone(), handle.clone());
            // It waits for the disk. And what sled lets go of after a write, buffers of megabytes, a thread keeps until it writes
            // more or ends: those here never do.
            let remembered = tokio::task::spawn_blocking(move || remember_port(&store, &handle)).await;
            remembered.map_err(|_| DaemonError::System("cannot save the listen port; see the daemon's log".into()))?;
        }
        let catalogue = Arc::new(catalogue);
        let embedding = second.map(|second| Arc::new(start_embedding(second, &home, &lock, &store, &catalogue)));
        let engine: EngineHandle = engine::start(engine::Parts {
            me,
            seed,
            store: store.clone(),
            catalogue: catalogue.clone(),
            network,
            config: Config { introduces: options.introduces, ..Config::default() },
            dial: [options.peers, options.via].concat(),
            enough_peers,
            metrics: metrics.clone(),
            shows_work: options.fetch_near,
        });
        let (network, lock_held, bank) = (handle.clone(), lock.clone(), store.watch());
        let home_held = home.clone();
        let memory = Memory::new(memory::Parts {
            home: home_held,
            lock: lock_held,
            key,
            store,
            catalogue: catalogue.clone(),
            engine,
            network,
            metrics,
            embedding: embedding.clone(),
            induction: Arc::clone(&induction),
            http,
            opening,
        });
        let joining = memory.clone();
        let tokens = tokio::task::spawn_blocking(move || provision.apply(&joining, &tokens).map(|()| tokens))
            .await
            .map_err(|_| DaemonError::System("cannot join a bank; see the daemon's log".into()))?
            .map_err(|error| DaemonError::System(error.message))?;

        let hooks = open_hooks(&home, &memory)?;
        let token = Token::generate().map_err(|error| DaemonError::System(error.to_string()))?;
        let notice = DaemonNotice { pid: std::process::id(), http, token: token.reveal().to_owned() };
        let stop = CancellationToken::new();
        let induced = tokio::spawn(induction.work(memory.clone(), stop.clone()));
        let (judging, until) = (catalogue.clone(), stop.clone());
        let judged = tokio::task::spawn_blocking(move || judging.judge_again(|| !until.is_cancelled()));
        let saved = tokio::spawn(maintain_catalogue(catalogue.clone(), stop.clone()));
        let hook_maintenance = tokio::spawn(hooks.clone().maintain(stop.clone()));
        let retention = Retention { ingest: memory.ingest().clone(), hooks: hooks.clone() };
        let retention = tokio::spawn(retention.maintain(stop.clone()));
        let usage = tokio::spawn(memory.ingest().usage().clone().maintain(home.clone(), stop.clone()));
        let authority = Authority::new(memory.clone(), hooks, tokens, uploads);
        let extra = crate::mcp::router();
        let server = tokio::spawn(http::Server { local, remote, token, authority, extra }.run(stop.clone()));
        home.write_daemon(&lock, &notice)?;
        let listening = handle.listening();
        let (node, network) = (me.to_string(), handle);
        Ok(Self {
            notice,
            node,
            listening,
            home,
            lock,
            network,
            bank,
            catalogue,
            embedding,
            judged,
            saved,
            memory,
            induced,
            hook_maintenance,
            retention,
            usage,
            stop,
            server,
        })
    }

    fn ready(&self) -> UpReady {
        UpReady {
            node: self.node.clone(),
            listening: self.listening.clone(),
            http: self.notice.http,
            data: self.home.dir().display().to_string(),
            pid: self.notice.pid,
        }
    }

    /// Lets calls under way end, leaves the network and takes the notice back. What was acknowledged is on disk anyway. When
    /// this returns the home can be served again at once.
    async fn stop(self) -> Result<(), DaemonError> {
        // Where the disk takes nothing any more the rest is to be closed all the same.
        let taken_back = self.home.remove_daemon(&self.lock);
        self.stop.cancel();
        if let Ok(Err(error)) = self.server.await {
            tracing::warn!(%error, "the HTTP server did not shut down cleanly");
        }
        if self.induced.await.is_err() {
            tracing::warn!("the job worker stopped unexpectedly");
        }
        if let Err(error) = self.hook_maintenance.await {
            tracing::warn!(%error, "hook maintenance failed");
        }
        if let Err(error) = self.retention.await {
            tracing::warn!(%error, "run retention failed");
        }
        if let Err(error) = self.usage.await {
            tracing::warn!(%error, "saving the usage statistics failed");
        }
        if self.judged.await.is_err() {
            tracing::warn!(
                "not all lessons were checked against the current redaction rules; the next start will retry"
            );
        }
        if self.saved.await.is_err() {
            tracing::warn!("catalogue maintenance stopped unexpectedly");
        }
        if let Some(embedding) = &self.embedding {
            embedding.stop().await;
        }
        if let Err(error) = self.memory.save_peers().await {
            tracing::warn!(%error, "cannot save the address book");
        }
        self.memory.alone().await;
        self.network.shutdown().await;
        self.memory.ingest().usage().clone().flush(self.home.clone()).await;
        let catalogue = self.catalogue;
        if tokio::task::spawn_blocking(move || catalogue.close()).await.is_err() {
            tracing::warn!("the catalogue was not closed cleanly; the next start will be slower");
        }
        drop((self.memory, self.embedding));
        // The engine ends when nobody talks to it any more, and what it set to work on blocking threads a moment after it.
        let closed = async {
            while self.bank.is_open() {
                tokio::time::sleep(CLOSE_PAUSE).await;
            }
        };
        if tokio::time::timeout(CLOSE_WAIT, closed).await.is_err() {
            tracing::warn!("the store is still in use after shutdown");
        }
        Ok(taken_back?)
    }
}

fn open_hooks(home: &Home, memory: &Memory) -> Result<Arc<Hooks>, DaemonError> {
    let banks = memory.clone();
    let hooks = Hooks::open(
        home,
        memory.ingest().clone(),
        memory.episodes().clone(),
        Box::new(move |name| banks.bank(Some(name))),
    );
    Ok(Arc::new(hooks?))
}

/// Saves the catalogue and rebuilds its vector indexes after bursts of writes.
async fn maintain_catalogue(catalogue: Arc<Catalogue>, stop: CancellationToken) {
    while tokio::time::timeout(QUIET, stop.cancelled()).await.is_err() {
        let (catalogue, stop) = (catalogue.clone(), stop.clone());
        if tokio::task::spawn_blocking(move || catalogue.maintain(|| !stop.is_cancelled())).await.is_err() {
            return;
        }
    }
}

/// Opens the store and the catalogue over it, with the home's own bank `own` in it. Also returns what opening took, in words.
async fn open_bank(home: &Home, own: BankInfo, me: AuthorId) -> Result<(Store, Catalogue, Vec<String>), DaemonError> {
    let entropy = u64::from_le_bytes(random::<8>()?);
    let had_bank = home.was_served()?;
    let (store_dir, vectors) = (home.store_dir(), home.vectors_dir());
    let cache_dir = home.dir().join(LESSON_CACHE);
    let opened = tokio::task::spawn_blocking(move || -> Result<_, DaemonError> {
        private_directory(&store_dir)?;
        // What needs no bank is read while that is opened. The home's lock is held, so nobody else is at these files.
        let preparing = std::thread::spawn(move || Catalogue::prepare(me, &vectors));
        let opened = Store::open(&store_dir, OpenOptions { entropy, had_bank, ..OpenOptions::default() })?;
        if !opened.store.banks().iter().any(|b| b.id == own.id) {
            opened.store.add_bank(own)?;
        }
        let prepared = preparing
            .join()
            .map_err(|_| DaemonError::System("cannot load the catalogue; see the daemon's log".into()))?;
        let catalogue = Catalogue::open_prepared(opened.store.clone(), me, prepared)?;
        catalogue.open_cache(&cache_dir);
        Ok((opened.store, catalogue, opened.report.lines()))
    });
    opened.await.map_err(|_| DaemonError::System("cannot open the store; see the daemon's log".into()))?
}

/// The embedder that flags or the home name, with its hourly limit of texts.
fn second_embedder(home: &Home, options: &UpOptions) -> Result<Option<(EmbedderSettings, Backend, u32)>, DaemonError> {
    if options.builtin_only {
        return Ok(None);
    }
    let settings = home.embedder_settings()?.with_flags(options.embedder.clone()).map_err(DaemonError::Embedder)?;
    let backend = settings.backend().map_err(DaemonError::Embedder)?;
    Ok(backend.map(|(backend, texts_an_hour)| (settings, backend, texts_an_hour)))
}

/// Starts the second embedder, and its predecessor for the time of the migration.
fn start_embedding(
    (settings, backend, texts_an_hour): (EmbedderSettings, Backend, u32),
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
    Embedding::start_backend(backend, former, texts_an_hour, store.clone(), Box::new(remember), Arc::clone(catalogue))
}

/// The model that the command line or the home names.
fn induction_options(home: &Home, options: &UpOptions) -> Result<InductionOptions, DaemonError> {
    let named = options.induction.clone().over(home.induction_options()?);
    if named != InductionOptions::default() {
        named.target().map_err(DaemonError::Induction)?;
    }
    Ok(named)
}

/// How the network is to run. The pre-shared key is the one named, else `swarm.key` in the home if it is there.
fn network_config(home: &Home, options: &UpOptions) -> Result<NetworkConfig, DaemonError> {
    let mut config = NetworkConfig::new([0; 32]);
    let usual = home.dir().join(KEY_FILE);
    let file = options.psk.clone().or_else(|| usual.exists().then_some(usual));
    config.psk = file.map(|path| read_psk(&path)).transpose()?;
    if config.psk.is_some() {
        tracing::info!("a pre-shared key is in use: only nodes with the same one can connect, and QUIC is off");
    }
    config.mdns = options.mdns;
    config.quic = options.quic && config.psk.is_none();
    config.announce = options.announce.clone();
    config.relay = options.relay.then(|| options.relay_limits.clone());
    config.use_relays = options.use_relays;
    config.via = options.via.clone();
    config.dht = options.dht;
    config.limits = options.limits.clone();
    Ok(config)
}

/// Makes a directory that only this user can look into, or makes it so.
fn private_directory(dir: &Path) -> Result<(), DaemonError> {
    let fail = |error: std::io::Error| DaemonError::System(format!("{}: {error}", dir.display()));
    private::create_dir(dir).and_then(|()| private::restrict(dir)).map_err(fail)
}

fn random<const N: usize>() -> Result<[u8; N], DaemonError> {
    let mut bytes = [0u8; N];
    getrandom::fill(&mut bytes).map_err(|error| DaemonError::System(format!("no randomness: {error}")))?;
    Ok(bytes)
}

/// Loopback, at the port that peers know from last time if it is free.
fn default_listen(store: &Store) -> String {
    let last = store.setting(PORT).and_then(|bytes| bytes.try_into().ok()).map_or(0, u16::from_le_bytes);
    let port = if last != 0 && StdListener::bind((Ipv4Addr::LOCALHOST, last)).is_ok() { last } else { 0 };
    format!("/ip4/127.0.0.1/tcp/{port}")
}

fn remember_port(store: &Store, network: &NetworkHandle) {
    let port = network.listening().iter().find_map(|a| a.rsplit_once("/tcp/")?.1.parse::<u16>().ok());
    if let Some(port) = port
        && store.setting(PORT).as_deref() != Some(&port.to_le_bytes())
        && let Err(error) = store.set_setting(PORT, &port.to_le_bytes())
    {
        tracing::warn!(%error, "cannot save the listen port");
    }
}

/// Waits until every address is listened on. Events that are about anything else are put back in order.
async fn first_listening(mut network: Network, asked: usize) -> Result<Network, DaemonError> {
    let (sender, events) = mpsc::channel(1024);
    let mut heard = 0;
    let deadline = tokio::time::Instant::now() + LISTEN_WAIT;
    while heard < asked {
        let Ok(event) = tokio::time::timeout_at(deadline, network.events.recv()).await else { break };
        match event {
            Some(NetworkEvent::Listening { address }) => {
                tracing::info!(address, "listening");
                heard += 1;
            }
            Some(NetworkEvent::ListenFailed { address, error }) => {
                return Err(DaemonError::Listen { address, reason: error });
            }
            Some(other) => {
                let _ = sender.try_send(other);
            }
            None => return Err(DaemonError::System("the network stopped while starting".into())),
        }
    }
    let mut rest = std::mem::replace(&mut network.events, events);
    tokio::spawn(async move {
        while let Some(event) = rest.recv().await {
            if sender.send(event).await.is_err() {
                break;
            }
        }
    });
    Ok(network)
}
