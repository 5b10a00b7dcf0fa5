//! The CLI, hooks, MCP server and installer as clients of a daemon that they reach by URL, over TLS.

use std::{
    fs,
    io::{self, BufRead, BufReader, Write},
    net::{Shutdown, TcpListener, TcpStream},
    path::PathBuf,
    process::{Command, Stdio},
    sync::mpsc,
    thread,
};

use folklore_tests::{
    Node, PATIENCE, Ran, Relay,
    command::{KilledOnDrop, finish},
    files::{files, find},
    folklore,
    inputs::{Dice, hotel_file, lesson, write},
    node::text,
    program::workspace,
    until,
};
use serde_json::{Value, json};

const LINK_ERROR: &str = "Exit code 1\nmain.c:(.text+0x1d): undefined reference to `init_zebra'";

/// A daemon behind a link that can fail, and a machine without a home that holds a write token for the bank `team`.
struct Setup {
    server: Node,
    machine: Node,
    link: Relay,
    url: String,
    token: String,
    ca_file: PathBuf,
}

/// Writes a private CA, and a certificate that it issued for 127.0.0.1 and memory.test. Returns the CA's file.
fn issue_certificate(node: &Node) -> PathBuf {
    let common = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1";
    let leaf = "-subj /CN=server -keyout key.pem -out cert.pem -CA ca.pem -CAkey ca.key \
                -addext subjectAltName=IP:127.0.0.1,DNS:memory.test -addext basicConstraints=CA:false";
    for args in ["-subj /CN=authority -keyout ca.key -out ca.pem", leaf] {
        let mut openssl = Command::new("openssl");
        openssl.args(common.split(' ')).args(args.split(' ')).current_dir(node.scratch());
        finish(openssl, None).ok();
    }
    node.scratch().join("ca.pem")
}

impl Setup {
    fn new() -> Self {
        let mut server = Node::new("server");
        let ca_file = issue_certificate(&server);
        server.up_args.extend(["-v", "--serve", "127.0.0.1:0", "--allowed-host", "127.0.0.1"].map(Into::into));
        server.up_args.extend(["--allowed-host", "memory.test"].map(Into::into));
        for (flag, file) in [("--tls-cert", "cert.pem"), ("--tls-key", "key.pem")] {
            server.up_args.extend([flag.into(), server.scratch().join(file).into()]);
        }
        server.up();
        let link = Relay::new();
        link.leads_to(until("the listener's port", PATIENCE, || {
            server.logged().split("https://127.0.0.1:").nth(1)?.split_whitespace().next()?.parse().ok()
        }));
        let url = format!("https://127.0.0.1:{}", link.multiaddr().rsplit('/').next().unwrap());
        server.json(["bank", "create", "team"]);
        let token = text(&server.json(["token", "create", "agent", "--bank", "team"])["token"]);
        Self { server, machine: Node::unmade("machine"), link, url, token, ca_file }
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = folklore(args);
        command.current_dir(self.machine.scratch()).env("HOME", self.machine.scratch());
        command.env("FOLKLORE_DATA", self.machine.data()).env("FOLKLORE_CA_FILE", &self.ca_file);
        command.env("FOLKLORE_URL", &self.url).env("FOLKLORE_TOKEN", &self.token);
        command
    }

    fn run(&self, args: &[&str]) -> Ran {
        finish(self.command(args), None)
    }

    #[track_caller]
    fn fails(&self, args: &[&str], code: i32, message: &str) {
        let ran = self.run(args).code(code);
        assert!(ran.one_line().contains(message) && !ran.stderr.contains("hunter2"), "{}", ran.stderr);
    }

    fn hook(&self, event: &Value) -> Ran {
        finish(self.command(&["hook", "claude-code"]), Some(&event.to_string())).ok()
    }

    fn machine_holds(&self, text: &str) -> bool {
        let files = files(self.machine.scratch()).unwrap();
        files.iter().any(|file| find(&fs::read(file).unwrap(), text.as_bytes()).is_some())
    }
}

fn tool_event(session: &str, command: &str, error: Option<&str>) -> Value {
    let (name, field) =
        if error.is_some() { ("PostToolUseFailure", "error") } else { ("PostToolUse", "tool_response") };
    json!({
        "hook_event_name": name, "session_id": session, "tool_name": "Bash",
        "tool_input": {"command": command}, field: error.unwrap_or_default(),
    })
}

#[test]
fn commands_reach_the_daemon_and_create_no_home() {
    let mut setup = Setup::new();
    let taught = finish(setup.command(&["teach", "--json"]), Some(&lesson("zebra").to_string())).ok().json();
    assert_eq!(setup.server.lesson_ids(), [text(&taught["id"])]);
    let recalled = setup.run(&["recall", "zebra", "--min-score", "0", "--json"]).ok().json();
    assert_eq!(recalled["hits"][0]["lesson"]["id"], taught["id"]);
    assert!(setup.run(&["status"]).ok().stdout.contains(&setup.server.id()));
    setup.fails(&["doctor"], 5, "admin");
    setup.token = text(&setup.server.json(["token", "create", "operator", "--scope", "admin"])["token"]);
    assert_eq!(setup.run(&["doctor", "--json"]).ok().json()["ok"], true);
    for local_only in ["init", "up", "down"] {
        setup.fails(&[local_only, "--url", &setup.url], 2, "only on a local data directory");
    }
    setup.fails(&["down"], 2, "FOLKLORE_URL");
    assert!(!setup.machine.data().exists());
}

#[test]
fn a_flag_overrides_the_environment() {
    let mut setup = Setup::new();
    setup.run(&["init"]).ok();
    setup.machine.up();
    let data = setup.machine.data().to_str().unwrap();
    let node = |args: &[&str]| text(&setup.run(args).ok().json()["node"]);
    assert_eq!(node(&["status", "--json"]), setup.server.id());
    assert_eq!(node(&["status", "--json", "--data", data]), setup.machine.id());
    assert_eq!(node(&["--data", data, "status", "--json"]), setup.machine.id());
    let plain = format!("http://{}/", setup.server.http().address);
    assert_eq!(node(&["--url", &plain, "status", "--json", "--data", data]), setup.server.id());
    setup.url.clear();
    assert_eq!(setup.run(&["status", "--json"]).ok().json()["node"], setup.machine.id());
}

#[test]
fn connection_errors_name_their_remedy() {
    let mut setup = Setup::new();
    issue_certificate(&setup.machine);
    setup.fails(&["status", "--ca-file", "ca.pem"], 3, "--ca-file");
    setup.fails(&["status", "--ca-file", "key.pem"], 2, "no PEM certificate");
    setup.fails(&["status", "--ca-file", "missing.pem"], 2, "missing.pem");
    for (from, to, code, message) in [
        ("127.0.0.1", "localhost", 3, "host name"),
        ("https", "http", 1, "scheme"),
        ("https://", "", 2, "expected http"),
        ("//", "//me:hunter2@", 2, "FOLKLORE_TOKEN"),
    ] {
        setup.fails(&["status", "--url", &setup.url.replace(from, to)], code, message);
    }
    setup.server.json(["token", "revoke", "agent"]);
    setup.fails(&["status"], 5, "revoked");
    setup.link.cut();
    setup.fails(&["status"], 3, &format!("cannot connect to {}", setup.url));
    setup.token.clear();
    setup.fails(&["status"], 2, "set FOLKLORE_TOKEN");
    assert!(!setup.machine.data().exists());
}

#[test]
fn an_upload_imports_what_a_local_import_does() {
    let (setup, local) = (Setup::new(), Node::started("local"));
    let coding = workspace().join("node/data/demo/coding");
    let same_names = [(&setup.machine, 0..2), (&local, 2..5)];
    let [first, second] = same_names.map(|(node, runs)| hotel_file(node.scratch(), "runs.json", runs));
    let broken = write(local.scratch(), "broken.json", b"{");
    let paths = [coding.join("outcomes.json"), coding, first, second, broken, local.scratch().join("missing.json")];
    let args: Vec<_> = ["import", "--outcomes"].into_iter().chain(paths.iter().flat_map(|p| p.to_str())).collect();

    let expected = local.run(&args).code(6).json();
    let uploaded = setup.run(&[&args[..], &["--json"]].concat()).code(6).json();
    assert_eq!(uploaded["runs"], 22);
    assert_eq!(uploaded["skipped"].as_array().unwrap().len(), 2, "{uploaded}");
    for field in ["runs", "lessons", "labels"] {
        assert_eq!(uploaded[field], expected[field], "{field}");
    }
    assert_eq!(setup.run(&["import", ".", "--json"]).ok().json()["duplicates"], 2);
}

#[test]
fn an_upload_of_a_checkout_passes_over_its_settings() {
    let setup = Setup::new();
    let checkout = setup.machine.scratch().join("app");
    write(&checkout.join(".git"), "config", b"");
    write(&checkout, "tsconfig.json", br#"{"compilerOptions": {}}"#);
    write(&checkout, "AGENTS.md", b"- Always run `make db` first.\n");
    let uploaded = setup.run(&["import", "app", "--json"]).ok().json();
    assert_eq!([&uploaded["files"], &uploaded["lessons"]], [1, 1], "{uploaded}");
}

#[test]
fn refused_uploads_say_why() {
    let mut setup = Setup::new();
    setup.fails(&["import", "big.json"], 4, "big.json");
    let file = fs::File::create(setup.machine.scratch().join("big.json")).unwrap();
    file.set_len((1 << 30) + 1).unwrap();
    setup.fails(&["import", "big.json"], 2, "in parts");
    file.set_len(200 << 20).unwrap();
    setup.fails(&["import", "big.json", "--model", "m"], 2, "model options");
    setup.token = text(&setup.server.json(["token", "create", "reader", "--scope", "read"])["token"]);
    setup.fails(&["import", "big.json"], 5, "write");
}

#[test]
fn a_remote_daemon_hears_once_of_the_events_that_a_hook_has_dropped() {
    let setup = Setup::new();
    let mut with_wrong_token = setup.command(&["hook", "claude-code"]);
    with_wrong_token.env("FOLKLORE_TOKEN", "wrong");
    let refused = finish(with_wrong_token, Some(&tool_event("s", "ls", None).to_string())).ok();
    assert!(refused.stderr.contains("not recorded"), "{refused:?}");
    for command in ["pwd", "date"] {
        assert_eq!(setup.hook(&tool_event("s", command, None)).stderr, "");
    }
    assert_eq!(setup.server.http().get("health").1["load"]["dropped_events"]["remote"]["count"], 1);
}

#[test]
fn hooks_queue_events_during_an_outage_and_learn_from_them_later() {
    let setup = Setup::new();
    let secret = format!("ghp_{}", Dice(7).text("abcdefghijkmnpqrstuvwxyzABCDEFGHJKLMN0123456789", 36));
    setup.link.cut();
    for (command, error) in [(&*format!("echo {secret}"), None), ("cc main.c", Some(LINK_ERROR))] {
        assert_eq!(setup.hook(&tool_event("s", command, error)).stdout, "");
    }
    setup.link.freeze();
    assert_eq!(setup.hook(&tool_event("s", "cc main.c -lzebra", None)).stdout, "");
    assert!(setup.machine_holds("-lzebra") && !setup.machine_holds(&secret) && !setup.machine_holds(&setup.token));

    setup.link.heal();
    let stop = json!({"hook_event_name": "Stop", "session_id": "s"});
    until("the queue is delivered", PATIENCE, || setup.hook(&stop).stderr.is_empty().then_some(()));
    assert_eq!(setup.server.json(["runs"])["runs"][0]["steps"], 3);
    assert_eq!(files(setup.machine.data()).unwrap(), [] as [PathBuf; 0]);
    let failure = tool_event("later", "cc main.c", Some(LINK_ERROR));
    let reply = until("a reply in time", PATIENCE, || Some(setup.hook(&failure)).filter(|ran| ran.stderr.is_empty()));
    assert!(text(&reply.json()["hookSpecificOutput"]["additionalContext"]).contains("-lzebra"));

    setup.server.json(["token", "revoke", "agent"]);
    until("a refusal", PATIENCE, || setup.hook(&failure).stderr.contains("revoked").then_some(()));
    let invalid = finish(setup.command(&["hook", "claude-code", "--url", "?"]), Some(&stop.to_string())).ok();
    assert!(invalid.one_line().contains("invalid --url"));
}

#[test]
fn queued_events_outlast_unusable_tokens_and_reach_only_their_bank() {
    let mut setup = Setup::new();
    setup.server.json(["bank", "create", "other"]);
    let hook = |setup: &Setup, flags: &[&str], session: &str| {
        let event = tool_event(session, "make", None).to_string();
        finish(setup.command(&[&["hook", "claude-code"], flags].concat()), Some(&event)).ok().stderr
    };
    let new_token =
        |setup: &Setup, flags: &[&str]| text(&setup.server.json([&["token", "create"], flags].concat())["token"]);
    let team = ["--bank", "team"];
    setup.link.cut();
    assert!(hook(&setup, &team, "offline").contains("queued") && hook(&setup, &[], "unnamed").contains("queued"));
    setup.link.heal();

    setup.server.json(["token", "revoke", "agent"]);
    until("the refusal", PATIENCE, || hook(&setup, &team, "refused").contains("revoked").then_some(()));
    setup.token = new_token(&setup, &["reader", "--bank", "team", "--scope", "read"]);
    until("the refusal", PATIENCE, || hook(&setup, &team, "refused").contains("write").then_some(()));
    setup.token = new_token(&setup, &["stranger", "--bank", "other"]);
    until("the refusal", PATIENCE, || (!hook(&setup, &team, "refused").contains("in time")).then_some(()));
    until("a delivery", PATIENCE, || hook(&setup, &[], "elsewhere").is_empty().then_some(()));
    let runs = |setup: &Setup| setup.server.json(["runs"])["runs"].as_array().unwrap().len();
    assert_eq!(runs(&setup), 1, "another bank's token delivered queued events");

    setup.token = new_token(&setup, &["successor", "--bank", "team"]);
    until("a delivery", PATIENCE, || hook(&setup, &team, "online").is_empty().then_some(()));
    assert_eq!(runs(&setup), 4, "elsewhere, offline, refused and online");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn installed_commands_need_only_the_token_which_is_never_saved() {
    let setup = Setup::new();
    let install = || setup.run(&["install", "claude-code", "--url", &setup.url, "--json"]).ok().json();
    let installed = install();
    assert_eq!((&installed["bank"]["name"], &install()["changed"]), (&json!("team"), &json!(false)));
    assert!(setup.machine_holds(&setup.url) && !setup.machine_holds(&setup.token));

    let event = tool_event("s", "make", None).to_string();
    until("the hook's run", PATIENCE, || {
        let mut hook = Command::new("/bin/sh");
        hook.args(["-c", &text(&installed["command"])]).env_clear().env("FOLKLORE_TOKEN", &setup.token);
        finish(hook, Some(&event)).ok();
        setup.server.json(["runs"])["runs"].get(0).cloned()
    });

    let settings: Value = serde_json::from_slice(&fs::read(text(&installed["mcp_settings"])).unwrap()).unwrap();
    let mut mcp = folklore(settings["mcpServers"]["folklore"]["args"].as_array().unwrap().iter().map(text));
    mcp.env("FOLKLORE_TOKEN", &setup.token);
    let arguments = json!({"kind": "pitfall", "title": "Linking", "applies_when": "cc fails", "content": "Add -lm."});
    let result = call_tool(mcp, &json!({"name": "teach", "arguments": arguments}));
    assert_eq!(setup.server.json(["list", "--bank", "team"])["total"], 1, "{result}");
    assert!(!setup.machine.data().join("daemon.log").exists());

    setup.run(&["uninstall", "claude-code"]).ok();
    assert!(!setup.machine_holds(&setup.url));
}

#[test]
fn install_does_not_guess_among_remote_banks() {
    let mut setup = Setup::new();
    setup.token = text(&setup.server.json(["token", "create", "wide"])["token"]);
    setup.fails(&["install", "codex"], 2, "'team'");
    setup.fails(&["install", "codex", "--bank", "team", "--import"], 2, "local daemon");
    assert!(!setup.machine_holds(&setup.url));
    let said = setup.run(&["install", "codex", "--bank", "team"]).ok().stdout;
    assert!(said.contains(&format!("Transcripts are sent to {}", setup.url)) && said.contains("env_vars"), "{said}");
}

/// A proxy for the user `ann` that tunnels `memory.test` to loopback. Returns its port and the heads of its requests.
fn connect_proxy() -> (u16, mpsc::Receiver<String>) {
    let (listener, (sender, heads)) = (TcpListener::bind("127.0.0.1:0").unwrap(), mpsc::channel());
    let port = listener.local_addr().unwrap().port();
    let pump = |mut from: TcpStream, mut to: TcpStream| {
        thread::spawn(move || (io::copy(&mut from, &mut to), to.shutdown(Shutdown::Write)))
    };
    thread::spawn(move || {
        for mut near in listener.incoming().flatten() {
            let lines = BufReader::new(&near).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            let head = lines.collect::<Vec<_>>().join("\n");
            let port = head.strip_prefix("CONNECT memory.test:").and_then(|rest| rest.split(' ').next()?.parse().ok());
            let port: Option<u16> = port.filter(|_| head.contains("Basic YW5uOmh1bnRlcjI="));
            let _ = sender.send(head);
            let status = if port.is_some() { "200 OK" } else { "407 Proxy Authentication Required" };
            let _ = near.write_all(format!("HTTP/1.1 {status}\r\nconnection: close\r\n\r\n").as_bytes());
            if let Some(far) = port.and_then(|port| TcpStream::connect(("127.0.0.1", port)).ok()) {
                pump(near.try_clone().unwrap(), far.try_clone().unwrap());
                pump(far, near);
            }
        }
    });
    (port, heads)
}

#[test]
fn commands_hooks_and_mcp_tunnel_through_a_proxy_except_to_loopback() {
    let (mut setup, (port, heads)) = (Setup::new(), connect_proxy());
    let behind = |setup: &Setup, user: &str, args: &[&str]| {
        let mut command = setup.command(args);
        command
            .envs(["HTTPS_PROXY", "all_proxy"].map(|name| (name, format!("http://{user}:hunter2@127.0.0.1:{port}"))));
        command
    };
    for args in [&["status"][..], &["status", "--data", setup.server.data().to_str().unwrap()]] {
        finish(behind(&setup, "ann", args), None).ok();
    }
    assert_eq!(heads.try_iter().count(), 0);

    setup.url = setup.url.replace("127.0.0.1", "memory.test");
    assert!(finish(behind(&setup, "ann", &["status"]), None).ok().stdout.contains(&setup.server.id()));
    let (hook, event) = (["hook", "claude-code"], tool_event("s", "make", None).to_string());
    until("the hook's run", PATIENCE, || {
        finish(behind(&setup, "ann", &hook), Some(&event)).ok();
        setup.server.json(["runs"])["runs"].get(0).cloned()
    });
    let result = call_tool(
        behind(&setup, "ann", &["mcp"]),
        &json!({"name": "teach", "arguments": {
            "kind": "pitfall", "title": "Linking", "applies_when": "cc fails", "content": "Add -lm.",
        }}),
    );
    assert_eq!(setup.server.json(["list", "--bank", "team"])["total"], 1, "{result}");
    assert!(heads.try_iter().all(|head| !head.contains(&setup.token)));

    for (args, code) in [(&["status"][..], 3), (&hook, 0), (&["status", "--url", "http://memory.test"], 1)] {
        let mut command = behind(&setup, "bob", args);
        if args.contains(&"--url") {
            command.env("FOLKLORE_PROXY", format!("http://bob:hunter2@127.0.0.1:{port}"));
        }
        let said = finish(command, Some(&event)).code(code).stderr;
        assert!(
            said.contains(&format!("the proxy http://127.0.0.1:{port} in $")) && !said.contains("hunter2"),
            "{said}"
        );
    }
}

/// Starts an MCP server, calls one tool and returns the response.
pub fn call_tool(mut command: Command, call: &Value) -> String {
    let mut server = KilledOnDrop(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap());
    let client = json!({"name": "test", "version": "1"});
    let hello = json!({"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": client});
    for message in [
        json!({"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": hello}),
        json!({"jsonrpc": "2.0", "method": "notifications/initialized"}),
        json!({"jsonrpc": "2.0", "id": 2, "method": "tools/call", "params": call}),
    ] {
        writeln!(server.0.stdin.as_ref().unwrap(), "{message}").unwrap();
    }
    BufReader::new(server.0.stdout.take().unwrap()).lines().nth(1).unwrap().unwrap()
}
