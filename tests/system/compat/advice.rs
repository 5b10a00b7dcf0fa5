//! A release's team with scopes, reports, anchors, rivals, curators' decisions and lesson files.

use std::fs;

use folklore_tests::{Node, node::text};
use serde_json::json;

use super::{
    RELEASES_WITH_ADVICE, assert_same_answers, distinct, recorded,
    team::{CHECKOUT, briefing, in_checkout, join, released_member},
};
use crate::hooks::conversation::Conversation;

fn member(release: &str) -> Node {
    released_member(release, "advice.tar.gz", "member")
}

fn id(release: &str, name: &str) -> String {
    text(&recorded(release, "advice.jsonl")[0][name])
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn lessons_are_shown_as_the_release_showed_them() {
    for release in RELEASES_WITH_ADVICE {
        let mut member = member(release);
        assert_same_answers(release, "advice-answers.jsonl", &member, |_| true);
        // The second start reads what this build wrote when it closed the home.
        member.stop();
        member.up();
        assert_same_answers(release, "advice-answers.jsonl", &member, |_| true);
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn scopes_still_say_where_a_lesson_applies() {
    for release in distinct(RELEASES_WITH_ADVICE) {
        let member = member(release);
        let limited = ["codesign", "with tabs", "four spaces", "CRLF"];
        for (os, expected) in [
            ("linux", [false, false, true, false]),
            ("macos", [true, false, true, false]),
            ("windows", [false, true, false, false]),
        ] {
            let reply = Conversation::new(&member, CHECKOUT).os(os).prompt("Hello");
            assert_eq!(limited.map(|advice| reply.context().contains(advice)), expected, "{os}: {reply:?}");
        }

        let agent = Conversation::new(&member, CHECKOUT);
        agent.set_up("mkdir legacy && touch legacy/kiosk.ini");
        agent.prompt("Hello").gives("explanations short");
        agent.tool("cat legacy/kiosk.ini", 0, "").gives("CRLF");

        let bank = text(&member.show(&id(release, "team"))["bank"]);
        let elsewhere = Conversation::new(&member, "till").remote("https://example.invalid/acme/till.git").bank(&bank);
        let reply = elsewhere.prompt("Hello");
        assert!(!reply.gives("merge channel").context().contains("four spaces"), "{reply:?}");
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn reports_add_up_with_new_ones_and_reach_a_new_member() {
    for release in distinct(RELEASES_WITH_ADVICE) {
        let member = member(release);
        member.json(["rate", "--wrong", &id(release, "wrong")]);
        in_checkout(&member, &["team", "sync"]);
        let newcomer = join(&member);
        for node in [&member, &newcomer] {
            let reports = |name: &str| node.show(&id(release, name))["reports"].take();
            assert_eq!(reports("helpful"), json!({"helped": 3, "irrelevant": 0, "wrong": 0}));
            assert_eq!(reports("irrelevant"), json!({"helped": 0, "irrelevant": 2, "wrong": 0}));
            assert_eq!(reports("wrong"), json!({"helped": 0, "irrelevant": 0, "wrong": 2}));
        }
        assert!(!newcomer.lesson_ids().contains(&id(release, "personal")));
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn an_anchor_still_warns_of_a_lost_script() {
    for release in distinct(RELEASES_WITH_ADVICE) {
        let member = member(release);
        let warning = "lacks `seed.sh`";
        assert!(!briefing(&member).contains(warning));
        fs::remove_file(member.scratch().join(CHECKOUT).join("seed.sh")).unwrap();
        Conversation::new(&member, CHECKOUT).prompt("Hello").gives(warning);
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn rivals_are_given_together_until_one_lesson_replaces_both() {
    for release in distinct(RELEASES_WITH_ADVICE) {
        let member = member(release);
        let ask = || Conversation::new(&member, CHECKOUT).prompt("Handle the gateway timeout");
        let reply = ask();
        reply.gives("CONFLICT").gives("Wait a minute").gives("never repeat it");
        assert!(!reply.context().contains("at once"), "{reply:?}");

        let rivals = format!("{},{}", id(release, "members_rival"), id(release, "teammates_rival"));
        in_checkout(&member, &["teach", "--supersedes", &rivals, "Send the charge again only if it is missing."]);
        let reply = ask();
        reply.gives("only if it is missing");
        assert!(
            ["CONFLICT", "Wait a minute", "never repeat it"].iter().all(|old| !reply.context().contains(old)),
            "{reply:?}"
        );
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn a_curators_pin_and_approval_apply_and_those_taken_back_do_not() {
    for release in distinct(RELEASES_WITH_ADVICE) {
        let member = member(release);
        let newcomer = join(&member);
        for (node, accepts_approvals) in [(&member, true), (&newcomer, false)] {
            let lessons = in_checkout(node, &["pin"])["lessons"].take();
            let pinned: Vec<_> = lessons.as_array().unwrap().iter().filter(|lesson| lesson["pinned"] == true).collect();
            assert_eq!(pinned.iter().map(|lesson| text(&lesson["id"])).collect::<Vec<_>>(), [id(release, "pinned")]);
            let given = briefing(node);
            assert!(given.contains("print host") && !given.contains("next period"), "{given}");
            assert_eq!(given.contains("lint.example"), accepts_approvals, "{given}");
            assert!(!given.contains("--force"), "{given}");
        }
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn merged_lesson_files_are_taken_in() {
    for release in distinct(RELEASES_WITH_ADVICE) {
        let member = member(release);
        let mailbox = in_checkout(&member, &["team", "sync"])["mailboxes"][0].take();
        assert!(mailbox["problem"].is_null() && mailbox["warnings"] == json!([]), "{mailbox}");
        let filed = member.show(&id(release, "filed"));
        assert_eq!(filed["lesson"]["content"], "Run make tiles before the map tests.");
        assert_eq!(filed["bank"], mailbox["bank"]);
        assert_eq!(member.show(&id(release, "outdated"))["replaced_by"], id(release, "filed_replacement"));
        let given = briefing(&member);
        assert!(given.contains("Fridays") && !given.contains("Mondays"), "{given}");
    }
}
