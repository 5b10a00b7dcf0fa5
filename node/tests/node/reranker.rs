//! Who downloads the re-ranking model, how, and what it changes. One test fetches the real model into `target/tmp`.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use axum::{
    body::{Body, Bytes},
    http::{Response, StatusCode},
};
use folklore_config::Home;
use folklore_tests::{
    Node, PATIENCE,
    command::{SPEEDUP, finish, folklore},
    node::text,
    until,
};
use futures::{StreamExt, stream};
use serde_json::{Value, json};

use crate::fake_service::{Fake, refuses, says};

const REPOSITORY: &str = "models--ibm-granite--granite-embedding-30m-english";
const COMMIT: &str = "9b5b096411652ec1189c68fcfb90d0a82c5b45af";
const WEIGHTS_SHA256: &str = "3b1fcdc9c5eb954f603bc386474e321505ff29c6c67f21e3aa8db3d2d1a533cf";
const READY: &str = "re-ranks the best hits";
const MISLEADING_TASK: &str = "docker has filled up the ssd on my desk";

fn set(node: &mut Node, name: &str, value: impl AsRef<std::ffi::OsStr>) {
    node.env.push((name.into(), value.as_ref().into()));
}

/// A node without a home, which may download from `url` into `HF_HOME`.
fn online(url: &str) -> Node {
    let mut node = Node::unmade("reranker");
    let hub_home = node.scratch().join("huggingface");
    set(&mut node, "HF_HOME", hub_home);
    set(&mut node, "HF_ENDPOINT", url);
    set(&mut node, "HF_HUB_OFFLINE", "0");
    set(&mut node, SPEEDUP, "100");
    node
}

/// Waits until `doctor` says `words` about re-ranking. That check must always pass.
fn await_report(node: &Node, words: &str) {
    until(words, 3 * PATIENCE, || {
        let report = node.json(["doctor"]);
        let check = report["checks"].as_array().unwrap().iter().find(|check| check["name"] == "re-ranking").unwrap();
        assert_eq!(check["ok"], true);
        text(&check["detail"]).contains(words).then_some(())
    });
}

/// The hits for a query whose words mislead the built-in embedder.
fn hits(node: &Node) -> Value {
    for (title, content) in [
        ("Free disk space", "When the volume is full, delete old container images and build caches."),
        ("Book a meeting room", "If there is no room left, ask the front desk to write you on the waiting list."),
    ] {
        node.teach(&json!({"kind": "strategy", "title": title, "content": content}));
    }
    let answer = node.recall(&json!({"task": MISLEADING_TASK, "k": 2, "min_score": 0.0}));
    assert_eq!(answer["note"], json!(null));
    answer["hits"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_home_a_setting_and_offline_mode_download_nothing() {
    let hub = Fake::serve([], (), async |(), _, _| refuses(503, None, "")).await;
    let mut older = online(&hub.url);
    Home::create(older.data(), "home").unwrap();
    older.up();
    await_report(&older, "set recall.rerank = true");
    assert!(!older.logged().contains("download"));
    older.stop();
    for (variable, value, report) in
        [("FOLKLORE_RECALL_RERANK", "false", "as recall.rerank says"), ("HF_HUB_OFFLINE", "1", "HF_HUB_OFFLINE is set")]
    {
        let mut node = online(&hub.url);
        set(&mut node, variable, value);
        node.up();
        await_report(&node, report);
        assert!(!node.logged().contains("download"));
    }
    let mut node = online(&hub.url);
    set(&mut node, "HF_HUB_OFFLINE", "");
    set(&mut node, "TRANSFORMERS_OFFLINE", "Yes");
    node.up();
    await_report(&node, "TRANSFORMERS_OFFLINE is set");
    assert!(!node.logged().contains("download"));
    assert!(hub.requests().is_empty());

    // This node has HF_HUB_OFFLINE=0, which takes precedence.
    set(&mut older, "TRANSFORMERS_OFFLINE", "1");
    fs::write(older.data().join("folklore.toml"), "[recall]\nrerank = true\n").unwrap();
    older.up();
    await_report(&older, "HTTP 503");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_home_announces_its_download_and_retries_a_bad_one_while_recall_works() {
    let hub = Fake::serve([], (), async |(), _, _| says("a login page")).await;
    let mut node = online(&hub.url);
    node.up();
    assert!(node.logged().contains("recall.rerank = false prevents that"), "{}", node.logged());
    await_report(&node, "checksum mismatch in config.json");
    until("a second attempt", PATIENCE, || (hub.requests().len() > 1).then_some(()));
    assert!(hub.requests().iter().all(|request| request.0.ends_with(&format!("/resolve/{COMMIT}/config.json"))));
    assert_eq!(hits(&node)[0]["lesson"]["title"], "Book a meeting room");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_that_creates_the_home_announces_the_download_once() {
    let hub = Fake::serve([], (), async |(), _, _| refuses(503, None, "")).await;
    let node = online(&hub.url);
    let event = json!({"hook_event_name": "SessionStart", "session_id": "s", "cwd": node.scratch()}).to_string();
    let hook = || {
        let mut command = folklore(["--data"]);
        command.arg(node.data()).args(["hook", "claude-code"]).envs(node.env.iter().cloned());
        finish(command, Some(&event)).ok().stdout
    };
    let first = hook();
    until("the daemon", PATIENCE, || node.notice());
    let second = hook();
    assert!(first.contains("systemMessage") && first.contains("recall.rerank = false prevents that"), "{first}");
    assert!(!second.contains("downloads"), "{second}");
}

/// Sends a prompt as a gateway does that has no time left for the model.
async fn prompt_without_waiting(node: &Node) {
    let (address, token) = node.notice().unwrap();
    let origin = json!({"agent": "gateway", "session": "hurried", "project": "desk", "bank": null});
    // A repeated text would not need the model.
    let text = format!("{MISLEADING_TASK} again");
    let event = json!({"id": "1", "origin": origin, "kind": {"type": "prompt", "text": text}});
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let request = client.post(format!("http://{address}/v1/hook")).bearer_auth(token).header("Folklore-Wait-Ms", "0");
    assert_eq!(request.json(&event).send().await.unwrap().status(), StatusCode::OK);
}

/// Sends `bytes`, and breaks off once they are in the file `partial`.
fn breaks_after(bytes: Vec<u8>, partial: PathBuf) -> Response<Body> {
    let sent = bytes.len() as u64;
    let failure = async move {
        while !fs::metadata(&partial).is_ok_and(|file| file.len() == sent) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Err(io::Error::other("the cable was pulled"))
    };
    says(Body::from_stream(stream::iter([Ok(Bytes::from(bytes))]).chain(stream::once(failure))))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Hugging Face"]
async fn the_real_model_is_downloaded_resumed_and_finds_a_lesson_by_its_meaning() {
    const BREAK_AT: usize = 1_000_000;
    let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("hub");
    let mut first = Node::unmade("reranker");
    let is_for_network = |name: &str| name.starts_with("SSL_CERT_") || name.to_uppercase().ends_with("_PROXY");
    for (name, value) in env::vars().filter(|(name, _)| name.starts_with("HF_") || is_for_network(name)) {
        set(&mut first, &name, value);
    }
    set(&mut first, "HF_HUB_OFFLINE", "0");
    set(&mut first, "HF_HUB_CACHE", &cache);
    first.up();
    await_report(&first, READY);
    let found = hits(&first);
    assert_eq!(found[0]["lesson"]["title"], "Free disk space");
    // The score for the best BM25 and a cosine of 0.5753, which a forward pass in NumPy gives with the hub's tokenizer.
    assert!((found[1]["score"].as_f64().unwrap() - 0.2625).abs() < 0.001, "{found}");
    prompt_without_waiting(&first).await;
    assert_eq!(first.status()["reranking"]["fallbacks"], 1);
    first.stop();

    let snapshot = cache.join(REPOSITORY).join("snapshots").join(COMMIT);
    let mut second = online("");
    let partial = second.scratch().join(format!("huggingface/hub/{REPOSITORY}/blobs/{WEIGHTS_SHA256}.incomplete"));
    let mirror = Fake::serve([true; 4], false, move |is_first_attempt, path: String, _| {
        let mut bytes = fs::read(snapshot.join(path.split_once(&format!("{COMMIT}/")).unwrap().1)).unwrap();
        let response = match (path.ends_with(".safetensors"), is_first_attempt) {
            (false, _) => says(bytes),
            (true, true) => breaks_after(bytes[..BREAK_AT].to_vec(), partial.clone()),
            (true, false) => {
                Response::builder().status(StatusCode::PARTIAL_CONTENT).body(bytes.split_off(BREAK_AT).into()).unwrap()
            }
        };
        async { response }
    })
    .await;
    set(&mut second, "HF_ENDPOINT", &mirror.url);
    second.up();
    await_report(&second, READY);
    let requests = mirror.requests();
    assert_eq!(requests.len(), 5);
    assert_eq!(requests[4].1["range"], format!("bytes={BREAK_AT}-"));

    second.stop();
    set(&mut second, "HF_HUB_OFFLINE", "1");
    second.up();
    await_report(&second, READY);
    assert_eq!(mirror.requests().len(), 5);
}
