//! When the agent is asked for a lesson, and what becomes of its answer.

use std::fs;

use folklore_tests::{
    Link, Node, PATIENCE,
    node::{join, text},
    until,
};
use serde_json::{Value, json};

use crate::hooks::conversation::{Conversation, Reply, home_contains};

pub const EDIT: &str = "sed -i s/a/b/ main.go";

pub fn stale(table: &str) -> String {
    format!("The {table} table is older than its source.")
}

pub fn episode(reply: &Reply) -> Option<String> {
    Some(reply.context().split_once("episode=")?.1.chars().take_while(char::is_ascii_alphanumeric).collect())
}

/// Fails, runs `fix`, and succeeds. Returns the episode that the agent is asked about.
pub fn get_past(agent: &Conversation<'_>, table: &str, fix: &str) -> Option<String> {
    assert_eq!(episode(&agent.tool("shopctl publish", 1, &stale(table))), None);
    assert_eq!(episode(&agent.tool(fix, 0, "done")), None, "nothing has been shown to work yet");
    episode(&agent.tool("shopctl publish", 0, "published"))
}

/// Returns the lesson's id.
#[track_caller]
pub fn answer(node: &Node, episode: Option<String>, lesson: &str) -> String {
    text(&node.json(["teach", "--episode", &episode.expect("a request"), lesson])["id"])
}

pub fn as_subagent(id: &str, mut event: Value) -> Value {
    event["agent_id"] = json!(id);
    event
}

#[test]
fn an_answer_reaches_another_site_and_client_before_the_error() {
    let (mut a, mut b) = (Node::new("a"), Node::new("b"));
    let link = Link::between(&mut a, &mut b);
    let bank = join(&a, &b);
    link.cut();
    link.seen_as_cut(&a, &b);
    let author = Conversation::new(&a, "shop").remote("git@example.com:acme/shop.git").bank(&bank);
    author.prompt("Publish the marmalade offer");
    let id = answer(&a, get_past(&author, "tariff", "shopctl sync"), "Run `shopctl sync` before publishing.");
    let stopped = author.stop();
    assert!(stopped.notices().contains("learned") && stopped.0.as_object().unwrap().len() == 1, "{stopped:?}");
    let shown = a.show(&id);
    assert_eq!(shown["lesson"]["title"], "Run `shopctl sync` before publishing.");
    assert_eq!(shown["lesson"]["applies_when"], format!("When `shopctl publish` fails with: {}", stale("tariff")));

    link.heal_to_equal(&a, &b, &bank);
    let clone = Conversation::new(&b, "clone").remote("https://example.com/acme/shop").client("gemini").bank(&bank);
    clone.prompt("Rename a button").gives("shopctl sync");
    let elsewhere = Conversation::new(&b, "blog").bank(&bank);
    assert_eq!(elsewhere.prompt("Rename a button").context(), "");
    elsewhere.tool("shopctl publish --all", 1, &stale("tariff")).gives("shopctl sync");
    assert!(!home_contains(&b, "marmalade"));
    let totals = &a.json(["stats"])["totals"];
    assert_eq!([&totals["requests"], &totals["answers"]], [1, 1]);
}

#[test]
fn a_lint_rule_is_asked_about_when_it_recurs_and_found_in_any_file() {
    let node = Node::started("a");
    let finding = |file: &str| format!("{file}.go:3:1: Error return value of `{file}.Close` is not checked (errcheck)");
    let lint = |file: &str| {
        let agent = Conversation::new(&node, "app");
        let failed = agent.tool("make lint 2>&1 | tail", 0, &finding(file));
        agent.tool(EDIT, 0, "");
        (failed, episode(&agent.tool("make lint 2>&1 | tail", 0, "0 issues.")))
    };
    assert_eq!(lint("kiln").1, None);
    answer(&node, lint("glaze").1, "Check every returned error, also in deferred calls.");
    let (failed, asked) = lint("wheel");
    failed.gives("deferred calls");
    assert_eq!(asked, None, "the error has a lesson");
    assert_eq!(node.json(["stats"])["totals"]["repeated"], 2);
    assert!(node.run(["recall", &finding("shelf")]).ok().stdout.contains("deferred calls"));
}

#[test]
fn requests_are_limited_back_off_and_can_be_turned_off() {
    let mut node = Node::started("a");
    let agent = Conversation::new(&node, "app");
    let asked = ["tariff", "stock", "coupon", "depot"].map(|table| get_past(&agent, table, "shopctl sync").is_some());
    assert_eq!(asked, [true, true, true, false]);
    // The end of any turn saves the counts.
    Conversation::new(&node, "other").stop();
    until("the three requests on the disk", PATIENCE, || {
        let counts = fs::read_to_string(node.data().join("episodes/errors.json")).ok()?;
        (counts.matches(r#""unanswered":1"#).count() >= 3).then_some(())
    });
    node.kill();
    node.up();
    let again = [(); 5].map(|()| get_past(&Conversation::new(&node, "app"), "tariff", "shopctl sync").is_some());
    assert_eq!(again, [false, false, false, true, false]);

    node.stop();
    fs::write(node.data().join("folklore.toml"), "[hooks]\nask = false\n").unwrap();
    node.up();
    assert_eq!(get_past(&Conversation::new(&node, "app"), "courier", "shopctl sync"), None);
}

#[test]
fn each_subagent_has_its_own_episodes() {
    let node = Node::started("a");
    let agent = Conversation::new(&node, "app");
    let call = |id, command, code, output: &str| agent.send(&as_subagent(id, agent.tool_event(command, code, output)));
    call("one", "shopctl publish", 1, &stale("tariff"));
    assert_eq!(episode(&call("two", "shopctl publish --draft", 0, "published")), None);
    assert!(episode(&call("one", "shopctl publish --sync", 0, "published")).is_some());
}

#[test]
fn an_episode_survives_a_crash_and_goes_with_its_conversation() {
    let mut node = Node::started("a");
    let agent = Conversation::new(&node, "app");
    agent.tool("shopctl publish", 1, &stale("tariff"));
    let session = agent.session;
    node.kill();
    node.up();
    let mut agent = Conversation::new(&node, "app");
    agent.session = session;
    let id = episode(&agent.tool("shopctl publish --sync", 0, "published")).unwrap();
    let name = text(&agent.run()["name"]);
    node.kill();
    node.up();
    let first = answer(&node, Some(id.clone()), "Publish with --sink.");
    answer(&node, Some(id.clone()), "Publish with --sync.");
    assert_eq!(node.show(&first)["standing"]["state"], "withdrawn", "a second answer corrects the first");
    assert!(node.run(["teach", "--episode", &id, &"long ".repeat(300)]).code(2).stderr.contains("1000 characters"));

    node.run(["runs", "drop", &name]).ok();
    for unknown in [&id, "../../key"] {
        assert!(node.run(["teach", "--episode", unknown, "Anything"]).code(4).stderr.contains("no episode"));
    }
}

#[test]
fn what_the_user_wants_remembered_becomes_a_rule_in_any_language() {
    let node = Node::started("a");
    for (prompt, rule) in [
        ("good find, keep that as a learning for the others", "Paged queries need ORDER BY."),
        ("Merk dir: Tickets gehören auf das Hafen-Board.", "Tickets gehören auf das Hafen-Board."),
        ("记住，提交前先运行格式化", "提交前先运行格式化。"),
    ] {
        answer(&node, episode(&Conversation::new(&node, "app").prompt(prompt)), rule);
        Conversation::new(&node, "app").prompt("Rename a button").gives(rule);
    }
    let agent = Conversation::new(&node, "other");
    assert_eq!(agent.prompt("I can't remember which file has the button").context(), "");
    let mut refusal = agent.tool_event("npm install", 1, "");
    refusal["error"] =
        json!("The user doesn't want to proceed. To tell you how to proceed, the user said:\nusamos siempre pnpm");
    refusal["is_interrupt"] = json!(true);
    answer(&node, episode(&agent.send(&refusal)), "Usa siempre pnpm.");
    Conversation::new(&node, "other").prompt("Rename a button").gives("siempre pnpm");
}

#[test]
fn a_refusal_that_asks_a_question_or_comments_on_a_plan_requests_no_lesson() {
    let node = Node::started("a");
    for (tool, reason, is_asked) in [
        ("Bash", "do we have a test for the timer?", false),
        ("Bash", "タイマーのテストはありますか？", false),
        ("ExitPlanMode", "split the second step in two", false),
        ("ExitPlanMode", "remember that plans go into docs/plans", true),
        ("Bash", "why npm? we use pnpm in this repository", true),
        ("Bash", "tickets are at localhost/list?board=a", true),
    ] {
        let agent = Conversation::new(&node, "app");
        let mut refusal = agent.tool_event("npm install", 1, "");
        refusal["tool_name"] = json!(tool);
        refusal["error"] =
            json!(format!("The user doesn't want to proceed. To tell you how, the user said:\n{reason}"));
        assert_eq!(agent.send(&refusal).context().contains("episode="), is_asked, "{reason}");
    }
}

#[test]
fn a_link_that_the_agent_never_used_waits_for_review() {
    let node = Node::started("a");
    for (n, (lesson, is_held)) in [
        ("Sync from https://prices.example.com/v2 first.", false),
        ("Sync from prices.example.com, as tools/sync.sh and config.test.js do, not from localhost:8080.", false),
        ("Sync from https://prices.example.com/v2/../other first.", true),
        ("Sync from https://prices.example.com.example.net/v2 first.", true),
        ("Set the mirror to mirror.example.org.", true),
        ("Sync from 203.0.113.9:8080 first.", true),
    ]
    .into_iter()
    .enumerate()
    {
        let agent = || Conversation::new(&node, &format!("app{n}"));
        let id = answer(&node, get_past(&agent(), "tariff", "shopctl sync https://prices.example.com/v2"), lesson);
        let reply = agent().prompt("Rename a button");
        assert_eq!([reply.context().is_empty(), reply.notices().contains("held")], [is_held; 2], "{lesson}: {reply:?}");
        if is_held {
            node.run(["approve", &id]).ok();
            agent().prompt("Rename a button").gives(lesson);
        }
    }
}
