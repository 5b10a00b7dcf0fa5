//! Finds the lessons of other nodes that no model has judged yet.

use std::time::{Duration, Instant};

use folklore_protocol::LessonId;

use crate::{
    learning::ingest::Ingest,
    recall::{Approvals, shown_text},
};

const READ_BATCH: usize = 256;
/// How often the lessons that no agent could be given are looked at again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(600);

pub(super) struct Incoming {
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
    pub fn new(ingest: Ingest, approvals: Approvals) -> Self {
        Self { ingest, approvals, read: 0, waiting: Vec::new(), not_injectable: Vec::new(), rechecked: Instant::now() }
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
            let ids = self.ingest.catalogue().ids_from(self.read, READ_BATCH);
            if ids.is_empty() {
                return;
            }
            self.read += ids.len();
            self.waiting.extend(ids.into_iter().filter(|id| !self.approvals.findings().has(id)));
        }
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
        }
        if !is_injectable {
            self.not_injectable.push(id);
            return None;
        }
        let lesson = catalogue.lesson(&id).ok()??;
        if self.approvals.describe(&lesson).is_some() {
            return None;
        }
        Some(Advice { id, text: shown_text(&lesson) })
    }
}
