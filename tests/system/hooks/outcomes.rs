//! What is concluded from a step, and what is left to the agent when the steps do not show an outcome.

use folklore_tests::{Node, PATIENCE, until};
use serde_json::json;

use crate::hooks::{
    conversation::Conversation,
    episodes::{EDIT, answer, episode, get_past, stale},
    triggers::{in_shop, working},
};

const CLIPPY: &str = "cargo clippy -- -D warnings";
const COLLAPSIBLE: &str = "error: this `if` statement can be collapsed\n  --> src/shelf.rs:12:5\n   = help: visit \
    https://rust-lang.github.io/rust-clippy/master/index.html#collapsible_if";
const UNFORMATTED: &str = "src/glaze.ts format ━━━━━━━━━━\n  × Formatter would have printed the following content:\n\
    error: script \"lint\" exited with code 1";
const UNUSED: &str = "src/cone.ts:4:8 lint/correctness/noUnusedVariables ━━━━━━━━━━\n  × This variable heat is unused.";
const FORMAT_LESSON: &str = "Biome rejects unformatted code. Run `bun run lint:fix` first.";
const SYNC_LESSON: &str = "Run `shopctl sync` before publishing.";

fn agent(node: &Node) -> Conversation<'_> {
    Conversation::new(node, "app")
}

fn briefing(node: &Node) -> String {
    agent(node).prompt("Rename a button").context().to_owned()
}

/// What `why` says of the first lesson that the latest conversation was given.
fn trial_state(node: &Node) -> String {
    let report = node.json(["why", "--any-project"]);
    report["conversation"]["given"][0]["state"].as_str().unwrap().to_owned()
}

/// Reads files, and returns the first request that comes meanwhile.
fn look_around(agent: &Conversation<'_>) -> Option<String> {
    let mut replies = (0..5).map(|n| agent.tool(&format!("cat notes/{n}.md"), 0, "Notes"));
    replies.find(|reply| episode(reply).is_some()).map(|reply| reply.context().to_owned())
}

fn episode_in(request: &str) -> Option<String> {
    Some(request.split_once("episode=")?.1.chars().take_while(char::is_ascii_alphanumeric).collect())
}

/// Fails to lint, formats, and passes. Returns the episode that the agent is asked about.
fn format_round(agent: &Conversation<'_>) -> Option<String> {
    agent.set_up(r#"echo '{"scripts": {"lint": "biome check", "lint:fix": "biome check --write"}}' > package.json"#);
    agent.tool("bun run lint", 1, UNFORMATTED);
    agent.tool("bun run lint:fix", 0, "Fixed 1 file.");
    episode(&agent.tool("bun run lint", 0, "Checked 9 files."))
}

#[test]
fn another_filter_gets_past_nothing() {
    let node = Node::started("a");
    for agent in [agent(&node), agent(&node)] {
        agent.tool(&format!("{CLIPPY} 2>&1 | tail -20"), 0, COLLAPSIBLE);
        assert_eq!(episode(&agent.tool("cargo clippy -p kiln -- -D warnings 2>&1 | grep glaze.rs", 0, "")), None);
        agent.stop();
    }
    assert!(node.lesson_ids().is_empty());
}

#[test]
fn a_note_about_a_broken_check_ends_only_when_a_status_shows_that_it_passes() {
    let node = Node::started("a");
    let first = agent(&node);
    first.tool(CLIPPY, 1, COLLAPSIBLE);
    first.tool("git stash", 0, "Saved");
    let id = answer(&node, episode(&first.tool(CLIPPY, 1, COLLAPSIBLE)), "Clippy already fails on main.");

    let later = agent(&node);
    for hiding in ["2>&1 | grep cone.rs", "2>/dev/null || true", "> clippy.log 2>&1; echo done"] {
        later.tool(&format!("{CLIPPY} {hiding}"), 0, "");
    }
    later.stop();
    assert!(briefing(&node).contains("already fails"));
    later.tool(CLIPPY, 0, "Finished");
    until("the note's end", PATIENCE, || (node.show(&id)["standing"]["state"] == "withdrawn").then_some(()));
}

#[test]
fn a_fix_that_cures_its_error_but_reports_another_has_helped() {
    let node = Node::started("a");
    answer(&node, format_round(&agent(&node)), FORMAT_LESSON);
    let later = agent(&node);
    later.prompt("Add a cone").gives(FORMAT_LESSON);
    later.tool("bun run lint", 1, &format!("{UNUSED}\n{UNFORMATTED}"));
    later.tool("bun run lint:fix", 1, &format!("{UNUSED}\nFixed 1 file."));
    later.tool(EDIT, 0, "");
    assert_eq!(episode(&later.tool("bun run lint", 0, "Checked 9 files.")), None);
    assert_eq!(trial_state(&node), "helped");
    assert!(briefing(&node).contains(FORMAT_LESSON));
}

#[test]
fn a_lesson_is_rated_only_if_the_steps_show_what_its_fix_did() {
    let node = Node::started("a");
    answer(&node, get_past(&agent(&node), "tariff", "shopctl sync"), SYNC_LESSON);
    let error = stale("tariff");
    let (sync, fails) = (("shopctl sync", 0, "done"), ("shopctl publish", 1, error.as_str()));
    for (steps, expected) in [
        (vec![sync, ("shopctl publish | grep offer", 0, "")], "unrated"),
        (vec![("shopctl sync | tail -1", 0, ""), fails], "unrated"),
        (vec![sync, (EDIT, 0, ""), fails], "unrated"),
        (vec![("shopctl publish && shopctl sync", 1, &error)], "unrated"),
        (vec![sync, ("shopctl publish", 1, "The courier has no account here.")], "unrated"),
        (vec![("shopctl sync", 1, "The price server is asleep."), ("shopctl publish", 0, "ok")], "injected"),
        (vec![("shopctl sync | tail -1", 0, ""), ("shopctl publish", 0, "ok")], "helped"),
        (vec![sync, fails], "hurt"),
    ] {
        let agent = agent(&node);
        agent.prompt("Publish the offer").gives(SYNC_LESSON);
        for (command, code, output) in [fails].iter().chain(&steps) {
            agent.tool(command, *code, output);
        }
        assert_eq!(trial_state(&node), expected, "{steps:?}");
    }
}

#[test]
fn a_lesson_that_merely_resembles_an_error_is_not_hurt_by_it() {
    let node = Node::started("a");
    let content = "Stale tariffs: run `shopctl sync` when `shopctl publish` finds the table older than its source.";
    node.teach(&json!({"kind": "strategy", "title": "Stale tariffs", "content": content}));
    let (agent, error) = (agent(&node), "Error: the tariff table is older than its source");
    agent.tool("shopctl publish", 1, error).gives(content);
    agent.tool("shopctl sync", 0, "done");
    agent.tool("shopctl publish", 1, error);
    assert_eq!(trial_state(&node), "unrated");
}

#[test]
fn a_fix_that_works_is_neither_revised_nor_learned_again_by_the_rules() {
    let node = Node::started("a");
    let id = answer(&node, format_round(&agent(&node)), FORMAT_LESSON);
    for n in 0..8 {
        let later = agent(&node);
        later.prompt(&format!("Change part {n} of the oven"));
        assert_eq!(format_round(&later), None, "conversation {n}");
        later.stop();
    }
    assert_eq!(node.lesson_ids(), [id]);
    assert_eq!(briefing(&node).matches("lint:fix").count(), 1);
}

#[test]
fn a_lesson_that_is_followed_by_editing_is_not_revised() {
    let node = Node::started("a");
    let round = || {
        let agent = agent(&node);
        agent.tool("bun run lint", 1, UNUSED);
        agent.tool(EDIT, 0, "");
        episode(&agent.tool("bun run lint", 0, "Checked 9 files."))
    };
    assert_eq!(round(), None);
    answer(&node, round(), "Start the name of an unused variable with an underscore.");
    assert!((0..7).all(|_| round().is_none()));
}

#[test]
fn an_error_that_passing_tests_log_is_neither_asked_about_nor_counted() {
    let node = Node::started("a");
    let output = "error: Thermostat is unplugged\n      at <anonymous> (src/oven.test.ts:41:38)\n\n 212 pass\n 0 fail";
    for _ in 0..3 {
        let agent = agent(&node);
        assert_eq!(episode(&agent.tool("bun run test 2>&1 | tail -30", 0, output)), None);
        agent.tool(EDIT, 0, "");
        assert_eq!(episode(&agent.tool("bun run test 2>&1 | tail -30", 0, " 212 pass\n 0 fail")), None);
        assert_eq!(look_around(&agent), None);
    }
    assert_eq!(node.json(["stats"])["totals"]["repeated"], 0);
}

#[test]
fn a_recurring_error_is_asked_about_although_nobody_got_past_it() {
    let node = Node::started("a");
    let meet = || {
        let agent = agent(&node);
        let error = "src/api.ts(3,21): error TS2307: Cannot find module './generated/client'.";
        let reply = agent.tool("git status --short; pnpm typecheck 2>&1 | tail; pnpm build | tail -1", 0, error);
        (reply, look_around(&agent))
    };
    assert_eq!(meet().1, None);
    let request = meet().1.expect("a request");
    assert!(request.contains("2 conversations") && request.contains("--when"), "{request}");
    assert!(!request.contains("got past"), "{request}");
    answer(&node, episode_in(&request), "A fresh clone lacks the client: run the generator.");
    let (reply, request) = meet();
    reply.gives("run the generator");
    assert_eq!(request, None);
}

#[test]
fn a_recurring_error_is_asked_about_in_short_conversations_but_an_own_bug_is_not() {
    let node = Node::started("a");
    let asked = [(); 4].map(|()| episode(&agent(&node).tool("shopctl publish", 1, &stale("tariff"))).is_some());
    assert_eq!(asked, [false, false, true, false]);

    agent(&node).tool("shopctl publish", 1, &stale("stock"));
    let second = agent(&node);
    second.tool("shopctl publish", 1, &stale("stock"));
    assert!(episode(&second.prompt("Leave that, and rename the button")).is_some());

    let (first, bug) = (agent(&node), "./main.go:3:2: \"fmt\" imported and not used");
    first.tool("go build", 1, bug);
    first.tool(EDIT, 0, "");
    first.tool("go build", 0, "");
    for later in [agent(&node), agent(&node)] {
        assert_eq!((episode(&later.tool("go build", 1, bug)), look_around(&later)), (None, None));
    }
}

#[test]
fn a_fix_that_comes_after_the_request_joins_its_episode() {
    let node = Node::started("a");
    agent(&node).tool("shopctl publish", 1, &stale("tariff"));
    let second = agent(&node);
    second.tool("shopctl publish", 1, &stale("tariff"));
    let request = look_around(&second).expect("a request");
    second.tool("shopctl sync https://prices.example.com/v2", 0, "done");
    assert_eq!(episode(&second.tool("shopctl publish", 0, "published")), None, "it has been asked");
    // A link that the episode lacks would hold the lesson.
    answer(&node, episode_in(&request), "Sync from https://prices.example.com/v2 first.");
    assert!(briefing(&node).contains("prices.example.com"));
}

#[test]
fn a_fix_that_cannot_be_run_is_not_rated_but_yields_to_the_one_that_works() {
    let node = Node::started("a");
    let round = |fixes: &[(&str, i32, &str)]| {
        let agent = agent(&node);
        agent.prompt("Run the tests");
        agent.tool("make test", 1, "sh: 1: vitest: not found");
        for (command, code, output) in fixes {
            agent.tool(command, *code, output);
        }
        agent.tool("make test", 0, "3 passed");
        agent.stop();
    };
    round(&[("npm ci", 0, "added 200 packages")]);
    let old = node.lesson_ids().remove(0);
    for _ in 0..4 {
        round(&[("npm ci", 1, "npm error no package-lock.json was found"), ("pnpm install", 0, "Done in 3s")]);
    }
    let briefed = briefing(&node);
    assert!(briefed.contains("pnpm install") && !briefed.contains("npm ci"), "{briefed}");
    assert_eq!(node.show(&old)["standing"]["hurt"], 0);
}

#[test]
fn a_lesson_whose_phrase_names_an_error_is_that_errors_lesson() {
    let node = Node::started("a");
    let content = "Install the tools with `npm ci`.";
    working(&node).teach(&["--when", "vitest: not found", content]).ok();
    let fail = |agent: &Conversation<'_>| agent.tool("make test", 1, "sh: 1: vitest: not found");
    for agent in [in_shop(&node), in_shop(&node), in_shop(&node)] {
        assert_eq!((episode(fail(&agent).gives(content)), look_around(&agent)), (None, None));
        agent.tool("npm ci", 0, "added 200 packages");
        assert_eq!(episode(&agent.tool("make test", 0, "3 passed")), None);
        agent.stop();
    }
    assert_eq!(node.lesson_ids().len(), 1, "the rules add nothing");
}
