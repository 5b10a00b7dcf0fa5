//! The file of one rule: fields, a heading and the advice, as in a library bank's lesson. A routine has the field
//! `description`, and its code in a fence.

use folklore_api::{ExportedRule, RuleFile, RuleText};
use folklore_protocol::{
    MAX_TITLE_BYTES,
    canonical::{Lines, normalise},
};
use folklore_scripts::routine::{fence_of, stored_code, unfenced};
use serde_json::json;

use crate::bank_folder::{
    fields::{Fields, Keys, Line, Mistake},
    lesson::{check_merged, title_and_advice, without_blank_start},
};

const KEYS: Keys = &["version", "checksum", "place", "description", "when", "applies_when", "not_when"];
const CODE_START: &str = "```js\n";
const CODE_END: &str = "\n```";

pub(super) fn render(ExportedRule { version, checksum, place, text, .. }: &ExportedRule) -> String {
    let mut fields = format!("version: {version}\nchecksum: {checksum}\n");
    if let Some(place) = place {
        fields += &format!("place: {}\n", json!(place));
    }
    let lines = |text: &str| Vec::from_iter(text.lines().map(str::to_owned));
    for (key, items) in [
        ("description", lines(&text.description)),
        ("when", text.when.clone()),
        ("applies_when", lines(&text.applies_when)),
        ("not_when", lines(&text.not_when)),
    ] {
        if !items.is_empty() {
            // A JSON list is YAML too, and can hold any text.
            let items = Vec::from_iter(items.iter().map(|item| json!(item).to_string()));
            fields += &format!("{key}: [{}]\n", items.join(", "));
        }
    }
    let (start, end) = if text.description.is_empty() { ("", "") } else { (CODE_START, CODE_END) };
    format!("---\n{fields}---\n\n# {}\n\n{start}{}{end}\n", text.title, text.content)
}

/// Whether a text looks like an exported rule, even a faulty one.
pub(super) fn names_version(text: &str) -> bool {
    regex::regex!(r"\A\s*---\s*\n(?:.*\n){0,20}?\s*version:\W*bafk").is_match(text)
}

/// The file has no agent yet.
pub(super) fn parse(name: &str, text: &str) -> Result<RuleFile, Mistake> {
    let lines: Vec<Line<'_>> = (1..).zip(text.lines().map(str::trim_end)).collect();
    let parsed = parse_lines(name, text, &lines);
    // A rule may well quote a conflict marker.
    if !parsed.as_ref().is_ok_and(|file| file.checksum == Some(file.text.checksum())) {
        check_merged(&lines)?;
    }
    parsed
}

fn parse_lines(name: &str, text: &str, lines: &[Line<'_>]) -> Result<RuleFile, Mistake> {
    let (mut fields, body) = Fields::split(without_blank_start(lines), KEYS)?;
    let body = without_blank_start(body);
    let title_line = body.first().map_or(lines.len().max(1), |(line, _)| *line);
    let (title, content) = title_and_advice(title_line, body)?;
    let mut list = |key| Vec::from_iter(fields.take_list(key).into_iter().map(|value| value.text));
    let description = list("description").join("\n");
    let content = if description.is_empty() { content.trim().to_owned() } else { code_below(title_line, text)? };
    let text = RuleText {
        title: normalise(&title.within("the title", MAX_TITLE_BYTES)?, Lines::One),
        content,
        description,
        when: list("when"),
        applies_when: list("applies_when").join("\n"),
        not_when: list("not_when").join("\n"),
    };
    let version = fields.take("version")?.map(|value| value.text);
    let checksum = fields.take("checksum")?.map(|value| value.text);
    let place = fields.take("place")?.map(|value| value.text);
    Ok(RuleFile { name: name.to_owned(), version, checksum, agent: None, place, text })
}

/// A routine's code. Its lines keep their trailing spaces, which may be part of a template string.
fn code_below(title_line: usize, text: &str) -> Result<String, Mistake> {
    let lines = Vec::from_iter(text.lines().skip(title_line));
    let written = lines.join("\n");
    if unfenced(&written).is_none()
        && let Some(position) = lines.iter().position(|line| fence_of(line).is_some())
    {
        let problem = "only the code may follow a routine's title, in one fence from '```js' to '```'";
        return Err(Mistake::new(title_line + position + 1, problem));
    }
    stored_code(&written).map_err(|error| Mistake::new(title_line + 1, error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_text_is_read_back_as_it_was_exported() {
        let text = RuleText {
            title: "#ops: \"quoted\" #".into(),
            content: "---\nversion: 2\n---\n# Heading\n<!-- note -->\n<<<<<<< HEAD\n\n\t折半 😀".into(),
            description: String::new(),
            when: vec!["a \" # b".into(), "[x], 'y': \\".into()],
            applies_when: "one # two\n- three".into(),
            not_when: "null".into(),
        };
        let checksum = text.checksum();
        let place = Some("host #0123abcd".to_owned());
        let version = "bafkr4iabc".to_owned();
        let rule = ExportedRule { file: None, version, checksum, agent: None, agent_name: None, place, text };
        let rendered = render(&rule);
        assert!(names_version(&rendered));
        let file = parse("a.md", &rendered).unwrap();
        assert_eq!((file.text, file.place), (rule.text, rule.place));
    }
}
