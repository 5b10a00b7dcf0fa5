//! Google ReasoningBank memory files: JSON lines of `{task_id, query, think_list, action_list, status, memory_items,
//! template_id}`.
//!
//! The WebArena script writes all fields, the SWE-bench one no steps, and the scaling one no status either.
//! `memory_items` is a model's Markdown answer, whole or split at blank lines; each item in it becomes a lesson.

use super::{prelude::*, verdict::Label};

pub(super) const FORMAT: Format = Format {
    name: "reasoning-bank",
    shape: "JSON lines of {task_id, query, memory_items, status?, think_list?, action_list?}",
    gives: Gives::Both,
    from_description: true,
    detect: Detect::Fields(|item| item.all(&["query"]) && item.any(&["action_list", "think_list", "memory_items"])),
    read: Read::Several(parse),
};

#[derive(Deserialize)]
struct MemoryRow {
    task_id: Option<Value>,
    query: String,
    think_list: Option<Vec<Option<String>>>,
    action_list: Option<Vec<Option<String>>>,
    status: Option<Value>,
    template_id: Option<Value>,
    #[serde(default)]
    memory_items: Value,
}

fn parse(bytes: &[u8], _file: &str, parts: &mut Parts) -> Parsed {
    let entry: MemoryRow = decode(bytes)?;
    let items = memory_items(&entry.memory_items);
    let has_run = entry.action_list.is_some() || entry.think_list.is_some();
    if items.is_empty() && !has_run {
        return Err("it has neither memory items nor steps".into());
    }
    let run = to_run(entry);
    for (item, number) in items.iter().zip(1..) {
        let lesson = RawLesson {
            kind: if run.outcome.status == RunStatus::Failure { LessonKind::Pitfall } else { LessonKind::Strategy },
            title: &item.title,
            applies_when: &item.description,
            content: without_delimiters(&item.content),
            task: &run.task,
            domain: "",
            tags: run.tags.clone(),
            outcome: run.outcome.judged_by.as_deref().map(|judge| (run.outcome.status.into(), judge)),
        };
        parts.lesson(format!("memory item {number}"), lesson);
    }
    if has_run {
        parts.run("", run);
    }
    Ok(())
}

fn to_run(entry: MemoryRow) -> Run {
    let thinks = entry.think_list.unwrap_or_default();
    let actions = entry.action_list.unwrap_or_default();
    let count = thinks.len().max(actions.len());
    let at = |list: &[Option<String>], n: usize| list.get(n).cloned().flatten().unwrap_or_default();
    let steps = (0..count)
        .map(|n| Step { think: at(&thinks, n), action: at(&actions, n), observation: String::new() })
        .collect();
    let task_key = match entry.task_id.as_ref().and_then(id) {
        Some(id) => format!("reasoning-bank/{id}"),
        None => Run::key_from_task(&entry.query),
    };
    let status =
        entry.status.and_then(|status| Label::parse(&status).ok()?).map_or(RunStatus::Unknown, |label| label.status);
    Run {
        task_key,
        task: entry.query,
        agent: "reasoning-bank".into(),
        steps,
        outcome: RunOutcome {
            status,
            judged_by: (status != RunStatus::Unknown).then(|| "reasoning-bank status".to_owned()),
            ..RunOutcome::default()
        },
        tags: entry.template_id.as_ref().and_then(id).map(|id| format!("template-{id}")).into_iter().collect(),
        ..Run::default()
    }
}

#[derive(Default)]
struct MemoryItem {
    title: String,
    description: String,
    content: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Heading {
    Item,
    Title,
    Description,
    Content,
}

/// The heading that starts a line, such as `## Title` or `**Title:**`, and the text after it.
fn heading(line: &str) -> Option<(Heading, &str)> {
    use Heading::{Content, Description, Item, Title};
    let text = line.trim_start_matches(['#', '*', ' ']);
    [("memory item", Item), ("title", Title), ("description", Description), ("content", Content)].into_iter().find_map(
        |(name, heading)| {
            let (start, rest) = text.split_at_checked(name.len())?;
            let is_marked = rest.starts_with(':') || line.trim_start().starts_with('#') || line.starts_with("**");
            let is_word = rest.is_empty() || rest.starts_with([' ', ':', '*']);
            (start.eq_ignore_ascii_case(name) && is_marked && is_word)
                .then(|| (heading, rest.trim_start_matches([':', '*']).trim_start()))
        },
    )
}

fn memory_items(value: &Value) -> Vec<MemoryItem> {
    let (objects, pieces): (Vec<_>, Vec<_>) = list(value).iter().partition(|item| item.is_object());
    let mut items = parse_markdown(&pieces.into_iter().map(text_of).collect::<Vec<_>>().join("\n\n"));
    for object in objects {
        let [title, description, content] =
            ["title", "description", "content"].map(|name| string(object, &[name]).into());
        items.push(MemoryItem { title, description, content });
    }
    items
}

/// Text before the first heading is the model's preamble. Text without any heading is one item.
fn parse_markdown(text: &str) -> Vec<MemoryItem> {
    let mut items = Vec::<MemoryItem>::new();
    let mut section = Heading::Item;
    for mut line in text.lines() {
        // Inside the content, `title: x` may be part of an example.
        if let Some((next, rest)) = heading(line).filter(|(next, _)| {
            section != Heading::Content
                || *next == Heading::Item
                || ["##", "**", "Title:"].iter().any(|mark| line.starts_with(mark))
        }) {
            if items.is_empty() || next == Heading::Item || (next == Heading::Title && section != Heading::Item) {
                items.push(MemoryItem::default());
            }
            (section, line) = (next, if next == Heading::Item { "" } else { rest });
        }
        let Some(item) = items.last_mut() else { continue };
        let target = match section {
            Heading::Title => &mut item.title,
            Heading::Description => &mut item.description,
            Heading::Item | Heading::Content => &mut item.content,
        };
        target.extend([line, "\n"]);
    }
    if items.is_empty() && !text.trim().is_empty() {
        items.push(MemoryItem { content: text.to_owned(), ..MemoryItem::default() });
    }
    items
}

/// Removes the trailing rules and fences that enclosed an item, but not the end of a code block inside it.
fn without_delimiters(content: &str) -> String {
    let mut text = content.trim();
    while let Some((before, last)) = text.rsplit_once('\n')
        && ["---", "```", "```markdown"].contains(&last.trim())
    {
        text = before.trim_end();
    }
    if text.matches("```").count() % 2 == 1 { format!("{text}\n```") } else { text.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Parsed<Run> {
        decode(line.as_bytes()).map(to_run)
    }

    #[test]
    fn a_line_becomes_a_run() {
        let run = read(
            r#"{"task_id":21,"query":"Find the cheapest kettle","think_list":["sort it",null],"action_list":["click('12')","stop('7')","x"],
            "status":"success","memory_items":["a"],"template_id":3}"#,
        )
        .unwrap();
        assert_eq!((run.task_key.as_str(), run.steps.len()), ("reasoning-bank/21", 3));
        assert_eq!(run.steps[1].action, "stop('7')");
        assert_eq!(run.outcome.status, RunStatus::Success);
        assert_eq!(run.tags, ["template-3"]);
    }

    #[test]
    fn a_status_nobody_described_is_no_label() {
        for (word, want) in [
            ("\"fail\"", RunStatus::Failure),
            ("true", RunStatus::Success),
            ("\"done\"", RunStatus::Unknown),
            ("null", RunStatus::Unknown),
        ] {
            let run = read(&format!(r#"{{"query":"q","action_list":[],"status":{word}}}"#)).unwrap();
            assert_eq!(run.outcome.status, want, "{word}");
        }
    }

    #[test]
    fn a_line_without_a_query_is_refused() {
        assert!(read(r#"{"action_list":[]}"#).unwrap_err().to_string().contains("query"));
        assert!(read(r#"{"query":"q","action_list":"x"}"#).is_err());
    }
}
