//! What `why`, `doctor` and `stats` tell the user of a gateway, and whether their advice works.

use folklore_tests::{Node, PATIENCE, until};
use serde_json::json;

use super::{ADVICE, CORRECTION, Gateway, TASK, agent_model, assert_has, author_model, set_up, typed, url_of};

/// The words after `folklore` of the first printed command that begins with `subcommand`.
fn advised<'a>(printed: &'a str, subcommand: &str) -> Vec<&'a str> {
    let at = printed.find(&format!("folklore {subcommand} ")).expect(printed);
    printed[at..].lines().next().unwrap().split(' ').skip(1).collect()
}

fn why_until(node: &Node, args: &[&str], part: &str) -> String {
    until(part, PATIENCE, || Some(typed(node, &[&["why"], args].concat()).ok().stdout).filter(|it| it.contains(part)))
}

#[test]
fn a_corrected_run_is_followed_through_its_model_job_to_its_lesson() {
    let node = Node::unmade("a");
    let [agents, author] = [agent_model(), author_model()];
    set_up(&node, &agents, &["init", "--model", "m", "--model-url", &url_of(&author), "--customer-data", "yes"]).ok();
    for command in ["why", "stats", "doctor"] {
        let printed = typed(&node, &[command]).stdout;
        assert!(printed.contains("'folklore gateway'") && !printed.contains("install"), "{printed}");
    }
    let gateway = Gateway::start(&node, &[]);
    author.away(true);
    gateway.play("quote-1", TASK, &[]);
    why_until(&node, &[], "the run has not ended");
    gateway.end("quote-1", "failure", &json!({"correction": CORRECTION}));

    let waiting = why_until(&node, &[], "folklore jobs retry");
    assert_has(
        &waiting,
        &["Run quote-1 in project gateway", "Outcome: failure", "is queued for openai:m", "Nothing yet"],
    );
    until("the doctor's finding", PATIENCE, || {
        let printed = typed(&node, &["doctor"]).stdout;
        printed.lines().any(|row| row.starts_with("TROUBLE") && row.contains("its model job is queued:")).then_some(())
    });
    author.away(false);
    // The job may have been tried again by itself, and be gone.
    typed(&node, &advised(&waiting, "jobs"));
    // The lesson's words may be a customer's, until the owner declares that there are none.
    why_until(&node, &[], "1 lesson is pending review, because");
    typed(&node, &["fleet", "init", "--customer-data", "no"]).ok();
    why_until(&node, &[], ADVICE);
    let healthy = typed(&node, &["doctor"]).ok().stdout;
    assert_has(
        &healthy,
        &["quote-1 ended with outcome failure; no model job is queued; lesson bafk", "has read 1 call"],
    );

    gateway.play("quote-12", TASK, &[]);
    assert_has(&why_until(&node, &[], "Run quote-12"), &["injected", ADVICE]);
    assert_has(&typed(&node, &["why", "quote-1"]).ok().stdout, &["Run quote-1 in"]);
}

#[test]
fn the_teach_command_for_an_unsolved_error_reaches_the_next_run() {
    let node = Node::started("a");
    let agents = agent_model();
    let gateway = Gateway::with_flags(&node, &agents, &["--project", "library"]);
    gateway.play("loan-1", "Lend out book 4", &[("lend_book", "Error: the reader's card has lapsed")]);
    let printed = why_until(&node, &[], "If you know the fix");
    let mut command = advised(&printed, "teach");
    assert_eq!(command.pop(), Some("TEXT"));
    command.push("If lending fails, call renew_card first.");
    typed(&node, &command).ok();
    gateway.play("loan-2", "Lend out book 5", &[]);
    assert!(agents.heard().contains("renew_card"));

    typed(&node, &["teach", "--project", "gateway", "Greet the reader."]).ok();
    typed(&node, &["teach", "--project", "libary", "Greet the reader."]).code(4);
}

#[test]
fn the_fixes_of_the_rules_are_listed_and_a_hidden_exception_is_named() {
    let node = Node::started("a");
    let agents = agent_model();
    let gateway = Gateway::with_flags(&node, &agents, &[]);
    let bare = "kiln is cold: preheat the kiln first";
    gateway.play("kiln", "Fire the mugs", &[("fire_batch", bare), ("preheat_kiln", "ready"), ("fire_batch", "fired")]);
    gateway.end("kiln", "success", &json!({}));
    assert_eq!(node.json(["why", "kiln"])["run"]["learned"][0]["lesson"]["id"], node.lesson_ids()[0]);

    gateway.play("oven", "Bake the rolls", &[("bake_tray", "An error occurred while running the tool.")]);
    gateway.end("oven", "failure", &json!({}));
    let printed = typed(&node, &["why", "oven"]).ok().stdout;
    assert!(printed.contains("failure_error_function") && !printed.contains("No failure was seen"), "{printed}");
}

#[test]
fn a_run_of_begin_and_end_is_explained_too() {
    let node = Node::unmade("a");
    let author = author_model();
    typed(&node, &["fleet", "init", "--model", "m", "--model-url", &url_of(&author)]).ok();
    author.thinks(true);
    node.run(["begin", TASK, "--name", "quote-1"]).ok();
    node.run_with(["step", "quote-1@1"], r#"{"n": 1, "action": "respond: 1"}"#).ok();
    node.run(["end", "quote-1@1", "--outcome", "failure", "--correction", CORRECTION]).ok();
    assert_has(&why_until(&node, &[], "is running"), &["Run quote-1: 1 step", TASK, "Outcome: failure", "bank fleet"]);
    author.thinks(false);
    why_until(&node, &["quote-1"], ADVICE);
}
