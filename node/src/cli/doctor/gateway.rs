//! Checks the gateway that the home's settings describe. It asks only the configured address on loopback.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use folklore_api::{Check, ErrorCode};
use folklore_pacing::timing;
use serde::Deserialize;

use crate::cli::{
    Context, gateway,
    up::home_config,
    words::{bank_label, count},
};

const NAME: &str = "gateway";
const TIMEOUT: Duration = Duration::from_secs(3);

/// The response of `/folklore/health`.
#[derive(Deserialize)]
struct Health {
    ok: bool,
    /// Absent if the gateway demands a token.
    calls: Option<Calls>,
}

#[derive(Deserialize)]
struct Calls {
    tasks: u64,
    plain: u64,
    unread: BTreeMap<String, u64>,
}

/// `None` unless the home has `gateway.upstream`. Another check reports a damaged configuration.
pub(super) async fn check(context: &Context) -> Option<Check> {
    let settings = home_config(&context.data().ok()?).ok()?.gateway;
    settings.upstream.as_ref()?;
    let bank = match gateway::configured_bank(context).await {
        Ok(Some(resolved)) => format!("; its lessons go to {}", bank_label(&resolved.bank)),
        Ok(None) => "; without --bank, its lessons stay on this machine".to_owned(),
        Err(error) if error.code == ErrorCode::BadRequest => return Some(Check::new(NAME, false, error.message)),
        Err(_) => String::new(),
    };
    let address = settings.address();
    Some(match health(address).await {
        Some(Health { calls: None, .. }) => Check::new(NAME, true, format!("answers at http://{address}{bank}")),
        Some(Health { calls: Some(calls), .. }) => {
            Check::new(NAME, true, format!("answers at http://{address}, {}{bank}", describe(&calls)))
        }
        None => Check::new(
            NAME,
            false,
            format!("no gateway answers at http://{address} (gateway.listen): run 'folklore gateway'"),
        ),
    })
}

async fn health(address: SocketAddr) -> Option<Health> {
    let http = reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none());
    let http = http.tls_certs_only([]).timeout(timing::wait(TIMEOUT)).build().ok()?;
    let body = http.get(format!("http://{address}/folklore/health")).send().await.ok()?.bytes().await.ok()?;
    serde_json::from_slice::<Health>(&body).ok().filter(|health| health.ok)
}

fn describe(Calls { tasks, plain, unread }: &Calls) -> String {
    let mut text = match (tasks, plain) {
        (0, 0) if unread.is_empty() => "and no agent has called it yet".to_owned(),
        (0, 1..) => format!(
            "but took none of {} for an agent's task: send the header Folklore-Run, or pass --assume-task",
            count(*plain, "call")
        ),
        _ => format!("and has read {} of agents", count(*tasks, "call")),
    };
    if *tasks > 0 && *plain > 0 {
        text += &format!(
            "; {} passed as plain, without lessons or learning: if an agent makes such calls, send the header \
             Folklore-Run, or pass --assume-task",
            count(*plain, "call")
        );
    }
    for (reason, calls) in unread {
        let effect = if reason == "websocket" { "got no connection" } else { "passed unread" };
        text += &format!("; warning: {} {effect} ({reason}): {}", count(*calls, "call"), remedy(reason));
    }
    text
}

/// A gateway of another release may give a reason that this one does not know.
fn remedy(reason: &str) -> &'static str {
    match reason {
        "unknown_api" => {
            "use Chat Completions, Responses, Messages, Gemini, Converse or Ollama's chat, or report the runs with the SDK"
        }
        "signed" => "use a Bedrock API key instead of an AWS signature",
        "encoding" => "compress requests with gzip, deflate or zstd, or not at all",
        "too_long" => "trim the history, or send large files by reference",
        "malformed" => "send JSON with the messages of the path's API",
        "no_daemon" => "keep the daemon running, or raise --wait-ms",
        "websocket" => "set the client to use HTTP",
        _ => "see the gateway's log",
    }
}
