//! The scene in which a grader corrects a fleet's agent at one site, and an agent at another site passes.

use std::{net::Ipv4Addr, path::Path};

use axum::{Json, Router, routing::post};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use super::{DemoError, Step, site::Site, until};

const CORRECTION: &str = "A damaged parcel is booked to the reserve account.";

pub(super) async fn correct_a_fleet(dir: &Path, say: &mut dyn FnMut(&str)) -> Step<()> {
    let (_writer, url) = serve_writer().await.map_err(|error| DemoError::new(format!("no port is free: {error}")))?;
    let model = [("PROVIDER", "openai"), ("MODEL", "scripted"), ("URL", url.as_str())];
    let (shop, depot) = tokio::try_join!(Site::with_model("shop", dir, &model), Site::start("depot", dir, None))?;
    let bank = shop.start_fleet().await?;
    depot.join(&shop.invite().await?).await?;

    say("\nA fleet has two sites. The agent at the shop does not know a rule, and its grader corrects it:");
    if refund(&shop, &bank, "Refund order 12, a damaged parcel.", say).await? {
        return Err(DemoError::new("the agent passed without the lesson"));
    }
    until("the depot has the lesson", || async { Ok(depot.lessons(&bank).await? > 0) }).await?;
    say("\nThe correction becomes a lesson. It reaches the depot, whose agent has never made that mistake:");
    if !refund(&depot, &bank, "Order 31 came as a damaged parcel. Refund it.", say).await? {
        return Err(DemoError::new("the agent at the depot did not get the lesson"));
    }
    tokio::try_join!(shop.stop(), depot.stop()).map(drop)
}

/// Runs and grades one task. Returns whether it has passed.
async fn refund(site: &Site, bank: &str, task: &str, say: &mut dyn FnMut(&str)) -> Step<bool> {
    say(&format!("\n   task: {task}"));
    let run = site.begin(bank, task).await?;
    let given = site.context(bank, task, Some(&run)).await?.text;
    let lesson = given.lines().find(|line| line.contains(CORRECTION));
    let mut grade = json!({ "run": run, "outcome": "failure", "correction": CORRECTION });
    let mut account = "returns";
    if let Some(lesson) = lesson {
        say(&format!("   folklore {lesson}"));
        grade = json!({ "run": run, "outcome": "success" });
        account = "reserve";
    }
    let action = format!("refund {}", json!({ "account": account }));
    site.send("step", &json!({ "run": run, "n": 1, "action": action, "observation": "refunded" })).await?;
    site.send("end", &grade).await?;
    let verdict = if lesson.is_some() { "success".to_owned() } else { format!("failure. {CORRECTION}") };
    say(&format!("   agent: {action}\n   grader: {verdict}"));
    Ok(lesson.is_some())
}

/// Stands in for the model that writes lessons: it copies the correction, if its prompt has that. Returns its URL.
async fn serve_writer() -> std::io::Result<(AbortOnDropHandle<std::io::Result<()>>, String)> {
    async fn write(request: String) -> Json<Value> {
        let lesson = json!({ "action": "add", "kind": "strategy", "quote": CORRECTION, "text": CORRECTION, "when": ["damaged parcel"] });
        let operations = if request.contains(CORRECTION) { vec![lesson] } else { Vec::new() };
        let content = json!({ "operations": operations, "lessons": [] }).to_string();
        Json(
            json!({ "choices": [{ "message": { "role": "assistant", "content": content }, "finish_reason": "stop" }] }),
        )
    }
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let url = format!("http://{}/v1", listener.local_addr()?);
    let server = axum::serve(listener, Router::new().route("/v1/chat/completions", post(write)));
    Ok((AbortOnDropHandle::new(tokio::spawn(server.into_future())), url))
}
