//! Tells shards from ordinary banks, and finds the shard that has a lesson or gets a new one.
//!
//! The id of any shard stands for the whole bank, so a run, a token or a hook needs no other kind of id.

use folklore_api::{Shard, ShardedBank};
use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_store::{
    catalogue::Catalogue,
    storage::{
        bank::{BankInfo, Store},
        shard::ShardName,
    },
};

/// `None` unless `bank` is a shard, for a node that has the banks `known`.
///
/// Its name does not decide that, because an ordinary bank may be called `x@1/2`. A member of a sharded bank also has
/// the other shards, with the same owner and salt, if only to query them.
pub fn shard_name<'a>(known: &[BankInfo], bank: &'a BankInfo) -> Option<ShardName<'a>> {
    let name = bank.shard()?;
    let is_sibling = |it: ShardName<'_>| it.bank == name.bank && it.count == name.count && it.index != name.index;
    let related = known.iter().filter(|other| other.owner == bank.owner && other.salt == bank.salt);
    related.filter_map(BankInfo::shard).any(is_sibling).then_some(name)
}

/// All shards of the bank that `bank` is a part of, in order. An ordinary bank is its own only shard.
pub fn all_shards(catalogue: &Catalogue, bank: &BankInfo) -> Vec<BankInfo> {
    let is_shard = bank.shard().is_some() && shard_name(&catalogue.banks(), bank).is_some();
    if is_shard { bank.shards() } else { vec![bank.clone()] }
}

/// The bank of which `bank` is a shard, as clients see it.
pub fn whole_bank(known: &[BankInfo], bank: &BankInfo) -> Option<ShardedBank> {
    let name = shard_name(known, bank)?.bank.to_owned();
    Some(ShardedBank { name, shards: bank.shards().iter().map(|shard| shard.id.to_string()).collect() })
}

/// Each sharded bank among `known`, once.
pub(crate) fn sharded_banks(known: &[BankInfo]) -> Vec<ShardedBank> {
    let first = known.iter().filter(|bank| bank.shard().is_some_and(|name| name.index == 1));
    first.filter_map(|bank| whole_bank(known, bank)).collect()
}

/// The store setting that is not empty while a joined bank's members have not shown whether it is a shard.
pub fn undecided_setting(bank: &BankId) -> String {
    format!("undecided-shard/{bank}")
}

/// The shards of one bank, in order. An ordinary bank is its own only shard.
pub struct Shards {
    /// The shard by which the bank was named.
    named: BankId,
    ids: Vec<BankId>,
    whole_id: BankId,
}

impl Shards {
    pub fn of(store: &Store, bank: &BankId) -> Self {
        Self::among(&store.banks(), bank)
    }

    pub fn among(banks: &[BankInfo], bank: &BankId) -> Self {
        match banks.iter().find(|info| info.id == *bank && shard_name(banks, info).is_some()) {
            Some(info) => {
                let ids = info.shards().iter().map(|shard| shard.id).collect();
                Self { named: *bank, ids, whole_id: info.whole_id() }
            }
            None => Self { named: *bank, ids: vec![*bank], whole_id: *bank },
        }
    }

    pub fn ids(&self) -> &[BankId] {
        &self.ids
    }

    pub fn contains(&self, bank: &BankId) -> bool {
        self.ids.contains(bank)
    }

    /// The filter that searches all shards in the catalogue.
    pub fn whole_id(&self) -> BankId {
        self.whole_id
    }

    /// The shard that has records of a lesson: the named one, unless only another has any.
    pub fn holding(&self, catalogue: &Catalogue, lesson: &LessonId) -> BankId {
        if self.ids.len() == 1 { self.named } else { self.find(catalogue, lesson).unwrap_or(self.named) }
    }

    /// The shard that a lesson is written to. All claims about a lesson and its versions stay in one shard, because
    /// each shard decides alone which version is current.
    pub fn destination(&self, catalogue: &Catalogue, lesson: &Lesson) -> BankId {
        if self.ids.len() == 1 {
            return self.named;
        }
        let replaced = catalogue.named_versions(lesson);
        let known = [lesson.id()].into_iter().chain(replaced).find_map(|id| self.find(catalogue, &id));
        known.unwrap_or_else(|| self.ids[Shard::of_lesson(lesson, self.ids.len()).index() - 1])
    }

    fn find(&self, catalogue: &Catalogue, lesson: &LessonId) -> Option<BankId> {
        let others = self.ids.iter().copied().filter(|shard| *shard != self.named);
        [self.named].into_iter().chain(others).find(|shard| catalogue.standing(lesson, Some(shard)).is_some())
    }
}

/// Whether `name` is that of the whole bank of which `bank` is a shard.
pub fn is_whole_name(known: &[BankInfo], bank: &BankInfo, name: &str) -> bool {
    shard_name(known, bank).is_some_and(|shard| shard.bank == name)
}

/// Whether `bank` passes a filter for the bank `only`.
pub fn is_within(store: &Store, only: Option<BankId>, bank: &BankId) -> bool {
    only.is_none_or(|only| only == *bank || Shards::of(store, &only).contains(bank))
}

#[cfg(test)]
mod tests {
    use folklore_protocol::AuthorId;

    use super::*;

    #[test]
    fn a_bank_is_a_shard_only_beside_another_with_its_owner_salt_name_and_count() {
        let bank = |owner, salt, name| BankInfo::new(AuthorId([owner; 32]), [salt; 16], name);
        let first = bank(1, 1, "x@1/2");
        let is_shard_beside = |other| shard_name(&[first.clone(), other], &first).is_some();
        assert!(is_shard_beside(bank(1, 1, "x@2/2")));
        for other in [bank(2, 1, "x@2/2"), bank(1, 2, "x@2/2"), bank(1, 1, "y@2/2"), bank(1, 1, "x@2/3")] {
            assert!(!is_shard_beside(other));
        }
    }
}
