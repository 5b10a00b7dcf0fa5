//! The ingest pipeline as a user sees it: which lessons are created, merged, kept out and kept in.

use std::{ffi::OsString, thread};

use folklore_tests::{
    Node,
    inputs::write,
    model::Model,
    node::{join, same_root, text},
};
use serde_json::{Value, json};

const ERROR: &str = "ModuleNotFoundError: No module named 'yaml'";
const FIX: &str = "pip install pyyaml";

#[track_caller]
fn post(node: &Node, route: &str, request: Value) -> Value {
    let (status, response) = node.http().post(route, &request);
    assert_eq!(status, 200, "{response}");
    response
}

/// Actions and observations: `command` fails, `fix` is applied, `command` succeeds.
fn recovery(command: &str, fix: &str) -> [(String, String); 3] {
    let failure = format!("<returncode>1</returncode>\n{ERROR}");
    [(command, &*failure), (fix, "Successfully installed"), (command, "done")].map(|(a, o)| (a.into(), o.into()))
}

/// Records and ends an unlabelled run, and returns the response to `end`.
fn record(node: &Node, task: &str, steps: &[(String, String)]) -> Value {
    let run = post(node, "begin", json!({"task": task}))["run"].clone();
    for (n, (action, observation)) in (1..).zip(steps) {
        post(node, "step", json!({"run": run, "n": n, "action": action, "observation": observation}));
    }
    post(node, "end", json!({"run": run, "outcome": "unknown"}))
}

/// A Claude Code transcript with one recovery.
fn transcript(node: &Node) -> OsString {
    transcript_of(node, "Build the report", FIX)
}

fn transcript_of(node: &Node, task: &str, fix: &str) -> OsString {
    let mut turns = vec![("user", json!(task))];
    for (id, (command, _)) in recovery("python report.py", fix).iter().enumerate() {
        let (failed, output, id) = (id == 0, if id == 0 { ERROR } else { "done" }, id.to_string());
        turns.push((
            "assistant",
            json!([{"type": "tool_use", "id": id, "name": "Bash", "input": {"command": command}}]),
        ));
        turns
            .push(("user", json!([{"type": "tool_result", "tool_use_id": id, "is_error": failed, "content": output}])));
    }
    let line = |(role, content)| {
        let message = json!({"role": role, "content": content});
        json!({"type": role, "sessionId": "s", "uuid": "u", "parentUuid": null, "message": message}).to_string() + "\n"
    };
    write(node.scratch(), &format!("{task}.jsonl"), turns.into_iter().map(line).collect::<String>().as_bytes()).into()
}

#[test]
fn the_same_error_and_fix_is_one_lesson_even_from_concurrent_runs() {
    let node = &Node::started("ingest");
    thread::scope(|scope| {
        for tool in ["ansible", "mkdocs", "yamllint", "conan", "dvc", "salt"] {
            scope.spawn(move || record(node, "Build the report", &recovery(tool, FIX)));
        }
    });
    assert_eq!(node.lessons().len(), 1, "{:?}", node.lessons());
    record(node, "Build the report", &recovery("ansible", "conda install pyyaml"));
    assert_eq!(node.lessons().len(), 2, "another fix in nearly the same words is another lesson");
}

#[test]
fn an_uncertain_fix_is_learned_from_its_third_task() {
    let mut node = Node::started("ingest");
    let uncertain = recovery("mkdocs", "pip install pyyaml==5.1");
    for task in ["Build the report", "Build the report", "Publish the site", "Publish the site"] {
        let ended = record(&node, task, &uncertain);
        assert_eq!(ended["lessons"], json!([]));
        assert!(text(&ended["no_lesson"][0]["reason"]).contains("uncertain"), "{ended}");
    }
    node.kill();
    node.up();
    let id = text(&record(&node, "Check the links", &uncertain)["lessons"][0]);
    let shown = node.json(["show", &id]).to_string();
    assert!(shown.contains("pip install pyyaml==5.1") && !shown.contains("unconfirmed"), "{shown}");
    assert_eq!(record(&node, "Build the report", &uncertain)["no_lesson"], json!([]));
    assert_eq!(node.lessons().len(), 1);
}

#[test]
fn a_dry_run_counts_confirmations_across_files_and_stores_none() {
    let node = Node::started("ingest");
    let files = ["Build the report", "Publish the site", "Check the links"]
        .map(|task| transcript_of(&node, task, "pip install pyyaml==5.1"));
    let learned = |files: &[OsString], dry_run: bool| {
        let arguments = ["import"].into_iter().chain(dry_run.then_some("--dry-run")).map(OsString::from);
        node.json(arguments.chain(files.iter().cloned()))["lessons"].as_u64().unwrap()
    };
    assert_eq!(learned(&files, true), 1);
    assert_eq!([learned(&files[..2], false), learned(&files[2..], false)], [0, 1]);
}

#[test]
fn a_withdrawn_recovery_does_not_return_in_other_words() {
    let mut node = Node::started("ingest");
    let id = text(&record(&node, "Build the report", &recovery("mkdocs", FIX))["lessons"][0]);
    node.json(["withdraw", &id]);
    node.kill();
    node.up();
    for tool in ["mkdocs", "ansible"] {
        assert_eq!(record(&node, "Publish the site", &recovery(tool, FIX))["lessons"], json!([]));
    }
}

#[test]
fn a_peers_recovery_is_not_duplicated_and_is_signed_only_in_the_same_words() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    let id = text(&record(&a, "Build the report", &recovery("mkdocs", FIX))["lessons"][0]);
    same_root(&a, &b, &bank);
    for (tool, authors) in [("ansible", 1), ("mkdocs", 2)] {
        record(&b, "Publish the site", &recovery(tool, FIX));
        assert_eq!(b.lesson_ids(), [id.as_str()]);
        assert_eq!(b.show(&id)["standing"]["taught_by"], authors, "{tool}");
    }
}

#[test]
fn opposite_corrections_are_both_kept_and_a_repeated_one_is_not() {
    let node = Node::started("ingest");
    for (word, total) in [("always", 1), ("never", 2), ("always", 2)] {
        let rule = format!("No, we {word} use pnpm to install the frontend dependencies here.");
        let steps = [("npm install".into(), "added 3 packages".into()), ("respond: Done.".into(), rule)];
        record(&node, "Install the dependencies", &steps);
        assert_eq!(node.lessons().len(), total, "{word}");
    }
}

#[test]
fn recoveries_are_extracted_while_the_model_backend_is_unreachable() {
    let (model, mut node) = (Model::new(true), Node::new("ingest"));
    let url = format!("http://{}", model.address);
    node.up_args = ["--induce", "openai", "--induce-model", "m", "--induce-url", &url].map(Into::into).to_vec();
    node.up();
    let imported = node.json(["import".into(), transcript(&node), "--induce=openai".into()]);
    assert_eq!((&imported["lessons"], &imported["queued"]), (&json!(1), &json!(1)), "{imported}");
    let ended = record(&node, "Publish the site", &recovery("mkdocs", "conda install pyyaml"));
    assert_eq!((node.lessons().len(), &ended["queued"]), (2, &json!(1)), "{ended}");
}

#[test]
fn relabelling_a_run_keeps_its_recovery() {
    let node = Node::started("ingest");
    let import = |labels: Value| {
        let table = write(node.scratch(), "labels.json", labels.to_string().as_bytes());
        node.json(["import".into(), transcript(&node), "--outcomes".into(), table.into()])
    };
    let task = text(&import(json!({"another task": true}))["labels"]["example"]["task"]);
    let id = node.lesson_ids().remove(0);
    import(json!({&task: true}));
    assert_eq!(import(json!({&task: false}))["overruled"][0]["label"], "failure");
    let shown = node.show(&id);
    assert_eq!((&shown["standing"]["state"], &shown["total"]), (&json!("trusted"), &json!(1)), "{shown}");
}

#[test]
fn a_privately_imported_run_stays_hidden_from_peers_when_it_gets_a_label() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    let request = json!({"paths": [transcript(&a).to_str()], "bank": bank, "tags": ["project:report"]});
    assert_eq!(post(&a, "import/private", request)["runs"], 1);
    same_root(&a, &b, &bank);
    assert!(b.show(&b.lesson_ids()[0]).to_string().contains("project:report"));
    let task = text(&a.json(["attempts", "Build the report"])["tasks"][0]["key"]);
    let listed_at_peer = || b.http().post("attempts", &json!({"task": task, "scope": "network"})).0;
    assert_eq!(listed_at_peer(), 404);
    let table = write(a.scratch(), "labels.json", json!({&task: true}).to_string().as_bytes());
    assert_eq!(a.json(["import".into(), transcript(&a), "--outcomes".into(), table.into()])["runs"], 1);
    assert_eq!(listed_at_peer(), 404);

    let shared = post(&a, "begin", json!({"task": "Build the report", "task_key": task, "bank": bank}));
    post(&a, "end", json!({"run": shared["run"], "outcome": "unknown"}));
    assert_eq!(listed_at_peer(), 200, "a shared run of the same task is listed");
}

#[test]
fn injected_blocks_are_not_part_of_a_finished_run() {
    let node = Node::started("ingest");
    let block = |suffix| format!("BEGIN FOLKLORE{suffix}\n> Error: the zebra escaped\nEND FOLKLORE{suffix}");
    let mut steps = recovery("mkdocs", FIX);
    steps[0].1 += &format!("\n{}", block(""));
    let ended = record(&node, &format!("{}\nBuild the report", block(" EVIDENCE")), &steps);
    let lesson = node.show(&text(&ended["lessons"][0])).to_string();
    let prompt = node.json(["induce", &text(&ended["digest"]), "--backend", "agent"]).to_string();
    assert!(prompt.contains("Build the report"), "{prompt}");
    for shown in [lesson, prompt] {
        assert!(shown.contains("yaml") && !shown.contains("zebra"), "{shown}");
    }
}

#[test]
fn a_taught_text_is_dropped_only_if_it_is_trivially_equal() {
    let node = Node::started("ingest");
    for (content, new) in [
        ("Run git branch -d topic to delete the branch.", true),
        ("Run git branch -D topic to delete the branch.", true),
        ("Never run git branch -D topic to delete the branch.", true),
        ("Run  git branch -D topic to delete the branch", false),
    ] {
        let lesson = json!({"kind": "strategy", "title": "Delete a branch", "task": "Clean up", "content": content});
        assert_eq!(post(&node, "teach", lesson)["new"], new, "{content}");
    }
    assert_eq!(node.lessons().len(), 3);
}

#[test]
fn an_imported_lesson_and_its_opposite_are_both_kept() {
    let node = Node::started("ingest");
    let advice = "git push --force on the main branch when the push is rejected.";
    let playbook = format!("## STRATEGIES\n[shr-00001] Use {advice}\n[shr-00002] Never use {advice}\n");
    let file = write(node.scratch(), "playbook.txt", playbook.as_bytes());
    for lessons in [2, 0] {
        assert_eq!(node.json([OsString::from("import"), file.clone().into()])["lessons"], lessons);
    }
}

#[test]
fn doctor_reports_abandoned_runs_and_its_remedy_works() {
    let node = Node::started("ingest");
    for n in 0..256 {
        post(&node, "begin", json!({"task": format!("job {n}")}));
    }
    let report = node.run(["doctor"]).code(1).json().to_string();
    let remedy = report.split('\'').find(|quoted| quoted.starts_with("folklore end ")).expect("a command");
    node.run(remedy.split(' ').skip(1)).ok();
    node.run(["doctor"]).ok();
    node.run(["begin", "one more"]).ok();
}

#[test]
fn among_many_lessons_with_one_title_copies_are_merged_and_corrections_are_kept() {
    let node = Node::started("one-title");
    let advice = |n| format!("Always wait {n} seconds before the retry.");
    let copy = |n| format!("always  wait {n} seconds before the retry");
    // One copy is in the batch of its original, and one in a later batch.
    let later = [copy(5), copy(1_099), advice(5).replace("Always", "Never")];
    let line = |content| json!({"kind": "procedure", "title": "Retry", "content": content}).to_string() + "\n";
    let lines: String = (0..1_100).map(advice).chain(later).map(line).collect();
    let file = write(node.scratch(), "lessons.jsonl", lines.as_bytes());
    let report = node.json([OsString::from("import"), file.into()]);
    assert_eq!((&report["lessons"], &report["merged"]), (&json!(1_101), &json!(2)), "{report}");
}

#[test]
fn an_import_of_several_batches_loses_nothing_and_reports_bad_lines_in_order() {
    let node = Node::started("batches");
    // An empty title is noticed in the background, and an unknown kind at once.
    let (untitled, unknown_kind) = ([700, 1_500, 4_100], 1_600);
    let line = |number: usize| {
        let title = if untitled.contains(&number) { String::new() } else { format!("Step {number}") };
        let kind = if number == unknown_kind { "rumour" } else { "procedure" };
        json!({"kind": kind, "title": title, "content": format!("Mail user{number}@corp-mail.de.")}).to_string() + "\n"
    };
    let lines: String = (1..=4_200).map(line).collect();
    let file = write(node.scratch(), "lessons.jsonl", lines.as_bytes());

    for (lessons, duplicates) in [(4_196, 0), (0, 4_196)] {
        let report = node.run([OsString::from("import"), file.clone().into()]).json();
        assert_eq!((&report["lessons"], &report["duplicates"]), (&json!(lessons), &json!(duplicates)), "{report}");
        let skipped = report["skipped"].as_array().unwrap();
        assert_eq!(skipped.len(), 4, "{report}");
        for (item, number) in skipped.iter().zip(["700", "1500", "1600", "4100"]) {
            assert!(text(&item["item"]).contains(number), "{report}");
        }
    }
    let exported = node.run(["export"]).ok().stdout;
    assert_eq!(exported.matches("Mail [REDACTED:").count(), 4_196);
}
