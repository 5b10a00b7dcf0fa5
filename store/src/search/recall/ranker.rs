//! The ranker: gathers candidates from the BM25 and vector indexes and fuses their scores.

use std::cell::OnceCell;
use std::cmp::Ordering;
use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ndarray::ArrayView1;

use super::{
    EmptyReason,
    candidate_cache::CandidateCache,
    excerpts,
    gate::Gate,
    is_gated, keywords,
    language::{EnglishTerms, has_english_terms},
    lead::{EXAMINED, LeadRule, unmet_rise},
    passages::Passages,
    pool, rescoring,
    scoring::{Candidate, Pair, Scorer, cosines},
    select::{Similarity, choose},
    types::{
        External, ExternalVectors, HitSource, Keys, Prepared, QueryReading, RankOptions, Ranked, Scored, Versions,
    },
};
use crate::parallel;
use crate::search::embed::{EmbedError, Embedder, EmbedderIdentity};
use crate::search::index::dense::SlotSet;
use crate::search::index::dense::{DenseError, DenseIndex, Key, SpaceOnDisk, VectorFileError};
use crate::search::index::lexical::{Corpus, LexicalIndex, Statistics, Strangers, TermCounts, WeightedBag};

/// The minimum number of candidates from each index. Generous, because fusion and weights reorder them.
const POOL_MIN: usize = 64;
/// Candidates from each index per requested hit.
const POOL_PER_HIT: usize = 4;
/// Lessons from which the two indexes are searched at once. Each search then takes far longer than starting a thread.
const CONCURRENT_SEARCH: usize = 200_000;
/// The number of a query's sentences that get a vector search of their own, and the candidates from each.
const SEARCHED_SENTENCES: usize = 6;
const POOL_PER_SENTENCE: usize = 8;

/// Lessons from which a batch is worth a second thread.
const CONCURRENT_BATCH: usize = 32;

/// The prefetch distance, in candidates.
const SLOTS_AHEAD: usize = 2;

/// The number of rare terms used to find near-duplicates: more than one extra sentence would contribute.
const RARE_WORDS: usize = 16;

/// The directory name for the embedded fields: task, then text. Change it if [`folklore_protocol::Lesson::text`]
/// changes, so that old vectors are not reused.
const KEYS: &str = "task-text-1";

/// Like [`Ranker::erase`] for every space under `vectors` that is not `open`. Returns error messages.
pub(crate) fn erase_in_closed_spaces(
    vectors: &Path,
    open: &[EmbedderIdentity],
    ids: &HashSet<[u8; 32]>,
) -> Vec<String> {
    for_each_kind(vectors, open, |kind, spared| DenseIndex::erase_below(kind, spared, ids))
}

/// Deletes every space under `vectors` except those of the embedders `kept`. Returns error messages.
pub(crate) fn remove_unused_spaces(vectors: &Path, kept: &[EmbedderIdentity]) -> Vec<String> {
    for_each_kind(vectors, kept, DenseIndex::remove_below)
}

/// Calls `f` for each directory of spaces. `spared` applies only to that of the current [`KEYS`].
fn for_each_kind(
    vectors: &Path,
    spared: &[EmbedderIdentity],
    f: impl Fn(&Path, &[EmbedderIdentity]) -> Vec<VectorFileError>,
) -> Vec<String> {
    let of_kind = |kind: &PathBuf| f(kind, if kind.ends_with(KEYS) { spared } else { &[] });
    let errors =
        DenseIndex::kinds(vectors).map_or_else(|error| vec![error], |kinds| kinds.iter().flat_map(of_kind).collect());
    errors.iter().map(ToString::to_string).collect()
}

/// Lists the vector spaces under `vectors`.
pub(crate) fn list_spaces(vectors: &Path) -> Result<Vec<SpaceOnDisk>, VectorFileError> {
    let kinds = DenseIndex::kinds(vectors)?;
    let spaces: Result<Vec<_>, _> = kinds.iter().map(|kind| DenseIndex::spaces(kind)).collect();
    Ok(spaces?.into_iter().flatten().collect())
}

/// Whether an embedder has vectors below `vectors`.
pub(crate) fn has_space(vectors: &Path, identity: &EmbedderIdentity) -> bool {
    DenseIndex::has_space(&vectors.join(KEYS), identity)
}

/// Why a lesson has no vectors. BM25 still finds it.
#[derive(Debug, thiserror::Error)]
pub enum RankerError {
    /// The embedder failed; add the lesson again later.
    #[error(transparent)]
    Embed(#[from] EmbedError),
    /// The index rejected the vector.
    #[error(transparent)]
    Dense(#[from] DenseError),
}

/// One embedder's vectors and gate. Vectors of different spaces are never compared.
struct Space {
    identity: EmbedderIdentity,
    gate: Gate,
    dense: DenseIndex,
    /// Whether vectors arrive asynchronously, so that a lesson may not have one yet.
    is_asynchronous: bool,
}

/// A hybrid BM25 and vector index over lessons, addressed by slot.
///
/// The ranker calls its own embedder synchronously. Slow or remote embedders get additional spaces: the caller
/// [supplies their vectors](Ranker::add_other) and selects one with a [`Prepared`] query.
pub struct Ranker {
    embedder: Arc<dyn Embedder>,
    space: Space,
    others: Vec<Space>,
    lexical: LexicalIndex,
    english: EnglishTerms,
    /// How many of the documents are examples. They must not change the scores of lessons.
    pub(crate) examples: usize,
}

/// What the ranker may ask its caller.
#[derive(Clone, Copy, Default)]
pub(crate) struct Lookups<'a> {
    /// With these, a gated ranking also abstains if the first hit's [lead](super::LeadRule) is too small.
    pub versions: Option<Versions<'a>>,
    /// Gives a lesson's task and text, in which [keywords](super::keywords) are matched literally.
    pub text: Option<&'a dyn Fn(HitSource) -> Option<String>>,
    /// Keeps the candidates for the query's next ranking.
    pub candidates: Option<&'a CandidateCache>,
}

/// A weighted query, and the space that its vectors belong to.
struct Probe<'q> {
    space: &'q Space,
    scorer: Scorer<'q>,
    /// The number of eligible lessons that the external ones were drawn from.
    remote_lessons: usize,
}

/// The terms, vectors and scores of the external lessons.
#[derive(Default)]
struct ExternalCandidates {
    counts: Vec<TermCounts>,
    /// Two per lesson (task, then text), or empty.
    vectors: Vec<Option<Vec<f32>>>,
    candidates: Vec<Candidate>,
}

/// The selected hits, in order.
struct Selection {
    hits: Vec<Scored>,
    folded: Vec<Vec<HitSource>>,
    pool: Vec<u32>,
    nearest: Option<Scored>,
    /// Whether lessons passed the gate, but none of them stood out.
    lacks_lead: bool,
    best_bm25: f32,
    /// The number of eligible lessons, indexed and external.
    lessons: usize,
}

/// A lesson for [`Ranker::add_batch`].
pub(crate) struct Document<'a> {
    pub id: [u8; 32],
    /// Task and text.
    pub texts: [&'a str; 2],
    pub vectors: &'a [Vec<f32>],
}

/// Stores a slot's vectors under the lesson id, by which they are found again after a restart.
fn add_keyed(dense: &mut DenseIndex, slot: u32, id: &[u8; 32], vectors: &[Vec<f32>]) -> Result<(), DenseError> {
    let of = u16::try_from(vectors.len()).unwrap_or(u16::MAX);
    (0..of).zip(vectors).try_for_each(|(part, vector)| dense.add_keyed(slot, &Key { id: *id, part, of }, vector))
}

impl Ranker {
    /// An empty ranker. `gate` must be the embedder's: [`Gate::of`].
    #[must_use]
    pub fn new(embedder: Arc<dyn Embedder>, gate: Gate) -> Self {
        let dense = DenseIndex::new(embedder.identity().dim);
        Self::with_index(embedder, gate, dense)
    }

    fn with_index(embedder: Arc<dyn Embedder>, gate: Gate, dense: DenseIndex) -> Self {
        let space = Space { identity: embedder.identity().clone(), gate, dense, is_asynchronous: false };
        Ranker {
            embedder,
            space,
            others: Vec::new(),
            lexical: LexicalIndex::new(),
            english: EnglishTerms::default(),
            examples: 0,
        }
    }

    /// Like [`Ranker::new`], with vectors stored in the directory `vectors`, which the caller must own exclusively.
    /// Also returns messages about damaged files. Next, call [`Ranker::add_lesson`] for every lesson, then
    /// [`Ranker::settle`].
    ///
    /// # Errors
    /// On an I/O error. [`Ranker::new`] still works.
    pub fn open(
        embedder: Arc<dyn Embedder>,
        gate: Gate,
        vectors: &Path,
    ) -> Result<(Self, Vec<String>), VectorFileError> {
        let (dense, notes) = DenseIndex::open(&vectors.join(KEYS), embedder.identity())?;
        Ok((Self::with_index(embedder, gate, dense), notes))
    }

    /// Opens or replaces an external embedder's space, under `vectors` or in memory, and attaches stored vectors to
    /// `lessons` (slot and id). Returns the slots without vectors, and messages about damaged files.
    pub fn open_other(
        &mut self,
        identity: EmbedderIdentity,
        gate: Gate,
        vectors: Option<&Path>,
        lessons: &[(u32, [u8; 32])],
    ) -> (Vec<u32>, Vec<String>) {
        self.close_other(&identity);
        let opened = vectors.map(|vectors| DenseIndex::open(&vectors.join(KEYS), &identity));
        let (mut dense, mut notes) = match opened {
            Some(Ok(opened)) => opened,
            Some(Err(error)) => (DenseIndex::new(identity.dim), vec![error.to_string()]),
            None => (DenseIndex::new(identity.dim), Vec::new()),
        };
        let waiting = lessons.iter().filter(|(slot, id)| !dense.claim(*slot, id)).map(|(slot, _)| *slot).collect();
        notes.extend(dense.settle().err().map(|error| error.to_string()));
        self.others.push(Space { identity, gate, dense, is_asynchronous: true });
        (waiting, notes)
    }

    /// Closes an external embedder's space and keeps its files.
    pub fn close_other(&mut self, identity: &EmbedderIdentity) {
        self.others.retain(|space| space.identity != *identity);
    }

    /// Whether all of an external embedder's vectors are persisted.
    pub(crate) fn keeps_other(&self, identity: &EmbedderIdentity) -> bool {
        self.others.iter().any(|space| space.identity == *identity && space.dense.is_kept())
    }

    /// The vectors of an external embedder, if its space is open.
    pub(crate) fn other_vectors(&self, identity: &EmbedderIdentity) -> Option<&DenseIndex> {
        self.others.iter().find(|space| space.identity == *identity).map(|space| &space.dense)
    }

    /// Stores a lesson's task and text vectors from the embedder `identity`. Returns false if its space is not open.
    ///
    /// # Errors
    /// If the index rejects a vector.
    pub fn add_other(
        &mut self,
        slot: u32,
        id: &[u8; 32],
        identity: &EmbedderIdentity,
        vectors: &[Vec<f32>],
    ) -> Result<bool, DenseError> {
        let Some(space) = self.others.iter_mut().find(|space| space.identity == *identity) else { return Ok(false) };
        space.dense.remove(slot);
        add_keyed(&mut space.dense, slot, id, vectors)?;
        Ok(true)
    }

    /// Completes [`Ranker::open`]: drops the vectors of lessons that were not added and persists the new ones.
    ///
    /// # Errors
    /// On an I/O error. The ranker continues with its vectors in memory.
    pub fn settle(&mut self) -> Result<(), VectorFileError> {
        self.space.dense.settle()
    }

    /// The identity of the ranker's own embedder.
    #[must_use]
    pub fn identity(&self) -> &EmbedderIdentity {
        self.embedder.identity()
    }

    /// The number of indexed lessons.
    #[must_use]
    pub fn len(&self) -> usize {
        self.lexical.len()
    }

    /// Whether no lesson is indexed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.lexical.is_empty()
    }

    /// Indexes a lesson under `slot`, replacing any previous one.
    ///
    /// # Errors
    /// If the embedder fails. BM25 still finds the lesson.
    pub fn add(&mut self, slot: u32, task: &str, text: &str) -> Result<(), RankerError> {
        self.add_words(slot, task, text);
        let vectors = self.embedder.embed(&[task, text])?;
        self.add_vectors(slot, vectors.iter().flatten().map(Vec::as_slice))
    }

    /// Like [`Ranker::add`], but reuses vectors stored under `id`.
    ///
    /// # Errors
    /// See [`Ranker::add`].
    pub fn add_lesson(&mut self, slot: u32, id: &[u8; 32], task: &str, text: &str) -> Result<(), RankerError> {
        self.add_words(slot, task, text);
        if self.space.dense.claim(slot, id) { Ok(()) } else { self.embed(slot, id, task, text) }
    }

    /// Like [`Ranker::add`], with precomputed vectors from the same [embedder](Ranker::identity).
    ///
    /// # Errors
    /// If the index rejects a vector. The terms and the earlier vectors stay indexed.
    pub fn add_embedded(&mut self, slot: u32, task: &str, text: &str, vectors: &[Vec<f32>]) -> Result<(), RankerError> {
        self.add_words(slot, task, text);
        self.add_vectors(slot, vectors.iter().map(Vec::as_slice))
    }

    /// Indexes lessons under the unused slots from `first` on. A large batch updates both indexes concurrently.
    pub(crate) fn add_batch(&mut self, first: u32, documents: &[Document<'_>]) {
        let add_terms =
            || (first..).zip(documents).for_each(|(slot, document)| self.lexical.add(slot, &document.texts));
        let add_vectors = |dense: &mut DenseIndex| {
            for (slot, Document { id, vectors, .. }) in (first..).zip(documents) {
                if !dense.claim(slot, id)
                    && let Err(error) = add_keyed(dense, slot, id, vectors)
                {
                    tracing::warn!(%error, "cannot store a lesson's vectors; it is indexed for BM25 only");
                }
            }
        };
        parallel::both(documents.len() >= CONCURRENT_BATCH, add_terms, || self.space.dense.batch(add_vectors));
    }

    /// The vector index of each open space.
    pub(crate) fn vector_indexes(&self) -> impl Iterator<Item = &DenseIndex> {
        self.others.iter().chain([&self.space]).map(|space| &space.dense)
    }

    /// In the order of [`Ranker::vector_indexes`].
    pub(crate) fn vector_indexes_mut(&mut self) -> impl Iterator<Item = &mut DenseIndex> {
        self.others.iter_mut().chain([&mut self.space]).map(|space| &mut space.dense)
    }

    /// Replaces the lexical index with one loaded from a file.
    pub(crate) fn set_words(&mut self, words: LexicalIndex) {
        self.lexical.replace(words);
        self.english = EnglishTerms::default();
    }

    fn lessons(&self) -> usize {
        self.len().saturating_sub(self.examples)
    }

    /// The vectors of the ranker's own embedder.
    pub(crate) fn own_vectors(&self) -> &DenseIndex {
        &self.space.dense
    }

    /// The lexical index.
    pub(crate) fn words(&self) -> &LexicalIndex {
        &self.lexical
    }

    /// Attaches stored vectors to lessons, as [`DenseIndex::claim_all`] does.
    pub(crate) fn claim_all(
        &mut self,
        slots: usize,
        slots_of: impl Fn(&[[u8; 16]]) -> Vec<Option<u32>> + Sync,
    ) -> Vec<u32> {
        self.space.dense.claim_all(slots, slots_of)
    }

    /// Embeds a lesson whose terms are already indexed.
    pub(crate) fn embed(&mut self, slot: u32, id: &[u8; 32], task: &str, text: &str) -> Result<(), RankerError> {
        let vectors: Vec<Vec<f32>> = self.embedder.embed(&[task, text])?.into_iter().flatten().collect();
        Ok(add_keyed(&mut self.space.dense, slot, id, &vectors)?)
    }

    fn add_words(&mut self, slot: u32, task: &str, text: &str) {
        self.space.dense.remove(slot);
        self.lexical.add(slot, &[task, text]);
    }

    fn add_vectors<'v>(&mut self, slot: u32, vectors: impl Iterator<Item = &'v [f32]>) -> Result<(), RankerError> {
        for vector in vectors {
            self.space.dense.add(slot, vector)?;
        }
        Ok(())
    }

    /// Removes the lesson in `slot` and returns whether there was one.
    pub fn remove(&mut self, slot: u32) -> bool {
        for dense in self.vector_indexes_mut() {
            dense.remove(slot);
        }
        self.lexical.remove(slot)
    }

    /// Overwrites all vectors stored under `ids` in memory and on disk, including those attached to no slot.
    ///
    /// # Errors
    /// On an I/O error. The vectors are no longer searchable, but their bytes may remain.
    pub fn erase(&mut self, ids: &HashSet<[u8; 32]>) -> Result<(), VectorFileError> {
        // Try every space before reporting the first error.
        let erased: Vec<_> = self.vector_indexes_mut().map(|dense| dense.erase(ids)).collect();
        erased.into_iter().collect()
    }

    /// The embedders of the open spaces that are backed by files.
    pub(crate) fn spaces_on_disk(&self) -> impl Iterator<Item = &EmbedderIdentity> {
        self.others.iter().chain([&self.space]).filter(|space| space.dense.is_on_disk()).map(|space| &space.identity)
    }

    /// The best lessons for `query`.
    #[must_use]
    pub fn rank(&self, query: &str, options: &RankOptions<'_>) -> Ranked {
        self.rank_with(query, options, &[])
    }

    /// Ranks the indexed lessons together with `externals`, with shared idf and normalisation. The caller must omit
    /// externals that are also indexed.
    #[must_use]
    pub fn rank_with(&self, query: &str, options: &RankOptions<'_>, externals: &[External<'_>]) -> Ranked {
        let prepared = options.prepared.map(ExternalVectors::from);
        self.rank_passages(&Passages::split(query), prepared.as_ref(), options, externals)
    }

    /// Like [`Ranker::rank_with`] for a query that is already split. `prepared` replaces [`RankOptions::prepared`].
    pub(crate) fn rank_passages(
        &self,
        query: &Passages,
        prepared: Option<&ExternalVectors>,
        options: &RankOptions<'_>,
        externals: &[External<'_>],
    ) -> Ranked {
        self.rank_across(query, prepared, options, externals, &Statistics::default(), Lookups::default())
    }

    /// Like [`Ranker::rank_passages`], as if the lessons that `remote` describes were indexed here too.
    pub(crate) fn rank_across(
        &self,
        query: &Passages,
        prepared: Option<&ExternalVectors>,
        options: &RankOptions<'_>,
        externals: &[External<'_>],
        remote: &Statistics,
        lookups: Lookups<'_>,
    ) -> Ranked {
        if remote.documents == 0 && self.is_empty() && externals.is_empty() {
            return Ranked { reason: Some(EmptyReason::BankEmpty), ..Ranked::default() };
        }
        let counts = term_counts(externals);
        let prepared = prepared.and_then(|p| Some((self.others.iter().find(|other| other.identity == p.embedder)?, p)));
        let (space, prepared) = prepared.map_or((&self.space, None), |(other, prepared)| (other, Some(prepared)));
        let embedded = prepared.map_or_else(|| query.embed(&*self.embedder), |p| Ok(p.passages.clone()));
        let mut embedder_error = embedded.as_ref().err().cloned();
        let passages = embedded.unwrap_or_default();
        let competing: Vec<TermCounts> =
            externals.iter().zip(&counts).filter(|(e, _)| e.weight > 0.0).map(|(_, counts)| counts.clone()).collect();
        let words = self.lexical.weigh_across(&query.terms, &competing, options.corpus, remote);
        let scorer = Scorer::new(&space.gate, query, &passages, words, self.lessons() + remote.documents);
        let probe = Probe { space, scorer, remote_lessons: remote.eligible };
        let vectors = match prepared {
            Some(prepared) => prepared.lessons.clone(),
            None => self.external_vectors(&probe, externals).unwrap_or_else(|error| {
                embedder_error = Some(error);
                Vec::new()
            }),
        };
        let candidates = external_candidates(&probe.scorer, query, externals, &counts, &vectors);
        let outside = ExternalCandidates { counts, vectors, candidates };
        let held = match lookups.candidates {
            Some(cache) => cache.get_or_gather(options.filter, || self.gather(&probe, options)),
            None => self.gather(&probe, options),
        };
        let selected = self.select(&probe, options, &held, &outside, lookups);
        let blames_filter = options.blames_filter && !selected.lacks_lead;
        let reason = if !selected.hits.is_empty() {
            None
        } else if blames_filter && self.would_pass_unfiltered(&probe, options, &held, &outside) {
            Some(EmptyReason::Filtered)
        } else if embedder_error.is_some() {
            Some(EmptyReason::EmbedderUnavailable)
        } else {
            Some(EmptyReason::BelowThreshold)
        };
        let query = QueryReading {
            mass: probe.scorer.words.mass(),
            best_bm25: selected.best_bm25,
            lessons: selected.lessons,
            embedded: probe.scorer.is_embedded(),
            embedder: Some(space.identity.clone()),
        };
        let nearest = selected.nearest.filter(|_| selected.hits.is_empty());
        let Selection { hits, folded, pool, .. } = selected;
        Ranked { hits, folded, pool, nearest, reason, embedder_error, query }
    }

    /// What a transformer should read of `query`, given its best `hits` among the indexed lessons and `externals`.
    pub(crate) fn excerpts(&self, query: &Passages, hits: &[Scored], externals: &[External<'_>]) -> Vec<String> {
        excerpts::choose(query, || {
            let vectors = query.embed(&*self.embedder).unwrap_or_default();
            // Without a bank's statistics, a word weighs by its rarity in the language.
            let words = self.lexical.weigh_by(&query.terms, &[], Corpus::Only(&SlotSet::default()));
            let scorer = Scorer::new(&self.space.gate, query, &vectors, words, hits.len());
            excerpts::margins(&scorer, hits.iter().filter_map(|hit| self.compare(&scorer, hit.source, externals)))
        })
    }

    /// Compares an English lesson with a query, in the ranker's own space. Only an external lesson is embedded.
    fn compare(&self, scorer: &Scorer<'_>, source: HitSource, externals: &[External<'_>]) -> Option<Pair> {
        let mut pair = Pair { is_english: true, ..Pair::default() };
        match source {
            HitSource::Slot(slot) => {
                pair.length = self.lexical.count_terms(&scorer.words, slot, &mut pair.counts);
                self.space.dense.similarities(scorer.vectors, slot, &mut pair.cosines);
            }
            HitSource::External(at) => {
                let external = externals.get(at)?;
                let texts = [external.task, external.text];
                let terms = TermCounts::new(&texts);
                pair.length = terms.length();
                pair.counts = scorer.query.terms.counts_in(&terms);
                pair.cosines = cosines(scorer.vectors, &self.embedder.embed(&texts).unwrap_or_default());
            }
        }
        Some(pair)
    }

    /// Reorders and gates an ungated ranking among `externals`, given a transformer's cosines for its leading hits.
    pub(crate) fn rescore(
        &self,
        ranked: Ranked,
        cosines: &[f32],
        min_score: Option<f32>,
        externals: &[External<'_>],
        versions: Versions<'_>,
    ) -> Ranked {
        let outside = ExternalCandidates { counts: term_counts(externals), ..ExternalCandidates::default() };
        rescoring::rescore(ranked, cosines, min_score, |candidates| {
            let mut features = CandidateFeatures::new(self, &self.space, &outside, candidates);
            unmet_rise(rescoring::LEAD_RULE, candidates, versions, &mut features)
        })
    }

    /// Up to `k` slots that share the rarest terms of `text`, best first: cheap near-duplicate candidates.
    #[must_use]
    pub fn nearest_by_rare_words(&self, text: &str, k: usize, filter: Option<&SlotSet>) -> Vec<u32> {
        let found = self.lexical.search_rarest(text, RARE_WORDS, k, filter);
        found.into_iter().map(|(slot, _)| slot).collect()
    }

    /// Scores the task and the text of each of `lessons` separately, to explain a result. Term statistics include
    /// `externals`. With an external embedder, `prepared` has the query vector and two vectors per lesson.
    #[must_use]
    pub fn keys(
        &self,
        query: &str,
        lessons: &[(&str, &str)],
        externals: &[External<'_>],
        prepared: Option<&Prepared>,
    ) -> Vec<Keys> {
        self.passage_keys(&Passages::split(query), lessons, externals, prepared.map(ExternalVectors::from))
    }

    /// Like [`Ranker::keys`] for a query that is already split.
    pub(crate) fn passage_keys(
        &self,
        query: &Passages,
        lessons: &[(&str, &str)],
        externals: &[External<'_>],
        prepared: Option<ExternalVectors>,
    ) -> Vec<Keys> {
        let weighed = self.lexical.weigh(&query.terms, &term_counts(externals));
        let embed = |texts: Vec<&str>| self.embedder.embed(&texts).unwrap_or_default();
        let (passages, vectors) = match prepared {
            Some(prepared) => (prepared.passages, prepared.lessons),
            None => (embed(query.texts()), embed(lessons.iter().flat_map(|(task, text)| [*task, *text]).collect())),
        };
        let near = |at: usize| cosines(&passages, vectors.get(at..=at)?).into_iter().flatten().reduce(f32::max);
        let keys = |(at, (task, text)): (usize, &(&str, &str))| Keys {
            task_cosine: near(2 * at),
            text_cosine: near(2 * at + 1),
            task_bm25: weighed.score(&TermCounts::new(&[task])),
            text_bm25: weighed.score(&TermCounts::new(&[text])),
        };
        lessons.iter().enumerate().map(keys).collect()
    }

    /// Embeds the task and text of each external lesson, unless the query has no vector.
    fn external_vectors(
        &self,
        probe: &Probe<'_>,
        externals: &[External<'_>],
    ) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        if !probe.scorer.is_embedded() || externals.is_empty() {
            return Ok(Vec::new());
        }
        let texts: Vec<&str> = externals.iter().flat_map(|external| [external.task, external.text]).collect();
        let vectors = self.embedder.embed(&texts)?;
        if vectors.len() == texts.len() {
            Ok(vectors)
        } else {
            Err(EmbedError::BadAnswer("expected one vector per text".into()))
        }
    }

    /// The union of the best `size` slots of each index, ascending.
    fn search_indexes(&self, probe: &Probe<'_>, size: usize, options: &RankOptions<'_>) -> Vec<u32> {
        let filter = options.filter;
        let search_vectors = || {
            let vectors = probe.scorer.vectors.iter().flatten().take(1 + SEARCHED_SENTENCES).enumerate();
            Vec::from_iter(vectors.map(|(at, vector)| {
                let size = if at == 0 { size } else { POOL_PER_SENTENCE };
                let nearest = pool::fetch(size, |count| match filter {
                    Some(open) => probe.space.dense.search_in(vector, count, open),
                    None => probe.space.dense.search(vector, count, None),
                });
                (nearest, size)
            }))
        };
        let mut by_words = Vec::new();
        let words = &probe.scorer.words;
        let search_words = || by_words = pool::fetch(size, |count| self.lexical.search_bounded(words, count, filter));
        let mut pools = parallel::both(self.len() >= CONCURRENT_SEARCH, search_words, search_vectors);
        pools.push((by_words, size));
        let slots = pools.into_iter().flat_map(|(found, size)| pool::cut(found, size, options.tie));
        BTreeSet::from_iter(slots).into_iter().collect()
    }

    /// The candidates from both indexes, ordered by slot.
    fn gather(&self, probe: &Probe<'_>, options: &RankOptions<'_>) -> Vec<Candidate> {
        let pool = options.k.saturating_mul(POOL_PER_HIT).max(POOL_MIN);
        let Some(few) = options.filter.filter(|open| open.len() <= pool) else {
            return self.candidates(probe, options, &self.search_indexes(probe, pool, options));
        };
        // The searches would return every slot that has a vector or a term to compare.
        let mut candidates = self.candidates(probe, options, &Vec::from_iter(few.iter()));
        candidates.retain(|candidate| candidate.dense.is_some() || candidate.bm25 > 0.0);
        candidates
    }

    /// Compares the lessons in `slots` with the query.
    fn candidates(&self, probe: &Probe<'_>, options: &RankOptions<'_>, slots: &[u32]) -> Vec<Candidate> {
        let mut pair = Pair::default();
        let is_english = (!probe.scorer.query.is_english()).then(|| self.english.detector(&self.lexical));
        let candidate = |(at, &slot): (usize, &u32)| {
            // Candidates are scattered in memory, so prefetch upcoming ones.
            if let Some(&next) = slots.get(at + SLOTS_AHEAD) {
                self.lexical.prefetch(next);
                if probe.scorer.is_embedded() {
                    probe.space.dense.prefetch(next);
                }
            }
            pair.length = self.lexical.count_terms(&probe.scorer.words, slot, &mut pair.counts);
            pair.is_english = is_english.as_ref().is_some_and(|is_english| is_english(slot, pair.length));
            // Compare both of the slot's vectors: the search may have found the less similar one.
            probe.space.dense.similarities(probe.scorer.vectors, slot, &mut pair.cosines);
            probe.scorer.candidate(HitSource::Slot(slot), &pair, options.weight.map_or(1.0, |weight| weight(slot)))
        };
        slots.iter().enumerate().map(candidate).collect()
    }

    /// Fuses scores, applies the gate, sorts, folds duplicates and truncates.
    fn select(
        &self,
        probe: &Probe<'_>,
        options: &RankOptions<'_>,
        held: &[Candidate],
        outside: &ExternalCandidates,
        lookups: Lookups<'_>,
    ) -> Selection {
        let competing = || held.iter().chain(&outside.candidates).filter(|candidate| candidate.weight > 0.0);
        let best = best_bm25(competing().map(|candidate| candidate.bm25));
        // The gate's threshold rises with the number of lessons, so count only eligible ones.
        let given = outside.candidates.iter().filter(|candidate| candidate.weight > 0.0).count();
        let lessons = options.filter.map_or(self.len(), SlotSet::len) + given.max(probe.remote_lessons);
        let score = |candidate| probe.scorer.score(candidate, best, lessons, probe.space.is_asynchronous);
        let mut all: Vec<Scored> = competing().map(score).collect();
        let text_of = |source| lookups.text?(source);
        let is_literal = |source| text_of(source).is_some_and(|text| probe.scorer.query.are_keywords_of(&text));
        let literal: Vec<HitSource> =
            competing().filter(|it| it.may_be_literal && is_literal(it.source)).map(|it| it.source).collect();
        let mut rise = None;
        if !literal.is_empty() {
            keywords::promote(&mut all, &literal);
        } else if let Some(versions) = lookups.versions
            && is_gated(options.min_score)
        {
            all.sort_by(|a, b| b.fused.total_cmp(&a.fused).then_with(|| better_first(a, b, options.tie)));
            let leading = &all[..all.len().min(EXAMINED)];
            let mut features = CandidateFeatures::new(self, probe.space, outside, leading);
            rise = unmet_rise(LeadRule::FUSED, leading, versions, &mut features);
        }
        let mut passed: Vec<Scored> = Vec::new();
        let mut nearest: Option<Scored> = None;
        for mut scored in all {
            if let Some(rise) = rise {
                scored.gate.bar += rise;
                scored.relevant = false;
            }
            let reaches = options.min_score.is_none_or(|min| scored.score >= min);
            if !is_gated(options.min_score) || (scored.relevant && reaches) {
                passed.push(scored);
            }
            if nearest.is_none_or(|nearest| scored.gate.margin() > nearest.gate.margin()) {
                nearest = Some(scored);
            }
        }
        passed.sort_unstable_by(|a, b| better_first(a, b, options.tie));
        let chosen = choose(&passed, options, &mut CandidateFeatures::new(self, probe.space, outside, &passed));
        let at = |place: &usize| passed.get(*place).copied();
        Selection {
            hits: chosen.iter().filter_map(|choice| at(&choice.place)).collect(),
            folded: chosen.iter().map(|c| c.folded.iter().filter_map(at).map(|s| s.source).collect()).collect(),
            pool: held.iter().filter(|c| c.weight > 0.0).filter_map(|c| c.source.slot()).collect(),
            nearest,
            lacks_lead: rise.is_some(),
            best_bm25: best,
            lessons,
        }
    }

    /// Whether there would be a hit without the filter and the weights. Searches again only if the filter excluded
    /// slots.
    fn would_pass_unfiltered(
        &self,
        probe: &Probe<'_>,
        options: &RankOptions<'_>,
        held: &[Candidate],
        outside: &ExternalCandidates,
    ) -> bool {
        let refused = options.filter.is_some_and(|open| open.len() < self.lessons());
        let is_out = |candidate: &Candidate| candidate.weight <= 0.0;
        let weighed_out = options.weight.is_some() && options.filter.is_none();
        if options.k == 0 || !(refused || weighed_out || outside.candidates.iter().any(is_out)) {
            return false;
        }
        let open = RankOptions { k: 1, filter: None, weight: None, may_fold: None, ..*options };
        let unweighted = |all: &[Candidate]| all.iter().map(|one| Candidate { weight: 1.0, ..*one }).collect();
        let held: Vec<Candidate> = if refused { self.gather(probe, &open) } else { unweighted(held) };
        let outside =
            ExternalCandidates { candidates: unweighted(&outside.candidates), ..ExternalCandidates::default() };
        !self.select(probe, &open, &held, &outside, Lookups::default()).hits.is_empty()
    }
}

/// Lazily loaded vectors and terms for comparing candidates with each other.
struct CandidateFeatures<'a> {
    ranker: &'a Ranker,
    space: &'a Space,
    outside: &'a ExternalCandidates,
    candidates: &'a [Scored],
    vectors: Vec<OnceCell<Option<Vec<f32>>>>,
    bags: Vec<OnceCell<WeightedBag>>,
    strangers: Strangers,
    /// Similar candidates share most of their terms.
    term_weights: foldhash::HashMap<u32, f32>,
}

impl<'a> CandidateFeatures<'a> {
    fn new(ranker: &'a Ranker, space: &'a Space, outside: &'a ExternalCandidates, candidates: &'a [Scored]) -> Self {
        CandidateFeatures {
            ranker,
            space,
            outside,
            candidates,
            vectors: candidates.iter().map(|_| OnceCell::new()).collect(),
            bags: candidates.iter().map(|_| OnceCell::new()).collect(),
            strangers: Strangers::default(),
            term_weights: foldhash::HashMap::default(),
        }
    }

    /// A candidate's text vector, or its task vector if there is none.
    fn vector(&self, place: usize) -> Option<ArrayView1<'_, f32>> {
        let load = || match self.candidates[place].source {
            HitSource::Slot(slot) => self.space.dense.last_vector(slot),
            HitSource::External(at) => {
                self.outside.vectors.get(2 * at..2 * at + 2)?.iter().flatten().next_back().cloned()
            }
        };
        self.vectors[place].get_or_init(load).as_ref().map(ArrayView1::from)
    }

    fn bags(&mut self, places: [usize; 2]) -> [&WeightedBag; 2] {
        let Self { ranker, outside, candidates, bags, strangers, term_weights, .. } = self;
        let mut load = |place: usize| {
            let bag = match candidates[place].source {
                HitSource::Slot(slot) => ranker.lexical.bag(slot),
                HitSource::External(at) => {
                    outside.counts.get(at).map(|counts| ranker.lexical.bag_of(counts, strangers))
                }
            };
            ranker.lexical.weigh_bag(&bag.unwrap_or_default(), ranker.lessons(), term_weights)
        };
        let bags = &*bags;
        places.map(|place| bags[place].get_or_init(|| load(place)))
    }
}

impl Similarity for CandidateFeatures<'_> {
    fn cosine(&mut self, a: usize, b: usize) -> Option<f32> {
        let (a, b) = self.vector(a).zip(self.vector(b)).filter(|(a, b)| a.len() == b.len())?;
        Some(self.space.gate.spread.to_builtin(a.dot(&b)))
    }

    fn overlap(&mut self, a: usize, b: usize) -> f32 {
        let [a, b] = self.bags([a, b]);
        a.overlap(b)
    }

    fn overlaps_by(&mut self, a: usize, b: usize, min: f32) -> bool {
        let [a, b] = self.bags([a, b]);
        a.overlaps_by(b, min)
    }
}

/// Turns external lessons into candidates. Without `vectors`, only their terms are scored.
fn external_candidates(
    scorer: &Scorer<'_>,
    query: &Passages,
    externals: &[External<'_>],
    counts: &[TermCounts],
    vectors: &[Option<Vec<f32>>],
) -> Vec<Candidate> {
    let candidate = |(at, (external, counts)): (usize, (&External<'_>, &TermCounts))| {
        let cosines = cosines(scorer.vectors, vectors.get(2 * at..2 * at + 2).unwrap_or_default());
        let is_english = query.is_english() || has_english_terms(counts);
        let pair = Pair { cosines, counts: query.terms.counts_in(counts), length: counts.length(), is_english };
        scorer.candidate(HitSource::External(at), &pair, external.weight)
    };
    externals.iter().zip(counts).enumerate().map(candidate).collect()
}

fn term_counts(externals: &[External<'_>]) -> Vec<TermCounts> {
    externals.iter().map(|external| TermCounts::new(&[external.task, external.text])).collect()
}

fn best_bm25(scores: impl Iterator<Item = f32>) -> f32 {
    scores.fold(0.0, f32::max)
}

pub(super) fn better_first(a: &Scored, b: &Scored, tie: Option<&dyn Fn(HitSource) -> [u8; 32]>) -> Ordering {
    let by_key = || tie.map_or(Ordering::Equal, |key| key(a.source).cmp(&key(b.source)));
    b.score.total_cmp(&a.score).then_with(by_key).then(a.source.cmp(&b.source))
}
