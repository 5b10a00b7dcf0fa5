//! Interrupts decisions about rules between their commits, and opens the node again. No migration runs.

use std::{
    collections::BTreeSet,
    net::Ipv4Addr,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    path::Path,
};

use folklore_config::{Home, UpOptions};
use folklore_ingest::{Replaced, Stated, Teacher, rewording};
use folklore_protocol::{BankId, Claim, Evidence, LessonId, rulebook::VersionEnd};
use folklore_recall::UNDONE;
use folklore_store::lesson_class::LessonMark;
use tokio::task::{JoinError, spawn_blocking};

use crate::process::{Node, Plan};

const DIESEL: &str = "Book an invoice for diesel to Vehicle running costs.";
const FUEL: &str = "Book an invoice for diesel or petrol to Fuel.";
const SANDWICHES: &str = "Sandwiches are staff welfare.";

/// Opens the node in `dir`, calls `work` with its own bank, and closes it. Fails if `work` has crashed.
async fn with_node<T: Send + 'static>(
    dir: &Path,
    work: impl FnOnce(&Teacher, BankId) -> T + Send + 'static,
) -> Result<T, JoinError> {
    let (home, _) = Home::create(&dir.join("home"), "home").unwrap();
    let home = home.configured().unwrap();
    let lock = home.lock().unwrap();
    let plan = Plan::new(&home, UpOptions { no_listen: true, builtin_only: true, ..UpOptions::default() }).unwrap();
    let bank = plan.own_bank.id;
    let node = Node::open(&home, lock, plan, (Ipv4Addr::LOCALHOST, 0).into()).await.unwrap();
    let teacher = node.memory.teacher().clone();
    let result = spawn_blocking(move || work(&teacher, bank)).await;
    node.close().await;
    result
}

/// Leaves the store as a killed daemon would, because nothing is committed while the stack unwinds.
fn crash() {
    resume_unwind(Box::new(()))
}

/// Teaches a rule in place of `old`. `after_teaching` is called once its text is committed.
fn write(teacher: &Teacher, bank: BankId, text: &str, old: &[LessonId], after_teaching: fn()) -> LessonId {
    let mut draft = rewording(text, None, Evidence::told("person"));
    LessonMark::Rule.mark(&mut draft.fields);
    let old = Vec::from_iter(old.iter().map(|id| Replaced { id: *id, bank }));
    let successor = teacher.successor(bank, draft, &Stated::default(), &old).unwrap();
    let response = teacher.replace(successor, |draft, version| {
        let taught = teacher.ingest().for_version(version).teach(&bank, draft.fields, draft.evidence)?;
        after_teaching();
        Ok(taught)
    });
    response.unwrap().stored_id().unwrap()
}

fn revisions(teacher: &Teacher, bank: BankId) -> usize {
    teacher.ingest().catalogue().rulebook(&bank, |rulebook| rulebook.len())
}

/// Checks that a revision and a claim both name the one current version as the successor of `old`.
fn assert_rewritten(teacher: &Teacher, bank: BankId, old: LessonId) {
    let catalogue = teacher.ingest().catalogue();
    let [new] = catalogue.current_versions(&bank, &old)[..] else { panic!("the rule needs one current version") };
    assert_eq!(catalogue.rulebook(&bank, |rulebook| rulebook.parents(&new)), BTreeSet::from([old]));
    assert!(catalogue.claims(&bank, &old).unwrap().iter().any(|record| record.claim().successor() == Some(new)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rewrite_that_crashes_after_its_first_commit_gets_its_revision_and_its_claims() {
    let dir = tempfile::tempdir().unwrap();
    let old = with_node(dir.path(), |teacher, bank| write(teacher, bank, DIESEL, &[], || {})).await.unwrap();
    with_node(dir.path(), move |teacher, bank| write(teacher, bank, FUEL, &[old], crash)).await.unwrap_err();

    let check = move |teacher: &Teacher, bank| {
        assert_rewritten(teacher, bank, old);
        assert_eq!(revisions(teacher, bank), 2);
    };
    with_node(dir.path(), check).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decision_that_crashes_before_it_is_signed_becomes_exactly_one_revision() {
    let dir = tempfile::tempdir().unwrap();
    let teach = |teacher: &Teacher, bank| [DIESEL, SANDWICHES].map(|text| write(teacher, bank, text, &[], || {}));
    let [old, removed] = with_node(dir.path(), teach).await.unwrap();
    let decide = move |teacher: &Teacher, bank| {
        let decided = teacher.in_one_revision(|teacher| {
            write(teacher, bank, FUEL, &[old], || {});
            teacher.withdraw(&bank, &[removed], "")?;
            crash();
            Ok(())
        });
        decided.unwrap();
    };
    with_node(dir.path(), decide).await.unwrap_err();

    let check = move |teacher: &Teacher, bank| {
        assert_rewritten(teacher, bank, old);
        let status = teacher.ingest().catalogue().rule_status(&bank, &removed).unwrap();
        assert_eq!(status.ending, Some(VersionEnd::Removed));
        assert_eq!(revisions(teacher, bank), 3);
    };
    // The second start must find the journal empty.
    for _ in 0..2 {
        with_node(dir.path(), check).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_that_was_undone_before_its_revision_was_signed_replaces_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let fail_and_undo = |teacher: &Teacher, bank| {
        let old = write(teacher, bank, DIESEL, &[], || {});
        catch_unwind(AssertUnwindSafe(|| write(teacher, bank, FUEL, &[old], crash))).unwrap_err();
        let rules = teacher.ingest().catalogue().tagged_ids(&[LessonMark::Rule.tag()]);
        let new = rules.into_iter().find(|id| *id != old).unwrap();
        teacher.ingest().claim(&bank, vec![Claim::Withdrawn { lesson_id: new, reason: UNDONE.into() }]).unwrap();
        old
    };
    let old = with_node(dir.path(), fail_and_undo).await.unwrap();

    let check = move |teacher: &Teacher, bank| {
        assert!(teacher.ingest().catalogue().is_current_by_records(&bank, &old));
        assert_eq!(revisions(teacher, bank), 1);
    };
    with_node(dir.path(), check).await.unwrap();
}
