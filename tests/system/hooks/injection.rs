//! Which lessons are injected, and how they are rated.

use folklore_tests::Node;
use serde_json::json;

use crate::hooks::conversation::{BUILD, Conversation, home_contains, link_error};

#[test]
fn the_first_prompt_brings_a_match_the_corrections_and_the_most_repeated_pitfalls() {
    let node = Node::started("a");
    let new = || Conversation::new(&node, "app");
    for library in ["yaml", "zip", "zip", "png", "png", "gmp", "gmp", "sodium"] {
        new().learn(library);
    }
    let corrected = new();
    corrected.prompt("Install the dependencies");
    corrected.tool("cat NOTES", 0, "No, we always use yarn here.");
    corrected.prompt("No, we always use pnpm here.");
    assert!(corrected.stop().notices().contains("pnpm"));
    let task = "Publish a new release of the mobile app";
    node.teach(&json!({"kind": "strategy", "title": "Releasing", "task": task, "content": "Bump the build number."}));

    let agent = new();
    let reply = agent.prompt(task);
    reply.gives("pnpm").gives("build number").gives("-lzip").gives("-lpng").gives("-lgmp");
    assert_eq!(reply.notices().lines().count(), 7, "{reply:?}");
    assert!(reply.context().find("-lzip") < reply.context().find("-lyaml"), "the most repeated come first");
    assert_eq!(agent.prompt(task).context(), "");
    assert_eq!(agent.fail("zip").context(), "", "each lesson is given once");
    Conversation::new(&node, "other").learn("curl");
    agent.fail("curl").gives("-lcurl");
    assert_eq!(agent.fail("curl").context(), "");
}

#[test]
fn another_project_gets_a_lesson_only_for_the_same_error() {
    let node = Node::started("a");
    let first = Conversation::new(&node, "app").remote("https://me:hunter2@example.com:8443/Acme/app.git");
    first.prompt("In this project we always use pnpm.");
    first.learn("zip");
    assert!(home_contains(&node, "project:example.com/acme/app") && !home_contains(&node, "hunter2"));

    Conversation::new(&node, "clone").remote("git@example.com:acme/app");
    first.set_up("git -c user.name=a -c user.email=a@example.com commit -qm a --allow-empty");
    first.set_up("git worktree add -q ../linked");
    for folder in ["clone/src", "linked"] {
        Conversation::new(&node, folder).prompt("Add a flag").gives("-lzip").gives("pnpm");
    }
    let other = Conversation::new(&node, "other/app");
    assert_eq!(other.prompt("Do we always use pnpm in this project?").context(), "");
    assert_eq!(other.fail("png").context(), "");
    other.fail("zip").gives("-lzip");
}

#[test]
fn better_matches_of_other_projects_do_not_hide_the_one_that_applies() {
    let node = Node::started("a");
    let task = "Publish a new release of the mobile app";
    for number in 0..12 {
        let (title, tags) = (format!("Releasing app {number}"), [format!("project:example.com/acme/app{number}")]);
        let content = format!("{task} on day {number} of the month.");
        node.teach(&json!({"kind": "strategy", "title": title, "task": task, "content": content, "tags": tags}));
    }
    let similar = "Publish a new release of the mobile app to testers";
    node.teach(&json!({"kind": "strategy", "title": "Testers", "task": similar, "content": "Bump the build number."}));

    let reply = Conversation::new(&node, "shop").prompt(task);
    assert!(!reply.gives("build number").context().contains("of the month"));
}

#[test]
fn a_lesson_is_rated_only_when_its_fix_was_applied() {
    let mut node = Node::started("a");
    Conversation::new(&node, "app").learn("zip");
    let id = node.lesson_ids().remove(0);
    let ratings = |node: &Node| {
        let shown = node.show(&id);
        let claims = shown["claims"].as_array().unwrap().iter().map(|claim| claim["claim"].as_str().unwrap());
        claims.filter(|claim| *claim != "taught").collect::<Vec<_>>().join(" ")
    };

    let ignores = Conversation::new(&node, "app");
    ignores.fail("zip").gives("-lzip");
    ignores.fail("zip");
    ignores.tool("grep -r -- -lzip .", 0, "");
    ignores.tool(BUILD, 0, "");
    assert_eq!(ratings(&node), "");

    let follows = Conversation::new(&node, "app");
    follows.fail("zip").gives("-lzip");
    let session = follows.session;
    node.kill();
    node.up();
    let mut follows = Conversation::new(&node, "app");
    follows.session = session;
    follows.fix("zip");
    follows.fix("zip");
    assert_eq!(follows.stop().notices(), "", "an injected fix is not learned again");
    assert_eq!(ratings(&node), "helped");

    let in_vain = Conversation::new(&node, "app");
    in_vain.prompt("Add a flag").gives("-lzip");
    in_vain.fail("zip");
    in_vain.tool("cc main.c -lzip", 1, &link_error("zip"));
    assert_eq!(ratings(&node), "helped hurt");
}

#[test]
fn a_withdrawn_lesson_is_not_injected() {
    let node = Node::started("a");
    Conversation::new(&node, "app").learn("zip");
    node.json(["withdraw", &node.lesson_ids()[0]]);
    let agent = Conversation::new(&node, "app");
    assert_eq!((agent.prompt("Add a flag").context(), agent.fail("zip").context()), ("", ""));
}
