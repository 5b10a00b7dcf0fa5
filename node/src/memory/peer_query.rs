//! Helpers for requests that fan out to the peers of several banks.

use std::collections::BTreeSet;

use folklore_protocol::{
    AuthorId, BankId,
    canonical::{Lines, normalise, shorten},
};
use folklore_store::redact::{Classes, redact};

use super::blocking::BlockingPool;
use crate::api::{self, Answer};
pub(super) use crate::recall::network_recall::DEFAULT_DEADLINE_MS;

const MAX_DEADLINE_MS: u64 = 60_000;
/// Silent peers listed in an error message.
const MAX_NAMED_NODES: usize = 4;

/// The time that peers get to answer.
pub(super) fn deadline_ms(requested: Option<u64>) -> u64 {
    requested.unwrap_or(DEFAULT_DEADLINE_MS).min(MAX_DEADLINE_MS)
}

/// A query in one bank. It yields the answers and the silent peers.
type BankQuery<A> = tokio::task::JoinHandle<Result<(Vec<A>, Vec<AuthorId>), crate::engine::Stopped>>;

/// Awaits concurrent queries. A peer that answered in any bank does not count as silent.
pub(super) async fn gather<A>(
    queries: Vec<(BankId, BankQuery<A>)>,
    peer_of: fn(&A) -> AuthorId,
) -> Answer<(Vec<(BankId, A)>, api::AskedPeers)> {
    let (mut all, mut answered, mut silent) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    for (bank, query) in queries {
        let (answers, silent_here) = query.await.map_err(BlockingPool::panicked)??;
        silent.extend(silent_here);
        answered.extend(answers.iter().map(peer_of));
        all.extend(answers.into_iter().map(|answer| (bank, answer)));
    }
    Ok((all, api::AskedPeers::of(&answered, &silent)))
}

/// Normalises, redacts and truncates a task before it is sent to peers.
pub(super) fn outgoing(task: &str, limit: usize) -> String {
    let task = normalise(task, Lines::Many);
    shorten(&redact(&task, Classes::ALL).text, limit)
}

/// A suffix for an error message that lists the peers that did not answer. Empty if all did.
pub(super) fn silent_peers_note(peers: &api::AskedPeers) -> String {
    let named: Vec<&str> = peers.silent.iter().take(MAX_NAMED_NODES).map(String::as_str).collect();
    let more = if named.len() < peers.silent.len() { ", ..." } else { "" };
    let (some, named) = (peers.silent.len(), named.join(", "));
    match some {
        0 => String::new(),
        1 => format!("; a node that shares the bank does not answer now: {named}"),
        _ => format!("; {some} nodes that share the bank do not answer now: {named}{more}"),
    }
}
