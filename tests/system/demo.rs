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
}
