//! Version and capability negotiation.
//!
//! `Hello` cannot gain a field, and older nodes disconnect on any version but 6. The announcement is therefore one more
//! bank entry with a reserved tag, which they take for a bank that they do not share.

use std::ops::BitOr;

use super::message::{BankTag, GreetedBank};
use crate::model::{known::Root, version::PROTOCOL_VERSION};

const TAG: BankTag = BankTag(*b"folklore caps v1");

/// A set of optional protocol features. A node uses a feature only with peers that announce it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capabilities(pub u64);

impl Capabilities {
    /// A node that announces nothing.
    pub const NONE: Self = Self(0);
    /// Ignores unknown messages, and declines unknown critical claims.
    pub const EXTENSIONS: Self = Self(1);
    /// Enforces the roster, and presents and accepts credentials.
    pub const MEMBERSHIP: Self = Self(2);
    /// Answers routed queries and serves query-only members. A driver that handles
    /// [`QueryEffect`](crate::QueryEffect) adds this with [`Node::set_capabilities`](crate::Node::set_capabilities).
    pub const QUERIES: Self = Self(4);
    /// Withholds and erases lesson bodies according to their [`Disclosure`](crate::Disclosure). It adds no message: peers
    /// use it to tell which members will not erase.
    pub const ERASURE: Self = Self(8);
    /// Keeps only a few neighbours in each bank, and closes a connection on request if it can spare it. It needs
    /// [`Config::introduces`](crate::config::Config::introduces) and presence.
    pub const OVERLAY: Self = Self(16);
    /// Answers and relays surveys. [`Node::enable_surveys`](crate::Node::enable_surveys) adds this.
    pub const SURVEYS: Self = Self(32);
    /// Publishes and relays presence entries. [`Node::enable_presence`](crate::Node::enable_presence) adds this.
    pub const PRESENCE: Self = Self(64);
    /// Holds and replicates the [threads](crate::thread) of private banks.
    pub const THREADS: Self = Self(128);
    /// As a query-only member, follows a full holder's referral to other holders. Opening such a bank adds this.
    pub const REFERRALS: Self = Self(256);
    /// As a query-only member, takes the [context](crate::SearchHits::context) of lessons, and reports of its declined
    /// records.
    pub const CONTEXT: Self = Self(512);
    /// Takes introductions from a query-only member, by which the holders of one shard refer to those of another.
    pub const SHARDS: Self = Self(1024);
    /// The features that work with every driver.
    pub const SUPPORTED: Self = Self(Self::EXTENSIONS.0 | Self::MEMBERSHIP.0);

    /// Whether the set includes all of `other`.
    pub fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }
}

impl BitOr for Capabilities {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// The range of protocol versions and the capabilities that a node supports.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Announcement {
    pub lowest: u32,
    highest: u32,
    pub capabilities: Capabilities,
}

impl Announcement {
    pub(crate) fn new(capabilities: Capabilities) -> Self {
        Self { lowest: PROTOCOL_VERSION, highest: PROTOCOL_VERSION, capabilities }
    }

    /// Reads the announcement among the entries of a `Hello`. Reserved bytes are ignored.
    pub(crate) fn find(entries: &[GreetedBank]) -> Self {
        let Some(entry) = entries.iter().find(|entry| entry.tag == TAG) else { return Self::new(Capabilities::NONE) };
        let word = |at: usize| u32::from_le_bytes(std::array::from_fn(|n| entry.root.0[at + n]));
        Self { lowest: word(0), highest: word(4), capabilities: Capabilities(entry.records) }
    }

    pub(crate) fn to_entry(self) -> GreetedBank {
        let mut root = [0; 32];
        root[..4].copy_from_slice(&self.lowest.to_le_bytes());
        root[4..8].copy_from_slice(&self.highest.to_le_bytes());
        GreetedBank { tag: TAG, root: Root(root), records: self.capabilities.0, resumes: false }
    }

    /// The highest version that both nodes support.
    pub(crate) fn common_version(self, other: Self) -> Option<u32> {
        Some(self.highest.min(other.highest)).filter(|version| *version >= self.lowest.max(other.lowest))
    }
}
