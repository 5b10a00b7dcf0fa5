//! Imported transcripts.

use std::{
    fs,
    time::{Duration, SystemTime},
};

use folklore_tests::{PATIENCE, command::finish, folklore, until};
use serde_json::{Value, json};

use super::{REFRESH, STALE, Site, add_refresh, meet_stale_theme, support::only_source};
use crate::hooks::conversation::Conversation;

const THEME: [(&str, &str); 3] =
    [("make docs; git status", STALE), ("refresh-theme --all", "refreshed"), ("ls", "site")];

/// Writes a transcript of Claude Code that was last changed `age_days` ago.
fn write_transcript(site: &Site, session: &str, task: &str, calls: &[(&str, &str)], age_days: u64) {
    let cwd = Conversation::new(&site.node, "app").folder;
    let mut messages = vec![("user", json!(task))];
    for (n, (command, output)) in calls.iter().enumerate() {
        let call =
            json!({"type": "tool_use", "id": format!("{session}-{n}"), "name": "Bash", "input": {"command": command}});
        messages.push(("assistant", json!([{"type": "text", "text": "Let me look."}, call])));
        messages.push(("user", json!([{"type": "tool_result", "tool_use_id": call["id"], "content": output}])));
    }
    let line = |(role, content)| {
        json!({"type": role, "sessionId": session, "cwd": cwd, "message": {"role": role, "content": content}})
            .to_string()
    };
    let path = site.node.scratch().join(format!("history/{session}.jsonl"));
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, messages.into_iter().map(line).collect::<Vec<_>>().join("\n") + "\n").unwrap();
    let modified = SystemTime::now() - Duration::from_secs(age_days * 24 * 3600);
    fs::File::options().write(true).open(path).unwrap().set_modified(modified).unwrap();
}

fn import(site: &Site, backend: &str) -> Value {
    let history = site.node.scratch().join("history");
    site.node.json(["import", history.to_str().unwrap(), "--induce", backend, "--bank", "hooks-local"])
}

fn contents(site: &Site) -> String {
    json!(site.lessons().iter().map(|shown| &shown["lesson"]["content"]).collect::<Vec<_>>()).to_string()
}

#[test]
fn only_what_is_new_in_a_transcript_is_paid_for_and_an_undo_removes_its_lessons() {
    let site = Site::new("a");
    site.answer(&[add_refresh()]);
    write_transcript(&site, "one", "Build the docs", &THEME, 1);
    import(&site, "none");
    assert_eq!(import(&site, "openai")["queued"], 1);
    assert!(site.reflected(1).contains("assistant:\n> Let me look."));
    assert!(contents(&site).contains(REFRESH));
    assert_eq!(import(&site, "openai")["queued"], 0);

    // The import stored no run, and nothing but its journal leads to the lesson.
    assert_eq!(site.node.json(["import", "--undo"])["withdrawn"], 1);
    assert_eq!(contents(&site), "[]");
    assert_eq!(import(&site, "openai")["queued"], 1);
    site.reflected(2);
    assert!(contents(&site).contains(REFRESH));

    site.answer(&[]);
    write_transcript(&site, "one", "Build the docs", &[THEME, [("wc site", "3"); 3]].concat(), 0);
    assert_eq!(import(&site, "openai")["queued"], 1);
    let prompt = site.reflected(3);
    assert!(prompt.contains("> wc site") && !prompt.contains("git status"), "{prompt}");
    assert!(only_source(&site)["steps"].as_u64() >= Some(6), "the longer transcript is now the lesson's source");
}

#[test]
fn a_conversation_that_hooks_followed_is_not_paid_for_again() {
    let site = Site::new("a");
    let agent = Conversation::new(&site.node, "app");
    meet_stale_theme(&agent);
    agent.end();
    site.reflected(1);
    write_transcript(&site, &agent.session, "Build the docs", &THEME, 0);
    assert_eq!(import(&site, "openai")["queued"], 0);
}

#[test]
fn only_a_later_transcript_replaces_a_decision_and_its_undo_restores_that() {
    let site = Site::new("a");
    let decide = |session: &str, days: u32, action: &str, age_days: u64| {
        let text = format!("The refund window is {days} days.");
        let operation =
            json!({"quote": text, "action": action, "kind": "decision", "text": text, "when": ["refund window"]});
        site.answer_about("refund window", operation);
        write_transcript(&site, session, &format!("{text} Update the page."), &THEME, age_days);
        import(&site, "openai");
    };
    decide("middle", 14, "add", 20);
    site.reflected(1);
    let evidence = || {
        let claims = site.lessons()[0]["claims"].as_array().unwrap().clone();
        claims.iter().map(|claim| claim["evidence"].clone()).filter(|it| !it.is_null()).collect::<Vec<_>>()
    };
    let original = evidence().remove(0);
    decide("late", 30, "replace", 10);
    site.reflected(2);
    assert_eq!(contents(&site), r#"["The refund window is 30 days."]"#);
    decide("early", 7, "replace", 30);
    assert_eq!(site.settled(4)["failed"], 1);
    assert!(site.model.prompts()[3].contains("newer than this conversation"));
    assert_eq!(contents(&site), r#"["The refund window is 30 days."]"#);

    assert_eq!(site.node.json(["import", "--undo"])["jobs"], 1);
    assert_eq!(site.node.json(["import", "--undo"])["restored"], 1);
    assert_eq!(contents(&site), r#"["The refund window is 14 days."]"#);
    assert_eq!(evidence(), [original.clone(), original], "a restored lesson keeps its origin");
}

#[test]
fn no_job_of_a_large_import_loses_its_digest() {
    assert_digests_outlast_a_sweep(50);
}

#[test]
#[ignore = "takes minutes"]
fn manual_no_job_of_an_import_of_the_full_size_loses_its_digest() {
    assert_digests_outlast_a_sweep(1);
}

/// There are more jobs than the sweep keeps episodes.
fn assert_digests_outlast_a_sweep(divisor: u32) {
    let part_size = 300 / divisor;
    // Once the budget is spent, the daemon no longer searches the growing queue for a job that it could start.
    let mut site = Site::with("a", "calls_an_hour = 1");
    site.model.away(true);
    // One failed call suffices for a job.
    let calls = [("make", "Error: stale")];
    // In parts, because a dev build on a busy machine needs longer for all than a test waits for one command.
    for part in 0..7 {
        for session in part * part_size..(part + 1) * part_size {
            write_transcript(&site, &format!("s{session}"), &format!("Build volume {session}"), &calls, 0);
        }
        assert_eq!(import(&site, "openai")["queued"], part_size);
        fs::remove_dir_all(site.node.scratch().join("history")).unwrap();
    }
    // A daemon sweeps when it starts.
    let orphan = site.node.data().join("episodes/digests/orphan.json");
    fs::write(&orphan, "").unwrap();
    site.node.kill();
    site.node.divide_size_limits(divisor);
    site.node.up();
    until("the sweep", PATIENCE, || (!orphan.exists()).then_some(()));
    assert_eq!(fs::read_dir(orphan.parent().unwrap()).unwrap().count(), 7 * part_size as usize);
    assert_eq!(site.node.json(["jobs"])["waiting"], 7 * part_size);
}

#[test]
fn a_personal_lesson_goes_to_the_local_bank_and_the_undo_finds_it_there() {
    let site = Site::new("a");
    let habit = json!({"quote": "I get migraines", "action": "add", "kind": "convention", "personal": true,
        "text": "The user gets migraines, so avoid bright colours."});
    site.answer(&[add_refresh(), habit]);
    write_transcript(&site, "one", "Publish the guide in a dark theme, since I get migraines.", &THEME, 1);
    site.node.json(["import", site.node.scratch().join("history").to_str().unwrap(), "--induce", "openai"]);
    site.reflected(1);
    let data = site.node.data().to_str().unwrap();
    let listed = |bank: &str| finish(folklore(["list", "--bank", bank, "--data", data]), None).ok().stdout;
    assert!(listed("home").contains("make docs") && !listed("home").contains("migraines"));
    let local = listed("hooks-local");
    assert!(local.contains("[personal] The user gets migraines"), "{local}");
    site.node.json(["import", "--undo"]);
    assert_eq!(contents(&site), "[]");
}
