//! Finds the lessons of other nodes that it is this node's turn to judge.
//!
//! In a bank in which verdicts count, that is decided by the [panels](crate::panels). In any other, it is every lesson.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_banks::{MAX_STALL, SyncWatch};
use folklore_protocol::{
    BankId, Lesson, LessonId,
    duties::{Judges, Version},
};
use folklore_recall::shown_text;
use folklore_scope::Place;
use folklore_store::lesson_class::{Classified, LessonMark};

use super::panels::{BankJudges, Panels};

const READ_BATCH: usize = 256;
/// The lessons that one round looks at, so that a long history delays neither a needed lesson nor a shutdown.
const MAX_EXAMINED: usize = 2_048;
/// How often the lessons that no agent could be given are looked at again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(600);

/// Routines have a queue and a prompt of their own, because agents lack them until they are judged.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Subject {
    Texts,
    Routines,
}

pub(crate) struct Incoming {
    subject: Subject,
    panels: Arc<Panels>,
    /// The judges with which the lessons have been looked at.
    judges: Vec<(BankId, Arc<Judges>)>,
    /// The number of the catalogue's lessons that have been looked at, and of the needed ones.
    read: usize,
    needs_read: usize,
    /// The newest last.
    waiting: Vec<LessonId>,
    arrivals: HashMap<LessonId, Instant>,
    /// Lessons that are not worth a call unless, for example, a curator endorses them.
    not_injectable: Vec<LessonId>,
    rechecked: Instant,
    sync: SyncWatch,
}

/// A lesson with all the text that an agent may be given.
pub(crate) struct Advice {
    pub id: LessonId,
    pub text: String,
    /// The banks whose members wait for this node's verdict on it.
    pub awaited_in: Vec<BankId>,
    arrived: Instant,
}

/// The lessons for one call.
#[derive(Default)]
pub(crate) struct Batch {
    pub advice: Vec<Advice>,
    /// The time until the turn of the next lesson comes.
    pub next_turn: Option<Duration>,
}

/// When this node judges a lesson, counted from its arrival.
struct Turn {
    lesson: Lesson,
    wait: Duration,
    awaited_in: Vec<BankId>,
}

impl Incoming {
    pub fn new(subject: Subject, panels: Arc<Panels>) -> Self {
        Self {
            subject,
            panels,
            judges: Vec::new(),
            read: 0,
            needs_read: 0,
            waiting: Vec::new(),
            arrivals: HashMap::new(),
            not_injectable: Vec::new(),
            rechecked: Instant::now(),
            sync: SyncWatch::default(),
        }
    }

    /// Takes up to `count` of the newest lessons whose turn has come, or fewer once they have `bytes`. Blocks.
    pub fn take(&mut self, count: usize, bytes: usize) -> Batch {
        // This comes first, so that the judges are no older than the records that it finds complete.
        let is_syncing = self.sync.is_syncing(self.panels.ingest.store(), self.panels.ingest.engine());
        let banks = self.panels.current();
        let mut batch = Batch::default();
        if is_syncing {
            batch.next_turn = Some(MAX_STALL);
        } else {
            self.find_new(&banks);
        }
        self.find_needed();
        let mut later = Vec::new();
        let unexamined = self.waiting.len().saturating_sub(MAX_EXAMINED);
        if unexamined > 0 {
            batch.next_turn = Some(Duration::ZERO);
        }
        while self.waiting.len() > unexamined
            && batch.advice.len() < count
            && batch.advice.iter().map(|advice| advice.text.len()).sum::<usize>() < bytes
            && let Some(id) = self.waiting.pop()
        {
            let Some(arrived) = self.arrivals.remove(&id) else { continue };
            let Some(turn) = self.turn(id, &banks) else { continue };
            let left = turn.wait.saturating_sub(arrived.elapsed());
            if left.is_zero() {
                batch.advice.push(Advice { id, text: shown_text(&turn.lesson), awaited_in: turn.awaited_in, arrived });
            } else {
                batch.next_turn = Some(batch.next_turn.map_or(left, |next| next.min(left)));
                later.push((id, arrived));
            }
        }
        for (id, arrived) in later.into_iter().rev() {
            self.add(id, arrived);
        }
        batch
    }

    pub fn put_back(&mut self, batch: Vec<Advice>) {
        for advice in batch.into_iter().rev() {
            self.add(advice.id, advice.arrived);
        }
    }

    fn add(&mut self, id: LessonId, arrived: Instant) {
        self.arrivals.entry(id).or_insert_with(|| {
            self.waiting.push(id);
            arrived
        });
    }

    fn find_new(&mut self, banks: &BTreeMap<BankId, BankJudges>) {
        // Other judges may leave other lessons to this node.
        let judges = Vec::from_iter(banks.iter().map(|(bank, it)| (*bank, it.judges.clone())));
        if judges != self.judges {
            self.judges = judges;
            self.read = 0;
            self.not_injectable.clear();
        }
        let mut found = Vec::new();
        if self.rechecked.elapsed() > RECHECK_INTERVAL {
            found.append(&mut self.not_injectable);
            self.rechecked = Instant::now();
        }
        loop {
            let ids = self.read_next();
            if ids.is_empty() {
                break;
            }
            found.extend(ids);
        }
        if banks.is_empty() {
            found.retain(|id| !self.panels.approvals.findings().has(id));
        }
        let now = Instant::now();
        for id in found {
            self.add(id, now);
        }
    }

    /// A needed lesson goes to the front, even if it waits further back too.
    fn find_needed(&mut self) {
        for id in self.panels.approvals.needs().since(self.needs_read) {
            self.needs_read += 1;
            self.arrivals.entry(id).or_insert_with(Instant::now);
            self.waiting.push(id);
        }
    }

    fn read_next(&mut self) -> Vec<LessonId> {
        let catalogue = self.panels.ingest.catalogue();
        if self.subject == Subject::Routines {
            let (ids, next) = catalogue.tagged_ids_from(LessonMark::Routine.tag(), self.read);
            self.read = next;
            return ids;
        }
        let ids = catalogue.ids_from(self.read, READ_BATCH);
        self.read += ids.len();
        ids
    }

    /// `None` if this node need not judge the lesson now. A lesson that it has judged for itself is judged again if
    /// others wait for its verdict, because the model of that time may not have passed the check.
    fn turn(&mut self, id: LessonId, banks: &BTreeMap<BankId, BankJudges>) -> Option<Turn> {
        let in_banks = self.banks_that_give(id);
        if in_banks.is_empty() {
            return None;
        }
        let Panels { ingest, approvals, .. } = &*self.panels;
        let lesson = ingest.catalogue().lesson(&id).ok()??;
        if lesson.class().is_routine() != (self.subject == Subject::Routines) {
            return None;
        }
        let mut waits = Vec::new();
        let mut awaited_in = Vec::new();
        for bank in in_banks {
            let Some(judges) = banks.get(&bank) else {
                waits.push(Duration::ZERO);
                continue;
            };
            let version = self.describe(&bank, &lesson)?;
            waits.extend(self.panels.wait(&bank, judges, &version));
            if judges.judges.awaits(&ingest.author(), &version) {
                awaited_in.push(bank);
            }
        }
        let wait = waits.into_iter().min()?;
        let is_done = awaited_in.is_empty() && approvals.findings().has(&id);
        if is_done || approvals.danger(&lesson).is_some() {
            return None;
        }
        Some(Turn { lesson, wait, awaited_in })
    }

    /// The banks from which agents may get a lesson. Empty for this node's own, and for one that has been replaced.
    fn banks_that_give(&mut self, id: LessonId) -> Vec<BankId> {
        let ingest = &self.panels.ingest;
        let catalogue = ingest.catalogue();
        let mut banks = Vec::new();
        for bank in ingest.store().banks() {
            let Some((_, _, standing)) = catalogue.standing(&id, Some(&bank.id)) else { continue };
            if standing.authors.contains(&ingest.author()) {
                return Vec::new();
            }
            let is_injectable = catalogue.assess(&bank.id, &id).is_some_and(|it| it.injectable(bank.is_public()));
            // A routine that waits for a curator is judged now, so that agents get it as soon as it is approved.
            let is_proposed_code = self.subject == Subject::Routines
                && !bank.is_public()
                && ingest.catalogue().is_current_by_records(&bank.id, &id);
            if is_injectable || is_proposed_code {
                banks.push(bank.id);
            }
        }
        if banks.is_empty() {
            self.not_injectable.push(id);
        }
        banks
    }

    fn describe(&self, bank: &BankId, lesson: &Lesson) -> Option<Version> {
        let Panels { ingest, approvals, .. } = &*self.panels;
        let id = lesson.id();
        let catalogue = ingest.catalogue();
        // Every run of an agent starts with its routines and its tools', and they are few. Its hosts may be thousands.
        let is_for_every_run = lesson.class().is_routine() && !matches!(Place::of(&lesson.tags), Place::Host(_));
        let written_ms = catalogue.teaching(&id, Some(bank)).map(|record| record.fields().at_ms);
        Some(Version {
            written_ms: written_ms.filter(|_| !is_for_every_run),
            has_rivals: lesson.class().is_rule() && !catalogue.rivals(bank, &id).is_empty(),
            is_needed: approvals.needs().has(&id),
            ..approvals.version(bank, &id)?
        })
    }
}
