//! Observations for health checks that the state machine does not keep.
//!
//! Two running copies of one identity displace each other at every peer they share, about twice a second. That peer
//! sees its sessions replaced, and each copy sees its sessions closed by the peer.

use std::collections::{BTreeMap, BTreeSet};

use folklore_net::{DisconnectReason, Route};
use folklore_protocol::{AuthorId, BankId, Time};

/// Sessions belong to one streak if each ends within this time of the previous one.
const STREAK_GAP_MS: u64 = 10_000;
/// A restart or a simultaneous dial replaces one or two sessions.
const SUSPICIOUS_STREAK: u32 = 5;

#[derive(Debug, Clone, Default)]
pub(crate) struct Observations {
    opened: BTreeMap<BankId, Time>,
    /// Peers with a direct session. Relays end circuits as a matter of course.
    direct: BTreeSet<AuthorId>,
    streaks: BTreeMap<AuthorId, Streak>,
}

#[derive(Debug, Clone)]
struct Streak {
    latest: Time,
    replaced: u32,
    closed_by_peer: u32,
}

impl Observations {
    pub(super) fn bank_opened(&mut self, bank: BankId, now: Time) {
        self.opened.insert(bank, now);
    }

    pub(super) fn connected(&mut self, peer: AuthorId, route: Route) {
        if !matches!(route, Route::Relayed { .. }) {
            self.direct.insert(peer);
        }
    }

    pub(super) fn disconnected(&mut self, peer: AuthorId, reason: &DisconnectReason, now: Time) {
        self.streaks.retain(|_, streak| now - streak.latest <= STREAK_GAP_MS);
        if self.direct.remove(&peer) {
            let streak = self.streaks.entry(peer).or_insert(Streak { latest: now, replaced: 0, closed_by_peer: 0 });
            streak.latest = now;
            match reason {
                DisconnectReason::Replaced => streak.replaced += 1,
                DisconnectReason::ConnectionClosed | DisconnectReason::StreamEnded(_) => streak.closed_by_peer += 1,
                _ => {}
            }
        }
    }

    /// Discounts the sessions that a peer has closed, because it was down, out of reach or had a reason to.
    pub(super) fn explain_closures(&mut self, peer: &AuthorId) {
        if let Some(streak) = self.streaks.get_mut(peer) {
            streak.closed_by_peer = 0;
        }
    }

    pub(crate) fn opened_at(&self, bank: &BankId) -> Option<Time> {
        self.opened.get(bank).copied()
    }

    /// The identity that the sessions with `peer` suggest is duplicated: its own, or `me`.
    pub(crate) fn duplicate(&self, peer: AuthorId, me: AuthorId, now: Time) -> Option<AuthorId> {
        let streak = self.streaks.get(&peer).filter(|streak| now - streak.latest <= STREAK_GAP_MS)?;
        if streak.replaced >= SUSPICIOUS_STREAK {
            return Some(peer);
        }
        (streak.closed_by_peer >= SUSPICIOUS_STREAK).then_some(me)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_current_streak_of_short_sessions_suggests_a_clone() {
        let (me, peer) = (AuthorId([1; 32]), AuthorId([2; 32]));
        let suspect = |reason: DisconnectReason, sessions: u64, length_ms: u64, later_ms: u64| {
            let mut seen = Observations::default();
            for n in 1..=sessions {
                seen.connected(peer, Route::Direct);
                seen.disconnected(peer, &reason, Time(n * length_ms));
            }
            seen.duplicate(peer, me, Time(sessions * length_ms + later_ms))
        };
        assert_eq!(suspect(DisconnectReason::Replaced, 5, 500, 0), Some(peer));
        assert_eq!(suspect(DisconnectReason::ConnectionClosed, 5, 500, 0), Some(me));
        assert_eq!(suspect(DisconnectReason::Replaced, 2, 500, 0), None);
        assert_eq!(suspect(DisconnectReason::Replaced, 50, 60_000, 0), None);
        assert_eq!(suspect(DisconnectReason::Replaced, 50, 500, 11_000), None);
        assert_eq!(suspect(DisconnectReason::ClosedHere, 50, 500, 0), None);
    }
}
