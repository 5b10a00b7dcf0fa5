//! `folklore demo`, as a newcomer runs it.

use folklore_tests::{command::finish, folklore};

#[test]
fn the_demo_tells_its_story_with_numbers() {
    // The demo enforces its own time limit.
    let story = finish(folklore(["demo"]), None).ok().stdout;
    println!("{story}");
    for word in ["lessons", "bytes", "Permission denied", "chmod +x", "episode=", "folklore | Before publishing"] {
        assert!(story.contains(word), "the story does not tell of {word}");
    }
    let (fleet, _) = story.split_once("Three sites").expect("the scene of the partition");
    for words in ["grader: failure", "folklore | A damaged parcel is booked to the reserve account.", "grader: success"]
    {
        assert!(fleet.contains(words), "the first scene does not tell of {words}");
    }
    let (_, trial) = story.split_once("teaches a wrong lesson").expect("the scene of the trial");
    for words in ["north: 0 of ", "south: 0 of ", "West never saw the lesson fail"] {
        assert!(trial.contains(words), "the trial does not tell of {words}");
    }
    assert!(story.bytes().any(|byte| byte.is_ascii_digit()));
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
}
