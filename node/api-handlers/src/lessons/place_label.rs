//! How the API names a place.

use folklore_api as api;
use folklore_privacy::redacted;
use folklore_scope::Place;

const ID_DIGITS: usize = 16;

/// `None` for the agent.
pub(crate) fn place_label(place: &Place) -> Option<api::PlaceLabel> {
    let (kind, name) = match place {
        Place::Agent => return None,
        Place::Tools(tools) => (api::PlaceKind::Tools, tools.names().join(" and ")),
        Place::Host(host) if host.name().is_some() => (api::PlaceKind::Host, host.to_string()),
        Place::Host(host) => (api::PlaceKind::HiddenHost, host.to_string()),
    };
    let id = blake3::hash(place.tags().join(" ").as_bytes()).to_hex()[..ID_DIGITS].to_owned();
    Some(api::PlaceLabel { id, kind, name: redacted(&name) })
}
