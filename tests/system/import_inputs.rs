//! `import` and `teach` on input as people have it: other tools' formats, archives, spreadsheets and growing files.

use crate::import_cases::{contents, fixture};
use folklore_tests::{Node, Ran, command::finish, folklore, inputs::write, node::text};
use serde_json::{Value, json};
use std::fs;

/// Runs `folklore import` in the folder of fixtures, with the local daemon or by upload.
fn import_as(node: &Node, remote: bool, args: &str, stdin: Option<&str>) -> Ran {
    let mut command = folklore(["import", "--json"].into_iter().chain(args.split(' ')));
    command.current_dir(fixture(""));
    match node.notice().filter(|_| remote) {
        Some((address, token)) => command.env("FOLKLORE_URL", format!("http://{address}")).env("FOLKLORE_TOKEN", token),
        None => command.arg("--data").arg(node.data()),
    };
    finish(command, stdin)
}

fn import(node: &Node, args: &str) -> Value {
    import_as(node, false, args, None).ok().json()
}

/// The only task whose key contains `key`.
fn task(node: &Node, key: &str) -> Value {
    let mut found = node.json(["attempts", key]);
    assert_eq!(found["tasks"].as_array().map(Vec::len), Some(1), "{found}");
    found["tasks"][0].take()
}

#[test]
fn one_run_teaches_its_fix_in_every_shape() {
    for (args, outcome, steps) in [
        ("messages.jsonl", "success", 5),
        ("messages-with-info.jsonl", "success", 5),
        ("sharegpt.json", "unknown", 6),
        ("gemini-cli.json --outcomes labels-by-session.json", "success", 5),
        ("opencode-export.json", "unknown", 5),
        ("langsmith.jsonl", "unknown", 6),
        ("harbor-job", "success", 5),
        ("packed/run.traj.json.gz --outcomes labels.csv", "success", 5),
        ("packed/run.traj.json.zst --outcomes labels-wrapped.json", "success", 5),
        ("control.traj.json --outcomes labels-empty-patch.json", "failure", 5),
    ] {
        let node = Node::started("a");
        let done = import(&node, args);
        let notes = done["notes"].as_array().unwrap();
        let notes: Vec<_> = notes.iter().map(|note| [&note["kind"], &note["examples"]]).collect();
        // One report also grades a run that is not imported.
        let unused =
            if args.contains("empty-patch") { json!([["unused_row", ["pottery__kiln-2"]]]) } else { json!([]) };
        assert_eq!(json!([done["runs"], notes]), json!([1, unused]), "{args}");
        let task = task(&node, if args.contains("traj") || args == "harbor-job" { "kiln" } else { "task-" });
        assert_eq!(task["task"], "The kiln timer rounds 90 seconds down to 1 minute. It should round up.", "{args}");
        assert_eq!(json!([task["runs"][0]["outcome"], task["runs"][0]["steps"]]), json!([outcome, steps]), "{args}");
        assert!(matches!(&contents(&node)[..], [lesson] if lesson.contains("-m unittest")), "{args}: {done}");
    }
}

#[test]
fn memory_items_become_lessons_in_all_three_shapes() {
    for (shape, runs, lessons, first) in
        [("web", 1, 2, "Reset the"), ("swe", 0, 1, "Check 59"), ("scaling", 0, 2, "Reset the")]
    {
        let node = Node::started("a");
        let done = import(&node, &format!("reasoning-bank-{shape}.jsonl"));
        assert_eq!(json!([done["runs"], done["lessons"]]), json!([runs, lessons]), "{shape}");
        assert!(contents(&node)[0].starts_with(first), "{shape}");
    }
}

#[test]
fn tau2_trials_are_contrasted() {
    let node = Node::started("a");
    assert_eq!(import(&node, "tau2.json")["runs"], 2);
    let is_contrast = |lesson: &Value| lesson["kind"] == "contrast" && text(&lesson["title"]).contains("move_class");
    assert!(node.lessons().iter().any(is_contrast), "{:#?}", node.lessons());
}

#[test]
fn folders_reports_and_stdin_work_locally_and_by_upload() {
    for remote in [false, true] {
        let node = Node::started("a");
        let done = import_as(&node, remote, "packed harbor-job --outcomes reports", None).ok().json();
        assert_eq!(
            json!([done["runs"], done["duplicates"], done["notes"][0]["examples"]]),
            json!([4, 1, ["runs.parquet"]])
        );
        assert_eq!(task(&node, "inspect/")["runs"][0]["outcome"], "failure");
        assert!(node.json(["attempts", "kiln"]).to_string().contains("harbor verifier"));
        let names_test = |lesson: &String| lesson.contains("test_negative_seconds") && lesson.contains("kiln/timer.py");
        assert!(contents(&node).iter().any(names_test), "{:#?}", contents(&node));

        let session = fs::read_to_string(fixture("claude-code-fix.jsonl")).unwrap();
        let done = import_as(&node, remote, "- --outcomes labels-by-session.json", Some(&session)).ok().json();
        assert_eq!(json!([done["runs"], done["labels"]["runs"]]), json!([1, 1]));
        assert_eq!(fs::read_dir(node.data().join("uploads.tmp")).unwrap().count(), 0);

        for (path, remedy) in [("packed/runs.parquet", "duckdb"), ("webarena-steps", "pickles are not read")] {
            assert!(import_as(&node, remote, path, None).code(6).stdout.contains(remedy), "{path}");
        }
    }
}

#[test]
fn unread_calls_and_empty_tasks_are_reported() {
    let row = json!({"messages": [{"role": "assistant", "tool_calls": [{"verb": "list"}]}, {"role": "critic"}]});
    let done = import_as(&Node::started("a"), false, "-", Some(&row.to_string())).code(6).json();
    let reported = json!([done["notes"][0]["kind"], done["notes"][1]["kind"], done["skipped"][0]["item"]]);
    assert_eq!(reported, json!(["empty_task", "unread_call", "line 1, message 2"]));
}

#[test]
fn a_grown_transcript_continues_its_run() {
    let node = Node::started("a");
    let session = fs::read_to_string(fixture("claude-code-fix.jsonl")).unwrap();
    let lines: Vec<_> = session.lines().collect();
    let import = |text: String| import_as(&node, false, "-", Some(&text)).ok().json();
    let runs = || task(&node, "task-")["runs"].as_array().unwrap().clone();
    import(lines[..2].join("\n"));
    for length in [3, 6, lines.len()] {
        assert_eq!(import(lines[..length].join("\n"))["notes"][0]["kind"], "continued", "{length}");
    }
    let whole = runs();
    assert_eq!((whole.len(), contents(&node).len()), (1, 2));
    assert_eq!(import(lines[..6].join("\n"))["duplicates"], 1);
    assert_eq!(runs(), whole);

    // Neither another session nor another history replaces it.
    import(lines[..6].join("\n").replace("\"s1\"", "\"s2\""));
    import(session.replace("unittest", "nose2"));
    assert_eq!(runs().len(), 3);
}

#[test]
fn nothing_is_imported_from_a_truncated_or_altered_archive() {
    let node = Node::started("a");
    for name in ["run.traj.json.gz", "run.traj.json.zst", "log.eval"] {
        let whole = fs::read(fixture("packed").join(name)).unwrap();
        let mut altered = whole.clone();
        altered[whole.len() / 2] ^= 0x55;
        for (case, bytes) in [&whole[..whole.len() / 2], &whole[..whole.len() - 3], &altered].into_iter().enumerate() {
            let ran = node.run(["import".into(), write(node.scratch(), name, bytes).into_os_string()]).code(6);
            assert!(
                ran.stderr.contains("truncated, damaged") && ran.json()["runs"] == 0,
                "{name} {case}: {}",
                ran.stderr
            );
        }
    }
    assert!(node.lessons().is_empty());
}

#[test]
fn teach_accepts_what_models_write_and_names_a_wrong_field() {
    let node = Node::started("a");
    let coloured = fs::read_to_string(fixture("teach-colour.json")).unwrap();
    let id = node.run_with(["teach"], &coloured).ok().json()["id"].take();
    assert_eq!(node.lessons()[0]["title"], "Kiln timer rounds down");
    let lesson = r#"{"Kind": "PITFALL", "TITLE": "Kiln timer rounds down", "notWhen": null, "content": "Add 59 before dividing."}"#;
    for input in [format!("Here it is:\n```json\n{lesson}\n```\nDone."), format!("\u{1b}[1m{lesson}\u{1b}[0m")] {
        assert_eq!(node.run_with(["teach"], &input).ok().json()["id"], id);
    }
    let wrong = node.run_with(["teach"], &lesson.replace("null", "7")).code(2);
    assert!(wrong.stderr.contains("not_when: invalid type"), "{}", wrong.stderr);
}
