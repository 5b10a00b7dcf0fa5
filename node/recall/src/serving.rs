//! Adds to a holder's answers what a query-only member needs to give the same advice.
//!
//! The member stores each lesson's results and pins, its *context*, like any other record, so its own indexes and rules
//! then work as a holder's do. Reports are too many to send, so the holder ranks a briefing's candidates itself.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ReportCounts;
use folklore_banks::Adviser;
use folklore_fixes::tags::{ALL_PROJECTS, TRIGGERS};
use folklore_privacy::SharedImports;
use folklore_protocol::{
    BankId, LessonId, RankedLesson, Record, RecordId, Search, SearchHits, results::BankResults, rulebook::Revision,
};
use folklore_scope::{PATHS_TAG, TEAM_TAG};
use folklore_store::{
    catalogue::{Catalogue, QueryOptions},
    lesson_class::{Classified, LessonMark},
    phrases::Haystack,
};

use super::{
    Library, Recipients,
    approval::Approvals,
    decisions::{has_decisions, is_about_examples, is_pin_or_undo},
    examples,
    fallbacks::Fallbacks,
    ranking::{Rankings, Section},
    tag_cache::{CANDIDATES, TagCache},
};

/// The pins of a project whose lessons lead an answer. No more would fit in a briefing.
const MAX_PINS: usize = 16;
/// The ranked lessons of each section, with a few to spare for those that the member may not give.
const RANKED_PER_SECTION: usize = CANDIDATES + 8;
/// The lessons of each kind that come with a ranking for the member's cache.
const CACHED_PER_KIND: usize = 32;
/// A record's length prefix in a message.
const FRAMING_BYTES: usize = 2;

/// Stores those of a holder's records that a query-only member keeps. Returns false if a write failed.
///
/// Approvals and a bank's switches are left out. A holder could replay one that has ended, and so release a dangerous
/// lesson or relax redaction. The switch for examples is kept, because a holder gets the member's tasks anyway.
pub(crate) fn keep_context<'a>(
    catalogue: &Catalogue,
    bank: &BankId,
    records: impl Iterator<Item = &'a Record>,
) -> bool {
    let has_results = |record: &Record| !BankResults::default().add(record).is_empty();
    let is_decision =
        |it: &Record| is_pin_or_undo(it.claim()) || is_about_examples(it.claim()) || Revision::is_in(it.claim());
    let kept = records.filter(|it| it.claim().successor().is_some() || is_decision(it) || has_results(it));
    catalogue.store_context(bank, kept.collect())
}

/// Records within [`SearchHits::MAX_CONTEXT_BYTES`], each once.
#[derive(Clone, Default)]
struct Context {
    records: Vec<Record>,
    bytes: usize,
}

impl Context {
    /// Returns false if the record does not fit.
    fn add(&mut self, record: Record) -> bool {
        if self.records.contains(&record) {
            return true;
        }
        let bytes = self.bytes + record.bytes().len() + FRAMING_BYTES;
        if bytes > SearchHits::MAX_CONTEXT_BYTES {
            return false;
        }
        self.bytes = bytes;
        self.records.push(record);
        true
    }

    fn extend(&mut self, records: impl IntoIterator<Item = Record>) {
        for record in records {
            if !self.add(record) {
                break;
            }
        }
    }
}

/// Answers the searches of other nodes.
pub struct Holder {
    library: Library,
    approvals: Approvals,
    rankings: Rankings,
    /// A bank may have too many fixes to order them for every briefing.
    fixes: TagCache,
}

impl Holder {
    pub fn new(library: Library, approvals: Approvals) -> Self {
        Self { library, approvals, rankings: Rankings::default(), fixes: TagCache::default() }
    }

    /// The candidates for a project's briefing. The end may not fit a message, so the sections take turns, and the
    /// notes, which are long, come last.
    fn ranking(&self, bank: &BankId, project: &str) -> Vec<RankedLesson> {
        let best = |tag: &str, section| {
            let is_injectable =
                |id: &LessonId| self.library.catalogue.assess(bank, id).is_some_and(|it| it.injectable(false));
            let ranked = self.library.ranked(&self.rankings, *bank, tag, section).into_iter();
            ranked.filter(|(id, _)| is_injectable(id)).take(RANKED_PER_SECTION).collect::<Vec<_>>()
        };
        let sections =
            [best(project, Section::Rules), best(project, Section::Facts), best(ALL_PROJECTS, Section::Rules)];
        let mut ranking = Vec::new();
        for place in 0..RANKED_PER_SECTION {
            ranking.extend(sections.iter().filter_map(|section| section.get(place).copied()));
        }
        ranking.extend(best(project, Section::Notes));
        let to_wire = |(id, reports): (LessonId, ReportCounts)| {
            let mut ranked = RankedLesson::new(id);
            ranked.helped = reports.helped;
            ranked.irrelevant = reports.irrelevant;
            ranked.wrong = reports.wrong;
            ranked
        };
        ranking.into_iter().take(Search::MAX_ITEMS).map(to_wire).collect()
    }

    /// The lessons that wait for a file, a command or a result, none of which a member sends. Those of all projects
    /// come with the team's ranking, which a member asks for once in each briefing.
    fn to_cache(&self, bank: &BankId, project: &str) -> Vec<LessonId> {
        let options = QueryOptions { k: CACHED_PER_KIND, bank: Some(*bank), ..QueryOptions::default() };
        let best = |tags: &[&str]| self.library.catalogue.tagged(tags, &options);
        let mut found = best(&[project, PATHS_TAG]);
        if project == TEAM_TAG {
            found.extend(best(&[ALL_PROJECTS, PATHS_TAG]));
            found.extend(best(&[TEAM_TAG, TRIGGERS]));
            // A tool's fix is given in any project, and a run may have taught it without one.
            found.extend(self.fixes.get(&self.library, *bank, &[LessonMark::Fix.tag()], CANDIDATES, None));
        } else {
            found.extend(self.fixes.get(&self.library, *bank, &[project, LessonMark::Fix.tag()], CANDIDATES, None));
        }
        found.iter().map(|listed| listed.lesson.id()).collect()
    }
}

impl Library {
    pub fn shared_imports(&self, bank: &BankId) -> SharedImports {
        SharedImports::of(self.strictness(bank), self.bank_use(bank))
    }
}

impl Adviser for Holder {
    fn shared_imports(&self, bank: &BankId) -> SharedImports {
        self.library.shared_imports(bank)
    }

    fn serve_search(&self, bank: &BankId, mut search: Search) -> SearchHits {
        let library = &self.library;
        if let Some(mut found) = examples::serve(library, bank, &search) {
            found.context = library.example_switch_records(bank);
            return found;
        }
        let stopped = library.stopped(bank, Recipients::OtherNodes).unwrap_or_default();
        Fallbacks::new(library, &self.approvals).refresh();
        // The member lacks the records that show a leftover, so it cannot hold one itself.
        let leftovers = self.approvals.leftovers();
        let is_leftover = |id: &LessonId| leftovers.is_held_for_others(id);
        let mut withheld = [stopped.clone(), library.proposed_ids(bank)].concat();
        withheld.extend(leftovers.known().unwrap_or_default().keys().copied().filter(is_leftover));
        search.exclude.extend(&withheld);
        search.exclude.extend(library.routine_ids());
        let mut ranking = None;
        let mut leading = Vec::new();
        if search.takes_context {
            leading = library.pinned_for(bank, &search);
            if let Some(project) =
                search.project.as_ref().filter(|_| search.is_for_ranking() && library.is_private(bank))
            {
                let mut ranked = self.ranking(bank, project);
                ranked.retain(|it| !withheld.contains(&it.id) && !is_leftover(&it.id));
                // The two lists take turns, so that neither crowds the other out of the message.
                let mut to_cache = self.to_cache(bank, project).into_iter();
                for candidate in &ranked {
                    leading.push(candidate.id);
                    leading.extend(to_cache.next());
                }
                leading.extend(to_cache);
                ranking = Some(ranked);
            }
        }
        let mut found = library.catalogue.serve_search_after(bank, &search, &leading);
        // Rivals are added whatever the search excludes.
        found.lessons.retain(|(lesson, _)| !withheld.contains(&lesson.id()) && !is_leftover(&lesson.id()));
        found.lessons.retain(|(lesson, _)| !lesson.class().is_routine());
        if !search.takes_context {
            return found;
        }
        found.ranking = ranking;
        let mut ids = library.stopped_with_phrase(&stopped, &search);
        ids.extend(found.lessons.iter().map(|(lesson, _)| lesson.id()));
        let mut pins = library.pin_records(bank);
        let mut context = Context::default();
        context.extend(library.example_switch_records(bank));
        context.extend(ids.iter().flat_map(|id| library.proof_of_void(bank, id)));
        context.extend(std::mem::take(&mut found.context));
        context.extend(ids.iter().filter_map(|id| pins.remove(id)).flatten());
        for id in &ids {
            library.add_results(&mut context, bank, id);
        }
        found.context = context.records;
        found
    }

    fn changed_claims(&self, bank: &BankId, lessons: &[(LessonId, u32)]) -> Vec<(LessonId, u32, Vec<Record>)> {
        let mut pins = self.library.pin_records(bank);
        let changed = |(id, known): &(LessonId, u32)| {
            if self.approvals.leftovers().is_held_for_others(id) {
                return Some((*id, SearchHits::UNCACHEABLE, Vec::new()));
            }
            self.library.changed_lesson(bank, id, *known, pins.remove(id).unwrap_or_default())
        };
        lessons.iter().filter_map(changed).collect()
    }

    fn keep_context(&self, bank: &BankId, records: &[Record]) -> bool {
        keep_context(&self.library.catalogue, bank, records.iter())
    }
}

impl Library {
    /// A lesson's version, records and context, unless the member knows this version.
    fn changed_lesson(
        &self,
        bank: &BankId,
        id: &LessonId,
        known_version: u32,
        pins: Vec<Record>,
    ) -> Option<(LessonId, u32, Vec<Record>)> {
        if self.catalogue.is_replaced_only_by_tag(bank, id) {
            return Some((*id, SearchHits::UNCACHEABLE, Vec::new()));
        }
        // A version is the number of claims plus a digest of the context.
        let is_past_rule = self.catalogue.rule_status(bank, id).is_some() && !self.catalogue.teaches(bank, id);
        let proof = self.proof_of_void(bank, id);
        let digest = digest(pins.iter().chain(&proof).map(Record::id).chain(self.result_records(bank, id)));
        let digest = digest.wrapping_add(is_past_rule.into());
        let (_, claims, mut records) =
            self.catalogue.changed_claims(bank, &[(*id, known_version.wrapping_sub(digest))]).pop()?;
        // A member keeps the claims about a cached lesson for good, but a rule's version may become current again.
        let mut context = Context::default();
        context.extend(proof);
        if is_past_rule {
            records.extend(context.records);
            return Some((*id, SearchHits::UNCACHEABLE, records));
        }
        context.extend(pins);
        if !self.add_results(&mut context, bank, id) && self.is_stopped(bank, id, Recipients::OtherNodes) {
            return Some((*id, SearchHits::UNCACHEABLE, records));
        }
        records.extend(context.records);
        Some((*id, claims.wrapping_add(digest), records))
    }

    /// Without these, a member would keep its own overruled version, and hide one whose successor no longer counts.
    fn proof_of_void(&self, bank: &BankId, id: &LessonId) -> Vec<Record> {
        self.catalogue.rulebook(bank, |rulebook| rulebook.proof_of_void(id))
    }

    fn example_switch_records(&self, bank: &BankId) -> Vec<Record> {
        let decisions = self.bank_info(bank).and_then(|info| self.decisions(&info).ok());
        let ids = decisions.map(|it| it.examples.records()).unwrap_or_default();
        ids.iter().filter_map(|id| self.store.record(id).ok()?).collect()
    }

    fn result_records(&self, bank: &BankId, id: &LessonId) -> Vec<RecordId> {
        let records = self.read_results(bank, |view| view.results().records_of(id, view.roster));
        records.inspect_err(|error| tracing::warn!(%error, "cannot read a lesson's results")).unwrap_or_default()
    }

    /// Adds as many of a lesson's results as fit. If those would decide otherwise than all of them whether the lesson
    /// is stopped, it adds none and returns false.
    fn add_results(&self, context: &mut Context, bank: &BankId, id: &LessonId) -> bool {
        let ids = self.result_records(bank, id);
        if ids.is_empty() {
            return true;
        }
        let mut extended = context.clone();
        extended.extend(ids.iter().filter_map(|id| self.store.record(id).ok()?));
        let mut sample = BankResults::default();
        for record in &extended.records {
            sample.add(record);
        }
        let agrees = self.read_results(bank, |mut view| {
            sample.evaluate(id, view.roster, view.is_public).is_stopped() == view.evaluation(id).is_stopped()
        });
        let agrees = agrees.unwrap_or(false);
        if agrees {
            *context = extended;
        }
        agrees
    }

    /// The member's cache would give these for the same text, unless it gets their results.
    fn stopped_with_phrase(&self, stopped: &[LessonId], search: &Search) -> Vec<LessonId> {
        if stopped.is_empty() {
            return Vec::new();
        }
        let mut ids = self.catalogue.phrase_candidates(&Haystack::new(&search.text), &[]);
        ids.retain(|id| stopped.contains(id));
        ids
    }

    /// The current versions of the lessons that are pinned in the search's project.
    fn pinned_for(&self, bank: &BankId, search: &Search) -> Vec<LessonId> {
        let is_for_briefing = search.hits > 0 || search.is_for_ranking();
        let Some(project) = search.project.as_ref().filter(|_| is_for_briefing) else { return Vec::new() };
        let Some(decisions) = self.bank_info(bank).and_then(|info| self.decisions(&info).ok()) else {
            return Vec::new();
        };
        let pins = decisions.pins.iter().filter(|pin| pin.project == *project).take(MAX_PINS);
        pins.flat_map(|pin| self.versions_or_itself(bank, pin.lesson)).collect()
    }

    /// The records that pin each current lesson or an earlier version of it, and those that end these pins.
    fn pin_records(&self, bank: &BankId) -> BTreeMap<LessonId, Vec<Record>> {
        let mut by_version = BTreeMap::<LessonId, Vec<Record>>::new();
        if !self.bank_info(bank).is_some_and(|info| has_decisions(&info)) {
            return by_version;
        }
        let pins = self.decisions.pin_records(&self.store, bank);
        let pins = pins.inspect_err(|error| tracing::warn!(%error, "cannot read the pins")).unwrap_or_default();
        for (lesson, record) in pins {
            for version in self.versions_or_itself(bank, lesson) {
                by_version.entry(version).or_default().push(record.clone());
            }
        }
        by_version
    }

    fn versions_or_itself(&self, bank: &BankId, id: LessonId) -> Vec<LessonId> {
        let versions = self.catalogue.current_versions(bank, &id);
        if versions.is_empty() { vec![id] } else { versions }
    }
}

/// Below 2^31, so that a version is never [`SearchHits::UNCACHEABLE`]. It is 0 for no records.
fn digest(ids: impl Iterator<Item = RecordId>) -> u32 {
    let word = |id: RecordId| u32::from_le_bytes(id.0.first_chunk().copied().unwrap_or_default());
    BTreeSet::from_iter(ids).into_iter().map(word).fold(0, u32::wrapping_add) >> 1
}
