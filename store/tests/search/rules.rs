//! The label-based rules, on synthetic runs of a library desk.

use folklore_protocol::{LessonKind, Outcome};
use folklore_store::learn::{NONE_GIVEN, explain_verdict, from_run, induce};
use folklore_store::run::{Run, RunOutcome, RunStatus, Step};
use proptest::prelude::*;

type Exchange<'a> = (&'a str, &'a str);

const MEMBER: Exchange<'_> = (r#"getMember {"memberId":"M77"}"#, r#"{"loans":["L771","L772"]}"#);
const LOAN: Exchange<'_> = (r#"getLoan {"loanId":"L771"}"#, r#"{"status":"overdue","fee":7.75}"#);
const COPIES: Exchange<'_> = ("searchCopies {}", r#"[{"id":"C771","print":"large"},{"id":"C772","print":"small"}]"#);
const RENEW: &str = r#"renewLoan {"loanId":"L771"}"#;
const CLOSE: &str = r#"closeLoan {"loanId":"L771"}"#;

fn run(status: RunStatus, steps: &[Exchange<'_>]) -> Run {
    let step = |&(action, output): &Exchange<'_>| Step {
        action: action.into(),
        observation: output.into(),
        ..Step::default()
    };
    Run {
        task_key: "library-1".into(),
        task: "Help a member with a borrowed atlas".into(),
        steps: steps.iter().map(step).collect(),
        outcome: RunOutcome { status, ..RunOutcome::default() },
        ..Run::default()
    }
}

fn solved(steps: &[Exchange<'_>]) -> Run {
    run(RunStatus::Success, steps)
}

fn failed(steps: &[Exchange<'_>], expected: &[&str]) -> Run {
    let mut run = run(RunStatus::Failure, steps);
    run.outcome.expected = Some(expected.iter().map(ToString::to_string).collect());
    run
}

/// The run gives one lesson, which says `advice` and has none of the run's ids and amounts (all contain a 7).
#[track_caller]
fn assert_advises(run: &Run, advice: &str) {
    let induced = from_run(run, NONE_GIVEN);
    let [draft] = induced.lessons.as_slice() else { panic!("{induced:#?}") };
    let text = draft.lesson().unwrap().text();
    assert!(text.contains(advice) && !text.contains('7'), "{text}");
}

#[test]
fn a_procedure_names_only_the_lookups_that_the_change_needed() {
    let advice = "Before `renewLoan`, call `getMember`, then `getLoan`. Unless the user specifies otherwise, \
         take `loanId` from `getMember` (field `loans`).";
    assert_advises(&solved(&[MEMBER, COPIES, LOAN, (RENEW, "ok")]), advice);
}

#[test]
fn a_state_is_a_condition_only_if_the_tool_is_named_after_it() {
    assert_advises(&solved(&[LOAN, (r#"fineOverdueLoan {"loanId":"L771"}"#, "ok")]), "works when it is `overdue`");
}

#[test]
fn an_id_comes_from_the_changed_record_before_a_catalogue() {
    let loan = (LOAN.0, r#"{"copyId":"C771"}"#);
    let change = (r#"returnCopy {"copyId":"C771","loanId":"L771"}"#, "ok");
    assert_advises(&solved(&[COPIES, MEMBER, loan, change]), "`copyId` from `getLoan`");
}

#[test]
fn each_kind_of_mistake_gives_its_own_advice() {
    let (one, other) = (r#"hold {"copies":["C771"]}"#, r#"hold {"copies":["C772"]}"#);
    assert_advises(&failed(&[COPIES, (one, "ok")], &[other]), "Candidates differ in `print`");
    assert_advises(&failed(&[(one, "ok")], &[r#"hold {"copies":["C771","C772"]}"#]), "complete `copies` list");
    assert_advises(&failed(&[(CLOSE, "ok")], &[RENEW]), "needs `renewLoan` instead");
    assert_advises(&failed(&[LOAN, (RENEW, "ok")], &[]), "(such as `status`) against the policy");
    let both = [RENEW, r#"renewLoan {"loanId":"L772"}"#];
    assert_advises(&failed(&[MEMBER, LOAN, (RENEW, "ok")], &both), "call `renewLoan` for each");
    let each = [r#"waive {"loanId":"L771","memberId":"M77"}"#, r#"waive {"loanId":"L772","memberId":"M77"}"#];
    assert_advises(&failed(&[MEMBER, (each[0], "ok")], &each), "call `waive` once for each");
}

#[test]
fn restrictions_are_quoted_without_values() {
    assert_advises(&failed(&[(RENEW, "Error: fee of 7.75 must be paid first")], &[]), "fee of … must be paid first");
    assert_advises(&failed(&[(RENEW, r#"{"error":"reserved by another member"}"#)], &[]), "with \"reserved by");
    let late = (r#"getLoan {"loanId":"L772"}"#, r#"{"status":"long_overdue"}"#);
    assert_advises(&solved(&[late, LOAN, ("respond: Long overdue loans cannot be renewed.", "")]), "is `long_overdue`");
    let declined = ("respond: Loan L771 cannot be renewed. Overdue loans cannot be renewed.", "Oh.");
    assert_advises(&solved(&[LOAN, declined]), "\"Overdue loans cannot be renewed.\"");
}

#[test]
fn answer_keys_give_a_reason_instead_of_a_lesson() {
    for run in [
        solved(&[LOAN, ("respond: Your fee is 7.75.", "")]),
        solved(&[(RENEW, "ok")]),
        solved(&[COPIES, (r#"hold {"copyId":"C771"}"#, "ok")]),
        solved(&[LOAN, ("respond: Overdue loans cannot be renewed unless you are ill.", "")]),
        failed(&[LOAN], &[RENEW]),
        solved(&[LOAN, (RENEW, "ok")]),
        failed(&[("escalate {}", "ok")], &[RENEW]),
        failed(&[(RENEW, "Error: 'NoneType' object has no attribute 'days'")], &[]),
        failed(&[(RENEW, "Error: that loan was not found")], &[]),
        failed(&[(r#"charge {"amount":7}"#, "ok")], &[r#"charge {"amount":77}"#]),
    ] {
        let induced = from_run(&run, NONE_GIVEN);
        assert_eq!(induced.lessons, []);
        assert!(induced.no_lesson[0].reason.contains("transfers"));
    }
}

#[test]
fn repeats_are_counted_and_opposite_outcomes_are_contrasted() {
    let ok = solved(&[MEMBER, LOAN, (RENEW, "ok")]);
    let runs = [Run { attempt: Some(1), ..ok.clone() }, ok, run(RunStatus::Failure, &[LOAN])];
    let lessons = induce(&runs, NONE_GIVEN).lessons;
    let found: Vec<_> = lessons.iter().map(|d| (d.fields.kind, d.evidence.outcome, d.evidence.attempts)).collect();
    assert_eq!(found, [(LessonKind::Strategy, Outcome::Success, 2), (LessonKind::Contrast, Outcome::Partial, 2)]);
    assert!(lessons[1].fields.title.ends_with("do not skip getMember"));
}

#[test]
fn an_attempt_that_was_stuck_at_its_first_call_skipped_nothing() {
    let runs = [solved(&[MEMBER, LOAN, (RENEW, "ok")]), run(RunStatus::Failure, &[(LOAN.0, "Error: not found")])];
    let kinds: Vec<_> = induce(&runs, NONE_GIVEN).lessons.iter().map(|draft| draft.fields.kind).collect();
    assert_eq!(kinds, [LessonKind::Strategy]);
}

#[test]
fn a_lesson_is_not_learned_again_from_its_own_injection() {
    let lesson = |run: &Run| from_run(run, NONE_GIVEN).lessons.remove(0).fields;
    let (same, other) = (lesson(&failed(&[(CLOSE, "ok")], &[RENEW])), lesson(&solved(&[MEMBER, LOAN, (RENEW, "ok")])));
    let later = Run { injected: vec!["an id".into()], ..failed(&[LOAN, (CLOSE, "ok")], &[RENEW]) };
    let induced = from_run(&later, &|_| Some(same.clone()));
    assert!(induced.lessons.is_empty() && induced.no_lesson[0].reason.contains("its own injection"));
    assert_eq!(from_run(&later, &|_| Some(other.clone())).lessons.len(), 1);
}

fn odd_text() -> impl Strategy<Value = String> {
    prop_oneof![
        Just(String::new()),
        "(?s).{0,80}",
        "[`\\[\\]{}\" a-z_./0-9…é]{0,60}",
        "(get|cancel|update)_order \\{\"(order_id|note)\":\"#?[A-Z0-9]{1,6}\"\\}",
        "respond: [A-Za-z .?!`]{0,80}",
        "(sed -i|cat|python|git checkout|rm|pytest|grep) [a-z/._'-]{0,20} a/b.py",
        Just("Error: no such thing as 62.50".to_owned()),
        Just("diff --git a/x.py b/x.py\n@@ -1 +1 @@\n-é `old` thing\n+né `new` thing\n\\ No newline".to_owned()),
        Just("{\"order_id\": \"A1B2\", \"status\": \"open\", \"x\": [{\"y\": \"A1B2\"}]}".to_owned()),
    ]
}

fn odd_run() -> impl Strategy<Value = Run> {
    let step = (odd_text(), odd_text(), odd_text()).prop_map(|(think, action, observation)| Step {
        think,
        action,
        observation,
    });
    let expected = proptest::option::of(proptest::collection::vec(odd_text(), 0..3));
    let steps = proptest::collection::vec(step, 0..8);
    (odd_text(), steps, expected, proptest::collection::vec(odd_text(), 0..2), any::<bool>()).prop_map(
        |(task, steps, expected, missing_answers, solved)| {
            let status = if solved { RunStatus::Success } else { RunStatus::Failure };
            let outcome = RunOutcome { status, expected, missing_answers, ..RunOutcome::default() };
            let mut run = Run { task_key: "odd".into(), task, domain: "shop".into(), steps, outcome, ..Run::default() };
            explain_verdict(&mut run);
            run.tidy();
            run
        },
    )
}

proptest! {
    #[test]
    fn odd_runs_give_sound_lessons_or_reasons(runs in proptest::collection::vec(odd_run(), 1..4)) {
        let induced = induce(&runs, NONE_GIVEN);
        for draft in &induced.lessons {
            prop_assert!(draft.lesson().is_ok(), "{:?}", draft.lesson());
        }
        for none in &induced.no_lesson {
            prop_assert!(!none.reason.contains("incorrectly"), "{}", none.reason);
        }
    }
}

#[test]
fn failing_tests_without_a_changed_file_teach_nothing() {
    let mut run = run(RunStatus::Failure, &[("ls", "desk.py")]);
    run.outcome.reason = folklore_store::learn::failing_tests_reason(["test_renewal"]);
    assert!(from_run(&run, NONE_GIVEN).lessons.is_empty());
}
