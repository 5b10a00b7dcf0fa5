//! Damage to a thread's file, at every place and across restarts.

use std::{fs, path::PathBuf, sync::Arc};

use folklore_api::ThreadLoss;
use folklore_protocol::{
    BankId, Keypair,
    thread::{Content, ItemId, Payload, ThreadEntry, ThreadItem, ThreadKey},
};
use tempfile::TempDir;

use super::{DIR, LogError, Space, ThreadId, ThreadLog, ThreadStore, inventory, loss::marker_of};
use crate::verify_files;

const STEPS: u32 = 3;

fn author() -> Keypair {
    Keypair::from_seed(&[1; 32])
}

fn id() -> ThreadId {
    ThreadId { space: Space::shared(BankId([2; 32])), key: ThreadKey::try_from("order-7".to_owned()).unwrap() }
}

fn entry(generation: u32, time: u32, content: Content) -> (ItemId, ThreadItem) {
    let ThreadId { space, key } = id();
    let entry = ThreadEntry::sign(&author(), (&space.bank, &key), generation, time.into(), time.into(), content);
    let item = ThreadItem::Entry(Box::new(entry));
    (item.id(&space.bank, &key), item)
}

/// A home with one thread, in which each step has a chunk and a checkpoint.
struct Fixture {
    home: TempDir,
    store: Arc<ThreadStore>,
}

impl Fixture {
    fn new() -> Self {
        let home = tempfile::tempdir().unwrap();
        let store = ThreadStore::open(home.path(), author().author());
        let fixture = Self { home, store };
        fixture.store_all_steps();
        fixture
    }

    fn with<T>(&self, work: impl FnOnce(&mut ThreadLog) -> Result<T, LogError>) -> T {
        let id = id();
        self.store.lock(&id.key).with(id.space, work).unwrap()
    }

    fn store_step(&self, step: u32) {
        let chunk = Payload::new(Vec::new(), format!("state {step}").into_bytes());
        let payload = Payload::new(vec![chunk.chunk_id()], Vec::new());
        let content = Content::Checkpoint { namespace: String::new(), id: step.to_string(), parent: None, payload };
        let items = vec![(chunk.chunk_id(), ThreadItem::Chunk(chunk)), entry(0, step, content)];
        self.with(|log| log.commit(log.index().merge(0, items)));
    }

    fn store_all_steps(&self) {
        (1..=STEPS).for_each(|step| self.store_step(step));
    }

    fn file(&self) -> PathBuf {
        id().path_in(&self.home.path().join(DIR))
    }

    fn damage_step(&self, step: u32) {
        let mut bytes = fs::read(self.file()).unwrap();
        let text = format!("state {step}");
        let at = bytes.windows(text.len()).position(|window| window == text.as_bytes()).unwrap();
        bytes[at] ^= 1;
        fs::write(self.file(), bytes).unwrap();
        self.store.verify();
    }

    fn restart(&mut self) {
        self.store = ThreadStore::open(self.home.path(), author().author());
        drop(self.store.scanned());
    }

    fn reported(&self) -> Vec<PathBuf> {
        self.store.damage().into_iter().map(|damage| damage.path).collect()
    }

    fn loss(&self) -> Option<ThreadLoss> {
        self.with(|log| Ok(log.loss()))
    }
}

#[test]
fn a_flipped_byte_loses_nothing_or_is_reported_until_the_entries_are_back() {
    let mut fixture = Fixture::new();
    let whole = fs::read(fixture.file()).unwrap();
    for at in (0..whole.len()).step_by(17) {
        let mut bytes = whole.clone();
        bytes[at] ^= 1;
        fs::write(fixture.file(), bytes).unwrap();
        assert_eq!(verify_files(fixture.home.path()).len(), 1, "byte {at}");
        fixture.restart();
        let is_whole = fixture.with(|log| Ok(log.listing().summary.entries == STEPS));
        fixture.restart();
        assert_eq!(fixture.reported().is_empty(), is_whole, "byte {at}");
        fixture.store_all_steps();
        assert!(fixture.reported().is_empty() && verify_files(fixture.home.path()).is_empty(), "byte {at}");
    }
}

#[test]
fn a_file_that_is_truncated_or_removed_after_a_clean_stop_is_reported() {
    let mut fixture = Fixture::new();
    let whole = fs::read(fixture.file()).unwrap();
    for length in [None, Some(0), Some(10), Some(whole.len() / 2), Some(whole.len() - 100)] {
        fixture.store.save_inventory().unwrap();
        match length {
            Some(length) => fs::write(fixture.file(), &whole[..length]).unwrap(),
            None => fs::remove_file(fixture.file()).unwrap(),
        }
        assert_eq!(verify_files(fixture.home.path()).len(), 1, "{length:?}");
        fixture.restart();
        assert_eq!(fixture.reported(), [fixture.file()], "{length:?}");
        assert_eq!(fixture.loss(), Some(ThreadLoss::Latest));
        fixture.store_all_steps();
        assert_eq!(fixture.loss(), None);
    }
}

#[test]
fn new_steps_do_not_hide_a_loss() {
    let fixture = Fixture::new();
    fixture.damage_step(STEPS);
    assert_eq!(fixture.loss(), Some(ThreadLoss::Latest));
    fixture.store_step(STEPS + 1);
    assert_eq!(fixture.loss(), Some(ThreadLoss::History));
    fixture.store_step(STEPS);
    assert_eq!(fixture.loss(), None);
}

#[test]
fn removing_the_marker_accepts_the_loss() {
    let fixture = Fixture::new();
    fixture.damage_step(1);
    assert_eq!(fixture.loss(), Some(ThreadLoss::History));
    fs::remove_file(marker_of(&fixture.file())).unwrap();
    assert!(fixture.reported().is_empty());
}

#[test]
fn a_damaged_marker_counts_until_the_thread_is_deleted() {
    let mut fixture = Fixture::new();
    fixture.damage_step(1);
    fs::write(marker_of(&fixture.file()), "noise").unwrap();
    fixture.restart();
    assert_eq!(fixture.reported(), [fixture.file()]);
    fixture.with(|log| log.commit(log.index().merge(1, vec![entry(1, 9, Content::Deleted)])));
    fixture.restart();
    assert!(fixture.reported().is_empty());
}

#[test]
fn a_copy_that_is_erased_during_a_stop_is_not_missed() {
    let mut fixture = Fixture::new();
    fixture.store.save_inventory().unwrap();
    fixture.with(ThreadLog::erase);
    fixture.restart();
    assert!(fixture.reported().is_empty());
}

#[test]
fn a_lost_generation_is_not_mended_by_its_tombstone_alone() {
    let fixture = Fixture::new();
    let store = |item| fixture.with(|log| log.commit(log.index().merge(1, vec![item])));
    let writes = Content::Writes { namespace: String::new(), checkpoint: "1".into(), payload: Payload::default() };
    store(entry(1, 8, Content::Deleted));
    store(entry(1, 9, writes.clone()));
    fs::remove_file(fixture.file()).unwrap();
    fixture.store.verify();
    assert_eq!(fixture.with(|log| Ok(log.next_generation())), 2);
    store(entry(1, 8, Content::Deleted));
    assert!(fixture.loss().is_some());
    store(entry(1, 9, writes));
    assert_eq!(fixture.loss(), None);
}

#[test]
fn a_local_thread_that_an_earlier_release_has_shared_is_not_missed() {
    let mut fixture = Fixture::new();
    let local = ThreadId { space: Space::local(id().space.bank), ..id() };
    let listing = fixture.with(|log| Ok(log.listing()));
    inventory::write(&fixture.home.path().join(DIR), &[(local, listing)]).unwrap();
    assert!(verify_files(fixture.home.path()).is_empty());
    fixture.restart();
    assert!(fixture.reported().is_empty());
}

#[test]
fn a_write_failure_clears_although_its_directory_is_gone() {
    let fixture = Fixture::new();
    fixture.store.disk.note_failure(&fixture.file(), 1);
    fs::remove_dir_all(fixture.file().parent().unwrap()).unwrap();
    assert_eq!(fixture.store.disk.write_failure(), None);
}
