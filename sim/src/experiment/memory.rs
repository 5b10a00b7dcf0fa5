//! Simulated recall: tracks the lessons in each memory and ranks them with the production ranking code.

use std::{
    collections::{BTreeMap, btree_map},
    sync::{Arc, OnceLock},
};

use folklore_protocol::{AuthorId, Claim, Fingerprint, Lesson, LessonId, Record};
use folklore_store::{
    nearest::{self, Fit, Neighbor},
    search::{
        embed::{BuiltinEmbedder, Embedder},
        recall::{Scored, SharedRanker, gate::Gate},
    },
};

use super::{
    RunError,
    view::{Index, Rating, Slot, Versions, View},
};
use crate::{
    library::{Library, Number, Numbers},
    scenario::BankSetup,
};

/// The hooks read this many hits before they apply the injection rule.
const CANDIDATES: usize = 24;
/// In a public bank they read this many if none of those is injectable.
const CROWDED_CANDIDATES: usize = 512;

/// What is known of a record.
#[derive(Debug, Clone, Copy)]
pub(super) struct KnownRecord {
    /// The lesson it is about.
    pub(super) slot: Option<u32>,
    pub(super) taught: bool,
    pub(super) withdraws: bool,
    /// A withdrawal or a control record.
    pub(super) retracts: bool,
    /// Its number in what is observed, once it has one.
    pub(super) observed: Option<u64>,
}

/// A lesson that recall shows.
#[derive(Debug, Clone, Copy)]
pub(super) struct Shown {
    pub(super) about: Option<(u32, bool)>,
    /// A record of that memory which teaches it.
    pub(super) record: Number,
    pub(super) slot: u32,
}

/// A node's results since its records last changed. Tasks repeat, and ranking them is most of a long run's work.
#[derive(Default)]
struct Rankings {
    held: Numbers,
    /// The slots that were ranked.
    bank: Vec<u32>,
    /// The best injectable slots, by task and by how many were wanted.
    by_task: BTreeMap<(String, usize), Vec<u32>>,
}

/// Every record of a run, as what agents can make of it.
pub(super) struct Memory {
    owner: AuthorId,
    ranker: SharedRanker,
    entries: Vec<KnownRecord>,
    slots: Vec<Slot>,
    by_lesson: BTreeMap<LessonId, u32>,
    about: BTreeMap<LessonId, (u32, bool)>,
    observed: u64,
    bank: BankSetup,
    views: BTreeMap<AuthorId, View>,
    /// The view of a reader that has every record of the run.
    global: View,
    rankings: BTreeMap<AuthorId, Rankings>,
}

fn embedder() -> Arc<dyn Embedder> {
    static EMBEDDER: OnceLock<Arc<BuiltinEmbedder>> = OnceLock::new();
    EMBEDDER.get_or_init(|| Arc::new(BuiltinEmbedder::new())).clone()
}

/// A fleet's choice among `hits`. All simulated agents do one kind of work, and their lessons have no phrases.
fn nearest_hits(hits: &[Scored], slots: &[Slot]) -> Vec<Scored> {
    let neighbor = |hit: &Scored| Some(Neighbor::new((), slots[hit.slot()? as usize].id, *hit, Fit::Same));
    let shortlist = nearest::shortlist(hits.iter().filter_map(neighbor).collect(), |()| false);
    shortlist.into_iter().map(|it| it.scored).collect()
}

impl Memory {
    pub(super) fn new(owner: AuthorId, bank: BankSetup) -> Self {
        Self {
            owner,
            ranker: SharedRanker::new(embedder(), Gate::BUILTIN),
            entries: Vec::new(),
            slots: Vec::new(),
            by_lesson: BTreeMap::new(),
            about: BTreeMap::new(),
            observed: 0,
            bank,
            views: BTreeMap::new(),
            rankings: BTreeMap::new(),
            global: View::new(owner, AuthorId([0; 32])),
        }
    }

    /// Says what a lesson is about before it is taught.
    pub(super) fn declare(&mut self, lesson: &LessonId, family: u32, poison: bool) {
        self.about.insert(*lesson, (family, poison));
    }

    /// What a lesson was declared to be about.
    pub(super) fn about(&self, lesson: &LessonId) -> Option<(u32, bool)> {
        self.about.get(lesson).copied()
    }

    pub(super) fn entry(&self, number: Number) -> Option<&KnownRecord> {
        self.entries.get(number as usize)
    }

    pub(super) fn lesson_of(&self, slot: u32) -> Option<LessonId> {
        self.slots.get(slot as usize).map(|slot| slot.id)
    }

    /// Gives a record its number in what is observed; false if it has one.
    pub(super) fn number(&mut self, number: Number) -> (u64, bool) {
        let Some(entry) = self.entries.get_mut(number as usize) else { return (0, false) };
        match entry.observed {
            Some(observed) => (observed, false),
            None => {
                let observed = self.observed;
                self.observed += 1;
                entry.observed = Some(observed);
                (observed, true)
            }
        }
    }

    /// Takes in records that came into the library since.
    pub(super) fn take_in(&mut self, library: &Library) -> Result<(), RunError> {
        for number in self.entries.len()..library.len() {
            let number = number as Number;
            let record = library.record(number);
            let taught = matches!(record.claim(), Claim::Taught { .. });
            let withdraws = matches!(record.claim(), Claim::Withdrawn { .. });
            let slot = match record.claim().lesson_id() {
                Some(id) if taught => self.slot_of(id, library, number)?,
                Some(id) => self.by_lesson.get(&id).copied(),
                None => None,
            };
            if let Some(slot) = slot.and_then(|slot| self.slots.get_mut(slot as usize)) {
                slot.records.push(number);
            }
            let retracts = withdraws || record.claim().is_control();
            self.entries.push(KnownRecord { slot, taught, withdraws, retracts, observed: None });
        }
        Ok(())
    }

    fn slot_of(&mut self, id: LessonId, library: &Library, number: Number) -> Result<Option<u32>, RunError> {
        if let Some(slot) = self.by_lesson.get(&id) {
            return Ok(Some(*slot));
        }
        let Some(lesson) = library.body(number).and_then(|body| Lesson::from_bytes(body).ok()) else { return Ok(None) };
        let slot =
            self.ranker.add(&lesson.task, &lesson.text()).map_err(|error| RunError::Recall(error.to_string()))?;
        self.by_lesson.insert(id, slot);
        self.slots.push(Slot {
            id,
            fingerprint: Fingerprint::of(lesson.fields()),
            tags: lesson.tags.clone(),
            records: Vec::new(),
        });
        Ok(Some(slot))
    }

    /// The lessons that `held` shows to a reader with no experience of its own, by slot.
    pub(super) fn visible(&self, library: &Library, held: &Numbers) -> BTreeMap<u32, Rating> {
        let mut view = View::new(self.owner, AuthorId([0; 32]));
        view.update(Index { library, slots: &self.slots, by_lesson: &self.by_lesson }, held, &self.bank);
        view.visible().clone()
    }

    /// Whether the records of all nodes together make a lesson a replaced one.
    pub(super) fn is_replaced_anywhere(&mut self, library: &Library, lesson: &LessonId) -> bool {
        if self.global.record_count() < self.entries.len() {
            let all: Numbers = (0..self.entries.len() as Number).collect();
            self.global.update(Index { library, slots: &self.slots, by_lesson: &self.by_lesson }, &all, &self.bank);
        }
        self.global.is_replaced(lesson)
    }

    /// The current versions on a node with the key `me`, which has assessed its records in the order of their arrival.
    pub(super) fn versions(&mut self, library: &Library, held: &Numbers, me: AuthorId) -> Versions {
        let index = Index { library, slots: &self.slots, by_lesson: &self.by_lesson };
        let view = self.views.entry(me).or_insert_with(|| View::new(self.owner, me));
        view.update(index, held, &self.bank);
        view.versions(&self.bank)
    }

    /// The lessons that a node with the key `me` and the records `held` injects for a task.
    pub(super) fn recall(
        &mut self,
        library: &Library,
        held: &Numbers,
        whole: &dyn Fn(Number) -> bool,
        me: AuthorId,
        task: &str,
        k: usize,
    ) -> Result<Vec<Shown>, RunError> {
        let (slots, entries) = (&self.slots, &self.entries);
        let view = self.views.entry(me).or_insert_with(|| View::new(self.owner, me));
        view.update(Index { library, slots, by_lesson: &self.by_lesson }, held, &self.bank);
        let is_teaching =
            |number: &Number| held.contains(*number) && entries[*number as usize].taught && whole(*number);
        let teaching = |slot: u32| slots[slot as usize].records.iter().copied().find(is_teaching);
        let bank: Vec<u32> = (0..slots.len() as u32).filter(|slot| teaching(*slot).is_some()).collect();
        let rankings = self.rankings.entry(me).or_default();
        if !rankings.held.same_as(held) || rankings.bank != bank {
            *rankings = Rankings { held: held.clone(), bank, by_task: BTreeMap::new() };
        }
        let best = match rankings.by_task.entry((task.to_owned(), k)) {
            btree_map::Entry::Occupied(entry) => entry.into_mut(),
            btree_map::Entry::Vacant(entry) => {
                let weight = |slot: u32| view.visible().get(&slot).map_or(0.0, |rating| rating.weight);
                let tie = |slot: u32| slots[slot as usize].id.0;
                // As in a daemon, the lessons of a public bank keep their threshold.
                let ranked = if self.bank.public {
                    self.ranker.rank(task, &rankings.bank, k.max(CROWDED_CANDIDATES), &weight, &tie)
                } else {
                    self.ranker.rank_ungated(task, &rankings.bank, k.max(CANDIDATES), &weight, &tie)
                };
                let mut hits = ranked.map_err(|error| RunError::Recall(error.to_string()))?;
                hits.retain(|hit| {
                    hit.slot().and_then(|slot| view.visible().get(&slot)).is_some_and(|it| it.injectable)
                });
                if !self.bank.public {
                    hits = nearest_hits(&hits, slots);
                }
                entry.insert(hits.iter().filter_map(Scored::slot).take(k).collect())
            }
        };
        let shown = best.iter().filter_map(|&slot| {
            let about = self.about.get(&slots[slot as usize].id).copied();
            Some(Shown { about, record: teaching(slot)?, slot })
        });
        Ok(shown.collect())
    }

    /// The records among `held` that refer to a lesson.
    pub(super) fn claims<'a>(
        &'a self,
        library: &'a Library,
        held: &'a Numbers,
        lesson: LessonId,
    ) -> impl Iterator<Item = &'a Record> {
        self.records(lesson).filter(|number| held.contains(*number)).map(|number| library.record(number))
    }

    fn records(&self, lesson: LessonId) -> impl Iterator<Item = Number> {
        self.by_lesson.get(&lesson).into_iter().flat_map(|slot| &self.slots[*slot as usize].records).copied()
    }

    /// The record by which the author of `withdrawal` taught the lesson.
    pub(super) fn taught_before(&self, library: &Library, withdrawal: Number) -> Option<Number> {
        let record = library.record(withdrawal);
        let teachings =
            self.records(record.claim().lesson_id()?).filter(|number| self.entries[*number as usize].taught);
        let own = teachings.filter(|number| library.record(*number).author() == record.author());
        own.max_by_key(|number| library.record(*number).seq())
    }
}
