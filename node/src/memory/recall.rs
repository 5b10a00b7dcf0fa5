//! The recall service: searches local banks and the holders of query-only banks, or of all banks.

use std::{cell::LazyCell, collections::BTreeSet, sync::Arc};

use folklore_protocol::{
    LessonId, LessonKind,
    canonical::{Lines, normalise},
    message::MAX_NEAR_BYTES,
};
use folklore_store::{
    catalogue::{Catalogue, Explained, Query, Recalled, Wish},
    recall::TASK_KINDS,
    redact::{Classes, redact},
    runs::log::Lease,
};

use super::{
    banks::Banks,
    blocking::{BlockingPool, wait},
    deliveries::Deliveries,
    embedders::{Embedders, to_embedder},
    peer_query::{deadline_ms, outgoing},
    views::{to_standing, to_view},
};
use crate::{
    api::{self, Answer, ApiError},
    engine::EngineHandle,
    recall::network_recall::{self, BankSearch, Gathered},
    sanitize::redacted,
    usage::Usage,
};

/// Default diversity when recalling for several attempts.
const ATTEMPTS_DIVERSITY: f32 = 0.5;

/// Groups of lesson kinds that are ranked separately. For a step, procedures do not compete with task lessons.
fn kind_groups(step: bool) -> &'static [Option<&'static [LessonKind]>] {
    if step { &[Some(&[LessonKind::Procedure]), Some(TASK_KINDS)] } else { &[None] }
}

/// The forms in which a task may be stored: verbatim, without credentials, and fully redacted.
pub(super) fn stored_forms(task: &str) -> BTreeSet<String> {
    let task = normalise(task, Lines::Many);
    let clean = [Classes::CREDENTIAL, Classes::ALL].map(|classes| redact(&task, classes).text.into_owned());
    clean.into_iter().chain([task]).collect()
}

pub(super) struct Recall {
    pub catalogue: Arc<Catalogue>,
    pub engine: EngineHandle,
    pub banks: Arc<Banks>,
    pub embedders: Arc<Embedders>,
    pub deliveries: Arc<Deliveries>,
    pub usage: Arc<Usage>,
    pub pool: BlockingPool,
}

impl Recall {
    /// Recalls for an agent, and updates the usage statistics. A request for explanations comes from a person.
    pub async fn deliver(self: &Arc<Self>, request: api::RecallRequest) -> Answer<api::DetailedRecall> {
        let response = self.recall(request.clone()).await?;
        if request.explain {
            return Ok(response);
        }
        let count = move |this: &Self| {
            for hit in &response.hits {
                if let Some(bank) = hit.bank.as_ref().and_then(|id| id.parse().ok()) {
                    this.usage.gave_lesson(bank, &hit.hit.lesson.fields);
                }
            }
            if let (None, Ok(bank)) = (&request.run, this.banks.resolve(request.bank.as_deref())) {
                this.usage.asked(bank.id, &request.task);
            }
            Ok(response)
        };
        self.pool.run(self, count).await
    }

    pub async fn recall(self: &Arc<Self>, mut request: api::RecallRequest) -> Answer<api::DetailedRecall> {
        if let Some(attempts) = request.attempts {
            // Each attempt gets a different lesson.
            request.k = attempts;
            request.diverse = request.diverse.or(Some(ATTEMPTS_DIVERSITY));
        }
        validate(&request)?;
        let task = request.task;
        let query = self.pool.run(self, move |_| Ok(Query::new(&task))).await?;
        if query.text().is_empty() {
            return Err(ApiError::bad_request("the task is empty: say what is to be done"));
        }
        let bank = match (&request.bank, &request.run) {
            (None, Some(run)) => Some(self.banks.of_run(run)?.id),
            (name, _) => self.banks.search_filter(name.as_deref())?,
        };
        // These hints go to the peers of every bank.
        if bank.is_none() && self.engine.shows_work() && self.banks.view.may_affect_node() {
            self.engine.working_on(outgoing(query.text(), MAX_NEAR_BYTES)).await?;
        }
        let explain = request.explain;
        let lease = request.run.as_deref().map(|run| self.banks.lease(run)).transpose()?;
        let exclude = match lease.clone() {
            Some(lease) => self.pool.run(self, move |this| this.deliveries.delivered(&lease)).await?,
            None => Vec::new(),
        };
        let rankings = kind_groups(request.step && request.kinds.is_empty());
        let options = Wish {
            exclude,
            k: request.k,
            min_score: request.min_score,
            bank,
            kinds: request.kinds,
            domain: request.domain,
            diversity: request.diverse.unwrap_or(0.0),
            exclude_tasks: request.exclude_tasks.iter().flat_map(|task| stored_forms(task)).collect(),
            explain,
        };
        let (scope, within_ms) = (request.scope, deadline_ms(request.deadline_ms));
        let plan = move |this: &Self| Ok((this.searches(&query, &options, scope, within_ms), query, options));
        let (searches, query, options) = self.pool.run(self, plan).await?;
        let responses = network_recall::ask(&self.engine, searches).await;
        let recall = move |this: &Self| {
            let gathered = responses.judge(&this.catalogue, &query);
            let of_kinds = |kinds: &Option<&[LessonKind]>| {
                let kinds = kinds.map_or_else(|| options.kinds.clone(), <[LessonKind]>::to_vec);
                Wish { kinds, ..options.clone() }
            };
            let rankings: Vec<Wish> = rankings.iter().map(of_kinds).collect();
            let mut answer: Option<Recalled> = None;
            for mut recalled in this.catalogue.recall_query(&query, &rankings, &gathered.hits) {
                if let Some(before) = answer.take().filter(|before| !before.hits.is_empty()) {
                    recalled.hits.splice(0..0, before.hits);
                    recalled.reason = None;
                }
                answer = Some(recalled);
            }
            let recalled = answer.ok_or_else(|| ApiError::failed("nothing was asked for"))?;
            if let Some(lease) = &lease {
                this.deliveries.record(lease, &recalled)?;
            }
            let ids: Vec<LessonId> = recalled.hits.iter().map(|hit| hit.lesson.id()).collect();
            let mut response = api::DetailedRecall::from(this.respond(recalled, &gathered, explain));
            let unanswered = gathered.unanswered.into_iter();
            response.unanswered = unanswered
                .map(|bank| api::UnansweredBank { bank: bank.id.to_string(), bank_name: bank.name })
                .collect();
            let banks = this.catalogue.banks();
            for (hit, id) in response.hits.iter_mut().zip(ids) {
                hit.error_match = query.matches_signature(&hit.hit.lesson.fields);
                let from_peer =
                    || gathered.hits.get(&id)?.records.iter().find(|it| it.claim().body().is_some()).cloned();
                if let Some(record) = this.catalogue.teaching(&id, bank.as_ref()).or_else(from_peer) {
                    hit.bank = Some(record.bank().to_string());
                    hit.bank_name = banks.iter().find(|bank| bank.id == record.bank()).map(|bank| bank.name.clone());
                    hit.taught_at = Some(api::TimeMs(record.fields().at_ms));
                }
            }
            Ok(response)
        };
        let mut response = self.pool.run(self, recall).await?;
        let short = request.attempts.filter(|attempts| (1..*attempts).contains(&response.hits.len()));
        if let (Some(attempts), None) = (short, &response.note) {
            let found = response.hits.len();
            response.note =
                Some(format!("{found} different lessons for {attempts} attempts: the others go without one"));
        }
        Ok(response)
    }

    /// The lessons for a resumed run's task. Blocks.
    pub fn for_resume(&self, task: &str, options: Wish, lease: &Lease) -> Answer<api::RecallResponse> {
        let query = Query::new(task);
        let searches = self.searches(&query, &options, api::Scope::Local, deadline_ms(None));
        let gathered = wait(network_recall::ask(&self.engine, searches)).judge(&self.catalogue, &query);
        let recalled = self.catalogue.recall_query(&query, &[options], &gathered.hits).pop().unwrap_or_default();
        self.deliveries.record(lease, &recalled)?;
        Ok(self.respond(recalled, &gathered, false))
    }

    /// A search for each query-only bank in scope, and with scope `network` for the others too.
    fn searches(&self, query: &Query, options: &Wish, scope: api::Scope, within_ms: u64) -> Vec<BankSearch> {
        let mut banks = self.banks.all();
        banks.retain(|bank| options.bank.is_none_or(|only| only == bank.id));
        banks.retain(|bank| scope == api::Scope::Network || self.catalogue.query_only(&bank.id).is_some());
        let search = LazyCell::new(|| query.to_search(options));
        banks.into_iter().map(|bank| BankSearch { bank, search: search.clone(), within_ms }).collect()
    }

    /// Caches the remote hits, so that the caller can show and rate them, and builds the response.
    fn respond(&self, recalled: Recalled, gathered: &Gathered, explain: bool) -> api::RecallResponse {
        let ids: Vec<LessonId> = recalled.hits.iter().map(|hit| hit.lesson.id()).collect();
        self.catalogue.cache_used(&gathered.hits, &ids);
        let mut response = self.to_response(recalled, gathered.peers.clone(), explain);
        response.note = gathered.note().into_iter().chain(response.note).reduce(|a, b| format!("{a}; {b}"));
        response
    }

    pub fn to_response(&self, recalled: Recalled, peers: api::AskedPeers, explain: bool) -> api::RecallResponse {
        let query = &recalled.query;
        let explanation = explain.then(|| api::RecallExplanation {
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
        });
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
        api::RecallResponse {
            hits: hits.collect(),
            reason: match recalled.reason {
                // Reporting `Filtered` to a single-bank token would reveal that another bank has a match.
                Some(api::EmptyReason::Filtered) if self.banks.view.bank.is_some() => {
                    Some(api::EmptyReason::BelowThreshold)
                }
                reason => reason,
            },
            embedder: Some(embedder),
            peers,
            note,
            explain: explanation,
        }
    }
}

fn to_explanation(explained: &Explained) -> api::HitExplanation {
    let (scored, keys) = (&explained.scored, &explained.keys);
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
