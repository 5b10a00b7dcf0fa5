//! One search under the catalogue's read lock: filters lessons, ranks them and reads the hits.

use std::{
    cell::RefCell,
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicUsize, Ordering},
    thread,
};

use folklore_protocol::{Assessment, AuthorId, Lesson, LessonId, LessonKind, Standing, State, Voice};

use super::{
    Explained, Hit, Listed, Offered, Query, QueryOptions, RemoteHits, RemoteLesson,
    command_match::names_command,
    entries::LessonEntry,
    index::Index,
    keys::{Key, is_recovery},
    secret_in,
    state::Inner,
    tags::{support, tagged},
    task_key,
    term_corpus::{Group, TermCorpora},
    tool_match::for_tool_error,
};
use crate::{
    sameness::is_same_text,
    search::{
        index::{dense::SlotSet, lexical::Statistics},
        recall::{
            CandidateCache, EmptyReason, External, ExternalVectors, HitSource, Keys, Lookups, RankOptions, Ranked,
            Scored, TASK_KINDS, Versions, beside, gate_decided, is_gated,
        },
    },
};

/// The newest slots of one topic in which versions are looked for. A whole corpus may share one title and task.
pub(super) const MAX_TOPIC_SLOTS: usize = 1024;
/// Unproven lessons by one set of other authors get at most this many hits while other candidates remain.
pub(super) const MAX_HITS_PER_AUTHOR_SET: usize = 8;
/// Over-fetch factor for the case that the per-author cap drops hits.
const RANKED_PER_HIT: usize = 2;
/// The number of similar recovery lessons whose command is looked for in a task.
const COMMAND_CANDIDATES: usize = 24;
/// The lessons and the hits from which reading hits is worth several threads, and how many.
const PRELOAD_MIN_LESSONS: usize = 200_000;
const PRELOAD_MIN_HITS: usize = 4;
const PRELOAD_THREADS: usize = 4;

/// The lessons that peers returned and that are not stored here.
#[derive(Default)]
pub(super) struct RemoteLessons<'a> {
    /// [`HitSource::External`] indexes this list.
    pub offers: Vec<&'a Offered>,
    /// The indexed text of each.
    pub texts: Vec<String>,
    pub judged: Option<&'a RemoteHits>,
    /// Of the query-only banks' task lessons and procedures.
    pub statistics: [Statistics; 2],
}

pub(super) struct Search<'a> {
    pub index: &'a Index,
    pub inner: &'a Inner,
    pub query: &'a Query,
    pub options: &'a QueryOptions,
    pub remote: &'a RemoteLessons<'a>,
    /// The numbers of the only banks to search; `None` for all.
    pub only: Option<&'a [u16]>,
    pub excluded_tasks: BTreeSet<u64>,
    /// The vectors of an external embedder, if one is in use.
    pub prepared: Option<&'a ExternalVectors>,
    pub corpora: TermCorpora,
    /// Shared with another search that differs only in its gate.
    pub candidates: Option<&'a CandidateCache>,
}

impl Search<'_> {
    /// Ranks by similarity. Procedures can far outnumber task lessons, so each group has its own term statistics and
    /// threshold.
    pub fn rank(&self, options: &QueryOptions) -> Ranked {
        if !self.has_procedures() {
            return self.rank_in(options, Group::All, true);
        }
        if options.kinds.is_empty() {
            let of = |group: Group| {
                self.rank_in(&QueryOptions { kinds: group.kinds().to_vec(), ..options.clone() }, group, false)
            };
            let both =
                beside(of(Group::Tasks), of(Group::Procedures), rank_limit(options), is_gated(options.min_score));
            // The split by kind is not the caller's filter, so it must not be reported as `Filtered`.
            let whole = |_| self.rank_in(options, Group::All, true).reason.unwrap_or(EmptyReason::BelowThreshold);
            Ranked { reason: both.reason.map(whole), ..both }
        } else if options.kinds.iter().all(|kind| TASK_KINDS.contains(kind)) {
            self.rank_in(options, Group::Tasks, true)
        } else if options.kinds.iter().all(|kind| *kind == LessonKind::Procedure) {
            self.rank_in(options, Group::Procedures, true)
        } else {
            self.rank_in(options, Group::All, true)
        }
    }

    fn has_procedures(&self) -> bool {
        self.inner.has(LessonKind::Procedure)
            || self.remote.statistics[1].documents > 0
            || self.remote.offers.iter().any(|offer| offer.lesson.kind == LessonKind::Procedure)
    }

    /// Like [`Search::rank`], from the ungated ranking of the task lessons and a re-ranker's cosines for the first ones.
    pub fn rescore(&self, lessons: Ranked, cosines: &[f32]) -> Ranked {
        let options = self.options;
        let versions: Versions<'_> = &|source| self.all_versions(source);
        let externals = self.remote.externals(|_| true);
        let rescored = self.inner.ranker.rescore(lessons, cosines, options.min_score, &externals, versions);
        let mut ranked = self.with_procedures(rescored);
        if ranked.hits.is_empty() {
            let eligible = self.inner.eligible(options, &self.excluded_tasks);
            let may_be_filtered =
                eligible.len() + self.inner.ranker.examples < self.inner.ranker.len() || !externals.is_empty();
            // Only a gated ranking finds out whether a filter is to blame.
            let reason = if may_be_filtered { self.rank(options).reason } else { None };
            ranked.reason = reason.or(Some(EmptyReason::BelowThreshold));
        }
        ranked
    }

    /// Like [`Search::rank`], from an ungated ranking of the task lessons that needs no re-ranker.
    pub fn gate(&self, lessons: Ranked) -> Ranked {
        let gated = gate_decided(lessons, self.options.min_score);
        // An empty result needs its reason and its nearest miss.
        if gated.hits.is_empty() { self.rank(self.options) } else { self.with_procedures(gated) }
    }

    /// Adds the procedures to a ranking of the task lessons, unless the caller has chosen the kinds.
    fn with_procedures(&self, lessons: Ranked) -> Ranked {
        let options = self.options;
        if !options.kinds.is_empty() || !self.has_procedures() {
            return lessons;
        }
        let procedures = self.rank(&QueryOptions { kinds: vec![LessonKind::Procedure], ..options.clone() });
        beside(lessons, procedures, rank_limit(options), is_gated(options.min_score))
    }

    /// The lessons with the title and task of `source`, and its rivals. Reads no lesson but that one.
    fn all_versions(&self, source: HitSource) -> Vec<HitSource> {
        let Some(lesson) = self.lesson(source) else { return Vec::new() };
        let inner = self.inner;
        let topic = Key::topic(&lesson);
        let mut slots: Vec<u32> = inner.keys.slots(topic).rev().take(MAX_TOPIC_SLOTS).collect();
        for state in &inner.bank_states {
            let is_current = |id: &LessonId| inner.slot(id).is_some_and(|slot| state.live.contains(slot));
            slots.extend(state.trust.history.rivals(&lesson.id(), is_current).iter().filter_map(|id| inner.slot(id)));
        }
        let remote = self.remote.offers.iter().enumerate().filter(|(_, offer)| Key::topic(&offer.lesson) == topic);
        slots.into_iter().map(HitSource::Slot).chain(remote.map(|(at, _)| HitSource::External(at))).collect()
    }

    /// Ranks with the term statistics of the lessons of the kinds in `group`.
    fn rank_in(&self, options: &QueryOptions, group: Group, blames_filter: bool) -> Ranked {
        let inner = self.inner;
        // If the query names an error, recovery lessons are found by signature only.
        let skip_recoveries = self.query.may_contain_error() && is_gated(self.options.min_score);
        let mut eligible = inner.eligible(options, &self.excluded_tasks);
        let is_filtered = eligible.len() + inner.ranker.examples < inner.ranker.len();
        if skip_recoveries {
            eligible = inner.without_recoveries(eligible);
        }
        let admits = |lesson: &Lesson| !(skip_recoveries && is_recovery(lesson)) && self.admits_remote(lesson, options);
        let are_equivalent = |a, b| self.lesson(a).zip(self.lesson(b)).is_some_and(|(a, b)| is_same_text(&a, &b));
        // Nearly every pair of candidates is compared.
        let tasks = RefCell::new(foldhash::HashMap::default());
        let task_of = |source| *tasks.borrow_mut().entry(source).or_insert_with(|| self.kind_and_task(source));
        let rank_options = RankOptions {
            k: rank_limit(options),
            min_score: options.min_score,
            filter: (eligible.len() < inner.ranker.len()).then_some(&*eligible),
            corpus: self.corpora.get(inner, self.options, group),
            weight: Some(&|slot| if eligible.contains(slot) { self.weight(slot) } else { 0.0 }),
            tie: Some(&|source| self.id(source).map_or([0; 32], |id| id.0)),
            diversity: options.diversity,
            may_fold: Some(&|a, b| task_of(a) == task_of(b)),
            says_same: Some(&are_equivalent),
            prepared: None,
            // A peer is not told why a result is empty.
            blames_filter: blames_filter && !self.query.is_from_peer && (is_filtered || !skip_recoveries),
        };
        let versions: Versions<'_> = &|source| self.all_versions(source);
        let text = |source| self.lesson(source).map(|lesson| format!("{}\n{}", lesson.task, lesson.text()));
        // Many procedures have the same steps, so a lead says little about one.
        let needs_lead = options.kinds != [LessonKind::Procedure] && !self.query.is_from_peer;
        inner.ranker.rank_across(
            &self.query.passages,
            self.prepared,
            &rank_options,
            &self.remote.externals(admits),
            &self.remote.statistics_of(&options.kinds),
            Lookups { versions: needs_lead.then_some(versions), text: Some(&text), candidates: self.candidates },
        )
    }

    /// Scores one lesson on the scale of a ranking whose best BM25 was `best_bm25`.
    pub fn score(&self, source: HitSource, best_bm25: f32) -> Option<Scored> {
        let filter: SlotSet = source.slot().into_iter().collect();
        let options = RankOptions {
            min_score: Some(0.0),
            filter: Some(&filter),
            weight: Some(&|slot| self.weight(slot)),
            blames_filter: false,
            ..RankOptions::default()
        };
        let externals = self.remote.externals(|lesson| Some(lesson.id()) == self.id(source));
        let ranked = self.rank_all_kinds(&options, &externals);
        ranked.hits.first().map(|scored| scored.rescaled(best_bm25, ranked.query.embedded))
    }

    fn rank_all_kinds(&self, options: &RankOptions<'_>, externals: &[External<'_>]) -> Ranked {
        let remote = self.remote.statistics_of(&[]);
        let corpus = self.corpora.get(self.inner, self.options, Group::All);
        let options = RankOptions { corpus, ..*options };
        self.inner.ranker.rank_across(
            &self.query.passages,
            self.prepared,
            &options,
            externals,
            &remote,
            Lookups::default(),
        )
    }

    /// The recovery lessons whose command the task names, scored like [`Search::score`].
    pub fn command_hits(&self, best_bm25: f32) -> Vec<Hit> {
        let has_any =
            self.inner.keys.has(Key::recovery()) || self.remote.offers.iter().any(|offer| is_recovery(&offer.lesson));
        if self.query.reports_failure() || !is_gated(self.options.min_score) || !has_any {
            return Vec::new();
        }
        let eligible = self.inner.eligible(self.options, &self.excluded_tasks);
        let filter = self.inner.keys.recoveries_among(&eligible);
        let options = RankOptions {
            k: COMMAND_CANDIDATES,
            min_score: Some(0.0),
            filter: Some(&filter),
            weight: Some(&|slot| self.weight(slot)),
            tie: Some(&|source| self.id(source).map_or([0; 32], |id| id.0)),
            blames_filter: false,
            ..RankOptions::default()
        };
        let externals = self.remote.externals(|lesson| is_recovery(lesson) && self.admits_remote(lesson, self.options));
        let ranked = self.rank_all_kinds(&options, &externals);
        let is_named = |lesson: Lesson| names_command(self.query.text(), &lesson) && secret_in(&lesson).is_none();
        let named =
            ranked.hits.iter().filter(|scored| scored.bm25 > 0.0 && self.lesson(scored.source).is_some_and(is_named));
        let best_bm25 = best_bm25.max(ranked.query.best_bm25);
        let hits = named.filter_map(|scored| self.hit(&scored.rescaled(best_bm25, ranked.query.embedded)));
        hits.filter(|hit| self.options.min_score.is_none_or(|min| hit.score >= min)).collect()
    }

    /// Up to `k` stored lessons with this tag, and the matching lessons that peers offered, best supported first.
    pub fn signature_hits(&self, tag: &str) -> Vec<Hit> {
        let stored = tagged(self.index, self.inner, &[tag], self.options);
        self.exact_hits(stored, |lesson| lesson.tags.iter().any(|other| other == tag))
    }

    /// Like [`Search::signature_hits`], for the query's error in the wrappers of other frameworks.
    pub fn tool_error_hits(&self) -> Vec<Hit> {
        let Some(error) = self.query.tool_error() else { return Vec::new() };
        let stored = for_tool_error(self.index, self.inner, error, self.options);
        self.exact_hits(stored, |lesson| error.is_answered_by(&lesson.applies_when, &lesson.tags))
    }

    fn exact_hits(&self, stored: Vec<Listed>, is_match: impl Fn(&Lesson) -> bool) -> Vec<Hit> {
        let stored = stored.into_iter().map(|listed| {
            let weight = self.inner.slot(&listed.lesson.id()).map_or(0.0, |slot| self.weight(slot));
            new_hit(listed, weight, None)
        });
        let remote = self.remote.offers.iter().filter(|offer| is_match(&offer.lesson));
        let remote = remote.filter(|offer| self.admits_remote(&offer.lesson, self.options));
        let mut hits: Vec<Hit> = stored.chain(remote.map(|offer| self.remote.hit(offer))).collect();
        hits.retain(|hit| self.options.min_score.is_none_or(|min| hit.score >= min));
        hits.sort_by_key(|hit| Reverse(support(hit.state, &hit.standing)));
        hits
    }

    /// Puts the first `k` ranked lessons that are `wanted` into the cache of recent reads. In a large bank, nearly every
    /// hit is decompressed or even read from disk, so more threads than cores are worth starting.
    pub fn preload_hits(&self, ranked: &Ranked, wanted: impl Fn(&Scored) -> bool) {
        let hits: Vec<&Scored> = ranked.hits.iter().filter(|scored| wanted(scored)).take(self.options.k).collect();
        if self.inner.ranker.len() < PRELOAD_MIN_LESSONS || hits.len() < PRELOAD_MIN_HITS {
            return;
        }
        let next = AtomicUsize::new(0);
        let read = || {
            while let Some(scored) = hits.get(next.fetch_add(1, Ordering::Relaxed)) {
                self.hit(scored);
            }
        };
        thread::scope(|scope| {
            for _ in 1..PRELOAD_THREADS {
                // The other threads do the work of one that cannot be started.
                drop(thread::Builder::new().spawn_scoped(scope, read));
            }
            read();
        });
    }

    /// Reads the ranked lessons that are `wanted` lazily, best first, each with its scores.
    pub fn read_hits<'r>(
        &'r self,
        ranked: &'r Ranked,
        wanted: impl Fn(&Scored) -> bool,
    ) -> impl Iterator<Item = (Hit, &'r Scored)> {
        let hits = ranked.hits.iter().zip(&ranked.folded).filter(move |(scored, _)| wanted(scored));
        hits.filter_map(|(scored, folded)| {
            let also = folded.iter().filter_map(|source| self.id(*source)).collect();
            Some((Hit { also, ..self.hit(scored)? }, scored))
        })
    }

    /// Takes the first `k` hits, applying [`MAX_HITS_PER_AUTHOR_SET`].
    pub fn take_best(&self, candidates: impl Iterator<Item = Hit>) -> Vec<Hit> {
        let k = self.options.k.max(1);
        let mut counts: BTreeMap<Vec<AuthorId>, usize> = BTreeMap::new();
        let (mut hits, mut overflow) = (Vec::new(), Vec::new());
        for (rank, hit) in candidates.enumerate() {
            let count = counts.entry(hit.standing.authors.clone()).or_default();
            *count += 1;
            let is_own = hit.standing.authors.contains(&self.index.me);
            let is_capped = hit.state == State::Unproven && !is_own && !self.is_by_member(&hit);
            let list = if is_capped && *count > MAX_HITS_PER_AUTHOR_SET { &mut overflow } else { &mut hits };
            list.push((rank, hit));
            if hits.len() == k {
                break;
            }
        }
        overflow.truncate(k - hits.len());
        hits.extend(overflow);
        hits.sort_by_key(|(rank, _)| *rank);
        hits.into_iter().map(|(_, hit)| hit).collect()
    }

    /// Whether a vouched member of a private bank taught the hit. Its own node does not cap it, so no other may.
    fn is_by_member(&self, hit: &Hit) -> bool {
        let id = &hit.lesson.id();
        let stored = self.inner.entry(id).and_then(|entry| entry.best_view(self.only)).map(|view| view.bank_number);
        let number = stored.or_else(|| self.inner.number(&self.remote.judged(id)?.bank));
        let Some(number) = number else { return false };
        let bank = &self.inner.bank_states[usize::from(number)];
        let is_vouched = |author: &AuthorId| bank.trust.roster.role(author).voice != Voice::Unvouched;
        !bank.info.is_public() && hit.standing.authors.iter().any(is_vouched)
    }

    pub fn hit(&self, scored: &Scored) -> Option<Hit> {
        let hit = match scored.source {
            HitSource::External(at) => self.remote.hit(self.remote.offers.get(at)?),
            HitSource::Slot(slot) => {
                let (state, standing) = self.inner.best_view(&self.index.store, &self.entry(slot)?, self.only)?;
                new_hit(Listed { lesson: self.lesson(scored.source)?, state, standing }, scored.score, None)
            }
        };
        let has_scores = self.options.explain || self.query.keeps_scores;
        let explained = has_scores.then_some(Explained { scored: *scored, keys: Keys::default() });
        Some(Hit { score: scored.score, dense: scored.dense, lexical: scored.lexical, explained, ..hit })
    }

    /// Whether a remote lesson passes the filters and is not stored in the searched banks.
    pub fn admits_remote(&self, lesson: &Lesson, options: &QueryOptions) -> bool {
        (options.kinds.is_empty() || options.kinds.contains(&lesson.kind))
            && options.domain.as_ref().is_none_or(|domain| *domain == lesson.domain)
            && (self.excluded_tasks.is_empty() || !self.excluded_tasks.contains(&task_key(&lesson.task)))
            && !options.exclude.contains(&lesson.id())
            && self.inner.entry(&lesson.id()).is_none_or(|entry| entry.best_view(self.only).is_none())
    }

    /// Whether the searched banks have no live lesson.
    pub fn has_nothing_in_scope(&self) -> bool {
        let mut searched = self.inner.banks().filter(|(number, _)| self.only.is_none_or(|only| only.contains(number)));
        self.remote.offers.is_empty()
            && self.remote.statistics.iter().all(|group| group.documents == 0)
            && searched.all(|(_, bank)| bank.live.is_empty())
    }

    pub fn lesson(&self, source: HitSource) -> Option<Lesson> {
        match source {
            HitSource::Slot(slot) => self.index.read_lesson(&self.entry(slot)?.id),
            HitSource::External(at) => self.remote.offers.get(at).map(|offer| offer.lesson.clone()),
        }
    }

    fn entry(&self, slot: u32) -> Option<LessonEntry> {
        self.inner.entries.get(slot as usize)
    }

    fn weight(&self, slot: u32) -> f32 {
        self.inner.weight(slot, self.only)
    }

    pub fn id(&self, source: HitSource) -> Option<LessonId> {
        match source {
            HitSource::Slot(slot) => self.entry(slot).map(|entry| entry.id),
            HitSource::External(at) => self.remote.offers.get(at).map(|offer| offer.lesson.id()),
        }
    }

    fn kind_and_task(&self, source: HitSource) -> Option<(LessonKind, u64)> {
        match source {
            HitSource::Slot(slot) => self.entry(slot).map(|entry| (entry.kind, entry.task)),
            HitSource::External(at) => {
                self.remote.offers.get(at).map(|offer| (offer.lesson.kind, task_key(&offer.lesson.task)))
            }
        }
    }
}

impl RemoteLessons<'_> {
    pub fn judged(&self, id: &LessonId) -> Option<&RemoteLesson> {
        self.judged?.get(id)
    }

    /// The lessons as ranker input. Those that are not admitted keep their position but get weight 0.
    pub fn externals(&self, admits: impl Fn(&Lesson) -> bool) -> Vec<External<'_>> {
        let pairs = self.offers.iter().zip(&self.texts).map(|(Offered { lesson, .. }, text)| {
            let weight = self.judged(&lesson.id()).map_or(Assessment::UNPROVEN_FACTOR, |it| it.assessment.weight);
            External { task: &lesson.task, text, weight: if admits(lesson) { weight } else { 0.0 } }
        });
        pairs.collect()
    }

    /// The statistics of the groups that include `kinds`; of both for no kinds.
    fn statistics_of(&self, kinds: &[LessonKind]) -> Statistics {
        let [tasks, procedures] = &self.statistics;
        match (kinds.iter().any(|kind| TASK_KINDS.contains(kind)), kinds.contains(&LessonKind::Procedure)) {
            (true, false) => tasks.clone(),
            (false, true) => procedures.clone(),
            _ => tasks.plus(procedures),
        }
    }

    fn hit(&self, offer: &Offered) -> Hit {
        let Some(RemoteLesson { assessment, .. }) = self.judged(&offer.lesson.id()) else { return unrated_hit(offer) };
        let (lesson, standing) = (offer.lesson.clone(), assessment.standing.clone());
        new_hit(Listed { lesson, state: assessment.state, standing }, assessment.weight, Some(offer.peer))
    }
}

fn rank_limit(options: &QueryOptions) -> usize {
    let k = options.k.max(1);
    if k > MAX_HITS_PER_AUTHOR_SET { k.saturating_mul(RANKED_PER_HIT) } else { k }
}

fn new_hit(Listed { lesson, state, standing }: Listed, score: f32, peer: Option<AuthorId>) -> Hit {
    Hit { lesson, score, dense: None, lexical: 0.0, state, standing, peer, also: Vec::new(), explained: None }
}

/// A lesson that is offered without claims counts as unproven.
fn unrated_hit(offer: &Offered) -> Hit {
    let standing = Standing {
        authors: vec![offer.author],
        taught_by: 1,
        helped: 0,
        hurt: 0,
        disputed: 0,
        endorsed: 0,
        endorsed_by_curator: false,
        withdrawn: false,
        evidence: Vec::new(),
    };
    new_hit(
        Listed { lesson: offer.lesson.clone(), state: State::Unproven, standing },
        Assessment::UNPROVEN_FACTOR,
        Some(offer.peer),
    )
}
