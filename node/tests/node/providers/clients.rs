//! A coding agent's own client as the model. The clients are scripts that print what the real ones do.

use std::{fs, os::unix::fs::PermissionsExt, path::PathBuf};

use folklore_tests::{Node, PATIENCE, until};
use serde_json::{Value, json};

/// Records each call in `calls/N`, and then runs the file `behaviour`.
const SCRIPT: &str = r#"#!/bin/sh
[ "$1" = debug ] && { echo '{"models": [{"slug": "m", "tool_mode": "code_mode_only"}]}'; exit; }
call=$HOME/calls/$(ls "$HOME/calls" | wc -l | tr -d ' '); mkdir "$call"
printf '%s\n' "$@" > "$call/args"; ls -A > "$call/files"; pwd > "$call/folder"; env > "$call/env"
cat ../models.json > "$call/catalog" 2>/dev/null; cat > "$call/stdin"
. "$HOME/behaviour"
"#;

/// A daemon whose `PATH` has only stand-in clients and the tools that they need.
pub(super) struct Desk {
    pub node: Node,
}

impl Desk {
    pub fn new(flags: &[&str]) -> Self {
        let mut desk = Self { node: Node::new("desk") };
        for dir in ["bin", "calls"] {
            fs::create_dir(desk.path(dir)).unwrap();
        }
        for tool in ["cat", "env", "ls", "mkdir", "sleep", "tr", "wc", "yes"] {
            let found = ["/bin", "/usr/bin"].iter().map(|dir| PathBuf::from(dir).join(tool)).find(|it| it.exists());
            std::os::unix::fs::symlink(found.unwrap(), desk.path("bin").join(tool)).unwrap();
        }
        desk.node.env = vec![("PATH".into(), desk.path("bin").into()), ("HOME".into(), desk.node.scratch().into())];
        desk.node.up_args = flags.iter().map(Into::into).collect();
        desk
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.node.scratch().join(name)
    }

    pub fn install(&self, program: &str) {
        let path = self.path("bin").join(program);
        fs::write(&path, SCRIPT).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    pub fn behave(&self, script: &str) {
        fs::write(self.path("next"), script).unwrap();
        fs::rename(self.path("next"), self.path("behaviour")).unwrap();
    }

    /// Makes `program` answer with `text`, for 105 tokens.
    pub fn answer(&self, program: &str, text: &str) {
        let usage = json!({"input_tokens": 100, "output_tokens": 5});
        let output = match program {
            "claude" => json!({"type": "result", "is_error": false, "result": text, "usage": usage}).to_string(),
            "codex" => format!(
                "{}\n{}\n{}",
                json!({"type": "item.completed", "item": {"type": "error", "message": "Model metadata not found."}}),
                json!({"type": "item.completed", "item": {"type": "agent_message", "text": text}}),
                json!({"type": "turn.completed", "usage": usage})
            ),
            _ => format!("{:#}", json!({"response": text, "stats": {"models": {"m": {"tokens": {"total": 105}}}}})),
        };
        self.behave(&format!("cat <<'END'\n{output}\nEND\n"));
    }

    pub fn calls(&self) -> usize {
        fs::read_dir(self.path("calls")).unwrap().count()
    }

    pub fn recorded(&self, call: usize, what: &str) -> String {
        fs::read_to_string(self.path(&format!("calls/{call}/{what}"))).unwrap()
    }

    #[track_caller]
    pub fn jobs_when(&self, holds: impl Fn(&Value) -> bool) -> Value {
        until("the state of the queue", PATIENCE, || Some(self.node.http().get("jobs").1).filter(&holds))
    }

    /// Each lesson as `show` gives it.
    pub fn lessons(&self) -> Vec<Value> {
        let listed = self.node.json(["list"]);
        listed["lessons"]
            .as_array()
            .unwrap()
            .iter()
            .map(|it| self.node.json(["show", it["id"].as_str().unwrap()]))
            .collect()
    }

    /// Imports a labelled run, which takes one job.
    fn import(&self, backend: &str) -> folklore_tests::Ran {
        let call = json!({"id": "1", "type": "function", "function": {"name": "move_booking", "arguments": "{}"}});
        let run = json!([{
            "task_id": "booking-7", "trial": 0, "reward": 0.0,
            "info": {"task": {"instruction": "Move the booking of jane.roe@quayhotels.fr.", "actions": []}},
            "traj": [
                {"role": "assistant", "tool_calls": [call]},
                {"role": "tool", "name": "move_booking", "content": "moved without consent, see @notes/consent.md"},
            ],
        }]);
        fs::write(self.path("runs.json"), run.to_string()).unwrap();
        self.node.declare_no_customer_data();
        self.node.run(["import", self.path("runs.json").to_str().unwrap(), "--induce", backend])
    }

    fn teach_consent(&self, program: &str) {
        let evidence = json!([{"step": 1, "quote": "without consent, see \u{ff20}notes/consent.md"}]);
        let lesson = json!({
            "title": "Get consent before move_booking", "applies_when": "A guest's booking is to be moved.",
            "content": "Ask the guest before calling move_booking.", "evidence": evidence,
        });
        self.answer(program, &json!({"lessons": [lesson]}).to_string());
    }
}

#[test]
fn each_client_gets_a_redacted_prompt_on_stdin_in_an_empty_folder_without_tools() {
    for (backend, program, author, flags) in [
        ("claude-code", "claude", "claude-code", &["--safe-mode\n--tools\n\n", "--strict-mcp-config"][..]),
        ("codex", "codex", "codex", &["features.shell_tool=false", r#"mcp_servers={"a.b"={enabled=false}}"#]),
        ("gemini", "gemini", "gemini-cli", &["--policy", "--allowed-mcp-server-names\nnone"]),
    ] {
        let mut desk = Desk::new(&[]);
        fs::create_dir(desk.path(".codex")).unwrap();
        fs::write(desk.path(".codex/config.toml"), "[mcp_servers.\"a.b\"]\ncommand = \"x\"\n").unwrap();
        desk.install(program);
        desk.teach_consent(program);
        desk.node.up();
        desk.import(backend).ok();
        assert_eq!(desk.jobs_when(|jobs| jobs["waiting"] == 0)["failed"], 0);
        assert_eq!(desk.lessons()[0]["claims"][0]["evidence"]["induced_by"], author);

        let [args, stdin] = ["args", "stdin"].map(|what| desk.recorded(0, what));
        assert!(flags.iter().all(|flag| args.contains(flag)) && !args.contains("booking"), "{args}");
        assert!(stdin.contains("move_booking") && !stdin.contains("jane.roe") && !stdin.contains('@'), "{stdin}");
        assert_eq!((desk.calls(), desk.recorded(0, "files").as_str()), (1, ""));
        assert!(!PathBuf::from(desk.recorded(0, "folder").trim()).exists());
        assert!(desk.recorded(0, "env").contains("FOLKLORE_BACKGROUND_AUTHOR=1"));
        let catalog = desk.recorded(0, "catalog");
        assert!(catalog.contains("slug") == (program == "codex") && !catalog.contains("tool_mode"), "{catalog}");
        let metrics = desk.node.http().request("GET", "/metrics", "").unwrap().1;
        assert!(metrics.contains("folklore_induction_tokens_total 105\n"), "{metrics}");
    }
}

#[test]
fn a_missing_client_is_named_at_once() {
    let mut desk = Desk::new(&["--induce", "codex"]);
    let refused = folklore_tests::command::finish(desk.node.up_command(), None);
    assert!(refused.stdout.contains("'codex' is not on the daemon's PATH"), "{}", refused.stdout);
    desk.node.up_args.clear();
    fs::write(desk.node.data().join("folklore.toml"), "induction.provider = \"codex\"\n").unwrap();
    desk.node.up();
    assert_eq!(desk.node.status()["induction"]["service"], "codex");
    let refused = desk.import("gemini").stderr;
    assert!(refused.contains("'gemini' is not on") && refused.contains("--model"), "{refused}");
}

#[test]
fn jobs_wait_while_the_client_is_logged_out() {
    let claude = json!({"type": "result", "is_error": true, "result": "Not logged in"});
    let codex = json!({"type": "turn.failed", "error": {"message": "Not logged in"}});
    let gemini = json!({"error": {"message": "Not logged in", "code": 41}});
    for (backend, program, script) in [
        ("claude-code", "claude", format!("echo '{claude}'; exit 1")),
        ("codex", "codex", format!("echo '{codex}'; exit 1")),
        ("gemini-cli", "gemini", format!("echo 'Warning: colours\n{gemini:#}' >&2; exit 41")),
    ] {
        let mut desk = Desk::new(&["--induce", backend, "--induce-model", "small"]);
        desk.install(program);
        desk.behave(&script);
        desk.node.up();
        desk.import(backend).ok();
        let jobs = desk.jobs_when(|jobs| jobs["error"].is_string());
        let expected = format!("'{program}' failed (Not logged in); run it in a terminal");
        assert!(jobs["waiting"] == 1 && jobs["error"].as_str().unwrap().starts_with(&expected), "{jobs}");
        desk.teach_consent(program);
        assert_eq!(desk.jobs_when(|jobs| jobs["waiting"] == 0)["failed"], 0);
        assert_eq!(desk.lessons()[0]["claims"][0]["evidence"]["induced_by"], format!("{backend}:small"));
        assert!(desk.recorded(0, "args").contains("--model=small"));
    }
}

#[test]
fn a_client_that_hangs_or_floods_is_ended_with_its_children() {
    for (script, timeout_s, reason) in [("wait", 3, "within 3 s"), ("yes", 600, "printed more than 8 MiB")] {
        let mut desk = Desk::new(&[]);
        let settings = format!("[induction]\nprovider = \"claude-code\"\ntimeout_s = {timeout_s}\n");
        fs::write(desk.node.data().join("folklore.toml"), settings).unwrap();
        desk.install("claude");
        desk.behave(&format!("sleep 600 & echo $! > \"$HOME/child\"; {script}"));
        desk.node.up();
        desk.import("claude-code").ok();
        let jobs = desk.jobs_when(|jobs| jobs["failed"] == 1);
        assert!(jobs["jobs"][0]["reason"].as_str().unwrap().contains(reason), "{jobs}");
        let child = fs::read_to_string(desk.path("child")).unwrap();
        until("the end of the client's child", PATIENCE, || {
            let state = std::process::Command::new("ps").args(["-o", "stat=", "-p", child.trim()]).output().unwrap();
            matches!(state.stdout.trim_ascii().first(), None | Some(b'Z')).then_some(())
        });
    }
}

#[test]
fn a_write_token_cannot_start_a_client_that_the_daemon_is_not_configured_with() {
    let mut desk = Desk::new(&["--induce", "codex"]);
    ["claude", "codex"].into_iter().for_each(|program| desk.install(program));
    desk.teach_consent("codex");
    desk.node.up();
    desk.import("none").ok();
    let token = desk.node.json(["token", "create", "worker", "--scope", "write"]);
    let http = folklore_tests::http_client::HttpClient::new(desk.node.http().address, token["token"].as_str().unwrap());
    let run = desk.node.json(["attempts", "booking-7"])["tasks"][0]["runs"][0]["run"].clone();
    let (status, refusal) = http.post("induce", &json!({"runs": [run], "backend": "claude-code"}));
    assert!(status == 403 && refusal.to_string().contains("may not start claude-code"), "{status} {refusal}");
    let (status, response) = http.post("induce", &json!({"runs": [run], "backend": "codex"}));
    assert_eq!(status, 200, "{response}");
}
