//! The histories that browser-use 0.x writes with `save_history` or `save_to_file`.
//!
//! Each document is one run: `{history[{model_output{action[]}, result[], state{interacted_element[]}, state_message}]}`.
//! The three lists are parallel. Only `state_message`, the step's prompt, has the task and the page.
//!
//! The verdicts in a history are a model's opinions. They label nothing, so that `--outcomes` can.

use super::{
    page::{Page, implicit_role},
    prelude::*,
    steps::{Status, action, element},
};

pub(super) const FORMAT: Format = Format {
    name: "browser-use",
    shape: "{history[{model_output{action}, result, state, state_message}]}, one document a run",
    gives: Gives::Runs,
    from_description: true,
    detect: Detect::Fields(|item| {
        let history = item.raw("history").and_then(|raw| decode::<Value>(raw.as_bytes()).ok()).unwrap_or_default();
        ["model_output", "result", "state"].iter().all(|name| history[0].get(name).is_some())
    }),
    read: Read::Run(parse),
};

#[derive(Deserialize)]
struct Document {
    history: Vec<Value>,
}

fn parse(bytes: &[u8], _file: &str) -> Parsed<Run> {
    let Document { history } = decode(bytes)?;
    let mut chat = Chat::verbatim();
    // The actions that open the first page have no prompt.
    let mut last_request = history.iter().find_map(request).unwrap_or_default();
    chat.user(last_request);
    for (at, item) in history.iter().enumerate() {
        if let Some(request) = request(item).filter(|request| *request != last_request) {
            chat.user(request);
            last_request = request;
        }
        let change = history.get(at + 1).map(|next| page_change(item, next)).unwrap_or_default();
        read_item(item, &change, &mut chat);
    }
    let (task, steps) = chat.finish();
    if steps.is_empty() {
        return Err("its history has no steps".into());
    }
    Ok(Run { outcome: unlabelled(history.last().and_then(reported_failure)), ..new_run(task, steps) })
}

/// The user's latest request.
fn request(item: &Value) -> Option<&str> {
    let all = element(string(item, &["state_message"]), "user_request")?;
    match all.rfind("<follow_up_user_request>") {
        Some(start) => element(&all[start..], "follow_up_user_request"),
        None => Some(all),
    }
}

fn page(item: &Value) -> Page {
    let state = element(string(item, &["state_message"]), "browser_state").unwrap_or_default();
    Page::read(state.lines().filter(|line| !line.starts_with("<page_")))
}

/// Adds the actions that ran. Those after an error or a change of page are skipped, and have no result.
fn read_item(item: &Value, page_change: &str, chat: &mut Chat) {
    let output = &item["model_output"];
    // Early versions nest the notes.
    let notes = output.get("current_state").unwrap_or(output);
    for name in ["thinking", "evaluation_previous_goal", "memory", "next_goal"] {
        chat.think(string(notes, &[name]));
    }
    let results = list(&item["result"]);
    for (at, result) in results.iter().enumerate() {
        let error = string(result, &["error"]);
        let content = string(result, &["extracted_content", "long_term_memory"]);
        if result["is_done"] == true && error.is_empty() {
            chat.say(content);
            chat.flush();
            continue;
        }
        let mut text = error.to_owned();
        join(&mut text, content);
        if at + 1 == results.len() {
            join(&mut text, page_change);
        }
        match named_action(item, at) {
            Some(call) => chat.add_step(call, Status::Exited(i64::from(!error.is_empty())).mark(&text)),
            None => chat.observe(&text),
        }
    }
}

/// An item's action, with the role and label of its element in place of the index.
fn named_action(item: &Value, at: usize) -> Option<String> {
    let call = list(&item["model_output"]["action"]).get(at)?.as_object()?;
    let (tool, arguments) = call.iter().find(|(_, arguments)| !arguments.is_null())?;
    let recorded = &item["state"]["interacted_element"][at];
    let name = integer(&arguments["index"]).and_then(|index| element_name(recorded, &page(item), index));
    let mut arguments = arguments.clone();
    if let (Some(name), Some(fields)) = (name, arguments.as_object_mut()) {
        fields.remove("index");
        fields.insert("element".into(), name.into());
    }
    Some(action(tool, &arguments))
}

/// `None` for an element without a label, which only its index tells from others.
fn element_name(recorded: &Value, page: &Page, index: i64) -> Option<String> {
    let attributes = &recorded["attributes"];
    let tag = string(recorded, &["node_name", "tag_name"]).to_lowercase();
    let role = attributes["role"].as_str().unwrap_or(implicit_role(&tag, string(attributes, &["type"])));
    let named = |label: &str| (!label.trim().is_empty()).then(|| format!("{role} '{}'", super::brief(label)));
    let listed = || page.name_of(&index.to_string()).filter(|name| name.ends_with('\'')).map(String::from);
    named(string(recorded, &["ax_name"]))
        .or_else(listed)
        .or_else(|| named(string(attributes, &["aria-label", "placeholder", "title", "alt", "name"])))
}

/// The address and the lines that are new in the next item's page.
fn page_change(item: &Value, next: &Value) -> String {
    let mut change = String::new();
    let url = string(&next["state"], &["url"]);
    if !url.is_empty() && item["state"]["url"] != url {
        change = format!("Now at {url}");
    }
    if !string(next, &["state_message"]).is_empty() {
        join(&mut change, &page(next).change_from(Some(&page(item))));
    }
    change
}

fn reported_failure(last_item: &Value) -> Option<String> {
    let result = list(&last_item["result"]).last()?;
    let judgement = &result["judgement"];
    if judgement["verdict"] == false {
        return Some(format!("its judge reported a failure: {}", string(judgement, &["failure_reason", "reasoning"])));
    }
    (result["success"] == false).then(|| "the agent reported a failure".into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn item(page: &str, actions: Value, result: Value) -> Value {
        let prompt = format!("<user_request>\nFind it\n</user_request>\n<browser_state>\n{page}\n</browser_state>");
        json!({"model_output": {"action": actions}, "result": [result], "state": {}, "state_message": prompt})
    }

    fn run(history: &[Value]) -> Run {
        parse(json!({"history": history}).to_string().as_bytes(), "").unwrap()
    }

    #[test]
    fn a_step_names_its_element_and_shows_what_changed() {
        let click = json!({"click": {"index": 3}});
        let mut typing = item("[3]<a />\n\tGo", json!([{"input": {"index": 2}}, click]), json!({"error": "hidden"}));
        typing["state"]["interacted_element"] = json!([{"node_name": "INPUT", "ax_name": "Title"}]);
        let done = json!({"is_done": true, "success": false, "extracted_content": "None."});
        let run = run(&[
            typing,
            item("[3]<a />\n\tGo", json!([click]), json!({})),
            item("*[9]<a />\n\tGo\n0 records", json!([{"done": {}}]), done),
        ]);
        let steps: Vec<_> = run.steps.iter().map(|step| [&step.action, &step.observation]).collect();
        let expected = [
            [
                r#"input {"element":"textbox 'Title'"}"#,
                "<returncode>1</returncode>\nhidden\nThe page's elements are as before.",
            ],
            [r#"click {"element":"link 'Go'"}"#, "New on the page:\n0 records"],
            ["respond: None.", ""],
        ];
        assert_eq!(steps, expected);
        assert_eq!(run.outcome, unlabelled(Some("the agent reported a failure".into())));
    }

    #[test]
    fn items_without_a_prompt_or_a_reply_stay_in_the_run() {
        let opening = json!({"model_output": {"action": [{"navigate": {}}]}, "result": [{}]});
        let run = run(&[opening, item("", Value::Null, json!({"error": "invalid reply"}))]);
        assert_eq!((run.task.as_str(), run.steps.len()), ("Find it", 2));
        assert_eq!(run.steps[1].observation, "invalid reply");
    }
}
