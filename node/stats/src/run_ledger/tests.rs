use std::fs;

use super::*;

const BANK: BankId = BankId([1; 32]);
const LESSON: BankLesson = (BANK, LessonId([7; 32]));

fn run(number: usize) -> RunKey {
    RunKey::new(&number.to_string(), &BANK, "agent", "")
}

fn end(ledger: &RunLedger, number: usize, outcome: Outcome) -> Vec<Counted> {
    ledger.end(&run(number), &[LESSON], outcome, Some([number as u8; 32]), |_| None).unwrap()
}

/// Passed and graded runs with the lesson.
fn with(ledger: &RunLedger) -> (u64, u64) {
    let total = ledger.totals(&LESSON).unwrap().all.total();
    (total.passed, total.runs)
}

fn is_enrolled(ledger: &RunLedger, number: usize) -> bool {
    !ledger.enrol(&run(number), &[(LESSON, Arm::Withheld)]).unwrap().is_empty()
}

#[test]
fn a_run_counts_once_through_repeated_ends_relabelling_and_restarts() {
    let home = tempfile::tempdir().unwrap();
    let ledger = RunLedger::open(home.path());
    end(&ledger, 1, Outcome::Success);
    end(&ledger, 2, Outcome::Unknown);
    end(&ledger, 3, Outcome::Success);
    assert_eq!(end(&ledger, 1, Outcome::Success), []);
    assert_eq!(end(&ledger, 1, Outcome::Unknown), []);
    assert_eq!((with(&ledger), ledger.totals(&LESSON).unwrap().ungraded), ((2, 2), 1));

    ledger.relabel(&[1; 32], Outcome::Failure).unwrap();
    ledger.relabel(&[2; 32], Outcome::Success).unwrap();
    assert_eq!(ledger.relabel(&[9; 32], Outcome::Failure).unwrap(), []);
    let totals = ledger.totals(&LESSON).unwrap();
    assert_eq!((with(&ledger), totals.ungraded, &totals.failed_runs[..]), ((2, 3), 0, &[[1; 32]][..]));
    // The relabelled run keeps its place before the two latest.
    assert_eq!(totals.all.latest(2).passed, 2);
    assert_eq!(RunLedger::open(home.path()).totals(&LESSON), Some(totals));
}

#[test]
fn only_an_agent_that_reports_outcomes_enters_trials() {
    let home = tempfile::tempdir().unwrap();
    let ledger = RunLedger::open(home.path());
    assert!(!is_enrolled(&ledger, 1));
    end(&ledger, 1, Outcome::Failure);
    assert!(is_enrolled(&ledger, 2));
    let other = RunKey::new("other", &BANK, "another agent", "");
    assert!(ledger.enrol(&other, &[(LESSON, Arm::Withheld)]).unwrap().is_empty());

    // It then ends no run any more.
    assert_eq!((2..600).filter(|number| is_enrolled(&ledger, *number)).count(), 500);
}

/// A run that is denied the lesson if it enters the trial. Returns whether it does.
fn play(ledger: &RunLedger, number: usize, outcome: Outcome) -> bool {
    let is_denied = is_enrolled(ledger, number);
    let given: &[BankLesson] = if is_denied { &[] } else { &[LESSON] };
    ledger.end(&run(number), given, outcome, None, |_| None).unwrap();
    is_denied
}

#[test]
fn runs_enter_trials_when_a_sample_is_graded_in_late_batches() {
    let home = tempfile::tempdir().unwrap();
    RunLedger::open(home.path()).end(&run(usize::MAX), &[], Outcome::Failure, None, |_| None).unwrap();
    for (batch, expected) in [(0..200, 168), (200..400, 200), (400..1_800, 1_296)] {
        let ledger = RunLedger::open(home.path());
        assert_eq!(batch.clone().filter(|number| play(&ledger, *number, Outcome::Unknown)).count(), expected);
        for number in batch.step_by(100) {
            ledger.end(&run(number), &[], Outcome::Success, None, |_| None).unwrap();
        }
    }
    assert_eq!(RunLedger::open(home.path()).totals(&LESSON).unwrap().withheld.total().runs, 16);
}

#[test]
fn an_agent_that_reports_only_complaints_leaves_trials_until_it_reports_a_pass() {
    let home = tempfile::tempdir().unwrap();
    let ledger = RunLedger::open(home.path());
    play(&ledger, 0, Outcome::Unknown);
    assert_eq!((1..30).filter(|number| play(&ledger, *number, Outcome::Failure)).count(), 16);
    play(&ledger, 30, Outcome::Success);
    assert!(is_enrolled(&ledger, 31));
}

#[test]
fn a_run_without_an_answer_takes_no_grade_until_a_retry_is_answered() {
    let home = tempfile::tempdir().unwrap();
    RunLedger::open(home.path()).set_unanswered(&run(1), true).unwrap();
    let ledger = RunLedger::open(home.path());
    end(&ledger, 1, Outcome::Failure);
    ledger.relabel(&[1; 32], Outcome::Failure).unwrap();
    assert_eq!(with(&ledger), (0, 0));
    ledger.set_unanswered(&run(1), false).unwrap();
    end(&ledger, 1, Outcome::Failure);
    assert_eq!(with(&ledger), (0, 1));
}

#[test]
fn a_restored_ledger_adds_its_new_runs_to_the_published_totals_once() {
    let home = tempfile::tempdir().unwrap();
    let ledger = RunLedger::open(home.path());
    end(&ledger, 1, Outcome::Failure);
    let mut published = ledger.totals(&LESSON).unwrap();
    ledger.note_restore(BANK, 5..100).unwrap();
    for number in 2..7 {
        end(&ledger, number, Outcome::Success);
    }
    // The lost records return one by one.
    for expected in [(5, 7), (5, 8)] {
        let ledger = RunLedger::open(home.path());
        published.count(Arm::Observed, Some(false));
        assert!(ledger.recover_lost(LESSON, published.clone()).unwrap());
        ledger.0.lock().table.compact(5);
        assert!(!ledger.recover_lost(LESSON, published.clone()).unwrap());
        assert_eq!(with(&ledger), expected);
    }
}

#[test]
fn published_totals_replace_the_ledgers_only_if_they_have_more_runs() {
    let home = tempfile::tempdir().unwrap();
    let ledger = RunLedger::open(home.path());
    end(&ledger, 1, Outcome::Failure);
    let mut published = ledger.totals(&LESSON).unwrap();
    end(&ledger, 1, Outcome::Success);
    assert!(!ledger.recover_latest(LESSON, published.clone()).unwrap());
    published.count(Arm::Observed, Some(false));
    assert!(ledger.recover_latest(LESSON, published).unwrap());
    end(&ledger, 2, Outcome::Success);
    assert_eq!(with(&RunLedger::open(home.path())), (1, 3));
}

#[test]
fn a_run_keeps_its_arm_unless_it_got_the_lesson_after_all() {
    let home = tempfile::tempdir().unwrap();
    let ledger = RunLedger::open(home.path());
    end(&ledger, 1, Outcome::Success);
    assert!(is_enrolled(&ledger, 2) && is_enrolled(&ledger, 3));
    let ledger = RunLedger::open(home.path());
    assert_eq!(ledger.enrol(&run(2), &[(LESSON, Arm::Given)]).unwrap()[&LESSON], Arm::Withheld);
    ledger.end(&run(2), &[], Outcome::Failure, None, |_| None).unwrap();
    end(&ledger, 3, Outcome::Success);
    let totals = ledger.totals(&LESSON).unwrap();
    assert_eq!([totals.all, totals.given, totals.withheld].map(|series| series.total().runs), [2, 0, 1]);
}

#[test]
fn totals_survive_compaction_a_torn_line_and_the_loss_of_the_file() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join(HOOKS_DIR).join(FILE);
    let ledger = RunLedger::open(home.path());
    end(&ledger, 0, Outcome::Success);
    for number in 1..MAX_APPENDED_LINES + 10 {
        ledger.end(&run(number), &[LESSON], Outcome::Unknown, None, |_| None).unwrap();
    }
    let lines = fs::read_to_string(&path).unwrap();
    assert!(lines.lines().count() < MAX_APPENDED_LINES * 2 / 3);
    fs::write(&path, lines + "{\"run\":").unwrap();
    let counted = end(&RunLedger::open(home.path()), usize::MAX, Outcome::Failure);
    assert_eq!(counted[0].runs, RunCounts { graded: 2, ungraded: MAX_APPENDED_LINES as u64 + 9 });
    let totals = RunLedger::open(home.path()).totals(&LESSON).unwrap();
    assert_eq!(totals.uses(), MAX_APPENDED_LINES as u64 + 11);

    fs::remove_file(&path).unwrap();
    RunLedger::open(home.path()).end(&run(1), &[LESSON], Outcome::Success, None, |_| Some(totals.clone())).unwrap();
    assert_eq!(with(&RunLedger::open(home.path())), (2, 3));
}
