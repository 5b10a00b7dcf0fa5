//! The owner's operations that take several claims.

use std::collections::BTreeSet;

use super::{Roster, Status, log::REINSTATED, owners::resignations, rules::RETIREMENT};
use crate::model::{
    canonical::{Lines, normalise, shorten},
    claim::{Claim, MAX_REASON_BYTES},
    identity::AuthorId,
    statement::{InvitationId, Statement},
};

/// A change of membership, for the owner to sign.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    /// To be written as one batch. Empty if there is nothing to change.
    pub claims: Vec<Claim>,
    /// The members that keep their access although their ticket stops working.
    pub kept: Vec<AuthorId>,
    /// Whether the change closes the bank.
    pub closes: bool,
}

impl Roster {
    /// Closes the bank to new keys without an invitation. The guests among `known` become members.
    pub fn close(&self, known: &[AuthorId]) -> Change {
        self.end_tickets(&BTreeSet::new(), Some(known), None)
    }

    /// Revokes an invitation and keeps the members that are known to have redeemed it.
    pub fn revoke_invitation(&self, id: &InvitationId) -> Change {
        self.end_tickets(&[*id].into(), None, None)
    }

    /// Removes the member that has `key` and revokes the invitations that it redeemed. The most senior owner cannot be removed.
    ///
    /// `keep_through` gives the last sequence number that still counts for each of the member's keys. With `close`, the
    /// bank is also [closed](Roster::close), without which the member can return under a new key.
    pub fn remove(
        &self,
        key: &AuthorId,
        reason: &str,
        keep_through: impl Fn(&AuthorId) -> u64,
        close: Option<&[AuthorId]>,
    ) -> Change {
        let member = self.chains.current_key(*key);
        if member == self.owner() {
            return Change::default();
        }
        let mut change = self.end_tickets(&self.invitations_of(key), close, Some(member));
        // First, so that a peer that receives them in order relays none of the rest to the member.
        change.claims.splice(..0, self.remove_keeping_tickets(key, reason, keep_through).claims);
        change
    }

    /// Like [`Roster::remove`], but every ticket stays valid, so the member's machine can return under a new key.
    pub fn remove_keeping_tickets(
        &self,
        key: &AuthorId,
        reason: &str,
        keep_through: impl Fn(&AuthorId) -> u64,
    ) -> Change {
        if self.chains.current_key(*key) == self.owner() {
            return Change::default();
        }
        let chain = self.chains.of(*key);
        let reason = shorten(&normalise(reason, Lines::Many), MAX_REASON_BYTES);
        let revocations = chain.iter().map(|link| Claim::Revoked {
            author: link.key,
            keep_through_seq: keep_through(&link.key).min(self.role(&link.key).counts_through).min(REINSTATED - 1),
            reason: reason.clone(),
        });
        Change { claims: revocations.collect(), ..Change::default() }
    }

    /// Like [`Roster::remove_keeping_tickets`], for a machine that is gone. The results that it has published go on
    /// counting, unless they are void already.
    pub fn retire(&self, key: &AuthorId, keep_through: impl Fn(&AuthorId) -> u64) -> Change {
        let reason = if self.role(key).counts_results { RETIREMENT } else { "" };
        self.remove_keeping_tickets(key, reason, keep_through)
    }

    /// Makes `key` a member without a ticket, undoing any removal.
    pub fn admit(&self, key: &AuthorId) -> Change {
        let chain = self.chains.of(*key);
        let revoked = chain.iter().map(|link| link.key).filter(|key| self.revoked_after(key).is_some());
        let undo = revoked.map(|author| Claim::Revoked { author, keep_through_seq: REINSTATED, reason: String::new() });
        let admitted = Statement::Admitted { member: *key, invitation: self.role(key).invitation };
        Change { claims: undo.chain([admitted.to_claim()]).collect(), ..Change::default() }
    }

    /// Makes the members with these keys owners too.
    pub fn name_owners(&self, keys: &[AuthorId]) -> Change {
        let named = |key: &AuthorId| {
            Statement::OwnerNamed { member: *key, term: resignations(&self.log, &self.chains.of(*key)) }.to_claim()
        };
        let new = keys.iter().filter(|key| self.role(key).status != Status::Owner);
        Change { claims: new.map(named).collect(), ..Change::default() }
    }

    /// The claim to sign before a change, so that it overrides the other owners' decisions that this roster has. `None`
    /// while the bank has only ever had its founder.
    pub fn next_round(&self) -> Option<Claim> {
        let owners = &self.rules.owners;
        (owners.all.len() > 1).then(|| Statement::Round(owners.round.saturating_add(1)).to_claim())
    }

    /// Revokes `invitations` and optionally closes the bank, keeping everyone but `except`.
    fn end_tickets(
        &self,
        invitations: &BTreeSet<InvitationId>,
        close: Option<&[AuthorId]>,
        except: Option<AuthorId>,
    ) -> Change {
        let (mut kept, mut endings) = (BTreeSet::new(), Vec::new());
        for state in invitations.iter().filter_map(|id| self.invitation(id)).filter(|state| !state.revoked) {
            kept.extend(state.members.iter().map(|member| (*member, Some(state.terms.id))));
            endings.push(Statement::InvitationRevoked(state.terms.id));
        }
        let close = close.filter(|_| !self.is_closed());
        if let Some(known) = close {
            let members = known.iter().chain(self.roles.keys()).map(|key| self.role(&self.chains.current_key(*key)));
            // Includes keys that the policy names, which must not lose access when a list is lifted.
            let uninvited = |role: &super::Role| role.invitation.is_none() && role.status != Status::Owner;
            kept.extend(members.filter(uninvited).map(|role| (role.current_key, None)));
        }
        kept.retain(|(member, _)| Some(*member) != except && self.role(member).status != Status::Removed);
        endings.extend(close.map(|_| Statement::Closed { admissions: self.rules.admissions + kept.len() as u32 }));
        let admitted = kept.iter().map(|&(member, invitation)| Statement::Admitted { member, invitation });
        let claims = admitted.chain(endings).map(|statement| statement.to_claim()).collect();
        let mut kept: Vec<AuthorId> = kept.into_iter().map(|(member, _)| member).collect();
        kept.dedup();
        Change { claims, kept, closes: close.is_some() }
    }
}
