//! The stdio MCP server as a process: where it is started, with which environment, and how long it lives.

use std::{
    ffi::OsStr,
    fs,
    io::{BufRead, BufReader, Lines, Write},
    path::{Path, PathBuf},
    process::{ChildStdout, Command, Stdio},
};

use folklore_tests::{
    Node,
    command::{KilledOnDrop, bare, finish},
    files::{copy, symlink},
    folklore,
    inputs::write,
    node::text,
    program::program,
};
use serde_json::{Value, json};

const TURNED_OFF: &str = "turned Folklore off";

/// A client of protocol 2025-06-18.
pub struct Client {
    server: KilledOnDrop,
    lines: Lines<BufReader<ChildStdout>>,
    /// The answer to `roots/list`. Without one, the client answers with an error.
    roots: Option<Vec<String>>,
}

impl Client {
    pub fn start(mut command: Command, capabilities: Value) -> Self {
        let mut server = KilledOnDrop(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap());
        let lines = BufReader::new(server.0.stdout.take().unwrap()).lines();
        let mut client = Self { server, lines, roots: None };
        let info = json!({"name": "test", "version": "1"});
        let hello = json!({"protocolVersion": "2025-06-18", "capabilities": capabilities, "clientInfo": info});
        client.request("initialize", hello);
        client.send(json!({"method": "notifications/initialized"}));
        client
    }

    fn send(&self, mut message: Value) {
        message["jsonrpc"] = "2.0".into();
        writeln!(self.server.0.stdin.as_ref().unwrap(), "{message}").unwrap();
    }

    fn request(&mut self, method: &str, params: Value) -> Value {
        self.send(json!({"id": 1, "method": method, "params": params}));
        loop {
            let message: Value = serde_json::from_str(&self.lines.next().unwrap().unwrap()).unwrap();
            if message["method"] != "roots/list" {
                return message;
            }
            let roots = self.roots.as_ref().map(|uris| uris.iter().map(|uri| json!({"uri": uri})).collect::<Value>());
            self.send(match roots {
                Some(roots) => json!({"id": message["id"], "result": {"roots": roots}}),
                None => json!({"id": message["id"], "error": {"code": -32601, "message": "not now"}}),
            });
        }
    }

    pub fn call(&mut self, name: &str, arguments: Value) -> String {
        text(&self.request("tools/call", json!({"name": name, "arguments": arguments}))["result"]["content"][0]["text"])
    }

    fn teach(&mut self) -> String {
        self.call("teach", json!({"title": "Rotate nginx logs", "content": "Send USR1 after moving the file."}))
    }
}

/// A server that starts in `/`.
pub fn server(program: impl AsRef<OsStr>, node: &Node) -> Command {
    let mut command = Command::new(program);
    bare(&mut command);
    command.arg("--data").arg(node.data()).arg("mcp").current_dir("/");
    command
}

fn excluded_folder(node: &Node) -> PathBuf {
    let folder = node.scratch().join("client work");
    fs::create_dir(&folder).unwrap();
    write(&folder, ".folklore-ignore", b"");
    folder
}

fn uri(folder: &Path) -> String {
    format!("file://{}", folder.display()).replace(' ', "%20")
}

#[test]
fn an_excluded_root_turns_the_server_off_for_as_long_as_it_is_open() {
    let node = Node::new("roots");
    let excluded = excluded_folder(&node);
    let mut client = Client::start(server(program(), &node), json!({"roots": {}}));
    let open = uri(node.scratch());
    for roots in [Some(vec![excluded.display().to_string()]), Some(vec![open.clone(), uri(&excluded)]), None] {
        client.roots = roots;
        assert!(client.teach().contains(TURNED_OFF), "{:?}", client.roots);
    }
    let resource = client.request("resources/read", json!({"uri": "folklore://lessons/bafkr4iexampleid"}));
    assert!(text(&resource["error"]["message"]).contains(TURNED_OFF));
    assert!(!node.data().join("daemon.log").exists());
    client.roots = Some(vec![open]);
    assert!(client.teach().starts_with("Saved"));
}

#[test]
fn an_excluded_folder_is_also_known_from_a_variable_a_flag_or_the_working_directory() {
    let node = Node::new("variables");
    let excluded = excluded_folder(&node);
    let mut servers = [(); 4].map(|()| server(program(), &node));
    servers[0].env("CLAUDE_PROJECT_DIR", &excluded);
    servers[1].env("WORKSPACE_FOLDER_PATHS", format!("{},{}", node.scratch().display(), excluded.display()));
    servers[2].arg("--project").arg(&excluded);
    servers[3].current_dir(&excluded);
    for command in servers {
        assert!(Client::start(command, json!({})).teach().contains(TURNED_OFF));
    }
    assert!(!node.data().join("daemon.log").exists());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn a_server_starts_the_daemon_after_its_program_was_upgraded() {
    let node = Node::new("upgraded");
    let [old, new, link] = ["1.0", "2.0", "folklore"].map(|name| node.scratch().join(name));
    copy(program(), &old);
    symlink(&old, &link).unwrap();
    let mut client = Client::start(server(&link, &node), json!({}));
    let mut started_program = || {
        assert!(client.teach().contains("in bank"));
        let program = fs::read_link(format!("/proc/{}/exe", node.json(["status"])["pid"])).unwrap();
        node.run(["down"]).ok();
        program
    };
    copy(program(), &new);
    fs::rename(&new, &old).unwrap();
    assert_eq!(started_program(), old, "the file was replaced");
    fs::rename(&old, &new).unwrap();
    fs::remove_file(&link).unwrap();
    symlink(&new, &link).unwrap();
    assert_eq!(started_program(), new, "the link was moved");
}

#[test]
fn recall_says_how_many_lessons_did_not_fit() {
    let node = Node::started("long");
    let lesson = |n| {
        let content = format!("vacuum table t{n} ").repeat(400);
        json!({"kind": "strategy", "title": format!("Tune vacuum {n}"), "task": "tune vacuum", "content": content})
    };
    let lessons: Vec<_> = (0..5).map(|n| lesson(n).to_string()).collect();
    node.run(["import".as_ref(), write(node.scratch(), "l.jsonl", lessons.join("\n").as_bytes()).as_os_str()]).ok();
    let mut client = Client::start(server(program(), &node), json!({}));
    let all = client.call("recall", json!({"query": "tune vacuum", "k": 5}));
    assert_eq!(all.matches("\n[baf").count(), 1);
    assert!(all.contains("END FOLKLORE\nLeft out for lack of room: 4 more"), "{all}");
    assert!(client.call("recall", json!({"query": "tune vacuum"})).ends_with("END FOLKLORE"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn a_daemon_that_a_server_started_gets_the_users_keys_from_the_first_command_that_has_them() {
    let node = Node::new("keyless");
    let mut client = Client::start(server(program(), &node), json!({}));
    client.teach();
    let pid_with = |variable: &str, value: &str| {
        let mut status = folklore(["status", "--json", "--data"]);
        status.arg(node.data()).env(variable, value);
        finish(status, None).ok().json()["pid"].clone()
    };
    let first = node.json(["status"])["pid"].clone();
    assert_eq!(pid_with("NO_PROXY", "example.com"), first, "no service is configured");
    let second = pid_with("FOLKLORE_LLM_KEY", "sesame");
    assert!(fs::read_to_string(format!("/proc/{second}/environ")).unwrap().contains("FOLKLORE_LLM_KEY=sesame\0"));
    assert_eq!(pid_with("FOLKLORE_LLM_KEY", "other"), second);
    assert!(client.teach().starts_with("Already known"));

    node.run(["down"]).ok();
    let own = node.json(["up", "--detach"])["pid"].clone();
    assert_eq!(pid_with("FOLKLORE_LLM_KEY", "sesame"), own, "the user chose this daemon's environment");
}

/// A server for a project's folder that writes to the default bank.
fn client_in(node: &Node, project: &str) -> Client {
    let folder = node.scratch().join(project);
    fs::create_dir_all(folder.join(".git")).unwrap();
    let mut command = server(program(), node);
    command.args(["--bank", "home"]).current_dir(folder);
    Client::start(command, json!({}))
}

#[test]
fn a_personal_lesson_stays_out_of_the_servers_bank_and_is_still_recalled() {
    let node = Node::started("personal");
    let mut client = client_in(&node, "shop");
    let said = client.call("teach", json!({"content": "Keep explanations short.", "rule": true, "personal": true}));
    assert!(said.contains("hooks-local") && said.contains("Personal"), "{said}");
    assert_eq!(node.json(["list", "--bank", "home"])["total"], 0);
    assert!(client.call("recall", json!({"query": "Add a page"})).contains("explanations short"));
}

#[test]
fn recall_warns_of_a_file_that_the_checkout_has_lost() {
    let node = Node::started("lost");
    let checkout = crate::hooks::conversation::Conversation::new(&node, "loom");
    checkout.set_up("git init -q && touch seed.sh");
    let mut client = client_in(&node, "loom");
    client.call("teach", json!({"title": "Seed the yarn tables", "content": "Run ./seed.sh before the tests."}));
    checkout.set_up("rm seed.sh");
    let found = client.call("recall", json!({"query": "Seed the yarn tables"}));
    assert!(found.contains("\nThis checkout lacks `seed.sh`.") && found.contains("supersedes=bafk"), "{found}");
}

#[test]
fn a_setting_lets_lessons_apply_in_every_project_but_not_rules() {
    for (settings, is_general) in [("", false), ("[mcp]\nall_projects = true\n", true)] {
        let mut node = Node::new("projects");
        fs::write(node.data().join("folklore.toml"), settings).unwrap();
        node.up();
        let mut shop = client_in(&node, "shop");
        shop.teach();
        shop.call("teach", json!({"content": "Rotate the nginx logs on Sundays only.", "rule": true}));
        let found = client_in(&node, "blog").call("recall", json!({"query": "Rotate nginx logs", "k": 5}));
        assert_eq!((found.contains("USR1"), found.contains("Sundays")), (is_general, false), "{found}");
    }
}
