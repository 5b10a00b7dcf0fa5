//! The recall service: searches local banks and the holders of query-only banks, or of all banks.

mod search;

use std::{collections::BTreeSet, sync::Arc, time::Instant};

use folklore_api::{self as api, ApiError, ApiResult};
use folklore_banks::{
    Banks, BlockingPool, Shards, archive::stored_forms, deadline_ms, outgoing, to_standing, to_view, wait,
};
use folklore_ingest::Teacher;
use folklore_pacing::timing;
use folklore_privacy::redacted;
use folklore_protocol::{BankId, Lesson, LessonId, Standing, message::MAX_NEAR_BYTES};
use folklore_recall::{
    Approvals, Audience, Deliveries, Eligibility, Embedders, Gathered, Library, RERANK_EXPLICIT, Recipients, Responses,
    SearchPlan, SearchPolicy, TrialRun, to_embedder,
};
use folklore_run_log::{LessonInReply, LiveRuns};
use folklore_scope::environment::environment_of;
use folklore_stats::Metrics;
use folklore_store::{
    catalogue::{Explained, Query, QueryOptions, Recalled, RemoteHits},
    storage::runs::log::{Lease, RunInfo},
};

use self::search::{Filtered, Reader, Search, Withheld};

/// Default diversity when recalling for several attempts.
const ATTEMPTS_DIVERSITY: f32 = 0.5;
/// Near-duplicates folded into a hit that also count as given.
const MAX_FOLDED: usize = 3;

/// A validated request.
struct Lookup {
    query: Query,
    options: QueryOptions,
    /// Whether procedures are ranked apart, so that they do not compete with task lessons.
    is_step: bool,
    /// The run that the hits are recorded in.
    lease: Option<Lease>,
    reader: Reader,
}

pub struct Recall {
    pub(crate) banks: Arc<Banks>,
    pub(crate) approvals: Approvals,
    pub(crate) library: Library,
    pub(crate) embedders: Arc<Embedders>,
    pub(crate) deliveries: Arc<Deliveries>,
    pub(crate) live_runs: Arc<LiveRuns>,
    pub(crate) teacher: Teacher,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) pool: BlockingPool,
}

impl Recall {
    /// Serves a `recall` request, and measures its latency.
    pub async fn answer(self: &Arc<Self>, request: api::RecallRequest) -> ApiResult<api::RecallResponse> {
        let is_network = request.scope == api::Scope::Network;
        let began = Instant::now();
        let response = self.deliver(request).await?;
        self.metrics.recalled(is_network || !response.peers.asked.is_empty(), began.elapsed());
        Ok(response)
    }

    /// Recalls and updates the usage statistics. A request for explanations comes from a person, and is not counted.
    pub(crate) async fn deliver(self: &Arc<Self>, request: api::RecallRequest) -> ApiResult<api::RecallResponse> {
        let response = self.recall(request.clone()).await?;
        if request.explain {
            return Ok(response);
        }
        let count = move |this: &Self| {
            for hit in &response.hits {
                if let Some(bank) = hit.bank.as_ref().and_then(|id| id.parse().ok()) {
                    this.metrics.usage.gave_lesson(bank, &hit.hit.lesson);
                }
            }
            if let (None, Ok(bank)) = (&request.run, this.banks.resolve(request.bank.as_deref())) {
                this.metrics.usage.asked(bank.id, &request.task);
            }
            Ok(response)
        };
        self.pool.run(self, count).await
    }

    pub(crate) async fn recall(self: &Arc<Self>, request: api::RecallRequest) -> ApiResult<api::RecallResponse> {
        let attempts = request.attempts;
        let (plan, lookup) = self.pool.run(self, move |this| this.prepare(request)).await?;
        let responses = plan.ask(&self.banks.engine).await;
        let mut response = self.pool.run(self, move |this| this.rank(lookup, responses)).await?;
        let found = response.hits.len();
        if let Some(attempts) = attempts
            && (1..attempts).contains(&found)
        {
            let note = format!("{found} different lessons for {attempts} attempts: the others go without one");
            response.note.get_or_insert(note);
        }
        Ok(response)
    }

    /// The lessons for a resumed run's task.
    pub(crate) fn for_resume(
        &self,
        task: &str,
        options: QueryOptions,
        lease: &Lease,
    ) -> ApiResult<api::RecallResponse> {
        let lease = Some(lease.clone());
        let lookup = Lookup { query: Query::new(task), options, is_step: false, lease, reader: Reader::Agent };
        let responses = wait(self.plan(&lookup, api::Scope::Local, None).ask(&self.banks.engine));
        self.rank(lookup, responses)
    }

    fn prepare(&self, mut request: api::RecallRequest) -> ApiResult<(SearchPlan, Lookup)> {
        if let Some(attempts) = request.attempts {
            // Each attempt gets a different lesson.
            request.k = attempts;
            request.diverse = request.diverse.or(Some(ATTEMPTS_DIVERSITY));
        }
        validate(&request)?;
        let query = Query::new(&request.task);
        let bound = self.teacher.history().bound_to(&[], query.error_tags());
        let query = query.with_answers(bound);
        if query.text().is_empty() {
            return Err(ApiError::bad_request("the task is empty: say what is to be done"));
        }
        let bank = match (&request.bank, &request.run) {
            (None, Some(run)) => Some(self.banks.of_run(run)?.id),
            (name, _) => self.banks.search_filter(name.as_deref())?,
        };
        // The peers of every bank see this hint, so a task that is meant for one bank is not sent.
        if bank.is_none() && self.banks.engine.shows_work() && self.banks.view.may_affect_node() {
            wait(self.banks.engine.working_on(outgoing(query.text(), MAX_NEAR_BYTES)))?;
        }
        let lease = request.run.as_deref().map(|run| self.banks.lease(run)).transpose()?;
        let is_step = request.step && request.kinds.is_empty();
        let options = QueryOptions {
            exclude: lease.as_ref().map(|lease| self.given_under(lease)).transpose()?.unwrap_or_default(),
            k: request.k,
            min_score: request.min_score,
            bank,
            kinds: request.kinds,
            domain: request.domain,
            diversity: request.diverse.unwrap_or(0.0),
            exclude_tasks: request.exclude_tasks.iter().flat_map(|task| stored_forms(task)).collect(),
            exclude_tag: None,
            explain: request.explain,
        };
        let is_for_person = (request.include_withheld || request.explain) && lease.is_none();
        let reader = if is_for_person { Reader::Person } else { Reader::Agent };
        let lookup = Lookup { query, options, is_step, lease, reader };
        Ok((self.plan(&lookup, request.scope, request.deadline_ms), lookup))
    }

    /// The lessons that the holder of a lease has had. Fails if the lease is no longer current.
    fn given_under(&self, lease: &Lease) -> ApiResult<Vec<LessonId>> {
        self.live_runs.with_recorded(&self.deliveries.leased_run(lease)?, |run| Ok(run.given()))
    }

    /// Notes lessons that the holder of a lease gets outside the advice for a step.
    pub(crate) fn give(&self, lease: &Lease, ids: &[LessonId]) -> ApiResult<()> {
        self.deliveries.record_ids(lease, ids)?;
        let info = self.deliveries.leased_run(lease)?;
        self.live_runs.with_recorded(&info, |run| {
            run.give("recall", &info.bank, ids.iter().copied().map(LessonInReply::from));
            Ok(())
        })
    }

    fn plan(&self, Lookup { query, options, .. }: &Lookup, scope: api::Scope, within_ms: Option<u64>) -> SearchPlan {
        let policy = SearchPolicy::Explicit { scope, within_ms: deadline_ms(within_ms) };
        SearchPlan::new(&self.banks.catalogue, self.banks.within(options.bank), query, options, policy)
    }

    /// Ranks local and remote candidates together. Caches the remote hits, so that the caller can show and rate them.
    fn rank(&self, lookup: Lookup, responses: Responses) -> ApiResult<api::RecallResponse> {
        let Lookup { query, mut options, is_step, lease, reader } = lookup;
        let catalogue = &self.banks.catalogue;
        let query = query.rerank_within(timing::wait(RERANK_EXPLICIT));
        let gathered = responses.judge(catalogue, &query);
        let run = lease.as_ref().map(|lease| self.deliveries.leased_run(lease)).transpose()?;
        let environment = run.as_ref().map_or(self.banks.view.environment.name(), |run| environment_of(&run.tags));
        let eligibility = self.eligibility(options.bank, environment).with_remote(gathered.hits.clone());
        let shards = options.bank.map(|bank| Shards::of(&self.banks.store, &bank));
        options.bank = shards.as_ref().map(Shards::whole_id);
        options.exclude.extend(self.library.routine_ids());
        let shows_all = reader == Reader::Person && options.explain;
        if !shows_all {
            options.exclude.extend(self.teacher.fallbacks().substituted());
        }
        let search = Search {
            catalogue,
            approvals: &self.approvals,
            eligibility: &eligibility,
            query: &query,
            remote: &gathered.hits,
            is_step,
            reader,
        };
        let Filtered { mut recalled, withheld } = search.run(options.clone());
        let mut withheld_note = None;
        // An agent that gets other lessons is not distracted with this.
        if options.explain || recalled.hits.is_empty() {
            withheld_note = withheld.first().map(Withheld::note);
        }
        if let Some(run) = run.as_ref().filter(|run| self.library.runs_trials(&run.bank)) {
            self.enter_trials(run, withheld.iter().filter(|it| it.is_stopped()).map(|it| it.id));
            let denied = self.enter_trials(run, recalled.hits.iter().map(|hit| hit.lesson.id()));
            recalled.hits.retain(|hit| !denied.contains(&hit.lesson.id()));
        }
        let ids: Vec<LessonId> = recalled.hits.iter().map(|hit| hit.lesson.id()).collect();
        catalogue.cache_used(&gathered.hits, &ids);
        if let Some(lease) = &lease {
            let mut given = Vec::new();
            for hit in &recalled.hits {
                given.push(hit.lesson.id());
                given.extend(hit.also.iter().copied().take(MAX_FOLDED));
            }
            self.give(lease, &given)?;
        }
        let standings: Vec<Standing> = recalled.hits.iter().map(|hit| hit.standing.clone()).collect();
        let lessons: Vec<Lesson> = recalled.hits.iter().map(|hit| hit.lesson.clone()).collect();
        let mut response = self.to_response(recalled, &gathered, options.explain);
        response.gives_examples =
            run.is_some_and(|run| self.library.has_examples(&run.bank) || self.library.keeps_cases(&run.bank));
        let rerank_note = query.rerank_error().map(|error| format!("not re-ranked: {error}"));
        response.note =
            [response.note, rerank_note, withheld_note].into_iter().flatten().reduce(|a, b| format!("{a}; {b}"));
        let banks = catalogue.banks();
        for ((hit, lesson), standing) in response.hits.iter_mut().zip(lessons).zip(standings) {
            let id = lesson.id();
            self.approvals.note_need(id);
            hit.held = self.approvals.holds(&lesson).map(|danger| danger.to_string());
            hit.error_match = query.matches_signature(&hit.hit.lesson.fields);
            let from_peer = || gathered.hits.get(&id)?.records.iter().find(|it| it.claim().body().is_some()).cloned();
            let shard = shards.as_ref().map(|shards| shards.holding(catalogue, &id));
            if let Some(record) = catalogue.teaching(&id, shard.as_ref()).or_else(from_peer) {
                hit.bank = Some(record.bank().to_string());
                hit.bank_name = banks.iter().find(|bank| bank.id == record.bank()).map(|bank| bank.name.clone());
                hit.taught_at = Some(api::TimeMs(record.fields().at_ms));
                hit.rivals = self.rivals(record.bank(), &lesson, &gathered.hits);
                let is_private = banks.iter().any(|bank| bank.id == record.bank() && !bank.is_public());
                let mut reliance = self.library.reliance(&record.bank(), &lesson, &standing, is_private);
                reliance.team &= reader == Reader::Agent || eligibility.allows(&id);
                hit.reliance = Some(reliance);
            }
        }
        Ok(response)
    }

    /// The filter for an agent that asks for the lessons of one bank, or of all.
    pub(crate) fn eligibility(&self, only: Option<BankId>, environment: Option<&str>) -> Eligibility<'_> {
        let other_banks = if only.is_some() { api::OtherBanks::None } else { api::OtherBanks::All };
        let audience = Audience::new(only, other_banks).of_any_project_in(environment);
        self.teacher.eligibility(Audience { is_explicit: true, ..audience })
    }

    /// Enters a run in the trials of these lessons, and returns those that it is denied.
    fn enter_trials(&self, run: &RunInfo, ids: impl Iterator<Item = LessonId>) -> BTreeSet<LessonId> {
        let shards = Shards::of(&self.banks.store, &run.bank);
        let mut lessons: Vec<_> = ids.map(|id| (shards.holding(&self.banks.catalogue, &id), id)).collect();
        lessons.retain(|(shard, id)| self.library.may_withhold(shard, id, Recipients::ThisNode));
        self.library.withhold(&TrialRun::of(run), lessons)
    }

    /// Caches the remote rivals too, so that the caller can settle the conflict.
    fn rivals(&self, bank: BankId, lesson: &Lesson, remote: &RemoteHits) -> Vec<api::Rival> {
        let ids = self.banks.catalogue.rivals_among(&bank, lesson, remote);
        if ids.is_empty() {
            return Vec::new();
        }
        self.banks.catalogue.cache_used(remote, &ids);
        self.eligibility(Some(bank), environment_of(&lesson.tags))
            .with_remote(remote.clone())
            .describe_rivals(&lesson.id())
    }

    fn to_response(&self, recalled: Recalled, gathered: &Gathered, explain: bool) -> api::RecallResponse {
        let explanation = if explain { Some(explain_query(&recalled)) } else { None };
        let hits = recalled.hits.into_iter().map(|hit| api::Hit {
            lesson: to_view(&hit.lesson),
            score: hit.score,
            dense: hit.dense.unwrap_or(0.0),
            lexical: hit.lexical,
            standing: to_standing(hit.state, &hit.standing),
            authors: hit.standing.authors.iter().map(ToString::to_string).collect(),
            source: match hit.peer {
                None => "local".to_owned(),
                Some(peer) if peer == self.banks.me => "cache".to_owned(),
                Some(peer) => peer.to_string(),
            },
            also: hit.also.iter().map(ToString::to_string).collect(),
            explain: hit.explained.as_ref().map(to_explanation),
        });
        let by_words = recalled.embedder_error.map(|error| format!("ranked by words only: {error}"));
        let note = by_words.or_else(|| self.embedders.fallback_note(recalled.fallback.as_ref()));
        // Report the embedder that ranked this query; the active one may have changed since.
        let embedder = recalled.query.embedder.as_ref().map_or_else(|| self.embedders.active(), to_embedder);
        let unanswered = gathered.unanswered.iter();
        let unanswered =
            unanswered.map(|it| api::UnansweredBank { bank: it.id.to_string(), bank_name: it.name.clone() });
        api::RecallResponse {
            hits: hits.map(Into::into).collect(),
            reason: match recalled.reason {
                // Reporting `Filtered` to a single-bank token would reveal that another bank has a match.
                Some(folklore_store::search::recall::EmptyReason::Filtered) if self.banks.view.bank.is_some() => {
                    Some(folklore_store::search::recall::EmptyReason::BelowThreshold)
                }
                reason => reason,
            },
            embedder: Some(embedder),
            peers: gathered.peers.clone(),
            note: gathered.note().into_iter().chain(note).reduce(|a, b| format!("{a}; {b}")),
            explain: explanation,
            unanswered: unanswered.collect(),
            gives_examples: false,
        }
    }
}

fn explain_query(recalled: &Recalled) -> api::RecallExplanation {
    let query = &recalled.query;
    api::RecallExplanation {
        lessons: query.lessons as u64,
        mass: query.mass,
        best_bm25: query.best_bm25,
        embedded: query.embedded,
        nearest: recalled.nearest.as_ref().map(|(lesson, explained)| api::Nearest {
            id: lesson.id().to_string(),
            title: redacted(&lesson.title),
            score: explained.scored.score,
            lexical: explained.scored.lexical,
            explain: to_explanation(explained),
        }),
    }
}

fn to_explanation(explained: &Explained) -> api::HitExplanation {
    let scored = &explained.scored;
    let keys = &explained.keys;
    api::HitExplanation {
        task_cosine: keys.task_cosine,
        text_cosine: keys.text_cosine,
        task_bm25: keys.task_bm25,
        text_bm25: keys.text_bm25,
        bm25: scored.bm25,
        fused: scored.fused,
        standing_factor: scored.weight,
        gate: api::GateExplanation {
            coverage: scored.coverage,
            reached: scored.gate.reached,
            bar: scored.gate.bar,
            passes: scored.gate.passes(),
        },
    }
}

fn validate(request: &api::RecallRequest) -> ApiResult<()> {
    if request.k == 0 || request.k > api::MAX_K {
        return Err(ApiError::bad_request(format!("k is 1 to {}", api::MAX_K)));
    }
    if request.min_score.is_some_and(|x| !x.is_finite()) {
        return Err(ApiError::bad_request("min_score is a number, 0 to 1"));
    }
    if request.diverse.is_some_and(|x| !(0.0..=1.0).contains(&x)) {
        return Err(ApiError::bad_request("diverse is a number, 0 to 1"));
    }
    if request.exclude_tasks.len() > api::MAX_EXCLUDED_TASKS {
        return Err(ApiError::bad_request(format!("at most {} tasks are excluded", api::MAX_EXCLUDED_TASKS)));
    }
    if request.task.len() > api::MAX_RECALL_QUERY_BYTES {
        let limit = api::MAX_RECALL_QUERY_BYTES;
        return Err(ApiError::bad_request(format!("the task is longer than {limit} bytes, the limit: shorten it")));
    }
    Ok(())
}
