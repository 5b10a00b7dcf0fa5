//! Credentials: the control records that prove one key's membership to a node that lacks them.

use std::collections::BTreeSet;

use super::{Roster, log::Control, rules::policy_keys};
use crate::model::{
    claim::Claim,
    identity::AuthorId,
    record::Record,
    statement::{InvitationId, Statement},
};

fn is_rotation(control: &Control) -> bool {
    matches!(control.record.claim(), Claim::Rotated { .. } | Claim::Succeeds { .. })
}

impl Roster {
    /// The invitations that the member with `key` redeemed or tried to redeem.
    pub(super) fn invitations_of(&self, key: &AuthorId) -> BTreeSet<InvitationId> {
        let joined = |control: &Control| match control.statement {
            Some(Statement::Joined { invitation, .. }) => Some(invitation),
            _ => None,
        };
        self.log.of(&self.chains.of(*key)).filter_map(joined).chain(self.role(key).invitation).collect()
    }

    /// The records that a ticket must carry to prove an invitation: its terms, and that their author is an owner.
    pub fn invitation_records(&self, id: &InvitationId) -> Vec<Record> {
        let is_terms = |it: &&Control| matches!(&it.statement, Some(Statement::Invited(terms)) if terms.id == *id);
        self.with_authority(self.decisions().filter(is_terms).collect())
    }

    /// The records from which the role of `key` follows.
    pub(crate) fn credentials(&self, key: &AuthorId) -> Vec<Record> {
        let member = self.chains.of(*key);
        let is_member = |key: &AuthorId| member.iter().any(|link| link.key == *key);
        let invitations = self.invitations_of(key);
        let policy =
            self.decisions().filter(|it| matches!(it.record.claim(), Claim::Policy(it) if it == self.policy()));
        let policy = policy.last().filter(|_| policy_keys(self.policy()).flatten().any(is_member));
        let is_relevant = |control: &&Control| match &control.statement {
            Some(Statement::Invited(terms)) => invitations.contains(&terms.id),
            Some(Statement::Admitted { member, .. }) => is_member(member),
            _ => false,
        };
        let mut records = self.with_authority(self.decisions().filter(is_relevant).chain(policy).collect());
        for control in self.log.of(&member) {
            let is_join = matches!(control.statement, Some(Statement::Joined { .. }));
            if (is_join || is_rotation(control)) && !records.contains(&control.record) {
                records.push(control.record.clone());
            }
        }
        records
    }

    fn decisions(&self) -> impl Iterator<Item = &Control> {
        self.log.iter().filter(|control| self.rules.owners.decided(&control.record.id()))
    }

    /// Decisions, after the records that show that owners made them.
    ///
    /// The founder's decisions need only its key rotations, so nodes that know of no further owners can check them.
    fn with_authority(&self, decisions: Vec<&Control>) -> Vec<Record> {
        let is_founders = |control: &Control| self.chains.current_key(control.record.author()) == self.rules.founder;
        let has_other_author = !decisions.iter().all(|control| is_founders(control));
        let is_proof = |control: &&Control| match &control.statement {
            Some(Statement::OwnerNamed { .. } | Statement::Resigned) => has_other_author,
            _ => is_rotation(control) && (has_other_author || is_founders(control)),
        };
        let of_owners = self.rules.owners.all.iter().map(|owner| self.chains.of(*owner)).collect::<Vec<_>>();
        let proof = of_owners.iter().flat_map(|chain| self.log.of(chain)).filter(is_proof);
        proof.chain(decisions).map(|control| control.record.clone()).collect()
    }

    /// Drops what gives a non-reader no access: enrolments, which any key can sign, and joins whose invitation cannot be
    /// redeemed at `now_ms`, whatever date they bear.
    pub(crate) fn drop_invalid_credentials(&self, presented: &mut Vec<Record>, now_ms: u64) {
        presented.retain(|record| !matches!(Statement::of(record.claim()), Some(Statement::Enrolled { .. })));
        let joined = |record: &Record| match Statement::of(record.claim()) {
            Some(Statement::Joined { invitation, .. }) => Some(invitation),
            _ => None,
        };
        let before = self.with(presented.iter().filter(|record| joined(record).is_none()));
        let is_open = |id| before.invitation(&id).is_some_and(|state| state.check_redeemable(now_ms).is_ok());
        presented.retain(|record| joined(record).is_none_or(is_open));
    }
}
