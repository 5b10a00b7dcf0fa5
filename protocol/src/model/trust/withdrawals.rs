//! What the withdrawals of a lesson say about it for all of its authors: that it is overruled, replaced or over.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    assessment::{Viewer, VoteKind},
    ballot::{BallotEntry, LessonClaims, Reason},
};
use crate::model::{
    identity::AuthorId,
    lesson::LessonId,
    roster::{Role, Roster},
};

#[derive(Default)]
pub(super) struct Withdrawals {
    /// A curator withdrew the lesson, for whatever reason.
    pub is_overruled: bool,
    /// A curator withdrew it without naming a successor.
    pub is_removed_by_curator: bool,
    /// A member saw that the temporary state which it describes has ended.
    pub has_ended: bool,
    pub successors: BTreeSet<LessonId>,
}

impl Withdrawals {
    pub fn of(claims: &LessonClaims, roster: &Roster, viewer: &Viewer) -> Self {
        if !claims.has_withdrawal() {
            return Self::default();
        }
        let mut teachings = claims.teachings(roster);
        teachings.retain(|(entry, role)| entry.seq <= role.counts_through);
        let mut authors = BTreeSet::new();
        // Teaching a lesson takes back all of that member's earlier withdrawals.
        let mut in_force: BTreeMap<AuthorId, Vec<(&BallotEntry, Role)>> = BTreeMap::new();
        for (entry, role) in teachings {
            if entry.kind == VoteKind::Taught {
                authors.insert(role.current_key);
                in_force.remove(&role.current_key);
            } else {
                in_force.entry(role.current_key).or_default().push((entry, role));
            }
        }
        let mut all = Self::default();
        for (entry, role) in in_force.into_values().flatten() {
            let is_by_curator = role.curates_at(entry.seq);
            let is_entitled = is_by_curator || roster.may_replace(&role, viewer.is_public);
            all.is_overruled |= is_by_curator;
            match entry.reason {
                Reason::Replaced(successor) => {
                    if is_entitled || (authors.len() == 1 && authors.contains(&role.current_key)) {
                        all.successors.insert(successor);
                    }
                }
                Reason::Ended => all.has_ended |= is_entitled && viewer.is_temporary,
                Reason::Erasure | Reason::Other => all.is_removed_by_curator |= is_by_curator,
            }
        }
        all
    }
}
