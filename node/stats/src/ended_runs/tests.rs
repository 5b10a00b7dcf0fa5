use Outcome::{Failure, Partial, Success, Unknown};

use super::*;

const BANK: BankId = BankId([1; 32]);
const NOW: TimeMs = TimeMs(1_000 * DAY_MS + DAY_MS / 2);

fn key(number: u64) -> RunKey {
    RunKey::new(&number.to_string(), &BANK, "", "")
}

fn run(age_ms: u64, outcome: Outcome) -> EndedRun {
    EndedRun {
        kind: EndedKind::Conversation,
        id: String::new(),
        at_ms: NOW.0 - age_ms,
        bank: BANK,
        project: "refunds".into(),
        outcome,
        score: None,
        digest: None,
        lessons: LessonUses::default(),
        given_examples: vec![LessonId([3; 32])],
        given_precedents: Vec::new(),
        work: None,
        cost: None,
        error_causes: Vec::new(),
        is_control: false,
    }
}

fn open(home: &Path) -> EndedRuns {
    let index = EndedRuns::default();
    index.load(home);
    index
}

fn passed_of_graded(index: &EndedRuns) -> (u64, u64) {
    let counts = index.pass_rates(&[BANK], NOW, 30).counts;
    (counts.passed, counts.graded)
}

#[test]
fn a_new_grade_moves_a_count_also_after_a_restart() {
    let home = tempfile::tempdir().unwrap();
    let index = open(home.path());
    for (outcome, expected) in [(Unknown, (0, 0)), (Partial, (0, 1)), (Success, (1, 1)), (Unknown, (1, 1))] {
        index.note(&key(1), run(0, outcome));
        assert_eq!(passed_of_graded(&index), expected, "{outcome}");
    }
    index.note(&key(1), EndedRun { digest: Some([7; 32]), ..run(0, Unknown) });
    open(home.path()).regrade(&[7; 32], Failure);
    assert_eq!(passed_of_graded(&open(home.path())), (0, 1));
}

#[test]
fn other_banks_old_runs_and_replaced_branches_do_not_count() {
    let index = EndedRuns::default();
    index.note(&key(1), EndedRun { bank: BankId([2; 32]), ..run(0, Success) });
    index.note(&key(2), run(30 * DAY_MS, Success));
    index.note(&key(3), EndedRun { kind: EndedKind::Replaced, ..run(0, Success) });
    index.note(&key(4), run(29 * DAY_MS, Failure));
    assert_eq!(passed_of_graded(&index), (0, 1));
}

#[test]
fn a_folded_run_stays_counted_once() {
    let home = tempfile::tempdir().unwrap();
    let index = open(home.path());
    for (number, age_ms) in [(1, 100 * DAY_MS), (2, DAY_MS), (3, 0)] {
        index.note(&key(number), run(age_ms, Success));
    }
    let mut table = index.table.into_inner();
    table.fold(1, NOW);
    table.log.take().unwrap().replace(&table.lines()).unwrap();

    let index = open(home.path());
    index.note(&key(2), run(DAY_MS, Failure));
    assert_eq!(index.newest_first().len(), 1);
    assert_eq!(passed_of_graded(&index), (2, 2));
    assert_eq!(index.totals_by_project()[0].1.graded, 3);
}

#[test]
fn the_step_of_a_trend_grows_with_its_span() {
    let index = EndedRuns::default();
    for (age_ms, step_seconds, points) in [(0, 60, 1), (600_000, 60, 11), (DAY_MS, 3_600, 25), (9 * DAY_MS, 86_400, 10)]
    {
        index.note(&key(age_ms), run(age_ms, Success));
        let stats = index.pass_rates(&[BANK], NOW, 30);
        assert_eq!((stats.step_seconds, stats.trend.len()), (step_seconds, points));
    }
}

#[test]
fn small_projects_are_summed() {
    let index = EndedRuns::default();
    for number in 0..40 {
        index.note(&key(number), EndedRun { project: number.to_string(), ..run(0, Success) });
    }
    let others = index.pass_rates(&[BANK], NOW, 1).projects.pop().unwrap();
    assert_eq!((others.project.as_str(), others.counts.graded, others.trend[0].counts.graded), (OTHER_PROJECTS, 8, 8));
}
