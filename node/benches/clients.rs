//! 100 concurrent HTTP clients make 10,000 mixed calls to a daemon with 10,000 lessons.
//!
//! `cargo bench -p folklore-node --bench clients [-- LESSONS]`
//!
//! Each client has its own connection and bank token. A round is ten calls: begin, five recalls, step, teach, rate and
//! end. The load runs twice. Back to back, it saturates the daemon, so latency is mostly queueing. Paced, each client
//! calls five times a second, and latency counts from when a call was due. After each load the daemon is killed and
//! restarted, and every acknowledged write is looked up.
#![allow(missing_docs, reason = "a benchmark")]

#[path = "../../store/benches/made/mod.rs"]
mod made;

mod daemon;

use std::time::Duration;

use daemon::{Daemon, fill};
use folklore_node::home::Home;
use folklore_tests::figures::{Figure, Report};
use made::{Made, quantile};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};

const CLIENTS: usize = 100;
const ROUNDS: usize = 10;
const CALLS: usize = CLIENTS * ROUNDS * 10;

struct Client {
    http: reqwest::Client,
    url: String,
    token: String,
    /// When the next call is due, and the interval between calls.
    schedule: Option<(Instant, Duration)>,
    recalls: Vec<Duration>,
    errors: usize,
    /// The lesson id and task key of each round.
    written: Vec<(Value, String)>,
}

impl Client {
    fn owner(home: &Home) -> Self {
        let notice = home.daemon().unwrap().unwrap();
        let http = reqwest::Client::builder().no_proxy().tls_certs_only([]).build().unwrap();
        let url = format!("http://{}/v1", notice.http);
        Self { http, url, token: notice.token, schedule: None, recalls: Vec::new(), errors: 0, written: Vec::new() }
    }

    /// Returns null after an error.
    async fn call(&mut self, operation: &str, request: Value) -> Value {
        let mut start = Instant::now();
        if let Some((due, interval)) = self.schedule {
            sleep_until(due).await;
            (start, self.schedule) = (due, Some((due + interval, interval)));
        }
        let request = self.http.post(format!("{}/{operation}", self.url)).bearer_auth(&self.token).json(&request);
        let response = async { request.send().await?.error_for_status()?.json().await }.await;
        self.recalls.extend((operation == "recall").then(|| start.elapsed()));
        response.unwrap_or_else(|error| {
            eprintln!("{operation}: {error}");
            self.errors += 1;
            Value::Null
        })
    }

    async fn round(&mut self, made: &Made, number: usize, lesson: &Value) {
        let key = format!("task-{number:04}");
        let query = |n| json!({"task": made.query(5 * number + n), "k": 3});
        let run = self.call("begin", json!({"task": made.query(number), "task_key": key})).await["run"].take();
        self.call("recall", query(0)).await;
        self.call("step", json!({"run": run, "n": 1, "action": "make test", "observation": key})).await;
        self.call("recall", query(1)).await;
        let taught = self.call("teach", lesson.clone()).await;
        let id = taught.get("merged_into").filter(|id| id.is_string()).unwrap_or(&taught["id"]);
        self.call("recall", query(2)).await;
        self.call("rate", json!({"id": id, "verdict": "helped"})).await;
        self.call("recall", query(3)).await;
        self.call("end", json!({"run": run, "outcome": "success"})).await;
        self.call("recall", query(4)).await;
        self.written.push((id.clone(), key));
    }
}

async fn count_lost(home: &Home, clients: &[Client]) -> usize {
    let (mut owner, mut lost) = (Client::owner(home), 0);
    for (id, key) in clients.iter().flat_map(|client| &client.written) {
        let shown = owner.call("show", json!({"id": id})).await;
        let is_rated = shown["claims"].as_array().is_some_and(|all| all.iter().any(|it| it["claim"] == "helped"));
        let attempts = owner.call("attempts", json!({"task": key, "scope": "local"})).await;
        lost += usize::from(!is_rated) + usize::from(attempts["tasks"][0]["runs"][0]["steps"] != 1);
    }
    lost
}

async fn measure(lessons: usize, label: &str, interval: Option<Duration>, report: &mut Report) {
    let (mut made, dir) = (Made::new(), tempfile::tempdir().unwrap());
    let (home, _) = Home::create(&dir.path().join("home"), "fleet").unwrap();
    fill(&home, lessons, |number| made.lesson(number));
    let new: Vec<Value> = (0..CLIENTS * ROUNDS).map(|number| json!(made.lesson(lessons + number).fields())).collect();
    let (daemon, mut clients) = (Daemon::start(home.dir()), Vec::new());
    for number in 0..CLIENTS {
        let mut client = Client::owner(&home);
        let created = client.call("token/create", json!({"name": number.to_string(), "bank": "fleet"})).await;
        clients.push(Client { token: created["token"].as_str().unwrap().into(), ..client });
    }

    let (start, made, new) = (Instant::now(), &made, &new);
    futures::future::join_all(clients.iter_mut().enumerate().map(|(position, client)| async move {
        client.schedule = interval.map(|every| (start + every * position as u32 / CLIENTS as u32, every));
        for (number, lesson) in new.iter().enumerate().skip(position * ROUNDS).take(ROUNDS) {
            client.round(made, number, lesson).await;
        }
    }))
    .await;
    let rate = CALLS as f64 / start.elapsed().as_secs_f64();
    daemon.kill();
    let _restarted = Daemon::start(home.dir());

    let mut recalls: Vec<Duration> = clients.iter().flat_map(|client| client.recalls.clone()).collect();
    let setting = format!("{CLIENTS} clients, {CALLS} calls, {lessons} lessons");
    let figure = |name: &str, value: f64, unit: &str| Figure::new(format!("{label}, {name}"), value, unit).on(&setting);
    report.add(figure("throughput", rate, "calls/s"));
    report.add(figure("recall p50", quantile(&mut recalls, 0.5).as_secs_f64() * 1e3, "ms"));
    report.add(figure("recall p99", quantile(&mut recalls, 0.99).as_secs_f64() * 1e3, "ms").at_most(50.0));
    report.add(figure("errors", clients.iter().map(|client| client.errors as f64).sum(), "calls").at_most(0.0));
    report.add(figure("lost after kill -9", count_lost(&home, &clients).await as f64, "writes").at_most(0.0));
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let lessons = std::env::args().find_map(|arg| arg.parse().ok()).unwrap_or(10_000);
    let mut report = Report::new("clients");
    measure(lessons, "back to back", None, &mut report).await;
    measure(lessons, "paced", Some(Duration::from_millis(200)), &mut report).await;
    report.finish().expect("the figures are written");
}
