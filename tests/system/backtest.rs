//! `folklore backtest`, with a scripted model as both the agent and the writer.

mod bench;
mod interruptions;
mod without_model;

use std::fs;

use folklore_tests::{command::finish, folklore};
use serde_json::json;

use self::bench::{
    ACCOUNTS, ARMS, Bench, GOODS, PRECEDENTS, TEST_CASES, TEST_WORD, by_policy, follows_rules, is_task, of_arms, rule,
};

#[test]
fn rules_and_precedents_from_the_older_cases_bring_a_gain_on_the_newest() {
    let bench = Bench::new(by_policy);
    let ran = bench.run(&["--json"]).ok();
    let report = ran.json();
    assert_eq!(report["verdict"], "gain", "{report}");
    assert_eq!(report["cases"], json!({"training": 96, "test": 24, "paired": 24}));
    assert_eq!(of_arms(&report, "arm"), json!(["none", "rules", "precedents", "both", "commonest", "first_precedent"]));
    assert_eq!(of_arms(&report, "passed"), json!([6, 24, 24, 24, 6, 24]));
    assert_eq!(of_arms(&report, "cases_with_rules"), json!([0, 24, 0, 24, 0, 0]));
    assert_eq!(of_arms(&report, "cases_with_precedents"), json!([0, 0, 24, 24, 0, 24]));
    assert_eq!(bench.tasks().iter().filter(|task| task.contains(PRECEDENTS)).count(), 2 * TEST_CASES);
    // The sites give what is found without one, so no test case has become a precedent.
    for case in report["results"].as_array().unwrap() {
        for arm in ["precedents", "both"] {
            assert_eq!(case["arms"][arm]["precedents"], case["arms"]["first_precedent"]["precedents"], "{case}");
        }
    }
    let tokens = |arm: usize| report["arms"][arm]["tokens"].as_u64().unwrap();
    assert!(tokens(0) < tokens(1).min(tokens(2)) && tokens(1).max(tokens(2)) < tokens(3));
    assert!(report["writer"]["tokens"].as_u64() > Some(0));
    let against_rules = &report["comparisons"][3];
    assert_eq!(["arm", "baseline", "verdict"].map(|key| &against_rules[key]), ["both", "rules", "no_clear_gain"]);
    assert_eq!(report["comparisons"][0]["fixed"].as_array().unwrap().len(), 18);
    assert!(report["rules"][0]["text"].as_str().unwrap().contains(ACCOUNTS[1]));
    assert!(ran.stderr.contains("96 calls to scripted to answer"), "{}", ran.stderr);
    bench.assert_no_process();

    let writer_requests = bench.writer_requests();
    assert!(writer_requests.iter().any(|request| request.contains(GOODS[1])));
    assert!(writer_requests.iter().all(|request| !request.contains(TEST_WORD)), "a test case has reached the writer");

    // A repeat costs nothing.
    let calls = bench.model.prompts().len();
    let text = bench.run(&[]).ok().stdout;
    assert_eq!(bench.model.prompts().len(), calls);
    assert!(text.contains("\nGain: +75.0 points with memory"), "{text}");
    assert_eq!(text.lines().last(), Some("folklore import 'past cases.csv' --induce openai"));

    // A changed table gets new rules, and new answers with them. The baseline does not depend on the older cases.
    let table = fs::read_to_string(bench.table()).unwrap();
    fs::write(bench.table(), table.replace("monthly", "weekly")).unwrap();
    bench.run(&[]).ok();
    assert!(bench.writer_requests().len() > writer_requests.len());
    assert_eq!(bench.tasks().len(), (2 * ARMS - 1) * TEST_CASES);
}

#[test]
fn shuffled_answers_bring_no_gain() {
    // Over any 16 rows, each kind of goods has each account once.
    let bench = Bench::new(|row| ACCOUNTS[row / GOODS.len() % ACCOUNTS.len()].to_owned());
    let report = bench.run(&["--json", "--test", "32"]).ok().json();
    assert_eq!(report["arms"][1]["cases_with_rules"], 32);
    for comparison in report["comparisons"].as_array().unwrap() {
        assert_ne!(comparison["verdict"], "gain", "{comparison}");
    }
    assert_eq!(report["verdict"], "no_clear_gain", "{report}");
    assert!(report["summary"].as_str().unwrap().starts_with("No clear gain"));
}

#[test]
fn a_site_without_rules_is_tested_and_equal_prompts_are_paid_once() {
    let bench = Bench::new(by_policy);
    bench.model.follow(|prompt| if is_task(prompt) { follows_rules(prompt) } else { r#"{"operations": []}"#.into() });
    let report = bench.run(&["--json", "--test", "12"]).ok().json();
    assert_eq!(of_arms(&report, "passed"), json!([3, 3, 12, 12, 3, 12]));
    assert_eq!(report["verdict"], "gain");
    assert!(report["summary"].as_str().unwrap().contains("found no rule"), "{report}");
    assert_eq!(bench.tasks().len(), 2 * 12);
}

#[test]
fn prose_costs_only_its_own_arm_the_precedents_and_is_warned_of() {
    let bench = Bench::new(by_policy);
    bench.model.follow(|prompt| match (is_task(prompt), prompt.contains("Book an invoice")) {
        (true, true) => "I would book this one as the rule says.".to_owned(),
        (true, false) => follows_rules(prompt),
        (false, _) => rule(),
    });
    let report = bench.run(&["--json", "--test", "12", "--concurrency", "1"]).ok().json();
    assert_eq!(report["arms"][2]["cases_with_precedents"], 12);
    assert!(report["arms"][3]["cases_with_precedents"].as_u64() < Some(12), "{report}");
    assert!(report["warnings"].to_string().contains("The model wrote prose in 12 answers"), "{report}");
}

#[test]
fn rules_that_no_longer_hold_bring_a_loss() {
    let bench = Bench::new(|row| if row < 96 { by_policy(row) } else { ACCOUNTS[0].to_owned() });
    let text = bench.run(&[]).ok().stdout;
    assert!(text.contains("\nLoss: -75.0 points with memory") && text.contains("broke 18"), "{text}");
}

#[test]
fn the_users_settings_and_home_are_left_alone() {
    let bench = Bench::new(by_policy);
    let home = bench.path("home");
    let config = bench.path("own.toml");
    fs::write(&config, "[induction]\nprovider = \"openai\"\nmodel = \"own\"\n").unwrap();
    let settings = fs::read(&config).unwrap();
    let mut command = bench.command(&["--json", "--test", "8"]);
    command.env("FOLKLORE_DATA", &home).env("FOLKLORE_CONFIG", &config);
    command.envs([("FOLKLORE_URL", "not a URL"), ("FOLKLORE_HOOKS_CONTROL_SHARE", "1"), ("FOLKLORE_BANK_TICKET", "x")]);
    assert_eq!(finish(command, None).ok().json()["arms"][1]["passed"], 8);
    assert!(!home.exists());
    assert_eq!(fs::read(&config).unwrap(), settings);
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt;
        assert_eq!(fs::metadata(bench.folder()).unwrap().permissions().mode() & 0o777, 0o700);
    }
}

#[test]
fn markup_and_control_characters_stay_text() {
    const MARKUP: &str = "<script>alert(1)</script><img src=x>";
    let bench = Bench::new(|row| if row % GOODS.len() == 0 { "<b>Sundries</b>".into() } else { by_policy(row) });
    let table = fs::read_to_string(bench.table()).unwrap();
    fs::write(bench.table(), table.replace(TEST_WORD, MARKUP)).unwrap();
    bench.model.follow(|prompt| match (is_task(prompt), prompt.contains("BEGIN FOLKLORE")) {
        (true, true) => follows_rules(prompt),
        (true, false) => "</div><svg onload=x>\u{1b}[2J".to_owned(),
        (false, _) => rule().replace("Accounts for invoices", "Accounts <i>for</i> invoices"),
    });
    let ran = bench.run(&["--test", "8"]).ok();
    assert!(!ran.stdout.contains('\u{1b}') && !ran.stderr.contains('\u{1b}'));
    let page = fs::read_to_string(bench.folder().join("report.html")).unwrap();
    for shown in ["&lt;script&gt;alert(1)", "&lt;svg onload=x&gt;", "&lt;b&gt;Sundries", "<svg xmlns="] {
        assert!(page.contains(shown), "{shown} is missing from {page}");
    }
    for markup in ["<script", "<img", "<b>", "<i>", "<svg onload", "\u{1b}", "href="] {
        assert!(!page.contains(markup), "{markup} is in {page}");
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn prose_needs_a_grader_whose_failure_is_no_wrong_answer() {
    let bench = Bench::new(|row| {
        format!(
            "I looked at invoice {row}, and it goes to {}. That is how we have always booked such goods. Please tell \
             the supplier that $(touch injected) is no reference of ours.",
            by_policy(row)
        )
    });
    assert!(bench.run(&[]).code(2).stderr.contains("--grader"));
    assert_eq!(bench.model.heard(), "");

    // It fails for the last case, and passes an answer that occurs in the right one.
    let script = r#"read -r json
        case $json in *'invoice 119,'*) echo 'no licence' >&2; exit 7; esac
        answer=${json#*'"answer":"'}
        case $json in *"goes to ${answer%%'"'*}."*) exit 0;; *) exit 1; esac"#;
    fs::write(bench.path("grade.sh"), script).unwrap();
    let args = ["--json", "--test", "12", "--grader", "/bin/sh grade.sh"];
    let report = bench.run(&args).code(6).json();
    assert_eq!([&report["cases"]["paired"], &report["arms"][0]["passed"], &report["arms"][1]["passed"]], [11, 3, 11]);
    assert!(report["warnings"].to_string().contains("no licence"), "{report}");
    assert!(!bench.path("injected").exists());

    // A mended script grades the saved answers again.
    fs::write(bench.path("grade.sh"), "exit 1").unwrap();
    let report = bench.run(&args).ok().json();
    assert_eq!([&report["cases"]["paired"], &report["arms"][1]["passed"]], [12, 0]);
    // Prose has no precedents, so two arms stand for all four.
    assert_eq!(bench.tasks().len(), 24);
}

#[test]
fn a_doubtful_table_is_warned_of_before_any_call() {
    let bench = Bench::new(by_policy);
    let rows: Vec<String> =
        (0..40).map(|row| format!("Invoice {} for tea,{}\n", row % 36, ACCOUNTS[row / 20])).collect();
    fs::write(bench.table(), format!("input,expected\n{}", rows.concat())).unwrap();
    bench.model.away(true);
    let stderr = bench.run(&[]).code(1).stderr;
    for warning in ["no dates", "sorted by their answer", "the same task as 4 of the 8 test cases"] {
        assert!(stderr.contains(warning), "{warning} is missing from {stderr}");
    }
    assert!(stderr.contains("the first test cases all failed"), "{stderr}");
    bench.assert_no_process();
}

#[test]
fn a_folder_with_other_files_and_a_model_without_a_server_are_refused() {
    let bench = Bench::new(by_policy);
    fs::create_dir(bench.folder()).unwrap();
    fs::write(bench.folder().join("thesis.txt"), "").unwrap();
    assert!(bench.run(&[]).code(2).stderr.contains("has other files"));

    let command = folklore(["backtest", "cases.csv", "--model", "qwen3:8b"]);
    assert!(finish(command, None).code(2).one_line().contains("--upstream"));
}
