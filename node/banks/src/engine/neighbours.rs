//! Connection housekeeping: dial errors and pruning of idle peers.

use std::collections::BTreeMap;

use folklore_net::{DialError, DisconnectReason};
use folklore_protocol::{AuthorId, DialTarget, Time};

use super::Engine;

/// Dial errors remembered; matches the size of the peer table.
const MAX_ERRORS: usize = 4096;
/// Time for a handshake, relay reservation or DHT lookup before a peer without a shared bank may be pruned.
const IDLE_GRACE_MS: u64 = 120_000;

/// Per-peer connection state that the state machine does not track.
#[derive(Debug)]
pub(super) struct Neighbours {
    target_count: usize,
    since: BTreeMap<AuthorId, Time>,
    errors: BTreeMap<DialTarget, DialError>,
}

impl Neighbours {
    pub(super) fn new(target_count: usize) -> Self {
        Self { target_count, since: BTreeMap::new(), errors: BTreeMap::new() }
    }

    pub(super) fn connected(&mut self, peer: AuthorId, dialled: Option<&str>, now: Time) {
        self.since.insert(peer, now);
        self.errors.remove(&DialTarget::Peer(peer));
        if let Some(address) = dialled {
            self.errors.remove(&DialTarget::Address(address.to_owned()));
        }
    }

    pub(super) fn disconnected(&mut self, peer: &AuthorId) {
        self.since.remove(peer);
    }

    /// Idle peers in excess of the target count, oldest connection first.
    fn excess(&self, now: Time, idle: impl Fn(&AuthorId) -> bool) -> Vec<AuthorId> {
        let long = |since: &Time| now - *since >= IDLE_GRACE_MS;
        let candidates = self.since.iter().filter(|(peer, since)| long(since) && idle(peer));
        let mut candidates: Vec<(Time, AuthorId)> = candidates.map(|(peer, since)| (*since, *peer)).collect();
        candidates.sort_unstable();
        candidates.truncate(self.since.len().saturating_sub(self.target_count));
        candidates.into_iter().map(|(_, peer)| peer).collect()
    }

    pub(super) fn dial_failed(&mut self, target: &DialTarget, error: &DialError) {
        // The dial was redundant, so do not record it as a failure.
        if matches!(error, DialError::AlreadyConnected(_) | DialError::AlreadyDialing) {
            return;
        }
        if self.errors.len() >= MAX_ERRORS && !self.errors.contains_key(target) {
            self.errors.pop_first();
        }
        self.errors.insert(target.clone(), error.clone());
    }

    pub(super) fn error_of(&self, peer: &AuthorId) -> Option<DialError> {
        self.errors.get(&DialTarget::Peer(*peer)).cloned()
    }

    pub(super) fn error_at(&self, address: &str) -> Option<DialError> {
        self.errors.get(&DialTarget::Address(address.to_owned())).cloned()
    }
}

/// The metrics label for a disconnect reason.
pub(super) fn disconnect_label(reason: &DisconnectReason) -> &'static str {
    match reason {
        DisconnectReason::ConnectionClosed => "closed",
        DisconnectReason::ClosedHere => "closed-here",
        DisconnectReason::Silent => "silent",
        DisconnectReason::CircuitEnded => "circuit-ended",
        DisconnectReason::Upgraded => "upgraded",
        DisconnectReason::StreamEnded(_) => "broken",
        DisconnectReason::Misbehaved(_) => "misbehaved",
        DisconnectReason::Replaced => "replaced",
        DisconnectReason::Stopping => "stopping",
    }
}

impl Engine {
    /// Disconnects excess peers that share no bank, were not named and do not relay for this node.
    pub(super) fn prune_idle_peers(&self) {
        if self.neighbours.since.len() <= self.neighbours.target_count {
            return;
        }
        let relays = self.network.reach().relays;
        let idle = |peer: &AuthorId| {
            let entry = self.node.peers().get(peer);
            let shares_nothing =
                entry.is_none_or(|p| p.banks.is_empty() && p.queried_banks().is_empty() && !p.is_kept());
            shares_nothing && !relays.contains(&peer.0)
        };
        for peer in self.neighbours.excess(self.clock.now(), idle) {
            tracing::debug!(%peer, "disconnecting idle peer with no shared bank");
            self.network.close(peer.0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(n: u8) -> AuthorId {
        AuthorId([n; 32])
    }

    #[test]
    fn strangers_that_share_nothing_are_let_go_when_there_are_too_many_and_no_others() {
        let mut neighbours = Neighbours::new(3);
        for n in 0..8 {
            neighbours.connected(peer(n), None, Time(u64::from(10 - n)));
        }
        let idle = |p: &AuthorId| *p != peer(7);
        assert!(neighbours.excess(Time(1000), idle).is_empty(), "each has its time first");
        let later = Time(IDLE_GRACE_MS + 100);
        // Eight connections with a target of three: the five oldest idle ones are pruned.
        assert_eq!(neighbours.excess(later, idle), [6, 5, 4, 3, 2].map(peer));
        assert!(neighbours.excess(later, |_| false).is_empty());
        for n in 2..7 {
            neighbours.disconnected(&peer(n));
        }
        assert!(neighbours.excess(later, idle).is_empty(), "three are enough");
    }

    #[test]
    fn why_a_dial_failed_is_remembered_until_it_does_not() {
        let mut neighbours = Neighbours::new(3);
        let target = DialTarget::Peer(peer(1));
        neighbours.dial_failed(&target, &DialError::Full);
        neighbours.dial_failed(&target, &DialError::AlreadyDialing);
        assert_eq!(neighbours.error_of(&peer(1)), Some(DialError::Full));
        neighbours.dial_failed(&DialTarget::Address("a:1".into()), &DialError::NoAddress);
        neighbours.connected(peer(1), Some("a:1"), Time(5));
        assert_eq!((neighbours.error_of(&peer(1)), neighbours.error_at("a:1")), (None, None));
        for n in 0..10_000u32 {
            neighbours.dial_failed(&DialTarget::Address(n.to_string()), &DialError::NoAddress);
        }
        assert!(neighbours.errors.len() <= MAX_ERRORS);
    }
}
