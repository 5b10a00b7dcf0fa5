//! Tests of the catalogue's caching, locking and rescanning.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use folklore_protocol::{
    Claim, Evidence, Keypair, Lesson, LessonDraft, LessonId, LessonKind, PUBLIC_SALT, Record, Verdict,
};

use super::{state::Inner, *};
use crate::{
    replica::Replica,
    search::{
        embed::{BuiltinEmbedder, EmbedError, Embedder},
        recall::{EmptyReason, Ranker, gate::Gate},
    },
    storage::bank::{Batch, OpenOptions, Store},
};

/// Claims on the flooded lesson beside its teaching.
const FLOOD: u64 = 300;

fn key(n: u64) -> Keypair {
    Keypair::from_seed(blake3::hash(&n.to_le_bytes()).as_bytes())
}

fn bank() -> BankInfo {
    BankInfo::new(key(0).author(), [1; 16], "home")
}

fn lesson(title: &str) -> Lesson {
    of_kind(LessonKind::Strategy, title)
}

fn of_kind(kind: LessonKind, title: &str) -> Lesson {
    Lesson::new(LessonDraft {
        kind,
        title: title.into(),
        applies_when: String::new(),
        not_when: String::new(),
        content: format!("Look at {title} before all else."),
        task: format!("treat {title}"),
        domain: "test".into(),
        tags: Vec::new(),
    })
    .unwrap()
}

fn say(by: u64, seq: u64, claim: Claim) -> Incoming {
    Incoming { record: Record::sign(&key(by), bank().id, seq, 0, claim).unwrap(), body: None }
}

fn taught(by: u64, lesson: &Lesson) -> Incoming {
    let claim = Claim::Taught { lesson_id: lesson.id(), evidence: Evidence::told("test") };
    Incoming { body: Some(lesson.clone()), ..say(by, 1, claim) }
}

fn rated(by: u64, id: LessonId, verdict: Verdict) -> Incoming {
    say(by, 2, Claim::Rated { lesson_id: id, verdict, run: None })
}

fn withdrawn(by: u64, lesson: &Lesson) -> Incoming {
    say(by, 2, Claim::Withdrawn { lesson_id: lesson.id(), reason: String::new() })
}

/// Stores something and lets a catalogue learn it.
fn receive(store: &Store, catalogue: &Catalogue, news: Incoming) {
    store.admit(bank().id, vec![news.clone()]).unwrap();
    catalogue.learn(&bank().id, &[news.record], news.body.as_slice());
}

fn open(dir: &Path) -> Store {
    let store = Store::open(dir, OpenOptions { entropy: 7, ..OpenOptions::default() }).unwrap().store;
    store.add_bank(bank()).unwrap();
    store
}

#[test]
fn prepared_analyses_index_exactly_the_lessons_that_are_committed() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir.path().join("store"));
    let catalogue = Catalogue::open(store.clone(), key(1).author(), &dir.path().join("vectors")).unwrap();
    let [prepared, unprepared, dropped] = ["the refund", "the invoice", "the parcel"].map(lesson);
    let analyses = [Analysis::of(&dropped), Analysis::of(&prepared)];
    let claim = |lesson: &Lesson| {
        (Claim::Taught { lesson_id: lesson.id(), evidence: Evidence::told("test") }, Some(lesson.clone()))
    };
    let batch = Batch { claims: vec![claim(&unprepared), claim(&prepared)], ..Batch::default() };

    let replica = Replica::new(&store, &catalogue).with_analyses(&analyses);
    replica.commit_local(&bank().id, batch, |store, batch| store.write(bank().id, &key(1), 0, batch)).unwrap();

    assert_eq!(catalogue.ids_from(0, 10), [unprepared.id(), prepared.id()]);
    for lesson in [prepared, unprepared] {
        assert_eq!(catalogue.search(&bank().id, &lesson.task, 1).unwrap()[0].1, lesson);
    }
}

#[test]
fn a_lesson_under_a_flood_of_claims_is_read_once_after_an_opening_and_not_at_every_answer() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir.path().join("store"));
    let flooded = lesson("the refund");
    let claims = (0..FLOOD).map(|n| rated(100 + n, flooded.id(), Verdict::Helped));
    store.admit(bank().id, [taught(2, &flooded)].into_iter().chain(claims).collect()).unwrap();
    let (me, vectors) = (key(1).author(), dir.path().join("vectors"));
    Catalogue::open(store.clone(), me, &vectors).unwrap().save().unwrap();
    let catalogue = Catalogue::open(store.clone(), me, &vectors).unwrap();
    assert!(catalogue.opening().from_file);
    // A bank that has no record at all: what is answered out of it was not read.
    let nothing = open(&dir.path().join("nothing"));
    let said = |store: &Store| catalogue.index.read().claim_summary(store, 0, &flooded.id());
    assert!(!said(&nothing).complete, "the claims are on disk");
    catalogue.index.write().summaries.clear();

    let recalled =
        catalogue.recall("treat the refund", &QueryOptions { k: 1, ..QueryOptions::default() }, &[]).unwrap();
    assert_eq!(recalled.hits[0].standing.helped, 1, "all strangers are one");
    let first = said(&store);
    assert!(first.complete && first.standing.as_ref() == Some(&recalled.hits[0].standing));
    assert_eq!(said(&nothing), first);
    // What a peer is answered with needs none of the claims either, but the one that teaches.
    let answer = catalogue.search(&bank().id, "treat the refund", 1).unwrap();
    assert_eq!(answer[0].0, taught(2, &flooded).record);

    // The next claim is seen.
    let news = rated(0, flooded.id(), Verdict::Hurt);
    receive(&store, &catalogue, news);
    assert_eq!(said(&store).standing.unwrap().hurt, 1);
    assert_eq!(
        catalogue.recall("treat the refund", &QueryOptions { k: 1, ..QueryOptions::default() }, &[]).unwrap().hits[0]
            .standing
            .hurt,
        1
    );
}

#[test]
fn what_a_single_record_says_is_read_when_somebody_asks_and_what_several_say_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir.path().join("store"));
    let catalogue = Catalogue::open(store.clone(), key(1).author(), &dir.path().join("vectors")).unwrap();
    let nothing = open(&dir.path().join("nothing"));
    let taught_once = lesson("the refund");
    let said = |store: &Store| catalogue.index.read().claim_summary(store, 0, &taught_once.id());
    receive(&store, &catalogue, taught(2, &taught_once));
    assert!(!said(&nothing).complete, "it is on disk");
    let first = said(&store);
    assert!(first.complete && first.teaching == Some(taught(2, &taught_once).record.id()));
    assert!(catalogue.has_spoken(&bank().id, &taught_once.id(), &key(2).author()));
    // The same again is no second record.
    receive(&store, &catalogue, taught(2, &taught_once));
    assert!(!said(&nothing).complete);
    // One more is about both.
    receive(&store, &catalogue, taught(3, &taught_once));
    let both = said(&nothing);
    assert!(both.complete && both == said(&store));
    assert_eq!(both.standing.unwrap().authors.len(), 2);
    // A policy changes how all of them are taken, and reads them for it.
    receive(&store, &catalogue, say(0, 1, Claim::Policy(Policy { endorsed_only: true, ..Policy::default() })));
    receive(&store, &catalogue, taught(2, &lesson("the parcel")));
    assert_eq!(catalogue.standing(&lesson("the parcel").id(), None).unwrap().1, State::Quarantined);
    assert_eq!(catalogue.standing(&taught_once.id(), None).unwrap().1, State::Quarantined);
}

#[test]
fn while_the_files_end_waits_for_the_disk_lessons_are_learned_and_recalled() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir.path().join("store"));
    let (me, vectors) = (key(1).author(), dir.path().join("vectors"));
    let catalogue = Catalogue::open(store.clone(), me, &vectors).unwrap();
    let learn = |title: &str| receive(&store, &catalogue, taught(2, &lesson(title)));
    learn("the refund");
    // All is put together and nothing is synced yet: this is as long as a slow disk takes.
    let (file, _) = catalogue.file.write_sections(&vectors).unwrap();
    assert!(catalogue.index.inner.try_write().is_some(), "nobody waits");
    learn("the parcel");
    assert_eq!(
        catalogue
            .recall("treat the parcel", &QueryOptions { k: 1, ..QueryOptions::default() }, &[])
            .unwrap()
            .hits
            .len(),
        1
    );
    file.finish().unwrap();
    drop(catalogue);
    let catalogue = Catalogue::open(store, me, &vectors).unwrap();
    assert!(catalogue.opening().from_file);
    assert_eq!(catalogue.lesson_count(&bank().id), 2);
}

#[test]
fn a_replay_in_steps_and_one_resumed_from_its_checkpoint_give_the_same_views() {
    let dir = tempfile::tempdir().unwrap();
    let (store, me) = (open(&dir.path().join("store")), key(1).author());
    let lessons: Vec<Lesson> = (0..12).map(|n| lesson(&format!("case{n}"))).collect();
    let mut news = vec![withdrawn(13, &lessons[11])];
    news.extend((2..).zip(&lessons).map(|(by, lesson)| taught(by, lesson)));
    news.extend([withdrawn(2, &lessons[0]), rated(1, lessons[1].id(), Verdict::Helped)]);
    for news in news {
        store.admit(bank().id, vec![news]).unwrap();
    }
    let views = |inner: &Inner| (inner.item_count(), Vec::from_iter(inner.entries.iter().map(|it| (it.id, it.view))));
    let expected = views(&Catalogue::load(store.clone(), me).unwrap().index.read());

    let mut inner = Inner::new(Ranker::new(Arc::new(BuiltinEmbedder::new()), Gate::BUILTIN), me);
    inner.open_bank(bank());
    // An odd step separates some lessons from their records.
    let saved = inner.replay_in_steps(&store, 0, Some(dir.path()), |_| 5).unwrap();
    assert!((20..27).contains(&saved), "{saved}");
    assert_eq!(views(&inner), expected);
    let resumed = Catalogue::open(store, me, dir.path()).unwrap();
    assert_eq!((resumed.opening().from_file, resumed.lesson_count(&bank().id)), (true, 10));
    assert_eq!(views(&resumed.index.read()), expected);
}

/// A bank with a lesson that its author withdrew, and another; opened from the catalogue's file, after the record of
/// the withdrawal rotted.
struct Rotten {
    dir: tempfile::TempDir,
    store: Store,
    gone: Lesson,
    kept: Lesson,
}

impl Rotten {
    fn new() -> (Self, Catalogue) {
        let dir = tempfile::tempdir().unwrap();
        let store = open(&dir.path().join("store"));
        let (gone, kept) = (lesson("the refund"), lesson("the parcel"));
        let withdrawal = withdrawn(2, &gone);
        store.admit(bank().id, vec![taught(2, &gone), taught(3, &kept), withdrawal.clone()]).unwrap();
        let rotten = Self { dir, store, gone, kept };
        rotten.open().save().unwrap();
        rotten.store.rot(&withdrawal.record);
        rotten.store.record(&withdrawal.record.id()).unwrap_err();
        let catalogue = rotten.open();
        assert!(catalogue.opening().from_file);
        rotten.check(&catalogue);
        (rotten, catalogue)
    }

    fn open(&self) -> Catalogue {
        Catalogue::open(self.store.clone(), key(1).author(), &self.dir.path().join("vectors")).unwrap()
    }

    /// What was withdrawn is so wherever it is asked, and the other lesson is shown.
    fn check(&self, catalogue: &Catalogue) {
        let (bank, id) = (bank().id, self.gone.id());
        assert_eq!(catalogue.standing(&id, None).unwrap().1, State::Withdrawn);
        assert!(!catalogue.teaches(&bank, &id));
        assert!(catalogue.has_spoken(&bank, &id, &key(2).author()), "it may not be taught again by itself");
        let (all, _) = catalogue.list(&QueryOptions::default(), 0, 10).unwrap();
        assert_eq!(all.iter().map(|listed| listed.lesson.id()).collect::<Vec<_>>(), [self.kept.id()]);
        let options = QueryOptions { k: 5, min_score: Some(0.0), ..QueryOptions::default() };
        let offered = Offered { lesson: self.gone.clone(), author: key(2).author(), peer: key(9).author() };
        let recalled = catalogue.recall("treat the refund", &options, &[offered]).unwrap();
        assert!(recalled.hits.iter().all(|hit| hit.lesson.id() != id));
        assert!(catalogue.search(&bank, "treat the refund", 5).unwrap().iter().all(|(_, lesson)| lesson.id() != id));
    }
}

#[test]
fn a_claim_after_a_withdrawal_that_cannot_be_read_does_not_bring_the_lesson_back() {
    let (rotten, catalogue) = Rotten::new();
    for by in [4, 5] {
        receive(&rotten.store, &catalogue, rated(by, rotten.gone.id(), Verdict::Helped));
        rotten.check(&catalogue);
    }
    // The file that is written now says so too.
    catalogue.save().unwrap();
    drop(catalogue);
    let catalogue = rotten.open();
    assert!(catalogue.opening().from_file);
    rotten.check(&catalogue);
    // And a claim that the catalogue meets at an opening.
    let news = rated(6, rotten.gone.id(), Verdict::Helped);
    rotten.store.admit(bank().id, vec![news]).unwrap();
    drop(catalogue);
    rotten.check(&rotten.open());
}

#[test]
fn a_policy_after_a_withdrawal_that_cannot_be_read_does_not_bring_the_lesson_back() {
    let (rotten, catalogue) = Rotten::new();
    let curators = vec![key(9).author()];
    receive(&rotten.store, &catalogue, say(0, 1, Claim::Policy(Policy { curators, ..Policy::default() })));
    rotten.check(&catalogue);
    // It is in force for what can be read.
    receive(&rotten.store, &catalogue, withdrawn(9, &rotten.kept));
    assert_eq!(catalogue.list(&QueryOptions::default(), 0, 10).unwrap().1, 0);
}

/// A service that embeds as the built-in embedder does, and counts how often it is asked.
struct Service(EmbedderIdentity, AtomicUsize);

impl Service {
    fn new(name: &str) -> Arc<Self> {
        let identity = EmbedderIdentity { name: name.into(), ..BuiltinEmbedder::new().identity().clone() };
        Arc::new(Self(identity, AtomicUsize::new(0)))
    }

    fn asked(&self) -> usize {
        self.1.swap(0, Ordering::Relaxed)
    }
}

impl Embedder for Service {
    fn identity(&self) -> &EmbedderIdentity {
        &self.0
    }

    fn embed(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        self.1.fetch_add(1, Ordering::Relaxed);
        BuiltinEmbedder::new().embed(texts)
    }
}

/// Makes all vectors that wait for the second embedder.
fn embed_waiting(catalogue: &Catalogue, service: &dyn Embedder) {
    let (waiting, _) = catalogue.unembedded(None, usize::MAX, |_| false);
    let vectors =
        |keys: &[String; 2]| service.embed_documents(&[&keys[0], &keys[1]]).unwrap().into_iter().flatten().collect();
    let made: Vec<_> = waiting.iter().map(|lesson| (lesson.id, vectors(&lesson.keys))).collect();
    catalogue.embedded(service.identity(), &made).unwrap();
    assert!(catalogue.embedding().unwrap().answers);
}

#[test]
fn however_many_lessons_new_rules_hide_the_service_is_asked_once() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir.path().join("store"));
    let catalogue = Catalogue::open(store.clone(), key(1).author(), &dir.path().join("vectors")).unwrap();
    let keys = ('F'..='Z').map(|last| lesson(&format!("the refund of a valve AKIA{}{last}", "IOSFODNN7EXAMPL")));
    let shown = lesson("the refund");
    let hidden = keys.map(|lesson| receive(&store, &catalogue, taught(2, &lesson))).count() as u32;
    receive(&store, &catalogue, taught(2, &shown));
    // As if older rules had let them all pass.
    rescan::apply_scan_results(&catalogue.index, &(0..hidden).map(|slot| (slot, None)).collect::<Vec<_>>());
    catalogue.index.write().unjudged = 0..hidden + 1;
    let service = Service::new("far away");
    assert_eq!(catalogue.use_embedder(service.clone(), Gate::BUILTIN), Vec::<String>::new());
    embed_waiting(&catalogue, &*service);
    service.asked();

    let options = QueryOptions { k: 1, min_score: Some(0.0), ..QueryOptions::default() };
    let recalled = catalogue.recall("treat the refund of a valve", &options, &[]).unwrap();
    assert_eq!(recalled.hits.iter().map(|hit| hit.lesson.id()).collect::<Vec<_>>(), [shown.id()]);
    assert_eq!(service.asked(), 1);
    assert!(
        catalogue.index.read().entries.iter().take(hidden as usize).all(|entry| entry.secret != 0),
        "judged in one round"
    );
    // A peer is answered with lessons and procedures, which are looked for apart.
    assert_eq!(catalogue.search(&bank().id, "treat the refund", 3).unwrap().len(), 1);
    assert_eq!(service.asked(), 1);
    // Anybody may ask about a public bank, and a service costs money.
    let public = BankInfo::new(key(0).author(), PUBLIC_SALT, "square");
    catalogue.open_bank(public.clone());
    assert!(catalogue.search(&public.id, "treat the refund", 3).unwrap().is_empty());
    assert_eq!(service.asked(), 0);
}

/// A service that is told what a text is for: whatever is looked for shares a direction that what is found has not.
struct Purposeful(EmbedderIdentity);

impl Purposeful {
    fn vectors(texts: &[&str], shared: f32) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        let tilted = |vector: Vec<f32>| {
            let rest = (1.0 - shared * shared).sqrt();
            vector.iter().map(|x| x * rest).chain([shared]).collect()
        };
        Ok(BuiltinEmbedder::new().embed(texts)?.into_iter().map(|vector| vector.map(tilted)).collect())
    }
}

impl Embedder for Purposeful {
    fn identity(&self) -> &EmbedderIdentity {
        &self.0
    }

    fn embed(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        Self::vectors(texts, 0.8)
    }

    fn embed_documents(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        Self::vectors(texts, 0.0)
    }
}

#[test]
fn what_a_peer_offers_is_embedded_as_what_is_held_here() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir.path().join("store"));
    let catalogue = Catalogue::open(store.clone(), key(1).author(), &dir.path().join("vectors")).unwrap();
    receive(&store, &catalogue, taught(2, &lesson("the parcel")));
    let identity = BuiltinEmbedder::new().identity().clone();
    let service = Arc::new(Purposeful(EmbedderIdentity { name: "far away".into(), dim: identity.dim + 1, ..identity }));
    catalogue.use_embedder(service.clone(), Gate::BUILTIN);
    embed_waiting(&catalogue, &*service);
    let offered = Offered { lesson: lesson("the refund"), author: key(3).author(), peer: key(3).author() };
    let options = QueryOptions { k: 2, min_score: Some(0.0), explain: true, ..QueryOptions::default() };
    let hits = catalogue.recall("treat the refund", &options, &[offered]).unwrap().hits;
    let cosines: Vec<f32> = hits.iter().filter_map(|hit| hit.explained.and_then(|e| e.keys.text_cosine)).collect();
    // The queries' direction alone would make 0.64 of any two of them.
    assert!(cosines.len() == 2 && cosines.iter().all(|cosine| *cosine < 0.62), "{cosines:?}");
    for hit in &hits {
        let keys = hit.explained.unwrap().keys;
        let nearest = keys.task_cosine.unwrap().max(keys.text_cosine.unwrap());
        assert!((nearest - hit.dense.unwrap()).abs() < 0.02, "{nearest}, scored by {:?}", hit.dense);
    }
}

#[test]
fn vectors_of_the_former_embedder_stay_until_those_of_the_second_are_on_disk() {
    let dir = tempfile::tempdir().unwrap();
    let (store, vectors) = (open(&dir.path().join("store")), dir.path().join("vectors"));
    store.admit(bank().id, vec![taught(2, &lesson("the refund")), taught(3, &lesson("the parcel"))]).unwrap();
    let open = || Catalogue::open(store.clone(), key(1).author(), &vectors).unwrap();
    let (former, second) = (Service::new("former"), Service::new("second"));
    let spaces = || {
        let all = std::fs::read_dir(vectors.join("task-text-1")).unwrap().map(|entry| entry.unwrap().path());
        all.collect::<BTreeSet<_>>()
    };
    let catalogue = open();
    catalogue.use_embedder(former.clone(), Gate::BUILTIN);
    embed_waiting(&catalogue, &*former);
    let before = spaces();
    catalogue.use_embedder(second.clone(), Gate::BUILTIN);
    drop(catalogue);
    // Something is in the way of the second's vectors, so that they are made and kept in memory.
    let space = spaces().difference(&before).next().unwrap().clone();
    std::fs::remove_dir_all(&space).unwrap();
    std::fs::write(&space, "in the way").unwrap();
    let catalogue = open();
    assert_eq!(catalogue.use_former_embedder(former.clone(), Gate::BUILTIN), Vec::<String>::new());
    assert_eq!(catalogue.use_embedder(second.clone(), Gate::BUILTIN).len(), 1);
    embed_waiting(&catalogue, &*second);
    assert!(!catalogue.embedding().unwrap().may_take_over);
    assert_eq!(catalogue.retire_embedders(), None);
    assert!(before.is_subset(&spaces()));
    drop(catalogue);

    std::fs::remove_file(&space).unwrap();
    let catalogue = open();
    catalogue.use_former_embedder(former.clone(), Gate::BUILTIN);
    catalogue.use_embedder(second.clone(), Gate::BUILTIN);
    embed_waiting(&catalogue, &*second);
    assert!(catalogue.embedding().unwrap().may_take_over);
    assert_eq!((catalogue.retire_embedders(), spaces().len()), (Some(Vec::new()), 2));
}

#[test]
fn beside_procedures_an_empty_answer_still_says_that_it_was_filtered() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir.path().join("store"));
    let catalogue = Catalogue::open(store.clone(), key(1).author(), &dir.path().join("vectors")).unwrap();
    receive(&store, &catalogue, taught(2, &lesson("the refund")));
    receive(&store, &catalogue, taught(3, &of_kind(LessonKind::Procedure, "the parcel")));
    let ask = |query, domain: Option<&str>| {
        let options = QueryOptions { k: 1, domain: domain.map(str::to_owned), ..QueryOptions::default() };
        catalogue.recall(query, &options, &[]).unwrap().reason
    };
    assert_eq!(ask("treat the refund", None), None);
    assert_eq!(ask("treat the refund", Some("another")), Some(EmptyReason::Filtered));
    assert_eq!(ask("how do penguins sleep", None), Some(EmptyReason::BelowThreshold));
}

#[test]
fn opposite_advice_and_another_number_are_shown_beside_each_other_and_a_copy_is_not() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir.path().join("store"));
    let catalogue = Catalogue::open(store.clone(), key(1).author(), &dir.path().join("vectors")).unwrap();
    let said = |title: &str, content: &str| {
        let fields = LessonDraft { content: content.into(), ..lesson("the message broker").fields().clone() };
        Lesson::new(LessonDraft { title: title.into(), ..fields }).unwrap()
    };
    let always = "Always drain the consumers for 30 seconds before you restart the message broker.";
    let all = [
        said("Broker restart", always),
        said("Broker restart", &always.replace("Always", "Never")),
        said("Broker restart", &always.replace("30", "300")),
        said("broker restart", always.trim_end_matches('.')),
        said("No broker restart", always),
    ];
    for lesson in &all {
        receive(&store, &catalogue, taught(2, lesson));
    }
    let recalled =
        catalogue.recall("treat the message broker", &QueryOptions { k: 8, ..QueryOptions::default() }, &[]).unwrap();
    let shown = |hit: &super::Hit| [vec![hit.lesson.id()], hit.also.clone()].concat();
    let groups: Vec<Vec<LessonId>> = recalled.hits.iter().map(shown).collect();
    assert_eq!(groups.len(), 4, "{groups:?}");
    let copies = groups.iter().find(|group| group.contains(&all[0].id())).unwrap();
    assert!(copies.len() == 2 && copies.contains(&all[3].id()), "{groups:?}");
}
