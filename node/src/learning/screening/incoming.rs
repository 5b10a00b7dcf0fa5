//! Finds the lessons of other nodes that no model has judged yet.

use std::time::{Duration, Instant};

use folklore_protocol::LessonId;

use crate::{
    learning::ingest::Ingest,
    recall::{Approvals, shown_text},
    scripts::routine::{ROUTINE_TAG, is_routine},
};

const READ_BATCH: usize = 256;
/// How often the lessons that no agent could be given are looked at again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(600);

/// Routines have a queue and a prompt of their own, because agents lack them until they are judged.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Subject {
    Texts,
    Routines,
}

pub(super) struct Incoming {
    subject: Subject,
    ingest: Ingest,
    approvals: Approvals,
    /// The number of the catalogue's lessons that have been looked at.
    read: usize,
    /// The newest last.
    waiting: Vec<LessonId>,
    /// Lessons that are not worth a call unless, for example, a curator endorses them.
    not_injectable: Vec<LessonId>,
    rechecked: Instant,
}

/// A lesson with all the text that an agent may be given.
pub(super) struct Advice {
    pub id: LessonId,
    pub text: String,
}

impl Incoming {
    pub fn new(subject: Subject, ingest: Ingest, approvals: Approvals) -> Self {
        Self {
            subject,
            ingest,
            approvals,
            read: 0,
            waiting: Vec::new(),
            not_injectable: Vec::new(),
            rechecked: Instant::now(),
        }
    }

    /// Takes up to `count` of the newest lessons, or fewer once they have `bytes`. Blocks.
    pub fn take(&mut self, count: usize, bytes: usize) -> Vec<Advice> {
        self.find_new();
        let mut batch: Vec<Advice> = Vec::new();
        while batch.len() < count
            && batch.iter().map(|advice| advice.text.len()).sum::<usize>() < bytes
            && let Some(id) = self.waiting.pop()
        {
            batch.extend(self.advice(id));
        }
        batch
    }

    pub fn put_back(&mut self, batch: Vec<Advice>) {
        self.waiting.extend(batch.iter().rev().map(|advice| advice.id));
    }

    fn find_new(&mut self) {
        if self.rechecked.elapsed() > RECHECK_INTERVAL {
            self.waiting.splice(..0, self.not_injectable.drain(..));
            self.rechecked = Instant::now();
        }
        loop {
            let ids = self.read_next();
            if ids.is_empty() {
                return;
            }
            self.waiting.extend(ids.into_iter().filter(|id| !self.approvals.findings().has(id)));
        }
    }

    fn read_next(&mut self) -> Vec<LessonId> {
        let catalogue = self.ingest.catalogue();
        if self.subject == Subject::Routines {
            let (ids, next) = catalogue.tagged_ids_from(ROUTINE_TAG, self.read);
            self.read = next;
            return ids;
        }
        let ids = catalogue.ids_from(self.read, READ_BATCH);
        self.read += ids.len();
        ids
    }

    /// `None` if the lesson needs no verdict now.
    fn advice(&mut self, id: LessonId) -> Option<Advice> {
        let catalogue = self.ingest.catalogue();
        let mut is_injectable = false;
        for bank in self.ingest.store().banks() {
            let Some((_, _, standing)) = catalogue.standing(&id, Some(&bank.id)) else { continue };
            if standing.authors.contains(&self.ingest.author()) {
                return None;
            }
            is_injectable |= catalogue.assess(&bank.id, &id).is_some_and(|it| it.injectable(bank.is_public()));
            // A routine that waits for a curator is judged now, so that agents get it as soon as it is approved.
            is_injectable |= self.subject == Subject::Routines
                && !bank.is_public()
                && self.ingest.library().is_current_by_records(&bank.id, &id);
        }
        if !is_injectable {
            self.not_injectable.push(id);
            return None;
        }
        let lesson = catalogue.lesson(&id).ok()??;
        if is_routine(&lesson) != (self.subject == Subject::Routines) || self.approvals.danger(&lesson).is_some() {
            return None;
        }
        Some(Advice { id, text: shown_text(&lesson) })
    }
}
