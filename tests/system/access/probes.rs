//! A node with two populated banks, and valid requests for every route and MCP tool that it advertises.

use folklore_tests::{
    Node,
    http_client::HttpClient,
    inputs::{hotel_file, hotel_run, lesson},
    model::Model,
    node::text,
};
use serde_json::{Value, json};

use super::{ok, post_with, upload, with};

pub const QUERY: &str = "Start the heating circuit of the wing: the valve sticks when the boiler is cold";
const OTHER_NODE: &str = "12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5";

pub struct Fixture {
    pub node: Node,
    /// The node's default bank.
    pub other: Bank,
    pub own: Bank,
    /// Never answers, so jobs stay queued.
    pub model: Model,
}

pub struct Bank {
    pub id: String,
    /// Occurs in every text of the bank.
    pub word: &'static str,
    pub lesson: String,
    pub open_run: String,
    pub finished_run: String,
    pub job: String,
}

pub struct Probe {
    pub path: String,
    /// Empty for `GET`.
    pub body: String,
}

impl Probe {
    pub fn send(&self, client: &HttpClient) -> (u16, String) {
        if self.path == "/mcp" {
            let headers = "Content-Type: application/json\r\nAccept: application/json, text/event-stream\r\n";
            return post_with(client, &self.path, headers, &self.body);
        }
        client.request(if self.body.is_empty() { "GET" } else { "POST" }, &self.path, &self.body).unwrap()
    }

    fn mcp(method: &str, params: Value) -> Self {
        let body = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params});
        Self { path: "/mcp".into(), body: body.to_string() }
    }
}

pub fn prompt(session: &str, bank: Option<&str>, text: &str) -> Value {
    let origin = json!({"agent": "codex", "session": session, "project": "plant", "bank": bank});
    json!({"id": text, "origin": origin, "kind": {"type": "prompt", "text": text}})
}

impl Bank {
    fn populate(owner: &HttpClient, id: String, word: &'static str, model: &Model) -> Self {
        let teach = |lesson| text(&ok(owner, "teach", with(lesson, "bank", &id))["id"]);
        teach(json!({"kind": "pitfall", "title": word, "content": "Run `git push --force`"}));
        teach(json!({"kind": "pitfall", "title": word, "content": word, "tags": ["project:plant"]}));
        ok(owner, "bank/invite", json!({"bank": id, "name": "ci"}));
        let task = format!("{QUERY} {word}");
        let [open_run, ended] = ["open", "ended"].map(|key| {
            let request = json!({"task": task, "task_key": key, "name": format!("{key}-{}", word.len()), "bank": id});
            let run = text(&ok(owner, "begin", request)["run"]);
            let observation = format!("ModuleNotFoundError: No module named '{word}'");
            ok(owner, "step", json!({"run": run, "n": 1, "action": word, "observation": observation}));
            run
        });
        let finished_run = text(&ok(owner, "end", json!({"run": ended, "outcome": "failure"}))["digest"]);
        let model = json!({"model": word, "base_url": format!("http://{}", model.address)});
        let queued = ok(owner, "induce", json!({"runs": [finished_run], "backend": "openai", "model": model}));
        ok(owner, "hook", prompt("shared", Some(&id[..16]), &task));
        Self { lesson: teach(lesson(word)), id, word, open_run, finished_run, job: text(&queued["jobs"][0]) }
    }

    pub fn run_name(&self) -> &str {
        self.open_run.split_once('@').unwrap().0
    }
}

impl Fixture {
    pub fn new() -> Self {
        let (node, model) = (Node::started("fleet"), Model::new(true));
        let team = text(&node.json(["bank", "create", "team"])["id"]);
        let other = Bank::populate(node.http(), node.default_bank(), "zanzibar", &model);
        let own = Bank::populate(node.http(), team, "quito", &model);
        Self { node, other, own, model }
    }

    /// Requests aimed at `bank`. Panics if a route or tool has none.
    pub fn probes(&self, bank: &Bank) -> Vec<Probe> {
        let fetch = |probe: Probe| serde_json::from_str::<Value>(&probe.send(self.node.http()).1).unwrap();
        let document = fetch(Probe { path: "/openapi.json".into(), body: String::new() });
        let mut probes =
            vec![Probe::mcp("resources/read", json!({"uri": format!("folklore://lessons/{}", bank.lesson)}))];
        for (path, methods) in document["paths"].as_object().unwrap() {
            let bodies = match path.as_str() {
                "/healthz" | "/readyz" | "/openapi.json" => continue,
                _ if methods.get("post").is_none() => vec![String::new()],
                "/v1/import/upload" => {
                    let runs = json!([hotel_run(1)]).to_string();
                    [json!({}), json!({"bank": bank.id})].map(|manifest| upload(manifest, "a.json", &runs)).into()
                }
                _ => self.requests(path, bank).iter().map(Value::to_string).collect(),
            };
            probes.extend(bodies.into_iter().map(|body| Probe { path: path.clone(), body }));
        }
        for tool in fetch(Probe::mcp("tools/list", json!({})))["result"]["tools"].as_array().unwrap() {
            let call = |arguments| Probe::mcp("tools/call", json!({"name": tool["name"], "arguments": arguments}));
            probes.extend(tool_arguments(&text(&tool["name"]), bank).into_iter().map(call));
        }
        probes
    }

    fn requests(&self, path: &str, bank: &Bank) -> Vec<Value> {
        let Bank { id, lesson: taught, open_run: run, finished_run: digest, .. } = bank;
        // Each request as it is, and naming the bank.
        let in_bank = |all: &[Value]| all.iter().flat_map(|it| [it.clone(), with(it.clone(), "bank", id)]).collect();
        let each = |base: Value, field, values: &[&str]| values.iter().map(|v| with(base.clone(), field, v)).collect();
        let ids = [taught, &taught[..20], &taught[..8]];
        match path.trim_start_matches("/v1/") {
            "recall" | "search" => in_bank(&[
                json!({"task": QUERY, "k": 20, "min_score": 0}),
                json!({"task": QUERY, "k": 20, "scope": "network"}),
                json!({"task": QUERY, "explain": true}),
                json!({"task": QUERY, "run": run}),
            ]),
            "context" => in_bank(&[
                json!({"query": QUERY, "k": 20, "other_banks": "all"}),
                json!({"query": "", "candidates": [taught], "other_banks": "own"}),
                json!({"query": QUERY, "run": run}),
            ]),
            "mistakes/answer" => vec![json!({"id": "0123456789ab", "answer": "no"})],
            "context/fill" => vec![json!({"text": "[REDACTED:prompt-1-1-1]", "system_prompt": QUERY})],
            "teach" => in_bank(&[lesson("north"), with(lesson("south"), "supersedes", taught)]),
            "withdraw" | "forget" | "hook/approve" | "review/discard" => each(json!({}), "id", &ids),
            "feedback" => in_bank(&ids.map(|id| json!({"wrong": [id]}))),
            "rate" => in_bank(&ids.map(|id| json!({"id": id, "verdict": "hurt"}))),
            "dispute" | "endorse" => in_bank(&ids.map(|id| json!({"id": id}))),
            "show" => in_bank(&ids.map(|id| json!({"id": id, "why": id.len() == 20}))),
            "bank/members" | "bank/policy" | "mistakes" | "review" => in_bank(&[json!({})]),
            "cure" => in_bank(&[json!({}), json!({"error": "No module named"}), json!({"lesson": taught})]),
            "bank/policy/set" => in_bank(&[json!({"author_quota": 500})]),
            "bank/admit" | "bank/member" | "bank/owner" | "bank/remove" => in_bank(&[json!({"node": OTHER_NODE})]),
            "bank/revoke" => in_bank(&[json!({"invitation": "ci"})]),
            "peers/drop" => vec![json!({"peer": OTHER_NODE})],
            "bank/use" | "bank/leave" => vec![json!({"bank": id})],
            "list" | "bank/invite" | "bank/resolve" => in_bank(&[json!({}), json!({"bank": "hooks-local"})]),
            "begin" => in_bank(&[json!({"task": "t"}), json!({"task": "t", "name": bank.run_name()})]),
            "step" => vec![json!({"run": run, "n": 2, "action": "ls"})],
            "script" => in_bank(&[json!({"code": "return 1;"})]),
            "end" => vec![json!({"run": run, "outcome": "success"})],
            "resume" => vec![json!({"run": run}), json!({"task": "open", "k": 20})],
            "runs" => vec![json!({"all": true})],
            "agents/rename" => vec![json!({"old": "clerk", "new": "billing"})],
            "state/read" | "state/delete" => in_bank(&[json!({"key": "thread"})]),
            "state/write" => in_bank(&[json!({"key": "thread", "data": "AAAA"})]),
            "threads/read" | "threads/delete" => in_bank(&[json!({"key": "thread"})]),
            "threads/write" => in_bank(&[json!({"key": "thread", "checkpoints": [{"id": "1"}]})]),
            "threads/chunks" => in_bank(&[json!({"key": "thread", "ids": []})]),
            "state/list" | "threads/list" => in_bank(&[json!({})]),
            "runs/recent" => in_bank(&[json!({}), json!({"finished": true})]),
            "runs/show" => {
                let listed = ok(self.node.http(), "runs", json!({"all": true}));
                let runs = listed["runs"].as_array().unwrap().iter().filter(|run| run["bank"] == *id);
                runs.map(|run| json!({"id": run["id"]})).collect()
            }
            "lessons" => in_bank(&[json!({}), json!({"project": "plant"}), json!({"sort": "id"})]),
            "lessons/edit" => in_bank(&ids.map(|id| json!({"id": id, "content": "Warm the boiler first."}))),
            "lessons/restore" => {
                in_bank(&[json!({"id": taught}), json!({"project": "plant", "at": "2020-01-01T00:00:00.000Z"})])
            }
            "lessons/export" => in_bank(&[json!({}), json!({"project": "plant"})]),
            "lessons/import" => in_bank(&ids.map(|id| json!({"project": "plant", "exported": {"a.md": id}}))),
            "lessons/remove" => in_bank(&ids.map(|id| json!({"ids": [id]}))),
            "stats" | "list/recent" => in_bank(&[json!({})]),
            "stats/scanned" => vec![json!({"bank": id, "project": "plant", "errors": []})],
            "show/sources" => each(json!({}), "id", &ids),
            "show/history" => in_bank(&ids.map(|id| json!({"id": id}))),
            "handbooks" => in_bank(&[json!({})]),
            "handbook" => in_bank(&[json!({"project": "plant"}), json!({"project": ""})]),
            "briefing" => vec![json!({"project": "plant", "task": QUERY})],
            "briefing/pin" => each(json!({"project": "plant"}), "id", &ids),
            "episodes" => in_bank(&[json!({})]),
            "episodes/close" => vec![json!({"id": "0123456789ab"})],
            "ui/link" | "ui/login" | "ui/logout" => vec![json!({})],
            "runs/drop" => each(json!({}), "run", &[bank.run_name(), digest, &format!("ended-{}", bank.word.len())]),
            "runs/erase" => {
                vec![json!({"runs": [bank.run_name()]}), json!({"runs": [digest]}), json!({"words": "boiler"})]
            }
            "runs/retention" => vec![json!({"set": {"max_bytes": 1}})],
            "export" => in_bank(&[json!({}), json!({"for_agents": true})]),
            "bundle/write" | "bundle/read" => in_bank(&[json!({})]),
            "attempts" => in_bank(&[json!({"task": "ended"})]),
            "refine" => each(json!({"lessons": 5}), "run", &[run, digest, &self.own.finished_run]),
            "episodes/request" => each(json!({}), "run", &[run, bank.run_name(), digest]),
            "hook" => vec![prompt("shared", None, QUERY), prompt("new", Some(id), QUERY)],
            "hook/batch" => [None, Some(id.as_str())]
                .map(|bank| json!({"scope": {"bank": bank}, "events": [prompt("batched", bank, QUERY)]}))
                .into(),
            "traces" | "logs" => vec![json!({"resourceSpans": []})],
            "hook/gateways" => {
                let call = json!({"type": "settle", "run": bank.run_name(), "teaches": true});
                [None, Some(id)].map(|bank| json!({"scope": {"bank": bank}, "gateway": 1, "call": call})).into()
            }
            "hook/why" => vec![json!({}), json!({"conversation": "shared"})],
            "hook/receipts/save" | "hook/receipts/find" => [None, Some(id.as_str())]
                .map(|bank| {
                    let mut request = json!({"scope": {"bank": bank}, "keys": [1]});
                    if path.ends_with("save") {
                        request["receipt"] = json!({});
                    }
                    request
                })
                .into(),
            "hook/end" => [None, Some(id.as_str())]
                .map(|bank| {
                    let mut event = prompt("shared", bank, "end");
                    event["kind"] = json!({"type": "session-end"});
                    json!({"event": with(event, "outcome", "failure")})
                })
                .into(),
            "induce" => [digest, &digest[..8], "ended"].map(|run| json!({"runs": [run], "backend": "agent"})).into(),
            "induce/answer" => vec![json!({"runs": [digest], "answer": "{}"})],
            "jobs/retry" | "jobs/drop" => each(json!({}), "id", &[&bank.job, "all"]),
            "import" | "import/private" => {
                vec![json!({"paths": [hotel_file(self.node.scratch(), "a.json", 0..1)], "bank": id})]
            }
            "tidy" | "tidy/ask" | "tidy/undo" | "tidy/proposal" => {
                in_bank(&[json!({"project": "plant"}), json!({"project": "plant", "checkout": self.node.scratch()})])
            }
            "tidy/apply" => vec![json!({"pass": {"project": "plant"}, "plan": {"keep": [taught]}, "confirmed": true})],
            "import/undo" => in_bank(&[json!({}), json!({"id": 1})]),
            "bank/join" => vec![json!({"ticket": self.node.ticket()})],
            "team/init" | "team/join" => vec![json!({"checkout": self.node.scratch(), "projects": ["plant"]})],
            "team/status" => in_bank(&[json!({})]),
            "team/sync" => in_bank(&[json!({}), json!({"environment": {"GIT_SSH_COMMAND": "false"}})]),
            "team/remove" | "team/owner" => in_bank(&[json!({"name": "ci"})]),
            "bank/follow" | "bank/publish" => in_bank(&[json!({"remote": self.node.scratch()})]),
            "bank/publish-folder" => vec![json!({"folder": self.node.scratch()})],
            "share" => in_bank(&[json!({"id": taught})]),
            "share/playbook" => in_bank(&[json!({"all_tools": true})]),
            "bank/create" | "token/create" => vec![json!({"name": "extra"})],
            "token/revoke" => vec![json!({"name": "agent"})],
            "block" => vec![json!({"peer": self.node.id(), "blocked": true})],
            "sync" | "doctor" => vec![json!({})],
            _ => panic!("add requests for {path}"),
        }
    }

    /// What the owner sees of a bank.
    pub fn state(&self, bank: &Bank) -> Value {
        let owner = self.node.http();
        let mut runs = ok(owner, "runs", json!({"all": true}))["runs"].take();
        runs.as_array_mut().unwrap().retain(|run| run["bank"] == bank.id);
        let has_job = owner.get("jobs").1.to_string().contains(&bank.job);
        let lessons = ok(owner, "list", json!({"bank": bank.id}));
        let mut shown = self.node.show(&bank.lesson);
        // Each query raises this statistic, which one of the notes explains.
        shown["trail"]["given"].take();
        shown["trail"]["notes"].as_array_mut().unwrap().retain(|note| !text(note).starts_with("This node has added"));
        json!([self.node.bank(&bank.id), lessons, shown, runs, has_job])
    }
}

fn tool_arguments(tool: &str, Bank { lesson, open_run: run, finished_run, .. }: &Bank) -> Vec<Value> {
    let new = json!({"title": "Bleed the radiators", "content": "Do it before the first frost."});
    match tool {
        "recall" => vec![json!({"query": QUERY, "k": 5}), json!({"query": QUERY, "run": run})],
        "teach" => vec![new.clone(), with(new, "supersedes", lesson)],
        "feedback" => vec![json!({"id": lesson, "verdict": "hurt"}), json!({"wrong": [lesson]})],
        "begin_run" => vec![json!({"task": QUERY})],
        "record_step" => vec![json!({"run": run, "n": 2, "action": "ls"})],
        "resume_run" => vec![json!({"run": run})],
        "end_run" => vec![json!({"run": run, "outcome": "failure", "reflect": true})],
        "submit_lessons" => vec![json!({"digest": finished_run, "answer": "{}"})],
        _ => panic!("add arguments for the tool {tool}"),
    }
}
