//! What the caller wants from discovery, and the schedule of lookups for banks that have lost their holders.

use std::{collections::BTreeSet, time::Duration};

use tokio::time::Instant;

use super::{identity::PeerKey, status::DhtKey};

const MIN_PAUSE: Duration = Duration::from_secs(1);
/// With the timeout of a dial to its old address, a holder that has moved is still found within 30 s.
const MAX_PAUSE: Duration = Duration::from_secs(10);
/// After this long without a holder, a bank may have none, and lookups slow down to [`SLOW_PAUSE`].
const SLOW_AFTER: Duration = Duration::from_secs(3600);
const SLOW_PAUSE: Duration = Duration::from_secs(120);

/// The banks to find at once, and where the private ones are announced.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Discovery {
    /// The published or sought public banks that have no connected holder.
    pub lost_public: BTreeSet<DhtKey>,
    /// The private banks that have no connected holder.
    pub lost_private: BTreeSet<DhtKey>,
    /// The private banks that this node holds.
    pub held_private: BTreeSet<DhtKey>,
    /// The peers that may learn the keys of private banks, if they are rendezvous points.
    pub trusted: BTreeSet<PeerKey>,
}

/// Keys that are looked up at once, and then with a growing pause.
#[derive(Debug)]
pub(super) struct LostBanks {
    keys: BTreeSet<DhtKey>,
    since: Instant,
    due: Instant,
}

impl LostBanks {
    pub(super) fn new() -> Self {
        Self { keys: BTreeSet::new(), since: Instant::now(), due: Instant::now() }
    }

    pub(super) fn set(&mut self, keys: BTreeSet<DhtKey>, now: Instant) {
        if !keys.is_subset(&self.keys) {
            self.since = now;
            self.due = now;
        }
        self.keys = keys;
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        self.keys.contains(key)
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        (!self.keys.is_empty()).then_some(self.due)
    }

    /// The keys to look up now.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<DhtKey> {
        if now < self.due {
            return Vec::new();
        }
        let lost_for = now - self.since;
        let pause = if lost_for < SLOW_AFTER { (lost_for / 2).clamp(MIN_PAUSE, MAX_PAUSE) } else { SLOW_PAUSE };
        self.due = now + pause;
        self.keys.iter().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_bank_is_looked_up_at_once_and_then_less_often() {
        let mut lost = LostBanks::new();
        let start = Instant::now();
        lost.set([[1; 32]].into(), start);
        assert_eq!(lost.next_deadline(), Some(start));
        for (elapsed, pause) in [(Duration::ZERO, MIN_PAUSE), (SLOW_AFTER / 2, MAX_PAUSE), (SLOW_AFTER, SLOW_PAUSE)] {
            assert_eq!(lost.take_due(start + elapsed), [[1; 32]]);
            assert!(lost.take_due(start + elapsed).is_empty());
            assert_eq!(lost.next_deadline(), Some(start + elapsed + pause));
        }
        lost.set(BTreeSet::new(), start);
        assert_eq!(lost.next_deadline(), None);
    }
}
