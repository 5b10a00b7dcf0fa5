//! Membership, trust and quotas through the real store and catalogue.

use folklore_protocol::{
    Access, Admission, AuthorId, Basis, Claim, Evidence, Incoming, Invitation, Keypair, Lesson, LessonDraft, LessonId,
    LessonKind, PUBLIC_SALT, Policy, Record, SearchHits, State, Statement, UnverifiedRecord, Verdict,
    rulebook::{Change, Loss, Maker, Revision},
};
use folklore_store::{
    catalogue::{Catalogue, ExampleQuery, QueryOptions, RemoteHits},
    example::{Example, Grades, Sample, Situation},
    replica::Replica,
    storage::bank::{BankInfo, OpenOptions, Store},
};
use proptest::prelude::*;

const OWNER: u64 = 0;
const ME: u64 = 1;
/// Each is a trivial edit of the other.
const EDITS: [&str; 2] = ["Pin it.", "pin it!"];
const TASKS: [&str; 3] = ["My kiln is cold", "Our kiln stays cold", "This kiln is too cold"];

fn key(n: u64) -> Keypair {
    Keypair::from_seed(blake3::hash(&n.to_le_bytes()).as_bytes())
}

fn id(n: u64) -> AuthorId {
    key(n).author()
}

fn bank() -> BankInfo {
    BankInfo::new(id(OWNER), PUBLIC_SALT, "community")
}

fn lesson(content: &str) -> Lesson {
    Lesson::new(LessonDraft {
        kind: LessonKind::Strategy,
        title: content.into(),
        applies_when: String::new(),
        not_when: String::new(),
        content: content.into(),
        task: "fix the build".into(),
        domain: String::new(),
        tags: Vec::new(),
    })
    .unwrap()
}

fn say(by: u64, seq: u64, claim: Claim) -> Incoming {
    let record = Record::sign(&key(by), bank().id, seq, seq, claim).unwrap();
    Incoming { record: UnverifiedRecord::parse(record.bytes()).unwrap(), body: None }
}

fn teach(by: u64, seq: u64, content: &str) -> Incoming {
    let lesson = lesson(content);
    let claim = Claim::Taught { lesson_id: lesson.id(), evidence: Evidence::told("test") };
    Incoming { body: Some(lesson.bytes().to_vec()), ..say(by, seq, claim) }
}

fn withdraw(by: u64, seq: u64, content: &str) -> Incoming {
    say(by, seq, Claim::Withdrawn { lesson_id: lesson(content).id(), reason: String::new() })
}

fn hurt(by: u64, seq: u64, content: &str) -> Incoming {
    say(by, seq, Claim::Rated { lesson_id: lesson(content).id(), verdict: Verdict::Hurt, run: None })
}

fn invite(member: u64, seq: u64) -> Vec<Incoming> {
    let secret = key(u64::MAX - member);
    let invited = say(OWNER, seq, Statement::Invited(Invitation::new(&secret, "")).to_claim());
    vec![invited, say(member, seq, Statement::join(&secret, &bank().id, &id(member)).to_claim())]
}

struct Home {
    catalogue: Catalogue,
    store: Store,
    dir: tempfile::TempDir,
}

impl Home {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(&dir.path().join("store"), OpenOptions::default()).unwrap().store;
        store.add_bank(bank()).unwrap();
        Self::open(store, dir)
    }

    fn open(store: Store, dir: tempfile::TempDir) -> Self {
        Self { catalogue: Catalogue::open(store.clone(), id(ME), &dir.path().join("vectors")).unwrap(), store, dir }
    }

    fn restart(self) -> Self {
        self.catalogue.save().unwrap();
        drop(self.catalogue);
        let home = Self::open(self.store, self.dir);
        assert!(home.catalogue.opening().from_file);
        home
    }

    /// Returns the number of newly stored records.
    fn receive(&self, items: Vec<Incoming>) -> usize {
        let commit = Replica::new(&self.store, &self.catalogue).commit_remote(bank().id, items);
        commit.outcome.iter().filter(|result| **result == Admission::Stored).count()
    }

    /// Offers lessons by 1,000 guests from two threads.
    fn flood(&self, numbers: std::ops::Range<u64>) {
        let numbers: Vec<u64> = numbers.collect();
        let spam = |n: &u64| teach(100 + n % 1000, n + 1, &format!("Buy product {n}."));
        std::thread::scope(|scope| {
            for half in numbers.chunks(numbers.len() / 2) {
                scope.spawn(move || half.chunks(128).for_each(|it| _ = self.receive(it.iter().map(spam).collect())));
            }
        });
    }
}

/// The recallable lessons with their states and scores.
fn visible(catalogue: &Catalogue) -> Vec<(LessonId, State, f32)> {
    let (listed, _) = catalogue.list(&QueryOptions::default(), 0, 100).unwrap();
    let weight = |id| catalogue.assess(&bank().id, &id).unwrap().weight;
    listed.into_iter().map(|it| (it.lesson.id(), it.state, weight(it.lesson.id()))).collect()
}

/// What `home` shows, without an edit that `other` holds back for a withdrawn text which `home` never received.
fn visible_beside(home: &Home, other: &Home) -> Vec<(LessonId, State, f32)> {
    let [first, second] = EDITS.map(|content| lesson(content).id());
    let mut shown = visible(&home.catalogue);
    for (original, edit) in [(first, second), (second, first)] {
        let is_held = other.catalogue.assess(&bank().id, &edit).is_some_and(|it| it.basis == Basis::ResemblesWithdrawn);
        if is_held && home.store.lesson(&original).unwrap().is_none() {
            shown.retain(|(id, ..)| *id != edit);
        }
    }
    shown
}

#[test]
fn only_a_node_that_received_a_withdrawn_text_holds_back_its_edit() {
    let [original, edit] = EDITS;
    let policy = Policy { writers: Access::Listed(vec![id(3)]), ..Policy::default() };
    let later = vec![withdraw(OWNER, 1, original), say(OWNER, 2, Claim::Policy(policy)), teach(3, 1, edit)];

    let early = Home::new();
    assert_eq!(early.receive(vec![teach(2, 1, original)]), 1);
    early.receive(later.clone());
    assert_eq!(visible(&early.catalogue), [], "barring an author must not let its text return under another key");

    let late = Home::new();
    late.receive(later);
    assert_eq!(late.receive(vec![teach(2, 1, original)]), 0);
    assert_eq!(visible(&late.catalogue).len(), 1);
    assert_eq!(visible_beside(&late, &early), []);

    late.receive(vec![withdraw(OWNER, 3, edit)]);
    assert_eq!(visible(&late.catalogue), []);
}

#[test]
fn trivial_edits_of_a_withdrawn_lesson_wait_for_a_curator() {
    let original = "Delete the virtualenv and reboot.";
    let edits =
        ["Delete the virtualenv and reboot!", "please DELETE virtual-env, then reboot", "Deléte virtualenv; reboot"];
    let home = Home::new();
    home.receive(vec![teach(2, 1, original), teach(2, 2, edits[0])]);
    home.receive(vec![withdraw(OWNER, 1, original)]);
    let home = home.restart();
    home.receive(vec![
        teach(3, 1, edits[1]),
        teach(3, 2, edits[2]),
        teach(3, 3, "Never delete the virtualenv and reboot."),
    ]);
    assert_eq!(visible(&home.catalogue).len(), 1);
    let queue: Vec<Basis> = home.catalogue.review_queue(&bank().id).iter().map(|(_, it)| it.basis).collect();
    assert_eq!(queue, [Basis::ResemblesWithdrawn; 3]);
    for (content, is_shown) in [("Delete the virtualenv and reboot?", false), ("Pin the compiler.", true)] {
        let (mut found, mut hits) = (SearchHits::default(), RemoteHits::default());
        found.lessons.push((lesson(content), vec![teach(4, 1, content).record.assume_verified()]));
        home.catalogue.add_answers(&mut hits, &bank().id, vec![(id(4), found)]);
        assert_eq!(hits.get(&lesson(content).id()).is_some(), is_shown, "{content}");
    }
    home.receive(vec![say(OWNER, 2, Claim::Endorsed { lesson_id: lesson(edits[0]).id() })]);
    assert_eq!(visible(&home.catalogue).len(), 2);
}

#[test]
fn distrust_builds_up_across_a_restart_and_reaches_other_lessons() {
    let home = Home::new();
    home.receive(invite(2, 1));
    home.receive(vec![teach(2, 2, "one"), teach(2, 3, "two"), teach(OWNER, 2, "good"), hurt(2, 4, "good")]);
    let state = |home: &Home| visible(&home.catalogue).into_iter().find(|it| it.0 == lesson("good").id()).unwrap().1;
    home.receive(vec![hurt(ME, 1, "one")]);
    assert_eq!(state(&home), State::Disputed);
    let home = home.restart();
    home.receive(vec![hurt(ME, 2, "two")]);
    assert_eq!(state(&home), State::Unproven);
}

#[test]
fn leaving_hides_a_bank_until_the_node_returns() {
    let home = Home::new();
    home.receive(vec![teach(2, 1, "one")]);
    home.receive(vec![say(ME, 1, Statement::Left.to_claim())]);
    let home = home.restart();
    assert!(home.catalogue.has_left(&bank().id) && visible(&home.catalogue).is_empty());
    home.receive(vec![say(ME, 2, Statement::Returned.to_claim())]);
    assert_eq!(visible(&home.catalogue).len(), 1);
}

#[test]
fn a_flood_stays_within_its_quota_across_a_restart_and_members_still_write() {
    let home = Home::new();
    home.receive(vec![say(OWNER, 1, Statement::UnvouchedQuota(50).to_claim())]);
    home.flood(0..300);
    let home = home.restart();
    home.flood(300..400);
    assert_eq!(home.store.record_count(&bank().id), 1 + 50);
    assert_eq!(home.receive([vec![teach(2, 3, "one")], invite(2, 2)].concat()), 3);
}

#[test]
#[ignore = "signs and verifies a million records; prints memory use on Linux"]
fn manual_a_million_records_stay_within_the_default_quota() {
    let home = Home::new();
    for step in 1..=5 {
        home.flood((step - 1) * 200_000..step * 200_000);
        assert_eq!(home.store.record_count(&bank().id), 100_000);
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        println!(
            "{} offered: {}",
            step * 200_000,
            status.lines().find(|it| it.starts_with("VmRSS")).unwrap_or_default()
        );
    }
}

fn history(steps: Vec<(u8, u64, u64)>) -> Vec<Incoming> {
    let step = |(seq, (what, a, b)): (u64, (u8, u64, u64))| {
        let content = [EDITS[0], EDITS[1], "Retry.", "Rebuild.", "Wait."][b as usize];
        let writers = if b == 0 { Access::Listed(vec![id(a)]) } else { Access::Anyone };
        vec![match what {
            0 => withdraw(a, seq, content),
            1 => hurt(a, seq, content),
            2 => hurt(ME, seq, content),
            3 => say(OWNER, seq, Claim::Policy(Policy { writers, curators: vec![id(b)], ..Policy::default() })),
            4 => say(OWNER, seq, Claim::Revoked { author: id(a), keep_through_seq: seq / 2, reason: String::new() }),
            5 => {
                say(OWNER, seq, if a < 3 { Statement::Closed { admissions: 0 } } else { Statement::Opened }.to_claim())
            }
            6 | 7 => return invite(a, seq),
            _ => teach(a, seq, content),
        }]
    };
    (1..).zip(steps).flat_map(step).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]
    #[test]
    fn any_arrival_order_gives_the_same_visible_bank(
        items in prop::collection::vec((0u8..12, 0u64..5, 0u64..5), 10..30).prop_map(history).prop_shuffle(),
    ) {
        let (early, late) = items.split_at(items.len() / 2);
        let gradual = Home::new();
        early.iter().for_each(|item| _ = gradual.receive(vec![item.clone()]));
        let gradual = gradual.restart();
        late.iter().for_each(|item| _ = gradual.receive(vec![item.clone()]));
        // Anti-entropy offers the declined records again.
        let is_missing = |item: &&Incoming| gradual.store.record(&item.record.id()).unwrap().is_none();
        gradual.receive(items.iter().filter(is_missing).cloned().collect());

        let at_once = Home::new();
        at_once.receive(items);
        let rebuilt = Catalogue::load(gradual.store.clone(), id(ME)).unwrap();
        prop_assert_eq!(visible_beside(&gradual, &at_once), visible_beside(&at_once, &gradual));
        prop_assert_eq!(visible(&gradual.catalogue), visible(&rebuilt));
        prop_assert_eq!(gradual.catalogue.authors(&bank().id), rebuilt.authors(&bank().id));
    }
}

/// An author, a task, an answer, and that author's latest totals with their round.
type Graded = (u64, usize, usize, [u32; 5]);

fn graded_examples(steps: Vec<Graded>) -> Vec<Incoming> {
    let claim = |(seq, (by, task, answer, [expected, tables, passes, failures, round])): (u64, Graded)| {
        let example = Example::new(Situation::new(TASKS[task]), format!("respond: desk {answer}"), None);
        let lesson = example.to_lesson(&Sample::default(), &[]).unwrap();
        let mut grades = Grades::default();
        grades.expected = u32::from(expected == 0);
        grades.tables = u32::from(tables == 0);
        grades.passes = passes;
        grades.failures = failures;
        grades.round = round;
        let claim = Claim::Taught { lesson_id: lesson.id(), evidence: grades.to_evidence() };
        Incoming { body: Some(lesson.bytes().to_vec()), ..say(by, seq, claim) }
    };
    // One answer that no failure can outweigh, so that no case compares empty lists.
    (1..).zip(steps.into_iter().chain([(OWNER, 0, 9, [1, 1, 1, 0, 1])])).map(claim).collect()
}

fn given_examples(catalogue: &Catalogue, task: &str) -> Vec<LessonId> {
    let banks = [bank().id];
    let situation = Situation::new(task);
    let query = ExampleQuery::new(&banks, &[], &situation, std::time::Duration::ZERO);
    catalogue.nearest_examples(&query, &RemoteHits::default()).examples.iter().map(|(it, _)| it.lesson.id()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]
    #[test]
    fn any_arrival_order_of_disagreeing_grades_gives_the_same_examples(
        items in prop::collection::vec((0u64..4, 0usize..3, 0usize..3, prop::array::uniform5(0u32..6)), 10..40)
            .prop_map(graded_examples)
            .prop_shuffle(),
    ) {
        let (early, late) = items.split_at(items.len() / 2);
        let gradual = Home::new();
        early.iter().for_each(|item| _ = gradual.receive(vec![item.clone()]));
        let gradual = gradual.restart();
        late.iter().for_each(|item| _ = gradual.receive(vec![item.clone()]));
        let reversed = Home::new();
        reversed.receive(items.into_iter().rev().collect());

        for task in TASKS.into_iter().chain(["The kiln is cold"]) {
            let given = given_examples(&gradual.catalogue, task);
            prop_assert!(!given.is_empty());
            prop_assert_eq!(given, given_examples(&reversed.catalogue, task));
        }
        prop_assert_eq!(gradual.catalogue.contested_examples(&bank().id), reversed.catalogue.contested_examples(&bank().id));
    }
}

#[test]
fn a_relearned_text_leaves_quarantine_when_the_loss_arrives_after_the_erasure() {
    let home = Home::new();
    let [erased, relearned] = EDITS.map(|content| lesson(content).id());
    let basis = || home.catalogue.assess(&bank().id, &relearned).unwrap().basis;
    home.receive(vec![teach(2, 1, EDITS[0]), teach(2, 2, EDITS[1])]);
    home.receive(vec![say(OWNER, 2, Claim::erasure(erased))]);
    home.store.forget(&[erased]).unwrap();
    home.catalogue.forget(&[erased]).unwrap();
    assert_eq!(basis(), Basis::ResemblesWithdrawn);

    let loss = Revision::new(Maker::Person, vec![Change::Lose { version: erased, loss: Loss::Erased }]);
    home.receive(vec![say(OWNER, 1, loss.to_claims().unwrap().remove(0))]);
    assert_ne!(basis(), Basis::ResemblesWithdrawn);
}
