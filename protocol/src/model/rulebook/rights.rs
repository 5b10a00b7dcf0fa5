//! What a revision's author was entitled to.

use super::revision::{Maker, Signed};
use crate::model::{
    approval::ApprovalPolicy,
    identity::AuthorId,
    record::Record,
    roster::{Curators, Roster},
};

/// The parts of a bank's state that decide whose changes count.
pub(super) struct Authority<'a> {
    pub roster: &'a Roster,
    pub curators: &'a Curators<'a>,
    pub approval: &'a ApprovalPolicy,
    pub is_public: bool,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Rights {
    /// The author's current key.
    pub member: AuthorId,
    /// Orders one member's revisions.
    pub rank: (usize, u64),
    pub is_curator: bool,
    /// Whether its versions replace those of other members.
    pub may_replace: bool,
    pub needs_approval: bool,
}

impl Authority<'_> {
    /// `None` if the revision does not count at all.
    pub fn rights(&self, Signed { revision, record }: &Signed) -> Option<Rights> {
        let (member, rank) = self.member(record)?;
        let role = self.roster.role(&record.author());
        let is_curator = self.curators.may_grant(record);
        Some(Rights {
            member,
            rank,
            is_curator,
            may_replace: is_curator || self.roster.may_replace(&role, self.is_public),
            needs_approval: self.approval.covers(record) && !(is_curator && revision.maker == Maker::Person),
        })
    }

    /// The current key of a record's author and the record's rank, if the record counts.
    pub fn member(&self, record: &Record) -> Option<(AuthorId, (usize, u64))> {
        let role = self.roster.role(&record.author());
        self.roster.admits(record).is_ok().then_some((role.current_key, (role.generation, record.seq())))
    }
}
