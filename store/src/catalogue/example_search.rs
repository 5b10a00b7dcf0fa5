//! Finds the current [examples](crate::example) that are nearest to a situation.
//!
//! Both indexes nominate a fixed number of candidates, which are read and then ranked by their texts.

mod rivals;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use folklore_protocol::{Assessment, BankId, Lesson, LessonId};

use self::rivals::{Rival, Rivals};
use super::{
    RemoteHits,
    index::Index,
    keys::Key,
    rerank_indexer::stored_vectors,
    reranking::{Request, Vectors},
    rescan::matching_rule,
    shortlist::largest_cosine,
    state::Inner,
};
use crate::{
    example::{Example, Ranking, Sample, Situation, SituationKey, Template},
    run::elide,
    search::{
        embed::{BuiltinEmbedder, Embedder},
        index::{dense::SlotSet, lexical::LexicalQuery},
        recall::is_foreign,
    },
};

const CANDIDATES_BY_VECTOR: usize = 24;
const CANDIDATES_BY_TERMS: usize = 16;
/// The answers to one situation that are compared, the latest to arrive.
const MAX_VERSIONS: usize = 256;
/// The examples that are read for a sample. Several steps of a run may have one prompt.
const MAX_SAMPLED: usize = 2 * Sample::SIZE;
/// What the re-ranker reads of a prompt.
const MAX_RERANKED_BYTES: usize = 1_024;

/// A search for examples.
#[non_exhaustive]
pub struct ExampleQuery<'a> {
    /// A bank, or all its shards.
    pub banks: &'a [BankId],
    /// The reader's project tags. Without any, the examples of every project apply.
    pub projects: &'a [String],
    /// The task that the reader faces.
    pub situation: &'a Situation,
    /// The situation's key, from before any of its text was cut.
    pub key: SituationKey,
    /// How long to wait for the re-ranker.
    pub rerank_within: Duration,
    /// The fixed text that the reader is known to send. The examples may lack it, as those of a table do.
    pub template: Template,
    /// The reader's [agent](crate::example::agent) tags.
    pub work: &'a [String],
    /// Whether the reader may get an example with these tags. No other example competes with those.
    pub admits: &'a (dyn Fn(&[String]) -> bool + Sync),
}

impl<'a> ExampleQuery<'a> {
    /// A query from a reader with no known template or agent.
    pub fn new(banks: &'a [BankId], projects: &'a [String], situation: &'a Situation, rerank_within: Duration) -> Self {
        Self {
            banks,
            projects,
            situation,
            key: situation.key(),
            rerank_within,
            template: Template::default(),
            work: &[],
            admits: &|_| true,
        }
    }
}

/// An example in a bank.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct StoredExample {
    /// The bank or shard that holds it.
    pub bank: BankId,
    /// The lesson as which it is stored.
    pub lesson: Lesson,
    /// What that lesson encodes.
    pub example: Example,
}

impl StoredExample {
    /// `None` if the lesson is no example.
    pub fn of(bank: BankId, lesson: Lesson) -> Option<Self> {
        Some(Self { bank, example: Example::of(&lesson)?, lesson })
    }
}

/// The result of an [`ExampleQuery`].
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct NearestExamples {
    /// With their scores, nearest first.
    pub examples: Vec<(StoredExample, f32)>,
    /// The fixed text of the query's prompt.
    pub template: Template,
}

/// The examples of some banks and projects.
struct Scope<'a> {
    index: &'a Index,
    inner: &'a Inner,
    banks: &'a [BankId],
    slots: SlotSet,
}

impl<'a> Scope<'a> {
    fn new(index: &'a Index, inner: &'a Inner, banks: &'a [BankId], projects: &[String]) -> Self {
        let mut slots = SlotSet::default();
        for state in banks.iter().filter_map(|bank| inner.bank_state(bank)) {
            slots.add(&state.examples);
        }
        if !projects.is_empty() {
            let tags = projects.iter().map(String::as_str).chain([""]);
            let of_projects: SlotSet = tags.flat_map(|tag| inner.keys.slots(Key::examples_of(tag))).collect();
            slots.keep(&of_projects);
        }
        Self { index, inner, banks, slots }
    }

    fn bank_of(&self, slot: u32) -> Option<BankId> {
        self.banks.iter().copied().find(|bank| self.inner.bank_state(bank).is_some_and(|it| it.examples.contains(slot)))
    }

    fn read(&self, slot: u32) -> Option<StoredExample> {
        if matching_rule(self.index, self.inner, slot).is_some() {
            return None;
        }
        StoredExample::of(self.bank_of(slot)?, self.index.read_lesson(&self.inner.entries.id(slot)?)?)
    }

    /// The prompts with the lowest ids, which are the same at every site.
    fn sample(&self) -> Sample {
        let lowest = self.inner.entries.ascending(LessonId([0; 32]), |slot| self.slots.contains(*slot));
        let examples = lowest.take(MAX_SAMPLED.min(self.slots.len())).filter_map(|slot| self.read(slot));
        let mut sample = Sample::default();
        sample.fill(examples.map(|it| it.example.situation.prompt));
        sample
    }

    fn key_of(&self, slot: u32) -> Option<SituationKey> {
        Some(SituationKey(self.inner.entries.get(slot as usize)?.task))
    }

    /// The slots of the answers to a situation that may be given.
    fn answers(&self, key: SituationKey) -> Vec<u32> {
        let versions = self.inner.keys.slots(Key::situation(key)).rev().filter(|slot| self.slots.contains(*slot));
        versions.take(MAX_VERSIONS).collect()
    }

    /// Reads the records of these answers, to compare them with each other and with those that holders have `sent`.
    fn rivals(&self, key: SituationKey, slots: &[u32], sent: Vec<Rival>) -> Rivals {
        let read = |slot: &u32| {
            let stored = self.read(*slot)?;
            let bank = self.inner.number(&stored.bank)?;
            let standing = self.inner.claim_summary(&self.index.store, bank, &stored.lesson.id()).standing?;
            Rival::new(stored, &standing)
        };
        Rivals::new(key, sent.into_iter().chain(slots.iter().filter_map(read)).collect())
    }

    /// The situations that have several answers.
    fn all_rivals(&self) -> BTreeMap<SituationKey, Rivals> {
        let mut keys = Vec::from_iter(self.slots.iter().filter_map(|slot| self.key_of(slot)));
        keys.sort_unstable();
        let repeated = keys.chunk_by(PartialEq::eq).filter(|equal| equal.len() > 1).map(|equal| equal[0]);
        repeated.map(|key| (key, self.rivals(key, &self.answers(key), Vec::new()))).collect()
    }

    /// The situations that either index finds near `varying`.
    fn nominate(&self, varying: &Situation) -> BTreeSet<SituationKey> {
        let group = self.inner.in_domain(&self.slots, &varying.group());
        if group.len() <= CANDIDATES_BY_VECTOR + CANDIDATES_BY_TERMS {
            return group.iter().filter_map(|slot| self.key_of(slot)).collect();
        }
        let words = self.inner.ranker.words();
        let terms = LexicalQuery::new(&varying.search_terms());
        let weighed = words.weigh(&terms, &[]);
        let mut keys = self.best(CANDIDATES_BY_TERMS, |count| words.search_bounded(&weighed, count, Some(&group)));
        let embedded = BuiltinEmbedder::new().embed(&[&varying.search_text()]).unwrap_or_default();
        for vector in embedded.iter().flatten() {
            let vectors = self.inner.ranker.own_vectors();
            keys.extend(self.best(CANDIDATES_BY_VECTOR, |count| vectors.search_in(vector, count, &group)));
        }
        keys
    }

    /// An index breaks ties by the order of arrival, so more hits are fetched than kept.
    fn best(&self, count: usize, search: impl FnOnce(usize) -> Vec<(u32, f32)>) -> BTreeSet<SituationKey> {
        let hits = search(3 * count).into_iter();
        let mut hits: Vec<_> = hits.filter_map(|(slot, score)| Some((self.key_of(slot)?, score))).collect();
        hits.sort_by(|a, b| b.1.total_cmp(&a.1).then(a.0.cmp(&b.0)));
        hits.dedup_by_key(|(key, _)| *key);
        hits.into_iter().take(count).map(|(key, _)| key).collect()
    }

    /// The current answers to `keys` and to the situations that holders have sent, ordered by key. A table has the
    /// query's situation under `bare_key`, without its template.
    fn candidates(
        &self,
        mut keys: BTreeSet<SituationKey>,
        mut remote: RemoteExamples,
        query: &ExampleQuery<'_>,
        bare_key: SituationKey,
    ) -> Vec<StoredExample> {
        keys.extend(remote.keys());
        keys.remove(&bare_key);
        keys.insert(query.key);
        let best = |key: SituationKey| {
            let mut slots = self.answers(key);
            let mut sent = remote.remove(&key).unwrap_or_default();
            if key == query.key && key != bare_key {
                slots.extend(self.answers(bare_key));
                sent.extend(remote.remove(&bare_key).unwrap_or_default());
            }
            let is_admitted = |stored: &StoredExample| (query.admits)(&stored.lesson.tags);
            match slots[..] {
                [only] if sent.is_empty() => self.read(only).filter(is_admitted),
                _ => {
                    slots.retain(|slot| self.read(*slot).as_ref().is_some_and(is_admitted));
                    sent.retain(|it| is_admitted(&it.stored));
                    self.rivals(key, &slots, sent).best_for(query.work)
                }
            }
        };
        keys.into_iter().filter_map(best).collect()
    }

    /// `None` also if the example was embedded with a template that was not known yet.
    fn reranker_vectors(&self, stored: &StoredExample, template: &Template) -> Option<Vectors> {
        let task = &stored.lesson.task;
        if template.strip(task) != *task {
            return None;
        }
        stored_vectors(self.inner.reranker.as_ref()?, self.inner, self.inner.slot(&stored.lesson.id())?)
    }
}

/// The answers that holders have sent for each situation.
type RemoteExamples = BTreeMap<SituationKey, Vec<Rival>>;

fn remote_examples(query: &ExampleQuery<'_>, remote: &RemoteHits) -> RemoteExamples {
    let mut found = RemoteExamples::new();
    for hit in remote.examples() {
        if let Some(stored) = StoredExample::of(hit.bank, hit.offer.lesson.clone())
            && hit.assessment.injectable(false)
            && stored.lesson.domain == query.situation.group()
            && (query.projects.is_empty() || stored.example.project.iter().all(|tag| query.projects.contains(tag)))
        {
            found.entry(stored.example.key).or_default().extend(Rival::new(stored, &hit.assessment.standing));
        }
    }
    found
}

pub(super) fn nearest(index: &Index, query: &ExampleQuery<'_>, remote: &RemoteHits) -> NearestExamples {
    let remote = remote_examples(query, remote);
    let prompt = &query.situation.prompt;
    let inner = index.read();
    let scope = Scope::new(index, &inner, query.banks, query.projects);
    let mut template = Template::default();
    if Template::may_be_in(prompt) {
        let mut sample = scope.sample();
        sample.fill(remote.values().flatten().map(|sent| &sent.stored.example.situation.prompt));
        template = sample.template_of(prompt);
        template.add(&query.template);
    }
    let varying = Situation { prompt: template.strip(prompt), ..query.situation.clone() };
    // A template that only the examples suggest may be a sentence that matters.
    let bare = Situation { prompt: query.template.strip_if_long(prompt), ..query.situation.clone() };
    let bare_key = if bare.prompt == *prompt { query.key } else { bare.key() };
    let candidates = scope.candidates(scope.nominate(&varying), remote, query, bare_key);
    let vectors: Vec<Option<Vectors>> = candidates.iter().map(|it| scope.reranker_vectors(it, &template)).collect();
    let reranker = inner.reranker.clone();
    drop(inner);

    let examples: Vec<&Example> = candidates.iter().map(|it| &it.example).collect();
    let mut ranking = Ranking::new(query.situation, &template, &examples);
    if let Some(reranker) = reranker
        && ranking.has_choice()
        && vectors.iter().flatten().count() > 1
        && !is_foreign(&varying.prompt)
    {
        let request = Request::new(query.rerank_within);
        match reranker.query_vectors(&request, &[elide(&varying.prompt, MAX_RERANKED_BYTES)]) {
            Ok(own) => {
                ranking.rescore(&Vec::from_iter(vectors.iter().map(|it| Some(largest_cosine(&own, it.as_ref()?)))))
            }
            Err(error) => reranker.fall_back(&request, error),
        }
    }
    let own_key = if examples.iter().any(|it| it.key == bare_key) { bare_key } else { query.key };
    let examples = ranking.order(own_key).into_iter().map(|(at, score)| (candidates[at].clone(), score)).collect();
    NearestExamples { examples, template }
}

pub(super) fn sample(index: &Index, banks: &[BankId], projects: &[String]) -> Sample {
    let inner = index.read();
    Scope::new(index, &inner, banks, projects).sample()
}

pub(super) fn current_ids(index: &Index, bank: &BankId) -> Vec<LessonId> {
    let inner = index.read();
    let scope = Scope::new(index, &inner, std::slice::from_ref(bank), &[]);
    let all_rivals = scope.all_rivals();
    let current_id = |slot: u32| {
        let id = inner.entries.id(slot)?;
        let rivals = all_rivals.get(&scope.key_of(slot)?);
        rivals.is_none_or(|rivals| rivals.current().any(|it| it.stored.lesson.id() == id)).then_some(id)
    };
    scope.slots.iter().filter_map(current_id).collect()
}

pub(super) fn contested(index: &Index, bank: &BankId) -> Vec<(LessonId, Vec<LessonId>)> {
    let inner = index.read();
    let scope = Scope::new(index, &inner, std::slice::from_ref(bank), &[]);
    scope.all_rivals().values().flat_map(Rivals::contested).collect()
}

pub(super) fn of_mixed_releases(index: &Index, bank: &BankId) -> Vec<SituationKey> {
    let inner = index.read();
    let scope = Scope::new(index, &inner, std::slice::from_ref(bank), &[]);
    scope.all_rivals().into_iter().filter(|(_, rivals)| rivals.mix_releases()).map(|(key, _)| key).collect()
}

pub(super) fn versions(index: &Index, bank: &BankId, key: SituationKey) -> Vec<(StoredExample, Assessment)> {
    let ids: Vec<LessonId> = {
        let inner = index.read();
        inner
            .keys
            .slots(Key::situation(key))
            .rev()
            .filter_map(|slot| inner.entries.id(slot))
            .take(MAX_VERSIONS)
            .collect()
    };
    let read = |id: &LessonId| Some((StoredExample::of(*bank, index.read_lesson(id)?)?, index.assess(bank, id)?));
    ids.iter().filter_map(read).collect()
}
