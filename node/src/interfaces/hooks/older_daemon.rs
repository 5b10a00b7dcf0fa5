//! Keeps hooks working with a daemon that is older than this program.
//!
//! Such a daemon refuses events with fields that it does not know, and deletes them from its spool.

use std::{path::Path, time::Instant};

use reqwest::StatusCode;
use serde_json::json;

use crate::{
    conversations::{Event, Kind, Reply, first_format},
    interfaces::client::{
        CallError, Client,
        outdated::{self, Outdated},
    },
};

/// Posts `event`. If the daemon refuses its format, posts it without the newest fields, and then what the first format
/// can carry of it.
pub(super) async fn post(client: &Client, event: &Event) -> Result<Reply, CallError> {
    let mut answer = match event.deadline {
        Some(deadline) => {
            let wait_ms = deadline.saturating_duration_since(Instant::now()).as_millis();
            client.try_post_with("hook", event, (Event::WAIT_HEADER, wait_ms.to_string())).await
        }
        None => client.try_post("hook", event).await,
    };
    if (event.parallel || event.handoff.is_some()) && answer.as_ref().is_err_and(is_unknown_format) {
        return Box::pin(post(client, &Event { parallel: false, handoff: None, ..event.clone() })).await;
    }
    if !event.uninvolved.is_empty() && answer.as_ref().is_err_and(is_unknown_format) {
        let mut involved = Event { uninvolved: Vec::new(), ..event.clone() };
        involved.uses.retain(|package| !event.uninvolved.contains(package));
        answer = client.try_post("hook", &involved).await;
    }
    if event.not_latest && answer.as_ref().is_err_and(is_unknown_format) {
        answer = client.try_post("hook", &Event { not_latest: false, ..event.clone() }).await;
    }
    if answer.as_ref().is_err_and(is_unknown_format) {
        let released = Event { operator: None, ..event.without_workplace() };
        if json!(released) != json!(event) {
            answer = client.try_post("hook", &released).await;
        }
    }
    if answer.as_ref().is_err_and(is_unknown_format)
        && let Some(plain) = without_newest_fields(event)
    {
        answer = client.try_post("hook", &plain).await;
    }
    if answer.as_ref().is_err_and(is_unknown_format)
        && let Some(reduced) = first_format::reduce(event)
    {
        answer = client.try_post("hook", &reduced).await;
    }
    answer
}

/// The event without what reflection reads and without a gateway's marks. `None` if it has none of these.
pub(super) fn without_newest_fields(event: &Event) -> Option<Event> {
    let mut plain = Event { unawaited: false, inherited: false, operator: None, ..event.without_workplace() };
    plain.drop_context();
    plain.origin.branch = None;
    (json!(plain) != json!(event)).then_some(plain)
}

pub(super) fn is_unknown_format(error: &CallError) -> bool {
    matches!(error, CallError::Status(StatusCode::BAD_REQUEST, _)) && error.is_unknown_request()
}

/// Restarts an outdated local daemon in the background, or tells the user how to. Call it once the event is delivered
/// or spooled.
pub(super) fn handle_outdated(home: &Path, kind: &Kind, reply: Option<&mut Reply>) {
    let Some(daemon) = Outdated::find(home) else { return };
    let message = if daemon.is_detached && outdated::restart_in_background(home).is_ok() {
        "restarting the outdated daemon; if this message repeats, run 'folklore doctor'".to_owned()
    } else {
        daemon.advice()
    };
    tracing::warn!("{message}");
    // The user is told only at the start of a conversation.
    if let (Kind::SessionStart, Some(reply)) = (kind, reply) {
        reply.notices.push(format!("Folklore: {message}"));
    }
}
