//! The commit stage: signs claims, stores and indexes them, and hands them to the engine for gossip.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use folklore_banks::{EngineHandle, Shards, is_within, local_bank, published};
use folklore_config::Home;
use folklore_model_jobs::Induction;
use folklore_privacy::PromptAndTools;
use folklore_protocol::{Admission, AuthorId, BankId, Claim, Denial, Incoming, Keypair, LessonDraft, LessonId};
use folklore_recall::Library;
use folklore_stats::{Metrics, Usage};
use folklore_store::{
    catalogue::{Analysis, Catalogue},
    replica::Replica,
    storage::{
        bank::{Batch, Store, Written},
        jobs::Settings,
        runs::log::EndOfRun,
    },
};
use parking_lot::Mutex;

use super::{
    error::{IngestError, Result},
    imports::Imports,
    origins::Origins,
    pool_state::Pools,
    provenance_index::ProvenanceIndex,
    revision_journal::{NewVersion, OpenRevision, RevisionJournal},
    signer,
    streaks::Streaks,
    value_log::ValueLog,
};

/// The handles that a local write needs, and the only holder of the signing key. Cheap to clone.
#[derive(Clone)]
pub struct Ingest {
    key: Arc<Keypair>,
    pub(crate) store: Store,
    pub(crate) catalogue: Arc<Catalogue>,
    engine: EngineHandle,
    metrics: Arc<Metrics>,
    pub(crate) induction: Arc<Induction>,
    /// The values that recent steps supplied, which no agent's lesson may repeat.
    pub values: Arc<ValueLog>,
    pub(crate) origins: Arc<Origins>,
    pub(crate) home: Arc<Path>,
    pub(crate) provenance: Arc<ProvenanceIndex>,
    /// Held while the links between a lesson and its sources change.
    pub(crate) linking: Arc<Mutex<()>>,
    /// Held while examples are compared with the bank and committed.
    pub(crate) example_streaks: Arc<Mutex<Streaks>>,
    pub(crate) pools: Arc<Pools>,
    pub(crate) library: Library,
    pub imports: Arc<Imports>,
    /// Held from reading this node's unpublished results until they are committed.
    pub(crate) publishing: Arc<Mutex<()>>,
    /// Whether its lessons count as imported rather than learned.
    pub(crate) is_import: bool,
    /// Whether the caller has only a write token, which a bank's approval [restricts](crate::write_tokens).
    pub(crate) is_write_token: bool,
    /// Whether the local bank is the caller's, so that it can keep what is personal.
    keeps_personal: bool,
    /// Collects the changes of rules instead of signing each by itself.
    pub(crate) open_revision: Option<Arc<Mutex<OpenRevision>>>,
    /// The lessons whose place a lesson takes that this handle teaches.
    pub(crate) parents: Vec<LessonId>,
    pub(crate) revision_journal: Arc<RevisionJournal>,
}

impl Ingest {
    /// The work tags of a live run. The statistics note its agent's tools.
    pub fn identify_agent(&self, operator: &PromptAndTools, run: &str) -> Vec<String> {
        let work = self.library.agents.identify(operator, run, self.now_ms());
        self.usage().note_tools(work.first(), operator);
        work
    }

    pub fn new(
        home: &Home,
        key: Keypair,
        store: Store,
        catalogue: Arc<Catalogue>,
        engine: EngineHandle,
        metrics: Arc<Metrics>,
        induction: Arc<Induction>,
    ) -> Self {
        let key = Arc::new(signer::accelerated(key));
        let library = Library::new(home, key.author(), store.clone(), catalogue.clone(), engine.clone());
        let agents = library.agents.clone();
        metrics.usage.name_agents_with(Box::new(move |tags| agents.name_of(tags)));
        // No task may get a count that a rollback has undone. The first round of pooling reports any error.
        if library.precedents.is_in_use()
            && let Ok(periods) = library.set_aside()
        {
            library.precedents.set_aside(&periods);
        }
        let origins = Arc::new(Origins::new(home.dir(), engine.clock.now().0));
        Self {
            key,
            store,
            catalogue,
            engine,
            metrics,
            induction,
            values: Arc::new(ValueLog::open(home.dir())),
            origins,
            home: home.dir().into(),
            provenance: Arc::default(),
            linking: Arc::default(),
            example_streaks: Arc::default(),
            pools: Arc::default(),
            library,
            imports: Arc::default(),
            publishing: Arc::default(),
            is_import: false,
            is_write_token: false,
            keeps_personal: true,
            open_revision: None,
            parents: Vec::new(),
            revision_journal: Arc::default(),
        }
    }

    /// A handle for imports.
    pub fn for_import(&self) -> Self {
        Self { is_import: true, ..self.clone() }
    }

    /// A handle for the claims that the holder of a write token asks for.
    pub fn for_write_token(&self) -> Self {
        Self { is_write_token: true, ..self.clone() }
    }

    /// A handle for a caller who has no local bank here, such as one with a token for one bank.
    pub fn without_personal(&self) -> Self {
        Self { keeps_personal: false, ..self.clone() }
    }

    /// A handle for teaching a lesson as a step of a revision.
    pub fn for_version(&self, NewVersion { open_revision, parents }: NewVersion) -> Self {
        Self { open_revision, parents, ..self.clone() }
    }

    pub fn keeps_personal(&self) -> bool {
        self.keeps_personal
    }

    /// The id of the local bank, whether or not it exists yet.
    pub(crate) fn local_bank_id(&self) -> BankId {
        let existing = self.store.banks().into_iter().find(local_bank::is_local);
        existing.unwrap_or_else(|| local_bank::info(&self.key)).id
    }

    /// Creates the local bank if it does not exist, and returns its id.
    pub fn ensure_local_bank(&self) -> Result<BankId> {
        match self.store.banks().into_iter().find(local_bank::is_local) {
            Some(bank) => Ok(local_bank::open(&self.catalogue, bank).id),
            None => Ok(local_bank::ensure(&self.store, &self.catalogue, &self.key)?.id),
        }
    }

    pub fn store(&self) -> &Store {
        &self.store
    }

    pub fn catalogue(&self) -> &Arc<Catalogue> {
        &self.catalogue
    }

    pub fn library(&self) -> &Library {
        &self.library
    }

    pub fn usage(&self) -> &Arc<Usage> {
        &self.metrics.usage
    }

    pub fn engine(&self) -> &EngineHandle {
        &self.engine
    }

    pub fn author(&self) -> AuthorId {
        self.key.author()
    }

    pub fn now_ms(&self) -> u64 {
        self.engine.clock.now().0
    }

    /// The shard of `bank` that has a lesson, or else `bank` itself.
    pub fn shard_of(&self, bank: &BankId, lesson: &LessonId) -> BankId {
        Shards::of(&self.store, bank).holding(&self.catalogue, lesson)
    }

    /// Whether two ids name one bank, or two of its shards.
    pub fn is_same_bank(&self, one: &BankId, other: &BankId) -> bool {
        is_within(&self.store, Some(*one), other)
    }

    /// Looks up an entry of a run's `injected` list.
    pub fn injected_lesson(&self, id: &str) -> Option<LessonDraft> {
        Some(self.catalogue.lesson(&id.parse().ok()?).ok()??.fields().clone())
    }

    /// Fails unless the bank's current policy lets this node write.
    pub fn check_may_write(&self, bank: &BankId) -> Result<()> {
        self.check(bank, self.catalogue.check_write(bank), false)
    }

    /// Only control records can be written to a bank that this node has left.
    fn check(&self, bank: &BankId, verdict: Result<(), Denial>, is_control: bool) -> Result<()> {
        if !is_control && self.catalogue.has_left(bank) {
            return Err(IngestError::UnknownBank(*bank));
        }
        let info = self.library.bank_info(bank);
        let info = info.ok_or(IngestError::UnknownBank(*bank))?;
        verdict.map_err(|denial| IngestError::Forbidden(info.name, denial))
    }

    /// Commits signed records through the peers' admission path, and offers them to connected peers.
    pub fn admit(&self, bank: BankId, items: Vec<Incoming>) -> Result<Vec<Admission>> {
        let commit = Replica::new(&self.store, &self.catalogue).commit_remote(bank, items);
        self.store.writable()?;
        self.metrics.admitted(&commit.outcome);
        self.metrics.usage.received(bank, &commit);
        let records = commit.records.into_iter().filter_map(|(record, body)| match record.claim().body() {
            Some(id) if self.store.is_forgotten(&id) => Some((record, None)),
            // Left for anti-entropy, which fetches it again with its body.
            Some(id) if !self.store.has_lesson(&id) && self.catalogue.teaches(&bank, &id) => None,
            _ => Some((record, body)),
        });
        self.engine.event_blocking(published(bank, records))?;
        Ok(commit.outcome)
    }

    /// Commits claims that have no lesson body. One about a lesson goes to the shard that has the lesson.
    pub fn claim(&self, bank: &BankId, claims: Vec<Claim>) -> Result<()> {
        if claims.is_empty() {
            return Ok(());
        }
        let shards = Shards::of(&self.store, bank);
        let mut batches: BTreeMap<BankId, Batch> = BTreeMap::new();
        for claim in self.proposed_removals().propose(bank, claims) {
            let shard = claim.lesson_id().map_or(*bank, |id| shards.holding(&self.catalogue, &id));
            batches.entry(shard).or_default().claims.push((claim, None));
        }
        batches.into_iter().try_for_each(|(shard, batch)| self.commit(&shard, batch, &Settings::new(), None).map(drop))
    }

    /// Commits settings atomically, together with nothing else of `bank`.
    pub fn write_settings(&self, bank: &BankId, settings: &Settings) -> Result<()> {
        self.store.write_with(*bank, &self.key, self.now_ms(), Batch::default(), settings)?;
        Ok(())
    }

    /// Commits a batch, settings and the end of a run atomically. Durable on return.
    pub(crate) fn commit(
        &self,
        bank: &BankId,
        batch: Batch,
        settings: &Settings,
        end: Option<&EndOfRun>,
    ) -> Result<Written> {
        self.commit_at(bank, batch, settings, end, None, &[])
    }

    /// Like [`Self::commit`]. `stamp_ms` is the timestamp of the import that the batch belongs to, and `analyses`
    /// are those that it prepared.
    pub(crate) fn commit_at(
        &self,
        bank: &BankId,
        batch: Batch,
        settings: &Settings,
        end: Option<&EndOfRun>,
        stamp_ms: Option<u64>,
        analyses: &[Analysis],
    ) -> Result<Written> {
        // The policy may have changed since the request began, and records that peers reject never converge.
        if let Some((claim, _)) = batch.claims.first() {
            self.check(bank, self.catalogue.check_claim(bank, claim), claim.is_control())?;
        }
        let batch = self.write_tokens().restrict(bank, batch)?;
        // First, because a repeated request would not write these rows again.
        self.results().recount(&batch.runs)?;
        let write = |store: &Store, batch| -> Result<Written> {
            let at_ms = stamp_ms.unwrap_or_else(|| self.imports.ordinary_stamp(self.now_ms()));
            Ok(match end {
                Some(ending) => store.end_run_with(&self.key, at_ms, batch, settings, ending)?,
                None => store.write_with(*bank, &self.key, at_ms, batch, settings)?,
            })
        };
        let replica = Replica::new(&self.store, &self.catalogue).with_analyses(analyses);
        let new_runs = batch.runs.iter().map(|row| row.digest).filter(|run| self.store.run_outcome(run).is_none());
        let new_runs = new_runs.collect();
        let commit = replica.commit_local(bank, batch, write)?;
        self.provenance.note(*bank, new_runs, commit.records.iter().map(|(record, _)| record));
        if !commit.records.is_empty() {
            self.metrics.committed();
            self.metrics.usage.committed(*bank, &commit.records, self.is_import);
            self.engine.event_blocking(published(*bank, commit.records))?;
        }
        Ok(commit.outcome)
    }
}
