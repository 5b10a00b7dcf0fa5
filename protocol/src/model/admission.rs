//! The admission rule for records from peers, shared by the daemon and the simulator.

use super::{bank::Policy, identity::AuthorId, record::Record, tally::Tally};

impl Policy {
    /// Whether a bank of `owner` accepts `record`: its author must be a writer, and the record must not follow a
    /// revocation. `revoked_after` is [`Tally::revoked_after`] for the record's author.
    pub fn admits(&self, owner: &AuthorId, record: &Record, revoked_after: Option<u64>) -> bool {
        self.may_write(owner, &record.author()) && revoked_after.is_none_or(|last| record.seq() <= last)
    }
}

impl Tally {
    /// Applies [`Policy::admits`] with this tally's owner, policy and revocations.
    pub fn admits(&self, record: &Record) -> bool {
        self.policy().admits(&self.owner, record, self.revoked_after(&record.author()))
    }
}
