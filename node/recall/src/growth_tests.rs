//! Checks that the indexes over a bank's records do not pay for the whole bank after a write. Work is counted as
//! allocated bytes.

use std::alloc::System;

use folklore_fixes::tags::TRIGGERS;
use folklore_protocol::{BankId, Claim, Evidence, Keypair, Lesson, LessonDraft, LessonKind, Record, RecordId};
use folklore_store::{
    catalogue::Catalogue,
    storage::bank::{BankInfo, Incoming, OpenOptions, Store},
};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

use super::{
    decisions::DecisionIndex,
    record_cursor::{Changes, RecordCursor},
    review::Conflicts,
};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const RECORDS: usize = 4_000;
const WRITES: usize = 20;

struct Bank {
    key: Keypair,
    info: BankInfo,
    store: Store,
    catalogue: Catalogue,
    taught: u64,
}

impl Bank {
    fn id(&self) -> &BankId {
        &self.info.id
    }

    fn teach(&mut self, count: usize) {
        let mut records = Vec::new();
        let mut lessons = Vec::new();
        for _ in 0..count {
            self.taught += 1;
            let lesson = lesson(self.taught);
            let claim = Claim::Taught { lesson_id: lesson.id(), evidence: Evidence::told("test") };
            records.push(Record::sign(&self.key, self.info.id, self.taught, 0, claim).unwrap());
            lessons.push(lesson);
        }
        let incoming = records.iter().zip(&lessons);
        let incoming = incoming.map(|(record, lesson)| Incoming { record: record.clone(), body: Some(lesson.clone()) });
        self.store.admit(self.info.id, incoming.collect()).unwrap();
        self.catalogue.learn(self.id(), &records, &lessons);
    }

    /// The bytes that `read` allocates after a write. Other tests can only add to the count, so the least one is taken.
    fn cost_after_write(&mut self, mut read: impl FnMut(&Self)) -> usize {
        read(self);
        let measure = |_| {
            self.teach(1);
            let region = Region::new(ALLOCATOR);
            read(self);
            region.change().bytes_allocated
        };
        (0..WRITES).map(measure).min().unwrap()
    }
}

fn lesson(number: u64) -> Lesson {
    Lesson::new(LessonDraft {
        kind: LessonKind::Strategy,
        title: format!("Generate module {number}"),
        applies_when: format!("\"cannot load module_{number}\""),
        not_when: String::new(),
        content: format!("Run `make module_{number}` first."),
        task: String::new(),
        domain: String::new(),
        tags: vec![TRIGGERS.into()],
    })
    .unwrap()
}

#[test]
fn no_index_copies_all_record_ids_after_a_write() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path(), OpenOptions { entropy: 1, ..OpenOptions::default() }).unwrap().store;
    let key = Keypair::from_seed(&[1; 32]);
    let info = BankInfo::new(key.author(), [3; 16], "home");
    store.add_bank(info.clone()).unwrap();
    let catalogue = Catalogue::load(store.clone(), key.author()).unwrap();
    let mut bank = Bank { key, info, store, catalogue, taught: 0 };
    bank.teach(RECORDS);
    let limit = RECORDS * size_of::<RecordId>() / 2;

    let copy = bank.cost_after_write(|bank| drop(bank.store.record_ids(bank.id())));
    assert!(copy > limit, "a copy of all ids must exceed the limit, but took {copy} bytes");

    let mut cursor = RecordCursor::default();
    let mut listed = 0;
    let following = bank.cost_after_write(|bank| {
        if let Changes::Records(ids) = cursor.advance(&bank.store, &bank.catalogue, bank.id(), 8) {
            listed += ids.len();
        }
    });
    assert_eq!(listed, WRITES);
    assert!(following < limit, "the cursor took {following} bytes");

    let index = DecisionIndex::default();
    let results = bank.cost_after_write(|bank| {
        let roster = bank.catalogue.roster(bank.id()).unwrap();
        index.results(&bank.store, &bank.info, &roster, |mut view| view.troubled()).unwrap();
    });
    assert!(results < limit, "the index of decisions and results took {results} bytes");

    let index = Conflicts::default();
    let conflicts = bank.cost_after_write(|bank| drop(index.of(&bank.store, &bank.catalogue, bank.id())));
    assert!(conflicts < limit, "the index of conflicts took {conflicts} bytes");
}
