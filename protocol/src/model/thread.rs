//! A thread: the checkpoints of an agent framework, as a grow-only set of signed entries and the chunks they refer to.
//!
//! Only the shape of a thread is visible here. The `data` of entries and chunks is opaque, and may be encrypted.

mod index;
mod merge;

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

pub use self::{
    index::{Rank, ThreadIndex},
    merge::{Merge, Sweep},
};
use super::{
    bank::BankId,
    canonical::{self, DecodeError},
    identity::{self, AuthorId, Keypair, Signature},
};

/// The limit on the `data` of an entry or a chunk. With the other limits, it lets every item fit one message.
pub const MAX_DATA_BYTES: usize = 32 * 1024;
/// The limit on the chunks that one entry or chunk refers to.
pub const MAX_REFS: usize = 512;
/// The limit on the addresses in one [`Content::Dropped`].
pub const MAX_DROPPED: usize = 2048;
const MAX_KEY_BYTES: usize = 64;
const MAX_NAMESPACE_BYTES: usize = 4096;
const MAX_CHECKPOINT_ID_BYTES: usize = 256;
const SIGNING_DOMAIN: &[u8] = b"folklore thread entry v1\0";

/// Names a thread in its bank: 1 to 64 letters, digits and dashes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ThreadKey(Arc<str>);

impl ThreadKey {
    /// The key's text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for ThreadKey {
    type Error = DecodeError;

    fn try_from(text: String) -> Result<Self, DecodeError> {
        if (1..=MAX_KEY_BYTES).contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') {
            return Ok(Self(text.into()));
        }
        Err(DecodeError::Invalid(format!("'key' must be 1 to {MAX_KEY_BYTES} letters, digits and dashes")))
    }
}

impl From<ThreadKey> for String {
    fn from(key: ThreadKey) -> Self {
        key.as_str().to_owned()
    }
}

impl fmt::Display for ThreadKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The id of an entry or a chunk, or the digest of a set of entries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ItemId(pub [u8; 16]);

impl ItemId {
    fn truncating(hash: &[u8]) -> Self {
        Self(std::array::from_fn(|at| hash[at]))
    }

    /// Adds an id to a digest, or removes it.
    fn toggle(&mut self, id: ItemId) {
        self.0 = (u128::from_le_bytes(self.0) ^ u128::from_le_bytes(id.0)).to_le_bytes();
    }
}

impl fmt::Display for ItemId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&data_encoding::HEXLOWER.encode(&self.0))
    }
}

/// Identifies a checkpoint in its thread by hashes, so that a tombstone does not reveal what it has erased.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Address {
    id: NameHash,
    namespace: NameHash,
}

impl Address {
    /// The address of the checkpoint `id` in `namespace`.
    pub fn new(namespace: &str, id: &str) -> Self {
        Self { id: name_hash(id), namespace: name_hash(namespace) }
    }
}

type NameHash = [u8; 8];

fn name_hash(name: &str) -> NameHash {
    let hash = blake3::hash(name.as_bytes());
    std::array::from_fn(|at| hash.as_bytes()[at])
}

/// Opaque bytes, and the chunks that belong to them. By itself, this is a chunk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Payload {
    /// The ids of chunks.
    pub refs: Vec<ItemId>,
    /// The application's bytes.
    #[serde(with = "bytes")]
    pub data: Vec<u8>,
}

impl Payload {
    /// Limits are checked by [`ThreadItem::check`].
    pub fn new(refs: Vec<ItemId>, data: Vec<u8>) -> Self {
        Self { refs, data }
    }

    /// Clients compute this id too, so it uses a hash that every standard library has.
    pub fn chunk_id(&self) -> ItemId {
        let mut hash = Sha256::new();
        hash.update(u16::try_from(self.refs.len()).unwrap_or(u16::MAX).to_be_bytes());
        self.refs.iter().for_each(|id| hash.update(id.0));
        hash.update(&self.data);
        ItemId::truncating(&hash.finalize())
    }
}

/// What an entry says. Variant order is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum Content {
    /// A checkpoint, whose parent is in the same namespace.
    Checkpoint { namespace: String, id: String, parent: Option<String>, payload: Payload },
    /// A batch of the pending writes of a checkpoint.
    Writes { namespace: String, checkpoint: String, payload: Payload },
    /// The tombstone of some checkpoints and their writes.
    Dropped(Vec<Address>),
    /// The tombstone of all earlier generations.
    Deleted,
}

impl Content {
    /// `None` for a tombstone.
    pub fn payload(&self) -> Option<&Payload> {
        match self {
            Self::Checkpoint { payload, .. } | Self::Writes { payload, .. } => Some(payload),
            Self::Dropped(_) | Self::Deleted => None,
        }
    }

    /// The checkpoint that this is or belongs to. `None` for a tombstone.
    pub fn address(&self) -> Option<Address> {
        match self {
            Self::Checkpoint { namespace, id, .. } | Self::Writes { namespace, checkpoint: id, .. } => {
                Some(Address::new(namespace, id))
            }
            Self::Dropped(_) | Self::Deleted => None,
        }
    }

    fn check(&self) -> Result<(), DecodeError> {
        let (namespace, id, parent) = match self {
            Self::Checkpoint { namespace, id, parent, .. } => (namespace, id, parent.as_ref()),
            Self::Writes { namespace, checkpoint, .. } => (namespace, checkpoint, None),
            Self::Dropped(addresses) => return within("dropped checkpoints", addresses.len(), 1, MAX_DROPPED),
            Self::Deleted => return Ok(()),
        };
        within("bytes of a namespace", namespace.len(), 0, MAX_NAMESPACE_BYTES)?;
        for id in parent.into_iter().chain([id]) {
            within("bytes of a checkpoint's id", id.len(), 1, MAX_CHECKPOINT_ID_BYTES)?;
        }
        Ok(())
    }
}

/// An immutable, signed element of a thread.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ThreadEntry {
    /// The node that wrote it.
    pub author: AuthorId,
    /// The number of deletions that preceded it.
    pub generation: u32,
    /// A Lamport clock.
    pub clock: u64,
    /// The author's wall clock. It decides retention, and never the order.
    pub at_ms: u64,
    /// What it says.
    pub content: Content,
    signature: [[u8; 32]; 2],
}

impl ThreadEntry {
    /// Writes an entry of the thread `key` in `bank`.
    pub fn sign(
        author: &Keypair,
        (bank, key): (&BankId, &ThreadKey),
        generation: u32,
        clock: u64,
        at_ms: u64,
        content: Content,
    ) -> Self {
        let mut entry = Self { author: author.author(), generation, clock, at_ms, content, signature: [[0; 32]; 2] };
        let signature = author.sign(&signed_bytes(&entry.hash(bank, key)));
        entry.signature.as_flattened_mut().copy_from_slice(&signature.0);
        entry
    }

    /// Whether its author signed it for this thread.
    pub fn is_authentic(&self, bank: &BankId, key: &ThreadKey) -> bool {
        let signature = Signature(std::array::from_fn(|at| self.signature.as_flattened()[at]));
        identity::verify(&self.author, &signed_bytes(&self.hash(bank, key)), &signature)
    }

    fn hash(&self, bank: &BankId, key: &ThreadKey) -> blake3::Hash {
        let Self { author, generation, clock, at_ms, content, .. } = self;
        blake3::hash(&canonical::encode(&(bank, key, author, generation, clock, at_ms, content)))
    }

    fn check(&self) -> Result<(), DecodeError> {
        // Otherwise a thread in the last generation could not be deleted.
        if self.generation == u32::MAX && self.content != Content::Deleted {
            return Err(DecodeError::Invalid("the thread was deleted too often: use another key".into()));
        }
        self.content.check()
    }
}

fn signed_bytes(hash: &blake3::Hash) -> Vec<u8> {
    [SIGNING_DOMAIN, hash.as_bytes()].concat()
}

/// What a thread's log consists of. Variant order is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ThreadItem {
    /// Content-addressed bytes, which are kept for as long as an entry needs them.
    Chunk(Payload),
    /// An element of the replicated set.
    Entry(Box<ThreadEntry>),
}

impl ThreadItem {
    /// Its id in the thread `key` of `bank`.
    pub fn id(&self, bank: &BankId, key: &ThreadKey) -> ItemId {
        match self {
            Self::Chunk(chunk) => chunk.chunk_id(),
            Self::Entry(entry) => ItemId::truncating(entry.hash(bank, key).as_bytes()),
        }
    }

    /// The chunks that it refers to.
    pub fn refs(&self) -> &[ItemId] {
        self.payload().map_or(&[], |payload| &payload.refs)
    }

    fn payload(&self) -> Option<&Payload> {
        match self {
            Self::Chunk(chunk) => Some(chunk),
            Self::Entry(entry) => entry.content.payload(),
        }
    }

    /// Checks the format's limits.
    pub fn check(&self) -> Result<(), DecodeError> {
        if let Some(payload) = self.payload() {
            within("refs", payload.refs.len(), 0, MAX_REFS)?;
            within("bytes of data", payload.data.len(), 0, MAX_DATA_BYTES)?;
        }
        match self {
            Self::Chunk(_) => Ok(()),
            Self::Entry(entry) => entry.check(),
        }
    }
}

/// Describes the entries that a node has of one thread.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Summary {
    /// The XOR of the entries' ids.
    pub digest: ItemId,
    /// The generation of all entries.
    pub generation: u32,
    /// The number of dropped checkpoints.
    pub dropped: u32,
    /// The number of entries, including tombstones.
    pub entries: u32,
}

impl Summary {
    /// How much has been erased. A node has nothing to gain from a peer for which this is lower, until that catches up.
    pub(crate) fn erasures(&self) -> (u32, u32) {
        (self.generation, self.dropped)
    }

    /// Grows with every entry that a node learns of.
    pub(crate) fn progress(&self) -> (u32, u32, u32) {
        (self.generation, self.dropped, self.entries)
    }
}

fn within(what: &str, len: usize, least: usize, most: usize) -> Result<(), DecodeError> {
    if (least..=most).contains(&len) {
        return Ok(());
    }
    Err(DecodeError::Invalid(format!("{len} {what}, where {least} to {most} are allowed")))
}

/// Encodes like a list of bytes, but copies them at once.
mod bytes {
    use std::fmt;

    use serde::{Deserializer, Serializer, de};

    pub(super) fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(bytes)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
        deserializer.deserialize_byte_buf(Visitor)
    }

    struct Visitor;

    impl de::Visitor<'_> for Visitor {
        type Value = Vec<u8>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("bytes")
        }

        fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Vec<u8>, E> {
            Ok(bytes.to_vec())
        }
    }
}
