//! Recall: the lessons nearest to a task, of the banks here and of what peers offered.

use std::{
    borrow::Cow,
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
};

use folklore_protocol::{AuthorId, BankId, Lesson, LessonId, LessonKind, Record, Standing, State};

use super::{
    Catalogue, Explained, Hit, Offered, Recalled, Wish,
    second::prepare,
    secret_in,
    shelf::{Entry, Inner},
    task_key,
};
use crate::{
    embed::Embedder,
    error::ReadError,
    index::{SlotSet, lexical::Corpus},
    learn::{self, merge::Gist},
    recall::{
        EmptyReason, External, Keys, Prepared, RankOptions, Ranked, Scored, Source, TASK_KINDS, beside, is_gated,
    },
    run::Run,
};

/// An unproven lesson from a peer counts like an unproven one held here.
const OFFERED_WEIGHT: f32 = 0.95;
/// Most lessons of one author in an answer where others have some, so that no one author fills it.
const MAX_HITS_PER_AUTHOR_SET: usize = 8;
/// Where authors may be cut, so many times the hits wanted are ranked, so that others take the places.
const RANKED_PER_HIT: usize = 2;

/// What is asked, and the lessons of peers that compete in the answer.
struct Call<'a> {
    catalogue: &'a Catalogue,
    query: &'a str,
    wish: &'a Wish,
    offered: &'a [&'a Offered],
    /// The text of each lesson offered.
    texts: &'a [String],
    /// The number of the only bank that may answer; `None` for all.
    only: Option<u16>,
    /// The tasks whose lessons are left out, by key.
    excluded: BTreeSet<u64>,
    /// Vectors of another space, if that answers.
    prepared: Option<&'a Prepared>,
}

impl Catalogue {
    /// The lessons nearest to a task, of this node's banks and of what peers offered, scored by one measure.
    pub fn recall(&self, query: &str, wish: &Wish, given: &[Offered]) -> Result<Recalled, ReadError> {
        Ok(self.recall_each(query, std::slice::from_ref(wish), given).pop().unwrap_or_default())
    }

    /// As [`Catalogue::recall`], once for each wish. A service that makes the vectors is asked once for all of them.
    pub fn recall_each(&self, query: &str, wishes: &[Wish], given: &[Offered]) -> Vec<Recalled> {
        let offered = &*self.choose_offered(given);
        let texts: &[String] = &offered.iter().map(|o| o.lesson.text()).collect::<Vec<_>>();
        let other = self.answering();
        let asked = other.as_deref().map(|embedder| {
            let keys: Vec<(&str, &str)> =
                offered.iter().zip(texts).map(|(o, text)| (o.lesson.task.as_str(), text.as_str())).collect();
            prepare(embedder, query, &keys)
        });
        let (prepared, fallback) = match asked.transpose() {
            Ok(prepared) => (prepared, None),
            Err(error) => (None, Some(error)),
        };
        let answer = |wish: &Wish| {
            let call = self.call(query, wish, (offered, texts), prepared.as_ref());
            let mut recalled = Recalled { fallback: fallback.clone(), ..self.answer(&call) };
            if recalled.fallback.is_some() && recalled.reason == Some(EmptyReason::BelowThreshold) {
                // The one that was to answer might have found something.
                recalled.reason = Some(EmptyReason::EmbedderUnavailable);
            }
            if wish.explain {
                self.explain(&mut recalled, &call, other.as_deref());
            }
            recalled
        };
        wishes.iter().map(answer).collect()
    }

    fn call<'a>(
        &'a self,
        query: &'a str,
        wish: &'a Wish,
        (offered, texts): (&'a [&'a Offered], &'a [String]),
        prepared: Option<&'a Prepared>,
    ) -> Call<'a> {
        // A bank that is not here has no number and no lessons.
        let only = wish.bank.as_ref().map(|bank| self.read().number(bank).unwrap_or(u16::MAX));
        Call {
            catalogue: self,
            query,
            wish,
            offered,
            texts,
            only,
            excluded: excluded_tasks(&wish.exclude_tasks),
            prepared,
        }
    }

    /// Ranks and reads, once nothing is to be shown that today's redaction rules hide.
    fn answer(&self, call: &Call<'_>) -> Recalled {
        let (inner, ranked) = loop {
            let inner = self.read();
            let ranked = call.rank_by_kind(&inner);
            let chosen = ranked.hits.iter().chain(&ranked.nearest).filter_map(Scored::slot);
            let mut to_hide = self.to_hide(&inner, chosen);
            if to_hide.is_empty() {
                break (inner, ranked);
            }
            // What would take their places may have to be hidden too: all of it is judged now, and not one more in each round.
            let rivals = inner.unjudged_of(ranked.pool.into_iter());
            drop(inner);
            to_hide.extend(self.breaking(&rivals));
            self.take_in_judged(&to_hide);
        };
        let hits = self.build_hits(&inner, call, &ranked);
        let nearest = ranked.nearest.filter(|_| call.wish.explain).and_then(|scored| {
            let (lesson, ..) = self.found(&inner, scored.source, call.offered, call.only)?;
            Some((lesson, Explained { scored, keys: Keys::default() }))
        });
        let reason = if !hits.is_empty() {
            None
        } else if call.has_nothing_in_scope(&inner) {
            Some(EmptyReason::BankEmpty)
        } else {
            ranked.reason.or(Some(EmptyReason::BelowThreshold))
        };
        let (embedder_error, query) = (ranked.embedder_error, ranked.query);
        Recalled { hits, reason, embedder_error, fallback: None, query, nearest }
    }

    /// The lessons offered that compete, each once. What is held here is judged by what is known here; a peer's copy of it adds
    /// nothing.
    fn choose_offered<'o>(&self, offered: &'o [Offered]) -> Vec<&'o Offered> {
        let (inner, mut seen) = (self.read(), BTreeSet::new());
        let is_new = |o: &&Offered| {
            let id = o.lesson.id();
            inner.slot(&id).is_none() && !inner.is_withdrawn(&self.store, &id) && !self.store.is_forgotten(&id)
        };
        offered.iter().filter(is_new).filter(|o| seen.insert(o.lesson.id())).collect()
    }

    /// Reads the lessons that were ranked, until there are as many as were wished for. Of strangers each has a few at most.
    fn build_hits(&self, inner: &Inner, call: &Call<'_>, ranked: &Ranked) -> Vec<Hit> {
        let k = call.wish.k.max(1);
        let mut by_authors: BTreeMap<Vec<AuthorId>, usize> = BTreeMap::new();
        let (mut hits, mut over) = (Vec::new(), Vec::new());
        for (at, scored) in ranked.hits.iter().enumerate() {
            if hits.len() == k {
                break;
            }
            let Some((lesson, state, standing, peer)) = self.found(inner, scored.source, call.offered, call.only)
            else {
                continue;
            };
            let count = by_authors.entry(standing.authors.clone()).or_default();
            *count += 1;
            let only_strangers = standing.authors.binary_search(&self.me).is_err() && state == State::Unproven;
            let is_over = only_strangers && *count > MAX_HITS_PER_AUTHOR_SET;
            let folded = ranked.folded.get(at).into_iter().flatten();
            let also = folded.filter_map(|source| call.id_of(inner, *source)).collect();
            let (score, dense, lexical) = (scored.score, scored.dense, scored.lexical);
            let explained = call.wish.explain.then_some(Explained { scored: *scored, keys: Keys::default() });
            let hit = Hit { lesson, score, dense, lexical, state, standing, peer, also, explained };
            if is_over { over.push((at, hit)) } else { hits.push((at, hit)) }
        }
        // Places that nobody else's take are free for all.
        over.truncate(k - hits.len());
        hits.extend(over);
        hits.sort_by_key(|(at, _)| *at);
        hits.into_iter().map(|(_, hit)| hit).collect()
    }

    /// Adds how near each key is of the lessons that are explained. Takes the lock by itself: the embedder may be slow.
    fn explain(&self, recalled: &mut Recalled, call: &Call<'_>, other: Option<&dyn Embedder>) {
        let lessons = recalled.explained_keys();
        let keys: Vec<(&str, &str)> = lessons.iter().map(|(task, text)| (task.as_str(), text.as_str())).collect();
        // Explained without cosines rather than not at all, should the embedder be gone by now.
        let other = other.filter(|_| call.prepared.is_some());
        let vectors = other.map(|embedder| prepare(embedder, call.query, &keys).unwrap_or_default());
        let externals = call.externals(|_| true);
        let keys = self.read().ranker.keys(call.query, &keys, &externals, vectors.as_ref());
        recalled.add_keys(keys);
    }

    /// A ranked lesson with how it stands, and the peer that offered it.
    fn found(
        &self,
        inner: &Inner,
        source: Source,
        offered: &[&Offered],
        only: Option<u16>,
    ) -> Option<(Lesson, State, Standing, Option<AuthorId>)> {
        match source {
            Source::External(at) => {
                let o = offered.get(at)?;
                let standing = Standing {
                    authors: vec![o.author],
                    taught_by: 1,
                    helped: 0,
                    hurt: 0,
                    disputed: 0,
                    endorsed: 0,
                    endorsed_by_curator: false,
                    withdrawn: false,
                    evidence: Vec::new(),
                };
                Some((o.lesson.clone(), State::Unproven, standing, Some(o.peer)))
            }
            Source::Slot(slot) => {
                let entry = inner.entries.get(slot as usize)?;
                let (state, standing) = inner.best_view(&self.store, entry, only)?;
                Some((self.read_lesson(&entry.id)?, state, standing, None))
            }
        }
    }

    /// Records of one bank that teach the lessons nearest to a query, with the lessons: what a peer is answered with.
    ///
    /// Who asks does not say whether for a whole task or for a step of one, so procedures and the rest take turns.
    pub fn search(&self, bank: &BankId, query: &str, hits: usize) -> Result<Vec<(Record, Lesson)>, ReadError> {
        // Once for both: a service may take seconds. What strangers ask costs this node nothing.
        let is_private = self.banks().iter().any(|held| held.id == *bank && !held.is_public());
        let other = self.answering().filter(|_| is_private);
        let prepared = other.and_then(|embedder| prepare(&*embedder, query, &[]).ok());
        let of = |kinds: &[LessonKind]| {
            let wish = Wish { k: hits, bank: Some(*bank), kinds: kinds.to_vec(), ..Wish::default() };
            self.answer(&self.call(query, &wish, (&[], &[]), prepared.as_ref())).hits.into_iter()
        };
        let (mut lessons, mut procedures) = (of(TASK_KINDS), of(&[LessonKind::Procedure]));
        let turns = std::iter::from_fn(|| {
            let pair = [lessons.next(), procedures.next()];
            pair.iter().any(Option::is_some).then_some(pair)
        });
        let mut out = Vec::new();
        for hit in turns.flatten().flatten().take(hits) {
            let teaching = {
                let inner = self.read();
                inner.number(bank).and_then(|number| inner.said(&self.store, number, &hit.lesson.id()).teaching)
            };
            match teaching.map_or(Ok(None), |id| self.store.record(&id)) {
                Ok(record) => out.extend(record.map(|record| (record, hit.lesson))),
                Err(error) => tracing::error!(%error, "a record that teaches a lesson could not be read"),
            }
        }
        Ok(out)
    }
}

impl Call<'_> {
    fn id_of(&self, inner: &Inner, source: Source) -> Option<LessonId> {
        match source {
            Source::Slot(slot) => inner.entries.get(slot as usize).map(|entry| entry.id),
            Source::External(at) => self.offered.get(at).map(|o| o.lesson.id()),
        }
    }

    fn kind_of(&self, inner: &Inner, source: Source) -> Option<LessonKind> {
        match source {
            Source::Slot(slot) => inner.entries.get(slot as usize).map(|entry| entry.kind),
            Source::External(at) => self.offered.get(at).map(|o| o.lesson.kind),
        }
    }

    /// The lessons offered, as the ranker takes them. Those that are not shown take no place.
    fn externals(&self, is_shown: impl Fn(&Lesson) -> bool) -> Vec<External<'_>> {
        let pairs = self.offered.iter().zip(self.texts);
        let weight = |lesson: &Lesson| if is_shown(lesson) { OFFERED_WEIGHT } else { 0.0 };
        pairs.map(|(o, text)| External { task: &o.lesson.task, text, weight: weight(&o.lesson) }).collect()
    }

    /// How many lessons are ranked: more than are wished for where some may be left out again.
    fn most(&self) -> usize {
        let k = self.wish.k.max(1);
        if k > MAX_HITS_PER_AUTHOR_SET { k.saturating_mul(RANKED_PER_HIT) } else { k }
    }

    /// Whether no lesson that is not withdrawn is in scope. It looks through all of them where all are withdrawn, so only an empty
    /// answer asks.
    fn has_nothing_in_scope(&self, inner: &Inner) -> bool {
        let is_live =
            |e: &Entry| e.views().any(|v| self.only.is_none_or(|only| only == v.shelf) && v.state != State::Withdrawn);
        self.offered.is_empty() && !inner.entries.iter().any(is_live)
    }

    /// Ranks what the wish asks for. Procedures answer the subquestion that a run is on, and there may be thousands of them: they
    /// do not compete with what was learned about whole tasks for the same places and against the same bars.
    fn rank_by_kind(&self, inner: &Inner) -> Ranked {
        let wish = self.wish;
        let offers_any = self.offered.iter().any(|o| o.lesson.kind == LessonKind::Procedure);
        if !inner.has(LessonKind::Procedure) && !offers_any {
            return self.rank(inner, wish, Corpus::All, true);
        }
        let (tasks, steps) = (inner.of_kinds(TASK_KINDS), inner.of_kinds(&[LessonKind::Procedure]));
        // Counted are the fewer.
        let (of_tasks, of_steps) = if tasks.len() < steps.len() {
            (Corpus::Only(&tasks), Corpus::Without(&tasks))
        } else {
            (Corpus::Without(&steps), Corpus::Only(&steps))
        };
        if wish.kinds.is_empty() {
            let of = |kinds: &[LessonKind], corpus| {
                self.rank(inner, &Wish { kinds: kinds.to_vec(), ..wish.clone() }, corpus, false)
            };
            let (lessons, procedures) = (of(TASK_KINDS, of_tasks), of(&[LessonKind::Procedure], of_steps));
            let both = beside(lessons, procedures, self.most(), is_gated(wish.min_score));
            // Each side left the other out, which is no filter that the caller set.
            let whole = |_| self.rank(inner, wish, Corpus::All, true).reason.unwrap_or(EmptyReason::BelowThreshold);
            Ranked { reason: both.reason.map(whole), ..both }
        } else if wish.kinds.iter().all(|kind| TASK_KINDS.contains(kind)) {
            self.rank(inner, wish, of_tasks, true)
        } else if wish.kinds.iter().all(|kind| *kind == LessonKind::Procedure) {
            self.rank(inner, wish, of_steps, true)
        } else {
            self.rank(inner, wish, Corpus::All, true)
        }
    }

    /// Ranks the lessons that `wish` lets through, whose words weigh what they do in `corpus`. `blames_filter`: as
    /// [`RankOptions::blames_filter`].
    fn rank(&self, inner: &Inner, wish: &Wish, corpus: Corpus<'_>, blames_filter: bool) -> Ranked {
        let fits = |lesson: &Lesson| {
            (wish.kinds.is_empty() || wish.kinds.contains(&lesson.kind))
                && wish.domain.as_deref().is_none_or(|d| d == lesson.domain.as_str())
                && (self.excluded.is_empty() || !self.excluded.contains(&task_key(&lesson.task)))
                && !wish.exclude.contains(&lesson.id())
        };
        // What may not be shown must not take a place among the candidates either.
        let open: Cow<'_, SlotSet> = inner.open(wish, &self.excluded);
        let weight = |slot: u32| {
            let Some(entry) = inner.entries.get(slot as usize).filter(|_| open.contains(slot)) else { return 0.0 };
            let views = entry.views().filter(|view| self.only.is_none_or(|only| only == view.shelf));
            views.map(|view| view.weight).fold(0.0, f32::max)
        };
        // One that is held may have come in meanwhile.
        let is_shown =
            |lesson: &Lesson| fits(lesson) && secret_in(lesson).is_none() && inner.slot(&lesson.id()).is_none();
        // A pitfall may have the words of a strategy and say the opposite.
        let may_fold = |a: Source, b: Source| self.kind_of(inner, a) == self.kind_of(inner, b);
        let gists = Gists { call: self, inner, read: RefCell::default() };
        let says_same = |a: Source, b: Source| gists.same(a, b);
        let options = RankOptions {
            k: self.most(),
            min_score: wish.min_score,
            // Where everything is open there is nothing to look up.
            filter: (open.len() < inner.ranker.len()).then_some(&*open),
            corpus,
            weight: Some(&weight),
            tie: Some(&|source| self.id_of(inner, source).map_or([0; 32], |id| id.0)),
            diversity: wish.diversity,
            may_fold: Some(&may_fold),
            says_same: Some(&says_same),
            prepared: self.prepared,
            blames_filter,
        };
        inner.ranker.rank_with(self.query, &options, &self.externals(is_shown))
    }
}

/// What lessons say, of those that are compared word for word.
struct Gists<'a> {
    call: &'a Call<'a>,
    inner: &'a Inner,
    read: RefCell<BTreeMap<Source, Option<Rc<Gist>>>>,
}

impl Gists<'_> {
    /// Whether two lessons say the same: by the rule by which one of them would not be taught beside the other.
    fn same(&self, a: Source, b: Source) -> bool {
        self.of(a).zip(self.of(b)).is_some_and(|(a, b)| a.same(&b))
    }

    fn of(&self, source: Source) -> Option<Rc<Gist>> {
        if let Some(gist) = self.read.borrow().get(&source) {
            return gist.clone();
        }
        let gist = match source {
            Source::External(at) => self.call.offered.get(at).map(|offered| Gist::of(offered.lesson.fields())),
            Source::Slot(slot) => {
                let entry = self.inner.entries.get(slot as usize);
                let lesson = entry.and_then(|entry| self.call.catalogue.read_lesson(&entry.id));
                lesson.map(|lesson| Gist::of(lesson.fields()))
            }
        };
        let gist = gist.map(Rc::new);
        self.read.borrow_mut().insert(source, gist.clone());
        gist
    }
}

impl Recalled {
    /// Task and text of each lesson that is explained, hits first.
    fn explained_keys(&self) -> Vec<(String, String)> {
        let explained = self.hits.iter().filter(|hit| hit.explained.is_some()).map(|hit| &hit.lesson);
        let all = explained.chain(self.nearest.iter().map(|(lesson, _)| lesson));
        all.map(|lesson| (lesson.task.clone(), lesson.text())).collect()
    }

    /// How near each key of what is explained is, in the order of [`Recalled::explained_keys`].
    fn add_keys(&mut self, keys: Vec<Keys>) {
        let hits = self.hits.iter_mut().filter_map(|hit| hit.explained.as_mut());
        let nearest = self.nearest.iter_mut().map(|(_, explained)| explained);
        for (explained, keys) in hits.chain(nearest).zip(keys) {
            explained.keys = keys;
        }
    }
}

/// The keys that lessons of these tasks have: under the task itself, and under the general terms that learning puts it in.
pub(super) fn excluded_tasks(tasks: &[String]) -> BTreeSet<u64> {
    let general = |task: &String| learn::task::general(&Run { task: task.clone(), ..Run::default() });
    tasks.iter().flat_map(|task| [task_key(task), task_key(&general(task))]).collect()
}
