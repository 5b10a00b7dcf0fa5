//! Who may read and write a bank, as a pure function of its control records.
//!
//! Nodes converge because a record that [`Roster::admits`] rejects has no effect on a node that stored it earlier, and
//! declined records are fetched again whenever the roster changes.

mod change;
mod credentials;
mod curators;
mod digest;
mod log;
mod owners;
mod role;
mod rules;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::OnceLock,
};

pub use self::{
    change::Change,
    curators::Curators,
    role::{Denial, InvitationState, Role, Status, Voice},
};
pub(crate) use self::{digest::ROSTER_BUCKETS, log::ControlLog};
use self::{log::Chains, rules::Rules};
use super::{
    bank::Policy,
    claim::Claim,
    extension::Extension,
    identity::AuthorId,
    record::{Record, RecordId},
    statement::{InvitationId, Statement},
};

/// Records that the unvouched authors of a public bank may store together, unless the owner sets a quota.
const PUBLIC_UNVOUCHED_QUOTA: u32 = 100_000;

/// A bank's policy, invitations and members. Immutable.
#[derive(Debug, Clone)]
pub struct Roster {
    /// The owner's first key, which is part of the bank id.
    founder: AuthorId,
    log: ControlLog,
    chains: Chains,
    rules: Rules,
    roles: BTreeMap<AuthorId, Role>,
    buckets: OnceLock<Vec<u64>>,
}

impl Roster {
    /// The roster of a bank without control records: open to every key that knows its id.
    pub fn new(owner: AuthorId) -> Self {
        Self::evaluate(owner, ControlLog::default())
    }

    pub(crate) fn evaluate(founder: AuthorId, log: ControlLog) -> Self {
        let chains = Chains::new(&log, founder);
        let rules = Rules::new(&log, &chains, founder);
        let keys = log.iter().map(|control| control.record.author()).chain(rules.named_keys().copied());
        let mut roles = BTreeMap::new();
        for member in keys.map(|key| chains.current_key(key)).collect::<BTreeSet<_>>() {
            roles.extend(rules.key_roles(member, &chains.of(member)));
        }
        Self { founder, log, chains, rules, roles, buckets: OnceLock::new() }
    }

    /// The roster after adding `records` of the same bank. Takes time linear in the number of all control records.
    pub fn with<'a>(&self, records: impl IntoIterator<Item = &'a Record>) -> Self {
        let mut log = self.log.clone();
        for record in records {
            log.insert(record);
        }
        Self::evaluate(self.founder, log)
    }

    /// The control records, by author and sequence number.
    pub fn records(&self) -> impl Iterator<Item = &Record> {
        self.log.iter().map(|control| &control.record)
    }

    /// The current key of the most senior owner. That is the founder until it hands the bank over.
    pub fn owner(&self) -> AuthorId {
        self.owners().first().copied().unwrap_or(self.rules.founder)
    }

    /// The current keys of all owners, the most senior first. An owner can remove only those after it.
    pub fn owners(&self) -> &[AuthorId] {
        &self.rules.owners.sitting
    }

    /// Whether the member that has `key` is or was an owner.
    pub(crate) fn has_been_owner(&self, key: &AuthorId) -> bool {
        self.rules.owners.all.contains(&self.chains.current_key(*key))
    }

    /// Whether two members enrolled under one name, and so are taken for one person's machines.
    pub fn share_name(&self, one: &AuthorId, other: &AuthorId) -> bool {
        self.name(one).is_some_and(|name| self.name(other) == Some(name))
    }

    /// The owner's latest policy, or the default.
    pub fn policy(&self) -> &Policy {
        &self.rules.policy
    }

    /// Whether knowing the bank id is no longer enough for access.
    pub fn is_closed(&self) -> bool {
        self.rules.closed
    }

    /// Whether keys may [enrol](Statement::Enrolled) themselves.
    pub fn allows_enrolment(&self) -> bool {
        self.rules.enrols
    }

    /// The name under which the member that has `key` enrolled.
    pub fn name(&self, key: &AuthorId) -> Option<&str> {
        self.rules.names.get(&self.chains.current_key(*key)).map(String::as_str)
    }

    /// The limit on the records of all unvouched authors together. A private bank has none by default.
    pub fn unvouched_quota(&self, public: bool) -> Option<u32> {
        self.rules.unvouched_quota.or(public.then_some(PUBLIC_UNVOUCHED_QUOTA))
    }

    /// The role of any key.
    pub fn role(&self, key: &AuthorId) -> Role {
        self.roles.get(key).copied().unwrap_or_else(|| self.rules.member_role(*key, &[]))
    }

    /// Whether a member's corrections replace the lessons of others without a curator's endorsement.
    pub(crate) fn may_replace(&self, role: &Role, is_public: bool) -> bool {
        let is_trusted = !is_public || role.voice != Voice::Unvouched;
        role.curator || (is_trusted && !self.policy().endorsed_only)
    }

    /// The keys that control records name, ascending. Most guests are not among them.
    pub fn roles(&self) -> impl Iterator<Item = (&AuthorId, &Role)> {
        self.roles.iter()
    }

    /// All invitations, ascending by id.
    pub fn invitations(&self) -> impl Iterator<Item = &InvitationState> {
        self.rules.invitations.values()
    }

    /// One invitation.
    pub fn invitation(&self, id: &InvitationId) -> Option<&InvitationState> {
        self.rules.invitations.get(id)
    }

    pub(crate) fn revoked_after(&self, key: &AuthorId) -> Option<u64> {
        self.rules.revoked.get(key).copied()
    }

    /// Whether `key` may exchange messages about the bank.
    pub fn may_read(&self, key: &AuthorId) -> bool {
        self.role(key).reads
    }

    /// Whether new claims of `key` about lessons count.
    pub fn may_write(&self, key: &AuthorId) -> bool {
        self.check_write(key).is_ok()
    }

    /// Like [`Roster::may_write`], with the reason.
    pub fn check_write(&self, key: &AuthorId) -> Result<(), Denial> {
        self.role(key).writes
    }

    /// Checks that `author` may make `claim` now.
    pub fn check_claim(&self, author: &AuthorId, claim: &Claim) -> Result<(), Denial> {
        self.check(author, u64::MAX, None, claim)
    }

    /// Checks that the bank accepts a record, quotas aside.
    pub fn admits(&self, record: &Record) -> Result<(), Denial> {
        let author = record.author();
        let is_forged = |statement: Statement| !statement.is_authentic(&record.bank(), &author);
        if !self.log.contains(record) && Statement::of(record.claim()).is_some_and(is_forged) {
            return Err(Denial::UnknownInvitation);
        }
        self.check(&author, record.seq(), Some(record.id()), record.claim())
    }

    fn check(&self, author: &AuthorId, seq: u64, id: Option<RecordId>, claim: &Claim) -> Result<(), Denial> {
        let role = self.role(author);
        let counts = if seq <= role.counts_through { Ok(()) } else { role.writes };
        match (Statement::of(claim), claim) {
            // These determine their author's role, so accepting them must not depend on that role.
            (Some(Statement::Left | Statement::Returned | Statement::Resigned), _)
            | (_, Claim::Rotated { .. } | Claim::Succeeds { .. }) => Ok(()),
            (Some(Statement::Joined { invitation, .. }), _) => {
                self.invitation(&invitation).map(drop).ok_or(Denial::UnknownInvitation)
            }
            (Some(Statement::Enrolled { .. }), _) => self.rules.enrols.then_some(()).ok_or(Denial::NotMember),
            // A decision outlasts its author's term.
            _ if id.is_some_and(|id| self.rules.owners.decided(&id)) => Ok(()),
            _ if claim.is_control() && !self.owners().contains(&role.current_key) => Err(Denial::NotOwner),
            (None, _) if Extension::of(claim).is_some_and(|unknown| unknown.critical) => Err(Denial::Unsupported),
            _ => counts,
        }
    }
}
