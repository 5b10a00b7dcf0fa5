//! The grades, right answers, dates and prompts of chats, and those that label tables give them.

use std::{fs, ops::ControlFlow};

use folklore_formats::{ImportNotes, Item, ReadOptions, RunDetails, outcomes::Outcomes, read_with_details};
use folklore_store::run::{
    Run,
    RunStatus::{self, Failure, Partial, Success, Unknown},
};
use serde_json::{Value, json};

/// 2026-06-01T10:00:00Z.
pub const JUNE_MS: u64 = 1_780_308_000_000;

pub struct Imported {
    pub runs: Vec<Run>,
    pub details: Vec<RunDetails>,
    /// The reasons of all notes, one on each line.
    pub notes: String,
}

impl Imported {
    pub fn statuses(&self) -> Vec<RunStatus> {
        self.runs.iter().map(|run| run.outcome.status).collect()
    }

    pub fn expected(&self) -> Vec<Option<&str>> {
        self.details.iter().map(|details| details.expected.as_deref()).collect()
    }
}

/// Reads rows as JSON lines, with a label table unless that is empty. Nothing may be skipped.
pub fn import(rows: &[Value], labels: &str) -> Imported {
    let dir = tempfile::tempdir().unwrap();
    let runs_path = dir.path().join("runs.jsonl");
    let labels_path = dir.path().join("labels");
    fs::write(&runs_path, rows.iter().map(|row| format!("{row}\n")).collect::<String>()).unwrap();
    fs::write(&labels_path, labels).unwrap();
    let mut notes = ImportNotes::default();
    let table = (!labels.is_empty()).then(|| Outcomes::read_with_notes(&labels_path, &mut notes).unwrap());
    // A client sends the table to a remote daemon in this form.
    let table = table.map(|table| Outcomes::parse(table.to_json().to_string().as_bytes(), "labels").unwrap());
    let options = ReadOptions { outcomes: table.as_ref(), ..ReadOptions::default() };
    let mut imported = Imported { runs: Vec::new(), details: Vec::new(), notes: String::new() };
    read_with_details(&runs_path, &options, &mut notes, &mut |item, details| {
        let Item::Run(run) = item else { panic!("{item:?}") };
        imported.runs.push(*run);
        imported.details.push(details);
        ControlFlow::Continue(())
    })
    .unwrap();
    imported.notes = notes.iter().map(|note| format!("{}\n", note.reason)).collect();
    imported
}

pub fn with(mut row: Value, fields: Value) -> Value {
    row.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    row
}

pub fn prompt() -> Value {
    json!([{"role": "system", "content": "You decide claims."}, {"role": "user", "content": "A kettle, 85 days old."}])
}

fn chat(id: &str, answer: &str, fields: Value) -> Value {
    let mut messages = prompt();
    messages.as_array_mut().unwrap().push(json!({"role": "assistant", "content": answer}));
    with(json!({"id": id, "messages": messages}), fields)
}

const SENTENCES: &str = "We are sorry about your kettle. Since it is more than sixty days old, we cannot replace it, \
                         but we will gladly send you a voucher for its full price.";

#[test]
fn a_chat_keeps_its_right_answer_and_its_corrections() {
    for name in ["expected", "expected_output", "Ground Truth", "correctAnswer", "ideal", "reference"] {
        let read =
            import(&[chat("a", "replace", json!({"success": false, name: "voucher", "correction": "Old."}))], "");
        assert_eq!((read.statuses(), read.expected()), (vec![Failure], vec![Some("voucher")]), "{name}");
        assert_eq!(read.details[0].corrections, ["Old."]);
    }
    let nested = json!({"metadata": {"expected": {"kind": "voucher"}, "corrections": ["One.", "Two."]}});
    let read = import(&[chat("a", r#"{"kind": "repair"}"#, nested)], "");
    assert_eq!((read.statuses(), read.expected()), (vec![Failure], vec![Some(r#"{"kind":"voucher"}"#)]));
    assert_eq!(read.details[0].corrections, ["One.", "Two."]);
    assert_eq!(read.runs[0].digest(), import(&[chat("a", r#"{"kind": "repair"}"#, json!({}))], "").runs[0].digest());
}

#[test]
fn feedback_in_words_corrects_only_a_failure() {
    let row = |success: Value| chat("a", "replace", json!({"success": success, "feedback": "Look at its age."}));
    let read = import(&[row(json!(false)), row(json!(true)), row(json!(null))], "");
    assert_eq!(read.details.iter().map(|it| it.corrections.len()).collect::<Vec<_>>(), [1, 0, 0]);
    assert_eq!(read.runs[2].outcome.reason.as_deref(), Some("Look at its age."));
}

#[test]
fn a_chat_is_graded_under_the_usual_names() {
    for (fields, status) in [
        (json!({"is_correct": false}), Failure),
        (json!({"user_feedback": "thumbs_up"}), Success),
        (json!({"wrong": true}), Failure),
        (json!({"accuracy": [0]}), Failure),
        (json!({"scores": {"correctness": 0.5, "toxicity": 0}}), Partial),
        (json!({"label": "incorrect"}), Failure),
        (json!({"success": true, "rating": 2, "expected": "voucher"}), Success),
    ] {
        let read = import(&[chat("a", "replace", fields.clone())], "");
        assert_eq!((read.statuses(), read.notes.as_str()), (vec![status], ""), "{fields}");
    }
    for (name, value) in [("rating", json!(1)), ("score", json!(0.7)), ("correct", json!("B")), ("label", json!(true))]
    {
        let read = import(&[chat("a", "replace", json!({name: value}))], "");
        assert_eq!(read.statuses(), [Unknown], "{name}");
        assert!(read.notes.contains(&format!("'{name}'")) && read.notes.contains("--outcomes"), "{}", read.notes);
    }
}

#[test]
fn a_chat_without_an_answer_is_kept_for_its_right_answer() {
    let rows = ["expected", "answer"].map(|name| json!({"messages": prompt(), name: "voucher"}));
    let read = import(&rows, "");
    assert_eq!((read.statuses(), read.expected()), (vec![Unknown; 2], vec![Some("voucher"); 2]));
    assert!(read.runs[0].steps.is_empty() && read.notes.is_empty());
}

#[test]
fn an_answer_beside_a_chats_own_is_not_taken_for_the_right_one() {
    let read = import(&[chat("a", "replace", json!({"answer": "voucher"}))], "");
    assert!(read.expected() == [None] && read.notes.contains("rename it to 'expected'"), "{}", read.notes);
}

#[test]
fn a_tables_comment_explains_a_failure_and_its_feedback_corrects_it() {
    let read = import(&[chat("a", "x", json!({}))], "id,passed,comment,feedback\na,no,Seen twice.,Look at its age.\n");
    assert_eq!(read.runs[0].outcome.reason.as_deref(), Some("Seen twice."));
    assert_eq!(read.details[0].corrections, ["Look at its age."]);
}

#[test]
fn a_right_answer_that_is_too_long_is_reported() {
    let read = import(&[chat("a", "replace", json!({"success": false, "gold": "x".repeat(20_000)}))], "");
    assert!(read.expected() == [None] && read.notes.contains("'gold' has more than 16 KiB"), "{}", read.notes);
}

#[test]
fn a_chat_has_its_date_in_any_usual_form() {
    for date in [
        json!("2026-06-01T10:00:00Z"),
        json!("2026-06-01 12:00:00.000000+02:00"),
        json!("2026-06-01T05:00:00-0500"),
        json!("2026-06-01 10:00"),
        json!("2026-06-01 10:00:00 UTC"),
        json!(JUNE_MS / 1000),
        json!(JUNE_MS.to_string()),
        json!(JUNE_MS * 1_000_000),
    ] {
        assert_eq!(
            import(&[chat("a", "x", json!({"created_at": date}))], "").details[0].at_ms,
            Some(JUNE_MS),
            "{date}"
        );
    }
    for date in [json!("01/06/2026"), json!(20_260_601), json!("é")] {
        let read = import(&[chat("a", "x", json!({"date": date}))], "");
        assert!(read.details[0].at_ms.is_none() && read.notes.contains("date was not understood"), "{date}");
    }
}

#[test]
fn a_chat_has_its_system_prompt_and_tools_in_any_providers_form() {
    let turns = json!([{"role": "user", "content": "q"}, {"role": "assistant", "content": "a"}]);
    let tool = json!({"name": "look_up"});
    for row in [
        chat("a", "x", json!({"tools": [{"type": "function", "function": tool}]})),
        json!({"system": [{"type": "text", "text": "You decide claims."}], "messages": turns, "tools": [tool]}),
        json!({"systemInstruction": {"parts": [{"text": "You decide claims."}]}, "contents": turns,
            "tools": [{"functionDeclarations": [tool]}]}),
    ] {
        let read = import(std::slice::from_ref(&row), "");
        assert_eq!(read.details[0].system_prompt.as_deref(), Some("You decide claims."), "{row}");
        assert_eq!(read.details[0].tools, [tool.to_string()], "{row}");
    }
    let mut lines = chat("a", "x", json!({}))["messages"].take();
    lines[1]["timestamp"] = json!(JUNE_MS);
    let details = &import(lines.as_array().unwrap(), "").details[0];
    assert_eq!((details.system_prompt.as_deref(), details.at_ms), (Some("You decide claims."), Some(JUNE_MS)));
}

#[test]
fn the_label_table_outranks_a_chats_own_right_answer() {
    let row = chat("a", "replace", json!({"success": true, "expected": "replace", "correction": "First."}));
    let read = import(&[row], "id,success,expected_output,correction\na,false,voucher,Second.\n");
    assert_eq!((read.statuses(), read.expected()), (vec![Failure], vec![Some("voucher")]));
    assert_eq!(read.details[0].corrections, ["First.", "Second."]);
}

#[test]
fn a_table_of_right_answers_grades_only_what_can_be_compared() {
    let answers = [("a", "Voucher"), ("b", "replace"), ("c", SENTENCES), ("d", r#"{"kind": "voucher"}"#)];
    let rows = answers.map(|(id, answer)| chat(id, answer, json!({})));
    let as_json = answers.map(|(id, _)| json!({"id": id, "ground_truth": "voucher"}));
    for labels in ["id,expected\na,voucher\nb,voucher\nc,voucher\nd,voucher\n", &json!(as_json).to_string()] {
        let read = import(&rows, labels);
        assert_eq!(read.statuses(), [Success, Failure, Unknown, Unknown]);
        assert_eq!(read.expected(), [Some("voucher"); 4]);
        assert_eq!(read.runs[1].outcome.judged_by.as_deref(), Some("labels"));
        assert!(read.notes.contains("right answer but no verdict"), "{}", read.notes);
    }
}

#[test]
fn a_table_may_name_its_grade_freely_but_not_its_scale() {
    let rows = ["a", "b"].map(|id| chat(id, "replace", json!({})));
    assert_eq!(import(&rows, "id,is_correct\na,no\nb,yes\n").statuses(), [Failure, Success]);
    let error = Outcomes::parse(b"id,accuracy\na,1\nb,5\n", "labels").unwrap_err().to_string();
    assert!(error.contains("'accuracy' has an unknown scale"), "{error}");
}
