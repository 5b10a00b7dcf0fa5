//! Constructs the services. Each may use only those constructed before it.

use std::{net::SocketAddr, sync::Arc};

use folklore_protocol::Keypair;
use folklore_store::{bank::Store, catalogue::Catalogue};
use parking_lot::Mutex;

use super::{
    admin::{Admin, Opening},
    attempts::Attempts,
    banks::Banks,
    blocking::BlockingPool,
    context::Contexts,
    deliveries::Deliveries,
    embedders::Embedders,
    governance::Governance,
    import::Importer,
    induce::Inducer,
    invitations::Invitations,
    jobs::Jobs,
    joining::Joining,
    lessons::Lessons,
    peers::Peers,
    recall::Recall,
    remote_runs::RemoteRuns,
    review::Review,
    run_finder::RunFinder,
    runs::Runs,
    visibility::View,
};
use crate::{
    config::home::{Home, HomeLock},
    embedding::Embedding,
    engine::EngineHandle,
    episodes::Episodes,
    induction::Induction,
    ingest::Ingest,
    metrics::Metrics,
    network::NetworkHandle,
    recall::Approvals,
};

/// The running components that a [`Memory`](super::Memory) is built from.
#[derive(Clone)]
pub struct Parts {
    /// The data directory.
    pub home: Home,
    /// This process's exclusive lock on the home.
    pub lock: Arc<HomeLock>,
    /// The node's key.
    pub key: Keypair,
    /// Durable storage of all banks.
    pub store: Store,
    /// The search index over the store.
    pub catalogue: Arc<Catalogue>,
    /// The running state machine.
    pub engine: EngineHandle,
    /// The peer-to-peer transport.
    pub network: NetworkHandle,
    /// The metrics registry.
    pub metrics: Arc<Metrics>,
    /// The external embedder, if configured.
    pub embedding: Option<Arc<Embedding>>,
    /// The queue of model jobs.
    pub induction: Arc<Induction>,
    /// The address of the HTTP API.
    pub http: SocketAddr,
    /// Recovery messages from startup.
    pub opening: Opening,
}

/// The state that all views of a memory have in common.
#[derive(Clone)]
pub(super) struct Shared {
    parts: Parts,
    ingest: Ingest,
    approvals: Approvals,
    episodes: Episodes,
    deliveries: Arc<Deliveries>,
    pool: BlockingPool,
    deciding: Arc<Mutex<()>>,
}

impl Shared {
    pub fn new(parts: Parts) -> Self {
        let Parts { key, store, catalogue, engine, metrics, induction, .. } = parts.clone();
        let deliveries = Arc::new(Deliveries::new(store.clone(), engine.clone()));
        let ingest = Ingest::new(key, store, catalogue, engine, metrics, induction);
        let approvals = Approvals::new(parts.home.dir(), ingest.clone());
        let episodes = Episodes::open(parts.home.dir(), ingest.clone(), approvals.clone());
        Self { parts, ingest, approvals, episodes, deliveries, pool: BlockingPool::default(), deciding: Arc::default() }
    }
}

pub(super) struct Services {
    pub shared: Arc<Shared>,
    pub banks: Arc<Banks>,
    pub peers: Arc<Peers>,
    pub joining: Joining,
    pub invitations: Invitations,
    pub governance: Governance,
    pub review: Review,
    pub recall: Arc<Recall>,
    pub attempts: Arc<Attempts>,
    pub inducer: Arc<Inducer>,
    pub jobs: Arc<Jobs>,
    pub lessons: Lessons,
    pub contexts: Contexts,
    pub runs: Runs,
    pub importer: Importer,
    pub admin: Admin,
    pub episodes: Episodes,
    pub ingest: Ingest,
    pub engine: EngineHandle,
    pub metrics: Arc<Metrics>,
    pub pool: BlockingPool,
}

impl Services {
    /// Only clones handles, so it is cheap enough to call for each request.
    pub fn new(shared: Arc<Shared>, view: View) -> Self {
        let Shared { parts, ingest, approvals, episodes, deliveries, pool, deciding } = Shared::clone(&shared);
        let Parts { home, lock, key, store, catalogue, engine, network, metrics, embedding, induction, http, opening } =
            parts;
        let me = key.author();
        let banks = Arc::new(Banks {
            view,
            me,
            home: home.clone(),
            lock,
            store: store.clone(),
            catalogue: catalogue.clone(),
            engine: engine.clone(),
            key: key.clone(),
        });
        let peers = Arc::new(Peers { engine: engine.clone(), network: network.clone(), catalogue: catalogue.clone() });
        let joining = Joining { banks: banks.clone(), peers: peers.clone(), ingest: ingest.clone() };
        let invitations = Invitations { banks: banks.clone(), network: network.clone(), ingest: ingest.clone() };
        let governance = Governance { banks: banks.clone(), ingest: ingest.clone(), deciding };
        let review = Review { banks: banks.clone(), approvals: approvals.clone() };
        let embedders = Arc::new(Embedders { catalogue: catalogue.clone(), embedding });
        let recall = Arc::new(Recall {
            catalogue: catalogue.clone(),
            engine: engine.clone(),
            banks: banks.clone(),
            embedders: embedders.clone(),
            deliveries: deliveries.clone(),
            usage: metrics.usage.clone(),
            pool: pool.clone(),
        });
        let remote = Arc::new(RemoteRuns {
            view,
            store: store.clone(),
            catalogue: catalogue.clone(),
            engine: engine.clone(),
            pool: pool.clone(),
        });
        let finder = Arc::new(RunFinder {
            store: store.clone(),
            task_names: engine.task_names.clone(),
            ingest: ingest.clone(),
            banks: banks.clone(),
            remote: remote.clone(),
            pool: pool.clone(),
        });
        let attempts = Arc::new(Attempts {
            me,
            store: store.clone(),
            catalogue: catalogue.clone(),
            banks: banks.clone(),
            finder: finder.clone(),
            remote: remote.clone(),
            recall: recall.clone(),
            pool: pool.clone(),
            prompt_bytes: induction.configured.prompt_bytes(),
        });
        let inducer = Arc::new(Inducer {
            ingest: ingest.clone(),
            induction: induction.clone(),
            finder: finder.clone(),
            pool: pool.clone(),
        });
        let jobs = Arc::new(Jobs {
            store: store.clone(),
            ingest: ingest.clone(),
            induction: induction.clone(),
            episodes: episodes.clone(),
            banks: banks.clone(),
            remote: remote.clone(),
            pool: pool.clone(),
        });
        let lessons = Lessons {
            me,
            store: store.clone(),
            catalogue: catalogue.clone(),
            ingest: ingest.clone(),
            banks: banks.clone(),
        };
        let runs = Runs {
            me,
            store: store.clone(),
            catalogue: catalogue.clone(),
            engine: engine.clone(),
            ingest: ingest.clone(),
            banks: banks.clone(),
            recall: recall.clone(),
            deliveries: deliveries.clone(),
        };
        let contexts =
            Contexts { ingest: ingest.clone(), episodes: episodes.clone(), banks: banks.clone(), deliveries };
        let importer = Importer { ingest: ingest.clone(), induction: induction.clone(), jobs: jobs.clone() };
        let admin = Admin {
            me,
            home: home.clone(),
            store: store.clone(),
            catalogue: catalogue.clone(),
            network: network.clone(),
            metrics: metrics.clone(),
            induction: induction.clone(),
            banks: banks.clone(),
            peers: peers.clone(),
            embedders: embedders.clone(),
            jobs: jobs.clone(),
            http,
            opening,
            verifying: Mutex::default(),
        };
        Self {
            shared,
            banks,
            peers,
            joining,
            invitations,
            governance,
            review,
            recall,
            attempts,
            inducer,
            jobs,
            lessons,
            contexts,
            runs,
            importer,
            admin,
            episodes,
            ingest,
            engine,
            metrics,
            pool,
        }
    }
}
