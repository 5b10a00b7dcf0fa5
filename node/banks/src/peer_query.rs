//! Helpers for requests that fan out to the peers of several banks.

use folklore_api::{self as api, DEFAULT_DEADLINE_MS};
use folklore_protocol::canonical::{Lines, normalise, shorten};
use folklore_store::redact::{Classes, redact};

const MAX_DEADLINE_MS: u64 = 60_000;
/// Silent peers listed in an error message.
const MAX_NAMED_NODES: usize = 4;

/// The time that peers get to answer.
pub fn deadline_ms(requested: Option<u64>) -> u64 {
    requested.unwrap_or(DEFAULT_DEADLINE_MS).min(MAX_DEADLINE_MS)
}

/// Normalises, redacts and truncates a task before it is sent to peers.
pub fn outgoing(task: &str, limit: usize) -> String {
    let task = normalise(task, Lines::Many);
    shorten(&redact(&task, Classes::ALL).text, limit)
}

/// A suffix for an error message that lists the peers that did not answer. Empty if all did.
pub fn silent_peers_note(peers: &api::AskedPeers) -> String {
    let named: Vec<&str> = peers.silent.iter().take(MAX_NAMED_NODES).map(String::as_str).collect();
    let more = if named.len() < peers.silent.len() { ", ..." } else { "" };
    let (some, named) = (peers.silent.len(), named.join(", "));
    match some {
        0 => String::new(),
        1 => format!("; a node that shares the bank does not answer now: {named}"),
        _ => format!("; {some} nodes that share the bank do not answer now: {named}{more}"),
    }
}
