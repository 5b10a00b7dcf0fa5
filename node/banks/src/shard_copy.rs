//! Decides whether this node's copy of a shard is complete, without any I/O.
//!
//! A sync proves nothing by itself, because the other copy may be empty or stale too. A copy becomes complete when:
//!
//! - it has synced with a complete copy;
//! - it was complete before, and has synced with all holders that it reached then;
//! - it is new, and the other holders of the bank know of no earlier copy; or
//! - an operator says so, or imports the shard.
//!
//! A store that was restored or has lost data does not know its own past, so only the first and the last apply to it.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{AuthorId, Time};
use serde::{Deserialize, Serialize};

/// Holders that vanish within this time of each other may be together on the other side of a partition.
pub(crate) const LOSS_WINDOW_MS: u64 = 30_000;
/// Keeps each list of holders within a store setting, and within the text of a search.
pub(crate) const MAX_HOLDERS: usize = 60;

/// What a node stores about a shard, whether or not it holds it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CopyHistory {
    /// The first holders that this node saw. `peers drop` keeps them, because their lessons are still missed.
    pub first_holders: BTreeSet<AuthorId>,
    pub has_been_complete: bool,
    /// The other holders while this copy was last complete. They may have taken writes since.
    pub partners: BTreeSet<AuthorId>,
    /// The nodes whose latest reply said that the shard has had other holders.
    pub objectors: BTreeSet<AuthorId>,
    /// The store's sequence number floor at the latest review of a held copy. Each restore or loss raises it.
    pub seq_floor: u64,
    /// Whether the copy has not been complete since the floor changed.
    pub is_restored: bool,
}

/// The other holders at one moment.
#[derive(Debug, Clone, Default)]
pub(crate) struct Holders {
    pub now: Time,
    /// The reachable holders of this shard.
    pub of_shard: BTreeSet<AuthorId>,
    /// The reachable holders of any shard of the bank.
    pub of_bank: BTreeSet<AuthorId>,
    /// Those of `of_shard` that are reached only through others.
    pub indirect: BTreeSet<AuthorId>,
    /// The holders of this shard that vanished unexpectedly.
    pub lost: BTreeSet<AuthorId>,
    /// For each holder of this shard, a time at which it had no record that this node lacks.
    pub synced_at: BTreeMap<AuthorId, Time>,
    /// Whether this node or one of `of_bank` is an owner.
    pub has_owner: bool,
    pub is_downloading: bool,
}

/// What one round of probes found out about a shard.
#[derive(Debug, Default)]
pub struct Replies {
    /// The holders that have a complete copy.
    pub(crate) complete: Vec<AuthorId>,
    /// For each node that replied, whether it knows a holder with which this copy has not synced.
    pub(crate) objections: BTreeMap<AuthorId, bool>,
    /// Whether those that would know of an earlier copy have replied.
    pub(crate) is_conclusive: bool,
}

/// Why a copy may lack records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Gap {
    /// A complete copy is being fetched.
    Downloading,
    /// The copy is new, and has had no complete one to fetch.
    NoSource,
    /// The store was restored, moved or has lost data, and has had no complete copy to fetch since.
    Restored,
    /// These holders may have taken writes while this node was down or cut off.
    Stale(Vec<AuthorId>),
}

#[derive(Debug)]
pub(crate) struct ShardCopy {
    pub history: CopyHistory,
    me: AuthorId,
    /// `None` while the copy is complete. Earlier syncs do not count.
    incomplete_since: Option<Time>,
    /// The holders that have reported a complete copy since then.
    sources: BTreeSet<AuthorId>,
    /// The recent holders of any shard, each with the time at which it became unreachable.
    contacts: BTreeMap<AuthorId, Option<Time>>,
}

impl ShardCopy {
    pub fn new(me: AuthorId, history: CopyHistory) -> Self {
        let incomplete_since = Some(Time::default());
        Self { history, me, incomplete_since, sources: BTreeSet::new(), contacts: BTreeMap::new() }
    }

    pub fn is_complete(&self) -> bool {
        self.incomplete_since.is_none()
    }

    pub fn gap(&self, holders: &Holders) -> Option<Gap> {
        if self.is_complete() {
            None
        } else if !self.sources.is_disjoint(&holders.of_shard) {
            Some(Gap::Downloading)
        } else if self.history.is_restored {
            Some(Gap::Restored)
        } else if self.history.has_been_complete {
            Some(Gap::Stale(self.history.partners.difference(&self.synced(holders)).copied().collect()))
        } else {
            Some(Gap::NoSource)
        }
    }

    /// The holders whose records this copy has, itself included.
    pub fn synced(&self, holders: &Holders) -> BTreeSet<AuthorId> {
        let since = self.incomplete_since.unwrap_or_default();
        let recent = holders.synced_at.iter().filter(|(_, time)| **time >= since);
        let mut synced: BTreeSet<AuthorId> = recent.map(|(id, _)| *id).collect();
        if !synced.is_empty() {
            synced.extend(&holders.indirect);
        }
        synced.insert(self.me);
        synced
    }

    /// Whether a new copy that has synced only with `synced` may lack records, as far as this node knows.
    pub fn objects_to(&self, synced: &BTreeSet<AuthorId>) -> bool {
        // Other nodes know a holder by its key, and would take a sync with a restored copy for one with the original.
        self.history.is_restored
            || !self.history.first_holders.is_subset(synced)
            || !self.history.partners.is_subset(synced)
    }

    /// Makes the copy incomplete if the store was restored or has lost data since the latest call. That includes a copy
    /// that looks new, because the store may have lost an earlier one together with its history.
    pub fn note_seq_floor(&mut self, seq_floor: u64, now: Time) {
        if self.history.seq_floor != seq_floor {
            self.history.seq_floor = seq_floor;
            self.history.is_restored = true;
            self.history.has_been_complete = false;
            self.incomplete_since.get_or_insert(now);
        }
    }

    pub fn update(&mut self, holders: &Holders) {
        if !self.is_complete() {
            let synced = self.synced(holders);
            let has_copied = !holders.is_downloading && !self.sources.is_disjoint(&synced);
            let has_caught_up = self.history.has_been_complete && self.history.partners.is_subset(&synced);
            if !has_copied && !has_caught_up {
                return;
            }
            self.set_complete();
        }
        self.update_contacts(holders);
        if self.is_cut_off(holders) {
            self.incomplete_since = Some(holders.now);
        }
    }

    pub fn add_replies(&mut self, replies: Replies, holders: &Holders) {
        if self.is_complete() {
            return;
        }
        self.sources.retain(|id| holders.synced_at.contains_key(id));
        self.sources.extend(replies.complete);
        if self.history.has_been_complete {
            return;
        }
        for (id, objects) in replies.objections {
            if !objects {
                self.history.objectors.remove(&id);
            } else if self.history.objectors.len() < MAX_HOLDERS {
                self.history.objectors.insert(id);
            }
        }
        let synced = self.synced(holders);
        let is_first = replies.is_conclusive && self.history.objectors.is_empty() && !self.objects_to(&synced);
        if is_first && holders.of_shard.is_subset(&synced) {
            self.set_complete();
        }
    }

    /// Stops waiting for any other holder.
    pub fn assume_complete(&mut self) {
        self.contacts.clear();
        self.set_complete();
    }

    /// Stops waiting for one holder. Returns whether it was a partner.
    pub fn forget(&mut self, holder: &AuthorId) -> bool {
        self.contacts.remove(holder);
        self.history.partners.remove(holder)
    }

    fn set_complete(&mut self) {
        self.incomplete_since = None;
        self.sources.clear();
        self.history.objectors.clear();
        self.history.has_been_complete = true;
        self.history.is_restored = false;
    }

    fn update_contacts(&mut self, holders: &Holders) {
        self.contacts.retain(|_, lost_at| holders.now - *lost_at.get_or_insert(holders.now) < LOSS_WINDOW_MS);
        self.contacts.extend(holders.of_bank.iter().map(|id| (*id, None)));
        let partners = self.history.partners.union(&holders.of_shard).filter(|id| self.contacts.contains_key(*id));
        self.history.partners = partners.take(MAX_HOLDERS).copied().collect();
    }

    /// A lost partner counts as dead if this node is on the larger side of the whole bank. A tie goes to an owner.
    fn is_cut_off(&self, holders: &Holders) -> bool {
        let this_side = holders.of_bank.len() + 1;
        let other_side = self.contacts.values().flatten().count();
        let is_minority = other_side > this_side || (other_side == this_side && !holders.has_owner);
        is_minority && !self.history.partners.is_disjoint(&holders.lost)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: AuthorId = AuthorId([0; 32]);
    const PARTNER: AuthorId = AuthorId([1; 32]);
    const NEWCOMER: AuthorId = AuthorId([2; 32]);
    /// The holders of another shard.
    const OTHERS: [AuthorId; 2] = [AuthorId([3; 32]), AuthorId([4; 32])];

    /// This node has just synced with `of_shard`. The partner is lost unless it is among them.
    fn reaching(now_ms: u64, of_shard: &[AuthorId], others: &[AuthorId]) -> Holders {
        Holders {
            now: Time(now_ms),
            of_shard: of_shard.iter().copied().collect(),
            of_bank: of_shard.iter().chain(others).copied().collect(),
            lost: [PARTNER].into_iter().filter(|id| !of_shard.contains(id)).collect(),
            synced_at: of_shard.iter().map(|id| (*id, Time(now_ms))).collect(),
            ..Holders::default()
        }
    }

    fn one_of_two() -> ShardCopy {
        let mut copy = ShardCopy::new(ME, CopyHistory::default());
        copy.assume_complete();
        copy.update(&reaching(0, &[PARTNER], &OTHERS));
        copy
    }

    fn gap_after(copy: &mut ShardCopy, holders: &Holders) -> Option<Gap> {
        copy.update(holders);
        copy.gap(holders)
    }

    #[test]
    fn a_new_copy_is_incomplete_until_the_node_that_objected_agrees() {
        let mut copy = ShardCopy::new(ME, CopyHistory::default());
        let holders = reaching(1, &[NEWCOMER], &OTHERS);
        let mut reply = |id, objects, is_conclusive| {
            let objections = BTreeMap::from([(id, objects)]);
            copy.add_replies(Replies { objections, is_conclusive, ..Replies::default() }, &holders);
            gap_after(&mut copy, &holders)
        };
        assert_eq!(reply(NEWCOMER, false, false), Some(Gap::NoSource));
        assert_eq!(reply(OTHERS[0], true, true), Some(Gap::NoSource));
        assert_eq!(reply(OTHERS[1], false, true), Some(Gap::NoSource));
        assert_eq!(reply(OTHERS[0], false, true), None);
    }

    #[test]
    fn a_copy_of_a_complete_one_is_complete_once_it_is_downloaded() {
        let mut copy = ShardCopy::new(ME, CopyHistory::default());
        let downloading = Holders { synced_at: BTreeMap::new(), ..reaching(1, &[PARTNER], &[]) };
        copy.add_replies(Replies { complete: vec![PARTNER], ..Replies::default() }, &downloading);
        assert_eq!(gap_after(&mut copy, &downloading), Some(Gap::Downloading));
        assert_eq!(gap_after(&mut copy, &reaching(2, &[], &[])), Some(Gap::NoSource));
        assert_eq!(gap_after(&mut copy, &reaching(3, &[PARTNER], &[])), None);
    }

    #[test]
    fn the_survivor_of_two_holders_is_complete_also_after_a_later_restart() {
        let mut copy = one_of_two();
        assert_eq!(gap_after(&mut copy, &reaching(1, &[], &OTHERS)), None);
        assert_eq!(gap_after(&mut copy, &reaching(1 + LOSS_WINDOW_MS, &[], &OTHERS)), None);
        assert_eq!(gap_after(&mut ShardCopy::new(ME, copy.history), &Holders::default()), None);
    }

    #[test]
    fn a_returning_holder_waits_for_its_partner_and_not_for_an_empty_newcomer() {
        let mut copy = ShardCopy::new(ME, one_of_two().history);
        assert_eq!(gap_after(&mut copy, &reaching(1, &[NEWCOMER], &OTHERS)), Some(Gap::Stale(vec![PARTNER])));
        assert!(copy.objects_to(&BTreeSet::from([ME, NEWCOMER])));
        assert_eq!(gap_after(&mut copy, &reaching(2, &[PARTNER], &[])), None);
    }

    #[test]
    fn a_restored_or_emptied_copy_needs_a_complete_source_also_after_a_restart() {
        let start = |history| {
            let mut copy = ShardCopy::new(ME, history);
            copy.note_seq_floor(7, Time(1));
            copy
        };
        for history in [one_of_two().history, CopyHistory::default()] {
            let mut copy = start(start(history).history);
            let holders = reaching(2, &[PARTNER], &OTHERS);
            copy.add_replies(Replies { is_conclusive: true, ..Replies::default() }, &holders);
            assert_eq!(gap_after(&mut copy, &holders), Some(Gap::Restored));
            assert!(copy.objects_to(&BTreeSet::from([ME, PARTNER, NEWCOMER])));

            copy.add_replies(Replies { complete: vec![PARTNER], ..Replies::default() }, &holders);
            assert_eq!(gap_after(&mut copy, &holders), None);
            assert_eq!(gap_after(&mut start(copy.history), &holders), None);
        }
    }

    #[test]
    fn the_half_without_an_owner_stays_stale_until_it_has_synced_again() {
        let half = reaching(1, &[], &OTHERS[..1]);
        assert_eq!(gap_after(&mut one_of_two(), &Holders { has_owner: true, ..half.clone() }), None);
        let mut copy = one_of_two();
        let stale = Some(Gap::Stale(vec![PARTNER]));
        assert_eq!(gap_after(&mut copy, &half), stale);
        let later = 2 * LOSS_WINDOW_MS;
        let synced_at = BTreeMap::from([(PARTNER, Time(0))]);
        assert_eq!(gap_after(&mut copy, &Holders { synced_at, ..reaching(later, &[], &OTHERS) }), stale);
        assert_eq!(gap_after(&mut copy, &reaching(later, &[PARTNER], &OTHERS)), None);
    }
}
