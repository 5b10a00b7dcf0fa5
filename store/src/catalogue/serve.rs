//! A holder's answers. They contain only lessons, claims and counts of the bank that was asked for.

use std::collections::BTreeSet;

use folklore_fixes::tags::TRIGGERS;
use folklore_protocol::{BankId, Lesson, LessonId, LessonKind, Record, Search, SearchHits, TermStatistics};

use super::{
    Query, QueryOptions, history, index::Index, is_hidden, listing::claims_page, phrase_match, recall::search_for_peer,
    remote::statistics::report, secret_in, tags::tagged, task_key, term_corpus::TermCorpus,
};
use crate::{
    lesson_class::LessonMark,
    phrases::Haystack,
    search::{
        index::{dense::SlotSet, lexical::Statistics},
        recall::TASK_KINDS,
    },
};

/// Corrections, and pitfalls, of a project that are added to the matches.
const PROJECT_LESSONS: usize = 8;
/// Matches that take precedence over those.
const LEADING_MATCHES: usize = 6;
/// Lessons with a phrase in the query that precede the matches.
const PHRASE_MATCHES: usize = 12;
/// The lessons that are read to find those.
const PHRASE_CANDIDATES: usize = 128;
/// A project's lessons with phrases that follow the matches. A member caches them for the texts that it never sends.
const PROJECT_PHRASE_LESSONS: usize = 32;
/// The rivals that are sent with one lesson.
const MAX_RIVALS: usize = 8;
/// The replacement claims in one answer. They take about half of the room for context.
const MAX_LINEAGE_RECORDS: usize = 32;

pub(super) fn serve_search(index: &Index, bank: &BankId, search: &Search, leading: &[LessonId]) -> SearchHits {
    let _span = tracing::info_span!("serve", ?bank).entered();
    let is_public = index.is_public(bank) == Some(true);
    let is_wanted = |lesson: &Lesson| {
        !search.exclude_tasks.contains(&task_key(&lesson.task))
            && (!search.injectable_only || index.assess(bank, &lesson.id()).is_some_and(|it| it.injectable(is_public)))
    };
    let load = |id: &LessonId| {
        index.assess(bank, id).filter(|assessment| !is_hidden(assessment.state))?;
        index.read_lesson(id).filter(|lesson| secret_in(lesson).is_none() && is_wanted(lesson))
    };
    let mut found = SearchHits::default();
    let mut lessons: Vec<Lesson> = leading.iter().filter_map(load).collect();
    lessons.extend(matches(index, bank, search, &is_wanted, &mut found.statistics));
    if search.takes_context {
        for lesson in std::mem::take(&mut lessons) {
            let ids = history::read(index, bank, |history, is_current| history.rivals(&lesson.id(), is_current));
            let rivals: Vec<Lesson> = ids.iter().filter_map(load).take(MAX_RIVALS).collect();
            if !rivals.is_empty() {
                found.rivals.insert(lesson.id(), rivals.iter().map(Lesson::id).collect());
            }
            lessons.push(lesson);
            lessons.extend(rivals);
        }
        found.context = lineages(index, bank, &lessons);
    }
    found.lessons = with_records(index, bank, lessons);
    found
}

/// The claims by which the leading `lessons` replaced others, each once.
fn lineages(index: &Index, bank: &BankId, lessons: &[Lesson]) -> Vec<Record> {
    let mut seen = BTreeSet::new();
    let records = lessons.iter().flat_map(|lesson| history::lineage(index, bank, &lesson.id(), MAX_LINEAGE_RECORDS));
    records.filter(|record| seen.insert(record.id())).take(MAX_LINEAGE_RECORDS).collect()
}

/// The lessons that a search finds, the most important first. Also fills in the bank's `statistics`.
fn matches(
    index: &Index,
    bank: &BankId,
    search: &Search,
    is_wanted: &impl Fn(&Lesson) -> bool,
    statistics: &mut [TermStatistics; 2],
) -> Vec<Lesson> {
    let wanted = search.hits as usize;
    let mut options = QueryOptions {
        k: wanted,
        bank: Some(*bank),
        min_score: search.ungated.then_some(0.0),
        kinds: search.kinds.clone(),
        domain: search.domain.clone(),
        exclude: search.exclude.clone(),
        ..QueryOptions::default()
    };
    let by_phrase: Vec<Lesson> =
        phrase_matches(index, search, &options).filter(is_wanted).take(PHRASE_MATCHES).collect();
    if wanted == 0 {
        return by_phrase;
    }
    let query = Query::from_search(search);
    let mut lessons = search_for_peer(index, &query, &options);
    if lessons.len() >= wanted && !lessons.iter().all(is_wanted) {
        options.k += Search::MAX_ITEMS;
        lessons = search_for_peer(index, &query, &options);
    }
    lessons = lessons.into_iter().filter(is_wanted).take(2 * wanted).collect();

    let mut extra = Vec::new();
    for (statistics, kinds) in statistics.iter_mut().zip([TASK_KINDS, &[LessonKind::Procedure]]) {
        let (counted, best) = survey(index, &query, &options, kinds);
        *statistics = counted;
        extra.extend(best.and_then(|id| index.read_lesson(&id)).filter(|lesson| secret_in(lesson).is_none()));
    }
    let mut to_cache = Vec::new();
    if let Some(project) = search.project.as_deref() {
        let of = |kinds| QueryOptions { k: PROJECT_LESSONS, kinds, ..options.clone() };
        let corrections = tagged(index, &index.read(), &[project, LessonMark::Instruction.tag()], &of(Vec::new()));
        let pitfalls = tagged(index, &index.read(), &[project], &of(vec![LessonKind::Pitfall]));
        extra.extend(corrections.into_iter().chain(pitfalls).map(|listed| listed.lesson));
        let best = QueryOptions { k: PROJECT_PHRASE_LESSONS, ..options.clone() };
        to_cache = tagged(index, &index.read(), &[project, TRIGGERS], &best);
    }
    // The end of the list may not fit a message.
    let weaker = lessons.split_off(lessons.len().min(LEADING_MATCHES));
    lessons.extend(extra.into_iter().filter(is_wanted).chain(weaker));
    lessons.extend(to_cache.into_iter().map(|listed| listed.lesson).filter(is_wanted));
    [by_phrase, lessons].concat()
}

/// The lessons with a phrase in the query's text, those of its project first.
fn phrase_matches(index: &Index, search: &Search, options: &QueryOptions) -> impl Iterator<Item = Lesson> {
    let text = Haystack::new(&search.text);
    let ids = phrase_match::stored(&index.read(), &text, search.project.as_slice(), options);
    let lessons = ids.into_iter().take(PHRASE_CANDIDATES).filter_map(move |id| index.read_lesson(&id));
    lessons.filter(move |lesson| !text.phrases_of(lesson).is_empty() && secret_in(lesson).is_none())
}

/// Each lesson once, with the records that a member needs to judge it.
fn with_records(index: &Index, bank: &BankId, lessons: Vec<Lesson>) -> Vec<(Lesson, Vec<Record>)> {
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    for lesson in lessons.into_iter().filter(|it| seen.insert(it.id())) {
        let records = key_records(index, bank, &lesson.id());
        if records.iter().any(|record| record.claim().body().is_some()) {
            found.push((lesson, records));
        }
    }
    found
}

/// The statistics of a bank's lessons of some kinds, and the one with the best BM25, by which scores are divided.
fn survey(
    index: &Index,
    query: &Query,
    options: &QueryOptions,
    kinds: &[LessonKind],
) -> (TermStatistics, Option<LessonId>) {
    let (inner, terms) = (index.read(), query.passages.terms());
    let mut group = inner.of_kinds(kinds);
    group.keep(inner.recallable(options.bank.as_ref()).unwrap_or(&SlotSet::default()));
    if group.is_empty() {
        return Default::default();
    }
    let mut eligible = group.clone();
    eligible.keep(&inner.eligible(options, &BTreeSet::new()));
    let words = inner.ranker.words();
    let counted = words.statistics(terms, TermCorpus::of(&inner, group).borrowed());
    let best = words.search_bounded(&words.weigh(terms, &[]), 1, Some(&eligible));
    let best = best.first().and_then(|(slot, _)| inner.entries.id(*slot));
    (report(terms, &Statistics { eligible: eligible.len(), ..counted }), best)
}

pub(super) fn changed_claims(
    index: &Index,
    bank: &BankId,
    lessons: &[(LessonId, u32)],
) -> Vec<(LessonId, u32, Vec<Record>)> {
    let changed = lessons.iter().filter_map(|(id, known)| {
        let total = u32::try_from(claims_page(index, bank, id, 0, 0).ok()?.1).unwrap_or(u32::MAX);
        (total != *known).then(|| (*id, total, key_records(index, bank, id)))
    });
    changed.collect()
}

/// Empty if one is unreadable, because that one may be a withdrawal.
fn key_records(index: &Index, bank: &BankId, id: &LessonId) -> Vec<Record> {
    let Some((assessment, roster)) = index.assess(bank, id).zip(index.roster(bank)) else { return Vec::new() };
    let records = assessment.key_records(&roster).into_iter().map(|id| index.store.record(&id).ok()?);
    records.collect::<Option<_>>().unwrap_or_default()
}
