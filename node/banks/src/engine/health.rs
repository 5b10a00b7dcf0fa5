//! Observations for health checks that the state machine does not keep.
//!
//! Two running copies of one identity displace each other at every peer they share, about twice a second. That peer
//! sees its sessions replaced, and each copy sees its sessions closed by the peer.

use std::collections::{BTreeMap, BTreeSet};

use folklore_net::{DisconnectReason, Route};
use folklore_protocol::{
    AuthorId, BankId, Time,
    config::{PING_INTERVAL_MS, PING_TIMEOUT_MS},
};

/// Sessions belong to one streak if each ends within this time of the previous one.
const STREAK_GAP_MS: u64 = 10_000;
/// A restart or a simultaneous dial replaces one or two sessions.
const SUSPICIOUS_STREAK: u32 = 5;
/// How long a peer has been silent when its session times out.
const SILENCE_MS: u64 = PING_INTERVAL_MS + PING_TIMEOUT_MS;
/// The timeouts that are remembered. The oldest give way.
const MAX_TIMEOUTS: usize = 1_024;

#[derive(Debug, Clone, Default)]
pub struct Observations {
    opened: BTreeMap<BankId, Time>,
    /// Peers with a direct session. Relays end circuits as a matter of course.
    direct: BTreeSet<AuthorId>,
    streaks: BTreeMap<AuthorId, Streak>,
    /// When the latest session with a peer timed out, if it ended so.
    timeouts: BTreeMap<AuthorId, Time>,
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
        self.timeouts.remove(&peer);
        if !matches!(route, Route::Relayed { .. }) {
            self.direct.insert(peer);
        }
    }

    pub(super) fn disconnected(&mut self, peer: AuthorId, reason: &DisconnectReason, now: Time) {
        if matches!(reason, DisconnectReason::Silent) {
            self.note_timeout(peer, now);
        }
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

    fn note_timeout(&mut self, peer: AuthorId, now: Time) {
        if self.timeouts.len() >= MAX_TIMEOUTS
            && let Some((&oldest, _)) = self.timeouts.iter().min_by_key(|(_, at)| **at)
        {
            self.timeouts.remove(&oldest);
        }
        self.timeouts.insert(peer, now);
    }

    /// When a peer was last heard, if the last path to it was given up at `lost`. A dead link is noticed only after a
    /// silence, and the peer's other neighbours may take that long again.
    pub fn last_heard(&self, peer: &AuthorId, lost: Time) -> Time {
        match self.timeouts.get(peer) {
            Some(timeout) if lost.0.abs_diff(timeout.0) <= SILENCE_MS => Time(timeout.0.saturating_sub(SILENCE_MS)),
            _ => lost,
        }
    }

    /// Discounts the sessions that a peer has closed, because it was down, out of reach or had a reason to.
    pub(super) fn explain_closures(&mut self, peer: &AuthorId) {
        if let Some(streak) = self.streaks.get_mut(peer) {
            streak.closed_by_peer = 0;
        }
    }

    pub fn opened_at(&self, bank: &BankId) -> Option<Time> {
        self.opened.get(bank).copied()
    }

    /// The identity that the sessions with `peer` suggest is duplicated: its own, or `me`.
    pub fn duplicate(&self, peer: AuthorId, me: AuthorId, now: Time) -> Option<AuthorId> {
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
    fn the_silence_before_a_timeout_is_no_contact() {
        let peer = AuthorId([2; 32]);
        let mut seen = Observations::default();
        seen.disconnected(peer, &DisconnectReason::Silent, Time(100_000));
        assert_eq!(seen.last_heard(&peer, Time(101_000)), Time(80_000));
        // Other members reached it long after that.
        assert_eq!(seen.last_heard(&peer, Time(500_000)), Time(500_000));
        seen.connected(peer, Route::Direct);
        seen.disconnected(peer, &DisconnectReason::ConnectionClosed, Time(102_000));
        assert_eq!(seen.last_heard(&peer, Time(102_000)), Time(102_000));
    }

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
