//! Whose decisions count, also after their author has stopped curating.
//!
//! An owner's term has a last record, so the decisions from within that term stay. A key in the policy's list of
//! curators has no such boundary, so its pins and approvals end when it is taken off the list. Its undos stay, because
//! a change of the list must not release a lesson again.

use std::collections::{BTreeMap, BTreeSet};

use super::Roster;
use crate::model::{claim::Claim, identity::AuthorId, record::Record, statement::Statement};

/// A bank's present and former curators. Members are identified by their current key.
pub struct Curators<'a> {
    roster: &'a Roster,
    /// Each owner's terms, numbered by the resignations before them.
    terms: BTreeSet<(AuthorId, u32)>,
    /// The members that any policy has listed as curators.
    ever_listed: BTreeSet<AuthorId>,
    /// The sequence numbers of each key's resignations.
    resignations: BTreeMap<AuthorId, Vec<u64>>,
    /// The key that each rotated key replaced.
    predecessors: BTreeMap<AuthorId, AuthorId>,
}

impl<'a> Curators<'a> {
    /// Reads the roster's control records once.
    pub fn new(roster: &'a Roster) -> Self {
        let member = |key: &AuthorId| roster.role(key).current_key;
        let mut curators = Self {
            roster,
            terms: BTreeSet::from([(member(&roster.founder), 0)]),
            ever_listed: BTreeSet::new(),
            resignations: BTreeMap::new(),
            predecessors: BTreeMap::new(),
        };
        for record in roster.records().filter(|record| roster.admits(record).is_ok()) {
            let author = record.author();
            match (Statement::of(record.claim()), record.claim()) {
                (Some(Statement::OwnerNamed { member: key, term }), _) => {
                    curators.terms.insert((member(&key), term));
                }
                (Some(Statement::Resigned), _) => curators.resignations.entry(author).or_default().push(record.seq()),
                (_, Claim::Policy(policy)) => curators.ever_listed.extend(policy.curators.iter().map(member)),
                (_, Claim::Succeeds { old_author }) if member(old_author) == member(&author) => {
                    curators.predecessors.entry(author).or_insert(*old_author);
                }
                _ => {}
            }
        }
        curators
    }

    /// Whether a pin or an approval counts.
    pub fn may_grant(&self, record: &Record) -> bool {
        self.roster.admits(record).is_ok() && (self.roster.role(&record.author()).curator || self.is_in_term(record))
    }

    /// Whether the record was signed during a term as an owner.
    pub fn is_by_owner(&self, record: &Record) -> bool {
        self.roster.admits(record).is_ok() && self.is_in_term(record)
    }

    /// Whether an undo counts.
    pub fn may_undo(&self, record: &Record) -> bool {
        let member = self.roster.role(&record.author()).current_key;
        self.may_grant(record) || (self.roster.admits(record).is_ok() && self.ever_listed.contains(&member))
    }

    fn is_in_term(&self, record: &Record) -> bool {
        let author = record.author();
        let role = self.roster.role(&author);
        let resignations = |key: &AuthorId| self.resignations.get(key).map_or(&[][..], Vec::as_slice);
        let mut term = resignations(&author).iter().filter(|seq| **seq < record.seq()).count();
        let mut key = author;
        let mut visited = BTreeSet::from([key]);
        while key != role.first_key
            && let Some(earlier) = self.predecessors.get(&key)
            && visited.insert(*earlier)
        {
            term += resignations(earlier).len();
            key = *earlier;
        }
        u32::try_from(term).is_ok_and(|term| self.terms.contains(&(role.current_key, term)))
    }
}
