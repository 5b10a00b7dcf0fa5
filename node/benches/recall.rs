//! Recall end to end: an HTTP client against a real `folklore up` that holds 100,000 lessons.
//!
//! `cargo bench -p folklore-node --bench recall [-- LESSONS]`
//!
//! The lessons (`store/benches/made`) are taught by the home's own key and written to its store; then the daemon is started as a
//! process. One client asks the sets' queries over one kept connection, one after the other. Timed is what the client waits: request,
//! embedding, both sides of the index, ranking, reading the body, answer. Beside it stands the same query under a filter by domain
//! that keeps one lesson in a hundred, and what the daemon's `GET /healthz` takes on the same connection, the share of
//! sockets and HTTP.
//!
//! Then as many procedures join the lessons, and a run under way asks the same queries at its steps (`recall --step --run`): two
//! rankings, without what the run was given before, and a note of what it is given now, synced to disk before the answer.
#![allow(missing_docs, reason = "a benchmark")]

#[path = "../../store/benches/made/mod.rs"]
mod made;

mod daemon;

use std::time::{Duration, Instant};

use daemon::{Daemon, fill};
use folklore_node::home::{DaemonNotice, Home};
use folklore_protocol::{Lesson, LessonDraft, LessonKind};
use folklore_tests::figures::{Figure, Report};
use made::{Made, quantile, rss_anon_kib};
use serde_json::{Value, json};

const QUERIES: usize = 2_000;
const WARM: usize = 100;

/// The same lesson as one of another kind.
fn of_kind(kind: LessonKind, lesson: &Lesson) -> Lesson {
    Lesson::new(LessonDraft { kind, ..lesson.fields().clone() }).unwrap()
}

/// The daemon's door, over one kept connection.
struct Door {
    client: reqwest::Client,
    notice: DaemonNotice,
}

impl Door {
    fn new(home: &Home) -> Self {
        Self { client: reqwest::Client::new(), notice: home.daemon().unwrap().unwrap() }
    }

    /// The answer, and how long the client waited for it.
    async fn ask(&self, verb: &str, body: &Value) -> (Duration, Value) {
        let start = Instant::now();
        let request =
            self.client.post(format!("http://{}/v1/{verb}", self.notice.http)).bearer_auth(&self.notice.token);
        let response = request.json(body).send().await.unwrap();
        assert!(response.status().is_success(), "{}", response.status());
        let answer = response.bytes().await.unwrap();
        (start.elapsed(), serde_json::from_slice(&answer).unwrap())
    }

    async fn health(&self) -> Duration {
        let start = Instant::now();
        self.client.get(format!("http://{}/healthz", self.notice.http)).send().await.unwrap().bytes().await.unwrap();
        start.elapsed()
    }
}

fn has_hits(answer: &Value) -> bool {
    answer["hits"].as_array().is_some_and(|hits| !hits.is_empty())
}

/// What a run under way waits for at each of its steps.
async fn at_steps(door: &Door, made: &Made) -> Vec<Duration> {
    let (_, begun) = door.ask("begin", &json!({"task": "answer the sets' questions"})).await;
    let (mut times, mut answered) = (Vec::new(), 0);
    for at in 0..QUERIES + WARM {
        let asked = json!({"task": made.query(at), "step": true, "run": begun["run"]});
        let (took, answer) = door.ask("recall", &asked).await;
        if at >= WARM {
            times.push(took);
            answered += usize::from(has_hits(&answer));
        }
    }
    println!("{answered} of {QUERIES} steps answered");
    times
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let lessons = std::env::args().find_map(|arg| arg.parse().ok()).unwrap_or(100_000);
    let mut made = Made::new();
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("home");
    let (home, _) = Home::create(&data, "home").unwrap();
    fill(&home, lessons, |number| of_kind(LessonKind::Pitfall, &made.lesson(number)));
    let start = Instant::now();
    let daemon = Daemon::start(&data);
    println!("{lessons} lessons, {} queries; up after {:.2?}", made.queries().len(), start.elapsed());
    println!("RssAnon {} MiB", rss_anon_kib(&daemon.0.id().to_string()) / 1024);
    let door = Door::new(&home);
    let (mut recall, mut filtered, mut bare) = (Vec::new(), Vec::new(), Vec::new());
    let mut answered = 0;
    for at in 0..QUERIES + WARM {
        let task = made.query(at);
        let (all, answer) = door.ask("recall", &json!({"task": task})).await;
        let (few, _) = door.ask("recall", &json!({"task": task, "domain": "rare"})).await;
        let health = door.health().await;
        if at >= WARM {
            recall.push(all);
            filtered.push(few);
            bare.push(health);
            answered += usize::from(has_hits(&answer));
        }
    }
    println!("{answered} of {QUERIES} queries answered");
    drop(daemon);
    fill(&home, lessons, |number| of_kind(LessonKind::Procedure, &made.lesson(number)));
    let daemon = Daemon::start(&data);
    let mut steps = at_steps(&Door::new(&home), &made).await;
    drop(daemon);
    for (what, times) in [
        ("recall over HTTP", &mut recall),
        ("recall over HTTP, 1 % filter", &mut filtered),
        ("recall over HTTP at a run's steps", &mut steps),
        ("healthz over HTTP", &mut bare),
    ] {
        println!(
            "{what}: p50 {:.2?}, p90 {:.2?}, p99 {:.2?}, longest {:.2?}",
            quantile(times, 0.5),
            quantile(times, 0.9),
            quantile(times, 0.99),
            quantile(times, 1.0)
        );
    }
    let mut report = Report::new("recall");
    let setting = format!("{lessons} lessons, {QUERIES} queries, one client");
    // An agent asks at every step of its work, so that takes no longer than a keystroke.
    for (q, name, target_ms, keystroke_ms) in [(0.5, "p50", 5.0, 50.0), (0.99, "p99", 20.0, 100.0)] {
        let ms = |times: &mut Vec<_>| quantile(times, q).as_secs_f64() * 1e3;
        let (all, few, door) = (ms(&mut recall), ms(&mut filtered), ms(&mut bare));
        let figure = Figure::new(format!("recall over HTTP, {name}"), all, "ms").on(&setting).at_most(target_ms);
        report.add(figure.beside("GET /healthz", door));
        let figure = Figure::new(format!("recall over HTTP, 1 % filter, {name}"), few, "ms").on(&setting);
        report.add(figure.beside("unfiltered", all));
        let figure = Figure::new(format!("recall --step --run over HTTP, {name}"), ms(&mut steps), "ms");
        let setting = format!("{lessons} lessons and as many procedures, {QUERIES} steps of one run");
        report.add(figure.on(setting).beside("recall", all).at_most(keystroke_ms));
    }
    report.finish().expect("the figures are written");
}
