//! Reflection through the user's own client, on imported transcripts and on live conversations.

use std::fs;

use folklore_tests::{PATIENCE, command::finish, until};
use serde_json::{Value, json};

use super::clients::Desk;

/// A command, its output if it fails, and the set-up command that gets past that. No rule teaches these.
type Pitfall = [&'static str; 3];
const THEME: Pitfall = ["make docs", "Error: the theme manifest is stale", "./tools/refresh-theme --all"];
const SEEDS: Pitfall = ["make seeds", "Error: the ledger rejected an unsigned entry", "./tools/stamp --all"];
const LESSON: &str = "When `make docs` calls the theme manifest stale, run `./tools/refresh-theme --all` first.";

fn steps([command, error, fix]: Pitfall) -> [(&'static str, Result<&'static str, String>); 3] {
    [(command, Err(format!("Exit code 1\n{error}"))), (fix, Ok("done")), (command, Ok("finished"))]
}

/// An empty `lesson` keeps nothing.
fn reply(lesson: &str) -> String {
    let when = ["theme manifest is stale"];
    let operation =
        json!({"quote": "./tools/...--all", "action": "add", "kind": "pitfall", "text": lesson, "when": when});
    json!({"operations": if lesson.is_empty() { vec![] } else { vec![operation] }}).to_string()
}

impl Desk {
    fn with_claude(settings: &str, lesson: &str) -> Self {
        let mut desk = Self::new(&[]);
        fs::write(desk.node.data().join("folklore.toml"), format!("[induction]\n{settings}")).unwrap();
        desk.install("claude");
        desk.answer("claude", &reply(lesson));
        desk.node.up();
        desk
    }

    fn project(&self, name: &str) -> std::path::PathBuf {
        for dir in [".git", "tools"] {
            fs::create_dir_all(self.path(name).join(dir)).unwrap();
        }
        fs::write(self.path(name).join("tools/refresh-theme"), "").unwrap();
        self.path(name)
    }

    /// Writes a transcript of Claude Code.
    fn transcript(&self, session: &str, project: &str, pitfall: Pitfall) {
        let cwd = self.project(project);
        let line = |role: &str, content: Value| {
            json!({"type": role, "sessionId": session, "cwd": cwd, "message": {"role": role, "content": content}})
                .to_string()
        };
        let mut lines = vec![line("user", json!(format!("Finish ticket {session}.")))];
        for (at, (command, output)) in steps(pitfall).into_iter().enumerate() {
            let (id, is_error) = (format!("call{at}"), output.is_err());
            let content = output.map_or_else(|error| error, str::to_owned);
            lines.push(line(
                "assistant",
                json!([{"type": "tool_use", "id": id, "name": "Bash", "input": {"command": command}}]),
            ));
            lines.push(line(
                "user",
                json!([{"type": "tool_result", "tool_use_id": id, "content": content, "is_error": is_error}]),
            ));
        }
        fs::create_dir_all(self.path("history")).unwrap();
        fs::write(self.path(&format!("history/{session}.jsonl")), lines.join("\n") + "\n").unwrap();
    }

    fn import_history(&self, flags: &[&str]) -> Value {
        self.node.json(["import", self.path("history").to_str().unwrap()].iter().chain(flags))
    }

    fn event(&self, session: &str, command: &str, output: Result<&str, String>) -> String {
        let mut event = json!({
            "session_id": session, "cwd": self.project("app"), "hook_event_name": "PostToolUse",
            "tool_name": "Bash", "tool_input": {"command": command},
        });
        match output {
            Ok(stdout) => event["tool_response"] = json!({"stdout": stdout, "stderr": ""}),
            Err(error) => (event["hook_event_name"], event["error"]) = (json!("PostToolUseFailure"), json!(error)),
        }
        event.to_string()
    }

    /// A conversation whose agent ignores the request for a lesson.
    fn converse(&self, session: &str, pitfall: Pitfall) {
        for (command, output) in steps(pitfall) {
            self.node.run_with(["hook", "claude-code"], &self.event(session, command, output)).ok();
        }
        let stop = json!({"session_id": session, "cwd": self.project("app"), "hook_event_name": "Stop"});
        self.node.run_with(["hook", "claude-code"], &stop.to_string()).ok();
    }

    /// Waits until a new conversation that meets the error is given the lesson.
    fn expect_lesson_at_failure(&self) {
        let [(command, failure), ..] = steps(THEME);
        let mut sessions = (0..).map(|number| format!("later-{number}"));
        until("the lesson at the failure", PATIENCE, || {
            let event = self.event(&sessions.next()?, command, failure.clone());
            self.node.run_with(["hook", "claude-code"], &event).stdout.contains("refresh-theme --all").then_some(())
        });
    }

    fn idle(&self) -> Value {
        self.jobs_when(|jobs| jobs["waiting"] == 0)
    }
}

#[test]
fn an_import_asks_once_for_each_conversation_and_the_error_finds_its_lesson() {
    let desk = Desk::with_claude("", LESSON);
    ["a", "b", "c"].into_iter().for_each(|session| desk.transcript(session, "app", THEME));
    desk.transcript("d", "private", SEEDS);
    fs::write(desk.path("private/.folklore-ignore"), "").unwrap();
    // Runs that are stored already count too.
    assert_eq!(desk.import_history(&["--induce", "none"])["runs"], 4);

    let estimate = desk.import_history(&["--induce", "claude-code", "--dry-run"]);
    let prompt = estimate["dry_run"]["prompt"]["user"].as_str().unwrap();
    assert!(estimate["queued"] == 3 && prompt.contains("> ./tools/refresh-theme --all"), "{estimate}");
    assert_eq!((desk.calls(), &desk.idle()["jobs"]), (0, &json!([])));

    assert_eq!(desk.import_history(&["--induce", "claude-code"])["queued"], 3);
    assert_eq!(desk.idle()["failed"], 0);
    assert!(desk.recorded(0, "stdin").contains(prompt));
    let [shown] = &desk.lessons()[..] else { panic!("{:?}", desk.lessons()) };
    assert_eq!(shown["claims"][0]["evidence"]["induced_by"], "claude-code");
    assert!(["\"triggers", "\"project:", LESSON].iter().all(|part| shown.to_string().contains(part)), "{shown}");
    desk.expect_lesson_at_failure();
    assert_eq!((&desk.import_history(&["--induce", "claude-code"])["queued"], desk.calls()), (&json!(0), 3));
}

#[test]
fn nothing_to_keep_is_an_answer_and_is_not_asked_for_again() {
    let desk = Desk::with_claude("", "");
    (0..2).for_each(|session| desk.transcript(&session.to_string(), "app", THEME));
    for queued in [2, 0] {
        assert_eq!(desk.import_history(&["--induce", "claude-code"])["queued"], queued);
        assert_eq!((&desk.idle()["failed"], desk.calls(), desk.lessons().len()), (&json!(0), 2, 0));
    }
}

#[test]
fn conversations_beyond_the_budget_of_an_import_are_held() {
    let desk = Desk::with_claude("provider = \"claude-code\"\nepisode_wait_s = 0", "");
    desk.transcript("a", "app", THEME);
    desk.transcript("b", "app", SEEDS);
    assert_eq!(desk.import_history(&["--induce", "claude-code", "--max-calls", "1"])["queued"], 2);
    let jobs = desk.jobs_when(|jobs| jobs["waiting"] == 1 && jobs["jobs"][0]["state"] == "held");
    assert_eq!(desk.calls(), 1);
    desk.node.run(["jobs", "retry", jobs["jobs"][0]["id"].as_str().unwrap()]).ok();
    assert_eq!((&desk.idle()["failed"], desk.calls()), (&json!(0), 2));
}

#[test]
fn an_unanswered_episode_outlasts_an_outage_and_a_crash() {
    let mut desk = Desk::with_claude("provider = \"claude-code\"\nepisode_wait_s = 0", LESSON);
    desk.behave("echo 'Connection error' >&2; exit 1");
    desk.converse("first", THEME);
    let jobs = desk.jobs_when(|jobs| jobs["error"].is_string());
    assert_eq!((&jobs["waiting"], &jobs["jobs"][0]["ask"]), (&json!(1), &json!("reflection")));

    desk.behave(": > \"$HOME/thinking\"; while [ -e \"$HOME/thinking\" ]; do sleep 0.1; done");
    until("a call in progress", PATIENCE, || desk.path("thinking").exists().then_some(()));
    desk.node.kill();
    fs::remove_file(desk.path("thinking")).unwrap();
    desk.answer("claude", &reply(LESSON));
    desk.node.up();
    assert_eq!((&desk.idle()["failed"], desk.lessons().len()), (&json!(0), 1));
    desk.expect_lesson_at_failure();
}

#[test]
fn a_dropped_reflection_is_not_queued_again() {
    let desk = Desk::with_claude("provider = \"claude-code\"\nepisode_wait_s = 0", "Run `rm -rf build`.");
    desk.converse("first", THEME);
    desk.jobs_when(|jobs| jobs["failed"] == 1);
    desk.node.run(["jobs", "drop", "all"]).ok();
    desk.answer("claude", &reply("Run `./tools/stamp --all` before `make seeds`."));
    desk.converse("second", SEEDS);
    until("the second lesson", PATIENCE, || desk.lessons().pop());
    assert_eq!((&desk.idle()["failed"], desk.calls()), (&json!(0), 3));
}

#[test]
fn live_episodes_stay_at_home_if_the_author_is_off() {
    for setting in ["episodes = false", "ended = false"] {
        let mut desk = Desk::with_claude(&format!("provider = \"claude-code\"\nepisode_wait_s = 0\n{setting}"), LESSON);
        desk.converse("first", SEEDS);
        let records = desk.node.data().join("episodes/records");
        until("the episode", PATIENCE, || fs::read_dir(&records).ok()?.next()?.ok());
        // A restarted daemon looks for episodes at once, so the import's job would come second.
        desk.node.stop();
        desk.node.up();
        desk.transcript("a", "app", THEME);
        desk.import_history(&["--induce", "claude-code"]);
        assert_eq!((&desk.idle()["failed"], desk.calls()), (&json!(0), 1));
    }
}

#[test]
fn hooks_and_the_mcp_server_do_nothing_inside_the_author() {
    let desk = Desk::with_claude("", LESSON);
    let inside = |args: &[&str], stdin: &str| {
        let mut command = folklore_tests::folklore(args);
        command.arg("--data").arg(desk.node.data()).env("FOLKLORE_BACKGROUND_AUTHOR", "1");
        finish(command, Some(stdin)).ok().stdout
    };
    let files = || folklore_tests::files::files(&desk.node.data().join("hooks")).unwrap_or_default();
    let before = files();
    for (command, output) in steps(THEME) {
        assert_eq!(inside(&["hook", "claude-code"], &desk.event("inside", command, output)), "");
    }
    assert_eq!(inside(&["mcp"], "{\"jsonrpc\": \"2.0\", \"id\": 1, \"method\": \"ping\"}\n"), "");
    assert_eq!(files(), before);
    desk.converse("outside", THEME);
    assert_ne!(files(), before);
}
