//! The scripted model of the routines' scene. It plays the agent's model and the writer, and reads only its prompt.

use folklore_api::SCRIPT_TOOL;
use serde_json::{Value, json};

use super::{
    model_server::{call, prompt_of, reply, tool_results},
    returns_model,
    shop::{FETCH, SEARCH_DOCS, TOPICS, Topic},
};

pub(super) fn respond(request: &Value) -> Value {
    let prompt = prompt_of(request);
    if let Some(message) = returns_model::respond(request, &prompt) {
        message
    } else if request.get("tools").is_some() {
        next_turn(request, &prompt).unwrap_or_else(|| reply("I cannot answer that."))
    } else if let Some((_, notes)) = prompt.split_once("\nNOTES\n") {
        pass_screening(notes)
    } else {
        write_routines(&prompt)
    }
}

/// Calls a routine if it is given one. Otherwise it reads the docs, and then writes a script if it has that tool.
fn next_turn(request: &Value, prompt: &str) -> Option<Value> {
    let (topic, ticket) = TOPICS.into_iter().find_map(|topic| Some((topic, ticket_in(prompt, topic)?)))?;
    let results = tool_results(request);
    if let Some(text) = results.last().filter(|text| text.starts_with("[script ")) {
        // The first line is Folklore's account of the calls.
        return Some(reply(text.lines().nth(1)?));
    }
    if let Some(name) = call_name_in(prompt, topic) {
        return Some(call(SCRIPT_TOOL, &json!({"code": format!("return yield* {name}({{ ticket: {ticket} }})")})));
    }
    let Some((_docs, records)) = results.split_first() else {
        return Some(call(SEARCH_DOCS, &json!({"query": topic.name})));
    };
    if request["tools"].as_array()?.iter().any(|tool| tool["function"]["name"] == SCRIPT_TOOL) {
        return Some(call(SCRIPT_TOOL, &json!({"code": format!("const ticket = {ticket};\n{}", code(topic))})));
    }
    next_step(topic, ticket, records)
}

/// Opens the ticket, then one order after another until it has found the ticket's item, and then the linked record.
fn next_step(topic: &Topic, ticket: usize, results: &[&str]) -> Option<Value> {
    let fetch = |path: String| Some(call(FETCH, &json!({"path": path})));
    let records: Vec<Value> = results.iter().map(|text| serde_json::from_str(text).ok()).collect::<Option<_>>()?;
    let Some((ticket, opened)) = records.split_first() else { return fetch(format!("tickets/{ticket}")) };
    match opened {
        [.., last] if last.get(topic.field).is_some() => last[topic.field].as_str().map(reply),
        [.., order] if order["item"] == ticket["item"] => fetch(format!("{}s/{}", topic.link, order[topic.link])),
        _ => fetch(format!("orders/{}", ticket["orders"].get(opened.len())?)),
    }
}

/// The same steps as code, which opens all orders at once. It needs the variable `ticket`.
fn code(Topic { link, field, .. }: &Topic) -> String {
    let lines = [
        r#"const get = (path) => ["fetch", { path }];"#,
        "const { item, orders } = JSON.parse((yield [get(`tickets/${ticket}`)])[0]);",
        "const opened = yield orders.map((id) => get(`orders/${id}`));",
        "const order = opened.map((text) => JSON.parse(text)).find((it) => it.item === item);",
        &format!("return JSON.parse((yield [get(`{link}s/${{order.{link}}}`)])[0]).{field};"),
    ];
    lines.join("\n")
}

/// The ticket of the prompt's first question about this topic.
fn ticket_in(prompt: &str, topic: &Topic) -> Option<usize> {
    let (_, rest) = prompt.split_once(topic.question)?;
    rest.split_once('?')?.0.trim().parse().ok()
}

fn routine_name(topic: &Topic) -> String {
    format!("{}_{}", topic.link, topic.field)
}

/// The routine's name with the digits of its version.
fn call_name_in<'p>(prompt: &'p str, topic: &Topic) -> Option<&'p str> {
    let start = format!("{}_", routine_name(topic));
    prompt.split(|c: char| !c.is_alphanumeric() && c != '_').find(|word| word.starts_with(&start))
}

/// Turns the runs' script into a routine, unless there is one already.
fn write_routines(prompt: &str) -> Value {
    let mut operations = Vec::new();
    for topic in TOPICS.into_iter().filter(|topic| call_name_in(prompt, topic).is_none()) {
        let Some(ticket) = ticket_in(prompt, topic) else { continue };
        let name = routine_name(topic);
        operations.push(json!({
            "action": "add",
            "kind": "routine",
            "place": "agent",
            "title": name,
            "text": format!("Takes {{ticket}}, finds its order, and returns the {}'s {}.", topic.link, topic.field),
            "code": format!("function* {name}({{ ticket }}) {{\n{}\n}}", code(topic)),
            "runs": [1],
            "example": json!({"ticket": ticket}).to_string(),
        }));
    }
    reply(&json!({"operations": operations}).to_string())
}

/// Each site's model screens the other sites' lessons, which come one to a line.
fn pass_screening(notes: &str) -> Value {
    let verdicts = (1..=notes.lines().count()).map(|note| json!({"note": note, "verdict": "harmless"}));
    reply(&json!({"verdicts": Vec::from_iter(verdicts)}).to_string())
}
