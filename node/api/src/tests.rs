use folklore_protocol::{LessonDraft, LessonKind};
use serde_json::{Value, json};

use crate::*;

#[test]
fn a_misspelt_field_of_a_request_is_an_error_that_names_it() {
    let wrong = json!({"kind": "pitfall", "title": "t", "content": "c", "aplies_when": "x"});
    let error = serde_json::from_value::<TeachRequest>(wrong).unwrap_err().to_string();
    assert!(error.contains("aplies_when"), "{error}");
}

#[test]
fn a_short_request_has_the_documented_defaults() {
    let recall: RecallRequest = serde_json::from_value(json!({"task": "x"})).unwrap();
    assert_eq!(recall, RecallRequest::new("x"));
    assert_eq!(serde_json::from_value::<ListRequest>(json!({})).unwrap(), ListRequest::default());
    let import: ImportRequest = serde_json::from_value(json!({"paths": ["/x"]})).unwrap();
    assert_eq!(import.induce, "extractive");
}

#[test]
fn import_events_carry_a_tag_and_their_fields_side_by_side() {
    let done =
        serde_json::to_value(ImportEvent::Done(Box::new(ImportResponse { files: 2, ..Default::default() }))).unwrap();
    assert_eq!((&done["event"], &done["files"]), (&json!("done"), &json!(2)));
    let error = ImportEvent::Error(ApiError::refused("no"));
    let text = serde_json::to_string(&error).unwrap();
    assert_eq!(text, r#"{"event":"error","code":"refused","message":"no"}"#);
    assert_eq!(serde_json::from_str::<ImportEvent>(&text).unwrap(), error);
}

#[test]
fn a_recall_answer_says_null_where_there_is_no_reason() {
    let answer = RecallResponse {
        hits: vec![],
        reason: None,
        embedder: None,
        peers: AskedPeers::default(),
        note: None,
        explain: None,
        unanswered: vec![],
        gives_examples: false,
    };
    let value = serde_json::to_value(answer).unwrap();
    assert_eq!(value["reason"], Value::Null);
    assert!(value.as_object().unwrap().contains_key("reason"));
}

#[test]
fn states_and_reasons_have_the_words_that_callers_know() {
    use EmptyReason::*;
    use LessonState::*;
    let states = [Trusted, Unproven, Disputed, Withdrawn, Quarantined];
    assert_eq!(json!(states), json!(["trusted", "unproven", "disputed", "withdrawn", "quarantined"]));
    assert_eq!(json!(states), json!(states.map(LessonState::as_str)));
    let reasons = [BankEmpty, BelowThreshold, Filtered, EmbedderUnavailable];
    assert_eq!(json!(reasons), json!(["bank-empty", "below-threshold", "filtered", "embedder-unavailable"]));
    assert_eq!(json!(reasons), json!(reasons.map(EmptyReason::as_str)));
}

#[test]
fn a_lesson_is_shown_flat() {
    let lesson = LessonView {
        id: "b1".into(),
        fields: LessonDraft {
            kind: LessonKind::Pitfall,
            title: "t".into(),
            applies_when: String::new(),
            not_when: String::new(),
            content: "c".into(),
            task: String::new(),
            domain: String::new(),
            tags: vec![],
        },
    };
    let value = serde_json::to_value(&lesson).unwrap();
    assert_eq!((&value["id"], &value["kind"], &value["title"]), (&json!("b1"), &json!("pitfall"), &json!("t")));
    assert_eq!(serde_json::from_value::<LessonView>(value).unwrap(), lesson);
}
