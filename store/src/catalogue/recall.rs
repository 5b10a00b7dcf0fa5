//! Recall over the local banks and the lessons that peers returned.
//!
//! Error signature matches come first, also [across frameworks](super::tool_match), then similar lessons.
//! If the query is tool output, a similar lesson must also
//! [quote or describe](super::error_match) the error, or [share rare names](super::name_match) with it.
//! Finally, [later versions](super::versions) move ahead.

use std::{cell::LazyCell, collections::BTreeSet};

use folklore_fixes::ErrorSignature;
use folklore_protocol::{BankId, Lesson, LessonId, LessonKind, Record, State};

use super::{
    Explained, Hit, Offered, Query, QueryOptions, Recalled, RemoteHits,
    embedders::prepare,
    error_match::ErrorMatcher,
    excluded_tasks,
    index::Index,
    keys::{Key, is_recovery},
    name_match::{STRICT_THRESHOLD, THRESHOLD},
    rescan::{apply_scan_results, find_secrets, matching_rule},
    search::{MAX_HITS_PER_AUTHOR_SET, RemoteLessons, Search},
    secret_in,
    shortlist::{Embedded, FirstStage},
    term_corpus::TermCorpora,
    versions::{is_taught_directly, latest_first},
};
use crate::{
    search::{
        embed::Embedder,
        recall::{
            CandidateCache, EmptyReason, ExternalVectors, HitSource, Keys, QueryReading, Ranked, Scored, TASK_KINDS,
            is_gated,
        },
    },
    storage::error::ReadError,
};

/// The minimum number of similar lessons that are checked against an error line.
const ERROR_CANDIDATES: usize = 16;
/// How many lessons are checked against each cause of a failure. They are chosen by the cause's rarest terms.
const NAME_CANDIDATES: usize = 8;
/// A strict query needs this multiple of the relevance threshold, which rejects other topics but not near misses.
const STRICT_FACTOR: f32 = 1.35;

/// Whether a query without a recognised error is also taken as a task.
#[derive(Clone, Copy, PartialEq)]
enum Scope {
    Errors,
    All,
}

pub(super) fn recall_each(index: &Index, query: &str, options: &[QueryOptions], offered: &[Offered]) -> Vec<Recalled> {
    let mut offers: Vec<&Offered> = offered.iter().collect();
    offers.retain(|offer| !index.read().is_withdrawn(&index.store, &offer.lesson.id()));
    recall_among(index, &Query::new(query), options, &remote_lessons(index, offers))
}

pub(super) fn recall_output(index: &Index, query: &Query, options: &QueryOptions, remote: &RemoteHits) -> Vec<Hit> {
    answer(index, query, options, &judged_lessons(index, query, remote), None, Scope::Errors, None).hits
}

pub(super) fn recall_query(
    index: &Index,
    query: &Query,
    options: &[QueryOptions],
    remote: &RemoteHits,
) -> Vec<Recalled> {
    recall_among(index, query, options, &judged_lessons(index, query, remote))
}

fn recall_among(index: &Index, query: &Query, options: &[QueryOptions], remote: &RemoteLessons<'_>) -> Vec<Recalled> {
    let external = index.active_embedder();
    let prepared = external.as_deref().map(|embedder| {
        let pairs = remote.offers.iter().zip(&remote.texts);
        let keys: Vec<_> = pairs.map(|(offer, text)| (offer.lesson.task.as_str(), text.as_str())).collect();
        prepare(embedder, &query.passages, &keys)
    });
    let (prepared, fallback) = match prepared.transpose() {
        Ok(prepared) => (prepared, None),
        Err(error) => (None, Some(error)),
    };
    let answer_one = |options: &QueryOptions| {
        let mut recalled = answer(index, query, options, remote, prepared.as_ref(), Scope::All, None);
        if remote.statistics.iter().any(|group| group.documents > 0) {
            let local = answer(index, query, options, &RemoteLessons::default(), prepared.as_ref(), Scope::All, None);
            restore_local(&mut recalled, local.hits, options.k.max(1));
        }
        recalled.fallback.clone_from(&fallback);
        if fallback.is_some() && recalled.reason == Some(EmptyReason::BelowThreshold) {
            // The configured embedder might have found a lesson.
            recalled.reason = Some(EmptyReason::EmbedderUnavailable);
        }
        if options.explain {
            let embedder = if prepared.is_some() { external.as_deref() } else { None };
            explain(index, &mut recalled, query, remote, embedder);
        }
        recalled
    };
    options.iter().map(answer_one).collect()
}

pub(super) fn search(
    index: &Index,
    bank: &BankId,
    query: &str,
    hits: usize,
) -> Result<Vec<(Record, Lesson)>, ReadError> {
    let found = search_for_peer(
        index,
        &Query::new(query),
        &QueryOptions { k: hits, bank: Some(*bank), ..QueryOptions::default() },
    );
    let with_record = |lesson: Lesson| Some((teaching(index, &lesson.id(), Some(bank))?, lesson));
    Ok(found.into_iter().take(hits).filter_map(with_record).collect())
}

/// Up to `k` task lessons and `k` procedures, alternating, unless `options` names the kinds.
pub(super) fn search_for_peer(index: &Index, query: &Query, options: &QueryOptions) -> Vec<Lesson> {
    // Members of a public bank must not cause calls to a paid embedding service.
    let is_private = options.bank.and_then(|bank| index.is_public(&bank)) == Some(false);
    let prepared = match index.active_embedder() {
        Some(embedder) if is_private => prepare(&*embedder, &query.passages, &[]).ok(),
        _ => None,
    };
    let mut groups =
        if options.kinds.is_empty() { vec![TASK_KINDS, &[LessonKind::Procedure]] } else { vec![&options.kinds[..]] };
    groups.retain(|kinds| kinds.iter().any(|kind| index.read().has(*kind)));
    let mut ranked = Vec::new();
    for kinds in groups {
        let options = QueryOptions { kinds: kinds.to_vec(), ..options.clone() };
        let candidates = CandidateCache::default();
        let search = |options: &QueryOptions| {
            answer(index, query, options, &RemoteLessons::default(), prepared.as_ref(), Scope::All, Some(&candidates))
        };
        let mut hits = search(&options).hits;
        // The peer measures the best hit's lead over the next ones of all shards, whether or not they pass the gate.
        let is_for_task = !query.is_output() && kinds != [LessonKind::Procedure];
        let needs_lead = query.is_from_peer && is_for_task && is_gated(options.min_score);
        let ungated = QueryOptions { min_score: Some(0.0), ..options.clone() };
        if needs_lead && hits.len() < options.k {
            let mut next = search(&ungated).hits;
            next.retain(|other| hits.iter().all(|hit| hit.lesson.id() != other.lesson.id()));
            hits.extend(next);
            hits.truncate(options.k);
        }
        ranked.extend(hits.into_iter().enumerate());
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, hit)| hit.lesson).collect()
}

pub(super) fn teaching(index: &Index, id: &LessonId, bank: Option<&BankId>) -> Option<Record> {
    let inner = index.read();
    let number = match bank {
        Some(bank) => inner.number(bank)?,
        None => inner.entry(id)?.best_view(None)?.bank_number,
    };
    let teaching = inner.claim_summary(&index.store, number, id).teaching?;
    let mut cached = bank.and_then(|bank| inner.cache.get(bank, id)).into_iter().flat_map(|entry| &entry.records);
    if let Some(record) = cached.find(|record| record.id() == teaching) {
        return Some(record.clone());
    }
    index.reads.record(&index.store, &teaching).unwrap_or_else(|error| {
        tracing::error!(%error, lesson = %id, "cannot read the record that teaches a lesson");
        None
    })
}

/// Drops duplicates and lessons that have a secret or were forgotten here.
fn remote_lessons<'a>(index: &Index, mut offers: Vec<&'a Offered>) -> RemoteLessons<'a> {
    let mut seen = BTreeSet::new();
    offers.retain(|offer| {
        let id = offer.lesson.id();
        !index.store.is_forgotten(&id) && secret_in(&offer.lesson).is_none() && seen.insert(id)
    });
    RemoteLessons { texts: offers.iter().map(|offer| offer.lesson.text()).collect(), offers, ..Default::default() }
}

fn judged_lessons<'a>(index: &Index, query: &Query, hits: &'a RemoteHits) -> RemoteLessons<'a> {
    let lessons = remote_lessons(index, hits.iter().map(|hit| &hit.offer).collect());
    RemoteLessons { judged: Some(hits), statistics: hits.statistics(query), ..lessons }
}

/// Searches, with a pause for the re-ranker during which the catalogue is unlocked.
///
/// Searches again if the current redaction rules quarantine a lesson in the result.
fn answer(
    index: &Index,
    query: &Query,
    options: &QueryOptions,
    remote: &RemoteLessons<'_>,
    prepared: Option<&ExternalVectors>,
    scope: Scope,
    candidates: Option<&CandidateCache>,
) -> Recalled {
    let required_error = if is_gated(options.min_score) { query.output_error() } else { None };
    // A long lesson that quotes the error may miss the relevance threshold, so the error check replaces it.
    let widened = required_error.map(|_| QueryOptions {
        k: options.k.max(ERROR_CANDIDATES),
        min_score: Some(0.0),
        ..options.clone()
    });
    let mut may_rerank = true;
    let mut embedded: Option<Embedded> = None;
    loop {
        let inner = index.read();
        let search = Search {
            index,
            inner: &inner,
            query,
            options,
            remote,
            only: inner.only(options),
            excluded_tasks: excluded_tasks(&options.exclude_tasks),
            prepared,
            corpora: TermCorpora::default(),
            candidates,
        };
        if let Some(recalled) = by_signature_alone(&search) {
            return recalled;
        }
        let first_stage = if std::mem::take(&mut may_rerank) { FirstStage::of(&search) } else { None };
        let ranked = match first_stage {
            Some(FirstStage::Open(shortlist)) => {
                drop(inner);
                embedded = shortlist.embed();
                continue;
            }
            Some(FirstStage::Decided(ranked)) => Some(ranked),
            None => embedded.take().and_then(|embedded| embedded.into_ranking(&search)),
        };
        let ranked = ranked.unwrap_or_else(|| search.rank(widened.as_ref().unwrap_or(options)));
        let chosen = ranked.hits.iter().chain(&ranked.nearest).filter_map(Scored::slot);
        let mut to_hide = find_secrets(index, &inner.pending_rescan(chosen));
        if to_hide.is_empty() {
            return assemble(&search, ranked, required_error, scope);
        }
        // Rescan the whole candidate pool now, instead of one replacement per iteration.
        let pool = inner.pending_rescan(ranked.pool.into_iter());
        drop(inner);
        to_hide.extend(find_secrets(index, &pool));
        apply_scan_results(index, &to_hide);
    }
}

/// Adds per-field scores to the explained lessons. The external embedder is called with no lock held.
fn explain(
    index: &Index,
    recalled: &mut Recalled,
    query: &Query,
    remote: &RemoteLessons<'_>,
    external: Option<&dyn Embedder>,
) {
    let hits = recalled.hits.iter_mut().filter_map(|hit| Some((&hit.lesson, hit.explained.as_mut()?)));
    let nearest = recalled.nearest.iter_mut().map(|(lesson, explained)| (&*lesson, explained));
    let (lessons, explanations): (Vec<&Lesson>, Vec<&mut Explained>) = hits.chain(nearest).unzip();
    let texts: Vec<String> = lessons.iter().map(|lesson| lesson.text()).collect();
    let keys: Vec<_> = lessons.iter().zip(&texts).map(|(l, text)| (l.task.as_str(), text.as_str())).collect();
    // If the embedder fails now, explain without cosines.
    let vectors = external.map(|embedder| prepare(embedder, &query.passages, &keys).unwrap_or_default());
    let externals = remote.externals(|_| true);
    let scores = index.read().ranker.passage_keys(&query.passages, &keys, &externals, vectors);
    for (explained, keys) in explanations.into_iter().zip(scores) {
        explained.keys = keys;
    }
}

/// The term statistics that peers send are unverified, and must not hide stored lessons. A `local` hit, found without
/// them, goes before the first remote hit with a lower cosine, which no statistics can affect.
fn restore_local(recalled: &mut Recalled, local: Vec<Hit>, k: usize) {
    for hit in local {
        let id = hit.lesson.id();
        if includes(&recalled.hits, id) {
            continue;
        }
        let is_weaker = |other: &Hit| other.peer.is_some() && other.dense.zip(hit.dense).is_some_and(|(a, b)| a < b);
        let at = match recalled.hits.iter().position(is_weaker) {
            Some(at) if hit.state != State::Disputed => at,
            _ => recalled.hits.len(),
        };
        recalled.hits.insert(at, hit);
        recalled.reason = None;
        recalled.nearest = None;
    }
    recalled.hits.truncate(k);
}

/// Whether a lesson is one of the hits, or is folded into one.
fn includes(hits: &[Hit], id: LessonId) -> bool {
    hits.iter().any(|hit| hit.lesson.id() == id || hit.also.contains(&id))
}

/// The result, if matches of the main signature fill it and need no similarity score.
fn by_signature_alone(search: &Search<'_>) -> Option<Recalled> {
    if search.options.explain || search.options.min_score.is_some() {
        return None;
    }
    let (main_tags, _) = search.query.tags();
    let tag = main_tags.first()?;
    let hits = search.signature_hits(tag);
    // Beyond the per-author cap, similar lessons may displace signature matches.
    if search.options.k.max(1) > hits.len().min(MAX_HITS_PER_AUTHOR_SET) {
        return None;
    }
    let mut hits = latest_first(search, search.take_best(hits.into_iter()), 0.0);
    hits.truncate(search.options.k.max(1));
    let embedder = search.prepared.map_or(search.inner.ranker.identity(), |prepared| &prepared.embedder);
    let query = QueryReading { embedder: Some(embedder.clone()), ..QueryReading::default() };
    // A correction without the signature is scored relative to the similarity ranking.
    let is_complete = hits.iter().all(|hit| hit.lesson.tags.contains(tag));
    is_complete.then(|| Recalled { hits, query, ..Recalled::default() })
}

/// Combines signature matches with the similarity ranking.
fn assemble(search: &Search<'_>, ranked: Ranked, required_error: Option<&ErrorSignature>, scope: Scope) -> Recalled {
    let (main, others) = search.query.tags();
    let [main, others] = [main, others].map(|tags| tags.iter().flat_map(|tag| search.signature_hits(tag)));
    // Lazy, so that no similar lesson is read if signature matches fill the result.
    let similar = std::iter::once_with(|| {
        let known = known_hits(search, &ranked);
        let named = hits_by_names(search, &ranked);
        match required_error {
            Some(error) => {
                let [quoting, describing] = hits_about(search, &ranked, error);
                [known, quoting, named, describing].concat()
            }
            None if scope == Scope::Errors && search.query.output_error().is_none() => [known, named].concat(),
            None if search.query.is_output() => [known, named, hits_for_task(search, &ranked)].concat(),
            None => [known, hits_for_task(search, &ranked), named].concat(),
        }
    });
    let mut seen = BTreeSet::new();
    let wrapped = std::iter::once_with(|| search.tool_error_hits());
    let all = main.chain(wrapped.flatten()).chain(similar.flatten()).chain(others);
    let mut hits = search.take_best(all.filter(|hit| seen.insert(hit.lesson.id())));
    let ids: BTreeSet<LessonId> = hits.iter().map(|hit| hit.lesson.id()).collect();
    hits.iter_mut().for_each(|hit| hit.also.retain(|id| !ids.contains(id)));
    let mut hits = latest_first(search, hits, ranked.query.best_bm25);
    hits.truncate(search.options.k.max(1));

    let mut nearest = None;
    let mut reason = None;
    if hits.is_empty() {
        if search.options.explain {
            nearest = nearest_miss(search, &ranked);
        }
        let from_ranking = if required_error.is_none() { ranked.reason } else { None };
        reason = Some(empty_reason(search, from_ranking));
    }
    Recalled { hits, reason, embedder_error: ranked.embedder_error, fallback: None, query: ranked.query, nearest }
}

/// For an empty result, the lesson that came closest to being a hit.
fn nearest_miss(search: &Search<'_>, ranked: &Ranked) -> Option<(Lesson, Explained)> {
    let scored = ranked.nearest.or(ranked.hits.first().copied())?;
    Some((search.lesson(scored.source)?, Explained { scored, keys: Keys::default() }))
}

/// The relevant lessons, merged by score with the fixes for commands that the task names.
fn hits_for_task(search: &Search<'_>, ranked: &Ranked) -> Vec<Hit> {
    let Search { query, options, .. } = search;
    // Any log shares some words with a lesson of its project.
    let is_log = query.is_output() && query.text().contains('\n') && query.failure().is_some();
    let is_strict = is_gated(options.min_score) && (query.is_strict || is_log);
    let has_margin = |scored: &Scored| scored.gate.reached >= STRICT_FACTOR * scored.gate.bar;
    let is_wanted = |scored: &Scored| !is_strict || has_margin(scored);
    search.preload_hits(ranked, is_wanted);
    let relevant = search.read_hits(ranked, is_wanted);
    let mut hits = search.take_best(relevant.map(|(hit, _)| hit));
    for fix in search.command_hits(ranked.query.best_bm25) {
        if !includes(&hits, fix.lesson.id()) {
            hits.insert(hits.iter().position(|hit| hit.score < fix.score).unwrap_or(hits.len()), fix);
        }
    }
    hits
}

/// The undisputed lessons that the caller knows to answer the query. They score like signature matches.
fn known_hits(search: &Search<'_>, ranked: &Ranked) -> Vec<Hit> {
    let eligible = LazyCell::new(|| search.inner.eligible(search.options, &search.excluded_tasks));
    let slots = search.query.answers.iter().filter_map(|id| search.inner.slot(id)).filter(|it| eligible.contains(*it));
    let hits = slots.filter_map(|slot| rescored(search, ranked, HitSource::Slot(slot), 1.0));
    hits.filter(|hit| hit.state != State::Disputed).collect()
}

/// The lessons that share enough rare names with the query's failure, best first.
fn hits_by_names(search: &Search<'_>, ranked: &Ranked) -> Vec<Hit> {
    let Search { inner, options, remote, query, .. } = search;
    if !is_gated(options.min_score) {
        return Vec::new();
    }
    let Some(failure) = query.failure() else { return Vec::new() };
    let eligible = inner.without_recoveries(inner.eligible(options, &search.excluded_tasks));
    let nearest = |text| inner.ranker.nearest_by_rare_words(text, NAME_CANDIDATES, Some(&eligible));
    let mut sources: BTreeSet<HitSource> = failure.probes().flat_map(nearest).map(HitSource::Slot).collect();
    let is_admitted = |lesson: &Lesson| !is_recovery(lesson) && search.admits_remote(lesson, options);
    let offers = remote.offers.iter().enumerate().filter(|(_, offer)| is_admitted(&offer.lesson));
    sources.extend(offers.map(|(at, _)| HitSource::External(at)));
    let bank = failure.frequencies(inner.ranker.words(), remote.statistics.iter().map(|it| it.documents).sum());
    let threshold = if query.is_strict { STRICT_THRESHOLD } else { THRESHOLD };
    let hit = |source: HitSource| {
        // Evidence of `THRESHOLD` scores 0.5, like a moderately similar lesson.
        let score = |evidence: f32| (evidence >= threshold).then(|| evidence / (evidence + THRESHOLD));
        let lesson = search.lesson(source)?;
        let hit = rescored(search, ranked, source, score(failure.evidence(&lesson, false, &bank))?)?;
        (!is_extracted(&hit) || score(failure.evidence(&lesson, true, &bank)).is_some()).then_some(hit)
    };
    let mut hits: Vec<Hit> = sources.into_iter().filter_map(hit).collect();
    hits.sort_by(|a, b| b.score.total_cmp(&a.score).then(a.lesson.id().cmp(&b.lesson.id())));
    hits
}

/// The hit for a lesson that was not found by similarity, with `score` in place of its similarity.
fn rescored(search: &Search<'_>, ranked: &Ranked, source: HitSource, score: f32) -> Option<Hit> {
    let is_clean = source.slot().is_none_or(|slot| matching_rule(search.index, search.inner, slot).is_none());
    if !is_clean {
        return None;
    }
    let scored = search.score(source, ranked.query.best_bm25)?;
    let hit = search.hit(&Scored { fused: score, score: score * scored.weight, ..scored })?;
    search.options.min_score.is_none_or(|min| hit.score >= min).then_some(hit)
}

fn is_extracted(hit: &Hit) -> bool {
    hit.standing.evidence.iter().any(|evidence| evidence.attempts > 0 && !is_taught_directly(evidence))
}

/// The ranked lessons that quote `error`, and those that describe it.
fn hits_about(search: &Search<'_>, ranked: &Ranked, error: &ErrorSignature) -> [Vec<Hit>; 2] {
    let matcher = ErrorMatcher::new(error);
    let mut quoting = Vec::new();
    let mut describing = Vec::new();
    // Most candidates fail on their text, and then their claims need not be read.
    let may_answer = |scored: &Scored| {
        let is_about_error = |lesson: Lesson| {
            matcher.is_quoted_in(&lesson) || scored.relevant && matcher.is_described_by(&lesson, false)
        };
        search.options.min_score.is_none_or(|min| scored.score >= min)
            && search.lesson(scored.source).is_some_and(is_about_error)
    };
    for (hit, scored) in search.read_hits(ranked, may_answer) {
        if matcher.is_quoted_in(&hit.lesson) {
            quoting.push(hit);
        } else if scored.relevant && matcher.is_described_by(&hit.lesson, is_extracted(&hit)) {
            describing.push(hit);
        }
    }
    [quoting, describing]
}

fn empty_reason(search: &Search<'_>, from_ranking: Option<EmptyReason>) -> EmptyReason {
    let inner = search.inner;
    let is_known = |tag: &String| inner.keys.slots(Key::tag(tag)).any(|slot| inner.shown.contains(slot));
    if search.has_nothing_in_scope() {
        EmptyReason::BankEmpty
    } else if search.query.tags().0.iter().any(is_known) {
        EmptyReason::Filtered
    } else {
        from_ranking.unwrap_or(EmptyReason::BelowThreshold)
    }
}
