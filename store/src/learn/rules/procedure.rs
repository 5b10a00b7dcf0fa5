//! From a success: which lookups supply the arguments of the calls that change something.

use super::trace::{Call, Origin, Trace, ids};
use super::{MAX_LISTED, distinct, listed};
use crate::learn::draft::Advice;
use folklore_protocol::LessonKind;

/// Arguments of one call that are traced.
const MAX_ARGUMENTS: usize = 16;

/// The procedure of a successful run; `None` if no change depended on a lookup.
pub(super) fn advice(trace: &Trace<'_>) -> Option<Advice> {
    let mut lines = Vec::new();
    let mut writes = Vec::new();
    let mut lookups = Vec::new();
    for tool in distinct(trace.writes().map(|call| call.tool)) {
        let call = trace.writes().find(|call| call.tool == tool)?;
        if let Some((line, needed)) = preparation(trace, call).filter(|(_, needed)| !is_obvious(trace, call, needed)) {
            lines.push(line);
            writes.push(call);
            lookups.extend(needed);
        }
    }
    writes.first()?;
    lookups.sort_by_key(|call| call.step);
    let tools = listed(writes.iter().map(|call| call.tool), " or ");
    Some(Advice {
        kind: LessonKind::Strategy,
        title: format!("Before {tools}, call {}", listed(lookups.iter().map(|call| call.tool), ", ")),
        condition: format!("A request needs {tools}."),
        lines,
        evidence: lookups.iter().chain(&writes).map(|call| call.citation.clone()).collect(),
        tags: writes.iter().map(|call| call.tool.to_owned()).collect(),
    })
}

/// Whether any agent would prepare `call` this way: with one lookup, or with fields named like the arguments.
fn is_obvious(trace: &Trace<'_>, call: &Call<'_>, lookups: &[&Call<'_>]) -> bool {
    let is_evident = |(name, origins): &(&str, Vec<Origin<'_>>)| {
        origins.iter().all(|origin| matches!(origin.path[..], [field] if field.trim_end_matches('s') == *name))
    };
    required_state(trace, call).is_none() && (lookups.len() < 2 || argument_origins(trace, call).iter().all(is_evident))
}

/// The state that `call` needs its record to be in. One success shows that only if the tool is named after the state.
fn required_state<'t>(trace: &'t Trace<'t>, call: &Call<'_>) -> Option<(&'t str, String)> {
    let mut fields = trace.record_of(call)?.categories();
    fields.find(|(name, value)| ["status", "state"].contains(name) && call.tool.to_lowercase().contains(value))
}

/// How to prepare `call`, and the lookups that this takes.
pub(super) fn preparation<'t>(trace: &'t Trace<'t>, call: &Call<'_>) -> Option<(String, Vec<&'t Call<'t>>)> {
    let (sources, mut lookups) = argument_sources(trace, call);
    let record = trace.record_of(call);
    let state = required_state(trace, call);
    // If an old and a new id seem to come from one list, the lookup that tells them apart is unknown.
    let is_ambiguous = sources
        .iter()
        .enumerate()
        .any(|(at, source)| source.is_field && sources[..at].iter().any(|earlier| earlier.places == source.places));
    if is_ambiguous || sources.is_empty() && state.is_none() {
        return None;
    }
    // A lookup that neither supplies an id nor describes the record was this request's own.
    lookups.extend(record.filter(|record| record.categories().next().is_some()));
    // Also trace the earlier lookups that supplied the ids for these lookups.
    let mut chain: Vec<&Call<'_>> = Vec::new();
    while !lookups.is_empty() && chain.len() < MAX_LISTED {
        let lookup = lookups.remove(0);
        if chain.iter().all(|known| known.tool != lookup.tool) {
            chain.push(lookup);
            lookups.extend(argument_sources(trace, lookup).1);
        }
    }
    // A tool may be called again later, so its first call gives the order.
    chain.sort_by_key(|lookup| trace.calls.iter().position(|call| call.tool == lookup.tool));
    let mut line = format!("Before `{}`, call {}.", call.tool, listed(chain.iter().map(|call| call.tool), ", then "));
    if !sources.is_empty() {
        let phrases: Vec<_> = sources.iter().map(|it| format!("`{}` from {}", it.argument, it.places)).collect();
        line += &format!(" Unless the user specifies otherwise, take {}.", phrases.join("; "));
    }
    if let Some((name, value)) = state {
        line += &format!(" Check the record's `{name}`: the call works when it is `{value}`.");
    }
    Some((line, chain))
}

/// Where the ids in one argument came from.
struct ArgumentSource {
    argument: String,
    /// The lookups, as a lesson words them.
    places: String,
    /// Whether an id was a field of a result, and not the whole result.
    is_field: bool,
}

/// The source of each argument whose ids came from lookups, and those lookups.
fn argument_sources<'t>(trace: &'t Trace<'t>, call: &Call<'_>) -> (Vec<ArgumentSource>, Vec<&'t Call<'t>>) {
    let mut sources = Vec::new();
    let mut lookups = Vec::new();
    for (name, origins) in argument_origins(trace, call) {
        sources.push(ArgumentSource {
            argument: name.to_owned(),
            places: distinct(origins.iter().map(Origin::describe)).join(" or "),
            is_field: origins.iter().any(|origin| !origin.path.is_empty()),
        });
        lookups.extend(origins.iter().map(|origin| origin.call));
    }
    (sources, lookups)
}

/// The arguments whose ids came from lookups, each with the places where they were found.
fn argument_origins<'t, 'c>(trace: &'t Trace<'t>, call: &'c Call<'_>) -> Vec<(&'c str, Vec<Origin<'t>>)> {
    let mut found = Vec::new();
    for (name, value) in call.arguments.iter().take(MAX_ARGUMENTS) {
        // An id that two arguments share was looked up for only one of them.
        let others = call.arguments.iter().take(MAX_ARGUMENTS).filter(|(other, _)| *other != name);
        let shared: Vec<_> = others.flat_map(|(other, value)| ids(other, value)).collect();
        let looked_up = ids(name, value).into_iter().filter(|id| !trace.user_gave(id) && !shared.contains(id));
        // An id that the changed record holds comes from there, even if a catalogue happened to list it earlier.
        let record = trace.record_of(call);
        let origin = |id| record.and_then(|record| Origin::within(record, id)).or_else(|| trace.origin(id, call.step));
        let origins: Vec<_> = looked_up.filter_map(origin).collect();
        // To keep a record's entries as they are was this request's choice.
        let is_kept = |origin: &Origin<'_>| value[0].is_object() && origin.path.first() == Some(&name.as_str());
        if !origins.iter().all(is_kept) {
            found.push((name.as_str(), origins));
        }
    }
    found
}
