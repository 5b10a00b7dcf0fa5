//! Revisions, their fold, and its effect on claims.

mod decisions;
mod losses;
mod parts;
mod properties;
mod rights;
mod site;

use std::collections::BTreeSet;

use folklore_protocol::{
    AuthorId, Claim, Evidence, Extension, LessonId, Record, RecordId, canonical,
    rulebook::{Change, Loss, Maker, Revision, RuleId, Status},
};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};

use self::site::Site;
use crate::fixture::*;

/// The members of [`team`] besides the owner, who is its only curator.
const NORTH: u32 = 1;
const SOUTH: u32 = 2;

/// A bank in which north's writer has added version 1.
fn team() -> History {
    let mut bank = History::with_members([NORTH, SOUTH]);
    bank.writer(NORTH, [write(1, &[])]);
    bank
}

fn lessons(numbers: &[u8]) -> Vec<LessonId> {
    numbers.iter().map(|number| lesson(*number)).collect()
}

fn write(version: u8, parents: &[u8]) -> Change {
    Change::Write { rule: RuleId(lesson(1)), version: lesson(version), parents: lessons(parents), follows: Vec::new() }
}

fn restore(version: u8, original: u8) -> Change {
    Change::Restore { rule: RuleId(lesson(1)), version: lesson(version), original: lesson(original) }
}

fn undo(version: u8) -> Change {
    Change::Undo { version: lesson(version) }
}

fn remove(version: u8) -> Change {
    Change::Remove { version: lesson(version) }
}

fn reject(version: u8) -> Change {
    Change::Reject { version: lesson(version) }
}

fn lose(version: u8, loss: Loss) -> Change {
    Change::Lose { version: lesson(version), loss }
}

fn erase(version: u8) -> Change {
    Change::Erase { version: lesson(version) }
}

/// A revision, and the claims that repeat it for nodes without a rulebook.
fn with_repetition(revision: &Revision) -> Vec<Claim> {
    let is_copy = |change: &&Change| matches!(change, Change::Restore { .. });
    let copy = revision.changes.iter().find(is_copy).map(Change::version);
    let mut claims = revision.to_claims().unwrap();
    for change in &revision.changes {
        let lesson_id = change.version();
        match (change, copy) {
            (Change::Write { .. } | Change::Restore { .. }, _) => {
                claims.push(Claim::Taught { lesson_id, evidence: Evidence::told("agent") });
                claims.extend(change.parents().iter().map(|parent| Claim::replacement(*parent, lesson_id)));
            }
            (Change::Undo { .. }, Some(copy)) => claims.push(Claim::replacement(lesson_id, copy)),
            (Change::Erase { .. } | Change::Lose { loss: Loss::Erased, .. }, _) => {
                claims.push(Claim::erasure(lesson_id));
            }
            _ => claims.push(Claim::Withdrawn { lesson_id, reason: String::new() }),
        }
    }
    claims
}

fn curators_decision(payload: Vec<u8>) -> Claim {
    Extension::new(2, false, payload).to_claim()
}

/// Turns approval on or off for the records after `baseline`.
fn switch(round: u32, is_on: bool, baseline: Vec<(AuthorId, u64)>) -> Claim {
    curators_decision(canonical::encode(&(11u8, round, is_on, baseline.len() as u32, baseline)))
}

fn approval(version: LessonId) -> Claim {
    curators_decision(canonical::encode(&(12u8, version)))
}

fn undo_of(decision: RecordId) -> Claim {
    curators_decision(canonical::encode(&(2u8, decision)))
}

fn below(rng: &mut ChaCha8Rng, limit: usize) -> usize {
    rng.next_u32() as usize % limit
}

fn shuffle<T>(rng: &mut ChaCha8Rng, items: &mut [T]) {
    for last in 1..items.len() {
        items.swap(last, below(rng, last + 1));
    }
}

impl History {
    fn revise(&mut self, by: u32, revision: &Revision) {
        for claim in with_repetition(revision) {
            self.say(by, claim);
        }
    }

    fn writer(&mut self, by: u32, changes: impl Into<Vec<Change>>) {
        self.revise(by, &Revision::new(Maker::Writer, changes.into()));
    }

    fn person(&mut self, by: u32, changes: impl Into<Vec<Change>>) {
        self.revise(by, &Revision::new(Maker::Person, changes.into()));
    }

    fn require_approval(&mut self) {
        let last = self.0.len() as u64;
        self.say(OWNER, switch(1, true, [OWNER, NORTH, SOUTH].map(|key| (id(key), last)).into()));
    }

    /// A site with all records. Sites that have got them one by one, in several orders, must agree with it.
    fn site(&self, is_public: bool) -> Site {
        let whole = Site::with(is_public, &self.0);
        let mut records = self.0.clone();
        let mut rng = ChaCha8Rng::seed_from_u64(0);
        for _ in 0..12 {
            let mut site = Site::new(is_public);
            for record in &records {
                site.add(record);
                site.update();
            }
            assert_eq!(site.state(), whole.state());
            shuffle(&mut rng, &mut records);
        }
        whole
    }

    /// The current versions, on which the fold and the claims must agree.
    #[track_caller]
    fn current(&self) -> Vec<u8> {
        let site = self.site(false);
        assert_eq!(site.not_withdrawn(), site.current(), "the claims and the fold disagree");
        numbers(site.current())
    }

    fn status(&self, version: u8) -> Status {
        Site::with(false, &self.0).rulebook.status(&lesson(version)).unwrap()
    }
}

fn numbers(ids: BTreeSet<LessonId>) -> Vec<u8> {
    ids.into_iter().map(|id| id.0[0]).collect()
}

fn statuses(records: &[Record]) -> Vec<(LessonId, Status)> {
    Site::with(false, records).rulebook.versions().collect()
}
