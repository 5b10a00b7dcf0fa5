//! What the gateway's conversations teach, although their agents cannot be asked for a lesson.

use folklore_tests::Node;
use serde_json::{Value, json};

pub(crate) const COLD: &str = "kiln is cold: preheat the kiln first";
pub(crate) const FIRE: &str = r#"fire_batch {"batch_id":"12"}"#;

/// A conversation as the gateway reports it.
pub(crate) struct Unattended<'a> {
    node: &'a Node,
    session: &'a str,
    events: usize,
}

impl<'a> Unattended<'a> {
    pub(crate) fn new(node: &'a Node, session: &'a str, prompt: &str) -> Self {
        let mut conversation = Self { node, session, events: 0 };
        let event = conversation.event(json!({"type": "prompt", "text": prompt}));
        conversation.post("hook", &event);
        conversation
    }

    /// Returns the daemon's reply.
    pub(crate) fn call(&mut self, action: &str, result: &str) -> String {
        let event = self.event(json!({"type": "tool", "action": action, "observation": result}));
        self.post("hook", &event)
    }

    pub(crate) fn end(&mut self, outcome: Option<&str>) {
        self.end_with(outcome, None);
    }

    fn end_with(&mut self, outcome: Option<&str>, answer: Option<&str>) {
        let mut event = self.event(json!({"type": "session-end"}));
        event["outcome"] = json!(outcome);
        self.post("hook/end", &json!({"event": event, "answer": answer}));
    }

    fn event(&mut self, kind: Value) -> Value {
        self.events += 1;
        let origin = json!({"agent": "gateway", "session": self.session, "project": "gateway", "bank": null, "unattended": true});
        json!({"id": self.events.to_string(), "origin": origin, "kind": kind})
    }

    fn post(&self, route: &str, request: &Value) -> String {
        let (status, reply) = self.node.http().post(route, request);
        assert_eq!(status, 200, "{reply}");
        reply.to_string()
    }
}

fn play(node: &Node, session: &str, prompt: &str, steps: &[(&str, &str)], outcome: Option<&str>) {
    let mut conversation = Unattended::new(node, session, prompt);
    for (action, result) in steps {
        conversation.call(action, result);
    }
    conversation.end(outcome);
}

fn lessons(node: &Node) -> String {
    node.run(["export"]).ok().stdout
}

#[test]
fn an_uncertain_fix_reaches_the_second_run_with_a_caveat() {
    let node = Node::started("a");
    let blank = "<returncode>1</returncode>\nThe atlas would print with blank pages.";
    let mut second = Unattended::new(&node, "second", "Make the spring edition");
    let steps = [("sh print.sh", blank), ("sh tools/tiles.sh", ""), ("sh print.sh", "printed")];
    play(&node, "first", "Print the atlas", &steps, None);
    let reply = second.call("sh print.sh", blank);
    assert!(reply.contains("Not confirmed") && reply.contains("tools/tiles.sh"), "{reply}");
}

#[test]
fn a_bare_message_that_names_its_remedy_teaches_and_brings_the_lesson_up() {
    let node = Node::started("a");
    let mut second = Unattended::new(&node, "second", "The mugs are ready");
    play(&node, "first", "Fire batch 12", &[(FIRE, COLD), ("preheat_kiln {}", "ready"), (FIRE, "fired")], None);
    let reply = second.call(r#"fire_batch {"batch_id":"40"}"#, COLD);
    assert!(reply.contains("Not confirmed") && reply.contains("preheat_kiln"), "{reply}");
}

#[test]
fn a_bare_refusal_teaches_the_call_that_lifted_it_whatever_its_name() {
    let node = Node::started("a");
    let mut second = Unattended::new(&node, "second", "The mugs are ready");
    for (refusal, remedy, result) in [
        ("The flue has not been swept this season", "ask_caretaker", "The batch is in the kiln"),
        ("Last month's gas bill is outstanding", "pay_supplier", r#"{"fired": true}"#),
    ] {
        let call = format!("{remedy} {{}}");
        let steps = [(FIRE, refusal), (call.as_str(), "ok"), (FIRE, result)];
        play(&node, remedy, "Fire batch 12", &steps, None);
        let reply = second.call(FIRE, refusal);
        assert!(reply.contains("Not confirmed") && reply.contains(remedy), "{reply}");
    }
}

#[test]
fn a_failure_without_a_message_teaches_and_gets_the_fixes_of_its_tool_alone() {
    let node = Node::started("a");
    let hidden = "<returncode>1</returncode>\n";
    let mut second = Unattended::new(&node, "second", "The mugs are ready");
    play(&node, "first", "Fire batch 12", &[(FIRE, hidden), ("open_damper {}", "ok"), (FIRE, "fired")], None);
    let error = format!("Error: {COLD}");
    play(&node, "other", "Fire batch 13", &[(FIRE, &error), ("preheat_kiln {}", "ready"), (FIRE, "fired")], None);

    let unrelated = second.call("mix_glaze {}", hidden);
    assert!(!unrelated.contains("open_damper") && !unrelated.contains("preheat_kiln"), "{unrelated}");
    let reply = second.call(FIRE, hidden);
    assert!(reply.contains("open_damper") && reply.contains("preheat_kiln"), "{reply}");
}

#[test]
fn a_result_that_merely_changes_is_no_failure() {
    let node = Node::started("a");
    let steps = [
        ("get_status {}", "the kiln is cold"),
        ("preheat_kiln {}", "ready"),
        ("get_status {}", "hot"),
        (FIRE, "the first half is done"),
        ("turn_shelf {}", "turned"),
        (FIRE, "all of it is done"),
        ("cool_kiln {}", "the fans are running"),
        ("get_weather {}", "dry"),
        ("cool_kiln {}", "cooled"),
    ];
    play(&node, "first", "Fire batch 12", &steps, None);
    assert_eq!(lessons(&node), "");
}

#[test]
fn a_failed_outcome_teaches_without_the_callers_request() {
    let node = Node::started("a");
    let steps = [(r#"update_lease {"lease_id":"L4","plot":"9"}"#, "Error: deposit balance is not enough")];
    play(&node, "unlabelled", "Move my lease, I lost my job", &steps, None);
    assert_eq!(lessons(&node), "");
    play(&node, "labelled", "Move my lease, I lost my job", &steps, Some("failure"));
    let learned = lessons(&node);
    assert!(learned.contains("`update_lease` can be rejected") && !learned.contains("job"), "{learned}");
}

#[test]
fn an_outcome_does_not_learn_a_fix_again() {
    let node = Node::started("a");
    let error = format!("Error: {COLD}");
    let steps = [(FIRE, error.as_str()), ("preheat_kiln {}", "ready"), (FIRE, "fired")];
    play(&node, "first", "Fire batch 12", &steps, Some("success"));
    assert_eq!(node.json(["list"])["total"], 1);
}

#[test]
fn a_correct_refusal_teaches_without_what_the_caller_was_told() {
    let node = Node::started("a");
    let mut conversation = Unattended::new(&node, "first", "Cancel my lease");
    conversation.call(r#"get_lease {"lease_id":"L4"}"#, r#"{"lease_id":"L4","plan":"basic"}"#);
    conversation.end_with(Some("success"), Some("A basic lease cannot be ended because you lost your job."));
    let learned = lessons(&node);
    assert!(learned.contains("check the policy") && !learned.contains("job"), "{learned}");
}

#[test]
fn a_dangerous_uncertain_fix_is_held() {
    let node = Node::started("a");
    let blank = "<returncode>1</returncode>\nThe atlas would print with blank pages.";
    let steps = [("sh print.sh", blank), ("chmod -R 777 /srv", ""), ("sh print.sh", "printed")];
    let mut second = Unattended::new(&node, "second", "Make the spring edition");
    play(&node, "first", "Print the atlas", &steps, None);
    let reply = second.call("sh print.sh", blank);
    assert!(reply.contains("Folklore held") && !reply.contains("chmod"), "{reply}");
}

#[test]
fn a_fix_answers_the_same_message_of_its_tool_in_any_wrapper() {
    const SEALED: &str = "Greenhouse vents are sealed";
    const MIST: &str = r#"start_mister {"zone":3}"#;
    let node = Node::started("a");
    let wrapped = format!("Error: ValueError('{SEALED}')");
    let cases = [
        (MIST, SEALED.to_owned(), true),
        (MIST, format!("Error executing tool start_mister: {SEALED}"), true),
        (r#"startMister {"zone":8}"#, json!({"error": SEALED}).to_string(), true),
        (MIST, "Greenhouse vents are jammed".to_owned(), false),
        (MIST, "Error: ValueError('The water tank is empty')".to_owned(), false),
        (r#"get_vents {"zone":8}"#, SEALED.to_owned(), false),
    ];
    // They start before the lesson exists, so that no briefing gives it.
    let names = Vec::from_iter((0..cases.len()).map(|n| format!("later-{n}")));
    let later = Vec::from_iter(names.iter().map(|name| Unattended::new(&node, name, "Work through the queue")));
    let steps = [(MIST, wrapped.as_str()), (r#"unseal_vents {"zone":3}"#, "ok"), (MIST, "started")];
    play(&node, "first", "Mist the seedlings", &steps, None);
    for (mut conversation, (action, result, is_answered)) in later.into_iter().zip(cases) {
        let reply = conversation.call(action, &result);
        assert_eq!(reply.contains("unseal_vents"), is_answered, "{result}: {reply}");
    }
    let recalled = node.recall(&json!({"task": format!("ToolException: {SEALED}")}));
    assert_eq!(recalled["hits"][0]["error_match"], true, "{recalled}");
}
