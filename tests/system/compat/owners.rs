//! A release's team with further owners, phrases, corrections, approvals, pins and a receipt.

use folklore_tests::{Node, node::text};
use serde_json::Value;

use super::{
    RELEASES_WITH_OWNERS, distinct, extends, fixtures, recorded,
    team::{briefing, released_member},
};
use crate::hooks::conversation::Conversation;

fn facts(release: &str) -> Value {
    recorded(release, "owners.jsonl").remove(0)
}

fn assert_history(node: &Node, facts: &Value) {
    for name in ["proto", "port", "retries"] {
        let shown = node.show(&text(&facts[name]));
        assert_eq!(shown["standing"]["state"], "withdrawn", "{name}");
        assert_eq!(shown["replaced_by"], facts[format!("new_{name}")], "{name}");
    }
    assert_eq!(node.show(&text(&facts["removed"]))["standing"]["state"], "withdrawn", "a former owner removed it");
    assert!(!node.run(["doctor"]).stdout.contains("distrusts"));
}

#[test]
fn corrections_of_the_release_replace_lessons_and_mute_no_teammate() {
    for release in RELEASES_WITH_OWNERS {
        let facts = facts(release);
        for name in ["member", "heir"] {
            let node = released_member(release, "owners.tar.gz", name);
            assert_history(&node, &facts);
            let given = briefing(&node);
            assert!(given.lines().nth(2).is_some_and(|pinned| pinned.contains("print host")), "{given}");
            for text in ["past tense", "make generate", "port 8200", "lint.example"] {
                assert!(given.contains(text), "{text}: {given}");
            }
            for text in ["make proto", "port 8100", "floats", "--force"] {
                assert!(!given.contains(text), "{text}: {given}");
            }
            Conversation::new(&node, "shop").tool("sh post.sh", 1, "the ledger is sealed").gives("next period");
        }
    }
}

#[test]
fn a_receipt_of_the_release_is_still_found() {
    for release in distinct(RELEASES_WITH_OWNERS) {
        let receipt = facts(release)["receipt"].take();
        let node = released_member(release, "owners.tar.gz", "member");
        let (_, reply) = node.http().post("hook/receipts/find", &receipt["search"]);
        assert!(extends(&reply["found"], &receipt["found"]), "{reply}");
    }
}

#[test]
fn a_members_backup_restores_its_corrections_and_its_approval() {
    for release in RELEASES_WITH_OWNERS {
        let facts = facts(release);
        let mut node = Node::unmade("restored");
        node.run(["restore", fixtures().join(release).join("member.backup").to_str().unwrap()]).ok();
        node.up_args.push("--no-listen".into());
        node.up();
        assert_history(&node, &facts);
        let is_held = |name: &str| node.show(&text(&facts[name]))["held"].is_string();
        assert_eq!((is_held("approved"), is_held("held")), (false, true));
    }
}
