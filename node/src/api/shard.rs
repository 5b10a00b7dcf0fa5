//! Splits an import over several banks.

use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ImportRequest;

/// A node's handshake names at most 256 banks, so no member could query many more shards.
const MAX_SHARDS: u64 = 200;

/// One of the disjoint parts of an import, written `I/N` with I from 1 to N.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Shard {
    index: u64,
    count: u64,
}

impl Shard {
    /// Whether the item with this key belongs to the shard. Every build and machine must agree on this.
    pub fn contains(self, key: &[&str]) -> bool {
        let mut hasher = blake3::Hasher::new_derive_key("folklore 2026 shard v1");
        for word in key.iter().flat_map(|part| part.split_ascii_whitespace()) {
            hasher.update(word.to_ascii_lowercase().as_bytes()).update(b" ");
        }
        let hash = hasher.finalize().as_bytes().first_chunk().copied().unwrap_or_default();
        u64::from_le_bytes(hash) % self.count + 1 == self.index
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

/// Request body of `import`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ShardedImportRequest {
    #[serde(flatten)]
    pub request: ImportRequest,
    /// Import only part I of N, written `I/N`. Parts are assigned by content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub shard: Option<Shard>,
    /// Also put personal notes into the bank, and what comes from excluded folders or, for a team, from other projects.
    /// Otherwise they go to the node's local bank.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub personal: bool,
}
