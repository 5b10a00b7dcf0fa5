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
    let (precedents, rest) = story.split_once("2. Rules").expect("the scene of the rule");
    for words in ["synthetic", "`expected`", "(wrong, expected ", "folklore | ", "(right)", "after the heal"] {
        assert!(precedents.contains(words), "the first scene does not tell of {words}");
    }
    let (rule, _) = rest.split_once("3. Coding agents").expect("the scene of the coding agents");
    for words in ["scripted", "(wrong, expected Capital)", "folklore | Book an amount", "agent: Capital (right)"] {
        assert!(rule.contains(words), "the second scene does not tell of {words}");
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

    let sites = told["precedents"]["sites"].as_array().unwrap();
    assert_eq!(sites.len(), 3, "{told}");
    for site in sites {
        let right = |name: &str| site[name].as_u64().unwrap();
        assert!(right("without_memory") < right("while_cut") && right("while_cut") < right("after_heal"), "{told}");
        assert_eq!(site["after_heal"], sites[0]["after_heal"], "equal cases give equal precedents: {told}");
        assert!(right("after_heal") <= told["precedents"]["test_cases"].as_u64().unwrap(), "{told}");
    }
}
