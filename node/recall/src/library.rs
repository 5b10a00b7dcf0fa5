//! Read access to the lessons of this node, which is all that selection needs. Writes go through `ingest`.

use std::{collections::BTreeMap, sync::Arc};

use folklore_api::{self as api, ApiError, ApiResult};
use folklore_banks::{EngineHandle, ErasedRuns, HandoverChain, Shards, local_bank};
use folklore_config::Home;
use folklore_precedents::{Precedents, SetAside};
use folklore_privacy::{BankUse, Strictness};
use folklore_protocol::{AuthorId, BankId, Lesson, LessonId, Roster};
use folklore_scope::{Host, HostDigest, HostKey, PATHS_TAG, PLACED_TAG};
use folklore_scripts::Scripts;
use folklore_stats::RunLedger;
use folklore_store::{
    catalogue::{Catalogue, FindError},
    memo::Memo,
    phrases::Haystack,
    storage::bank::{BankInfo, Store},
};

use super::{
    agent_setups::AgentSetups,
    agents::Agents,
    answer_scans::AnswerScans,
    decisions::{ChangeIndex, DecisionIndex, Decisions, has_decisions},
    environment_hosts::EnvironmentHosts,
    exception_index::ExceptionCache,
    fallback_cache::FallbackCache,
    lesson_index::{LessonIndex, NamedHosts, RoutineVersions},
    likeness::LikenessCache,
    local_pins::Pins,
    mistake_records::SiteEntries,
    neighbor_cache::NeighborCache,
    package_banks::PackageBankIndex,
    path_index::{PathIndex, best_specificity},
    project_agents::ProjectAgents,
    routine_pauses::Pauses,
    rule_versions::RecordCache,
    run_places::RunPlaces,
    sightings::LessonSightings,
};
use crate::prompt_templates::Templates;

/// The lessons that are read to find those with a phrase in one text.
const MAX_EXAMINED: usize = 256;
/// With a briefing's size, that makes 6,000.
const RULES_EXTRA_CHARS: usize = 4_550;
const MAX_KNOWN_WARNINGS: usize = 16_384;

/// The stored lessons and their indexes. Cheap to clone.
#[derive(Clone)]
pub struct Library {
    /// This node.
    pub(crate) me: AuthorId,
    pub(crate) store: Store,
    pub(crate) catalogue: Arc<Catalogue>,
    /// Reaches the holders of query-only banks.
    pub(crate) engine: EngineHandle,
    pub sightings: Arc<LessonSightings>,
    paths: PathIndex,
    pub(crate) package_banks: PackageBankIndex,
    pub(crate) decisions: DecisionIndex,
    pub(crate) changes: ChangeIndex,
    pub(crate) fallbacks: Arc<FallbackCache>,
    pub(crate) neighbors: NeighborCache,
    pub(crate) pins: Pins,
    pub(crate) exceptions: ExceptionCache,
    pub ledger: Arc<RunLedger>,
    pub templates: Arc<Templates>,
    pub agents: Arc<Agents>,
    pub project_agents: Arc<ProjectAgents>,
    pub setups: Arc<AgentSetups>,
    pub places: Arc<RunPlaces>,
    pub environment_hosts: Arc<EnvironmentHosts>,
    pub scripts: Arc<Scripts>,
    pub(crate) routines: Arc<LessonIndex<RoutineVersions>>,
    named_hosts: Arc<LessonIndex<NamedHosts>>,
    pub precedents: Arc<Precedents>,
    /// The setting `bank.share_results`.
    pub(crate) shares_public_results: bool,
    /// The characters that a fleet's task has for lessons beyond a briefing's, so that it gets several rules whole.
    pub extra_room: usize,
    /// The setting `induction.playbook`, where it takes effect.
    pub has_playbooks: bool,
    /// Whether each lesson's text may be a warning about harm.
    pub(crate) warnings: Arc<Memo<LessonId, bool>>,
    pub(crate) answer_scans: AnswerScans,
    pub(crate) likenesses: LikenessCache,
    pub(crate) records: Arc<RecordCache>,
    pub(crate) routine_pauses: Arc<Pauses>,
}

impl Library {
    pub fn new(home: &Home, me: AuthorId, store: Store, catalogue: Arc<Catalogue>, engine: EngineHandle) -> Self {
        let has_wide_window = home.config().induction.tuning.has_wide_window();
        let sightings = Arc::new(LessonSightings::new(store.clone()));
        let precedents = Arc::new(Precedents::open(home.dir(), &home.config()).with_lessons(store.clone()));
        Self {
            me,
            store,
            catalogue,
            engine,
            sightings,
            decisions: DecisionIndex::default(),
            changes: ChangeIndex::default(),
            fallbacks: Arc::default(),
            neighbors: NeighborCache::default(),
            paths: PathIndex::default(),
            package_banks: PackageBankIndex::default(),
            pins: Pins::of_home(home.dir()),
            exceptions: ExceptionCache::default(),
            ledger: Arc::new(RunLedger::open(home.dir())),
            templates: Arc::new(Templates::open(home.dir().join("episodes").join("sentences.json"))),
            agents: Arc::new(Agents::open(home.dir())),
            project_agents: Arc::new(ProjectAgents::open(home.dir().join("episodes").join("agents.json"))),
            setups: Arc::new(AgentSetups::open(home.dir().join("episodes").join("setups.json"))),
            places: Arc::default(),
            environment_hosts: Arc::default(),
            scripts: Arc::new(Scripts::of_home(home.dir())),
            routines: Arc::default(),
            named_hosts: Arc::default(),
            precedents,
            shares_public_results: home.config().bank.share_results,
            extra_room: if has_wide_window { RULES_EXTRA_CHARS } else { 0 },
            has_playbooks: home.config().induction.tuning.has_playbooks(),
            warnings: Arc::new(Memo::new(MAX_KNOWN_WARNINGS)),
            answer_scans: AnswerScans::default(),
            likenesses: LikenessCache::default(),
            records: Arc::default(),
            routine_pauses: Arc::new(Pauses::of_home(home.dir())),
        }
    }

    pub fn me(&self) -> AuthorId {
        self.me
    }

    /// Any lesson whose text is stored, also one that is replaced or withdrawn.
    pub fn stored_lesson(&self, id: &LessonId) -> ApiResult<Option<Lesson>> {
        Ok(self.catalogue.lesson(id)?)
    }

    /// Whether a bank or one of its shards has claims about a lesson, in force or not.
    pub fn is_stored_in(&self, bank: &BankId, id: &LessonId) -> bool {
        let shard = Shards::of(&self.store, bank).holding(&self.catalogue, id);
        self.catalogue.assess(&shard, id).is_some()
    }

    /// Whether `induction.window` is above 1.
    pub fn has_wide_window(&self) -> bool {
        self.extra_room > 0
    }

    /// Whether any lesson belongs to tools or to a host.
    pub fn has_places(&self) -> bool {
        self.catalogue.has_tagged(&[PLACED_TAG])
    }

    pub fn host_key(&self, bank: &BankId) -> Option<HostKey> {
        HostKey::of(&self.bank_info(bank)?)
    }

    /// The host with this digest, if a part of a playbook names it.
    pub fn named_host(&self, digest: &HostDigest) -> Option<Host> {
        self.named_hosts.updated(&self.store, &self.catalogue).0.get(digest).cloned()
    }

    /// The task in the `prompt` of a run with these tags, without its agent's fixed text.
    pub fn task_in(&self, prompt: &str, tags: &[String]) -> String {
        self.templates.title(&super::kind_of_work::agent_tags(tags, tags), prompt)
    }

    /// Limits each of these banks, and no other, to the projects that use one of its packages.
    pub fn limit_to_packages(&self, banks: BTreeMap<BankId, Vec<String>>) {
        self.package_banks.set_followed_for(banks);
    }

    /// Whether this node is a query-only member of any bank.
    pub fn has_query_only_bank(&self) -> bool {
        self.store.banks().iter().any(|bank| self.catalogue.query_only(&bank.id).is_some())
    }

    /// Whether a search may have to ask holders, or to say that this node's copy of a shard is incomplete.
    pub(crate) fn may_lack_lessons(&self) -> bool {
        self.has_query_only_bank() || self.store.banks().iter().any(|bank| self.engine.has_incomplete_copy(&bank.id))
    }

    /// The error for an id prefix that names no single lesson. `list` never shows a query-only bank's lessons.
    pub fn unresolved(&self, error: FindError) -> ApiError {
        match error {
            FindError::None(prefix) if self.has_query_only_bank() => ApiError::not_found(format!(
                "no lesson id starts with {prefix} on this node: if the lesson is in a query-only bank, first find it \
                 by its text with 'folklore recall'; otherwise see 'folklore list'"
            )),
            error => api::unresolved(error),
        }
    }

    /// The lessons for any of `files` that are stored, or cached for one of `banks`, each with the specificity of its
    /// pattern. The caller must check each.
    pub(crate) fn lessons_for_files(&self, banks: &[BankId], files: &[String]) -> BTreeMap<LessonId, usize> {
        let mut found = self.paths.find(&self.catalogue, files);
        if !files.is_empty() {
            for lesson in banks.iter().flat_map(|bank| self.catalogue.cached_with_tag(bank, |tag| tag == PATHS_TAG)) {
                if let Some(specificity) = best_specificity(&lesson, files) {
                    found.insert(lesson.id(), specificity);
                }
            }
        }
        found
    }

    /// Indexes the path patterns of all lessons, so that the next hook does not have to.
    pub fn index_paths(&self) {
        self.paths.prepare(&self.catalogue);
    }

    /// The pins and approvals of a bank's curators.
    pub fn decisions(&self, bank: &BankInfo) -> ApiResult<Arc<Decisions>> {
        self.decisions.get(&self.store, &self.catalogue, bank)
    }

    /// The periods whose grades the banks' rollbacks have set aside.
    pub fn set_aside(&self) -> ApiResult<SetAside> {
        let mut periods = SetAside::default();
        for bank in self.store.banks().into_iter().filter(has_decisions) {
            periods.set(bank.id, self.decisions(&bank)?.rollbacks.in_force());
        }
        Ok(periods)
    }

    /// How much this node's lessons for a bank lose. A declaration that cannot be read relaxes nothing.
    pub fn strictness(&self, bank: &BankId) -> Strictness {
        let info = self.bank_info(bank).filter(|info| self.may_relax_redaction(info));
        let is_private = info.as_ref().is_some_and(|info| !info.is_public());
        match info.and_then(|info| self.decisions(&info).ok()) {
            Some(decisions) if !decisions.customer_data.is_possible => Strictness::SecretsOnly,
            Some(decisions) if is_private && decisions.removes_only_identifiers() => Strictness::Identifiers,
            Some(decisions) if decisions.corrections.keeps_words() => Strictness::CorrectionWords,
            _ => Strictness::CustomerData,
        }
    }

    /// What a bank's policy says about its runs. A policy that cannot be read counts as the stricter one.
    pub fn bank_use(&self, bank: &BankId) -> BankUse {
        let Some(info) = self.bank_info(bank) else { return BankUse::General };
        let is_closed = self.catalogue.roster(bank).is_some_and(|roster| roster.is_closed());
        let has_customers = self.decisions(&info).ok().is_none_or(|decisions| {
            let declaration = decisions.customer_data;
            declaration.is_declared() && declaration.is_possible || decisions.removes_only_identifiers()
        });
        if is_closed || has_customers { BankUse::Fleet } else { BankUse::General }
    }

    /// Whether this node is a curator of the bank.
    pub fn curates(&self, bank: &BankId) -> bool {
        self.catalogue.roster(bank).is_some_and(|roster| roster.role(&self.me).curator)
    }

    pub fn is_fleet_bank(&self, bank: &BankId) -> bool {
        self.bank_use(bank) == BankUse::Fleet
    }

    /// Whether a bank's declaration about customers' data counts here. A public bank's owner speaks only for itself.
    pub fn may_relax_redaction(&self, bank: &BankInfo) -> bool {
        let is_owner = || self.catalogue.roster(&bank.id).is_some_and(|roster| roster.owners().contains(&self.me));
        !local_bank::is_local(bank) && (!bank.is_public() || is_owner())
    }

    /// The takeovers and recorded ends of a bank's runs.
    pub fn lineage(&self, bank: &BankId) -> ApiResult<HandoverChain> {
        let roster = self.catalogue.roster(bank).unwrap_or_else(|| Arc::new(Roster::new(self.me)));
        Ok(HandoverChain { handovers: self.decisions.handovers(&self.store, bank)?, roster })
    }

    /// What this node has told a bank about the runs that it has erased.
    pub fn own_erased_runs(&self, bank: &BankId) -> ApiResult<Vec<ErasedRuns>> {
        self.decisions.erased_runs(&self.store, bank, &self.me)
    }

    /// What each member has told a private bank about its agents' mistakes.
    pub fn mistake_entries(&self, bank: &BankId) -> ApiResult<BTreeMap<AuthorId, SiteEntries>> {
        match self.catalogue.roster(bank) {
            Some(roster) if self.is_private(bank) => self.decisions.mistakes(&self.store, bank, &roster),
            _ => Ok(BTreeMap::new()),
        }
    }

    /// Reads the decisions of all banks, so that the next briefing does not have to. That briefing reports any error.
    pub fn index_decisions(&self) {
        for bank in self.store.banks() {
            let _ = self.decisions(&bank);
        }
    }

    /// The lessons that have a trigger phrase in `text`, each with those phrases. Lessons of other projects than
    /// `projects` come last. The caller must check that they may be given.
    pub fn triggered_by(&self, text: &Haystack, projects: &[String]) -> impl Iterator<Item = (Lesson, Vec<String>)> {
        let ids = self.catalogue.phrase_candidates(text, projects);
        ids.into_iter().take(MAX_EXAMINED).filter_map(move |id| {
            let lesson = self.catalogue.lesson(&id).ok()??;
            let phrases: Vec<String> = text.phrases_of(&lesson).into_iter().map(str::to_owned).collect();
            if phrases.is_empty() { None } else { Some((lesson, phrases)) }
        })
    }
}
