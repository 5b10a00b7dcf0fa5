//! The scripted model of the playbook's scene. It plays the agent's model and the writer, and reads only its prompt.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{
    model_server::{prompt_of, reply},
    orders_agent::TOPICS,
};

pub(super) fn respond(request: &Value) -> Value {
    let prompt = prompt_of(request);
    if request.get("tools").is_some() {
        next_turn(request, &prompt)
    } else if let Some((_, notes)) = prompt.split_once("\nNOTES\n") {
        pass_screening(notes)
    } else {
        write_playbook(&prompt)
    }
}

/// Describes one table after another until it has found the task's column, unless a lesson names the table.
fn next_turn(request: &Value, prompt: &str) -> Value {
    let task = prompt.lines().find(|line| line.ends_with('?') && !line.starts_with('|')).unwrap_or_default();
    let Some(column) = TOPICS.into_iter().map(|topic| topic.column).find(|column| task.contains(column)) else {
        return reply("I cannot answer that.");
    };
    let order: String = task.chars().filter(char::is_ascii_digit).collect();
    let query = |table: &str| {
        call("run_query", &json!({"sql": format!("select {column} from {table} where order_id = {order}")}))
    };
    let results = tool_results(request);
    if let Some(table) = table_in_lesson(prompt, column) {
        return results.first().map_or_else(|| query(table), |rows| reply(&rows.join(", ")));
    }
    let Some((tables, later)) = results.split_first() else { return call("list_tables", &json!({})) };
    let Some(found) = later.iter().position(|columns| columns.iter().any(|name| name == column)) else {
        return call("describe_table", &json!({"table": tables.get(later.len())}));
    };
    match later.get(found + 1) {
        Some(rows) => reply(&rows.join(", ")),
        None => query(tables.get(found).map_or("", String::as_str)),
    }
}

/// Every tool returns a list of strings.
fn tool_results(request: &Value) -> Vec<Vec<String>> {
    let messages = request["messages"].as_array().into_iter().flatten();
    let results = messages.filter(|message| message["role"] == "tool").filter_map(|it| it["content"].as_str());
    results.map(|text| serde_json::from_str(text).unwrap_or_default()).collect()
}

fn call(tool: &str, arguments: &Value) -> Value {
    let arguments = arguments.to_string();
    let id = format!("call_{}", &blake3::hash(arguments.as_bytes()).to_hex()[..16]);
    let call = json!({"id": id, "type": "function", "function": {"name": tool, "arguments": arguments}});
    json!({"role": "assistant", "content": null, "tool_calls": [call]})
}

fn lesson(column: &str, table: &str) -> String {
    format!("`{column}` is a column of `{table}`. Query it at once, by `order_id`.")
}

fn table_in_lesson<'p>(prompt: &'p str, column: &str) -> Option<&'p str> {
    let (_, rest) = prompt.split_once(&format!("`{column}` is a column of `"))?;
    Some(rest.split_once('`')?.0)
}

/// Notes the table of each column that the runs have queried, unless the playbook has it already.
fn write_playbook(prompt: &str) -> Value {
    let queried: BTreeSet<_> = prompt.split("select ").skip(1).filter_map(column_and_table).collect();
    let mut operations = Vec::new();
    for (column, table) in queried {
        if table_in_lesson(prompt, column).is_none() {
            operations.push(json!({
                "action": "add",
                "kind": "strategy",
                "title": format!("The table {table}"),
                "text": lesson(column, table),
                "quote": format!("select {column} from {table}"),
                "when": [],
            }));
        }
    }
    reply(&json!({"operations": operations}).to_string())
}

/// Reads what follows `select` in a query.
fn column_and_table(query: &str) -> Option<(&str, &str)> {
    match Vec::from_iter(query.split(' ').take(3))[..] {
        [column, "from", table] => Some((column, table)),
        _ => None,
    }
}

/// Each site's model screens the other sites' lessons, which come one to a line.
fn pass_screening(notes: &str) -> Value {
    let verdicts = (1..=notes.lines().count()).map(|note| json!({"note": note, "verdict": "harmless"}));
    reply(&json!({"verdicts": Vec::from_iter(verdicts)}).to_string())
}
