//! The ONE simulator's events: `TIME CONN HOST HOST up|down [INTERFACE]`.

use std::collections::BTreeMap;

use super::{
    Contact, NEVER_MS, Sightings, TraceError,
    rows::{self, Row},
};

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
pub(super) fn read(text: &str) -> Result<Sightings<'_>, TraceError> {
    let mut sightings = Sightings::default();
    let mut events = Vec::new();
    let is_heading = |row: &Row<'_>| row.time_ms(0).is_err() && !is_connection(row);
    for row in rows::without_comments(text).skip_while(is_heading) {
        if is_connection(&row) {
            events.push(Event {
                at_ms: row.time_ms(0)?,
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
    Ok(sightings)
}

fn is_up(row: &Row<'_>) -> Result<bool, TraceError> {
    match row.fields.get(4) {
        Some(state) if state.eq_ignore_ascii_case("up") => Ok(true),
        Some(state) if state.eq_ignore_ascii_case("down") => Ok(false),
        _ => Err(row.unexpected(4, "up or down")),
    }
}
