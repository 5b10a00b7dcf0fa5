use serde_json::{Value, json};

use super::*;

/// An input as the releases without `expected` have stored it.
fn stored(correction: &str) -> Value {
    json!({
        "source": {
            "conversation": "claim-7",
            "session": "claim-7",
            "agent": "claims",
            "bank": vec![7; 32],
            "projects": [],
            "is_unattended": true,
            "serves_callers": true,
            "is_control": false,
            "is_private": false,
            "drops_personal": false,
            "began_ms": 1,
            "ended_ms": 2,
            "outcome": "failure",
            "instructions": "",
            "import_stamp_ms": null,
            "unreported": [],
            "inquiry": null,
            "correction": {"text": correction, "reason": "", "earlier": [], "is_incomplete": false, "runs": []},
            "run": vec![9; 32],
            "reason": "",
            "score": 0.5,
            "graded_ms": 3,
            "model": null,
            "is_only_reading": false,
            "sampled_kinds": null,
        },
        "transcript": {"task": "A part is 85 days old.", "earlier_steps": 0, "steps": []},
    })
}

fn read(file: &Value) -> JobInput {
    serde_json::from_str(&file.to_string()).unwrap()
}

#[test]
fn an_earlier_releases_correction_gives_the_expected_answer() {
    for (correction, expected, is_in_words) in [
        ("The expected answer is: repair", Some("repair"), false),
        ("Old parts are repaired.\nThe expected answer is: repair", Some("repair"), true),
        ("Old parts are repaired.", None, true),
    ] {
        let grade = read(&stored(correction)).grade;
        assert_eq!(grade.expected.as_deref(), expected, "{correction}");
        assert_eq!(grade.is_corrected_in_words, is_in_words, "{correction}");
    }
}

#[test]
fn a_file_keeps_every_field_that_earlier_releases_read() {
    let mut file = stored("The expected answer is: repair");
    let written = serde_json::to_value(read(&file)).unwrap();

    file["source"]["expected"] = json!("repair");
    file["source"]["is_corrected_in_words"] = json!(false);
    assert_eq!(written, file);
    assert_eq!(serde_json::to_value(read(&written)).unwrap(), written);
}

#[test]
fn a_queued_comparison_keeps_its_attempts() {
    let mut file = stored("Old parts are repaired.");
    file["source"]["other_attempts"] = json!([{
        "id": {"Run": vec![8; 32]},
        "outcome": "success",
        "score": 1,
        "reason": "Correct.",
        "transcript": file["transcript"],
    }]);

    let others = read(&file).job.others;
    assert_eq!(others.len(), 1);
    assert_eq!(others[0].grade.score, Some(1.0));
    assert_eq!(others[0].grade.reason, "Correct.");
}
