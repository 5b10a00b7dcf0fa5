//! Lessons without an error tag: how a failure finds them, and how they are bound to it.

use folklore_tests::{Node, PATIENCE, node::text, until};
use serde_json::{Value, json};

use crate::hooks::{conversation::Conversation, episodes::episode};

const LINTER: &str = "golangci-lint comes from mise and is not on the PATH. Run it through mise exec.";
const NO_LINTER: &str = "zsh: command not found: golangci-lint";
const ERRCHECK: &str = "For a best-effort call, append `//nolint:errcheck` with a reason.";
const UNCHECKED: &str = "store/db.go:14:2: Error return value is not checked (errcheck)";

fn note(node: &Node, content: &str) -> String {
    let title: String = content.chars().take(60).collect();
    node.teach(&json!({"kind": "strategy", "title": title, "content": content}))
}

fn given(node: &Node, command: &str, output: &str) -> String {
    Conversation::new(node, "app").tool(command, 1, output).context().to_owned()
}

fn recalled(node: &Node, query: &str) -> Option<String> {
    node.recall(&json!({"task": query}))["hits"].get(0).map(|hit| text(&hit["lesson"]["content"]))
}

#[test]
fn a_failure_finds_the_note_that_shares_its_rare_name_and_a_near_miss_finds_none() {
    let node = Node::started("a");
    let cases = [
        (LINTER, "golangci-lint run", NO_LINTER, "zsh: command not found: shellcheck"),
        (ERRCHECK, "make lint", UNCHECKED, "store/db.go:9:1: result 0 is always nil (unparam)"),
        (
            "Version 2 of the linter dropped --disable-all. Pass --default=none.",
            "make lint",
            "Error: unknown flag: --disable-all",
            "Error: unknown flag: --fast-only",
        ),
        (
            "The tests read LOG_LEVEL when they load, so export it first.",
            "bun test",
            "error: LOG_LEVEL is required",
            "error: SMTP_HOST is required",
        ),
        (
            "Define analyzers before BEGIN, or you only get 'skipped due to a failed transaction'.",
            "bun migrate",
            "Error: the statement was skipped due to a failed transaction",
            "Error: the statement was cancelled after the timeout",
        ),
        (
            "Wird psql nicht gefunden, dann nimm den Befehl aus dem Container.",
            "sh ci.sh",
            "bash: psql: Befehl nicht gefunden",
            "bash: rsync: Befehl nicht gefunden",
        ),
    ];
    cases.iter().for_each(|(content, ..)| drop(note(&node, content)));
    for (content, command, output, near_miss) in cases {
        assert!(given(&node, command, output).contains(content), "{output}");
        assert_eq!(recalled(&node, &format!("Exit code 1\n{output}")).as_deref(), Some(content));
        assert_eq!(given(&node, "make ci", near_miss), "", "{near_miss}");
    }
}

#[test]
fn each_cause_of_a_failure_gets_its_note_once() {
    let node = Node::started("a");
    let unparam = "If a function always returns the same value, unparam complains: drop that result.";
    [ERRCHECK, unparam, LINTER].iter().for_each(|content| drop(note(&node, content)));
    let output = format!("{UNCHECKED}\nstore/db.go:9:1: result 0 is always nil (unparam)");
    let agent = Conversation::new(&node, "app");
    let reply = agent.tool("golangci-lint run | tail", 0, &output);
    assert!(!reply.gives(ERRCHECK).gives(unparam).context().contains(LINTER));
    assert_eq!(agent.tool("golangci-lint run", 1, &output).context(), "");
}

#[test]
fn a_note_that_helped_is_bound_to_its_error_until_it_hurts() {
    let mut node = Node::started("a");
    let content = "Stale tariffs: run `shopctl sync` when `shopctl publish` finds the table older than its source.";
    let id = note(&node, content);
    let stale = "Error: the tariff table is older than its source";
    let briefing =
        |node: &Node, project| Conversation::new(node, project).prompt("Rename a button").context().to_owned();
    assert_eq!(briefing(&node, "app"), "");

    let agent = Conversation::new(&node, "app");
    agent.tool("shopctl publish", 1, stale).gives(content);
    agent.tool("shopctl sync", 0, "done");
    assert_eq!(episode(&agent.tool("shopctl publish", 0, "published")), None, "the error has its lesson");
    until("the rating", PATIENCE, || (node.show(&id)["standing"]["helped"] == 1).then_some(()));
    node.stop();
    node.up();
    assert!(briefing(&node, "app").contains(content));
    assert_eq!(briefing(&node, "other"), "");
    // Only a match by tag scores so high.
    assert!(node.recall(&json!({"task": stale}))["hits"][0]["score"].as_f64() >= Some(0.95));

    let briefed = Conversation::new(&node, "app");
    briefed.prompt("Publish the offer").gives(content);
    briefed.tool("shopctl publish", 1, stale);
    briefed.tool("shopctl sync", 0, "done");
    briefed.tool("shopctl publish", 1, stale);
    until("the rating", PATIENCE, || (node.show(&id)["standing"]["hurt"] == 1).then_some(()));
    node.json(["rate", &id, "helped"]);
    assert_eq!(briefing(&node, "app"), "");
}

#[test]
fn unmarked_code_and_edits_count_for_a_note_but_an_unrelated_cure_does_not() {
    let node = Node::started("a");
    let ids = [LINTER, ERRCHECK].map(|content| note(&node, content));
    let briefing = || Conversation::new(&node, "app").prompt("Rename a button").context().to_owned();
    let lint = |edit: &str| {
        let agent = Conversation::new(&node, "app");
        agent.tool("make lint", 1, UNCHECKED).gives(ERRCHECK);
        agent.tool(&format!("cat > store/db.go <<'EOF'\n{edit}\nEOF"), 0, "");
        agent.tool("make lint", 0, "0 issues.");
    };
    lint("package store");
    assert_eq!(briefing(), "");

    lint("defer file.Close() //nolint:errcheck // read-only");
    let agent = Conversation::new(&node, "app");
    agent.tool("golangci-lint run", 127, NO_LINTER).gives(LINTER);
    agent.tool("mise exec -- golangci-lint run", 0, "0 issues.");
    let briefed = briefing();
    assert!(briefed.contains(LINTER) && briefed.contains(ERRCHECK), "{briefed}");
    assert_eq!(node.lesson_ids().len(), ids.len());
}

#[test]
fn a_prompt_gets_no_near_miss_that_explicit_recall_returns() {
    let node = Node::started("a");
    let content = "To refund an order that was paid with two cards, split the refund by payment method.";
    note(&node, content);
    Conversation::new(&node, "app").prompt("Refund an order that was paid with two cards").gives(content);
    let near_miss = "Add a payment method to the account settings page";
    let context = |explicit| node.http().post("context", &json!({"query": near_miss, "explicit": explicit})).1;
    assert_eq!(recalled(&node, near_miss).as_deref(), Some(content));
    assert_eq!(Conversation::new(&node, "app").prompt(near_miss).context(), "");
    assert_eq!([true, false].map(|explicit| text(&context(explicit)["text"]).contains(content)), [true, false]);
}

/// Real output of tsc, go, gcc and rustc. The model-written lessons helped to fit the weights.
#[test]
fn raw_compiler_output_finds_lessons_about_its_diagnostic() {
    let node = Node::started("a");
    let parse = |line| serde_json::from_str::<Value>(line).unwrap();
    let (known, others): (Vec<_>, Vec<_>) =
        include_str!("compilers.jsonl").lines().map(parse).partition(|case| case["lesson"].is_string());
    known.iter().for_each(|case| drop(note(&node, &text(&case["lesson"]))));
    let answer = |case: &Value| recalled(&node, &text(&case["output"]));
    let found = known.iter().filter(|case| answer(case).as_deref() == case["lesson"].as_str()).count();
    let answered = others.iter().filter_map(answer).count();
    assert!(found >= 44 && answered <= 4, "found {found} of {}, answered {answered} of {}", known.len(), others.len());
}
