//! A daemon against loopback servers that answer in the providers' own words.

// The stand-ins for coding agents, here and in `clients`, are shell scripts.
#[cfg(unix)]
mod author;
mod chat;
#[cfg(unix)]
mod clients;
mod context;
mod embeddings;

use axum::{body::Body, http::Response};
use folklore_config::{Home, UpOptions};
use serde_json::{Value, json};

use crate::{
    common::{Running, until},
    fake_model::{self, Act},
    fake_service::{Fake, refuses},
};

type Reply = Option<Response<Body>>;

/// A server that replies by `script`, given the path and body. Where that returns nothing, it is a good chat model.
async fn serve(script: impl Fn(&str, &Value) -> Reply + Clone + Send + Sync + 'static) -> Fake<()> {
    Fake::serve([], (), move |(), path, body| {
        let scripted = script(&path, &body);
        async move {
            match scripted {
                Some(response) => response,
                None => fake_model::answer(Act::Well, path, body).await,
            }
        }
    })
    .await
}

fn reply(status: u16, body: &Value) -> Reply {
    Some(refuses(status, None, format!("{body:#}")))
}

fn error(status: u16, message: &str) -> Reply {
    reply(status, &json!({"error": {"code": status, "message": message}}))
}

fn completion(text: &str, finish_reason: &str) -> Value {
    json!({"choices": [{"message": {"content": text}, "finish_reason": finish_reason}]})
}

/// A daemon whose home has one section of settings.
struct Site {
    node: Running,
    dir: tempfile::TempDir,
}

impl Site {
    async fn start(section: &str, settings: &Value) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (home, _) = Home::create(&dir.path().join("home"), "home").unwrap();
        let given = settings.as_object().unwrap().iter().filter(|(_, value)| !value.is_null());
        let lines = given.map(|(key, value)| format!("{section}.{key} = {value}"));
        std::fs::write(home.dir().join("folklore.toml"), Vec::from_iter(lines).join("\n")).unwrap();
        Self { node: Running::start(home.dir(), UpOptions::default()).await, dir }
    }

    async fn inducing(provider: &str, server: &Fake<()>) -> Self {
        Self::start("induction", &json!({"provider": provider, "url": server.url, "model": "m"})).await
    }

    /// Imports a failed run of `steps` tool calls, from which the rules can extract a pitfall.
    async fn import(&self, provider: &str, booking: &str, steps: usize) {
        self.node.declare_no_customer_data().await;
        let step = |number: usize| {
            let function =
                json!({"name": "update_booking", "arguments": json!({"id": booking, "page": number}).to_string()});
            let rows =
                format!("ask jane.roe@quayhotels.fr\n{}", format!("room {number}: 2026-01-05, 89.00\n").repeat(8));
            [
                json!({"role": "assistant", "tool_calls": [{"id": "1", "type": "function", "function": function}]}),
                json!({"role": "tool", "name": "update_booking", "content": rows}),
            ]
        };
        let expected = json!([{"name": "cancel_booking", "kwargs": {"id": booking}}]);
        let run = json!([{
            "task_id": booking, "trial": 0, "reward": 0.0,
            "info": {"task": {"instruction": format!("Cancel booking {booking}."), "actions": expected}},
            "traj": (0..steps).flat_map(step).collect::<Value>(),
        }]);
        let path = self.dir.path().join("runs.json");
        std::fs::write(&path, run.to_string()).unwrap();
        assert_eq!(self.node.import(&json!({"paths": [path], "induce": provider})).await["queued"], 1);
    }

    /// Waits until no job is pending and stops. Returns the queue, and who extracted each lesson.
    async fn finish(self) -> (Value, Vec<Value>) {
        until("no job waits", async || self.node.get("jobs").await["waiting"] == 0).await;
        let mut authors = Vec::new();
        for lesson in self.node.post("list", &json!({})).await["lessons"].as_array().unwrap() {
            let shown = self.node.post("show", &json!({"id": lesson["id"]})).await;
            authors.push(shown["claims"][0]["evidence"]["induced_by"].clone());
        }
        let jobs = self.node.get("jobs").await;
        self.node.stop().await;
        (jobs, authors)
    }
}

/// Runs one job to its end.
async fn induce(provider: &str, server: &Fake<()>, steps: usize) -> (Value, Vec<Value>) {
    let site = Site::inducing(provider, server).await;
    site.import(provider, "north", steps).await;
    site.finish().await
}

/// Asserts that the only job failed for `reason` and that the rules stood in.
#[track_caller]
fn assert_fell_back((jobs, authors): &(Value, Vec<Value>), reason: &str) {
    let given = jobs["jobs"][0]["reason"].as_str().unwrap_or_default();
    assert!(given.contains(reason) && given.contains("the rules were used"), "{jobs}");
    assert_eq!(authors, &["extractive"]);
}
