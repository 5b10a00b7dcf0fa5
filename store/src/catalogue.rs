//! The catalogue connects storage to search: it keeps each bank's CRDT state and the search indexes over all lessons.
//!
//! It is derived entirely from the store and updated as records become durable. Given a directory, it saves a snapshot
//! that the next open maps, replaying only newer values. Lesson bodies and most claims stay on disk and are read per
//! hit. A peer's lesson that contains a credential stays in the bank but is quarantined.

mod bank_state;
mod claim_keys;
mod claims;
mod command_match;
mod disclosure;
mod duplicates;
mod embedders;
mod entries;
mod erasure;
mod error_match;
mod example_search;
mod governance;
mod history;
mod index;
mod indexing;
mod keys;
mod lifecycle;
mod listing;
mod maintenance;
mod name_match;
mod neighbors;
mod overrides;
mod phrase_match;
mod query;
mod quoting;
mod recall;
mod recent_reads;
mod refresh;
mod remote;
mod remote_cache;
mod rerank_indexer;
mod reranking;
mod rescan;
mod rulebook;
mod saving;
mod search;
mod serve;
mod shortlist;
pub(crate) mod snapshot;
mod spaces;
mod state;
mod summaries;
mod tags;
mod term_corpus;
mod tool_match;
mod types;
mod versions;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
    sync::Arc,
};

use folklore_protocol::{
    Assessment, AuthorId, AuthorUsage, BankId, Claim, Denial, Lesson, LessonId, Policy, Record, RecordId, Roster,
    Search, SearchHits, Standing, State, Statement, Voice,
};
use parking_lot::RwLockReadGuard;

pub use self::bank_state::VersionOverride;
pub use self::example_search::{ExampleQuery, NearestExamples, StoredExample};
pub use self::{
    embedders::{Embedding, Unembedded},
    erasure::TracesLeft,
    indexing::Analysis,
    lifecycle::{Opening, Preparation},
    name_match::NameMatcher,
    query::Query,
    remote::{
        merge::{RemoteHits, RemoteLesson},
        query_only::QueryOnly,
    },
    reranking::{DEFAULT_RERANKED_LESSONS, RerankError, RerankProgress},
    types::{Explained, FindError, Hit, Listed, Offered, QueryOptions, Recalled},
};
use self::{
    erasure::Erasure, governance::Screening, index::Index, maintenance::Maintenance, remote::query_only,
    saving::CatalogueFile, spaces::VectorSpaces,
};
use crate::{
    example::{Sample, SituationKey},
    learn,
    lesson_class::without_case_marker,
    phrases::Haystack,
    redact::{Classes, fires},
    run::Run,
    search::{
        embed::{Embedder, EmbedderIdentity},
        index::dense::{DenseError, SpaceOnDisk, VectorFileError},
        recall::{Scored, gate::Gate},
    },
    storage::{
        bank::{BankInfo, Incoming},
        error::{ReadError, WriteError},
    },
};

/// The searchable view of one store. Thread-safe; readers do not block each other.
pub struct Catalogue {
    // Each part owns its locks. They are taken in the order of these fields.
    erasure: Erasure,
    maintenance: Maintenance,
    spaces: Arc<VectorSpaces>,
    file: Arc<CatalogueFile>,
    index: Arc<Index>,
    opening: Opening,
}

/// Banks and their members.
impl Catalogue {
    /// Adds an empty bank.
    pub fn open_bank(&self, info: BankInfo) {
        self.index.write().open_bank(info);
    }

    /// The banks, ascending by id.
    pub fn banks(&self) -> Vec<BankInfo> {
        self.index.read().banks().map(|(_, bank_state)| bank_state.info.clone()).collect()
    }

    /// The bank's policy epoch, which increases whenever its roster or its overrides of versions may have changed.
    pub fn edition(&self, bank: &BankId) -> u64 {
        self.index.read().bank_state(bank).map_or(0, |s| s.edition)
    }

    /// The policy in force in a bank.
    pub fn policy(&self, bank: &BankId) -> Policy {
        self.index.read().bank_state(bank).map(|s| s.tally.policy()).unwrap_or_default()
    }

    /// The last valid sequence number of `author`, if the bank's owner revoked that author.
    pub fn revoked_after(&self, bank: &BankId, author: &AuthorId) -> Option<u64> {
        self.index.read().bank_state(bank)?.tally.revoked_after(author)
    }

    /// The number of stored lessons in a bank that are not withdrawn.
    pub fn lesson_count(&self, bank: &BankId) -> usize {
        self.index.read().bank_state(bank).map_or(0, |state| state.live.len())
    }

    /// Every key with a stored record in the bank.
    pub fn authors(&self, bank: &BankId) -> BTreeMap<AuthorId, AuthorUsage> {
        self.index.read().bank_state(bank).map(|state| state.usage.authors().clone()).unwrap_or_default()
    }

    /// A bank's members and their rights.
    pub fn roster(&self, bank: &BankId) -> Option<Arc<Roster>> {
        self.index.roster(bank)
    }

    /// Whether this node has left the bank. Its records stay on disk, but its lessons are not listed or recalled.
    pub fn has_left(&self, bank: &BankId) -> bool {
        self.index.has_left(bank)
    }

    /// Checks that peers would accept one more lesson from this node.
    pub fn check_write(&self, bank: &BankId) -> Result<(), Denial> {
        self.index.read().bank_state(bank).ok_or(Denial::NotMember)?.check_write(&self.index.me, None)
    }

    /// Checks that peers would accept `claim` from this node.
    pub fn check_claim(&self, bank: &BankId, claim: &Claim) -> Result<(), Denial> {
        // These take effect locally, so a flood that exhausts the quota must not prevent them.
        if matches!(Statement::of(claim), Some(Statement::Left | Statement::Returned)) {
            return Ok(());
        }
        self.index.read().bank_state(bank).ok_or(Denial::NotMember)?.check_write(&self.index.me, Some(claim))
    }

    /// A lower bound on the number of records that this node can add to a bank before it reaches a quota.
    pub fn quota_headroom(&self, bank: &BankId) -> usize {
        self.index.read().bank_state(bank).map_or(0, |state| state.quota_headroom(&self.index.me))
    }

    /// Applies the admission rule to a peer's records, or returns `None` for an unknown bank. A stored record always
    /// passes, because it may bring a missing body.
    pub(crate) fn screen(&self, bank: &BankId, records: &[&Record]) -> Option<Screening<'_>> {
        governance::screen(&self.index, bank, records)
    }

    /// The lessons that [need a curator's review](Assessment::needs_review), ascending by id.
    pub fn review_queue(&self, bank: &BankId) -> Vec<(LessonId, Assessment)> {
        governance::review_queue(&self.index, bank)
    }
}

/// Lessons and their claims.
impl Catalogue {
    /// Indexes durable records of one bank and their lessons. Returns true if the bank's policy may have changed.
    pub fn learn(&self, bank: &BankId, records: &[Record], lessons: &[Lesson]) -> bool {
        self.learn_prepared(bank, records, lessons, &[])
    }

    /// Like [`Catalogue::learn`], reusing those analyses in `prepared` that belong to `lessons`.
    pub(crate) fn learn_prepared(
        &self,
        bank: &BankId,
        records: &[Record],
        lessons: &[Lesson],
        prepared: &[Analysis],
    ) -> bool {
        let policy_changed = self.index.learn(bank, records, lessons, prepared);
        self.file.save_if_far_behind();
        policy_changed
    }

    /// A number that grows whenever a lesson or its standing may have changed. What was read from this catalogue after
    /// a call is current for as long as further calls give the same number.
    pub fn revision(&self) -> u64 {
        self.index.read().revision
    }

    /// Whether the lesson's body is stored.
    pub fn holds(&self, id: &LessonId) -> bool {
        self.index.read().slot(id).is_some()
    }

    /// A stored or cached lesson.
    pub fn lesson(&self, id: &LessonId) -> Result<Option<Lesson>, ReadError> {
        let stored = self.index.reads.lesson(&self.index.store, id)?;
        Ok(stored.or_else(|| self.index.read().cache.lesson(id).cloned()))
    }

    /// Whether `author` has ever taught or withdrawn the lesson in `bank`.
    pub fn has_spoken(&self, bank: &BankId, id: &LessonId, author: &AuthorId) -> bool {
        let inner = self.index.read();
        inner.number(bank).is_some_and(|number| inner.has_spoken(&self.index.store, number, id, author))
    }

    /// Whether a lesson has a `Taught` claim in the bank that is still in effect.
    pub fn teaches(&self, bank: &BankId, id: &LessonId) -> bool {
        let inner = self.index.read();
        inner.number(bank).and_then(|number| inner.is_withdrawn_in(&self.index.store, number, id)) == Some(false)
    }

    /// A lesson's state and standing in `bank`, or else in the bank with the lowest id that has records about it.
    pub fn standing(&self, id: &LessonId, bank: Option<&BankId>) -> Option<(BankId, State, Standing)> {
        let inner = self.index.read();
        inner.banks().filter(|(_, s)| bank.is_none_or(|b| *b == s.info.id)).find_map(|(number, bank_state)| {
            let (state, standing) = inner.state_and_standing(&self.index.store, number, id)?;
            Some((bank_state.info.id, state, standing))
        })
    }

    /// The redaction rule that quarantines a lesson, if any.
    pub fn kept_back_by(&self, id: &LessonId) -> Option<&'static str> {
        let inner = self.index.read();
        inner.slot(id).and_then(|slot| rescan::matching_rule(&self.index, &inner, slot))
    }

    /// A lesson's trust level in a bank with the reasons. `None` if it has no records there, or one is unreadable.
    pub fn assess(&self, bank: &BankId, id: &LessonId) -> Option<Assessment> {
        self.index.assess(bank, id)
    }

    /// The voices whose lessons and votes this node no longer counts in a bank.
    pub fn distrusted(&self, bank: &BankId) -> BTreeSet<Voice> {
        self.index.read().bank_state(bank).map(|state| state.trust.distrusted.clone()).unwrap_or_default()
    }

    /// A live `Taught` record of a stored lesson, from `bank` or else from the bank that gives it the highest weight.
    pub fn teaching(&self, id: &LessonId, bank: Option<&BankId>) -> Option<Record> {
        recall::teaching(&self.index, id, bank)
    }

    /// All records about a lesson in a bank, ordered by author and sequence number. Cached ones come last.
    pub fn claims(&self, bank: &BankId, id: &LessonId) -> Result<Vec<Record>, ReadError> {
        Ok(self.claims_page(bank, id, 0, usize::MAX)?.0)
    }

    /// One page of [`Catalogue::claims`] and the total count. Reads only that page from disk.
    pub fn claims_page(
        &self,
        bank: &BankId,
        id: &LessonId,
        offset: usize,
        limit: usize,
    ) -> Result<(Vec<Record>, usize), ReadError> {
        listing::claims_page(&self.index, bank, id, offset, limit)
    }

    /// The lesson whose id is or begins with `prefix`.
    pub fn find(&self, prefix: &str) -> Result<LessonId, FindError> {
        listing::find(&self.index, prefix)
    }

    /// One page of lessons in id order, without withdrawn and quarantined ones, and the total count.
    pub fn list(&self, options: &QueryOptions, offset: usize, limit: usize) -> Result<(Vec<Listed>, usize), ReadError> {
        listing::list(&self.index, options, offset, limit)
    }

    /// Like [`Catalogue::list`], with the most recently indexed lessons first.
    pub fn newest(&self, options: &QueryOptions, offset: usize, limit: usize) -> (Vec<Listed>, usize) {
        listing::newest(&self.index, options, offset, limit)
    }

    /// Up to `limit` ids after the first `skip`, in any bank and state. While the catalogue is open, this sequence only
    /// grows at its end, so a caller can process each lesson once. The id of a forgotten lesson or of an example
    /// is all zeros.
    pub fn ids_from(&self, skip: usize, limit: usize) -> Vec<LessonId> {
        let inner = self.index.read();
        let entries = (skip..inner.entries.len()).take(limit).filter_map(|slot| inner.entries.get(slot));
        entries.map(|entry| if entry.is_case() { LessonId([0; 32]) } else { entry.id }).collect()
    }

    /// Up to `options.k` recallable lessons that carry all of `tags` and pass the filters of `options`, best supported
    /// first. No tags match no lesson.
    pub fn tagged(&self, tags: &[&str], options: &QueryOptions) -> Vec<Listed> {
        tags::tagged(&self.index, &self.index.read(), tags, options)
    }

    /// The ids of all stored lessons that carry all of `tags`, in any bank and state. Reads no lesson from disk.
    pub fn tagged_ids(&self, tags: &[&str]) -> Vec<LessonId> {
        let inner = self.index.read();
        tags::slots_with(&inner, tags).filter_map(|slot| inner.entries.id(slot)).collect()
    }

    /// Those of [`Catalogue::tagged_ids`] that are withdrawn in `bank`. Reads no record from disk.
    pub fn withdrawn_tagged_ids(&self, bank: &BankId, tags: &[&str]) -> Vec<LessonId> {
        let inner = self.index.read();
        let Some((number, state)) = inner.number(bank).zip(inner.bank_state(bank)) else { return Vec::new() };
        let not_live = tags::slots_with(&inner, tags).filter(|slot| !state.live.contains(*slot));
        let entries = not_live.filter_map(|slot| inner.entries.get(slot as usize));
        entries.filter(|entry| entry.views().any(|view| view.bank_number == number)).map(|entry| entry.id).collect()
    }

    /// Whether any stored lesson carries all of `tags`, in any bank and state.
    pub fn has_tagged(&self, tags: &[&str]) -> bool {
        let inner = self.index.read();
        tags::slots_with(&inner, tags).any(|slot| inner.entries.id(slot).is_some())
    }

    /// The ids of the stored lessons that carry `tag` and whose [position](Self::position) is at least `first`, and the
    /// position of the next lesson to arrive. The time it takes depends only on the number of ids.
    pub fn tagged_ids_from(&self, tag: &str, first: usize) -> (Vec<LessonId>, usize) {
        let inner = self.index.read();
        let slots = inner.keys.slots(keys::Key::tag(tag)).rev().take_while(|slot| *slot as usize >= first);
        let mut ids: Vec<LessonId> = slots.filter_map(|slot| inner.entries.id(slot)).collect();
        ids.reverse();
        (ids, inner.entries.len())
    }

    /// The cached and the recallable lessons that may have a phrase in `text`. [`Haystack::phrases_of`] decides.
    ///
    /// Among stored lessons, those with one of `own_tags` or without a project come first, then those with the longer
    /// phrase, then the lower id.
    pub fn phrase_candidates(&self, text: &Haystack, own_tags: &[String]) -> Vec<LessonId> {
        let inner = self.index.read();
        let mut found = inner.cache.phrase_candidates(text);
        found.extend(phrase_match::stored(&inner, text, own_tags, &QueryOptions::default()));
        let mut seen = BTreeSet::new();
        found.retain(|id| seen.insert(*id));
        found
    }

    /// A stored lesson's place in the order of arrival, as in [`Catalogue::ids_from`].
    pub fn position(&self, id: &LessonId) -> Option<usize> {
        self.index.read().slot(id).map(|slot| slot as usize)
    }

    /// A recallable lesson of `bank` that equals `lesson` after trivial normalisation; `lesson` itself if it is there.
    /// `hash` is the lesson's [`text_hash`](crate::sameness::text_hash).
    pub fn equal_by_hash(&self, bank: &BankId, lesson: &Lesson, hash: &[u8; 32]) -> Option<Lesson> {
        duplicates::equal_by_hash(&self.index, bank, lesson, hash)
    }

    /// A recallable near-duplicate of `lesson` in `bank` that can be taught instead, or `lesson` itself if it is there.
    /// Teaching signs the whole text, so a longer lesson qualifies only if this node already trusts it.
    ///
    /// The match is approximate and can miss a negation. Use [`Self::equal_by_hash`] for text that a person wrote.
    pub fn same_as(&self, bank: &BankId, lesson: &Lesson) -> Option<Lesson> {
        duplicates::same_as(&self.index, bank, lesson)
    }

    /// Whether this node taught another live lesson with the same title and task in `bank` after `lesson`. If so,
    /// teaching `lesson` again needs a new record to make it the latest version.
    pub fn has_later_version(&self, bank: &BankId, lesson: &Lesson) -> bool {
        versions::has_later_version(&self.index, bank, lesson)
    }
}

/// Recall.
impl Catalogue {
    /// The best lessons for a task or for error output, among the local banks and `offered`.
    pub fn recall(&self, query: &str, options: &QueryOptions, offered: &[Offered]) -> Result<Recalled, ReadError> {
        let reads = self.index.store.watch_reads();
        let recalled = self.recall_each(query, std::slice::from_ref(options), offered).pop().unwrap_or_default();
        reads.check().map(|()| recalled)
    }

    /// Like [`Catalogue::recall`], with one result per set of options. An external embedder is called only once.
    pub fn recall_each(&self, query: &str, options: &[QueryOptions], offered: &[Offered]) -> Vec<Recalled> {
        recall::recall_each(&self.index, query, options, offered)
    }

    /// The local lessons for the error in a tool's `output`; empty if it has none. Never calls an external embedder.
    pub fn recall_error(&self, output: &str, options: &QueryOptions) -> Vec<Hit> {
        self.recall_output(&Query::from_output(output), options, &RemoteHits::default())
    }

    /// Like [`Catalogue::recall_error`] for an analysed query, among the local banks and `remote`.
    pub fn recall_output(&self, query: &Query, options: &QueryOptions, remote: &RemoteHits) -> Vec<Hit> {
        recall::recall_output(&self.index, query, options, remote)
    }

    /// Up to `options.k` stored lessons that quote `error` and are not the rules' fix for any error. Much faster than
    /// [`Catalogue::recall_output`].
    pub fn quoting(&self, error: &folklore_fixes::ErrorSignature, options: &QueryOptions) -> Vec<Listed> {
        quoting::quoting(&self.index, error, options)
    }

    /// Up to `options.k` stored lessons for the same message of the same tool, however a framework wrapped it. Nothing
    /// is ranked.
    pub fn for_tool_error(&self, error: &folklore_fixes::ToolError, options: &QueryOptions) -> Vec<Listed> {
        tool_match::for_tool_error(&self.index, &self.index.read(), error, options)
    }

    /// Like [`Catalogue::recall_each`] for an analysed query, among the local banks and `remote`.
    pub fn recall_query(&self, query: &Query, options: &[QueryOptions], remote: &RemoteHits) -> Vec<Recalled> {
        recall::recall_query(&self.index, query, options, remote)
    }

    /// The `k` lessons of `bank` that are most similar to `text` by the built-in embedder and BM25, best first, whether
    /// or not they pass the gate. Procedures and the extractor's fixes for errors are left out.
    pub fn neighbors(&self, bank: &BankId, text: &str, k: usize) -> Vec<(LessonId, Scored)> {
        neighbors::neighbors(&self.index, bank, text, k)
    }

    /// From now on, `model` re-ranks the best hits of the queries that [ask for it](Query::rerank_within), in banks of
    /// at most `max_lessons`. A background thread embeds their lessons, and the vectors are stored under the model's
    /// identity. The thresholds suit `granite-embedding-30m-english`.
    pub fn rerank_up_to(&self, model: Arc<dyn Embedder>, max_lessons: usize) {
        let _alone = self.spaces.lock();
        rerank_indexer::install(&self.index, model, max_lessons);
    }

    /// The state of the re-ranker, if there is one.
    pub fn rerank_progress(&self) -> Option<RerankProgress> {
        let inner = self.index.read();
        Some(rerank_indexer::progress(inner.reranker.as_ref()?, &inner))
    }

    /// Answers a peer's query: the best lessons of `bank`, each with a record that teaches it.
    ///
    /// The request does not say whether it is for a task or a step, so task lessons and procedures alternate.
    pub fn search(&self, bank: &BankId, query: &str, hits: usize) -> Result<Vec<(Record, Lesson)>, ReadError> {
        recall::search(&self.index, bank, query, hits)
    }

    /// Answers a peer's search of `bank`.
    pub fn serve_search(&self, bank: &BankId, search: &Search) -> SearchHits {
        self.serve_search_after(bank, search, &[])
    }

    /// Like [`Catalogue::serve_search`], with those of `leading` that the peer may get in front of the matches.
    pub fn serve_search_after(&self, bank: &BankId, search: &Search, leading: &[LessonId]) -> SearchHits {
        serve::serve_search(&self.index, bank, search, leading)
    }

    /// The number of records and the most important ones, for each of `lessons` whose number differs from the given one.
    pub fn changed_claims(&self, bank: &BankId, lessons: &[(LessonId, u32)]) -> Vec<(LessonId, u32, Vec<Record>)> {
        serve::changed_claims(&self.index, bank, lessons)
    }
}

/// Examples. They are stored like lessons, but no listing, count, tag or search of lessons includes them.
impl Catalogue {
    /// The number of situations that have a current example in a bank.
    pub fn example_count(&self, bank: &BankId) -> usize {
        self.index.read().bank_state(bank).map_or(0, |state| state.situations)
    }

    /// A bank's current examples, in the order of arrival.
    pub fn example_ids(&self, bank: &BankId) -> Vec<LessonId> {
        example_search::current_ids(&self.index, bank)
    }

    /// The current examples that are near a situation, among the local banks and `remote`.
    pub fn nearest_examples(&self, query: &ExampleQuery<'_>, remote: &RemoteHits) -> NearestExamples {
        example_search::nearest(&self.index, query, remote)
    }

    /// The current examples whose rivals have evidence that is as good, each with those rivals.
    pub fn contested_examples(&self, bank: &BankId) -> Vec<(LessonId, Vec<LessonId>)> {
        example_search::contested(&self.index, bank)
    }

    /// The situations in which an answer of release 0.1.3 competes with one that a later release has graded.
    pub fn situations_of_mixed_releases(&self, bank: &BankId) -> Vec<SituationKey> {
        example_search::of_mixed_releases(&self.index, bank)
    }

    /// The stored answers to a situation, in any state.
    pub fn example_versions(&self, bank: &BankId, key: SituationKey) -> Vec<(StoredExample, Assessment)> {
        example_search::versions(&self.index, bank, key)
    }

    /// The prompts from which a project's templates are derived.
    pub fn example_sample(&self, banks: &[BankId], projects: &[String]) -> Sample {
        example_search::sample(&self.index, banks, projects)
    }
}

/// Query-only banks.
impl Catalogue {
    /// `None` unless this node is a query-only member of the bank.
    pub fn query_only(&self, bank: &BankId) -> Option<QueryOnly> {
        query_only::query_only(&self.index, bank)
    }

    /// Durably makes this node a query-only member of a bank, or with `None` a full one.
    pub fn set_query_only(&self, bank: &BankId, settings: Option<QueryOnly>) -> Result<(), WriteError> {
        query_only::set_query_only(&self.index, bank, settings)
    }

    /// Like [`Self::set_query_only`], unless the store still has the result of an earlier call.
    pub fn restore_query_only(&self, bank: &BankId, settings: QueryOnly) -> Result<(), WriteError> {
        query_only::restore(&self.index, bank, settings)
    }

    /// Shrinks a bank's cache to its capacity, which is 0 for a full member and after leaving.
    pub fn trim_cache(&self, bank: &BankId) {
        query_only::trim_cache(&self.index, bank)
    }

    /// Loads the cache from `dir`, which the caller must own exclusively, and keeps it there.
    pub fn open_cache(&self, dir: &Path) {
        query_only::open_cache(&self.index, dir)
    }

    /// Adds the verified answers of a bank's holders to `hits`. Claims from all of them count for each lesson.
    pub fn add_answers(&self, hits: &mut RemoteHits, bank: &BankId, answers: Vec<(AuthorId, SearchHits)>) {
        query_only::add_answers(&self.index, hits, bank, answers);
        self.file.save_if_far_behind();
    }

    /// Caches those of the `used` lessons that came from a query-only bank. The first is evicted last.
    pub fn cache_used(&self, hits: &RemoteHits, used: &[LessonId]) {
        query_only::cache_used(&self.index, hits, used)
    }

    /// Adds the cached lessons that may answer a search to `hits`, in place of a holder's answer.
    pub fn add_cached(&self, hits: &mut RemoteHits, bank: &BankId, query: &Query, search: &Search) {
        query_only::add_cached(&self.index, hits, bank, query, search)
    }

    /// Keeps those of a holder's records that are about a cached or stored lesson. Returns false if a write failed.
    pub fn update_cached(&self, bank: &BankId, records: Vec<Record>) -> bool {
        let is_stored = query_only::update_cached(&self.index, bank, records);
        self.file.save_if_far_behind();
        is_stored
    }

    /// Stores a holder's [context](SearchHits::context) for good, if the bank is query-only and admits it. Returns
    /// false if a write failed.
    pub fn store_context(&self, bank: &BankId, records: Vec<&Record>) -> bool {
        query_only::store_context(&self.index, bank, records)
    }

    /// Drops lessons from a bank's cache.
    pub fn uncache(&self, bank: &BankId, lessons: &[LessonId]) {
        query_only::uncache(&self.index, bank, lessons)
    }

    /// Those of these records that this node signed and can read.
    pub fn own_records(&self, ids: &[RecordId]) -> Vec<Record> {
        query_only::own_records(&self.index, ids)
    }

    /// The cached lessons of a bank.
    pub fn cached_ids(&self, bank: &BankId) -> Vec<LessonId> {
        query_only::cached_ids(&self.index, bank)
    }

    /// The cached lessons of a bank that have a tag for which `is_wanted` holds. The catalogue is locked meanwhile.
    pub fn cached_with_tag(&self, bank: &BankId, is_wanted: fn(&str) -> bool) -> Vec<Lesson> {
        let inner = self.index.read();
        let lessons = inner.cache.of_bank(bank).map(|entry| &entry.lesson);
        lessons.filter(|lesson| lesson.tags.iter().any(|tag| is_wanted(tag))).cloned().collect()
    }

    /// The cached and stored lessons of a query-only bank, whose claims must be kept current.
    pub fn watched_ids(&self, bank: &BankId) -> Result<Vec<LessonId>, ReadError> {
        let mut ids = self.cached_ids(bank);
        self.index.store.for_each_record(bank, |record| ids.extend(record.claim().body()))?;
        Ok(ids)
    }
}

/// Disclosure and erasure.
impl Catalogue {
    /// Whether a lesson's body may be sent to the members of a bank.
    pub fn may_share(&self, bank: &BankId, id: &LessonId) -> bool {
        disclosure::may_share(&self.index, bank, id)
    }

    /// Drops the bodies that a bank refuses from a peer's admitted records. Returns the bodies that were erased here
    /// and that the bank shares again.
    pub(crate) fn screen_bodies<'a>(
        &self,
        bank: &BankId,
        items: impl Iterator<Item = &'a mut Incoming>,
    ) -> Vec<Lesson> {
        disclosure::screen_bodies(&self.index, bank, items)
    }

    /// The lessons that are taught in a bank and whose body peers should supply, ascending.
    pub fn awaited_bodies(&self, bank: &BankId) -> Vec<LessonId> {
        let absent: BTreeSet<LessonId> =
            self.index.store.missing_bodies(bank).into_iter().chain(self.index.store.erased()).collect();
        absent.into_iter().filter(|id| self.teaches(bank, id)).collect()
    }

    /// The changes since the previous call, as input to [`folklore_protocol::Node::set_bodies_wanted`].
    pub fn take_wanted_bodies(&self) -> BTreeMap<BankId, Vec<(RecordId, bool)>> {
        self.erasure.take_wanted_bodies()
    }

    /// Erases the bodies whose erasure is in force, with their index entries, and compacts the store. Waits for a
    /// concurrent call. Call it regularly: it is cheap while there is nothing to erase.
    ///
    /// # Errors
    /// If the store cannot be read or written. The next call tries again.
    pub fn erase_requested(&self) -> Result<(), WriteError> {
        self.erasure.erase_requested()
    }

    /// Hold this from before a write to the store until it is indexed.
    pub(crate) fn pause_erasure(&self) -> RwLockReadGuard<'_, ()> {
        self.erasure.pause()
    }

    /// Removes lessons that the store has forgotten: drops them from all indexes, overwrites their vectors (also those
    /// of unused embedders) and saves the catalogue file without their terms. Their claims stay. The store says
    /// which lessons these are, so this also finishes interrupted erasures.
    ///
    /// # Errors
    /// Lists the files that could not be cleaned. The next open retries.
    pub fn forget(&self, _lessons: &[LessonId]) -> Result<(), TracesLeft> {
        self.erasure.remove_forgotten()
    }
}

/// Embedders.
impl Catalogue {
    /// The identity of the built-in embedder.
    pub fn embedder(&self) -> &EmbedderIdentity {
        &self.spaces.builtin
    }

    /// The embedder that serves queries while it is reachable.
    pub fn answers_by(&self) -> EmbedderIdentity {
        self.index.active_embedder().map_or_else(|| self.embedder().clone(), |other| other.identity().clone())
    }

    /// Configures an external embedder and reuses its vectors on disk. It serves queries once its
    /// [backlog](Catalogue::unembedded) is small. Returns messages about damaged files.
    pub fn use_embedder(&self, embedder: Arc<dyn Embedder>, gate: Gate) -> Vec<String> {
        self.spaces.use_embedder(embedder, gate)
    }

    /// Lets the previously configured embedder serve queries until the current one is ready. It embeds no new lessons.
    /// Does nothing if it has no vectors on disk or is the current one. Returns messages about damaged files.
    pub fn use_former_embedder(&self, embedder: Arc<dyn Embedder>, gate: Gate) -> Vec<String> {
        self.spaces.use_former_embedder(embedder, gate)
    }

    /// Completes a change of embedder: drops the previous one and deletes all vectors except those of the current and
    /// the built-in one. Returns deletion errors, or `None` if the current embedder is not ready.
    pub fn retire_embedders(&self) -> Option<Vec<String>> {
        self.spaces.retire_embedders()
    }

    /// The vector spaces on disk, including those of unused embedders.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn vectors_on_disk(&self) -> Result<Vec<SpaceOnDisk>, VectorFileError> {
        self.spaces.vectors_on_disk()
    }

    /// The embedders in use, including the built-in one.
    pub fn embedders(&self) -> Vec<EmbedderIdentity> {
        self.spaces.embedders()
    }

    /// The progress of the external embedder, if one is configured.
    pub fn embedding(&self) -> Option<Embedding> {
        self.spaces.embedding()
    }

    /// Up to `limit` lessons of the external embedder's backlog after the cursor `after`, in arrival order and without
    /// those that `skip` selects. Also returns the next cursor.
    pub fn unembedded(
        &self,
        after: Option<u32>,
        limit: usize,
        skip: impl Fn(&LessonId) -> bool,
    ) -> (Vec<Unembedded>, Option<u32>) {
        self.spaces.unembedded(after, limit, skip)
    }

    /// Stores vectors from the embedder `identity` and returns the number of lessons updated. Ignores them unless it is
    /// the configured embedder.
    ///
    /// # Errors
    /// If the index rejects a vector. Earlier lessons keep theirs.
    pub fn embedded(
        &self,
        identity: &EmbedderIdentity,
        made: &[(LessonId, Vec<Vec<f32>>)],
    ) -> Result<usize, DenseError> {
        self.spaces.embedded(identity, made)
    }
}

/// Background work.
impl Catalogue {
    /// Writes the catalogue file, so that the next open need not read every lesson. Also happens on drop and after many
    /// changes. Does nothing for an in-memory catalogue.
    ///
    /// Updates wait until the sections are on disk, but queries do not.
    ///
    /// # Errors
    /// On an I/O error, which leaves the previous file intact.
    pub fn save(&self) -> io::Result<()> {
        self.file.save()
    }

    /// Saves if many items are unsaved and none were added since the previous call, whose result is `before`. This
    /// shortens the replay after a crash. Returns the number of items that were unsaved.
    pub fn save_if_quiet(&self, before: usize) -> usize {
        self.file.save_if_quiet(before)
    }

    /// Saves if that noticeably speeds up the next open. Call at shutdown.
    pub fn close(&self) {
        self.file.close()
    }

    /// Once a burst of writes has ended, saves the catalogue, and compacts and partitions vector indexes that have
    /// grown. Call it every few seconds in the background. It may take minutes, and stops if `proceed` returns false.
    /// A large catalogue also makes the process's allocator return freed memory sooner.
    pub fn maintain(&self, proceed: impl Fn() -> bool + Sync) {
        self.maintenance.run(proceed)
    }

    /// The number of lessons that await a [rescan](Catalogue::judge_again).
    pub fn unjudged(&self) -> usize {
        self.index.read().unjudged.len()
    }

    /// Rescans all lessons if the redaction rules have changed, then saves the catalogue file. Run it in the
    /// background. Stops when `goes_on` returns false, in which case the next open starts over.
    pub fn judge_again(&self, goes_on: impl Fn() -> bool) {
        if self.unjudged() > 0 && rescan::rescan_all(&self.index, goes_on) {
            self.file.save_or_warn();
        }
    }
}

impl Drop for Catalogue {
    fn drop(&mut self) {
        self.close();
    }
}

/// Hashes a task, ignoring case and white space.
fn task_key(task: &str) -> u64 {
    let plain = keys::fold_case_and_spacing(task);
    let hash = blake3::hash(plain.as_bytes());
    u64::from_le_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}

/// The task keys of lessons learned from `tasks`: each task verbatim, and in the general form that extraction gives it.
fn excluded_tasks(tasks: &[String]) -> BTreeSet<u64> {
    let general = |task: &String| learn::task::general(&Run { task: task.clone(), ..Run::default() });
    tasks.iter().flat_map(|task| [task_key(task), task_key(&general(task))]).collect()
}

/// Whether lessons in this state are excluded from all results.
fn is_hidden(state: State) -> bool {
    matches!(state, State::Withdrawn | State::Quarantined)
}

/// The rule that matches the first credential in a lesson. A credential quarantines the whole lesson; personal data
/// does not, because it is redacted on display.
pub fn secret_in(lesson: &Lesson) -> Option<&'static str> {
    let f = lesson.fields();
    let texts = [&f.title, &f.applies_when, &f.not_when, &f.content, &f.task, &f.domain];
    let tags = without_case_marker(&f.tags);
    texts.into_iter().chain(tags).find_map(|text| fires(text, Classes::CREDENTIAL))
}

#[cfg(test)]
mod tests;
