//! A library's bank that a release published from a folder, and its lesson for some versions of a package.

use folklore_tests::{Node, node::text};
use serde_json::{Value, json};

use super::{
    RELEASES_WITH_SCORES, assert_same_answers, recorded,
    team::{in_checkout, released_member},
};

const PACKAGE: &str = "pypi:httpx >=0.28";

fn follower(release: &str) -> Node {
    released_member(release, "library.tar.gz", "follower")
}

fn context(node: &Node, uses: &[&str]) -> Value {
    let request = json!({"query": "httpx.Client(proxies=url)", "other_banks": "followed", "uses": uses});
    let (status, reply) = node.http().post("context", &request);
    assert_eq!(status, 200, "{reply}");
    reply
}

#[test]
fn a_released_lesson_is_given_only_to_a_project_that_uses_its_package() {
    for release in RELEASES_WITH_SCORES {
        let node = follower(release);
        assert_same_answers(release, "library-follower.jsonl", &node, |_| true);
        let without_package = context(&node, &[]);
        assert_eq!(without_package["packages"], json!([PACKAGE]));
        assert!(!without_package.to_string().contains("mounts"), "{without_package}");
        assert!(text(&context(&node, &[PACKAGE])["text"]).contains("mounts"));
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn publishing_the_released_folder_again_changes_nothing() {
    for release in RELEASES_WITH_SCORES {
        let mut node = follower(release);
        node.stop();
        let key = text(&recorded(release, "library.jsonl")[0]["curator_key"]);
        node.env.push(("FOLKLORE_CURATOR_KEY".into(), key.into()));
        let published = in_checkout(&node, &["bank", "publish", "--from", "lessons"]);
        for (change, count) in [("added", 0), ("replaced", 0), ("withdrawn", 0), ("unchanged", 1)] {
            assert_eq!(published["changes"][change], count, "{published}");
        }
    }
}
