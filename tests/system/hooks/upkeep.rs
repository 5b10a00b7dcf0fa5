//! How lessons are revised, set aside and trusted again.

use folklore_tests::{
    Link, Node,
    node::{join, same_root},
};
use serde_json::json;

use crate::hooks::{
    conversation::{BUILD, Conversation, link_error},
    episodes::{answer, episode, get_past, stale},
};

fn briefing(node: &Node) -> String {
    Conversation::new(node, "app").prompt("Rename a button").context().to_owned()
}

#[test]
fn a_lesson_is_rated_by_its_own_error_and_new_evidence_lifts_a_dispute() {
    let node = Node::started("a");
    Conversation::new(&node, "app").learn("zip");
    let id = node.lesson_ids().remove(0);
    let state = || node.show(&id)["standing"]["state"].clone();

    let two_errors = Conversation::new(&node, "app");
    two_errors.tool(BUILD, 1, &format!("{}\n{}", link_error("png"), link_error("zip"))).gives("-lzip");
    two_errors.tool("cc main.c -lzip", 1, &link_error("png"));
    assert_eq!(state(), "trusted");

    node.json(["rate", &id, "hurt"]);
    let unaided = Conversation::new(&node, "app");
    assert_eq!((unaided.fail("zip").context(), state()), ("", json!("disputed")));
    assert_eq!(episode(&unaided.fix("zip")), None);
    assert!(briefing(&node).contains("-lzip"));
}

#[test]
fn a_fix_that_fails_is_revised_also_by_another_site() {
    let (mut a, mut b) = (Node::new("a"), Node::new("b"));
    let _link = Link::between(&mut a, &mut b);
    let bank = join(&a, &b);
    [&a, &b].into_iter().for_each(|node| drop(Conversation::new(node, "app").remote("git@example.com:acme/shop")));
    let agent = |node| Conversation::new(node, "app").bank(&bank);
    let old =
        answer(&a, get_past(&agent(&a), "tariff", "shopctl sync"), "Run `shopctl sync` before `shopctl publish`.");
    same_root(&a, &b, &bank);

    let later = agent(&b);
    later.tool("shopctl publish", 1, &stale("tariff")).gives("shopctl sync");
    later.tool("shopctl sync", 1, "This verb was retired last spring.");
    later.tool("pricer pull", 0, "done");
    let reply = later.tool("shopctl publish", 0, "published");
    answer(&b, episode(reply.gives(&old[..16])), "Run `pricer pull` before publishing.");
    same_root(&a, &b, &bank);
    a.json(["rate", &old, "helped"]);
    for node in [&a, &b] {
        let (briefed, failed) =
            (agent(node).prompt("Add a flag"), agent(node).tool("shopctl publish", 1, &stale("tariff")));
        assert!([briefed, failed].iter().all(|reply| !reply.gives("pricer pull").context().contains("shopctl sync")));
    }
}

#[test]
fn an_error_that_keeps_returning_gets_a_revision_and_one_that_stopped_keeps_its_lesson() {
    let node = Node::started("a");
    let get_past = |fix| get_past(&Conversation::new(&node, "app"), "tariff", fix);
    let old = answer(&node, get_past("shopctl sync"), "Keep the prices current.");
    assert!((0..12).all(|_| briefing(&node).contains("current")));
    assert_eq!([get_past("shopctl sync"), get_past("shopctl sync")], [None, None]);
    answer(&node, get_past("shopctl sync"), "Run `shopctl sync` before publishing.");
    assert_eq!(node.show(&old)["standing"]["state"], "withdrawn");
}

#[test]
fn a_lesson_is_set_aside_while_its_script_is_gone() {
    let node = Node::started("a");
    let agent = Conversation::new(&node, "app");
    agent.set_up(r#"mkdir tools web && touch tools/sync.sh && echo '{"scripts":{"seed":"x"}}' > web/package.json"#);
    answer(&node, get_past(&agent, "tariff", "sh tools/sync.sh"), "Run `sh tools/sync.sh` first.");
    answer(&node, get_past(&agent, "stock", "npm run seed"), "Run `npm run seed` in web first.");
    let given = || ["sync.sh", "seed"].map(|fix| briefing(&node).contains(fix));
    assert_eq!(given(), [true, true]);
    agent.set_up("mv tools attic");
    assert_eq!(given(), [false, true]);
    let stuck = Conversation::new(&node, "app");
    assert_eq!(stuck.tool("shopctl publish", 1, &stale("tariff")).context(), "");
    assert!(episode(&stuck.tool("shopctl publish --sync", 0, "published")).is_some());
    agent.set_up("mv attic tools && echo '{}' > web/package.json");
    assert_eq!(given(), [true, false]);
}

#[test]
fn a_temporary_note_ends_when_its_command_passes_or_its_time_is_up() {
    let node = Node::started("a");
    let (agent, output) = (Conversation::new(&node, "app"), "FAIL map.test.js\nError: Cannot find module 'tiles'");
    agent.tool("npm test | tail", 0, output);
    let asked = episode(&agent.tool("git stash && npm test | tail; git stash pop", 0, output));
    let id = answer(&node, asked, "The map test needs a private package.");
    agent.tool("npm test -- depot.test.js", 0, "1 passed");
    agent.tool("npm test | tail -1", 0, "1 failed, 30 passed");
    assert!(briefing(&node).contains("map test"));

    let mut lesson = node.show(&id)["lesson"].clone();
    let tags = lesson["tags"].as_array_mut().unwrap();
    let expiry = tags.iter_mut().find(|tag| tag.as_str().unwrap().starts_with("expires:")).unwrap();
    *expiry = json!("expires:2020-01-01");
    tags.retain(|tag| tag != "temporary");
    node.teach(&json!({"kind": "pitfall", "title": "Old", "content": "The old test is red.", "tags": tags}));
    Conversation::new(&node, "app").tool("npm test", 0, "31 passed");
    assert_eq!(briefing(&node), "");
}

#[test]
fn a_plain_reversal_is_given_in_place_of_the_earlier_rule_and_can_be_taken_back() {
    let node = Node::started("a");
    let state = |rule: &str| {
        let agent = Conversation::new(&node, "app");
        agent.prompt("Add a page");
        agent.prompt(rule);
        agent.stop();
        agent
    };
    let given = || ["always use yarn", "use pnpm", "linter"].map(|rule| briefing(&node).contains(rule));
    let first = state("No, we always use yarn here.");
    state("From now on, run the linter first.");
    state("From now on, use pnpm instead of yarn.");
    first.prompt("Go on");
    first.stop();
    assert_eq!(given(), [false, true, true], "an old conversation does not state its rule again");
    state("No, we always use yarn here.");
    assert_eq!(given(), [true, false, true]);
}
