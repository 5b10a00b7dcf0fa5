//! The recall service: searches local banks and the holders of query-only banks, or of all banks.

use std::{panic::resume_unwind, slice, sync::Arc, thread, time::Instant};

use folklore_protocol::{BankId, Lesson, LessonId, LessonKind, Standing, message::MAX_NEAR_BYTES};
use folklore_store::{
    catalogue::{Explained, Hit, Query, Recalled, RemoteHits, RemoteLesson, Wish},
    search::recall::TASK_KINDS,
    storage::runs::log::{Lease, RunInfo},
};

use crate::{
    api::{self, Answer, ApiError},
    banks::{
        archive::stored_forms,
        blocking::{BlockingPool, wait},
        peer_query::{deadline_ms, outgoing},
        service::Banks,
        shards::Shards,
        views::{to_standing, to_view},
    },
    learning::teaching::Teacher,
    privacy::sanitize::redacted,
    recall::{
        Approvals, Audience, Candidate, Library, Recipients,
        deliveries::Deliveries,
        embedders::{Embedders, to_embedder},
        network_recall::{Gathered, Plan, Policy, RERANK_EXPLICIT, Responses},
        results::TrialRun,
    },
    stats::metrics::Metrics,
    timing,
};

/// Default diversity when recalling for several attempts.
const ATTEMPTS_DIVERSITY: f32 = 0.5;
/// With at least this many hits, a second thread helps to check them for danger.
const CONCURRENT_HITS: usize = 6;

/// A validated request.
struct Lookup {
    query: Query,
    options: Wish,
    /// Whether procedures are ranked apart, so that they do not compete with task lessons.
    is_step: bool,
    /// The run that the hits are recorded in.
    lease: Option<Lease>,
}

pub(crate) struct Recall {
    pub(super) banks: Arc<Banks>,
    pub(super) approvals: Approvals,
    pub(super) library: Library,
    pub(super) embedders: Arc<Embedders>,
    pub(super) deliveries: Arc<Deliveries>,
    pub(super) teacher: Teacher,
    pub(super) metrics: Arc<Metrics>,
    pub(super) pool: BlockingPool,
}

impl Recall {
    /// Serves a `recall` request, and measures its latency.
    pub async fn answer(self: &Arc<Self>, request: api::RecallRequest) -> Answer<api::RecallResponse> {
        let is_network = request.scope == api::Scope::Network;
        let began = Instant::now();
        let response = self.deliver(request).await?;
        self.metrics.recalled(is_network || !response.peers.asked.is_empty(), began.elapsed());
        Ok(response)
    }

    /// Recalls and updates the usage statistics. A request for explanations comes from a person, and is not counted.
    pub(super) async fn deliver(self: &Arc<Self>, request: api::RecallRequest) -> Answer<api::RecallResponse> {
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

    pub(super) async fn recall(self: &Arc<Self>, request: api::RecallRequest) -> Answer<api::RecallResponse> {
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
    pub(super) fn for_resume(&self, task: &str, options: Wish, lease: &Lease) -> Answer<api::RecallResponse> {
        let lookup = Lookup { query: Query::new(task), options, is_step: false, lease: Some(lease.clone()) };
        let responses = wait(self.plan(&lookup, api::Scope::Local, None).ask(&self.banks.engine));
        self.rank(lookup, responses)
    }

    fn prepare(&self, mut request: api::RecallRequest) -> Answer<(Plan, Lookup)> {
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
        let options = Wish {
            exclude: lease.as_ref().map(|lease| self.deliveries.delivered(lease)).transpose()?.unwrap_or_default(),
            k: request.k,
            min_score: request.min_score,
            bank,
            kinds: request.kinds,
            domain: request.domain,
            diversity: request.diverse.unwrap_or(0.0),
            exclude_tasks: request.exclude_tasks.iter().flat_map(|task| stored_forms(task)).collect(),
            explain: request.explain,
        };
        let lookup = Lookup { query, options, is_step, lease };
        Ok((self.plan(&lookup, request.scope, request.deadline_ms), lookup))
    }

    fn plan(&self, Lookup { query, options, .. }: &Lookup, scope: api::Scope, within_ms: Option<u64>) -> Plan {
        let policy = Policy::Explicit { scope, within_ms: deadline_ms(within_ms) };
        Plan::new(&self.banks.catalogue, self.banks.within(options.bank), query, options, policy)
    }

    /// Ranks local and remote candidates together. Caches the remote hits, so that the caller can show and rate them.
    fn rank(&self, lookup: Lookup, responses: Responses) -> Answer<api::RecallResponse> {
        let Lookup { query, mut options, is_step, lease } = lookup;
        let catalogue = &self.banks.catalogue;
        let query = query.rerank_within(timing::wait(RERANK_EXPLICIT));
        let gathered = responses.judge(catalogue, &query);
        let substituted = self.teacher.fallbacks().substituted();
        let stopped = self.stopped(options.bank, &gathered.hits)?;
        let shards = options.bank.map(|bank| Shards::of(&self.banks.store, &bank));
        options.bank = shards.as_ref().map(Shards::whole_id);
        let with_stopped = options.clone();
        // A person who asks for explanations sees a stopped lesson and a held version too.
        if !options.explain {
            options.exclude.extend(stopped.iter().copied().chain(substituted));
        }
        let of_kinds = |kinds: &[LessonKind]| Wish { kinds: kinds.to_vec(), ..options.clone() };
        let rankings = if is_step {
            vec![of_kinds(&[LessonKind::Procedure]), of_kinds(TASK_KINDS)]
        } else {
            vec![options.clone()]
        };
        let mut ranked = catalogue.recall_query(&query, &rankings, &gathered.hits);
        let mut recalled = ranked.pop().unwrap_or_default();
        if let Some(procedures) = ranked.pop().filter(|procedures| !procedures.hits.is_empty()) {
            recalled.hits.splice(0..0, procedures.hits);
            recalled.reason = None;
        }
        // An agent that gets other lessons is not distracted with this.
        let names_stopped = options.explain || recalled.hits.is_empty();
        let run = lease.as_ref().map(|lease| self.deliveries.leased_run(lease)).transpose()?;
        let run_in_trials = run.as_ref().filter(|run| self.library.runs_trials(&run.bank));
        let mut stopped_hits: Vec<Hit> = if options.explain && !is_step {
            recalled.hits.iter().filter(|hit| stopped.contains(&hit.lesson.id())).cloned().collect()
        } else if names_stopped || run_in_trials.is_some() {
            self.stopped_hits(&query, &with_stopped, &gathered.hits, &stopped)
        } else {
            Vec::new()
        };
        let stop_note = if names_stopped { stop_note(&stopped_hits) } else { None };
        if let Some(run) = run_in_trials {
            self.withhold(run, &mut stopped_hits);
            self.withhold(run, &mut recalled.hits);
        }
        if let Some(lease) = &lease {
            self.deliveries.record(lease, &recalled)?;
        }
        let ids: Vec<LessonId> = recalled.hits.iter().map(|hit| hit.lesson.id()).collect();
        catalogue.cache_used(&gathered.hits, &ids);
        let dangers = self.dangers(&recalled.hits);
        let standings: Vec<Standing> = recalled.hits.iter().map(|hit| hit.standing.clone()).collect();
        let lessons: Vec<Lesson> = recalled.hits.iter().map(|hit| hit.lesson.clone()).collect();
        let mut response = self.to_response(recalled, &gathered, options.explain);
        response.gives_examples =
            run.is_some_and(|run| self.library.has_examples(&run.bank) || self.library.keeps_cases(&run.bank));
        let rerank_note = query.rerank_error().map(|error| format!("not re-ranked: {error}"));
        response.note =
            [response.note, rerank_note, stop_note].into_iter().flatten().reduce(|a, b| format!("{a}; {b}"));
        let banks = catalogue.banks();
        for (((hit, lesson), danger), standing) in response.hits.iter_mut().zip(lessons).zip(dangers).zip(standings) {
            let id = lesson.id();
            hit.held = danger;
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
                // Hits are not filtered, so this one may be a lesson that no agent would be given unasked.
                let assessment = catalogue.assess(&record.bank(), &id);
                reliance.team &= hit.held.is_none() && assessment.is_some_and(|it| it.injectable(!is_private));
                hit.reliance = Some(reliance);
            }
        }
        Ok(response)
    }

    /// The stopped lessons among `remote`, and those of one bank or of all that the caller sees.
    fn stopped(&self, only: Option<BankId>, remote: &RemoteHits) -> Answer<Vec<LessonId>> {
        let mut stopped = Vec::new();
        for RemoteLesson { offer, bank, assessment, .. } in remote.iter() {
            let candidate =
                Candidate { lesson: offer.lesson.clone(), bank: *bank, standing: assessment.standing.clone() };
            if self.library.stops(&candidate) {
                stopped.push(offer.lesson.id());
            }
        }
        for bank in self.banks.within(only) {
            stopped.extend(self.library.stopped(&bank.id, Recipients::ThisNode)?);
        }
        Ok(stopped)
    }

    /// The hits that the query would have if their lessons were not stopped. This is a second search.
    fn stopped_hits(&self, query: &Query, options: &Wish, remote: &RemoteHits, stopped: &[LessonId]) -> Vec<Hit> {
        if stopped.is_empty() {
            return Vec::new();
        }
        let ranked = self.banks.catalogue.recall_query(query, slice::from_ref(options), remote);
        ranked.into_iter().flat_map(|it| it.hits).filter(|hit| stopped.contains(&hit.lesson.id())).collect()
    }

    /// Enters a run in the trials of its hits, and drops those that it is denied.
    fn withhold(&self, run: &RunInfo, hits: &mut Vec<Hit>) {
        let shards = Shards::of(&self.banks.store, &run.bank);
        let ids = hits.iter().map(|hit| hit.lesson.id());
        let mut lessons: Vec<_> = ids.map(|id| (shards.holding(&self.banks.catalogue, &id), id)).collect();
        lessons.retain(|(shard, id)| self.library.may_withhold(shard, id, Recipients::ThisNode));
        let withheld = self.library.withhold(&TrialRun::of(run), lessons);
        hits.retain(|hit| !withheld.contains(&hit.lesson.id()));
    }

    /// Caches the remote rivals too, so that the caller can settle the conflict.
    fn rivals(&self, bank: BankId, lesson: &Lesson, remote: &RemoteHits) -> Vec<api::Rival> {
        let ids = self.banks.catalogue.rivals_among(&bank, lesson, remote);
        if ids.is_empty() {
            return Vec::new();
        }
        self.banks.catalogue.cache_used(remote, &ids);
        let audience = Audience { is_explicit: true, ..Audience::new(Some(bank), api::OtherBanks::None) };
        self.teacher.eligibility(audience).with_remote(remote.clone()).describe_rivals(&lesson.id())
    }

    /// Why each hit is held back, if it is. Judging ten hits takes longer than finding them in most banks.
    fn dangers(&self, hits: &[Hit]) -> Vec<Option<String>> {
        let danger = |hit: &Hit| self.approvals.holds(&hit.lesson).map(|danger| danger.to_string());
        let judge = |hits: &[Hit]| hits.iter().map(danger).collect::<Vec<_>>();
        if hits.len() < CONCURRENT_HITS {
            return judge(hits);
        }
        let (first, second) = hits.split_at(hits.len().div_ceil(2));
        thread::scope(|scope| {
            let Ok(helper) = thread::Builder::new().spawn_scoped(scope, || judge(second)) else { return judge(hits) };
            [judge(first), helper.join().unwrap_or_else(|panic| resume_unwind(panic))].concat()
        })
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
                Some(api::EmptyReason::Filtered) if self.banks.view.bank.is_some() => {
                    Some(api::EmptyReason::BelowThreshold)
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

fn stop_note(stopped_hits: &[Hit]) -> Option<String> {
    let id = stopped_hits.first()?.lesson.id().to_string();
    let id = api::short_id(&id);
    Some(format!(
        "lesson {id} matches, but no agent gets it: its results have stopped it, as `folklore show {id}` explains"
    ))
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

fn validate(request: &api::RecallRequest) -> Answer<()> {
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
