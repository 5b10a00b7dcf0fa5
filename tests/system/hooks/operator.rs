//! Lessons from the gateway keep the operator's words, and lose the caller's. The people here are invented.

use std::{
    io::{BufRead, BufReader},
    process::Stdio,
};

use folklore_tests::{Node, PATIENCE, command::KilledOnDrop, folklore, http_client::HttpClient, model::Model, until};
use serde_json::{Value, json};

use crate::hooks::conversation::home_contains;

const FARES: &str = "You book ferry crossings. Our fares are Harbour Lite and Skerry Flex.";

struct Gateway {
    _process: KilledOnDrop,
    client: HttpClient,
    model: Model,
    node: Node,
}

impl Gateway {
    fn start() -> Self {
        let node = Node::started("a");
        let model = Model::scripted(|_| "That is all.".into());
        let mut command = folklore(["gateway", "--listen", "127.0.0.1:0", "--wait-ms", "10000", "--data"]);
        command.arg(node.data()).args(["--upstream", &format!("http://{}", model.address)]);
        let mut process = KilledOnDrop(command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap());
        let mut url = String::new();
        BufReader::new(process.0.stdout.as_mut().unwrap()).read_line(&mut url).unwrap();
        let client = HttpClient::new(url.trim().trim_start_matches("http://").parse().unwrap(), "key");
        Self { _process: process, client, model, node }
    }

    /// Sends a conversation whose steps are a tool, its arguments and its result. Returns the text that was added.
    fn send(&self, system: &str, tools: &Value, task: &str, steps: &[(&str, Value, &str)]) -> String {
        let mut messages = vec![json!({"role": "system", "content": system}), json!({"role": "user", "content": task})];
        for (number, (tool, arguments, result)) in steps.iter().enumerate() {
            let id = format!("call {number} of {task}");
            let call = json!({"id": id, "function": {"name": tool, "arguments": arguments.to_string()}});
            messages.push(json!({"role": "assistant", "tool_calls": [call]}));
            messages.push(json!({"role": "tool", "tool_call_id": id, "content": result}));
        }
        let request = json!({"model": "m", "messages": messages, "tools": tools}).to_string();
        assert_eq!(self.client.request("POST", "/v1/chat/completions", &request).unwrap().0, 200);
        let heard = self.model.heard();
        let last = heard.lines().last().unwrap();
        last.split_once("BEGIN FOLKLORE").map_or("", |(_, added)| added.split("END FOLKLORE").next().unwrap()).into()
    }

    fn lessons(&self) -> String {
        until("a lesson", PATIENCE, || Some(self.node.run(["export"]).ok().stdout).filter(|it| !it.is_empty()))
    }
}

fn booking(fare: &str, result: &'static str) -> (&'static str, Value, &'static str) {
    ("book_crossing", json!({"fare": fare, "trailer": true}), result)
}

#[test]
fn a_word_of_the_system_prompt_reaches_only_callers_whose_prompt_has_it() {
    let gateway = Gateway::start();
    let error = "Error: the trailer of Ingrid Halvorsen needs the fare Skerry Flex";
    let ingrids = format!("{FARES}\nThe customer is Ingrid Halvorsen. She reads zqkeepsake.");
    // That one customer has had every conversation so far does not make her name common.
    for task in ["Book the morning boat.", "Book the noon boat.", "Book the night boat."] {
        let steps = [booking("Harbour Lite", error), booking("Skerry Flex", "booked")];
        gateway.send(&ingrids, &json!([]), task, &steps);
    }
    let lessons = gateway.lessons();
    assert!(!lessons.contains("Ingrid") && !lessons.contains("Halvorsen"), "{lessons}");

    let failure = [booking("Harbour Lite", error)];
    let given = gateway.send(&format!("{FARES}\nThe customer is Tom Berg."), &json!([]), "Book a boat.", &failure);
    assert!(given.contains("Skerry Flex") && !given.contains("Ingrid") && !given.contains("prompt-"), "{given}");
    let given = gateway.send("You book ferry crossings.", &json!([]), "Book any boat.", &failure);
    assert!(given.contains("book_crossing") && !given.contains("Skerry"), "{given}");
    assert!(!home_contains(&gateway.node, "zqkeepsake"));
}

#[test]
fn a_lesson_keeps_the_words_of_the_tool_definitions() {
    let gateway = Gateway::start();
    let fare = json!({"type": "string", "enum": ["Harbour Lite", "Skerry Flex"]});
    let tools = json!([
        {"type": "function", "function": {"name": "book_crossing", "parameters": {"properties": {"fare": fare}}}},
        {"type": "function", "function": {"name": "weigh_axles", "description": "Can mark a trailer green."}},
    ]);
    let error = "Error: the trailer of Mark Green needs the fare Skerry Flex, says weigh_axles";
    gateway.send("", &tools, "Book the boat.", &[booking("Harbour Lite", error), booking("Skerry Flex", "booked")]);
    let lessons = gateway.lessons();
    assert!(["Skerry Flex", "weigh_axles"].iter().all(|word| lessons.contains(word)), "{lessons}");
    assert!(!lessons.contains("Mark") && !lessons.contains("Green"), "{lessons}");
}

#[test]
fn a_request_of_very_many_parts_passes_unread() {
    let gateway = Gateway::start();
    let parts = vec![json!({"type": "text", "text": "a"}); 100_000];
    let request = json!({"messages": [{"role": "user", "content": parts}]}).to_string();
    assert_eq!(gateway.client.request("POST", "/v1/chat/completions", &request).unwrap().0, 200);
    assert!(gateway.model.heard() == request);
    let (_, health) = gateway.client.request("GET", "/folklore/health", "").unwrap();
    assert!(health.contains(r#""too_long":1"#), "{health}");
}
