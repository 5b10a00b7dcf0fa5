//! `folklore demo`, as a newcomer runs it.

use folklore_tests::{command::finish, folklore};

#[test]
fn the_demo_tells_its_story_with_numbers() {
    // The demo enforces its own time limit.
    let story = finish(folklore(["demo"]), None).ok().stdout;
    println!("{story}");
    for line in story.lines() {
        assert!(line.chars().count() <= 80, "too wide: {line}");
    }
    let story = Vec::from_iter(story.split_whitespace()).join(" ");
    for word in ["lessons", "bytes", "Permission denied", "chmod +x", "episode=", "folklore | Before publishing"] {
        assert!(story.contains(word), "the story does not tell of {word}");
    }
    let (mistakes, rest) = story.split_once("2. Routines").expect("the scene of the routines");
    let (cut_off, healed) = mistakes.split_once("The links heal").expect("the heal");
    for words in ["model is scripted", "refund(65) (wrong)", "reviewer: A damaged", "refund(55) (wrong)"] {
        assert!(cut_off.contains(words), "the mistake's scene does not tell of {words}");
    }
    for words in ["refund(45) (right)", "Charges the restocking fee", "Runs with the fix: 1, of which 1 reviewed"] {
        assert!(healed.contains(words), "the mistake's scene does not tell of {words}");
    }
    let (routines, rest) = rest.split_once("3. Precedents").expect("the scene of the precedents");
    let (cut_off, healed) = routines.split_once("The links heal").expect("the heal");
    for words in ["turn 6: answers", "lines of its own", "no grades", "north: refund_amount"] {
        assert!(cut_off.contains(words), "the cut does not tell of {words}");
    }
    for words in ["turn 1: script(return yield* refund_amount_", "turn 2: answers", "Tool calls rise"] {
        assert!(healed.contains(words), "the heal does not tell of {words}");
    }
    let (precedents, rest) = rest.split_once("4. Rules").expect("the scene of the rule");
    for words in ["with grades", "`expected`", "(wrong, expected ", "folklore | ", "(right)", "after the heal"] {
        assert!(precedents.contains(words), "the scene of the precedents does not tell of {words}");
    }
    let (rule, _) = rest.split_once("5. Coding agents").expect("the scene of the coding agents");
    for words in ["scripted", "(wrong, expected Capital)", "folklore | Book an amount", "agent: Capital (right)"] {
        assert!(rule.contains(words), "the scene of the rule does not tell of {words}");
    }
    let (_, trial) = story.split_once("teaches a wrong lesson").expect("the scene of the trial");
    for words in ["north: 0 of ", "south: 0 of ", "West never saw the lesson fail"] {
        assert!(trial.contains(words), "the trial does not tell of {words}");
    }
}

#[test]
fn the_demo_as_json_holds_the_numbers_and_they_fit_together() {
    let ran = finish(folklore(["demo", "--json"]), None).ok();
    let told = ran.json();
    let number = |name: &str| told[name].as_u64().unwrap_or_else(|| panic!("no {name}: {told}"));
    assert!(number("runs") >= 4 && number("lessons") == number("runs"), "{told}");
    assert!(number("lessons_missed") > 0 && number("catch_up_bytes") > 0, "{told}");
    assert!(number("questions") > 0 && number("right_while_cut") < number("right_after"), "{told}");
    assert_eq!(number("right_after"), number("questions"), "{told}");

    let trial = |arm: &str, name: &str| told["trial"][arm][name].as_u64().unwrap();
    assert!(trial("with", "runs") >= 4 && trial("with", "passed") == 0, "{told}");
    assert!(trial("without", "runs") >= 4 && trial("without", "passed") == trial("without", "runs"), "{told}");
    assert_eq!(told["trial"]["sites"], 2, "west did no graded run: {told}");

    assert_eq!(told["mistakes"], serde_json::json!({"times_seen": 1, "runs_with_fix": 1, "came_back": 0}));

    let tasks = told["routines"]["tasks"].as_array().unwrap();
    assert_eq!(tasks.len(), 2, "{told}");
    for task in tasks {
        let arms = ["without_anything", "script_alone", "with_routine"];
        assert_eq!(arms.map(|arm| task[arm]["turns"].as_u64().unwrap()), [6, 3, 2], "{told}");
        assert_eq!(arms.map(|arm| task[arm]["tool_calls"].as_u64().unwrap()), [5, 7, 6], "{told}");
    }

    let sites = told["precedents"]["sites"].as_array().unwrap();
    assert_eq!(sites.len(), 3, "{told}");
    for site in sites {
        let right = |name: &str| site[name].as_u64().unwrap();
        assert!(right("without_memory") < right("while_cut") && right("while_cut") < right("after_heal"), "{told}");
        assert_eq!(site["after_heal"], sites[0]["after_heal"], "equal cases give equal precedents: {told}");
        assert!(right("after_heal") <= told["precedents"]["test_cases"].as_u64().unwrap(), "{told}");
    }
}
