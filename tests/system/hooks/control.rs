//! The control group: conversations that get no lessons, and their comparison with the others.

use std::fs;

use folklore_tests::{Node, command::finish, folklore};
use serde_json::{Value, json};

use crate::hooks::conversation::{BUILD, Conversation, link_error};

fn set_share(node: &Node, share: &str) {
    fs::write(node.data().join("folklore.toml"), format!("[hooks]\ncontrol_share = {share}\n")).unwrap();
}

fn crash_and_restart(node: &mut Node, share: &str) {
    node.kill();
    set_share(node, share);
    node.up();
}

fn named<'a>(node: &'a Node, session: &str) -> Conversation<'a> {
    let mut agent = Conversation::new(node, "app");
    agent.session = session.into();
    agent
}

fn printed(node: &Node) -> String {
    finish(folklore(["stats", "--data", node.data().to_str().unwrap()]), None).ok().stdout
}

#[test]
fn the_share_is_off_by_default_and_validated() {
    let node = Node::new("a");
    let shown = || {
        let settings = node.json(["config", "show"])["settings"].take();
        settings.as_array().unwrap().iter().find(|row| row["key"] == "hooks.control_share").unwrap()["value"].as_f64()
    };
    assert_eq!(shown(), Some(0.0));
    for (share, value) in [("0.2", 0.2), ("1", 1.0)] {
        set_share(&node, share);
        assert_eq!(shown(), Some(value));
    }
    for share in ["20", "-0.1", "nan", "'20%'", "true"] {
        set_share(&node, share);
        let ran = node.run(["config", "show"]).code(2);
        assert!((ran.stdout + &ran.stderr).contains("folklore.toml:2: hooks.control_share"), "{share}");
    }
}

#[test]
fn a_control_conversation_gets_and_rates_no_lesson_but_teaches() {
    let mut node = Node::started("a");
    // The end of a session cannot announce its lesson, so the notice waits for another conversation.
    let teacher = named(&node, "teacher");
    teacher.fail("zip");
    teacher.fix("zip");
    teacher.end();
    assert_eq!(node.json(["stats"])["control"], Value::Null);

    crash_and_restart(&mut node, "1");
    let agent = named(&node, "control");
    let first = agent.prompt("Build the archiver");
    assert_eq!((first.context(), first.notices()), ("", ""));
    assert_ne!(first.invitation(), "", "lessons must be the groups' only difference");
    assert_eq!(agent.fail("zip").0, Value::Null);

    crash_and_restart(&mut node, "0");
    let agent = named(&node, "control");
    let mut of_subagent = agent.tool_event(BUILD, 1, &link_error("zip"));
    of_subagent["agent_id"] = json!("helper");
    for event in [
        agent.event(["SubagentStart", "", ""], json!({"agent_id": "helper"})),
        of_subagent,
        agent.event(["SessionStart", "", ""], json!({"source": "compact"})),
        agent.tool_event(&format!("{BUILD} -lzip"), 0, ""),
        agent.tool_event("folklore recall 'linking fails'", 0, ""),
    ] {
        let reply = agent.send(&event);
        assert_eq!((reply.context(), reply.notices()), ("", ""), "{event}");
    }
    agent.fail("png");
    agent.fix("png");
    assert_eq!(node.json(["stats"])["control"]["without_lessons"]["open"], 1);
    agent.end();
    let stats = node.json(["stats"]);
    assert_eq!(["given", "helped", "hurt"].map(|name| stats["totals"][name].as_u64()), [Some(0); 3]);
    let expected = json!({"conversations": 1, "graded": 0, "open": 0, "recalled": 1, "unanswered": 0});
    assert_eq!(stats["control"]["without_lessons"], expected);

    // A conversation from before the setting keeps its lessons, and joins neither group.
    crash_and_restart(&mut node, "1");
    let teacher = named(&node, "teacher");
    teacher.fail("png").gives("-lpng");
    teacher.end();
    let control = node.json(["stats"])["control"].take();
    assert_eq!([&control["with_lessons"]["conversations"], &control["without_lessons"]["conversations"]], [0, 1]);
}

#[test]
fn the_control_group_is_asked_for_new_lessons_but_never_for_a_revision() {
    let mut node = Node::new("a");
    set_share(&node, "1");
    node.up();
    let first = Conversation::new(&node, "app");
    first.fail("zip");
    first.fix("zip");
    assert_eq!(node.json(["stats"])["totals"]["requests"], 1);
    first.stop();
    for _ in 0..8 {
        Conversation::new(&node, "app").learn("zip");
    }
    assert_eq!(node.json(["stats"])["totals"]["requests"], 1);
}

/// An agent that avoids the error if it is warned. Returns whether it was.
fn converse(node: &Node, session: usize) -> bool {
    let origin = json!({"agent": "fleet", "session": session.to_string(), "project": "app"});
    let send = |id: &str, kind: Value, outcome: Option<&str>| {
        let (status, reply) =
            node.http().post("hook", &json!({"id": id, "origin": origin, "kind": kind, "outcome": outcome}));
        assert_eq!(status, 200, "{reply}");
        reply["context"].as_str().is_some_and(|text| text.contains("-lzip"))
    };
    let is_warned = send("task", json!({"type": "prompt", "text": "Build the archiver"}), None);
    let failure = format!("<returncode>1</returncode>\n{}", link_error("zip"));
    // An event that is delivered twice counts once.
    for _ in (0..2).filter(|_| !is_warned) {
        assert!(!send("fail", json!({"type": "tool", "action": BUILD, "observation": failure}), None));
    }
    send("fix", json!({"type": "tool", "action": format!("{BUILD} -lzip"), "observation": ""}), None);
    send("thanks", json!({"type": "prompt", "text": "Thanks"}), None);
    let (end, outcome) = (json!({"type": "session-end"}), if is_warned { "success" } else { "failure" });
    // The gateway reports outcomes through a route of its own.
    if session.is_multiple_of(2) {
        send("end", end, Some(outcome));
    } else {
        let ending = json!({"event": {"id": "end", "origin": origin, "kind": end, "outcome": outcome}});
        assert_eq!(node.http().post("hook/end", &ending).0, 200);
    }
    is_warned
}

#[test]
fn an_effect_is_reported_once_both_groups_are_large_enough() {
    let mut node = Node::started("a");
    converse(&node, 0);
    // A crash could lose the note that the project has had the error, which is saved in the background.
    node.stop();
    set_share(&node, "0.5");
    node.up();
    assert!(printed(&node).starts_with("Too little data to compare: keep going for about 60 more"));
    let mut sizes = [0, 0];
    while sizes.iter().any(|size| *size < 30) {
        assert_eq!(node.http().post("stats", &json!({})).1["control"]["verdict"], "too-little-data");
        sizes[usize::from(converse(&node, 1 + sizes[0] + sizes[1]))] += 1;
        assert!(sizes[0] + sizes[1] < 200, "{sizes:?}");
    }
    node.json(["runs", "drop", "hook:fleet:1"]);
    crash_and_restart(&mut node, "0.5");
    let control = node.json(["stats", "--days", "2"])["control"].take();
    assert_eq!([&control["without_lessons"]["conversations"], &control["with_lessons"]["conversations"]], sizes);
    for (name, means) in [("repeated_errors", [0.0, 1.0]), ("steps", [1.0, 2.0]), ("success", [1.0, 0.0])] {
        assert_eq!([&control[name]["with_lessons"], &control[name]["without_lessons"]], means, "{name}");
        let [low, high] = ["low", "high"].map(|end| control[name]["difference"][end].as_f64().unwrap());
        assert!(low * high > 0.0, "{control}");
        assert_eq!([&control[name]["compared_without"], &control[name]["compared_with"]], sizes, "{name}");
    }
    let text = printed(&node);
    // The lesson is longer than the error that it prevents.
    assert!(text.starts_with("Memory costs more tokens than it saves") && text.contains("95% interval"), "{text}");
    assert!(text.contains("1.0 fewer turns") && text.contains("net tokens each (estimate)"), "{text}");
    assert_eq!([&control["verdict"], &control["cost"]["verdict"]], ["mixed", "costs-more"]);
    assert_eq!(node.json(["stats", "--bank", "home"])["control"]["with_lessons"]["conversations"], 0);
}
