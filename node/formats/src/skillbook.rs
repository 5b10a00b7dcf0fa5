//! The skillbooks that the ACE library saves as JSON.
//!
//! `skills`, or `bullets` in old versions, maps ids to skills. A skill has a `section` and a `content`, or since schema
//! version 2 an `issue` and an optional `insight`. Deleted skills stay in the file, and are left out. As in
//! a [playbook](super::playbook), vote counts are not imported. Nor are keywords, because some tags have a meaning here.

use super::{playbook, prelude::*};

pub(super) const FORMAT: Format = Format {
    name: "ace-skillbook",
    shape: "{skills or bullets: {ID: {section, content, or issue and insight}}, sections, next_id}; lessons",
    gives: Gives::Lessons,
    from_description: false,
    detect: Detect::Fields(|item| item.any(&SKILL_FIELDS) && item.any(&["next_id", "similarity_decisions"])),
    read: Read::Several(parse),
};

const SKILL_FIELDS: [&str; 2] = ["skills", "bullets"];

fn parse(bytes: &[u8], _file: &str, parts: &mut Parts) -> Parsed {
    let book: Value = decode(bytes)?;
    let skills = SKILL_FIELDS.iter().find_map(|name| book.get(name)?.as_object());
    let skills = skills.ok_or("its `skills` are not an object that maps ids to skills")?;
    if skills.values().all(is_deleted) {
        return Err("the skillbook has no active skill".into());
    }
    for (id, skill) in skills.iter().filter(|(_, skill)| !is_deleted(skill)) {
        match lesson(skill) {
            Some(lesson) => parts.lesson(id.as_str(), lesson),
            // A skip without a name would count as an error of the whole file.
            None => parts.skip(format!("skill {id}"), "it has no content, insight or issue"),
        }
    }
    Ok(())
}

fn is_deleted(skill: &Value) -> bool {
    skill["status"] == "invalid" || skill["active"] == false
}

fn lesson(skill: &Value) -> Option<RawLesson<'_>> {
    let text = |name: &str| skill[name].as_str().map(str::trim).filter(|text| !text.is_empty());
    let advice = text("content").or(text("insight"));
    let mut lesson = playbook::lesson(text("section").unwrap_or_default(), advice.or(text("issue"))?);
    match (advice, text("issue")) {
        (Some(_), Some(issue)) => lesson.applies_when = issue,
        // A problem without a remedy is a warning.
        (None, _) => lesson.kind = LessonKind::Pitfall,
        (Some(_), None) => {}
    }
    Some(lesson)
}
