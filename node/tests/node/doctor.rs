//! What the doctor makes of how a bank was opened, and of vectors that nobody uses.

use crate::common;

use std::{fs, path::Path};

use common::Running;
use folklore_config::{Home, UpOptions};
use folklore_embedding::EmbedderOptions;
use folklore_models::Provider;
use serde_json::{Value, json};

async fn check(running: &Running, name: &str) -> Value {
    let answer = running.post("doctor", &json!({})).await;
    let checks = answer["checks"].as_array().expect("checks");
    checks.iter().find(|check| check["name"] == name).unwrap_or_else(|| panic!("no check {name}: {answer}")).clone()
}

/// A home that was served once, and where its store is.
async fn served(dir: &Path) -> std::path::PathBuf {
    Running::start(dir, UpOptions::default()).await.stop().await;
    Home::open(dir).expect("a home").store_dir()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_was_cleared_away_is_told_and_is_no_trouble() {
    let dir = tempfile::tempdir().unwrap();
    let store = served(dir.path()).await;
    fs::write(store.join("bank/snap.0FFFFFFFFFFFFFFF.generating"), b"half").unwrap();
    let running = Running::start(dir.path(), UpOptions::default()).await;
    let bank = check(&running, "bank").await;
    assert_eq!((&bank["ok"], &bank["detail"]), (&json!(true), &json!("an unfinished snapshot file was removed")));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_an_earlier_start_lost_is_trouble_until_it_is_back() {
    let dir = tempfile::tempdir().unwrap();
    let store = served(dir.path()).await;
    let id = "ab".repeat(32);
    fs::write(store.join("bank.lost"), format!("record {id}\n")).unwrap();
    let running = Running::start(dir.path(), UpOptions::default()).await;
    let bank = check(&running, "bank").await;
    let detail = bank["detail"].as_str().unwrap();
    assert!(bank["ok"] == false && detail.contains(&id) && detail.contains("0 of 1 lost"), "{bank}");
    running.stop().await;
}

async fn told_of_vectors(running: &Running) -> String {
    check(running, "vectors").await["detail"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn vectors_of_a_service_that_is_away_are_not_given_up() {
    let dir = tempfile::tempdir().unwrap();
    let store = served(dir.path()).await;
    // A space of nobody knows whom, beside the one in use.
    let only = |dir: &Path| fs::read_dir(dir).unwrap().next().unwrap().unwrap().path();
    let used = only(&only(&store.join("vectors")));
    let digits = used.file_name().unwrap().len();
    fs::create_dir(used.with_file_name("0".repeat(digits))).unwrap();
    // Nobody answers at this port.
    let embedder = EmbedderOptions {
        provider: Some(Provider::OpenAi),
        url: Some("http://127.0.0.1:9".into()),
        model: Some("meaning".into()),
        ..EmbedderOptions::default()
    };
    let running = Running::start(dir.path(), UpOptions { embedder, ..UpOptions::default() }).await;
    let told = told_of_vectors(&running).await;
    assert!(told.contains("kept until openai meaning") && !told.contains("remove"), "{told}");
    running.stop().await;
    let running = Running::start(dir.path(), UpOptions::default()).await;
    let told = told_of_vectors(&running).await;
    assert!(told.contains("not in use") && told.contains("remove"), "{told}");
    running.stop().await;
}
