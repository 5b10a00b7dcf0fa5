//! A team that a release set up: its mailbox, its team file, and the owner's home with episodes and pins.

use std::{ffi::OsString, fs, path::Path, process::Command};

use folklore_tests::{
    Node,
    command::{bare, finish},
    folklore,
    node::text,
};
use serde_json::{Value, json};

use super::{RELEASES_WITH_TEAMS, distinct, extends, recorded, unpack};
use crate::hooks::conversation::Conversation;

const REMOTE: &str = "git@example.invalid:acme/shop.git";
pub(super) const CHECKOUT: &str = "shop";

/// Makes git reach the repositories in `host` in place of any server.
fn git_environment(host: &Path) -> Vec<(OsString, OsString)> {
    vec![
        ("PATH".into(), std::env::var_os("PATH").unwrap()),
        ("GIT_CONFIG_NOSYSTEM".into(), "1".into()),
        ("GIT_SSH_COMMAND".into(), r#"sh -c 'cd "$GIT_HOST" && eval "$2"' ssh"#.into()),
        ("GIT_SSH_VARIANT".into(), "simple".into()),
        ("GIT_HOST".into(), host.into()),
    ]
}

/// The running owner, and what the release answered about it.
fn released_team(release: &str) -> (Node, Value) {
    (released_member(release, "team.tar.gz", "owner"), recorded(release, "team.jsonl").remove(0))
}

/// Starts the home `name` of a team's archive.
pub(super) fn released_member(release: &str, archive: &str, name: &str) -> Node {
    let mut node = Node::unmade(name);
    unpack(release, archive, node.scratch());
    let path = node.data().join("mailboxes.json");
    let settings = fs::read_to_string(&path).unwrap().replace("$root$", node.scratch().to_str().unwrap());
    fs::write(path, settings).unwrap();
    node.env = git_environment(&node.scratch().join("host"));
    node.up();
    node
}

#[track_caller]
pub(super) fn in_checkout(node: &Node, args: &[&str]) -> Value {
    let mut command = folklore(args);
    command.args(["--json", "--data"]).arg(node.data());
    command.envs(node.env.clone()).current_dir(node.scratch().join(CHECKOUT));
    finish(command, None).ok().json()
}

pub(super) fn briefing(node: &Node) -> String {
    Conversation::new(node, CHECKOUT).prompt("Hello").context().to_owned()
}

/// A new member, who has only the released team file and mailbox to go by.
pub(super) fn join(owner: &Node) -> Node {
    let mut newcomer = Node::new("newcomer");
    newcomer.env.clone_from(&owner.env);
    newcomer.up();
    let mut clone = Command::new("git");
    bare(&mut clone);
    clone.args(["clone", REMOTE, CHECKOUT]).envs(newcomer.env.clone()).current_dir(newcomer.scratch());
    finish(clone, None).ok();
    in_checkout(&newcomer, &["team", "join", "--yes", "--no-install", "--name", "newcomer"]);
    newcomer
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn the_owner_keeps_its_members_and_exchanges_what_was_pending() {
    for release in RELEASES_WITH_TEAMS {
        let (owner, facts) = released_team(release);
        let mailbox = in_checkout(&owner, &["team", "sync"])["mailboxes"][0].take();
        assert!(mailbox["problem"].is_null() && mailbox["warnings"] == json!([]), "{mailbox}");
        assert_eq!((&mailbox["undelivered"], &mailbox["refused"]), (&json!(0), &json!(0)));
        let roles = |members: &Value| -> Vec<Value> {
            members.as_array().unwrap().iter().map(|it| json!([it["name"], it["status"], it["nodes"]])).collect()
        };
        assert_eq!(roles(&mailbox["members"]), roles(&facts["members"]));
        assert_eq!(owner.show(&text(&facts["unfetched"]))["lesson"]["content"], "Prices are whole cents.");
        assert_eq!(owner.show(&text(&facts["answer"]))["standing"]["helped"], 1);

        let newcomer = join(&owner);
        assert_eq!(newcomer.show(&text(&facts["undelivered"]))["bank"], mailbox["bank"]);
        let given = briefing(&newcomer);
        for advice in ["--region nord", "make release", "generated client", "whole cents"] {
            assert!(given.contains(advice), "`{advice}` is not in {given}");
        }
        assert!(!given.contains("make ship"), "{given}");
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn a_pin_still_leads_the_briefing() {
    for release in distinct(RELEASES_WITH_TEAMS) {
        let (owner, facts) = released_team(release);
        let first = in_checkout(&owner, &["pin"])["lessons"][0].take();
        assert_eq!((&first["id"], &first["pinned"]), (&facts["answer"], &json!(true)), "{first}");
        let given = briefing(&owner);
        assert!(given.find("--region nord").unwrap() < given.find("make release").unwrap(), "{given}");
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn episodes_keep_their_steps_and_can_be_answered() {
    for release in distinct(RELEASES_WITH_TEAMS) {
        let (owner, facts) = released_team(release);
        let waiting = || owner.http().post("episodes", &json!({})).1["episodes"].take();
        assert!(extends(&waiting(), &facts["episodes"]), "{}", waiting());
        let sources = owner.http().post("show/sources", &json!({"id": facts["answer"]})).1;
        assert!(extends(&sources["episodes"], &facts["sources"]["episodes"]), "{sources}");

        let episode = &facts["episodes"][0];
        let taught =
            owner.json(["teach", "--episode", &text(&episode["id"]), "The table is generated: add `--refresh`."]);
        assert_eq!((&taught["bank"], waiting()), (&episode["bank"], json!([])));
        Conversation::new(&owner, CHECKOUT).tool("shopctl publish", 1, &text(&episode["error"])).gives("`--refresh`");
    }
}
