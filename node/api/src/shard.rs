//! Splits a corpus into shards.

use std::str::FromStr;

use folklore_protocol::LessonDraft;
use folklore_store::storage::bank::BankInfo;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A node's handshake names at most 256 banks, so no member could query many more shards.
const MAX_SHARDS: u64 = 200;

/// One of the disjoint parts of an import, written `I/N` with I from 1 to N.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Shard {
    index: u64,
    count: u64,
}

impl Shard {
    pub fn first_of(count: usize) -> Self {
        Self { index: 1, count: count as u64 }
    }

    /// The one of `count` shards that a lesson belongs to.
    pub fn of_lesson(lesson: &LessonDraft, count: usize) -> Self {
        Self::of_key(&[&lesson.task, &lesson.title], count as u64)
    }

    pub fn index(self) -> usize {
        self.index as usize
    }

    pub fn count(self) -> usize {
        self.count as usize
    }

    pub fn is_named_by(self, bank: &BankInfo) -> bool {
        bank.shard().is_some_and(|name| name.index == self.index() && name.count == self.count())
    }

    /// Whether the item with this key belongs to the shard.
    pub fn contains(self, key: &[&str]) -> bool {
        Self::of_key(key, self.count) == self
    }

    /// Every build and machine must agree on this.
    fn of_key(key: &[&str], count: u64) -> Self {
        let mut hasher = blake3::Hasher::new_derive_key("folklore 2026 shard v1");
        for word in key.iter().flat_map(|part| part.split_ascii_whitespace()) {
            hasher.update(word.to_ascii_lowercase().as_bytes()).update(b" ");
        }
        let hash = hasher.finalize().as_bytes().first_chunk().copied().unwrap_or_default();
        Self { index: u64::from_le_bytes(hash) % count + 1, count }
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse =
            |(index, count): (&str, &str)| Some(Self { index: index.parse().ok()?, count: count.parse().ok()? });
        let is_valid = |shard: &Self| (1..=shard.count).contains(&shard.index) && shard.count <= MAX_SHARDS;
        let shard = text.split_once('/').and_then(parse).filter(is_valid);
        shard.ok_or_else(|| format!("a shard is I/N, such as 1/4, with I from 1 to N and N at most {MAX_SHARDS}"))
    }
}

impl TryFrom<String> for Shard {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Shard> for String {
    fn from(Shard { index, count }: Shard) -> Self {
        format!("{index}/{count}")
    }
}

/// A bank that is split into shards.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ShardedBank {
    /// The name of the whole bank.
    pub name: String,
    /// The ids of all its shards, in order.
    pub shards: Vec<String>,
}

impl ShardedBank {
    /// `None` if the bank has another number of shards.
    pub fn id_of(&self, shard: Shard) -> Option<&String> {
        if shard.count() == self.shards.len() { self.shards.get(shard.index() - 1) } else { None }
    }
}

/// The copies of one shard, as a holder of the bank sees them.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShardHealth {
    /// The number of `holders`.
    pub copies: u64,
    /// The setting `bank.shard_copies`, or at most 3 for a shard that this node does not hold.
    pub wanted_copies: u64,
    /// The ids of the holders that this node reaches, itself included, without those whose copy is incomplete.
    pub holders: Vec<String>,
    /// Why copies are missing, with a remedy. Null if there are enough.
    pub problem: Option<String>,
}
