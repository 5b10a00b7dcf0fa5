//! Constructs the services. Each may use only those constructed before it.

use std::{net::SocketAddr, sync::Arc};

use folklore_banks::{Adviser, Banks, BlockingPool, EngineHandle, Peers, RemoteRuns, View};
use folklore_config::{Home, HomeLock};
use folklore_embedding::{Embedding, Reranker};
use folklore_ingest::{Ingest, Teacher};
use folklore_model_jobs::Induction;
use folklore_net::NetworkHandle;
use folklore_protocol::Keypair;
use folklore_recall::{Approvals, Conflicts, Deliveries, Embedders, Holder, Lineage, Review};
use folklore_run_log::{Episodes, LiveRuns, RunLog};
use folklore_sharing::{Community, Governance, Invitations, Joining, Mailboxes, Teams};
use folklore_stats::Metrics;
use folklore_store::{catalogue::Catalogue, storage::bank::Store};
use folklore_writer::LessonWriter;
use parking_lot::Mutex;

use super::{
    admin::{Admin, Opening},
    attempts::Attempts,
    briefings::Briefings,
    context::Contexts,
    curation::Curation,
    grades::{EvaluationQueue, Outbox},
    history::{History, RunSearches},
    import::Importer,
    inbox::Inbox,
    jobs::Jobs,
    lessons::{Lessons, TimelineCache},
    recall::Recall,
    runs::{Failover, Runs, States},
    threads::Threads,
    tidy::{Tidy, Tidying},
    waiting::Waiting,
};
use crate::{induce::Inducer, run_finder::RunFinder};

/// The running components that a [`Memory`](super::Memory) is built from.
#[derive(Clone)]
pub struct MemoryParts {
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
pub(crate) struct Shared {
    parts: MemoryParts,
    ingest: Ingest,
    approvals: Approvals,
    episodes: Episodes,
    teacher: Teacher,
    lesson_writer: LessonWriter,
    live_runs: Arc<LiveRuns>,
    deliveries: Arc<Deliveries>,
    mailboxes: Arc<Mailboxes>,
    pool: BlockingPool,
    deciding: Arc<Mutex<()>>,
    taking_over: Arc<Mutex<()>>,
    pub(crate) sweeping: Arc<Mutex<()>>,
    conflicts: Arc<Conflicts>,
    lineage: Arc<Lineage>,
    tidying: Arc<Tidying>,
    searches: Arc<RunSearches>,
    timelines: Arc<TimelineCache>,
    reranker: Arc<Reranker>,
    pub evaluations: EvaluationQueue,
    grade_outbox: Arc<Outbox>,
    /// The engine has only a weak reference.
    _adviser: Arc<dyn Adviser>,
}

impl Shared {
    pub fn new(parts: MemoryParts) -> Self {
        let MemoryParts { key, store, catalogue, engine, metrics, induction, .. } = parts.clone();
        let deliveries = Arc::new(Deliveries::new(store.clone(), engine.clone()));
        let ingest = Ingest::new(&parts.home, key, store, catalogue, engine, metrics, induction.clone());
        let accepts_curators = parts.home.config().bank.accept_approvals;
        let screens = induction.screening_plan().is_some();
        let approvals = Approvals::new(parts.home.dir(), ingest.library().clone(), accepts_curators, screens);
        let adviser: Arc<dyn Adviser> = Arc::new(Holder::new(ingest.library().clone(), approvals.clone()));
        parts.engine.set_adviser(&adviser);
        let teacher = Teacher::open(parts.home.dir(), ingest.clone(), approvals.clone());
        let episodes = Episodes::open(parts.home.dir(), ingest.clone(), teacher.clone());
        let run_log = Arc::new(RunLog::new(parts.home.dir()));
        let live_runs = Arc::new(LiveRuns::new(run_log.clone(), ingest.clone()));
        let lesson_writer = LessonWriter::open(
            parts.home.dir(),
            ingest.clone(),
            run_log,
            induction.clone(),
            teacher.clone(),
            episodes.clone(),
        );
        induction.reassign_jobs(|job| {
            lesson_writer.correction_plan().is_some() && lesson_writer.queue.is_about_own_run(job)
        });
        let mailboxes = Arc::new(Mailboxes::new(&parts.home, ingest.clone(), approvals.clone(), parts.network.clone()));
        Self {
            reranker: Arc::new(Reranker::new(parts.home.config().reranking(parts.home.reranks_by_default()))),
            evaluations: EvaluationQueue::open(parts.home.dir()),
            grade_outbox: Arc::new(Outbox::open(parts.home.dir())),
            lineage: approvals.leftovers().lineage.clone(),
            parts,
            ingest,
            approvals,
            episodes,
            teacher,
            lesson_writer,
            live_runs,
            deliveries,
            mailboxes,
            pool: BlockingPool::default(),
            deciding: Arc::default(),
            taking_over: Arc::default(),
            sweeping: Arc::default(),
            conflicts: Arc::default(),
            tidying: Arc::default(),
            searches: Arc::default(),
            timelines: Arc::default(),
            _adviser: adviser,
        }
    }
}

/// The internal API: a node's services, as seen through one [`View`]. Unless they are `async`, their methods block.
pub struct Services {
    pub(crate) shared: Arc<Shared>,
    pub(crate) pool: BlockingPool,
    pub banks: Arc<Banks>,
    pub peers: Arc<Peers>,
    pub joining: Arc<Joining>,
    pub invitations: Invitations,
    pub governance: Arc<Governance>,
    pub teams: Teams,
    pub community: Community,
    pub(crate) review: Arc<Review>,
    pub recall: Arc<Recall>,
    pub attempts: Arc<Attempts>,
    pub inducer: Arc<Inducer>,
    pub jobs: Arc<Jobs>,
    pub lessons: Lessons,
    pub contexts: Contexts,
    pub briefings: Arc<Briefings>,
    pub tidy: Tidy,
    pub curation: Curation,
    pub waiting: Waiting,
    pub inbox: Inbox,
    pub grade_outbox: Arc<Outbox>,
    pub runs: Arc<Runs>,
    pub states: Arc<States>,
    pub threads: Arc<Threads>,
    pub history: History,
    pub importer: Importer,
    pub admin: Admin,
    pub episodes: Episodes,
    pub teacher: Teacher,
    pub lesson_writer: LessonWriter,
    pub live_runs: Arc<LiveRuns>,
    pub ingest: Ingest,
}

/// Constructs a service from clones of the variables that are named like its fields.
macro_rules! wire {
    ($service:ident: $($handle:ident),*) => {
        $service { $($handle: $handle.clone()),* }
    };
}

impl Services {
    /// Only clones handles, so it is cheap enough to call for each request.
    pub(crate) fn new(shared: Arc<Shared>, view: View) -> Self {
        let Shared {
            parts,
            ingest,
            approvals,
            episodes,
            teacher,
            lesson_writer,
            live_runs,
            deliveries,
            mailboxes,
            pool,
            deciding,
            taking_over,
            conflicts,
            lineage,
            tidying,
            searches,
            timelines,
            reranker,
            grade_outbox,
            evaluations: _,
            sweeping: _,
            _adviser,
        } = &*shared;
        let MemoryParts {
            home,
            lock,
            key,
            store,
            catalogue,
            engine,
            network,
            metrics,
            embedding,
            induction,
            http,
            opening,
        } = parts;
        let ingest = &if view.bank.is_some() { ingest.without_personal() } else { ingest.clone() };
        let (me, verifying) = (key.author(), Arc::<Mutex<_>>::default());
        let banks = Arc::new(wire!(Banks: view, me, home, lock, store, catalogue, engine, key));
        let peers = Arc::new(wire!(Peers: engine, network, catalogue));
        let library = ingest.library();
        let review = Arc::new(wire!(Review: banks, approvals, library, conflicts, lineage));
        let embedders = Arc::new(wire!(Embedders: catalogue, embedding));
        let recall = Arc::new(
            wire!(Recall: banks, approvals, library, embedders, deliveries, live_runs, teacher, metrics, pool),
        );
        let remote = Arc::new(wire!(RemoteRuns: banks, pool));
        let finder = Arc::new(wire!(RunFinder: ingest, banks, remote, pool));
        let jobs = Arc::new(wire!(Jobs: ingest, induction, episodes, teacher, lesson_writer, banks, remote, pool));
        let failover = Arc::new(wire!(Failover: ingest, banks, deliveries, taking_over));
        let states = Arc::new(wire!(States: ingest, failover, banks, deliveries));
        let threads = Arc::new(wire!(Threads: ingest, banks, states));
        let runs = Arc::new(wire!(Runs: ingest, failover, banks, recall, deliveries, live_runs, lesson_writer));
        let joining = Arc::new(wire!(Joining: banks, peers, ingest));
        let governance = Arc::new(wire!(Governance: banks, ingest, deciding));
        let curation = wire!(Curation: banks, ingest, approvals);
        let briefings = Arc::new(wire!(Briefings: banks, teacher, approvals, mailboxes, curation));
        let mut services = Self {
            teams: wire!(Teams: banks, joining, governance, mailboxes, ingest),
            community: wire!(Community: banks, joining, mailboxes, ingest, approvals),
            invitations: wire!(Invitations: banks, network, ingest),
            attempts: Arc::new(wire!(Attempts: banks, finder, remote, recall, induction, episodes, pool)),
            inducer: Arc::new(wire!(Inducer: ingest, induction, finder, pool)),
            lessons: wire!(Lessons: ingest, banks, episodes, teacher, lesson_writer, review, mailboxes, timelines),
            contexts: wire!(Contexts: ingest, teacher, banks, deliveries, live_runs, mailboxes, metrics),
            tidy: wire!(Tidy: banks, ingest, teacher, induction, mailboxes, briefings, tidying),
            briefings,
            waiting: wire!(Waiting: banks, ingest, teacher, lesson_writer, curation),
            curation,
            inbox: wire!(Inbox: banks, episodes, teacher),
            history: wire!(History: banks, runs, finder, episodes, teacher, lesson_writer, jobs, searches),
            importer: Importer { ingest: ingest.for_import(), ..wire!(Importer: ingest, induction, mailboxes, jobs) },
            admin: wire!(Admin: network, metrics, induction, ingest, banks, peers, embedders, reranker, jobs, review, mailboxes, threads, grade_outbox, http, opening, verifying),
            grade_outbox: grade_outbox.clone(),
            episodes: episodes.clone(),
            teacher: teacher.clone(),
            lesson_writer: lesson_writer.clone(),
            live_runs: live_runs.clone(),
            ingest: ingest.clone(),
            pool: pool.clone(),
            banks,
            peers,
            joining,
            governance,
            review,
            recall,
            jobs,
            runs,
            states,
            threads,
            shared,
        };
        if view.below_admin {
            services.restrict_to_write_token();
        }
        services
    }

    /// Of the services that a write token can call, only these two sign claims that the caller dictates.
    fn restrict_to_write_token(&mut self) {
        let Self { lessons, importer, .. } = self;
        lessons.ingest = lessons.ingest.for_write_token();
        lessons.teacher = lessons.teacher.for_write_token();
        lessons.episodes = lessons.episodes.for_write_token();
        importer.ingest = importer.ingest.for_write_token();
    }
}
