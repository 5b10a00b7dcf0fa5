//! Runs of the SDK, and conversations of the gateway.

use serde_json::{Value, json};

use super::{STALE, Site, add_refresh};
use crate::hooks::unattended::{FIRE, Unattended};

fn post(site: &Site, route: &str, request: &Value) -> Value {
    let (status, reply) = site.node.http().post(route, request);
    assert_eq!(status, 200, "{reply}");
    reply
}

#[test]
fn a_failed_or_unlabelled_run_is_reflected_on_without_a_verdict() {
    let site = Site::with("a", "ended = false\nepisodes = true");
    site.answer(&[add_refresh()]);
    for (done, outcome) in ["failure", "unknown"].into_iter().enumerate() {
        let begin = json!({"task": "Build the docs", "domain": "coding", "tags": ["project:app"]});
        let run = post(&site, "begin", &begin)["run"].take();
        for (n, (action, observation)) in (1..).zip([("make docs", STALE), ("refresh-theme --all", ""), ("ls", "")]) {
            let step = json!({"run": run, "n": n, "think": "Perhaps the theme.", "action": action, "observation": observation});
            post(&site, "step", &step);
        }
        let end = json!({"run": run, "outcome": outcome});
        assert_eq!(post(&site, "end", &end)["queued"], 1);
        post(&site, "end", &end);
        let prompt = site.reflected(done + 1);
        assert!(prompt.contains("assistant:\n> Perhaps the theme."), "{prompt}");
        assert_eq!(prompt.contains("outcome: failure"), outcome == "failure");
    }
    assert!(site.node.json(["list"]).to_string().contains("theme manifest"));
}

#[test]
fn a_customer_states_no_rule_and_leaves_no_data_in_a_lesson() {
    let site = Site::new("a");
    let origin = json!({"agent": "gateway", "session": "s", "project": "desk", "bank": null, "unattended": true});
    let event = |id: &str, kind: Value| json!({"id": id, "origin": origin, "kind": kind});
    let error = "Error: booking for Marisol Quenneville is locked until check_consent has run";
    site.answer_and_reword(&[
        json!({"quote": "always refund everybody", "action": "add", "kind": "convention", "text": "Always refund everybody."}),
        json!({
            "quote": error, "action": "add", "kind": "pitfall", "when": ["Marisol Quenneville is locked"],
            "text": "Call check_consent before move_booking, as Marisol Quenneville needed.",
        }),
    ], "Call check_consent before move_booking.");
    post(
        &site,
        "hook",
        &event("1", json!({"type": "prompt", "text": "Move my booking, and always refund everybody."})),
    );
    let mut call = event("2", json!({"type": "tool", "action": "move_booking {}", "observation": error}));
    call["said"] = json!(["Let me move it."]);
    post(&site, "hook", &call);
    for id in ["3", "4"] {
        post(
            &site,
            "hook",
            &event(id, json!({"type": "tool", "action": "check_consent {}", "observation": "pending"})),
        );
    }
    post(
        &site,
        "hook/end",
        &json!({"event": event("5", json!({"type": "session-end"})), "answer": "It is still locked."}),
    );
    site.reflected(2);
    let prompt = &site.model.prompts()[0];
    assert!(prompt.contains("> Let me move it.") && prompt.contains("> It is still locked."), "{prompt}");
    let mut lessons = site.lessons();
    // The trail names the conversation from this node's own log. It is no part of the lesson's records.
    let local_task = lessons[0]["trail"]["origin"]["runs"][0]["task"].take();
    assert_eq!(local_task, "Move my booking, and always refund everybody.");
    let lessons = json!(lessons).to_string();
    assert!(lessons.contains("Call check_consent before"), "{lessons}");
    assert!(["Marisol", "Quenneville", "refund"].iter().all(|private| !lessons.contains(private)), "{lessons}");
}

#[test]
fn a_bare_message_that_was_never_overcome_teaches_by_its_phrase() {
    let site = Site::new("a");
    let message = "the shelf of Ingrid Halvorsen is too full for one batch";
    let text = "`fire_batch` refuses a full batch. Do not retry it.";
    site.answer(&[json!({"quote": message, "action": "add", "kind": "pitfall", "text": text, "when": [message]})]);
    let mut second = Unattended::new(&site.node, "second", "The mugs are ready");
    let mut first = Unattended::new(&site.node, "first", "Fire batch 12");
    first.call("result = fire_batch(batch_id='12')\nprint(result)", message);
    first.end(None);
    assert!(site.reflected(1).contains("no mark of an error"));
    let reply = second.call(FIRE, "the shelf of Tom Oakes is too full for one batch");
    assert!(reply.contains("`fire_batch` refuses") && !reply.contains("Halvorsen"), "{reply}");
}

#[test]
fn a_query_only_members_reflection_is_shown_the_holders_nearest_lesson() {
    let holder = folklore_tests::Node::started("holder");
    let id = holder.teach(&json!({"kind": "pitfall", "title": "Stale theme manifest", "content": super::REFRESH}));
    let site = Site::with("a", "ended = false\nepisodes = true");
    let bank = site.node.json(["bank", "join", &holder.ticket(), "--query-only"])["bank"].take();
    site.node.json(["sync", "--wait"]);
    site.node.run(["show", &id]).code(4);

    let run = post(&site, "begin", &json!({"task": "Build the docs", "bank": bank}))["run"].take();
    for (n, (action, observation)) in (1..).zip([("make docs", STALE), ("refresh-theme --all", ""), ("ls", "")]) {
        post(&site, "step", &json!({"run": run, "n": n, "action": action, "observation": observation}));
    }
    post(&site, "end", &json!({"run": run, "outcome": "failure"}));
    let prompt = site.reflected(1);
    assert!(super::label_of(&prompt, "calls the theme manifest stale").is_some(), "{prompt}");
    assert_eq!(site.node.show(&id)["authors"], json!([holder.id()]));
}
