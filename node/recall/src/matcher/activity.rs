//! Finds the text in a step that says what an agent is doing.

use folklore_fixes::{ToolKind, step::StepKind};
use folklore_workspace::tool_call;
use serde_json::{Map, Value};

use super::source;

/// The open items of a plan that are searched at one call. Later ones follow when the plan is updated.
const MAX_PLAN_ITEMS: usize = 4;
/// The arguments in which clients send a whole plan.
const PLAN_ARGUMENTS: [&str; 3] = ["todos", "plan", "todoList"];
/// The fields that describe one item.
const ITEM_FIELDS: [&str; 5] = ["subject", "title", "content", "step", "description"];
const CLOSED_STATES: [&str; 3] = ["completed", "cancelled", "deleted"];

/// What an agent is doing, or is about to do.
#[derive(Debug, PartialEq, Eq)]
pub enum Activity {
    Prompt(String),
    Command(String),
    Plan(Vec<String>),
}

impl Activity {
    /// `None` for a call that only works on files or waits. Without a shell, an agent's tools are its commands.
    pub fn of_call(action: &str, has_shell: bool) -> Option<Self> {
        if StepKind::of(action) != StepKind::Call || source::shows_source(action) {
            return None;
        }
        let command = match tool_call::parse(action) {
            Some((tool, arguments)) if is_planning_tool(tool) => return Some(Self::Plan(open_items(&arguments))),
            Some((tool, arguments)) if ToolKind::of_tool(tool) == ToolKind::Execute => {
                source::script(&arguments).unwrap_or(action).to_owned()
            }
            Some(_) if has_shell => return None,
            Some(_) => return Some(Self::Command(action.to_owned())),
            None => action.to_owned(),
        };
        let is_idle = matches!(ToolKind::of_action(action), ToolKind::Search | ToolKind::Wait);
        (!is_idle).then_some(Self::Command(command))
    }
}

fn is_planning_tool(tool: &str) -> bool {
    let name = tool.replace('_', "").to_lowercase();
    name.contains("todo") || ["taskcreate", "taskupdate", "updateplan", "exitplanmode"].contains(&name.as_str())
}

/// A call has a list of items, a plan in prose, or the fields of one item.
fn open_items(arguments: &Map<String, Value>) -> Vec<String> {
    match PLAN_ARGUMENTS.iter().find_map(|key| arguments.get(*key)) {
        Some(Value::Array(items)) => {
            items.iter().filter_map(|item| open_item(item.as_object()?)).take(MAX_PLAN_ITEMS).collect()
        }
        Some(Value::String(plan)) => vec![plan.clone()],
        _ => Vec::from_iter(open_item(arguments)),
    }
}

fn open_item(item: &Map<String, Value>) -> Option<String> {
    let text = |key: &str| item.get(key)?.as_str();
    let is_closed = text("status").is_some_and(|status| CLOSED_STATES.contains(&status));
    let parts: Vec<&str> = ITEM_FIELDS.into_iter().filter_map(text).collect();
    (!is_closed && !parts.is_empty()).then(|| parts.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_clients_plan_gives_its_open_items() {
        for action in [
            r#"TodoWrite {"todos":[{"content":"Read","status":"completed"},{"content":"Tag it","status":"pending"}]}"#,
            r#"update_plan {"plan":[{"step":"Tag it","status":"in_progress"}]}"#,
            r#"write_todos {"todos":[{"description":"Tag it","status":"pending"},7]}"#,
            r#"TaskCreate {"subject":"Tag it","activeForm":"Tagging it"}"#,
            r#"ExitPlanMode {"plan":"Tag it"}"#,
        ] {
            assert_eq!(Activity::of_call(action, true), Some(Activity::Plan(vec!["Tag it".into()])), "{action}");
        }
    }

    #[test]
    fn a_command_is_found_however_it_is_sent() {
        for action in ["git push", r#"run_shell_command {"command":"git push"}"#] {
            assert_eq!(Activity::of_call(action, true), Some(Activity::Command("git push".into())), "{action}");
        }
    }

    #[test]
    fn other_tools_count_only_without_a_shell() {
        let action = r#"cancel_order {"id":7}"#;
        assert_eq!(Activity::of_call(action, true), None);
        assert_eq!(Activity::of_call(action, false), Some(Activity::Command(action.into())));
    }

    #[test]
    fn reading_and_waiting_are_no_activity() {
        for action in ["", "cat deploy.sh", "ls deploy", "sleep 5", r#"Read {"file_path":"deploy.sh"}"#] {
            assert_eq!(Activity::of_call(action, false), None, "{action}");
        }
    }
}
