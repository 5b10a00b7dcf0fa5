//! Lessons that an agent offers without a request: their bank, their copies, and their place in the briefing.

use folklore_tests::{
    Node,
    node::{join, same_root, text},
};
use serde_json::{Value, json};

use crate::hooks::{
    conversation::Conversation,
    triggers::{in_shop, working},
};

const PHRASE: &str = "No module named 'shop_pb2'";
const FACT: &str = "Run `make proto` before the tests: the generated modules are missing in a fresh clone.";
const COPY: &str = "A fresh clone lacks the generated modules, so run `make proto` before the tests.";

fn offer(agent: &Conversation<'_>, args: &[&str]) -> Value {
    agent.teach(&[&["--json"], args].concat()).ok().json()
}

/// A conversation that has begun with hooks that share to `bank`.
fn sharing<'a>(node: &'a Node, bank: &str) -> Conversation<'a> {
    let agent = in_shop(node).bank(bank);
    agent.prompt("Rename a button");
    agent
}

#[test]
fn it_gets_the_conversations_project_and_bank_and_enters_the_briefing() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    let private =
        offer(&working(&a), &["--when", "port is taken", "Stop the preview server before the browser tests."]);
    assert_eq!(private["bank_name"], "hooks-local");
    assert_eq!(offer(&sharing(&a, &bank), &["--when", PHRASE, FACT])["bank"], bank);
    same_root(&a, &b, &bank);
    let briefed = in_shop(&b).bank(&bank).prompt("Rename a button");
    assert!(!briefed.gives(FACT).context().contains("preview server"));
    assert_eq!(Conversation::new(&b, "blog").bank(&bank).prompt("Rename a button").context(), "");
}

#[test]
fn a_copy_is_a_confirmation_that_leaves_the_lesson_its_authors() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    let unbriefed = sharing(&b, &bank);
    let id = text(&offer(&sharing(&a, &bank), &["--when", PHRASE, FACT])["id"]);
    same_root(&a, &b, &bank);
    let copy = FACT.replace("Run", "Please run");
    let reply = offer(&unbriefed, &["--when", "shop_pb2", "--when", "protoc not found", &copy]);
    assert_eq!((&reply["confirmed"], text(&reply["id"])), (&true.into(), id.clone()), "{reply}");
    assert_eq!(reply["closest"][0]["content"], FACT);
    assert!(reply["unstored_phrases"].to_string().contains("protoc not found"), "{reply}");
    same_root(&a, &b, &bank);
    assert_eq!(a.lessons().len(), 1);
    let standing = a.show(&id)["standing"].take();
    assert_eq!([&standing["helped"], &standing["taught_by"]], [1, 1]);
}

#[test]
fn many_wordings_of_a_fact_take_two_lines_of_the_briefing() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    offer(&working(&b), &["--when", PHRASE, COPY]);
    let author = sharing(&a, &bank);
    for wording in [
        FACT,
        "The generated modules are missing in a fresh clone. Run `make proto`.",
        "Before the tests in a fresh clone, `make proto` writes the missing generated modules.",
    ] {
        offer(&author, &["--when", PHRASE, wording]);
    }
    same_root(&a, &b, &bank);
    let agent = in_shop(&b).bank(&bank);
    assert_eq!(agent.prompt("Rename a button").context().matches("make proto").count(), 2);
    assert_eq!(agent.tool("pytest | tail", 0, &format!("E ImportError: {PHRASE}")).context(), "");
}

#[test]
fn of_several_wordings_the_latest_is_given_first_and_none_is_lost() {
    let node = Node::started("a");
    let amended = "`make proto` is broken in a fresh clone; copy the generated modules from the CI artifact.";
    offer(&working(&node), &["--when", PHRASE, "--when", "protoc not found", FACT]);
    let reply = offer(&working(&node), &["--when", PHRASE, amended]);
    assert_eq!((&reply["new"], &reply["closest"][0]["content"]), (&json!(true), &json!(FACT)), "{reply}");
    for reply in [in_shop(&node).prompt("Rename a button"), in_shop(&node).tool("pytest | tail", 0, PHRASE)] {
        let given = reply.gives(amended).gives(FACT).context();
        assert!(given.find(amended) < given.find(FACT), "{given}");
    }
}

#[test]
fn an_agent_neither_hides_a_users_rule_nor_brings_back_a_removed_lesson() {
    let node = Node::started("a");
    let agent = working(&node);
    let rule = "Install frontend dependencies with pnpm, because the lockfile is checked in CI.";
    offer(&agent, &["--all-projects", "--bank", "hooks-local", rule]);
    let note =
        ["--when", "lockfile mismatch", "The lockfile is checked in CI, so install frontend dependencies with yarn."];
    let id = text(&offer(&agent, &note)["id"]);
    in_shop(&node).prompt("Rename a button").gives(rule);
    node.json(["remove", &id]);
    assert_eq!(offer(&agent, &note)["state"], "withdrawn");
    assert!(!in_shop(&node).prompt("Rename a button").context().contains("yarn"));
}

#[test]
fn a_lesson_keeps_its_reach_beside_a_copy_or_a_correction_in_another_project() {
    let node = Node::started("a");
    let id = text(&offer(&working(&node), &["--when", PHRASE, FACT])["id"]);
    let blog = Conversation::new(&node, "blog");
    blog.prompt("Rename a button");
    let general = offer(&blog, &["--all-projects", "--bank", "hooks-local", "--when", PHRASE, FACT]);
    assert_eq!((&general["new"], &general["closest"]), (&json!(true), &Value::Null), "{general}");
    offer(&blog, &["--supersedes", &id, "--when", PHRASE, "Use `buf generate` now."]);
    in_shop(&node).prompt("Rename a button").gives("buf generate");
}

#[test]
fn a_decision_amended_at_another_site_reaches_a_third_only_as_amended() {
    let (a, b, c) = (Node::started("a"), Node::started("b"), Node::started("c"));
    let bank = join(&a, &b);
    join(&a, &c);
    let first = "Exports retry 3 times, because the bank charges for each attempt.";
    let amended = "Exports retry 5 times, because the bank no longer charges for attempts.";
    let old = text(&offer(&sharing(&a, &bank), &["--decision", "--when", "export retries", first])["id"]);
    same_root(&a, &b, &bank);

    let at_b = sharing(&b, &bank);
    let shown = at_b.teach(&["--decision", "--when", "retry budget", amended]).ok().stdout;
    assert!(shown.contains("--supersedes") && shown.contains(&old[..16]) && shown.contains(first), "{shown}");
    offer(&at_b, &["--supersedes", &old[..16], "--when", "retry budget", amended]);
    same_root(&a, &b, &bank);
    same_root(&a, &c, &bank);
    for node in [&a, &c] {
        assert_eq!(in_shop(node).bank(&bank).prompt("Rename a button").context(), "", "it is still a decision");
        for prompt in ["Log the export retries", "Log the retry budget"] {
            let reply = sharing(node, &bank).prompt(prompt);
            assert_eq!(reply.gives(amended).context().matches("Exports retry").count(), 1, "{reply:?}");
        }
    }
}

#[test]
fn a_confirmed_rule_gives_way_to_a_teammates_amendment() {
    let (a, b, c) = (Node::started("a"), Node::started("b"), Node::started("c"));
    let bank = join(&a, &b);
    join(&a, &c);
    let rule = |node: &Node, content: &str, supersedes: Option<&str>| {
        let tags = ["correction", "project:example.com/acme/shop"];
        let mut lesson =
            json!({"kind": "strategy", "title": "Versions", "content": content, "tags": tags, "bank": bank});
        lesson["evidence"] = json!({"agent": "mcp"});
        lesson["supersedes"] = json!(supersedes);
        let reply = node.http().post("teach", &lesson).1;
        same_root(&a, &b, &bank);
        same_root(&a, &c, &bank);
        reply
    };
    let old = text(&rule(&b, "Mark every new public function as added in version 2.10.", None)["id"]);
    assert_eq!(rule(&a, "Please mark every new public function as added in version 2.10", None)["confirmed"], true);
    rule(&c, "All new API ships in release 3.1, so mark it as that.", Some(&old));
    for node in [&a, &b] {
        let reply = in_shop(node).bank(&bank).prompt("Add a public function");
        assert!(!reply.gives("3.1").context().contains("2.10"), "{reply:?}");
    }
}

#[test]
fn the_reply_says_what_was_held_or_redacted() {
    let node = Node::started("a");
    let agent = working(&node);
    let held = agent.teach(&["--risky", "--when", "disk is full", "Empty the shared cache."]).ok().stdout;
    assert!(held.contains("pending review"), "{held}");
    let secret = "Xq7vT2mK9pLw";
    let login = format!("Log in with `shopctl login --password {secret}`.");
    let reply = offer(&agent, &["--when", &format!("rejected password={secret}"), &login]);
    assert!(reply["redacted"].as_array().is_some_and(|rules| !rules.is_empty()), "{reply}");
    assert!(!node.show(&text(&reply["id"])).to_string().contains(secret));
}

#[test]
fn what_is_confirmed_leads_the_briefing_and_silence_changes_nothing() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    let author = sharing(&a, &bank);
    offer(&author, &["--when", PHRASE, FACT]);
    offer(&author, &["--when", "kiln is cold", "Warm the kiln with `kilnctl preheat` before firing."]);
    offer(&author, &["--when", "font is missing", "Labels need the barcode font, see `fontctl fetch`."]);
    same_root(&a, &b, &bank);
    offer(&sharing(&b, &bank), &["--when", PHRASE, COPY]);
    same_root(&a, &b, &bank);

    let brief = || in_shop(&a).bank(&bank).prompt("Rename a button").context().to_owned();
    let first = brief();
    assert!(first.lines().nth(2).unwrap().contains("make proto") && first.contains("barcode font"), "{first}");
    sharing(&a, &bank).tool("kilnctl preheat", 0, "warm");
    for _ in 0..11 {
        brief();
    }
    assert_eq!(brief(), first);
}
