//! A daemon whose lessons are drawn by a model: through the queue, by the agent's own model, and from several runs of one
//! task.

use crate::common;
use crate::fake_model;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use common::Running;
use fake_model::{Act, Fake, good_answer};
use folklore_api::Ask;
use folklore_config::{Home, InductionOptions, UpOptions};
use folklore_model_jobs::InductionPlan;
use folklore_models::chat::ChatProvider;
use folklore_protocol::{Access, BankId, Claim, Keypair, Policy, Record, canonical};
use folklore_store::storage::{
    bank::{BankInfo, Batch, Incoming, OpenOptions, Store},
    jobs::{Job, JobId, Jobs, MAX_JOBS, RESERVED_JOBS},
};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

const MAIL: &str = "jane.roe@quayhotels.fr";

fn options(fake: &Fake) -> UpOptions {
    let induction = InductionOptions {
        provider: Some(ChatProvider::OpenAi),
        url: Some(fake.url.clone()),
        model: Some("small-1".into()),
        ..InductionOptions::default()
    };
    UpOptions { induction, ..UpOptions::default() }
}

/// One run of a made-up hotel desk, in the shape of a tau-bench result.
fn run(task: &str, trial: u64, reward: f64, room: &str) -> Value {
    let call = |name: &str, arguments: Value| {
        json!({"role": "assistant", "content": null, "tool_calls": [
            {"id": name, "type": "function", "function": {"name": name, "arguments": arguments.to_string()}}]})
    };
    json!({
        "task_id": task, "trial": trial, "reward": reward,
        "info": {"task": {"instruction": format!("Move booking {task} to the {room} room because of the noise; mail {MAIL}."), "actions": []}},
        "traj": [
            {"role": "user", "content": format!("Please move booking {task}; write to {MAIL}.")},
            call("get_booking", json!({"booking_id": task})),
            {"role": "tool", "name": "get_booking", "content": format!("{{\"status\": \"confirmed\", \"contact\": \"{MAIL}\"}}")},
            call("update_booking_room", json!({"booking_id": task, "room": room})),
            {"role": "tool", "name": "update_booking_room", "content": "{\"status\": \"moved\"}"},
            {"role": "assistant", "content": format!("Booking {task} is in the {room} room now.")},
        ],
    })
}

/// A run whose file has no outcome. As a failure it gives one pitfall.
fn unlabelled_run() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/parcel.scout-small.json")
}

fn file(dir: &Path, name: &str, runs: &[Value]) -> String {
    let path = dir.join(name);
    std::fs::write(&path, Value::from(runs).to_string()).expect("a file");
    path.display().to_string()
}

/// The last event of an import.
async fn import(node: &Running, path: &str, backend: &str) -> Value {
    let text = node.post_text("import", &json!({"paths": [path], "induce": backend})).await;
    let last = text.lines().last().expect("an event");
    let last: Value = serde_json::from_str(last).expect("JSON");
    assert_eq!(last["event"], "done", "{text}");
    last
}

/// Waits until the queue looks so.
async fn until(node: &Running, what: &str, is_so: impl Fn(&Value) -> bool) -> Value {
    for _ in 0..1_200 {
        let jobs = node.get("jobs").await;
        if is_so(&jobs) {
            return jobs;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("the queue never came to be so: {what}: {}", node.get("jobs").await);
}

async fn until_empty(node: &Running) {
    until(node, "empty", |jobs| jobs["jobs"] == json!([])).await;
}

async fn lessons(node: &Running) -> Vec<Value> {
    node.post("list", &json!({"limit": 1000})).await["lessons"].as_array().expect("a list").clone()
}

/// Counts the lessons that the model wrote, without those of the rules that stand in for a failed job.
async fn model_lessons(node: &Running) -> usize {
    let mut count = 0;
    for lesson in lessons(node).await {
        let shown = node.post("show", &json!({"id": lesson["id"]})).await;
        count += usize::from(shown["claims"][0]["evidence"]["induced_by"] != "extractive");
    }
    count
}

#[tokio::test(flavor = "multi_thread")]
async fn runs_wait_while_the_model_is_away_and_are_drawn_from_when_it_is_back() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    fake.plan([], Some(Act::Status(503, None)));
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    let path = file(
        dir.path(),
        "desk.json",
        &[run("booking-1", 0, 0.0, "north"), run("booking-1", 1, 1.0, "south"), run("booking-2", 0, 0.0, "east")],
    );
    let done = import(&node, &path, "openai").await;
    assert_eq!((&done["runs"], &done["lessons"], &done["queued"]), (&json!(3), &json!(0), &json!(4)), "{done}");
    let jobs = until(&node, "the service is left alone", |jobs| jobs["error"].is_string()).await;
    assert_eq!((&jobs["waiting"], &jobs["failed"]), (&json!(4), &json!(0)), "{jobs}");
    let status = node.get("status").await;
    assert_eq!((&status["jobs"]["waiting"], &status["induction"]["waiting"]), (&json!(4), &json!(4)), "{status}");
    // What is written meanwhile is not lost and waits for nobody.
    let taught =
        json!({"kind": "pitfall", "title": "The lift is loud", "content": "Rooms beside the lift are loud at night."});
    node.post("teach", &taught).await;
    assert_eq!(lessons(&node).await.len(), 1);

    // A stop and a start later it is all still there.
    node.stop().await;
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    assert_eq!(node.get("jobs").await["waiting"], 4);
    fake.plan([], None);
    node.post("jobs/retry", &json!({"id": "all"})).await;
    until_empty(&node).await;
    let listed = lessons(&node).await;
    let kinds = |kind: &str| listed.iter().filter(|lesson| lesson["kind"] == kind).count();
    assert_eq!((kinds("pitfall"), kinds("strategy"), kinds("contrast")), (3, 1, 1), "{listed:#?}");
    let id = listed.iter().find(|lesson| lesson["kind"] == "contrast").unwrap()["id"].clone();
    let shown = node.post("show", &json!({"id": id})).await;
    assert_eq!(shown["claims"][0]["evidence"]["induced_by"], "openai:small-1", "{shown}");
    assert!(shown["lesson"]["content"].as_str().unwrap().contains("Seen: `"), "{shown}");
    // Nothing that tells who it was left the node.
    let sent: String = fake.requests().iter().map(|(_, _, body)| body.to_string()).collect();
    assert!(sent.contains("update_booking_room") && !sent.contains("jane.roe"), "{sent}");
    // The same file again is all known, and nothing is asked again: not after a restart either.
    let asked = fake.requests().len();
    let again = import(&node, &path, "openai").await;
    assert_eq!((&again["runs"], &again["duplicates"], &again["queued"]), (&json!(0), &json!(3), &json!(0)), "{again}");
    node.stop().await;
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    assert_eq!(import(&node, &path, "openai").await["queued"], 0);
    until_empty(&node).await;
    assert_eq!((fake.requests().len(), lessons(&node).await.len()), (asked, listed.len()));
    // Another run of the task is news, and compared with the others.
    let more = file(dir.path(), "more.json", &[run("booking-1", 2, 0.0, "west")]);
    assert_eq!(import(&node, &more, "openai").await["queued"], 2);
    until_empty(&node).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_stops_where_the_queue_is_full_and_the_rest_follows_later() {
    import_more_than_fits(512).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute"]
async fn manual_one_import_fills_the_whole_queue() {
    import_more_than_fits(MAX_JOBS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_correction_waits_on_disk_while_the_queue_is_full_of_corrections() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path().join("home");
    let fake = Fake::new([]).await;
    fake.plan([], Some(Act::Status(503, None)));
    let work = InductionPlan::of(&options(&fake).induction).unwrap().work(BankId([1; 32]), Ask::Lessons, Vec::new());
    let correction = |n: usize| canonical::encode(&(&work, None::<u64>, format!("digest:{n}-correction")));
    create_home_with_failed_jobs(&home, (0..MAX_JOBS + RESERVED_JOBS).map(correction).collect());
    let node = Running::start(&home, options(&fake)).await;
    let run = node.post("begin", &json!({"task": "Quote the freight rate."})).await["run"].take();
    node.post("step", &json!({"run": run, "n": 1, "action": "respond: 7"})).await;
    node.post("end", &json!({"run": run, "outcome": "failure", "correction": "Quote in euros."})).await;
    assert_eq!(node.get("health").await["load"]["overflow_corrections"], 1);

    node.post("jobs/drop", &json!({"id": JobId::of(&correction(0)).to_string()})).await;
    assert_eq!(node.get("health").await["load"]["overflow_corrections"], 0);
    assert_eq!(node.get("status").await["jobs"]["waiting"], 1);
    node.stop().await;
}

/// Creates a home whose queue has only `room` free slots. Failed jobs take the others.
fn create_home_with_room(dir: &Path, room: usize) {
    create_home_with_failed_jobs(dir, (room..MAX_JOBS).map(|n| n.to_le_bytes().to_vec()).collect());
}

fn create_home_with_failed_jobs(dir: &Path, works: Vec<Vec<u8>>) {
    let (home, _) = Home::create(dir, "home").unwrap();
    let store = Store::open(&home.store_dir(), OpenOptions::default()).unwrap().store;
    let bank = home.bank().unwrap();
    store.add_bank(bank.clone()).unwrap();
    let mut settings = Jobs::open(store.clone()).0.queue_urgent(works, 0).unwrap().settings();
    for (_, value) in &mut settings {
        let job = canonical::decode::<Job, 1024>(value).unwrap();
        *value = canonical::encode(&Job { failure: "no answer".into(), ..job });
    }
    for some in settings.chunks(1024) {
        store.write_with(bank.id, &Keypair::from_seed(&[7; 32]), 0, Batch::default(), some).unwrap();
    }
}

async fn import_more_than_fits(room: usize) {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    create_home_with_room(&dir.path().join("home"), room);
    fake.plan([], Some(Act::Status(503, None)));
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    let short = |n: usize| {
        json!({"task_id": n, "trial": 0, "reward": 0.0, "info": {"task": {"instruction": format!("Move booking {n}."), "actions": []}},
            "traj": [{"role": "user", "content": "Hello."}, {"role": "assistant", "content": format!("{n} is moved.")}]})
    };
    let runs: Vec<Value> = (0..room + 40).map(short).collect();
    let path = file(dir.path(), "many.json", &runs);
    let text = node.post_text("import", &json!({"paths": [path], "induce": "openai"})).await;
    let last: Value = serde_json::from_str(text.lines().last().expect("an event")).expect("JSON");
    let said = last.to_string();
    assert!(said.contains("jobs are queued already") && said.contains("import the same again later"), "{said}");
    assert!(said.contains(&format!("{room} runs are in the bank")), "{said}");
    // Room for the rest is made by dropping some; without that it would come by itself when the model is back.
    let jobs = node.get("jobs").await;
    assert_eq!(jobs["waiting"], room, "a job for every run that is in the bank");
    for job in jobs["jobs"].as_array().expect("a list").iter().rev().take(40) {
        node.post("jobs/drop", &json!({"id": job["id"]})).await;
    }
    let done = import(&node, &path, "openai").await;
    assert_eq!((&done["runs"], &done["duplicates"]), (&json!(40), &json!(room)), "{done}");
    assert_eq!(node.get("jobs").await["waiting"], room);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_is_mended_once_and_one_that_stays_broken_is_no_lesson() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    let invented = json!({"lessons": [{"title": "Move bookings with update_booking_room", "applies_when": "A booking is moved.",
        "content": "Call update_booking_room with the booking and the room.", "evidence": [{"step": 1, "quote": "nobody said this"}]}]});
    fake.plan([Act::Says(format!("Here you are:\n```json\n{invented}\n```"))], None);
    let first = file(dir.path(), "first.json", &[run("booking-1", 0, 0.0, "north")]);
    import(&node, &first, "openai").await;
    until_empty(&node).await;
    let requests = fake.requests();
    assert_eq!(requests.len(), 2, "one objection");
    let objection = requests[1].2["messages"][3]["content"].as_str().unwrap().to_owned();
    assert!(objection.contains("does not stand in step 1"), "{objection}");
    assert_eq!(model_lessons(&node).await, 1);

    // Broken, and broken again: the job fails, says why, and can be retried or dropped.
    let broken = |text: &str| Act::Says(text.to_owned());
    fake.plan([broken("no idea"), broken("{\"lessons\": [{\"title\": \"x\"")], None);
    let second = file(dir.path(), "second.json", &[run("booking-2", 0, 0.0, "east")]);
    import(&node, &second, "openai").await;
    let jobs = until(&node, "failed", |jobs| jobs["failed"] == 1).await;
    assert!(jobs["jobs"][0]["reason"].as_str().unwrap().contains("twice"), "{jobs}");
    assert_eq!(model_lessons(&node).await, 1, "nothing was made of broken answers");
    let id = jobs["jobs"][0]["id"].clone();
    node.post("jobs/retry", &json!({"id": id})).await;
    until_empty(&node).await;
    assert_eq!(model_lessons(&node).await, 2);

    fake.plan([], Some(broken("no idea")));
    let third = file(dir.path(), "third.json", &[run("booking-3", 0, 0.0, "west")]);
    import(&node, &third, "openai").await;
    let jobs = until(&node, "failed", |jobs| jobs["failed"] == 1).await;
    node.post("jobs/drop", &json!({"id": jobs["jobs"][0]["id"]})).await;
    assert_eq!(node.get("jobs").await["jobs"], json!([]));
    assert_eq!(model_lessons(&node).await, 2);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_without_a_label_is_judged_and_the_verdict_is_marked_as_such() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    node.declare_no_customer_data().await;
    let path = unlabelled_run();
    let path = path.display().to_string();
    let done = import(&node, &path, "openai").await;
    assert_eq!(done["queued"], 1, "{done}");
    until_empty(&node).await;
    let attempts = node.post("attempts", &json!({"task": "acme__parcel-11"})).await;
    let attempt = &attempts["tasks"][0]["runs"][0];
    assert_eq!(
        (&attempt["outcome"], &attempt["judged_by"]),
        (&json!("failure"), &json!("judged by openai:small-1")),
        "{attempts}"
    );
    let reason = attempt["reason"].as_str().unwrap();
    assert!(reason.starts_with("The record shows that it was not done. `") && reason.contains("[step "), "{reason}");
    let listed = lessons(&node).await;
    let shown = node.post("show", &json!({"id": listed[0]["id"]})).await;
    let evidence = &shown["claims"][0]["evidence"];
    assert_eq!(
        (&evidence["judged_by"], &evidence["outcome"]),
        (&json!("judged by openai:small-1"), &json!("failure")),
        "{shown}"
    );
    // Who reads the lesson elsewhere sees what the judge said, and that a judge said it.
    let content = shown["lesson"]["content"].as_str().unwrap();
    let judged = content.lines().last().unwrap();
    assert!(judged.starts_with("Judged a failure: The record shows that it was not done. `"), "{content}");
    assert!(judged.ends_with("[judge]."), "{content}");

    // Whoever has a label knows better than the model did, and a later table better than an earlier one.
    let table = |solved: bool| {
        let labels = [json!({"instance_id": "acme__parcel-11", "model": "scout-small", "resolved": solved})];
        json!({"paths": [path], "induce": "extractive", "outcomes": file(dir.path(), "labels.json", &labels)})
    };
    let done = node.import(&table(true)).await;
    let overruled = &done["overruled"][0];
    assert_eq!((&overruled["verdict"], &overruled["label"]), (&json!("failure"), &json!("success")), "{done}");
    assert_eq!((&done["runs"], &overruled["withdrawn"]), (&json!(1), &json!([listed[0]["id"]])), "{done}");
    let shown = node.post("show", &json!({"id": listed[0]["id"]})).await;
    assert_eq!(shown["standing"]["state"], "withdrawn", "{shown}");
    let mut before = true;
    for (solved, outcome) in [(true, "success"), (false, "failure"), (true, "success"), (false, "failure")] {
        let is_news = solved != before;
        before = solved;
        let again = node.import(&table(solved)).await;
        assert_eq!(again["overruled"].as_array().map(Vec::len), Some(usize::from(is_news)), "{again}");
        assert_eq!((&again["runs"], &again["duplicates"]), (&json!(u8::from(is_news)), &json!(u8::from(!is_news))));
        // What fell with a label stands again with it.
        let pitfalls = lessons(&node).await.into_iter().filter(|lesson| lesson["kind"] == "pitfall");
        let standing = pitfalls.filter(|lesson| lesson["state"] != "withdrawn").count();
        assert_eq!(standing, usize::from(!solved), "{solved}");
        let attempts = node.post("attempts", &json!({"task": "acme__parcel-11"})).await;
        let attempt = &attempts["tasks"][0]["runs"][0];
        assert_eq!((&attempt["outcome"], &attempt["judged_by"]), (&json!(outcome), &json!("labels.json")));
    }
    // The file itself says nothing of it, which changes nothing.
    let again = node.import(&json!({"paths": [path], "induce": "extractive"})).await;
    assert_eq!((&again["duplicates"], &again["overruled"]), (&json!(1), &json!([])), "{again}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_label_that_comes_while_a_model_is_asked_counts_and_not_what_the_model_was_told() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    let path = unlabelled_run();
    // The verdict at once, the lessons only after the label.
    let labelled = CancellationToken::new();
    fake.plan([Act::Well, Act::After(labelled.clone())], None);
    import(&node, &path.display().to_string(), "openai").await;
    common::until("the lessons are asked for", async || fake.requests().len() == 2).await;
    let labels = file(dir.path(), "labels.json", &[json!({"instance_id": "acme__parcel-11", "resolved": true})]);
    let done = node.import(&json!({"paths": [path], "induce": "openai", "outcomes": labels})).await;
    assert_eq!(done["overruled"][0]["label"], "success", "{done}");
    labelled.cancel();
    until_empty(&node).await;
    assert_eq!(fake.requests().len(), 3, "the lessons are asked for again");
    for lesson in lessons(&node).await {
        let shown = node.post("show", &json!({"id": lesson["id"]})).await;
        assert_eq!(shown["claims"][0]["evidence"]["outcome"], "success", "{shown}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lesson_outlives_the_label_of_its_first_run_if_another_teaches_it_too_but_not_the_wish_of_a_person() {
    let dir = tempfile::tempdir().unwrap();
    let node = Running::start(&dir.path().join("home"), UpOptions::default()).await;
    let path = unlabelled_run();
    let other = dir.path().join("other.traj.json");
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&other, text.replace("scout-small", "scout-large")).unwrap();
    let label =
        |model: &str, solved: bool| json!({"instance_id": "acme__parcel-11", "model": model, "resolved": solved});
    let table =
        |solved: bool| file(dir.path(), "labels.json", &[label("scout-small", solved), label("scout-large", false)]);
    for path in [&path, &other] {
        let done = node.import(&json!({"paths": [path], "outcomes": table(false)})).await;
        assert_eq!(done["runs"], 1, "{done}");
    }
    let listed = lessons(&node).await;
    let [pitfall] = &listed[..] else { panic!("both teach one lesson: {listed:?}") };
    let done = node.import(&json!({"paths": [path], "outcomes": table(true)})).await;
    assert_eq!(done["overruled"][0]["withdrawn"], json!([pitfall["id"]]), "{done}");
    let state = async || node.post("show", &json!({"id": pitfall["id"]})).await["standing"]["state"].clone();
    assert_ne!(state().await, "withdrawn");

    // Whoever takes it back by hand wants it gone, whatever labels say later.
    node.post("withdraw", &json!({"id": pitfall["id"], "reason": "it misleads"})).await;
    node.import(&json!({"paths": [path], "outcomes": table(false)})).await;
    assert_eq!(state().await, "withdrawn");
    node.stop().await;
}

/// The two runs of a task that come along, and a table that says which of them solved it.
fn two_agents(dir: &Path, small: bool, large: bool) -> Value {
    let runs = ["scout-small", "scout-large"]
        .map(|agent| unlabelled_run().display().to_string().replace("scout-small", agent));
    let label =
        |agent: &str, solved: bool| json!({"instance_id": "acme__parcel-11", "model": agent, "resolved": solved});
    let table = file(dir, "labels.json", &[label("scout-small", small), label("scout-large", large)]);
    json!({"paths": runs, "outcomes": table})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contrast_falls_with_the_label_of_either_run_and_comes_again_with_it() {
    let dir = tempfile::tempdir().unwrap();
    let node = Running::start(&dir.path().join("home"), UpOptions::default()).await;
    let contrasts = async || {
        let stands = |lesson: &Value| lesson["kind"] == "contrast" && lesson["state"] != "withdrawn";
        lessons(&node).await.into_iter().filter(stands).map(|lesson| lesson["id"].clone()).collect::<Vec<_>>()
    };
    node.import(&two_agents(dir.path(), false, true)).await;
    let first = contrasts().await;
    assert_eq!(first.len(), 1);
    for (small, large, wanted) in [(true, true, 0), (false, false, 0), (true, false, 1), (false, true, 1)] {
        let done = node.import(&two_agents(dir.path(), small, large)).await;
        assert!(done["overruled"].as_array().is_some_and(|runs| !runs.is_empty()), "{done}");
        assert_eq!(contrasts().await.len(), wanted, "{small} {large}: {done}");
    }
    assert_eq!(contrasts().await, first);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_model_said_of_runs_falls_with_a_label_and_is_asked_for_again() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    node.declare_no_customer_data().await;
    for (small, large, wanted) in [(false, true, 1), (true, true, 0), (false, true, 1)] {
        let mut request = two_agents(dir.path(), small, large);
        request["induce"] = json!("openai");
        node.import(&request).await;
        until_empty(&node).await;
        let stands = |lesson: &&Value| lesson["kind"] == "contrast" && lesson["state"] != "withdrawn";
        assert_eq!(lessons(&node).await.iter().filter(stands).count(), wanted, "{small} {large}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_several_runs_teach_at_once_stands_as_long_as_one_of_them_has_its_label() {
    let dir = tempfile::tempdir().unwrap();
    let node = Running::start(&dir.path().join("home"), UpOptions::default()).await;
    let standing = async |kind: &str| {
        let stands = |lesson: &&Value| lesson["kind"] == kind && lesson["state"] != "withdrawn";
        lessons(&node).await.iter().filter(stands).count()
    };
    let trials = |labels: [bool; 2]| {
        let runs = labels.iter().zip(0..).map(|(_, trial)| {
            let text = std::fs::read_to_string(unlabelled_run()).unwrap();
            let path = dir.path().join(format!("{trial}.traj.json"));
            std::fs::write(&path, text.replace("scout-small", &format!("scout-{trial}"))).unwrap();
            path
        });
        let rows = labels.iter().zip(0..).map(|(solved, trial)| {
            json!({"instance_id": "acme__parcel-11", "model": format!("scout-{trial}"), "resolved": solved})
        });
        let table = file(dir.path(), "labels.json", &rows.collect::<Vec<_>>());
        json!({"paths": runs.collect::<Vec<_>>(), "outcomes": table})
    };
    for (labels, pitfalls) in [([false, false], 1), ([true, false], 1), ([true, true], 0), ([true, false], 1)] {
        node.import(&trials(labels)).await;
        assert_eq!(standing("pitfall").await, pitfalls, "{labels:?}");
    }
    // An import that ended before the other run was looked at leaves that to the next.
    let mut cut_short = trials([false, true]);
    cut_short["induce"] = json!("none");
    node.import(&cut_short).await;
    assert_eq!(standing("pitfall").await, 0);
    node.import(&trials([false, true])).await;
    assert_eq!(standing("pitfall").await, 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_model_may_judge_runs_that_came_before_it_was_named() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    node.declare_no_customer_data().await;
    let path = unlabelled_run().display().to_string();
    import(&node, &path, "extractive").await;
    assert!(lessons(&node).await.is_empty(), "nobody has said how it went");
    let plan = json!({"paths": [path], "induce": "openai", "dry_run": true});
    let dry = node.import(&plan).await;
    assert_eq!((&dry["queued"], dry["dry_run"]["prompt"].is_null()), (&json!(1), false), "{dry}");
    let done = import(&node, &path, "openai").await;
    assert_eq!((&done["duplicates"], &done["queued"]), (&json!(1), &json!(1)), "{done}");
    until_empty(&node).await;
    assert!(!lessons(&node).await.is_empty());
    assert_eq!(import(&node, &path, "openai").await["queued"], 0, "it has been judged");

    let other = dir.path().join("other.traj.json");
    std::fs::write(&other, std::fs::read_to_string(&path).unwrap().replace("scout-small", "scout-new")).unwrap();
    let unclear = json!({"verdict": "unclear", "reason": "It does not show.", "evidence": []});
    fake.plan([Act::Says(unclear.to_string())], None);
    assert_eq!(import(&node, &other.display().to_string(), "openai").await["queued"], 1);
    until_empty(&node).await;
    let again = import(&node, &other.display().to_string(), "openai").await;
    assert_eq!((&again["duplicates"], &again["queued"]), (&json!(1), &json!(0)), "the model could not tell");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_without_labels_for_the_runs_is_told_with_what_it_would_have_to_name() {
    let dir = tempfile::tempdir().unwrap();
    let node = Running::start(&dir.path().join("home"), UpOptions::default()).await;
    let table = file(dir.path(), "labels.json", &[json!({"instance_id": "acme__parcel-12", "resolved": true})]);
    let done = node.import(&json!({"paths": [unlabelled_run()], "outcomes": table})).await;
    let example = json!({"task": "acme__parcel-11", "agent": "scout-small"});
    assert_eq!(done["labels"], json!({"table": "labels.json", "runs": 0, "without": 1, "example": example}));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn half_a_character_costs_no_run_and_no_step() {
    let dir = tempfile::tempdir().unwrap();
    let node = Running::start(&dir.path().join("home"), UpOptions::default()).await;
    let text = std::fs::read_to_string(unlabelled_run()).unwrap();
    let path = dir.path().join("cut.traj.json");
    std::fs::write(&path, text.replacen("\\n", "\\ud83d\\n", 1)).unwrap();
    let table = dir.path().join("labels.json");
    std::fs::write(&table, r#"[{"instance_id": "acme__parcel-11", "resolved": false, "reason": "no \ud83d"}]"#)
        .unwrap();
    let done = node.import(&json!({"paths": [path], "outcomes": table})).await;
    assert_eq!((&done["runs"], &done["skipped"]), (&json!(1), &json!([])), "{done}");
    let begun = node.post("begin", &json!({"task": "Polish the brass bell"})).await;
    let step = json!({"run": begun["run"], "n": 1, "action": "polish", "observation": "shiny CUT"}).to_string();
    let url = format!("http://{}/v1/step", node.notice.http);
    let sent = node.http.post(url).bearer_auth(&node.notice.token).header("content-type", "application/json");
    let answer: Value = sent.body(step.replace("CUT", "\\ud83d")).send().await.unwrap().json().await.unwrap();
    assert!(answer["state"].is_string(), "{answer}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_turned_out_to_have_failed_brings_no_procedures() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    fake.plan([], Some(Act::Status(503, None)));
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    let path = file(dir.path(), "desk.json", &[run("booking-1", 0, 1.0, "north")]);
    let request = json!({"paths": [path], "induce": "openai", "model": {"procedures": true}});
    assert_eq!(node.import(&request).await["queued"], 2, "lessons and procedures");
    until(&node, "the service is left alone", |jobs| jobs["error"].is_string()).await;
    let labels =
        file(dir.path(), "labels.json", &[json!({"task_id": "tau-bench/unknown/booking-1", "resolved": false})]);
    let labelled = node.import(&json!({"paths": [path], "induce": "none", "outcomes": labels})).await;
    assert_eq!(labelled["overruled"][0]["label"], "failure", "{labelled}");
    fake.plan([], None);
    node.post("jobs/retry", &json!({"id": "all"})).await;
    until_empty(&node).await;
    let listed = lessons(&node).await;
    assert!(!listed.is_empty() && listed.iter().all(|lesson| lesson["kind"] == "pitfall"), "{listed:?}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_stands_in_a_file_twice_has_the_label_of_either() {
    let dir = tempfile::tempdir().unwrap();
    let node = Running::start(&dir.path().join("home"), UpOptions::default()).await;
    let (mut unlabelled, labelled) = (run("booking-1", 0, 1.0, "north"), run("booking-1", 0, 1.0, "north"));
    unlabelled["reward"] = Value::Null;
    let path = file(dir.path(), "desk.json", &[unlabelled.clone(), labelled, unlabelled]);
    let done = import(&node, &path, "extractive").await;
    assert_eq!((&done["runs"], &done["duplicates"]), (&json!(1), &json!(2)), "{done}");
    let attempts = node.post("attempts", &json!({"task": "booking-1"})).await;
    assert_eq!(attempts["tasks"][0]["runs"][0]["outcome"], "success", "{attempts}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agents_own_model_gets_the_prompt_and_its_answer_is_checked_alike() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let node = Running::start(&dir.path().join("home"), UpOptions::default()).await;
    node.declare_no_customer_data().await;
    let path = file(dir.path(), "desk.json", &[run("booking-1", 0, 0.0, "north"), run("booking-1", 1, 1.0, "south")]);
    let done = import(&node, &path, "agent").await;
    assert!(done["no_lesson"][0]["reason"].as_str().unwrap().contains("--backend agent"), "{done}");
    let attempts = node.post("attempts", &json!({"task": "booking-1"})).await;
    let task = &attempts["tasks"][0];
    let outcomes: Vec<&str> = task["runs"].as_array().unwrap().iter().map(|r| r["outcome"].as_str().unwrap()).collect();
    assert_eq!((outcomes, &task["mixed"]), (vec!["success", "failure"], &json!(true)), "{attempts}");

    let runs: Vec<Value> = task["runs"].as_array().unwrap().iter().map(|run| run["run"].clone()).collect();
    for (ask, runs) in
        [("lessons", vec![runs[0].clone()]), ("contrast", runs.clone()), ("procedures", vec![runs[0].clone()])]
    {
        let wanted = json!({"runs": runs, "ask": ask, "backend": "agent"});
        let prompt = node.post("induce", &wanted).await["prompts"][0].clone();
        assert!(prompt["estimated_tokens"].as_u64().unwrap() > 300 && prompt["service"].is_null(), "{prompt}");
        assert!(!prompt.to_string().contains("jane.roe"));
        // The agent's model answers.
        let body = json!({"messages": [{"role": "system", "content": prompt["system"]}, {"role": "user", "content": prompt["user"]}]});
        let answer = good_answer(&body);
        let cut = &answer[..answer.len() - 5];
        let refused = node.post("induce/answer", &json!({"runs": prompt["runs"], "ask": ask, "answer": cut})).await;
        assert!(
            refused["objection"].as_str().unwrap().contains("cut off") && refused["lessons"] == json!([]),
            "{refused}"
        );
        let taken = node
            .post("induce/answer", &json!({"runs": prompt["runs"], "ask": ask, "answer": answer, "by": "scout"}))
            .await;
        assert_eq!((taken["lessons"].as_array().unwrap().len(), &taken["objection"]), (1, &Value::Null), "{taken}");
        let shown = node.post("show", &json!({"id": taken["lessons"][0]})).await;
        assert_eq!(shown["claims"][0]["evidence"]["induced_by"], "agent:scout");
    }
    // What the task's name stands for may have changed since the prompt.
    let url = format!("http://{}/v1/induce/answer", node.notice.http);
    let by_task = json!({"runs": ["booking-1"], "ask": "contrast", "answer": "{}"});
    let refused = node.http.post(url).bearer_auth(&node.notice.token).json(&by_task).send().await.unwrap();
    assert!(refused.status() == 400 && refused.text().await.unwrap().contains("by their ids"));
    let again = node.post("attempts", &json!({"task": "booking-1"})).await;
    assert_eq!(again["tasks"][0]["contrasts"].as_array().map(Vec::len), Some(1), "{again}");

    // A dry run for a model shows the same and asks nobody; so does looking over one's own run.
    let dry =
        json!({"runs": [runs[0]], "backend": "openai", "dry_run": true, "model": {"model": "m", "base_url": fake.url}});
    let dry = node.post("induce", &dry).await;
    assert!(dry["prompts"][0]["service"].as_str().unwrap().contains("openai:m at http"), "{dry}");
    let refine = node.post("refine", &json!({"run": runs[0], "round": 2})).await;
    assert!(refine["prompt"].as_str().unwrap().contains("> update_booking_room"), "{refine}");
    assert!(fake.requests().is_empty() && node.get("jobs").await["jobs"] == json!([]));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_hours_budget_holds_the_rest_back_and_says_so() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let mut options = options(&fake);
    options.induction.calls_an_hour = Some(2);
    let node = Running::start(&dir.path().join("home"), options).await;
    let runs: Vec<Value> = (0..5).map(|n| run(&format!("booking-{n}"), 0, 0.0, "north")).collect();
    import(&node, &file(dir.path(), "desk.json", &runs), "openai").await;
    let jobs = until(&node, "the budget is used up", |jobs| {
        jobs["waiting"] == 3 && jobs["error"].as_str().is_some_and(|error| error.contains("2 calls"))
    })
    .await;
    assert_eq!((&jobs["waiting"], fake.requests().len()), (&json!(3), 2), "{jobs}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_count_as_the_service_counts_them_and_a_restart_gives_none_back() {
    for provider in ChatProvider::ALL {
        let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
        // Far more than prompt and answer have bytes for: the rest is thinking, also where it led to nothing.
        fake.plan([Act::AtLimit], Some(Act::Costs(9_000)));
        let mut options = options(&fake);
        options.induction.provider = Some(provider);
        options.induction.tokens_an_hour = Some(25_000);
        let home = dir.path().join("home");
        let node = Running::start(&home, options.clone()).await;
        let runs: Vec<Value> = (0..5).map(|n| run(&format!("booking-{n}"), 0, 0.0, "north")).collect();
        import(&node, &file(dir.path(), "desk.json", &runs), provider.as_str()).await;
        let spent = |jobs: &Value| {
            let used = "2 calls and about 18999 tokens";
            // What the last call brought is written a moment after it was paid for.
            jobs["waiting"] == 4 && jobs["error"].as_str().is_some_and(|error| error.starts_with(used))
        };
        until(&node, "the budget is used up", spent).await;
        assert_eq!(fake.requests().len(), 2);
        node.stop().await;

        let node = Running::start(&home, options).await;
        assert_eq!(sample(&node, "folklore_induction_hour_tokens{kind=\"used\"}").await, 18_999.0);
        until(&node, "it is still used up", spent).await;
        assert_eq!(fake.requests().len(), 2);
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_costs_no_more_than_it_may_and_the_rest_is_held_until_somebody_wants_it() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    let runs: Vec<Value> = (0..6).map(|n| run(&format!("booking-{n}"), 0, 0.0, "north")).collect();
    let path = file(dir.path(), "desk.json", &runs);
    let done = node.import(&json!({"paths": [path], "induce": "openai", "max_calls": 2})).await;
    assert_eq!((&done["queued"], &done["bound"]), (&json!(6), &json!({"calls": 2, "tokens": null})), "{done}");
    let jobs = until(&node, "the rest is held", |jobs| held(jobs) == 4 && jobs["waiting"] == 4).await;
    assert_eq!(fake.requests().len(), 2, "{jobs}");
    assert!(jobs["error"].as_str().unwrap().contains("an import that may cost 2 calls"), "{jobs}");
    // Nobody else is held back by that.
    let other = file(dir.path(), "other.json", &[run("booking-7", 0, 0.0, "south")]);
    import(&node, &other, "openai").await;
    until(&node, "the other is done", |jobs| jobs["waiting"] == 4 && held(jobs) == 4).await;
    assert_eq!(fake.requests().len(), 3);
    // One of them, and then all.
    let one = node.post("jobs/retry", &json!({"id": jobs["jobs"][0]["id"]})).await;
    assert_ne!(one["jobs"][0], jobs["jobs"][0]["id"], "{one}");
    until(&node, "one is done", |jobs| jobs["waiting"] == 3 && held(jobs) == 3).await;
    assert_eq!(fake.requests().len(), 4);
    assert_eq!(node.post("jobs/retry", &json!({"id": "all"})).await["jobs"].as_array().unwrap().len(), 3);
    until_empty(&node).await;
    assert_eq!((fake.requests().len(), lessons(&node).await.len()), (7, 7));

    // Tokens bind alike, and held jobs can be dropped. A restart lifts no bound.
    fake.plan([], Some(Act::Costs(9_000)));
    let runs: Vec<Value> = (10..14).map(|n| run(&format!("booking-{n}"), 0, 0.0, "west")).collect();
    let path = file(dir.path(), "west.json", &runs);
    node.import(&json!({"paths": [path], "induce": "openai", "max_tokens": 25_000})).await;
    until(&node, "the rest is held", |jobs| held(jobs) == 2 && jobs["waiting"] == 2).await;
    node.stop().await;
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    until(&node, "the rest is still held", |jobs| held(jobs) == 2 && jobs["waiting"] == 2).await;
    assert_eq!(fake.requests().len(), 9);
    node.post("jobs/drop", &json!({"id": "all"})).await;
    let jobs = node.get("jobs").await;
    assert_eq!((&jobs["jobs"], &jobs["error"]), (&json!([]), &Value::Null), "{jobs}");
    // What asks no model has no such bound.
    let refused = node.post_text("import", &json!({"paths": [path], "max_calls": 2})).await;
    assert!(refused.contains("costs no calls"), "{refused}");
    node.stop().await;
}

/// Jobs that the bound of their import holds back.
fn held(jobs: &Value) -> usize {
    jobs["jobs"].as_array().expect("a list").iter().filter(|job| job["state"] == "held").count()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_verdict_is_kept_and_not_paid_for_again_when_there_is_no_budget_for_the_lessons() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    node.declare_no_customer_data().await;
    let path = unlabelled_run();
    node.import(&json!({"paths": [path], "induce": "openai", "max_calls": 1})).await;
    until(&node, "the lessons are held back", |jobs| held(jobs) == 1).await;
    let attempts = node.post("attempts", &json!({"task": "acme__parcel-11"})).await;
    assert_eq!(attempts["tasks"][0]["runs"][0]["outcome"], "failure", "{attempts}");
    assert_eq!((fake.requests().len(), lessons(&node).await.len()), (1, 0));
    node.post("jobs/retry", &json!({"id": "all"})).await;
    until_empty(&node).await;
    assert_eq!((fake.requests().len(), lessons(&node).await.len()), (2, 1));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_model_that_is_switched_off_costs_an_import_nothing() {
    let (dir, mut fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let closed = folklore_tests::ports::reserved_port();
    fake.url = format!("http://127.0.0.1:{closed}");
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    // Fewer than the tries of one call.
    let path = file(dir.path(), "desk.json", &[run("booking-1", 0, 0.0, "north"), run("booking-2", 0, 0.0, "east")]);
    node.import(&json!({"paths": [path], "induce": "openai", "max_calls": 2})).await;
    let jobs = until(&node, "the service is left alone", |jobs| jobs["error"].is_string()).await;
    assert!(jobs["error"].as_str().unwrap().contains("cannot be reached"), "{jobs}");
    let jobs = until(&node, "both wait", |jobs| jobs["jobs"][1]["state"] == "waiting").await;
    assert_eq!((held(&jobs), &jobs["waiting"]), (0, &json!(2)), "{jobs}");
    assert_eq!(sample(&node, "folklore_induction_hour_tokens{kind=\"used\"}").await, 0.0);
    node.stop().await;
}

/// Two daemons that share a bank, each with a run of one task, of which the second is to have both compared by a model
/// that is away.
async fn compares_with_another_node(dir: &Path, fake: &Fake) -> (Running, Running) {
    fake.plan([], Some(Act::Status(503, None)));
    let other = Running::start(&dir.join("other"), UpOptions::default()).await;
    let node = Running::start(&dir.join("node"), options(fake)).await;
    // Only such a bank shares its imported runs.
    other.post("bank/policy/set", &json!({"customer_data": false})).await;
    let ticket = other.post("bank/invite", &json!({})).await["ticket"].clone();
    node.post("bank/join", &json!({"ticket": ticket})).await;
    import(&other, &file(dir, "other.json", &[run("booking-1", 0, 0.0, "north")]), "none").await;
    import(&node, &file(dir, "node.json", &[run("booking-1", 1, 1.0, "south")]), "none").await;
    common::until("both runs are known", async || {
        node.post("attempts", &json!({"task": "booking-1"})).await["tasks"][0]["mixed"] == json!(true)
    })
    .await;
    let compare = json!({"runs": ["booking-1"], "ask": "contrast", "backend": "openai"});
    assert_eq!(node.post("induce", &compare).await["jobs"].as_array().map(Vec::len), Some(1));
    until(&node, "the service is left alone", |jobs| jobs["error"].is_string()).await;
    (other, node)
}

#[tokio::test(flavor = "multi_thread")]
async fn runs_of_other_nodes_are_not_fetched_again_because_the_model_is_away() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let (other, node) = compares_with_another_node(dir.path(), &fake).await;
    other.stop().await;
    fake.plan([], None);
    node.post("jobs/retry", &json!({"id": "all"})).await;
    until_empty(&node).await;
    assert_eq!(lessons(&node).await[0]["kind"], "contrast");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_comparison_waits_for_the_node_that_has_one_of_its_runs() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let (other, node) = compares_with_another_node(dir.path(), &fake).await;
    other.stop().await;
    node.stop().await;
    fake.plan([], None);
    let node = Running::start(&dir.path().join("node"), options(&fake)).await;
    let is_away = |jobs: &Value| jobs["error"].as_str().is_some_and(|error| error.contains("is at another node"));
    let jobs = until(&node, "the run is away", is_away).await;
    assert_eq!((&jobs["waiting"], &jobs["failed"]), (&json!(1), &json!(0)), "{jobs}");
    // Nobody else waits for that.
    import(&node, &file(dir.path(), "more.json", &[run("booking-2", 0, 0.0, "east")]), "openai").await;
    until(&node, "the other job is done", |jobs| jobs["waiting"] == 1).await;
    let other = Running::start(&dir.path().join("other"), UpOptions::default()).await;
    until_empty(&node).await;
    assert_eq!(lessons(&node).await.iter().filter(|lesson| lesson["kind"] == "contrast").count(), 1);
    node.stop().await;
    other.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_of_an_import_tells_what_it_would_bring_and_cost_and_writes_nothing() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    let path = file(
        dir.path(),
        "desk.json",
        &[
            run("booking-1", 0, 0.0, "north"),
            run("booking-1", 1, 1.0, "south"),
            run("booking-1", 1, 1.0, "south"),
            run("booking-2", 0, 0.0, "east"),
        ],
    );
    let demo = Path::new(env!("CARGO_MANIFEST_DIR")).join("data/demo");
    let (shop, coding) = (demo.join("shop.json"), demo.join("coding"));
    let labels = coding.join("outcomes.json");
    let counts =
        |done: &Value| ["files", "runs", "lessons", "duplicates", "merged", "queued"].map(|name| done[name].clone());
    for request in [
        json!({"paths": [path], "induce": "openai"}),
        json!({"paths": [shop, coding], "outcomes": labels}),
        json!({"paths": [shop], "induce": "none"}),
    ] {
        let mut wanted = request.clone();
        wanted["dry_run"] = json!(true);
        let before = (node.post("list", &json!({})).await, node.get("jobs").await);
        let dry = node.import(&wanted).await;
        assert_eq!((node.post("list", &json!({})).await, node.get("jobs").await), before);
        let told = &dry["dry_run"];
        if request["induce"] == "openai" {
            assert!(fake.requests().is_empty());
            assert_eq!((&dry["runs"], &dry["queued"]), (&json!(3), &json!(4)), "{dry}");
            let prompt = &told["prompt"];
            assert!(prompt["service"].as_str().unwrap().starts_with("openai:small-1 at http"), "{prompt}");
            assert!(prompt["user"].as_str().unwrap().contains("> update_booking_room"), "{prompt}");
            assert!(!prompt.to_string().contains("jane.roe"), "{prompt}");
            let first = prompt["estimated_tokens"].as_u64().unwrap();
            let all = told["estimated_tokens"].as_u64().unwrap();
            assert!(first > 500 && (4 * first - 200..6 * first).contains(&all), "{first} {all}");
        } else {
            assert_eq!((&told["prompt"], &told["estimated_tokens"]), (&Value::Null, &json!(0)), "{dry}");
        }
        // What it said comes true.
        let done = node.import(&request).await;
        assert_eq!(counts(&done), counts(&dry), "{request}");
        assert!(done.get("dry_run").is_none());
        until_empty(&node).await;
    }
    node.stop().await;
}

/// What a service does, and what becomes of the job: whether it is given up, the lessons it brings, and the calls made.
type Misbehaviour = (&'static str, Vec<Act>, bool, usize, usize);

fn misbehaviours() -> Vec<Misbehaviour> {
    let says = |text: &str| Act::Says(text.to_owned());
    let schema = || says("{\"lessons\": [{\"titel\": \"Look first\", \"inhalt\": 7}]}");
    let huge = || Act::Huge(10 * 1024 * 1024);
    vec![
        ("well", vec![], false, 1, 1),
        ("slow", vec![Act::Slow], false, 1, 2),
        ("429", vec![Act::Status(429, Some(0))], false, 1, 2),
        ("500", vec![Act::Status(500, None)], false, 1, 2),
        ("cut-stream", vec![Act::CutOff], false, 1, 2),
        ("key-refused", vec![Act::Status(401, None)], false, 1, 2),
        ("fenced", vec![Act::Amid("```json\n", "\n```")], false, 1, 1),
        (
            "reasoning",
            vec![Act::Amid("<think>Is it {\"lessons\": []}? No.</think>So: ", "\nThat is all {:")],
            false,
            1,
            1,
        ),
        ("empty", vec![says(" \n")], false, 1, 2),
        ("hotel", vec![Act::Raw("<html>Welcome to the hotel's network</html>".into())], false, 1, 2),
        ("at-limit", vec![Act::AtLimit], false, 1, 2),
        ("10-MB", vec![huge()], false, 1, 2),
        ("wrong-schema", vec![schema()], false, 1, 2),
        ("wrong-schema-twice", vec![schema(), schema()], true, 0, 2),
        ("refused", vec![Act::Status(400, None)], true, 0, 1),
        ("never-an-answer", vec![huge(), says(""), Act::Raw("{}".into())], true, 0, 3),
    ]
}

async fn misbehave(provider: ChatProvider) {
    let dir = tempfile::tempdir().unwrap();
    let induction = InductionOptions {
        provider: Some(provider),
        model: Some("none".into()),
        // A busy machine answers within it: only the slow one is to run into it.
        timeout_s: Some(8),
        ..InductionOptions::default()
    };
    let node = Running::start(&dir.path().join("home"), UpOptions { induction, ..UpOptions::default() }).await;
    node.declare_no_customer_data().await;
    let mut fakes = Vec::new();
    for (name, acts, ..) in misbehaviours() {
        let fake = Fake::new(acts).await;
        let path = file(dir.path(), &format!("{name}.json"), &[run(&format!("booking-{name}"), 0, 0.0, "north")]);
        let model = json!({"model": name, "base_url": fake.url});
        node.import(&json!({"paths": [path], "induce": provider.as_str(), "model": model})).await;
        fakes.push(fake);
    }
    let jobs = until(&node, "all have ended", |jobs| jobs["waiting"] == 0).await;
    let mut drawn = Vec::new();
    for lesson in lessons(&node).await {
        let shown = node.post("show", &json!({"id": lesson["id"]})).await;
        drawn.push(shown["claims"][0]["evidence"]["induced_by"].as_str().unwrap().to_owned());
    }
    for ((name, _, given_up, lessons, calls), fake) in misbehaviours().into_iter().zip(&fakes) {
        let by = format!("{}:{name}", provider.as_str());
        let service = format!("{by} at {}", fake.url);
        let failed =
            jobs["jobs"].as_array().unwrap().iter().any(|job| job["service"] == service && job["state"] == "failed");
        let drawn = drawn.iter().filter(|one| **one == by).count();
        assert_eq!((failed, drawn, fake.requests().len()), (given_up, lessons, calls), "{by}: {jobs}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn however_a_service_misbehaves_its_job_ends_as_it_should() {
    tokio::join!(misbehave(ChatProvider::OpenAi), misbehave(ChatProvider::Gemini), misbehave(ChatProvider::Anthropic));
}

/// The value of one sample of `/metrics`.
async fn sample(node: &Running, series: &str) -> f64 {
    let text = node.text("/metrics").await;
    let value = text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
    value.unwrap_or_else(|| panic!("{series} is not in {text}")).parse().expect("a number")
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_show_what_waits_for_a_model_and_what_it_cost() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    let mut options = options(&fake);
    options.induction.calls_an_hour = Some(3);
    options.induction.tokens_an_hour = Some(1_000_000);
    // One answer that is none even after an objection: two calls, and the job is given up.
    fake.plan([Act::Says("I would rather not.".into()), Act::Says("Really not.".into())], None);
    let node = Running::start(&dir.path().join("home"), options).await;
    import(&node, &file(dir.path(), "first.json", &[run("booking-1", 0, 0.0, "north")]), "openai").await;
    until(&node, "given up", |jobs| jobs["failed"] == 1).await;
    let runs: Vec<Value> = (2..6).map(|n| run(&format!("booking-{n}"), 0, 0.0, "north")).collect();
    import(&node, &file(dir.path(), "desk.json", &runs), "openai").await;
    until(&node, "the budget is used up", |jobs| jobs["waiting"] == 3 && jobs["error"].is_string()).await;
    // The job that met the end of the budget is being put back.
    for _ in 0..1_200 {
        if sample(&node, "folklore_induction_jobs{state=\"running\"}").await == 0.0 {
            break;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    for (series, value) in [
        ("folklore_induction_jobs{state=\"waiting\"}", 3.0),
        ("folklore_induction_jobs{state=\"running\"}", 0.0),
        ("folklore_induction_jobs{state=\"failed\"}", 1.0),
        ("folklore_induction_resting", 0.0),
        ("folklore_induction_hour_calls{kind=\"used\"}", 3.0),
        ("folklore_induction_hour_calls{kind=\"allowed\"}", 3.0),
        ("folklore_induction_hour_tokens{kind=\"allowed\"}", 1_000_000.0),
        ("folklore_induction_calls_total", 3.0),
        ("folklore_induction_jobs_ended_total{kind=\"done\"}", 1.0),
        ("folklore_induction_jobs_ended_total{kind=\"failed\"}", 1.0),
    ] {
        assert_eq!(sample(&node, series).await, value, "{series}");
    }
    let tokens = sample(&node, "folklore_induction_tokens_total").await;
    assert!(tokens > 500.0, "three prompts with a run each: {tokens}");
    assert_eq!(sample(&node, "folklore_induction_hour_tokens{kind=\"used\"}").await, tokens);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn attempts_side_by_side_get_a_different_lesson_each() {
    let dir = tempfile::tempdir().unwrap();
    let node = Running::start(&dir.path().join("home"), UpOptions::default()).await;
    let task = "Start the heating circuit of the north wing";
    let teach = async |title: &str, content: &str| {
        let lesson = json!({"kind": "pitfall", "title": title, "content": content, "task": task, "domain": "plant",
            "applies_when": "A heating circuit is started."});
        node.post("teach", &lesson).await["id"].as_str().unwrap().to_owned()
    };
    teach(
        "The north valve sticks when the boiler is cold",
        "Warm the boiler to 40 degrees before the north valve is opened.",
    )
    .await;
    teach(
        "The north valve sticks when the boiler is cold.",
        "Warm the boiler to 40 degrees before the north valve is opened",
    )
    .await;
    teach(
        "The pump of the north wing has air in it after a repair",
        "Bleed the pump until no more bubbles come before it runs at full speed.",
    )
    .await;
    let recall =
        async |attempts: u32| node.post("recall", &json!({"task": task, "attempts": attempts, "min_score": 0.0})).await;
    let two = recall(2).await;
    let titles: Vec<&str> =
        two["hits"].as_array().unwrap().iter().map(|hit| hit["lesson"]["title"].as_str().unwrap()).collect();
    assert_eq!(titles.len(), 2, "{two}");
    assert!(
        titles.iter().any(|title| title.contains("pump")) && titles.iter().any(|title| title.contains("valve")),
        "{titles:?}"
    );
    let five = recall(5).await;
    assert_eq!(five["hits"].as_array().map(Vec::len), Some(2), "the two that say the same count once: {five}");
    assert!(five["note"].as_str().unwrap().contains("2 different lessons for 5 attempts"), "{five}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_request_counts_against_the_hours_budget_also_one_that_failed() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    fake.plan([], Some(Act::Status(503, None)));
    let mut options = options(&fake);
    options.induction.calls_an_hour = Some(3);
    let node = Running::start(&dir.path().join("home"), options).await;
    import(&node, &file(dir.path(), "desk.json", &[run("booking-1", 0, 0.0, "north")]), "openai").await;
    let spent = |jobs: &Value| jobs["error"].as_str().is_some_and(|error| error.starts_with("3 calls"));
    let jobs = until(&node, "the budget is used up", spent).await;
    assert_eq!((&jobs["waiting"], fake.requests().len()), (&json!(1), 3), "{jobs}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_whose_job_was_given_up_is_asked_about_again_when_that_is_wanted() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    fake.plan([], Some(Act::Says("no idea".into())));
    let node = Running::start(&dir.path().join("home"), options(&fake)).await;
    import(&node, &file(dir.path(), "desk.json", &[run("booking-1", 0, 0.0, "north")]), "openai").await;
    let failed = until(&node, "given up", |jobs| jobs["failed"] == 1).await;
    fake.plan([], None);
    let again = node.post("induce", &json!({"runs": failed["jobs"][0]["runs"], "backend": "openai"})).await;
    assert_eq!(again["jobs"], json!([failed["jobs"][0]["id"]]), "{again}");
    until_empty(&node).await;
    assert_eq!(model_lessons(&node).await, 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agents_model_is_named_without_the_secret_that_its_name_hid() {
    let dir = tempfile::tempdir().unwrap();
    let node = Running::start(&dir.path().join("home"), UpOptions::default()).await;
    import(&node, &file(dir.path(), "desk.json", &[run("booking-1", 0, 0.0, "north")]), "agent").await;
    let attempts = node.post("attempts", &json!({"task": "booking-1"})).await;
    let wanted = json!({"runs": [attempts["tasks"][0]["runs"][0]["run"]], "backend": "agent"});
    let prompt = node.post("induce", &wanted).await;
    let prompt = &prompt["prompts"][0];
    let messages = json!({"messages": [{"role": "system", "content": prompt["system"]}, {"role": "user", "content": prompt["user"]}]});
    let key = format!("AKIA{}", "Q3Y7ABCDEFGH2345");
    let by = format!("{}\u{200b}{}", &key[..9], &key[9..]);
    let taken = json!({"runs": prompt["runs"], "answer": good_answer(&messages), "by": by});
    let taken = node.post("induce/answer", &taken).await;
    let shown = node.post("show", &json!({"id": taken["lessons"][0]})).await;
    assert_eq!(shown["claims"][0]["evidence"]["induced_by"], "agent:[REDACTED:aws-access-key-id]", "{shown}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_waited_brings_nothing_into_a_bank_that_this_node_may_not_write_to_any_more() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::new([]).await);
    fake.plan([], Some(Act::Status(503, None)));
    let dir_of_home = dir.path().join("home");
    let owner = Keypair::from_seed(&[7; 32]);
    let bank = BankInfo::new(owner.author(), [9; 16], "desk");
    let (home, _) = Home::create(&dir_of_home, "home").unwrap();
    let open = || Store::open(&home.store_dir(), OpenOptions::default()).unwrap().store;
    {
        let store = open();
        store.add_bank(home.bank().unwrap()).unwrap();
        store.add_bank(bank.clone()).unwrap();
    }
    let node = Running::start(&dir_of_home, options(&fake)).await;
    let taught = node.post("teach", &json!({"bank": "desk", "kind": "pitfall", "title": "The lift is loud", "content": "Rooms beside it are loud."})).await;
    let path = file(dir.path(), "desk.json", &[run("booking-1", 0, 0.0, "north")]);
    let done = node.import(&json!({"paths": [path], "induce": "openai", "bank": "desk"})).await;
    assert_eq!(done["queued"], 1, "{done}");
    until(&node, "the service is left alone", |jobs| jobs["error"].is_string()).await;
    node.stop().await;
    {
        let writers = Access::Listed(vec![owner.author()]);
        let claim = Claim::Policy(Policy { writers, ..Policy::default() });
        let record = Record::sign(&owner, bank.id, 1, 1, claim).unwrap();
        open().admit(bank.id, vec![Incoming { record, body: None }]).unwrap();
    }
    let records = open().record_count(&bank.id);
    fake.plan([], None);
    let asked = fake.requests().len();
    let node = Running::start(&dir_of_home, options(&fake)).await;
    let jobs = until(&node, "given up", |jobs| jobs["failed"] == 1).await;
    assert!(jobs["jobs"][0]["reason"].as_str().unwrap().contains("policy"), "{jobs}");
    assert_eq!(fake.requests().len(), asked, "nobody pays for what may not be kept");
    assert_eq!(lessons(&node).await.len(), 0, "a former writer's lessons are hidden, whenever they arrived");
    // Nor does a word about a lesson that is there.
    let url = format!("http://{}/v1/withdraw", node.notice.http);
    let sent = node.http.post(url).bearer_auth(&node.notice.token).json(&json!({"id": taught["id"]}));
    let refused: Value = sent.send().await.unwrap().json().await.unwrap();
    assert!(refused.to_string().contains("policy of bank 'desk'"), "{refused}");
    node.stop().await;
    assert_eq!(open().record_count(&bank.id), records, "nothing was written");
}
