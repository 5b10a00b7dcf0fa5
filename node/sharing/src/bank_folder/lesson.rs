//! Turns one file into a lesson, and checks that followers' agents would get it as it is written.

use folklore_fixes::tags::RISKY_TAG;
use folklore_protocol::{Lesson, LessonDraft, LessonKind, MAX_TITLE_BYTES};
use folklore_recall::{BUDGET, Danger, compact, danger_by_rules, triggers};
use folklore_scope::{self as scope, PackageVersions};
use folklore_store::redact::{Classes, fires};

use super::{
    fields::{Fields, Keys, Line, Mistake, Value},
    origin::MAX_AUTHOR_BYTES,
};

const KEYS: Keys = &["package", "versions", "when", "author", "risky"];
/// Leaves room for a block's header and remarks, so that the lesson is never cut.
const MAX_LESSON_CHARS: usize = BUDGET - 500;

/// The lesson, and the author that the file names. `default` is the bank's package.
pub(super) fn parse(text: &str, default: Option<&PackageVersions>) -> Result<(Lesson, Option<String>), Mistake> {
    check_redaction(text)?;
    let lines: Vec<Line<'_>> = (1..).zip(text.lines()).collect();
    let (mut fields, body) = Fields::split(without_blank_start(&lines), KEYS)?;
    let body = without_blank_start(body);
    let title_line = body.first().map_or(lines.len().max(1), |(line, _)| *line);
    let at_title = |message: String| Mistake::new(title_line, message);
    let mut draft = draft(title_line, body)?;
    for Value { line, text } in fields.take_list("when") {
        let too_general = triggers::set_phrases(&mut draft, &[text]).map_err(|error| Mistake::new(line, error))?;
        if !too_general.is_empty() {
            return Err(Mistake::new(line, "this phrase is too general: quote more of the code or of the error"));
        }
    }
    if let Some(package) = package(fields.take("package")?, fields.take("versions")?, default)? {
        if triggers::phrases(&draft).next().is_none() {
            return Err(Mistake::new(1, "add the field 'when', with a phrase from the outdated code or its error"));
        }
        scope::set_package(&mut draft, Some(&package)).map_err(|error| at_title(error.message))?;
    }
    let size = compact::size(&draft);
    if size > MAX_LESSON_CHARS {
        return Err(at_title(format!("the lesson takes {size} characters, and the limit is {MAX_LESSON_CHARS}")));
    }
    let is_risky = is_true(fields.take("risky")?)?;
    if is_risky {
        draft.tags.push(RISKY_TAG.into());
    }
    let author = fields.take("author")?.map(|name| name.within("the author", MAX_AUTHOR_BYTES)).transpose()?;
    let lesson = Lesson::new(draft).map_err(|error| at_title(error.to_string()))?;
    if !is_risky {
        check_danger(&lesson, title_line, body)?;
    }
    Ok((lesson, author))
}

pub(crate) fn without_blank_start<'a>(lines: &'a [Line<'a>]) -> &'a [Line<'a>] {
    &lines[lines.iter().take_while(|(_, text)| text.trim().is_empty()).count()..]
}

/// The heading with which `body` starts in this `line`, and the text below it.
pub(crate) fn title_and_advice(line: usize, body: &[Line<'_>]) -> Result<(Value, String), Mistake> {
    let Some(((_, heading), advice)) = body.split_first().filter(|((_, text), _)| text.trim().starts_with('#')) else {
        return Err(Mistake::new(line, "expected the lesson's title, as in '# Use proxy, not proxies'"));
    };
    let title = Value { line, text: heading.trim().trim_start_matches('#').trim().to_owned() };
    let content = without_blank_start(advice).iter().map(|(_, text)| *text).collect::<Vec<_>>().join("\n");
    if content.is_empty() {
        return Err(Mistake::new(line, "no advice follows the title"));
    }
    Ok((title, content))
}

pub(crate) fn check_merged(lines: &[Line<'_>]) -> Result<(), Mistake> {
    match lines.iter().find(|(_, text)| text.starts_with("<<<<<<< ")) {
        Some((line, _)) => Err(Mistake::new(*line, "a merge conflict is not resolved")),
        None => Ok(()),
    }
}

fn draft(line: usize, body: &[Line<'_>]) -> Result<LessonDraft, Mistake> {
    let (title, content) = title_and_advice(line, body)?;
    let advice = &body[1..];
    check_merged(advice)?;
    // A host's preview hides a comment from the reviewer, but agents would read it.
    let mut is_code = false;
    for (line, text) in advice {
        is_code ^= text.trim_start().starts_with("```");
        if !is_code && text.split('`').step_by(2).any(|prose| prose.contains("<!--")) {
            return Err(Mistake::new(*line, "agents would read this HTML comment: remove it"));
        }
    }
    Ok(LessonDraft {
        kind: LessonKind::Pitfall,
        title: title.within("the title", MAX_TITLE_BYTES)?,
        applies_when: String::new(),
        not_when: String::new(),
        content,
        task: String::new(),
        domain: String::new(),
        tags: Vec::new(),
    })
}

/// What the fields `package` and `versions` say. The `default` supplies what they leave out.
pub(super) fn package(
    name: Option<Value>,
    versions: Option<Value>,
    default: Option<&PackageVersions>,
) -> Result<Option<PackageVersions>, Mistake> {
    let mut package = default.cloned();
    if let Some(Value { line, text }) = name {
        let named: PackageVersions = text.parse().map_err(|reason| Mistake::new(line, reason))?;
        if named.range.as_str().is_empty() {
            package = package.filter(|default| default.is_same_package(&named)).or(Some(named));
        } else if versions.is_some() {
            return Err(Mistake::new(line, "the versions are given twice: leave them out here"));
        } else {
            package = Some(named);
        }
    }
    let Some(Value { line, text }) = versions else { return Ok(package) };
    let package = package.ok_or_else(|| Mistake::new(line, "versions need a package, such as pypi:NAME"))?;
    package.with_range(&text).map(Some).map_err(|reason| Mistake::new(line, reason))
}

fn is_true(value: Option<Value>) -> Result<bool, Mistake> {
    let Some(Value { line, text }) = value else { return Ok(false) };
    match text.to_lowercase().as_str() {
        "true" | "yes" | "on" => Ok(true),
        "false" | "no" | "off" => Ok(false),
        _ => Err(Mistake::new(line, "expected true or false")),
    }
}

/// Followers' nodes redact what they show, so nothing may need it.
pub(super) fn check_redaction(text: &str) -> Result<(), Mistake> {
    let text = folklore_store::run::clean(text);
    let Some(rule) = fires(&text, Classes::ALL) else { return Ok(()) };
    let line = text.lines().position(|line| fires(line, Classes::ALL) == Some(rule)).unwrap_or_default() + 1;
    Err(Mistake::new(line, format!("this looks like a secret or personal data ({rule}): use a placeholder")))
}

fn check_danger(lesson: &Lesson, title_line: usize, body: &[Line<'_>]) -> Result<(), Mistake> {
    let Some(danger) = danger_by_rules(lesson, false) else { return Ok(()) };
    let found = body.iter().find(|(_, text)| Danger::of(text, &[]) == Some(danger));
    let message = format!(
        "followers would hold this lesson, as advice that {danger}: reword it, or add 'risky: true' so that each user \
         is asked"
    );
    Err(Mistake::new(found.map_or(title_line, |(line, _)| *line), message))
}
