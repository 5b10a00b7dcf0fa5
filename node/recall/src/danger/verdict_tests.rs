//! Compares each generation of the danger rules with its verdicts in `verdicts.jsonl`.
//!
//! The texts are model-written. A verdict records what the rules say, and is no label of what is really dangerous.
//! To add a text, append a line with only `"text"` and run [`UPDATE`].

use std::{env, fs, sync::LazyLock};

use serde::{Deserialize, Serialize};

use super::{Danger, was_held_by_0_0_3, was_held_by_0_1_0};

const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/danger/verdicts.jsonl");
const UPDATE: &str = "UPDATE_VERDICTS=1 cargo test -p folklore-recall --lib danger::verdict_tests";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    text: String,
    held_by_0_0_3: Option<bool>,
    held_by_0_1_0: Option<bool>,
    /// The danger that the current rules find, if any.
    current: Option<String>,
}

impl Case {
    /// Replaces the current verdict, but only fills in a release's.
    fn update(&mut self) {
        self.held_by_0_0_3.get_or_insert_with(|| was_held_by_0_0_3(&self.text));
        self.held_by_0_1_0.get_or_insert_with(|| was_held_by_0_1_0(&self.text));
        self.current = current_verdict(&self.text);
    }
}

static CASES: LazyLock<Vec<Case>> = LazyLock::new(|| {
    let fixture = fs::read_to_string(FIXTURE).unwrap();
    let mut cases: Vec<Case> = fixture.lines().map(|line| serde_json::from_str(line).expect(line)).collect();
    if env::var_os("UPDATE_VERDICTS").is_some() {
        let mut updated = String::new();
        for case in &mut cases {
            case.update();
            updated.push_str(&serde_json::to_string(case).unwrap());
            updated.push('\n');
        }
        fs::write(FIXTURE, updated).unwrap();
    }
    cases
});

fn current_verdict(text: &str) -> Option<String> {
    Danger::of(text, &[]).map(|danger| format!("{danger:?}"))
}

fn assert_frozen(release: &str, recorded: fn(&Case) -> Option<bool>, was_held: fn(&str) -> bool, remedy: &str) {
    let mut changed = Vec::new();
    for case in CASES.iter() {
        let Some(expected) = recorded(case) else { panic!("{:?} has no verdict yet: run {UPDATE}", case.text) };
        if was_held(&case.text) != expected {
            let change = if expected { "no longer held" } else { "now held" };
            changed.push(format!("{change}: {:?}", case.text));
        }
    }
    assert!(
        changed.is_empty(),
        "this change alters the danger rules of release {release}:\n{}\n\
         An upgrade applies them to find the lessons that the release held, so do not edit its verdicts. {remedy}",
        changed.join("\n")
    );
}

#[test]
fn the_verdicts_of_release_0_0_3_are_unchanged() {
    let remedy = "Undo the change in danger/release_0_0_3, or give that module a copy of the helper that you changed.";
    assert_frozen("0.0.3", |case| case.held_by_0_0_3, was_held_by_0_0_3, remedy);
}

#[test]
fn the_verdicts_of_release_0_1_0_are_unchanged() {
    let remedy = "Move the change to a pass that `was_held_by_0_1_0` skips (markup, prohibitions or qualifiers), \
                  or first copy the shared rules to danger/release_0_1_0, as was done for 0.0.3.";
    assert_frozen("0.1.0", |case| case.held_by_0_1_0, was_held_by_0_1_0, remedy);
}

#[test]
fn the_current_verdicts_are_recorded() {
    let mut changed = Vec::new();
    for case in CASES.iter() {
        let found = current_verdict(&case.text);
        if found != case.current {
            changed.push(format!("{:?} became {found:?}: {:?}", case.current, case.text));
        }
    }
    assert!(
        changed.is_empty(),
        "the current danger rules give other verdicts:\n{}\nIf that is intended, run {UPDATE} and review the diff.",
        changed.join("\n")
    );
}
