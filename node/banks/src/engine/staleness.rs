//! Decides whether a holder may lack records without knowing which. Its answers then say that it is behind.
//!
//! This is the rule for an ordinary bank. That for a shard is in [`crate::shard_copy`].

use folklore_protocol::{Availability, BankId, Contact, MemberPresence, Voice};

use super::Engine;

/// What a holder knows about the other holders of a bank.
#[derive(Clone, Copy, Default)]
struct Surroundings {
    is_owner: bool,
    /// Whether it knows of any peer that may hold the bank.
    has_peers: bool,
    /// Whether it has completed a sync since it started.
    has_synced: bool,
    reached: usize,
    reaches_owner: bool,
    /// Those that vanished together, as in a partition.
    cut_off: usize,
    /// Those that vanished alone and without notice.
    lost: usize,
}

impl Surroundings {
    /// Members write to the holders that they reach, so the larger side of a split is taken for the current one. A tie
    /// goes to the side with an owner.
    fn is_stale(self) -> bool {
        let is_alone = self.reached == 0 && self.lost + self.cut_off > 0;
        if !self.is_owner && (is_alone || (self.has_peers && !self.has_synced)) {
            return true;
        }
        let side = self.reached + 1;
        self.cut_off > side || (self.cut_off == side && !self.is_owner && !self.reaches_owner)
    }
}

impl Engine {
    pub(super) fn is_stale(&self, bank: &BankId) -> bool {
        let Some(roster) = self.catalogue.roster(bank) else { return false };
        let info = self.store.banks().into_iter().find(|info| info.id == *bank);
        let is_public = info.is_some_and(|info| info.is_public());
        // A laptop may vanish at any time, and strangers must not be able to discredit a holder by leaving.
        let is_missed = |member: &MemberPresence| {
            let availability = member.profile.as_ref().map(|profile| profile.availability());
            let role = roster.role(&member.id);
            availability != Some(Availability::Intermittent)
                && roster.may_read(&member.id)
                && !role.left
                && !(is_public && role.voice == Voice::Unvouched)
        };
        let members = self.node.members(bank);
        let peers = || self.node.peers().iter().map(|(_, peer)| peer);
        let mut around = Surroundings {
            is_owner: roster.owners().contains(&self.node.id()),
            has_peers: !members.is_empty() || peers().any(|peer| peer.is_named()),
            has_synced: peers().any(|peer| peer.complete_as_of.contains_key(bank)),
            ..Surroundings::default()
        };
        for member in &members {
            match member.contact {
                Contact::Direct | Contact::Indirect => {
                    around.reached += 1;
                    around.reaches_owner |= roster.owners().contains(&member.id);
                }
                Contact::CutOff if is_missed(member) => around.cut_off += 1,
                Contact::Lost if is_missed(member) => around.lost += 1,
                _ => {}
            }
        }
        around.is_stale()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_holder_is_stale_before_its_first_sync_when_alone_and_on_the_smaller_side() {
        let synced = Surroundings { has_peers: true, has_synced: true, ..Surroundings::default() };
        let owner = Surroundings { is_owner: true, ..synced };
        assert!(Surroundings { has_synced: false, ..synced }.is_stale());
        assert!(!Surroundings { has_synced: false, ..owner }.is_stale());

        assert!(Surroundings { lost: 1, ..synced }.is_stale());
        assert!(!Surroundings { lost: 1, ..owner }.is_stale());
        assert!(!Surroundings { lost: 5, reached: 1, ..synced }.is_stale());

        assert!(Surroundings { cut_off: 3, reached: 1, ..owner }.is_stale());
        assert!(Surroundings { cut_off: 2, reached: 1, ..synced }.is_stale());
        assert!(!Surroundings { cut_off: 2, reached: 1, reaches_owner: true, ..synced }.is_stale());
        assert!(!Surroundings { cut_off: 2, reached: 2, ..synced }.is_stale());
    }
}
