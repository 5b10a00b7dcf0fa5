//! The ONE simulator's events: `TIME CONN HOST HOST up|down [INTERFACE]`.

use std::collections::BTreeMap;

use super::{
    Contact, NEVER_MS, Sightings, TraceError,
    rows::{self, Row},
    unit::Unit,
};
use crate::scenario::ContactSetup;

/// The events about messages, which the same files may contain.
const MESSAGE_ACTIONS: [&str; 6] = ["C", "S", "DE", "A", "DR", "R"];

struct Event<'a> {
    at_ms: u64,
    pair: (usize, usize),
    interface: &'a str,
    is_up: bool,
}

fn is_connection(row: &Row<'_>) -> bool {
    row.fields.get(1).is_some_and(|action| action.eq_ignore_ascii_case("CONN"))
}

pub(super) fn is_format(text: &str) -> bool {
    rows::without_comments(text).any(|row| is_connection(&row))
}

/// As in the ONE simulator, an event has no effect if its link is already in that state.
pub(super) fn read<'a>(text: &'a str, setup: &ContactSetup) -> Result<(Sightings<'a>, String), TraceError> {
    let unit = Unit::of(setup.unit_ms, rows::without_comments(text).find(is_connection).and_then(|row| row.number(0)));
    let mut sightings = Sightings::default();
    let mut events = Vec::new();
    let is_heading = |row: &Row<'_>| row.number(0).is_none() && !is_connection(row);
    for row in rows::without_comments(text).skip_while(is_heading) {
        if is_connection(&row) {
            events.push(Event {
                at_ms: unit.time_ms(&row, 0)?,
                pair: sightings.pair(&row, [2, 3])?,
                interface: row.fields.get(5).copied().unwrap_or_default(),
                is_up: is_up(&row)?,
            });
        } else if !MESSAGE_ACTIONS.contains(&row.field(1, "CONN")?) {
            return Err(row.unexpected(1, "CONN"));
        }
    }
    events.sort_by_key(|event| event.at_ms);

    let mut up_since = BTreeMap::new();
    for Event { at_ms, pair, interface, is_up } in events {
        if is_up {
            up_since.entry((pair, interface)).or_insert(at_ms);
        } else if let Some(start_ms) = up_since.remove(&(pair, interface)) {
            sightings.contacts.push(Contact { pair, start_ms, end_ms: at_ms });
        }
    }
    for ((pair, _), start_ms) in up_since {
        sightings.contacts.push(Contact { pair, start_ms, end_ms: NEVER_MS });
    }
    Ok((sightings, format!("read as events of the ONE simulator; {unit}")))
}

fn is_up(row: &Row<'_>) -> Result<bool, TraceError> {
    match row.fields.get(4) {
        Some(state) if state.eq_ignore_ascii_case("up") => Ok(true),
        Some(state) if state.eq_ignore_ascii_case("down") => Ok(false),
        _ => Err(row.unexpected(4, "up or down")),
    }
}
