//! The deduplication stage: finds the existing lesson that a new one repeats.
//!
//! | origin of the new lesson | level of [sameness](folklore_store::sameness) | method of [`Deduplicator`] |
//! | --- | --- | --- |
//! | `teach`, or imported as a lesson | same text | `same_text` |
//! | a recovery or a user's correction | same fix | `same_finding` |
//! | other rules | near copy | `near_copy` |
//! | a model | same advice | `near_copy` nominates it |
//!
//! A duplicate becomes a claim on the existing lesson. A node makes that claim once, because the bank keeps only an
//! author's latest claim and every record is replicated forever.

use std::collections::HashMap;

use folklore_banks::Shards;
use folklore_fixes::{
    Analysis, Cause, applies_fix,
    tags::{TRIGGERS, Tags},
};
use folklore_protocol::{BankId, Lesson, LessonDraft, LessonId, State};
use folklore_scope::{Place, environment};
use folklore_store::{
    lesson_class::LessonMark,
    phrases::Haystack,
    run::Run,
    sameness::{FixKey, Gist, is_same_finding},
};

use super::{commit::Ingest, extract::is_label_free, relabel};

/// Bounds the memory of a dry run, in which every lesson stays pending.
const MAX_PENDING_EQUAL: usize = 16_384;

/// How a recovery or correction lesson relates to the bank.
pub(crate) enum Repeat {
    New,
    /// A duplicate of this existing lesson, whose text this node may sign.
    Of(Lesson),
    /// A member worded it differently. It is counted but not signed: a claim would vouch for unchecked text.
    OfPeer(Lesson),
    /// It was withdrawn or forgotten and must not come back.
    Withdrawn,
}

/// Compares lessons with one bank and with earlier lessons that are not committed yet.
pub(crate) struct Deduplicator<'a> {
    ingest: &'a Ingest,
    bank: BankId,
    shards: Shards,
    /// By [text hash](folklore_store::sameness::text_hash).
    pending_equal: HashMap<[u8; 32], Lesson>,
    pending_similar: Vec<(Gist, Lesson)>,
    pending_label_free: Vec<Lesson>,
}

impl<'a> Deduplicator<'a> {
    pub fn new(ingest: &'a Ingest, bank: BankId) -> Self {
        Self {
            ingest,
            bank,
            shards: Shards::of(&ingest.store, &bank),
            pending_equal: HashMap::new(),
            pending_similar: Vec::new(),
            pending_label_free: Vec::new(),
        }
    }

    fn shard_of(&self, id: &LessonId) -> BankId {
        self.shards.holding(&self.ingest.catalogue, id)
    }

    /// Whether this node has taught or withdrawn a lesson. One retracted by relabelling may be learned again.
    pub fn is_claimed(&self, id: &LessonId) -> bool {
        let bank = &self.shard_of(id);
        self.ingest.catalogue.has_spoken(bank, id, &self.ingest.author())
            && !relabel::was_retracted(self.ingest, bank, id)
    }

    /// A lesson with the same text after trivial normalisation.
    pub fn same_text(&mut self, lesson: &Lesson, hash: [u8; 32]) -> Option<Lesson> {
        let catalogue = &self.ingest.catalogue;
        let bank = &self.shards.destination(catalogue, lesson);
        if catalogue.teaches(bank, &lesson.id()) {
            return None;
        }
        let found = self.pending_equal.get(&hash).cloned().or_else(|| catalogue.equal_by_hash(bank, lesson, &hash));
        let found = found.filter(|other| has_same_place(lesson, other));
        if found.is_none() && self.pending_equal.len() < MAX_PENDING_EQUAL {
            self.pending_equal.insert(hash, lesson.clone());
        }
        found
    }

    /// A near copy of an outcome-based lesson.
    pub fn near_copy(&mut self, lesson: &Lesson) -> Option<Lesson> {
        let catalogue = &self.ingest.catalogue;
        if catalogue.teaches(&self.shard_of(&lesson.id()), &lesson.id()) {
            return None;
        }
        let gist = Gist::of(lesson.fields());
        let is_peer = |other: &Lesson| environment::is_same(&other.tags, &lesson.tags);
        let pending = self.pending_similar.iter().find(|(other, it)| gist.same(other) && is_peer(it));
        let pending = pending.map(|(_, it)| it.clone());
        let stored = |shard| catalogue.same_as(shard, lesson).filter(|it| !is_label_free(it) && is_peer(it));
        let found = pending.or_else(|| self.shards.ids().iter().find_map(stored));
        let found = found.filter(|other| has_same_place(lesson, other));
        if found.is_none() {
            self.pending_similar.push((gist, lesson.clone()));
        }
        found
    }

    /// Classifies a recovery or correction lesson.
    pub fn same_finding(&self, lesson: &Lesson) -> Repeat {
        let pending = self.pending_label_free.iter().find(|other| repeats(lesson, other));
        pending.map_or_else(|| self.stored_repeat(lesson), |pending| Repeat::Of(pending.clone()))
    }

    /// Whether a model's lesson answers the failure of a recovery in its project. The rules are only the fallback.
    pub fn is_explained(&self, recovery: &LessonDraft, runs: &[&Run]) -> bool {
        let Some(FixKey { error: error_tag, .. }) = FixKey::of(recovery) else { return false };
        let project: Vec<&str> = recovery.tags.projects().map(String::as_str).collect();
        let answers = |tag: &str| {
            let mut found = self.in_use(&[&project[..], &[LessonMark::Episode.tag(), tag]].concat());
            found.retain(|it| environment::is_same(&it.tags, &recovery.tags));
            found
        };
        if !answers(error_tag).is_empty() {
            return true;
        }
        let Ingest { catalogue, library, .. } = self.ingest;
        let has_any = |tag: &str| catalogue.has_tagged(&[&project[..], &[tag]].concat());
        let has_phrases = !project.is_empty() && has_any(TRIGGERS);
        if !has_phrases && !has_any(LessonMark::Episode.tag()) {
            return false;
        }
        let triggered_by = |output: &str| {
            if !has_phrases {
                return Vec::new();
            }
            let text = Haystack::new(output);
            let own_tags: Vec<String> = recovery.tags.projects().cloned().collect();
            let found = library.triggered_by(&text, &own_tags).map(|(lesson, _)| lesson);
            let own = found.filter(|lesson| project.iter().all(|tag| lesson.tags.has(tag)));
            self.usable(own.map(|lesson| lesson.id()).collect())
        };
        let steps = || runs.iter().flat_map(|run| &run.steps);
        let gives_same_fix = |lesson: &Lesson| {
            let mut fixes = steps().filter(|step| applies_fix(&recovery.content, &step.action));
            fixes.any(|step| applies_fix(&lesson.content, &step.action))
        };
        // The rules know a failure by one of its lines. A model's lesson knows it by its cause, or by a phrase.
        steps().any(|step| {
            let errors = Analysis::of(&step.action, &step.observation);
            if !errors.tags.iter().any(|tag| tag == error_tag) {
                return false;
            }
            let mut by_cause = errors.causes.iter().flat_map(Cause::tags).flat_map(answers);
            by_cause.any(|lesson| errors.causes.len() == 1 || gives_same_fix(&lesson))
                || triggered_by(&step.observation).iter().any(gives_same_fix)
        })
    }

    /// The bank's lessons with all of `tags` that agents may be given.
    fn in_use(&self, tags: &[&str]) -> Vec<Lesson> {
        self.usable(self.ingest.catalogue.tagged_ids(tags))
    }

    fn usable(&self, ids: Vec<LessonId>) -> Vec<Lesson> {
        let Ingest { store, catalogue, .. } = self.ingest;
        let is_public = self.ingest.is_public(&self.bank);
        let is_used =
            |id: &LessonId| catalogue.assess(&self.shard_of(id), id).is_some_and(|it| it.injectable(is_public));
        ids.into_iter().filter(is_used).filter_map(|id| store.lesson(&id).ok()?).collect()
    }

    /// Makes later copies of a new recovery or correction lesson repeats of it.
    pub fn add_pending(&mut self, lesson: Lesson) {
        self.pending_label_free.push(lesson);
    }

    fn stored_repeat(&self, lesson: &Lesson) -> Repeat {
        let Ingest { store, catalogue, .. } = self.ingest;
        let is_private = store.banks().iter().any(|bank| bank.id == self.bank && !bank.is_public());
        let tags = match FixKey::of(lesson) {
            Some(key) => key.tags().to_vec(),
            None => lesson.tags.iter().map(String::as_str).collect(),
        };
        // A member that joined after the withdrawal has the claims, but no text to compare.
        let is_withheld = is_private
            && !catalogue.holds(&lesson.id())
            && !catalogue.may_share(&self.shard_of(&lesson.id()), &lesson.id());
        let mut withdrawn = is_withheld || store.is_forgotten(&lesson.id());
        let mut of_peer = None;
        for id in catalogue.tagged_ids(&tags) {
            let bank = &self.shard_of(&id);
            let Some((_, state, standing)) = catalogue.standing(&id, Some(bank)) else { continue };
            let Some(stored) = store.lesson(&id).ok().flatten().filter(|it| repeats(lesson, it)) else {
                continue;
            };
            if standing.withdrawn && relabel::was_undone(self.ingest, bank, &id) {
                continue;
            }
            let claimed = self.is_claimed(&id);
            let same_text = texts(lesson) == texts(&stored);
            // In a public bank anyone could copy the tags to suppress or replace this node's lesson.
            if !(claimed || is_private || (same_text && !standing.withdrawn)) {
                continue;
            }
            if standing.withdrawn || (claimed && !standing.authors.contains(&self.ingest.author())) {
                withdrawn = true;
            } else if claimed {
                return Repeat::Of(stored);
            } else if state != State::Quarantined {
                of_peer.get_or_insert(if same_text { Repeat::Of(stored) } else { Repeat::OfPeer(stored) });
            }
        }
        if withdrawn { Repeat::Withdrawn } else { of_peer.unwrap_or(Repeat::New) }
    }
}

/// Each environment has its own copy of a finding, so that none confirms or suppresses another's.
fn repeats(found: &LessonDraft, known: &LessonDraft) -> bool {
    is_same_finding(found, known) && environment::is_same(&found.tags, &known.tags)
}

fn texts(lesson: &LessonDraft) -> [&str; 6] {
    [&lesson.title, &lesson.applies_when, &lesson.not_when, &lesson.content, &lesson.task, &lesson.domain]
}

/// The same words may be true of two hosts, and each host's visitors need their own lesson.
fn has_same_place(one: &Lesson, other: &Lesson) -> bool {
    Place::of(&one.tags) == Place::of(&other.tags)
}
