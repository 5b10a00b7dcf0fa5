//! Clients' event logs. The files in `tests/logs` were written by the real clients for one scripted conversation.
//! Their paths were replaced, and system prompts, tool lists and token counts removed.

use super::*;
use serde_json::{Value, json};

const CLAUDE: &str = include_str!("../logs/claude-stream.jsonl");
const CODEX: &str = include_str!("../logs/codex-exec.jsonl");
const COPILOT: &str = include_str!("../logs/copilot-events.jsonl");
const LOGS: [(&str, &str); 5] = [
    ("claude-headless", CLAUDE),
    ("codex-exec", CODEX),
    ("copilot", COPILOT),
    ("event-log", include_str!("../logs/gemini-stream.jsonl")),
    ("event-log", include_str!("../logs/opencode-run.jsonl")),
];
const FAILED: &str = "<returncode>2</returncode>\nno rule";

fn runs(format: &str, text: &str) -> Vec<Run> {
    let (summary, runs, skips) = reading("file", text.as_bytes());
    assert_eq!((summary.unwrap().format, skips), (format, vec![]), "{text}");
    runs
}

fn run_of(format: &str, lines: &[Value]) -> Run {
    runs(format, &lines.iter().map(|line| format!("{line}\n")).collect::<String>()).remove(0)
}

fn steps(run: &Run) -> Vec<[&str; 2]> {
    run.steps.iter().map(|step| [step.action.as_str(), &step.observation]).collect()
}

#[test]
fn every_clients_log_has_the_failure_the_fix_and_the_commands_as_typed() {
    for (format, log) in LOGS {
        let run = runs(format, log).remove(0);
        let (steps, last) = (steps(&run), run.steps.len() - 1);
        assert_eq!((run.steps[0].think.as_str(), steps[0][0]), ("I compile it.", "cc area.c"), "{format}");
        assert!(steps[0][1].ends_with("`sqrt'\ncollect2: error: ld returned 1 exit status"), "{steps:?}");
        // Gemini CLI prints no exit code.
        assert_eq!(steps[0][1].starts_with("<returncode>1<"), !log.contains("run_shell_command"), "{format}");
        assert!(steps[1][0] == "cc area.c -lm" && !steps[1][1].starts_with(['<', '[']), "{steps:?}");
        assert_eq!(steps[last - 1..], [[r#"printf '%s\n' "it's $HOME" | wc -l"#, "1"], ["respond: Done.", ""]]);
        assert!(formats::session_id(&run).is_some_and(|id| log.contains(id)), "{}", run.source);
    }
}

#[test]
fn an_array_windows_line_ends_and_lines_of_stderr_give_the_same_runs() {
    for (format, log) in LOGS {
        let values: Vec<Value> = log.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let windows = format!("\u{feff}{}", log.replace('\n', "\r\n"));
        let noisy = format!("Reading the prompt...\n{}", log.replace('\n', "\nWARN slow\n"));
        for variant in [
            json!(values).to_string(),
            format!("{:#}", json!(values)),
            windows,
            noisy,
            log.replace(r#""exit":0"#, r#""exit":0.0"#),
        ] {
            assert_eq!(runs(format, &variant), runs(format, log));
        }
    }
}

#[test]
fn a_subagent_is_a_run_of_its_own_and_a_refused_call_is_no_failure() {
    for (format, log) in [("claude-headless", CLAUDE), ("copilot", COPILOT)] {
        let [main, subagent] = &runs(format, log)[..] else { panic!("{format}") };
        assert_eq!((subagent.task.as_str(), &subagent.tags[..]), ("List the sources", &["subagent".to_owned()][..]));
        assert_eq!(steps(subagent)[0], ["ls *.c", "area.c"]);
        assert!(main.steps[3].think.starts_with("Not run: ") && steps(main)[3] == ["", ""], "{:?}", main.steps[3]);
    }
}

#[test]
fn copilots_polls_join_their_background_command() {
    let run = runs("copilot", COPILOT).remove(0);
    assert_eq!(run.task, "Compile area.c");
    assert_eq!(steps(&run)[5], ["sleep 3; echo late; exit 3", "<returncode>3</returncode>\nlate"]);
}

#[test]
fn a_call_that_a_cut_log_leaves_open_did_not_succeed() {
    let end = CLAUDE.find("cc area.c -lm").and_then(|at| Some(at + CLAUDE[at..].find('\n')?)).unwrap();
    assert_eq!(steps(&runs("claude-headless", &CLAUDE[..end])[0])[1], ["cc area.c -lm", "[still running]"]);
}

#[test]
fn logs_in_one_file_are_told_apart_by_their_ids() {
    let other = CODEX.replacen(r#""thread_id":""#, r#""thread_id":"other-"#, 1);
    let runs = runs("codex-exec", &[CODEX, &other].concat());
    assert!(runs.len() == 2 && runs[0].steps == runs[1].steps && runs[0].task_key != runs[1].task_key);
}

#[test]
fn a_log_with_only_the_answer_names_the_flag() {
    let error = reading("out.json", CLAUDE.lines().last().unwrap().as_bytes()).0.unwrap_err();
    assert!(error.is_side_file() && error.to_string().contains("--output-format stream-json"), "{error}");
}

#[test]
fn messages_calls_and_results_are_found_in_any_envelope() {
    let (input, text) = (json!({"command": "make"}), json!([{"type": "text", "text": "Build it."}]));
    let reminder = json!({"type": "add", "message": {"role": "user", "content": "Never ask.", "origin": "injection"}});
    for [prompt, call, result] in [
        [
            json!({"type": "message", "message": {"role": "user", "content": text}}),
            json!({"message": {"role": "assistant", "content": [{"type": "toolCall", "id": "c", "name": "bash", "arguments": input}]}}),
            json!({"message": {"role": "toolResult", "toolCallId": "c", "content": "no rule\n\nCommand exited with code 2"}}),
        ],
        [
            json!({"type": "user", "content": text}),
            json!({"type": "loop", "event": {"type": "tool.call", "toolCallId": "c", "name": "Bash", "args": input}}),
            json!({"type": "loop", "event": {"type": "tool.result", "toolCallId": "c", "result": {"stdout": "no rule", "exitCode": 2}}}),
        ],
        [
            json!({"type": "user", "sessionId": "s", "message": {"role": "user", "parts": [{"text": "Build it."}]}}),
            json!({"type": "assistant", "message": {"role": "model", "parts": [{"functionCall": {"name": "bash", "args": input}}]}}),
            json!({"type": "tool_result", "message": {"role": "user", "parts": [
                {"functionResponse": {"name": "bash", "response": {"output": "Output: no rule\nExit Code: 2"}}}]}}),
        ],
    ] {
        let partial = json!({"type": "message_update", "message": call});
        let run = run_of(
            "event-log",
            &[json!({"type": "session", "id": "s"}), prompt, partial, call, result, reminder.clone()],
        );
        assert_eq!((run.task.as_str(), steps(&run)), ("Build it.", vec![["make", FAILED]]));
    }
}

#[test]
fn cursors_transcript_has_the_users_words_and_says_that_results_are_missing() {
    let line = |role, part| json!({"role": role, "message": {"content": [part]}}).to_string();
    let typed = |text| json!({"type": "text", "text": format!("<timestamp>Monday</timestamp>\n<user_query>\n{text}\n</user_query>")});
    let call = json!({"type": "tool_use", "name": "Shell", "input": {"command": "npm i"}});
    let text = [line("user", typed("Build it.")), line("assistant", call), line("user", typed("Use pnpm."))].join("\n");
    let run = runs("cursor", &text).remove(0);
    assert_eq!((run.task.as_str(), steps(&run)), ("Build it.", vec![["npm i", ""], ["respond:", "Use pnpm."]]));

    let (file, mut notes) = (tempfile::NamedTempFile::new().unwrap(), formats::ImportNotes::default());
    fs::write(&file, text).unwrap();
    formats::read_with_notes(file.path(), &ReadOptions::default(), &mut notes, &mut |_| ControlFlow::Continue(()))
        .unwrap();
    assert!(notes.iter().any(|note| note.reason.contains("no tool results")), "{notes:?}");
}

#[test]
fn cursors_stream_has_failures_and_refusals() {
    let call = |subtype, result| {
        json!({"type": "tool_call", "subtype": subtype, "call_id": "c", "session_id": "s",
            "tool_call": {"shellToolCall": {"args": {"command": "make"}, "result": result}}})
    };
    let failure = json!({"failure": {"exitCode": 2, "stdout": "", "stderr": "no rule"}});
    let lines = [call("started", Value::Null), call("completed", failure), call("completed", json!({"rejected": {}}))];
    assert_eq!(steps(&run_of("cursor", &lines)), [["make", FAILED], ["", ""]]);
}

#[test]
fn vs_codes_log_of_changes_gives_the_run_of_its_export() {
    let command = |state| {
        json!({"kind": "toolInvocationSerialized", "toolCallId": "c", "toolSpecificData": {"kind": "terminal",
            "commandLine": {"original": "make"}, "terminalCommandOutput": {"text": "no rule\r\n"}, "terminalCommandState": state}})
    };
    let (message, ended) = (json!({"text": "Build it."}), command(json!({"exitCode": 2})));
    let export =
        run_of("vscode-chat", &[json!({"sessionId": "s", "requests": [{"message": message, "response": [ended]}]})]);
    assert_eq!((export.task.as_str(), steps(&export)), ("Build it.", vec![["make", FAILED]]));
    let log = [
        json!({"kind": 0, "v": {"sessionId": "s", "requests": []}}),
        json!({"kind": 2, "k": ["requests"], "v": [{"message": message, "response": [command(Value::Null)]}]}),
        json!({"kind": 1, "k": ["inputState", "inputText"], "v": "unsent"}),
        json!({"kind": 2, "k": ["requests", 0, "response"], "v": [ended], "i": 0}),
    ];
    assert_eq!(run_of("vscode-chat", &log), export);
}
