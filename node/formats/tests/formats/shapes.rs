//! The same content in different message shapes, encodings and archives gives the same result.

use super::*;
use serde_json::{Value, json};

fn only_run(bytes: &[u8]) -> Run {
    let (summary, mut runs, skips) = reading("file", bytes);
    assert_eq!((summary.unwrap().runs, skips), (1, vec![]));
    runs.remove(0)
}

fn actions(run: &Run) -> Vec<[&str; 2]> {
    run.steps.iter().map(|step| [step.action.as_str(), &step.observation]).collect()
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn a_retried_call_is_read_in_every_message_shape() {
    let input = json!({"command": "make"});
    let call = json!({"name": "bash", "arguments": input});
    let openai = json!([{"id": "0", "function": call}]);
    for (call, result) in [
        (
            json!({"role": "assistant", "tool_calls": openai}),
            json!({"role": "tool", "tool_call_id": "0", "content": "é"}),
        ),
        (json!({"role": "Assistant", "tool_calls": openai.to_string()}), json!({"role": "TOOL", "content": "é"})),
        (
            json!({"role": "assistant", "content": [{"type": "tool_use", "id": "0", "name": "bash", "input": input}]}),
            json!({"role": "user", "content": [{"type": "tool_result", "tool_use_id": "0", "content": "é"}]}),
        ),
        (
            json!({"role": "model", "parts": [{"functionCall": {"name": "bash", "args": input}}]}),
            json!({"role": "user", "parts": [{"functionResponse": {"name": "bash", "response": {"result": "é"}}}]}),
        ),
        (
            json!({"from": "gpt", "value": format!("<tool_call>\n{call}\n</tool_call>")}),
            json!({"from": "tool", "value": "<tool_response>\né\n</tool_response>"}),
        ),
        (
            json!({"role": "assistant", "content": "<function=bash><parameter=command>make</parameter></function>"}),
            json!({"role": "user", "content": "OBSERVATION:\né"}),
        ),
        (
            json!({"id": ["langchain", "AIMessage"], "kwargs": {"content": "", "tool_calls": [call]}}),
            json!({"type": "tool", "data": {"content": "é"}}),
        ),
    ] {
        let list = json!([{"role": "user", "content": "Build it."}, call, result, call, result]);
        let row = json!({"messages": list}).to_string();
        for bytes in [list.to_string().into_bytes(), utf16(&row), row.into_bytes()] {
            let run = only_run(&bytes);
            assert_eq!((run.task.as_str(), actions(&run)), ("Build it.", vec![["make", "é"]; 2]), "{call}");
        }
    }
}

#[test]
fn a_gemini_message_is_read_in_its_last_version() {
    let call = |id, status| json!({"id": id, "name": "run_shell_command", "args": {"command": id}, "status": status, "result": "ok"});
    let lines = [
        json!({"sessionId": "s", "projectHash": "0"}),
        json!({"id": "1", "type": "user", "content": [{"text": "Build it."}]}),
        json!({"id": "2", "type": "gemini", "content": "I will."}),
        json!({"$set": {"lastUpdated": "now"}}),
        json!({"id": "2", "type": "gemini", "toolCalls": [call("make", "success"), call("rm x", "cancelled")]}),
    ];
    assert_eq!(
        actions(&only_run(lines.map(|line| line.to_string()).join("\n").as_bytes())),
        [["make", "ok"], ["", ""]]
    );
}

#[test]
fn a_zipped_harbor_trial_has_its_reward_and_each_command_its_output() {
    let keys = |keys| json!({"function_name": "bash_command", "arguments": {"keystrokes": keys}});
    let trajectory = json!({"schema_version": "ATIF-v1.2", "agent": {}, "steps": [
        {"source": "system", "message": "Rules.\nTask Description:\nLook.\nCurrent terminal state:\n#"},
        {"source": "agent", "tool_calls": [keys("ls\n"), keys("pwd\n")],
         "observation": {"results": [{"content": "box# ls\na.c\nbox# pwd\n/app"}]}}]});
    let mut zip = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    for (name, content) in
        [("agent/trajectory.json", trajectory), ("verifier/reward.txt", json!(0)), ("config.json", Value::Null)]
    {
        zip.start_file(format!("job/look__x1/{name}"), zip::write::SimpleFileOptions::default()).unwrap();
        write!(zip, "{content}").unwrap();
    }
    let run = only_run(&zip.finish().unwrap().into_inner());
    assert_eq!((&*run.task_key, &*run.task, run.outcome.status), ("look", "Look.", RunStatus::Failure));
    assert_eq!(actions(&run), [["ls", "a.c"], ["pwd", "/app"]]);
}

#[test]
fn expansion_beyond_the_limit_is_refused() {
    let mebibyte = zstd::encode_all(&vec![b' '; 1 << 20][..], 1).unwrap();
    let error = reading("a.zst", &mebibyte.repeat(100_000)).0.unwrap_err().to_string();
    assert!(error.contains("limit of 2048 MiB"), "{error}");
}

#[test]
fn memory_items_lose_the_models_wrapping_and_keep_their_code() {
    let answer = "I reflect.\n\n```\n# Memory Item 1\n## Title: A\n## Content\nRun:\n\n```sh\nmake\n```\n\n---\n\
                  # Memory Item 2\n**Title:** B\n**Description:** When.\n**Content:** Wait.\n```";
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, json!({"query": "q", "memory_items": answer.split("\n\n").collect::<Vec<_>>()}).to_string())
        .unwrap();
    let lessons = out(file.path(), &ReadOptions::default()).lessons;
    let got: Vec<_> = lessons.iter().map(|lesson| [&lesson.fields.title, &lesson.fields.content]).collect();
    assert_eq!(got, [["A", "Run:\n\n```sh\nmake\n```"], ["B", "Wait."]]);
}

#[test]
fn spreadsheet_dialects_give_the_same_labels_or_name_the_line() {
    for table in [
        "instance_id,resolved\ncafé,True\nb,False".as_bytes(),
        "\u{feff}Results, May;\r\n;\r\nTask ID;Reward\r\nCAFÉ;1,0\r\n;\r\n b ;0%\r\n".as_bytes(),
        b"sep=|\rID|Passed\rcaf\xe9|WAHR\rb|no\r",
        &utf16("\"id\"\t\"status\"\ncafé\tPASS\nb\tfailed\nc\tN/A"),
    ] {
        let table = Outcomes::parse(table, "labels.csv").unwrap();
        for (key, status) in [("café", RunStatus::Success), ("b", RunStatus::Failure), ("c", RunStatus::Unknown)] {
            let mut run = Run { task_key: key.into(), ..Run::default() };
            table.label(&mut run);
            assert_eq!(run.outcome.status, status, "{table:?}");
        }
    }
    for (table, cause) in [("id,reward\r\na,0,5", "line 2: it has more cells"), ("id,passed\na,maybe", "'maybe'")] {
        assert!(Outcomes::parse(table.as_bytes(), "labels.csv").unwrap_err().to_string().contains(cause), "{table}");
    }
}
