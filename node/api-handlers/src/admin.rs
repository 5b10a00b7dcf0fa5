//! The admin service: status, metrics and health checks. It only reads.

pub(crate) mod advice;
mod capacity;
mod doctor;
mod fleet;
mod health;
pub(crate) mod load;
mod lost_rules;
pub(crate) mod recovery;
mod review;
mod secrets;
mod shards;
pub(crate) mod stores;

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use folklore_api::{self as api, ApiError, ApiResult};
use folklore_banks::{Banks, Peers, Snapshot, wait};
use folklore_embedding::{Reranker, reranker};
use folklore_ingest::Ingest;
use folklore_model_jobs::Induction;
use folklore_net::{NetworkHandle, Route};
use folklore_recall::{Embedders, Review, ScanAge};
use folklore_sharing::Mailboxes;
use folklore_stats::{
    BankSample, Direction, HealthSample, MAX_BANK_LABELS, Metrics, MetricsState, ReviewSample, bank_label,
};
use folklore_store::redact::RULES_VERSION;
use parking_lot::Mutex;

pub(crate) use self::recovery::Opening;
use super::{grades::Outbox, jobs::Jobs, threads::Threads};

pub struct Admin {
    pub(crate) network: NetworkHandle,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) induction: Arc<Induction>,
    pub(crate) ingest: Ingest,
    pub(crate) banks: Arc<Banks>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) embedders: Arc<Embedders>,
    pub reranker: Arc<Reranker>,
    pub(crate) jobs: Arc<Jobs>,
    pub(crate) review: Arc<Review>,
    pub(crate) mailboxes: Arc<Mailboxes>,
    pub(crate) threads: Arc<Threads>,
    pub(crate) grade_outbox: Arc<Outbox>,
    pub(crate) http: SocketAddr,
    pub(crate) opening: Opening,
    pub(crate) verifying: Arc<Mutex<Option<api::Verifying>>>,
}

impl Admin {
    fn snapshot(&self) -> ApiResult<Snapshot> {
        Ok(wait(self.banks.engine.snapshot())?)
    }

    pub fn status(&self) -> ApiResult<api::Status> {
        let mut response = self.visible_status()?;
        response.lessons_in_conflict =
            self.banks.all().iter().map(|bank| self.review.in_conflict(bank).len() as u64).sum();
        response.undelivered_grades = self.grade_outbox.counts(&self.banks);
        response.threads = self.threads.counts()?.0;
        if self.banks.view.bank.is_none() {
            response.reranking = reranker::progress(&self.banks.catalogue);
            let count = self.network.wire_count();
            response.wire_traffic = Some(api::Traffic { bytes_in: count.bytes_in, bytes_out: count.bytes_out });
        }
        Ok(response)
    }

    fn visible_status(&self) -> ApiResult<api::Status> {
        let status = self.node_status(&self.snapshot()?);
        if self.banks.view.bank.is_none() {
            return Ok(status);
        }
        // Every field is listed, so that a new one is not revealed by default.
        let api::JobsResponse { waiting, failed, .. } = self.jobs.list();
        Ok(api::Status {
            node: status.node,
            version: status.version,
            commit: status.commit,
            pid: status.pid,
            http: status.http,
            banks: status.banks,
            embedder: status.embedder,
            redaction: status.redaction,
            fleet: status.fleet,
            jobs: api::JobCounts { waiting, failed },
            data: String::new(),
            listening: Vec::new(),
            peers: Vec::new(),
            embedding: None,
            induction: None,
            recovery: None,
            storage: api::StorageInfo::default(),
            traffic: api::Traffic::default(),
            network: api::NetworkInfo::default(),
            wire_traffic: None,
            lessons_in_conflict: 0,
            undelivered_grades: api::UndeliveredCounts::default(),
            threads: api::ThreadCounts::default(),
            reranking: None,
        })
    }

    /// Whether advice for a fleet fits, and not that for coding agents. The settings alone do not tell, because
    /// `fleet init` names the gateway's bank after the daemon has read them.
    fn is_fleet_site(&self) -> bool {
        self.banks.home.config().gateway.is_set_up()
            || self.banks.resolve(None).is_ok_and(|bank| self.mailboxes.is_fleet(&bank.id))
    }

    fn node_status(&self, snapshot: &Snapshot) -> api::Status {
        let counters = self.network.counters();
        api::Status {
            node: self.banks.me.to_string(),
            version: env!("CARGO_PKG_VERSION").into(),
            data: self.banks.home.dir().display().to_string(),
            pid: std::process::id(),
            http: self.http.to_string(),
            listening: self.network.listening(),
            banks: self.banks.infos(snapshot),
            peers: self.peers.peer_infos(snapshot, &counters),
            embedder: self.embedders.active(),
            jobs: self.job_counts(),
            embedding: self.embedders.external(),
            induction: self.jobs.induction_info(),
            recovery: recovery::report(&self.banks.store, &self.opening, snapshot).map(|recovery| recovery.lines),
            storage: self.storage(),
            redaction: api::RedactionInfo { rules_version: RULES_VERSION },
            traffic: api::Traffic { bytes_in: counters.total.bytes_in, bytes_out: counters.total.bytes_out },
            network: self.peers.network_info(snapshot),
            commit: api::Build::current().commit,
            wire_traffic: None,
            lessons_in_conflict: 0,
            undelivered_grades: api::UndeliveredCounts::default(),
            threads: api::ThreadCounts::default(),
            reranking: None,
            fleet: self.is_fleet_site(),
        }
    }

    /// Waiting and failed jobs, for embedding and induction together.
    fn job_counts(&self) -> api::JobCounts {
        let (waiting, failed) = self.induction.jobs.counts();
        let embedding = self.embedders.external();
        let of = |count: fn(&api::EmbeddingInfo) -> u64| embedding.as_ref().map_or(0, count);
        api::JobCounts {
            waiting: waiting as u64 + of(|e| e.waiting.unwrap_or(0).saturating_sub(e.failed)),
            failed: failed as u64 + of(|e| e.failed),
        }
    }

    fn storage(&self) -> api::StorageInfo {
        let upkeep = self.banks.store.upkeep();
        api::StorageInfo {
            file_bytes: upkeep.file_bytes,
            live_bytes: upkeep.live_bytes,
            rewrites: upkeep.rewrites,
            rewriting: upkeep.rewriting,
            rewrite_failed: upkeep.rewrite_failed,
            stopped: self.write_failure(),
            resumed: upkeep.resumed,
            unreadable: self.banks.store.unreadable(),
            verifying: *self.verifying.lock(),
        }
    }

    fn health_sample(&self, snapshot: &Snapshot) -> ApiResult<HealthSample> {
        let api::NetworkHealth { mut banks, duplicate_identities, .. } = self.health_at(snapshot)?;
        // The other series are needed most when the disk fails.
        let review = self.review_sample(&banks).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot count the lessons that need review");
            ReviewSample { banks: Vec::new(), is_partial: true }
        });
        // Labels are limited, and alerts need the banks in trouble.
        banks.sort_by_key(|bank| (bank.problem.is_none(), bank.shard.is_none(), bank.known_peers == 0));
        let sample = |health: api::BankHealth| {
            let id = health.id.parse().ok()?;
            let lessons = self.banks.catalogue.lesson_count(&id) as u64;
            let examples = self.banks.catalogue.example_count(&id) as u64;
            let corrected = self.review.library.corrected_answers(&id, ScanAge::Recent).into_iter();
            let corrected =
                corrected.map(|it| (it.label.unwrap_or_else(|| it.example.to_string()), it.corrections)).collect();
            let quota_percent = self.quota(&id).map_or(0, |quota| quota.used_percent());
            Some(BankSample {
                label: bank_label(&health.name, &id),
                lessons,
                examples,
                quota_percent,
                corrected,
                health,
            })
        };
        let (threads, overdue_threads) = self.threads.counts()?;
        Ok(HealthSample {
            threads: threads.count,
            overdue_threads,
            review,
            banks: banks.into_iter().filter_map(sample).take(MAX_BANK_LABELS).collect(),
            duplicate_identities: duplicate_identities.len() as u64,
            load: self.load(),
            writable: self.write_failure().is_none(),
            damaged_files: self.damaged_files() as u64,
            free_bytes: self.free_bytes(),
            store_bytes: self.banks.store.upkeep().file_bytes,
        })
    }

    pub(crate) fn metrics(&self) -> ApiResult<String> {
        let snapshot = &self.snapshot()?;
        self.metrics.health.set(self.health_sample(snapshot)?);
        let mut peers = BTreeMap::from([("connected", 0), ("standby", 0), ("away", 0), ("barred", 0)]);
        for peer in &snapshot.peers {
            let barred = peer.barred_until.is_some_and(|until| until.0 > self.peers.engine.clock.now().0);
            let state = if peer.connected {
                "connected"
            } else if barred {
                "barred"
            } else if peer.waits_for_place {
                "standby"
            } else {
                "away"
            };
            *peers.entry(state).or_default() += 1;
        }
        let mut routes = BTreeMap::from([("direct", 0), ("relayed", 0), ("hole-punched", 0)]);
        for route in self.network.routes().values() {
            let name = match route {
                Route::Direct => "direct",
                Route::HolePunched => "hole-punched",
                Route::Relayed { .. } => "relayed",
            };
            *routes.entry(name).or_default() += 1;
        }
        let mut banks: Vec<(String, u64, u64)> = Vec::new();
        let mut others = (0, 0);
        for bank in self.banks.store.banks() {
            let Some(view) = snapshot.banks.get(&bank.id) else { continue };
            let (records, missing) = (view.records as u64, view.missing as u64);
            if banks.len() < MAX_BANK_LABELS {
                banks.push((bank_label(&bank.name, &bank.id), records, missing));
            } else {
                others = (others.0 + records, others.1 + missing);
            }
        }
        if others != (0, 0) {
            banks.push(("(others)".to_owned(), others.0, others.1));
        }
        let wire = self.network.wire_count();
        self.metrics.set_wire_bytes(Direction::In, wire.bytes_in);
        self.metrics.set_wire_bytes(Direction::Out, wire.bytes_out);
        let total = self.network.counters().total;
        let limits = self.network.limit_hits();
        let (traffic, induction) = ((total.bytes_in, total.bytes_out), self.induction.meter());
        let state = MetricsState { peers, routes, banks, limits, traffic, induction };
        self.metrics.encode(state).map_err(|_| ApiError::failed("cannot encode the metrics"))
    }
}
