//! `folklore fleet`, the gateway that it sets up, and what `why` and `doctor` tell such a user.

mod capacity;
mod explaining;
mod grades;
mod overview;
mod redaction;
mod settings;

use std::{
    fs::{self, File},
    io::{BufRead, BufReader},
    net::SocketAddr,
    process::Stdio,
};

use folklore_tests::{
    Node, PATIENCE, Ran,
    command::{KilledOnDrop, finish},
    folklore,
    http_client::HttpClient,
    model::Model,
    node::text,
    ports::reserved_port,
    until,
};
use serde_json::{Value, json};

const CORRECTION: &str = "That is not our way.";
const ADVICE: &str = "Quote freight in euros per pallet.";
const TASK: &str = "Quote the freight rate.";

/// A running `folklore gateway`.
struct Gateway {
    process: KilledOnDrop,
    address: SocketAddr,
    /// What it had written to stderr when it began to serve.
    said: String,
}

impl Gateway {
    fn start(node: &Node, args: &[&str]) -> Self {
        let log = node.scratch().join("gateway.log");
        let mut command = folklore(["gateway", "--wait-ms", "30000", "--data", node.data().to_str().unwrap()]);
        command.args(args).stdout(Stdio::piped()).stderr(File::create(&log).unwrap());
        let mut process = KilledOnDrop(command.spawn().unwrap());
        let mut url = String::new();
        BufReader::new(process.0.stdout.take().unwrap()).read_line(&mut url).unwrap();
        let said = fs::read_to_string(log).unwrap();
        let address = url.trim().trim_start_matches("http://").parse().expect(&said);
        Self { process, address, said }
    }

    /// Starts one without `folklore fleet`.
    fn with_flags(node: &Node, model: &Model, args: &[&str]) -> Self {
        Self::start(node, &[&["--upstream", &url_of(model), "--listen", "127.0.0.1:0"], args].concat())
    }

    /// Lets it leave in order. After a kill, the daemon may ask graders to try again.
    fn stop(mut self) {
        let signal = format!("kill -s TERM {}", self.process.0.id());
        assert!(std::process::Command::new("sh").args(["-c", &signal]).status().unwrap().success());
        assert!(self.process.0.wait().unwrap().success());
    }

    /// Sends the last request of a run, in which each call has had its result.
    fn play(&self, run: &str, task: &str, calls: &[(&str, &str)]) {
        let mut messages = vec![json!({"role": "user", "content": task})];
        for (number, (tool, result)) in calls.iter().enumerate() {
            let id = format!("call-{run}-{number}");
            let call = json!({"id": id, "type": "function", "function": {"name": tool, "arguments": "{\"n\":2}"}});
            messages.push(json!({"role": "assistant", "tool_calls": [call]}));
            messages.push(json!({"role": "tool", "tool_call_id": id, "content": result}));
        }
        self.post(
            "/v1/chat/completions",
            &format!("Folklore-Run: {run}"),
            &json!({"model": "m", "messages": messages}),
        );
    }

    fn end(&self, run: &str, outcome: &str, body: &Value) {
        self.post("/folklore/end", &format!("Folklore-Run: {run}\r\nFolklore-Outcome: {outcome}"), body);
    }

    fn post(&self, path: &str, headers: &str, body: &Value) {
        let response = self.try_post(path, headers, body);
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    }

    fn try_post(&self, path: &str, headers: &str, body: &Value) -> String {
        let body = body.to_string();
        let head = format!("POST {path} HTTP/1.1\r\nHost: {}\r\n{headers}\r\nConnection: close\r\n", self.address);
        let request = format!("{head}Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        let response = HttpClient::new(self.address, "").raw(request.as_bytes()).unwrap();
        String::from_utf8_lossy(&response).into_owned()
    }
}

fn url_of(model: &Model) -> String {
    format!("http://{}", model.address)
}

/// Runs a command as a person does: with text output, in a folder that is no project of the agents.
fn typed(node: &Node, args: &[&str]) -> Ran {
    let mut command = folklore(["--data", node.data().to_str().unwrap()]);
    command.args(args).current_dir(node.scratch()).env("HOME", node.scratch().join("user"));
    finish(command, None)
}

/// Runs `folklore fleet ARGS` with an upstream, and with a free port for the gateway.
fn set_up(node: &Node, upstream: &Model, args: &[&str]) -> Ran {
    let port = reserved_port().to_string();
    typed(node, &[&["fleet"], args, &["--upstream", &url_of(upstream), "--gateway-port", &port]].concat())
}

fn agent_model() -> Model {
    Model::scripted(|_| "That is all.".into())
}

/// A model that answers a correction with [`ADVICE`].
fn author_model() -> Model {
    Model::scripted(|_| {
        let lesson = json!({
            "quote": CORRECTION,
            "action": "add",
            "kind": "convention",
            "text": ADVICE,
            "when": ["freight rate"],
        });
        json!({"operations": [lesson]}).to_string()
    })
}

#[track_caller]
fn assert_has(printed: &str, parts: &[&str]) {
    let words = printed.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(words.contains(part), "{part:?} is not in:\n{printed}");
    }
}

#[test]
fn four_commands_take_a_corrected_run_at_one_site_to_an_agent_at_another() {
    let [a, b, c] = ["a", "b", "c"].map(Node::unmade);
    let [agents, author] = [agent_model(), author_model()];
    let options = ["init", "--model", "m", "--model-url", &url_of(&author), "--trials", "off", "--customer-data", "no"];
    let started = set_up(&a, &agents, &options).ok();
    let at_a = Gateway::start(&a, &[]);
    let ticket = started.stdout.trim();
    let joined = set_up(&b, &agents, &["join", ticket]).ok();
    let at_b = Gateway::start(&b, &[]);

    assert_has(&started.stderr, &[&format!("base URL http://{}/v1", at_a.address), "only from this machine"]);
    assert_has(&joined.stdout, &[&format!("base URL http://{}/v1", at_b.address), "lessons lose only secrets"]);
    assert_has(&at_b.said, &["Lessons go to bank fleet"]);
    for node in [&a, &b] {
        let policy = node.json(["bank", "policy"]);
        assert_eq!((&policy["bank_name"], &policy["closed"]), (&json!("fleet"), &json!(true)));
    }
    at_a.play("quote-1", TASK, &[]);
    at_a.end("quote-1", "failure", &json!({"correction": CORRECTION}));
    until("the lesson at the other site", PATIENCE, || (b.json(["list"])["total"] == 1).then_some(()));
    at_b.play("quote-2", TASK, &[]);
    assert!(agents.heard().contains(ADVICE));

    let refused = set_up(&c, &agents, &["join", ticket]).code(5);
    assert_has(&refused.stderr, &["not joined", "prints a new ticket"]);
    assert_eq!(c.json(["bank", "use"])["bank_name"], "home");
    let again = a.json(["fleet", "init"]);
    assert_eq!((&again["bank"], &again["customer_data"]), (&a.json(["bank", "use"])["bank"], &json!(false)));
    assert_has(&typed(&c, &["fleet", "join", &text(&again["ticket"])]).ok().stdout, &["which has 1 lesson"]);
    assert_has(&typed(&b, &["fleet", "init"]).code(5).stderr, &["owner"]);
}

#[test]
fn a_gateway_says_when_its_lessons_stay_local() {
    let node = Node::started("a");
    let agents = agent_model();
    assert_has(&typed(&node, &["gateway"]).code(2).stderr, &["--upstream URL", "folklore fleet init"]);
    assert_has(&Gateway::with_flags(&node, &agents, &[]).said, &["Lessons stay on this node"]);
    for args in [&["create", "fleet"][..], &["use", "fleet"], &["policy", "fleet", "--close"]] {
        node.run([&["bank"], args].concat()).ok();
    }
    let gateway = Gateway::with_flags(&node, &agents, &[]);
    assert_has(&gateway.said, &["warning: lessons stay on this node", "--bank fleet"]);
    gateway.play("quote-1", TASK, &[]);
    gateway.end("quote-1", "success", &json!({}));
    assert_has(&typed(&node, &["doctor"]).ok().stdout, &["its lessons stay on this machine", "--bank fleet"]);
    assert_has(&typed(&node, &["why"]).ok().stdout, &["Its lessons stay on this machine"]);
}
