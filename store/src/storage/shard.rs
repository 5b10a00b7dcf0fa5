//! The names that make several banks the shards of one.
//!
//! Shards have the same owner and salt, and are called `NAME@1/N` to `NAME@N/N`. Each one therefore reveals the others,
//! and nothing else has to be stored or agreed on. To earlier releases they are ordinary banks.

use std::fmt;

use folklore_protocol::BankId;

use super::bank::BankInfo;

/// The name of one shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShardName<'a> {
    /// The name of the whole bank.
    pub bank: &'a str,
    /// From 1 to `count`.
    pub index: usize,
    /// The number of shards.
    pub count: usize,
}

impl<'a> ShardName<'a> {
    /// The most shards of one bank. A member stays connected to holders of each.
    pub const MAX_COUNT: usize = 32;

    /// `None` unless there are 2 to [`Self::MAX_COUNT`] shards, and `index` is one of them.
    pub fn new(bank: &'a str, index: usize, count: usize) -> Option<Self> {
        let is_valid = !bank.is_empty() && (2..=Self::MAX_COUNT).contains(&count) && (1..=count).contains(&index);
        is_valid.then_some(Self { bank, index, count })
    }

    /// `None` for the name of an ordinary bank.
    pub fn parse(name: &'a str) -> Option<Self> {
        let (bank, part) = name.rsplit_once('@')?;
        let (index, count) = part.split_once('/')?;
        // Another spelling of the numbers would give another id.
        Self::new(bank, index.parse().ok()?, count.parse().ok()?).filter(|shard| shard.to_string() == name)
    }
}

impl fmt::Display for ShardName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}/{}", self.bank, self.index, self.count)
    }
}

impl BankInfo {
    /// `None` unless this bank has the name of a shard. A node treats it as one only if it has another of
    /// [`Self::shards`], because ordinary banks can have such names too.
    pub fn shard(&self) -> Option<ShardName<'_>> {
        ShardName::parse(&self.name)
    }

    /// All shards of the bank that this one is a part of, in order. An ordinary bank is its own only shard.
    pub fn shards(&self) -> Vec<Self> {
        let Some(shard) = self.shard() else { return vec![self.clone()] };
        let at = |index| Self::new(self.owner, self.salt, &ShardName { index, ..shard }.to_string());
        (1..=shard.count).map(at).collect()
    }

    /// The id that selects all of [`Self::shards`] in a [search](crate::catalogue::QueryOptions::bank). It is never stored or sent.
    pub fn whole_id(&self) -> BankId {
        let Some(shard) = self.shard() else { return self.id };
        let first = BankId::new(&self.owner, &self.salt, &ShardName { index: 1, ..shard }.to_string());
        BankId(blake3::derive_key("folklore 2026 sharded bank v1", &first.0))
    }
}

#[cfg(test)]
mod tests {
    use folklore_protocol::AuthorId;

    use super::*;

    #[test]
    fn only_one_spelling_names_a_shard() {
        assert_eq!(ShardName::parse("a@b@2/4"), ShardName::new("a@b", 2, 4));
        for name in ["corpus", "@1/2", "a@0/2", "a@3/2", "a@1/1", "a@1/33", "a@01/2", "a@+1/2", "a@1/2 "] {
            assert_eq!(ShardName::parse(name), None, "{name}");
        }
    }

    #[test]
    fn shards_share_their_owner_salt_name_and_count() {
        let whole = |owner, salt, name| BankInfo::new(AuthorId([owner; 32]), [salt; 16], name).whole_id();
        assert_eq!(whole(1, 1, "a@1/2"), whole(1, 1, "a@2/2"));
        for other in [whole(2, 1, "a@1/2"), whole(1, 2, "a@1/2"), whole(1, 1, "b@1/2"), whole(1, 1, "a@1/3")] {
            assert_ne!(whole(1, 1, "a@1/2"), other);
        }
    }
}
