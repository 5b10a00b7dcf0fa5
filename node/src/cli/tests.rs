//! Whole commands that need no daemon: what is printed, where, and with which exit code.

use std::{
    io::{Cursor, Write},
    path::Path,
    sync::{Arc, Mutex},
};

use clap::CommandFactory;
use folklore_api::UpReady;
use folklore_config::{DaemonNotice, UpOptions};
use serde_json::{Value, json};

use super::*;

#[derive(Clone, Default)]
struct Captured(Arc<Mutex<Vec<u8>>>);

impl Captured {
    fn text(&self) -> String {
        String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
    }
}

impl Write for Captured {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Exit code, stdout, stderr.
type Ended = (u8, String, String);

fn command_with(data: &Path, args: &[&str], input: &str, launch: impl Launch) -> Ended {
    let (out, err) = (Captured::default(), Captured::default());
    let mut context = Context {
        out: Output::new(Box::new(out.clone()), Box::new(err.clone())),
        input: Box::new(Cursor::new(input.to_owned())),
        progress: false,
        data: None,
        remote: Default::default(),
        environment: Default::default(),
    };
    let data = data.display().to_string();
    let args = ["folklore", "--data", &data].iter().chain(args).map(OsString::from).collect::<Vec<_>>();
    let code = run(args, super::up::boxed(launch), &mut context);
    (code, out.text(), err.text())
}

fn command(data: &Path, args: &[&str], input: &str) -> Ended {
    command_with(data, args, input, async |_, _, _, _, _| panic!("only up starts a daemon"))
}

fn parse(args: &[&str]) -> Result<Cli, clap::Error> {
    Cli::try_parse_from([&["folklore"], args].concat())
}

#[test]
fn the_command_line_is_sound() {
    Cli::command().debug_assert();
}

#[test]
fn flags_are_read_as_documented() {
    let cli = parse(&[
        "recall",
        "fix",
        "it",
        "-k",
        "3",
        "--scope",
        "network",
        "--min-score",
        "0.5",
        "--kind",
        "pitfall",
        "--kind",
        "contrast",
        "--format",
        "prompt",
        "--data",
        "/d",
        "--json",
        "-v",
    ])
    .unwrap();
    assert_eq!((cli.global.data, cli.global.json, cli.global.verbose), (Some("/d".into()), true, 1));
    assert!(matches!(cli.command, Command::Recall(_)));
    let up = [
        "up",
        "--listen",
        "127.0.0.1:0",
        "--listen",
        "/ip4/127.0.0.1/tcp/0",
        "--peer",
        "node.example:4001",
        "--bootstrap",
        "hub.example:4001",
        "--http",
        "127.0.0.1:4242",
        "--mdns",
    ];
    let Command::Up(args) = parse(&up).unwrap().command else { panic!() };
    let options = args.config(Path::new("/nonexistent")).unwrap().up_options();
    assert_eq!((options.listen.len(), options.peers.len(), options.http.port(), options.mdns), (2, 2, 4242, true));
    let Command::Up(args) = parse(&["up"]).unwrap().command else { panic!() };
    assert_eq!(args.config(Path::new("/nonexistent")).unwrap().up_options(), UpOptions::default());
    for args in [
        &["import", "a", "b", "--format", "f", "--outcomes", "o", "--induce", "extractive", "--bank", "b"][..],
        &["recall", "x", "--diverse", "--exclude-task", "--explain"],
        &["recall", "x", "--diverse=4"],
        &["import", "a", "--induce", "openai", "--model", "m", "--base-url", "http://127.0.0.1:1/v1", "--procedures"],
        &["induce", "0123abcd", "--ask", "contrast", "--backend", "agent", "--dry-run"],
        &["induce", "0123abcd", "--answer", "-", "--by", "m"],
        &["jobs"],
        &["jobs", "retry", "all"],
        &["attempts", "refund", "an", "order"],
        &["refine", "0123abcd", "--round", "2"],
        &["recall", "--mmr=0.5", "--exclude-task=one", "--exclude-task=two", "x", "y"],
        &["show", "x", "--limit", "0", "--offset", "20"],
        &["init", "--join", "t", "--name", "n"],
        &["rate", "x", "helped"],
        &["withdraw", "x", "--reason", "r"],
        &["forget", "x"],
        &["bank", "create", "n"],
        &["bank", "invite"],
        &["bank", "join", "t"],
        &["bank", "list"],
        &["sync", "p", "--wait", "--timeout", "5"],
        &["doctor", "--verify"],
        &["formats"],
        &["peers"],
    ] {
        assert!(parse(args).is_ok(), "{args:?}");
    }
}

#[test]
fn what_cannot_be_meant_is_a_usage_error() {
    for args in [
        &["recall"][..],
        &["recall", "x", "-k", "0"],
        &["recall", "x", "-k", "101"],
        &["recall", "x", "--min-score", "1.5"],
        &["recall", "x", "--min-score", "NaN"],
        &["recall", "x", "--scope", "world"],
        &["recall", "x", "--kind", "advice"],
        &["recall", "x", "--diverse=1.5"],
        &["recall", "x", "--diverse=101"],
        &["recall", "--diverse", "3"],
        &["recall", "--diverse", "101", "x"],
        &["resume"],
        &["runs", "drop"],
        &["end", "shop-1@2", "--outcome", "fine"],
        &["induce"],
        &["induce", "x", "--ask", "advice"],
        &["induce", "x", "--answer", "f", "--backend", "agent"],
        &["induce", "x", "--answer", "f", "--scope", "local"],
        &["induce", "x", "--answer", "f", "--model", "m"],
        &["induce", "x", "--answer", "f", "--no-judge"],
        &["induce", "x", "--key", "secret"],
        &["show", "x", "--limit", "1001"],
        &["rate", "x", "good"],
        &["import"],
        &["up", "--listen", "nowhere"],
        &["up", "--http", "0.0.0.0:80"],
        &["list", "--limit", "0"],
        &["bank"],
        &["dance"],
        &["learn"],
        &["--all"],
        &["help", "dance"],
    ] {
        let (code, out, err) = command(Path::new("/nonexistent"), args, "");
        assert_eq!((code, out.as_str()), (2, ""), "{args:?}");
        assert!(!err.is_empty());
    }
    let (code, out, _) = command(Path::new("/nonexistent"), &["--json", "rate", "x", "good"], "");
    let error: Value = serde_json::from_str(&out).unwrap();
    assert_eq!((code, &error["error"]["code"]), (2, &json!("bad-request")));
}

#[test]
fn help_is_brief_unless_all_commands_are_asked_for() {
    let help = |args: &[&str]| {
        let (code, out, err) = command(Path::new("/nonexistent"), args, "");
        assert_eq!((code, err.as_str()), (0, ""), "{args:?}");
        out
    };
    let brief = help(&["--help"]);
    assert!(brief.contains("\n  gateway  ") && !brief.contains("\n  recall  "), "{brief}");
    assert_eq!(help(&["-h"]), brief);
    assert_eq!(help(&["help"]), brief);
    let all = help(&["help", "--all"]);
    for expected in ["\n  gateway  ", "\n  recall  ", "\nGlobal options:\n", "--data <DIR>", "Exit codes"] {
        assert!(all.contains(expected), "{expected}: {all}");
    }
    assert_eq!(help(&["help", "recall"]), help(&["recall", "--help"]));
    assert_eq!(help(&["bank", "help", "invite"]), help(&["bank", "invite", "--help"]));
}

#[test]
fn without_a_daemon_one_line_says_what_to_do() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("home");
    let (code, out, err) = command(&data, &["status"], "");
    let expected = format!(
        "folklore: there is no folklore data directory in {0}: make one with 'folklore init --data {0}'\n",
        data.display()
    );
    assert_eq!((code, out.as_str(), err), (3, "", expected));
    command(&data, &["init"], "");
    let expected =
        format!("folklore: no daemon is running on {0}: start one with 'folklore up --data {0}'\n", data.display());
    for args in [&["status"][..], &["recall", "x"], &["peers"], &["teach"], &["import", "/x"], &["bank", "invite"]] {
        let (code, out, err) = command(&data, args, "{}");
        assert_eq!((code, out.as_str(), err), (3, "", expected.clone()), "{args:?}");
    }
    let (code, out, _) = command(&data, &["status", "--json"], "");
    let error: Value = serde_json::from_str(&out).unwrap();
    assert_eq!((code, &error["error"]["code"]), (3, &json!("unavailable")));
    // A daemon that died has left its notice behind.
    let home = Home::open(&data).unwrap();
    let http = std::net::SocketAddr::from(([127, 0, 0, 1], folklore_tests::ports::reserved_port()));
    home.write_daemon(&home.lock().unwrap(), &DaemonNotice { pid: 1, http, token: "old".into() }).unwrap();
    let (code, _, err) = command(&data, &["status"], "");
    assert_eq!((code, err), (3, expected));
    std::fs::write(data.join("daemon.json"), "{").unwrap();
    let (code, _, err) = command(&data, &["status"], "");
    assert!(code == 3 && err.contains("start one with") && err.lines().count() == 1, "{err}");
}

#[test]
fn init_is_done_once_and_says_so_the_second_time() {
    let dir = tempfile::tempdir().unwrap();
    let made: Vec<Value> = (0..2)
        .map(|_| {
            let (code, out, _) = command(dir.path(), &["init", "--json"], "");
            assert_eq!(code, 0);
            serde_json::from_str(&out).unwrap()
        })
        .collect();
    assert_eq!((&made[0]["new"], &made[1]["new"]), (&json!(true), &json!(false)));
    assert_eq!(made[0]["node"], made[1]["node"]);
    assert_eq!(made[0]["bank"]["name"], "home");
    let (_, out, _) = command(dir.path(), &["init"], "");
    assert!(out.starts_with("there is a data directory already in "), "{out}");
}

#[test]
fn a_ticket_is_checked_before_a_home_is_made_and_kept_for_the_daemon() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("home");
    let (code, _, err) = command(&data, &["init", "--join", "nonsense"], "");
    assert!(code == 2 && err.contains("not a ticket") && !data.exists(), "{err}");
    let owner = folklore_protocol::Keypair::from_seed(&[1; 32]).author();
    let ticket = folklore_api::Ticket::new(owner, [7; 16], "team", vec![]).unwrap();
    let (code, out, _) = command(&data, &["init", "--json", "--join", &ticket.to_string()], "");
    let made: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(
        (code, &made["joins"]["name"], &made["joins"]["id"]),
        (0, &json!("team"), &json!(ticket.bank().id.to_string()))
    );
    assert_eq!(Home::open(&data).unwrap().tickets().unwrap(), std::slice::from_ref(&ticket));
}

#[test]
fn up_says_in_one_line_that_it_is_ready() {
    let dir = tempfile::tempdir().unwrap();
    command(dir.path(), &["init"], "");
    let launch = async |home: Home, _lock, options: UpOptions, _stop, ready: tokio::sync::oneshot::Sender<UpReady>| {
        let node = home.node()?.to_string();
        let data = home.dir().display().to_string();
        let _ = ready.send(UpReady { node, listening: options.listen, http: options.http, data, pid: 7 });
        tokio::task::yield_now().await;
        Ok(())
    };
    let (code, out, err) = command_with(dir.path(), &["up", "--listen", "127.0.0.1:1"], "", launch);
    assert_eq!((code, err.as_str(), out.lines().count()), (0, "", 1));
    assert!(out.starts_with("folklore is up: node 12D3KooW"), "{out}");
    let (_, out, _) = command_with(dir.path(), &["up", "--json"], "", launch);
    let ready: Value = serde_json::from_str(&out).unwrap();
    assert_eq!((&ready["pid"], &ready["http"]), (&json!(7), &json!("127.0.0.1:0")));
    let failing = async |_, _, _, _, _| Err(ApiError::failed("the store\nis damaged"));
    let (code, out, err) = command_with(dir.path(), &["up"], "", failing);
    assert_eq!((code, out.as_str(), err.as_str()), (1, "", "folklore: the store is damaged\n"));
}

#[test]
#[cfg(unix)]
fn doctor_finds_a_key_that_others_can_read_and_a_daemon_that_is_gone() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().unwrap();
    let (code, out, _) = command(dir.path(), &["doctor"], "");
    assert!(code == 1 && out.contains("TROUBLE  data dir"), "{out}");
    command(dir.path(), &["init"], "");
    let key = dir.path().join("identity.key");
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o644)).unwrap();
    let home = Home::open(dir.path()).unwrap();
    let notice = DaemonNotice { pid: 1, http: "127.0.0.1:9".parse().unwrap(), token: "old".into() };
    home.write_daemon(&home.lock().unwrap(), &notice).unwrap();
    let (code, out, _) = command(dir.path(), &["doctor"], "");
    assert!(code == 1 && out.contains("chmod 600") && out.contains("left daemon.json behind"), "{out}");
    let (code, out, _) = command(dir.path(), &["doctor", "--json"], "");
    let response: Value = serde_json::from_str(&out).unwrap();
    assert_eq!((code, &response["ok"]), (1, &json!(false)));
}

#[test]
fn eval_needs_no_daemon_and_tells_figures_with_intervals() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("mine.jsonl");
    let set = "{\"doc\": \"a\", \"task\": \"cancel a flight\"}\n{\"doc\": \"b\", \"task\": \"fix a failing test\"}\n\
        {\"query\": \"call off a booked flight\", \"relevant\": [\"a\"]}\n";
    std::fs::write(&file, set).unwrap();
    let file = file.to_str().unwrap();
    let eval_of = |args: &[&str]| command(Path::new("/nowhere/home"), args, "");
    let (code, out, err) = eval_of(&["eval", "own", "--file", file, "--resamples", "50", "--json"]);
    assert_eq!((code, err.as_str()), (0, ""));
    let answer: Value = serde_json::from_str(&out).unwrap();
    assert_eq!((&answer["sets"][0]["set"], &answer["sets"][1]["set"]), (&json!("own"), &json!("mine.jsonl")));
    assert_eq!(answer["sets"][1]["systems"][2]["recall_1"]["value"], json!(1.0));
    assert_eq!(answer["mean"][2]["system"], json!("hybrid"));
    let (code, out, _) = eval_of(&["eval", "--labelled", "/nowhere", "--resamples", "50"]);
    assert!(code == 0 && out.contains("left out steps: cannot read /nowhere") && out.contains("nDCG@10"), "{out}");
    assert_eq!(eval_of(&["eval", "steps", "--labelled", "/nowhere"]).0, 4);
    assert!(out.starts_with("default settings"), "{out}");
    assert_eq!(answer["defaults"][1]["hit_1"], json!(1.0));
    assert_eq!(eval_of(&["eval", "other"]).0, 4);
    assert_eq!(eval_of(&["eval", "--file", "/nowhere/x.jsonl"]).0, 4);
}
