//! Fixes that an earlier release has stored, and that the extractor would no longer write as they are.

use std::fs;

use folklore_tests::Node;
use serde_json::json;

use crate::hooks::conversation::Conversation;

const REMOTE: &str = "https://example.com/acme/shop.git";
const REMEDY: &str = "pip install feedhelperx";

/// A node that has a fix for `error` with these further tags.
fn node_with_fix(error: &str, further: &[&str]) -> Node {
    let node = Node::started("a");
    let tags = [&["recovery", "fix:1", "project:example.com/acme/shop"], further].concat();
    let lesson = json!({
        "kind": "pitfall", "title": "Syncing", "task": error, "tags": tags,
        "applies_when": format!("When `sync.sh` fails with: {error}"),
        "content": format!("If `sync.sh` fails with `{error}`, first run `{REMEDY}`."),
    });
    let file = node.scratch().join("lessons.jsonl");
    fs::write(&file, format!("{lesson}\n")).unwrap();
    node.run(["import", file.to_str().unwrap()]).ok();
    assert_eq!(node.lesson_ids().len(), 1);
    node
}

#[test]
fn a_fix_that_an_output_may_have_named_waits_for_its_error() {
    let error = "Error: the supplier refuses this client";
    for (tags, is_briefed) in [(&[][..], false), (&["unprompted"], true)] {
        let node = node_with_fix(error, &[&["error:08b2d7bf89f4ba9b"], tags].concat());
        let agent = Conversation::new(&node, "shop").remote(REMOTE);
        assert_eq!(agent.prompt("Add a page").context().contains(REMEDY), is_briefed);
        // A conversation gets a lesson once.
        assert_eq!(agent.tool("./sync.sh", 1, error).context().contains(REMEDY), !is_briefed);
    }
}

#[test]
fn a_fix_for_a_refusal_or_a_passed_test_is_never_given() {
    for line in [r#"{"error": "This tool call is rejected."}"#, "core:test: (pass) sync > rejects an unknown supplier"]
    {
        let node = node_with_fix(line, &["error:10d6f706697270e4", "unprompted"]);
        let agent = Conversation::new(&node, "shop").remote(REMOTE);
        assert!(!agent.prompt(&format!("Run sync.sh, which said: {line}")).context().contains(REMEDY), "{line}");
        assert!(!agent.tool("./sync.sh", 1, line).context().contains(REMEDY), "{line}");
        for format in ["prompt", "compact"] {
            assert!(!node.printed(&["recall", "--format", format, line], None).contains(REMEDY), "{line}");
        }
    }
}
