//! The real command: one daemon as a process of its own, and what its signals, pipes and death look like from outside.

use std::{
    io::{BufRead, BufReader, Read, Write},
    path::Path,
    process::{Child, ChildStdout, Command, Output, Stdio},
    time::{Duration, Instant},
};

use serde_json::Value;

/// Nothing here takes longer on a machine that is busy with a build.
const PATIENCE: Duration = Duration::from_secs(60);

fn folklore(data: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_folklore"));
    command.env_clear().env("HF_HUB_OFFLINE", "1").arg("--data").arg(data).stdin(Stdio::null());
    command
}

fn run(data: &Path, args: &[&str]) -> Output {
    folklore(data).args(args).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

/// A daemon under test. Killed when dropped.
struct Up {
    process: Child,
    #[cfg_attr(windows, expect(dead_code))]
    out: BufReader<ChildStdout>,
    #[cfg_attr(windows, expect(dead_code))]
    ready: Value,
}

impl Up {
    fn start(data: &Path) -> Self {
        let mut process =
            folklore(data).args(["up", "--json"]).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut out = BufReader::new(process.stdout.take().unwrap());
        let mut line = String::new();
        out.read_line(&mut line).unwrap();
        let ready = serde_json::from_str(&line).unwrap_or_else(|_| {
            let mut said = String::new();
            process.stderr.take().unwrap().read_to_string(&mut said).unwrap();
            panic!("not ready: {line}{said}");
        });
        Self { process, out, ready }
    }

    #[cfg(unix)]
    fn signal(&self, signal: rustix::process::Signal) {
        let pid = rustix::process::Pid::from_raw(self.process.id().try_into().unwrap()).unwrap();
        rustix::process::kill_process(pid, signal).unwrap();
    }

    fn wait(&mut self) -> Option<i32> {
        let deadline = Instant::now() + PATIENCE;
        while Instant::now() < deadline {
            if let Some(status) = self.process.try_wait().unwrap() {
                return status.code();
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        panic!("the daemon does not end");
    }
}

impl Drop for Up {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn teach(data: &Path, lesson: &str) -> Output {
    let mut child = folklore(data)
        .args(["teach", "--json"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(lesson.as_bytes()).unwrap();
    child.wait_with_output().unwrap()
}

#[test]
#[cfg(unix)]
fn a_daemon_starts_serves_and_ends_cleanly_on_a_signal() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path();
    assert!(run(data, &["init"]).status.success());
    for signal in [rustix::process::Signal::TERM, rustix::process::Signal::INT] {
        let mut up = Up::start(data);
        let status: Value = serde_json::from_slice(&run(data, &["status", "--json"]).stdout).unwrap();
        assert_eq!((&status["node"], &status["pid"]), (&up.ready["node"], &up.ready["pid"]));
        let listening = status["listening"][0].as_str().unwrap();
        assert!(listening.starts_with("/ip4/127.0.0.1/"), "loopback only unless told otherwise: {listening}");
        let second = run(data, &["up"]);
        let said = text(&second.stderr);
        let pid = format!("pid {}", up.process.id());
        assert_eq!(second.status.code(), Some(1));
        assert!(said.contains(&pid) && said.contains("http://127.0.0.1:") && said.lines().count() == 1, "{said}");
        up.signal(signal);
        assert_eq!(up.wait(), Some(0));
        let mut rest = String::new();
        up.out.read_to_string(&mut rest).unwrap();
        assert_eq!(rest, "", "stdout has the ready line and nothing else");
        assert!(!data.join("daemon.json").exists());
        assert_eq!(run(data, &["status"]).status.code(), Some(3));
    }
}

#[test]
fn what_was_taught_is_there_after_the_daemon_was_killed() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path();
    assert!(run(data, &["init"]).status.success());
    let mut up = Up::start(data);
    let lesson = r#"{"kind":"pitfall","title":"Lock the crane before the wind rises","content":"Above 15 m/s the jib turns by itself: lock the slew brake at 12.","task":"operate a tower crane in wind"}"#;
    let taught = teach(data, lesson);
    assert!(taught.status.success(), "{}", text(&taught.stderr));
    let id = serde_json::from_slice::<Value>(&taught.stdout).unwrap()["id"].as_str().unwrap().to_owned();
    up.process.kill().unwrap();
    up.wait();
    // daemon.json is still there and leads nowhere.
    assert!(data.join("daemon.json").exists());
    let stale = run(data, &["status"]);
    let expected =
        format!("folklore: no daemon is running on {0}: start one with 'folklore up --data {0}'\n", data.display());
    assert_eq!((stale.status.code(), text(&stale.stderr)), (Some(3), expected));
    let up = Up::start(data);
    let shown = run(data, &["show", &id[..20]]);
    assert!(
        text(&shown.stdout).starts_with("Lock the crane before the wind rises [pitfall]"),
        "{}",
        text(&shown.stderr)
    );
    let again = teach(data, lesson);
    assert_eq!(serde_json::from_slice::<Value>(&again.stdout).unwrap()["new"], false);
    drop(up);
}

#[test]
fn a_closed_pipe_is_no_panic() {
    let dir = tempfile::tempdir().unwrap();
    for args in [&["formats"][..], &["--help"], &["doctor"], &["init", "--json"]] {
        let mut child = folklore(dir.path()).args(args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        drop(child.stdout.take());
        let mut said = String::new();
        child.stderr.take().unwrap().read_to_string(&mut said).unwrap();
        let code = child.wait().unwrap().code();
        let expected = i32::from(args == ["doctor"]);
        assert_eq!((code, said.as_str()), (Some(expected), ""), "{args:?}");
    }
}

#[test]
fn without_a_home_directory_or_flag_the_command_says_what_is_missing() {
    let ended = Command::new(env!("CARGO_BIN_EXE_folklore")).env_clear().arg("status").output().unwrap();
    assert_eq!(ended.status.code(), Some(2));
    assert_eq!(text(&ended.stderr), "folklore: cannot determine the data directory: specify one with --data DIR\n");
    let dir = tempfile::tempdir().unwrap();
    let ended = Command::new(env!("CARGO_BIN_EXE_folklore"))
        .env_clear()
        .env("HOME", dir.path())
        .env("HF_HUB_OFFLINE", "1")
        .args(["init", "--json"])
        .output()
        .unwrap();
    let made: Value = serde_json::from_slice(&ended.stdout).unwrap();
    assert_eq!(made["data"], dir.path().join(".local/share/folklore").display().to_string());
}

/// What the command writes to stderr where that is a terminal.
#[cfg(unix)]
fn shown_at_a_terminal(command: &mut Command) -> String {
    use rustix::{fs::OFlags, pty};
    let master = pty::openpt(pty::OpenptFlags::RDWR | pty::OpenptFlags::NOCTTY).unwrap();
    pty::grantpt(&master).unwrap();
    pty::unlockpt(&master).unwrap();
    let name = pty::ptsname(&master, Vec::<u8>::new()).unwrap();
    let terminal = rustix::fs::open(name, OFlags::RDWR | OFlags::NOCTTY, rustix::fs::Mode::empty()).unwrap();
    let mut child = command.env("TERM", "xterm").stdout(Stdio::null()).stderr(terminal).spawn().unwrap();
    // The command holds this end of the terminal open, and reading would never end.
    command.stderr(Stdio::null());
    let mut shown = Vec::new();
    // When the last process has left the terminal, Linux gives an error and not an end.
    let _ = std::fs::File::from(master).read_to_end(&mut shown);
    assert!(child.wait().unwrap().success());
    String::from_utf8_lossy(&shown).into_owned()
}

#[test]
#[cfg(unix)]
fn an_import_shows_how_far_it_is_where_somebody_watches_and_only_there() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path();
    assert!(run(data, &["init"]).status.success());
    let _up = Up::start(data);
    let runs = Path::new(env!("CARGO_MANIFEST_DIR")).join("data/demo/shop.json");
    let import = |more: &[&str]| {
        let mut command = folklore(data);
        command.arg("import").arg(&runs).args(more);
        command
    };
    let shown = shown_at_a_terminal(&mut import(&[]));
    assert!(shown.contains('░') && shown.contains("0 B/") && shown.contains(".json"), "{shown:?}");
    for quiet in [&["--json"][..], &["--events"]] {
        assert_eq!(shown_at_a_terminal(&mut import(quiet)), "", "{quiet:?}");
    }
    let piped = import(&[]).output().unwrap();
    assert_eq!((piped.status.code(), text(&piped.stderr).as_str()), (Some(0), ""));
}

#[test]
fn what_is_not_done_is_said_and_not_passed_over() {
    let dir = tempfile::tempdir().unwrap();
    let (data, empty) = (dir.path().join("home"), dir.path().join("empty"));
    std::fs::create_dir(&empty).unwrap();
    let key = format!("AKIA{}", "Q3Y7ABCDEFGH2345");
    let refused = run(&data, &["init", "--name", &key]);
    assert!(!refused.status.success() && text(&refused.stderr).contains("looks like a secret"), "{refused:?}");
    assert!(run(&data, &["init"]).status.success());
    let looked = text(&run(&data, &["doctor", "--secrets"]).stdout);
    assert!(looked.contains("secrets") && looked.contains("not scanned"), "{looked}");

    let _up = Up::start(&data);
    let said = |args: &[&str], wanted: &str| {
        let ended = run(&data, args);
        assert!(text(&ended.stderr).contains(wanted), "{args:?}: {ended:?}");
    };
    said(&["import", &empty.display().to_string()], "no run file is in");
    said(&["bank", "create", &key], "looks like a secret");
    said(&["recall", "--scope", "network", "polish the brass bell"], "no peer was asked");
    let task = format!("Polish the brass bell with {key}");
    let begun = run(&data, &["begin", &task]);
    assert!(
        text(&begun.stdout).trim_end().ends_with("@1") && text(&begun.stderr).contains("removed a secret"),
        "{begun:?}"
    );
    said(&["attempts", "Polish the brass bell with [REDACTED:aws-access-key-id]"], "is under way");
    said(&["end", text(&begun.stdout).trim(), "--outcome", "sucess"], "success, failure, partial, unknown");
}
