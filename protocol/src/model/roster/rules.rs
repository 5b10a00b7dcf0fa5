//! Evaluates a control log: first the owners' decisions, then the joins, then each key's role.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    log::{Chains, Control, ControlLog, Link, REINSTATED},
    owners::Owners,
    role::{Denial, InvitationState, Role, Status, Voice},
};
use crate::model::{
    bank::{Access, Policy},
    claim::Claim,
    identity::AuthorId,
    statement::{InvitationId, Statement},
};

/// The reason of a removal that keeps the member's results. Stored, so never reword it.
pub(super) const RETIREMENT: &str = "retired";

/// One way in which a member entered. Of several, the greatest applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Grant {
    writes: bool,
    invitation: Option<InvitationId>,
}

/// The decisions in force. Members are identified by their current key.
#[derive(Debug, Clone)]
pub(super) struct Rules {
    /// The founder's current key.
    pub founder: AuthorId,
    pub owners: Owners,
    pub policy: Policy,
    pub closed: bool,
    pub unvouched_quota: Option<u32>,
    pub invitations: BTreeMap<InvitationId, InvitationState>,
    /// The last valid sequence number of each revoked key.
    pub revoked: BTreeMap<AuthorId, u64>,
    /// The keys whose latest revocation was a [`RETIREMENT`].
    retired: BTreeSet<AuthorId>,
    /// The number of the owner's `Admitted` records.
    pub admissions: u32,
    pub enrols: bool,
    /// The latest name of each member that enrolled.
    pub names: BTreeMap<AuthorId, String>,
    grants: BTreeMap<AuthorId, BTreeSet<Grant>>,
    refusals: BTreeMap<AuthorId, (InvitationId, Denial)>,
    left: BTreeSet<AuthorId>,
}

impl Rules {
    pub fn new(log: &ControlLog, chains: &Chains, founder: AuthorId) -> Self {
        let (owners, decisions) = Owners::new(log, chains, founder);
        let mut rules = Self {
            founder: chains.current_key(founder),
            owners,
            policy: Policy::default(),
            closed: false,
            unvouched_quota: None,
            invitations: BTreeMap::new(),
            revoked: BTreeMap::new(),
            retired: BTreeSet::new(),
            admissions: 0,
            enrols: false,
            names: BTreeMap::new(),
            grants: BTreeMap::new(),
            refusals: BTreeMap::new(),
            left: BTreeSet::new(),
        };
        decisions.iter().for_each(|control| rules.define(control));
        // These statements refer to the definitions, whose sequence numbers may be higher after a restore.
        decisions.iter().filter_map(|control| control.statement.as_ref()).for_each(|it| rules.decide(it, chains));
        // A former owner stays a member.
        for member in rules.owners.all.clone() {
            rules.grant(member, None);
        }
        rules.apply_member_statements(log, chains);
        rules
    }

    fn define(&mut self, control: &Control) {
        match (&control.statement, control.record.claim()) {
            (None, Claim::Policy(policy)) => self.policy = policy.clone(),
            (None, Claim::Revoked { author, keep_through_seq: REINSTATED, .. }) => {
                self.revoked.remove(author);
            }
            (None, Claim::Revoked { author, keep_through_seq, reason }) => {
                self.revoked.insert(*author, *keep_through_seq);
                if reason == RETIREMENT {
                    self.retired.insert(*author);
                } else {
                    self.retired.remove(author);
                }
            }
            (Some(Statement::Invited(terms)), _) => {
                let state = InvitationState { terms: terms.clone(), revoked: false, members: Vec::new() };
                self.invitations.insert(terms.id, state);
            }
            (Some(Statement::Admitted { .. }), _) => self.admissions += 1,
            (Some(Statement::EnrolmentOpened), _) => self.enrols = true,
            (Some(Statement::UnvouchedQuota(records)), _) => self.unvouched_quota = Some(*records),
            _ => {}
        }
    }

    fn decide(&mut self, statement: &Statement, chains: &Chains) {
        match statement {
            Statement::InvitationRevoked(id) => {
                self.invitations.entry(*id).and_modify(|state| state.revoked = true);
            }
            Statement::Admitted { member, invitation } => self.grant(chains.current_key(*member), *invitation),
            Statement::Closed { admissions } => self.closed |= self.admissions >= *admissions,
            Statement::Opened => self.closed = false,
            _ => {}
        }
    }

    fn apply_member_statements(&mut self, log: &ControlLog, chains: &Chains) {
        let members: BTreeSet<_> = log.iter().map(|control| chains.current_key(control.record.author())).collect();
        let mut joins = BTreeSet::new();
        for member in members {
            for Control { record, statement } in log.of(&chains.of(member)) {
                match statement {
                    Some(Statement::Joined { invitation, .. }) => {
                        joins.insert((record.fields().at_ms, record.id(), member, *invitation))
                    }
                    Some(Statement::Enrolled { name }) if self.enrols => {
                        self.grant(member, None);
                        self.names.insert(member, name.clone()).is_none()
                    }
                    Some(Statement::Left) => self.left.insert(member),
                    Some(Statement::Returned) => self.left.remove(&member),
                    _ => false,
                };
            }
        }
        // A joiner can lie about the date, so the member that lets it in also checks its own clock.
        for (at_ms, _, member, id) in joins {
            match self.invitations.get(&id).map(|state| state.check_redeemable(at_ms)) {
                Some(Ok(())) => self.grant(member, Some(id)),
                Some(Err(denial)) => {
                    self.refusals.insert(member, (id, denial));
                }
                None => {}
            }
        }
    }

    fn grant(&mut self, member: AuthorId, invitation: Option<InvitationId>) {
        let state = invitation.and_then(|id| self.invitations.get_mut(&id));
        if invitation.is_some() && state.is_none() {
            return;
        }
        let writes = state.as_ref().is_none_or(|state| !state.terms.read_only);
        if self.grants.entry(member).or_default().insert(Grant { writes, invitation })
            && let Some(state) = state
        {
            state.members.push(member);
        }
    }

    /// The keys that the owner's decisions name.
    pub fn named_keys(&self) -> impl Iterator<Item = &AuthorId> {
        policy_keys(&self.policy).flatten().chain(self.revoked.keys()).chain(self.grants.keys())
    }

    /// The role of a member's current key, before removals. `chain` has all its keys.
    pub fn member_role(&self, key: AuthorId, chain: &[Link]) -> Role {
        let policy = &self.policy;
        let among = |keys: &[AuthorId]| chain.iter().any(|link| keys.binary_search(&link.key).is_ok());
        let is_owner = self.owners.sitting.contains(&key);
        let allowed = |access: &Access| is_owner || *access == Access::Anyone || among(listed(access));
        let grant = self.grants.get(&key).and_then(BTreeSet::last);
        let is_named = policy_keys(policy).any(among);
        let (status, invitation) = match (grant, self.refusals.get(&key)) {
            _ if is_owner => (Status::Owner, None),
            (Some(grant), _) => (Status::Member, grant.invitation),
            _ if is_named => (Status::Member, None),
            (None, Some((id, denial))) => (Status::Refused(*denial), Some(*id)),
            (None, None) => (if self.closed { Status::Stranger } else { Status::Guest }, None),
        };
        let first_key = chain.first().map_or(key, |link| link.key);
        let curator = is_owner || among(&policy.curators);
        let is_listed_writer = among(listed(&policy.writers));
        let voice = match (policy.principals.iter().position(|it| among(&it.authors)), invitation) {
            _ if is_owner && key == self.founder => Voice::Owner,
            (Some(index), _) => Voice::Principal(index as u16),
            (None, Some(id)) if !curator => Voice::Invitation(id),
            _ if among(&policy.curators) || is_listed_writer => Voice::Key(first_key),
            // The machines of a further owner still share a vote.
            _ => match self.names.get(&key) {
                Some(name) => Voice::Name(blake3::hash(name.as_bytes()).into()),
                None if is_owner => Voice::Key(first_key),
                None => Voice::Unvouched,
            },
        };
        let writes = status.check().and(match grant {
            _ if !allowed(&policy.writers) => Err(Denial::NotWriter),
            Some(Grant { writes: false, .. }) if !curator && !is_listed_writer => Err(Denial::ReadOnly),
            _ => Ok(()),
        });
        Role {
            status,
            voice,
            invitation,
            curator,
            left: self.left.contains(&key),
            first_key,
            current_key: key,
            generation: 0,
            owned_through: 0,
            counts_through: if writes.is_ok() { u64::MAX } else { 0 },
            counts_results: writes.is_ok(),
            reads: status.check().is_ok() && allowed(&policy.readers),
            writes,
        }
    }

    /// The role of each key of a member. Revoking any of them removes the member.
    pub fn key_roles<'a>(&'a self, current: AuthorId, chain: &'a [Link]) -> impl Iterator<Item = (AuthorId, Role)> {
        let member = self.member_role(current, chain);
        let removed = member.status != Status::Owner && chain.iter().any(|link| self.revoked.contains_key(&link.key));
        let is_voided = |link: &Link| self.revoked.contains_key(&link.key) && !self.retired.contains(&link.key);
        let counts_results = if removed { !chain.iter().any(is_voided) } else { member.counts_results };
        let is_writer = chain.iter().any(|link| self.policy.writers.allows(&link.key));
        chain.iter().enumerate().map(move |(generation, link)| {
            let ended = |status: Status, through: u64| {
                let counts_through = through.min(link.last_seq);
                Role { status, generation, counts_through, reads: false, writes: status.check(), ..member }
            };
            let role = if removed {
                ended(Status::Removed, self.revoked.get(&link.key).copied().filter(|_| is_writer).unwrap_or(0))
            } else if link.key != current {
                ended(Status::Retired, member.counts_through)
            } else {
                Role { generation, ..member }
            };
            (link.key, Role { owned_through: self.owners.term_end(&link.key), counts_results, ..role })
        })
    }
}

fn listed(access: &Access) -> &[AuthorId] {
    match access {
        Access::Anyone => &[],
        Access::Listed(keys) => keys,
    }
}

/// The sorted key lists of a policy.
pub(super) fn policy_keys(policy: &Policy) -> impl Iterator<Item = &[AuthorId]> {
    let principals = policy.principals.iter().map(|principal| principal.authors.as_slice());
    [listed(&policy.readers), listed(&policy.writers), &policy.curators].into_iter().chain(principals)
}
