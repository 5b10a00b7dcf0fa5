//! Folklore's own bulk format, which `folklore export` writes: one lesson per line.

use super::{IMPORTED, LineOrigin, parts::Part, prelude::*, routine::storable_code};
use folklore_protocol::{Evidence, Lesson, LessonDraft, LessonId, Outcome};
use folklore_store::lesson_class::Classified;
use serde_json::Map;

/// The `induced_by` of a lesson that was imported with its id. It is never merged into a similar lesson.
pub const EXPORTED: &str = "exported";

pub(super) const FORMAT: Format = Format {
    name: "folklore",
    shape: "JSON lines of {kind, title, content, applies_when, not_when, task, domain, tags}, as from 'folklore export'",
    gives: Gives::Lessons,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["kind", "title", "content"])),
    read: Read::Several(parse),
};

/// The fields of an exported line that are imported.
#[derive(Deserialize)]
struct LessonLine {
    id: Option<String>,
    #[serde(flatten)]
    fields: LessonDraft,
    evidence: Option<LineEvidence>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct LineEvidence {
    outcome: Option<Outcome>,
    reward_milli: Option<i32>,
    attempts: Option<u32>,
    agent: String,
    judged_by: String,
}

fn parse(bytes: &[u8], _file: &str, parts: &mut Parts) -> Parsed {
    let mut object: Map<String, Value> = decode(bytes)?;
    object.retain(|_, value| !value.is_null());
    // Flattening keeps serde from rejecting unknown fields, and from naming the field of a type error.
    for (name, value) in &mut object {
        match (name.as_str(), value) {
            ("kind", Value::String(kind)) => kind.make_ascii_lowercase(),
            ("id", id @ Value::Number(_)) => *id = Value::Null,
            ("title" | "content" | "applies_when" | "not_when" | "task" | "domain", Value::String(_))
            | ("id" | "bank" | "state", Value::String(_))
            | ("evidence", Value::Object(_)) => {}
            ("tags", Value::Array(tags)) if tags.iter().all(Value::is_string) => {}
            _ => return Err(ItemError::BadField(name.clone())),
        }
    }
    let is_from_export = object.contains_key("bank") || object.contains_key("state");
    let mut line: LessonLine = serde_json::from_value(object.into()).map_err(ItemError::BadLesson)?;
    if line.fields.class().is_routine() {
        line.fields.content = storable_code(&line.fields.content).map_err(ItemError::BadCode)?;
    }
    // Files from other tools may have ids of their own, which mean nothing here.
    let id = line.id.and_then(|id| id.parse::<LessonId>().ok());
    let origin = match id {
        Some(id) if Lesson::new(line.fields.clone()).is_ok_and(|lesson| lesson.id() != id) => LineOrigin::EditOf(id),
        Some(_) => LineOrigin::Export,
        None if is_from_export => LineOrigin::ExportWithoutId,
        None => LineOrigin::Other,
    };
    let given = line.evidence.unwrap_or_default();
    let outcome = given.outcome.unwrap_or(Outcome::Unknown);
    let evidence = Evidence {
        outcome,
        reward_milli: given.reward_milli,
        attempts: given.attempts.unwrap_or(u32::from(outcome != Outcome::Unknown)),
        agent: given.agent,
        judged_by: given.judged_by,
        ..Evidence::told(if id.is_some() { EXPORTED } else { IMPORTED })
    };
    let LessonDraft { title, applies_when, not_when, content, task, .. } = &line.fields;
    parts.check_spelling("", [title, applies_when, not_when, content, task].map(String::as_str));
    parts.0.push((String::new(), Part::Line(Box::new(line.fields), Box::new(evidence), origin)));
    Ok(())
}
