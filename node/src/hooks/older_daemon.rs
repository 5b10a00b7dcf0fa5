//! Keeps hooks working with a daemon that is older than this program.
//!
//! Such a daemon refuses events with fields that it does not know, and deletes them from its spool.

use std::path::Path;

use reqwest::StatusCode;
use serde_json::{Value, json};

use super::event::{Event, Kind, Reply};
use crate::client::{
    CallError, Client,
    outdated::{self, Outdated},
};

/// The event format of the first release that had hooks.
const EVENT_FIELDS: [&str; 4] = ["id", "origin", "kind", "replayed"];
const ORIGIN_FIELDS: [&str; 5] = ["agent", "session", "project", "bank", "confined"];
const KINDS: [&str; 5] = ["session-start", "prompt", "tool", "turn-end", "session-end"];

/// Posts `event`. If the daemon refuses its format, posts it without the newest fields, and then what the first format
/// can carry of it.
pub(super) async fn post(client: &Client, event: &Event) -> Result<Reply, CallError> {
    let mut answer = client.try_post("hook", event).await;
    if answer.as_ref().is_err_and(is_unknown_format)
        && let Some(plain) = without_newest_fields(event)
    {
        answer = client.try_post("hook", &plain).await;
    }
    match answer.as_ref().is_err_and(is_unknown_format).then(|| in_first_format(event)).flatten() {
        Some(reduced) => client.try_post("hook", &reduced).await,
        None => answer,
    }
}

/// The event without what reflection reads and without a gateway's marks. `None` if it has none of these.
pub(super) fn without_newest_fields(event: &Event) -> Option<Event> {
    let mut plain = Event { unawaited: false, inherited: false, ..event.clone() };
    plain.drop_context();
    plain.origin.branch = None;
    (json!(plain) != json!(event)).then_some(plain)
}

pub(super) fn is_unknown_format(error: &CallError) -> bool {
    matches!(error, CallError::Status(StatusCode::BAD_REQUEST, _)) && error.is_unknown_request()
}

/// Whether a daemon of any release can read `event`.
pub(super) fn is_in_first_format(event: &Event) -> bool {
    in_first_format(event).is_some_and(|reduced| reduced == json!(event))
}

fn in_first_format(event: &Event) -> Option<Value> {
    // Without its mark, a step in another project would be shared as that project's own.
    if json!(event.origin).get("visit").is_some() {
        return None;
    }
    let mut reduced = json!(event);
    reduced.as_object_mut()?.retain(|field, _| EVENT_FIELDS.contains(&field.as_str()));
    reduced["origin"].as_object_mut()?.retain(|field, _| ORIGIN_FIELDS.contains(&field.as_str()));
    KINDS.iter().any(|kind| reduced["kind"]["type"] == *kind).then_some(reduced)
}

/// Has an outdated local daemon restarted, or says how to. Call it after the event is safe; it waits for nothing.
pub(super) fn handle_outdated(home: &Path, kind: &Kind, reply: Option<&mut Reply>) {
    let Some(daemon) = Outdated::find(home) else { return };
    let message = match daemon.is_detached && outdated::restart_in_background(home).is_ok() {
        true => "restarting the outdated daemon; if this message repeats, run 'folklore doctor'".to_owned(),
        false => daemon.advice(),
    };
    tracing::warn!("{message}");
    // Once in a conversation is enough for the user.
    if let (Kind::SessionStart, Some(reply)) = (kind, reply) {
        reply.notices.push(format!("Folklore: {message}"));
    }
}
