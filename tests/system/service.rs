//! `folklore service`, with stand-ins for the managers' commands as the whole `PATH`. No real manager is involved.

use std::{fs, path::PathBuf, process::Command};

use folklore_tests::{
    Node, PATIENCE, Ran,
    command::{bare, finish},
    files::set_mode,
    folklore,
    node::text,
    program::program,
    until,
};
use serde_json::{Value, json};

/// Runs the unit's `ExecStart` line. Its quoting is the shell's, except that `%` and `$` are doubled.
const SYSTEMCTL: &str = r#"#!/bin/sh
PATH=/usr/bin:/bin
echo "$*" >> "$HOME/calls"
case $2 in
enable) [ ! -e "$HOME/broken" ] || { echo 'Failed to connect to bus' >&2; exit 1; } ;;
is-active) [ ! -e "$HOME/ended" ] ;;
restart)
    rm -f "$HOME/ended"
    line=$(sed -n '/^ExecStart=/!d; s/^ExecStart=//; s/%%/%/g; s/\$\$/\\$/g; p' "$HOME/.config/systemd/user/$3.service")
    (cd / && eval "$line" || touch "$HOME/ended") > "$HOME/journal" 2>&1 & ;;
esac
"#;

/// Has a `gui` domain only while the file `desktop` exists, and loads an agent into `user` only if it asks for that.
const LAUNCHCTL: &str = r#"#!/bin/sh
PATH=/usr/bin:/bin
echo "$*" >> "$HOME/calls"
case $2 in gui/*) [ -e "$HOME/desktop" ] || { echo "$1 failed: 125: Domain does not support specified action" >&2; exit 125; } ;; esac
[ "$1" = bootstrap ] || exit 0
case $2 in user/*) grep -q '<string>Background</string>' "$3" || exit 134 ;; esac
"$HOME/daemon" > "$HOME/journal" 2>&1 &
"#;

struct Machine(Node);

impl Machine {
    fn new() -> Self {
        let node = Node::unmade(r#"it's 100% "$HOME" <a&b> \"#);
        fs::create_dir(node.scratch().join("bin")).unwrap();
        for (name, script) in [("systemctl", SYSTEMCTL), ("loginctl", "#!/bin/sh\n")] {
            let path = node.scratch().join("bin").join(name);
            fs::write(&path, script).unwrap();
            set_mode(&path, 0o755);
        }
        Self(node)
    }

    fn run(&self, args: &[&str]) -> Ran {
        self.finish(folklore(["--json", "--data"]), args)
    }

    fn finish(&self, mut command: Command, args: &[&str]) -> Ran {
        command.arg(self.0.data()).args(args).current_dir(self.0.scratch());
        command.env("PWD", self.0.scratch()).env("HOME", self.0.scratch()).env("PATH", self.path("bin"));
        finish(command, None)
    }

    fn install(&self, flags: &[&str]) -> Ran {
        self.run(&[&["service", "install", "--manager", "systemd-user"], flags].concat())
    }

    fn status(&self) -> Value {
        self.run(&["service", "status", "--manager", "systemd-user"]).ok().json()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.scratch().join(name)
    }

    fn is_relay(&self) -> bool {
        self.run(&["status"]).ok().json()["network"]["relay"].is_object()
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.run(&["down"]);
    }
}

#[test]
fn a_running_daemon_is_handed_over_and_its_flags_outlast_every_restart() {
    let machine = Machine::new();
    fs::write(machine.path("own.toml"), "").unwrap();
    let before = machine.run(&["up", "--detach", "--relay", "--config", "own.toml"]).ok().json();
    let installed = machine.install(&[]).ok().json();
    assert_eq!(installed["flags"], json!([format!("--config={}", machine.path("own.toml").display()), "--relay"]));
    until("the service", PATIENCE, || (machine.status()["running"] == true).then_some(()));
    assert!(machine.status()["pid"] != before["pid"] && machine.is_relay());
    assert_eq!(machine.run(&["up", "--detach"]).ok().json()["node"], before["node"]);

    machine.run(&["down"]).ok();
    let mut hook = folklore(["hook", "codex", "--data"]);
    hook.arg(machine.0.data());
    finish(hook, Some(r#"{"hook_event_name": "SessionStart", "session_id": "s"}"#)).ok();
    until("the hook's daemon", PATIENCE, || machine.status()["pid"].as_u64());
    assert!(machine.status()["running"] == false && machine.is_relay());

    // At boot, the manager may come to the service after a hook has started a daemon.
    let mut boot = Command::new(machine.path("bin/systemctl"));
    boot.args(["--user", "restart", &text(&installed["name"])]).env("HOME", machine.0.scratch());
    finish(boot, None).ok();
    until("the takeover", PATIENCE, || (machine.run(&["service", "status"]).json()["running"] == true).then_some(()));

    machine.run(&["down"]).ok();
    machine.run(&["up", "--detach", "--no-listen"]).ok();
    assert!(machine.is_relay(), "a further flag keeps the saved ones");
    assert_eq!(machine.run(&["service", "uninstall"]).ok().json()["pid"], Value::Null);
    assert!(fs::read_to_string(machine.path("calls")).unwrap().contains("--user disable --now folklore-"));
    assert!(!machine.path(&text(&installed["file"])).exists());
    machine.run(&["up", "--detach"]).ok();
    assert!(!machine.is_relay());
}

#[test]
fn a_failed_install_leaves_the_daemon_as_it_was() {
    let machine = Machine::new();
    let before = machine.run(&["up", "--detach", "--relay"]).ok().json();
    machine.install(&["--embedder-model", "m"]).code(2);
    fs::write(machine.path("broken"), "").unwrap();
    assert!(machine.install(&["--dht"]).code(1).one_line().contains("Failed to connect to bus"));
    assert_eq!(machine.status()["pid"], before["pid"]);

    fs::remove_file(machine.path("broken")).unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let failed = machine.install(&["--listen", &taken.local_addr().unwrap().to_string()]).code(1);
    assert!(failed.one_line().contains("journalctl --user -u folklore-"), "{}", failed.stderr);
    let status = machine.status();
    assert!(status["installed"] == false && status["flags"] == json!([]) && machine.is_relay(), "{status}");
}

#[test]
fn a_mac_without_a_desktop_login_gets_a_background_agent() {
    let machine = Machine::new();
    folklore_tests::files::symlink(machine.0.data(), machine.path("data")).unwrap();
    let daemon = format!("#!/bin/sh\nexec '{}' --data \"$HOME/data\" up --service\n", program().display());
    for (name, script) in [("bin/launchctl", LAUNCHCTL), ("daemon", &daemon)] {
        fs::write(machine.path(name), script).unwrap();
        set_mode(&machine.path(name), 0o755);
    }
    let calls_of = |args: &[&str]| {
        fs::write(machine.path("calls"), "").unwrap();
        let ran = machine.run(&[&["service"], args, &["--manager", "launchd"]].concat()).ok();
        (fs::read_to_string(machine.path("calls")).unwrap(), ran)
    };
    let (calls, installed) = calls_of(&["install", "--no-listen"]);
    assert!(calls.contains("bootstrap user/") && installed.stderr.contains("After a reboot"), "{calls}");
    until("the service", PATIENCE, || (calls_of(&["status"]).1.json()["running"] == true).then_some(()));

    fs::write(machine.path("desktop"), "").unwrap();
    let (calls, installed) = calls_of(&["install"]);
    assert!(calls.contains("bootout user/") && calls.contains("bootstrap gui/"), "{calls}");
    assert!(!fs::read_to_string(text(&installed.json()["file"])).unwrap().contains("Background"));
    let (calls, _) = calls_of(&["uninstall"]);
    assert!(calls.contains("bootout user/") && calls.contains("bootout gui/"), "{calls}");
}

#[test]
fn a_dry_run_shows_each_managers_file_with_paths_as_text() {
    let machine = Machine::new();
    let odd_program = machine.path("a \"$b\" folklore");
    fs::hard_link(program(), &odd_program).or_else(|_| fs::copy(program(), &odd_program).map(drop)).unwrap();
    for (manager, expected) in [
        ("systemd", r#"it's 100%% \"$$HOME\" <a&b> \\" "up" "--service""#),
        ("systemd-user", r#"ExecStart="/bin/sh" "-c" "exec \"$$0\" \"$$@\"" "/"#),
        ("launchd", r#"it's 100% "$HOME" &lt;a&amp;b&gt; \</string>"#),
        ("task-scheduler", r#"&lt;a&amp;b&gt; \\" up --detach"#),
    ] {
        let mut command = Command::new(&odd_program);
        bare(&mut command);
        command.args(["--json", "--data"]);
        let plan =
            machine.finish(command, &["service", "install", "--dry-run", "--manager", manager, "--dht"]).ok().json();
        assert!(text(&plan["contents"]).contains(expected), "{plan}");
        assert!(plan["flags"] == json!(["--dht"]) && !machine.path(&text(&plan["file"])).exists());
    }
    assert!(!machine.0.data().exists() && !machine.path("calls").exists());
}
