//! The set of a bank's control records, and the key rotations in it.

use std::{collections::BTreeMap, sync::Arc};

use crate::model::{
    claim::Claim,
    identity::AuthorId,
    record::{Record, RecordId},
    statement::Statement,
};

/// A revocation that keeps every record undoes a removal.
pub(super) const REINSTATED: u64 = u64::MAX;

/// A control record, decoded and verified once.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Control {
    pub record: Record,
    /// `None` for a policy, revocation or rotation.
    pub statement: Option<Statement>,
}

/// A grow-only set of control records, ordered by author, sequence number and id.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ControlLog(BTreeMap<(AuthorId, u64, RecordId), Arc<Control>>);

impl ControlLog {
    /// Adds a record. Returns false if it is a duplicate, a forged join or no control record.
    pub(crate) fn insert(&mut self, record: &Record) -> bool {
        if !record.claim().is_control() || self.contains(record) {
            return false;
        }
        let statement = Statement::of(record.claim());
        if statement.as_ref().is_some_and(|it| !it.is_authentic(&record.bank(), &record.author())) {
            return false;
        }
        let control = Control { record: record.clone(), statement };
        self.0.insert((record.author(), record.seq(), record.id()), Arc::new(control));
        true
    }

    /// Adds all records of `other`. Returns whether any was new.
    pub(crate) fn merge(&mut self, other: Self) -> bool {
        let before = self.0.len();
        self.0.extend(other.0);
        self.0.len() > before
    }

    pub(super) fn contains(&self, record: &Record) -> bool {
        self.0.contains_key(&(record.author(), record.seq(), record.id()))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Control> {
        self.0.values().map(Arc::as_ref)
    }

    fn by(&self, author: AuthorId, through_seq: u64) -> impl Iterator<Item = &Control> {
        let range = (author, 0, RecordId([0; 32]))..=(author, through_seq, RecordId([u8::MAX; 32]));
        self.0.range(range).map(|(_, control)| control.as_ref())
    }

    /// A member's records, oldest first, without those that a key signed after its rotation.
    pub(super) fn of<'a>(&'a self, chain: &[Link]) -> impl Iterator<Item = &'a Control> {
        chain.iter().flat_map(move |link| self.by(link.key, link.last_seq))
    }

    /// The first rotation of `key` that the new key confirmed, with its sequence number. Later ones do not count, so
    /// a key has at most one successor and one predecessor.
    pub(crate) fn successor(&self, key: AuthorId) -> Option<(AuthorId, u64)> {
        self.by(key, u64::MAX).find_map(|control| match control.record.claim() {
            Claim::Rotated { new_author } if self.claimed_predecessor(*new_author) == Some(key) => {
                Some((*new_author, control.record.seq()))
            }
            _ => None,
        })
    }

    fn claimed_predecessor(&self, key: AuthorId) -> Option<AuthorId> {
        self.by(key, u64::MAX).find_map(|control| match control.record.claim() {
            Claim::Succeeds { old_author } => Some(*old_author),
            _ => None,
        })
    }
}

/// One of a member's successive keys.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link {
    pub key: AuthorId,
    /// The sequence number of its rotation; `u64::MAX` for the current key.
    pub last_seq: u64,
}

/// The key chains of the members that rotated.
#[derive(Debug, Clone, Default)]
pub(super) struct Chains(BTreeMap<AuthorId, Arc<[Link]>>);

impl Chains {
    /// Rotations to the `founder`'s key are ignored, as are cycles, which have no first key.
    pub fn new(log: &ControlLog, founder: AuthorId) -> Self {
        let rotating = log.iter().filter(|control| matches!(control.record.claim(), Claim::Rotated { .. }));
        let successors: BTreeMap<AuthorId, (AuthorId, u64)> = rotating
            .filter_map(|control| Some((control.record.author(), log.successor(control.record.author())?)))
            .filter(|(_, (new, _))| *new != founder)
            .collect();
        let mut first_keys = successors.clone();
        for (new, _) in successors.values() {
            first_keys.remove(new);
        }
        let mut chains = BTreeMap::new();
        for first in first_keys.into_keys() {
            let keys = std::iter::successors(Some(first), |key| Some(successors.get(key)?.0));
            let link = |key| Link { key, last_seq: successors.get(&key).map_or(u64::MAX, |(_, seq)| *seq) };
            let chain: Arc<[Link]> = keys.map(link).collect();
            chains.extend(chain.iter().map(|link| (link.key, Arc::clone(&chain))));
        }
        Self(chains)
    }

    /// All keys of the member that has `key`, oldest first.
    pub fn of(&self, key: AuthorId) -> Arc<[Link]> {
        self.0.get(&key).cloned().unwrap_or_else(|| Arc::from([Link { key, last_seq: u64::MAX }]))
    }

    pub fn current_key(&self, key: AuthorId) -> AuthorId {
        self.0.get(&key).and_then(|chain| chain.last()).map_or(key, |link| link.key)
    }
}
