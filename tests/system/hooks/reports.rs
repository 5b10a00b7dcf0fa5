//! Agents report which lessons mattered, and that ranks the briefing.

use folklore_tests::{
    Node,
    node::{join, same_root, text},
};
use serde_json::{Value, json};

use crate::hooks::{episodes::as_subagent, triggers::in_shop};

const SHOP: &str = "example.com/acme/shop";
const SERVICES: &str = "amber birch cedar dune elm fern grove heath iris jade kelp larch moss nettle oak pine quince \
                        reed sage thyme umber vetch willow yew acorn bramble clover daisy elder fennel";

#[track_caller]
fn post(node: &Node, route: &str, request: &Value) -> Value {
    let (status, reply) = node.http().post(route, request);
    assert_eq!(status, 200, "{reply}");
    reply
}

fn teach(node: &Node, bank: &str, phrase: &str, content: &str) -> String {
    text(&post(node, "teach", &json!({"content": content, "when": [phrase], "project": SHOP, "bank": bank}))["id"])
}

/// More facts than a briefing reads.
fn teach_many(node: &Node, bank: &str) {
    for (name, port) in SERVICES.split(' ').zip(8110..) {
        teach(node, bank, &format!("{name}_missing"), &format!("Service {name} needs port {port}."));
    }
}

fn briefing(node: &Node, bank: &str) -> String {
    in_shop(node).bank(bank).prompt("Rename a button").context().to_owned()
}

#[test]
fn a_report_is_asked_for_once_in_a_context_that_has_lessons() {
    let node = Node::started("a");
    let request = "folklore rate --helped";
    let agent = in_shop(&node);
    assert!(!agent.prompt("Rename a button").invitation().contains(request));
    teach(&node, "hooks-local", "kiln is cold", "Warm the kiln before firing.");
    teach(&node, "hooks-local", "glyph is absent", "The label printer has no Greek font.");
    assert!(agent.tool("sh fire.sh", 0, "kiln is cold").invitation().contains(request));
    assert_eq!(agent.tool("sh print.sh", 0, "glyph is absent").gives("Greek").invitation(), "");
    let start = as_subagent("one", agent.event(["SubagentStart", "", ""], json!({})));
    assert_eq!(agent.send(&start).gives("Greek").invitation(), "");
    let compacted = agent.event(["SessionStart", "", ""], json!({"source": "compact"}));
    assert!(agent.send(&compacted).invitation().contains(request));
}

#[test]
fn an_irrelevant_lesson_leaves_the_briefing_although_its_command_is_run_but_comes_at_its_error() {
    let node = Node::started("a");
    let pdf = teach(&node, "hooks-local", "xref table is damaged", "Joining invoices with `cat` gives a broken PDF.");
    let font = teach(&node, "hooks-local", "glyph is absent", "The label printer has no Greek font.");
    for _ in 0..2 {
        let agent = in_shop(&node);
        agent.prompt("Rename a field").gives("broken PDF").gives("Greek");
        agent.tool("cat README.md", 0, "Press");
        node.json(["rate", "--irrelevant", &format!("{},{font}", &pdf[..16])]);
    }
    let agent = in_shop(&node);
    assert_eq!(agent.prompt("Rename a field").context(), "");
    agent.tool("sh join.sh", 1, "error: xref table is damaged").gives("broken PDF");
    node.json(["rate", "--helped", &pdf]);
    in_shop(&node).prompt("Rename a field").gives("broken PDF");
}

#[test]
fn a_newcomers_lesson_is_briefed_and_reports_rank_the_oldest_first_at_every_site() {
    let mut a = Node::started("a");
    let b = Node::started("b");
    let bank = join(&a, &b);
    let oldest = teach(&a, &bank, "kiln is cold", "Warm the kiln before firing.");
    teach_many(&a, &bank);
    let newcomers = teach(&b, &bank, "shop_pb2", "Run make proto before the tests.");
    same_root(&a, &b, &bank);
    let first = briefing(&a, &bank);
    assert!(first.contains("make proto") && !first.contains("kiln"), "{first}");

    b.json(["rate", "--helped", &oldest, &newcomers]);
    b.json(["rate", "--helped", &oldest]);
    same_root(&a, &b, &bank);
    let ranked = briefing(&a, &bank);
    assert!(ranked.lines().nth(2).unwrap().contains("kiln"), "{ranked}");
    assert_eq!(briefing(&b, &bank), ranked);
    a.stop();
    a.up();
    assert_eq!(briefing(&a, &bank), ranked);

    in_shop(&a).teach(&["--supersedes", &oldest, "The new oven heats itself."]).ok();
    let corrected = briefing(&a, &bank);
    assert!(corrected.lines().nth(2).unwrap().contains("new oven") && !corrected.contains("Warm"), "{corrected}");
}

#[test]
fn wrong_lessons_ask_for_corrections_and_no_report_changes_trust() {
    let a = Node::started("a");
    let b = Node::started("b");
    let bank = join(&a, &b);
    let kiln = teach(&a, &bank, "kiln is cold", "Warm the kiln before firing.");
    let font = teach(&a, &bank, "glyph is absent", "The label printer has no Greek font.");
    teach(&a, &bank, "shop_pb2", "Run make proto before the tests.");
    same_root(&a, &b, &bank);
    assert_eq!(b.json(["rate", "--wrong", &kiln, &font])["to_correct"].as_array().unwrap().len(), 2);
    let ranked = briefing(&b, &bank);
    assert!(ranked.lines().nth(2).unwrap().contains("make proto") && ranked.contains("kiln"), "{ranked}");

    b.json(["rate", &kiln, "hurt"]);
    b.json(["rate", "--helped", &kiln]);
    assert!(!briefing(&b, &bank).contains("kiln"));
}

#[test]
fn totals_are_published_ever_less_often_and_survive_a_kill() {
    let mut node = Node::started("a");
    let id = teach(&node, "hooks-local", "kiln is cold", "Warm the kiln before firing.");
    let mut published = Vec::new();
    for conversation in 1..=18 {
        post(&node, "feedback", &json!({"helped": [id, id]}));
        published.push(post(&node, "show", &json!({"id": id}))["reports"]["helped"].take());
        if conversation == 10 {
            node.kill();
            node.up();
        }
    }
    published.dedup();
    assert_eq!(published, [1, 2, 3, 5, 8, 12, 18]);
}

#[test]
fn reports_bring_a_lesson_for_paths_into_the_briefing_and_take_it_from_there_before_its_files() {
    let node = Node::started("a");
    in_shop(&node).set_up("touch kiln.py");
    let lesson = ["--json", "--when", "kiln is cold", "--path", "kiln.py", "Temperatures are in kelvin."];
    let id = text(&in_shop(&node).teach(&lesson).ok().json()["id"]);
    let is_briefed = || in_shop(&node).prompt("Rename a button").context().contains("kelvin");
    let comes_with_file = || in_shop(&node).tool("cat kiln.py", 0, "pass").context().contains("kelvin");
    assert!(!is_briefed());
    node.json(["rate", "--helped", &id]);
    assert!(is_briefed());
    node.json(["rate", "--irrelevant", &id]);
    assert!(!is_briefed() && comes_with_file());
    for _ in 0..4 {
        node.json(["rate", "--irrelevant", &id]);
    }
    assert!(!comes_with_file());
}

#[test]
fn of_two_lessons_that_helped_equally_the_long_one_ranks_lower() {
    let node = Node::started("a");
    let short = teach(&node, "hooks-local", "kiln is cold", "Warm the kiln before firing.");
    let long = teach(&node, "hooks-local", "glyph is absent", &"The label printer has no Greek font. ".repeat(15));
    node.json(["rate", "--helped", &short, &long]);
    let reply = in_shop(&node).prompt("Rename a button");
    assert!(reply.gives("Greek").context().lines().nth(2).unwrap().contains("kiln"), "{reply:?}");
}

#[test]
fn a_bad_report_counts_nothing() {
    let node = Node::started("a");
    let id = teach(&node, "hooks-local", "kiln is cold", "Warm the kiln before firing.");
    for (request, status) in [
        (json!({}), 400),
        (json!({"helped": vec![&id; 257]}), 400),
        (json!({"helped": [id], "wrong": ["bafkr4iaaaaaaaaa"]}), 404),
        (json!({"helped": [id], "bank": "nowhere"}), 404),
    ] {
        assert_eq!(node.http().post("feedback", &request).0, status, "{request}");
    }
    node.run(["rate", &id]).code(2);
    node.run(["rate", &id, "hurt", "--helped", &id]).code(2);
    assert!(node.json(["show", &id])["reports"].is_null());
}

#[test]
fn teach_pin_and_why_say_that_rules_do_not_fit() {
    let node = Node::started("a");
    let agent = in_shop(&node);
    assert!(
        !agent
            .teach(&["Keep money in integer cents, and convert it only in the view layer."])
            .ok()
            .stdout
            .contains("full")
    );
    let mut reply = String::new();
    for (name, port) in SERVICES.split(' ').zip(8110..) {
        reply = agent.teach(&[&format!("Service {name} needs port {port}.")]).ok().stdout;
    }
    assert!(reply.contains("The briefing is full"), "{reply}");
    assert!(!agent.prompt("Rename a button").gives("fennel").context().contains("integer cents"));
    let preview = node.json(["pin", "--project", SHOP]);
    let oldest = preview["lessons"].as_array().unwrap().last().unwrap();
    assert!(
        text(&oldest["title"]).contains("integer cents")
            && text(&oldest["left_out"]).contains("does not fit the briefing's size limit")
    );
    let why = node.json(["why", "--any-project"]);
    assert!(why["conversation"]["rules_left_out"].to_string().contains("integer cents"), "{why:#}");
}
