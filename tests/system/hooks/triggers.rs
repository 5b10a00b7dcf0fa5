//! Lessons that name the phrases which bring them up.

use folklore_tests::{
    Node,
    node::{join, same_root, text},
};
use serde_json::json;

use crate::hooks::conversation::Conversation;

const SHOP: &str = "example.com/acme/shop";
const PHRASE: &str = "ledger is sealed";
const LESSON: &str = "Unseal it with `bookctl reopen` before posting.";

pub fn in_shop(node: &Node) -> Conversation<'_> {
    let agent = Conversation::new(node, "shop");
    if agent.folder.join(".git").exists() { agent } else { agent.remote("git@example.com:acme/shop") }
}

/// A conversation that has had its first prompt.
pub fn working(node: &Node) -> Conversation<'_> {
    let agent = in_shop(node);
    agent.prompt("Rename a button");
    agent
}

/// A decision is never briefed, so only its phrases bring it up.
fn decide(node: &Node, phrase: &str, lesson: &str) -> String {
    text(&working(node).teach(&["--json", "--decision", "--when", phrase, lesson]).ok().json()["id"])
}

#[test]
fn a_phrase_fires_in_an_output_a_command_or_any_prompt_once_a_conversation() {
    let node = Node::started("a");
    decide(&node, PHRASE, LESSON);
    for code in [0, 1] {
        let agent = working(&node);
        let output = "step 2 of 3\nWARN the Ledger  is\nsealed (2031)";
        let reply = agent.tool("sh post.sh; echo done", code, output);
        assert!(!reply.gives(LESSON).context().contains(PHRASE), "the agent needs only the advice");
        assert_eq!(agent.tool("sh post.sh", code, output).context(), "");
        assert_eq!(agent.prompt("The ledger is sealed again").context(), "");
    }
    working(&node).tool("grep -r 'ledger is sealed' src", 0, "").gives(LESSON);
    working(&node).prompt("It says that the ledger is sealed").gives(LESSON);
    in_shop(&node).prompt("Find out why the ledger is sealed").gives(LESSON);

    assert_eq!(working(&node).tool("sh post.sh", 0, "the subledger is sealed").context(), "");
    assert_eq!(Conversation::new(&node, "blog").tool("sh post.sh", 0, PHRASE).context(), "");
    let request = json!({"query": "ledger is sealed", "error": true, "project": SHOP, "bank": "hooks-local"});
    assert!(text(&node.http().post("context", &request).1["text"]).contains(LESSON));
}

#[test]
fn a_file_name_counts_in_a_command_or_a_failure_but_not_in_a_listing() {
    let node = Node::started("a");
    decide(&node, "tariffs.csv", LESSON);
    assert_eq!(working(&node).tool("ls data", 0, "stock.csv\ntariffs.csv").context(), "");
    working(&node).tool("sh load.sh", 1, "error: cannot parse tariffs.csv").gives(LESSON);
    working(&node).tool("sort data/tariffs.csv", 0, "").gives(LESSON);
}

#[test]
fn the_author_is_told_of_a_general_phrase_and_is_not_given_its_own_lesson() {
    let node = Node::started("a");
    let author = working(&node);
    let reply = author.teach(&["--decision", "--when", "Error", "--when", PHRASE, LESSON]).ok().stdout;
    assert!(reply.contains("Too general to be a trigger, and left out: \"Error\""), "{reply}");
    assert_eq!(author.tool(&format!("folklore teach --when '{PHRASE}' '{LESSON}'"), 0, &reply).context(), "");
    assert_eq!(author.tool("sh post.sh", 0, PHRASE).context(), "");
    assert_eq!(working(&node).tool("make", 1, "Error: no rule to make target").context(), "");
}

#[test]
fn an_obeyed_warning_keeps_coming_with_its_phrase() {
    let node = Node::started("a");
    decide(&node, "alembic revision", "Do not rename columns: the reporting team reads them directly.");
    for _ in 0..10 {
        in_shop(&node).tool("alembic revision -m field", 0, "Generating done").gives("rename columns");
    }
}

#[test]
fn a_message_in_source_brings_no_lesson_but_in_a_log_or_a_failure_it_does() {
    let node = Node::started("a");
    decide(&node, PHRASE, LESSON);
    let source = "def post():\n    return write() or abort(\"ledger is sealed\")\n";
    let read = json!({
        "tool_name": "Read",
        "tool_input": {"file_path": "books.py"},
        "tool_response": {"type": "text", "file": {"content": source}},
    });
    for command in ["cat books.py", "grep -rn abort .", "git diff", "git show", "rg post", "head a.py", "nl a.py"] {
        let reader = in_shop(&node);
        assert_eq!(reader.send(&reader.event(["PostToolUse", "", ""], read.clone())).context(), "");
        assert_eq!(reader.tool(command, 0, source).context(), "", "{command}");
    }
    in_shop(&node).tool("tail server.log", 0, PHRASE).gives(LESSON);
    in_shop(&node).tool("pytest", 1, "RuntimeError: ledger is sealed").gives(LESSON);
}

#[test]
fn what_an_agent_writes_brings_a_decision_but_no_fix_for_that_message() {
    let node = Node::started("a");
    decide(&node, "rename_column", "The reporting team reads columns directly.");
    in_shop(&node).teach(&["--when", PHRASE, LESSON]).ok();
    in_shop(&node).teach(&["--when", "books.py", "Amounts are in cents."]).ok();
    let agent = in_shop(&node);
    let input = json!({"file_path": "books.py", "content": "rename_column(a) or abort('ledger is sealed')"});
    let write = json!({"tool_name": "Write", "tool_input": input, "tool_response": {}});
    let reply = agent.send(&agent.event(["PostToolUse", "", ""], write));
    assert!(!reply.gives("reporting team").gives("cents").context().contains(LESSON));
}

#[test]
fn only_trusted_and_unheld_lessons_fire() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    let teach = |phrase: &str, tags| {
        let lesson = json!({"content": format!("{LESSON} ({phrase})"), "when": [phrase], "tags": tags, "bank": bank});
        assert_eq!(a.http().post("teach", &lesson).0, 200);
    };
    teach(PHRASE, json!([]));
    teach("vault is locked", json!(["risky"]));
    same_root(&a, &b, &bank);
    assert_eq!(in_shop(&b).tool("sh post.sh", 0, PHRASE).context(), "");
    in_shop(&b).bank(&bank).tool("sh post.sh", 0, PHRASE).gives(LESSON);
    assert_eq!(in_shop(&b).bank(&bank).tool("sh post.sh", 0, "vault is locked").context(), "");
}

#[test]
fn phrases_past_the_limits_are_refused_and_nothing_is_stored() {
    let node = Node::started("a");
    let many: Vec<_> = (0..9).map(|n| format!("ledger {n} is sealed")).collect();
    for when in [json!(many), json!(["ledger ".repeat(40)]), json!([1])] {
        let (status, reply) = node.http().post("teach", &json!({"content": LESSON, "when": when}));
        assert_eq!(status, 400, "{reply}");
    }
    assert!(node.lessons().is_empty());
}

#[test]
fn a_decision_comes_by_its_task_also_at_the_second_prompt_but_not_by_boilerplate() {
    let node = Node::started("a");
    decide(&node, "billing retries", "Invoice exports retry 3 times, because the bank charges for each attempt.");
    decide(&node, "new dependency", "Third-party packages need the approval of the platform group first.");
    assert_eq!(in_shop(&node).prompt("Rename a button").context(), "");
    working(&node).prompt("Make the invoice export retry when the bank is down").gives("retry 3 times");

    let boilerplate = "Get approval from the platform group for third-party packages.";
    in_shop(&node).prompt(&format!("Add a footer. {boilerplate}")).gives("platform group");
    in_shop(&node).prompt(&format!("Sort the basket. {boilerplate}"));
    assert_eq!(in_shop(&node).prompt(&format!("Enlarge the logo. {boilerplate}")).context(), "");
}
