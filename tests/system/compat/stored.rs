//! Conversations, tokens, invitations, bundles and backups that a release wrote.

use std::{fs, path::PathBuf};

use folklore_tests::{Node, PATIENCE, command::call, files::files, http_client::HttpClient, node::text, until};
use serde_json::{Value, json};

use super::{
    RELEASES, RELEASES_WITH_HOOKS, assert_same_answers, dial, distinct, fixtures, recorded, released_home, unpack,
};

fn fixture(release: &str, name: &str) -> PathBuf {
    fixtures().join(release).join(name)
}

fn credential(release: &str, name: &str) -> String {
    text(&recorded(release, "access.jsonl")[0][name])
}

fn wait_for_lesson(node: &Node, query: &str, advice: &str) {
    until(&format!("a lesson that says {advice}"), PATIENCE, || {
        let answer = node.recall(&json!({"task": query, "scope": "local"}));
        answer["hits"][0]["lesson"]["content"].as_str().filter(|content| content.contains(advice)).map(drop)
    });
}

fn send_event(node: &Node, session: &str, id: &str, kind: &Value) -> Value {
    let origin = json!({"agent": "claude-code", "session": session, "project": "example.com/acme/app", "bank": "team"});
    let (status, reply) = node.http().post("hook", &json!({"id": id, "origin": origin, "kind": kind}));
    assert_eq!(status, 200, "{reply}");
    reply
}

#[test]
fn an_open_conversation_continues_and_teaches_the_fix_for_its_recorded_failure() {
    for release in distinct(RELEASES_WITH_HOOKS) {
        let mut node = released_home(release);
        node.up();
        for action in ["chmod +x build.sh", "./build.sh"] {
            send_event(
                &node,
                "open",
                &action.len().to_string(),
                &json!({"type": "tool", "action": action, "observation": ""}),
            );
        }
        send_event(&node, "open", "end", &json!({"type": "session-end"}));
        wait_for_lesson(&node, "bash: ./build.sh: Permission denied", "chmod +x build.sh");
    }
}

#[test]
fn a_new_conversation_gets_the_projects_recorded_rule_and_fix() {
    for release in distinct(RELEASES_WITH_HOOKS) {
        let mut node = released_home(release);
        node.up();
        let error = "<returncode>1</returncode>\nplot.c:(.text+0x9a): undefined reference to `sqrt'";
        let replies = [
            send_event(&node, "new", "1", &json!({"type": "prompt", "text": "Add a legend"})),
            send_event(&node, "new", "2", &json!({"type": "tool", "action": "cc plot.c", "observation": error})),
        ];
        let context: String = replies.iter().filter_map(|reply| reply["context"].as_str()).collect();
        assert!(context.contains("always use pnpm") && context.contains("`-lm`"), "{replies:?}");
    }
}

#[test]
fn spooled_events_are_learned_from() {
    for release in distinct(RELEASES_WITH_HOOKS) {
        let mut node = released_home(release);
        let spool = node.data().join("hooks/spool");
        fs::create_dir(&spool).unwrap();
        for event in fs::read_dir(fixture(release, "spool")).unwrap().map(Result::unwrap) {
            fs::copy(event.path(), spool.join(event.file_name())).unwrap();
        }
        node.up();
        wait_for_lesson(&node, "ModuleNotFoundError: No module named 'yaml'", "pip install pyyaml");
    }
}

#[test]
fn tokens_keep_their_scope_bank_and_revocation() {
    for release in distinct(RELEASES_WITH_HOOKS) {
        let mut node = released_home(release);
        node.up();
        let [reader, revoked] =
            ["reader", "revoked"].map(|name| HttpClient::new(node.notice().unwrap().0, &credential(release, name)));
        let (status, listed) = reader.post("list", &json!({}));
        assert_eq!(status, 200, "{listed}");
        assert_eq!(listed["total"], node.json(["list", "--bank", "team"])["total"]);
        assert_eq!(reader.post("teach", &json!({"kind": "strategy", "title": "Retry", "content": "Twice."})).0, 403);
        assert_eq!(revoked.post("list", &json!({})).0, 401);
    }
}

#[test]
fn an_invitation_still_admits_a_member() {
    for release in distinct(RELEASES_WITH_HOOKS) {
        let mut owner = released_home(release);
        owner.reserve_peer_port();
        owner.up();
        let mut member = Node::new("member");
        dial(&mut member, &owner);
        member.up();
        member.json(["bank", "join", &credential(release, "invitation")]);
        wait_for_lesson(&member, "Drain a worker", "Stop its queue first.");
    }
}

#[test]
fn a_bundle_gives_a_new_member_the_whole_bank() {
    for release in distinct(RELEASES_WITH_HOOKS) {
        let node = Node::started("member");
        let bank = text(&node.json(["bank", "join", &credential(release, "plain_ticket")])["bank"]);
        node.json(["bundle", "read", fixture(release, "team.bundle").to_str().unwrap()]);
        let answers = recorded(release, "home.jsonl");
        let banks = answers.iter().find(|query| query["args"] == json!(["bank", "list"])).unwrap();
        let team = banks["value"].as_array().unwrap().iter().find(|other| other["id"] == bank).unwrap();
        assert_eq!(node.held_root(&bank), text(&team["held_root"]));
        wait_for_lesson(&node, "Restore a Postgres dump", "Create the roles first.");
    }
}

#[test]
fn a_backup_restores_the_home() {
    for release in RELEASES_WITH_HOOKS {
        let mut node = Node::unmade("restored");
        node.json(["restore", fixture(release, "home.backup").to_str().unwrap()]);
        node.up();
        // A backup leaves out the cache of a query-only bank.
        assert_same_answers(release, "home.jsonl", &node, |query| {
            query["value"]["title"] != "Trim the systemd journal"
        });
    }
}

#[test]
fn no_released_home_has_a_damaged_or_unknown_file() {
    let mut homes = 0;
    for release in RELEASES {
        let names =
            fs::read_dir(fixtures().join(release)).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
        for archive in names.filter(|name| name.ends_with(".tar.gz")) {
            let folder = tempfile::tempdir().unwrap();
            unpack(release, &archive, folder.path());
            for key in files(folder.path()).unwrap().iter().filter(|path| path.ends_with("identity.key")) {
                let run = |args: [&str; 2]| call(key.parent().unwrap(), args, None).json();
                let report = run(["doctor", "--verify"]).to_string();
                assert!(
                    report.contains("other files") && !report.contains("damaged file"),
                    "{release}/{archive}: {report}"
                );
                assert_eq!(run(["backup", "--list"])["unlisted"], json!([]), "{release}/{archive}");
                homes += 1;
            }
        }
    }
    assert!(homes > RELEASES.len());
}
