//! A release's routines, and the notes of its tools and hosts, in production and in staging.
//!
//! `node/python/tests/test_compat_environments.py` continues the runs and threads of this home.

use folklore_tests::Node;

use super::{RELEASES_WITH_ENVIRONMENTS, assert_same_answers, fixtures, unpack};

#[test]
fn the_site_and_its_backup_open_whole() {
    for release in RELEASES_WITH_ENVIRONMENTS {
        let site = Node::unmade("site");
        unpack(release, "environments.tar.gz", site.scratch());
        let restored = Node::unmade("restored");
        restored.json(["restore", fixtures().join(release).join("environments.backup").to_str().unwrap()]);
        for mut node in [site, restored] {
            // The second start reads what this build wrote when it closed the home.
            for _ in 0..2 {
                node.up();
                assert_same_answers(release, "environments-site.jsonl", &node, |_| true);
                node.stop();
            }
        }
    }
}
