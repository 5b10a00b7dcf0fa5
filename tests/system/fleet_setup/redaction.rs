//! What the lessons of a new fleet keep and lose, and how its owner changes that. All customers are invented.

use folklore_tests::{Node, PATIENCE, model::Model, node::text, until};
use serde_json::{Value, json};

use super::{CORRECTION, Gateway, agent_model, assert_has, set_up, typed, url_of};

const TASK: &str = "Plan the payroll celebration of Maud Wenlock, who has a Roth plan.";
const RECORD: &str = r#"{"holder_name": "Maud Wenlock", "policy_id": "PL-550871", "reason": "sponsor_attendee"}"#;
const RULE: &str = "Leave a `sponsor_attendee` out of a payroll celebration.";

struct Site {
    gateway: Gateway,
    node: Node,
    author: Model,
    agents: Model,
    ticket: String,
}

impl Site {
    fn start(command: &[&str]) -> Self {
        let node = Node::unmade("site");
        let agents = agent_model();
        let author = Model::scripted(|_| json!({"operations": []}).to_string());
        let ran = set_up(&node, &agents, &[command, &["--model", "m", "--model-url", &url_of(&author)]].concat()).ok();
        Self { gateway: Gateway::start(&node, &[]), node, author, agents, ticket: ran.stdout.trim().to_owned() }
    }

    /// Plays a corrected run with one call, about which the writer gives `answer`.
    fn learn(&self, run: &str, (tool, arguments): (&str, Value), answer: Value) {
        self.author.follow(move |_| answer.to_string());
        let call =
            json!({"id": run, "type": "function", "function": {"name": tool, "arguments": arguments.to_string()}});
        let messages = json!([
            {"role": "user", "content": TASK},
            {"role": "assistant", "tool_calls": [call]},
            {"role": "tool", "tool_call_id": run, "content": RECORD},
        ]);
        let request = json!({"model": "m", "messages": messages});
        self.gateway.post("/v1/chat/completions", &format!("Folklore-Run: {run}"), &request);
        self.gateway.end(run, "failure", &json!({"correction": CORRECTION}));
        until("the writer's job", PATIENCE, || (self.node.json(["jobs"])["jobs"] == json!([])).then_some(()));
    }

    fn exported(&self) -> String {
        typed(&self.node, &["export"]).ok().stdout
    }
}

fn lookup() -> (&'static str, Value) {
    ("find_records", json!({"topic": "all"}))
}

fn lesson(text: &str) -> Value {
    let phrases = ["payroll celebration", "celebration of Maud"];
    json!({"quote": CORRECTION, "action": "add", "kind": "strategy", "text": text, "when": phrases})
}

#[test]
fn a_lesson_reaches_another_site_whole_and_one_with_an_uncleared_word_waits_at_its_own() {
    let a = Site::start(&["init"]);
    let b = Site::start(&["join", &a.ticket]);
    b.learn("one", lookup(), json!({"operations": [lesson(RULE)]}));
    assert_eq!(b.author.prompts().iter().filter(|prompt| prompt.contains(TASK)).count(), 1);
    let id = until("the lesson", PATIENCE, || a.node.json(["list"])["lessons"].get(0).map(|it| text(&it["id"])));
    assert_eq!(a.node.json(["show", &id])["lesson"]["applies_when"], "\"payroll celebration\"");
    a.gateway.play("reader", "Plan a payroll celebration.", &[]);
    assert!(a.agents.heard().contains(RULE));

    b.learn("two", lookup(), json!({"operations": [lesson("Count Roth savings twice.")]}));
    assert!(!b.exported().contains("Roth"));
    assert_has(&typed(&b.node, &["doctor"]).stdout, &["1 lesson is pending review for bank fleet"]);
    b.learn("three", lookup(), json!({"operations": [lesson("Tax Roth savings first.")], "terms": ["Roth"]}));
    assert_has(&b.exported(), &["Tax Roth savings first."]);
}

#[test]
fn a_tools_arguments_exempt_no_customer_under_either_rule() {
    for rule in ["identifiers", "yes"] {
        let site = Site::start(&["init", "--customer-data", rule]);
        for (tool, argument) in [("call_api", "path"), ("read_file", "file_path"), ("run_sql", "command")] {
            let texts = ["Give full cover to wenlock.", "Give full cover as on PL-550871.", "Give full cover."];
            let answer = json!({"operations": texts.map(lesson), "terms": ["wenlock", "PL-550871"]});
            site.learn(tool, (tool, json!({argument: "policies"})), answer);
        }
        let exported = site.exported().to_lowercase();
        assert_has(&exported, &["give full cover."]);
        assert!(["wenlock", "maud", "550871", "redacted"].iter().all(|word| !exported.contains(word)), "{exported}");
    }
}

#[test]
fn a_lesson_that_is_left_out_is_counted_and_explained() {
    let site = Site::start(&["init"]);
    let texts = [RULE, "Call `invented_tool` first.", "Send the list to maud@wenlock.net first."];
    site.learn("one", lookup(), json!({"operations": texts.map(lesson)}));
    assert!(!site.exported().contains("REDACTED"));
    let reason = "because its model broke a limit, or wrote what the run does not support";
    assert_has(
        &typed(&site.node, &["why", "one"]).ok().stdout,
        &["A lesson was left out", reason, "1 lesson is pending review"],
    );
    assert_has(&typed(&site.node, &["doctor"]).stdout, &[&format!("lessons for bank fleet: 1 {reason}")]);
}

#[test]
fn a_lesson_may_quote_a_path_that_the_agents_program_joined() {
    let site = Site::start(&["init"]);
    let code = json!({"code": "for name in ['ledgers']: get('/api/' + name)"});
    let texts = ["Read `/api/ledgers/<id>` first.", "Read `/api/invented` first."];
    site.learn("one", ("python", code), json!({"operations": texts.map(lesson)}));
    let exported = site.exported();
    assert!(exported.contains(texts[0]) && !exported.contains(texts[1]), "{exported}");
}

#[test]
fn a_fix_of_the_rules_has_no_placeholder_for_the_customer_in_its_error() {
    let site = Site::start(&["init"]);
    let error = "Error: the card of Maud Wenlock is blocked: request a review first";
    site.gateway.play("one", TASK, &[("refund", error), ("request_review", "passed"), ("refund", "refunded")]);
    site.gateway.end("one", "success", &json!({}));
    let exported = until("the fix", PATIENCE, || Some(site.exported()).filter(|it| it.contains("request_review")));
    assert_has(&exported, &["the card of … is blocked"]);
    assert!(!exported.contains("REDACTED") && !exported.to_lowercase().contains("wenlock"), "{exported}");
}

#[test]
fn only_a_new_bank_gets_the_rule_unasked_and_its_owner_can_switch() {
    let node = Node::started("a");
    node.json(["bank", "create", "older"]);
    assert_eq!(node.json(["fleet", "init", "--name", "older"])["identifiers_only"], false);
    let started = typed(&node, &["fleet", "init", "--name", "newer"]).ok().stderr;
    assert_has(&started, &["lessons lose names, ids and contact details, and keep other words, even a diagnosis"]);
    for stricter_or_laxer in [["--customer-data", "yes"], ["--customer-data", "no"], ["--correction-words", "no"]] {
        node.json([["bank", "policy"], stricter_or_laxer].concat());
        assert_eq!(node.json(["fleet", "init"])["identifiers_only"], false);
        let policy = node.json(["bank", "policy", "--customer-data", "identifiers"]);
        assert_eq!((&policy["identifiers_only"], &policy["customer_data"]), (&json!(true), &json!(true)));
    }
    typed(&node, &["bank", "policy", "--examples", "on"]).code(2);
}
