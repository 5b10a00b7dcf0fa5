//! Conversations that hooks record.

use std::fs;

use folklore_tests::{
    Node, PATIENCE,
    node::{join, same_root},
    until,
};
use serde_json::json;

use super::{REFRESH, STALE, Site, add_refresh, conclude, meet_stale_theme};
use crate::hooks::conversation::{Conversation, home_contains};

const REMOTE: &str = "https://example.com/acme/shop.git";

#[test]
fn a_decision_that_is_amended_at_another_site_reaches_a_third_in_its_amended_form_only() {
    // The second site's model is asked for the reflection alone, and not also to judge the lesson that arrives.
    let (first, second, third) = (Site::new("first"), Site::with("second", "screen = false"), Node::started("third"));
    let bank = join(&first.node, &second.node);
    join(&first.node, &third);
    let agent = |node| Conversation::new(node, "shop").bank(&bank);
    for node in [&first.node, &second.node, &third] {
        agent(node).remote(REMOTE);
    }

    first.answer(&[json!({
        "quote": "the refund window is 14 days", "action": "add", "kind": "decision", "when": ["refund window"],
        "text": "The refund window is 14 days, counted from delivery.",
    })]);
    let deciding = agent(&first.node);
    deciding.prompt("Draft the returns page. We settled that the refund window is 14 days, counted from delivery.");
    conclude(&deciding, "I have drafted the page.");
    first.reflected(1);
    same_root(&first.node, &second.node, &bank);
    same_root(&first.node, &third, &bank);
    agent(&third).prompt("Mention the refund window in the receipt").gives("14 days");

    let text = "The refund window is 30 days, counted from delivery.";
    second.answer_about(
        "14 days",
        json!({"quote": "make it 30 days", "action": "replace", "kind": "decision", "text": text}),
    );
    let amending = agent(&second.node);
    amending.prompt("Fix the footer");
    amending.prompt("Legal has objected to our refund window, so make it 30 days. The rest stays as it is.");
    conclude(&amending, "The policy now says 30 days.");
    second.reflected(1);
    same_root(&first.node, &second.node, &bank);
    same_root(&first.node, &third, &bank);

    let later = agent(&third);
    assert!(!later.prompt("Rename the logo file").context().contains("days"));
    for reply in [later.prompt("Show the refund window at checkout"), agent(&third).prompt("Test the refund window")] {
        assert!(!reply.gives("30 days").context().contains("14 days"), "{reply:?}");
    }
}

#[test]
fn the_model_sees_the_assistants_words_and_the_instructions_but_no_secret_or_its_hash() {
    let site = Site::new("a");
    let agent = Conversation::new(&site.node, "app");
    fs::write(agent.folder.join("AGENTS.md"), "Indent with tabs.\n").unwrap();
    fs::write(agent.folder.join("CLAUDE.local.md"), "My dentist is on Tuesday.\n").unwrap();
    let transcript = site.node.scratch().join("transcript.jsonl");
    let send = |mut event: serde_json::Value, said: &str| {
        let line = json!({"type": "assistant", "message": {"content": [{"type": "text", "text": said}]}});
        fs::write(&transcript, fs::read_to_string(&transcript).unwrap_or_default() + &format!("{line}\n")).unwrap();
        event["transcript_path"] = json!(transcript);
        agent.send(&event);
    };
    send(agent.event(["UserPromptSubmit"; 3], json!({"prompt": "Build the docs"})), "Words of an earlier session.");
    send(agent.tool_event("publish --password Zq7wmt0Rka --check", 0, "ok"), "The theme may be out of date.");
    agent.tool("publish --password Zq7wmt0Rka", 0, "ok");
    meet_stale_theme(&agent);
    site.answer(&[add_refresh()]);
    send(agent.event(["Stop"; 3], json!({"last_assistant_message": "It was the manifest."})), "It was the manifest.");
    agent.end();

    let prompt = site.reflected(1);
    for part in ["> Indent with tabs.", "assistant:\n> The theme may be out of date.\ncall:\n> publish", STALE] {
        assert!(prompt.contains(part), "{part} is not in {prompt}");
    }
    assert_eq!(prompt.matches("It was the manifest.").count(), 1, "{prompt}");
    assert_eq!(prompt.matches("[REDACTED:value-1]").count(), 2, "{prompt}");
    for private in ["Zq7wmt0Rka", "redacted_", "redacted-", "dentist", "earlier session"] {
        assert!(!site.model.heard().contains(private), "{private} is in {prompt}");
    }
    Conversation::new(&site.node, "app").tool("make html | tail", 0, STALE).gives(REFRESH);
    Conversation::new(&site.node, "app").prompt("Add a page").gives(REFRESH);
    assert_eq!(fs::read_dir(site.node.data().join("episodes/digests")).unwrap().count(), 0);
}

#[test]
fn words_are_not_recorded_while_reflection_is_off_or_after_a_call_in_an_excluded_folder() {
    let off = Site::with("off", "episodes = false");
    let agent = Conversation::new(&off.node, "app");
    meet_stale_theme(&agent);
    conclude(&agent, "The walrus is to blame.");
    off.reflected(0);
    assert!(home_contains(&off.node, "refresh-theme") && !home_contains(&off.node, "walrus"));

    let on = Site::new("on");
    let (agent, private) = (Conversation::new(&on.node, "app"), Conversation::new(&on.node, "private"));
    fs::write(private.folder.join(".folklore-ignore"), "").unwrap();
    meet_stale_theme(&agent);
    agent.tool(&format!("ls '{}'", private.folder.display()), 0, "walrus");
    conclude(&agent, "The walrus is to blame.");
    assert!(!on.reflected(1).contains("walrus"));
}

#[test]
fn a_reopened_conversation_is_neither_paid_for_nor_counted_twice() {
    let site = Site::new("a");
    let trivial = Conversation::new(&site.node, "app");
    trivial.prompt("What is in this folder?");
    trivial.tool("ls", 0, "docs");
    conclude(&trivial, "The docs.");
    site.reflected(0);

    site.answer(&[add_refresh()]);
    let agent = Conversation::new(&site.node, "app");
    agent.tool("cat first-half", 0, "");
    meet_stale_theme(&agent);
    agent.end();
    site.reflected(1);
    agent.end();
    agent.prompt("Thanks");
    agent.end();
    site.reflected(1);

    let confirm = json!({"quote": STALE, "action": "confirm"});
    for (calls, operation) in [(2, confirm.clone()), (3, add_refresh())] {
        site.answer_about("refresh-theme", operation);
        // Without an edit, the error's return would show that the lesson's fix does not work.
        agent.tool("sed -i s/light/dark/ theme.toml", 0, "");
        meet_stale_theme(&agent);
        agent.end();
        assert!(!site.reflected(calls).contains("first-half"));
        assert_eq!(site.published_count(), 1);
    }
    site.answer_about("refresh-theme", confirm);
    let other = Conversation::new(&site.node, "app");
    meet_stale_theme(&other);
    other.end();
    site.reflected(4);
    assert_eq!(site.published_count(), 2);
}

#[test]
fn the_assistants_repetition_of_a_lesson_does_not_confirm_it() {
    let site = Site::new("a");
    let reflect = |calls: usize| {
        let agent = Conversation::new(&site.node, "app");
        meet_stale_theme(&agent);
        conclude(&agent, &format!("As the team knows: {REFRESH}"));
        site.reflected(calls);
        site.published_count()
    };
    site.answer(&[add_refresh()]);
    assert_eq!(reflect(1), 1);
    site.answer_about("refresh-theme", json!({"quote": "calls the theme manifest stale", "action": "confirm"}));
    assert_eq!(reflect(2), 1);
    site.answer_about("refresh-theme", json!({"quote": STALE, "action": "confirm"}));
    assert_eq!(reflect(3), 2);
}

#[test]
fn the_model_is_shown_removed_advice_on_its_subject_and_project_until_that_is_erased() {
    let site = Site::new("a");
    let reflect = |project: &str, calls: usize| {
        let agent = Conversation::new(&site.node, project);
        meet_stale_theme(&agent);
        agent.end();
        site.reflected(calls)
    };
    let unrelated = json!({"quote": STALE, "action": "add", "kind": "strategy", "text": "Walruses audit invoices."});
    site.answer(&[add_refresh(), unrelated]);
    assert!(!reflect("app", 1).contains("REFUSED BY A PERSON"));
    site.answer(&[]);
    let ids = site.node.lesson_ids();
    assert_eq!(ids.len(), 2);
    for id in &ids {
        site.node.run(["withdraw", id, "--reason", "It wipes the sketches."]).ok();
    }

    let prompt = reflect("app", 2);
    for part in [REFRESH, "It wipes the sketches.", "is later than this decision", "Do not bring it back"] {
        assert!(prompt.contains(part), "{part} is not in {prompt}");
    }
    assert!(!prompt.contains("Walruses"), "{prompt}");
    assert!(!reflect("other", 3).contains("REFUSED BY A PERSON"));

    for id in &ids {
        site.node.run(["forget", id]).ok();
    }
    assert!(!reflect("app", 4).contains("REFUSED BY A PERSON"));
}

#[test]
fn a_long_conversation_is_covered_whole() {
    let site = Site::new("a");
    let send = |id: usize, kind: serde_json::Value| {
        let origin = json!({"agent": "script", "session": "long", "project": "app", "bank": null});
        let (status, reply) =
            site.node.http().post("hook", &json!({"id": id.to_string(), "origin": origin, "kind": kind}));
        assert_eq!(status, 200, "{reply}");
    };
    for step in 0..300 {
        send(
            step,
            json!({"type": "tool", "action": format!("inspect part-{step}."), "observation": "fine\n".repeat(300)}),
        );
    }
    send(300, json!({"type": "session-end"}));
    site.reflected(3);
    let prompts = site.model.prompts();
    assert!(prompts.iter().all(|prompt| prompt.len() <= 48 * 1024));
    for step in 0..300 {
        assert_eq!(prompts.concat().matches(&format!("part-{step}.")).count(), 1, "step {step}");
    }
}

#[test]
fn an_idle_conversation_is_queued_and_its_job_outlasts_an_outage_and_a_crash() {
    let mut site = Site::with("a", "[hooks]\nidle_seconds = 3");
    site.model.away(true);
    meet_stale_theme(&Conversation::new(&site.node, "app"));
    let jobs =
        until("a failed call", PATIENCE, || Some(site.node.json(["jobs"])).filter(|jobs| jobs["error"].is_string()));
    assert_eq!(jobs["jobs"][0]["ask"], "reflection");
    site.node.kill();
    site.answer(&[add_refresh()]);
    site.model.away(false);
    site.node.up();
    site.reflected(1);
    assert_eq!(site.published_count(), 1);
}

#[test]
fn dropping_a_conversation_deletes_its_digest_and_its_job() {
    let site = Site::new("a");
    site.model.away(true);
    let agent = Conversation::new(&site.node, "app");
    meet_stale_theme(&agent);
    agent.end();
    assert_eq!(site.node.json(["jobs"])["waiting"], 1);
    site.node.run(["runs", "drop", agent.run()["name"].as_str().unwrap()]).ok();
    site.reflected(0);
    assert!(!home_contains(&site.node, "refresh-theme"));
}

#[test]
fn a_control_conversation_teaches_but_replaces_no_lesson_that_it_was_not_given() {
    let site = Site::with("a", "[hooks]\ncontrol_share = 1");
    let converse = || {
        let agent = Conversation::new(&site.node, "app");
        let reply = agent.prompt("Build the docs");
        assert!(reply.context().is_empty() && !reply.notices().contains("refresh-theme"), "{reply:?}");
        meet_stale_theme(&agent);
        agent.end();
    };
    site.answer(&[add_refresh()]);
    converse();
    site.reflected(1);
    let text = "The theme manifest is always stale, so skip the docs.";
    site.answer_about("refresh-theme", json!({"quote": STALE, "action": "replace", "kind": "pitfall", "text": text}));
    converse();
    assert_eq!(site.settled(3)["failed"], 1);
    assert!(site.lessons().iter().all(|lesson| lesson.to_string().contains(REFRESH)) && site.published_count() == 1);
}
