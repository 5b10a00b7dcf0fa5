//! The event format of the first release that had hooks, which a daemon of any release can read.

use serde_json::{Value, json};

use super::event::Event;

const EVENT_FIELDS: [&str; 4] = ["id", "origin", "kind", "replayed"];
const ORIGIN_FIELDS: [&str; 5] = ["agent", "session", "project", "bank", "confined"];
const KINDS: [&str; 5] = ["session-start", "prompt", "tool", "turn-end", "session-end"];

/// Whether the first format can carry all of `event`.
pub(super) fn can_carry(event: &Event) -> bool {
    reduce(event).is_some_and(|reduced| reduced == json!(event))
}

/// The part of `event` that the first format can carry, or `None` if the event cannot be sent in it.
pub(crate) fn reduce(event: &Event) -> Option<Value> {
    // Without its mark, a step in another project would be shared as that project's own.
    if event.origin.visit.is_some() {
        return None;
    }
    let mut reduced = json!(event);
    reduced.as_object_mut()?.retain(|field, _| EVENT_FIELDS.contains(&field.as_str()));
    reduced["origin"].as_object_mut()?.retain(|field, _| ORIGIN_FIELDS.contains(&field.as_str()));
    KINDS.iter().any(|kind| reduced["kind"]["type"] == *kind).then_some(reduced)
}
