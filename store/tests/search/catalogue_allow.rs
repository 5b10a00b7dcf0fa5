//! The list of values that are no secrets, and the catalogue's file. A process has one list, so each opening is a process.

use std::{
    env, fs,
    path::Path,
    process::{Command, Stdio},
};

use folklore_protocol::{Claim, Evidence, Keypair, Lesson, LessonDraft, LessonKind, Record};
use folklore_store::{
    catalogue::{Catalogue, QueryOptions},
    redact::Allow,
    storage::bank::{BankInfo, Incoming, OpenOptions, Store},
};

const ROLE: &str = "FOLKLORE_TEST_OPENING_DIR";
const ALLOWED: &str = "FOLKLORE_TEST_ALLOWED_VALUE";
const JUDGES: &str = "FOLKLORE_TEST_JUDGES_AGAIN";

/// What a manual may print, and a rule takes for a key.
fn example() -> String {
    format!("AKIA{}", "IOSFODNN7EXAMPL2")
}

/// Not a test of its own: what the test starts. Opens the catalogue and prints whether it came out of its file and what it lists.
#[test]
#[ignore = "started by another test"]
fn subprocess_opening() {
    let Ok(dir) = env::var(ROLE) else { return };
    let dir = Path::new(&dir);
    if let Ok(value) = env::var(ALLOWED) {
        Allow::parse(&value).unwrap().install().unwrap();
    }
    let key = Keypair::from_seed(&[1; 32]);
    let store = Store::open(&dir.join("store"), OpenOptions::default()).unwrap().store;
    let bank = BankInfo::new(key.author(), [0; 16], "home");
    store.add_bank(bank.clone()).unwrap();
    let text = |content: String| {
        let draft = LessonDraft {
            kind: LessonKind::Strategy,
            title: "Sign in".into(),
            applies_when: String::new(),
            not_when: String::new(),
            content,
            task: "sign in".into(),
            domain: "test".into(),
            tags: Vec::new(),
        };
        Lesson::new(draft).unwrap()
    };
    let lessons = [text(format!("The key is {}, says the manual.", example())), text("Ask for a key.".into())];
    for (seq, lesson) in (1..).zip(lessons) {
        let claim = Claim::Taught { lesson_id: lesson.id(), evidence: Evidence::told("test") };
        let record = Record::sign(&Keypair::from_seed(&[2; 32]), bank.id, seq, 0, claim).unwrap();
        store.admit(bank.id, vec![Incoming { record, body: Some(lesson) }]).unwrap();
    }
    let catalogue = Catalogue::open(store, key.author(), &dir.join("vectors")).unwrap();
    let listed = || catalogue.list(&QueryOptions::default(), 0, 10).unwrap().0.len();
    let found = || {
        let options = QueryOptions { k: 10, min_score: Some(0.0), ..QueryOptions::default() };
        catalogue.recall("sign in with the key", &options, &[]).unwrap().hits.len()
    };
    // Before anything was judged again, and after.
    let before = listed();
    assert_eq!(found(), before);
    if env::var(JUDGES).is_ok() {
        catalogue.judge_again(|| true);
        assert_eq!((catalogue.unjudged(), listed(), found()), (0, before, before));
    }
    catalogue.save().unwrap();
    fs::write(dir.join("said"), format!("{} {before}", catalogue.opening().from_file)).unwrap();
}

/// Whether the catalogue came out of its file, and how many of the two lessons it shows.
fn opened(dir: &Path, allowed: Option<&str>, judges: bool) -> (bool, usize) {
    let mut child = Command::new(env::current_exe().unwrap());
    child
        .args(["catalogue_allow::subprocess_opening", "--ignored", "--exact", "--test-threads=1"])
        .env(ROLE, dir)
        .env_remove(ALLOWED)
        .env_remove(JUDGES);
    child.envs(allowed.map(|value| (ALLOWED, value))).envs(judges.then_some((JUDGES, "yes"))).stdout(Stdio::null());
    assert!(child.status().unwrap().success());
    let said = fs::read_to_string(dir.join("said")).unwrap();
    let (from_file, listed) = said.split_once(' ').unwrap();
    (from_file.parse().unwrap(), listed.parse().unwrap())
}

#[test]
fn a_value_that_is_allowed_frees_lessons_in_the_file_at_the_next_opening_and_one_taken_out_keeps_them_back() {
    let example = example();
    // Whether each opening comes to judging all lessons again, or is cut off before.
    for judges in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let opened = |allowed| opened(dir.path(), allowed, judges);
        assert_eq!(opened(None), (false, 1));
        assert_eq!(opened(None), (true, 1));
        assert_eq!(opened(Some(&example)), (true, 2));
        assert_eq!(opened(Some(&example)), (true, 2));
        assert_eq!(opened(Some("another-value")), (true, 1));
        assert_eq!(opened(Some(&example)), (true, 2));
        assert_eq!(opened(None), (true, 1));
        assert_eq!(opened(None), (true, 1));
    }
}
