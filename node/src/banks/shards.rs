//! Finds the shard of a bank that has a lesson, or that gets a new one.
//!
//! The id of any shard stands for the whole bank, so a run, a token or a hook needs no other kind of id.

use folklore_fixes::tags::{PROPOSES_PREFIX, SUPERSEDES_PREFIX};
use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_store::{
    bank::{BankInfo, Store},
    catalogue::Catalogue,
};

use crate::api::Shard;

/// The shards of one bank, in order. An ordinary bank is its own only shard.
pub(crate) struct Shards {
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
        match banks.iter().find(|info| info.id == *bank && info.shard().is_some()) {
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
        let replaced = lesson.tags.iter().filter_map(|tag| {
            let prefix = tag.strip_prefix(SUPERSEDES_PREFIX).or_else(|| tag.strip_prefix(PROPOSES_PREFIX))?;
            catalogue.find(prefix).ok()
        });
        let known = [lesson.id()].into_iter().chain(replaced).find_map(|id| self.find(catalogue, &id));
        known.unwrap_or_else(|| self.ids[Shard::of_lesson(lesson, self.ids.len()).index() - 1])
    }

    fn find(&self, catalogue: &Catalogue, lesson: &LessonId) -> Option<BankId> {
        let others = self.ids.iter().copied().filter(|shard| *shard != self.named);
        [self.named].into_iter().chain(others).find(|shard| catalogue.standing(lesson, Some(shard)).is_some())
    }
}

/// Whether `name` is that of the whole bank of which `bank` is a shard.
pub(crate) fn is_whole_name(bank: &BankInfo, name: &str) -> bool {
    bank.shard().is_some_and(|shard| shard.bank == name)
}

/// Whether `bank` passes a filter for the bank `only`.
pub(crate) fn is_within(store: &Store, only: Option<BankId>, bank: &BankId) -> bool {
    only.is_none_or(|only| only == *bank || Shards::of(store, &only).contains(bank))
}
