//! Backtests that are killed, or whose writer fails.

use std::{fs, process::Stdio};

use folklore_tests::{PATIENCE, command::KilledOnDrop, until};

use super::bench::{ARMS, Bench, TEST_CASES, TEST_WORD, by_policy, follows_rules, is_task, rule};

fn start(bench: &Bench, args: &[&str]) -> KilledOnDrop {
    KilledOnDrop(bench.command(args).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap())
}

#[test]
fn a_killed_backtest_leaves_no_process_and_resumes_without_paying_twice() {
    let bench = Bench::new(by_policy);
    let first = start(&bench, &["--concurrency", "1"]);
    until("ten answers", PATIENCE, || (bench.tasks().len() > 10).then_some(()));
    bench.model.thinks(true);
    assert!(bench.run(&[]).code(1).stderr.contains("another backtest is working"));
    drop(first);
    bench.assert_no_process();

    let writer_requests = bench.writer_requests();
    bench.model.thinks(false);
    let ran = bench.run(&["--json"]).ok();
    assert!(ran.stderr.contains("An earlier run has saved"), "{}", ran.stderr);
    assert_eq!(ran.json()["arms"][1]["passed"], TEST_CASES);
    // One call was under way.
    assert!(bench.tasks().len() <= ARMS * TEST_CASES + 1, "{} calls", bench.tasks().len());
    assert_eq!(bench.writer_requests(), writer_requests);
    assert!(writer_requests.iter().all(|request| !request.contains(TEST_WORD)));
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn a_grader_ends_with_a_killed_backtest() {
    let bench = Bench::new(by_policy);
    let backtest = start(&bench, &["--grader", ": > grading; /bin/sleep 600"]);
    until("the grader's start", PATIENCE, || fs::metadata(bench.path("grading")).ok());
    drop(backtest);
    bench.assert_no_process();
}

#[test]
fn a_writer_that_fails_or_is_overruled_does_not_look_like_no_gain() {
    let bench = Bench::new(by_policy);
    bench.model.follow(|prompt| if is_task(prompt) { follows_rules(prompt) } else { "I cannot say.".to_owned() });
    let ran = bench.run(&[]).code(1);
    assert!(
        ran.stderr.contains("there is no rule to test") && ran.stderr.contains("learning model failed"),
        "{}",
        ran.stderr
    );

    // The repeat retries the jobs.
    let risky = rule().replace(r#""action""#, r#""risky":true,"action""#);
    bench.model.follow(move |prompt| if is_task(prompt) { follows_rules(prompt) } else { risky.clone() });
    let ran = bench.run(&[]).code(1);
    assert!(ran.stderr.contains("withholds 1 rule"), "{}", ran.stderr);
    // Only the arms without rules have run, and only once.
    assert_eq!(bench.tasks().len(), 2 * TEST_CASES);
    bench.assert_no_process();
}
