//! What users say about themselves stays on their node, by whichever path it becomes a lesson.

use folklore_tests::{
    Node,
    http_client::HttpClient,
    node::{join, same_root, text},
};
use serde_json::{Value, json};

use super::machine::{Machine, write};
use crate::hooks::conversation::Conversation;

const REMOTE: &str = "https://example.com/acme/shop";
const PROJECT: &str = "example.com/acme/shop";
const CONDITION: &str = "From now on keep explanations short, because I have ADHD.";

fn agent<'a>(node: &'a Node, bank: &str) -> Conversation<'a> {
    let agent = Conversation::new(node, "shop").bank(bank);
    if agent.folder.join(".git").exists() { agent } else { agent.remote(REMOTE) }
}

fn briefing(node: &Node, bank: &str) -> String {
    agent(node, bank).prompt("Add a page").context().to_owned()
}

#[track_caller]
fn post(node: &Node, route: &str, request: Value) -> Value {
    let (status, answer) = node.http().post(route, &request);
    assert_eq!(status, 200, "{answer}");
    answer
}

/// Records and ends a run in which the user says [`CONDITION`].
fn record_run(node: &Node, token: &str, bank: &str) -> Value {
    let http = HttpClient::new(node.notice().unwrap().0, token);
    let begin = json!({"task": "Fix the cart", "bank": bank, "tags": [format!("project:{PROJECT}")]});
    let run = http.post("begin", &begin).1["run"].take();
    let step = json!({"run": run, "n": 1, "action": "respond: Done.", "observation": CONDITION});
    assert_eq!(http.post("step", &step).0, 200);
    http.post("end", &json!({"run": run, "outcome": "unknown"})).1
}

fn write_transcript(machine: &Machine) -> String {
    let line = |role: &str, content: &str| json!({"type": role, "sessionId": "s", "cwd": machine.shop, "message": {"role": role, "content": content}});
    let lines = [line("user", "Fix the cart"), line("assistant", "Done."), line("user", CONDITION)];
    let path = machine.home().join(".claude/projects/p/s.jsonl");
    write(&path, &lines.map(|line| format!("{line}\n")).concat());
    path.to_str().unwrap().to_owned()
}

#[test]
fn a_rule_from_a_prompt_stays_on_its_node_until_an_author_teaches_it() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    let user = agent(&a, &bank);
    user.prompt("Fix the cart");
    user.prompt(CONDITION);
    user.prompt("No, we always use pnpm here.");
    assert!(user.stop().notices().contains("It stays on this machine"));
    assert_eq!(a.json(["list", "--bank", &bank])["total"], 0);

    user.teach(&["--bank", &bank, "We always use pnpm here."]).ok();
    same_root(&a, &b, &bank);
    let (own, teammates) = (briefing(&a, &bank), briefing(&b, &bank));
    assert!(own.contains("ADHD") && own.matches("pnpm").count() == 1, "{own}");
    assert!(teammates.contains("pnpm") && !teammates.contains("ADHD"), "{teammates}");
    assert!(!b.run(["export"]).ok().stdout.contains("ADHD"));
}

#[test]
fn a_rule_from_a_run_comes_only_with_that_runs_bank_and_to_no_run_that_others_can_read() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = a.default_bank();
    a.json(["bank", "create", "other"]);
    assert_eq!(record_run(&a, a.http().token(), &bank)["lessons"].as_array().unwrap().len(), 1);
    let is_given = |mut request: Value| {
        request["query"] = json!("Add a page");
        request["project"] = json!(PROJECT);
        text(&post(&a, "context", request)["text"]).contains("ADHD")
    };
    let is_given_to_run = |task: &str| is_given(json!({"run": post(&a, "begin", json!({"task": task}))["run"]}));
    assert!(is_given(json!({})) && is_given_to_run("Add a page"));
    assert!(!is_given(json!({"bank": "other"})));

    join(&a, &b);
    assert!(is_given(json!({})) && !is_given_to_run("Add a form"));
    assert_eq!(b.lessons(), [] as [Value; 0]);
}

#[test]
fn a_token_for_one_bank_neither_stores_nor_gets_anything_personal() {
    let node = Node::started("a");
    let bank = node.default_bank();
    let token = text(&node.json(["token", "create", "member", "--bank", &bank])["token"]);
    let ended = record_run(&node, &token, "home");
    assert!(ended["no_lesson"].to_string().contains("may be personal"), "{ended}");
    let http = HttpClient::new(node.notice().unwrap().0, &token);
    let note = json!({"content": "Keep Fridays free for interviews.", "project": PROJECT, "personal": true});
    assert_eq!(http.post("teach", &note).0, 403);
    assert_eq!(node.lessons(), [] as [Value; 0]);

    post(&node, "teach", note);
    let request = json!({"query": "Add a page", "project": PROJECT});
    assert!(text(&node.http().post("context", &request).1["text"]).contains("Fridays"));
    assert_eq!(http.post("context", &request).1["text"], "");
}

#[test]
fn a_rule_from_a_transcript_reaches_no_team_and_goes_with_the_imports_undo() {
    let machine = Machine::new("");
    machine.start_team(&[]);
    let transcript = write_transcript(&machine);
    machine.ok(&["import", &transcript, "--bank", "shop", "--dry-run"]);
    assert_eq!(machine.stored(), "");
    let said = machine.ok(&["import", &transcript, "--bank", "shop"]).stdout;
    assert!(said.contains("1 personal lesson") && machine.stored().contains("ADHD"), "{said}");
    machine.ok(&["import", "--undo"]);
    assert_eq!(machine.stored(), "");

    machine.ok(&["scan", "--learn", "rules", "--bank", "shop"]);
    assert!(machine.stored().contains("ADHD") && !machine.pushed_to("acme/shop").contains("adhd"));
}

#[test]
fn nothing_personal_goes_with_the_existing_lessons_to_a_new_team() {
    let machine = Machine::new("");
    machine.prompt("s", &machine.shop, CONDITION);
    machine.stop("s", &machine.shop, "Done.");
    machine.ok(&["teach", "--personal", "Keep Fridays free for interviews."]);
    machine.ok(&["teach", "Deploy with make ship."]);
    // Earlier releases did not tag such a rule.
    machine.ok(&["teach", "A user's standing rule: Always run the tests with -j2."]);
    machine.settle();
    let exported = machine.ok(&["export", "--format", "markdown"]).stdout.to_lowercase();
    machine.start_team(&["--share-existing"]);
    for shared in [exported, machine.pushed_to("acme/shop")] {
        let found = ["make ship", "adhd", "fridays", "-j2"].map(|words| shared.contains(words));
        assert_eq!(found, [true, false, false, false], "{shared}");
    }
    assert!(machine.stored().contains("ADHD"));
}

#[test]
fn an_author_can_mark_any_kind_of_lesson_as_personal() {
    let node = Node::started("a");
    let bank = node.default_bank();
    let user = agent(&node, &bank);
    let request = user.prompt("Remember that I read with a screen reader.");
    assert!(request.context().contains("--personal"), "{request:?}");
    let episode = request.context().split("episode=").nth(1).unwrap().split(')').next().unwrap();
    let json = r#"{"kind": "pitfall", "title": "Sleep", "content": "My laptop sleeps during long builds."}"#;
    for args in [
        &["--episode", episode, "Avoid tables in answers."][..],
        &["--bank", "home", "Commit without asking me."],
        &["--bank", "home", "--all-projects", "Answer in Dutch."],
        &["--bank", "home", "--when", "out of memory", "Run the tests with -j2 on my laptop."],
        &["--bank", "home", "--decision", "I review on Mondays."],
        &["--bank", "home", json],
    ] {
        let said = user.teach(&[&["--personal"], args].concat()).ok().stdout;
        assert!(said.contains("hooks-local") && said.contains("Personal") && !said.contains("warning"), "{said}");
    }
    assert_eq!(node.json(["list", "--bank", &bank])["total"], 0);
    let listed = node.json(["list", "--sort", "newest"])["lessons"].take();
    assert_eq!(listed.as_array().unwrap().iter().filter(|lesson| lesson["personal"] == true).count(), 6, "{listed}");
    let given = briefing(&node, &bank);
    assert!(["tables", "without asking", "Dutch"].iter().all(|words| given.contains(words)), "{given}");
}

#[test]
fn a_personal_lesson_and_a_projects_do_not_confirm_each_other() {
    let node = Node::started("a");
    let note = |content: &str, personal: bool| {
        let note = json!({"content": content, "project": PROJECT, "bank": "hooks-local", "personal": personal});
        post(&node, "teach", note)["new"] == true
    };
    for (content, first) in [("Run the tests with two jobs.", true), ("Deploy with make ship.", false)] {
        assert_eq!([note(content, first), note(content, !first), note(content, first)], [true, true, false]);
    }
}

#[test]
fn a_personal_replacement_changes_nothing_for_the_team_and_its_own_stays_personal() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    let user = agent(&a, &bank);
    let teach = |args: &[&str]| text(&user.teach(&[&["--json"], args].concat()).ok().json()["id"]);
    let shared = teach(&["--bank", &bank, "Run the tests with -j16."]);
    let own = teach(&["--personal", "--supersedes", &shared, "Run the tests with -j2."]);
    // An agent's client passes the project's bank by its id.
    teach(&["--bank", &bank, "--supersedes", &own, "Run the tests with -j4."]);
    same_root(&a, &b, &bank);
    let given = |node: &Node| ["-j16", "-j2", "-j4"].map(|flag| briefing(node, &bank).contains(flag));
    assert_eq!((given(&a), given(&b)), ([false, false, true], [true, false, false]));
}

#[test]
fn the_user_is_shown_which_of_their_sentences_an_earlier_release_shared() {
    let (mut a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    let content = format!("A user's standing rule: {CONDITION}");
    let id = a.teach(&json!({"kind": "strategy", "title": CONDITION, "content": content, "tags": ["correction"]}));
    same_root(&a, &b, &bank);
    let is_told = |node: &Node| agent(node, &bank).prompt("Add a page").notices().contains("folklore doctor");
    let is_listed = |node: &Node| node.run(["doctor"]).stdout.contains("ADHD");
    assert_eq!([is_told(&a), is_listed(&a), is_told(&b), is_listed(&b)], [true, true, false, false]);
    a.stop();
    a.up();
    assert!(!is_told(&a));

    let report = a.run(["doctor"]).stdout;
    let prefix = report.split("folklore forget --everywhere ").nth(1).unwrap().split('"').next().unwrap();
    assert!(id.starts_with(prefix), "{report}");
    a.run(["forget", "--everywhere", prefix]).ok();
    assert!(!is_listed(&a));
}
