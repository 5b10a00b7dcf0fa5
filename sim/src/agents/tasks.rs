//! Loads task files. Plain tasks form families by their `family` field, WebArena intents by template, and tau-bench
//! tasks by the kinds of write in their reference solution.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use folklore_protocol::MAX_DOMAIN_BYTES;
use folklore_store::run::{Step, shorten};
use serde_json::Value;

use super::families::{Families, FamiliesError, Family};

/// Most bytes of a task that are kept.
const MAX_TASK_BYTES: usize = 1_000;
/// Tools of tau-bench that only look.
const LOOKS: [&str; 6] = ["get_", "list_", "find_", "search_", "calculate", "think"];

impl Families {
    /// The families of a [task file](self).
    pub fn load(path: &Path) -> Result<Self, FamiliesError> {
        let name = path.display().to_string();
        let text = folklore_os::text::read_to_string(path)
            .map_err(|error| FamiliesError::Unread { path: name.clone(), error })?;
        let families = families(&text).map_err(|reason| FamiliesError::invalid(name.clone(), reason))?;
        if families.is_empty() { Err(FamiliesError::NoTasks { path: name }) } else { Ok(Self::of(families)) }
    }
}

/// The families in a JSON array or in JSON Lines; none where nothing in it is a task.
fn families(text: &str) -> Result<Vec<Family>, String> {
    let items = items(text);
    let of_benchmark = |item: &Value| intent(item).or_else(|| result(item));
    let is_plain = items.iter().any(|it| it.get("task").is_some()) && items.iter().all(|it| of_benchmark(it).is_none());
    let mut unnamed = BTreeMap::new();
    let mut by_name: BTreeMap<String, Gathered> = BTreeMap::new();
    for (at, item) in items.iter().enumerate() {
        let read = if is_plain {
            Some(plain(item, &mut unnamed).map_err(|reason| format!("task {}: {reason}", at + 1))?)
        } else {
            of_benchmark(item)
        };
        let Some((name, domain, task, expected)) = read else { continue };
        let family = by_name.entry(name).or_default();
        family.domain = domain;
        if expected.len() > family.expected.len() {
            family.expected = expected;
        }
        family.tasks.insert(shorten(&task, MAX_TASK_BYTES));
        family.seen += 1;
        family.failed += u64::from(item.get("reward").and_then(Value::as_f64).is_none_or(|reward| reward < 1.0));
    }
    Ok(by_name.into_iter().map(|(name, gathered)| gathered.family(name)).collect())
}

/// A line that is not JSON gives `null`.
fn items(text: &str) -> Vec<Value> {
    match serde_json::from_str(text) {
        Ok(Value::Array(items)) => items,
        Ok(item) => vec![item],
        Err(_) => {
            let lines = text.lines().filter(|line| !line.trim().is_empty());
            lines.map(|line| serde_json::from_str(line).unwrap_or_default()).collect()
        }
    }
}

#[derive(Default)]
struct Gathered {
    domain: String,
    tasks: BTreeSet<String>,
    expected: Vec<String>,
    seen: u64,
    failed: u64,
}

impl Gathered {
    fn family(self, name: String) -> Family {
        let tasks: Vec<String> = self.tasks.into_iter().collect();
        let looked = format!("look_up {{\"about\":{}}}", Value::from(shorten(tasks.first().map_or("", |t| t), 100)));
        let step =
            |action: String, observation: &str| Step { think: String::new(), action, observation: observation.into() };
        let steps =
            vec![step(looked, "{\"found\":0}"), step(format!("finish {{\"as\":\"{name}\"}}"), "Error: not accepted")];
        // As often as the real runs failed, where there are some.
        let trap_ppm = (self.failed * 1_000_000).checked_div(self.seen).unwrap_or(1_000_000) as u32;
        Family { name, domain: self.domain, tasks, steps, expected: self.expected, trap_ppm }
    }
}

type Read = (String, String, String, Vec<String>);

/// `{task, family?, domain?, reward?}`. `unnamed` numbers the distinct tasks that have no family.
fn plain<'a>(item: &'a Value, unnamed: &mut BTreeMap<&'a str, usize>) -> Result<Read, String> {
    let task = item["task"].as_str().filter(|task| !task.trim().is_empty());
    let task = task.ok_or(r#"expected JSON such as {"task": "Refund order 12."}"#)?;
    if !matches!(item["reward"], Value::Null | Value::Number(_)) {
        return Err("`reward` must be a number, which is 1 for a pass".into());
    }
    let next = unnamed.len() + 1;
    let name = label(item, "family")?.unwrap_or_else(|| format!("task-{}", unnamed.entry(task).or_insert(next)));
    let domain = label(item, "domain")?.unwrap_or_else(|| "general".into());
    let expected = format!("solve {{\"as\":{}}}", Value::from(name.as_str()));
    Ok((name, domain, task.into(), vec![expected]))
}

fn label(item: &Value, key: &str) -> Result<Option<String>, String> {
    match &item[key] {
        Value::Null => Ok(None),
        Value::Number(number) => Ok(Some(number.to_string())),
        Value::String(name) if (1..=MAX_DOMAIN_BYTES).contains(&name.len()) && !name.contains(char::is_control) => {
            Ok(Some(name.clone()))
        }
        _ => Err(format!("`{key}` must be a number, or a name of at most {MAX_DOMAIN_BYTES} bytes")),
    }
}

/// WebArena: `{id, intent, site, template_id}`.
fn intent(item: &Value) -> Option<Read> {
    let intent = item.get("intent")?.as_str()?;
    let template = item.get("template_id").or_else(|| item.get("intent_template_id"))?;
    let site = item.get("site").and_then(Value::as_str).unwrap_or("web");
    let expected = format!("use_template {{\"template\":\"{template}\",\"site\":\"{site}\"}}");
    Some((format!("template-{template}"), site.into(), intent.into(), vec![expected]))
}

/// tau-bench: `{task_id, reward, info: {task: {instruction, actions: [{name, kwargs}]}}}`.
fn result(item: &Value) -> Option<Read> {
    let task = item.get("info")?.get("task")?;
    let instruction = task.get("instruction")?.as_str()?;
    let actions = task.get("actions")?.as_array()?;
    let call = |action: &Value| {
        let arguments = action.get("kwargs").or_else(|| action.get("arguments"))?;
        Some((action.get("name")?.as_str()?.to_owned(), arguments.clone()))
    };
    let changes: Vec<(String, Value)> =
        actions.iter().filter_map(call).filter(|(name, _)| !LOOKS.iter().any(|l| name.starts_with(l))).collect();
    let names: BTreeSet<&str> = changes.iter().map(|(name, _)| name.as_str()).collect();
    let name = if names.is_empty() { "no-change".into() } else { names.into_iter().collect::<Vec<_>>().join("+") };
    let expected = changes.iter().map(|(name, arguments)| format!("{name} {arguments}")).collect();
    Some((name, "service".into(), instruction.into(), expected))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intents_of_one_template_are_a_family_and_lines_that_are_no_tasks_are_passed_over() {
        let lines = r#"{"id":1,"intent":"count reviews with the word good","site":"shop","template_id":7}
not json
{"id":2,"intent":"how many reviews say bad","site":"shop","template_id":7}
{"id":3,"intent":"open the map","site":"map","template_id":8}"#;
        let families = families(lines).unwrap();
        let sizes: Vec<(&str, usize, u32)> =
            families.iter().map(|f| (f.name.as_str(), f.tasks.len(), f.trap_ppm)).collect();
        assert_eq!(sizes, [("template-7", 2, 1_000_000), ("template-8", 1, 1_000_000)]);
        assert!(families.iter().all(|family| family.lesson(0).is_some()));
    }

    #[test]
    fn results_are_a_family_by_what_their_solution_changes_and_fail_as_often_as_they_did() {
        let results = r#"[
          {"task_id":0,"reward":0.0,"info":{"task":{"instruction":"cancel it","actions":[{"name":"get_order","kwargs":{}},{"name":"cancel_order","kwargs":{"order_id":"W1"}}]}}},
          {"task_id":1,"reward":1.0,"info":{"task":{"instruction":"cancel that","actions":[{"name":"cancel_order","kwargs":{"order_id":"W2"}}]}}}
        ]"#;
        let families = families(results).unwrap();
        assert_eq!(families.len(), 1);
        assert_eq!((families[0].name.as_str(), families[0].trap_ppm), ("cancel_order", 500_000));
        assert!(families[0].lesson(1).is_some());
    }
}
