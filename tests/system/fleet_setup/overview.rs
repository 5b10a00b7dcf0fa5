//! The pass rate and the cost that an operator sees, and the list of runs that a reviewer works through.

use super::*;

#[track_caller]
fn post(node: &Node, route: &str, request: Value) -> Value {
    let (status, response) = node.http().post(route, &request);
    assert_eq!(status, 200, "{route}: {response}");
    response
}

fn finished(node: &Node, mut filters: Value) -> Vec<Value> {
    filters["finished"] = json!(true);
    until("a complete search", PATIENCE, || {
        let list = post(node, "runs/recent", filters.clone());
        if list["partial"] == true { None } else { list["runs"].as_array().cloned() }
    })
}

fn metrics(node: &Node) -> String {
    node.http().request("GET", "/metrics", "").unwrap().1
}

#[test]
fn runs_of_both_kinds_count_once_through_new_grades_a_crash_and_an_upgrade() {
    let mut node = Node::started("a");
    let agents = agent_model();
    let gateway = Gateway::with_flags(&node, &agents, &[]);
    for run in ["quote-1", "quote-2"] {
        gateway.play(run, TASK, &[("rates", "12 euros")]);
        gateway.end(run, "failure", &json!({}));
    }
    gateway.stop();
    let run = post(&node, "begin", json!({"task": "Book it.", "name": "booking", "tags": ["project:desk"]}));
    post(&node, "end", json!({"run": run["run"], "outcome": false}));
    for run in ["quote-1", "booking", "booking"] {
        post(&node, "end", json!({"run": run, "outcome": true}));
    }
    let expected =
        ["2 of 3 graded runs passed, 66.7% (this site", "gateway 2 1 50.0% desk 1 1 100.0%", "proves nothing"];
    assert_has(&typed(&node, &["stats"]).ok().stdout, &expected);
    node.kill();
    node.up();
    assert_has(&metrics(&node), &[r#"folklore_graded_runs{project="gateway",grade="passed"} 1"#]);
    for (filters, count) in [
        (json!({"outcome": "success"}), 2),
        (json!({"project": "desk"}), 1),
        (json!({"text": "EUROS freight"}), 2),
        (json!({"text": "quote-2"}), 1),
        (json!({"text": "observation"}), 0),
    ] {
        assert_eq!(finished(&node, filters.clone()).len(), count, "{filters}");
    }

    // The stored run outlasts a conversation that has expired, and can still be reviewed.
    let conversation = text(&finished(&node, json!({"outcome": "failure"}))[0]["id"]);
    node.stop();
    let mut journals = fs::read_dir(node.data().join("hooks/runs")).unwrap().map(|entry| entry.unwrap().path());
    fs::remove_file(journals.find(|path| path.to_string_lossy().contains(&conversation)).unwrap()).unwrap();
    node.up();
    let failed = || finished(&node, json!({"outcome": "failure"}))[0]["id"].clone();
    assert_ne!(failed(), conversation);
    assert_eq!(post(&node, "runs/show", json!({"id": failed()}))["answer"], "That is all.");
    post(&node, "end", json!({"run": failed(), "outcome": true}));
    assert_has(&typed(&node, &["stats"]).ok().stdout, &["3 of 3 graded runs passed"]);

    node.stop();
    fs::remove_file(node.data().join("hooks/ended.jsonl")).unwrap();
    node.up();
    assert_has(&typed(&node, &["stats"]).ok().stdout, &["2 of 2 graded runs passed"]);
}

#[test]
fn the_cost_has_the_writers_calls_and_the_added_text_of_every_request() {
    let node = Node::unmade("a");
    let [agents, author] = [agent_model(), author_model()];
    let options = ["init", "--model", "m", "--model-url", &url_of(&author), "--trials", "off", "--customer-data", "no"];
    set_up(&node, &agents, &options).ok();
    let gateway = Gateway::start(&node, &[]);
    gateway.play("quote-1", TASK, &[]);
    gateway.end("quote-1", "failure", &json!({"correction": CORRECTION}));
    until("the lesson", PATIENCE, || (node.json(["list"])["total"] == 1).then_some(()));
    let total = |name: &str| node.json(["stats"])["totals"][name].as_u64().unwrap();
    assert_eq!((total("writer_calls"), total("added_tokens")), (1, 0));
    assert!(total("writer_tokens") >= author.heard().len() as u64 / 8);

    let mut messages = Vec::new();
    for prompt in [TASK, "Go on.", "Thanks."] {
        messages.push(json!({"role": "user", "content": prompt}));
        gateway.post("/v1/chat/completions", "Folklore-Run: quote-2", &json!({"model": "m", "messages": messages}));
        messages.push(json!({"role": "assistant", "content": "That is all."}));
    }
    gateway.end("quote-2", "success", &json!({}));
    assert_eq!(agents.heard().matches(ADVICE).count(), 3);
    assert_eq!(total("added_tokens"), 3 * total("tokens"));
}
