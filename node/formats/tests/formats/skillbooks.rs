//! The three generations of ACE's JSON skillbooks.

use folklore_formats::ReadOptions;
use folklore_protocol::LessonKind;
use serde_json::{Value, json};

use super::{Out, out};

fn read(field: &str, skills: Value) -> Out {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("book.json");
    std::fs::write(&path, format!("{:#}", json!({field: skills, "sections": {}, "next_id": 3}))).unwrap();
    out(&path, &ReadOptions::default())
}

#[test]
fn skills_and_bullets_become_lessons_unless_they_were_deleted() {
    for field in ["skills", "bullets"] {
        let skills = json!({
            "a-1": {"section": "Common Mistakes", "content": "For refunds: never guess the id.", "status": "active"},
            "a-2": {"section": "forms", "content": "Reload twice.", "status": "invalid"},
            "a-3": {"section": "forms", "content": null},
        });
        let Out { lessons, skips, .. } = read(field, skills);
        let [lesson] = &lessons[..] else { panic!("{field}: {} lessons", lessons.len()) };
        assert_eq!((lesson.fields.kind, &*lesson.fields.applies_when), (LessonKind::Pitfall, "For refunds"));
        assert_eq!(skips, [("skill a-3".to_owned(), "it has no content, insight or issue".to_owned())]);
    }
}

#[test]
fn an_issue_is_the_condition_of_its_insight() {
    let skills = json!({
        "a-1": {"section": "context", "keywords": ["web forms"], "issue": "A banner hides the form.", "insight": "Close it."},
        "a-2": {"section": "harness", "issue": "The browser drops downloads.", "insight": null},
        "a-3": {"section": "context", "issue": "Old.", "insight": "Gone.", "active": false},
    });
    let lessons = read("skills", skills).lessons;
    let [advice, warning] = &lessons[..] else { panic!("{} lessons", lessons.len()) };
    assert_eq!((&*advice.fields.applies_when, &*advice.fields.content), ("A banner hides the form.", "Close it."));
    assert!(advice.fields.tags.iter().any(|tag| tag == "context"));
    assert_eq!((warning.fields.kind, &*warning.fields.content), (LessonKind::Pitfall, "The browser drops downloads."));
}

#[test]
fn a_skillbook_without_skills_is_refused_with_the_cause() {
    for (skills, cause) in [(json!({}), "no active skill"), (json!(["Look first."]), "maps ids to skills")] {
        let error = read("skills", skills).summary.unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}
